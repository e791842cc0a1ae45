// A run with too much load or a slow state machine, and no other fault. A host's groups share four apply threads.
#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/problem_list.h"
#include "simulator/host/sim_world.h"
#include "support/overload_trial.h"
#include "support/workload_trial.h"

namespace quorate::multiraft::sim {
namespace {

using testing::OverloadTrial;

enum class Strain { kTwice, kTenTimes, kNarrowLinks, kSlowLeader, kHungLeader, kUnfitFollowers, kCount };
constexpr auto kStrains = static_cast<uint64_t>(Strain::kCount);
constexpr int kApplyThreads = 4;
enum class Change { kNone, kRestart, kMove, kCount };
constexpr auto kChanges = static_cast<uint64_t>(Change::kCount);

// Propose follows no leader, so its caller does when the balancer has just moved one.
void ProposeAtLeader(World& world, int host, int group, Proposal proposal, Instant deadline,
                     const std::function<void(const absl::StatusOr<Proposed>&)>& done) {
  QuorumNode* const node = world.NodeOf(host, group);
  proposal.timeout = deadline - world.scheduler.now();
  if (node == nullptr || proposal.timeout <= absl::ZeroDuration())
    return done(MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no leader has taken it"));
  node->Propose(proposal, [&world, host, group, proposal, deadline, done](const absl::StatusOr<Proposed>& result) {
    const StatusDetail detail = DetailOf(result.status()).value_or(StatusDetail());
    if (detail.reason == Reason::kNotLeader && detail.leader.has_value())
      return ProposeAtLeader(world, detail.leader->id.value(), group, proposal, deadline, done);
    if (detail.reason != Reason::kNoLeader) return done(result);
    // The old leader doesn't know its successor yet.
    world.After(absl::Milliseconds(20), [=, &world] { ProposeAtLeader(world, host, group, proposal, deadline, done); });
  });
}

class LoadScene {
 public:
  LoadScene(World& world, int periods) : world_(world), periods_(periods) {}

  void Run(Strain strain) {
    if (!AwaitCalm(world_)) return world_.Fail("the groups don't begin");
    // Half of the runs begin with windows that were measured on fast state machines.
    if (world_.random.Below(2) == 0) Offer(absl::Milliseconds(10), absl::Seconds(1));
    if (strain == Strain::kSlowLeader || strain == Strain::kHungLeader) {
      CheckLeaving(strain == Strain::kHungLeader);
    } else if (strain == Strain::kUnfitFollowers) {
      CheckUnfitFollowers();
    } else if (strain == Strain::kNarrowLinks) {
      CheckNarrowLinks();
    } else {
      CheckSlowApply(strain == Strain::kTwice ? 2 : 10);
    }
  }

  // The hosts differ by enough to drift seconds apart. Later, one of them may turn much slower, or hang.
  void RunUneven(int factor, bool ends_sick) {
    if (!AwaitCalm(world_)) return world_.Fail("the groups don't begin");
    const absl::Duration per_record = absl::Milliseconds(40);
    const absl::Duration per_write = per_record / std::min(world_.group_count(), kApplyThreads);
    const int slowest = (LastLeader(0) + 1) % 3;
    // The slowest host falls behind, and then refuses its own callers (M-74).
    if (world_.writes_in_sessions && !ends_sick) callers_ = {(slowest + 1) % 3, (slowest + 2) % 3};
    for (int host = 0; host < 3; ++host) {
      const absl::Duration lead =
          host == slowest ? absl::ZeroDuration() : per_record / 20 + world_.Draw(per_record / 20);
      world_.hosts[host].apply->SlowDown(per_record - lead, kApplyThreads);
    }
    if (!ends_sick) return CheckOverload(per_write, factor);

    const auto calls = Offer(per_write / factor, absl::Seconds(8) + world_.Draw(absl::Seconds(3)));
    world_.hosts[slowest].apply->SlowDown(world_.random.Below(2) == 0 ? absl::Hours(1) : 10 * per_record,
                                          kApplyThreads);
    const int64_t before = calls->succeeded;
    const int64_t led = world_.hosts[slowest].host->leaders();
    const absl::Duration span = absl::Seconds(15);
    trial_.Offer(per_write / factor, span, calls);
    const int64_t percent = 100 * (calls->succeeded - before) / (span / per_write);
    const int64_t leads = world_.hosts[slowest].host->leaders();
    const std::string text = absl::StrCat(percent, " % of the capacity succeeds beside a sick host, which keeps ",
                                          leads, " of ", led, " groups");
    world_.Say("load: " + text);
    if (percent < 50 || (led > 0 && leads >= led)) world_.Fail(text);
  }

  void RunMixed(Change change) {
    if (!AwaitCalm(world_)) return world_.Fail("the groups don't begin");
    if (world_.writes_in_sessions && (change != Change::kMove || world_.group_count() == 1))
      callers_ = world_.groups[0].stories.back().founders;
    const absl::Duration per_record = absl::Milliseconds(40);
    const absl::Duration per_write = per_record / std::min(world_.group_count(), kApplyThreads);
    world_.Say(absl::StrCat("load: ", world_.group_count(), " groups", callers_.empty() ? "" : "; Write"));
    for (SimHost& sim : world_.hosts) sim.apply->SlowDown(per_record - world_.Draw(per_record / 50), kApplyThreads);
    trial_.MixDeadlines(world_.random, per_record + absl::Milliseconds(15));
    if (change == Change::kNone)
      return Expect(trial_.Run(per_write, std::array{115, 120, 200, 500}[world_.random.Below(4)], periods_));
    // A replica that starts lags by the whole log, unless it has a snapshot.
    const int load = 90 + static_cast<int>(world_.random.Below(31));
    const absl::Duration lag = absl::Seconds(2) + world_.Draw(absl::Seconds(12));
    Expect(trial_.RunChange(per_write, load, lag,
                            [&] { return change == Change::kMove ? Move(lag) : Restart(per_record, lag); }));
  }

  void RunWorkload(testing::LoadPattern pattern) {
    if (!AwaitCalm(world_)) return world_.Fail("the groups don't begin");
    const absl::Duration per_record = absl::Milliseconds(20);
    world_.Say(absl::StrCat("load: ", world_.group_count(), " groups"));
    for (SimHost& sim : world_.hosts) sim.apply->SlowDown(per_record - world_.Draw(per_record / 50), kApplyThreads);
    std::vector<int> hosts = world_.groups[0].stories.back().founders;
    std::rotate(hosts.begin(), std::ranges::find(hosts, LastLeader(0)), hosts.end());
    const testing::WorkloadTrial trial{
        .write =
            [&](int member, absl::Duration timeout, const OverloadTrial::Ended& ended) {
              callers_ = {hosts[member]};
              Write(timeout, ended);
            },
        .run_for = trial_.run_for,
        .reports = std::bind_front(&LoadScene::Reports, this),
        .epochs = [this] { return SumOfEpochs(world_); },
        .slow_down =
            [&](int percent) { world_.hosts[hosts[2]].apply->SlowDown(per_record * percent / 100, kApplyThreads); },
        .change_voter = [&] { return MoveFrom(hosts[2]); },
        .trace = trial_.trace,
        .timer = &world_.timer,
        .per_write = per_record / std::min(world_.group_count(), kApplyThreads)};
    Expect(trial.Run(pattern));
  }

  // The syncs take much of a write's timeout, and the bytes fill the hosts' windows. No group may starve.
  void RunSlowDisks() {
    const QuorumHostOptions usual;
    world_.options.storage.segment_bytes = usual.storage.segment_bytes;
    world_.options.log_bytes = usual.log_bytes;
    world_.options.disk_reserve_bytes = 0;
    if (!AwaitCalm(world_)) return world_.Fail("the groups don't begin");
    padding_ = 4000;
    // Half of the runs begin with windows that were measured on fast disks.
    if (world_.random.Below(2) == 0) Offer(absl::Milliseconds(10), absl::Seconds(1));
    const absl::Duration latency = absl::Milliseconds(600) + world_.Draw(absl::Milliseconds(300));
    for (SimHost& sim : world_.hosts) sim.machine->SlowDisk(latency);
    const absl::Duration every = absl::Milliseconds(200) / world_.group_count();
    Offer(every, 2 * OverloadTrial::kPeriod);
    served_->clear();
    const auto calls = Offer(every, periods_ * OverloadTrial::kPeriod);
    const std::string text = absl::StrCat("with syncs of up to ", absl::FormatDuration(latency), ", ", served_->size(),
                                          " of ", world_.group_count(), " groups are served; ", calls->Text());
    world_.Say("load: " + text);
    if (served_->size() < world_.groups.size()) world_.Fail(text);
  }

 private:
  int LastLeader(int group) const { return world_.groups[group].stories.back().leaders.rbegin()->second; }

  void Write(absl::Duration timeout, const OverloadTrial::Ended& ended) {
    const auto group = static_cast<int>(world_.random.Below(busy_groups_));
    const Proposal proposal{.records = {"nothing " + std::string(padding_, '.')}, .timeout = timeout};
    const auto done = [ended, served = served_, group](const absl::StatusOr<Proposed>& result) {
      if (result.ok()) served->insert(group);
      ended(result.status());
    };
    const int host = callers_.empty() ? LastLeader(group) : callers_[world_.random.Below(callers_.size())];
    QuorumNode* const node = world_.NodeOf(host, group);
    if (node == nullptr) return ended(absl::UnavailableError("the host is down"));
    if (!callers_.empty()) return node->Write(proposal, done);
    ProposeAtLeader(world_, host, group, proposal, world_.scheduler.now() + timeout, done);
  }

  std::shared_ptr<OverloadTrial::Calls> Offer(absl::Duration every, absl::Duration span) {
    auto calls = std::make_shared<OverloadTrial::Calls>();
    trial_.Offer(every, span, calls);
    return calls;
  }

  bool Reports(const std::string& problem) {
    return std::ranges::any_of(world_.hosts, [&](SimHost& sim) {
      return sim.host->survey().Health(sim.host->Describe()).groups.contains(problem);
    });
  }

  void CheckOverload(absl::Duration per_write, int factor) { Expect(trial_.Run(per_write, 100 * factor, periods_)); }

  void Expect(const std::string& fault) {
    if (!fault.empty()) world_.Fail(fault);
  }

  bool IsInSync() {
    return std::ranges::all_of(world_.hosts, [this](SimHost& sim) {
      if (sim.host == nullptr) return false;
      const std::string causes =
          WhatBlocks(sim.host->survey().NewHealth(sim.host->Describe()).problems, Blocks::kNextStop);
      if (!causes.empty()) world_.Say("load: not in sync: " + causes);
      return causes.empty();
    });
  }

  OverloadTrial::Change Restart(absl::Duration per_record, absl::Duration lag) {
    const int host = (LastLeader(0) + 1) % 3;
    std::erase(callers_, host);
    const absl::Duration down = world_.Draw(absl::Seconds(2));
    world_.Kill(host, testing::Survival::kAll, true, down);
    world_.hosts[host].apply->SlowDown(per_record, kApplyThreads);
    // A survey visits every group, so it is rare.
    const auto is_in_sync = [this, host, look_at = Instant()]() mutable {
      if (world_.scheduler.now() < look_at) return false;
      look_at = world_.scheduler.now() + absl::Milliseconds(500);
      if (!IsInSync()) return false;
      world_.NodeOf(host, 0)->ReadBarrier(absl::Seconds(5), [&world = world_](const absl::StatusOr<Offset>& read) {
        if (!read.ok()) world.Fail(absl::StrCat("a host is in sync, and its read fails: ", read.status().message()));
      });
      return true;
    };
    return {lag + down, is_in_sync};
  }

  OverloadTrial::Change Move(absl::Duration lag) {
    return {lag, MoveFrom(world_.groups[0].stories.back().founders[world_.random.Below(3)])};
  }

  // The result tells whether the move has ended. Each attempt has as long as those of a Raft topic.
  std::function<bool()> MoveFrom(int from) {
    const std::vector<int>& founders = world_.groups[0].stories.back().founders;
    const int to = 6 - founders[0] - founders[1] - founders[2];
    std::erase(callers_, from);
    const auto result = std::make_shared<std::optional<absl::Status>>(absl::UnavailableError("not begun"));
    return [this, result, from, to] {
      if (!result->has_value() || (*result)->ok()) return result->has_value();
      result->reset();
      world_.hosts[LastLeader(0)].host->MoveGroup({world_.groups[0].id, NodeId(from), NodeId(to), absl::Seconds(10),
                                                   [result](absl::Status moved) { *result = std::move(moved); }});
      return false;
    };
  }

  void CheckSlowApply(int factor) {
    if (world_.writes_in_sessions) callers_ = {0, 1, 2};
    const absl::Duration per_record = absl::Milliseconds(20 << world_.random.Below(2));
    world_.Say(
        absl::StrCat("load: a record takes ", absl::FormatDuration(per_record), callers_.empty() ? "" : "; Write"));
    // No two machines are equally fast.
    for (SimHost& sim : world_.hosts) sim.apply->SlowDown(per_record - world_.Draw(per_record / 50), kApplyThreads);
    CheckOverload(per_record / std::min(world_.group_count(), kApplyThreads), factor);
  }

  void CheckNarrowLinks() {
    padding_ = 20'000;
    busy_groups_ = 1;
    for (int from = 0; from < world_.host_count(); ++from) {
      for (int to = 0; to < world_.host_count(); ++to) world_.network->Narrow(from, to, 250'000);
    }
    periods_ = 2;  // after 30 s, a host gives up the leaders that only its own links are too narrow for
    CheckOverload(absl::Milliseconds(80), 5);
  }

  // The other groups are idle, so the host has threads to spare, and doesn't count as sick.
  void CheckLeaving(bool hangs) {
    const int patient = LastLeader(0);
    busy_groups_ = 1;
    callers_ = {(patient + 1) % 3, (patient + 2) % 3};
    const absl::Duration per_record = hangs ? absl::Hours(1) : absl::Milliseconds(40 << world_.random.Below(5));
    world_.hosts[patient].apply->SlowDown(per_record, kApplyThreads);
    // After a lone write, the group falls asleep.
    const bool is_lone = hangs && world_.random.Below(2) == 0;
    const auto calls = Offer(is_lone ? absl::Seconds(5) : absl::Milliseconds(20), absl::Seconds(5));
    if (LastLeader(0) == patient) return world_.Fail("a slow leader stays");
    world_.RunFor(absl::Milliseconds(500));
    if (calls->succeeded < calls->begun) world_.Fail("beside a slow leader, " + calls->Text());
    world_.hosts[patient].apply->Recover();
    world_.RunFor(absl::Seconds(30));
    if (LastLeader(0) == patient) world_.Fail("the balancer ignores a slow leader's backoff");
  }

  void CheckUnfitFollowers() {
    const int first = LastLeader(0);
    const int hung = first == 0 ? 1 : 0;  // of equal successors, the first is chosen
    const int well = 3 - first - hung;
    busy_groups_ = 1;
    world_.hosts[hung].apply->SlowDown(absl::Hours(1), kApplyThreads);
    Offer(absl::Seconds(1), absl::Seconds(1));
    world_.NodeOf(first, 0)->TransferLeadership(std::nullopt, absl::Seconds(1), nullptr);
    world_.NodeOf(first, 0)->SetPriority(kPriorityNever).IgnoreError();
    world_.RunFor(absl::Seconds(1));
    if (LastLeader(0) != well) return world_.Fail("a leader hands over to a sleeping follower that hangs");

    world_.hosts[hung].apply->Recover();
    world_.NodeOf(hung, 0)->SetPriority(kPriorityNever).IgnoreError();
    world_.Kill(well, testing::Survival::kAll, true, absl::Seconds(11));
    if (!world_.RunUntil([&] { return LastLeader(0) != well; }, absl::Seconds(10)))
      world_.Fail("voters without priority are slow to elect");
  }

  World& world_;
  int periods_;
  size_t busy_groups_ = world_.groups.size();
  size_t padding_ = 0;
  const std::shared_ptr<std::set<int>> served_ = std::make_shared<std::set<int>>();  // the groups with a success
  std::vector<int> callers_;  // the hosts that call Write; if there are none, the leaders call Propose
  OverloadTrial trial_{[this](absl::Duration timeout, const OverloadTrial::Ended& ended) { Write(timeout, ended); },
                       [this](absl::Duration span) { world_.RunFor(span); }, [this] { return Reports("overloaded"); },
                       [this](const std::string& text) { world_.Say("load: " + text); }};
};

}  // namespace

Shape ShapeForLoad(uint64_t seed, bool is_large) {
  constexpr std::array<size_t, 3> kGroups = {1, 12, 90};
  return {.hosts = 3,
          .groups = is_large ? 1000 : kGroups[seed / kStrains % kGroups.size()],
          .has_usual_groups = true,
          .has_pool = true};
}

Shape ShapeForUnevenLoad(uint64_t seed) {
  constexpr std::array<size_t, 4> kGroups = {1, 6, 12, 90};
  return {.hosts = 3, .groups = kGroups[seed % kGroups.size()], .has_usual_groups = true, .has_pool = true};
}

// A move needs a fourth host. The groups then have different hosts, and only a few leave the capacity known.
Shape ShapeForMixedLoad(uint64_t seed) {
  const bool moves = static_cast<Change>(seed % kChanges) == Change::kMove;
  const std::array<size_t, 3> groups = moves ? std::array<size_t, 3>{1, 1, 3} : std::array<size_t, 3>{1, 12, 90};
  return {.hosts = moves ? 4u : 3u,
          .groups = groups[seed / kChanges % groups.size()],
          .has_usual_groups = true,
          .has_pool = true};
}

void RunMixedLoad(World& world, uint64_t seed) { LoadScene(world, 3).RunMixed(static_cast<Change>(seed % kChanges)); }

void RunUnevenLoad(World& world, uint64_t seed) {
  const uint64_t scene = seed / 4 % 3;
  LoadScene(world, 6).RunUneven(scene == 2 ? 10 : 2, /*ends_sick=*/scene == 1);
}

// A move needs a fourth host, and only one group then leaves the capacity known.
Shape ShapeForWorkload(uint64_t seed) {
  using testing::LoadPattern;
  const auto pattern = static_cast<LoadPattern>(seed % testing::kLoadPatterns);
  const bool moves = pattern == LoadPattern::kVoterChange;
  const std::array<size_t, 3> groups = {1, 12, 45};
  return {.hosts = moves ? 4u : 3u,
          .groups = moves ? 1 : groups[seed / testing::kLoadPatterns % groups.size()],
          .has_usual_groups = true,
          .has_pool = true};
}

void RunWorkload(World& world, uint64_t seed) {
  LoadScene(world, 0).RunWorkload(static_cast<testing::LoadPattern>(seed % testing::kLoadPatterns));
}

Shape ShapeForSlowDisks(uint64_t /*seed*/) { return {.hosts = 3, .groups = 90, .has_usual_groups = true}; }

void RunSlowDisks(World& world, uint64_t /*seed*/) { LoadScene(world, 8).RunSlowDisks(); }

void RunLoad(World& world, uint64_t seed, bool is_large) {
  LoadScene(world, is_large ? 12 : 3).Run(static_cast<Strain>(seed % kStrains));
}

}  // namespace quorate::multiraft::sim
