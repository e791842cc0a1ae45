#include "simulator/disasters.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_recovery.h"
#include "simulator/forgotten_vote.h"
#include "simulator/supervised_quorum.h"
#include "storage/layout.h"
#include "testing/simulator/disk_rot.h"
#include "testing/simulator/hooks.h"

namespace quorate::testing::simulator {
namespace {

constexpr int kDisastersPerRun = 4;
constexpr int kLostVotesPerRun = 2;
constexpr absl::Duration kSelfHealingMax = absl::Seconds(90);
constexpr absl::Duration kDetectionMax = absl::Seconds(8);  // of damage, and of a second history within reach
constexpr absl::Duration kOperatorsPatience = absl::Seconds(15);

Deployment DrawDeployment(Random& random) {
  constexpr int kVoters[] = {2, 3, 3, 3, 3, 3, 4, 5};
  Deployment deployment;
  deployment.voters = kVoters[random.Below(std::size(kVoters))];
  deployment.style = static_cast<Deployment::Style>(random.Below(3));
  deployment.founding = static_cast<Founding>(random.Below(2));
  if (random.Below(2) == 0) deployment.snapshot_log_bytes = 512u << random.Below(5);
  deployment.network.delay = absl::Microseconds(100 << random.Below(8));
  deployment.network.reorder = random.Below(2) == 0;
  if (random.Below(3) == 0) deployment.network.loss_permille = 10;
  if (random.Below(3) == 0) deployment.network.duplicate_permille = 20;
  deployment.latencies.disk = absl::Microseconds(100 << random.Below(7));
  return deployment;
}

class Disasters {
 public:
  Disasters(uint64_t seed, const RunOptions& options)
      : hooks_(seed, /*buggify=*/false, options.mutant),
        scheduler_(seed * 31),
        random_(seed * 31 + 1),
        deployment_(DrawDeployment(random_)),
        quorum_(&scheduler_, seed, deployment_, options) {
    all_.resize(static_cast<size_t>(deployment_.voters));
    std::iota(all_.begin(), all_.end(), 0);
  }

  RunResult Go() {
    const Instant began = scheduler_.now();
    quorum_.Trace(absl::StrCat("voters=", all_.size(), " style=", static_cast<int>(deployment_.style),
                               " founding=", static_cast<int>(deployment_.founding)));
    for (const int i : all_) quorum_.Kill(i, UpTo(OneIn(3) ? 3'000 : 5));
    Write();
    if (OneIn(2)) Disturb();
    ExpectHealth();
    for (int n = 0; n < kDisastersPerRun && Fine(); ++n) {
      OneIn(5) ? RestoreBackups() : LoseVolumes();
      ExpectHealth();
    }
    LoseVotes();
    if (Fine()) ForbidFounding();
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
  bool OneIn(uint64_t n) { return random_.Below(n) == 0; }
  absl::Duration UpTo(uint64_t milliseconds) { return absl::Microseconds(random_.Below(milliseconds * 1'000)); }
  int AnyOf(const std::vector<int>& members) { return members[random_.Below(members.size())]; }
  void Count(FaultKind kind) { ++result_.faults[static_cast<size_t>(kind)]; }

  void RunFor(absl::Duration span) {
    const Instant end = scheduler_.now() + span;
    while (Fine() && scheduler_.RunNext(end)) {
    }
  }

  bool RunUntil(absl::FunctionRef<bool()> condition, absl::Duration limit) {
    const Instant end = scheduler_.now() + limit;
    while (Fine() && scheduler_.now() < end && !condition()) RunFor(absl::Milliseconds(50));
    return condition();
  }

  QuorumDescription Describe(int index) {
    if (quorum_.At(index).node != nullptr) return quorum_.At(index).node->Describe();
    QuorumDescription down;
    down.not_ready = "it is down";
    return down;
  }

  // ---- The writer tries every member, so it finds every leader. ----

  void Write() {
    scheduler_.After(UpTo(80), EventKind::kClient, Scheduler::kNobody, [this] { Write(); });
    QuorumNode* const node = quorum_.At(AnyOf(all_)).node.get();
    if (node == nullptr || !is_writing_) return;
    const StateId record = ++result_.calls;
    node->Propose({.records = {absl::StrCat(record)}}, [this, record](const absl::StatusOr<Proposed>& proposed) {
      if (proposed.ok()) Acknowledged(record);
    });
  }

  void Acknowledged(StateId record) {
    ++result_.succeeded;
    if (quorum_.AreOnOneLine(record, acknowledged_)) {
      acknowledged_ = std::max(acknowledged_, record);
    } else if (!may_fork_ || quorum_.Includes(record, shared_)) {
      quorum_.Fail("I-32",
                   absl::StrCat("record ", record, " is acknowledged by a leader that lacks the acknowledged record ",
                                acknowledged_));
    }
  }

  // ---- Faults ----

  void Isolate(int index, bool cut) {
    for (const int other : all_) {
      quorum_.network().Cut(index, other, cut);
      quorum_.network().Cut(other, index, cut);
    }
  }

  // The pauses are often short, so that members restart in the middle of a founding or a catch-up.
  void Disturb() {
    for (uint64_t left = 1 + random_.Below(6); left > 0; --left) {
      RunFor(UpTo(OneIn(2) ? 150 : 1'500));
      const int victim = AnyOf(all_);
      const uint64_t kind = random_.Below(3);
      Count(kind == 0 ? FaultKind::kIsolate : FaultKind::kPowerLoss);
      if (kind == 0) Isolate(victim, OneIn(2));
      for (const int i : all_) {
        if (kind == 1 || (kind == 2 && i == victim)) quorum_.Kill(i, UpTo(i == victim ? 4'000 : 100));
      }
    }
    RunFor(UpTo(3'000));
    for (const int i : all_) Isolate(i, false);
  }

  void Wipe(int index) {
    quorum_.Kill(index, UpTo(OneIn(2) ? 20 : 1'000));
    quorum_.ReplaceDisk(index, SimDisk());
    Count(FaultKind::kReplaceDisk);
  }

  // Damages a snapshot or a batch, of records that every member has had. A snapshot is damaged only while its member is
  // down.
  void FlipBit(int index) {
    const bool is_down = OneIn(2);
    if (is_down) quorum_.Kill(index, UpTo(500));
    SimFileSystem& files = quorum_.At(index).files;
    const std::string directory = quorum_.StorageOf(index).path;
    std::vector<std::pair<std::string, Frame>> places;
    for (const std::string& name : files.List(directory).value_or(std::vector<std::string>())) {
      const std::string path = storage::JoinPath(directory, name);
      const std::optional<LogPosition> snapshot = storage::ParseSnapshotName(name);
      if (is_down && snapshot.has_value() && snapshot->end <= shared_end_)
        places.emplace_back(path, Frame{.bytes = files.Contents(path).size()});
      if (!storage::ParseSegmentName(name).has_value()) continue;
      int64_t synced = 0;
      std::vector<Frame> frames = FramesOf(files.Contents(path), &synced);
      std::erase_if(frames,
                    [&](const Frame& frame) { return frame.end_offset > std::min(synced, shared_end_.value()); });
      if (!frames.empty()) places.emplace_back(path, frames[random_.Below(frames.size())]);
    }
    if (places.empty()) return;
    const auto& [path, frame] = places[random_.Below(places.size())];
    quorum_.Trace(absl::StrCat("machine ", index, ": rots in ", path, " at offset ", frame.base_offset));
    files.FlipBit(path, frame.position * 8 + random_.Below(frame.bytes * 8));
    Count(FaultKind::kBitFlip);
  }

  void LoseVolumes() {
    const size_t tolerated = (all_.size() - 1) / 2;
    const size_t count = 1 + random_.Below(tolerated == 0 || OneIn(3) ? all_.size() - 1 : tolerated);
    std::vector<int> survivors = all_;
    std::vector<int> lost;
    while (lost.size() < count) std::erase(survivors, lost.emplace_back(AnyOf(survivors)));
    const bool is_calm = OneIn(4);
    const int lagging = AnyOf(survivors);
    if (!is_calm && OneIn(2)) Isolate(lagging, true);
    RunFor(UpTo(5'000));
    if (OneIn(2)) Isolate(lagging, false);

    const bool has_founder = deployment_.style == Deployment::Style::kSoleFounder;
    const bool can_found = has_founder ? std::ranges::count(lost, 0) > 0 : count > all_.size() / 2;
    if (has_founder && can_found) quorum_.At(0).lists_peers = OneIn(2);
    may_fork_ = can_found && !never_founds_ &&
                (!quorum_.At(0).lists_peers || (!is_calm && deployment_.founding == Founding::kMajority));
    for (const int i : lost) {
      quorum_.At(i).may_halt = may_fork_;  // a second history is far behind one that was ever recovered
      Wipe(i);
    }
    const bool heals_alone = count <= tolerated && !may_fork_;
    const bool rots = heals_alone && OneIn(2);
    if (rots) FlipBit(AnyOf(survivors));
    if (!is_calm) Disturb();
    if (rots) RunFor(kDetectionMax);
    if (heals_alone) return;

    if (may_fork_) RunFor(kDetectionMax);
    if (RunUntil([&] { return IsHealthy(); }, kOperatorsPatience)) return;
    ExpectAdvice(survivors, /*needs_recovery=*/count > tolerated);
    if (count > tolerated) return Recover(survivors);
    quorum_.At(0).lists_peers = true;
    for (const int i : lost) {
      if (Describe(i).history != history_) Wipe(i);
    }
  }

  // Only a reused directory id lets a new disk stand in for the one that has voted.
  void LoseVotes() {
    if (deployment_.style != Deployment::Style::kFixedDirectories || all_.size() < 3) return;
    for (int n = 0; n < kLostVotesPerRun && Fine(); ++n) {
      if (ForgetAVote(quorum_, scheduler_, random_, all_, [this](bool on) { is_writing_ = on; }))
        Count(FaultKind::kReplaceDisk);
      ExpectHealth();
    }
  }

  // The operator sets Founding::kNever, as the guide says. Then all members start on a wrong path, and volumes are
  // lost.
  void ForbidFounding() {
    never_founds_ = true;
    std::vector<SimDisk> disks;
    StopAll();
    for (const int i : all_) {
      quorum_.At(i).adjust = [](QuorumOptions& options, QuorumDependencies&) { options.founding = Founding::kNever; };
      disks.push_back(quorum_.At(i).files.SaveDisk());
      quorum_.ReplaceDisk(i, SimDisk());
      Release(i);
    }
    Disturb();
    const auto has_log = [this](int i) { return Describe(i).log_end > Offset(0); };
    if (RunUntil([&] { return std::ranges::any_of(all_, has_log); }, kDetectionMax))
      return quorum_.Fail("I-32", "members found a quorum in spite of Founding::kNever:" + Reports());
    StopAll();
    for (const int i : all_) {
      quorum_.ReplaceDisk(i, disks[static_cast<size_t>(i)]);
      Release(i);
    }
    ExpectHealth();
    if (!Fine()) return;
    LoseVolumes();
    ExpectHealth();
  }

  void RestoreBackups() {
    std::vector<SimDisk> backups;
    for (const int i : all_) {
      RunFor(UpTo(2'000));
      backups.push_back(quorum_.At(i).files.SaveDisk());
      backups.back().Crash(Survival::kRandom, &random_);
    }
    RunFor(UpTo(2'000));
    StopAll();
    std::vector<int> restored = all_;
    while (restored.size() > 1 && OneIn(2)) std::erase(restored, AnyOf(restored));
    for (const int i : restored) quorum_.ReplaceDisk(i, backups[static_cast<size_t>(i)]);
    Count(FaultKind::kRollBack);
    Recover(restored);
  }

  // ---- The operator ----

  void StopAll() {
    for (const int i : all_) {
      quorum_.At(i).stays_down = true;
      quorum_.Kill(i, absl::ZeroDuration());
    }
  }

  void Release(int index) {
    quorum_.At(index).stays_down = false;
    quorum_.Start(index);
  }

  // "A lost majority" in the manual. Sometimes the operator starts a survivor before the step that lets it rejoin.
  void Recover(const std::vector<int>& survivors) {
    StopAll();
    quorum_.At(0).lists_peers = true;
    std::pair<LogPosition, int> best;
    for (const int i : survivors) {
      const absl::StatusOr<StoredQuorum> stored = InspectQuorumDirectory(quorum_.StorageOf(i));
      if (!Succeeds(stored.status())) return;
      best = std::max(best, {stored->log_end, i});
    }
    quorum_.Trace(absl::StrCat("machine ", best.second, ": forms a new quorum"));
    const absl::StatusOr<Epoch> epoch = FormNewQuorum(quorum_.StorageOf(best.second), random_);
    if (!Succeeds(epoch.status())) return;
    // A power cut may have taken records that the member had applied, but none that all had at the last check.
    quorum_.At(best.second).held = acknowledged_ = shared_;
    may_fork_ = false;
    Release(best.second);
    for (const int i : all_) {
      if (i == best.second) continue;
      if (std::ranges::count(survivors, i) == 0) {
        quorum_.ReplaceDisk(i, SimDisk());
      } else {
        if (OneIn(3)) RunLeftBehind(i);
        if (!Succeeds(RejoinQuorum(quorum_.StorageOf(i), *epoch).status())) return;
        quorum_.ReleaseDisk(i);
      }
      Release(i);
      RunFor(UpTo(500));
    }
  }

  void RunLeftBehind(int index) {
    quorum_.At(index).may_halt = true;
    Release(index);
    RunFor(UpTo(3'000));
    quorum_.Kill(index, absl::ZeroDuration());
    quorum_.At(index).may_halt = false;
  }

  bool Succeeds(const absl::Status& step) {
    if (!step.ok()) quorum_.Fail("I-26", absl::StrCat("a step of the recovery fails: ", step.message()));
    return step.ok();
  }

  // ---- Checks ----

  bool IsHealthy() {
    return std::ranges::all_of(all_, [&](int i) {
      const QuorumDescription now = Describe(i);
      return now.not_ready.empty() && now.history_conflict.empty() && now.damage.empty();
    });
  }

  std::string Reports() {
    std::string text;
    for (const int i : all_) {
      const QuorumDescription now = Describe(i);
      absl::StrAppend(&text, "\n  node ", i, " at record ", quorum_.At(i).state, ": ",
                      now.not_ready.empty() ? now.history_conflict : now.not_ready, now.damage);
    }
    return text;
  }

  void ExpectAdvice(const std::vector<int>& survivors, bool needs_recovery) {
    const auto is_advised = [&] {
      for (const int i : all_) {
        const QuorumDescription now = Describe(i);
        if (now.role == ReplicaRole::kLeader && now.history != history_ && now.history_conflict.empty()) return false;
      }
      return !needs_recovery || IsHealthy() || std::ranges::any_of(survivors, [&](int i) {
        return absl::StrContains(Describe(i).not_ready, "quorate member recover");
      });
    };
    if (!RunUntil(is_advised, kSelfHealingMax))
      quorum_.Fail("I-33", "a fork or a lost majority isn't reported:" + Reports());
  }

  // I-33: once all members are ready, they take a write, and each of them has every acknowledged record.
  void ExpectHealth() {
    if (!RunUntil([&] { return IsHealthy(); }, kSelfHealingMax))
      return quorum_.Fail("I-26", "the members don't get ready:" + Reports());
    const StateId before = acknowledged_;
    const bool serves = RunUntil([&] { return acknowledged_ > before; }, kSelfHealingMax);
    const StateId newest = acknowledged_;
    Offset end;
    for (const int i : all_) end = std::max(end, Describe(i).high_watermark);
    const auto agrees = [&](int i) {
      const QuorumDescription now = Describe(i);
      return quorum_.Includes(quorum_.At(i).state, newest) && now.durable_end >= end && now.is_voter;
    };
    if (!serves || !RunUntil([&] { return std::ranges::all_of(all_, agrees); }, kSelfHealingMax)) {
      return quorum_.Fail(
          "I-33", absl::StrCat("all members were ready, but don't serve or lack record ", newest, ":", Reports()));
    }
    shared_ = newest;
    shared_end_ = end;
    history_ = Describe(0).history;
    for (const int i : all_) quorum_.At(i).may_halt = false;
    may_fork_ = false;
  }

  RunHooks hooks_;
  Scheduler scheduler_;
  Xoshiro random_;
  const Deployment deployment_;
  std::vector<int> all_;
  RunResult result_;
  bool is_writing_ = true;
  bool never_founds_ = false;
  StateId acknowledged_ = 0;  // the newest acknowledged record of the history that the operator keeps
  StateId shared_ = 0;        // what all disks held when the members were last ready
  Offset shared_end_;
  HistoryId history_;        // their history at that time
  bool may_fork_ = false;    // the configuration lets empty members found a second history now
  SupervisedQuorum quorum_;  // last: its processes complete their proposals when they end
};

}  // namespace

RunResult RunDisasters(uint64_t seed, const RunOptions& options) { return Disasters(seed, options).Go(); }

}  // namespace quorate::testing::simulator
