// SPDX-License-Identifier: Apache-2.0
// Lets the communicator contract own an emulated link.
#pragma once

#include "bench/runtime/collective/emulated_link.hpp"

#include <memory>
#include <utility>

namespace mergewise {

/// Owns a link, and the communicator that it wraps if there is one.
class OwnedLink : public Communicator {
 public:
  explicit OwnedLink(std::unique_ptr<EmulatedLink> held, std::unique_ptr<Communicator> inner = {})
      : inner_(std::move(inner)), held_(std::move(held)) {}
  [[nodiscard]] std::string id() const override { return link_->id(); }
  [[nodiscard]] std::string description() const override { return link_->description(); }
  [[nodiscard]] int rank() const override { return link_->rank(); }
  [[nodiscard]] int size() const override { return link_->size(); }
  void all_reduce(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    link_->all_reduce(data, count, dtype, stream);
  }
  void reduce_scatter(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    link_->reduce_scatter(data, count, dtype, stream);
  }
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    link_->all_gather(data, count, dtype, stream);
  }
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override {
    link_->all_gather(mine, bytes, received, stream);
  }
  void all_gather_counted(const std::byte* mine, const std::uint64_t* bytes, std::size_t capacity,
                          std::byte* received, std::uint64_t* received_bytes,
                          Stream& stream) override {
    link_->all_gather_counted(mine, bytes, capacity, received, received_bytes, stream);
  }
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override {
    link_->all_to_all(from, to, peers, stream);
  }

 private:
  std::unique_ptr<Communicator> inner_;
  std::unique_ptr<EmulatedLink> held_;
  Communicator* link_ = &held_->communicator();
};

}  // namespace mergewise
