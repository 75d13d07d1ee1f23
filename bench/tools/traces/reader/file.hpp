// SPDX-License-Identifier: Apache-2.0
// Reads the bytes of a plain or gzipped trace file, with lookahead.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

struct gzFile_s;  // NOLINT(readability-identifier-naming): the name is zlib's.

namespace mergewise::detail {

/// No profiler comes near these limits. They bound the memory that a single event can take.
inline constexpr std::size_t kMaxTraceValueBytes = std::size_t{16} << 20;
inline constexpr std::size_t kMaxTraceDepth = 1000;
inline constexpr std::size_t kMaxTraceShapeNumbers = 1'000'000;
inline constexpr const char* kValueTooLong = "a string or another value longer than 16 MiB";
/// No job comes near this limit. It keeps sums and products of ranks from overflowing.
inline constexpr std::int64_t kMaxTraceRanks = 1'000'000;

/// Holds only a window of the file. Throws InputError where it is unreadable or damaged.
class TraceFile {
 public:
  static constexpr int kEnd = -1;

  explicit TraceFile(const std::filesystem::path& path);

  /// Returns the byte that is `ahead` positions after the next one, or kEnd.
  [[nodiscard]] int peek(std::size_t ahead = 0) {
    if (at_ + ahead >= window_.size() && !fill(ahead)) return kEnd;
    return static_cast<unsigned char>(window_[at_ + ahead]);
  }
  /// Consumes a byte that peek() has returned.
  void advance() {
    if (window_[at_++] == '\n') ++line_;
  }
  /// Consumes all blanks that come next, much faster than advance() does.
  void skip_blanks();
  /// Throws the InputError for a file that exceeds a limit. `what` is such as "a text of 1 GiB".
  [[noreturn]] void reject_beyond_limit(const std::string& what) const;
  [[nodiscard]] std::size_t line() const { return line_; }
  /// Counts bytes after decompression.
  [[nodiscard]] std::size_t position() const { return before_ + at_; }

 private:
  bool fill(std::size_t ahead);

  std::string name_;
  std::unique_ptr<gzFile_s, int (*)(gzFile_s*)> stream_;
  std::string window_;
  std::size_t before_ = 0;
  std::size_t at_ = 0;
  std::size_t line_ = 1;
};

}  // namespace mergewise::detail
