// The counterexamples of tests/models/damage.pml, on whole members and on the rules that they apply.
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quorum/log/damaged_log.h"
#include "quorum/quorum_cluster.h"
#include "raft/control_records.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// Loses messages without breaking a connection. The timeouts are so long that nobody notices within a second.
class MuffledCluster : public QuorumCluster {
 public:
  static constexpr const char* kRecord = "77000077";

  explicit MuffledCluster(int voters) : QuorumCluster(voters) {
    adjust = [](QuorumOptions& options) {
      options.timeouts.fetch = options.timeouts.silence_min = options.timeouts.disk_stall = absl::Seconds(3);
    };
    wrap_transport = [this](std::unique_ptr<Transport> inner) {
      return std::make_unique<Wire>(std::move(inner), links_);
    };
    StartAll();
    REQUIRE(Propose(AwaitLeader(), {"1"}).ok());
    Pass(absl::Seconds(1));
  }

  void Pass(absl::Duration time) {
    Await([] { return false; }, time);
  }
  // From now on, only these nodes reach each other.
  void Connect(std::set<int> nodes) { *links_ = std::move(nodes); }
  void RestartWithDamage(int id) {
    Crash(id);
    const auto names = At(id).files.List("/data");
    for (const std::string& name : *names) {
      const size_t at = At(id).files.Contents("/data/" + name).find(kRecord);
      if (at != std::string::npos) At(id).files.FlipBit("/data/" + name, at * 8);
    }
    REQUIRE(Start(id).ok());
    REQUIRE_FALSE(At(id).node->Describe().damage.empty());
  }
  bool Applies(int id) {
    return Await([&] { return At(id).machine->applied == std::vector<std::string>{"1", kRecord}; });
  }

 private:
  class Wire final : public Transport {
   public:
    Wire(std::unique_ptr<Transport> inner, std::shared_ptr<std::set<int>> links)
        : inner_(std::move(inner)), links_(std::move(links)) {}
    absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
      return inner_->Start(identity, handler);
    }
    void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
    void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
    void Send(Message message) override {
      if (links_->contains(message.from.id.value()) && links_->contains(message.to.id.value()))
        inner_->Send(std::move(message));
    }
    void Stop() override { inner_->Stop(); }

   private:
    const std::unique_ptr<Transport> inner_;
    const std::shared_ptr<std::set<int>> links_;
  };

  // The members outlive this field.
  const std::shared_ptr<std::set<int>> links_ = std::make_shared<std::set<int>>(std::set{1, 2, 3, 4});
};

TEST_CASE("R-11: a batch that is committed between two denials isn't given up", "[quorum]") {
  MuffledCluster cluster(3);
  const int leader = cluster.Leader(), damaged = leader % 3 + 1, holder = damaged % 3 + 1;
  cluster.At(leader).threads.Keep("quorate-log");
  cluster.Connect({leader, damaged});
  REQUIRE_FALSE(cluster.Propose(leader, {MuffledCluster::kRecord}, absl::Milliseconds(50)).ok());
  cluster.Connect({damaged, holder});
  cluster.RestartWithDamage(damaged);
  cluster.Pass(absl::Milliseconds(300));

  // The leader commits with the damaged member's acknowledgement, and crashes before its own sync.
  cluster.Connect({leader, holder});
  REQUIRE(cluster.Applies(holder));
  cluster.Connect({leader, damaged});
  cluster.At(leader).files.Crash();
  cluster.At(leader).threads.LetGo();
  cluster.Crash(leader);
  REQUIRE(cluster.Start(leader).ok());
  cluster.Pass(absl::Seconds(10));
  CHECK(cluster.CountLogged(damaged, "event=damaged_records_cut") == 0);
  cluster.Connect({1, 2, 3});
  CHECK(cluster.Applies(damaged));
}

TEST_CASE("R-11: a leader that removes itself is a witness", "[quorum]") {
  MuffledCluster cluster(4);
  const int leader = cluster.Leader(), damaged = leader % 4 + 1, holder = damaged % 4 + 1, other = holder % 4 + 1;
  cluster.Connect({leader, damaged});
  REQUIRE_FALSE(cluster.RemoveVoter(leader, cluster.At(leader).key, {.timeout = absl::Milliseconds(50)}).ok());
  REQUIRE_FALSE(cluster.Propose(leader, {MuffledCluster::kRecord}, absl::Milliseconds(50)).ok());
  cluster.Connect({damaged, holder, other});
  cluster.RestartWithDamage(damaged);
  cluster.Pass(absl::Milliseconds(300));
  CHECK(cluster.CountLogged(damaged, "event=damaged_records_cut") == 0);

  cluster.Connect({leader, holder});
  REQUIRE(cluster.Applies(leader));
  cluster.Connect({damaged, other});
  cluster.Pass(absl::Seconds(10));
  cluster.Connect({1, 2, 3, 4});
  CHECK(cluster.Applies(damaged));
}

// Node 1's log, whose last record is at offset 5, is of epoch 2, and is damaged.
DamagedLog LogWithGap(int voters, bool legible) {
  DamagedLog log;
  DamagedLog::VotersAt set{Offset(2), {}, {}};
  for (int id = 1; id <= voters; ++id) set.voters.push_back({ReplicaKey{NodeId(id)}, {}, 0, 1});
  log.NoteVoters(set);
  log.survey = {.end = Offset(6), .gaps = {{.begin = Offset(5), .end = Offset(6), .legible = legible}}};
  if (legible) log.survey.gaps.front().anchor = LogPosition{Epoch(2), Offset(6)};
  return log;
}

RepairResponse DenialIn(Epoch epoch) {
  return {.epoch = epoch, .anchor = Holds::kNo, .log_end = LogPosition{Epoch(1), Offset(5)}};
}

TEST_CASE("R-10: a batch of another epoch at the same offset is no copy", "[quorum]") {
  const int epoch = GENERATE(1, 2, 3);
  const RepairResponse answer{.batches = {*Batch::Make({Offset(5), Epoch(epoch)}, {"record"})}};
  CHECK(LogWithGap(3, /*legible=*/true).Proven(answer).size() == (epoch == 2 ? 1 : 0));
}

TEST_CASE("R-11: a deposed leader's log replaces nothing", "[quorum]") {
  const int epoch = GENERATE(1, 3);
  RepairResponse answer = DenialIn(Epoch(epoch));
  answer.leads = true;
  const auto verdict = LogWithGap(3, /*legible=*/true).Judge({{ReplicaKey{NodeId(2)}, answer}}, NodeId(1), Epoch(2));
  CHECK(verdict.has_value() == (epoch == 3));
}

TEST_CASE("R-11: a voter whose removal is in the snapshot is a witness if it may lead the gap's epoch", "[quorum]") {
  const ReplicaKey removed{NodeId(4)};
  DamagedLog log = LogWithGap(3, /*legible=*/true);
  DamagedLog::VotersAt set = log.voter_sets().rbegin()->second;
  set.removed = {removed};
  log.NoteVoters(set);
  log.survey.begin = Offset(4);
  log.survey.start_epoch = Epoch(1);
  bool is_witness = true;
  SECTION("the gap begins the epoch") {}
  SECTION("the log names the leader") {
    const NodeId leader(GENERATE(2, 4));
    const std::string record = raft::EncodeControlRecord(raft::LeaderChange{leader, {}, {}});
    REQUIRE(
        log.Visit(*Batch::Make({.base_offset = Offset(4), .epoch = Epoch(2), .kind = BatchKind::kControl}, {record}))
            .ok());
    is_witness = leader == removed.id;
  }
  SECTION("the epoch has a commit") {
    log.survey.start_epoch = Epoch(2);
    is_witness = false;
  }

  std::map<ReplicaKey, RepairResponse> answers;
  for (const int id : {2, 3}) answers[ReplicaKey{NodeId(id)}] = DenialIn(Epoch(2));
  CHECK(log.Judge(answers, NodeId(1), Epoch(2)).has_value() == !is_witness);
  answers[removed] = DenialIn(Epoch(2));
  CHECK(log.Judge(answers, NodeId(1), Epoch(2)).has_value());
}

TEST_CASE("R-11: of two voters, one can't deny a gap that may hide a voter change", "[quorum]") {
  const int voters = GENERATE(2, 3);
  const bool legible = GENERATE(false, true);
  std::map<ReplicaKey, RepairResponse> answers;
  for (int id = 2; id <= voters; ++id) answers[ReplicaKey{NodeId(id)}] = DenialIn(Epoch(2));
  const auto verdict = LogWithGap(voters, legible).Judge(answers, NodeId(1), Epoch(2));
  REQUIRE(verdict.has_value() == (legible || voters == 3));
  if (verdict.has_value()) CHECK(verdict->lost_end.has_value() == !legible);
}

}  // namespace
}  // namespace quorate::quorum
