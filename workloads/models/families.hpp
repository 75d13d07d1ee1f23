// SPDX-License-Identifier: Apache-2.0
// Declares one function for each family of built-in models. Its arguments choose the member of the
// family, such as a ResNet's depth.
#pragma once

#include "workloads/model.hpp"

#include <string_view>

namespace mergewise {

/// torchvision's ResNet (He et al., arXiv 1512.03385; stride in the 3x3 convolution of a
/// bottleneck), 1000 classes. Depths 18, 34, 50, 101, 152.
[[nodiscard]] Model resnet(int depth, const ModelArguments& arguments);

/// torchvision's VGG without batch normalisation (Simonyan and Zisserman, arXiv 1409.1556), 1000
/// classes. Depths 11, 13, 16, 19.
[[nodiscard]] Model vgg(int depth, const ModelArguments& arguments);

/// torchvision's GoogLeNet with batch normalisation (Szegedy et al., arXiv 1409.4842), 1000
/// classes; the auxiliary heads as in training.
[[nodiscard]] Model googlenet(bool auxiliary_heads, const ModelArguments& arguments);

/// torchvision's Inception-v3 (Szegedy et al., arXiv 1512.00567), 1000 classes; the auxiliary head
/// as in training.
[[nodiscard]] Model inception_v3(bool auxiliary_head, const ModelArguments& arguments);

/// The Inception-v4 (Szegedy et al., arXiv 1602.07261) of MG-WFBP's authors, 1000 classes; no
/// dropout.
[[nodiscard]] Model inception_v4(const ModelArguments& arguments);

/// torchvision's DenseNet (Huang et al., arXiv 1608.06993), 1000 classes; no dropout, and
/// concatenations are kept, not computed again. Depths 121, 161, 169, 201.
[[nodiscard]] Model densenet(int depth, const ModelArguments& arguments);

/// The sizes that all language models have.
struct TransformerSize {
  std::string_view name;
  std::int64_t layers;
  std::int64_t hidden;
  std::int64_t heads;
  std::int64_t intermediate;  ///< the width of the feed-forward layer
  std::int64_t vocabulary;
  std::int64_t positions;
  bool tied = true;  ///< the head's weight is the token embedding's
  /// The tensors that the activation function leaves for the backward pass, with its output.
  std::int64_t activation_tensors = 2;
  std::int64_t activation_kernels = 1;  ///< of that function in eager PyTorch
  bool dropout = true;  ///< whether BERT or GPT-2 drop out before their residual connections
};

inline constexpr TransformerSize kBertBase{"bert_base", 12, 768, 12, 3072, 30522, 512};
inline constexpr TransformerSize kBertLarge{"bert_large", 24, 1024, 16, 4096, 30522, 512};
struct BertOptions {
  std::int64_t segments = 2;
  bool next_sentence = true;  ///< whether it has the pooler and the second head
};
/// Hugging Face's BertForPreTraining (Devlin et al., arXiv 1810.04805), or BertForMaskedLM without
/// `next_sentence`. The decoder's weight is always the word embedding's.
[[nodiscard]] Model bert(const TransformerSize& size, const ModelArguments& arguments,
                         const BertOptions& options = {});

inline constexpr TransformerSize kGpt2{"gpt2", 12, 768, 12, 3072, 50257, 1024, true, 5, 8};
/// Hugging Face's GPT2LMHeadModel (Radford et al., 2019).
[[nodiscard]] Model gpt2(const TransformerSize& size, const ModelArguments& arguments);

inline constexpr TransformerSize kLlama1B{"llama_3_2_1b", 16, 2048, 32, 8192, 128256, 131072};
inline constexpr TransformerSize kLlama8B{"llama_3_8b", 32, 4096, 32, 14336, 128256, 8192, false};
inline constexpr TransformerSize kLlama70B{"llama_3_70b", 80, 8192, 64, 28672, 128256, 8192, false};
struct LlamaOptions {
  std::int64_t key_heads = 8;
  std::int64_t head_width = 0;  ///< 0 means hidden / heads
  bool qkv_bias = false;
  bool output_bias = false;  ///< of the attention's last projection
  bool mlp_bias = false;
  bool qk_norm = false;  ///< whether each head's queries and keys are normalized, as in Qwen 3
};
/// Hugging Face's LlamaForCausalLM (Grattafiori et al., arXiv 2407.21783). Mistral, Qwen 2 and
/// Qwen 3 differ from it only in the options.
[[nodiscard]] Model llama(const TransformerSize& size, const ModelArguments& arguments,
                          const LlamaOptions& options = {});

/// Hugging Face's ViTForImageClassification, ViT-B/16 (Dosovitskiy et al., arXiv 2010.11929), 1000
/// classes. It has a position embedding for each patch of the image that it is built for.
[[nodiscard]] Model vit_b16(const ModelArguments& arguments);

}  // namespace mergewise
