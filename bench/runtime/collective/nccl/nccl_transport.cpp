// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/nccl_transport.hpp"

#include "bench/runtime/collective/nccl_conf.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <poll.h>
#include <strings.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace mergewise {
namespace {

// Opens NCCL_DEBUG_FILE, in which %h is the short host name and %p is the process.
std::FILE* open_debug_file(std::string path) {
  std::array<char, 256> name{};
  (void)gethostname(name.data(), name.size() - 1);
  const std::string host = name.data();
  const std::map<std::string, std::string> fields{
      {"%h", host.substr(0, host.find('.'))}, {"%p", std::to_string(getpid())}, {"%%", "%"}};
  for (auto at = path.find('%'); at != std::string::npos; at = path.find('%', at + 1)) {
    const auto field = fields.find(path.substr(at, 2));
    if (field != fields.end()) path.replace(at, 2, field->second);
  }
  std::FILE* const file = std::fopen(path.c_str(), "we");
  return file != nullptr ? file : stdout;
}

std::string_view text_after(std::string_view line, std::string_view mark) {
  const std::size_t at = line.find(mark);
  return at == std::string_view::npos ? std::string_view() : line.substr(at + mark.size());
}

enum class DebugLevel { kNone, kVersion, kWarn, kInfo };

DebugLevel debug_level(const std::string& word) {
  const auto is = [&](const char* name) { return strcasecmp(word.c_str(), name) == 0; };
  if (is("INFO") || is("ABORT") || is("TRACE")) return DebugLevel::kInfo;
  if (is("WARN")) return DebugLevel::kWarn;
  return is("VERSION") ? DebugLevel::kVersion : DebugLevel::kNone;
}

class DebugLog {
 public:
  // The log is never destroyed, because NCCL may write until the process ends.
  static DebugLog& instance() {
    static const std::reference_wrapper<DebugLog> kLog = *new DebugLog;
    return kLog;
  }

  void describe(nlohmann::json& environment) {
    drain();
    const std::lock_guard lock(mutex_);
    environment["nccl_transport"] = {{"network", nullptr}, {"paths", paths_}};
    if (!network_.empty()) environment["nccl_transport"]["network"] = network_;
    // The plugin may select a provider, and then lose against another network.
    const bool libfabric = network_.ends_with("Libfabric") || network_.ends_with("OFI");
    if (libfabric && !provider_.empty()) environment["nccl_transport"]["provider"] = provider_;
    for (const auto& [name, value] : replaced_) {
      environment["settings"][name] = value;
      if (value.empty()) environment["settings"].erase(name);
    }
  }

 private:
  DebugLog() {
    // A child process inherits the variable, and "self" would name one of its own files.
    std::error_code error;
    const auto process = std::filesystem::canonical("/proc/self", error);
    if (error || pipe2(pipe_.data(), O_CLOEXEC) != 0) return;
    const std::string path = fmt::format("{}/fd/{}", process.string(), pipe_[1]);
    if (fcntl(pipe_[0], F_SETFL, O_NONBLOCK) != 0 || !std::ofstream(path)) return;
    if (wanted_ >= DebugLevel::kWarn)
      out_ = open_debug_file(nccl_setting("NCCL_DEBUG_FILE").value_or(""));
    replace("NCCL_DEBUG_FILE", path);
    if (wanted_ < DebugLevel::kInfo) {
      // INIT has no line for each collective, so it costs no measured time.
      replace("NCCL_DEBUG", "INFO");
      replace("NCCL_DEBUG_SUBSYS", "INIT");
    }
    start_reader();
    (void)std::atexit([] { instance().drain(); });
  }

  void replace(const char* name, const std::string& value) {
    replaced_[name] = nccl_setting(name).value_or("");
    setenv(name, value.c_str(), 1);
  }

  // The thread inherits a full mask, so that it takes none of the process's signals.
  void start_reader() {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    std::thread([this] {
      for (pollfd input{pipe_[0], POLLIN, 0};; drain()) (void)poll(&input, 1, -1);
    }).detach();
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  void drain() {
    const std::lock_guard lock(mutex_);
    std::array<char, 4096> bytes{};
    for (ssize_t count = 0; (count = read(pipe_[0], bytes.data(), bytes.size())) > 0;) {
      for (const char letter : std::string_view(bytes.data(), static_cast<std::size_t>(count))) {
        if (letter == '\n') {
          take(std::exchange(line_, {}));
        } else {
          line_ += letter;
        }
      }
    }
  }

  void take(const std::string& line) {
    const std::string_view network = text_after(line, "NCCL INFO Using network ");
    if (!network.empty()) network_ = network;
    for (const char* mark : {"Selected Provider is ", "Selected provider is "}) {
      const std::string_view provider = text_after(line, mark);
      if (!provider.empty()) provider_ = provider.substr(0, provider.find_first_of(", "));
    }
    // Such a line ends with "via P2P/CUMEM", "via SHM/direct/direct" or "via NET/IB/0/GDRDMA".
    const std::string_view path = text_after(text_after(line, "NCCL INFO Channel "), " via ");
    if (!path.empty()) paths_.emplace(path.substr(0, path.find('/')));
    if (path.contains("/GDRDMA")) paths_.emplace("GDRDMA");

    DebugLevel level = DebugLevel::kInfo;
    if (!text_after(line, "NCCL version ").empty()) level = DebugLevel::kVersion;
    if (!text_after(line, "NCCL WARN ").empty()) level = DebugLevel::kWarn;
    if (level > wanted_) return;
    std::fprintf(out_, "%s\n", line.c_str());
    std::fflush(out_);
  }

  const DebugLevel wanted_ = debug_level(nccl_setting("NCCL_DEBUG").value_or(""));
  std::FILE* out_ = stdout;
  std::map<std::string, std::string> replaced_;  // the user's values, "" where there was none
  std::array<int, 2> pipe_{-1, -1};
  std::mutex mutex_;  // guards the reading of the pipe, and the members below
  std::string line_;
  std::string network_;
  std::string provider_;
  std::set<std::string> paths_;
};

}  // namespace

void record_nccl_transport() { (void)DebugLog::instance(); }

void describe_nccl_transport(nlohmann::json& environment) {
  DebugLog::instance().describe(environment);
}

}  // namespace mergewise
