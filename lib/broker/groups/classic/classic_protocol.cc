#include "broker/groups/classic/classic_protocol.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "broker/groups/records.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace quorate::groups {
namespace {

// The newest version of the consumer protocol's assignment format.
constexpr int16_t kVersionMax = 3;

std::string TakeText(wire::Reader* in) {
  const auto length = in->Int<int16_t>();
  if (length < 0) in->Fail();
  return in->ok() ? std::string(in->Bytes(static_cast<size_t>(length))) : std::string();
}

std::vector<NamedPartitions> TakePartitions(wire::Reader* in) {
  std::vector<NamedPartitions> out;
  const auto topics = in->Int<int32_t>();
  for (int32_t i = 0; i < topics && in->ok(); ++i) {
    NamedPartitions& topic = out.emplace_back();
    topic.topic = TakeText(in);
    const auto partitions = in->Int<int32_t>();
    for (int32_t j = 0; j < partitions && in->ok(); ++j) topic.partitions.push_back(in->Int<int32_t>());
  }
  if (!in->ok()) out.clear();
  return out;
}

}  // namespace

std::optional<ConsumerSubscription> ReadSubscription(absl::string_view subscription) {
  wire::Reader in(subscription);
  ConsumerSubscription out;
  out.version = in.Int<int16_t>();
  const auto count = in.Int<int32_t>();
  if (!in.ok() || out.version < 0 || count < 0) return std::nullopt;
  for (int32_t i = 0; i < count && in.ok(); ++i) out.topics.push_back(TakeText(&in));
  if (!in.ok()) return std::nullopt;
  const auto user_data = in.Int<int32_t>();
  if (user_data > 0) in.Bytes(static_cast<size_t>(user_data));
  if (out.version >= 1) out.owned = TakePartitions(&in);
  return out;
}

std::optional<std::vector<std::string>> SubscribedTopics(absl::string_view subscription) {
  std::optional<ConsumerSubscription> read = ReadSubscription(subscription);
  if (!read.has_value()) return std::nullopt;
  return std::move(read->topics);
}

std::string WriteAssignment(int16_t version, const std::vector<NamedPartitions>& partitions) {
  wire::Writer out;
  out.Int(std::min(version, kVersionMax));
  out.Int(static_cast<int32_t>(partitions.size()));
  for (const NamedPartitions& topic : partitions) {
    out.Int(static_cast<int16_t>(topic.topic.size()));
    out.Bytes(topic.topic);
    out.Int(static_cast<int32_t>(topic.partitions.size()));
    for (const int32_t partition : topic.partitions) out.Int(partition);
  }
  out.Int(int32_t{-1});  // no user data
  return std::string(out.own());
}

std::vector<NamedPartitions> ReadAssignment(absl::string_view assignment) {
  wire::Reader in(assignment);
  in.Int<int16_t>();
  return TakePartitions(&in);
}

std::string MakeMemberId(absl::string_view prefix, Random* random) {
  constexpr size_t kUuidBytes = 36;
  // A random UUID, version 4.
  const uint64_t high = (random->Next() & ~uint64_t{0xf000}) | 0x4000;
  const uint64_t low = (random->Next() >> 2) | (uint64_t{1} << 63);
  return absl::StrCat(prefix.substr(0, kRecordTextMax - kUuidBytes - 1),
                      absl::StrFormat("-%08x-%04x-%04x-%04x-%012x", high >> 32, (high >> 16) & 0xffff, high & 0xffff,
                                      low >> 48, low & 0xffffffffffff));
}

}  // namespace quorate::groups
