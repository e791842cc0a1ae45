#include "cluster/sharded_state/known.h"

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "metadata/hosting.h"
#include "multiraft/log/log_entries.h"
#include "storage/layout.h"

namespace quorate::raft_topics {
namespace {

constexpr absl::string_view kKnownName = "known";
constexpr uint8_t kKnownFormat = 1;
constexpr uint64_t kKnownBytesMax = 64u << 20;

void AppendText(const std::string& text, std::string* out) {
  AppendLittleEndian(static_cast<uint16_t>(text.size()), out);
  out->append(text);
}

std::string TakeText(ByteReader* in) { return std::string(in->TakeString<uint16_t>(UINT16_MAX)); }

}  // namespace

const KnownTopic* Known::TopicOf(const ClusterId& group) const {
  for (const KnownTopic& topic : topics) {
    if (PartitionOf(group, topic.id, topic.partitions).has_value()) return &topic;
  }
  return nullptr;
}

std::map<NodeId, Endpoint> HostsIn(const MetadataImage& image, NodeId self, const std::string& listener) {
  std::map<NodeId, Endpoint> hosts;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.id == self || !metadata::CanHost(broker, TopicKind::kRaft)) return true;
    for (const BrokerEndpoint& endpoint : broker.endpoints) {
      if (endpoint.address.listener == listener) hosts[broker.id] = endpoint.address;
    }
    return true;
  });
  return hosts;
}

absl::StatusOr<Known> ReadKnown(FileSystem* files, const std::string& directory) {
  const std::string path = storage::JoinPath(directory, kKnownName);
  if (!files->Exists(path).value_or(true)) return Known();
  const absl::StatusOr<std::string> bytes = storage::ReadFile(files, path, kKnownBytesMax);
  if (!bytes.ok()) return bytes.status();
  const auto damaged = [&path] { return absl::DataLossError(absl::StrCat(path, " is damaged")); };
  ByteReader in(*bytes);
  const auto crc = in.Take<uint32_t>();
  if (in.Take<uint8_t>() != kKnownFormat || crc != Crc32c(absl::string_view(*bytes).substr(sizeof(crc))))
    return damaged();
  Known known{.port = in.Take<uint16_t>()};
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) {
    known.topics.push_back({multiraft::TakeUuid<TopicId>(&in), TakeText(&in), in.Take<int32_t>(),
                            static_cast<KnownTopic::State>(in.Take<uint8_t>())});
  }
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) {
    const NodeId host(in.Take<int32_t>());
    known.hosts[host] = {TakeText(&in), TakeText(&in), in.Take<uint16_t>()};
  }
  if (!in.AtEnd()) return damaged();
  return known;
}

absl::Status WriteKnown(FileSystem* files, const std::string& directory, const Known& known) {
  std::string body;
  AppendLittleEndian(kKnownFormat, &body);
  AppendLittleEndian(known.port, &body);
  AppendLittleEndian(static_cast<uint32_t>(known.topics.size()), &body);
  for (const KnownTopic& topic : known.topics) {
    multiraft::AppendUuid(topic.id, &body);
    AppendText(topic.name, &body);
    AppendLittleEndian(topic.partitions, &body);
    AppendLittleEndian(static_cast<uint8_t>(topic.state), &body);
  }
  AppendLittleEndian(static_cast<uint32_t>(known.hosts.size()), &body);
  for (const auto& [host, address] : known.hosts) {
    AppendLittleEndian(host.value(), &body);
    AppendText(address.listener, &body);
    AppendText(address.host, &body);
    AppendLittleEndian(address.port, &body);
  }
  std::string crc;
  AppendLittleEndian(Crc32c(body), &crc);
  return storage::ReplaceFile(files, directory, kKnownName, crc + body);
}

}  // namespace quorate::raft_topics
