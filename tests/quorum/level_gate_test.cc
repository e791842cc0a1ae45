// Tests when a quorum's level rises, and whom it shuts out.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/status.h"
#include "quorum/engine.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

constexpr int16_t kOldLevel = kQuorumLevelMin;
constexpr int16_t kNewLevel = kQuorumLevelMax;

class AnnouncesLevel final : public Transport {
 public:
  AnnouncesLevel(std::unique_ptr<Transport> inner, int16_t level) : inner_(std::move(inner)), level_(level) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    TransportIdentity announced = identity;
    announced.quorate_version = level_;
    return inner_->Start(announced, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override { inner_->Send(std::move(message)); }
  void Stop() override { inner_->Stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
  const int16_t level_;
};

class MixedReleases : public QuorumCluster {
 public:
  using QuorumCluster::QuorumCluster;

  void Restart(int id, int16_t announced, int level_max) {
    adjust = [this, level_max](QuorumOptions& options) {
      options.level_max = level_max;
      if (At(options.self.id.value()).initial_voters.size() == 1) options.bootstrap_servers.clear();
    };
    wrap_transport = [announced](std::unique_ptr<Transport> inner) {
      return std::make_unique<AnnouncesLevel>(std::move(inner), announced);
    };
    Crash(id);
    REQUIRE(Start(id).ok());
  }
  void RunOld(int id) { Restart(id, kOldLevel, kOldLevel); }
  void RunHeld(int id) { Restart(id, kNewLevel, kOldLevel); }
  void RunNew(int id) { Restart(id, kNewLevel, kNewLevel); }
  QuorumDescription Later(int id) {
    Await([] { return false; }, absl::Seconds(10));
    return At(id).node->Describe();
  }
};

// Fills the directories of three voters as an earlier release did at `level`. A bare engine notes only the level that
// it is granted.
class LowLevelWriters {
 public:
  LowLevelWriters(QuorumCluster& cluster, int16_t level)
      : cluster_(cluster), network_(InProcessNetwork::Create(&cluster.executor(), &cluster.clock())) {
    for (int id = 1; id <= 3; ++id) Start(cluster.At(id), level);
  }

  void Write(const std::string& record) {
    cluster_.Await([] { return false; }, absl::Seconds(5));
    bool is_written = false;
    for (const auto& writer : writers_) {
      writer->engine->Propose({.records = {record}}, [&](const auto& result) { is_written |= result.ok(); });
    }
    cluster_.Await([] { return false; }, absl::Seconds(5));
    REQUIRE(is_written);
  }

 private:
  struct Writer final : CommitSink {
    void Commit(CommittedChunk chunk) override {
      for (const auto& waiter : chunk.proposals) waiter->Complete(Proposed{waiter->base_offset, waiter->epoch, {}});
      engine->Applied(chunk.end());
    }
    void LeadershipChanged(const Leadership& /*leadership*/) override {}
    void Halted(const absl::Status& /*cause*/) override {}

    std::unique_ptr<DataDirectory> directory;
    std::unique_ptr<Engine> engine;
  };

  void Start(QuorumCluster::Member& member, int16_t level) {
    Writer& writer = *writers_.emplace_back(std::make_unique<Writer>());
    FileStorageOptions storage{.path = "/data", .segment_bytes = cluster_.segment_bytes, .files = &member.files};
    storage.executors = &member.threads;
    storage.clock = &cluster_.clock();
    writer.directory = DataDirectory::Open(storage).value();
    QuorumOptions options;
    options.cluster_id = writer.directory->identity().cluster_id;
    options.self = member.key;
    options.initial_voters = member.initial_voters;
    QuorumDependencies dependencies;
    dependencies.log = writer.directory->MakeLogStore();
    dependencies.election_state = writer.directory->MakeElectionStateStore();
    dependencies.transport = network_->MakeTransport(member.endpoint);
    dependencies.clock = &cluster_.clock();
    dependencies.random = &random_;
    dependencies.executors = &member.threads;
    dependencies.log_sink = NullLogSink();
    FillDefaults(&dependencies);
    writer.engine = std::make_unique<Engine>(std::move(options), std::move(dependencies), &writer);
    REQUIRE(writer.engine->Start().ok());
    if (level > 1) writer.engine->RunOnStrand([&writer, level] { writer.engine->level_gate().Grant(level); });
  }

  QuorumCluster& cluster_;
  Xoshiro random_{7};
  std::shared_ptr<InProcessNetwork> network_;
  std::vector<std::unique_ptr<Writer>> writers_;
};

std::string RefusalAt(QuorumCluster& cluster, int id) {
  for (const HealthProblem& problem : cluster.At(id).node->Describe().problems) {
    if (problem.kind == "peer_too_old") return problem.message;
  }
  return "";
}

TEST_CASE("M-51: a low level's log rises before the first proposal, also without a voter", "[quorum]") {
  const int16_t stored = GENERATE(int16_t{1}, int16_t{3}, int16_t{5});
  const int level_max = GENERATE(1, int{kNewLevel});
  CAPTURE(stored, level_max);
  MixedReleases cluster(3);
  LowLevelWriters(cluster, stored).Write("5");

  // The third voter stays away.
  for (const int id : {1, 2}) cluster.Restart(id, kNewLevel, level_max);
  int leader = 0;
  REQUIRE(cluster.Await([&] {
    for (const int id : {1, 2}) {
      if (cluster.At(id).node->Describe().role == ReplicaRole::kLeader) leader = id;
    }
    return leader != 0;
  }));
  const QuorumDescription elected = cluster.At(leader).node->Describe();
  REQUIRE(elected.high_watermark < elected.log_end);
  const Proposed first = cluster.Propose(leader, {"1"}).value();
  CHECK(first.base_offset == elected.log_end + 1);  // behind the note
  CHECK(first.results.at(0) == "6");
  CHECK(cluster.At(leader).machine->last_time != absl::InfinitePast());
  for (const int id : {1, 2}) CHECK(cluster.Later(id).level == kOldLevel);

  cluster.Restart(3, kNewLevel, level_max);
  CHECK(cluster.Later(3).level == (level_max == kNewLevel ? kNewLevel : kOldLevel));
  CHECK(cluster.At(3).machine->sum == 6);
}

TEST_CASE("M-112: records from before level 3 have no time, also when they are replayed after the rise", "[quorum]") {
  const int16_t stored = GENERATE(int16_t{1}, int16_t{3});
  MixedReleases cluster(3);
  LowLevelWriters(cluster, stored).Write("5");
  for (int start = 0; start < 2; ++start) {
    for (int id = 1; id <= 3; ++id) cluster.RunNew(id);
    REQUIRE(cluster.Later(1).level == kNewLevel);
    CHECK(cluster.At(1).machine->sum == 5);
    CHECK((cluster.At(1).machine->last_time == absl::InfinitePast()) == (stored < 3));
  }
}

TEST_CASE("A quorum that is founded without one voter begins at the lowest level", "[quorum]") {
  QuorumCluster cluster(3);
  cluster.adjust = [](QuorumOptions& options) { options.founding = Founding::kMajority; };
  for (const int id : {1, 2}) REQUIRE(cluster.Start(id).ok());
  const QuorumDescription founded = cluster.At(cluster.AwaitLeader()).node->Describe();
  CHECK(founded.level == kQuorumLevelMin);
  CHECK(founded.log_end == Offset(3));  // the first batch
}

TEST_CASE("A new quorum has the newest level from its first record on", "[quorum]") {
  QuorumCluster cluster(GENERATE(1, 3));
  cluster.StartAll();
  CHECK(cluster.At(cluster.AwaitLeader()).node->Describe().level == kNewLevel);
}

TEST_CASE("M-51: the level rises once every voter and observer knows it", "[quorum][slow]") {
  const int last = GENERATE(3, 4);
  MixedReleases cluster(3);
  cluster.AddMember();
  for (int id = 1; id <= 4; ++id) cluster.RunOld(id);
  for (int id = 1; id <= 4; ++id) {
    CHECK(cluster.Later(1).level == kOldLevel);
    if (id != last) cluster.RunNew(id);
  }
  REQUIRE(cluster.Transfer(cluster.Later(1).leader.value(), NodeId(1)).ok());
  CHECK(cluster.Later(1).level == kOldLevel);
  CHECK(cluster.CountLogged(1, "runs an older release") > 0);
  cluster.RunNew(last);
  for (int id = 1; id <= 4; ++id) CHECK(cluster.Later(id).level == kNewLevel);
}

TEST_CASE("A held level allows a rollback, and doesn't rise while a voter is down", "[quorum]") {
  MixedReleases cluster(3);
  for (int id = 1; id <= 3; ++id) cluster.RunHeld(id);
  CHECK(cluster.Later(1).level == kOldLevel);
  for (int id = 1; id <= 3; ++id) cluster.RunNew(id);
  REQUIRE(cluster.AwaitLeader() != 0);
  cluster.Crash(3);
  CHECK(cluster.Later(1).level == kOldLevel);
  cluster.RunOld(3);
  CHECK(cluster.Later(3).not_ready.empty());
}

TEST_CASE("M-51: a risen level outlasts snapshots, restarts and a hold, and shuts an older release out", "[quorum]") {
  MixedReleases cluster(3);
  cluster.StartAll();
  for (int snapshots = 0; snapshots < 2; ++snapshots) {
    REQUIRE(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
    for (int id = 1; id <= 3; ++id) REQUIRE((cluster.Read(id).ok() && cluster.TakeSnapshot(id).ok()));
  }
  cluster.CrashAll();
  cluster.RunOld(3);
  cluster.RunHeld(1);
  CHECK(cluster.Later(1).leader == kNoNode);
  CHECK_THAT(cluster.Later(1).not_ready, matchers::Contains("node 3 knows levels up to 6"));
  cluster.RunHeld(2);
  CHECK(cluster.Later(1).level == kNewLevel);
  CHECK(cluster.Later(3).leader == kNoNode);
  cluster.RunHeld(3);
  CHECK(cluster.Later(3).not_ready.empty());
}

TEST_CASE("A sole voter serves no older release", "[quorum]") {
  MixedReleases cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.Later(1).level == kNewLevel);
  cluster.RunOld(cluster.AddMember());
  CHECK(cluster.Later(2).log_end == Offset(0));
  CHECK(cluster.CountLogged(1, "this quorum is at level") > 0);
  cluster.RunNew(2);
  CHECK(cluster.Later(2).level == kNewLevel);
}

TEST_CASE("A peer that announces a low level or none is refused, and the refusal names the step", "[quorum]") {
  const int16_t announced = GENERATE(int16_t{0}, int16_t{5});
  const int voters = GENERATE(1, 3);
  CAPTURE(announced, voters);
  MixedReleases cluster(voters);
  for (int id = 1; id <= voters; ++id) cluster.RunHeld(id);
  REQUIRE(cluster.Later(1).level == kOldLevel);
  const int peer = cluster.AddMember();
  cluster.Restart(peer, announced, kOldLevel);
  CHECK(cluster.Later(peer).log_end == Offset(0));
  CHECK(cluster.CountLogged(1, "stop all processes and start them with this release, or upgrade to 1.1 first") > 0);
  CHECK_THAT(RefusalAt(cluster, 1), matchers::Contains(announced == 0 ? "announces no level" : "levels up to 5") &&
                                        matchers::Contains("upgrade to 1.1"));
  cluster.RunOld(peer);
  CHECK(cluster.Later(peer).not_ready.empty());
  CHECK(RefusalAt(cluster, 1).empty());
}

TEST_CASE("M-46: a quorum of an older release reaches a sole founder that has lost its disk", "[quorum]") {
  MixedReleases cluster(3);
  for (int id = 1; id <= 3; ++id) cluster.RunOld(id);
  const HistoryId history = cluster.Later(1).history;
  cluster.CrashAll();
  cluster.ReplaceDisk(1);
  cluster.At(1).initial_voters = {{cluster.At(1).key, {cluster.At(1).endpoint}}};
  cluster.RunNew(1);
  REQUIRE(cluster.Later(1).level == kNewLevel);
  for (const int id : {2, 3}) cluster.RunOld(id);
  CHECK(cluster.Later(1).history == history);
  CHECK(cluster.Later(1).level == kOldLevel);
}

TEST_CASE("A hold below the lowest level counts as that level, with a warning", "[quorum]") {
  const int level_max = GENERATE(0, 5, 6);
  MixedReleases cluster(1);
  cluster.Restart(1, kNewLevel, level_max);
  CHECK(cluster.Later(1).level == 6);
  CHECK(cluster.CountLogged(1, "event=level_max_too_low") == (level_max < 6 ? 1 : 0));
}

}  // namespace
}  // namespace quorate::quorum
