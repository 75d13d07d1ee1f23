name: toolchain
description: Installs micromamba, and makes g++ 16 and CMake 4.4 the defaults of the runner or container.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
    # A container runs as root, and has no sudo.
    - run: $(command -v sudo) env "PATH=$PATH" "$GITHUB_ACTION_PATH/../../../ci/toolchain.sh"
      shell: bash
