// The controller's side of Raft topics. The tests play the groups' leaders.
#include "controller/raft_topics.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "controller/fleet.h"
#include "controller/placement_requests.h"
#include "metadata/image_snapshot.h"
#include "metadata/image_state.h"
#include "metadata/raft_groups.h"

namespace quorate::controller {
namespace {

class RaftFleet : public Fleet {
 public:
  explicit RaftFleet(int nodes, ControllerConfig config = RebuildsAfterAMinute()) : Fleet(0, std::move(config)) {
    for (int id = 1; id <= nodes; ++id) AddHost(id);
  }

  static DirectoryId Disk(int number) { return DirectoryId(Uuid(900, static_cast<uint64_t>(number))); }
  // Each start has a new disk.
  void AddHost(int id, std::optional<std::string> rack = {}) {
    Add(id, {std::move(rack), {metadata::FeatureOfRaftDisk(Disk(++disks_)).name}});
  }
  CreateTopicsResponse::Topic TryGroups(const std::string& name, int partitions, int replicas = 3) {
    return Create({name, partitions, replicas, {}, {{std::string(kDataPlaneKey), "raft"}}});
  }
  void Groups(const std::string& name, int partitions) { REQUIRE(TryGroups(name, partitions).status.ok()); }
  PartitionId OneGroup() {
    const auto created = Create({"t", -1, -1, {{0, Nodes({1, 2, 3})}}, {{std::string(kDataPlaneKey), "raft"}}});
    REQUIRE(created.status.ok());
    return {created.id, 0};
  }
  absl::Status Cancel() {
    AlterReassignmentsRequest cancel;
    cancel.partitions = {{"t", 0, std::nullopt}};
    return Take(controller().AlterReassignments(cancel, ctx()))->partitions.at(0).status;
  }

  wire::ReportGroupsRequest ReportOf(const PartitionId& id, int leader, int epoch, const ReplicaList& voters) {
    wire::ReportGroupsRequest request;
    request.broker_id = leader;
    request.broker_epoch = Beat(leader).epoch.value();
    auto& group = request.groups.emplace_back();
    group.topic_id = id.topic.value();
    group.partition = id.partition;
    group.partition_epoch = At(id).partition_epoch;
    group.epoch = epoch;
    for (const NodeId voter : voters) group.voters.push_back(voter.value());
    group.in_sync = group.voters;
    return request;
  }
  // These two return whether anything was recorded.
  bool Deliver(const wire::ReportGroupsRequest& request) {
    Draft draft(image(), end());
    REQUIRE(ReportGroups(request, TestConfig(), draft).ok());
    Commit(draft.records());
    return draft.size() > 0;
  }
  bool Report(const PartitionId& id, int leader, int epoch, const ReplicaList& voters) {
    const bool is_news = Deliver(ReportOf(id, leader, epoch, voters));
    CHECK_FALSE(metadata::ChangeByReport(*image(), NodeId(leader), {id, Epoch(epoch), voters, voters}).has_value());
    return is_news;
  }

  // Every group reaches its assignment, unless that names `unable`. Returns the number of copies.
  int Obey(NodeId unable = kNoNode) {
    Draft draft(image(), end());
    int copies = 0;
    metadata::PlacementOf(*image()).groups().ForEach([&](const PartitionId& id, const metadata::RaftGroupRecord&) {
      const ReplicaList voters = metadata::StayingReplicas(At(id));
      if (std::ranges::count(voters, unable) > 0) return true;
      const NodeId leader = *std::ranges::find_if(voters, [&](NodeId node) { return IsActive(*image(), node); });
      copies += static_cast<int>(At(id).adding_replicas.size());
      return ReportGroups(ReportOf(id, leader.value(), 1, voters), TestConfig(), draft).ok();
    });
    Commit(draft.records());
    return copies;
  }
  // The same, until the controller wants no more.
  int Converge() {
    for (int copies = Obey();;) {
      Run(3);
      const int more = Obey();
      if (more == 0) return copies;
      copies += more;
      REQUIRE(copies < 1000);
    }
  }
  [[nodiscard]] std::vector<int> Held() const {
    std::vector<int> held;
    image()->ForEachBroker([&](const BrokerInfo& broker) {
      held.push_back(static_cast<int>(image()->ReplicaCount(broker.id)));
      return true;
    });
    return held;
  }

 private:
  int disks_ = 0;
};

TEST_CASE("A Raft partition names its founders' disks for good", "[raft_topics]") {
  RaftFleet fleet(3);
  fleet.set_check_each_record();
  const PartitionId id = fleet.OneGroup();
  CHECK(fleet.At(id).leader == kNoNode);
  CHECK(fleet.Report(id, 2, 1, Nodes({1, 2, 3})));
  fleet.Crash(1);
  fleet.Run(20);
  fleet.AddHost(1);
  CHECK(fleet.At(id).isr == Nodes({2, 3}));

  metadata::ImageBuilder builder(MetadataImage::Empty());
  metadata::ForEachRecord(*fleet.image(), [&](const metadata::Record& record) { return builder.Replay(record).ok(); });
  const MetadataImagePtr loaded = std::move(builder).Build({}).image;
  CHECK(loaded->digest() == fleet.image()->digest());
  CHECK(metadata::FindRaftGroup(*loaded, id)->founders.at(0) == metadata::Founder{NodeId(1), RaftFleet::Disk(1)});

  REQUIRE(fleet.Take(fleet.controller().DeleteTopics({{{"t"}}}, fleet.ctx())).ok());
  CHECK(metadata::FindRaftGroup(*fleet.image(), id) == nullptr);
  CHECK(fleet.image()->state().terms().ending().empty());
}

TEST_CASE("What a Raft topic can't do is refused with the reason", "[raft_topics]") {
  const auto check = [](const absl::Status& status, const char* reason) {
    CHECK_THAT(std::string(status.message()), matchers::Contains(reason));
  };
  RaftFleet fleet(3);
  fleet.Add(4);
  fleet.OneGroup();
  check(fleet.TryGroups("wide", 1, 4).status, "no state machines");
  check(fleet.Assign("t", 0, {1, 2, 4}), "no state machines");
  check(fleet.Create({"leased", 1, 3, {}, Fleet::Kind("raft")}).status, "quorate.lease.ms needs");
  check(fleet.Create({"plain", 1, 3, {}, {{std::string(kRaftRestoreKey), "x"}}}).status, "=raft");
  check(fleet.Take(fleet.controller().CreatePartitions({{{"t", 2}}}, fleet.ctx()))->topics.at(0).status,
        "lack their state");
  ElectLeadersRequest election;
  election.unclean = true;
  check(fleet.Take(fleet.controller().ElectLeaders(election, fleet.ctx()))->partitions.at(0).status,
        "partitions recover");
  fleet.Crash(2);
  fleet.Crash(3);
  check(fleet.TryGroups("few", 1).status, "needs a majority");
  fleet.Run(20);
  BrokerRegistrationRequest without_groups = Registration(2, 99);
  without_groups.features.push_back(metadata::FeatureOf(metadata::Hosting::kBoth));
  check(fleet.controller().RegisterBroker(without_groups, fleet.ctx()).status(), "first move such replicas away");
}

TEST_CASE("Only reports give a Raft partition a leader (M-210)", "[raft_topics]") {
  ControllerConfig config = RebuildsAfterAMinute();
  config.unclean_leader_election_enable = true;
  config.leader_balance_interval = absl::Seconds(1);
  RaftFleet fleet(4, config);
  const PartitionId id = fleet.OneGroup();
  const ReplicaList all = Nodes({1, 2, 3});
  CHECK(fleet.Report(id, 2, 5, all));
  CHECK_FALSE(fleet.Report(id, 1, 4, all));
  CHECK_FALSE(fleet.Report(id, 1, 6, {}));
  CHECK_FALSE(fleet.Report(id, 4, 6, all));
  CHECK_FALSE(fleet.Report(id, 1, 6, Nodes({1, -7})));
  CHECK_FALSE(fleet.Propose(id, Nodes({1, 3})));
  fleet.Run(5);
  CHECK(fleet.At(id).leader == NodeId(2));

  const bool crashes = GENERATE(true, false);
  crashes ? fleet.Crash(2) : fleet.Stop(2);
  CHECK_FALSE(fleet.Report(id, 2, 5, all));
  fleet.Elect();
  fleet.Run(70);
  CHECK(fleet.At(id).leader == kNoNode);
  CHECK(fleet.At(id).replicas == all);
  CHECK(fleet.Report(id, 3, 6, all));
  CHECK(fleet.At(id).isr == Nodes({1, 3}));
  CHECK(fleet.Report(id, 3, 6, {}));
  CHECK(fleet.At(id).leader == kNoNode);
}

TEST_CASE("A Raft partition's reassignment ends when its voters have changed (M-211)", "[raft_topics]") {
  RaftFleet fleet(4);
  const PartitionId id = fleet.OneGroup();
  fleet.Report(id, 1, 1, Nodes({1, 2, 3}));
  const wire::ReportGroupsRequest delayed = fleet.ReportOf(id, 1, 1, Nodes({1, 2, 3}));
  REQUIRE(fleet.Assign("t", 0, {1, 2, 4}).ok());
  fleet.Report(id, 1, 1, Nodes({1, 2, 3, 4}));
  CHECK(fleet.At(id).removing_replicas == Nodes({3}));

  SECTION("completed") {
    fleet.Report(id, 1, 1, Nodes({1, 2, 4}));
    CHECK(fleet.At(id).replicas == Nodes({1, 2, 4}));
    CHECK(fleet.At(id).adding_replicas.empty());
  }
  SECTION("cancelled") {
    REQUIRE(fleet.Cancel().ok());
    CHECK_FALSE(fleet.Deliver(delayed));
    CHECK(fleet.At(id).removing_replicas == Nodes({4}));
    fleet.Report(id, 1, 1, Nodes({1, 2, 3}));
    CHECK(fleet.At(id).replicas == Nodes({1, 2, 3}));
    // A leader with outdated metadata has added the voter again.
    fleet.Report(id, 4, 2, Nodes({1, 2, 3, 4}));
    CHECK(fleet.At(id).removing_replicas == Nodes({4}));
  }
}

TEST_CASE("After a quorum recovery, a group's voters replace its assignment (M-212)", "[raft_topics]") {
  RaftFleet fleet(3);
  const PartitionId id = fleet.OneGroup();
  fleet.Report(id, 1, 1, Nodes({1, 2, 3}));
  REQUIRE(fleet.Recover().ok());
  fleet.AddHost(5);
  const auto confirm = [&] {
    fleet.Commit({metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 0}});
  };
  const bool confirms_first = GENERATE(true, false);
  if (confirms_first) confirm();
  CHECK_FALSE(metadata::IsAssignmentInForce(*fleet.image(), id));
  CHECK_FALSE(fleet.Assign("t", 0, {1, 2, 5}).ok());

  const auto wanted_after = [&](std::initializer_list<int> voters) {
    fleet.Report(id, 5, 2, Nodes(voters));
    return metadata::StayingReplicas(fleet.At(id));
  };
  SECTION("moved") { CHECK(wanted_after({3, 4, 5}) == Nodes({3, 4, 5})); }
  SECTION("amid a move of several replicas") { CHECK(wanted_after({1, 2, 3, 4, 5}) == Nodes({1, 2, 3})); }
  SECTION("grown, and kept by the operator") {
    wanted_after({1, 2, 3, 4, 5});
    REQUIRE(fleet.Cancel().ok());
    CHECK(wanted_after({1, 2, 3, 4, 5}).size() == 5);
  }
  SECTION("amid a move") { CHECK(wanted_after({2, 3, 4, 5}) == Nodes({2, 3, 4})); }
  SECTION("short of a voter") { CHECK(wanted_after({3, 5}) == Nodes({1, 3, 5})); }
  CHECK(metadata::IsAssignmentInForce(*fleet.image(), id) == confirms_first);
  if (!confirms_first) confirm();
  CHECK(metadata::IsAssignmentInForce(*fleet.image(), id));
}

TEST_CASE("New nodes get their share of Raft replicas, with few copies", "[raft_topics]") {
  RaftFleet fleet(4);
  const int topics = GENERATE(1, 4, 8, 40);
  CAPTURE(topics);
  for (int t = 0; t < topics; ++t) fleet.Groups(absl::StrCat("t", t), 40 / topics);
  CHECK(fleet.Converge() == 0);
  CHECK(fleet.Spread() <= 2);
  fleet.AddHost(5);
  fleet.AddHost(6);
  fleet.Run(10);
  CHECK(fleet.Held().back() == 16);
  fleet.Elect();
  CHECK(fleet.Converge() == 40);
  CHECK(fleet.Held() == std::vector<int>(6, 20));
  CHECK(fleet.controller().NextDeadline() > fleet.now());
}

TEST_CASE("Raft replicas spread over racks before they even out", "[raft_topics]") {
  RaftFleet fleet(0);
  for (int id = 1; id <= 3; ++id) fleet.AddHost(id, id == 3 ? "b" : "a");
  fleet.Groups("t", 12);
  fleet.AddHost(4, "c");
  CHECK(fleet.Converge() == 12);
  fleet.AddHost(5, "a");
  CHECK(fleet.Converge() == 4);
  CHECK(fleet.Held() == std::vector<int>{4, 4, 12, 12, 4});
}

TEST_CASE("An absent node's Raft replicas are rebuilt, also those that it was just getting", "[raft_topics]") {
  ControllerConfig config = RebuildsAfterAMinute();
  config.slice_records = GENERATE(4, 500);
  RaftFleet fleet(3, config);
  fleet.Groups("t", 20);
  fleet.Obey();
  fleet.AddHost(4);
  fleet.AddHost(5);
  fleet.Run(10);
  const bool has_copied = GENERATE(true, false);
  if (has_copied) fleet.Converge();
  fleet.Crash(5);
  fleet.Run(50);
  CHECK(fleet.Held().back() > 0);
  fleet.Run(15);
  fleet.Converge();
  CHECK(fleet.Held() == std::vector<int>{15, 15, 15, 15, 0});
}

TEST_CASE("Rebuilds leave a node that completes no copy, unless it is the only choice", "[raft_topics]") {
  ControllerConfig config = RebuildsAfterAMinute();
  config.leader_balance_interval = absl::InfiniteDuration();
  RaftFleet fleet(3, config);
  fleet.Groups("t", 70);
  fleet.Crash(3);
  fleet.Obey();
  fleet.AddHost(4);
  fleet.Run(70);
  CHECK(fleet.Held().back() == 64);
  fleet.Run(60);
  CHECK(fleet.Held().back() == 70);
  fleet.AddHost(5);
  // Slow copies get more time on their next node.
  fleet.Run(100);
  CHECK(fleet.Held().back() == 64);
  fleet.Obey(NodeId(4));
  fleet.Run(2);
  fleet.Obey(NodeId(4));
  CHECK(fleet.Held() == std::vector<int>{70, 70, 0, 0, 70});
}

TEST_CASE("Rebuilds pass a node that completes no copy, long before it loses its own", "[raft_topics]") {
  ControllerConfig config = TestConfig();
  config.replace_absent_replicas_after = absl::Minutes(5);
  config.leader_balance_interval = absl::InfiniteDuration();
  RaftFleet fleet(3, config);
  fleet.Groups("t", 200);
  fleet.Crash(3);
  fleet.Obey();
  fleet.AddHost(4);
  fleet.AddHost(5);
  fleet.Run(300);
  for (int round = 0; round < 9; ++round) {
    fleet.Run(10);
    fleet.Obey(NodeId(4));
  }
  CHECK(fleet.Held() == std::vector<int>{200, 200, 64, 64, 136});
}

TEST_CASE("A rebalance unpins Raft partitions, and begins all their moves", "[raft_topics]") {
  ControllerConfig config = TestConfig();
  const bool is_pinned = GENERATE(true, false);
  if (!is_pinned) config.leader_balance_interval = absl::InfiniteDuration();
  RaftFleet fleet(3, config);
  fleet.Groups("t", 12);
  for (int p = 0; is_pinned && p < 12; ++p) REQUIRE(fleet.Assign("t", p, {1, 2, 3}).ok());
  for (int id = 4; id <= 9; ++id) fleet.AddHost(id);
  CHECK(fleet.Converge() == 0);
  wire::RebalanceOwnersRequest request;
  request.forget = true;
  for (bool more = true; more || std::exchange(request.forget, false);) {
    Draft draft(fleet.image(), fleet.end());
    more = RebalanceOwners(request, config, draft)->more;
    fleet.Commit(draft.records());
  }
  CHECK(fleet.Obey() == 24);
  CHECK(fleet.Held() == std::vector<int>(9, 4));
}

}  // namespace
}  // namespace quorate::controller
