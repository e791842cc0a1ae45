#include "data/rows.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "support/wait.h"
#include "wire/batch_builder.h"
#include "wire/messages/fetch.h"
#include "wire/messages/metadata.h"
#include "wire/messages/produce.h"
#include "wire/record_batch.h"

namespace quorate::bench {
namespace {

constexpr int16_t kProduceVersion = 9;
constexpr int16_t kFetchVersion = 11;
constexpr int16_t kMetadataVersion = 9;
constexpr int kPartitions = 12;
constexpr int kRequestsOnTheWay = 5;
constexpr int kTimeoutMs = 30'000;
constexpr absl::Duration kPatience = absl::Seconds(60);
constexpr char kFirstRecordTopic[] = "first-record";

// One batch that is `bytes` long, of records of a KiB (or one smaller one) that no codec would make smaller.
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

// The first error in the next answer.
absl::Status ReceiveProduced(KafkaClient& client) {
  const auto answer = client.ReceiveAs<wire::ProduceResponse>(kProduceVersion);
  if (!answer.ok()) return answer.status();
  for (const auto& topic : answer->responses) {
    for (const auto& partition : topic.partition_responses) {
      if (partition.error_code == 0) continue;
      return absl::UnavailableError(absl::StrCat("partition ", partition.index, " answers ", partition.error_code));
    }
  }
  return absl::OkStatus();
}

std::string TopicOf(size_t batch_bytes) { return absl::StrCat("batches-of-", batch_bytes); }

Throughput Per(double mb, double cpu_seconds, absl::Duration took) {
  return {mb / std::max(cpu_seconds, 0.01), mb / absl::ToDoubleSeconds(took)};
}

absl::StatusOr<int> LeaderOf(KafkaClient& client, const std::string& topic) {
  const wire::MetadataRequest request{.topics = {{{.topic_id = {}, .name = topic}}}};
  const auto answer = client.Call<wire::MetadataResponse>(request, kMetadataVersion);
  if (!answer.ok()) return answer.status();
  if (answer->topics.empty() || answer->topics[0].partitions.empty()) return absl::NotFoundError("no such topic yet");
  return answer->topics[0].partitions[0].leader_id;
}

// As a client does: asks any node but `dead` who leads, and writes there.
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

absl::Status WriteToEachPartition(const Brokers& brokers, int asked, const std::string& topic) {
  const auto first = KafkaClient::Connect(brokers.port(asked));
  if (!first.ok()) return first.status();
  const wire::MetadataRequest request{.topics = {{{.topic_id = {}, .name = topic}}}};
  const auto answer = (*first)->Call<wire::MetadataResponse>(request, kMetadataVersion);
  if (!answer.ok()) return answer.status();
  if (answer->topics.empty() || answer->topics[0].partitions.empty()) return absl::NotFoundError("no such topic yet");
  std::map<int, std::vector<int>> led_by;
  for (const auto& partition : answer->topics[0].partitions)
    led_by[partition.leader_id].push_back(partition.partition_index);
  const std::string batch = Batch(100);
  for (const auto& [leader, partitions] : led_by) {
    if (leader < 1) return absl::UnavailableError("no leader is known");
    const auto client = KafkaClient::Connect(brokers.port(leader));
    if (!client.ok()) return client.status();
    if (absl::Status sent = (*client)->Send(ProduceFrame(topic, partitions, batch)); !sent.ok()) return sent;
    if (absl::Status written = ReceiveProduced(**client); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::StatusOr<Throughput> Write(Brokers& brokers, size_t batch_bytes, uint64_t bytes) {
  const std::string topic = TopicOf(batch_bytes);
  if (absl::Status made = brokers.CreateTopic(topic, kPartitions, 1); !made.ok()) return made;
  const std::string batch = Batch(batch_bytes);
  std::vector<std::string> frames;
  for (int partition = 0; partition < kPartitions; ++partition)
    frames.push_back(ProduceFrame(topic, {partition}, batch));
  auto client = KafkaClient::Connect(brokers.port(1));
  if (!client.ok()) return client.status();
  // Kafka names a leader before that one knows it.
  for (const std::string& frame : frames) {
    const auto is_taken = [&] { return (*client)->Send(frame).ok() && ReceiveProduced(**client).ok(); };
    if (!testing::WaitUntil(is_taken, kPatience))
      return absl::DeadlineExceededError("a new partition takes no records");
  }

  const uint64_t requests = bytes / batch.size();
  const uint64_t warm = requests / 10;  // a virtual machine compiles first
  double cpu = 0;
  absl::Time began;
  for (uint64_t sent = 0, answered = 0; answered < requests;) {
    if (answered == warm && sent <= warm + kRequestsOnTheWay && cpu == 0) {
      cpu = brokers.CpuSeconds(1);
      began = absl::Now();
    }
    if (sent < requests && sent - answered < kRequestsOnTheWay) {
      if (absl::Status s = (*client)->Send(frames[sent++ % frames.size()]); !s.ok()) return s;
      continue;
    }
    if (absl::Status s = ReceiveProduced(**client); !s.ok()) return s;
    ++answered;
  }
  const double mb = static_cast<double>((requests - warm) * batch.size()) / 1e6;
  return Per(mb, brokers.CpuSeconds(1) - cpu, absl::Now() - began);
}

absl::StatusOr<Throughput> Read(Brokers& brokers, size_t batch_bytes) {
  const std::string topic = TopicOf(batch_bytes);
  auto client = KafkaClient::Connect(brokers.port(1));
  if (!client.ok()) return client.status();
  const double cpu = brokers.CpuSeconds(1);
  const absl::Time began = absl::Now();
  double mb = 0;
  for (int partition = 0; partition < kPartitions; ++partition) {
    for (int64_t offset = 0;;) {
      wire::FetchRequest request;
      request.max_bytes = 50 << 20;
      request.topics.push_back({.topic = topic, .topic_id = {}, .partitions = {}});
      wire::FetchRequest::FetchPartition& asked = request.topics[0].partitions.emplace_back();
      asked.partition = partition;
      asked.fetch_offset = offset;
      asked.partition_max_bytes = 4 << 20;
      const auto answer = (*client)->Call<wire::FetchResponse>(request, kFetchVersion);
      if (!answer.ok()) return answer.status();
      if (answer->responses.empty() || answer->responses[0].partitions.empty()) return absl::InternalError("no answer");
      const auto& data = answer->responses[0].partitions[0];
      if (data.error_code != 0) return absl::InternalError(absl::StrCat("fetching answers ", data.error_code));
      const int64_t before = offset;
      for (const BufferSlice& piece : data.records) {
        absl::string_view rest = piece.memory;
        while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
          offset = batch->header.next_offset();
          mb += static_cast<double>(batch->bytes.size()) / 1e6;
        }
      }
      if (offset == before) break;
    }
  }
  return Per(mb, brokers.CpuSeconds(1) - cpu, absl::Now() - began);
}

absl::StatusOr<double> OneAtATimeMs(Brokers& brokers, int replicas, int count) {
  const std::string topic = "one-at-a-time";
  if (absl::Status made = brokers.CreateTopic(topic, 1, replicas); !made.ok()) return made;
  const std::string frame = ProduceFrame(topic, {0}, Batch(180));
  std::unique_ptr<KafkaClient> connection;
  std::vector<double> times;
  const absl::Time until = absl::Now() + kPatience;
  while (times.size() < 2 * static_cast<size_t>(count)) {
    const absl::Time began = absl::Now();
    const absl::Status written = WriteOnce(brokers, replicas, /*dead=*/0, topic, frame, &connection);
    if (written.ok()) times.push_back(absl::ToDoubleMilliseconds(absl::Now() - began));
    if (!written.ok() && began > until) return written;
  }
  times.erase(times.begin(), times.begin() + count);  // warm
  std::nth_element(times.begin(), times.begin() + count / 2, times.end());
  return times[static_cast<size_t>(count) / 2];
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
