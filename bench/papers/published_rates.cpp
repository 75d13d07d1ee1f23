// SPDX-License-Identifier: Apache-2.0
#include "bench/papers/published_rates.hpp"

#include "bench/config/node.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/papers/csv.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <map>
#include <set>
#include <tuple>

namespace mergewise {
namespace {

constexpr double kMaxPublishedRate = 1e15;
constexpr double kMaxPublishedRanks = 1e6;

const std::vector<std::string>& column_names() {
  static const std::vector<std::string> kNames{"model", "batch_size",    "method", "network",
                                               "gpus",  "samples_per_s", "stddev"};
  return kNames;
}

// Returns the canonical name of a column, or "" for an unknown column.
std::string column_of(const CsvField& field) {
  std::string name = as_id(field.text);
  std::ranges::replace(name, ' ', '_');
  if (name == "nodes") return "gpus";
  return std::ranges::contains(column_names(), name) ? name : "";
}

// Returns a reader that starts at the header. The header is the line, among the first few, that has
// the most known column names with any separator.
CsvRows from_header(std::string_view text, const std::string& name) {
  constexpr int kMaxTitleLines = 20;
  constexpr int kSurelyTheHeader = 3;
  CsvRows best(text, ',', name);
  std::ptrdiff_t max_named = 0;
  std::vector<CsvRows> readers;
  for (const char separator : {',', ';', '\t', '|'}) readers.emplace_back(text, separator, name);
  for (int line = 0; line <= kMaxTitleLines && max_named < kSurelyTheHeader; ++line) {
    for (CsvRows& rows : readers) {
      const CsvRows before = rows;
      const std::vector<CsvField> fields = rows.next();
      const auto named = std::ranges::count_if(
          fields, [](const CsvField& field) { return !column_of(field).empty(); });
      if (named > max_named) best = before;
      max_named = std::max(max_named, named);
    }
  }
  return best;
}

// The first headings of the table of ddl-benchmarks, with our names for them. The bars around a
// Markdown row give it an empty field at each end.
constexpr std::array<std::pair<const char*, const char*>, 4> kMarkdownColumns{
    {{"DNN", "model"}, {"BS", "batch_size"}, {"CONNECTION", "network"}, {"METHOD", "method"}}};
constexpr std::size_t kFirstRateField = 1 + kMarkdownColumns.size();

bool is_markdown_header(const std::vector<CsvField>& fields) {
  return fields.size() > kFirstRateField + 1 && fields.back().text.empty() &&
         std::equal(
             kMarkdownColumns.begin(), kMarkdownColumns.end(), fields.begin() + 1,
             [](const auto& names, const CsvField& field) { return field.text == names.first; });
}

bool is_markdown_rule(const std::vector<CsvField>& fields) {
  return std::ranges::all_of(fields, [](const CsvField& field) {
    return field.text.find_first_not_of(":-") == std::string::npos;
  });
}

// Returns the parts before and after a mark, without spaces. Without the mark, the second is empty.
std::array<CsvField, 2> split_field(const CsvField& field, std::string_view mark) {
  const std::string& text = field.text;
  const std::size_t at = std::min(text.find(mark), text.size());
  const std::size_t rest = std::min(text.find_first_not_of(' ', at + mark.size()), text.size());
  std::string before = text.substr(0, at);
  before.erase(before.find_last_not_of(' ') + 1);
  return {{{before, field.column}, {text.substr(rest), field.column + rest}}};
}

struct Modeled {
  const char* id;
  const char* published;  // by ddl-benchmarks
  std::optional<PublishedRates::Rate> PublishedRates::* rate;
};
// In the order in which their rows of one GPU are preferred.
constexpr std::array<Modeled, 3> kModeled{{{"single", "BSP-A2A", &PublishedRates::single},
                                           {"wfbp", "WFBP-A2A", &PublishedRates::wfbp},
                                           {"mg_wfbp", "MG-WFBP", &PublishedRates::mg_wfbp}}};

// Returns the method's index in kModeled, or kModeled.size() if it is not modeled.
std::size_t rank_of(const std::string& method) {
  const auto found = std::ranges::find_if(kModeled, [&](const Modeled& modeled) {
    return as_id(method) == modeled.id || as_id(method) == as_id(modeled.published);
  });
  return static_cast<std::size_t>(found - kModeled.begin());
}

class Reader {
 public:
  explicit Reader(const std::filesystem::path& file)
      : text_(without_bom(read_file(file, kDataLimits))),
        is_markdown_(file.extension() == ".md"),
        csv_(is_markdown_ ? CsvRows(text_, '|', file) : from_header(text_, file)) {}

  PublishedTable table() {
    if (!next_line()) fail(1, "the table is empty, expected a line with the names of its columns");
    if (is_markdown_) {
      read_markdown();
    } else {
      read_header();
      while (next_line()) read_row();
    }
    for (PublishedRates& entry : table_.cases) take_one_gpu(entry);
    return std::move(table_);
  }

 private:
  // The best row of one GPU on an interconnect.
  struct OneGpuRow {
    std::string method;  // as the table writes it
    std::size_t rank = kModeled.size();
    double samples_per_s = 0;
  };
  // The one-GPU rows of a model and batch size. `first` is the interconnect that others fall back
  // to: the first one with a modeled method, or else the first in the table.
  struct OneGpuRows {
    std::map<std::string, OneGpuRow> by_network;
    std::string first;
  };

  static std::string without_bom(std::string text) {
    if (text.starts_with("\xEF\xBB\xBF")) text.erase(0, 3);  // byte order mark
    return text;
  }

  [[noreturn]] void fail(std::size_t column, const std::string& message) const {
    csv_.fail(column, message);
  }

  bool next_line() {
    fields_ = csv_.next();
    return !fields_.empty();
  }

  void read_header() {
    std::vector<std::string> missing = column_names();
    for (std::size_t i = 0; i < fields_.size(); ++i) {
      const std::string name = column_of(fields_[i]);
      if (!name.empty() && !columns_.emplace(name, i).second) {
        fail(fields_[i].column, fmt::format("column '{}' is there already", fields_[i].text));
      }
      std::erase(missing, name);
    }
    // Unknown columns are ignored, unless one looks like a typo of a missing column.
    for (const CsvField& field : fields_) {
      if (!column_of(field).empty() || nearest(field.text, missing).empty()) continue;
      fail(field.column, unknown_name("column", field.text, column_names()));
    }
    for (const char* name : {"model", "batch_size", "method", "gpus", "samples_per_s"}) {
      if (columns_.count(name) == 0) fail(1, fmt::format("column '{}' is missing", name));
    }
    count_ = fields_.size();
  }

  // Returns the numbers of GPUs in the headings.
  std::vector<CsvField> read_markdown_header() {
    while (!is_markdown_header(fields_)) {
      if (!next_line()) {
        fail(1,
             "there is no table, expected one that begins | DNN | BS | CONNECTION | METHOD | 1 GPU "
             "|");
      }
    }
    for (const auto& names : kMarkdownColumns) columns_[names.second] = count_++;
    for (const char* name : {"gpus", "samples_per_s", "stddev"}) columns_[name] = count_++;
    std::vector<CsvField> gpus;
    for (std::size_t i = kFirstRateField; i + 1 < fields_.size(); ++i) {
      gpus.push_back(split_field(fields_[i], "GPU")[0]);
      number(gpus.back(), 1, kMaxPublishedRanks, true);  // An error must name the header's line.
    }
    return gpus;
  }

  // Each cell, such as "900.5 +- 4.5", is read as one row of a CSV file.
  void read_markdown() {
    const std::vector<CsvField> gpus = read_markdown_header();
    const std::size_t width = fields_.size();
    while (next_line()) {
      const std::vector<CsvField> line = fields_;
      if (line.size() == 1 || is_markdown_rule(line)) continue;
      if (line.size() != width || !line.back().text.empty()) {
        fail(1, fmt::format("the row does not fit the header, expected {} cells between bars",
                            width - 2));
      }
      for (std::size_t i = 0; i < gpus.size(); ++i) {
        const auto [rate, deviation] = split_field(line[kFirstRateField + i], "+-");
        fields_.assign(line.begin() + 1, line.begin() + kFirstRateField);
        fields_.insert(fields_.end(), {gpus[i], rate, deviation});
        read_row();
      }
    }
  }

  const CsvField* field(const char* name) const {
    const auto found = columns_.find(name);
    return found == columns_.end() ? nullptr : &fields_[found->second];
  }

  double number(const CsvField& field, double minimum, double maximum, bool whole) const {
    double value = 0;
    std::string text = field.text;
    if (const std::size_t comma = text.find(','); comma != std::string::npos) {
      if (text.contains('.') || (comma + 4 == text.size() && comma <= 3 && text[0] != '0')) {
        fail(field.column,
             fmt::format("'{}' may have a separator of thousands, expected a number such as 1234.5",
                         excerpt(text)));
      }
      text[comma] = '.';
    }
    const char* end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, value);
    if (error != std::errc() || stop != end || !(value >= minimum && value <= maximum) ||
        (whole && value != std::floor(value))) {
      fail(field.column, fmt::format("'{}', expected a{} number from {} to {}", excerpt(field.text),
                                     whole ? " whole" : "", minimum, maximum));
    }
    return value;
  }

  PublishedRates& entry(const std::string& model, std::int64_t batch, const std::string& network,
                        int gpus) {
    const auto [found, is_new] =
        entries_.try_emplace(std::tuple(model, batch, network, gpus), table_.cases.size());
    if (is_new) {
      PublishedRates fresh;
      fresh.model = model;
      fresh.batch = batch;
      fresh.network = network;
      fresh.gpus = gpus;
      table_.cases.push_back(std::move(fresh));
    }
    return table_.cases[found->second];
  }

  void read_row() {
    while (fields_.size() > count_ && fields_.back().text.empty()) fields_.pop_back();
    if (fields_.size() != count_) {
      fail(1, fmt::format("the line has {} fields, expected {}", fields_.size(), count_));
    }
    const std::string& model = field("model")->text;
    if (model.empty()) fail(field("model")->column, "the model has no name");
    const auto batch = static_cast<std::int64_t>(number(*field("batch_size"), 1, 1 << 20, true));
    const std::string network = field("network") == nullptr ? "" : field("network")->text;
    const auto gpus = static_cast<int>(number(*field("gpus"), 1, kMaxPublishedRanks, true));
    PublishedRates::Rate rate{number(*field("samples_per_s"), 1e-9, kMaxPublishedRate, false), {}};
    const CsvField* deviation = field("stddev");
    if (deviation != nullptr && !deviation->text.empty()) {
      rate.stddev = number(*deviation, 0, kMaxPublishedRate, false);
    }
    const CsvField& method = *field("method");
    const std::size_t rank = rank_of(method.text);
    const bool modeled = rank < kModeled.size();
    const std::string name = modeled ? kModeled[rank].id : method.text;
    if (!rows_.emplace(model, batch, network, gpus, name).second) {
      fail(method.column, fmt::format("there is a row of '{}' for this model, interconnect and "
                                      "number of GPUs already",
                                      excerpt(method.text)));
    }
    if (!modeled && methods_.insert(method.text).second) {
      table_.other_methods.push_back(method.text);
    }
    if (gpus == 1) {
      add_one_gpu_row(one_gpu_rows_[{model, batch}], network,
                      {method.text, rank, rate.samples_per_s});
    } else if (modeled) {
      entry(model, batch, network, gpus).*kModeled[rank].rate = rate;
    }
  }

  static void add_one_gpu_row(OneGpuRows& rows, const std::string& network, const OneGpuRow& row) {
    const bool modeled = row.rank < kModeled.size();
    const auto first = rows.by_network.find(rows.first);
    if (first == rows.by_network.end() || (modeled && !(first->second.rank < kModeled.size()))) {
      rows.first = network;
    }
    const auto [place, is_new] = rows.by_network.try_emplace(network, row);
    if (!is_new && row.rank < place->second.rank) place->second = row;
  }

  // One GPU does not communicate, so its throughput on another interconnect is valid here too.
  void take_one_gpu(PublishedRates& entry) const {
    const auto found = one_gpu_rows_.find({entry.model, entry.batch});
    if (found == one_gpu_rows_.end()) return;
    const auto& by_network = found->second.by_network;
    const auto first = by_network.find(found->second.first);
    auto taken = by_network.find(entry.network);
    const auto other = kModeled.size();
    if (taken == by_network.end() || (taken->second.rank == other && first->second.rank != other)) {
      taken = first;
    }
    entry.one_gpu = taken->second.samples_per_s;
    if (taken->first != entry.network || taken->second.rank == other) {
      entry.one_gpu_from = taken->second.method;
      if (!taken->first.empty()) entry.one_gpu_from += " on " + taken->first;
    }
  }

  std::string text_;
  bool is_markdown_;
  CsvRows csv_;
  std::size_t count_ = 0;  // of columns
  std::vector<CsvField> fields_;
  std::map<std::string, std::size_t> columns_;
  std::set<std::tuple<std::string, std::int64_t, std::string, int, std::string>> rows_;
  std::map<std::tuple<std::string, std::int64_t, std::string, int>, std::size_t> entries_;
  std::map<std::pair<std::string, std::int64_t>, OneGpuRows> one_gpu_rows_;
  std::set<std::string> methods_;  // that are not modeled
  PublishedTable table_;
};

std::string letters_of(const std::string& name) {
  std::string letters;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0) letters += static_cast<char>(std::tolower(byte));
  }
  return letters;
}

}  // namespace

PublishedTable load_published_rates(const std::filesystem::path& file) {
  return Reader(file).table();
}

std::optional<std::string> model_id_of(const std::string& published,
                                       const std::vector<std::string>& ids) {
  for (const std::string& id : ids) {
    if (letters_of(id) == letters_of(published)) return id;
  }
  return std::nullopt;
}

}  // namespace mergewise
