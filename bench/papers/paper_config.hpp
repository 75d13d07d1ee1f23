// SPDX-License-Identifier: Apache-2.0
// Reads the description of a paper from configs/papers/*.yaml: its claims, and the inputs from
// which its figures are computed. Also declares the function that reproduces each paper.
#pragma once

#include "bench/config/node.hpp"
#include "bench/papers/reproduction.hpp"
#include "workloads/workload.hpp"

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Reads the keys that all papers have. Each paper's own function reads the rest.
class PaperConfig {
 public:
  /// Loads ID.yaml from the directory. The file may have `keys` in addition to the common ones.
  /// Throws InputError with file, line and column.
  PaperConfig(const std::string& id, const std::filesystem::path& directory,
              const std::vector<std::string>& keys);

  [[nodiscard]] const Node& root() const { return root_; }
  /// Returns a Reproduction with the title, source and assumptions, and no results yet.
  [[nodiscard]] Reproduction begin() const;
  /// Pairs a claim in the file with our result. Throws InputError if the file has no such claim.
  [[nodiscard]] Claim claim(const std::string& key, const OurResult& ours) const;

  /// Pairs a claimed speed-up with ours.
  [[nodiscard]] Claim speed_up_claim(const std::string& key, double ours) const;
  /// Returns the claim as a number, for computing differences.
  [[nodiscard]] double claimed_value(const std::string& key) const;

 private:
  Node root_;
  std::string id_;
};

/// Loads the paper's `accelerator` with the software of its time, and without a limit by the host.
[[nodiscard]] Accelerator paper_accelerator(const Node& root,
                                            const std::filesystem::path& accelerators);

/// Builds the paper's models on its `accelerator`. The key `networks` lists them as {model, batch},
/// with an optional image_size, and with `as` if the paper has its own name for a model.
[[nodiscard]] std::vector<Workload> workloads_from(const Node& root,
                                                   const std::filesystem::path& accelerators);

/// Builds one such entry.
[[nodiscard]] Workload paper_workload(const Node& node, const Accelerator& accelerator);

/// The directories with the inputs of all papers.
struct PaperInputs {
  std::filesystem::path papers;        ///< configs/papers
  std::filesystem::path clusters;      ///< configs/clusters
  std::filesystem::path accelerators;  ///< configs/accelerators
  /// The directory with published measurements (published/*.csv, traces/*.json, or a clone of
  /// ddl-benchmarks). Without it, the parts that need them are not run.
  std::optional<std::filesystem::path> reference;

  /// Returns the path of a file in `reference`. If it is missing, this adds the reason why `part`
  /// is not run to `paper.not_run` and returns nothing.
  [[nodiscard]] std::optional<std::filesystem::path> find(const std::string& file,
                                                          const std::string& part,
                                                          Reproduction& paper) const;
};

/// Where the reference directory may have the table of ddl-benchmarks. The first that exists is
/// read.
inline constexpr const char* kDdlBenchmarksFiles[] = {
    "published/ddl_benchmarks_2020.csv", "results/2020-05-29/README.md",
    "ddl-benchmarks/results/2020-05-29/README.md"};

/// The ids of the papers, in the order of their dates.
[[nodiscard]] const std::vector<std::string>& paper_ids();

/// Each function computes the figures of one paper. They throw InputError for an invalid config or
/// reference file.
[[nodiscard]] Reproduction reproduce_mg_wfbp(const PaperInputs& inputs);
[[nodiscard]] Reproduction reproduce_ddl_benchmarks(const PaperInputs& inputs);
[[nodiscard]] Reproduction reproduce_omgs(const PaperInputs& inputs);
[[nodiscard]] Reproduction reproduce_mergecomp(const PaperInputs& inputs);
/// Reproduces the paper with this id. Throws InputError for an unknown id.
[[nodiscard]] Reproduction reproduce(const std::string& id, const PaperInputs& inputs);

}  // namespace mergewise
