// SPDX-License-Identifier: Apache-2.0
// Declares the part of cuDNN 9 that the replay calls. The library is looked up at run time, so a
// build needs neither it nor its headers. A test compares these declarations with the headers.
#pragma once

#include <array>
#include <cstddef>
#include <string>

namespace mergewise {

/// Handles and descriptors are `void*`, and enumerations are `int`. A status of 0 is success.
struct CudnnApi {
  static constexpr int kFloat = 0, kHalf = 2, kBfloat16 = 9;
  static constexpr int kNchw = 0, kNhwc = 1;
  static constexpr int kDefaultMath = 0, kTensorOpMath = 1, kFmaMath = 3;
  static constexpr int kCrossCorrelation = 1;
  static constexpr int kNotSupported = 3000;  ///< The next 999 statuses give its causes.

  /// One result of a search. It has the same layout for all three operations.
  struct Algorithm {
    int id;
    int status;
    float milliseconds;
    std::size_t workspace;
    int determinism;
    int math;
    std::array<int, 3> reserved;
  };
  /// The functions for one kind of object.
  struct Lifetime {
    int (*create)(void**);
    int (*destroy)(void*);
  };
  /// An operation reads the tensors a and b, and writes c.
  struct Operation {
    const char* name;
    int (*find)(void* handle, void* a_descriptor, const void* a, void* b_descriptor, const void* b,
                void* convolution, void* c_descriptor, void* c, int wanted, int* found,
                Algorithm* fastest_first, void* workspace, std::size_t bytes);
    int (*run)(void* handle, const void* alpha, void* a_descriptor, const void* a,
               void* b_descriptor, const void* b, void* convolution, int algorithm, void* workspace,
               std::size_t bytes, const void* beta, void* c_descriptor, void* c);
  };

  /// `library` is a handle of dlopen() that stays open. Throws UnsupportedError if it lacks a
  /// function.
  explicit CudnnApi(void* library);
  /// Throws UnsupportedError if the status is one of "not supported", and BackendError for any
  /// other failure.
  void check(int status, const char* call) const;

  std::string version;  ///< such as "9.19.0"
  Lifetime handle{}, tensor{}, filter{}, convolution{};
  std::array<Operation, 3> operations{};  ///< by GemmRole
  const char* (*error_string)(int) = nullptr;
  int (*set_stream)(void*, void*) = nullptr;
  int (*set_tensor)(void*, int format, int type, int n, int c, int h, int w) = nullptr;
  int (*set_filter)(void*, int type, int format, int k, int c, int h, int w) = nullptr;
  int (*set_convolution)(void*, int pad_h, int pad_w, int stride_h, int stride_w, int dilation_h,
                         int dilation_w, int mode, int type) = nullptr;
  int (*set_groups)(void*, int) = nullptr;
  int (*set_math)(void*, int) = nullptr;
  int (*output_shape)(void* convolution, void* x, void* filter, int* n, int* c, int* h,
                      int* w) = nullptr;
};

}  // namespace mergewise
