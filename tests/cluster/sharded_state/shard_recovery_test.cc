// What real instances and members make of directories that are old, empty or another's, and of an operator's commands.
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/data_plane/planes.h"
#include "cluster/sharded_state/admin/desk_calls.h"
#include "cluster/sharded_state/group_ids.h"
#include "cluster/sharded_state/plane.h"
#include "cluster/sharded_state/replica_desk.h"
#include "multiraft/host.h"
#include "node/member_start.h"
#include "quorate/blocking.h"
#include "quorate/cluster_member.h"
#include "quorate/disk_state_machine.h"
#include "quorate/quorum_host.h"
#include "quorate/quorum_member.h"
#include "quorate/quorum_recovery.h"
#include "quorate/raft_topics_admin.h"
#include "quorate/system.h"
#include "quorum/engine.h"
#include "storage/layout.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::shard_recovery_test {
namespace {

namespace fs = std::filesystem;
using matchers::Contains;
using shards_test::RequireOk;
using shards_test::Soon;
constexpr absl::Duration kWait = absl::Seconds(40);

// The faults of a database's copies.
struct CopyFaults {
  std::atomic<bool> fails_install = false;
  std::atomic<bool> holds_checkpoint = false;  // the next one, which then sets the two below and clears this
  std::string held_folder;
  DiskStateMachine::Done held;
};

// A database that counts its records, and is lost with its object unless it has a folder.
struct Counter final : DiskStateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (record.data == "poison") return absl::InternalError("a bad record");
      if (record.data == "hang" && hangs != nullptr) {
        *hangs = true;
        testing::WaitUntil([this] { return !*hangs; }, 2 * kWait);
      }
      ++count;
      if (record.result != nullptr) *record.result = absl::StrCat(count);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<OpenedDatabase> Open() override {
    if (note.empty() && !folder.empty() && fs::exists(folder + "/db")) Install(folder).IgnoreError();
    return OpenedDatabase{.note = note};
  }
  absl::Status Commit(absl::string_view given) override {
    note = std::string(given);
    return absl::OkStatus();
  }
  absl::Status Sync() override {
    return folder.empty() ? absl::OkStatus()
                          : storage::ReplaceFile(PosixFileSystem(), folder, "db", absl::StrCat(count, " ", note));
  }
  void Checkpoint(const std::string& directory, Done done) override {
    if (faults != nullptr && faults->holds_checkpoint) {
      faults->held_folder = directory;
      faults->held = std::move(done);
      faults->holds_checkpoint = false;
      return;
    }
    std::move(done)(storage::WriteFile(PosixFileSystem(), directory + "/db", absl::StrCat(count, " ", note)));
  }
  absl::Status Install(const std::string& directory) override {
    if (faults != nullptr && faults->fails_install) return absl::DataLossError("an unknown format");
    const std::string text = storage::ReadFile(PosixFileSystem(), directory + "/db", 1u << 20).value();
    count = std::stoi(text);
    note = text.substr(text.find(' ') + 1);
    return absl::OkStatus();
  }
  int count = 0;
  std::string note;
  std::string folder;
  std::atomic<bool>* hangs = nullptr;
  CopyFaults* faults = nullptr;
};

// The first instances are the controllers, and declare no topic.
struct Site {
  explicit Site(int listed = 1) : controllers(listed) {
    for (int id = 1; id <= listed; ++id) absl::StrAppend(&members, id, "@127.0.0.1:", ports[id], ",");
  }

  [[nodiscard]] FileStorageOptions Files(int id) const {
    return {.path = root / absl::StrCat(id), .segment_bytes = 8u << 20};
  }
  [[nodiscard]] ClusterMemberOptions Options(int id) const {
    ClusterMemberOptions options{.cluster_name = "site", .members = members, .id = NodeId(id)};
    options.storage = Files(id);
    options.configure_host = [](QuorumHostOptions& host) { host.storage.segment_bytes = 1u << 20; };
    const auto make = [this, id](const ReplicaInfo& replica) {
      auto counter = std::make_unique<Counter>();
      if (keeps_databases) counter->folder = replica.directory;
      counter->hangs = &hangs;
      counter->faults = &faults;
      if (id == fails_at) counter.reset();
      return counter;
    };
    if (id > controllers)
      options.topics = {{.name = "t", .partitions = partitions, .replicas = replicas, .state_machines = make}};
    return options;
  }
  void Start(std::initializer_list<int> ids) {
    for (const int id : ids) {
      auto opened = ClusterMember::Open(Options(id));
      RequireOk(opened.status());
      running[id] = *std::move(opened);
    }
  }
  void Join(std::initializer_list<int> ids) {
    Start(ids);
    for (const int id : ids) RequireOk(node(id).WaitUntilBrokerRunning(kWait));
  }
  void Stop(int id) {
    RequireOk(running.at(id)->Shutdown(kWait));
    running.erase(id);
  }
  void StopAll() {
    while (!running.empty()) Stop(running.rbegin()->first);
  }
  void Save(int id) const { fs::copy(Files(id).path, Files(-id).path, fs::copy_options::recursive); }
  void PutBack(int id) const {
    fs::remove_all(Files(id).path);
    fs::rename(Files(-id).path, Files(id).path);
  }
  void Recover(std::initializer_list<int> others) const {
    const Epoch epoch = FormNewQuorum(Files(1)).value();
    for (const int id : others) RequireOk(RejoinQuorum(Files(id), epoch).status());
  }

  Node& node(int id) { return *running.at(id)->node(); }
  std::unique_ptr<AdminClient> Admin(absl::Duration timeout = kWait) {
    return AdminClient::CreateTcp({.servers = {running.at(1)->address()}, .timeout = timeout}).value();
  }
  TopicId topic() { return node(1).image()->FindTopic("t").value_or(TopicInfo()).id; }
  void AwaitInSync(size_t voters) {
    REQUIRE(Soon(
        [&] { return node(1).image()->FindPartition(topic(), 0).value_or(PartitionInfo()).isr.size() == voters; }));
  }
  void DeleteTopic() { RequireOk(Admin()->DeleteTopics({"t"}).value().at(0).status); }
  bool Reports(int id, const std::string& kind, absl::string_view text = "") {
    return std::ranges::any_of(running.at(id)->Problems(), [&](const HealthProblem& problem) {
      return problem.kind == kind && absl::StrContains(problem.message, text);
    });
  }
  [[nodiscard]] std::string KeyOf(int32_t partition) const {
    std::string key = "k";
    while (PartitionOfKey(key, partitions) != partition) key += "k";
    return key;
  }
  std::string Count(int id, int32_t partition = 0) {
    const absl::StatusOr<std::string> count = running.at(id)->Write("t", KeyOf(partition), "x", {.timeout = kWait});
    return count.value_or(count.status().ToString());
  }

  const testing::TempDir root;
  const std::vector<int> ports = testing::FreePorts(5);
  const int controllers;
  std::string members;
  int32_t partitions = 1;
  int16_t replicas = 1;
  bool keeps_databases = false;
  std::atomic<int> fails_at = 0;  // this instance opens no replica
  mutable std::atomic<bool> hangs = false;
  mutable CopyFaults faults;
  std::map<int, std::unique_ptr<ClusterMember>> running;
};

TEST_CASE("After a recovery, older copies don't outvote the best replica (M-205)", "[shard_recovery]") {
  Site site;
  site.replicas = 3;
  site.Join({1, 2, 3, 4});
  site.AwaitInSync(3);
  CHECK(site.Count(4) == "1");
  for (const int id : {2, 3}) {
    site.Stop(id);
    site.Save(id);
  }
  site.Join({2});
  CHECK(site.Count(4) == "2");
  site.StopAll();
  for (const int id : {2, 3}) site.PutBack(id);
  site.Recover({2, 3, 4});
  site.Join({1, 2, 3});
  site.Stop(2);
  site.Join({2});
  CHECK(Soon([&] { return site.Reports(2, "raft_recovery_waits", "instance 4"); }));
  site.Join({4});
  CHECK(site.Count(2) == "3");
}

TEST_CASE("An older copy waits for an instance that it doesn't know as a voter (M-205)", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  site.Stop(2);
  site.Save(2);
  site.Join({2, 3});
  const ReplicaList moved = {NodeId(3)};
  RequireOk(site.Admin()->AlterReassignments({{{"t", 0}, moved}}, true).value().at(0).status);
  REQUIRE(Soon([&] { return site.node(1).image()->FindPartition(site.topic(), 0)->replicas == moved; }));
  CHECK(site.Count(3) == "2");
  site.StopAll();
  site.PutBack(2);
  site.Recover({2, 3});
  site.Join({1, 2});
  REQUIRE(Soon([&] { return site.Reports(2, "raft_recovery_waits", "instance 3"); }));
  site.Join({3});
  CHECK(site.Count(2) == "3");
}

TEST_CASE("After a recovery, an observer with the best log passes it on (M-205)", "[shard_recovery]") {
  Site site;
  site.keeps_databases = true;
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  site.Stop(2);
  site.Save(2);
  site.Join({2, 3});
  CHECK(site.Count(2) == "2");
  const ClusterId group = raft_topics::GroupOf({site.topic(), 0});
  // Without controllers, no leader dismisses an observer.
  site.running.erase(1);
  const auto host = [&](int id) { return node::RaftPlaneOf(*site.running.at(id))->host(); };
  REQUIRE(Soon([&] {
    host(2)->FindPort(group)->Invite(NodeId(3));
    return host(3)->catalog().LogEndOf(group) == host(2)->catalog().LogEndOf(group);
  }));
  const auto [is_removed, loses_voter] = GENERATE(table<bool, bool>({{false, false}, {true, false}, {true, true}}));
  if (is_removed) {
    // A process without current metadata deletes nothing.
    site.running.erase(3);
    site.Start({3});
    const ReplicaKey observer{NodeId(3), host(3)->catalog().Find(group)->directory};
    REQUIRE(Soon([&] { return host(2)->FindPort(group)->Hears(observer); }));
    RequireOk(Await<absl::Status>([&](auto done) {
      host(2)->FindPort(group)->WithEngine([&](quorum::Engine& engine) {
        engine.ChangeVoters({VoterChange::Kind::kRemove, {observer}, /*automatic=*/true}, {.timeout = kWait},
                            std::move(done));
      });
    }));
    REQUIRE(Soon(
        [&] { return host(3)->FindPort(group)->Describe()->applied_end == host(2)->catalog().LogEndOf(group).end; }));
    // The snapshot tells the next process that the removal is committed.
    RequireOk(Await<absl::StatusOr<LogPosition>>([&](auto done) {
                host(3)->FindPort(group)->WithEngine(
                    [&](quorum::Engine& engine) { engine.TakeSnapshot(std::move(done)); });
              }).status());
  }
  site.running.clear();
  site.PutBack(2);
  site.Recover({2, 3});
  site.Join({1, 3});
  if (is_removed) {
    RequireOk(site.Admin()->UpdateFeatures(
        {{.name = std::string(kUnconfirmedRecoveryFeature), .level = 0, .allow_downgrade = true}}, false));
    REQUIRE_FALSE(testing::WaitUntil([&] { return host(3)->catalog().Groups().empty(); }, absl::Seconds(1)));
  }
  if (loses_voter) fs::remove_all(site.Files(2).path);
  site.Join({2});
  if (loses_voter) {
    // The removed replica becomes the voter, and is then removed a second time.
    REQUIRE(Soon([&] {
      return RecoverPartition(*site.Admin(), DescribeRaftPartitions(*site.Admin(), "t").value().at(0)).ok();
    }));
    RequireOk(site.Admin()->AlterReassignments({{{"t", 0}, std::vector{NodeId(2)}}}, true).value().at(0).status);
  }
  REQUIRE(site.Count(2) == "3");
  CHECK(Soon([&] { return site.node(1).image()->FindPartition(site.topic(), 0)->leader == NodeId(2); }));
  CHECK(Soon([&] { return !node::RaftPlaneOf(*site.running.at(3))->IsMarked({site.topic(), 0}); }));
  if (is_removed) CHECK(Soon([&] { return host(3)->catalog().Groups().empty(); }));
}

TEST_CASE("A replica that older copies have outvoted without a recovery can take its partition back",
          "[shard_recovery]") {
  Site site;
  site.replicas = 3;
  site.Join({1, 2, 3, 4});
  site.AwaitInSync(3);
  for (const int id : {2, 3}) {
    site.Stop(id);
    site.Save(id);
  }
  site.Join({2});
  CHECK(site.Count(4) == "1");
  CHECK(site.Count(4) == "2");
  site.StopAll();
  for (const int id : {2, 3}) site.PutBack(id);
  site.Join({1});
  // Each election takes the copies one epoch further, until they are ahead of instance 4.
  for (int round = 0; round < 3; ++round) {
    for (const int id : {2, 3}) {
      if (round > 0) site.Stop(id);
    }
    site.Join({2, 3});
    site.Count(2);
  }
  site.Join({4});
  REQUIRE(Soon([&] {
    return std::ranges::any_of(site.running.at(4)->Problems(), [](const HealthProblem& problem) {
      return absl::StartsWith(problem.remedy, "Keep this replica");
    });
  }));
  for (const int id : {2, 3}) site.Stop(id);
  REQUIRE(Soon(
      [&] { return RecoverPartition(*site.Admin(), DescribeRaftPartitions(*site.Admin(), "t").value().at(0)).ok(); }));
  site.Join({2, 3});
  site.AwaitInSync(3);
  CHECK(site.Count(2) == "3");
}

TEST_CASE("A controller is replaced by a new list of members and one removal", "[shard_recovery]") {
  Site site(3);
  site.Join({1, 2, 3});
  RequireOk(site.running.at(3)->WaitUntilReady(kWait));
  const ReplicaKey old = site.node(3).DescribeQuorum().self;
  site.members.clear();
  for (const int id : {1, 2, 4}) absl::StrAppend(&site.members, id, "@127.0.0.1:", site.ports[id], ",");
  site.Join({4});
  for (const int id : {1, 2}) {
    site.Stop(id);
    site.Join({id});
  }
  site.Stop(3);
  REQUIRE(Soon([&] {
    const QuorumDescription quorum = site.node(4).DescribeQuorum();
    return quorum.is_voter && !quorum.committed_voters.has_value();
  }));
  RequireOk(
      Await<absl::Status>([&](auto done) { site.node(1).RemoveController(old, {.timeout = kWait}, std::move(done)); }));
  CHECK(Soon([&] { return site.node(4).DescribeQuorum().voters.size() == 3; }));
  CHECK(site.node(4).DescribeQuorum().is_voter);
}

TEST_CASE("A topic that recovered metadata lack comes back with its state (M-206)", "[shard_recovery]") {
  const bool has_namesake = GENERATE(false, true);
  Site site;
  site.Join({1});
  site.StopAll();
  site.Save(1);
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  const TopicId topic = site.topic();
  site.StopAll();
  site.PutBack(1);
  site.Recover({2});
  site.Join({1});
  RequireOk(site.Admin()->UpdateFeatures(
      {{.name = std::string(kUnconfirmedRecoveryFeature), .level = 0, .allow_downgrade = true}}, false));
  if (has_namesake) {
    site.Join({3});
    site.AwaitInSync(1);
  }
  site.Join({2});
  if (has_namesake) {
    REQUIRE(Soon([&] { return site.Reports(2, "raft_topic_hidden"); }));
    site.DeleteTopic();
  }
  CHECK(Soon([&] { return site.topic() == topic; }));
  CHECK(site.Count(2) == "2");
  site.AwaitInSync(1);
}

TEST_CASE("Replicas that have lost all metadata bring their topic into a new cluster", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  site.StopAll();
  fs::remove_all(site.Files(1).path);
  fs::rename(site.Files(2).path, site.root / "old");
  fs::create_directory(site.Files(2).path);
  fs::rename(site.root / "old/quorate-raft", site.Files(2).path + "/quorate-raft");
  site.Join({1, 2});
  site.AwaitInSync(1);
  CHECK(site.Count(2) == "2");
}

TEST_CASE("Empty controllers found nothing beside a running instance", "[shard_recovery]") {
  Site site(GENERATE(1, 3));
  for (int id = 1; id <= site.controllers; ++id) site.Start({id});
  site.Join({4});
  CHECK(site.Count(4) == "1");
  for (int id = 1; id <= site.controllers; ++id) site.running.erase(id);
  for (int id = 1; id <= site.controllers; ++id) fs::remove_all(site.Files(id).path);
  // The instance keeps running, and then dials at its slowest.
  CHECK_FALSE(testing::WaitUntil([&] { return !site.node(4).status().fault.ok(); }, absl::Milliseconds(700)));
  for (int id = 1; id <= site.controllers; ++id) site.Start({id});
  REQUIRE(Soon([&] {
    const QuorumDescription quorum = site.node(1).DescribeQuorum();
    return !quorum.history.is_zero() || absl::StrContains(quorum.not_ready, "exists");
  }));
  CHECK(site.node(1).DescribeQuorum().history.is_zero());
  CHECK(site.Count(4) == "2");
}

TEST_CASE("An instance of an earlier cluster stops neither itself nor the living one", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  site.StopAll();
  fs::remove_all(site.Files(1).path);
  site.Join({1, 3});
  site.Start({2});
  REQUIRE(Soon([&] { return !site.node(2).status().history_conflict.empty() || !site.node(2).status().fault.ok(); }));
  RequireOk(site.node(2).status().fault);
  CHECK(site.Count(3) == "1");
}

TEST_CASE("A founder that has missed the founding completes a majority (M-204)", "[shard_recovery]") {
  Site site;
  site.replicas = 3;
  site.Join({1, 4});
  site.Stop(4);
  site.Join({2, 3});
  CHECK(site.Count(2) == "1");
  site.AwaitInSync(2);
  site.running.erase(2);
  site.running.erase(3);
  site.Start({3, 4});
  CHECK(site.Count(3) == "2");
}

TEST_CASE("An older copy of a founder's disk completes no majority (M-204)", "[shard_recovery]") {
  enum class Copy : uint8_t { kBeforeTopic, kWithEmptyReplica };
  const Copy copy = GENERATE(Copy::kBeforeTopic, Copy::kWithEmptyReplica);
  Site site;
  site.replicas = 3;
  site.Join({1, 2});
  site.Stop(2);
  if (copy != Copy::kWithEmptyReplica) site.Save(2);
  site.Join({3, 4});
  site.AwaitInSync(2);
  site.fails_at = 2;
  site.Join({2});
  REQUIRE(Soon([&] { return site.Reports(2, "raft_replica_failed"); }));
  site.Stop(2);
  if (copy == Copy::kWithEmptyReplica) site.Save(2);
  // No report tells the controller that instance 2 gets records.
  site.running.erase(1);
  site.fails_at = 0;
  site.Start({2});
  REQUIRE(Soon([&] {
    const auto replicas = node::RaftPlaneOf(*site.running.at(2))->Replicas();
    const auto own = replicas.empty() ? std::nullopt : replicas.front()->Describe();
    return own.has_value() && own->not_ready.empty();
  }));
  site.running.erase(3);
  CHECK(site.Count(4) == "1");
  site.running.clear();
  site.PutBack(2);
  site.Join({1, 2, 3});
  CHECK_FALSE(site.running.at(3)->Write("t", site.KeyOf(0), "x").ok());
  site.Start({4});
  CHECK(site.Count(3) == "2");
}

TEST_CASE("A recovery refuses a directory whose state is unsound", "[shard_recovery]") {
  Site site;
  site.Join({1});
  site.StopAll();
  const std::string verdict = site.Files(1).path + "/unsound";
  RequireOk(storage::WriteFile(PosixFileSystem(), verdict, "it differs\n"));
  CHECK(absl::StrContains(FormNewQuorum(site.Files(1)).status().message(), verdict));
  fs::remove(verdict);
  RequireOk(FormNewQuorum(site.Files(1)).status());
}

TEST_CASE("A verdict goes with the state that a rejoining member sets aside", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  site.StopAll();
  const std::string verdict = site.Files(2).path + "/unsound";
  RequireOk(storage::WriteFile(PosixFileSystem(), verdict, "it differs\n"));
  const std::string kept = RejoinQuorum(site.Files(2), FormNewQuorum(site.Files(1)).value()).value();
  CHECK(fs::exists(kept + "/unsound"));
  CHECK_FALSE(fs::exists(verdict));
}

TEST_CASE("Of two recoveries that have chosen different survivors, one is refused (M-207)", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  site.AwaitInSync(1);
  site.Stop(2);
  site.Join({3, 4});
  const RaftPartitionDescription seen = DescribeRaftPartitions(*site.Admin(), "t").value().at(0);
  const auto recover = [&](int survivor) {
    RaftPartitionDescription plan = seen;
    plan.survivor = NodeId(survivor);
    return RecoverPartition(*site.Admin(), plan, /*force=*/true);
  };
  std::future<absl::Status> other = std::async(std::launch::async, recover, 3);
  const absl::Status own = recover(4);
  INFO(own);
  REQUIRE(own.ok() != other.get().ok());
  CHECK(site.Count(3) == "1");
  CHECK(site.Count(4) == "2");
}

TEST_CASE("A backup saves the partitions beside a poisoned one", "[shard_recovery]") {
  Site site;
  site.partitions = 2;
  site.Join({1, 2});
  CHECK(site.Count(2, 1) == "1");
  site.running.at(2)->Write("t", site.KeyOf(0), "poison", {.timeout = absl::Seconds(3)}, nullptr);
  REQUIRE(Soon([&] { return site.Reports(2, "raft_replica_failed"); }));
  const std::string backup = site.root / "backup";
  REQUIRE_THAT(BackUpTopic(*site.Admin(), "t", backup).status().ToString(), Contains("lacks partition 0"));
  CHECK_THAT(VerifyTopicBackup(backup).status().ToString(), Contains("lacks partition 0"));
  site.DeleteTopic();
  CHECK_THAT(RestoreTopic(*site.Admin(), "t", backup).status().ToString(), Contains("lacks partition 0"));
  RequireOk(RestoreTopic(*site.Admin(), "t", backup, {.partial = true}).status());
  CHECK(site.Count(2, 1) == "2");
  CHECK(site.Count(2, 0) == "1");
}

TEST_CASE("A backup saves the partitions beside one that has just begun to hang", "[shard_recovery]") {
  Site site;
  site.partitions = 2;
  site.Join({1, 2});
  for (const int32_t partition : {0, 1}) CHECK(site.Count(2, partition) == "1");
  site.AwaitInSync(1);
  const absl::Cleanup release = [&] { site.hangs = false; };
  site.running.at(2)->Write("t", site.KeyOf(0), "hang", {.timeout = kWait}, nullptr);
  REQUIRE(Soon([&] { return site.hangs.load(); }));
  auto backup = std::async(std::launch::async, [&] { return BackUpTopic(*site.Admin(), "t", site.root / "backup"); });
  // This is less than the timeout of a backup's barrier.
  CHECK(testing::WaitUntil([&] { return fs::exists(site.root / "backup/1"); }, absl::Seconds(25)));
  CHECK_THAT(backup.get().status().ToString(), Contains("lacks partition 0"));
}

TEST_CASE("A backup gives a checkpoint up once it has stopped growing", "[shard_recovery]") {
  struct HurriedClock final : Clock {
    Instant Now() override { return SystemClock()->Now() + absl::Minutes(minutes.load()); }
    absl::Time WallNow() override { return SystemClock()->WallNow(); }
    std::atomic<int> minutes = 0;
  } clock;
  Site site;
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  NodeDependencies dependencies;
  dependencies.clock = &clock;
  dependencies.files = PosixFileSystem();
  dependencies.executors = ThreadExecutorFactory();
  raft_topics::ReplicaDesk desk(node::RaftPlaneOf(*site.running.at(2)), &site.node(2), /*requests=*/nullptr,
                                dependencies);
  const auto request = raft_topics::DeskRequest(wire::kDownloadBackup, site.topic().value(), 0);
  const auto poll = [&] {
    return Await<absl::StatusOr<wire::RaftReplicasResponse>>([&](auto done) { desk.Serve(request, std::move(done)); })
        .status();
  };
  site.faults.holds_checkpoint = true;
  RequireOk(poll());
  REQUIRE(Soon([&] { return !site.faults.holds_checkpoint; }));
  const absl::Cleanup release = [&] { site.faults.held = nullptr; };
  for (int round = 0; round < 3; ++round) {
    std::ofstream(site.faults.held_folder + "/db", std::ios::app) << "more";
    clock.minutes += 4;
    RequireOk(poll());
  }
  clock.minutes += 5;
  CHECK_THAT(poll().ToString(), Contains("has written nothing"));
  CHECK_THAT(BackUpTopic(*site.Admin(), "t", site.root / "backup").status().ToString(), Contains("still writing"));
}

TEST_CASE("A restore fails soon if the state machine can't load its backup", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  CHECK(site.Count(2) == "1");
  site.AwaitInSync(1);
  const std::string backup = site.root / "backup";
  RequireOk(BackUpTopic(*site.Admin(), "t", backup).status());
  site.DeleteTopic();
  site.faults.fails_install = true;
  CHECK_THAT(RestoreTopic(*site.Admin(), "t", backup, {.timeout = kWait}).status().ToString(),
             Contains("an unknown format"));
  site.faults.fails_install = false;
  CHECK(site.Count(2) == "2");
}

TEST_CASE("A backup that no founder has taken goes with its topic", "[shard_recovery]") {
  Site site;
  site.partitions = 2;
  site.Join({1, 2, 3});
  const auto holds_one = [&](int id) { return site.node(1).image()->ReplicaCount(NodeId(id)) == 1; };
  REQUIRE(Soon([&] { return holds_one(2) && holds_one(3); }));
  const int32_t elsewhere = site.node(1).image()->FindPartition(site.topic(), 0)->HasReplica(NodeId(3)) ? 1 : 0;
  site.Stop(3);
  const auto leave = [&](const TopicId& topic) {
    const std::string group = raft_topics::GroupOf({topic, elsewhere}).ToString();
    std::string folder = absl::StrCat(site.Files(3).path, "/quorate-raft/groups/", group, ".restore");
    fs::create_directories(folder + "/state");
    return folder;
  };
  const std::string of_topic = leave(site.topic());
  const std::string of_deleted_topic = leave(TopicId(Uuid(7, 7)));
  site.Join({3});
  CHECK(Soon([&] { return !fs::exists(of_deleted_topic); }));
  CHECK(fs::exists(of_topic));
  site.DeleteTopic();
  CHECK(Soon([&] { return !fs::exists(of_topic); }));
}

TEST_CASE("A worker that doesn't answer fails no description of partitions", "[shard_recovery]") {
  Site site;
  site.Join({1, 2});
  site.AwaitInSync(1);
  // The worker advertises a port that takes connections and reads nothing, as a frozen process does.
  const int frozen = ::socket(AF_INET, SOCK_STREAM, 0);
  const absl::Cleanup close = [frozen] { ::close(frozen); };
  ClusterMemberOptions options{.cluster_name = "site", .members = site.members};
  options.address = {"", "127.0.0.1", static_cast<uint16_t>(site.ports[2])};
  options.listener.bind.port = static_cast<uint16_t>(site.ports[3]);
  const sockaddr_in address{AF_INET, htons(options.address.port), {htonl(INADDR_LOOPBACK)}, {}};
  const int reuses = 1;  // a connection of an earlier test may linger at the port
  REQUIRE(::setsockopt(frozen, SOL_SOCKET, SO_REUSEADDR, &reuses, sizeof(reuses)) == 0);
  REQUIRE(::bind(frozen, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0);
  REQUIRE(::listen(frozen, 64) == 0);
  const auto worker = ClusterMember::Open(std::move(options)).value();
  RequireOk(worker->WaitUntilReady(kWait));
  RequireOk(DescribeRaftPartitions(*site.Admin(absl::Seconds(10)), "t").status());
}

// ---- Roles and log stores ----

// An application's store, which can't repair. Its records lie in another directory.
class PlainLog final : public LogStore {
 public:
  PlainLog(const std::string& path, const StoreOwner& owner) {
    FormatDirectory(PosixFileSystem(), path, {owner.cluster_id, owner.replica.id, owner.replica.directory})
        .IgnoreError();
    log_ = DataDirectory::Open({.path = path, .segment_bytes = 1u << 20}).value()->MakeLogStore();
  }
  [[nodiscard]] std::optional<StoreOwner> owner() const override { return log_->owner(); }
  absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
    return log_->Open(visit);
  }
  void Append(std::vector<Batch> batches, AppendDone done) override { log_->Append(batches, std::move(done)); }
  void TruncateSuffix(Offset end, Done done) override { log_->TruncateSuffix(end, std::move(done)); }
  void TrimPrefix(LogPosition start, Done done) override { log_->TrimPrefix(start, std::move(done)); }
  void ResetTo(LogPosition start, Done done) override { log_->ResetTo(start, std::move(done)); }
  void Read(Offset from, size_t bytes, ReadDone done) override { log_->Read(from, bytes, std::move(done)); }

 private:
  std::unique_ptr<LogStore> log_;
};

auto PlainLogsOf(const Site& site) {
  return [&site](const StoreOwner& owner, bool /*is_new*/) -> absl::StatusOr<std::unique_ptr<LogStore>> {
    return std::make_unique<PlainLog>(site.root / absl::StrCat("log-", owner.replica.id.value()), owner);
  };
}

absl::StatusOr<std::unique_ptr<QuorumMember>> OpenMember(const Site& site, int id, Counter* counter,
                                                         bool has_own_log = false) {
  QuorumMemberOptions options{
      .storage = site.Files(id), .cluster_name = "site", .members = site.members, .id = NodeId(id)};
  options.disk_state_machine = counter;
  if (has_own_log) options.make_log_store = PlainLogsOf(site);
  return QuorumMember::OpenTcp(std::move(options));
}

void TakeSnapshot(QuorumMember& member) {
  RequireOk(member.WaitUntilReady(kWait));
  RequireOk(
      Await<absl::StatusOr<LogPosition>>([&](auto done) { member.node()->TakeSnapshot(std::move(done)); }).status());
}

TEST_CASE("A QuorumMember and a ClusterMember refuse each other's directories", "[shard_recovery]") {
  Site site;
  Counter counter;
  CHECK(OpenMember(site, 1, &counter).value()->Write("x", kWait).value() == "1");
  // The second round finds the directory as release 0.5 leaves it.
  for (int round = 0; round < 2; ++round) {
    REQUIRE_THAT(ClusterMember::Open(site.Options(1)).status().ToString(), Contains("belongs to a QuorumMember"));
    fs::remove(site.root / "1/role-member");
  }
  CHECK(OpenMember(site, 1, &counter).value()->Write("x", kWait).value() == "2");

  fs::remove_all(site.Files(1).path);
  site.Join({1});
  site.StopAll();
  for (int round = 0; round < 2; ++round) {
    CHECK_THAT(OpenMember(site, 1, &counter).status().ToString(), Contains("belongs to a ClusterMember or a Node"));
    fs::remove(site.root / "1/role-cluster");
  }
  site.Join({1, 2});
  site.StopAll();
  fs::remove_all(site.Files(1).path);
  fs::rename(site.root / "2/quorate-raft", site.Files(1).path);
  CHECK_THAT(OpenMember(site, 1, &counter).status().ToString(), Contains("belongs to a QuorumHost"));
  CHECK_THAT(ClusterMember::Open(site.Options(1)).status().ToString(), Contains("belongs to a QuorumHost"));
}

TEST_CASE("A Node refuses a directory that another kind of log store has written", "[shard_recovery]") {
  struct OwnDirectory final : DataDirectory {
    explicit OwnDirectory(const Site& site)
        : files(DataDirectory::Open(site.Files(1)).value()), log(site.root / "log") {}
    [[nodiscard]] const DirectoryIdentity& identity() const override { return files->identity(); }
    std::unique_ptr<LogStore> MakeLogStore() override {
      return std::make_unique<PlainLog>(log, StoreOwner{identity().cluster_id, {NodeId(1), identity().directory_id}});
    }
    std::unique_ptr<ElectionStateStore> MakeElectionStateStore() override { return files->MakeElectionStateStore(); }
    std::unique_ptr<SnapshotStore> MakeSnapshotStore() override { return files->MakeSnapshotStore(); }
    std::unique_ptr<DataDirectory> files;
    std::string log;
  };
  const Site site;
  NodeOptions options = SingleNodeOptions(site.Files(1).path, static_cast<uint16_t>(site.ports[1]));
  options.metadata_segment_bytes = site.Files(1).segment_bytes;
  RequireOk(Node::Create(options, {}).status());
  const auto run = [&](bool has_own_log) {
    NodeDependencies dependencies;
    if (has_own_log) dependencies.directory = std::make_unique<OwnDirectory>(site);
    const auto node = Node::Create(options, std::move(dependencies)).value();
    absl::Status status = node->Start();
    if (status.ok()) status = node->WaitUntilBrokerRunning(kWait);
    return status.ok() ? node->Shutdown(kWait) : status;
  };
  const bool has_own_log = GENERATE(false, true);
  RequireOk(run(has_own_log));
  for (int round = 0; round < 2; ++round) {
    REQUIRE_THAT(run(!has_own_log).ToString(), Contains("own log store"));
    fs::remove(site.root / "1/own-log");
  }
  RequireOk(run(has_own_log));
}

TEST_CASE("Members on their own log stores fetch a lost database, and are recovered", "[shard_recovery]") {
  const Site site(2);
  Counter counters[3];
  auto first = OpenMember(site, 1, &counters[1], true).value();
  auto second = OpenMember(site, 2, &counters[2], true).value();
  int count = 0;
  while (second->node()->Describe().log_start == Offset(0)) {
    REQUIRE(first->Write("x", kWait).value() == absl::StrCat(++count));
    REQUIRE(count < 100);
    TakeSnapshot(*first);
    TakeSnapshot(*second);
  }
  second.reset();
  Counter* database = &counters[0];
  SECTION("a lost database") {}
  SECTION("a recovery") {
    first.reset();
    database = &counters[2];
    REQUIRE_THAT(FormNewQuorum(site.Files(1)).status().ToString(), Contains("own log store"));
    const LogPosition end = InspectQuorumDirectory(site.Files(2), PlainLogsOf(site)).value().log_end;
    const Epoch epoch = FormNewQuorum(site.Files(1), PlainLogsOf(site)).value();
    const std::string kept = RejoinQuorum(site.Files(2), epoch, PlainLogsOf(site)).value();
    CHECK(InspectQuorumDirectory({.path = kept, .segment_bytes = 8u << 20}).value().log_end == end);
    first = OpenMember(site, 1, &counters[1], true).value();
    CHECK(first->Write("x", kWait).value() == absl::StrCat(++count));
  }
  const auto again = OpenMember(site, 2, database, true);
  RequireOk(again.status());
  RequireOk((*again)->WaitUntilReady(kWait));
  CHECK((*again)->Write("x", kWait).value() == absl::StrCat(++count));
}

}  // namespace
}  // namespace quorate::shard_recovery_test
