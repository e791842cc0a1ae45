// The placement of applications' partitions, on simulated time. The topics have no lease, so no hand-over is awaited.
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "controller/fleet.h"
#include "controller/placement_requests.h"
#include "metadata/hosting.h"
#include "metadata/image_snapshot.h"
#include "metadata/placement_section.h"

namespace quorate::controller {
namespace {

size_t FailingIn(const Fleet& fleet) {
  Draft draft(fleet.image(), fleet.end());
  return DescribePlacement({}, TestConfig(), draft)->failing.size();
}

void RebalanceFleet(Fleet& fleet) {
  wire::RebalanceOwnersRequest request;
  for (const bool forget : {true, false}) {
    request.forget = forget;
    Draft draft(fleet.image(), fleet.end());
    REQUIRE(RebalanceOwners(request, TestConfig(), draft).ok());
    fleet.Commit(std::move(draft).Take());
  }
}

TEST_CASE("A stopped node's small topics spread over all others", "[placer]") {
  Fleet fleet(4);
  for (int t = 0; t < 52; ++t) fleet.Topic(absl::StrCat("t", t), 1);
  CHECK(fleet.Shares() == OwnerCounts{13, 13, 13, 13});
  fleet.Stop(4);
  CHECK(fleet.Spread() == 1);
  fleet.Run(5);
  CHECK(fleet.TakeMoves() == 13);
}

TEST_CASE("Uneven racks spread a partition's replicas, and skew no node's share", "[placer]") {
  Fleet fleet(0);
  for (int id = 1; id <= 4; ++id) fleet.Add(id, {id == 4 ? "b" : "a"});
  const TopicId topic = fleet.Topic("jobs", 24, 2, GENERATE(as<const char*>(), "ownership", "replicated"));
  CHECK(fleet.Shares() == OwnerCounts{6, 6, 6, 6});
  fleet.Add(5, {"a"});
  fleet.Run(5);
  for (int p = 0; p < 24; ++p) CHECK(fleet.At({topic, p}).HasReplica(NodeId(4)));
}

TEST_CASE("A join or a departure moves only the necessary partitions", "[placer]") {
  ControllerConfig config = TestConfig();
  config.slice_records = GENERATE(4, 500);
  Fleet fleet(3, config);
  const int replicas = GENERATE(1, 2);
  const TopicId large = fleet.Topic("large", 40, replicas);
  for (const int size : {13, 4, 2, 1}) fleet.Topic(absl::StrCat("t", size), size, replicas);
  for (int id = 4; id <= 10; ++id) {
    fleet.Add(id);
    fleet.Run(3);
    CHECK(fleet.TakeMoves() == 60 / id);
    CHECK(fleet.Spread() <= 1);
  }
  std::map<NodeId, int> of_large;
  for (int p = 0; p < 40; ++p) CHECK(++of_large[fleet.At({large, p}).leader] <= 5);
  for (int id = 1; id <= 7; ++id) {
    const int held = fleet.Leads(id);
    fleet.Stop(id);
    fleet.Run(3);
    CHECK(fleet.TakeMoves() == held);
    CHECK(fleet.Spread() <= 1);
  }
}

TEST_CASE("A rolling update with new ids moves few partitions twice", "[placer]") {
  const int nodes = GENERATE(3, 4, 10);
  const bool starts_first = GENERATE(true, false);
  Fleet fleet(nodes);
  fleet.Topic("jobs", 60);
  for (int update = 0; update < 2; ++update) {
    for (int step = 0; step < nodes; ++step) {
      const int outdated = update * nodes + (update == 0 ? step + 1 : nodes - step);
      const int fresh = (update + 1) * nodes + step + 1;
      starts_first ? fleet.Add(fresh) : fleet.Stop(outdated);
      fleet.Run(4);
      if (step == 1) fleet.Elect();
      starts_first ? fleet.Stop(outdated) : fleet.Add(fresh);
      fleet.Run(4);
    }
    CAPTURE(nodes, starts_first, update);
    // If nodes stop first, the first one's share and the last one's must move twice.
    CHECK(fleet.TakeMoves() <= (nodes == 3 && !starts_first ? 100 : 90));
    CHECK(fleet.Spread() == 0);
  }
}

TEST_CASE("A node is kept free for an update only while that is plausible", "[placer]") {
  Fleet fleet(6);
  fleet.Topic("jobs", 30);
  for (int id = 3; id <= 6; ++id) fleet.Stop(id);
  SECTION("not if it returns with its id") { fleet.Add(3); }
  SECTION("not if more come than could leave") {
    for (int id = 7; id <= 9; ++id) fleet.Add(id);
  }
  SECTION("and not for long") {
    fleet.Add(7);
    fleet.Run(29);
  }
  fleet.Run(3);
  CHECK(fleet.Spread() == 0);
}

TEST_CASE("A node in a crash loop gets nothing, and its share slowly once it stays", "[placer]") {
  const bool is_worker = GENERATE(false, true);
  const FleetNode node = is_worker ? FleetNode{.features = {"quorate.worker"}} : FleetNode();
  Fleet fleet(3);
  fleet.Topic("jobs", 12);
  int id = 4;
  for (int start = 0; start < 8; ++start, id += is_worker ? 1 : 0) {
    fleet.Add(id, node);
    fleet.Run(3);
    // It looks alive until its session ends.
    fleet.Silence(id);
    fleet.Run(12);
    const int moves = fleet.TakeMoves();
    if (start >= 2) CHECK(moves == 0);
    fleet.Elect();
  }
  fleet.Add(id, node);
  fleet.Stop(3);
  CHECK(fleet.Shares() == OwnerCounts{6, 6, 0});
  fleet.Run(70);
  CHECK(fleet.Leads(id) == 1);
  fleet.Run(30);
  CHECK(fleet.Shares() == OwnerCounts{4, 4, 4});
}

TEST_CASE("A node that dies of its first partition is tried ever more rarely", "[placer]") {
  const bool is_worker = GENERATE(false, true);
  const FleetNode node = is_worker ? FleetNode{.features = {"quorate.worker"}} : FleetNode();
  Fleet fleet(1);
  fleet.Topic("jobs", 8);
  int id = 2;
  fleet.Add(id, node);
  for (const int wait : {2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 1024}) {
    CAPTURE(is_worker, wait);
    fleet.Crash(id);
    if (is_worker) ++id;
    fleet.Add(id, node);
    fleet.Run(wait - 1);
    REQUIRE(fleet.Leads(id) == 0);
    fleet.Run(3);
    REQUIRE(fleet.Leads(id) > 0);
  }
  fleet.Run(32);
  CHECK(fleet.Shares() == OwnerCounts{4, 4});
}

TEST_CASE("A worker that restarts before its crash is noticed doesn't inherit the partitions", "[placer]") {
  Fleet fleet(3);
  fleet.Topic("jobs", 12);
  for (int id = 4; id < 20; ++id) {
    fleet.Add(id, {.features = {"quorate.worker"}, .port = 7000});
    fleet.Run(2);
    fleet.Silence(id);
  }
  CHECK(fleet.Shares() == OwnerCounts{4, 4, 4});
  CHECK(fleet.TakeMoves() == 6);
}

TEST_CASE("A sole worker gets all partitions at once, even after a crash", "[placer]") {
  Fleet fleet(0);
  fleet.Add(1, {.features = {"quorate.worker"}});
  fleet.Topic("jobs", 4);
  fleet.Crash(1);
  fleet.Add(2, {.features = {"quorate.worker"}});
  fleet.Run(absl::Milliseconds(1));
  CHECK(fleet.Leads(2) == 4);
}

TEST_CASE("Partitions come to rest on the nodes that don't resign them", "[placer]") {
  Fleet fleet(4);
  const TopicId topic = fleet.Topic("new", 24);
  for (int second = 0; second < 40; ++second) {
    for (int p = 0; p < 24; ++p) {
      if (fleet.At({topic, p}).leader <= NodeId(2)) fleet.Propose({topic, p});
    }
    if (second == 20) fleet.Elect();
    fleet.Run(1);
  }
  CHECK(fleet.Shares() == OwnerCounts{0, 0, 12, 12});
  CHECK(fleet.TakeMoves() <= 24);
  CHECK(FailingIn(fleet) == 0);
  fleet.Stop(1);
  fleet.Add(1);
  fleet.Run(3);
  CHECK(fleet.Shares() == OwnerCounts{8, 0, 8, 8});
  fleet.Run(600);
  CHECK(fleet.Shares() == OwnerCounts{6, 6, 6, 6});
}

TEST_CASE("A partition that fails everywhere slows down, is a problem, and moves no other", "[placer]") {
  const bool is_owned = GENERATE(true, false);
  Fleet fleet(3);
  const PartitionId poison{is_owned ? fleet.Topic("jobs", 12) : fleet.Topic("logs", 12, 3, "replicated"), 0};
  std::set<NodeId> tried;
  int moves = 0;
  for (int second = 0; second < 100; ++second) {
    const PartitionInfo info = fleet.At(poison);
    tried.insert(info.leader);
    ReplicaList others = info.replicas;
    std::erase(others, info.leader);
    if (fleet.Propose(poison, others)) ++moves;
    if (!is_owned) REQUIRE(fleet.Propose(poison, info.replicas));
    if (second == 50) fleet.Elect();
    fleet.Run(1);
    if (second >= 2) CHECK(FailingIn(fleet) == 1);
  }
  CHECK(tried.size() == 3);
  CHECK(moves == 8);
  CHECK(fleet.TakeMoves() == moves);
  fleet.Run(17);
  CHECK(FailingIn(fleet) == 0);
}

TEST_CASE("A partition that takes a minute to fail stays a problem in between", "[placer]") {
  Fleet fleet(3);
  const PartitionId hanging{fleet.Topic("jobs", 12), 0};
  for (int hop = 0; hop < 6; ++hop) {
    while (!fleet.Propose(hanging)) fleet.Run(1);
    fleet.Run(60);
    const int moves = fleet.TakeMoves();
    if (hop < 2) continue;
    CHECK(moves == 1);
    CHECK(FailingIn(fleet) == 1);
  }
}

TEST_CASE("Two services share a cluster", "[placer]") {
  const auto serving = [](const std::string& topic) {
    return FleetNode{{}, {"quorate.declares.topics", "topic:" + topic}};
  };
  Fleet fleet(0);
  for (int id = 1; id <= 4; ++id) fleet.Add(id, serving(id <= 2 ? "mails" : "bills"));
  fleet.Topic("mails", 12);
  fleet.Topic("bills", 2);
  fleet.Add(5, serving("mails"));
  fleet.Run(3);
  CHECK(fleet.Shares() == OwnerCounts{4, 4, 1, 1, 4});
  CHECK_FALSE(fleet.Assign("mails", 0, {3}).ok());
  CHECK_FALSE(fleet.Create({"other", 1, 1, {}, Fleet::Kind("ownership")}).status.ok());
  fleet.Stop(3);
  fleet.Stop(4);
  fleet.Add(4, serving("mails"));
  fleet.Run(3);
  CHECK(fleet.Shares() == OwnerCounts{3, 3, 3, 3});
}

TEST_CASE("An operator's placement stays until a rebalance", "[placer]") {
  Fleet fleet(3);
  const TopicId topic = fleet.Topic("jobs", 12);
  for (int p = 0; p < 12; ++p) {
    if (fleet.At({topic, p}).leader == NodeId(1)) REQUIRE(fleet.Assign("jobs", p, {2}).ok());
  }
  REQUIRE(fleet.Create({"manual", -1, -1, {{0, Nodes({2})}}, Fleet::Kind("ownership")}).status.ok());
  fleet.Elect();
  fleet.Run(70);
  CHECK(fleet.Shares() == OwnerCounts{0, 9, 4});
  fleet.Stop(2);
  CHECK(fleet.image()->leaderless_count() == 0);
  fleet.Add(2);
  fleet.Run(3);
  CHECK(fleet.At({fleet.image()->FindTopic("manual")->id, 0}).leader == NodeId(2));
  RebalanceFleet(fleet);
  CHECK(fleet.Spread() == 1);
}

TEST_CASE("An absent node's replicas are rebuilt after the delay, a few at a time", "[placer]") {
  Fleet fleet(3, RebuildsAfterAMinute());
  const TopicId logs = fleet.Topic("logs", 6, 3, "replicated");
  const TopicId jobs = fleet.Topic("jobs", 3, 3);
  const PartitionId kafkas = fleet.CreateOn("orders", {1, 2, 3});
  const PartitionId sole{fleet.Create({"sole", -1, -1, {{0, Nodes({3})}}, Fleet::Kind("replicated")}).id, 0};
  const auto copies_to = [&](int node) {
    std::vector<PartitionId> copies;
    for (int p = 0; p < 6; ++p) {
      if (std::ranges::count(fleet.At({logs, p}).adding_replicas, NodeId(node)) > 0) copies.push_back({logs, p});
    }
    return copies;
  };
  int spare = 4;
  fleet.Add(spare);
  fleet.Crash(3);
  fleet.Run(59);
  CHECK(copies_to(spare).empty());
  fleet.Run(5);
  if (GENERATE(false, true)) {
    fleet.Crash(spare);
    fleet.Elect();
    fleet.Run(65);
    fleet.Add(++spare);
    fleet.Run(3);
  }
  for (const size_t expected : {4U, 2U}) {
    REQUIRE(copies_to(spare).size() == expected);
    for (const PartitionId& id : copies_to(spare)) {
      CHECK(fleet.At(id).HasReplica(NodeId(3)));
      REQUIRE(fleet.Propose(id, Nodes({1, 2, spare})));
      CHECK(fleet.At(id).replicas == fleet.At(id).isr);
    }
    fleet.Run(2);
  }
  for (int p = 0; p < 3; ++p) CHECK(fleet.At({jobs, p}).isr.size() == 3);
  CHECK(fleet.At(kafkas).replicas == Nodes({1, 2, 3}));
  CHECK(fleet.At(sole).replicas == Nodes({3}));
}

TEST_CASE("Rebuilt replicas that never catch up hold up no others", "[placer]") {
  Fleet fleet(3, RebuildsAfterAMinute());
  const TopicId logs = fleet.Topic("logs", 10, 3, "replicated");
  const auto catch_up_on = [&](int node) {
    for (int p = 0; p < 10; ++p) {
      if (std::ranges::count(fleet.At({logs, p}).adding_replicas, NodeId(node)) > 0)
        REQUIRE(fleet.Propose({logs, p}, Nodes({1, 2, node})));
    }
  };
  fleet.Add(4);
  fleet.Crash(3);
  fleet.Run(65);
  CHECK(fleet.image()->ReplicaCount(NodeId(4)) == 4);
  // Without another node, the stuck copies only give their turns up.
  fleet.Run(60);
  CHECK(fleet.image()->ReplicaCount(NodeId(4)) == 8);
  fleet.Add(5);
  for (int round = 0; round < 3; ++round) {
    fleet.Run(2);
    catch_up_on(5);
  }
  for (const int node : {3, 4}) CHECK(fleet.image()->ReplicaCount(NodeId(node)) == 0);
  CHECK(fleet.image()->IsrCount(NodeId(5)) == 10);
}

TEST_CASE("By default, replicas wait for their node, and its leaderships spread", "[placer]") {
  Fleet fleet(4);
  fleet.Topic("logs", 24, 3, "replicated");
  fleet.Crash(4);
  CHECK(fleet.Shares() == OwnerCounts{8, 8, 8});
  fleet.Run(700);
  for (int id = 1; id <= 4; ++id) CHECK(fleet.image()->ReplicaCount(NodeId(id)) == 18);
}

TEST_CASE("The placer's memory is in snapshots, and leaves nothing behind", "[placer]") {
  Fleet fleet(4);
  const TopicId topic = fleet.Topic("jobs", 4);
  for (const int i : {0, 1}) {
    REQUIRE(fleet.Assign("jobs", i, {1}).ok());
    REQUIRE(fleet.Propose({topic, i}));
    fleet.Crash(3 + i);
  }
  metadata::ImageBuilder builder(MetadataImage::Empty());
  metadata::ForEachRecord(*fleet.image(), [&](const metadata::Record& record) { return builder.Replay(record).ok(); });
  const MetadataImagePtr loaded = std::move(builder).Build({}).image;
  CHECK(loaded->digest() == fleet.image()->digest());
  const metadata::PlacementSection& memory = metadata::PlacementOf(*loaded);
  CHECK(memory.topics().size() == 1);
  CHECK(memory.pins().size() + memory.refusals().size() + memory.histories().size() == 6U);
  REQUIRE(fleet.Take(fleet.controller().DeleteTopics({{{"jobs"}}}, fleet.ctx())).ok());
  fleet.Run(602);
  CHECK(metadata::PlacementOf(*fleet.image()).digest() == MetadataDigest());
}

}  // namespace
}  // namespace quorate::controller
