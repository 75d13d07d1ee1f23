// SPDX-License-Identifier: Apache-2.0
// Gloo's TCP headers include this file, but Gloo does not install it. The compiler finds this
// replacement only if the real file is missing. Our subclasses never touch these pointers and need
// only their size, which has been that of a std::weak_ptr since they were added in 2019.
#pragma once

#include <memory>

namespace gloo {

template <typename T>
class NonOwningPtr;

template <typename T>
class WeakNonOwningPtr final {
  std::weak_ptr<T> ptr_;
};

}  // namespace gloo
