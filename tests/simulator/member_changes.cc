#include "simulator/member_changes.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "simulator/supervised_quorum.h"
#include "testing/simulator/hooks.h"

namespace quorate::testing::simulator {
namespace {

constexpr int kMemberChangesPerRun = 4;
constexpr absl::Duration kMemberChangeMax = absl::Seconds(90);

Deployment DrawListedMembers(Random& random) {
  Deployment deployment{.voters = 3 + static_cast<int>(random.Below(3)), .founding = Founding::kAll};
  if (random.Below(2) == 0) deployment.snapshot_log_bytes = 512u << random.Below(5);
  deployment.network.delay = absl::Microseconds(100 << random.Below(8));
  deployment.network.reorder = random.Below(2) == 0;
  if (random.Below(3) == 0) deployment.network.loss_permille = 10;
  if (random.Below(3) == 0) deployment.network.duplicate_permille = 20;
  deployment.latencies.disk = absl::Microseconds(100 << random.Below(7));
  return deployment;
}

class MemberChanges {
 public:
  MemberChanges(uint64_t seed, const RunOptions& options)
      : hooks_(seed, /*buggify=*/false, options.mutant),
        scheduler_(seed * 37),
        random_(seed * 37 + 1),
        deployment_(DrawListedMembers(random_)),
        quorum_(&scheduler_, seed, deployment_, options) {}

  RunResult Go() {
    const Instant began = scheduler_.now();
    for (int i = 0; i < all_; ++i) quorum_.Start(i);
    Write();
    ExpectListedToVote();
    for (int n = 0; n < kMemberChangesPerRun && Fine(); ++n) {
      if (Below(2) == 0) {
        BootWithoutVolume(Below(all_));
      } else {
        Shrink(1 + Below(all_ - 1));
        StartRetired();
        Grow();
      }
      ExpectListedToVote();
    }
    result_.violation = quorum_.violation();
    result_.trace_hash = scheduler_.trace().value();
    result_.events = scheduler_.events();
    result_.simulated = scheduler_.now() - began;
    result_.network = quorum_.network().counters();
    result_.marks = hooks_.marks();
    result_.mutant_was_reached = hooks_.mutant_was_reached();
    return result_;
  }

 private:
  [[nodiscard]] bool Fine() const { return !quorum_.violation().has_value(); }
  int Below(int bound) { return static_cast<int>(random_.Below(static_cast<uint64_t>(bound))); }
  absl::Duration UpTo(int milliseconds) { return absl::Microseconds(Below(milliseconds * 1'000)); }
  void Count(FaultKind kind) { ++result_.faults[static_cast<size_t>(kind)]; }

  QuorumDescription Describe(int index) {
    if (quorum_.At(index).node != nullptr) return quorum_.At(index).node->Describe();
    QuorumDescription down;
    down.not_ready = "it is down";
    return down;
  }

  void RunFor(absl::Duration span) {
    const Instant end = scheduler_.now() + span;
    while (Fine() && scheduler_.RunNext(end)) {
    }
  }

  void Expect(absl::string_view what, absl::FunctionRef<bool()> condition) {
    const Instant end = scheduler_.now() + kMemberChangeMax;
    for (; Fine() && scheduler_.now() < end; RunFor(absl::Milliseconds(50))) {
      if (condition()) return;
    }
    std::string report = absl::StrCat("the operator waits in vain until ", what);
    for (int i = 0; i < all_; ++i) absl::StrAppend(&report, "\n  node ", i, ": ", Describe(i).not_ready);
    quorum_.Fail("I-36", report);
  }

  // The writer tries every member, also the retired ones, and checks each on the way.
  void Write() {
    scheduler_.After(UpTo(80), EventKind::kClient, Scheduler::kNobody, [this] { Write(); });
    const int index = Below(all_);
    QuorumNode* const node = quorum_.At(index).node.get();
    if (node == nullptr) return;
    CheckMember(node->Describe());
    const StateId record = ++result_.calls;
    node->Propose({.records = {absl::StrCat(record)}}, [this, record](const absl::StatusOr<Proposed>& proposed) {
      if (!proposed.ok()) return;
      ++result_.succeeded;
      if (!quorum_.AreOnOneLine(record, acknowledged_))
        quorum_.Fail("I-32", absl::StrCat("the leader that acknowledges record ", record, " lacks ", acknowledged_));
      acknowledged_ = std::max(acknowledged_, record);
    });
  }

  // ---- Faults ----

  void Disturb() {
    for (int left = Below(3); left > 0; --left) {
      RunFor(UpTo(1'000));
      const int victim = Below(all_);
      quorum_.Kill(victim, UpTo(1'000));
      Count(FaultKind::kPowerLoss);
    }
    RunFor(UpTo(3'000));
  }

  // Returns the disk that the member had.
  SimDisk SwapDisk(int index, SimDisk disk) {
    quorum_.Kill(index, UpTo(500));
    SimDisk old = quorum_.At(index).files.SaveDisk();
    quorum_.ReplaceDisk(index, std::move(disk));
    Count(FaultKind::kReplaceDisk);
    return old;
  }

  // The volume returns before, during or after its replacement.
  void BootWithoutVolume(int index) {
    SimDisk volume = SwapDisk(index, SimDisk());
    Disturb();
    SwapDisk(index, std::move(volume));
    Disturb();
  }

  // They still have the long list.
  void StartRetired() {
    for (int i = listed_; i < all_; ++i) {
      if (Below(2) == 0) SwapDisk(i, SimDisk());
      quorum_.At(i).stays_down = Below(3) == 0;
      quorum_.Start(i);
    }
    Disturb();
    ExpectListedToVote();
  }

  // ---- The operator ----

  void ChangeVoter(const Voter& voter, bool adds) {
    const auto is_done = std::make_shared<bool>(false);
    Expect(absl::StrCat("voter ", voter.key.ToString(), adds ? " is added" : " is removed"), [&] {
      // Each open call has a reference. None may outlast this step, because it could undo the next.
      if (is_done.use_count() > 1) return false;
      for (int i = 0; i < all_ && !*is_done; ++i) {
        if (Describe(i).role != ReplicaRole::kLeader) continue;
        const auto done = [is_done](const absl::Status& result) { *is_done |= result.ok(); };
        QuorumNode& leader = *quorum_.At(i).node;
        adds ? leader.AddVoter(voter, {}, done) : leader.RemoveVoter(voter.key, {}, done);
      }
      return *is_done;
    });
  }

  void RestartWithList(int members, int listed) {
    for (int i = 0; i < members; ++i) {
      quorum_.At(i).listed = listed;
      quorum_.Kill(i, UpTo(100));
      Expect("a restarted member is ready", [&] { return Describe(i).not_ready.empty(); });
    }
  }

  void Shrink(int size) {
    const QuorumDescription before = Describe(0);
    for (int i = all_ - 1; i >= size; --i) {
      const ReplicaStatus& leaving = before.voters[static_cast<size_t>(i)];
      const Voter voter{leaving.key, leaving.endpoints};
      ChangeVoter(voter, /*adds=*/false);
      removed_[voter.key] = voter;
      RunFor(UpTo(200));
      quorum_.At(i).stays_down = true;
      quorum_.Kill(i, absl::ZeroDuration());
    }
    listed_ = size;
    RestartWithList(size, size);
  }

  // A member on an empty volume joins by itself, and one on its removed volume says what it needs.
  void Grow() {
    const int size = std::exchange(listed_, all_);
    RestartWithList(size, all_);
    for (int i = size; i < all_; ++i) {
      quorum_.At(i).stays_down = false;
      quorum_.Start(i);
      const ReplicaKey key = Describe(i).self;
      if (!removed_.contains(key)) continue;
      Expect("a removed member names the remedy", [&] { return absl::StrContains(Describe(i).not_ready, "AddVoter"); });
      Disturb();
      ChangeVoter(removed_.extract(key).mapped(), /*adds=*/true);
    }
  }

  // ---- Checks ----

  void CheckMember(const QuorumDescription& member) {
    if (member.not_ready.empty() && !member.is_voter)
      quorum_.Fail("I-36", absl::StrCat("node ", member.self.id.value(), " is listed and ready, but doesn't vote"));
    newest_epoch_ = std::max(newest_epoch_, member.epoch);
    if (member.role != ReplicaRole::kLeader || member.epoch < newest_epoch_) return;
    for (const ReplicaStatus& voter : member.voters) {
      if (voter.key.id.value() >= listed_ || removed_.contains(voter.key))
        quorum_.Fail("I-36", absl::StrCat("the retired member ", voter.key.ToString(), " votes again"));
    }
  }

  void ExpectListedToVote() {
    const StateId newest_call = result_.calls;
    Expect("all listed members vote, and have a new record", [&] {
      const QuorumDescription first = Describe(0);
      if (std::ssize(first.voters) != listed_ || first.committed_voters.has_value()) return false;
      for (int i = 0; i < listed_; ++i) {
        const QuorumDescription member = Describe(i);
        const bool votes = member.not_ready.empty() && first.voters[static_cast<size_t>(i)].key == member.self;
        if (!votes || quorum_.At(i).state <= newest_call) return false;
      }
      return true;
    });
  }

  RunHooks hooks_;
  Scheduler scheduler_;
  Xoshiro random_;
  const Deployment deployment_;
  const int all_ = deployment_.voters;
  int listed_ = all_;                    // the members from here on are retired
  std::map<ReplicaKey, Voter> removed_;  // by the operator, and not added since
  Epoch newest_epoch_;
  RunResult result_;
  StateId acknowledged_ = 0;
  SupervisedQuorum quorum_;  // last: its processes complete their proposals when they end
};

}  // namespace

RunResult RunMemberChanges(uint64_t seed, const RunOptions& options) { return MemberChanges(seed, options).Go(); }

}  // namespace quorate::testing::simulator
