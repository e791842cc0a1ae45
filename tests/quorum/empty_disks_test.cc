// Tests that an empty disk neither forks nor erases a quorum (docs/internals/history.md).
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/election_state.h"
#include "quorate/limits.h"
#include "quorate/quorum_recovery.h"
#include "quorum/admin/recovery/calling_thread.h"
#include "quorum/quorum_cluster.h"
#include "raft/quorum_notes.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

using matchers::Contains;

class EmptyDisks : public QuorumCluster {
 public:
  using QuorumCluster::QuorumCluster;

  QuorumDescription Of(int id) { return At(id).node->Describe(); }
  bool AwaitReady(int id) {
    return Await([&] { return Of(id).not_ready.empty(); });
  }
  bool StaysLeaderless() {
    return !Await([&] { return Leader() != 0; }, absl::Seconds(10));
  }
  void Run(const std::vector<int>& ids) {
    for (const int id : ids) REQUIRE(Start(id).ok());
  }
  // Commits a record, and waits until it is on every disk.
  void WriteToAll(const std::string& record) {
    const Offset offset = Propose(AwaitLeader(), {record}).value().base_offset;
    for (int id = 1; id <= size(); ++id) {
      REQUIRE(Await(
          [&] { return Of(id).not_ready.empty() && Of(id).durable_end > offset && Of(id).applied_end > offset; }));
    }
    REQUIRE(Read(1).ok());
  }
  void Wipe(int id, bool keeps_directory_id) {
    Crash(id);
    keeps_directory_id ? ReformatDisk(id) : ReplaceDisk(id);
  }
  void Damage(int id, const std::string& record) {
    const std::string segment = "/data/00000000000000000000.log";
    At(id).files.FlipBit(segment, 8 * At(id).files.Contents(segment).find(record));
  }
  // Leaves a stopped member's election state as release 0.3 writes it.
  void DropStanding(int id) {
    CallingThread executors;
    FileStorageOptions storage{.path = "/data", .segment_bytes = segment_bytes, .files = &At(id).files};
    storage.executors = &executors;
    const auto directory = DataDirectory::Open(storage).value();
    const auto store = directory->MakeElectionStateStore();
    ElectionState state = LoadElectionState(*store).value().value();
    state.standing = {};
    REQUIRE(executors.Await<absl::Status>([&](auto done) { StoreElectionState(*store, state, std::move(done)); }).ok());
  }
  std::vector<Voter> Seats(int count) {
    std::vector<Voter> voters;
    for (int id = 1; id <= count; ++id) voters.push_back({{NodeId(id)}, {At(id).endpoint}});
    return voters;
  }
  void ListSeats(int count, Founding founding = Founding::kDefault) {
    adjust = [this, count, founding](QuorumOptions& options) {
      options.initial_voters = Seats(count);
      options.bootstrap_servers.clear();
      options.founding = founding;
    };
  }
  // Each member lists only itself as a voter.
  void StandAlone(bool lists_others) {
    adjust = [this, lists_others](QuorumOptions& options) {
      options.initial_voters = {{options.self, {At(options.self.id.value()).endpoint}}};
      options.bootstrap_servers.clear();
      for (int id = 1; lists_others && id <= size(); ++id) options.bootstrap_servers.push_back(At(id).endpoint);
    };
  }
};

TEST_CASE("A voter stays blank across a restart in the middle of its catch-up", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.adjust = [](QuorumOptions& options) { options.fetch_credit_bytes = 1024; };
  cluster.StartAll();
  cluster.WriteToAll("0");
  const int leader = cluster.Leader(), wiped = leader % 3 + 1, lagging = wiped % 3 + 1;
  cluster.Crash(lagging);
  for (int i = 0; i < 200; ++i) REQUIRE(cluster.Propose(leader, {"1"}).ok());
  cluster.Wipe(wiped, /*keeps_directory_id=*/true);
  cluster.Run({wiped, lagging});
  REQUIRE(cluster.Await([&] { return cluster.Of(wiped).durable_end > Offset(5); }));
  REQUIRE(cluster.Of(wiped).log_end < Offset(200));
  for (int id = 1; id <= 3; ++id) cluster.At(id).files.Crash();
  cluster.CrashAll();

  cluster.Run({wiped, lagging});
  CHECK(cluster.StaysLeaderless());
  CHECK_THAT(cluster.Of(lagging).not_ready, Contains("looks like a lost disk"));
  cluster.Run({leader});
  cluster.WriteToAll("1");
  CHECK(cluster.At(wiped).machine->sum == 201);
}

TEST_CASE("Every disk can be wiped in turn as soon as its predecessor is ready", "[quorum]") {
  EmptyDisks cluster(3);
  const bool keeps_directory_id = GENERATE(false, true);
  if (!keeps_directory_id) cluster.ListSeats(3);
  cluster.StartAll();
  cluster.WriteToAll("7");
  const HistoryId history = cluster.Of(1).history;
  for (const int id : {1, 2, 3, 1, 2, 3}) {
    cluster.Wipe(id, keeps_directory_id);
    cluster.Run({id});
    REQUIRE(cluster.AwaitReady(id));
    CHECK(cluster.Of(id).is_voter);
    CHECK(cluster.Of(id).history == history);
  }
  cluster.WriteToAll("1");
  CHECK(cluster.At(1).machine->sum == 8);
}

TEST_CASE("An empty majority that has heard of a survivor never founds, and names the recovery", "[quorum]") {
  EmptyDisks cluster(3);
  const bool keeps_directory_id = GENERATE(false, true);
  if (!keeps_directory_id) cluster.ListSeats(3);
  cluster.StartAll();
  cluster.WriteToAll("7");
  cluster.Crash(1);
  for (const int id : {2, 3}) cluster.Wipe(id, keeps_directory_id);
  cluster.Run({1, 2, 3});
  CHECK(cluster.StaysLeaderless());
  for (int id = 1; id <= 3; ++id) CHECK_THAT(cluster.Of(id).not_ready, Contains("quorate member recover"));
  const HistoryId parent = cluster.Of(1).history;
  cluster.CrashAll();
  cluster.Run({2, 3});
  CHECK(cluster.StaysLeaderless());

  REQUIRE(FormNewQuorum({.path = "/data", .segment_bytes = cluster.segment_bytes, .files = &cluster.At(1).files}).ok());
  cluster.Run({1});
  cluster.WriteToAll("1");
  CHECK(cluster.At(3).machine->sum == 8);
  CHECK(cluster.Of(3).history != parent);
  CHECK(cluster.CountLogged(1, "recovered_from=" + parent.ToString()) == 1);
}

TEST_CASE("A survivor that was silent during a second founding keeps its records, and both sides report it",
          "[quorum][slow]") {
  EmptyDisks cluster(3);
  const bool keeps_directory_id = GENERATE(false, true);
  cluster.adjust = [](QuorumOptions& options) { options.founding = Founding::kMajority; };
  if (!keeps_directory_id) cluster.ListSeats(3, Founding::kMajority);
  cluster.StartAll();
  cluster.WriteToAll("7");
  if (GENERATE(false, true)) REQUIRE(cluster.TakeSnapshot(1).ok());
  cluster.Crash(1);
  for (const int id : {2, 3}) cluster.Wipe(id, keeps_directory_id);
  cluster.Run({2, 3});
  const int leader = cluster.AwaitLeader();
  for (int i = 0; i < 20; ++i) REQUIRE(cluster.Propose(leader, {"100"}).ok());
  for (int start = 0; start < 3; ++start) {
    cluster.Run({1});
    cluster.Await([] { return false; }, absl::Seconds(10));
    for (const int id : {1, leader}) CHECK_THAT(cluster.Of(id).history_conflict, Contains("founded more than once"));
    CHECK(cluster.Of(1).leader == kNoNode);
    cluster.Crash(1);
  }
  CHECK(cluster.Await([&] { return cluster.Of(leader).history_conflict.empty(); }));
  for (const int id : {2, 3}) cluster.Crash(id);
  const auto inspect = [&](int id) {
    return InspectQuorumDirectory(
               {.path = "/data", .segment_bytes = cluster.segment_bytes, .files = &cluster.At(id).files})
        .value();
  };
  CHECK(AreFoundedApart(inspect(1), inspect(2)));
  CHECK_FALSE(AreFoundedApart(inspect(2), inspect(3)));
  REQUIRE(FormNewQuorum({.path = "/data", .segment_bytes = cluster.segment_bytes, .files = &cluster.At(1).files}).ok());
  cluster.Run({1});
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).value().results.front() == "8");
}

TEST_CASE("An empty majority doesn't found beside a survivor that waits for a repair", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.StartAll();
  for (const char* record : {"7654321", "1", "1"}) cluster.WriteToAll(record);
  cluster.Crash(1);
  cluster.Damage(1, "7654321");
  for (const int id : {2, 3}) cluster.Wipe(id, /*keeps_directory_id=*/true);
  cluster.Run({1, 2, 3});
  CHECK(cluster.StaysLeaderless());
  CHECK_THAT(cluster.Of(1).damage, Contains("waits for a copy"));
}

TEST_CASE("A damaged survivor takes no copy from a second founding", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.StartAll();
  for (const char* record : {"7654321", "1", "1"}) cluster.WriteToAll(record);
  cluster.Crash(1);
  cluster.Damage(1, "7654321");
  if (GENERATE(false, true)) cluster.DropStanding(1);
  for (const int id : {2, 3}) cluster.Wipe(id, /*keeps_directory_id=*/true);
  cluster.adjust = [](QuorumOptions& options) { options.founding = Founding::kMajority; };
  cluster.Run({2, 3});
  for (const char* record : {"1234567", "2", "2"}) REQUIRE(cluster.Propose(cluster.AwaitLeader(), {record}).ok());
  cluster.Run({1});
  CHECK(cluster.Await([&] { return cluster.CountLogged(1, "event=repair_impossible") > 0; }));
  CHECK(cluster.CountLogged(1, "event=log_repaired") == 0);
}

TEST_CASE("A voter that answered before the founding completes a majority, although it got no record", "[quorum]") {
  // Of the member's own requests none arrives, so it neither may vote for an empty candidate nor catches up.
  class OnlyAnswers final : public Transport {
   public:
    explicit OnlyAnswers(std::unique_ptr<Transport> inner) : inner_(std::move(inner)) {}
    absl::Status Start(const TransportIdentity& self, PeerHandler* handler) override {
      return inner_->Start(self, handler);
    }
    void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
    void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
    void Send(Message message) override {
      if (asks || message.IsResponse()) inner_->Send(std::move(message));
    }
    void Stop() override { inner_->Stop(); }
    bool asks = false;

   private:
    const std::unique_ptr<Transport> inner_;
  };
  EmptyDisks cluster(3);
  if (GENERATE(false, true)) cluster.ListSeats(3, Founding::kAll);
  cluster.Run({1, 2});
  OnlyAnswers* slow = nullptr;
  cluster.wrap_transport = [&](std::unique_ptr<Transport> inner) {
    auto wrapped = std::make_unique<OnlyAnswers>(std::move(inner));
    slow = wrapped.get();
    return wrapped;
  };
  cluster.Run({3});
  const int leader = cluster.AwaitLeader();
  REQUIRE(cluster.Propose(leader, {"7"}).ok());
  REQUIRE(cluster.Of(3).log_end == Offset(0));
  cluster.Crash(leader);
  slow->asks = true;
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).value().results.front() == "8");
}

TEST_CASE("An empty majority waits for the silent member", "[quorum]") {
  EmptyDisks cluster(3);
  if (GENERATE(false, true)) cluster.ListSeats(3, GENERATE(Founding::kDefault, Founding::kAll));
  cluster.Run({1, 2});
  CHECK(cluster.StaysLeaderless());
  CHECK_THAT(cluster.Of(1).not_ready, Contains("no answer from " + cluster.At(3).endpoint.Address()));
  cluster.Run({3});
  cluster.WriteToAll("1");
  cluster.CrashAll();
  cluster.Run({1, 2});
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
}

TEST_CASE("With Founding::kMajority an empty majority founds alone", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.ListSeats(3, Founding::kMajority);
  cluster.Run({1, 2});
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
}

TEST_CASE("A founding doesn't wait for a bootstrap server that is no initial voter", "[quorum]") {
  const int voters = GENERATE(1, 2);
  EmptyDisks cluster(voters);
  cluster.AddMember();
  for (int id = 1; id <= voters; ++id) cluster.Run({id});
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
}

TEST_CASE("A longer list makes no second quorum while the first member is down", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.ListSeats(1);
  cluster.Run({1});
  REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"7"}).ok());
  cluster.Crash(1);
  cluster.ListSeats(3);
  cluster.Run({2, 3});
  CHECK(cluster.StaysLeaderless());
  cluster.Run({1});
  CHECK(cluster.Await([&] { return cluster.At(2).machine->sum == 7 && cluster.At(3).machine->sum == 7; }));
}

TEST_CASE("With Founding::kNever empty members found no quorum, but join one", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.ListSeats(3, Founding::kNever);
  cluster.Run({1, 2, 3});
  CHECK(cluster.StaysLeaderless());
  CHECK_THAT(cluster.Of(1).not_ready, Contains("check the path"));
  // They answer "empty", but don't vote for an empty candidate.
  cluster.ListSeats(3, Founding::kAll);
  cluster.Crash(1);
  cluster.Run({1});
  CHECK(cluster.StaysLeaderless());
  cluster.Crash(2);
  cluster.Run({2});
  cluster.WriteToAll("7");
  CHECK(cluster.Of(3).is_voter);
}

TEST_CASE("With Founding::kNever a sole voter begins a quorum only from existing state", "[quorum]") {
  EmptyDisks cluster(1);
  const bool has_state = GENERATE(false, true);
  cluster.adjust = [&](QuorumOptions& options) {
    options.founding = Founding::kNever;
    options.existing_state = has_state;
  };
  cluster.Run({1});
  CHECK(cluster.StaysLeaderless() == !has_state);
}

TEST_CASE("A sole founder on a new disk joins its old quorum, or stops serving if it has data", "[quorum]") {
  EmptyDisks cluster(1);
  for (int i = 0; i < 2; ++i) cluster.AddMember();
  cluster.adjust = [&](QuorumOptions& options) {
    options.auto_join = true;
    options.advertised_endpoints = {cluster.At(options.self.id.value()).endpoint};
    if (options.self.id != NodeId(1)) return;
    options.initial_voters = {{options.self, options.advertised_endpoints}};
    options.bootstrap_servers.clear();
  };
  cluster.Run({1, 2, 3});
  cluster.WriteToAll("7");
  cluster.Wipe(1, /*keeps_directory_id=*/GENERATE(false, true));
  cluster.Isolate(1, true);
  cluster.Run({1});
  REQUIRE(cluster.Await([&] { return cluster.Of(1).applied_end > Offset(0); }));
  const bool has_data = GENERATE(false, true);
  if (has_data) REQUIRE(cluster.Propose(1, {"100"}).ok());
  cluster.Isolate(1, false);
  REQUIRE(cluster.Await([&] { return cluster.Of(1).role != ReplicaRole::kLeader; }));
  if (!has_data) {
    REQUIRE(cluster.AwaitReady(1));
    cluster.WriteToAll("1");
    CHECK(cluster.At(1).machine->sum == 8);
    return;
  }
  cluster.Await([] { return false; }, absl::Seconds(5));
  CHECK_THAT(cluster.Of(2).history_conflict, Contains("node 1 has history"));
  const Offset end = cluster.Of(1).log_end;
  cluster.CrashAll();
  cluster.Run({1});
  CHECK(cluster.StaysLeaderless());
  CHECK_THAT(cluster.Of(1).history_conflict, Contains("stopped serving"));
  CHECK(cluster.Of(1).log_end == end);
}

TEST_CASE("Members that each list only themselves as voters don't pass for one healthy quorum", "[quorum]") {
  EmptyDisks cluster(3);
  SECTION("they start together") {
    cluster.StandAlone(/*lists_others=*/true);
    cluster.StartAll();
    CHECK(cluster.StaysLeaderless());
    CHECK_THAT(cluster.Of(2).not_ready, Contains("names other initial voters") && !Contains(" --"));
  }
  SECTION("they start one after the other") {
    cluster.StandAlone(/*lists_others=*/true);
    cluster.Run({1});
    REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"7"}).ok());
    cluster.Run({2});
    CHECK(cluster.Await([&] { return absl::StrContains(cluster.Of(2).not_ready, "quorate member set"); }));
    CHECK(cluster.AddVoter(1, 2).ok());
    CHECK(cluster.AwaitReady(2));
  }
  SECTION("each has founded already") {
    cluster.StandAlone(/*lists_others=*/false);
    cluster.StartAll();
    for (int id = 1; id <= 3; ++id) REQUIRE((cluster.AwaitReady(id) && cluster.Propose(id, {"1"}).ok()));
    cluster.CrashAll();
    cluster.StandAlone(/*lists_others=*/true);
    cluster.StartAll();
    for (int id = 1; id <= 3; ++id) CHECK(cluster.Await([&] { return !cluster.Of(id).history_conflict.empty(); }));
  }
}

TEST_CASE("A longer list of voters grows the quorum once the leader has it too", "[quorum]") {
  EmptyDisks cluster(3);
  cluster.ListSeats(1);
  cluster.Run({1});
  REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"7"}).ok());
  cluster.ListSeats(3);
  cluster.Run({2, 3});
  CHECK_FALSE(cluster.AwaitReady(2));
  CHECK_THAT(cluster.Of(2).not_ready, Contains("only observes"));
  cluster.Crash(1);
  cluster.Run({1});
  cluster.WriteToAll("1");
  CHECK(VotersOf(cluster, 1) == std::vector<int>{1, 2, 3});
  CHECK(cluster.At(3).machine->sum == 8);
}

TEST_CASE("A member keeps its committed records from voters that start from older copies", "[quorum][slow]") {
  const bool is_observer = GENERATE(false, true);
  const bool repeats_epoch = GENERATE(false, true);
  const bool stops_cleanly = GENERATE(false, true);
  const int later_writes = GENERATE(0, 20);
  CAPTURE(is_observer, repeats_epoch, stops_cleanly, later_writes);
  EmptyDisks cluster(is_observer ? 1 : 3);
  const std::vector<int> restored = is_observer ? std::vector{1} : std::vector{1, 2};
  const int newer = is_observer ? cluster.AddMember() : 3;
  cluster.Run(restored);
  cluster.Run({newer});
  cluster.WriteToAll("1");
  std::map<int, testing::SimDisk> spare;
  for (const int id : restored) spare[id] = cluster.At(id).files.SaveDisk();
  const auto swap_disks = [&] {
    for (const int id : restored) {
      cluster.Crash(id);
      cluster.At(id).files.LoadDisk(std::exchange(spare[id], cluster.At(id).files.SaveDisk()));
    }
    cluster.Run(restored);
  };
  if (repeats_epoch) {
    for (const int id : restored) cluster.Crash(id);
    cluster.Crash(newer);
    cluster.Run(restored);
    cluster.AwaitLeader();
    cluster.Run({newer});
  }
  cluster.WriteToAll("7");
  if (stops_cleanly) {
    bool stopped = false;
    cluster.At(newer).node->ShutdownAsync(absl::Seconds(5), [&](const absl::Status&) { stopped = true; });
    REQUIRE(cluster.Await([&] { return stopped; }));
    cluster.At(newer).node.reset();
  } else {
    cluster.Await([] { return false; }, absl::Seconds(10));
  }
  cluster.Crash(newer);

  swap_disks();
  REQUIRE(cluster.Read(cluster.AwaitLeader()).ok());
  for (int i = 0; i < later_writes; ++i) REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"100"}).ok());
  for (int start = 0; start < 3; ++start) {
    cluster.At(newer).fault = absl::OkStatus();
    cluster.Run({newer});
    REQUIRE(cluster.Await([&] { return !cluster.At(newer).fault.ok(); }));
    CHECK_THAT(std::string(cluster.At(newer).fault.message()), Contains("older copies"));
    cluster.Crash(newer);
  }

  swap_disks();
  cluster.AwaitLeader();
  cluster.Run({newer});
  cluster.WriteToAll("1");
  CHECK(cluster.At(newer).machine->sum == 9);
}

TEST_CASE("A member that a restored leader has contradicted takes no snapshot from it", "[quorum]") {
  EmptyDisks cluster(1);
  cluster.AddMember();
  cluster.segment_bytes = 8192;
  cluster.Run({1, 2});
  cluster.WriteToAll("1");
  const testing::SimDisk backup = cluster.At(1).files.SaveDisk();
  cluster.WriteToAll("7");
  cluster.Crash(1);
  cluster.At(1).files.LoadDisk(backup);
  cluster.Run({1});
  REQUIRE(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
  cluster.Crash(2);
  // The lineage would show the conflict before a snapshot is offered (M-93), but it has only the last 32 epochs.
  for (int epoch = 0; epoch < 40; ++epoch) {
    cluster.Crash(1);
    cluster.Run({1});
    REQUIRE(cluster.AwaitLeader() == 1);
  }
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 100; ++i) REQUIRE(cluster.Propose(1, {"100"}).ok());
    REQUIRE(cluster.TakeSnapshot(1).ok());
  }
  cluster.At(2).fault = absl::OkStatus();
  cluster.Run({2});
  REQUIRE(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
  CHECK_THAT(std::string(cluster.At(2).fault.message()), Contains("an earlier leader has contradicted"));
}

TEST_CASE("A reused epoch is noticed after its first batch was trimmed", "[quorum]") {
  EmptyDisks cluster(1);
  cluster.AddMember();
  cluster.Run({1, 2});
  cluster.WriteToAll("1");
  cluster.Crash(1);
  const testing::SimDisk backup = cluster.At(1).files.SaveDisk();
  cluster.Run({1});
  for (int i = 0; i < 10; ++i) cluster.WriteToAll("7");
  cluster.Await([] { return false; }, absl::Seconds(10));
  cluster.CrashAll();
  cluster.At(1).files.LoadDisk(backup);
  for (int start = 0; start < 3; ++start) {
    cluster.Run({1});
    for (int i = 0; i < 20; ++i) {
      REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"100"}).ok());
      if (start == 0 && i < 2) REQUIRE(cluster.TakeSnapshot(1).ok());
    }
    cluster.Await([] { return false; }, absl::Seconds(10));
    cluster.Crash(1);
  }
  cluster.Run({1, 2});
  CHECK(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
}

TEST_CASE("A repair gives up no committed record for a restored leader", "[quorum]") {
  const bool has_halted = GENERATE(false, true);
  const bool has_snapshot = GENERATE(false, true);
  EmptyDisks cluster(1);
  cluster.AddMember();
  cluster.Run({1, 2});
  cluster.WriteToAll("1");
  const testing::SimDisk backup = cluster.At(1).files.SaveDisk();
  for (const char* record : {"7654321", "1234567", "1", "1"}) cluster.WriteToAll(record);
  cluster.Await([] { return false; }, absl::Seconds(10));
  if (!has_halted) cluster.Crash(2);
  cluster.Crash(1);
  cluster.At(1).files.LoadDisk(backup);
  cluster.Run({1});
  if (has_halted) {
    REQUIRE(cluster.Await([&] { return !cluster.At(2).fault.ok(); }));
    cluster.Crash(2);
  }
  CHECK(InspectQuorumDirectory({.path = "/data", .segment_bytes = cluster.segment_bytes, .files = &cluster.At(2).files})
            .value()
            .contradicted == has_halted);
  for (int i = 0; i < 10; ++i) REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"100"}).ok());
  if (has_snapshot) REQUIRE(cluster.TakeSnapshot(1).ok());
  cluster.Damage(2, "7654321");
  CHECK(cluster.Start(2).ok() != has_halted);
  cluster.Await([] { return false; }, absl::Seconds(10));
  CHECK(absl::StrContains(cluster.At(2).files.Contents("/data/00000000000000000000.log"), "1234567"));
}

TEST_CASE("A member finds the leader although every other voter has a newer disk than its log names", "[quorum]") {
  EmptyDisks cluster(3);
  const int away = cluster.AddMember();
  cluster.ListSeats(3);
  cluster.Run({1, 2, 3, away});
  for (int turn = 0; turn < 2; ++turn) {
    if (turn == 1) {
      cluster.WriteToAll("7");
      cluster.Crash(away);
    }
    for (const int id : {1, 2, 3}) REQUIRE(cluster.AwaitReady(id));
    for (const int id : {1, 2, 3}) {
      cluster.Wipe(id, /*keeps_directory_id=*/false);
      cluster.Run({id});
      REQUIRE(cluster.AwaitReady(id));
    }
  }
  cluster.Run({away});
  cluster.WriteToAll("1");
  CHECK(cluster.At(away).machine->sum == 8);
}

TEST_CASE("A directory with a snapshot of another history doesn't start", "[quorum]") {
  EmptyDisks ours(1, /*seed=*/1), theirs(1, /*seed=*/2);
  for (EmptyDisks* cluster : {&ours, &theirs}) {
    cluster->StartAll();
    cluster->WriteToAll("7");
    REQUIRE(cluster->TakeSnapshot(1).ok());
    cluster->Crash(1);
  }
  const std::vector<std::string> names = theirs.At(1).files.List("/data").value();
  for (const std::string& name : names) {
    if (!absl::StartsWith(name, "0") || !absl::EndsWith(name, ".checkpoint")) continue;
    ours.At(1).files.SetContents("/data/" + name, theirs.At(1).files.Contents("/data/" + name));
  }
  const absl::Status started = ours.Start(1);
  CHECK_THAT(std::string(started.message()), Contains("is from history"));
}

TEST_CASE("The notes outlast any number of removed voters", "[quorum]") {
  Xoshiro random(1);
  raft::QuorumNotes notes{.history = raft::DrawHistoryId(raft::HistoryOrigin::kRecovered, &random), .host_version = 9};
  notes.parent = raft::DrawHistoryId(raft::HistoryOrigin::kAdopted, &random);
  std::vector<ReplicaKey> removed;
  for (uint64_t i = 0; i < 2 * limits::kRemovedVotersMax; ++i) {
    removed.push_back({NodeId(INT32_MAX), DirectoryId(Uuid(1, i))});
    removed = raft::WithNotes(removed, notes);
  }
  CHECK(removed.size() == limits::kRemovedVotersMax);
  CHECK(raft::NotesIn(removed) == notes);
}

}  // namespace
}  // namespace quorate::quorum
