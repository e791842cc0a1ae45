// Tests which ISR changes a leader proposes, and how it handles each response. The test plays the controller and the
// followers.
#include "cluster/replication/isr_proposals.h"

#include "broker/partitions_fixture.h"
#include "broker/replication/partition_isr_source.h"
#include "broker/scripted_controller.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

// Broker 1 leads partition 0. Broker 2 is in the ISR, and broker 3 isn't.
struct ProposalsFixture : Partitions {
  ProposalsFixture() {
    context->options.replica_lag_time_max = absl::Seconds(30);
    proposals = IsrProposals::Make(context, &controller);
    context->hooks.on_isr = [this](const std::shared_ptr<Partition>& host) {
      proposals->OnSourceChange(std::make_shared<PartitionIsrSource>(host, context->clock));
    };
    proposals->SetBrokerEpoch(BrokerEpoch(10));
    Assign(0, 1, 4, {1, 2});
    Follow(0, 2);
  }
  ~ProposalsFixture() {
    proposals->Stop();
    for (auto& asked : controller.open) std::move(asked.done)(absl::CancelledError("the test is over"));
    machine.Run();
    context->hooks.on_isr = nullptr;
  }

  // Simulates a fetch from broker `id` at the leader's log end.
  void Follow(int32_t partition, int id) {
    all.at(partition)->Notify([this, id](partition::Replica& replica, partition::Effects* out) {
      const partition::FollowerFetch fetch{
          NodeId(id), BrokerEpoch(id * 10), replica.end(), replica.start(), replica.assignment().leader_epoch, -1};
      replica.OnFollowerFetch(machine.clock.Now(), fetch, out);
    });
    machine.Run();
  }

  ScriptedController::Asked Next(absl::Duration within = absl::ZeroDuration()) {
    REQUIRE(machine.executor.RunUntilTrue([&] { return !controller.open.empty(); }, within));
    ScriptedController::Asked asked = std::move(controller.open.front());
    controller.open.pop_front();
    return asked;
  }
  bool NothingWithin(absl::Duration span) {
    return !machine.executor.RunUntilTrue([&] { return !controller.open.empty(); }, span);
  }
  void Answer(ScriptedController::Asked asked, int16_t error) {
    AlterPartitionResponse reply;
    for (const AlterPartitionRequest::Partition& change : asked.request.partitions)
      reply.partitions.push_back({change.id, StatusOfKafkaError(error), {}});
    std::move(asked.done)(std::move(reply));
    machine.Run();
  }
  static NewBatch Batch() {
    auto bytes = std::make_shared<std::string>(journal::MakeBatch(0, 0, 1, 10));
    NewBatch batch;
    batch.bytes = bytes->data();
    batch.size = bytes->size();
    batch.owner = std::move(bytes);
    return batch;
  }

  ScriptedController controller;
  std::shared_ptr<IsrProposals> proposals;
};

TEST_CASE("The leader proposes a caught-up follower for the ISR at once, and sends the right epochs") {
  ProposalsFixture f;
  CHECK(f.NothingWithin(absl::Seconds(1)));
  f.Follow(0, 3);
  auto asked = f.Next();
  CHECK(asked.request.broker == NodeId(1));
  CHECK(asked.request.epoch == BrokerEpoch(10));
  REQUIRE(asked.request.partitions.size() == 1);
  const AlterPartitionRequest::Partition& change = asked.request.partitions[0];
  CHECK(change.id == PartitionId{kTopic, 0});
  CHECK(change.leader_epoch == 4);
  CHECK(change.partition_epoch == f.partition_epoch);
  REQUIRE(change.new_isr.size() == 3);
  CHECK(change.new_isr[0].epoch == BrokerEpoch(10));
  CHECK(change.new_isr[2].broker == NodeId(3));
  CHECK(change.new_isr[2].epoch == BrokerEpoch(30));
  f.Answer(std::move(asked), 0);
  f.Follow(0, 3);  // the metadata still shows the old ISR, but the leader doesn't repeat the proposal
  CHECK(f.NothingWithin(absl::Milliseconds(900)));
  f.Assign(0, 1, 4, {1, 2, 3});
  f.Follow(0, 3);
  CHECK(f.NothingWithin(absl::Seconds(10)));
}

TEST_CASE("K-R20: the leader proposes to remove a follower that doesn't fetch, even on an idle partition") {
  ProposalsFixture f;
  f.Assign(0, 1, 5, {1, 2, 3});
  f.all.at(0)->Append(f.Batch(), {.acks = 1}, [](int16_t, Offset) {});
  f.machine.Run();
  f.Follow(0, 2);
  CHECK(f.NothingWithin(absl::Seconds(29)));
  f.Follow(0, 2);
  auto asked = f.Next(absl::Seconds(17));
  REQUIRE(asked.request.partitions.at(0).new_isr.size() == 2);
  CHECK(asked.request.partitions[0].new_isr[1].broker == NodeId(2));
  f.Answer(std::move(asked), 0);
}

TEST_CASE("A broker proposes no ISR change while it isn't registered") {
  ProposalsFixture f;
  f.proposals->SetBrokerEpoch(kNoBrokerEpoch);
  f.Follow(0, 3);
  CHECK(f.NothingWithin(absl::Seconds(10)));
  f.proposals->SetBrokerEpoch(BrokerEpoch(99));
  CHECK(f.Next().request.epoch == BrokerEpoch(99));
}

TEST_CASE("K-R23: a leader whose ISR proposal is refused retries after a backoff") {
  ProposalsFixture f;
  f.Follow(0, 3);
  f.Answer(f.Next(), wire::kIneligibleReplica);
  f.Follow(0, 3);  // another fetch doesn't shorten the backoff
  CHECK(f.NothingWithin(absl::Milliseconds(49)));
  f.Answer(f.Next(absl::Milliseconds(1)), wire::kIneligibleReplica);
  CHECK(f.NothingWithin(absl::Milliseconds(99)));
  CHECK(f.Next(absl::Milliseconds(1)).request.partitions.size() == 1);
}

TEST_CASE("After an ISR proposal is refused as stale, the leader waits at most a second for new metadata") {
  for (const int16_t error : {int16_t{41}, int16_t{42}, int16_t{74}, int16_t{95}, int16_t{100}}) {
    INFO(error);
    ProposalsFixture f;
    f.Follow(0, 3);
    f.Answer(f.Next(), error);
    f.Follow(0, 3);
    CHECK(f.NothingWithin(absl::Milliseconds(900)));
    SECTION("the metadata arrives") {
      f.Assign(0, 1, 4, {1, 2});
      CHECK(f.Next().request.partitions.at(0).partition_epoch == f.partition_epoch);
    }
    SECTION("the metadata doesn't arrive") { CHECK(f.Next(absl::Milliseconds(100)).request.partitions.size() == 1); }
  }
}

TEST_CASE("A lost ISR proposal is resent after a backoff, or at once when a new controller is elected") {
  ProposalsFixture f;
  f.Follow(0, 3);
  auto asked = f.Next();
  SECTION("the proposal is lost") {
    std::move(asked.done)(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "no answer"));
    CHECK(f.Next(absl::Milliseconds(50)).request.partitions.size() == 1);
  }
  SECTION("a new controller is elected") {
    std::move(asked.done)(MakeError(Reason::kNoLeader, Outcome::kNotApplied, "nobody leads"));
    f.machine.Run();
    CHECK(f.controller.open.empty());
    f.proposals->OnControllerChanged();
    CHECK(f.Next().request.partitions.size() == 1);
  }
  SECTION("the broker epoch is stale") {
    std::move(asked.done)(MakeKafkaError(wire::kStaleBrokerEpoch, "stale"));
    CHECK(f.NothingWithin(absl::Seconds(10)));
    f.proposals->SetBrokerEpoch(BrokerEpoch(70));
    CHECK(f.Next().request.epoch == BrokerEpoch(70));
  }
  SECTION("the response doesn't match the request") {
    std::move(asked.done)(AlterPartitionResponse{});
    CHECK(f.Next(absl::Milliseconds(50)).request.partitions.size() == 1);
  }
}

TEST_CASE("ISR proposals of many partitions go in several requests, one at a time") {
  ProposalsFixture f;
  for (int32_t index = 1; index < 1200; ++index) f.Assign(index, 1, 4, {1, 2});
  f.proposals->SetBrokerEpoch(kNoBrokerEpoch);
  for (int32_t index = 0; index < 1200; ++index) f.Follow(index, 3);
  f.proposals->SetBrokerEpoch(BrokerEpoch(11));
  size_t total = 0;
  for (int request = 0; request < 2; ++request) {
    auto asked = f.Next();
    CHECK(f.controller.open.empty());
    CHECK(asked.request.partitions.size() <= IsrProposals::kChangesPerRequest);
    total += asked.request.partitions.size();
    f.Answer(std::move(asked), 0);
  }
  CHECK(total == 1200);
}

TEST_CASE("A broker with many partitions waits longer for a metadata update before it repeats a proposal") {
  ProposalsFixture f;
  for (int32_t index = 1; index < 2400; ++index) f.Assign(index, 1, 4, {1, 2});
  f.Follow(0, 3);
  f.Answer(f.Next(), 0);
  CHECK(f.NothingWithin(absl::Milliseconds(1100)));
  CHECK(f.Next(absl::Milliseconds(200)).request.partitions.size() == 1);
}

}  // namespace
}  // namespace quorate::broker
