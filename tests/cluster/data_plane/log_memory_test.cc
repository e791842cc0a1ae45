#include "cluster/data_plane/log_memory.h"

#include "cluster/data_plane/logs.h"

namespace quorate::shards_test {
namespace {

// Node 2's memory. It has acknowledged five records in epoch 0, as a member of the ISR.
struct Remembering : shards::LogMemory {
  Remembering() {
    info.replicas = {NodeId(1), NodeId(2), NodeId(3)};
    See(0, 1, {1, 2, 3});
    Acknowledge(At(0, 5));
  }
  void See(int32_t epoch, int leader, std::initializer_list<int> isr) {
    info.leader_epoch = epoch;
    info.leader = NodeId(leader);
    info.isr = Members(isr);
    OnMetadata(info, NodeId(2), /*may_lead=*/true);
  }
  bool LeadsNextWith(LogPosition end) {
    See(info.leader_epoch + 1, 2, {2});
    return MayBegin(info.leader_epoch, EpochEnds{end});
  }

  PartitionInfo info;
};

TEST_CASE("A lower acknowledgement takes no promise back") {
  Remembering memory;
  memory.Acknowledge(At(0, 3));
  CHECK_FALSE(memory.LeadsNextWith(At(0, 3)));
}

TEST_CASE("A promise lasts while a leader may still admit the replica for it") {
  Remembering memory;
  const int32_t epoch = GENERATE(0, 1);
  memory.See(epoch, 1, {1, 3});
  CHECK(memory.LeadsNextWith(At(0, 3)) == (epoch == 1));
}

TEST_CASE("A leader's notice releases only the records that the leader never had") {
  Remembering memory;
  memory.See(1, 3, {2, 3});
  memory.Acknowledge(At(0, 5));
  SECTION("the follower has cut them") {
    memory.OnAccepted(1, At(0, 3));
    const int64_t end = GENERATE(2, 3);
    CHECK(memory.LeadsNextWith(At(0, end)) == (end == 3));
  }
  SECTION("it has acknowledged the leader's own since") {
    memory.Acknowledge(At(1, 4));
    memory.OnAccepted(1, At(0, 3));
    CHECK_FALSE(memory.LeadsNextWith(At(0, 3)));
  }
  SECTION("the notice is an earlier leader's") {
    memory.OnAccepted(0, {});
    CHECK_FALSE(memory.LeadsNextWith(At(0, 3)));
  }
}

TEST_CASE("The winner of a lossy election answers for the log that it has reported") {
  Remembering memory;
  memory.OnCommitted(0, Offset(5));
  memory.See(1, -1, {2});
  CHECK(memory.Report(1, EpochEnds{At(0, 3)})->doubt == metadata::LogDoubt::kLost);
  memory.info.lossy_leader_epoch = 2;
  const int64_t end = GENERATE(2, 3);
  CHECK(memory.LeadsNextWith(At(0, end)) == (end == 3));
  CHECK(memory.Acknowledge(At(0, end)) == Offset(0));
}

TEST_CASE("A follower that resigns during its admission gives the place back") {
  Remembering memory;
  memory.See(0, 1, {1, 3});
  memory.Resign("asked");
  CHECK(memory.resignation().empty());
  const bool acknowledges = GENERATE(false, true);
  if (acknowledges) memory.Acknowledge(At(0, 5));
  memory.See(0, 1, {1, 2, 3});
  CHECK(memory.resignation().empty() == acknowledges);
}

}  // namespace
}  // namespace quorate::shards_test
