#include "testing/simulator/nemesis.h"

#include <algorithm>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"

namespace quorate::testing::simulator {

bool Plots::DoPlot(const FaultAction& fault, int index) {
  Cluster::Node& node = target_.cluster->At(index);
  if (!node.up || node.process == nullptr || node.machine.paused()) return false;
  switch (fault.kind) {
    case FaultKind::kBlackout:
      return Blackout(fault, index);
    case FaultKind::kForsake:
      return Forsake(fault, index);
    case FaultKind::kFalseHistory:
      return TellFalseHistory(index);
    default:
      return false;
  }
}

// One node is cut off and falls behind. When it is back, the power goes everywhere else: those who come up again are
// the ones that have what is committed, and the one that hasn't is the first to ask for votes (M-08, M-10).
bool Plots::Blackout(const FaultAction& fault, int index) {
  target_.Isolate(index, fault.a);
  target_.After(fault.a, index, [this, index, down = fault.b] {
    for (int other = 0; other < target_.cluster->size(); ++other) {
      if (other == index) continue;
      const auto late =
          static_cast<int64_t>(target_.random.Below(static_cast<uint64_t>(target_.plan.config.election_timeout)));
      target_.cluster->Kill(other, Survival::kRandom, target_.random.Below(2) == 0, absl::Milliseconds(down + late));
    }
  });
  return true;
}

// A leader is cut off with clients that don't know it, and goes on appending what will never be committed. The others
// elect another one, take snapshots and trim their logs: what it comes back to is a snapshot that is shorter than its
// own log, and has other records (C-12).
bool Plots::Forsake(const FaultAction& fault, int index) {
  if (index != target_.cluster->ActingLeader()) return false;
  target_.Isolate(index, fault.a);
  if (flood_) flood_(index, fault.b);
  for (const int64_t at : {fault.a / 2, fault.a * 2 / 3, fault.a * 5 / 6}) {
    target_.After(at, index, [this, index] {
      for (int other = 0; other < target_.cluster->size(); ++other) {
        Cluster::Node& node = target_.cluster->At(other);
        if (other == index || !node.up || node.process == nullptr || node.machine.paused()) continue;
        node.process->TakeSnapshot([](absl::StatusOr<LogPosition>) {});
      }
    });
  }
  return true;
}

// F-N17, M-25: its leader says that their logs part below what is committed. That can't be, and the node stops.
bool Plots::TellFalseHistory(int index) {
  Cluster::Node& node = target_.cluster->At(index);
  const Replica& replica = target_.cluster->referee().At(index);
  const QuorumDescription now = node.process->Describe();
  const LogEntry* last = replica.log.Covering(replica.high_watermark - 1);
  if (now.role != ReplicaRole::kFollower || now.leader == kNoNode || last == nullptr) return false;
  FetchResponse lie;
  lie.epoch = now.epoch;
  lie.leader.id = now.leader;
  lie.session = replica.session;
  lie.diverging = LogPosition{last->epoch, last->base};
  Message message;
  message.cluster_id = now.cluster_id;
  message.from = target_.cluster->At(now.leader.value()).key;
  message.from_incarnation = IncarnationId(Uuid(1, 1));
  message.to = node.key;
  message.request_incarnation = replica.incarnation;
  message.request_id = replica.session;
  message.body = std::move(lie);
  message.standing = {.history = replica.history};
  node.excuse = "it was told of another history";
  target_.cluster->network().Inject(index, message);
  return true;
}

// ---- The leader's last word ----------------------------------------------------------------------------------

// A leader has just appended the record that lets another replica vote. That one doesn't get it; once it is
// committed nevertheless, the leader dies for good: the others need the vote of one that doesn't know that it has
// one (M-06).
void Plots::KeepFromNewcomer(int leader) {
  const Replica& replica = target_.cluster->referee().At(leader);
  if (target_.plan.config.minority_dead == 0 || replica.voter_records.size() < 2) return;
  const raft::VoterSet& before = replica.voter_records[replica.voter_records.size() - 2].second;
  for (const Voter& voter : replica.voters().voters()) {
    if (before.Contains(voter.key)) continue;
    target_.CutFor(leader, voter.key.id.value(), target_.plan.config.fetch_timeout * 20);
    last_word_ = LastWord{leader, target_.cluster->At(leader).life, replica.voter_records.back().first};
    return;
  }
}

void Plots::DieAfterLastWord(int leader) {
  if (!last_word_.has_value() || last_word_->leader != leader) return;
  const LastWord word = *last_word_;
  if (target_.cluster->referee().At(leader).high_watermark <= word.record) return;
  last_word_.reset();
  target_.After(0, leader, [this, leader, word] {
    const Cluster::Node& node = target_.cluster->At(leader);
    const Replica& replica = target_.cluster->referee().At(leader);
    const bool as_it_was = node.up && node.life == word.life && replica.voter_records.back().first == word.record;
    if (as_it_was && OthersAreEnough(leader)) target_.cluster->LoseForGood(leader, target_.random.Below(2) == 0);
  });
}

// Whether those that are left of the voters, when this one never comes back, can still elect a leader.
bool Plots::OthersAreEnough(int index) {
  const raft::VoterSet& voters = target_.cluster->referee().At(index).voters();
  size_t sound = 0;
  for (const Voter& voter : voters.voters()) {
    if (voter.key.id == NodeId(index)) continue;
    const Cluster::Node& node = target_.cluster->At(voter.key.id.value());
    sound += node.key == voter.key && !node.lost && !node.gone ? 1 : 0;
  }
  return sound > voters.size() / 2;
}

void Nemesis::Begin() {
  for (const FaultAction& fault : target_.plan.faults) {
    if (fault.at >= target_.plan.config.duration) continue;
    target_.After(fault.at, Scheduler::kNobody, [this, &fault] { Do(fault); });
  }
}

void Nemesis::End() {
  target_.ended = true;
  strikes_.clear();
  quorum_.DismissStranger();
  target_.cluster->Heal();
}

int Nemesis::Resolve(int node) {
  if (node == kTheLeader) return target_.cluster->Leader();
  if (node == kAFollower) return target_.cluster->Follower(&target_.random);
  return node < target_.cluster->size() ? node : -1;
}

void Nemesis::Do(const FaultAction& fault) {
  const int node = Resolve(fault.node);
  const bool aims = fault.kind == FaultKind::kStrike || fault.kind == FaultKind::kPartition;
  if (node < 0 && !aims) return;
  const bool done = aims ? DoToProcess(fault, node) || DoToNetwork(fault, node)
                         : DoToProcess(fault, node) || DoToNetwork(fault, node) || disks_.DoToDisk(fault, node) ||
                               DoToClock(fault, node) || quorum_.DoToQuorum(fault, node) || plots_.DoPlot(fault, node);
  if (!done) return;
  ++done_[static_cast<size_t>(fault.kind)];
  target_.cluster->Trace(node, absl::StrCat("fault ", ToString(fault.kind), " a=", fault.a, " b=", fault.b));
}

bool Nemesis::DoToProcess(const FaultAction& fault, int index) {
  if (fault.kind == FaultKind::kStrike) {
    strikes_.push_back({fault.node, static_cast<Moment>(fault.a), static_cast<Blow>(fault.b)});
    return true;
  }
  if (index < 0) return false;
  Cluster::Node& node = target_.cluster->At(index);
  if (!node.up) return false;
  switch (fault.kind) {
    case FaultKind::kKill:
      target_.cluster->Kill(index, Survival::kAll, true, absl::Milliseconds(fault.a));
      return true;
    case FaultKind::kPowerLoss:
      target_.cluster->Kill(index, target_.random.Below(4) == 0 ? Survival::kNone : Survival::kRandom, fault.b != 0,
                            absl::Milliseconds(fault.a));
      return true;
    case FaultKind::kCrashAtCall:
      node.survival = target_.random.Below(2) == 0 ? Survival::kRandom : Survival::kAll;
      node.files.CrashAtCall(static_cast<uint64_t>(fault.a), fault.b == 0 ? CrashMoment::kBefore : CrashMoment::kAfter);
      return true;
    case FaultKind::kCrashAtSend:
      node.crash_at_send = static_cast<uint64_t>(fault.a);
      node.crash_after_send = fault.b != 0;
      return true;
    case FaultKind::kStop:
      target_.cluster->Stop(index, absl::Milliseconds(fault.a));
      return true;
    case FaultKind::kPause:
      if (node.machine.paused()) return false;
      target_.cluster->Pause(index);
      target_.After(fault.a, index, [this, index] { target_.cluster->Resume(index); });
      return true;
    default:
      return false;
  }
}

// ---- The network -----------------------------------------------------------------------------------------

// Halves, a ring, a bridge, one against all, or any mask of links.
void Nemesis::Partition(uint64_t lot, int64_t milliseconds) {
  Xoshiro lots(lot);
  const int count = target_.cluster->size();
  const uint64_t shape = lots.Below(5);
  const uint64_t side = lots.Next();
  const int special = static_cast<int>(lots.Below(static_cast<uint64_t>(count)));
  for (int from = 0; from < count; ++from) {
    for (int to = 0; to < count; ++to) {
      if (from == to) continue;
      const int apart = std::min((from - to + count) % count, (to - from + count) % count);
      const bool other_side = ((side >> from) & 1) != ((side >> to) & 1);
      bool cut = false;
      if (shape == 0) cut = other_side;                                              // halves
      if (shape == 1) cut = apart > 1;                                               // a ring
      if (shape == 2) cut = other_side && from != special && to != special;          // a bridge
      if (shape == 3) cut = from != special && to != special && lots.Below(2) == 0;  // one that sees all
      if (shape == 4) cut = lots.Below(2) == 0;                                      // anything, one way each
      if (cut) target_.CutFor(from, to, milliseconds);
    }
  }
}

bool Nemesis::DoToNetwork(const FaultAction& fault, int node) {
  SimNetwork& network = target_.cluster->network();
  const int other = static_cast<int>(fault.b);
  switch (fault.kind) {
    case FaultKind::kIsolate:
      for (int peer = 0; peer < target_.cluster->size(); ++peer) {
        if (fault.b != 2) target_.CutFor(node, peer, fault.a);
        if (fault.b != 1) target_.CutFor(peer, node, fault.a);
      }
      break;
    case FaultKind::kPartition:
      Partition(static_cast<uint64_t>(fault.b), fault.a);
      break;
    case FaultKind::kCutLink:
      if (other >= target_.cluster->size() || other == node) return false;
      target_.CutFor(node, other, fault.a);
      break;
    case FaultKind::kClog:
      if (other >= target_.cluster->size() || other == node) return false;
      network.Clog(node, other, target_.cluster->scheduler().now() + absl::Milliseconds(fault.a));
      return true;
    case FaultKind::kBreak:
      network.BreakConnections(node);
      return true;
    case FaultKind::kSwap:
      if (other >= target_.cluster->size() || other == node || network.swapped()) return false;
      network.SwapAddresses(node, other);
      target_.After(fault.a, node, [this, node, other] { target_.cluster->network().SwapAddresses(node, other); });
      return true;
    default:
      return false;
  }
  if (target_.random.Below(2) == 0) network.BreakCutConnections();
  return true;
}

// ---- Clocks --------- ------------------------------------------------------------------------------------

bool Nemesis::DoToClock(const FaultAction& fault, int index) {
  Machine& machine = target_.cluster->At(index).machine;
  switch (fault.kind) {
    case FaultKind::kClockRate:
      machine.SetClockRate(fault.a);
      target_.After(fault.b, index, [this, index] { target_.cluster->At(index).machine.SetClockRate(1000); });
      return true;
    case FaultKind::kWallJump:
      machine.JumpWall(absl::Seconds(fault.a));
      return true;
    default:
      return false;
  }
}

// ---- Strikes ----

// Called from inside of the core's driver: what hurts comes with the next event, at the same moment of time.
void Nemesis::OnMoment(int index, Moment moment) {
  if (target_.ended) return;
  if (moment == Moment::kCommits) plots_.DieAfterLastWord(index);
  for (Strike& strike : strikes_) {
    if (!strike.armed || strike.moment != moment) continue;
    if (strike.node >= 0 ? strike.node != index : false) continue;
    strike.armed = false;
    StrikeNow(index, strike.blow);
  }
  std::erase_if(strikes_, [](const Strike& strike) { return !strike.armed; });
}

void Nemesis::StrikeNow(int index, Blow blow) {
  // The disk and the network take nothing more of this very step for a power loss; the rest falls right after it.
  if (blow == Blow::kPowerLoss && target_.random.Below(2) == 0) {
    const bool announced = target_.random.Below(2) == 0;
    return target_.cluster->Kill(index, Survival::kRandom, announced,
                                 absl::Milliseconds(1 + static_cast<int64_t>(target_.random.Below(500))));
  }
  if (blow == Blow::kLastWord) return plots_.KeepFromNewcomer(index);
  target_.After(0, index, [this, index, blow] {
    const auto length =
        static_cast<int64_t>(1 + target_.random.Below(static_cast<uint64_t>(target_.plan.config.fetch_timeout) * 4));
    switch (blow) {
      case Blow::kChangeVoters: {
        const int first = static_cast<int>(target_.random.Below(static_cast<uint64_t>(target_.cluster->size())));
        (void)quorum_.ChangeVoters(FaultKind::kAddVoter, first);
        (void)quorum_.ChangeVoters(FaultKind::kRemoveVoter, (first + 1) % target_.cluster->size());
        (void)quorum_.ChangeVoters(FaultKind::kAddVoter, (first + 2) % target_.cluster->size());
        return;
      }
      case Blow::kPowerLoss:
        return target_.cluster->Kill(index, Survival::kRandom, target_.random.Below(2) == 0,
                                     absl::Milliseconds(length));
      case Blow::kPause:
        if (target_.cluster->At(index).machine.paused()) return;
        target_.cluster->Pause(index);
        return target_.After(length, index, [this, index] { target_.cluster->Resume(index); });
      case Blow::kIsolate:
      case Blow::kMute:
        for (int peer = 0; peer < target_.cluster->size(); ++peer) {
          target_.CutFor(index, peer, length);
          if (blow == Blow::kIsolate) target_.CutFor(peer, index, length);
        }
        return;
      case Blow::kLastWord:
        return;
    }
  });
}

}  // namespace quorate::testing::simulator
