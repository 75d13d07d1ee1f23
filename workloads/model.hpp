// SPDX-License-Identifier: Apache-2.0
// Describes a model by its shapes: the layers, their tensors and multiply-accumulates, and the
// order in which the gradients become ready.
#pragma once

#include "bench/core/dtype.hpp"
#include "bench/core/units.hpp"
#include "workloads/convolution.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

enum class LayerKind {
  kConv,
  kLinear,
  kNorm,
  kEmbedding,
  kAttention,
  kActivation,
  kPool,
  kAdd,
  kConcat,
  kOther
};
[[nodiscard]] const char* name_of(LayerKind kind);                 ///< "conv", "linear", ...
[[nodiscard]] const std::vector<std::string>& layer_kind_names();  ///< by LayerKind

/// A learnable parameter, named and shaped as the framework names it. PyTorch's layout.
struct TensorSpec {
  std::string name;
  std::vector<std::int64_t> shape;
  bool unused = false;  ///< It is trainable but gets no gradient, and no layer owns it.
  [[nodiscard]] std::int64_t elements() const;  ///< 1 for []; 0 when a dimension is 0
};

/// `count` GEMMs C[M x N] = A[M x K] B[K x N], for one sample; M grows with the batch.
struct Gemm {
  std::int64_t m = 0;
  std::int64_t n = 0;
  std::int64_t k = 0;
  std::int64_t count = 1;       ///< groups of a convolution, heads of an attention
  bool batch_in_count = false;  ///< the batch multiplies `count` (attention), not m
  [[nodiscard]] std::int64_t macs() const { return m * n * k * count; }
};

/// What autograd saves of one sample for the backward pass.
struct SavedTensors {
  std::int64_t elements = 0;         ///< in the type of the arithmetic
  std::int64_t fp32_elements = 0;    ///< in fp32, whatever the arithmetic is
  std::int64_t autocast_bytes = 0;   ///< what torch.autocast adds, whose residual stream is fp32
  std::int64_t masked_elements = 0;  ///< like `elements`, but flash attention does not save them
};

/// The bytes that autograd was seen to save: in fp32, in 16 bits, and under autocast.
using SavedBytes = std::array<Bytes, 3>;

/// One module in forward order.
struct Layer {
  std::string name;  ///< the module's, e.g. "layer4.2.conv1"
  LayerKind kind = LayerKind::kOther;
  std::vector<std::size_t> tensors;  ///< indices into Model::tensors that this layer owns
  /// Tensors of earlier layers that this one uses too (a tied decoder's weight). Their gradient is
  /// complete only when their owner's is.
  std::vector<std::size_t> shared;
  std::vector<Gemm> gemms;           ///< forward GEMMs for one sample; empty for memory passes
  std::int64_t stride = 1;           ///< of a convolution, the larger of two
  std::int64_t macs = 0;             ///< of one sample; only conv and linear layers count
  std::vector<std::int64_t> output;  ///< shape of the output, one sample
  std::int64_t inputs = 0;           ///< elements of activations it reads, each once, one sample
  /// The memory traffic of the forward pass for one sample, in elements. An element that is read
  /// twice counts twice.
  std::int64_t activations = 0;
  bool first = false;  ///< reads the model's input, which needs no gradient
  /// In a language model, what was saved since the previous layer that has a value here.
  SavedTensors saved{};
  std::optional<Convolution> convolution{};  ///< for one sample; a model file may lack it
  /// The kernels of an activation function that eager PyTorch composes of several operators.
  std::int64_t eager_kernels = 1;
  /// The outputs of its pooling times the area of their window, for one sample; 0 if unknown.
  std::int64_t pooled = 0;
  bool transposed = false;  ///< The layer computes the input gradient of `convolution`.
  std::int64_t axes = 2;    ///< of a convolution's window; one axis counts as two
  /// A checkpoint repeats its block only until the last tensor is saved, so it may skip this layer.
  bool recomputed = true;
  bool frozen = false;  ///< Its weights need no gradient. With `first`, it has no backward pass.
  bool batched = true;  ///< If not, its sizes are those of any batch and not of one sample.
  /// The elements of trained and frozen weights that it reads. The default is all of its tensors.
  std::optional<std::int64_t> weights{};
  SavedBytes saved_bytes{};        ///< of a recorded model, for each sample
  SavedBytes fixed_saved_bytes{};  ///< the same for what does not grow with the batch
  [[nodiscard]] bool has_backward() const { return !(first && frozen); }
  [[nodiscard]] std::int64_t outputs() const;  ///< elements of `output`
};

/// The layers [begin, end) of a recorded model, which are one block or lie between blocks.
struct LayerRun {
  std::string block;  ///< empty between blocks
  std::size_t begin = 0;
  std::size_t end = 0;
  std::size_t tensors = 0;       ///< the number of gradients that become ready in it
  std::int64_t frozen = 0;       ///< the elements of its frozen weights
  std::int64_t quantizable = 0;  ///< those of them that QLoRA would quantize
};

/// What only a model from `export --shapes` has.
struct RecordedShapes {
  std::int64_t batch = 1;            ///< the default
  bool fixed_batch = false;          ///< whether the layers hold for no other batch
  std::int64_t sequence_length = 0;  ///< 0 if it has none
  DType grad_dtype = DType::kFloat32;
  bool checkpointing = false;            ///< whether Transformers can checkpoint its blocks
  std::vector<std::string> assumptions;  ///< whole sentences
  std::vector<LayerRun> runs;            ///< in backward order
  bool skips_parameters = false;         ///< Some trainable ones get no gradient in some steps.
  /// An adapter trains the head or the embedding of a language model whose head has no weight of
  /// its own.
  bool adapts_tied_weight = false;
};

struct Model {
  std::string name;                       ///< "resnet50"
  std::vector<std::int64_t> input_shape;  ///< of one sample, batch left out: {3, 224, 224}, {128}
  std::vector<TensorSpec> tensors;        ///< in definition order
  std::vector<Layer> layers;              ///< in forward order
  /// Indices into `tensors`, in the order in which the gradients become ready. That is the reverse
  /// order of the layers. A linear layer's bias comes before its weight, and in other layers the
  /// weight comes first.
  std::vector<std::size_t> ready_order;
  bool trains_in_bf16 = false;  ///< the default on an accelerator that has bf16
  bool from_config = false;     ///< whether it was built from a Hugging Face config
  /// The logits of one sample. Of the built-in models, only the language models have any.
  std::int64_t logits = 0;
  bool fp32_loss = false;  ///< whether the loss converts the logits to fp32
  std::optional<RecordedShapes> recorded{};
  /// Its class in Transformers, such as "LlamaForCausalLM". It is empty unless the model is known
  /// to be that very class, without quantized weights and with no other adapters than LoRA.
  std::string architecture{};
  [[nodiscard]] bool is_language_model() const;
  [[nodiscard]] std::int64_t sequence_length() const;  ///< 0 if it has none
  [[nodiscard]] std::int64_t frozen_parameters() const;
  [[nodiscard]] std::int64_t parameters(const Layer& layer) const;  ///< elements it owns
  [[nodiscard]] std::int64_t total_parameters() const;              ///< the trainable ones
  [[nodiscard]] std::int64_t unused_parameters() const;  ///< those of them that get no gradient
  [[nodiscard]] std::int64_t total_macs() const;
};

/// The input size to build a model for. Zero selects the model's own default.
struct ModelArguments {
  std::int64_t image_size = 0;
  std::int64_t sequence_length = 0;
};

/// The ids of all built-in models.
[[nodiscard]] std::vector<std::string> model_ids();
/// `id` may also be the path of a file of shapes, of a Hugging Face config or of its directory.
/// Throws InputError for an unknown id (with the nearest match), an unsupported config, or an
/// argument the model cannot take (naming the layer that no longer fits).
[[nodiscard]] Model build_model(const std::string& id, const ModelArguments& arguments = {});

}  // namespace mergewise
