// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/advice/training_code.hpp"

#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <sstream>

namespace mergewise {
namespace {

bool is_pytorch_hook(const std::string& compressor) {
  return compressor == "fp16" || compressor == "bf16";
}

std::string caps_label(const std::vector<Bytes>& caps) {
  if (caps.empty()) return "DDP's default";
  return caps.size() == 1 ? caps_argument(caps) : fmt::format("a list of {} caps", caps.size());
}

// torch.compile takes no cap below 1 MiB, so such a cap is the last of the single ones.
int complexity_of(const std::vector<Bytes>& caps) {
  if (caps.empty()) return 1;
  if (caps.size() > 1) return 3 + static_cast<int>(std::min(caps.size(), kMaxPastedCaps + 1));
  if (caps[0] < kMebibyte) return 4;
  return caps[0] % kMebibyte == 0 ? 2 : 3;
}

}  // namespace

std::string caps_argument(const std::vector<Bytes>& caps) {
  std::vector<std::string> numbers;
  for (const Bytes cap : caps) {
    std::string& number = numbers.emplace_back(fixed(cap_mebibytes(cap), 7));
    number.erase(number.find_last_not_of('0') + 1);
    if (number.ends_with('.')) number.pop_back();
  }
  return caps.size() == 1 ? "bucket_cap_mb=" + numbers[0]
                          : "bucket_cap_mb_list=[" + join(numbers) + "]";
}

Candidate ddp_candidate(const std::string& compressor, std::vector<Bytes> caps,
                        std::vector<std::size_t> ends, const DdpSetting& current) {
  Candidate candidate{caps_label(caps), compressor};
  const bool unchanged = caps == current.caps;
  if (candidate.lossy()) {
    candidate.label = compressor + (is_pytorch_hook(compressor) ? " hook" : "") +
                      (unchanged ? "" : " with " + candidate.label);
  }
  candidate.complexity = unchanged ? 0 : complexity_of(caps);
  candidate.caps = std::move(caps);
  candidate.buckets = ends.size();
  candidate.ends = std::move(ends);
  return candidate;
}

std::string training_code(const Candidate& candidate, const DdpSetting& current) {
  std::vector<std::string> lines;
  if (candidate.complexity > 0) {
    if (candidate.caps.size() > kMaxPastedCaps) {
      if (!candidate.lossy()) return "mergewise.tune(model)";
      std::string spec = candidate.compressor;
      std::ranges::replace(spec, ' ', ',');
      return fmt::format("mergewise.tune(model, compress=\"{}\")", spec);
    }
    lines.push_back(fmt::format("model = DistributedDataParallel(model{}{})",
                                candidate.caps.empty() ? "" : ", " + caps_argument(candidate.caps),
                                current.find_unused ? ", find_unused_parameters=True" : ""));
  }
  if (is_pytorch_hook(candidate.compressor)) {
    lines.emplace(lines.begin(),
                  "from torch.distributed.algorithms.ddp_comm_hooks import default_hooks");
    lines.push_back(fmt::format("model.register_comm_hook(None, default_hooks.{}_compress_hook)",
                                candidate.compressor));
  } else if (candidate.lossy()) {
    lines.push_back(compressing_call(candidate.compressor));
  }
  return join(lines, "\n");
}

std::string caps_requirements(const Candidate& candidate) {
  const std::vector<Bytes>& caps = candidate.caps;
  if (candidate.complexity == 0 || caps.empty() || caps.size() > kMaxPastedCaps) return "";
  std::vector<std::string> sentences;
  if (caps.size() > 1) sentences.emplace_back("A list needs PyTorch 2.11.");
  if (std::ranges::max(caps) < kMebibyte)
    sentences.emplace_back("`torch.compile` needs a cap of at least 1.");
  return join(sentences, " ");
}

std::string compressing_call(const std::string& label) {
  std::istringstream words(label);
  std::string word;
  words >> word;
  std::string call = fmt::format("mergewise.compress_gradients(model, \"{}\"", word);
  while (words >> word) {
    const std::size_t value = word.find('=') + 1;
    const char* quote = std::isdigit(static_cast<unsigned char>(word[value])) != 0 ? "" : "\"";
    call += fmt::format(", {1}{0}{2}{0}", quote, word.substr(0, value), word.substr(value));
  }
  return call + ")";
}

}  // namespace mergewise
