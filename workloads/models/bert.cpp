// SPDX-License-Identifier: Apache-2.0
// BERT with its pre-training heads.
#include "bench/core/error.hpp"
#include "workloads/models/builder.hpp"
#include "workloads/models/families.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace mergewise {
namespace {

constexpr std::int64_t kDefaultLength = 128;

Value embeddings(Builder& net, const TransformerSize& size, std::int64_t segment_count) {
  const std::int64_t hidden = size.hidden;
  const auto scope = net.scope("bert.embeddings");
  const Value words = net.embedding("word_embeddings", net.input(), size.vocabulary, hidden);
  const Value segments = net.embedding("token_type_embeddings", net.input(), segment_count, hidden);
  const Value positions = net.embedding("position_embeddings", net.input(), size.positions, hidden);
  net.define_before("bert.embeddings.position_embeddings", "bert.embeddings.token_type_embeddings");
  const Value sum = net.add("add", {words, segments, positions});
  return net.activation("dropout", net.layer_norm("LayerNorm", sum));
}

/// Projection, dropout, residual connection and normalisation: the end of both halves of a layer.
Value output_block(Builder& net, const Value& x, const Value& residual) {
  const auto scope = net.scope("output");
  const Value projected = net.activation("dropout", net.linear("dense", x, residual.shape.back()));
  return net.layer_norm("LayerNorm", net.add("add", {projected, residual}));
}

Value attention_half(Builder& net, const Value& x, const TransformerSize& size) {
  const auto scope = net.scope("attention");
  const Value query = net.linear("self.query", x, size.hidden);
  const Value key = net.linear("self.key", x, size.hidden);
  const Value value = net.linear("self.value", x, size.hidden);
  return output_block(net, net.attention("self", query, key, value, size.heads), x);
}

Value encoder_layer(Builder& net, const Value& x, const TransformerSize& size) {
  const Value attended = attention_half(net, x, size);
  const Value wide = net.linear("intermediate.dense", attended, size.intermediate);
  return output_block(
      net, net.activation("intermediate.intermediate_act_fn", wide, size.activation_kernels),
      attended);
}

void prediction_head(Builder& net, const Value& sequence, const TransformerSize& size) {
  const auto scope = net.scope("cls");
  Value x = net.linear("predictions.transform.dense", sequence, sequence.shape.back());
  x = net.activation("predictions.transform.transform_act_fn", x);
  x = net.layer_norm("predictions.transform.LayerNorm", x);
  net.linear("predictions.decoder", x, size.vocabulary,
             {.tied_weight = "bert.embeddings.word_embeddings.weight",
              .bias_name = "cls.predictions.bias"});
  net.define_before("cls.predictions.bias", "cls.predictions.transform");
  net.save_per_token({(size.activation_tensors + 2) * size.hidden, 0, 2 * size.hidden});
}

}  // namespace

Model bert(const TransformerSize& size, const ModelArguments& arguments,
           const BertOptions& options) {
  const std::string id(size.name);
  const std::int64_t length =
      sequence_length_for(id, arguments, std::min(size.positions, kDefaultLength));
  if (length > size.positions) {
    throw InputError(
        fmt::format("model '{}': layer 'bert.embeddings.position_embeddings' has {} positions, a "
                    "sequence_length of {} does not fit",
                    id, size.positions, length));
  }
  Builder net(id, {length});
  Value x = embeddings(net, size, options.segments);
  const std::int64_t dropout_mask = size.dropout ? size.hidden : 0;
  net.save_per_token({size.hidden + dropout_mask, 0, 2 * size.hidden});
  for (std::int64_t layer = 0; layer < size.layers; ++layer) {
    const auto scope = net.scope(fmt::format("bert.encoder.layer.{}", layer));
    x = encoder_layer(net, x, size);
    // Transformers fuses the attention, which saves four tensors and a mask but no probabilities.
    const std::int64_t norms_and_attention = 8 * size.hidden;
    net.save_per_token({.elements = norms_and_attention + 2 * dropout_mask +
                                    size.activation_tensors * size.intermediate,
                        .fp32_elements = size.heads,
                        .autocast_bytes = 8 * size.hidden,
                        .masked_elements = length});
  }
  Value pooled = first_position(x);
  if (options.next_sentence) {
    pooled = net.activation("bert.pooler.activation",
                            net.linear("bert.pooler.dense", pooled, size.hidden));
  }
  prediction_head(net, x, size);
  if (options.next_sentence) net.linear("cls.seq_relationship", pooled, 2);
  Model model = net.build();
  model.logits = length * size.vocabulary;
  return model;
}

}  // namespace mergewise
