# SPDX-License-Identifier: Apache-2.0
# Runs the checks that need real GPUs. The runner needs NVIDIA's driver, the CUDA toolkit and NCCL.
# It is started only by hand, so that no pull request runs its code on that machine.
name: gpu
on:
  workflow_dispatch:
    inputs:
      runner:
        description: The label of a runner with GPUs
        default: gpu
        required: true
permissions:
  contents: read
concurrency:
  group: gpu-${{ inputs.runner }}

jobs:
  check:
    runs-on: ${{ inputs.runner }}
    timeout-minutes: 120
    env:
      MERGEWISE_ONE_GPU_TARGET: "ON"
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
      - run: nvidia-smi # A runner without a GPU fails before the build.
      - run: ci/setup.sh
      - run: ci/build.sh
      - run: ci/gpu_check.sh --out gpu_check.json
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: always()
        with:
          name: gpu_check
          path: gpu_check.json
