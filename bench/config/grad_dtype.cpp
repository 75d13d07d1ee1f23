// SPDX-License-Identifier: Apache-2.0
#include "bench/config/grad_dtype.hpp"

#include "bench/config/choices.hpp"

namespace mergewise {

const std::map<std::string, DType>& grad_dtypes() {
  static const std::map<std::string, DType> kTypes{
      {"fp32", DType::kFloat32}, {"bf16", DType::kBfloat16}, {"fp16", DType::kFloat16}};
  return kTypes;
}

DType read_grad_dtype(const Node& node) {
  return grad_dtypes().at(one_of(node, "grad_dtype", {"fp32", "bf16", "fp16"}));
}

}  // namespace mergewise
