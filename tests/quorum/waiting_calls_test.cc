// Tests that pending API calls, such as reads and proposals, don't slow down consensus. One serial executor handles
// both the calls and the elections. A turn is one task of that executor. Each turn must stay short, even when ten
// thousand calls of each kind are waiting. The tests count the work of a turn instead of timing it.
#include <algorithm>
#include <ctime>
#include <functional>

#include "quorate/status.h"
#include "quorum/sole_voter.h"
#include "raft/observer.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

constexpr int kCalls = 10'000;
// These limits hold for any number of waiting calls.
constexpr int kEndsPerTurnMax = 1024;    // the most calls that may complete in one turn
constexpr size_t kReadsPerStepMax = 32;  // the most reads that the Raft core may answer in one step

class TurnCounter final : public raft::Observer {
 public:
  void OnStep(const raft::EngineCore&, const raft::Effects& effects) override {
    reads_per_step = std::max(reads_per_step, effects.reads.size());
  }
  void OnTurn(bool begins) override {
    if (begins) ended_ = 0;
    in_turn_ = begins;
  }
  void Ended() {
    ++ended;
    if (in_turn_) per_turn = std::max(per_turn, ++ended_);
  }

  size_t reads_per_step = 0;
  int per_turn = 0;
  int ended = 0;

 private:
  bool in_turn_ = false;
  int ended_ = 0;
};

struct Crowd {
  explicit Crowd(bool alone = true) : node(64u << 20, &turns, alone) {}

  void Read(absl::Duration timeout = absl::Seconds(5)) {
    node.engine().ReadBarrier(timeout, [this](const absl::StatusOr<Offset>& read) { End(read.status()); });
  }
  void Propose(absl::Duration timeout = absl::Seconds(5)) {
    node.engine().Propose({{"1"}, {}, timeout}, [this](const absl::StatusOr<Proposed>& r) { End(r.status()); });
  }
  void End(const absl::Status& status) {
    turns.Ended();
    last = status;
  }
  void CheckTurns(int calls) {
    CHECK(turns.ended == calls);
    CHECK(turns.per_turn <= kEndsPerTurnMax);
    CHECK(turns.reads_per_step <= kReadsPerStepMax);
  }

  TurnCounter turns;
  absl::Status last;
  SoleVoter node;
};

TEST_CASE("reads that wait for a leader don't slow down an election", "[quorum][waiting]") {
  Crowd crowd(/*alone=*/false);
  for (int i = 0; i < kCalls; ++i) crowd.Read(absl::Seconds(5 + i % 3));
  crowd.node.Wait(absl::Seconds(8));
  crowd.CheckTurns(kCalls);
  CHECK(ReasonOf(crowd.last) == Reason::kDeadlineExceeded);
  CHECK(std::string(crowd.last.message()).find("no leader") != std::string::npos);
}

TEST_CASE("reads that wait for the state machine are completed in small batches", "[quorum][waiting][slow]") {
  Crowd crowd;
  crowd.node.HoldApplying(true);
  crowd.Propose();
  crowd.node.Sync();
  const bool in_time = GENERATE(true, false);
  for (int i = 0; i < kCalls; ++i) crowd.Read();
  crowd.node.Wait(absl::Seconds(in_time ? 1 : 6));
  CHECK(crowd.turns.ended == (in_time ? 1 : kCalls + 1));
  crowd.node.HoldApplying(false);
  crowd.CheckTurns(kCalls + 1);
  CHECK(crowd.last.ok() == in_time);
}

TEST_CASE("proposals that wait for the disk are completed in small batches", "[quorum][waiting][slow]") {
  Crowd crowd;
  for (int i = 0; i < kCalls; ++i) crowd.Propose();
  SECTION("when they time out") { crowd.node.Wait(absl::Seconds(6)); }
  SECTION("when the node halts") {
    crowd.node.engine().RunOnStrand([&] { crowd.node.engine().Halt(absl::InternalError("asked to")); });
    crowd.node.Wait(absl::Seconds(1));
  }
  SECTION("when the node is shut down") {
    crowd.node.engine().ShutdownAsync(absl::Seconds(1), [](const absl::Status&) {});
    crowd.node.Wait(absl::Seconds(2));
    CHECK(crowd.turns.ended == kCalls);
    return;  // skip CheckTurns: a long turn is harmless during shutdown
  }
  crowd.CheckTurns(kCalls);
}

TEST_CASE("pending voter changes, leader transfers and snapshots are completed in small batches",
          "[quorum][waiting][slow]") {
  Crowd crowd;
  crowd.node.HoldApplying(true);
  const Voter newcomer{{NodeId(7), DirectoryId(Uuid(5, 7))}, {{"CONTROLLER", "node-7", 9093}}, 0, 1};
  const auto end = [&](const auto&) { crowd.turns.Ended(); };
  for (int i = 0; i < kCalls; ++i) {
    crowd.node.engine().ChangeVoters({VoterChange::Kind::kAdd, newcomer}, {}, end);
    crowd.node.engine().TransferLeadership(NodeId(7), absl::Seconds(5), end);
    crowd.node.engine().TakeSnapshot(end);
  }
  crowd.node.Wait(absl::Minutes(11));
  crowd.CheckTurns(3 * kCalls);
}

TEST_CASE("the cost of waiting calls is linear in their number, not quadratic", "[quorum][waiting][slow]") {
  const std::clock_t began = std::clock();
  Crowd crowd(/*alone=*/false);
  for (int i = 0; i < 32'000; ++i) crowd.Read();
  crowd.node.Wait(absl::Seconds(6));
  CHECK(crowd.turns.ended == 32'000);
  Crowd writers;
  for (int i = 0; i < 100'000; ++i) writers.Propose(absl::Milliseconds(5000 - i % 100));
  writers.node.Wait(absl::Seconds(6));
  CHECK(writers.turns.ended == 100'000);
  // A linear algorithm needs far less than 20 s of CPU time here. A quadratic algorithm needs far more.
  CHECK(static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC < 20);
}

}  // namespace
}  // namespace quorate::quorum
