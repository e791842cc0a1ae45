// Each scene makes all groups of a host want the same resource at once (M-180, M-181).
#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "base/problem_list.h"
#include "simulator/host/budget_world.h"

namespace quorate::multiraft::sim {
namespace {

using StateKind = BudgetWorld::State;
constexpr int kFirstHosts = BudgetWorld::kFounders;

void TrimAllLogs(BudgetWorld& world) {
  world.SnapshotAll();
  world.WriteToAll(1, 10);
  world.SnapshotAll();
}

// The idle groups' records must be copied again and again.
void BulkLoad(BudgetWorld& world) {
  world.options.log_bytes = 512u << 10;
  world.Begin();
  world.WriteToAll(2, 4000);
  const int busy = 1 + static_cast<int>(world.random.Below(8));
  for (int writer = 0; writer < 16; ++writer) world.Write(writer % busy, 16, 16000);
  if (world.random.Below(2) == 0) {
    world.RunFor(absl::Milliseconds(10 + world.random.Below(300)));
    world.Kill(0);
    world.Start(0);
  }
  world.AwaitReplicas();
}

void Replay(BudgetWorld& world) {
  world.latencies.apply = absl::Milliseconds(40);
  world.Begin();
  world.WriteToAll(6, 12000);
  BudgetHost& host = world.hosts[0];
  const uint64_t total = host.applied_bytes;
  world.Kill(0);
  world.Start(0);
  // A group reads its log once while it opens, and keeps none of that.
  uint64_t read = 0;
  host.files->SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kRead && host.replicas.rbegin()->second.node != nullptr) read += call.length;
    return absl::OkStatus();
  });
  size_t reported = 0;
  world.Await("the replay", absl::Seconds(30), [&] {
    world.CheckBound("records that are read and not applied", read - std::min(read, host.applied_bytes),
                     world.options.memory_bytes / 2);
    reported = std::max(reported, host.host->Describe().memory_bytes);
    return host.applied_bytes >= total;
  });
  host.files->SetHook(nullptr);
  if (reported < world.options.memory_bytes / 16) world.Fail("Describe doesn't show the replay's memory");
}

// The other hosts commit much faster than this one applies.
void SlowStateMachines(BudgetWorld& world) {
  world.options.balance_leaders = false;
  world.Begin();
  world.Kill(0);
  world.RunFor(absl::Seconds(1));
  world.latencies.apply = absl::Milliseconds(500);
  BudgetHost& host = world.hosts[0];
  host.machine =
      std::make_unique<testing::simulator::Machine>(&world.scheduler, 0, world.random.Next(), world.latencies);
  world.Start(0);
  world.AwaitReplicas();
  world.WriteToAll(6, 20000);
}

void ThrottledCopies(BudgetWorld& world) {
  const uint64_t rate = (64u << 10) << world.random.Below(2);
  world.group_options.snapshots.send_bytes_per_second = rate;
  world.options.snapshot_bytes_per_second = rate;
  world.state_bytes = 32u << 10;
  world.Begin();
  TrimAllLogs(world);
  world.NewDisk(0);
  world.Start(0);
  const Instant began = world.scheduler.now();
  world.Await("the copies", absl::Seconds(30), [&] {
    // Two hosts send, and each may be one piece and one burst ahead.
    const auto ms = static_cast<uint64_t>(absl::ToInt64Milliseconds(world.scheduler.now() - began)) + 175;
    world.CheckBound("bytes of snapshots sent", world.hosts[0].loaded_bytes, 2 * rate * ms / 1000);
    return world.hosts[0].loaded_bytes >= world.state_bytes * static_cast<size_t>(world.groups);
  });
}

// Each check of a snapshot waits at least 5 ms for the disk. So two groups that read within less scrub at once.
void Scrubs(BudgetWorld& world) {
  world.group_options.scrub_interval = absl::Seconds(3);
  world.Begin();
  world.SnapshotAll();
  world.hosts[0].machine->SlowDisk(absl::Milliseconds(10));
  world.RunFor(absl::Milliseconds(100));
  std::map<std::string, int> reads;
  std::string last;
  Instant last_at;
  world.hosts[0].files->SetHook([&](const testing::FileCallInfo& call) {
    if (call.call != testing::FileCall::kRead || !absl::StrContains(call.path, "/groups/")) return absl::OkStatus();
    if (call.path != last && world.scheduler.now() - last_at < absl::Milliseconds(5)) world.Fail("two scrubs coincide");
    last = call.path;
    last_at = world.scheduler.now();
    ++reads[last];
    return absl::OkStatus();
  });
  world.Await("a scrub of each group", absl::Seconds(10), [&] { return std::ssize(reads) == world.groups; });
  world.hosts[0].files->SetHook(nullptr);
}

// The disks are 72 % full, so the checkpoints of half the groups don't fit.
void ReplacedDisk(BudgetWorld& world) {
  world.state = StateKind::kDatabase;
  world.state_bytes = 96u << 10;
  world.options.disk_reserve_bytes = 256u << 10;
  world.Begin();
  TrimAllLogs(world);
  const uint64_t size = world.hosts[0].files->TotalBytes() / 72 * 100;
  world.NewDisk(0);
  for (BudgetHost& host : world.hosts) host.SetDiskSize(size);
  world.Start(0);
  world.WriteToAll(8, 500);
}

void AwaitMove(BudgetWorld& world, int group) {
  // It is empty while a move runs.
  const auto result = std::make_shared<std::optional<absl::Status>>(absl::UnknownError("not begun"));
  world.Await("a move from a full host", absl::Seconds(60), [&] {
    const int leader = world.LeaderOf(group);
    if (result->has_value() && !(*result)->ok() && leader >= 0) {
      result->reset();
      world.hosts[leader].host->MoveGroup({BudgetWorld::IdOf(group), NodeId(0), NodeId(kFirstHosts), absl::Seconds(10),
                                           [result](absl::Status moved) { *result = std::move(moved); }});
    }
    return result->has_value() && (*result)->ok();
  });
}

void AwaitRemoval(BudgetWorld& world, int group) {
  world.Await("kRemoved on a full host", absl::Seconds(20), [&] { return !world.hosts[0].replicas.contains(group); });
}

void MoveToSpare(BudgetWorld& world, int group) {
  AwaitMove(world, group);
  AwaitRemoval(world, group);
}

void MoveAndDelete(BudgetWorld& world) {
  world.Kill(0);
  world.Start(0);
  world.Start(kFirstHosts);
  MoveToSpare(world, 0);
  while (world.groups > 3) {
    --world.groups;
    for (int host = 0; host < kFirstHosts; ++host) world.Delete(host, world.groups);
  }
}

void AwaitRefusals(BudgetWorld& world) {
  for (int group = 0; group < world.groups; ++group) world.Write(group, UINT64_MAX, 4000);
  world.Await("refusals", absl::Seconds(30), [&] { return world.refused_as_full > 300; });
  world.load_runs = false;
  world.Await("the last writes", absl::Seconds(30), [&] { return world.writers == 0; });
  world.load_runs = true;
}

void LogsFillAllDisks(BudgetWorld& world) {
  world.state = StateKind::kWithoutSnapshots;
  world.Begin();
  const uint64_t size = (1800u << 10) + world.random.Below(512u << 10);
  for (int host = 0; host < kFirstHosts; ++host) world.hosts[host].SetDiskSize(size);
  world.RunFor(absl::Seconds(1));
  AwaitRefusals(world);
  MoveAndDelete(world);
}

// The move needs a checkpoint from a full host.
void DatabasesFillAllDisks(BudgetWorld& world) {
  world.state = StateKind::kDatabase;
  world.state_bytes = 48u << 10;  // 13 deletions must leave 9/8 of the reserve, also after the log has grown
  world.Begin();
  TrimAllLogs(world);
  for (int host = 0; host < kFirstHosts; ++host) {
    world.hosts[host].SetDiskSize(world.hosts[host].files->TotalBytes() + (800u << 10));
  }
  world.RunFor(absl::Seconds(1));
  AwaitRefusals(world);
  MoveAndDelete(world);
}

// The other two hosts take over, and write more than this one can hold.
void OneSmallDisk(BudgetWorld& world) {
  world.state = StateKind::kWithoutSnapshots;
  world.Begin();
  world.hosts[0].SetDiskSize((1400u << 10) + world.random.Below(200u << 10));
  world.RunFor(absl::Seconds(1));
  for (int group = 0; group < world.groups; ++group) world.Write(group, 10, 12000);
  world.Await("writes beside a full host", absl::Seconds(10), [&] { return world.writers == 0; });
  MoveAndDelete(world);
}

// A full host falls behind the others' logs, and can't download their checkpoints.
void FullFollower(BudgetWorld& world) {
  world.state = StateKind::kDatabase;
  world.Begin();
  world.WriteToAll(1, 10);
  BudgetHost& full = world.hosts[0];
  full.SetDiskSize(full.files->TotalBytes() + (300u << 10));
  world.RunFor(absl::Seconds(3));
  if (world.failure.empty() && WhatBlocks(full.host->Describe().problems, Blocks::kReadiness).empty())
    world.Fail("a host that takes no records is ready");
  for (int round = 0; round < 3 && world.failure.empty(); ++round) {
    for (int group = 0; group < world.groups; ++group) world.Write(group, 1, 10);
    world.Await("writes beside a full host", absl::Seconds(10), [&] { return world.writers == 0; });
    for (int host = 1; host < kFirstHosts; ++host) {
      for (auto& [group, replica] : world.hosts[host].replicas)
        replica.node->TakeSnapshot([](const absl::StatusOr<LogPosition>&) {});
    }
    world.RunFor(absl::Seconds(4));
  }
  world.Start(kFirstHosts);
  const Instant began = world.scheduler.now();
  for (int group = 0; group < 5; ++group) MoveToSpare(world, group);
  if (world.scheduler.now() - began > absl::Seconds(15)) world.Fail("moves wait behind a full host's checkpoints");
  // The full host misses a move.
  world.Kill(0);
  AwaitMove(world, 5);
  world.Start(0);
  AwaitRemoval(world, 5);
  full.SetDiskSize(1u << 30);
}

// Another program takes the disks of two hosts. The third has room, and leads.
void MostDisksExhausted(BudgetWorld& world) {
  world.Begin();
  world.WriteToAll(1, 10);
  for (const int host : {0, 1}) world.hosts[host].SetDiskSize(world.hosts[host].files->TotalBytes() + (300u << 10));
  world.Await("the hand-overs", absl::Seconds(10), [&] { return world.hosts[2].host->leaders() == world.groups; });
  world.RunFor(absl::Seconds(1));
  std::optional<absl::Status> result;
  const Proposal proposal{.records = {"x"}, .frees_space = world.in_sessions};
  if (!world.failure.empty()) return;
  world.hosts[2].replicas[0].node->Propose(proposal,
                                           [&](const absl::StatusOr<Proposed>& done) { result = done.status(); });
  world.Await("the proposal's result", absl::Seconds(60), [&] { return result.has_value(); });
  if (result.has_value() && ReasonOf(*result) != Reason::kDiskFull)
    world.Fail("a proposal ends with " + result->ToString());
  for (const int host : {0, 1}) world.hosts[host].SetDiskSize(1u << 30);
}

// Records pile up before a slow disk, and another program then leaves it only half the reserve.
void SlowDiskIsTaken(BudgetWorld& world) {
  world.options.memory_bytes = 16u << 20;
  world.Begin();
  BudgetHost& slow = world.hosts[0];
  slow.machine->SlowDisk(absl::Milliseconds(150));
  for (int group = 0; group < world.groups; ++group) world.Write(group, 20, 12000);
  world.RunFor(absl::Milliseconds(200 + world.random.Below(400)));
  slow.SetDiskSize(slow.files->TotalBytes() + *world.options.disk_reserve_bytes / 2);
  world.RunFor(absl::Seconds(10));
  slow.machine->SlowDisk(absl::ZeroDuration());
  slow.SetDiskSize(1u << 30);
  world.Await("the last writes", absl::Seconds(30), [&] { return world.writers == 0; });
}

// M-112: a host returns with a clock that is a day off, and leads again.
void OneWrongClock(BudgetWorld& world) {
  world.Begin();
  world.Kill(0);
  world.hosts[0].machine->JumpWall(absl::Hours(world.in_sessions ? 24 : -24));
  world.Start(0);
  world.Await("leaders on the host", absl::Seconds(60), [&] {
    for (int group = 0; group < world.groups; ++group) {
      if (world.LeaderOf(group) == 0) return true;
    }
    return false;
  });
  world.RunFor(absl::Seconds(5));
  const absl::Time before = world.hosts[1].machine->clock()->WallNow();
  world.WriteToAll(1, 10);
  const absl::Time after = world.hosts[1].machine->clock()->WallNow();
  for (const auto& [group, replica] : world.hosts[1].replicas) {
    if (replica.time < before - absl::Seconds(1) || replica.time > after + absl::Seconds(1))
      world.Fail(absl::StrCat("the time of group ", group, " is off by ", absl::FormatDuration(replica.time - before)));
  }
}

// The target stores the group long before its state machine fails.
void BrokenTarget(BudgetWorld& world) {
  world.state = StateKind::kDatabase;
  world.options.balance_leaders = false;
  world.groups = 2;
  world.Begin();
  if (world.random.Below(2) == 0) TrimAllLogs(world);
  const int leader = world.LeaderOf(0);
  if (leader < 0) return world.Fail("the group has no leader");
  BudgetHost& target = world.hosts[kFirstHosts];
  world.latencies.apply = absl::Seconds(1);
  target.machine = std::make_unique<testing::simulator::Machine>(&world.scheduler, kFirstHosts, world.random.Next(),
                                                                 world.latencies);
  target.fails_to_load = true;
  world.Start(kFirstHosts);
  world.hosts[leader].host->MoveGroup(
      {BudgetWorld::IdOf(0), NodeId(0), NodeId(kFirstHosts), absl::Seconds(10), [&world](const absl::Status& moved) {
         if (moved.ok()) world.Fail("a move to a broken state machine succeeds");
       }});
  world.RunFor(absl::Seconds(11));
  world.Await("the target's halt", absl::Seconds(30), [&] { return target.halts > 0; });
  if (!world.failure.empty()) return;
  world.CheckBound("voters", world.hosts[leader].replicas[0].node->Describe().voters.size(), kFirstHosts);
  world.Delete(kFirstHosts, 0);
  target.fails_to_load = false;
  MoveToSpare(world, 0);
}

void HungCheckpoint(BudgetWorld& world) {
  world.state = StateKind::kDatabase;
  world.groups = 1;
  world.Begin();
  TrimAllLogs(world);
  world.holds_checkpoints = true;
  world.NewDisk(0);
  world.Start(0);
  const auto is_named = [&] {
    return std::ranges::any_of(world.hosts, [](const BudgetHost& each) {
      return each.host != nullptr &&
             each.host->survey().Health(each.host->Describe()).groups.contains("checkpoint_slow");
    });
  };
  world.RunFor(absl::Seconds(59));
  if (is_named()) world.Fail("checkpoint_slow comes early");
  world.Await("checkpoint_slow", absl::Seconds(20), is_named);
  world.holds_checkpoints = false;
  for (Done& done : std::exchange(world.held_checkpoints, {})) std::move(done)(absl::AbortedError("given up"));
  world.Await("the end of checkpoint_slow", absl::Seconds(5), [&] { return !is_named(); });
}

// The first checkpoint of each host never ends. The others pass it, unless it is filling the disk.
void CheckpointsBehindHungOne(BudgetWorld& world) {
  world.state = StateKind::kDatabase;
  world.options.snapshots_max = std::max(world.options.snapshots_max, 2);  // the hung call keeps its turn
  world.options.balance_leaders = false;
  world.Begin();
  TrimAllLogs(world);
  world.NewDisk(0);
  for (BudgetHost& host : world.hosts) host.SetDiskSize(64u << 20);
  world.RunFor(absl::Seconds(5));
  std::set<int> leaders;
  for (int group = 0; group < world.groups; ++group) leaders.insert(world.LeaderOf(group));
  world.holds_checkpoints = true;
  world.Start(0);
  world.Await("the first checkpoints", absl::Seconds(5),
              [&] { return world.held_checkpoints.size() == leaders.size(); });
  world.holds_checkpoints = false;
  const auto restored = [&] {
    return std::ranges::count_if(world.hosts[0].replicas, [](const auto& one) { return one.second.records > 0; });
  };
  world.RunFor(absl::Seconds(1));
  for (const int leader : leaders) world.hosts[leader].SetDiskSize(32u << 20);
  world.RunFor(absl::Seconds(20));
  if (restored() > 0) world.Fail("a checkpoint passes one that is taking the disk");
  for (const int leader : leaders) world.hosts[leader].SetDiskSize(64u << 20);
  world.Await("checkpoints behind a hung one", absl::Seconds(20),
              [&] { return restored() >= world.groups - std::ssize(leaders); });
  for (Done& done : std::exchange(world.held_checkpoints, {})) std::move(done)(absl::AbortedError("given up"));
}

}  // namespace

std::string RunBudgetScene(BudgetWorld& world, uint64_t seed) {
  constexpr std::array<std::pair<const char*, void (*)(BudgetWorld&)>, 16> kScenes = {{
      {"one small disk", OneSmallDisk},
      {"logs fill all disks", LogsFillAllDisks},
      {"replay", Replay},
      {"throttled copies", ThrottledCopies},
      {"scrubs", Scrubs},
      {"replaced disk", ReplacedDisk},
      {"one wrong clock", OneWrongClock},
      {"databases fill all disks", DatabasesFillAllDisks},
      {"slow state machines", SlowStateMachines},
      {"full follower", FullFollower},
      {"broken target", BrokenTarget},
      {"hung checkpoint", HungCheckpoint},
      {"checkpoints behind a hung one", CheckpointsBehindHungOne},
      {"most disks exhausted", MostDisksExhausted},
      {"slow disk is taken", SlowDiskIsTaken},
      {"bulk load", BulkLoad},
  }};
  const auto& [name, scene] = kScenes[seed % kScenes.size()];
  world.in_sessions = seed / kScenes.size() % 2 == 1;
  scene(world);
  world.WriteToAll(1, 10);
  return name;
}

}  // namespace quorate::multiraft::sim
