// SPDX-License-Identifier: Apache-2.0
// Records each collective on its way to the real NCCL. It also lets the stream take a time that
// grows with the count, without which a calibration could fit no costs.
#include "tests/emulation/hollow/devices.hpp"
#include "tests/emulation/hollow/timeline.hpp"

#include <dlfcn.h>
#include <nccl.h>

#include <string>

namespace {

using namespace mergewise::hollow;

constexpr double kElementNs = 0.02;
constexpr int kNoPeer = -1;

// Returns NCCL's own function. `peer` is the root, or the other end of a send or a receive.
template <typename Function>
Function* recorded(Function* /*ours*/, const char* name, std::size_t count, ncclDataType_t type,
                   int peer, cudaStream_t stream) {
  record(name + (" " + std::to_string(count)) + " " + std::to_string(type) + " " +
         std::to_string(peer));
  occupy(reinterpret_cast<Timeline*>(stream), kElementNs * static_cast<double>(count));
  return reinterpret_cast<Function*>(dlsym(dlopen("libnccl.so.2", RTLD_NOW | RTLD_NOLOAD), name));
}

}  // namespace

ncclResult_t ncclAllReduce(const void* from, void* to, std::size_t count, ncclDataType_t type,
                           ncclRedOp_t op, ncclComm_t comm, cudaStream_t stream) {
  return recorded(&ncclAllReduce, __func__, count, type, kNoPeer, stream)(from, to, count, type, op,
                                                                          comm, stream);
}
ncclResult_t ncclReduceScatter(const void* from, void* to, std::size_t count, ncclDataType_t type,
                               ncclRedOp_t op, ncclComm_t comm, cudaStream_t stream) {
  return recorded(&ncclReduceScatter, __func__, count, type, kNoPeer, stream)(from, to, count, type,
                                                                              op, comm, stream);
}
ncclResult_t ncclAllGather(const void* from, void* to, std::size_t count, ncclDataType_t type,
                           ncclComm_t comm, cudaStream_t stream) {
  return recorded(&ncclAllGather, __func__, count, type, kNoPeer, stream)(from, to, count, type,
                                                                          comm, stream);
}
ncclResult_t ncclReduce(const void* from, void* to, std::size_t count, ncclDataType_t type,
                        ncclRedOp_t op, int root, ncclComm_t comm, cudaStream_t stream) {
  return recorded(&ncclReduce, __func__, count, type, root, stream)(from, to, count, type, op, root,
                                                                    comm, stream);
}
ncclResult_t ncclBroadcast(const void* from, void* to, std::size_t count, ncclDataType_t type,
                           int root, ncclComm_t comm, cudaStream_t stream) {
  return recorded(&ncclBroadcast, __func__, count, type, root, stream)(from, to, count, type, root,
                                                                       comm, stream);
}
ncclResult_t ncclSend(const void* from, std::size_t count, ncclDataType_t type, int peer,
                      ncclComm_t comm, cudaStream_t stream) {
  return recorded(&ncclSend, __func__, count, type, peer, stream)(from, count, type, peer, comm,
                                                                  stream);
}
ncclResult_t ncclRecv(void* to, std::size_t count, ncclDataType_t type, int peer, ncclComm_t comm,
                      cudaStream_t stream) {
  return recorded(&ncclRecv, __func__, count, type, peer, stream)(to, count, type, peer, comm,
                                                                  stream);
}
