# SPDX-License-Identifier: Apache-2.0
# On a tag such as v0.1.0: builds the portable wheel, runs it on Rocky Linux 8, and attaches it to a draft release.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read

jobs:
  wheel:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - name: The tag is the version
        if: github.ref_type == 'tag'
        run: |
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' pyproject.toml)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "pyproject.toml has version $version: tag v$version"; exit 1; }
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - run: ci/wheel.sh --portable out/wheel
      - name: The quickstart on Rocky Linux 8
        run: |
          docker run --rm --volume "$PWD/out/wheel:/wheel:ro" --workdir /root rockylinux/rockylinux:8 bash -ec '
            dnf --quiet --assumeyes install python3.12
            python3.12 -m venv venv
            venv/bin/pip --quiet install /wheel/*.whl
            venv/bin/mergewise run quickstart
            test -s out/quickstart/report.html'
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: wheel
          path: out/wheel
      - name: Draft the release
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes out/wheel/*.whl
