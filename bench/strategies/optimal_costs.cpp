// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/optimal_costs.hpp"

#include <span>
#include <utility>

namespace mergewise::detail {

std::vector<std::size_t> useful_boundaries(const TimeModel& model) {
  std::vector<std::size_t> boundaries{0};
  boundaries.reserve(model.tensor_count() + 1);
  for (std::size_t tensor = 0; tensor < model.tensor_count(); ++tensor) {
    if (model.bytes(tensor) > 0) boundaries.push_back(tensor + 1);
  }
  return boundaries;
}

std::size_t Candidates::bucket_count() const {
  std::size_t count = 0;
  for (const EndRange& ends : end_range) count += ends.size();
  return count;
}

Candidates all_buckets(std::vector<std::size_t> boundaries) {
  std::vector<EndRange> end_range;
  for (std::size_t i = 1; i < boundaries.size(); ++i) end_range.push_back({i, boundaries.size()});
  return {std::move(boundaries), std::move(end_range)};
}

BucketCosts::BucketCosts(const TimeModel& model, Candidates candidates)
    : model_(model), candidates_(std::move(candidates)), ready_(boundaries().size()) {
  for (std::size_t i = 1; i <= count(); ++i) ready_[i] = model.ready(boundaries()[i] - 1);
}

BucketCost BucketCosts::bucket(std::size_t j, std::size_t i) const {
  const std::size_t begin = boundaries()[j];
  const std::size_t end = boundaries()[i];
  const Nanoseconds transfer = model_.transfer(begin, end);
  return {model_.before_send(begin, end), transfer, model_.after_send(begin, end),
          model_.delay(begin, end, transfer)};
}

CostRow BucketCosts::row(std::size_t j) {
  const EndRange ends = end_range(j);
  model_.costs_by_end(boundaries()[j], std::span(boundaries()).subspan(ends.first, ends.size()),
                      row_);
  return {row_, ends.first};
}

}  // namespace mergewise::detail
