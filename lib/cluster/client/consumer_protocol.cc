#include "cluster/client/consumer_protocol.h"

#include <algorithm>
#include <utility>

#include "quorate/limits.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace quorate::client {
namespace {

// The version of the subscription and assignment formats. Version 0 is enough, because eager rebalancing needs none of
// the fields that later versions add.
constexpr int16_t kConsumerProtocolVersion = 0;
constexpr int32_t kNoUserData = -1;

void WriteTopicName(const std::string& topic, wire::Writer* out) {
  out->Int(static_cast<int16_t>(topic.size()));
  out->Bytes(topic);
}

std::string ReadTopicName(wire::Reader* in) {
  const auto length = in->Int<int16_t>();
  if (length < 0 || static_cast<size_t>(length) > limits::kTopicNameBytesMax) in->Fail();
  return in->ok() ? std::string(in->Bytes(static_cast<size_t>(length))) : std::string();
}

}  // namespace

std::string EncodeSubscription(const std::set<std::string>& topics) {
  wire::Writer out;
  out.Int(kConsumerProtocolVersion);
  out.Int(static_cast<int32_t>(topics.size()));
  for (const std::string& topic : topics) WriteTopicName(topic, &out);
  out.Int(kNoUserData);
  return std::string(out.own());
}

std::set<std::string> DecodeSubscription(absl::string_view bytes) {
  wire::Reader in(bytes);
  in.Int<int16_t>();
  std::set<std::string> topics;
  for (auto left = in.Int<int32_t>(); left > 0 && in.ok(); --left) topics.insert(ReadTopicName(&in));
  if (!in.ok()) topics.clear();
  return topics;
}

std::string EncodeAssignment(const std::vector<TopicPartition>& partitions) {
  std::map<std::string, std::vector<int32_t>> by_topic;
  for (const TopicPartition& partition : partitions) by_topic[partition.topic].push_back(partition.partition);
  wire::Writer out;
  out.Int(kConsumerProtocolVersion);
  out.Int(static_cast<int32_t>(by_topic.size()));
  for (const auto& [topic, indexes] : by_topic) {
    WriteTopicName(topic, &out);
    out.Int(static_cast<int32_t>(indexes.size()));
    for (const int32_t index : indexes) out.Int(index);
  }
  out.Int(kNoUserData);
  return std::string(out.own());
}

std::optional<std::vector<TopicPartition>> DecodeAssignment(absl::string_view bytes) {
  std::vector<TopicPartition> partitions;
  if (bytes.empty()) return partitions;
  wire::Reader in(bytes);
  in.Int<int16_t>();
  for (auto topics = in.Int<int32_t>(); topics > 0 && in.ok(); --topics) {
    const std::string topic = ReadTopicName(&in);
    for (auto left = in.Int<int32_t>(); left > 0 && in.ok(); --left) {
      partitions.push_back({topic, in.Int<int32_t>()});
    }
  }
  if (!in.ok()) return std::nullopt;
  std::sort(partitions.begin(), partitions.end());
  return partitions;
}

std::map<std::string, std::vector<TopicPartition>> AssignPartitions(
    absl::string_view assignor, const std::map<std::string, std::set<std::string>>& members,
    const std::map<std::string, int32_t>& topics) {
  std::map<std::string, std::vector<TopicPartition>> assigned;
  for (const auto& [member, subscribed] : members) assigned.try_emplace(member);
  auto turn = members.begin();  // the next member in round-robin order; not reset between topics
  for (const auto& [topic, count] : topics) {
    std::vector<std::string> takers;
    for (const auto& [member, subscribed] : members) {
      if (subscribed.contains(topic)) takers.push_back(member);
    }
    int32_t next = 0;
    if (assignor == kRoundRobinAssignor) {
      while (next < count && !takers.empty()) {
        if (turn->second.contains(topic)) assigned[turn->first].push_back({topic, next++});
        if (++turn == members.end()) turn = members.begin();
      }
      continue;
    }
    // Each member gets a contiguous range. If the division leaves a remainder, the first members get an extra
    // partition.
    const auto size = static_cast<int32_t>(takers.size());
    for (int32_t i = 0; i < size; ++i) {
      const int32_t end = next + count / size + (i < count % size ? 1 : 0);
      while (next < end) assigned[takers[static_cast<size_t>(i)]].push_back({topic, next++});
    }
  }
  return assigned;
}

}  // namespace quorate::client
