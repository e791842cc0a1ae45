// A fixture with the replicas of a single broker. They write to a journal on a simulated disk, and run in virtual time.
#ifndef QUORATE_TESTS_BROKER_PARTITIONS_FIXTURE_H_
#define QUORATE_TESTS_BROKER_PARTITIONS_FIXTURE_H_

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/journal/fixtures.h"
#include "broker/replicas/partition.h"

namespace quorate::broker {

inline const TopicId kTopic(Uuid(1, 1000));  // the topic id that journal::Key uses

// Holds broker 1's replicas of the partitions of kTopic.
struct Partitions {
  explicit Partitions(uint64_t reserve_bytes = 0) {
    machine.options.reserve_bytes = reserve_bytes;
    REQUIRE(machine.Start().ok());
    context->options.self = NodeId(1);
    context->options.request_timeout = absl::Seconds(1);
    context->options.fetch_backoff = absl::Milliseconds(100);
    context->clock = &machine.clock;
    context->executor = &machine.executor;
    context->journal = machine.journal.get();
    context->log_sink = NullLogSink();
  }
  ~Partitions() {
    for (auto& [index, partition] : all) partition->Close(wire::kNotLeaderOrFollower, false);
    machine.Run();
  }

  // Assigns partition `index` to brokers 1, 2 and 3, with the given leader and ISR.
  void Assign(int32_t index, int leader, int32_t leader_epoch, std::vector<int> isr = {1, 2, 3}) {
    std::shared_ptr<Partition>& partition = all[index];
    if (partition == nullptr) {
      partition = std::make_shared<Partition>(context, PartitionId{kTopic, index}, "orders", 1);
    }
    PartitionInfo info;
    info.replicas = {NodeId(1), NodeId(2), NodeId(3)};
    for (const int member : isr) info.isr.push_back(NodeId(member));
    info.leader = NodeId(leader);
    info.leader_epoch = leader_epoch;
    info.partition_epoch = ++partition_epoch;
    partition->Assign(info, {{NodeId(2), BrokerEpoch(20), true}, {NodeId(3), BrokerEpoch(30), true}});
    machine.Run();
  }

  // Calls `ask` with the replica of partition `index`, and returns the result of the call.
  template <typename F>
  auto Ask(int32_t index, F ask) {
    std::optional<decltype(ask(std::declval<const partition::Replica&>()))> answer;
    all.at(index)->Notify([&](partition::Replica& replica, partition::Effects*) { answer = ask(replica); });
    machine.Run();
    return answer.value();
  }
  int64_t End(int32_t index) {
    return Ask(index, [](const partition::Replica& replica) { return replica.end().value(); });
  }

  journal::Machine machine;
  std::shared_ptr<BrokerContext> context = std::make_shared<BrokerContext>();
  std::map<int32_t, std::shared_ptr<Partition>> all;
  int32_t partition_epoch = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_PARTITIONS_FIXTURE_H_
