// The node's side of Raft topics: its decisions, and real instances with faults that the cluster simulator lacks.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/data_plane/planes.h"
#include "cluster/sharded_state/decisions.h"
#include "cluster/sharded_state/known.h"
#include "metadata/image_builder.h"
#include "multiraft/host.h"
#include "node/member_start.h"
#include "quorate/system.h"
#include "storage/layout.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::raft_topics {
namespace {

using shards_test::RequireOk;
using shards_test::Soon;

ReplicaList Ids(std::initializer_list<int> ids) {
  ReplicaList nodes;
  for (const int id : ids) nodes.emplace_back(id);
  return nodes;
}

TEST_CASE("A group adds before it removes, and keeps its good copies", "[raft_plane]") {
  const auto step = [](const GroupView& group, const ReplicaList& wanted, size_t failures = 0) -> std::string {
    const std::optional<Step> next = NextStep(group, wanted, failures);
    return next.has_value() ? std::string(1, "+-x"[static_cast<int>(next->kind)]) + next->replica.ToString() : "";
  };
  GroupView group{.leader = NodeId(1), .voters = Ids({1, 2, 3}), .in_sync = Ids({1, 2, 3}), .up = Ids({2, 3, 4, 5})};
  CHECK(step(group, Ids({3, 2, 1})).empty());
  CHECK(step(group, Ids({1, 2, 6})).empty());
  CHECK(step(group, Ids({1, 4, 5})) == "+4");
  CHECK(step(group, Ids({1, 4, 5}), 1) == "+5");
  CHECK(step(group, Ids({3})) == "-2");
  group.in_sync = Ids({1, 2});
  CHECK(step(group, Ids({1, 3})).empty());
  CHECK(step(group, Ids({1})) == "-3");
  group.vacant = Ids({3});
  CHECK(step(group, Ids({1, 2, 3})) == "+3");
  group.observers = {{NodeId(3)}, {NodeId(4)}};
  CHECK(step(group, Ids({1, 2, 3})) == "x4");
}

TEST_CASE("Only a deletion that was seen, and current metadata, delete a topic's replicas", "[raft_plane]") {
  const MetadataImage& image = *MetadataImage::Empty();
  KnownTopic topic{TopicId(Uuid(7, UINT64_MAX)), "t", 2};
  CHECK(PartitionOf(GroupOf({topic.id, 1}), topic.id, 2) == PartitionId{topic.id, 1});
  CHECK_FALSE(PartitionOf(GroupOf({topic.id, 2}), topic.id, 2).has_value());
  StoredReplica replica{.topic = &topic, .id = {topic.id, 0}, .age = absl::Hours(1)};
  replica.reach.end = Offset(5);
  CHECK(FateOf(image, false, replica) == Fate::kOpen);
  topic.state = StateOf(image, topic, false);
  CHECK(FateOf(image, true, replica) == Fate::kStray);
  topic.state = StateOf(image, topic, true);
  CHECK(FateOf(image, false, replica) == Fate::kWait);
  CHECK(FateOf(image, true, replica) == Fate::kDelete);
  replica.topic = nullptr;
  CHECK(FateOf(image, true, replica) == Fate::kStray);
}

TEST_CASE("The file of known topics and hosts is read whole or not at all", "[raft_plane]") {
  const testing::TempDir dir;
  const Known known{9, {{TopicId(Uuid(7, 8)), "t", 2, KnownTopic::State::kStray}}, {{NodeId(2), {"SSL", "b", 3}}}};
  RequireOk(WriteKnown(PosixFileSystem(), dir / "", known));
  CHECK(ReadKnown(PosixFileSystem(), dir / "").value() == known);
  std::fstream(dir / "known").seekp(5).put('x');
  CHECK_FALSE(ReadKnown(PosixFileSystem(), dir / "").ok());
}

// One partition that counts its records. Instance 1 is the controller, and has no replica.
class Tally {
 public:
  enum class Flaw : uint8_t { kNone, kFactoryThrows, kApplyFails, kApplyHangs };

  explicit Tally(int16_t replicas) : replicas_(replicas) {
    for (int id = 1; id <= replicas + 1; ++id) Start(id);
    REQUIRE(Soon([&] { return at(1).node()->image()->FindTopic("t").has_value(); }));
    id_ = {at(1).node()->image()->FindTopic("t")->id, 0};
    REQUIRE(Soon([&] { return std::ssize(partition().isr) == replicas; }));
  }
  ~Tally() {
    for (std::atomic<Flaw>& flaw : flaws) flaw = Flaw::kNone;
  }

  void Start(int id) {
    ClusterMemberOptions options{.cluster_name = "tally", .members = members_, .id = NodeId(id)};
    options.storage.path = dir_ / absl::StrCat(id);
    options.storage.segment_bytes = 8u << 20;
    options.configure_host = [](QuorumHostOptions& host) { host.storage.segment_bytes = 1u << 20; };
    const auto make = [flaw = &flaws[id]](const ReplicaInfo& /*replica*/) {
      if (*flaw == Flaw::kFactoryThrows) throw std::runtime_error("no licence");
      return std::make_unique<Machine>(flaw);
    };
    if (id > 1) options.topics = {{.name = "t", .partitions = 1, .replicas = replicas_, .state_machines = make}};
    absl::StatusOr<std::unique_ptr<ClusterMember>> member = ClusterMember::Open(std::move(options));
    RequireOk(member.status());
    instances_[id] = *std::move(member);
  }
  void Kill(int id) { instances_.erase(id); }
  ClusterMember& at(int id) { return *instances_.at(id); }
  Plane& plane(int id) { return *node::RaftPlaneOf(at(id)); }
  [[nodiscard]] const PartitionId& id() const { return id_; }
  [[nodiscard]] std::string Path(int id, absl::string_view name = "") const {
    return dir_ / absl::StrCat(id, "/quorate-raft/", name);
  }
  PartitionInfo partition() { return *at(1).node()->image()->FindPartition(id_.topic, 0); }
  [[nodiscard]] bool Stores(int id) const { return !std::filesystem::is_empty(Path(id, "groups")); }
  bool Reports(int id, const std::string& kind) {
    return std::ranges::count(plane(id).Problems(), kind, &HealthProblem::kind) > 0;
  }

  std::string Count(int id, const std::string& record = "x") {
    const absl::StatusOr<std::string> count = at(id).Write("t", "key", record, {.timeout = absl::Seconds(60)});
    return count.value_or(count.status().ToString());
  }
  void Assign(std::optional<ReplicaList> replicas) {
    AdminClientOptions options;
    options.servers = {at(1).address()};
    RequireOk(AdminClient::CreateTcp(std::move(options))
                  .value()
                  ->AlterReassignments({{{"t", 0}, std::move(replicas)}}, true)
                  .value()
                  .at(0)
                  .status);
  }
  absl::Status Recover(int id, bool accept_loss) {
    RequireOk(at(id).node()->WaitUntilBrokerRunning(absl::Seconds(60)));
    std::promise<absl::Status> result;
    std::future<absl::Status> awaited = result.get_future();
    plane(id).Recover(id_, accept_loss,
                      [result = std::move(result)](const absl::Status& status) mutable { result.set_value(status); });
    return awaited.get();
  }

  std::atomic<Flaw> flaws[5] = {};

 private:
  struct Machine : StateMachine {
    explicit Machine(const std::atomic<Flaw>* own) : flaw(*own) {}
    absl::Status Apply(absl::Span<const CommittedRecord> records) override {
      if (!Soon([this] { return flaw != Flaw::kApplyHangs; })) return absl::InternalError("it hung for too long");
      for (const CommittedRecord& record : records) {
        ++count;
        if (record.result != nullptr) *record.result = absl::StrCat(count);
      }
      return flaw == Flaw::kApplyFails ? absl::InternalError("a bad record") : absl::OkStatus();
    }
    const std::atomic<Flaw>& flaw;
    int count = 0;
  };

  const testing::TempDir dir_;
  const int16_t replicas_;
  const std::string members_ = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1).front());
  PartitionId id_;
  std::map<int, std::unique_ptr<ClusterMember>> instances_;
};

TEST_CASE("Replicas restart on their ports, and serve, without a controller", "[raft_plane]") {
  Tally tally(3);
  CHECK(tally.Count(2) == "1");
  for (const int id : {1, 2, 3, 4}) tally.Kill(id);
  for (const int id : {2, 3, 4}) tally.Start(id);
  CHECK(tally.Count(3) == "2");
}

TEST_CASE("A replica that halts or doesn't open is reported, and comes back", "[raft_plane]") {
  Tally tally(3);
  tally.flaws[4] = Tally::Flaw::kApplyFails;
  CHECK(tally.Count(2) == "1");
  REQUIRE(Soon([&] { return tally.Reports(4, "raft_replica_failed"); }));
  tally.flaws[4] = Tally::Flaw::kFactoryThrows;
  REQUIRE(Soon([&] {
    return absl::StrContains(tally.plane(4).Problems().at(0).message, "no licence") &&
           !tally.partition().InIsr(NodeId(4));
  }));
  tally.flaws[4] = Tally::Flaw::kNone;
  CHECK(Soon([&] { return tally.partition().isr.size() == 3; }));
}

TEST_CASE("A moved replica is deleted, can return, and goes with its topic", "[raft_plane]") {
  Tally tally(1);
  CHECK(tally.Count(2) == "1");
  tally.Start(3);
  RequireOk(tally.at(3).WaitUntilReady(absl::Seconds(60)));
  for (const int to : {3, 2}) {
    tally.Assign(Ids({to}));
    REQUIRE(Soon([&] { return tally.partition().replicas == Ids({to}) && !tally.Stores(5 - to); }));
  }
  CHECK(tally.Count(3) == "2");
  tally.at(1).node()->DeleteTopics({"t"}, absl::Seconds(30), nullptr);
  CHECK(Soon([&] { return !tally.Stores(2); }));
}

TEST_CASE("An observer that nobody wants is removed, but only after a barrier on the metadata", "[raft_plane]") {
  Tally tally(1);
  tally.Start(3);
  RequireOk(tally.at(3).WaitUntilReady(absl::Seconds(60)));
  const ClusterId group = GroupOf(tally.id());
  REQUIRE(Soon([&] { return tally.plane(3).FindTopic("t").has_value(); }));
  tally.Kill(1);
  const std::shared_ptr<multiraft::GroupPort> leader = tally.plane(2).host()->FindPort(group);
  REQUIRE(Soon([&] {
    leader->Invite(NodeId(3));
    return !leader->Describe()->observers.empty();
  }));
  const auto is_deleted = [&] { return tally.plane(3).host()->catalog().Groups().empty(); };
  CHECK_FALSE(testing::WaitUntil(is_deleted, absl::Seconds(1)));
  tally.Start(1);
  CHECK(Soon(is_deleted));
  CHECK(tally.Count(3) == "1");
}

TEST_CASE("Only a named disk without a mark takes a founder's seat", "[raft_plane]") {
  Tally tally(1);
  const MetadataImagePtr image = tally.at(1).node()->image();
  const ReplicaKey founder{NodeId(2), tally.plane(2).disk()};
  CHECK_FALSE(FirstReplica(*image, tally.id(), founder, /*has_mark=*/true).has_value());
  CHECK_FALSE(FirstReplica(*image, tally.id(), {founder.id, DirectoryId(Uuid(7, 7))}, false).has_value());
  const multiraft::Definition late = FirstReplica(*image, tally.id(), founder, false).value();
  CHECK(late.directory == founder.directory);
  CHECK(late.voters.empty());
}

TEST_CASE("A sole replica's lost folder founds nothing, until the loss is accepted", "[raft_plane]") {
  Tally tally(1);
  CHECK(tally.Count(2) == "1");
  RequireOk(tally.at(2).Shutdown(absl::Seconds(60)));
  std::filesystem::remove_all(tally.Path(2));
  tally.Start(2);
  CHECK_THAT(tally.Recover(2, false).ToString(), matchers::Contains("has no replica"));
  RequireOk(tally.Recover(2, true));
  CHECK(tally.Count(2) == "1");
  CHECK(Soon([&] { return tally.partition().leader == NodeId(2); }));
}

TEST_CASE("A replica that has missed its group's recovery is set aside with its log (M-203)", "[raft_plane]") {
  Tally tally(1);
  CHECK(tally.Count(2, "the last copy") == "1");
  const std::string name = std::filesystem::directory_iterator(tally.Path(2, "groups"))->path().filename();
  RequireOk(tally.at(2).Shutdown(absl::Seconds(60)));
  tally.Start(3);
  RequireOk(tally.Recover(3, true));
  REQUIRE(Soon([&] { return tally.partition().leader == NodeId(3); }));
  tally.Start(2);
  const std::string folder = tally.Path(2, "groups/" + name + ".set-aside");
  REQUIRE(Soon([&] { return tally.partition().InIsr(NodeId(2)); }));
  CHECK(tally.Count(2) == "1");
  // A start removes the folders of deleted replicas.
  tally.Kill(2);
  tally.Start(2);
  std::string records;
  Bytes rest = Bytes::FromString(storage::ReadFile(PosixFileSystem(), folder + "/batches", 1u << 20).value());
  while (rest.size() > 0) {
    const Batch batch = Batch::Parse(rest).value();
    for (const absl::string_view record : batch.Records()) absl::StrAppend(&records, record);
    rest = rest.Slice(batch.size(), rest.size());
  }
  CHECK(absl::StrContains(records, "the last copy"));
}

TEST_CASE("A running instance deletes a topic that a snapshot of the metadata lacks", "[raft_plane]") {
  Tally tally(1);
  tally.Kill(1);
  const MetadataImagePtr image = tally.at(2).node()->image();
  metadata::ImageBuilder builder(image);
  RequireOk(builder.Replay(metadata::RemoveTopicRecord{tally.id().topic}));
  MetadataDelta snapshot;
  snapshot.everything = true;
  const MetadataImagePtr without = std::move(builder).Build(image->provenance()).image;
  // The controller's last records may still arrive.
  REQUIRE(Soon([&] {
    tally.plane(2).OnMetadata(without, snapshot);
    return !tally.Stores(2) || tally.Reports(2, "raft_replica_stray");
  }));
  CHECK_FALSE(tally.Stores(2));
}

TEST_CASE("A failed replica that is no longer assigned is kept only if it has stored something", "[raft_plane]") {
  Tally tally(1);
  const MetadataImagePtr image = tally.at(1).node()->image();
  const KnownTopic topic{tally.id().topic, "t", 1};
  StoredReplica replica{.node = NodeId(3), .topic = &topic, .id = tally.id(), .has_failed = true};
  CHECK(FateOf(*image, true, replica) == Fate::kDelete);
  replica.reach.epoch = Epoch(1);
  CHECK(FateOf(*image, true, replica) == Fate::kStray);
}

TEST_CASE("A replica of an unknown topic stays until the operator lets it go", "[raft_plane]") {
  Tally tally(1);
  RequireOk(tally.at(2).Shutdown(absl::Seconds(60)));
  std::filesystem::remove(tally.Path(2, "known"));
  const std::filesystem::path folder = *std::filesystem::directory_iterator(tally.Path(2, "groups"));
  tally.at(1).node()->DeleteTopics({"t"}, absl::Seconds(30), nullptr);
  REQUIRE(Soon([&] { return tally.at(1).node()->image()->topic_count() == 0; }));
  tally.Start(2);
  REQUIRE(Soon([&] { return tally.Reports(2, "raft_replica_stray"); }));
  CHECK(std::filesystem::exists(folder));
  std::ofstream(tally.Path(2, "delete-strays")).close();
  CHECK(Soon([&] { return !std::filesystem::exists(folder) && tally.plane(2).Problems().empty(); }));
  CHECK_FALSE(std::filesystem::exists(tally.Path(2, "delete-strays")));
}

TEST_CASE("Health names a state machine that hangs, and Shutdown returns all the same", "[raft_plane]") {
  Tally tally(1);
  CHECK(tally.Count(2) == "1");
  tally.flaws[2] = Tally::Flaw::kApplyHangs;
  tally.at(2).Write("t", "key", "x", {.timeout = absl::Seconds(60)}, nullptr);
  REQUIRE(Soon([&] { return !tally.at(2).Problems().empty(); }));
  const std::unique_ptr<AdminClient> admin = *AdminClient::CreateTcp({.servers = {tally.at(2).address()}});
  const auto names_hang = [](const HealthProblem& problem) {
    return problem.severity == HealthSeverity::kError && absl::StartsWith(problem.message, "on node 2, t-0: ") &&
           problem.kind == "raft_replica_unwell" && absl::StrContains(problem.message, "has applied none");
  };
  CHECK(Soon([&] { return std::ranges::any_of(CheckHealth(*admin), names_hang); }));
  CHECK_THAT(tally.at(2).Shutdown(absl::ZeroDuration()).ToString(), matchers::Contains("hasn't returned"));
}

}  // namespace
}  // namespace quorate::raft_topics
