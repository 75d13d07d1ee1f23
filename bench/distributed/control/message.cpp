// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/message.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/net/host_name.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <climits>
#include <fstream>
#include <random>

namespace mergewise::detail {
namespace {

constexpr std::string_view kMagic = "mergewise-hello";

BackendError malformed() {
  return BackendError(
      "a message on the control connection is malformed: do all ranks run the same "
      "build of mergewise?");
}

}  // namespace

Writer& Writer::number(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  for (int shift = 0; shift < 64; shift += 8) {
    bytes_.push_back(static_cast<char>((bits >> shift) & 0xff));
  }
  return *this;
}

Writer& Writer::text(std::string_view value) {
  number(static_cast<std::int64_t>(value.size()));
  bytes_.append(value);
  return *this;
}

std::int64_t Reader::number() {
  if (bytes_.size() < 8) throw malformed();
  std::uint64_t bits = 0;
  for (int i = 7; i >= 0; --i) bits = (bits << 8) | static_cast<unsigned char>(bytes_[i]);
  bytes_.remove_prefix(8);
  return static_cast<std::int64_t>(bits);
}

std::int64_t Reader::number(std::int64_t least, std::int64_t most) {
  const std::int64_t value = number();
  if (value < least || value > most) throw malformed();
  return value;
}

std::string Reader::text() {
  const std::int64_t length = number();
  if (length < 0 || static_cast<std::size_t>(length) > bytes_.size()) throw malformed();
  std::string value(bytes_.substr(0, static_cast<std::size_t>(length)));
  bytes_.remove_prefix(static_cast<std::size_t>(length));
  return value;
}

HostInfo this_host() {
  // It is read once, since a later attempt may find no file descriptor left.
  static const std::string kBootId = [] {
    std::string id;
    std::ifstream("/proc/sys/kernel/random/boot_id") >> id;
    return id;
  }();
  HostInfo info;
  info.boot_id = kBootId;
  struct stat status{};
  if (stat("/proc/self/ns/net", &status) == 0) {
    info.network_namespace = static_cast<std::int64_t>(status.st_ino);
  }
  info.name = host_name();
  return info;
}

std::string Hello::encode() const {
  Writer writer;
  writer.text(kMagic)
      .number(protocol)
      .text(token)
      .text(instance)
      .number(rank)
      .number(size)
      .text(host.boot_id)
      .number(host.network_namespace)
      .text(host.name)
      .text(address)
      .number(address_fixed ? 1 : 0)
      .number(choosing ? 1 : 0)
      .text(problem)
      .text(job)
      .number(static_cast<std::int64_t>(fingerprint.size()));
  for (const auto& [name, value] : fingerprint) writer.text(name).text(value);
  return writer.take();
}

Hello Hello::decode(std::string_view bytes) {
  Reader reader(bytes);
  if (reader.text() != kMagic) throw malformed();
  Hello hello;
  hello.protocol = reader.number();
  if (hello.protocol != kProtocol) return hello;
  hello.token = reader.text();
  hello.instance = reader.text();
  hello.rank = reader.number();
  hello.size = reader.number();
  hello.host.boot_id = reader.text();
  hello.host.network_namespace = reader.number();
  hello.host.name = reader.text();
  hello.address = reader.text();
  hello.address_fixed = reader.number() != 0;
  hello.choosing = reader.number() != 0;
  hello.problem = reader.text();
  hello.job = reader.text();
  for (auto left = reader.number(); left > 0; --left) {
    const std::string name = reader.text();
    hello.fingerprint[name] = reader.text();
  }
  return hello;
}

std::string Welcome::encode() const {
  Writer writer;
  writer.number(single_host ? 1 : 0).text(address).number(static_cast<std::int64_t>(hosts.size()));
  for (const std::string& host : hosts) writer.text(host);
  return writer.number(choosing ? 1 : 0).take();
}

Welcome Welcome::decode(std::string_view bytes, int ranks) {
  Reader reader(bytes);
  Welcome welcome;
  welcome.single_host = reader.number() != 0;
  welcome.address = reader.text();
  for (auto left = reader.number(ranks, ranks); left > 0; --left)
    welcome.hosts.push_back(reader.text());
  welcome.choosing = reader.number() != 0;
  return welcome;
}

std::string Reject::encode() const {
  return Writer().number(bad_input ? 1 : 0).text(reason).take();
}

Reject Reject::decode(std::string_view bytes) {
  Reader reader(bytes);
  Reject reject;
  reject.bad_input = reader.number() != 0;
  reject.reason = reader.text();
  return reject;
}

std::string Offers::encode() const {
  Writer writer;
  writer.number(std::ssize(offers));
  for (std::size_t i = 0; i < offers.size(); ++i)
    writer.text(offers[i].address)
        .number(offers[i].prefix)
        .number(offers[i].entry)
        .number(ports[i]);
  return writer.take();
}

Offers Offers::decode(std::string_view bytes) {
  Reader reader(bytes);
  const auto up_to = [&](int most) { return static_cast<int>(reader.number(0, most)); };
  Offers all;
  for (auto left = reader.number(1, kMost); left > 0; --left) {
    all.offers.push_back({reader.text(), up_to(128), up_to(INT_MAX)});
    all.ports.push_back(up_to(UINT16_MAX));
  }
  return all;
}

std::string Probes::encode() const {
  Writer writer;
  writer.number(std::ssize(marks));
  for (const auto& [rank, its] : marks) writer.number(static_cast<std::int64_t>(rank)).text(its);
  return writer.take();
}

Probes Probes::decode(std::string_view bytes, const std::vector<Offers>& all) {
  Reader reader(bytes);
  Probes probes;
  for (auto left = reader.number(); left > 0; --left) {
    const auto rank = static_cast<std::size_t>(reader.number(0, std::ssize(all) - 1));
    probes.marks[rank] = reader.text();
    if (probes.marks[rank].size() != all[rank].offers.size()) throw malformed();
  }
  return probes;
}

std::string encode_failure(const RankFailure& failure) {
  Writer writer;
  writer.number(static_cast<std::int64_t>(failure.kind)).number(std::ssize(failure.ranks));
  for (const int rank : failure.ranks) writer.number(rank);
  return writer.text(failure.message).take();
}

RankFailure decode_failure(std::string_view bytes) {
  Reader reader(bytes);
  RankFailure failure;
  failure.kind = static_cast<RankFailure::Kind>(reader.number());
  for (std::int64_t left = reader.number(); left > 0; --left)
    failure.ranks.push_back(static_cast<int>(reader.number()));
  failure.message = reader.text();
  return failure;
}

std::string Status::encode() const {
  return Writer().text(phase).number(bucket).number(progress).take();
}

Status Status::decode(std::string_view bytes) {
  Reader reader(bytes);
  Status status;
  status.phase = reader.text();
  status.bucket = reader.number();
  status.progress = reader.number();
  return status;
}

std::string_view to_string(CallKind kind) {
  switch (kind) {
    case CallKind::kBarrier:
      return "a barrier";
    case CallKind::kAllGather:
      return "an all-gather of the control plane";
    case CallKind::kBroadcast:
      return "a broadcast of the control plane";
    case CallKind::kGather:
      return "a gather of the control plane";
  }
  return "an unknown call";
}

std::string Call::encode() const {
  return Writer()
      .number(id)
      .number(sequence)
      .number(static_cast<std::int64_t>(kind))
      .text(body)
      .take();
}

Call Call::decode(std::string_view bytes) {
  Reader reader(bytes);
  Call call;
  call.id = reader.number();
  call.sequence = reader.number();
  call.kind = static_cast<CallKind>(reader.number());
  call.body = reader.text();
  return call;
}

std::string Reply::encode() const {
  return Writer().number(id).number(failed ? 1 : 0).text(body).take();
}

Reply Reply::decode(std::string_view bytes) {
  Reader reader(bytes);
  Reply reply;
  reply.id = reader.number();
  reply.failed = reader.number() != 0;
  reply.body = reader.text();
  return reply;
}

std::string random_name() {
  std::random_device device;
  std::string name;
  for (int i = 0; i < 4; ++i) name += fmt::format("{:08x}", device());
  return name;
}

}  // namespace mergewise::detail
