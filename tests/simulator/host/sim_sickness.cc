// A run with one lasting ailment and no other fault, so that it can check how soon and how well the groups cope.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/problem_list.h"
#include "simulator/host/sim_world.h"

namespace quorate::multiraft::sim {
namespace {

constexpr absl::Duration kLeaveWithin = absl::Seconds(5);
constexpr absl::Duration kMeasured = absl::Seconds(4);
constexpr size_t kLoadBytes = 12'000;

struct SteadyLoad {
  bool runs = true;
  std::vector<int64_t> commits;  // by group
};

void KeepWriting(World& world, int group, const std::shared_ptr<SteadyLoad>& load) {
  if (!load->runs) return;
  world.After(absl::Milliseconds(250), [&world, group, load] { KeepWriting(world, group, load); });
  world.Write(
      group, [group, load](bool ok) { load->commits[group] += ok ? 1 : 0; }, kLoadBytes);
}

class Ward {
 public:
  explicit Ward(World& world) : world_(world) {}

  void Run(Ailment ailment) {
    world_.options.memory_bytes = 3u << 20;
    if (!AwaitCalm(world_)) return world_.Fail("the groups don't begin");
    patient_ = world_.LeaderOf(0)->host;
    if (ailment == Ailment::kDeadHost) return CheckSleepBesideDeadHost();
    if (ailment == Ailment::kLargeRecord) return CheckLargeRecord();
    if (ailment == Ailment::kHarmlessHang) return CheckHarmlessHangs();
    const int busy =
        ailment == Ailment::kMostGroupsHang ? 2 + DrawBelow(world_.group_count() - 1) : world_.group_count();
    load_->commits.resize(busy);
    for (int group = 0; group < busy; ++group) KeepWriting(world_, group, load_);
    world_.RunFor(world_.Draw(absl::Seconds(1)));
    if (ailment == Ailment::kAllDisksSlow) {
      CheckAllSlow();
    } else if (ailment == Ailment::kOneNarrowLink) {
      CheckOneNarrowLink();
    } else if (ailment == Ailment::kMostGroupsHang) {
      CheckHungGroups(busy - DrawBelow((busy + 1) / 2));
    } else {
      CheckOneSick(ailment);
    }
    EndHangs();
    load_->runs = false;
  }

 private:
  struct Figures {
    int64_t least_commits = 0;  // of any group
    uint64_t messages = 0;      // of the healthy hosts
  };

  int DrawBelow(int end) { return static_cast<int>(world_.random.Below(static_cast<uint64_t>(end))); }

  std::string WhatFails(int host, Blocks probe) const {
    return WhatBlocks(world_.hosts[host].host->Describe().problems, probe);
  }

  void Hang(int host, int groups) {
    for (int group = 0; group < groups; ++group) world_.hosts[host].appliers.at(group).Pause();
  }

  void EndHangs() {
    for (SimHost& sim : world_.hosts) {
      for (auto& [group, applier] : sim.appliers) applier.Resume();
    }
  }

  bool AllGroups(absl::FunctionRef<bool(int)> holds) const {
    for (int group = 0; group < world_.group_count(); ++group) {
      if (!holds(group)) return false;
    }
    return true;
  }

  int64_t Epochs() const { return SumOfEpochs(world_); }

  uint64_t HealthyMessages() const {
    uint64_t sent = 0;
    for (int host = 0; host < world_.host_count(); ++host) {
      if (host != patient_) sent += world_.hosts[host].host->Describe().messages_sent;
    }
    return sent;
  }

  Figures Measure(absl::Duration span) {
    const uint64_t before = HealthyMessages();
    std::ranges::fill(load_->commits, 0);
    world_.RunFor(span);
    return {std::ranges::min(load_->commits), HealthyMessages() - before};
  }

  void Infect(Ailment ailment) {
    simulator::Machine& machine = *world_.hosts[patient_].machine;
    if (ailment == Ailment::kHungDisk) return machine.StallDiskUntil(world_.scheduler.now() + absl::Hours(1));
    if (ailment == Ailment::kSlowDisk) return machine.SlowDisk(absl::Milliseconds(800) + world_.Draw(absl::Seconds(1)));
    const auto rate = static_cast<int64_t>(3000 + world_.random.Below(8000));
    for (int other = 0; other < world_.host_count(); ++other) {
      if (ailment != Ailment::kNarrowInbound) world_.network->Narrow(patient_, other, rate);
      if (ailment != Ailment::kNarrowOutbound) world_.network->Narrow(other, patient_, rate);
    }
  }

  void CheckOneSick(Ailment ailment) {
    const uint64_t sent_by_patient = world_.hosts[patient_].host->Describe().messages_sent;
    Figures healthy = Measure(kMeasured / 2);
    // The baseline is an even share of all messages, because the patient may lead every busy group, and leaders send
    // most.
    healthy.messages += world_.hosts[patient_].host->Describe().messages_sent - sent_by_patient;
    healthy.messages -= healthy.messages / world_.hosts.size();
    world_.Say(absl::StrCat("host ", patient_, " gets ailment ", static_cast<int>(ailment)));
    Infect(ailment);
    world_.RunFor(kLeaveWithin);
    const auto has_left = [this](int group) {
      const std::optional<View> leader = world_.LeaderOf(group);
      return leader.has_value() && leader->host != patient_;
    };
    if (!AllGroups(has_left)) return world_.Fail(absl::StrCat("not all groups have left sick host ", patient_));
    world_.RunFor(absl::Seconds(2));
    const Figures beside = Measure(kMeasured);
    if (beside.least_commits < 2 * healthy.least_commits * 8 / 10) {
      world_.Fail(
          absl::StrCat("a group commits ", beside.least_commits, " writes instead of ", 2 * healthy.least_commits));
    }
    if (beside.messages > 2 * 2 * healthy.messages) {
      world_.Fail(
          absl::StrCat("the healthy hosts send ", beside.messages, " messages instead of ", 2 * healthy.messages));
    }
    if (world_.hosts[patient_].host->leaders() > 0) world_.Fail("the sick host leads again");
    const bool hangs = ailment == Ailment::kHungDisk;
    for (int host = 0; host < world_.host_count() && hangs; ++host) {
      if (WhatFails(host, Blocks::kReadiness).empty() == (host == patient_))
        world_.Fail(absl::StrCat("the readiness of host ", host, " is wrong beside a hang"));
    }
    if (ailment == Ailment::kSlowDisk) CheckThatItStillVotes();
  }

  void CheckHungGroups(int hung) {
    const Figures healthy = Measure(kMeasured);
    Hang(patient_, hung);
    const auto has_left = [&](int group) {
      const std::optional<View> leader = world_.LeaderOf(group);
      return group >= hung || (leader.has_value() && leader->host != patient_);
    };
    world_.RunFor(kLeaveWithin);
    if (!AllGroups(has_left)) return world_.Fail("a hung replica keeps leading");
    if (Measure(kMeasured).least_commits < healthy.least_commits * 8 / 10) world_.Fail("a hung follower costs writes");
    if (!AllGroups(has_left)) return world_.Fail("a hung replica leads again");
    for (int id = 0; id < world_.host_count(); ++id) {
      Host& host = *world_.hosts[id].host;
      const bool is_ready = WhatBlocks(host.survey().Health(host.Describe()).problems, Blocks::kReadiness).empty();
      if (is_ready == (id == patient_ && 2 * hung > world_.group_count()))
        world_.Fail(absl::StrCat("the readiness of host ", id, " is wrong beside hung groups"));
    }
  }

  void CheckThatItStillVotes() {
    load_->runs = false;
    const int victim = (patient_ + 1) % world_.host_count();
    const int64_t before = Epochs();
    world_.Kill(victim, testing::Survival::kAll, true, absl::InfiniteDuration());
    // A commit waits for several operations of the slow disk, which can outlast the default timeout.
    const Proposal proposal{.records = {"nothing"}, .timeout = absl::Seconds(90)};
    const auto missing = std::make_shared<int>(world_.group_count());
    for (auto& [group, replica] : world_.hosts[(victim + 1) % world_.host_count()].replicas)
      replica.node->Write(proposal, [missing](const absl::StatusOr<Proposed>& done) { *missing -= done.ok() ? 1 : 0; });
    if (!world_.RunUntil([&] { return *missing == 0; }, proposal.timeout))
      world_.Fail(absl::StrCat(*missing, " groups take no write with a slow voter"));
    const std::string cost = absl::StrCat("a slow voter costs ", Epochs() - before, " elections");
    world_.Say(cost);
    if (Epochs() - before > world_.group_count()) world_.Fail(cost);
    world_.hosts[victim].down_until = Instant();
  }

  void CheckHarmlessHangs() {
    Hang(patient_, 1);
    CheckNoProblem(1, "its only busy group hangs");
    Hang(patient_, 2);
    CheckNoProblem(5, "two of five busy groups hang");
    for (int host = 0; host < world_.host_count(); ++host) Hang(host, 3);
    CheckNoProblem(3, "the same groups hang everywhere");
    CheckHangIsNamed();
  }

  void ExpectHung(const std::vector<ClusterId>& groups, absl::string_view when) {
    Host& host = *world_.hosts[patient_].host;
    if (host.survey().Health(host.Describe()).groups["apply_hangs"] != groups)
      world_.Fail(absl::StrCat("apply_hangs is wrong ", when));
  }

  void CheckHangIsNamed() {
    ExpectHung({}, "after the call has returned");
    Hang(patient_, 1);
    world_.Write(0, [](bool) {});
    world_.RunFor(absl::Seconds(3));
    ExpectHung({}, "during a slow call");
    world_.RunFor(absl::Seconds(3));
    ExpectHung({world_.groups[0].id}, "when the callers time out");
    EndHangs();
  }

  void CheckNoProblem(int busy, absl::string_view when) {
    for (int step = 0; step < 24; ++step) {
      for (int group = 0; group < busy; ++group) world_.Write(group, [](bool) {});
      world_.RunFor(absl::Milliseconds(500));
      if (const std::string problem = WhatFails(patient_, Blocks::kNextStop); !problem.empty())
        world_.Fail(absl::StrCat("a host has a problem when ", when, ": ", problem));
    }
    EndHangs();
    world_.RunFor(absl::Seconds(2));
  }

  void CheckOneNarrowLink() {
    const int far = (patient_ + 1) % world_.host_count();
    const int rate = 3000 + DrawBelow(8000);
    world_.network->Narrow(patient_, far, rate);
    if (DrawBelow(2) == 0) world_.network->Narrow(far, patient_, rate);
    const auto names = [this](int host, int other) {
      return absl::StrContains(WhatFails(host, Blocks::kNextStop), absl::StrCat("link to host ", other));
    };
    if (!world_.RunUntil([&] { return names(patient_, far) && names(far, patient_); }, kLeaveWithin))
      return world_.Fail("no problem names the narrow link");
    world_.RunFor(absl::Seconds(2));
    const int64_t before = Epochs();
    const auto missing = std::make_shared<int>(world_.host_count() * world_.group_count());
    for (SimHost& sim : world_.hosts) {
      for (auto& [group, replica] : sim.replicas) {
        replica.node->Write({.records = {"nothing"}},
                            [missing](const absl::StatusOr<Proposed>& done) { *missing -= done.ok() ? 1 : 0; });
      }
    }
    world_.RunFor(kMeasured);
    if (*missing > 0) world_.Fail(absl::StrCat(*missing, " replicas take no write beside a narrow link"));
    if (Epochs() != before) world_.Fail("the leaders keep moving beside a narrow link");
  }

  void CheckAllSlow() {
    const int64_t before = Epochs();
    const absl::Duration latency = absl::Milliseconds(200) + world_.Draw(absl::Milliseconds(600));
    for (SimHost& sim : world_.hosts) sim.machine->SlowDisk(latency);
    if (Measure(3 * kMeasured).least_commits == 0) world_.Fail("a group commits nothing on slow disks");
    if (Epochs() != before) world_.Fail("hosts that are all slow change their leaders");
  }

  void CheckLargeRecord() {
    const int64_t before = Epochs();
    const auto rate = static_cast<int64_t>(40'000 + world_.random.Below(200'000));
    for (int from = 0; from < world_.host_count(); ++from) {
      for (int to = 0; to < world_.host_count(); ++to) world_.network->Narrow(from, to, rate);
    }
    const Offset end = world_.LeaderOf(0)->description.log_end;
    world_.Write(
        0, [](bool) {}, 600'000);
    world_.RunFor(absl::Seconds(20));
    if (Epochs() != before) return world_.Fail("a large record causes elections");
    if (world_.LeaderOf(0)->description.high_watermark <= end) world_.Fail("a large record isn't committed");
  }

  void CheckSleepBesideDeadHost() {
    world_.Kill(patient_, testing::Survival::kAll, world_.random.Below(2) == 0, absl::Seconds(50));
    world_.RunFor(absl::Seconds(40));
    const auto sleeps = [this](int group) {
      const std::optional<View> leader = world_.LeaderOf(group);
      return leader.has_value() && leader->description.asleep;
    };
    if (!AllGroups(sleeps)) world_.Fail("a leader stays awake beside a dead host");
  }

  World& world_;
  int patient_ = 0;
  const std::shared_ptr<SteadyLoad> load_ = std::make_shared<SteadyLoad>();
};

}  // namespace

// Simulated links don't share a host's capacity, so a narrow one shows only if it carries groups.
Shape ShapeFor(Ailment ailment) {
  const bool is_any_size =
      ailment == Ailment::kHungDisk || ailment == Ailment::kDeadHost || ailment == Ailment::kAllDisksSlow;
  return {.hosts = is_any_size ? 0u : 3u,
          .groups = 6,
          .has_usual_groups = true,
          .has_appliers = ailment == Ailment::kMostGroupsHang || ailment == Ailment::kHarmlessHang};
}

void RunAilment(World& world, Ailment ailment) { Ward(world).Run(ailment); }

}  // namespace quorate::multiraft::sim
