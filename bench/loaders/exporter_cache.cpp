// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/exporter_cache.hpp"

#include "bench/config/node.hpp"
#include "bench/core/text.hpp"
#include "bench/core/version.hpp"
#include "bench/loaders/exporter.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <iomanip>
#include <thread>

namespace mergewise {
namespace {

std::string variable_or(const char* name, const std::string& unset) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : unset;
}

class TemporaryCache {
 public:
  explicit TemporaryCache(const std::string& unwritable)
      : path_(variable_or("TMPDIR", "/tmp") + "/mergewise-XXXXXX") {
    if (::mkdtemp(path_.data()) != nullptr) return;
    throw InputError("the cache " + unwritable +
                     " cannot be written: set MERGEWISE_CACHE to another directory");
  }
  TemporaryCache(const TemporaryCache&) = delete;
  TemporaryCache& operator=(const TemporaryCache&) = delete;
  ~TemporaryCache() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

std::filesystem::path model_cache_directory() {
  std::string root =
      variable_or("MERGEWISE_CACHE", variable_or("XDG_CACHE_HOME", "~/.cache") + "/mergewise");
  if (root.starts_with("~/")) root.replace(0, 1, variable_or("HOME", "."));
  return std::filesystem::absolute(root) / "models";
}

std::filesystem::path writable_cache_directory() {
  auto directory = model_cache_directory();
  std::error_code failed;
  std::filesystem::create_directories(directory, failed);
  if (!failed && ::access(directory.c_str(), W_OK) == 0) return directory;
  static const TemporaryCache kTemporary(directory);
  return kTemporary.path();
}

// The lock only saves work, since files are replaced atomically. A process therefore continues
// without it if the file system has no locks, or if the holder is suspended.
class CacheLock {
 public:
  explicit CacheLock(const std::string& file)
      : descriptor_(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666)) {
    const auto limit = std::chrono::steady_clock::now() + kExporterTimeout;
    while (::flock(descriptor_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK &&
           std::chrono::steady_clock::now() < limit) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
  }
  CacheLock(const CacheLock&) = delete;
  CacheLock& operator=(const CacheLock&) = delete;
  ~CacheLock() {
    if (descriptor_ >= 0) ::close(descriptor_);
  }

 private:
  int descriptor_;
};

// A build with another std::hash merely misses the cache.
std::string cache_digest(const std::string& text) {
  return fmt::format("{:016x}", std::hash<std::string>{}(text));
}

std::string cache_key(const std::vector<std::string>& request) {
  std::string text = MERGEWISE_VERSION "\n" + join(request, "\n");
  for (const char* name : {"HF_ENDPOINT", "HF_HOME", "HF_HUB_CACHE"})
    text += "\n" + variable_or(name, "");
  return cache_digest(text);
}

std::string contents_digest(const std::string& file) {
  std::error_code unreadable;
  const bool present =
      std::filesystem::is_regular_file(file, unreadable) && ::access(file.c_str(), R_OK) == 0;
  return present ? cache_digest(read_file(file, kDataLimits)) : "absent";
}

struct CacheEntry {
  std::string path;
  std::string exporter;
  std::filesystem::file_time_type::duration age{};
};

// Returns nothing if the entry is missing or damaged, or if one of its inputs has changed.
std::optional<CacheEntry> read_cache_entry(const std::string& file) {
  std::ifstream stream(file);
  CacheEntry entry;
  std::size_t inputs = 0;
  stream >> std::quoted(entry.path) >> std::quoted(entry.exporter) >> inputs;
  for (std::string digest, input; inputs > 0 && stream >> digest >> std::quoted(input); --inputs) {
    if (digest != contents_digest(input)) return std::nullopt;
  }
  std::error_code failed;
  entry.age = std::filesystem::file_time_type::clock::now() -
              std::filesystem::last_write_time(file, failed);
  return stream && !failed ? std::optional(entry) : std::nullopt;
}

void write_cache_entry(const std::string& file, const ExporterAnswer& answer) {
  const std::string partial = fmt::format("{}.{}", file, ::getpid());
  std::ofstream stream(partial);
  stream << std::quoted(answer.path.string()) << '\n'
         << std::quoted(exporter_command().front()) << '\n'
         << answer.inputs.size() << '\n';
  for (const std::string& input : answer.inputs)
    stream << contents_digest(input) << ' ' << std::quoted(input) << '\n';
  stream.close();
  std::error_code ignored;  // The next process would ask again.
  std::filesystem::rename(partial, file, ignored);
}

}  // namespace

std::filesystem::path cached_answer(std::vector<std::string> request,
                                    std::optional<std::chrono::minutes> max_age,
                                    const std::function<void()>& before_asking,
                                    const std::string& hint) {
  const auto is_current = [&](const CacheEntry& entry) {
    return entry.exporter == exporter_command().front() && (!max_age || entry.age < *max_age);
  };
  const std::string key = cache_key(request);
  const auto earlier = read_cache_entry(model_cache_directory() / (key + ".entry"));
  try {
    if (earlier && is_current(*earlier)) return earlier->path;
    const std::string stem = writable_cache_directory() / key;
    const CacheLock lock(stem + ".lock");
    const auto meanwhile = read_cache_entry(stem + ".entry");
    if (meanwhile && is_current(*meanwhile)) return meanwhile->path;
    before_asking();
    if (!hint.empty()) request.push_back(hint);
    request.push_back("--output=" + stem + ".json");
    const ExporterAnswer answer = ask_exporter(request, stem + ".log");
    write_cache_entry(stem + ".entry", answer);
    return answer.path;
  } catch (const MissingPackage&) {
    // A job's environment may lack the packages of the one in which the question was first asked.
    if (earlier) return earlier->path;
    throw;
  }
}

}  // namespace mergewise
