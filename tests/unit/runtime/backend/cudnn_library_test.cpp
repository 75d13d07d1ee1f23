// SPDX-License-Identifier: Apache-2.0
// Checks our use of cuDNN against the real library and its headers, as far as that needs no GPU.
#include "bench/core/error.hpp"
#include "bench/runtime/backend/optional_libraries.hpp"
#include "kernels/compute/cuda/cudnn.hpp"

#include <gtest/gtest.h>

#if __has_include(<cudnn_v9.h>)
#include <cudnn.h>
#endif

#include <cstddef>
#include <type_traits>

namespace mergewise {
namespace {

#if __has_include(<cudnn_v9.h>)
// Pointers are passed alike, and so are enumerations and int.
template <typename T>
using Passed =
    std::conditional_t<std::is_pointer_v<T>, void*, std::conditional_t<std::is_enum_v<T>, int, T>>;
template <typename Result, typename... Arguments>
std::tuple<Passed<Result>, Passed<Arguments>...> passed(Result (*)(Arguments...)) {
  return {};
}
#define MERGEWISE_SAME_CALL(ours, theirs) \
  static_assert(std::is_same_v<decltype(passed(CudnnApi::ours)), decltype(passed(theirs))>)
MERGEWISE_SAME_CALL(Operation::run, cudnnConvolutionForward);
MERGEWISE_SAME_CALL(Operation::run, cudnnConvolutionBackwardData);
MERGEWISE_SAME_CALL(Operation::run, cudnnConvolutionBackwardFilter);
MERGEWISE_SAME_CALL(Operation::find, cudnnFindConvolutionForwardAlgorithmEx);
MERGEWISE_SAME_CALL(Operation::find, cudnnFindConvolutionBackwardDataAlgorithmEx);
MERGEWISE_SAME_CALL(Operation::find, cudnnFindConvolutionBackwardFilterAlgorithmEx);
MERGEWISE_SAME_CALL(set_stream, cudnnSetStream);
MERGEWISE_SAME_CALL(set_tensor, cudnnSetTensor4dDescriptor);
MERGEWISE_SAME_CALL(set_filter, cudnnSetFilter4dDescriptor);
MERGEWISE_SAME_CALL(set_convolution, cudnnSetConvolution2dDescriptor);

template <typename Theirs, typename Ours = CudnnApi::Algorithm>
constexpr bool kSameLayout =
    sizeof(Theirs) == sizeof(Ours) && offsetof(Theirs, algo) == offsetof(Ours, id) &&
    offsetof(Theirs, status) == offsetof(Ours, status) &&
    offsetof(Theirs, memory) == offsetof(Ours, workspace) &&
    offsetof(Theirs, mathType) == offsetof(Ours, math);
static_assert(kSameLayout<cudnnConvolutionFwdAlgoPerf_t>);
static_assert(kSameLayout<cudnnConvolutionBwdDataAlgoPerf_t>);
static_assert(kSameLayout<cudnnConvolutionBwdFilterAlgoPerf_t>);
static_assert(CudnnApi::kFloat == CUDNN_DATA_FLOAT);
static_assert(CudnnApi::kHalf == CUDNN_DATA_HALF);
static_assert(CudnnApi::kBfloat16 == CUDNN_DATA_BFLOAT16);
static_assert(CudnnApi::kNchw == CUDNN_TENSOR_NCHW);
static_assert(CudnnApi::kNhwc == CUDNN_TENSOR_NHWC);
static_assert(CudnnApi::kDefaultMath == CUDNN_DEFAULT_MATH);
static_assert(CudnnApi::kTensorOpMath == CUDNN_TENSOR_OP_MATH);
static_assert(CudnnApi::kFmaMath == CUDNN_FMA_MATH);
static_assert(CudnnApi::kCrossCorrelation == CUDNN_CROSS_CORRELATION);
static_assert(CudnnApi::kNotSupported == CUDNN_STATUS_NOT_SUPPORTED);
#endif

TEST(RealCudnn, DescribesEveryConvolutionOfEveryBuiltInModel) {
  void* library = nullptr;
  try {
    library = open_cudnn(nullptr);
  } catch (const UnsupportedError& missing) {
    GTEST_SKIP() << missing.what();
  }
  const CudnnApi api(library);
  std::map<std::string, int> checked;
  for (const std::string& id : model_ids()) {
    for (const LayerWork& layer : layer_work(build_model(id), 32)) {
      SCOPED_TRACE(id + ", " + layer.layer);
      ASSERT_EQ(layer.convolution.has_value(), layer.kind == LayerKind::kConv);
      if (!layer.convolution) continue;
      const Convolution& shape = *layer.convolution;
      EXPECT_EQ(shape.inputs(), layer.input_elements);
      EXPECT_EQ(shape.outputs(), layer.output_elements);
      EXPECT_EQ(shape.outputs() * shape.window(), layer.forward.at(0).macs());
      for (const auto precision : {GemmPrecision::kFp32, GemmPrecision::kTf32, GemmPrecision::kBf16,
                                   GemmPrecision::kFp16}) {
        EXPECT_NO_THROW(CudnnDescriptors(api, shape, precision));
      }
      ++checked[id];
    }
  }
  EXPECT_EQ(checked["resnet50"], 53);
  EXPECT_EQ(checked["densenet121"], 120);
  Convolution grouped{2, 4, 6, {7, 8}, {2, 3}, {1, 2}, {0, 2}, {3, 2}, 2};
  EXPECT_NO_THROW(CudnnDescriptors(api, grouped, GemmPrecision::kFp16));
  grouped.in_channels = 5;
  EXPECT_THROW(CudnnDescriptors(api, grouped, GemmPrecision::kFp16), BackendError);
}

}  // namespace
}  // namespace mergewise
