// The counterexamples of tests/models/isr.pml that a leader's own rules prevent.
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/partition/replica.h"
#include "support/catch.h"

namespace quorate::partition {
namespace {

// Node 1 leads in epoch 1, with min.insync.replicas=2. It has one record of epoch 0, and knows of no commit.
struct IsrRulesLeader {
  explicit IsrRulesLeader(ReplicaList isr, ReplicaList elr = {}) {
    PartitionInfo info;
    info.replicas = {NodeId(1), NodeId(2), NodeId(3)};
    info.isr = std::move(isr);
    info.elr = std::move(elr);
    info.leader = NodeId(1);
    info.leader_epoch = info.partition_epoch = 1;
    replica.SetMinInsyncReplicas(now, 2, &effects);
    replica.OnAssignment(now, info, {{NodeId(2), BrokerEpoch(1), true}, {NodeId(3), BrokerEpoch(1), true}}, &effects);
    const std::vector<EpochStart> epochs = {{0, Offset(0)}};
    replica.OnOpened(now, {Offset(0), Offset(0), Offset(1), EpochList(epochs), {}}, &effects);
    replica.OnEpochDurable(now, 1, &effects);
  }

  void Store() {
    BatchInfo batch;
    batch.last_delta = 0;
    REQUIRE(replica.Append(now, batch, {.acks = 0}, &effects).append);
    replica.OnDurable(now, replica.end(), &effects);
  }
  ReadPlan Fetch(int follower, int32_t last_epoch, int64_t end) {
    const FollowerFetch fetch{NodeId(follower), BrokerEpoch(1), Offset(end), Offset(0), 1, last_epoch};
    replica.OnFollowerFetch(now, fetch, &effects);
    return replica.PlanFollowerRead(fetch);
  }
  bool ProposesAll() { return replica.ProposeIsr(now, &effects).value_or(IsrProposal()).isr.size() == 3; }

  Instant now = Instant() + absl::Hours(1);
  Effects effects;
  Replica replica{{.self = NodeId(1), .lag_time_max = absl::Seconds(30)}};
};

TEST_CASE("nothing commits while a replica outside the ISR is eligible", "[replica]") {
  IsrRulesLeader leader({NodeId(1)}, {NodeId(2)});
  leader.Store();
  leader.Fetch(3, 1, 2);
  CHECK(leader.replica.high_watermark() == Offset(0));
}

TEST_CASE("a commit waits for a follower whose admission is undecided", "[replica]") {
  IsrRulesLeader leader({NodeId(1), NodeId(2)});
  leader.Fetch(3, 0, 1);
  REQUIRE(leader.ProposesAll());
  leader.Store();
  leader.now = leader.now + absl::Minutes(1);  // node 3 no longer counts as joining
  leader.Fetch(2, 1, 2);
  CHECK(leader.replica.high_watermark() == Offset(1));
  leader.Fetch(3, 1, 2);
  CHECK(leader.replica.high_watermark() == Offset(2));
}

TEST_CASE("a follower joins a new leader's ISR only with all records of earlier epochs", "[replica]") {
  IsrRulesLeader leader({NodeId(1), NodeId(2)});
  leader.Fetch(3, -1, 0);
  REQUIRE(leader.replica.high_watermark() == Offset(0));
  CHECK_FALSE(leader.ProposesAll());
  leader.Fetch(3, 0, 1);
  CHECK(leader.ProposesAll());
}

TEST_CASE("a deposed leader's record doesn't count for another one at its offset", "[replica]") {
  IsrRulesLeader leader({NodeId(1), NodeId(2)});
  leader.Store();
  CHECK(leader.Fetch(2, 0, 2).diverging == EpochEnd{0, Offset(1)});
  CHECK(leader.replica.high_watermark() == Offset(0));
}

}  // namespace
}  // namespace quorate::partition
