// SPDX-License-Identifier: Apache-2.0
// The compressors behind a C interface. It is private: python/mergewise_torch/compressing is its
// only caller, and checks the type, device and size of all memory before it passes a pointer.
// A function that returns int gives 0, or 1 for bad input, or 2 for any other failure.
#pragma once

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/// Turns the gradients of some tensors into one message, and all ranks' messages into their mean.
struct MwCodec;

struct MwFormat {
  uint64_t message_bytes;  ///< for the requested iteration; a multiple of 16
  uint64_t scratch_bytes;
  uint64_t shared_scratch_bytes;
  uint64_t layout_bytes;  ///< of mw_layout()
  uint64_t state_floats;  ///< error-feedback floats per element
  uint64_t summed_as;     ///< 1: fp32, 2: fp16, 3: bf16; 0 where messages are gathered
};

/// The arguments of one call. All pointers refer to the memory of the library's device.
struct MwCall {
  float* values;  ///< the gradient, which is only read, or the mean
  float* state;   ///< the error-feedback state; mw_decompress() does not use it
  /// This rank's message, or what the collective gave: the sum, or all messages in the order of
  /// ranks. It is aligned to 8 bytes.
  void* messages;
  void* scratch;  ///< begins with a copy of mw_layout(), and is aligned to 256 bytes on CUDA
  /// Only mw_compress() uses this, and keeps nothing in it. So all codecs that compress one after
  /// the other can share it. It is aligned like `scratch`.
  void* shared_scratch;
  void* stream;  ///< on CUDA all work is enqueued here, and nothing waits for it
  int32_t device;
  uint32_t iteration;
  uint32_t rank;
};

/// The arguments of mw_carry_over(). All pointers refer to the memory of the library's device.
struct MwCarry {
  float* state;
  float* copy;            ///< the state as it was before the last step
  uint64_t floats;        ///< of each of these two
  const uint8_t* finite;  ///< 0 if the last step overflowed; null stands for 1
  const float* ratio;     ///< the new loss scale divided by the old one; null stands for 1
  void* stream;
  int32_t device;
};

/// A bucket of int8 or int4, cut into blocks and shares. It never changes.
struct MwBlocks;

/// The arguments of a kernel of int8 and int4. All pointers refer to the memory of the library's
/// device. Shares are aligned to 16 bytes, and the input and the output do not overlap.
struct MwBlocksCall {
  const void* layout;  ///< a copy of mw_blocks_layout(); the library for CPUs does not read it
  const void* input;
  void* output;
  void* stream;  ///< on CUDA the kernel is enqueued here, and nothing waits for it
  uint64_t seed;
  uint64_t stride;
  uint32_t step;
  uint32_t sender;
  uint32_t first_share;
  uint32_t share_count;
  uint32_t inputs;
  float factor;
  int32_t device;
  uint32_t dtype;   ///< of the elements; 0: fp32, 1: bf16, 2: fp16
  uint32_t is_sum;  ///< If 0, a decoded value beyond its type's range becomes the largest one.
};

/// Returns the version of this interface. Whoever changes a function, a struct's layout or the
/// meaning of a message must raise kInterface in mergewise.cpp and INTERFACE in library.py.
uint32_t mw_interface(void);
/// Returns the reason why this thread's last call failed.
const char* mw_error(void);
/// Fails with the reason if this library cannot work on the device.
int mw_check_device(int32_t device);

/// Fills in a compressor's defaults. `text` has the command line's syntax: "topk,density=0.01".
/// `complete` receives the same text with all defaults except `entries=plain`, and is valid until
/// this thread's next call.
int mw_complete(const char* text, const char** complete);

/// Creates a codec. The tensors are numbered from `first_id` on, and these numbers seed their
/// random draws. `vectors` marks the one-dimensional tensors. With `apart`, each tensor is
/// compressed separately. int8 and int4 have no codec, and take mw_blocks_open().
int mw_open(const char* text, uint32_t ranks, uint32_t first_id, uint32_t tensors,
            const uint64_t* elements, const uint8_t* vectors, int apart, struct MwCodec** codec);
void mw_close(struct MwCodec* codec);
int mw_format(const struct MwCodec* codec, uint32_t iteration, struct MwFormat* format);
/// Returns the bytes, in host memory, that the caller copies once to the start of the scratch.
const void* mw_layout(const struct MwCodec* codec);

/// A codec takes one of these two calls at a time, from any thread. If any rank's gradient was not
/// finite, the whole mean is NaN.
int mw_compress(struct MwCodec* codec, const struct MwCall* call);
int mw_decompress(struct MwCodec* codec, const struct MwCall* call);

/// Restores the state from its copy if the last step overflowed, and multiplies it by the ratio.
/// The copy receives the result, with 0 for NaN and the largest float for an infinity.
int mw_carry_over(const struct MwCarry* carry);

/// Cuts a bucket into one share for each rank. `bits` is 8 or 4. `ids` has the index of each tensor
/// in the model, which seeds its random draws.
int mw_blocks_open(uint32_t bits, uint32_t shares, uint32_t tensors, const uint64_t* elements,
                   const uint32_t* ids, struct MwBlocks** blocks);
void mw_blocks_close(struct MwBlocks* blocks);
/// Returns the bytes, in host memory, that the caller copies once to the device.
const void* mw_blocks_layout(const struct MwBlocks* blocks, uint64_t* bytes);

/// The next three calls keep no state, so any threads may make them at once.
/// Encodes the fp32 sum of `inputs` arrays, each times `factor`, into `share_count` shares. The
/// arrays are `stride` elements apart, and each begins with the first element of `first_share`.
int mw_blocks_encode(const struct MwBlocks* blocks, const struct MwBlocksCall* call);
/// Encodes the sum of `inputs` consecutive copies of the share `first_share`, each divided by
/// `factor`, into one share.
int mw_blocks_reduce(const struct MwBlocks* blocks, const struct MwBlocksCall* call);
/// Decodes all shares into the bucket's elements.
int mw_blocks_decode(const struct MwBlocks* blocks, const struct MwBlocksCall* call);

#ifdef __cplusplus
}
#endif
