// The faults and operations of a run. A disk is lost or damaged only while every group could spare one.
#include <algorithm>
#include <string>
#include <vector>

#include "quorate/status.h"
#include "simulator/host/sim_world.h"
#include "storage/layout.h"

namespace quorate::multiraft::sim {
namespace {

using testing::Survival;

int Pick(World& world, int count) { return static_cast<int>(world.random.Below(static_cast<uint64_t>(count))); }

bool MayLoseDisk(const World& world) {
  for (int group = 0; group < world.group_count(); ++group) {
    if (!world.IsHealthy(group)) return false;
  }
  // A deleted generation may still run somewhere, and needs its disks too.
  return std::ranges::all_of(world.hosts, [&](const SimHost& host) {
    return host.host != nullptr && !host.is_stopping && std::ranges::all_of(host.replicas, [&](const auto& replica) {
             return replica.second.generation == world.groups[replica.first].generation();
           });
  });
}

// Flips a bit, or overwrites a sector, in the written part of a segment.
void Rot(World& world, int host) {
  testing::SimFileSystem& files = *world.hosts[host].files;
  const std::string folder = storage::JoinPath(World::kPath, "log");
  std::vector<std::string> names = files.List(folder).value();
  std::erase_if(names, [](const std::string& name) { return !storage::ParseSegmentName(name).has_value(); });
  const std::string path = storage::JoinPath(folder, names[world.random.Below(names.size())]);
  std::string bytes = files.Contents(path);
  const size_t at = world.random.Below(bytes.find_last_not_of('\0') + 1);
  if (world.random.Below(3) == 0) {
    bytes[at] ^= 4;
  } else {
    const size_t sector = at / testing::SimDisk::kSectorBytes * testing::SimDisk::kSectorBytes;
    std::fill_n(bytes.data() + sector, std::min(testing::SimDisk::kSectorBytes, bytes.size() - sector), 'x');
  }
  world.Say(absl::StrCat("host ", host, ": ", path, " rots at byte ", at));
  files.SetContents(path, bytes);
  world.hosts[host].has_rotted = true;
}

void LoseDisk(World& world, int host) {
  // The other faults pause, or a busy run would never allow this one.
  if (!world.RunUntil([&] { return MayLoseDisk(world); }, absl::Seconds(8)) || !world.failure.empty()) return;
  if (world.random.Below(2) == 0) {
    world.Count("wiped disk");
    return world.Wipe(host);
  }
  if (world.Runs(host)) world.StopInOrder(host, world.Draw(absl::Seconds(2)), [&world, host] { Rot(world, host); });
}

void Move(World& world, int group) {
  if (!world.IsHealthy(group)) return;
  const View leader = *world.LeaderOf(group);
  const std::vector<ReplicaStatus>& voters = leader.description.voters;
  const NodeId to(Pick(world, world.host_count()));
  if (std::ranges::any_of(voters, [&](const ReplicaStatus& voter) { return voter.key.id == to; })) return;
  const NodeId from = voters[world.random.Below(voters.size())].key.id;
  world.Say(absl::StrCat("group ", group, " moves from ", from.value(), " to ", to.value()));
  ++world.groups[group].moves;
  world.hosts[leader.host].host->MoveGroup(
      {world.groups[group].id, from, to, absl::Seconds(10), [&world, group](const absl::Status& moved) {
         --world.groups[group].moves;
         if (moved.ok()) world.Count("moved");
       }});
}

void Cut(World& world, int host, absl::Duration span) {
  const bool alone = world.random.Below(2) == 0;
  const bool both_ways = world.random.Below(3) != 0;
  const int other = Pick(world, world.host_count());
  const auto set = [&world, host, alone, both_ways, other](bool cut) {
    for (int to = 0; to < world.host_count(); ++to) {
      if (to == host || (!alone && to != other)) continue;
      world.network->Cut(host, to, cut);
      if (both_ways) world.network->Cut(to, host, cut);
    }
  };
  set(true);
  if (world.random.Below(2) == 0) world.network->BreakCutConnections();
  world.After(span, [set] { set(false); });
}

void NarrowLinks(World& world, int host, absl::Duration span) {
  const auto set = [&world, host, ways = 1 + Pick(world, 3)](int64_t rate) {
    for (int other = 0; other < world.host_count(); ++other) {
      if ((ways & 1) != 0) world.network->Narrow(host, other, rate);
      if ((ways & 2) != 0) world.network->Narrow(other, host, rate);
    }
  };
  set(int64_t{1500} << Pick(world, 5));
  world.After(span, [set] { set(0); });
}

void SlowApply(World& world, int host, absl::Duration per_record, absl::Duration span) {
  if (world.applies_inline()) return;
  world.hosts[host].apply->SlowDown(per_record, 2);
  world.After(span, [&world, host] { world.hosts[host].apply->Recover(); });
}

// These records leave the register alone, so the check of linearizability needn't order them.
void Flood(World& world, int host, size_t bytes, absl::Duration span) {
  for (int left = 200; left > 0; --left) {
    world.After(world.Draw(span), [&world, host, bytes] {
      QuorumNode* const node = world.NodeOf(host, Pick(world, world.group_count()));
      if (node == nullptr) return;
      node->Write({.records = {"nothing " + std::string(bytes, '.')}}, [&world](const absl::StatusOr<Proposed>& done) {
        if (ReasonOf(done.status()) == Reason::kOverloaded) world.Count("refused for overload");
        if (ReasonOf(done.status()) == Reason::kDiskFull) world.Count("refused for a full disk");
      });
    });
  }
}

void Overload(World& world, int host, absl::Duration span) {
  for (int each = 0; each < world.host_count(); ++each) SlowApply(world, each, absl::Milliseconds(200), span);
  Flood(world, host, 0, span);
}

// Another program leaves between half a reserve and one and a half.
void FillDisk(World& world, int host, absl::Duration span) {
  testing::SimFileSystem& files = *world.hosts[host].files;
  const uint64_t reserve = *world.options.disk_reserve_bytes;
  files.SetQuotaBytes(files.TotalBytes() + reserve / 2 + world.random.Below(reserve));
  world.After(span, [&world, host] { world.hosts[host].files->SetQuotaBytes(UINT64_MAX); });
}

void InjectOne(World& world) {
  const int host = Pick(world, world.host_count());
  const int group = Pick(world, world.group_count());
  const absl::Duration span = world.Draw(world.random.Below(3) == 0 ? absl::Seconds(12) : absl::Seconds(2));
  SimHost& sim = world.hosts[host];
  const int kind = Pick(world, 25);
  world.Say(absl::StrCat("fault ", kind, " at host ", host, " or group ", group, " for ", absl::FormatDuration(span)));
  switch (kind) {
    case 0:
      return world.Kill(host, Survival::kAll, true, span);
    case 1:
      return world.Kill(host, world.random.Below(2) == 0 ? Survival::kNone : Survival::kRandom, false, span);
    case 2:
      if (world.random.Below(3) != 0) return;
      for (int each = 0; each < world.host_count(); ++each)
        world.Kill(each, Survival::kRandom, false, world.Draw(absl::Seconds(2)));
      return;
    case 3:
      return sim.files->CrashAtCall(1 + world.random.Below(60), static_cast<testing::CrashMoment>(group % 2));
    case 4:
      sim.failing_call = 1 + Pick(world, 60);
      return;
    case 5:
      sim.machine->Pause();
      return world.After(span, [&world, host] {
        world.hosts[host].machine->Resume();
        world.network->Resumed(host);
      });
    case 6:
    case 7:
      return Cut(world, host, span);
    case 8:
      return world.network->Clog(host, Pick(world, world.host_count()), world.scheduler.now() + span);
    case 9:
      return world.network->BreakConnections(host);
    case 10:
      return sim.machine->StallDiskUntil(world.scheduler.now() + span);
    case 11:
      return sim.machine->SetClockRate(500 + Pick(world, 1500));
    case 12:
    case 13:
      return LoseDisk(world, host);
    case 14:
      if (world.Runs(host)) world.Close(host, group, span);
      return;
    case 15:
      world.Count("created again");
      return world.AddStory(group);
    case 16:
    case 17:
      return Move(world, group);
    case 18:
      if (!world.Runs(host)) return;
      sim.host->SetDraining(true);
      return world.After(span, [&sim] {
        if (sim.host != nullptr) sim.host->SetDraining(false);
      });
    case 19:
      sim.machine->SlowDisk(absl::Milliseconds(100) + world.Draw(absl::Seconds(1)));
      return world.After(span, [&sim] { sim.machine->SlowDisk(absl::Milliseconds(2)); });
    case 20:
      return NarrowLinks(world, host, span);
    case 21:
      return SlowApply(world, host, absl::Milliseconds(20 << Pick(world, 11)), span);
    case 22:
      return Overload(world, host, span);
    case 23:
      FillDisk(world, host, span);
      return Flood(world, Pick(world, world.host_count()), 2000, span);
    default:
      if (world.Runs(host)) world.StopInOrder(host, span, [] {});
  }
}

// ---- Beside reads ----

void KeepReading(World& world, int host, int group) {
  world.After(world.Draw(absl::Milliseconds(200)), [&world, host, group] {
    if (!world.clients_run) return;
    world.ReadAt(host, group);
    KeepReading(world, host, group);
  });
}

// A deposed leader's read is stale only if a successor has finished a write.
void WriteAtSuccessors(World& world, int deposed, int group, absl::Duration span) {
  for (int quarter = 1; quarter < 4; ++quarter) {
    world.After(span * quarter / 4, [&world, deposed, group] {
      const std::optional<View> leader = world.LeaderOf(group);
      if (leader.has_value() && leader->host != deposed) world.WriteAt(leader->host, group);
    });
  }
}

// The leader freezes with a question under way, and reads again before it sees any message.
void FreezeReader(World& world, int host, int group, absl::Duration span) {
  world.ReadAt(host, group);
  world.RunFor(world.Draw(absl::Milliseconds(1)));
  world.hosts[host].machine->Pause();
  world.After(span, [&world, host, group] {
    world.hosts[host].machine->Resume();
    world.ReadAt(host, group);
    world.network->Resumed(host);
  });
}

void DelayMessages(World& world, int host, absl::Duration span) {
  for (int other = 0; other < world.host_count(); ++other) {
    if (world.random.Below(4) != 0) world.network->Clog(other, host, world.scheduler.now() + world.Draw(span));
    if (world.random.Below(2) == 0) world.network->Clog(host, other, world.scheduler.now() + world.Draw(span));
  }
}

void TroubleLeader(World& world, int host, int group) {
  const absl::Duration span = world.Draw(absl::Seconds(4));
  const int kind = Pick(world, 7);
  world.Say(absl::StrCat("trouble ", kind, " for host ", host, " of group ", group, ": ", absl::FormatDuration(span)));
  WriteAtSuccessors(world, host, group, span);
  switch (kind) {
    case 0:
    case 1:
      return FreezeReader(world, host, group, span);
    case 2:
      return DelayMessages(world, host, span);
    case 3:
      return Cut(world, host, span);
    case 4:
      world.network->BreakConnections(host);
      return DelayMessages(world, host, span);
    default:
      Move(world, group);
      if (world.random.Below(2) == 0) DelayMessages(world, host, span / 4);
  }
}

}  // namespace

void RunFaultsBesideReads(World& world, absl::Duration span) {
  for (int host = 0; host < world.host_count(); ++host) {
    for (int group = 0; group < world.group_count(); ++group) KeepReading(world, host, group);
  }
  for (const Instant end = world.scheduler.now() + span; world.scheduler.now() < end && world.failure.empty();) {
    world.RunFor(world.Draw(absl::Seconds(4)));
    const int group = Pick(world, world.group_count());
    // A quiet group's followers sleep through the reads.
    world.groups[group].is_quiet = world.random.Below(2) == 0;
    const std::optional<View> leader = world.LeaderOf(group);
    leader.has_value() && world.random.Below(5) != 0 ? TroubleLeader(world, leader->host, group) : InjectOne(world);
  }
}

void RunFaults(World& world, absl::Duration span) {
  const absl::Duration longest_pause = absl::Seconds(1 << world.random.Below(4));
  for (const Instant end = world.scheduler.now() + span; world.scheduler.now() < end && world.failure.empty();) {
    world.RunFor(world.Draw(longest_pause));
    // Quiet groups meet the faults asleep, and leave old entries for the cleaner.
    world.groups[Pick(world, world.group_count())].is_quiet = world.random.Below(2) == 0;
    InjectOne(world);
  }
}

}  // namespace quorate::multiraft::sim
