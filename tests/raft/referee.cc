#include "raft/referee.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/message_kinds.h"
#include "raft/control_records.h"
#include "raft/voter_set.h"

namespace quorate::raft {

void Referee::Blame(const std::string& invariant, absl::string_view what) {
  const std::string line = absl::StrCat(stamp_ ? stamp_() : "", invariant, ": ", what);
  std::vector<std::string>& lines = tolerated_.count(invariant) > 0 ? told_ : violations_;
  if (std::find(lines.begin(), lines.end(), line) == lines.end()) lines.push_back(line);
}

const DrivenCore* Referee::NodeOf(const ReplicaKey& key) const {
  const auto at =
      std::find_if(nodes_.begin(), nodes_.end(), [&](const DrivenCore* node) { return node->config.self == key; });
  return at == nodes_.end() ? nullptr : *at;
}

void Referee::OnGivenLog(const DrivenCore& node) {
  for (const Batch& batch : node.disk.log) bytes_[{batch.base_offset(), batch.epoch()}] = batch.crc();
}

void Referee::OnStart(const DrivenCore& node) { high_watermarks_.erase(node.config.self); }

void Referee::OnStore(const DrivenCore& node, const ElectionState& state) {
  if (node.disk.election.has_value() && state.epoch < node.disk.election->epoch) {
    Blame("I-03", absl::StrCat("the stored epoch of node ", node.id, " fell"));
  }
}

// ---- Logs -----------------------------------------------------------------------------------------------

void Referee::OnLogOperation(const DrivenCore& node, const LogOperation& operation) {
  if (const auto* append = std::get_if<AppendLog>(&operation)) return CheckAppend(node, append->batch);
  if (node.core->role() == ReplicaRole::kLeader) {
    Blame("I-04", absl::StrCat("node ", node.id, " truncates its log while it is the leader"));
  }
  const auto* truncate = std::get_if<TruncateLog>(&operation);
  const Offset end = truncate != nullptr ? truncate->new_end : std::get<ResetLog>(operation).start.end;
  const auto high = high_watermarks_.find(node.config.self);
  if (high != high_watermarks_.end() && end < high->second) {
    Blame("I-13", absl::StrCat("node ", node.id, " cuts its log to ", end.value(), ", below its high watermark ",
                               high->second.value()));
  }
}

void Referee::CheckAppend(const DrivenCore& node, const Batch& batch) {
  if (batch.base_offset() != node.disk.End().end) {
    Blame("I-05", absl::StrCat("node ", node.id, " leaves a gap in its log"));
  }
  const auto [known, fresh] = bytes_.try_emplace({batch.base_offset(), batch.epoch()}, batch.crc());
  if (!fresh && known->second != batch.crc()) {
    Blame("I-05", absl::StrCat("node ", node.id, " has other bytes at offset ", batch.base_offset().value(),
                               " of epoch ", batch.epoch().value()));
  }
}

void Referee::OnAppended(const DrivenCore& node, const Batch& batch) {
  if (batch.kind() != BatchKind::kControl) return;
  const auto sets = VoterSetsIn(batch);
  if (!sets.ok() || sets->empty()) return;
  CheckDecidingMajorities();
  if (node.core->role() != ReplicaRole::kLeader) return;
  // A leader must commit one voter set before it appends the next (M-32).
  size_t open = 0;
  for (const Batch& written : node.disk.log) {
    if (written.kind() != BatchKind::kControl || written.end_offset() <= node.core->high_watermark()) continue;
    const auto found = VoterSetsIn(written);
    open += found.ok() ? found->size() : 0;
  }
  if (open > 1) Blame("I-14", absl::StrCat("node ", node.id, " has ", open, " voter sets that aren't committed"));
}

void Referee::OnInstall(const DrivenCore& node, const SnapshotInfo& info) {
  const std::vector<SnapshotFile>& files = node.disk.snapshots;
  const bool here =
      std::any_of(files.begin(), files.end(), [&](const SnapshotFile& file) { return file.info == info; });
  if (!here) Blame("M-23", absl::StrCat("node ", node.id, " installs a snapshot that wasn't verified"));
}

void Referee::CheckDisk(const DrivenCore& node) {
  const EngineCore& core = *node.core;
  const CoreDisk& disk = node.disk;
  const Offset snapshot = core.snapshot().end;
  if (core.log_start().end > snapshot || snapshot > core.high_watermark()) {
    Blame("I-11", absl::StrCat("node ", node.id, ": log start ", core.log_start().end.value(), ", snapshot ",
                               snapshot.value(), ", high watermark ", core.high_watermark().value()));
  }
  const bool covered = std::any_of(disk.snapshots.begin(), disk.snapshots.end(),
                                   [&](const SnapshotFile& file) { return file.info.id.end >= disk.start.end; });
  if (disk.start.end > Offset(0) && !covered) {
    Blame("I-13",
          absl::StrCat("the log of node ", node.id, " begins at ", disk.start.end.value(), " without a snapshot"));
  }
  if (core.log_start() != disk.start || core.log_end().end != disk.End().end) {
    Blame("I-05", absl::StrCat("node ", node.id, " and its disk disagree on where the log begins or ends"));
  }
}

// ---- Messages ---------------------------------------------------------------------------------------------

void Referee::OnSend(const DrivenCore& node, const Message& message) {
  const Epoch epoch = EpochOfMessage(message);
  const Epoch stored = node.disk.election.has_value() ? node.disk.election->epoch : Epoch();
  if (epoch > stored) {
    Blame("I-03", absl::StrCat("node ", node.id, " sends a message in epoch ", epoch.value(),
                               ", but its stored epoch is ", stored.value()));
  }
  if (const auto* fetch = std::get_if<FetchRequest>(&message.body);
      fetch != nullptr && fetch->durable_end > node.disk.synced) {
    Blame("I-12", absl::StrCat("node ", node.id, " acknowledges ", fetch->durable_end.value(),
                               ", but its disk is synced only up to ", node.disk.synced.value()));
  }
  if (const auto* vote = std::get_if<VoteResponse>(&message.body);
      vote != nullptr && vote->granted && !vote->pre_vote) {
    OnVote(node, message.to.id, vote->epoch);
  }
  if (const auto* vote = std::get_if<VoteRequest>(&message.body); vote != nullptr && !vote->pre_vote) {
    OnVote(node, NodeId(node.id), vote->epoch);
  }
}

void Referee::OnVote(const DrivenCore& node, NodeId candidate, Epoch epoch) {
  const auto [vote, fresh] = votes_.try_emplace({node.config.self, epoch}, candidate);
  if (!fresh && vote->second != candidate) {
    Blame("I-02", absl::StrCat("node ", node.id, " voted for ", vote->second.value(), " and for ", candidate.value(),
                               " in epoch ", epoch.value()));
  }
  const auto& stored = node.disk.election;
  const bool kept =
      stored.has_value() && (stored->epoch > epoch || (stored->epoch == epoch && stored->voted_for.id == candidate));
  if (!kept) Blame("M-01", absl::StrCat("node ", node.id, " sends or requests a vote that it hasn't stored"));
}

void Referee::OnReadAnswered(uint64_t id, const absl::StatusOr<Offset>& offset) {
  if (!answered_.insert(id).second) Blame("I-24", absl::StrCat("read ", id, " is answered twice"));
  if (offset.ok() && *offset < reads_[id]) {
    Blame("I-20", absl::StrCat("read ", id, " got the stale offset ", offset->value(), ": the log was committed up to ",
                               reads_[id].value(), " when the read began"));
  }
}

// ---- Leaders and commits ------------------------------------------------------------------------------------

void Referee::OnStep(const DrivenCore& node) {
  if (node.halt.has_value()) return;
  if (node.core->role() == ReplicaRole::kLeader) CheckLeader(node);
  CheckHighWatermark(node);
  CheckVoters(node);
  CheckDisk(node);
}

void Referee::CheckLeader(const DrivenCore& node) {
  const EngineCore& core = *node.core;
  if (!core.is_voter() && core.committed_voters() == nullptr) {
    Blame("M-35", absl::StrCat("node ", node.id, " still leads after its removal from the voter set is committed"));
  }
  const auto [leader, fresh] = leaders_.try_emplace(core.epoch(), node.config.self);
  if (leader->second != node.config.self) {
    Blame("I-01",
          absl::StrCat("epoch ", core.epoch().value(), " is led by ", leader->second.id.value(), " and by ", node.id));
  }
  if (!fresh) return;
  const auto votes = [&](const std::vector<Voter>* voters) {
    return voters != nullptr &&
           std::any_of(voters->begin(), voters->end(), [&](const Voter& v) { return v.key == node.config.self; });
  };
  if (!node.config.may_vote || (!votes(&core.voters()) && !votes(core.committed_voters()))) {
    Blame("M-12", absl::StrCat("observer ", node.id, " leads"));
  }
  std::map<Offset, Record> held;
  for (const Batch& batch : node.disk.log) held[batch.base_offset()] = {batch.epoch(), batch.crc()};
  for (const auto& [offset, record] : committed_) {
    if (offset < node.disk.start.end) continue;  // the leader's snapshot covers this offset
    const auto at = held.find(offset);
    if (at != held.end() && at->second == record) continue;
    Blame("I-06", absl::StrCat("the new leader ", node.id, " lacks committed offset ", offset.value()));
  }
}

void Referee::CheckHighWatermark(const DrivenCore& node) {
  const Offset high = node.core->high_watermark();
  Offset& before = high_watermarks_[node.config.self];
  if (high < before) Blame("I-10", absl::StrCat("the high watermark of node ", node.id, " fell"));
  if (high > node.core->log_end().end) {
    Blame("I-10", absl::StrCat("the high watermark of node ", node.id, " is past the end of its log"));
  }
  if (high <= before) return;
  if (node.core->role() == ReplicaRole::kLeader) CheckBacking(node, high);
  for (const Batch& batch : node.disk.log) {
    if (batch.end_offset() <= before || batch.base_offset() >= high) continue;
    const Record record{batch.epoch(), batch.crc()};
    const auto [known, fresh] = committed_.try_emplace(batch.base_offset(), record);
    if (known->second != record) {
      Blame("I-07", absl::StrCat("two different records are committed at offset ", batch.base_offset().value()));
    }
  }
  before = high;
  committed_end_ = std::max(committed_end_, high);
}

void Referee::CheckBacking(const DrivenCore& node, Offset high) {
  const std::vector<Batch>& log = node.disk.log;
  const auto newest =
      std::find_if(log.begin(), log.end(), [high](const Batch& batch) { return batch.end_offset() >= high; });
  if (newest == log.end() || newest->epoch() != node.core->epoch()) {
    return Blame("I-09",
                 absl::StrCat("node ", node.id, " commits ", high.value(), " by counting records of an earlier epoch"));
  }
  size_t backing = 0;
  for (const Voter& voter : node.core->voters()) {
    const DrivenCore* other = NodeOf(voter.key);
    if (other == nullptr || other->disk.synced < high) continue;
    const bool has = other->disk.start.end >= high ||
                     std::any_of(other->disk.log.begin(), other->disk.log.end(), [&](const Batch& batch) {
                       return batch.base_offset() == newest->base_offset() && batch.crc() == newest->crc();
                     });
    backing += has ? 1 : 0;
  }
  if (backing * 2 <= node.core->voters().size()) {
    Blame("I-08", absl::StrCat("node ", node.id, " commits ", high.value(), ", which is on only ", backing, " of ",
                               node.core->voters().size(), " disks"));
  }
}

// ---- Voters -------------------------------------------------------------------------------------------------

void Referee::CheckVoters(const DrivenCore& node) {
  const std::vector<Voter>* committed = node.core->committed_voters();
  if (committed == nullptr || committed->empty()) return;
  const auto missing_from = [](const std::vector<Voter>& a, const std::vector<Voter>& b) {
    return std::count_if(a.begin(), a.end(), [&](const Voter& voter) {
      return std::none_of(b.begin(), b.end(), [&](const Voter& other) { return other.key == voter.key; });
    });
  };
  const auto changed = missing_from(*committed, node.core->voters()) + missing_from(node.core->voters(), *committed);
  if (changed > 1) Blame("I-14", absl::StrCat("node ", node.id, " changed ", changed, " voters at once"));
}

std::vector<std::pair<Offset, VoterSet>> Referee::SetsOf(const DrivenCore& node) {
  std::vector<std::pair<Offset, VoterSet>> sets = {{kNoOffset, VoterSet(node.config.initial_voters)}};
  if (!node.disk.snapshots.empty()) {
    const RecoveredState::VotersAt& voters = node.disk.snapshots.back().voters;
    if (voters.offset != kNoOffset) sets = {{voters.offset, VoterSet(voters.voters, voters.removed)}};
  }
  for (const Batch& batch : node.disk.log) {
    if (batch.kind() != BatchKind::kControl) continue;
    auto found = VoterSetsIn(batch);
    if (!found.ok()) continue;
    for (auto& set : *found) {
      if (set.first > sets.front().first) sets.push_back(std::move(set));
    }
  }
  return sets;
}

bool Referee::MayWin(const DrivenCore& candidate, const VoterSet& voters) const {
  size_t votes = 0;
  for (const Voter& voter : voters.voters()) {
    const DrivenCore* node = NodeOf(voter.key);
    votes += node != nullptr && node->disk.End() <= candidate.disk.End() ? 1 : 0;
  }
  return votes >= MajorityOf(voters.size());
}

void Referee::CheckDecidingMajorities() {
  std::vector<std::pair<int, VoterSet>> winners;
  for (const DrivenCore* node : nodes_) {
    VoterSet set = SetsOf(*node).back().second;
    if (!set.empty() && MayWin(*node, set)) winners.emplace_back(node->id, std::move(set));
  }
  for (const auto& [a, first] : winners) {
    for (const auto& [b, second] : winners) {
      size_t common = 0;
      for (const Voter& voter : first.voters()) common += second.Contains(voter.key) ? 1 : 0;
      const auto needed = [common](const VoterSet& set) {  // how many shared voters a majority must include
        const size_t majority = MajorityOf(set.size());
        return majority - std::min(majority, set.size() - common);
      };
      if (needed(first) + needed(second) <= common) {
        Blame("I-15", absl::StrCat("nodes ", a, " and ", b, " can both win an election, with disjoint majorities"));
      }
    }
  }
}

}  // namespace quorate::raft
