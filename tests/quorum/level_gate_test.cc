// Tests when a quorum's level rises, and whom it shuts out.
#include <cstdint>
#include <memory>
#include <utility>

#include "quorate/status.h"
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
  cluster.RunHeld(2);
  CHECK(cluster.Later(1).level == kNewLevel);
  CHECK(cluster.Later(3).leader == kNoNode);
  cluster.RunHeld(3);
  CHECK(cluster.Later(3).not_ready.empty());
}

TEST_CASE("A sole voter serves no older release, but a peer whose transport announces nothing", "[quorum]") {
  MixedReleases cluster(1);
  cluster.StartAll();
  REQUIRE(cluster.Later(1).level == kNewLevel);
  cluster.RunOld(cluster.AddMember());
  CHECK(cluster.Later(2).log_end == Offset(0));
  CHECK(cluster.CountLogged(1, "this quorum is at level") > 0);
  cluster.Restart(2, 0, kNewLevel);
  CHECK(cluster.Later(2).level == kNewLevel);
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

TEST_CASE("A hold below the first level is refused", "[quorum]") {
  QuorumCluster cluster(1);
  cluster.adjust = [](QuorumOptions& options) { options.level_max = 0; };
  CHECK(ReasonOf(cluster.Start(1)) == Reason::kInvalidArgument);
}

}  // namespace
}  // namespace quorate::quorum
