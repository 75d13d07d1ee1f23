# SPDX-License-Identifier: Apache-2.0
# On a tag such as v1.2.3: runs ci.yml, builds the portable wheel, tests it, and attaches it to a draft release. It also
# publishes the wheel to PyPI if the repository is set up for that (CONTRIBUTING.md).
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/ci.yml

  wheel:
    needs: tests
    runs-on: ubuntu-24.04
    timeout-minutes: 150 # The wheel takes about an hour of CPU time.
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - name: The tag is the version
        if: github.ref_type == 'tag'
        run: |
          version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' python/mergewise_export/__init__.py)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "the code has version $version: tag v$version"; exit 1; }
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - run: ci/wheel.sh --portable out/wheel
      - name: The self-test and the demo on Rocky Linux 8
        run: |
          docker run --rm --volume "$PWD/out/wheel:/wheel:ro" --volume "$PWD/ci/packaging:/packaging:ro" \
            rockylinux/rockylinux:8 bash -ec '
            dnf --quiet --assumeyes install python3.12
            /packaging/try_wheel.sh /wheel/*.whl python3.12'
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: wheel
          path: out/wheel
      - name: Draft the release
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes out/wheel/*.whl

  # Only this job, which runs none of our code, can get PyPI's token.
  pypi:
    needs: wheel
    if: github.ref_type == 'tag' && vars.PUBLISH_TO_PYPI == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: wheel
          path: dist
      - uses: pypa/gh-action-pypi-publish@ed0c53931b1dc9bd32cbe73a98c7f6766f8a527e # v1.13.0
