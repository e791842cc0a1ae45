#include <algorithm>
#include <utility>

#include "groups/consumer_protocol.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace quorate::groups {

namespace {

// The newest version that exists.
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

}  // namespace quorate::groups
