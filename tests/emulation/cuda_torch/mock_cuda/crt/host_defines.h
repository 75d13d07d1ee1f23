// SPDX-License-Identifier: Apache-2.0
// The headers in PyTorch's CUDA wheels include this file, which only the CUDA toolkit has. Host
// code needs no more of it than these macros.
#pragma once

#define __host__
#define __device__
#define __device_builtin__
#define __cudart_builtin__
#define __align__(bytes) __attribute__((aligned(bytes)))
#define __builtin_align__(bytes) __align__(bytes)
#define CUDARTAPI
#define CUDARTAPI_CDECL
