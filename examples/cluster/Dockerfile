# SPDX-License-Identifier: Apache-2.0
# The image of the Kubernetes manifests in this directory. Build it in the top directory of a clone:
#   docker build -f examples/cluster/Dockerfile -t registry.example.com/mergewise .
# CUDA 12.8 supports V100 to Blackwell. NVIDIA's images contain cuBLAS and NCCL.
# The run image adds a cuDNN older than 9.11, as the V100 needs.
ARG BUILD_IMAGE=nvidia/cuda:12.8.1-devel-ubuntu24.04
ARG RUN_IMAGE=nvidia/cuda:12.8.1-cudnn-runtime-ubuntu24.04

FROM mambaorg/micromamba:2 AS micromamba

FROM ${BUILD_IMAGE} AS build
WORKDIR /src
COPY . .
# Ubuntu's compiler is too old, so g++ 16 and CMake come from conda-forge.
COPY --from=micromamba /bin/micromamba /usr/local/bin/
RUN ci/toolchain.sh
RUN ci/setup.sh
RUN ci/wheel.sh /wheel
# Without a usable nvcc or NCCL the wheel is built for CPUs only, which should not be found out on the cluster.
ARG DEVICE=cuda
RUN [ "$DEVICE" = cpu ] || python3 -m zipfile --list /wheel/*.whl | grep -q mergewise_gpu.so

FROM ${RUN_IMAGE}
# An MPIJob needs Open MPI, and RDMA needs the providers of libibverbs.
RUN apt-get update && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      ca-certificates ibverbs-providers openmpi-bin python3-venv && \
    rm -rf /var/lib/apt/lists/*
RUN python3 -m venv /opt/mergewise
ENV PATH=/opt/mergewise/bin:$PATH
# A TrainJob needs torchrun. It only starts the ranks, so PyTorch for CPUs is enough. An empty value leaves PyTorch out.
ARG TORCH_INDEX=https://download.pytorch.org/whl/cpu
RUN [ -z "$TORCH_INDEX" ] || pip install --no-cache-dir --index-url "$TORCH_INDEX" torch
COPY --from=build /wheel /wheel
RUN pip install --no-cache-dir /wheel/*.whl
RUN mergewise version && mergewise run cluster --dry-run
