// What a topic gets if nobody names a replication factor or min.insync.replicas, and how it grows with the cluster.
#include "metadata/default_replicas.h"

#include "controller/cluster.h"
#include "controller/factor.h"
#include "controller/growth.h"
#include "metadata/hosting.h"
#include "metadata/placement_section.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {
namespace {

using metadata::FactorChoice;

constexpr int64_t kAmpleRoom = int64_t{1} << 40;

class DefaultsCluster : public Cluster {
 public:
  using Cluster::Cluster;

  void StartWith(int id, const std::vector<FeatureRange>& features) {
    BrokerRegistrationRequest request = Registration(id, 1);
    request.features.insert(request.features.end(), features.begin(), features.end());
    REQUIRE(Take(controller().RegisterBroker(request, ctx())).ok());
    REQUIRE_FALSE(Send(Beat(id)).is_fenced);
  }
  void Settle() {
    for (int ticks = 0; controller().NextDeadline() <= now(); ++ticks) {
      REQUIRE(ticks < 100);
      REQUIRE(Take(controller().Tick(ctx())).ok());
    }
  }
  // The broker names all partitions that it leads, each with `bytes`.
  void Report(int id, int64_t room = kAmpleRoom, int64_t bytes = 100) {
    wire::ReportRoomRequest request;
    request.broker_id = id;
    request.broker_epoch = Beat(id).epoch.value();
    request.room_bytes = room;
    image()->ForEachLedBy(NodeId(id), [&](const PartitionId& led, const PartitionInfo& /*info*/) {
      request.partitions.push_back({led.topic.value(), led.partition, bytes});
      return true;
    });
    REQUIRE(Take(controller().ReportRoom(request, ctx())).ok());
    Settle();
  }
  void SetIsr(const PartitionId& id, const ReplicaList& isr) {
    const PartitionInfo info = At(id);
    AlterPartitionRequest::Partition asked{id, info.leader_epoch, {}, info.recovery, info.partition_epoch};
    for (const NodeId member : isr) asked.new_isr.push_back({member});
    const AlterPartitionRequest request{info.leader, Beat(info.leader.value()).epoch, {asked}};
    REQUIRE(Take(controller().AlterPartition(request, ctx()))->partitions.at(0).status.ok());
  }
  void Reassign(std::optional<ReplicaList> target, bool may_change_factor = true) {
    const AlterReassignmentsRequest request{{{"t", 0, std::move(target)}}, may_change_factor};
    REQUIRE(Take(controller().AlterReassignments(request, ctx()))->partitions.at(0).status.ok());
  }
  void Cordon(int id, const char* directories) {
    const AlterConfigsRequest request{{{metadata::ResourceOf(NodeId(id)), {{"cordoned.log.dirs", directories}}}}};
    REQUIRE(Take(controller().AlterConfigs(request, ctx()))->resources.at(0).status.ok());
  }
  [[nodiscard]] std::vector<PartitionId> Copying(const TopicId& topic) const {
    std::vector<PartitionId> copying;
    image()->ForEachPartition(topic, [&](const PartitionId& id, const PartitionInfo& info) {
      if (!info.adding_replicas.empty()) copying.push_back(id);
      return true;
    });
    return copying;
  }
  [[nodiscard]] FactorChoice ChoiceOf(const TopicId& topic) const { return metadata::FactorChoiceOf(*image(), topic); }
};

ControllerConfig AtLevel(int16_t level) {
  ControllerConfig config = TestConfig();
  config.quorate_version_max = level;
  return config;
}

TEST_CASE("an unnamed factor is one replica for each broker, up to three, at any level") {
  DefaultsCluster c(AtLevel(GENERATE(kQuorateVersionSafeDefaults - 1, kQuorateVersionMax)));
  for (int brokers = 1; brokers <= 4; ++brokers) {
    c.Start({brokers});
    CHECK(c.Create({"t" + std::to_string(brokers)}).replication_factor == std::min(brokers, 3));
  }
}

TEST_CASE("a topic that is created while brokers restart gets a replica on them too") {
  DefaultsCluster c;
  c.Start({1, 2, 3});
  c.CreateOn("led", {3, 1});
  c.Fence(2);
  BrokerHeartbeatRequest leaving = c.Beat(3);
  leaving.want_shut_down = true;
  c.Send(leaving);
  const PartitionInfo info = c.At({c.Create({"t"}).id, 0});
  CHECK(info.replicas.size() == 3);
  CHECK(info.isr == Nodes({1}));
}

TEST_CASE("a default.replication.factor of 1 is obeyed, and such a topic doesn't grow") {
  const bool is_controllers = GENERATE(true, false);
  ControllerConfig config = TestConfig();
  if (is_controllers) config.default_replication_factor = 1;
  DefaultsCluster c(config);
  c.Start({1, 2});
  c.StartWith(3, {metadata::FeatureOfDefault(metadata::kNamedFactorFeature, is_controllers ? 3 : 1)});
  const TopicId topic = c.Create({"t"}).id;
  for (const int id : {1, 2, 3}) c.Report(id);
  CHECK(c.At({topic, 0}).replicas.size() == 1);
  CHECK(c.ChoiceOf(topic) == FactorChoice::kOperator);
}

TEST_CASE("a topic grows with the cluster, a few partitions at a time") {
  DefaultsCluster c;
  c.Start({1});
  const TopicId topic = c.Create({"t", 12}).id;
  const TopicId named = c.Create({"named", 1, 1}).id;
  c.Start({2, 3, 4});
  c.Elect();
  c.Settle();
  CHECK(c.Copying(topic).empty());  // nobody has said that there is room
  for (const int id : {2, 3, 4, 1}) c.Report(id);
  for (size_t left = 12; left > 0; --left) {
    const std::vector<PartitionId> copying = c.Copying(topic);
    REQUIRE(copying.size() == std::min(left, kGrowingPartitionsMax));
    REQUIRE(c.At(copying.front()).replicas.size() == 3);
    c.SetIsr(copying.front(), c.At(copying.front()).replicas);
    c.Settle();
  }
  CHECK(c.image()->ReplicaCount(NodeId(2)) == 8);
  CHECK(c.At({named, 0}).replicas == Nodes({1}));
}

TEST_CASE("a topic grows only onto disks with room") {
  DefaultsCluster c;
  c.Start({1});
  const TopicId topic = c.Create({"t", 4}).id;
  c.Start({2, 3});
  c.Report(2, 0);
  c.Report(3, 250);
  c.Report(1);
  CHECK(c.image()->ReplicaCount(NodeId(2)) == 0);
  CHECK(c.image()->ReplicaCount(NodeId(3)) == 2);
  c.Report(3, 250);  // the copies haven't taken their space yet
  CHECK(c.image()->ReplicaCount(NodeId(3)) == 2);
  c.Report(2);
  CHECK(c.Copying(topic).size() == 4);
}

TEST_CASE("copies to a broker that is down don't hold up the others") {
  DefaultsCluster c;
  c.Start({1});
  c.Create({"t", 12});
  c.Start({2});
  for (const int id : {2, 1}) c.Report(id);
  c.Fence(2);
  c.Start({3});
  c.Report(3);
  CHECK(c.image()->ReplicaCount(NodeId(3)) == kGrowingPartitionsMax);
}

TEST_CASE("an operator's replicas end a topic's growth") {
  DefaultsCluster c;
  c.Start({1});
  const TopicId topic = c.Create({"t", 2}).id;
  c.Start({2});
  bool grows = false;
  SECTION("the present ones") { c.Reassign(Nodes({1})); }
  SECTION("a move") { c.Reassign(Nodes({2})); }
  SECTION("further partitions") {
    REQUIRE(c.Take(c.controller().CreatePartitions({{{"t", 3, {{Nodes({2})}}}}}, c.ctx()))->topics.at(0).status.ok());
  }
  SECTION("a cancellation") {
    for (const int id : {2, 1}) c.Report(id);
    c.Reassign(std::nullopt);
  }
  SECTION("but not a move for the balance") {
    c.Reassign(Nodes({2}), /*may_change_factor=*/false);
    grows = true;
  }
  SECTION("nor a decommission") {
    c.Cordon(1, "*");
    c.Reassign(Nodes({2}));
    c.Cordon(1, "");
    grows = true;
  }
  c.Start({3});
  for (const int id : {3, 2, 1}) c.Report(id);
  CHECK(c.At({topic, 1}).HasReplica(NodeId(3)) == grows);
}

TEST_CASE("a partition that is being moved still counts as growing, and grows afterwards") {
  DefaultsCluster c;
  c.Start({1});
  const PartitionId id{c.Create({"t"}).id, 0};
  c.Start({2});
  c.Reassign(Nodes({2}), /*may_change_factor=*/false);
  int growing = 0;
  ForEachGrowing(TestConfig(), *c.image(), [&](const PartitionId& /*id*/, const auto& /*state*/) { ++growing; });
  CHECK(growing == 1);
  for (const int broker : {2, 1}) c.Report(broker);
  CHECK(c.At(id).removing_replicas == Nodes({1}));
  c.SetIsr(id, Nodes({1, 2}));
  c.Report(2);
  CHECK(c.At(id).adding_replicas == Nodes({1}));
}

TEST_CASE("a topic of an older release doesn't grow, and only a factor counts as the choice of its one copy") {
  DefaultsCluster c;
  c.Start({1, 2});
  const TopicId topic(Uuid(5, 6));
  c.Commit(
      {metadata::TopicRecord{topic, "t"}, metadata::PartitionRecord{{topic, 0}, {Nodes({1}), Nodes({1}), NodeId(1)}}});
  for (const int id : {2, 1}) c.Report(id);
  CHECK(c.Copying(topic).empty());
  c.Reassign(Nodes({2}));
  c.SetIsr({topic, 0}, Nodes({1, 2}));
  CHECK(c.ChoiceOf(topic) == FactorChoice::kUnknown);
  c.Reassign(Nodes({2}));
  CHECK(c.ChoiceOf(topic) == FactorChoice::kOperator);
}

TEST_CASE("no choice of a factor is recorded while release 1.1 may read the log") {
  DefaultsCluster c(AtLevel(kQuorateVersionSafeDefaults - 1));
  c.Start({1});
  const TopicId topic = c.Create({"t"}).id;
  c.Reassign(Nodes({1}));
  CHECK(c.ChoiceOf(topic) == FactorChoice::kUnknown);
}

TEST_CASE("an application's topic takes a replica for each listed member, and an ownership topic one") {
  const auto member = [](int listed) {
    return std::vector<FeatureRange>{metadata::FeatureOf(metadata::Hosting::kApplication),
                                     metadata::FeatureOfDefault(metadata::kListedMembersFeature, listed)};
  };
  DefaultsCluster c;
  for (const int id : {1, 2}) c.StartWith(id, member(1));
  const auto create = [&](const char* name, const char* kind) {
    return c.Create({name, 1, -1, {}, {{std::string(kDataPlaneKey), kind}}});
  };
  const PartitionId log{create("log", "replicated").id, 0};
  for (const int id : {1, 2}) c.Report(id);
  CHECK(c.At(log).replicas.size() == 1);
  c.StartWith(3, member(3));
  for (const int id : {1, 2, 3}) c.Report(id);
  CHECK(c.At(log).replicas.size() == 3);
  CHECK(create("later", "replicated").replication_factor == 3);
  CHECK(create("jobs", "ownership").replication_factor == 1);
}

TEST_CASE("a declaration that comes to name the replicas limits its topic's growth") {
  const int declared = GENERATE(1, 2);
  const auto member = [](int listed, int replicas) {
    return std::vector<FeatureRange>{metadata::FeatureOf(metadata::Hosting::kApplication),
                                     metadata::FeatureOfDefault(metadata::kListedMembersFeature, listed),
                                     metadata::FeatureOfDefault("topic:log", replicas)};
  };
  DefaultsCluster c;
  c.StartWith(1, member(1, 0));
  const PartitionId log{c.Create({"log", 1, -1, {}, {{std::string(kDataPlaneKey), "replicated"}}}).id, 0};
  for (const int id : {2, 3}) c.StartWith(id, member(3, declared));
  for (const int id : {1, 2, 3}) c.Report(id);
  CHECK(std::ssize(c.At(log).replicas) == declared);
}

TEST_CASE("an unset min.insync.replicas is 2 from three replicas on, once no leader has release 1.1") {
  const bool is_new = GENERATE(true, false);
  DefaultsCluster c(AtLevel(is_new ? kQuorateVersionMax : kQuorateVersionSafeDefaults - 1));
  c.Start({1, 2, 3});
  const PartitionId three = c.CreateOn("three", {1, 2, 3});
  const PartitionId two = c.CreateOn("two", {1, 2});
  c.Fence(3);
  c.Fence(2);
  CHECK(c.At(three).elr == (is_new ? Nodes({2}) : Nodes({})));
  CHECK(c.At(two).elr.empty());
}

TEST_CASE("with an unset min.insync.replicas, an eligible replica waits for the last member of the ISR") {
  DefaultsCluster c;
  c.Start({1, 2, 3});
  const PartitionId id = c.CreateOn("t", {1, 2, 3});
  for (const int broker : {3, 2, 1}) {
    c.Fence(broker);
    c.Settle();
  }
  REQUIRE(c.At(id).elr == Nodes({2}));
  const auto resume = [&](int broker) {
    REQUIRE_FALSE(c.Send(c.Beat(broker)).is_fenced);
    c.Settle();
  };
  resume(2);
  CHECK(c.At(id).leader == kNoNode);
  const bool returns = GENERATE(true, false);
  if (returns) {
    resume(1);
  } else {
    REQUIRE(c.Take(c.controller().UnregisterBroker({NodeId(1)}, c.ctx())).ok());
    c.Settle();
  }
  CHECK(c.At(id).leader == NodeId(returns ? 1 : 2));
}

TEST_CASE("a topic that an evacuation has left with two replicas grows back") {
  DefaultsCluster c;
  c.Start({1, 2, 3});
  const PartitionId id = c.CreateOn("t", {1, 2, 3});
  const bool evacuates = GENERATE(true, false);
  if (evacuates) c.Cordon(3, "*");
  c.Reassign(Nodes({1, 2}));
  REQUIRE(c.At(id).replicas == Nodes({1, 2}));
  c.Start({4});
  for (const int broker : {1, 2, 4}) c.Report(broker);
  CHECK(c.At(id).replicas == (evacuates ? Nodes({1, 2, 4}) : Nodes({1, 2})));
}

TEST_CASE("an application's topic that an evacuation has left with two replicas grows back") {
  const std::vector<FeatureRange> member{metadata::FeatureOf(metadata::Hosting::kApplication),
                                         metadata::FeatureOfDefault(metadata::kListedMembersFeature, 3)};
  DefaultsCluster c;
  for (const int id : {1, 2, 3}) c.StartWith(id, member);
  const PartitionId id{
      c.Create({"t", -1, -1, {{0, Nodes({1, 2, 3})}}, {{std::string(kDataPlaneKey), "replicated"}}}).id, 0};
  c.Cordon(3, "*");
  c.Reassign(Nodes({1, 2}));
  c.SetIsr(id, c.At(id).isr);  // the leader confirms its log
  REQUIRE(c.At(id).replicas == Nodes({1, 2}));
  c.StartWith(4, member);
  for (const int broker : {1, 2, 4}) c.Report(broker);
  CHECK(c.At(id).replicas == Nodes({1, 2, 4}));
}

TEST_CASE("replicas that are being added don't raise an unset min.insync.replicas") {
  DefaultsCluster c;
  c.Start({1, 2, 3});
  const PartitionId id = c.CreateOn("t", {1, 2});
  c.Reassign(Nodes({1, 2, 3}));
  c.Fence(2);
  CHECK(c.At(id).elr.empty());
}

TEST_CASE("the ELR is cleared when an unset min.insync.replicas falls") {
  ControllerConfig config = TestConfig();
  const bool by_reassignment = GENERATE(true, false);
  if (!by_reassignment) config.min_insync_replicas = 1;
  DefaultsCluster c(config);
  c.Start({1, 2, 3});
  const PartitionId id = c.CreateOn("t", {1, 2, 3});
  c.Fence(3);
  c.Fence(2);
  REQUIRE(c.At(id).elr == Nodes({2}));
  by_reassignment ? c.Reassign(Nodes({1, 2})) : c.Settle();
  CHECK(c.At(id).removing_replicas.empty());
  CHECK(c.At(id).elr.empty());
}

TEST_CASE("a min.insync.replicas of 1 in a leader's file makes no replica eligible, and isn't published") {
  ControllerConfig config = TestConfig();
  config.min_insync_replicas = 1;
  DefaultsCluster c(config);
  for (const int id : {1, 2, 3}) c.StartWith(id, {metadata::FeatureOfDefault(metadata::kDefaultMinIsrFeature, 1)});
  c.Settle();
  const PartitionId id = c.CreateOn("t", {1, 2, 3});
  c.Fence(3);
  c.Fence(2);
  CHECK(c.At(id).elr.empty());
  CHECK(c.image()->ClusterConfigs().empty());
}

}  // namespace
}  // namespace quorate::controller
