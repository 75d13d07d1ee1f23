// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/layers.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <set>

namespace mergewise::detail {
namespace {

/// Returns the index of a layer's data argument, or nothing for an unknown operation.
std::optional<std::size_t> data_argument(std::string_view name) {
  static const std::set<std::string_view> kDataFirst{
      "aten::linear",        "aten::batch_norm", "aten::layer_norm", "aten::group_norm",
      "aten::instance_norm", "aten::rms_norm",   "aten::lstm",       "aten::gru",
      "aten::rnn_tanh",      "aten::rnn_relu"};
  if (name == "aten::addmm" || name == "aten::embedding") return 1;
  if (name.starts_with("aten::conv") || kDataFirst.contains(name)) return 0;
  return std::nullopt;
}

}  // namespace

bool is_layer(std::string_view operation) {
  // These are attention, and the forms that layers take under evaluation mode, quantization and
  // torch.compile.
  constexpr std::array<std::string_view, 9> kPrefixes{"aten::embedding_bag",
                                                      "aten::scaled_dot_product_attention",
                                                      "aten::_scaled_dot_product",
                                                      "aten::_native_multi_head_attention",
                                                      "aten::_transformer_encoder_layer",
                                                      "quantized::",
                                                      "bitsandbytes::",
                                                      "mkldnn::_linear",
                                                      "mkldnn::_convolution"};
  return data_argument(operation).has_value() ||
         std::ranges::any_of(
             kPrefixes, [&](std::string_view prefix) { return operation.starts_with(prefix); });
}

bool is_matmul(std::string_view operation) {
  static const std::set<std::string_view> kMatmuls{
      "aten::matmul", "aten::mm",      "aten::bmm",       "aten::baddbmm",
      "aten::einsum", "aten::_int_mm", "aten::_scaled_mm"};
  return kMatmuls.contains(operation);
}

LayerArguments layer_arguments(const TraceEvents& events, const TraceOp& op) {
  const auto index = data_argument(events.name_of(op));
  if (!index) return {};
  LayerArguments arguments{{}, events.inputs_of(op)};
  if (*index < arguments.weights.size()) arguments.data.swap(arguments.weights[*index]);
  return arguments;
}

}  // namespace mergewise::detail
