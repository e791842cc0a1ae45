// QuorumHost with real threads, sockets and files.
#include "quorate/quorum_host.h"

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <thread>

#include "absl/strings/match.h"
#include "base/problem_list.h"
#include "multiraft/budgets/sparing_files.h"
#include "multiraft/register.h"
#include "quorate/blocking.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/state/readers/reader_pool.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"
#include "testing/sim_file_system.h"
#include "testing/simulator/simulated_database.h"

namespace quorate::multiraft {
namespace {

bool Soon(absl::FunctionRef<bool()> condition) { return testing::WaitUntil(condition, absl::Seconds(60)); }

ClusterId Shard(int number) { return ParseClusterId(absl::StrCat("shard-", number)).value(); }

size_t CountIn(const std::string& folder) {
  return static_cast<size_t>(std::distance(std::filesystem::directory_iterator(folder), {}));
}

// A process that opens the groups that its host reports, and deletes those that it no longer needs.
class Application {
 public:
  struct Replica {
    Register state;
    std::unique_ptr<DiskStateMachine> database;
    std::unique_ptr<QuorumNode> node;
  };
  struct Settings {
    QuorumHostOptions host = {};
    std::function<void(const ClusterId&, Replica&)> prepare = {};
    std::function<absl::Status(absl::string_view)> validate = {};
    QuorumTimeouts timeouts = {};
  };

  explicit Application(const Settings& settings) : host(QuorumHost::Open(settings.host).value()) {
    host->WatchGroups([this, prepare = settings.prepare, validate = settings.validate,
                       timeouts = settings.timeouts](const GroupEvent& event) {
      if (event.kind == GroupEvent::Kind::kRemoved) return Delete(event.group, event.generation).IgnoreError();
      const auto replica = std::make_shared<Replica>();
      if (prepare) prepare(event.group, *replica);
      GroupDependencies dependencies{.disk_state_machine = replica->database.get()};
      if (replica->database == nullptr) dependencies.state_machine = &replica->state;
      auto node = host->OpenGroup({.cluster_id = event.group, .timeouts = timeouts, .validate = validate},
                                  std::move(dependencies));
      if (!node.ok()) return;
      replica->node = *std::move(node);
      const std::lock_guard<std::mutex> lock(mutex_);
      replicas_[event.group] = replica;
    });
  }
  ~Application() { host->Shutdown(absl::ZeroDuration()).IgnoreError(); }

  std::shared_ptr<Replica> Find(const ClusterId& group) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return replicas_.contains(group) ? replicas_[group] : nullptr;
  }
  void Close(const ClusterId& group) {
    if (const std::shared_ptr<Replica> replica = Find(group))
      replica->node->Shutdown(absl::ZeroDuration()).IgnoreError();
    const std::lock_guard<std::mutex> lock(mutex_);
    replicas_.erase(group);
  }
  absl::Status Delete(const ClusterId& group, uint32_t generation = 0) {
    Close(group);
    return host->DeleteGroup(group, generation);
  }

 private:
  std::mutex mutex_;
  std::map<ClusterId, std::shared_ptr<Replica>> replicas_;

 public:
  std::unique_ptr<QuorumHost> host;  // destroyed before the nodes
};

// Hosts 1 to 3 found the groups. A later host lists itself and those before it.
class Hosts {
 public:
  explicit Hosts(int groups, Application::Settings settings = {}) : settings_(std::move(settings)) {
    for (int id = 1; id <= 3; ++id) Start(id);
    Create(0, groups);
  }

  std::string Members(int count = 3) const {
    std::string members;
    for (int id = 1; id <= count; ++id) {
      if (ports_[id - 1] != 0) absl::StrAppend(&members, id, "@127.0.0.1:", ports_[id - 1], " ");
    }
    return members;
  }
  void PassAddress(int from, int to) { ports_[to - 1] = std::exchange(ports_[from - 1], 0); }
  std::string PathOf(int id) const { return directory_ / absl::StrCat(id); }
  void Start(int id) { Start(id, settings_); }
  void Start(int id, Application::Settings settings) {
    settings.host.cluster_name = "hosts";
    settings.host.members = Members(std::max(3, id));
    settings.host.id = NodeId(id);
    settings.host.storage = {.path = PathOf(id), .segment_bytes = 1u << 20, .files = settings.host.storage.files};
    settings.host.host_timeout = absl::Seconds(2);
    running[id] = std::make_unique<Application>(settings);
  }
  void Create(int first, int end, uint32_t generation = 0) {
    std::vector<ClusterId> groups;
    for (int group = first; group < end; ++group) groups.push_back(Shard(group));
    for (int id = 1; id <= 3; ++id) REQUIRE(host(id).CreateGroups(groups, *ParseMembers(Members()), generation).ok());
  }
  QuorumHost& host(int id) { return *running.at(id)->host; }

  // Returns the first host at which `call` succeeds.
  int AtLeader(int group, absl::FunctionRef<absl::Status(int id, QuorumNode&)> call) {
    int leader = 0;
    absl::Status last;
    const bool succeeded = Soon([&] {
      for (const auto& [id, application] : running) {
        const auto replica = application->Find(Shard(group));
        if (replica != nullptr && leader == 0 && (last = call(id, *replica->node)).ok()) leader = id;
      }
      return leader != 0;
    });
    INFO(last);
    REQUIRE(succeeded);
    return leader;
  }
  int Write(int group, const std::string& value) {
    return AtLeader(group, [&](int, QuorumNode& node) { return ProposeAndWait(node, {{"write " + value}}).status(); });
  }
  void Move(int group, NodeId from, NodeId to) {
    AtLeader(group, [&](int id, QuorumNode&) {
      return Await<absl::Status>(
          [&](auto done) { host(id).MoveGroup(Shard(group), from, to, absl::Seconds(30), std::move(done)); });
    });
  }
  // Whether the host has a ready voter with that value.
  bool Has(int id, int group, const std::string& value) {
    const auto replica = running.at(id)->Find(Shard(group));
    if (replica == nullptr || !replica->node->Describe().not_ready.empty() || !replica->node->Describe().is_voter)
      return false;
    return Await<bool>(
        [&](auto done) { replica->node->ReadStale([&, done](LogPosition) { done(replica->state.value == value); }); });
  }

 private:
  const Application::Settings settings_;
  std::vector<int> ports_ = testing::FreePorts(4);
  const testing::TempDir directory_;

 public:
  std::map<int, std::unique_ptr<Application>> running;
};

TEST_CASE("M-161: a group's validate that hangs holds neither its reads nor its caller") {
  std::atomic<bool> returns = false;
  const auto validate = [&](absl::string_view record) {
    if (record == "write hang") Soon([&] { return returns.load(); });
    return record == "bad" ? absl::InternalError("no write") : absl::OkStatus();
  };
  Hosts hosts(1, {.validate = validate});
  const auto await_refusal = [&](const std::string& record, absl::string_view text) {
    return hosts.AtLeader(0, [&](int, QuorumNode& node) {
      const absl::Status error = ProposeAndWait(node, {.records = {record}, .timeout = absl::Seconds(1)}).status();
      return absl::StrContains(error.message(), text) ? absl::OkStatus() : absl::UnknownError(error.ToString());
    });
  };
  await_refusal("bad", "no write");
  const int leader = await_refusal("write hang", "before validate had returned");
  CHECK(Await<absl::StatusOr<Offset>>([&](auto done) {
          hosts.running.at(leader)->Find(Shard(0))->node->ReadBarrier(absl::Seconds(30), std::move(done));
        }).ok());
  returns = true;
  hosts.Write(0, "after");
}

TEST_CASE("Hosts spread their leaders, let idle groups sleep, and need no descriptor per group", "[multiraft][slow]") {
  constexpr int kGroups = 150;
  Hosts hosts(1, {.host = {.receive_threads = 3}});
  hosts.Write(0, "a");
  const size_t descriptors = CountIn("/proc/self/fd");
  hosts.Create(1, kGroups);
  for (int group = 0; group < kGroups; ++group) hosts.Write(group, "a");
  CHECK(CountIn("/proc/self/fd") < descriptors + 20);
  const auto is_even_and_asleep = [&] {
    return std::ranges::all_of(hosts.running, [](const auto& each) {
      const HostDescription host = each.second->host->Describe();
      return host.asleep == kGroups && host.leaders >= kGroups / 3 - 5 && host.memory_bytes == 0;
    });
  };
  CHECK(Soon(is_even_and_asleep));

  REQUIRE(hosts.host(1).Drain(absl::Seconds(60)) == absl::OkStatus());
  CHECK(hosts.host(1).Describe().leaders == 0);
  hosts.host(1).EndDrain();
  CHECK(Soon(is_even_and_asleep));

  hosts.running.erase(2);
  CHECK(Soon([&] { return hosts.host(1).Describe().leaders + hosts.host(3).Describe().leaders == kGroups; }));
  hosts.Start(2);
  CHECK(Soon(is_even_and_asleep));
}

TEST_CASE("A group takes writes and reads on every host", "[multiraft]") {
  Hosts hosts(1, {});
  hosts.Write(0, "a");
  for (const int id : {1, 2, 3}) {
    REQUIRE(Soon([&] { return hosts.running[id]->Find(Shard(0)) != nullptr; }));
    const auto replica = hosts.running[id]->Find(Shard(0));
    const auto written = Await<absl::StatusOr<Proposed>>(
        [&](auto done) { replica->node->Write({.records = {"b"}, .timeout = absl::Seconds(60)}, std::move(done)); });
    REQUIRE(written.status() == absl::OkStatus());
    CHECK(replica->node->Describe().applied_end > written->base_offset);
    const WriteOptions patiently{.timeout = absl::Seconds(60)};
    REQUIRE(replica->node->Write("write c", patiently).ok());
    CHECK(replica->node->WriteAll({"cas c d", "cas c e"}, patiently).value() == WriteResults{"1", "0"});
    CHECK(replica->node->Read([&] { return replica->state.value; }, patiently.timeout).value() == "d");
  }
}

TEST_CASE("A sleeping follower's write outlasts the leader's host", "[multiraft][identity]") {
  Hosts hosts(1);
  const int leader = hosts.Write(0, "a");
  const int follower = leader % 3 + 1;
  for (const int id : {1, 2, 3})
    REQUIRE(Soon([&] { return hosts.Has(id, 0, "a") && hosts.host(id).Describe().asleep == 1; }));
  const auto replica = hosts.running[follower]->Find(Shard(0));
  const auto written = Await<absl::StatusOr<Proposed>>([&](auto done) {
    replica->node->Write({.records = {"cas a b"}, .timeout = absl::Seconds(60)}, std::move(done));
    hosts.running.erase(leader);
  });
  REQUIRE(written.status() == absl::OkStatus());
  CHECK(written->results.at(0) == "1");
}

TEST_CASE("Groups keep a held level, and rise once the hold ends and every host has connected", "[multiraft]") {
  Hosts hosts(1, {.host = {.level_max = GENERATE(1, int{kQuorumLevelMin})}});
  REQUIRE(hosts.host(1).CreateGroup(Shard(1), *ParseMembers(hosts.Members(1))).ok());
  for (const int group : {0, 1}) hosts.Write(group, "a");
  CHECK(hosts.host(1).Describe().level == kQuorumLevelMin);

  // The silent hosts have no replica of these groups, but may get one.
  hosts.running.clear();
  hosts.Start(1, {});
  REQUIRE(hosts.host(1).CreateGroup(Shard(2), *ParseMembers(hosts.Members(1))).ok());
  hosts.Write(2, "a");
  CHECK(hosts.running[1]->Find(Shard(2))->node->Describe().level == kQuorumLevelMin);

  for (const int id : {2, 3}) hosts.Start(id, {});
  for (const int id : {1, 2, 3}) CHECK(Soon([&] { return hosts.host(id).Describe().level == kQuorumLevelMax; }));
  for (const PeerHostStatus& peer : hosts.host(1).Describe().peers) CHECK(peer.known_level == kQuorumLevelMax);
  hosts.Create(3, 4);
  CHECK(hosts.running[hosts.Write(3, "a")]->Find(Shard(3))->node->Describe().level == kQuorumLevelMax);
}

TEST_CASE("A host with a new disk gets its groups back, from logs, snapshots and checkpoints", "[multiraft][slow]") {
  const testing::TempDir databases;
  std::atomic<int> count{0};
  Hosts hosts(3, {.prepare = [&](const ClusterId& group, Application::Replica& replica) {
                if (group != Shard(2)) return;
                const std::string path = databases / absl::StrCat(++count);
                std::filesystem::create_directory(path);
                replica.database = std::make_unique<testing::simulator::SimulatedDatabase>(
                    &replica.state, PosixFileSystem(), path, [] { return Offset(0); });
              }});
  for (const char* value : {"a", "b"}) {
    for (int group = 0; group < 3; ++group) {
      hosts.Write(group, value);
      for (int id = 1; id <= 3 && group > 0; ++id) {
        REQUIRE(Soon([&] { return hosts.Has(id, group, value); }));
        REQUIRE(TakeSnapshotAndWait(*hosts.running[id]->Find(Shard(group))->node).ok());
      }
    }
  }
  hosts.running.erase(3);
  std::filesystem::remove_all(hosts.PathOf(3));
  hosts.Start(3);
  if (GENERATE(false, true)) hosts.Create(0, 3);  // harmless while the voters are the same
  for (int group = 0; group < 3; ++group) CHECK(Soon([&] { return hosts.Has(3, group, "b"); }));
}

TEST_CASE("A snapshot's file shows the descriptor that it keeps, so a scrub can drop its pages", "[multiraft]") {
  const testing::TempDir root;
  SparingFiles files(PosixFileSystem(), /*descriptors=*/1);
  const std::unique_ptr<File> kept = files.Open(root / "kept", OpenMode::kCreate).value();
  CHECK(kept->descriptor() >= 0);
  CHECK(files.Open(root / "further", OpenMode::kCreate).value()->descriptor() == -1);
}

TEST_CASE("The timeouts of a host that takes no records name its disk", "[multiraft]") {
  testing::SimFileSystem files(1);
  Hosts hosts(0);
  Application::Settings cramped;
  cramped.host.storage.files = &files;
  cramped.host.disk_reserve_bytes = 64u << 20;
  hosts.running.erase(3);
  hosts.Start(3, cramped);
  hosts.Create(0, 1);
  hosts.Write(0, "a");
  REQUIRE(Soon([&] { return hosts.Has(3, 0, "a"); }));
  files.SetQuotaBytes(16u << 20);
  const auto replica = hosts.running.at(3)->Find(Shard(0));
  const auto names_disk = [](const absl::Status& error) {
    return ReasonOf(error) == Reason::kDeadlineExceeded && absl::StrContains(error.message(), "disk is too full");
  };
  constexpr absl::Duration kTimeout = absl::Milliseconds(300);
  CHECK(Soon([&] { return names_disk(replica->node->Write("write b", {.timeout = kTimeout}).status()); }));
  hosts.Write(0, "c");
  CHECK(Soon([&] {
    return names_disk(Await<absl::StatusOr<Offset>>([&](auto done) {
                        replica->node->ReadBarrier(kTimeout, std::move(done));
                      }).status());
  }));
}

TEST_CASE("A host's groups share its readers, and lose their views at its reserve and at its stop", "[readers]") {
  constexpr int kGroups = 3;
  testing::SimFileSystem files(1);
  std::atomic<int> for_disk = 0;
  std::atomic<int> for_stop = 0;
  std::atomic<size_t> begun = 0;
  std::atomic<size_t> ended = 0;
  const std::string self = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1).front());
  Application::Settings settings{.host = {.cluster_name = "hosts", .members = self, .id = NodeId(1)}};
  settings.host.storage = {.path = "/host", .segment_bytes = 1u << 20, .files = &files};
  settings.host.disk_reserve_bytes = 64u << 20;
  settings.prepare = [&](const ClusterId& group, Application::Replica& replica) {
    auto database = std::make_unique<testing::simulator::SimulatedDatabase>(
        &replica.state, &files, "/" + group.ToString(), [] { return Offset(0); });
    database->on_revoke = [&](const absl::Status& why) {
      ++(ReasonOf(why) == Reason::kDiskFull ? for_disk : for_stop);
    };
    replica.database = std::move(database);
  };
  Application application(settings);
  REQUIRE(application.host->CreateGroups({Shard(0), Shard(1), Shard(2)}, *ParseMembers(self)).ok());
  for (int group = 0; group < kGroups; ++group) {
    REQUIRE(Soon([&] { return application.Find(Shard(group)) != nullptr; }));
    const auto scan = [&] {
      ++begun;
      Soon([&] { return for_stop == kGroups; });
      return absl::AbortedError("interrupted");
    };
    for (size_t i = 0; i < quorum::kReadersOfTenantMax; ++i) {
      application.Find(Shard(group))->node->RunBesideApply(scan, absl::Minutes(5), [&](const auto& answer) {
        ended += ReasonOf(answer.status()) == Reason::kShuttingDown;
      });
    }
  }
  REQUIRE(Soon([&] { return begun == quorum::kReadersOfHostMax; }));
  files.SetQuotaBytes(60u << 20);
  CHECK(Soon([&] { return for_disk == kGroups; }));
  application.host->Shutdown(absl::ZeroDuration()).IgnoreError();
  CHECK(Soon([&] { return ended == kGroups * quorum::kReadersOfTenantMax; }));
  CHECK(begun == quorum::kReadersOfHostMax);
}

TEST_CASE("Snapshots that shorten a database's note leave its group's log", "[multiraft]") {
  const testing::TempDir databases;
  std::atomic<int> count{0};
  Hosts hosts(1, {.prepare = [&](const ClusterId&, Application::Replica& replica) {
                replica.database = std::make_unique<testing::simulator::SimulatedDatabase>(
                    &replica.state, PosixFileSystem(), databases / absl::StrCat(++count), [] { return Offset(0); });
              }});
  absl::StatusOr<SessionId> session;
  const int first = hosts.AtLeader(0, [&](int, QuorumNode& node) {
    session = Await<absl::StatusOr<SessionId>>([&](auto done) { node.OpenSession(absl::Seconds(10), done); });
    return session.status();
  });
  QuorumNode& watched = *hosts.running[first]->Find(Shard(0))->node;
  uint64_t sequence = 0;
  for (int round = 0; round < 2; ++round) {
    const Offset before = watched.Describe().snapshot.end;
    for (int i = 0; i < 17; ++i) {  // each result takes 4 bytes or more in the note
      const Proposal proposal{.records = std::vector<std::string>(1000, "write a"),
                              .id = ProposalId{*session, ++sequence, 0}};
      hosts.AtLeader(0, [&](int, QuorumNode& node) { return ProposeAndWait(node, proposal).status(); });
    }
    REQUIRE(Soon([&] { return hosts.Write(0, "b") != 0 && watched.Describe().snapshot.end > before; }));
  }
  CHECK(watched.Describe().log_start == Offset(0));
}

TEST_CASE("A host that returns to its disk, after a start on an empty one, votes again", "[multiraft]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  const std::string original = hosts.PathOf(3) + ".original";
  hosts.running.erase(3);
  std::filesystem::rename(hosts.PathOf(3), original);
  hosts.Start(3);
  REQUIRE(Soon([&] { return hosts.Has(3, 0, "a"); }));
  hosts.running.erase(3);
  std::filesystem::remove_all(hosts.PathOf(3));
  std::filesystem::rename(original, hosts.PathOf(3));
  hosts.Write(0, "b");
  hosts.Start(3);
  CHECK(Soon([&] { return hosts.Has(3, 0, "b"); }));
}

TEST_CASE("A group moves to a new host and back, is deleted, and is created again", "[multiraft]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  hosts.Start(4);
  hosts.Move(0, NodeId(1), NodeId(4));
  CHECK(Soon([&] { return hosts.Has(4, 0, "a") && hosts.host(1).Groups().empty(); }));
  hosts.Write(0, "b");
  hosts.Move(0, NodeId(4), NodeId(1));
  CHECK(Soon([&] { return hosts.Has(1, 0, "b") && hosts.host(4).Groups().empty(); }));

  CHECK(ReasonOf(hosts.host(2).DeleteGroup(Shard(0))) == Reason::kInUse);
  REQUIRE(hosts.running[2]->Delete(Shard(0)).ok());  // by mistake
  hosts.Move(0, kNoNode, NodeId(2));
  CHECK(Soon([&] { return hosts.Has(2, 0, "b"); }));

  for (int id = 1; id <= 3; ++id) REQUIRE(hosts.running[id]->Delete(Shard(0)).ok());
  Register state;
  CHECK(ReasonOf(hosts.host(1).OpenGroup({.cluster_id = Shard(0)}, &state).status()) == Reason::kNotFormatted);
  CHECK(ReasonOf(hosts.host(1).CreateGroup(Shard(0), *ParseMembers(hosts.Members()))) == Reason::kRefused);
  hosts.Create(0, 1, /*generation=*/1);
  CHECK(Soon([&] { return hosts.Has(1, 0, "") && hosts.Has(2, 0, "") && hosts.Has(3, 0, ""); }));
}

TEST_CASE("A repeated DeleteGroup leaves the next generation alone", "[multiraft]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  REQUIRE(Soon([&] { return hosts.Has(1, 0, "a") && hosts.Has(2, 0, "a") && hosts.Has(3, 0, "a"); }));
  for (int id = 1; id <= 3; ++id) REQUIRE(hosts.running[id]->Delete(Shard(0), 0).ok());
  CHECK(hosts.host(1).GenerationOf(Shard(0)) == std::nullopt);
  CHECK(hosts.host(1).DeleteGroup(Shard(0), 0).ok());

  hosts.Create(0, 1, /*generation=*/1);
  hosts.Write(0, "b");
  REQUIRE(Soon([&] { return hosts.Has(1, 0, "b") && hosts.Has(3, 0, "b"); }));
  for (const uint32_t other : {0U, 2U}) CHECK(ReasonOf(hosts.running[1]->Delete(Shard(0), other)) == Reason::kRefused);
  CHECK(hosts.host(1).GenerationOf(Shard(0)) == 1U);

  hosts.running.erase(1);
  hosts.Start(1);
  CHECK(Soon([&] { return hosts.Has(1, 0, "b"); }));
  // The watcher deletes the generation that its event names.
  hosts.Move(0, NodeId(3), kNoNode);
  CHECK(Soon([&] { return hosts.host(3).Groups().empty(); }));
}

TEST_CASE("A new host at a dead host's address gets its groups", "[multiraft][identity]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  hosts.running.erase(3);
  hosts.PassAddress(3, 4);
  hosts.Start(4);
  hosts.Move(0, NodeId(3), NodeId(4));
  REQUIRE(Soon([&] { return hosts.Has(4, 0, "a"); }));
  hosts.running.erase(1);
  hosts.Write(0, "b");
}

TEST_CASE("M-190: a replica whose voters have all left is removed, and bars no move", "[multiraft][identity]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  REQUIRE(Soon([&] { return hosts.Has(3, 0, "a"); }));
  hosts.running.erase(3);
  hosts.Start(4);
  hosts.Move(0, NodeId(3), NodeId(4));
  for (const int id : {1, 2}) hosts.Move(0, NodeId(id), kNoNode);
  REQUIRE(Soon([&] { return hosts.host(1).Groups().empty() && hosts.host(2).Groups().empty(); }));
  hosts.Write(0, "b");
  hosts.Start(3);
  SECTION("by itself") {
    CHECK(Soon([&] { return hosts.host(3).Groups().empty(); }));
  }
  SECTION("by a move") {
    hosts.Move(0, kNoNode, NodeId(3));
    CHECK(Soon([&] { return hosts.Has(3, 0, "b"); }));
  }
}

TEST_CASE("A generation that was too high bars no host for good", "[multiraft][identity]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  hosts.Start(4);
  REQUIRE(hosts.host(4).CreateGroup(Shard(0), {}, /*generation=*/7).ok());
  REQUIRE(Soon([&] { return hosts.running[4]->Find(Shard(0)) != nullptr; }));
  REQUIRE(hosts.running[4]->Delete(Shard(0), 7).ok());
  REQUIRE(hosts.host(4).CreateGroup(Shard(0), {}).ok());
  hosts.Move(0, NodeId(1), NodeId(4));
  CHECK(Soon([&] { return hosts.Has(4, 0, "a"); }));
}

TEST_CASE("Writes that wait for a leader count against the host's memory", "[multiraft][identity]") {
  constexpr int kGroups = 12;
  std::atomic<int> refused{0};
  Hosts hosts(kGroups, {.host = {.memory_bytes = 16u << 20}});
  for (int group = 0; group < kGroups; ++group) hosts.Write(group, "a");
  hosts.running.clear();
  hosts.Start(1);
  for (int group = 0; group < kGroups; ++group) {
    REQUIRE(Soon([&] { return hosts.running[1]->Find(Shard(group)) != nullptr; }));
    hosts.running[1]
        ->Find(Shard(group))
        ->node->Write({.records = {std::string(2u << 20, 'x')}, .timeout = absl::Minutes(2)},
                      [&](const absl::StatusOr<Proposed>& result) {
                        refused += ReasonOf(result.status()) == Reason::kOverloaded ? 1 : 0;
                      });
  }
  CHECK(Soon([&] { return refused > 0; }));
}

TEST_CASE("A host reports the groups that lack a voter, and stays ready while most serve", "[multiraft][health]") {
  Hosts hosts(3);
  const auto passes = [&](int id, Blocks probe) { return WhatBlocks(hosts.host(id).Health().problems, probe).empty(); };
  const auto all_in_sync = [&] {
    return std::ranges::all_of(hosts.running, [&](const auto& each) { return passes(each.first, Blocks::kNextStop); });
  };
  const auto groups_with = [&](int id, const char* kind) { return hosts.host(id).Health().groups[kind]; };
  const std::vector<ClusterId> first{Shard(0)};
  REQUIRE(Soon([&] { return all_in_sync() && hosts.running[3]->Find(Shard(0)) != nullptr; }));

  hosts.running[3]->Close(Shard(0));
  CHECK(Soon([&] { return groups_with(3, "not_open") == first; }));
  CHECK(Soon(
      [&] { return groups_with(1, "voter_unreachable") == first || groups_with(2, "voter_unreachable") == first; }));
  CHECK(Soon([&] { return passes(3, Blocks::kReadiness) && !passes(3, Blocks::kNextStop); }));
  REQUIRE(hosts.running[3]->Delete(Shard(0)).ok());
  hosts.Move(0, NodeId(3), kNoNode);
  CHECK(Soon([&] { return groups_with(1, "too_few_voters") == first; }));
  hosts.Move(0, kNoNode, NodeId(3));
  CHECK(Soon(all_in_sync));

  hosts.running.erase(3);
  CHECK(Soon([&] { return groups_with(1, "voter_unreachable").size() == 3 && passes(1, Blocks::kReadiness); }));
  hosts.running.erase(2);
  CHECK(Soon([&] { return groups_with(1, "no_leader").size() == 3 && !passes(1, Blocks::kReadiness); }));
  CHECK(passes(1, Blocks::kLiveness));
  std::filesystem::remove_all(hosts.PathOf(3));
  for (const int id : {2, 3}) hosts.Start(id);
  CHECK(Soon([&] { return hosts.host(3).Groups().size() == 3 && all_in_sync(); }));
}

TEST_CASE("A leader that has outlived most of its voters reports no_leader before it resigns", "[multiraft][health]") {
  // With this timeout, it keeps its role throughout.
  Hosts hosts(1, {.host = {.balance_leaders = false}, .timeouts = {.fetch = absl::Hours(1)}});
  const int leader = hosts.Write(0, "a");
  const auto lacks_majority = [&] { return hosts.host(leader).Health().groups.contains("no_leader"); };
  REQUIRE(hosts.host(leader).WaitUntilInSync(absl::Seconds(60)).ok());
  hosts.running.erase(leader % 3 + 1);
  REQUIRE(Soon([&] { return hosts.host(leader).Health().groups.contains("voter_unreachable"); }));
  CHECK_FALSE(lacks_majority());
  hosts.running.erase((leader + 1) % 3 + 1);
  CHECK(Soon(lacks_majority));
  CHECK(hosts.running[leader]->Find(Shard(0))->node->Describe().role == ReplicaRole::kLeader);
}

TEST_CASE("Any host is the gate for the next stop, and a new disk is ready once it is refilled",
          "[multiraft][health]") {
  constexpr absl::Duration kPatience = absl::Seconds(60);
  Hosts hosts(3);
  hosts.Start(4);  // it has no group
  for (int group = 0; group < 3; ++group) hosts.Write(group, "a");
  REQUIRE(hosts.host(4).WaitUntilInSync(kPatience).ok());
  hosts.running.erase(3);
  CHECK_FALSE(hosts.host(4).WaitUntilInSync(absl::ZeroDuration()).ok());
  std::filesystem::remove_all(hosts.PathOf(3));
  hosts.Start(3);
  REQUIRE(hosts.host(3).WaitUntilReady(kPatience).ok());
  for (int group = 0; group < 3; ++group) CHECK(hosts.Has(3, group, "a"));
  REQUIRE(hosts.host(4).WaitUntilInSync(kPatience).ok());

  hosts.host(2).RaiseHealthProblem({.kind = "own", .message = "the cache is cold", .blocks = Blocks::kNextStop});
  CHECK(Soon(
      [&] { return hosts.host(4).WaitUntilInSync(absl::ZeroDuration()).message() == "on node 2, the cache is cold"; }));
  REQUIRE(hosts.host(4).Shutdown(absl::ZeroDuration()).ok());
  CHECK(ReasonOf(hosts.host(4).WaitUntilInSync(kPatience)) == Reason::kShuttingDown);
  CHECK(hosts.host(4).RunUntilSignalled().ok());
}

TEST_CASE("A group that has lost its majority is recovered on one host, and grows again", "[multiraft]") {
  Hosts hosts(2);
  for (int group = 0; group < 2; ++group) hosts.Write(group, "a");
  REQUIRE(Soon([&] { return hosts.Has(1, 0, "a"); }));
  for (int id = 2; id <= 3; ++id) REQUIRE(hosts.running[id]->Delete(Shard(0)).ok());
  const QuorumDescription survivor = hosts.running[1]->Find(Shard(0))->node->Describe();
  CHECK(survivor.log_epoch > Epoch(0));
  CHECK(survivor.log_epoch <= survivor.epoch);
  CHECK(ReasonOf(hosts.host(1).RecoverGroup(Shard(0))) == Reason::kInUse);
  hosts.running[1]->Close(Shard(0));
  REQUIRE(hosts.host(1).RecoverGroup(Shard(0)) == absl::OkStatus());
  hosts.running.erase(1);
  hosts.Start(1);
  for (int id = 2; id <= 3; ++id) hosts.Move(0, kNoNode, NodeId(id));
  CHECK(Soon([&] { return hosts.Has(2, 0, "a") && hosts.Has(3, 0, "a") && hosts.Has(1, 1, "a"); }));
}

TEST_CASE("A group isn't recovered from a replica whose state is unsound", "[multiraft]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  REQUIRE(Soon([&] { return hosts.Has(1, 0, "a"); }));
  REQUIRE(TakeSnapshotAndWait(*hosts.running[1]->Find(Shard(0))->node).ok());
  hosts.running[1]->Close(Shard(0));
  const std::string verdict = std::filesystem::directory_iterator(hosts.PathOf(1) + "/groups")->path() / "unsound";
  std::ofstream(verdict) << "it differs\n";
  CHECK(absl::StrContains(hosts.host(1).RecoverGroup(Shard(0), /*accept_loss=*/true).message(), verdict));
  std::filesystem::remove(verdict);
  CHECK(hosts.host(1).RecoverGroup(Shard(0)) == absl::OkStatus());
}

TEST_CASE("Stuck state machines and a halted group don't hold up another group", "[multiraft][slow]") {
  constexpr int kStuck = 4;
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future();
  std::atomic<int> stuck{0};
  Hosts hosts(kStuck + 2, {.host = {.apply_threads = 1, .memory_bytes = 16u << 20, .balance_leaders = false},
                           .prepare = [&](const ClusterId& group, Application::Replica& replica) {
                             if (group == Shard(kStuck + 1)) return;
                             replica.state.on_applied = [&, &state = replica.state](Offset, uint64_t) {
                               if (state.value == "throw") static_cast<void>(state.value.at(99));
                               if (state.value != "wait") return;
                               ++stuck;
                               released.wait();
                             };
                           }});
  for (int group = 0; group <= kStuck; ++group) {
    const int leader = hosts.Write(group, "a");
    QuorumNode& node = *hosts.running[leader]->Find(Shard(group))->node;
    node.Propose({{group < kStuck ? "write wait" : "write throw"}}, nullptr);
    for (int i = 0; i < 24 && group < kStuck; ++i) node.Propose({{"write b " + std::string(1u << 20, '.')}}, nullptr);
  }
  CHECK(Soon([&] { return stuck == 3 * kStuck; }));
  hosts.Write(kStuck + 1, "b");
  for (int id = 1; id <= 3; ++id) CHECK(Soon([&] { return hosts.host(id).Describe().memory_bytes <= 16u << 20; }));
  release.set_value();
}

TEST_CASE("Draining hosts lead if no other host is left", "[multiraft][slow]") {
  Hosts hosts(1);
  hosts.Write(0, "a");
  for (int id = 1; id <= 2; ++id) REQUIRE(hosts.host(id).Drain(absl::Seconds(60)).ok());
  hosts.running.erase(3);
  const int leader = hosts.Write(0, "b");
  // Only a voter that may lead is handed the leadership.
  hosts.AtLeader(0, [&](int, QuorumNode& node) {
    return Await<absl::Status>([&](auto done) { node.TransferLeadership(NodeId(3 - leader), absl::Seconds(5), done); });
  });
  hosts.Start(3);
  CHECK(Soon([&] { return hosts.host(3).Describe().leaders == 1; }));
}

TEST_CASE("A second process with a host's id is named, and disturbs nobody", "[multiraft]") {
  struct DuplicateWatch final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
    void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
      if (absl::StartsWith(line, "event=duplicate_host host=3")) seen = true;
    }
    std::atomic<bool> seen{false};
  };
  const auto log = std::make_shared<DuplicateWatch>();
  Hosts hosts(1, {.host = {.log_sink = log}});
  hosts.Write(0, "a");
  const testing::TempDir directory;
  const std::string members = absl::StrCat(hosts.Members(2), "3@127.0.0.1:", testing::FreePorts(1).front());
  const Application twin(
      {{.cluster_name = "hosts", .members = members, .id = NodeId(3), .storage = {directory.path()}}});
  CHECK(Soon([&] { return log->seen.load(); }));
  CHECK(twin.host->Groups().empty());
  hosts.Write(0, "b");
  CHECK(Soon([&] { return hosts.Has(3, 0, "b"); }));
}

TEST_CASE("A host says what is wrong with its options and its directory", "[multiraft]") {
  const testing::TempDir directory;
  const std::string members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1).front());
  const QuorumHostOptions good{
      .cluster_name = "c", .members = members, .id = NodeId(1), .storage = {directory / "host"}};
  const auto refusal = [&](absl::FunctionRef<void(QuorumHostOptions&)> change) {
    QuorumHostOptions options = good;
    change(options);
    return std::string(QuorumHost::Open(options).status().message());
  };
  CHECK(refusal([](QuorumHostOptions&) {}).empty());
  CHECK(absl::StrContains(refusal([](QuorumHostOptions& o) { o.id = NodeId(2); }), "members lacks this host"));
  CHECK(absl::StrContains(refusal([](QuorumHostOptions& o) { o.apply_threads = 0; }), "apply_threads is 0"));
  CHECK(absl::StrContains(refusal([](QuorumHostOptions& o) { o.cluster_name = "d"; }), "belongs to cluster 'c'"));
  CHECK(absl::StrContains(refusal([](QuorumHostOptions& o) { o.storage.path += "/log"; }), "a single quorum"));
  std::filesystem::remove(directory / "host/log/meta.properties");
  CHECK(absl::StrContains(refusal([](QuorumHostOptions&) {}), "write the file again"));
  std::filesystem::remove_all(directory / "host/log");
  CHECK(absl::StrContains(refusal([](QuorumHostOptions&) {}), "has lost its folder log"));
}

// Notes the names of the executors, and on which one each task runs.
class NamingExecutors final : public ExecutorFactory {
 public:
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    std::unique_ptr<Executor> executor = ThreadExecutorFactory()->MakeSerial(name);
    executor->Post([name = std::string(name)] { current = name; });
    ++made;
    return executor;
  }
  static inline thread_local std::string current;
  std::atomic<size_t> made{0};
};

TEST_CASE("All threads of a member come from its factory, and one that never blocks needs no apply thread",
          "[multiraft]") {
  const testing::TempDir directory;
  NamingExecutors executors;
  Register state;
  state.promises = GENERATE(false, true);
  std::set<std::string> appliers;
  state.on_applied = [&](Offset, uint64_t) { appliers.insert(NamingExecutors::current); };
  std::thread([] {}).join();  // a sanitizer starts a thread of its own with the first one
  const size_t before = CountIn("/proc/self/task");
  QuorumMemberOptions options{
      .storage = {directory.path()}, .state_machine = &state, .cluster_name = "c", .id = NodeId(1)};
  options.members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1).front());
  options.executors = &executors;
  const std::unique_ptr<QuorumMember> member = QuorumMember::OpenTcp(std::move(options)).value();
  REQUIRE(member->WaitUntilReady(absl::Seconds(60)).ok());
  CHECK(CountIn("/proc/self/task") <= before + executors.made);
  for (int i = 0; i < 50; ++i) REQUIRE(ProposeAndWait(*member->node(), {{"write a"}}).ok());
  REQUIRE(member->Shutdown(absl::Seconds(10)).ok());
  CHECK(appliers.contains("quorate-log") == state.promises);
}

}  // namespace
}  // namespace quorate::multiraft
