// File: quorate/partition_simulator.h
//
// Runs the state machines of your topics in virtual time, with the messages that they send to each other
// (docs/manual/testing-your-code.md). Link quorate::node.
//
//   absl::Status status = quorate::SimulatePartitions({.topics = MyTopics()},
//                                                     [] { return std::make_unique<MyLoad>(); });
//
// It explores what a cluster may show your code: any order of messages that Send allows, partitions that are away for
// long, and replicas that restart, lag, take over or begin from a copy. It runs no Raft, network or Kafka broker: use
// TestCluster for those. A seed fails if
//   - two replicas of a partition differ in a result, a refusal, a message or their state;
//   - a state machine fails, throws, or sends to a topic that isn't in its sends_to;
//   - a message would become a dead letter, or the messages never end;
//   - PartitionWorkload::Check fails.
//
// All that you hand in runs on the calling thread. A database gets real files in TMPDIR, so run fewer seeds with one,
// and with TMPDIR=/dev/shm.
#ifndef QUORATE_PARTITION_SIMULATOR_H_
#define QUORATE_PARTITION_SIMULATOR_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/cluster_member.h"
#include "quorate/environment.h"
#include "quorate/state_machine.h"

namespace quorate {

// The arguments of ClusterMember::Write.
struct PartitionWrite {
  std::string topic = {};
  std::string key = {};
  std::string record = {};
};

// The partitions of a run, while no message is under way.
class SimulatedPartitions {
 public:
  virtual ~SimulatedPartitions() = default;
  virtual absl::StatusOr<std::string> Query(absl::string_view topic, absl::string_view key,
                                            absl::string_view question) = 0;
  // One answer for each partition, in their order.
  virtual absl::StatusOr<std::vector<std::string>> QueryAllPartitions(absl::string_view topic,
                                                                      absl::string_view question) = 0;
  // What has been sent to that Kafka topic, in an order that a consumer could see.
  [[nodiscard]] virtual std::vector<SentMessage> KafkaRecords(absl::string_view topic) const = 0;
};

// What callers do with your topics. Each seed gets a new one.
class PartitionWorkload {
 public:
  virtual ~PartitionWorkload() = default;
  // Draw every choice from `random`, or a seed can't be repeated.
  virtual PartitionWrite Next(Random* random) = 0;
  // Follows each Next, with the record's result. After an error, the record has had no effect.
  virtual void OnResult(const PartitionWrite& /*write*/, const absl::StatusOr<std::string>& /*result*/) {}
  // Checks what must hold once all messages have arrived, such as the sum of all accounts. It is called a few times
  // during a run, and at its end. Timers may be pending.
  virtual absl::Status Check(SimulatedPartitions& /*partitions*/) { return absl::OkStatus(); }
};

struct PartitionSimulationOptions {
  // As for a ClusterMember. Those without `state_machines` count as Kafka topics.
  std::vector<DeclaredTopic> topics = {};
  uint64_t first_seed = 1;
  uint64_t seeds = 100;
  int writes = 300;  // of each seed
  // Gets a line for each record and each fault. Use it to repeat a seed that has failed.
  std::function<void(absl::string_view line)> trace = {};
};

// Stops at the first seed that fails. The error then names the seed, the cause, and the last events before it.
absl::Status SimulatePartitions(const PartitionSimulationOptions& options,
                                const std::function<std::unique_ptr<PartitionWorkload>()>& workload);

}  // namespace quorate

#endif  // QUORATE_PARTITION_SIMULATOR_H_
