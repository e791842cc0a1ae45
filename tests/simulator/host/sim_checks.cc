// What must hold once the faults have ended.
#include <algorithm>
#include <memory>

#include "simulator/host/sim_world.h"

namespace quorate::multiraft::sim {
namespace {

constexpr absl::Duration kLongestFault = absl::Seconds(13);
constexpr absl::Duration kRecovery = absl::Seconds(90);
constexpr absl::Duration kFailover = absl::Seconds(8);

void Heal(World& world) {
  world.network->Heal();
  for (int host = 0; host < world.host_count(); ++host) {
    SimHost& sim = world.hosts[host];
    sim.machine->Heal();
    sim.apply->Recover();
    sim.files->DisarmCrash();
    sim.failing_call = 0;
    world.network->Resumed(host);
  }
  world.RunFor(kLongestFault);
  world.clients_run = false;
}

void AwaitEach(World& world, absl::string_view what, absl::Duration limit, absl::FunctionRef<bool(int)> holds) {
  int group = 0;
  const auto all_hold = [&] {
    for (group = 0; group < world.group_count(); ++group) {
      if (!holds(group)) return false;
    }
    return true;
  };
  if (!world.RunUntil(all_hold, limit)) world.Fail(absl::StrCat("group ", group, " ", what, world.Report(group)));
}

// An interrupted move leaves an observer, which the operator deletes. A former voter must learn of its removal (M-190).
void DeleteStrays(World& world) {
  for (int group = 0; group < world.group_count(); ++group) {
    const std::optional<View> leader = world.LeaderOf(group);
    if (!leader.has_value() || !world.IsHealthy(group)) continue;
    for (int host = 0; host < world.host_count(); ++host) {
      const auto is_here = [host](const ReplicaStatus& voter) { return voter.key.id == NodeId(host); };
      const QuorumNode* const node = world.NodeOf(host, group);
      if (node != nullptr && !node->Describe().is_voter && std::ranges::none_of(leader->description.voters, is_here)) {
        world.Delete(host, group);
      }
    }
  }
}

bool Sleeps(const World& world, int group) {
  const std::optional<View> leader = world.LeaderOf(group);
  for (int host = 0; host < world.host_count() && leader.has_value(); ++host) {
    const auto replica = world.hosts[host].replicas.find(group);
    if (replica == world.hosts[host].replicas.end()) continue;
    const QuorumDescription own = replica->second.node->Describe();
    if (!own.asleep || own.epoch != leader->description.epoch || own.applied_end != leader->description.log_end)
      return false;
  }
  return leader.has_value();
}

uint64_t MessagesSent(World& world) {
  uint64_t sent = 0;
  for (SimHost& sim : world.hosts) sent += sim.host == nullptr ? 0 : sim.host->Describe().messages_sent;
  return sent;
}

void CheckIdle(World& world) {
  AwaitEach(world, "doesn't fall asleep", kRecovery, [&](int group) {
    DeleteStrays(world);
    return Sleeps(world, group);
  });
  // The balancer's last transfers may still come.
  const auto is_silent = [&] {
    const uint64_t before = MessagesSent(world);
    world.RunFor(absl::Seconds(15));
    return MessagesSent(world) == before;
  };
  if (!world.RunUntil(is_silent, kRecovery)) world.Fail("idle groups keep sending");
  for (int host = 0; host < world.host_count() && world.failure.empty(); ++host) {
    HostDescription own;
    const auto is_small = [&] {
      own = world.hosts[host].host->Describe();
      return own.log_disk_bytes <= 2 * own.log_bytes + 2 * world.options.storage.segment_bytes + (64u << 10);
    };
    if (!world.RunUntil(is_small, absl::Seconds(5))) {  // a pass of the cleaner may be under way
      world.Fail(absl::StrCat("host ", host, " uses ", own.log_disk_bytes, " bytes of disk for ", own.log_bytes));
    }
    const std::string alarm = WhatBlocks(world.hosts[host].host->survey().Health(own).problems, Blocks::kNextStop);
    if (!alarm.empty()) world.Fail(absl::StrCat("idle host ", host, " isn't in sync: ", alarm));
    if (own.memory_bytes > 0) world.Fail(absl::StrCat("idle host ", host, " holds ", own.memory_bytes, " bytes"));
  }
}

// No client calls, so only the links can wake the groups.
void CheckWaking(World& world) {
  const std::optional<View> leader = world.LeaderOf(0);
  if (!leader.has_value()) return world.Fail("group 0 has lost its leader in its sleep");
  const uint64_t way = world.random.Below(3);
  world.Say(absl::StrCat("the last fault is ", way));
  if (way == 0) world.Kill(leader->host, testing::Survival::kAll, true, absl::InfiniteDuration());
  if (way == 1) world.hosts[leader->host].machine->Pause();
  if (way == 2) world.Close(leader->host, 0, absl::InfiniteDuration());
  AwaitEach(world, "doesn't wake", kFailover, [&](int group) { return world.LeaderOf(group).has_value(); });
}

// A leader waits for its own clock, and the clocks have drifted apart.
void AwaitTimers(World& world) {
  if (!world.coordinates()) return;
  const auto [slowest, fastest] =
      std::ranges::minmax_element(world.hosts, {}, [](const SimHost& sim) { return sim.machine->clock()->WallNow(); });
  const absl::Duration skew = fastest->machine->clock()->WallNow() - slowest->machine->clock()->WallNow();
  AwaitEach(world, "breaks I-114: a timer doesn't fire", skew + simulator::TimerLedger::kLease + 2 * kFailover,
            [&](int group) { return world.groups[group].stories.back().timers->HasFiredAll(); });
}

// Each group falls asleep with a lease that has yet to run out.
void RenewLeases(World& world) {
  if (!world.coordinates()) return;
  WriteToEach(world);
  AwaitEach(world, "doesn't sleep before its timer", kRecovery, [&](int group) { return Sleeps(world, group); });
  for (const SimGroup& group : world.groups) {
    if (!group.stories.back().timers->HasFiredAll()) world.Count("asleep with a timer");
  }
}

void CheckHistories(World& world) {
  for (int group = 0; group < world.group_count(); ++group) {
    for (const Story& story : world.groups[group].stories) {
      if (story.callers != nullptr && story.callers->open_calls() > 0)
        return world.Fail(absl::StrCat("a write to group ", group, " never ends"));
      const testing::LinearizabilityVerdict verdict = CheckLinearizable(story.operations, testing::RegisterModel());
      if (!verdict.decided) return world.Fail(absl::StrCat("the check of group ", group, " gave up"));
      if (!verdict.linearizable)
        world.Fail(absl::StrCat("group ", group, " isn't linearizable: ", verdict.explanation));
    }
  }
}

}  // namespace

void WriteToEach(World& world) {
  enum class State { kIdle, kWriting, kWritten };
  const auto states = std::make_shared<std::vector<State>>(world.groups.size(), State::kIdle);
  AwaitEach(world, "takes no write", kRecovery, [&](int group) {
    if ((*states)[group] != State::kIdle) return (*states)[group] == State::kWritten;
    (*states)[group] = State::kWriting;
    world.Write(group, [states, group](bool ok) { (*states)[group] = ok ? State::kWritten : State::kIdle; });
    return false;
  });
}

int64_t SumOfEpochs(const World& world) {
  int64_t sum = 0;
  for (int group = 0; group < world.group_count(); ++group) {
    if (const std::optional<View> leader = world.LeaderOf(group)) sum += leader->description.epoch.value();
  }
  return sum;
}

bool AwaitCalm(World& world) {
  world.clients_run = false;
  world.options.balance_leaders = true;
  world.options.log_bytes = QuorumHostOptions().log_bytes;
  world.options.storage.segment_bytes = 256u << 10;
  world.network->Heal();
  for (SimHost& sim : world.hosts) sim.machine->Heal();
  const auto is_calm = [&] {
    const int64_t before = SumOfEpochs(world);
    world.RunFor(absl::Seconds(2));
    for (int group = 0; group < world.group_count(); ++group) {
      if (!world.IsHealthy(group)) return false;
    }
    return SumOfEpochs(world) == before;
  };
  return world.RunUntil(is_calm, absl::Seconds(60)) && world.failure.empty();
}

void CheckCure(World& world) {
  Heal(world);
  AwaitEach(world, "doesn't recover", kRecovery, [&](int group) { return world.IsHealthy(group); });
  WriteToEach(world);
  AwaitEach(world, "doesn't catch up", kRecovery, [&](int group) { return Sleeps(world, group); });
  if (world.failure.empty()) CheckHistories(world);
}

void CheckRecovery(World& world) {
  Heal(world);
  AwaitEach(world, "doesn't recover", kRecovery, [&](int group) { return world.IsHealthy(group); });
  WriteToEach(world);
  AwaitTimers(world);
  CheckIdle(world);
  RenewLeases(world);
  // A restart shows whether the disks have all that the groups remember.
  for (int host = 0; host < world.host_count() && world.failure.empty(); ++host) {
    world.Kill(host, testing::Survival::kRandom, false, absl::ZeroDuration());
  }
  AwaitEach(world, "doesn't restart", kRecovery,
            [&](int group) { return world.IsHealthy(group) && Sleeps(world, group); });
  AwaitTimers(world);
  RenewLeases(world);
  if (world.failure.empty()) CheckWaking(world);
  AwaitTimers(world);
  WriteToEach(world);
  if (world.failure.empty()) CheckHistories(world);
}

}  // namespace quorate::multiraft::sim
