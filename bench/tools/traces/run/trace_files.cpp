// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/run/trace_files.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <set>

namespace mergewise {
namespace {

constexpr int kMaxDirectoryDepth = 3;
constexpr const char* kHowToRecord =
    "record a few training steps on every rank with torch.profiler, with the activities CPU and "
    "CUDA and record_shapes=True (`mergewise diagnose --help` shows how)";

bool has_nsight_name(const std::filesystem::path& file) {
  const std::string name = as_id(file.filename().string());
  const auto endings = {".sqlite", ".sqlite.gz", ".sqlite.xz", ".nsys-rep", ".qdrep"};
  return std::ranges::any_of(endings, [&](const char* end) { return name.ends_with(as_id(end)); });
}

/// A pipe is not looked into, since it can be read only once.
std::string head_of(const std::filesystem::path& file, std::size_t bytes) {
  std::error_code failed;
  std::string head(bytes, ' ');
  if (std::filesystem::is_regular_file(file, failed))
    std::ifstream(file).read(head.data(), std::ssize(head));
  return head;
}

bool is_sqlite(const std::filesystem::path& file) { return head_of(file, 6) == "SQLite"; }

/// The timeline of a run begins by naming its two lanes, which no profiler does.
bool is_timeline_of_a_run(const std::filesystem::path& file) {
  const std::string head = head_of(file, 4096);
  const auto has = [&](const char* name) { return head.contains(name); };
  return has(R"("thread_name")") && has(R"("compute")") && has(R"("communication")");
}

std::string why_profile_not_diagnosable(const RankTrace& rank) {
  if (!rank.has_collectives) {
    return "has no kernels of NCCL: record some steps of a job with two or more ranks, or give "
           "`mergewise run` the option `--nvtx groups`";
  }
  if (rank.parallelism == Parallelism::kDdp && rank.steps.empty())
    return "has no whole step with buckets: name the NVTX range around a whole step with --step";
  return "";
}

std::string why_no_collectives(const RankTrace& rank) {
  const std::string backend = as_id(rank.backend);
  const auto uses = [&](const char* name) { return backend.contains(name); };
  if (rank.world_size == 1) {
    return "has no collectives, because its run has one rank: record a run with two or more";
  }
  if (!backend.empty() && !uses("nccl") && !uses("gloo") && !uses("undefined")) {
    return fmt::format(
        "has no collectives that can be read, because its backend is {}: give a trace of NCCL, "
        "RCCL or Gloo",
        excerpt(rank.backend));
  }
  if (rank.world_size > 1 && rank.has_gradients) {
    return "has no collectives in its backward passes, as under no_sync() or without a "
           "data-parallel wrapper: with torch.profiler, record enough steps to hold a few whole "
           "optimizer steps";
  }
  return std::string("has no collectives, expected a run with two or more ranks: ") + kHowToRecord;
}

/// Returns the cause and the fix, or "" for a trace that can be diagnosed.
std::string why_not_diagnosable(const RankTrace& rank) {
  if (rank.from_nsight) return why_profile_not_diagnosable(rank);
  if (!rank.has_collectives && is_timeline_of_a_run(rank.file)) {
    return "is a timeline that Mergewise wrote for Perfetto, not a profiler's trace: give "
           "`mergewise diagnose` the result.json of that run instead";
  }
  if (rank.several_processes) {
    return "contains several processes whose events have no \"rank\": give the file that each rank "
           "wrote";
  }
  if (rank.lacks_collective_kernels) {
    return std::string("calls NCCL but has none of its kernels: ") + kHowToRecord;
  }
  if (!rank.has_collectives) return why_no_collectives(rank);
  if (!rank.has_gradients && !rank.has_graphs && !rank.names_fsdp &&
      rank.parallelism != Parallelism::kSharded) {
    return std::string(
               "has collectives but no gradient events (AccumulateGrad), as if it had no backward "
               "pass or events were removed: ") +
           kHowToRecord;
  }
  if (rank.parallelism == Parallelism::kDdp && rank.steps.empty()) {
    return "has no whole step with buckets: give torch.profiler a schedule(), and call its step() "
           "after each training step";
  }
  return "";
}

struct TraceFiles {
  std::vector<RankTrace> ranks;
  std::vector<std::string>& notes;
  bool saw_nsight = false;

  /// Returns false if the file is JSON but not a trace.
  bool add_file(const std::filesystem::path& file, bool in_directory) {
    std::vector<RankTrace> read = read_rank_traces(file, in_directory);
    for (RankTrace& rank : read) {
      if (const std::string why = why_not_diagnosable(rank); !why.empty()) {
        throw InputError(rank.file.string() + ": " + why);
      }
      notes.append_range(rank.notes);
      ranks.push_back(std::move(rank));
    }
    if (!read.empty() && ranks.back().untimed_events > 0) {
      notes.push_back(
          fmt::format("{}: left out {} without a time", file.string(),
                      counted(static_cast<std::int64_t>(ranks.back().untimed_events), "event")));
    }
    return !read.empty();
  }

  /// Returns the subdirectories.
  std::vector<std::filesystem::path> add_files_in(const std::filesystem::path& directory) {
    std::error_code failed;
    const std::filesystem::directory_iterator listing(directory, failed);
    if (failed) {
      notes.push_back(
          fmt::format("{} cannot be listed ({})", directory.string(), failed.message()));
    }
    std::vector<std::filesystem::path> entries(begin(listing), end(listing));
    std::ranges::sort(entries);
    std::vector<std::filesystem::path> below;
    for (const std::filesystem::path& entry : entries) {
      const std::string name = as_id(entry.filename().string());
      if (name.starts_with('.')) continue;
      saw_nsight = saw_nsight || has_nsight_name(entry);
      if (std::filesystem::is_directory(entry, failed)) {
        below.push_back(entry);
      } else if ((name.ends_with(".json") || name.ends_with(".json.gz")) &&
                 !add_file(entry, true)) {
        notes.push_back(entry.string() + " is no profiler trace, and is left out");
      }
    }
    return below;
  }

  /// Takes the traces of the highest level that has any. A link such as `latest` adds nothing.
  void add_directory(const std::filesystem::path& top) {
    const std::size_t before = ranks.size();
    std::vector<std::filesystem::path> level{top};
    std::set<std::filesystem::path> seen;
    for (int depth = 0; depth <= kMaxDirectoryDepth; ++depth) {
      std::vector<std::filesystem::path> next;
      for (const std::filesystem::path& directory : level) {
        std::error_code failed;
        if (!seen.insert(std::filesystem::canonical(directory, failed)).second) continue;
        for (std::filesystem::path& below : add_files_in(directory))
          next.push_back(std::move(below));
      }
      if (ranks.size() > before) return;
      level = std::move(next);
    }
    if (saw_nsight) throw NsightProfileError(top);
    throw InputError(fmt::format(
        "{}: contains no profiler trace (*.json or *.json.gz), nor do {} levels of subdirectories: "
        "give the files, or {}",
        top.string(), kMaxDirectoryDepth, kHowToRecord));
  }
};

}  // namespace

std::vector<RankTrace> read_trace_files(const std::vector<std::filesystem::path>& paths,
                                        std::vector<std::string>& notes) {
  MERGEWISE_CHECK(!paths.empty(), "a run has a trace");
  TraceFiles files{{}, notes};
  for (const std::filesystem::path& path : paths) {
    std::error_code failed;
    if (std::filesystem::is_directory(path, failed)) {
      files.add_directory(path);
    } else if (has_nsight_name(path) || (files.ranks.empty() && is_sqlite(path))) {
      throw NsightProfileError(path);
    } else {
      files.add_file(path, false);
    }
  }
  constexpr std::size_t kMaxNotes = 8;
  if (const std::size_t count = notes.size(); count > kMaxNotes + 1) {
    notes.resize(kMaxNotes);
    notes.push_back(fmt::format("{} more files are left out, or have events without a time",
                                count - kMaxNotes));
  }
  return std::move(files.ranks);
}

}  // namespace mergewise
