#include "simulator/slow_members.h"

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "simulator/supervised_quorum.h"
#include "support/overload_trial.h"
#include "support/timed_apply.h"
#include "support/workload_trial.h"
#include "testing/simulator/hooks.h"

namespace quorate::testing::simulator {
namespace {

Deployment DrawHealthyMembers(Random& random, std::optional<int> machines) {
  Deployment deployment{.voters = machines.value_or(random.Below(3) == 0 ? 5 : 3), .founding = Founding::kAll};
  deployment.network.delay = absl::Microseconds(100 << random.Below(7));
  deployment.network.spacing = absl::Nanoseconds(1);
  deployment.latencies.disk = absl::Microseconds(250 << random.Below(4));
  deployment.latencies.disk_tail_permille = 0;
  return deployment;
}

struct TimedThreads final : ExecutorFactory, TimedApply {
  TimedThreads(Scheduler* scheduler, int node, ExecutorFactory* executors)
      : TimedApply([scheduler, node](absl::Duration delay, Task task) {
          scheduler->After(delay, EventKind::kTask, node, std::move(task));
        }),
        machine(executors) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return name == "quorate-apply" ? Wrap(machine->MakeSerial(name)) : machine->MakeSerial(name);
  }
  ExecutorFactory* const machine;
};

class SlowMembers {
 public:
  // Six seeds in a row cover each part on each kind of member.
  SlowMembers(uint64_t seed, const RunOptions& options, std::optional<int> machines = std::nullopt)
      : hooks_(seed, /*buggify=*/false, options.mutant),
        scheduler_(seed * 41),
        random_(seed * 41 + 1),
        deployment_(DrawHealthyMembers(random_, machines)),
        who_(static_cast<Who>(seed % 3)),
        slows_disk_(seed % 2 == 0),
        quorum_(&scheduler_, seed, deployment_, options) {}

  RunResult Go() {
    Found(deployment_.voters);
    if (who_ == Who::kAll && !slows_disk_) CheckOverload();
    const Epoch first_epoch = epoch_;
    CheckWrites();
    CheckReads(leader_, 1);
    CheckReads((leader_ + 1) % deployment_.voters, 2);
    result_.elections = static_cast<uint64_t>(epoch_.value() - first_epoch.value());
    Expect(result_.elections <= (who_ == Who::kLeader ? 1 : 0), absl::StrCat(result_.elections, " elections"));
    return Result();
  }

  // Three members found the quorum, and the other machines are spare.
  RunResult GoLoaded(uint64_t scene) {
    for (int i = 0; i < deployment_.voters; ++i) quorum_.At(i).listed = 3;
    Found(3);
    // No two machines are equally fast, and the slowest sets the capacity.
    for (TimedApply& apply : applies_) apply.SlowDown(per_record_ * (97 + random_.Below(4)) / 100);
    OverloadTrial trial{std::bind_front(&SlowMembers::WriteAtReadyMember, this),
                        std::bind_front(&SlowMembers::RunFor, this), [this] { return AnyReports("overloaded"); },
                        [this](const std::string& text) { quorum_.Trace(text); }};
    trial.MixDeadlines(random_, per_record_ + 6 * deployment_.network.delay + 2 * deployment_.latencies.disk);
    std::string fault;
    if (scene == 0) {
      fault = trial.Run(per_record_, std::array{115, 120, 200, 1000}[random_.Below(4)], /*periods=*/4);
    } else {
      // Without snapshots, a member that starts lags by the whole log.
      const int load = 90 + static_cast<int>(random_.Below(31));
      const absl::Duration lag = absl::Seconds(2 + random_.Below(12));
      fault = trial.RunChange(per_record_, load, lag, [&] { return scene == 1 ? Restart(lag) : ChangeVoters(lag); });
    }
    Expect(fault.empty(), fault);
    return Result();
  }

  RunResult GoWithWorkload(LoadPattern pattern) {
    for (int i = 0; i < deployment_.voters; ++i) quorum_.At(i).listed = 3;
    Found(3);
    const absl::Duration per_record = absl::Milliseconds(10 + random_.Below(11));
    for (TimedApply& apply : applies_) apply.SlowDown(per_record * (98 + random_.Below(3)) / 100);
    const auto index_of = [first = leader_](int member) { return (first + member) % 3; };
    const WorkloadTrial trial{
        .write = [&](int member, absl::Duration timeout,
                     const OverloadTrial::Ended& ended) { WriteAt(index_of(member), timeout, ended); },
        .run_for = std::bind_front(&SlowMembers::RunFor, this),
        .reports = std::bind_front(&SlowMembers::LeaderReports, this),
        .epochs = [this] { return quorum_.At(leader_).node->Describe().epoch.value(); },
        .slow_down =
            [&](int percent) { applies_[static_cast<size_t>(index_of(2))].SlowDown(per_record * percent / 100); },
        .change_voter =
            [&] {
              Start(3);
              applies_.back().SlowDown(per_record);
              return SetVoters({index_of(0), index_of(1), 3});
            },
        .trace = [this](const std::string& text) { quorum_.Trace(text); },
        .timer = &quorum_.timer,
        .per_write = per_record};
    const std::string fault = trial.Run(pattern);
    Expect(fault.empty(), fault);
    return Result();
  }

 private:
  RunResult Result() {
    result_.violation = quorum_.violation();
    result_.trace_hash = scheduler_.trace().value();
    result_.events = scheduler_.events();
    result_.simulated = scheduler_.now() - began_;
    result_.network = quorum_.network().counters();
    result_.marks = hooks_.marks();
    result_.mutant_was_reached = hooks_.mutant_was_reached();
    return result_;
  }

  enum class Who : uint8_t { kLeader, kFollower, kAll };
  // The calls that have ended in one period.
  struct Ends {
    int64_t succeeded = 0;
    int64_t refused = 0;
    int64_t failed = 0;
    absl::Duration waited = {};  // by those that succeeded

    [[nodiscard]] absl::Duration Mean() const { return waited / std::max<int64_t>(succeeded, 1); }
    [[nodiscard]] std::string Text() const {
      return absl::StrCat(succeeded, " succeeded in a mean of ", absl::FormatDuration(Mean()), ", ", refused,
                          " were refused, and ", failed, " failed");
    }
  };
  static constexpr absl::Duration kWriteEvery = absl::Milliseconds(20);
  static constexpr absl::Duration kMeasured = absl::Seconds(2);

  void Found(int members) {
    for (int i = 0; i < members; ++i) Start(i);
    RunFor(absl::Seconds(3));
    FindLeader();
  }

  bool LeaderReports(const std::string& kind) {
    FindLeader();
    return std::ranges::count(quorum_.At(leader_).node->Describe().problems, kind, &HealthProblem::kind) > 0;
  }

  // Followers may refuse so many writes with short timeouts that the leader has none to refuse.
  bool AnyReports(const std::string& kind) {
    for (int index = 0; index < std::ssize(applies_); ++index) {
      const auto& node = quorum_.At(index).node;
      if (node != nullptr && std::ranges::count(node->Describe().problems, kind, &HealthProblem::kind) > 0) return true;
    }
    return false;
  }

  bool IsReadyVoter(int index) {
    if (quorum_.At(index).node == nullptr) return false;
    const QuorumDescription member = quorum_.At(index).node->Describe();
    return member.is_voter && member.not_ready.empty();
  }

  void WriteAtReadyMember(absl::Duration timeout, const OverloadTrial::Ended& ended) {
    auto index = static_cast<int>(random_.Below(applies_.size()));
    for (size_t left = applies_.size(); left > 0 && !IsReadyVoter(index); --left)
      index = (index + 1) % std::ssize(applies_);
    WriteAt(index, timeout, ended);
  }

  void WriteAt(int index, absl::Duration timeout, const OverloadTrial::Ended& ended) {
    if (quorum_.At(index).node == nullptr) return ended(absl::UnavailableError("no member is ready"));
    quorum_.At(index).node->Write({.records = {absl::StrCat(++last_record_)}, .timeout = timeout},
                                  [ended](const absl::StatusOr<Proposed>& write) { ended(write.status()); });
  }

  OverloadTrial::Change Restart(absl::Duration lag) {
    FindLeader();
    const int index = (leader_ + 1) % 3;
    const absl::Duration down = absl::Milliseconds(random_.Below(2'000));
    quorum_.Kill(index, down);
    applies_[static_cast<size_t>(index)].SlowDown(per_record_);
    const auto is_in_sync = [this, index] {
      if (!IsReadyVoter(index) || LeaderReports("voter_behind")) return false;
      quorum_.At(index).node->ReadBarrier(absl::Seconds(3), [this](const absl::StatusOr<Offset>& read) {
        Expect(read.ok(), absl::StrCat("a member is in sync, and its read fails: ", read.status().message()));
      });
      return true;
    };
    return {lag + down, is_in_sync};
  }

  // One to three members are replaced. Their successors first stall, as if they loaded a snapshot.
  OverloadTrial::Change ChangeVoters(absl::Duration lag) {
    const int replaced = 1 + static_cast<int>(random_.Below(3));
    const uint64_t stalls = random_.Below(2);
    const absl::Duration stall = absl::Seconds(stalls * random_.Below(16));
    for (int i = 3; i < replaced + 3; ++i) {
      Start(i);
      applies_.back().SlowDown(per_record_);
      quorum_.At(i).on_apply = [&apply = applies_.back(), first = static_cast<size_t>(stall / per_record_)](
                                   size_t records) mutable { apply.Spend(records + std::exchange(first, 0)); };
    }
    return {lag + stall, SetVoters({replaced, replaced + 1, replaced + 2})};
  }

  // The result tells whether the change has ended.
  std::function<bool()> SetVoters(std::array<int, 3> ids) {
    std::vector<Voter> voters;
    voters.reserve(ids.size());
    for (const int id : ids) voters.push_back({{NodeId(id)}, {{"CONTROLLER", absl::StrCat("node-", id), 9093}}});
    const auto moved = std::make_shared<std::optional<absl::Status>>();
    quorum_.At(0).node->SetVoters(voters, {.timeout = absl::Minutes(5)},
                                  [moved](absl::Status result) { *moved = std::move(result); });
    return [this, moved] {
      if (moved->has_value()) Expect((*moved)->ok(), std::string((*moved)->message()));
      return moved->has_value();
    };
  }

  void Start(int index) {
    SupervisedQuorum::Member& member = quorum_.At(index);
    TimedThreads& apply = applies_.emplace_back(&scheduler_, index, member.machine.executors());
    member.on_apply = [&apply](size_t records) { apply.Spend(records); };
    member.adjust = [&apply](QuorumOptions& options, QuorumDependencies& dependencies) {
      options.fetch_credit_bytes = QuorumOptions().fetch_credit_bytes;
      options.tail_cache_bytes = QuorumOptions().tail_cache_bytes;
      options.scrub_interval = QuorumOptions().scrub_interval;
      dependencies.executors = &apply;
    };
    member.on_kill = [&apply] { apply.Recover(); };
    quorum_.Start(index);
  }

  void SlowDown() {
    const int one = who_ == Who::kLeader ? leader_ : (leader_ + 1) % deployment_.voters;
    for (int i = 0; i < deployment_.voters; ++i) {
      if (who_ != Who::kAll && i != one) continue;
      quorum_.Trace(absl::StrCat("machine ", i, ": its ", slows_disk_ ? "disk" : "state machine", " turns slow"));
      if (slows_disk_) {
        quorum_.At(i).machine.SlowDisk(per_sync_);
      } else {
        applies_[static_cast<size_t>(i)].SlowDown(per_record_);
      }
    }
  }

  void CheckOverload() {
    // Leading costs something, so the followers are a little faster.
    for (TimedApply& apply : applies_) apply.SlowDown(per_record_ * (80 + random_.Below(21)) / 100);
    applies_[static_cast<size_t>(leader_)].SlowDown(per_record_);
    const OverloadTrial trial{
        [&](absl::Duration timeout, const OverloadTrial::Ended& ended) {
          FindLeader();
          quorum_.At(leader_).node->Propose({.records = {absl::StrCat(++last_record_)}, .timeout = timeout},
                                            [ended](const absl::StatusOr<Proposed>& write) { ended(write.status()); });
        },
        [this](absl::Duration span) { RunFor(span); }, [this] { return LeaderReports("overloaded"); },
        [this](const std::string& text) { quorum_.Trace(text); }};
    const std::string fault = trial.Run(per_record_, random_.Below(2) == 0 ? 200 : 1000, /*periods=*/3);
    Expect(fault.empty(), fault);
    for (TimedApply& apply : applies_) apply.Recover();
  }

  void CheckWrites() {
    const Ends healthy = WriteFor(absl::Seconds(1));
    SlowDown();
    // The writes that a slow leader has accepted end with their timeout.
    WriteFor(absl::Seconds(6) + timeout_);
    const Epoch before = epoch_;
    Ends slow = WriteFor(kMeasured);
    // A disk near the threshold delays no commit, and may cause its hand-over at any time.
    if (slows_disk_ && epoch_ != before) slow = WriteFor(kMeasured);
    const std::string text = absl::StrCat("of the writes, ", slow.Text(), "; before the fault, ", healthy.Text());
    quorum_.Trace(text);
    if (who_ == Who::kAll) {
      const int64_t possible = kMeasured / (slows_disk_ ? kWriteEvery : per_record_);
      Expect(slow.failed == 0 && slow.succeeded >= possible * 2 / 3, text);
    } else {
      // A commit now needs the slower ones of the healthy members too.
      Expect(slow.failed + slow.refused == 0 && slow.succeeded > 0 && slow.Mean() <= 3 * healthy.Mean(), text);
    }
    for (TimedApply& apply : applies_) apply.Recover();
    RunFor(absl::Seconds(1));
  }

  // Readers that overlap must not wait for each other.
  void CheckReads(int index, int round_trips) {
    const absl::Duration round_trip = 3 * deployment_.network.delay;
    ends_ = {};
    constexpr int kReads = 100;
    for (int i = 0; i < kReads && Fine(); ++i) {
      quorum_.At(index).node->ReadBarrier(
          timeout_,
          [this, began = scheduler_.now()](const absl::StatusOr<Offset>& read) { Note(began, read.status()); });
      RunFor(round_trip / 20);
    }
    RunFor(absl::Milliseconds(200));
    const std::string text = absl::StrCat("of the reads at node ", index, ", ", ends_.Text(), "; a round trip takes ",
                                          absl::FormatDuration(round_trip));
    quorum_.Trace(text);
    // Messages that keep their order on a link with jitter wait for each other.
    const absl::Duration limit = 1.33 * round_trips * round_trip + absl::Microseconds(500);
    Expect(ends_.succeeded == kReads && ends_.Mean() <= limit, text);
  }

  Ends WriteFor(absl::Duration time) {
    ends_ = {};
    for (const Instant end = scheduler_.now() + time; scheduler_.now() < end && Fine(); RunFor(kWriteEvery)) {
      FindLeader();
      quorum_.At(leader_).node->Propose(
          {.records = {absl::StrCat(++last_record_)}, .timeout = timeout_},
          [this, began = scheduler_.now()](const absl::StatusOr<Proposed>& write) { Note(began, write.status()); });
    }
    return ends_;
  }

  void Note(Instant began, const absl::Status& status) {
    const absl::Duration took = scheduler_.now() - began;
    // M-71: a call may have to wait for the running call of Apply.
    if (took > timeout_ + 9 * per_record_) {
      quorum_.Fail("I-70", absl::StrCat("a call outlived its deadline by ", absl::FormatDuration(took - timeout_)));
    }
    ++result_.calls;
    if (status.ok()) {
      ++result_.succeeded;
      ++ends_.succeeded;
      ends_.waited += took;
    } else {
      ++(ReasonOf(status) == Reason::kOverloaded ? ends_.refused : ends_.failed);
    }
  }

  void FindLeader() {
    for (int asked = 0; asked < deployment_.voters && Fine(); ++asked) {
      const int index = (leader_ + asked) % deployment_.voters;
      if (quorum_.At(index).node == nullptr) continue;
      const QuorumDescription member = quorum_.At(index).node->Describe();
      epoch_ = std::max(epoch_, member.epoch);
      if (member.role != ReplicaRole::kLeader) continue;
      leader_ = index;
      return;
    }
  }

  void RunFor(absl::Duration time) {
    const Instant end = scheduler_.now() + time;
    while (Fine() && scheduler_.RunNext(end)) {
    }
  }
  void Expect(bool holds, const std::string& otherwise) {
    if (!holds) quorum_.Fail("I-70", otherwise);
  }
  [[nodiscard]] bool Fine() const { return !quorum_.violation().has_value(); }

  RunHooks hooks_;
  Scheduler scheduler_;
  const Instant began_ = scheduler_.now();
  Xoshiro random_;
  const Deployment deployment_;
  const Who who_;
  const bool slows_disk_;  // and not the state machine
  const absl::Duration per_sync_ = absl::Milliseconds(50 + random_.Below(150));
  const absl::Duration per_record_ = absl::Milliseconds(30 + random_.Below(20));
  const absl::Duration timeout_ = absl::Milliseconds((slows_disk_ ? 2'000 : 500) + random_.Below(2'000));
  int leader_ = 0;
  Epoch epoch_;
  StateId last_record_ = 0;
  Ends ends_;
  RunResult result_;
  std::deque<TimedThreads> applies_;
  SupervisedQuorum quorum_;  // last: its processes complete their proposals when they end
};

}  // namespace

RunResult RunSlowMembers(uint64_t seed, const RunOptions& options) { return SlowMembers(seed, options).Go(); }

RunResult RunLoadedMembers(uint64_t seed, const RunOptions& options) {
  return SlowMembers(seed, options, /*machines=*/6).GoLoaded(seed % 3);
}

RunResult RunMemberWorkload(uint64_t seed, const RunOptions& options) {
  return SlowMembers(seed, options, /*machines=*/4).GoWithWorkload(static_cast<LoadPattern>(seed % kLoadPatterns));
}

}  // namespace quorate::testing::simulator
