// SPDX-License-Identifier: Apache-2.0
#include "bench/config/document.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <deque>
#include <sstream>

namespace mergewise::detail {
namespace {

// yaml-cpp counts from 0, and has -1 for "nowhere".
Place place_of(const YAML::Mark& mark) {
  return {static_cast<std::uint32_t>(std::max(mark.line, 0) + 1),
          static_cast<std::uint32_t>(std::max(mark.column, 0) + 1)};
}

class YamlHandler : public YAML::EventHandler {
 public:
  YamlHandler(const std::string& name, int max_depth) : tree_(name, max_depth) {}

  [[nodiscard]] Node finish() { return tree_.finish(); }

  void OnDocumentStart(const YAML::Mark& mark) override {
    if (++documents_ > 1) {
      tree_.fail(place_of(mark), "a second document starts here, expected one; split the file");
    }
  }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    refuse(mark, "?", anchor);
    tree_.null(place_of(mark));
  }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t /*anchor*/) override {
    tree_.fail(place_of(mark), "aliases (*name) are not supported; repeat the value");
  }
  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& value) override {
    const bool quoted = tag == "!";  // yaml-cpp's tag for quoted and block text
    refuse(mark, quoted ? "?" : tag, anchor);
    tree_.scalar(place_of(mark), value, quoted);
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value /*style*/) override {
    refuse(mark, tag, anchor);
    tree_.start_list(place_of(mark));
  }
  void OnSequenceEnd() override { tree_.end(); }
  void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value /*style*/) override {
    refuse(mark, tag, anchor);
    tree_.start_map(place_of(mark));
  }
  void OnMapEnd() override { tree_.end(); }

 private:
  void refuse(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor) const {
    if (anchor != YAML::NullAnchor) {
      tree_.fail(place_of(mark), "anchors (&name) are not supported; repeat the value");
    }
    if (!tag.empty() && tag != "?") {
      tree_.fail(place_of(mark), fmt::format("tags ('{}') are not supported; remove it", tag));
    }
  }

  TreeBuilder tree_;
  int documents_ = 0;
};

// Rejects bytes that are not text, and returns the location after the last character. yaml-cpp
// would treat some control characters as the end of the file, and silently repair invalid UTF-8.
Place reject_binary(std::string_view text, const std::string& name) {
  Place place;
  for (std::size_t at = 0; at < text.size();) {
    const auto byte = static_cast<unsigned char>(text[at]);
    const bool control =
        (byte < 0x20 && byte != '\n' && byte != '\r' && byte != '\t') || byte == 0x7F;
    const std::size_t length = control ? 0 : utf8_length(text.substr(at));
    if (length == 0) {
      fail_at(name, place, fmt::format("byte 0x{:02x} is not text, expected UTF-8", byte));
    }
    at += length;
    place.column += static_cast<std::uint32_t>(length);
    if (byte == '\n') place = {place.line + 1, 1};
  }
  return place;
}

// Reports tabs, no-break spaces and Markdown fences near a syntax error. They make yaml-cpp fail in
// their line or in the next nonempty line, with a message that blames something else.
void reject_pasted_marks(std::string_view text, const std::string& name, Place error) {
  std::istringstream stream{std::string(text)};
  std::deque<std::pair<std::uint32_t, std::string>> last_two;
  std::string next;
  for (std::uint32_t number = 1; number <= error.line && std::getline(stream, next); ++number) {
    next.resize(std::min(next.find('#'), next.size()));
    if (next.find_first_not_of(" \t\r") != std::string::npos) last_two.emplace_back(number, next);
    if (last_two.size() > 2) last_two.pop_front();
  }
  for (const auto& [number, line] : last_two) {
    if (const std::size_t at = line.find("```");
        at != std::string::npos && at == line.find_first_not_of(' ')) {
      fail_at(name, {number, static_cast<std::uint32_t>(at + 1)},
              "not valid YAML: this line is a Markdown fence, expected only the text between the "
              "fences; remove them");
    }
    if (const std::size_t at = line.find('\t'); at < line.find_first_not_of(" \t")) {
      fail_at(name, {number, static_cast<std::uint32_t>(at + 1)},
              "not valid YAML: a tab indents this line, expected spaces");
    }
    if (const std::size_t at = std::min(line.find("\u00a0"), line.find("\u202f"));
        at != std::string::npos) {
      fail_at(name, {number, static_cast<std::uint32_t>(at + 1)},
              "not valid YAML: this is a no-break space, as web pages have them, expected a plain "
              "space");
    }
  }
}

// A carriage return alone ends a line in YAML, but not in yaml-cpp, where a comment would then hide
// the lines after it.
std::string with_line_feeds(std::string text) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\r' && text[at + 1] != '\n') text[at] = '\n';
  }
  return text;
}

}  // namespace

Node read_yaml(std::string_view text, const std::string& name, int max_depth) {
  const std::string lines = with_line_feeds(std::string(text));
  const Place end = reject_binary(lines, name);
  // yaml-cpp accepts a file that ends inside a quoted text, unless a document marker follows.
  std::istringstream stream(fmt::format("{}\n...\n", lines));
  YamlHandler handler(name, max_depth);
  try {
    YAML::Parser parser(stream);
    while (parser.HandleNextDocument(handler)) {
    }
  } catch (const YAML::Exception& error) {
    const Place place = place_of(error.mark);
    reject_pasted_marks(lines, name, place);
    if (place.line < end.line || (place.line == end.line && place.column < end.column)) {
      fail_at(name, place, fmt::format("not valid YAML: {}", error.msg));
    }
    fail_at(name, end,
            error.msg == YAML::ErrorMsg::DOC_IN_SCALAR
                ? "not valid YAML: the file ends inside a quoted text"
                : fmt::format("not valid YAML: the file ends too early ({})", error.msg));
  }
  return handler.finish();
}

}  // namespace mergewise::detail
