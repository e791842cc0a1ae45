#include "quorate/partition_simulator.h"

#include <algorithm>
#include <array>
#include <deque>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/caught.h"
#include "base/test_files.h"
#include "base/xoshiro.h"
#include "node/test_cluster/simulated_partition.h"
#include "quorate/record.h"
#include "quorum/state/message_state.h"
#include "quorum/state/snapshots/checkpoint_stream.h"

namespace quorate {
namespace node {
namespace {

constexpr size_t kReportedEvents = 12;
constexpr int kSimulatedPartitionsMax = 1000;
// So many deliveries in a row, without a write or a timer, count as messages that never end.
constexpr int kDeliveriesMax = 100'000;

class PartitionRun final : public SimulatedPartitions {
 public:
  PartitionRun(const PartitionSimulationOptions& options, uint64_t seed) : options_(options), random_(seed) {}
  ~PartitionRun() override {
    topics_.clear();
    quorum::RemoveTree(PosixFileSystem(), directory_).IgnoreError();
  }
  PartitionRun(const PartitionRun&) = delete;
  PartitionRun& operator=(const PartitionRun&) = delete;

  absl::Status Run(PartitionWorkload& workload) {
    absl::Status status = Found();
    for (int write = 0; write < options_.writes && status.ok(); ++write) {
      now_ += absl::Milliseconds(random_.Below(random_.Below(20) == 0 ? 10'000 : 20));
      status = Write(workload);
      while (status.ok() && !streams_.empty() && random_.Below(100) < delivery_percent_) status = DeliverOne();
      if (status.ok()) status = Disturb(*all_[random_.Below(all_.size())]);
      if (status.ok() && random_.Below(100) == 0) status = Settle(workload);
    }
    return status.ok() ? Settle(workload) : status;
  }

  [[nodiscard]] std::string LastEvents() const { return absl::StrJoin(events_, "\n  "); }

  absl::StatusOr<std::string> Query(absl::string_view topic, absl::string_view key,
                                    absl::string_view question) override {
    SimulatedPartition* const partition = Find(topic, key);
    return partition == nullptr ? NoStateMachines(topic) : partition->leader().Query(question);
  }

  absl::StatusOr<std::vector<std::string>> QueryAllPartitions(absl::string_view topic,
                                                              absl::string_view question) override {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return NoStateMachines(topic);
    std::vector<std::string> answers;
    for (const SimulatedPartition& partition : found->second) {
      absl::StatusOr<std::string> answer = partition.leader().Query(question);
      if (!answer.ok()) return answer.status();
      answers.push_back(*std::move(answer));
    }
    return answers;
  }

  [[nodiscard]] std::vector<SentMessage> KafkaRecords(absl::string_view topic) const override {
    std::vector<SentMessage> records;
    std::ranges::copy_if(kafka_, std::back_inserter(records), [&](const auto& each) { return each.topic == topic; });
    return records;
  }

 private:
  // Send promises an order only within one sending partition, topic and key.
  using Stream = std::tuple<std::string, std::string, std::string>;
  struct Queue {
    std::string sender;  // its topic
    std::deque<SentMessage> messages;
  };

  static absl::Status NoStateMachines(absl::string_view topic) {
    return absl::NotFoundError(absl::StrCat("no topic ", QuotedStart(topic), " with state machines is declared"));
  }

  void Note(std::string event) {
    if (options_.trace) options_.trace(event);
    events_.push_back(std::move(event));
    if (events_.size() > kReportedEvents) events_.pop_front();
  }

  SimulatedPartition* Find(absl::string_view topic, absl::string_view key) {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return nullptr;
    return &found->second[static_cast<size_t>(PartitionOfKey(key, static_cast<int32_t>(found->second.size())))];
  }

  absl::Status Found() {
    for (const DeclaredTopic& topic : options_.topics) {
      const TopicId id(Uuid(1, random_.Next()));
      for (int32_t index = 0; topic.state_machines && index < topic.partitions; ++index) {
        all_.push_back(&topics_[topic.name].emplace_back(topic, PartitionId{id, index},
                                                         absl::StrCat(directory_, "/", all_.size()), &random_));
        if (absl::Status founded = all_.back()->Found(now_); !founded.ok()) return founded;
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<RecordEffects> Append(SimulatedPartition& partition, const std::string& data,
                                       const std::string& sender, absl::string_view kind) {
    Note(absl::StrCat(partition.name(), " gets ", kind, sender, ": ", QuotedStart(data)));
    absl::StatusOr<RecordEffects> effects = partition.Append(data, sender, now_);
    if (!effects.ok()) return effects;
    for (SentMessage& message : effects->sent) {
      if (std::ranges::count(partition.topic().sends_to, message.topic) == 0) {
        return absl::InvalidArgumentError(
            absl::StrCat("it sends to the topic ", QuotedStart(message.topic), ", which isn't in its sends_to"));
      }
      if (message.key.size() + message.data.size() > quorum::kMessageBytesMax)
        return absl::OutOfRangeError("it sends a message that is too large, and would become a dead letter");
      Queue& queue = streams_[{partition.name(), message.topic, message.key}];
      queue.sender = partition.topic().name;
      queue.messages.push_back(std::move(message));
    }
    return effects;
  }

  absl::Status Write(PartitionWorkload& workload) {
    const PartitionWrite write = workload.Next(&random_);
    SimulatedPartition* const partition = Find(write.topic, write.key);
    if (partition == nullptr) return NoStateMachines(write.topic);
    const absl::StatusOr<RecordEffects> effects = Append(*partition, write.record, "", "a write");
    if (!effects.ok()) return effects.status();
    workload.OnResult(write, effects->refusal.ok() ? absl::StatusOr<std::string>(effects->result) : effects->refusal);
    return absl::OkStatus();
  }

  // Does nothing if the stream that it draws leads to the partition that is away.
  absl::Status DeliverOne() {
    const auto stream = std::next(streams_.begin(), static_cast<int64_t>(random_.Below(streams_.size())));
    Queue& queue = stream->second;
    SimulatedPartition* const partition = Find(queue.messages.front().topic, queue.messages.front().key);
    if (partition != nullptr && partition == away_) return absl::OkStatus();
    const std::string sender = queue.sender;
    SentMessage message = std::move(queue.messages.front());
    queue.messages.pop_front();
    if (queue.messages.empty()) streams_.erase(stream);
    if (partition == nullptr) {
      kafka_.push_back(std::move(message));
      return absl::OkStatus();
    }
    const absl::StatusOr<RecordEffects> effects = Append(*partition, message.data, sender, "a message from ");
    if (!effects.ok() || effects->refusal.ok()) return effects.status();
    return absl::FailedPreconditionError(
        absl::StrCat("it refuses the message, which would become a dead letter; send an answer instead: ",
                     effects->refusal.message()));
  }

  // A timer's record may come early or late, and time may leap to it.
  absl::Status FireTimer(SimulatedPartition& partition) {
    const absl::StatusOr<std::optional<ScheduledRecord>> timer = partition.leader().NextTimer();
    if (!timer.ok() || !timer->has_value() || (*timer)->time == absl::InfiniteFuture()) return timer.status();
    const uint64_t choice = random_.Below(16);
    if (choice == 0) now_ = std::max(now_, absl::FromUnixMillis(absl::ToUnixMillis((*timer)->time) + 1));
    if (now_ < (*timer)->time && choice != 1) return absl::OkStatus();
    return Append(partition, (*timer)->data, "", "its timer's record").status();
  }

  absl::Status Disturb(SimulatedPartition& partition) {
    const auto note = [&](absl::string_view event) { Note(absl::StrCat(partition.name(), " ", event)); };
    switch (random_.Below(32)) {
      case 0:
        note("elects its follower");
        return partition.ElectFollower();
      case 1:
        note("restarts its follower");
        return partition.RestartFollower();
      case 2:
        note("replaces its follower by a copy of the leader");
        return partition.ReplaceFollower();
      case 3:
        note("lets its follower catch up");
        return partition.CatchUp();
      case 4:
        note("gets no messages for a while");
        away_ = &partition;
        return absl::OkStatus();
      default:
        return FireTimer(partition);
    }
  }

  absl::Status Settle(PartitionWorkload& workload) {
    away_ = nullptr;
    for (int left = kDeliveriesMax; !streams_.empty(); --left) {
      if (left == 0) return absl::OutOfRangeError(absl::StrCat("messages still follow after ", kDeliveriesMax));
      if (absl::Status delivered = DeliverOne(); !delivered.ok()) return delivered;
    }
    for (SimulatedPartition* const partition : all_) {
      absl::Status equal = partition->CatchUp();
      if (equal.ok()) continue;
      Note(partition->name() + " lets its follower catch up");
      return equal;
    }
    Note("all messages have arrived, and the workload checks the state");
    return workload.Check(*this);
  }

  const PartitionSimulationOptions& options_;
  const std::string directory_ = NewTestDirectoryName();
  Xoshiro random_;
  const uint64_t delivery_percent_ = std::array{30u, 70u, 95u}[random_.Below(3)];
  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  std::map<std::string, std::deque<SimulatedPartition>, std::less<>> topics_;
  std::vector<SimulatedPartition*> all_;
  const SimulatedPartition* away_ = nullptr;
  std::map<Stream, Queue> streams_;  // none is empty
  std::vector<SentMessage> kafka_;
  std::deque<std::string> events_;
};

absl::Status CheckSimulatedTopics(const std::vector<DeclaredTopic>& topics) {
  const auto count = [&](const std::string& name) { return std::ranges::count(topics, name, &DeclaredTopic::name); };
  for (const DeclaredTopic& topic : topics) {
    const auto bad = [&](absl::string_view what) {
      return absl::InvalidArgumentError(absl::StrCat("the topic ", QuotedStart(topic.name), " ", what));
    };
    if (count(topic.name) > 1) return bad("is declared twice");
    if (topic.state_machines && (topic.partitions < 1 || topic.partitions > kSimulatedPartitionsMax))
      return bad(absl::StrCat("needs 1 to ", kSimulatedPartitionsMax, " partitions"));
    for (const std::string& target : topic.sends_to) {
      if (count(target) == 0) return bad(absl::StrCat("sends to ", QuotedStart(target), ", so declare that too"));
    }
  }
  if (std::ranges::any_of(topics, [](const DeclaredTopic& topic) { return topic.state_machines != nullptr; }))
    return absl::OkStatus();
  return absl::InvalidArgumentError("no topic has state_machines");
}

}  // namespace
}  // namespace node

absl::Status SimulatePartitions(const PartitionSimulationOptions& options,
                                const std::function<std::unique_ptr<PartitionWorkload>()>& workload) {
  if (absl::Status valid = node::CheckSimulatedTopics(options.topics); !valid.ok()) return valid;
  for (uint64_t seed = options.first_seed; seed - options.first_seed < options.seeds; ++seed) {
    node::PartitionRun run(options, seed);
    const absl::Status status = Caught(
        [&] {
          const std::unique_ptr<PartitionWorkload> made = workload ? workload() : nullptr;
          return made == nullptr ? absl::InvalidArgumentError("there is no workload") : run.Run(*made);
        },
        [](const std::exception* thrown) { return absl::UnknownError("your code " + ThrownText(thrown)); });
    if (status.ok()) continue;
    return {status.code(), absl::StrCat("seed ", seed, " fails at the last of these events:\n  ", run.LastEvents(),
                                        "\n", status.message())};
  }
  return absl::OkStatus();
}

}  // namespace quorate
