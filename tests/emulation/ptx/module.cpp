// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/ptx/module.hpp"

#include "tests/emulation/ptx/instruction_set.hpp"
#include "tests/emulation/ptx/syntax.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace mergewise::ptx {
namespace {

constexpr std::string_view kBetweenOperands = " \t\r\n,{}[]";

class Decoder {
 public:
  explicit Decoder(const std::string& name) {
    kernel_.name = name;
    for (const std::string_view special : kSpecialRegisters) add_register(std::string(special));
  }

  void add_parameter(const Variable& variable) {
    kernel_.parameters.push_back({lay_out(variable, kernel_.parameter_bytes), variable.bytes});
  }
  void add_shared(const Variable& variable) { lay_out(variable, kernel_.shared_bytes); }

  void add(std::string_view statement) {
    if (statement.ends_with(':')) {
      labels_[statement.substr(0, statement.size() - 1)] = kernel_.code.size();
    } else if (statement.starts_with(".reg")) {
      add_registers(statement);
    } else if (statement.starts_with(".local")) {
      lay_out(parse_variable(statement), kernel_.local_bytes);
    } else if (!statement.starts_with(".shared") && !statement.starts_with(".pragma")) {
      kernel_.code.push_back(decode(statement));
    }
  }

  Kernel finish() {
    add("ret");
    for (const auto& [place, label] : branches_) {
      if (!labels_.contains(label)) throw Fault(fmt::format("unknown label '{}'", label));
      kernel_.code[place].target = labels_.at(label);
    }
    return std::move(kernel_);
  }

 private:
  void add_register(const std::string& name) { names_[name] = kernel_.registers++; }

  // ".reg .b32 %r<3>" declares %r0, %r1 and %r2.
  void add_registers(std::string_view declaration) {
    for (const std::string_view word : split(declaration, kBetweenOperands)) {
      if (word.starts_with('.')) continue;
      const auto parts = split(word, "<>");
      const std::string name(parts.at(0));
      const std::uint64_t count = parts.size() > 1 ? parse_number(parts[1]) : 0;
      if (count == 0) add_register(name);
      for (std::uint64_t i = 0; i < count; ++i) add_register(name + std::to_string(i));
    }
  }

  Operand constant(std::uint64_t bits) {
    const auto [known, fresh] =
        constants_.try_emplace(bits, ~static_cast<Operand>(constants_.size()));
    if (fresh) kernel_.constants.emplace_back().fill(bits);
    return known->second;
  }

  // A variable's name stands for its offset in its space, of which `used` bytes are taken.
  std::size_t lay_out(const Variable& variable, std::size_t& used) {
    const std::size_t offset =
        (used + variable.alignment - 1) / variable.alignment * variable.alignment;
    names_[std::string(variable.name)] = constant(offset);
    used = offset + variable.bytes;
    return offset;
  }

  Operand operand(std::string_view word) {
    const auto known = names_.find(std::string(word));
    return known != names_.end() ? known->second : constant(parse_number(word));
  }

  Instruction decode(std::string_view statement) {
    Instruction instruction;
    instruction.text = statement;
    auto words = split(statement, kBetweenOperands);
    if (statement.starts_with('@')) {
      instruction.guard_negated = statement.starts_with("@!");
      instruction.guard = operand(words[0].substr(instruction.guard_negated ? 2 : 1));
      words.erase(words.begin());
    }
    const Opcode opcode = parse_opcode(statement.substr(words.at(0).data() - statement.data()));
    const auto known = instruction_set().find(opcode.name);
    if (known == instruction_set().end()) {
      throw Fault(fmt::format("unknown instruction '{}': add it to tests/emulation/ptx", words[0]));
    }
    instruction.operation = known->second;
    instruction.space = opcode.space;
    instruction.elements = opcode.elements;
    const bool branch = instruction.operation.flow == Flow::kBranch;
    if (branch) branches_.emplace_back(kernel_.code.size(), words.back());
    if (branch || words.back() == "%globaltimer") words.pop_back();
    if (words.size() != instruction.operation.operands + opcode.elements) {
      throw Fault(fmt::format("unknown form of instruction '{}': add it to tests/emulation/ptx",
                              statement));
    }
    for (std::size_t i = 1; i < words.size(); ++i) {
      const auto parts = split(words[i], "+|");
      instruction.operands.at(i - 1) = operand(parts.at(0));
      if (parts.size() == 1) continue;
      if (words[i][parts[0].size()] == '+') {
        instruction.offset = parse_number(parts[1]);
      } else {
        instruction.second_result = operand(parts[1]);
      }
    }
    return instruction;
  }

  Kernel kernel_;
  std::unordered_map<std::string, Operand> names_;
  std::unordered_map<std::uint64_t, Operand> constants_;
  std::unordered_map<std::string_view, std::size_t> labels_;
  std::vector<std::pair<std::size_t, std::string_view>> branches_;
};

}  // namespace

Module::Module(std::string_view ptx) : text_(without_comments(ptx)) {
  for (const std::string_view line : split(text_, "\n")) {
    if (!line.starts_with('.')) continue;
    const auto words = split(line, " \t(");
    const auto entry = std::find(words.begin(), words.end() - 1, ".entry");
    if (entry != words.end() - 1) {
      entries_[std::string(entry[1])] = text_.find('(', line.data() - text_.data()) + 1;
    } else if (std::count(words.begin(), words.end(), ".shared") > 0) {
      // Dynamic shared memory has no length, and lies behind all the rest.
      shared_.emplace(words[0] == ".extern" ? shared_.end() : shared_.begin(), line);
    }
  }
}

Kernel Module::decode(const std::string& name) const {
  if (!entries_.contains(name)) throw Fault(fmt::format("unknown kernel '{}'", name));
  std::string_view entry = std::string_view(text_).substr(entries_.at(name));
  entry = entry.substr(0, entry.find(".entry"));
  Decoder decoder(name);
  for (const std::string_view parameter : split(entry.substr(0, entry.find(')')), ",\n")) {
    decoder.add_parameter(parse_variable(parameter));
  }
  for (const std::string& declaration : shared_) {
    const Variable variable = parse_variable(declaration);
    if (entry.contains(variable.name)) decoder.add_shared(variable);
  }
  for (const std::string_view statement : statements_of(entry.substr(entry.find('{'))))
    decoder.add(statement);
  return decoder.finish();
}

}  // namespace mergewise::ptx
