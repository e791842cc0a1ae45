#include "data/rows.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/batches/batch_builder.h"
#include "quorate/status.h"
#include "wire/messages/metadata.h"
#include "wire/messages/produce.h"

namespace quorate::bench {
namespace {

constexpr int16_t kMetadataVersion = 9;
constexpr int kTimeoutMs = 30'000;
constexpr absl::Duration kPatience = absl::Seconds(60);
constexpr char kFirstRecordTopic[] = "first-record";

absl::StatusOr<int> LeaderOf(KafkaClient& client, const std::string& topic) {
  const wire::MetadataRequest request{.topics = {{{.topic_id = {}, .name = topic}}}};
  const auto answer = client.Call<wire::MetadataResponse>(request, kMetadataVersion);
  if (!answer.ok()) return answer.status();
  if (answer->topics.empty() || answer->topics[0].partitions.empty()) return absl::NotFoundError("no such topic yet");
  return answer->topics[0].partitions[0].leader_id;
}

// Sends `frame` once, without retrying. If `*connection` is null, first looks up the partition's leader and connects to
// it. The lookup skips node `dead`, which has been killed.
absl::Status WriteOnce(const Brokers& brokers, int nodes, int dead, const std::string& topic, const std::string& frame,
                       std::unique_ptr<KafkaClient>* connection) {
  if (*connection == nullptr) {
    int leader = -1;
    for (int id = 1; id <= nodes && leader < 1; ++id) {
      if (id == dead) continue;
      auto asked = KafkaClient::Connect(brokers.port(id));
      if (!asked.ok()) continue;
      leader = LeaderOf(**asked, topic).value_or(-1);
    }
    if (leader < 1 || leader == dead) return absl::UnavailableError("no leader is known");
    auto made = KafkaClient::Connect(brokers.port(leader));
    if (!made.ok()) return made.status();
    *connection = *std::move(made);
  }
  absl::Status status = (*connection)->Send(frame);
  if (status.ok()) status = ReceiveProduced(**connection);
  if (!status.ok()) connection->reset();
  return status;
}

}  // namespace

std::string Batch(size_t bytes) {
  wire::BatchBuilder builder({});
  const int64_t now = absl::ToUnixMillis(absl::Now());
  uint64_t noise = 0x9E3779B97F4A7C15;
  while (builder.size() < bytes) {
    std::string value(std::min<size_t>(1000, bytes - builder.size()), '\0');
    for (char& c : value) {
      noise ^= noise << 13, noise ^= noise >> 7, noise ^= noise << 17;
      c = static_cast<char>(noise);
    }
    builder.Add({.timestamp = now, .value = value});
  }
  return builder.Build();
}

std::string ProduceFrame(const std::string& topic, const std::vector<int>& partitions, absl::string_view batch) {
  wire::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = kTimeoutMs;
  request.topic_data.push_back({.name = topic, .topic_id = {}, .partition_data = {}});
  for (int partition : partitions) request.topic_data[0].partition_data.push_back({partition, batch});
  return KafkaClient::Frame(request, kProduceVersion);
}

absl::Status CheckProduced(const wire::ProduceResponse& response) {
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partition_responses) {
      if (partition.error_code == 0) continue;
      return absl::UnavailableError(
          absl::StrCat("partition ", partition.index, " has error ", KafkaErrorName(partition.error_code)));
    }
  }
  return absl::OkStatus();
}

absl::Status ReceiveProduced(KafkaClient& client) {
  const auto response = client.ReceiveAs<wire::ProduceResponse>(kProduceVersion);
  return response.ok() ? CheckProduced(*response) : response.status();
}

absl::StatusOr<std::map<int, std::vector<int>>> PartitionsByLeader(KafkaClient& client, const std::string& topic) {
  const wire::MetadataRequest request{.topics = {{{.topic_id = {}, .name = topic}}}};
  const auto response = client.Call<wire::MetadataResponse>(request, kMetadataVersion);
  if (!response.ok()) return response.status();
  if (response->topics.empty() || response->topics[0].partitions.empty())
    return absl::NotFoundError("no such topic yet");
  std::map<int, std::vector<int>> led_by;
  for (const auto& partition : response->topics[0].partitions) {
    if (partition.leader_id < 1) return absl::UnavailableError("no leader is known");
    led_by[partition.leader_id].push_back(partition.partition_index);
  }
  return led_by;
}

absl::Status WriteToEachPartition(const Brokers& brokers, int asked, const std::string& topic) {
  const auto first = KafkaClient::Connect(brokers.port(asked));
  if (!first.ok()) return first.status();
  const auto led_by = PartitionsByLeader(**first, topic);
  if (!led_by.ok()) return led_by.status();
  const std::string batch = Batch(100);
  for (const auto& [leader, partitions] : *led_by) {
    const auto client = KafkaClient::Connect(brokers.port(leader));
    if (!client.ok()) return client.status();
    if (absl::Status sent = (*client)->Send(ProduceFrame(topic, partitions, batch)); !sent.ok()) return sent;
    if (absl::Status written = ReceiveProduced(**client); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::Status PrepareFirstRecord(Brokers& brokers) { return brokers.CreateTopic(kFirstRecordTopic, 1, 1); }

absl::StatusOr<double> StartToFirstRecordMs(Brokers& brokers) {
  const std::string frame = ProduceFrame(kFirstRecordTopic, {0}, Batch(180));
  const absl::Time began = absl::Now();
  if (absl::Status started = brokers.Start(1); !started.ok()) return started;
  while (true) {
    std::unique_ptr<KafkaClient> connection;
    const absl::Status written = WriteOnce(brokers, 1, /*dead=*/0, kFirstRecordTopic, frame, &connection);
    const absl::Duration took = absl::Now() - began;
    if (written.ok()) return absl::ToDoubleMilliseconds(took);
    if (took > kPatience) return written;
    absl::SleepFor(absl::Microseconds(500));
  }
}

absl::StatusOr<double> CreateAndFillMs(Brokers& brokers, int partitions) {
  const std::string topic = "many-partitions";
  std::vector<int> all;
  for (int partition = 0; partition < partitions; ++partition) all.push_back(partition);
  const std::string frame = ProduceFrame(topic, all, Batch(180));
  const absl::Time began = absl::Now();
  if (absl::Status made = brokers.CreateTopic(topic, partitions, 1); !made.ok()) return made;
  while (true) {
    std::unique_ptr<KafkaClient> connection;
    const absl::Status written = WriteOnce(brokers, 1, /*dead=*/0, topic, frame, &connection);
    const absl::Duration took = absl::Now() - began;
    if (written.ok()) return absl::ToDoubleMilliseconds(took);
    if (took > kPatience) return written;
  }
}

absl::StatusOr<double> GapOfKilledLeaderMs(Brokers& brokers) {
  const std::string topic = "gap";
  if (absl::Status made = brokers.CreateTopic(topic, 1, 3); !made.ok()) return made;
  const std::string frame = ProduceFrame(topic, {0}, Batch(180));
  std::unique_ptr<KafkaClient> connection;
  auto asked = KafkaClient::Connect(brokers.port(1));
  if (!asked.ok()) return asked.status();
  absl::Duration longest;
  int dead = 0;
  const absl::Time began = absl::Now();
  absl::Time killed = absl::InfiniteFuture();
  for (absl::Time last = began; last < killed + absl::Seconds(2);) {
    if (dead == 0 && last > began + absl::Seconds(2)) {
      const absl::StatusOr<int> leader = LeaderOf(**asked, topic);
      if (!leader.ok() || *leader < 1) return absl::UnavailableError("the partition has no leader before the kill");
      longest = absl::ZeroDuration();
      dead = *leader;
      killed = absl::Now();
      brokers.Kill(dead);
    }
    const absl::Status written = WriteOnce(brokers, 3, dead, topic, frame, &connection);
    const absl::Time now = absl::Now();
    if (written.ok()) {
      longest = std::max(longest, now - last);
      last = now;
    } else if (now - last > kPatience) {
      return written;
    }
  }
  return absl::ToDoubleMilliseconds(longest);
}

}  // namespace quorate::bench
