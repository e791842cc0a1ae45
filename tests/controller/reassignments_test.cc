#include "controller/cluster.h"
#include "controller/configs.h"
#include "controller/errors.h"
#include "metadata/hosting.h"
#include "metadata/min_isr.h"

namespace quorate::controller {
namespace {

// Four brokers, and the topic "t" with one partition.
struct Reassigning : Cluster {
  Reassigning(std::initializer_list<int> replicas, ControllerConfig config = TestConfig())
      : Cluster(std::move(config)) {
    set_check_each_record();
    Start({1, 2, 3, 4});
    id = CreateOn("t", replicas);
  }

  // Alter, MoveTo, Cancel and Set return Kafka's error code.
  int Alter(std::optional<ReplicaList> target, bool may_change_factor = true) {
    const auto response =
        Take(controller().AlterReassignments({{{topic, 0, std::move(target)}}, may_change_factor}, ctx()));
    return KafkaErrorOf(response.ok() ? response->partitions.at(0).status : response.status());
  }
  int MoveTo(std::initializer_list<int> target) { return Alter(Nodes(target)); }
  int Cancel() { return Alter(std::nullopt); }
  int Set(metadata::ConfigResource resource, absl::string_view key, const char* value) {
    const auto response =
        Take(controller().AlterConfigs({{{std::move(resource), {{std::string(key), value}}}}}, ctx()));
    return KafkaErrorOf(response->resources.at(0).status);
  }

  void SetIsr(std::initializer_list<int> isr) {
    const PartitionInfo info = now_is();
    AlterPartitionRequest::Partition asked{id, info.leader_epoch, {}, info.recovery, info.partition_epoch};
    for (const int member : isr) asked.new_isr.push_back({NodeId(member)});
    const auto response =
        Take(controller().AlterPartition({info.leader, Beat(info.leader.value()).epoch, {asked}}, ctx()));
    REQUIRE(response->partitions.at(0).status.ok());
  }
  void SetMinIsr(const char* value) {
    REQUIRE(Set({metadata::ConfigResourceType::kTopic, "t"}, metadata::kMinIsrKey, value) == 0);
  }
  [[nodiscard]] PartitionInfo now_is() const { return At(id); }

  std::string topic = "t";
  PartitionId id;
};

// The same for an application's log on brokers 5 and 6. Brokers 7 and 8 can host it too.
struct ReassigningShard : Reassigning {
  ReassigningShard() : Reassigning({1}) {
    for (const int broker : {5, 6, 7, 8}) {
      BrokerRegistrationRequest request = Registration(broker, 1);
      request.features.push_back(metadata::FeatureOf(metadata::Hosting::kApplication));
      REQUIRE(Take(controller().RegisterBroker(request, ctx())).ok());
      REQUIRE_FALSE(Send(Beat(broker)).is_fenced);
    }
    topic = "own";
    id = {Create({topic, -1, -1, {{0, Nodes({5, 6})}}, {{"quorate.data.plane", "replicated"}}}).id, 0};
  }
};

TEST_CASE("an application's replica is removed only when one that stays confirms it in a new epoch") {
  ReassigningShard c;
  const int stays = GENERATE(5, 6);
  REQUIRE(c.MoveTo({stays}) == 0);
  CHECK(c.now_is().leader == NodeId(stays));
  CHECK(c.now_is().leader_epoch == 1);
  c.Elect();
  // The other replica is slow to open its log.
  c.SetIsr({stays});
  c.SetIsr({5, 6});
  CHECK(c.now_is().leader_epoch == 1);
  CHECK(c.now_is().replicas.size() == 2);
  c.SetIsr({5, 6});
  CHECK(c.now_is().replicas == Nodes({stays}));
}

TEST_CASE("an application's replica that joins the ISR to stay confirms a removal") {
  ReassigningShard c;
  const int stays = GENERATE(5, 6);
  REQUIRE(c.MoveTo({stays, 7}) == 0);
  c.SetIsr({5, 6, 7});
  CHECK(c.now_is().replicas == Nodes({stays, 7}));
}

TEST_CASE("a cancellation at once removes an application's added replica that isn't in sync") {
  ReassigningShard c;
  REQUIRE(c.MoveTo({5, 7}) == 0);
  c.SetIsr({5});
  REQUIRE(c.Cancel() == 0);
  CHECK(c.now_is().replicas == Nodes({5, 6}));
}

TEST_CASE("a cancellation removes an application's added replica only after a confirmation") {
  ReassigningShard c;
  REQUIRE(c.MoveTo({7, 8}) == 0);
  c.SetIsr({5, 6, 7});
  REQUIRE(c.Cancel() == 0);
  REQUIRE(c.now_is().replicas == Nodes({5, 6, 7, 8}));
  c.SetIsr({5, 6, 7});
  CHECK(c.now_is().replicas == Nodes({5, 6}));
  CHECK_FALSE(metadata::IsExtended(c.now_is()));
}

TEST_CASE("a leader that is being removed steps down once the new replica is in sync, even after a failover") {
  Reassigning c({1, 2});
  REQUIRE(c.MoveTo({3, 2}) == 0);
  CHECK(c.now_is().replicas == Nodes({3, 2, 1}));
  const Offset end = c.end();
  REQUIRE(c.MoveTo({3, 2}) == 0);
  CHECK(c.end() == end);
  c.Elect();
  c.SetIsr({1, 2, 3});
  CHECK(c.now_is().replicas == Nodes({3, 2}));
  CHECK(c.now_is().leader == NodeId(3));
  CHECK_FALSE(metadata::IsExtended(c.now_is()));
}

TEST_CASE("reordering or removing replicas completes at once, and only a removal raises the leader epoch") {
  Reassigning c({1, 2, 3});
  REQUIRE(c.MoveTo({3, 2, 1}) == 0);
  CHECK(c.now_is().isr == Nodes({3, 2, 1}));
  CHECK(c.now_is().leader_epoch == 0);
  REQUIRE(c.MoveTo({2, 1}) == 0);
  CHECK(c.now_is().replicas == Nodes({2, 1}));
  CHECK(c.now_is().leader == NodeId(1));
  CHECK(c.now_is().leader_epoch == 1);
}

TEST_CASE("a reassignment keeps an in-sync replica until its replacement is in sync") {
  Reassigning c({1, 2, 3});
  c.SetIsr({1, 2});
  REQUIRE(c.MoveTo({2, 3}) == 0);
  CHECK(c.now_is().removing_replicas == Nodes({1}));
  c.SetIsr({1, 2, 3});
  CHECK(c.now_is().replicas == Nodes({2, 3}));
}

TEST_CASE("a reassignment can replace a fenced broker while it keeps a replica on an unregistered broker") {
  Reassigning c({1, 2, 3});
  c.Fence(2);
  REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(3)}, c.ctx())).ok());
  REQUIRE(c.MoveTo({1, 4, 3}) == 0);
  c.SetIsr({1, 4});
  CHECK(c.now_is().replicas == Nodes({1, 4, 3}));
}

TEST_CASE("a leaderless partition that moves to a live broker gets a leader only if unclean elections are enabled") {
  const bool unclean = GENERATE(false, true);
  Reassigning c({1});
  REQUIRE(c.Set({metadata::ConfigResourceType::kTopic, "t"}, "unclean.leader.election.enable",
                unclean ? "true" : "false") == 0);
  c.Fence(1);
  c.PartitionSweeper();
  REQUIRE(c.now_is().leader == kNoNode);
  REQUIRE(c.MoveTo({2}) == 0);
  c.ReportLogs(2);
  const NodeId expected = unclean ? NodeId(2) : kNoNode;
  CHECK(c.now_is().leader == expected);
  CHECK(c.now_is().HasReplica(NodeId(1)) != unclean);
}

TEST_CASE("a second reassignment replaces one that is in progress") {
  Reassigning c({1, 2});
  CHECK(c.Cancel() == kNoReassignmentInProgress);
  REQUIRE(c.MoveTo({1, 3}) == 0);
  REQUIRE(c.MoveTo({1, 4}) == 0);
  SECTION("cancelling it restores the original replicas") {
    REQUIRE(c.Cancel() == 0);
    CHECK(c.now_is().replicas == Nodes({1, 2}));
  }
  SECTION("completing it drops the replica that the first reassignment added") {
    c.SetIsr({1, 2, 4});
    CHECK(c.now_is().replicas == Nodes({1, 4}));
  }
  CHECK_FALSE(metadata::IsExtended(c.now_is()));
}

TEST_CASE("a cancellation never drops the only complete replica") {
  Reassigning c({1});
  REQUIRE(c.MoveTo({2, 3}) == 0);
  c.SetIsr({1, 2});
  c.Fence(1);
  CHECK(c.Cancel() == kInvalidReplicaAssignment);
  c.Fence(2);
  CHECK(c.Cancel() == kInvalidReplicaAssignment);
  c.Send(c.Beat(1));
  c.Send(c.Beat(2));
  c.SetIsr({1, 2});
  REQUIRE(c.Cancel() == 0);
  CHECK(c.now_is().replicas == Nodes({1}));
  CHECK(c.now_is().leader == NodeId(1));
}

TEST_CASE("replicas being added don't raise the minimum ISR size, and a cancellation drops them from the ELR") {
  Reassigning c({1, 2});
  c.SetMinIsr("3");
  REQUIRE(c.MoveTo({1, 2, 3, 4}) == 0);
  c.SetIsr({1, 2, 3});
  c.SetIsr({1, 3});
  CHECK(c.now_is().elr.empty());
  c.SetIsr({1, 2, 3});
  c.SetIsr({1});
  CHECK(c.now_is().elr == Nodes({2, 3}));
  REQUIRE(c.Cancel() == 0);
  CHECK(c.now_is().elr == Nodes({2}));
}

TEST_CASE("an invalid reassignment is refused") {
  Reassigning c({1, 2});
  CHECK(c.MoveTo({}) == kInvalidReplicaAssignment);
  CHECK(c.MoveTo({3, 3}) == kInvalidReplicaAssignment);
  CHECK(c.MoveTo({1, 9}) == kInvalidReplicaAssignment);
  CHECK(c.Alter(Nodes({1}), false) == kInvalidReplicationFactor);
  const auto unknown = c.Take(c.controller().AlterReassignments({{{"u", 0}, {"t", 1}, {"t", -1}}}, c.ctx()));
  for (const auto& partition : unknown->partitions) CHECK(KafkaErrorOf(partition.status) == kUnknownTopicOrPartition);
  CHECK(c.now_is().partition_epoch == 0);
}

TEST_CASE("a cordoned broker gets no new replicas, until its id is unregistered") {
  Reassigning c({1});
  CHECK(c.Set(metadata::ResourceOf(NodeId(4)), kCordonKey, "/data,*") == kInvalidConfig);
  REQUIRE(c.Set(metadata::ResourceOf(NodeId(4)), kCordonKey, "/data") == 0);
  CHECK_FALSE(IsCordoned(*c.image(), NodeId(4)));
  REQUIRE(c.Set(metadata::ResourceOf(NodeId(4)), kCordonKey, "*") == 0);
  CHECK(c.MoveTo({4}) == kInvalidReplicaAssignment);
  REQUIRE(c.Create({"u", 8, 3}).status.ok());
  CHECK(c.image()->ReplicaCount(NodeId(4)) == 0);
  REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(4)}, c.ctx())).ok());
  CHECK_FALSE(IsCordoned(*c.image(), NodeId(4)));
}

TEST_CASE("a reassignment can't be cancelled if the only original replica in the ISR has a failed directory") {
  Reassigning c({1});
  REQUIRE(c.MoveTo({2, 3}) == 0);
  c.SetIsr({1, 2});
  // The log refuses this decision, so the replica stays in the ISR until its broker repeats the report.
  const ReportLogsRequest offline{NodeId(1), c.Beat(1).epoch, {{c.id, c.now_is().leader_epoch, {}, true}}};
  REQUIRE(c.controller().ReportLogs(offline, c.ctx()).ok());
  CHECK(c.Cancel() == kInvalidReplicaAssignment);
  CHECK(c.now_is().isr == Nodes({2, 1}));
}

}  // namespace
}  // namespace quorate::controller
