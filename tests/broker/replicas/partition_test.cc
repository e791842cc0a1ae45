// Tests one partition's replica. Its records go to a real journal (the write-ahead log) on a simulated disk.
#include "broker/replicas/partition.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/journal/fixtures.h"
#include "support/broken_invariant.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

using journal::Machine;

constexpr PartitionId kPartition{TopicId(Uuid(1, 1000)), 0};  // the same partition as journal::Key(0)

struct Acknowledged {
  int16_t error = 0;
  int64_t base = -1;
  friend bool operator==(const Acknowledged&, const Acknowledged&) = default;
  friend std::ostream& operator<<(std::ostream& out, const Acknowledged& a) {
    return out << "error " << a.error << " at " << a.base;
  }
};

NewBatch MakeBatch(int records, int64_t producer = -1, int32_t sequence = -1) {
  wire::BatchBuilder::Options options;
  options.producer_id = producer;
  options.producer_epoch = producer < 0 ? -1 : 0;
  options.base_sequence = sequence;
  wire::BatchBuilder builder(options);
  for (int i = 0; i < records; ++i) builder.Add({.timestamp = 1, .value = "v"});
  auto bytes = std::make_shared<std::string>(builder.Build());
  NewBatch batch;
  batch.bytes = bytes->data();
  batch.size = bytes->size();
  batch.info.last_delta = records - 1;
  batch.info.producer_id = producer;
  batch.info.producer_epoch = options.producer_epoch;
  batch.info.first_sequence = sequence;
  batch.owner = std::move(bytes);
  return batch;
}

// One run of a broker, from its start to its stop. The broker leads one partition, with or without followers.
struct HostedLife {
  explicit HostedLife(Machine* on, int32_t leader_epoch = 0, std::vector<int> replicas = {1}) : machine(on) {
    REQUIRE(machine->Start().ok());
    context->options.self = NodeId(1);
    context->clock = &machine->clock;
    context->executor = &machine->executor;
    context->journal = machine->journal.get();
    context->log_sink = NullLogSink();
    host = std::make_shared<Partition>(context, kPartition, "orders", 1);
    PartitionInfo info;
    for (const int id : replicas) info.replicas.push_back(NodeId(id));
    info.isr = info.replicas;
    info.leader = NodeId(1);
    info.leader_epoch = leader_epoch;
    host->Assign(info, {});
  }
  ~HostedLife() {
    if (host != nullptr) host->Close(wire::kNotLeaderOrFollower, false);
    machine->Run();
    machine->Stop();
  }

  // Appends the batch. The returned optional gets its value during a later Machine::Run.
  std::shared_ptr<std::optional<Acknowledged>> Send(NewBatch batch, int16_t acks = -1) {
    auto answer = std::make_shared<std::optional<Acknowledged>>();
    partition::Write write;
    write.acks = acks;
    write.deadline = machine->clock.Now() + absl::Seconds(1);
    host->Append(std::move(batch), write, [answer](int16_t error, Offset base) {
      *answer = Acknowledged{error, base.value()};
    });
    return answer;
  }

  Machine* const machine;
  std::shared_ptr<BrokerContext> context = std::make_shared<BrokerContext>();
  std::shared_ptr<Partition> host;
};

TEST_CASE("records are acknowledged when they are on disk, and not before", "[partition]") {
  Machine machine;
  HostedLife life(&machine);
  const auto first = life.Send(MakeBatch(3));
  const auto second = life.Send(MakeBatch(2), 1);
  const auto unasked = life.Send(MakeBatch(1), 0);
  CHECK_FALSE(first->has_value());
  machine.Run();
  CHECK(first->value() == Acknowledged{0, 0});
  CHECK(second->value() == Acknowledged{0, 3});
  CHECK(unasked->value() == Acknowledged{0, 5});
  const std::string stored = *machine.ReadAll(journal::Key(0), 0);
  absl::string_view rest = stored;
  CHECK(wire::TakeBatch(&rest)->header.partition_leader_epoch == 0);
  CHECK(wire::TakeBatch(&rest)->header.base_offset == 3);
  CHECK(wire::HasRightCrc(wire::TakeBatch(&rest)->bytes));
}

TEST_CASE("a batch that is sent again after a crash gets its original offset", "[partition]") {
  Machine machine;
  {
    HostedLife life(&machine);
    for (int i = 0; i < 7; ++i) life.Send(MakeBatch(2, 77, 2 * i));
    machine.Run();
    machine.files.Crash();
  }
  machine.files.Restart(testing::Survival::kNone);
  HostedLife life(&machine, 1);
  const auto again = life.Send(MakeBatch(2, 77, 8));
  const auto next = life.Send(MakeBatch(2, 77, 14));
  machine.RunFor(absl::Seconds(6));
  CHECK(again->value() == Acknowledged{0, 8});
  CHECK(next->value() == Acknowledged{0, 14});
  // A new leader gives producers a few seconds to resend missing batches. That period is over, so a jump from sequence
  // 16 to 40 is an error.
  const auto gap = life.Send(MakeBatch(2, 77, 40));
  machine.Run();
  CHECK(gap->value().error == wire::kOutOfOrderSequenceNumber);
}

TEST_CASE("a write that waits for followers fails at its deadline, or when the replica closes", "[partition]") {
  Machine machine;
  HostedLife life(&machine, 0, {1, 2});
  const auto late = life.Send(MakeBatch(1));
  machine.RunFor(absl::Milliseconds(999));
  CHECK_FALSE(late->has_value());
  machine.RunFor(absl::Milliseconds(2));
  CHECK(late->value() == Acknowledged{wire::kRequestTimedOut, 0});

  const auto orphan = life.Send(MakeBatch(1));
  machine.Run();
  life.host->Close(wire::kUnknownTopicOrPartition, true);
  machine.Run();
  CHECK(orphan->value() == Acknowledged{wire::kUnknownTopicOrPartition, 1});
  const auto too_late = life.Send(MakeBatch(1));
  machine.Run();
  CHECK(too_late->value().error == wire::kUnknownTopicOrPartition);
  CHECK(machine.journal->Partitions().empty());
}

TEST_CASE("a disk failure is reported to all waiting requests", "[partition]") {
  Machine machine;
  HostedLife life(&machine);
  const auto before = life.Send(MakeBatch(1));
  machine.Run();
  CHECK(before->value().error == 0);
  machine.files.SetHook([](const testing::FileCallInfo& call) {
    return call.call == testing::FileCall::kSync ? absl::DataLossError("EIO") : absl::OkStatus();
  });
  const auto lost = life.Send(MakeBatch(1));
  machine.Run();
  CHECK(lost->value().error == wire::kKafkaStorageError);
  const auto after = life.Send(MakeBatch(1));
  machine.Run();
  CHECK(after->value().error == wire::kKafkaStorageError);
}

TEST_CASE("an append that the journal refuses leaves no gap, and the leader goes on", "[partition]") {
  Machine machine;
  HostedLife life(&machine, 0, {1, 2});
  life.Send(MakeBatch(1), 1);
  machine.Run();
  NewBatch torn = MakeBatch(1);
  --torn.size;
  const auto refused = life.Send(std::move(torn), 1);
  const auto successor = life.Send(MakeBatch(1), 1);
  machine.RunFor(absl::Milliseconds(100));
  CHECK(refused->value().error == wire::kKafkaStorageError);
  CHECK(successor->value().error == wire::kKafkaStorageError);
  const auto later = life.Send(MakeBatch(1), 0);
  machine.Run();
  CHECK(later->value() == Acknowledged{0, 1});
}

TEST_CASE("a replica that breaks an invariant fails its waiting requests, and its node is stopped", "[partition]") {
  Machine machine;
  HostedLife life(&machine, 0, {1, 2});
  std::vector<std::string> told;
  life.context->on_broken = [&](const absl::Status& why) { told.emplace_back(why.message()); };
  const auto waiting = life.Send(MakeBatch(1));
  machine.Run();
  CHECK_FALSE(waiting->has_value());
  const std::string broken = BrokenInvariant([&] {
    life.host->Notify([](partition::Replica& replica, partition::Effects* out) {
      // This task asks for a log reset and then breaks an invariant. The partition must not carry out the reset.
      out->log.push_back({.kind = partition::LogChange::Kind::kReset, .offset = Offset(0)});
      QUORATE_INVARIANT(replica.end() == Offset(99), "end=", replica.end().value());
    });
    machine.Run();
  });
  CHECK(broken.find("replica.end() == Offset(99) (end=1)") != std::string::npos);
  CHECK(waiting->value() == Acknowledged{wire::kKafkaStorageError, -1});
  REQUIRE(told.size() == 1);
  CHECK(told.front() == broken);
  const auto late = life.Send(MakeBatch(1));
  machine.Run();
  CHECK(late->value().error == wire::kKafkaStorageError);
  CHECK(machine.journal->Partitions().front().end == Offset(1));
}

TEST_CASE("a Partition runs all its queued tasks even if its last owner releases it", "[partition]") {
  Machine machine;
  HostedLife life(&machine);
  int ran = 0;
  std::shared_ptr<Partition> host = std::move(life.host);
  Partition* const bare = host.get();
  std::weak_ptr<Partition> watched = host;
  bare->Notify([&, host = std::move(host)](partition::Replica&, partition::Effects*) mutable {
    // The partition's executor needs several turns to run 100 tasks. The partition must stay alive between the turns.
    for (int i = 0; i < 100; ++i) {
      host->Notify([&ran](partition::Replica&, partition::Effects*) { ++ran; });
    }
    host->Close(wire::kNotLeaderOrFollower, false);
    host.reset();
  });
  machine.Run();
  CHECK(ran == 100);
  CHECK(watched.expired());
}

}  // namespace
}  // namespace quorate::broker
