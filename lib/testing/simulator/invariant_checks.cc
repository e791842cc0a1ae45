#include "testing/simulator/invariant_checks.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/message_kinds.h"
#include "raft/control_records.h"
#include "testing/simulator/message_digest.h"

namespace quorate::testing::simulator {

// ---- Election checks ------------------------------------------------------------------------------------------------

namespace {

// A leader may go this many fetch timeouts without hearing from a majority. The margin allows for a slow clock.
constexpr int64_t kSilentFetchTimeoutsMax = 5;
// The extra time that a leader gets to notice that it has lost its majority, in case its process was paused.
constexpr absl::Duration kGrace = absl::Seconds(1);

}  // namespace

void LeaderChecks::CheckLeading(Replica* replica, const raft::EngineCore& core) {
  const std::pair<Epoch, NodeId> followed{core.epoch(), core.leader().id};
  if (followed != replica->followed) {
    replica->followed = followed;
    const auto known = evidence_.leaders.find(followed.first);
    if (followed.second != kNoNode && (known == evidence_.leaders.end() || known->second.id != followed.second)) {
      evidence_.Fail("I-01", absl::StrCat("node ", replica->node, " follows node ", followed.second.value(),
                                          " in epoch ", followed.first.value(), ", which that node doesn't lead"));
    }
  }
  if (core.role() != ReplicaRole::kLeader) {
    replica->overdue_since.reset();
    return;
  }
  // M-35: a leader that has removed itself from the voter set may lead only until that removal is committed.
  if (!replica->voters().Contains(replica->key) && !replica->voter_records.empty() &&
      replica->voter_records.back().first < core.high_watermark()) {
    evidence_.Fail("I-16",
                   absl::StrCat("node ", replica->node, " still leads, although its removal from the voter set is ",
                                "committed at offset ", replica->voter_records.back().first.value()));
  }
  CheckHeardMajority(replica);
}

// F-N02: a leader resigns when it no longer hears from a majority of its voters (check-quorum).
void LeaderChecks::CheckHeardMajority(Replica* replica) {
  const Instant now = evidence_.scheduler->now();
  std::vector<Instant> heard;
  for (const Voter& voter : replica->voters().voters()) {
    Instant last = voter.key.Matches(replica->key) ? now : replica->leads_since;
    // A static voter's key lacks the directory that its fetches name.
    for (const auto& [fetcher, at] : replica->heard) {
      if (voter.key.Matches(fetcher)) last = std::max(last, at);
    }
    heard.push_back(last);
  }
  if (heard.empty()) return;
  std::sort(heard.begin(), heard.end(), std::greater<>());
  const Instant majority = std::max(heard[heard.size() / 2], replica->leads_since);
  if (now - majority <= replica->fetch_timeout * kSilentFetchTimeoutsMax + kGrace) {
    replica->overdue_since.reset();
  } else if (!replica->overdue_since.has_value()) {
    replica->overdue_since = now;
  } else if (now - *replica->overdue_since > kGrace) {
    evidence_.Fail("I-26", absl::StrCat("node ", replica->node, " still leads epoch ", replica->leads->value(),
                                        ", although no majority of its voters has fetched from it for ",
                                        absl::FormatDuration(now - majority)));
  }
}

// F-P11: called just before the disk of replica `key` is rolled back. For each leader, stores the offset that the
// replica had acknowledged to that leader.
void LeaderChecks::NoteLoss(const ReplicaKey& key) {
  for (auto& [own, leader] : evidence_.replicas) {
    if (!leader->alive || leader->core == nullptr || leader->core->role() != ReplicaRole::kLeader) continue;
    for (const raft::ReplicaProgress& progress : leader->core->Progress()) {
      if (progress.key == key) leader->lost_acknowledged[key] = progress.durable_end;
    }
  }
}

void LeaderChecks::Delivers(int node, const Message& message) {
  Replica& replica = evidence_.At(node);
  const auto* fetch = std::get_if<FetchRequest>(&message.body);
  if (fetch == nullptr || !replica.alive || replica.leads != fetch->epoch) return;
  // A replica that admits to an empty start is readmitted, and doesn't vote until it has caught up (readmission.h).
  if (message.standing.has_value() && message.standing->blank) replica.lost_acknowledged.erase(message.from);
  Instant& heard = replica.heard[message.from];
  heard = std::max(heard, evidence_.scheduler->now());
}

// F-P11: a leader must stop serving a replica that has lost records after acknowledging them.
void LeaderChecks::CheckFenced(const Replica& leader, const Message& message) {
  const auto& answer = std::get<FetchResponse>(message.body);
  const auto lost = leader.lost_acknowledged.find(message.to);
  const Replica* replica = evidence_.Find(message.to);
  if (lost == leader.lost_acknowledged.end() || replica == nullptr || leader.leads != answer.epoch) return;
  // A response without records is allowed. The leader may send such a response to check that the fetch came from the
  // replica's current process.
  if (answer.error != PeerError::kNone || answer.batches.empty() || replica->durable >= lost->second ||
      !replica->alive || message.request_incarnation != replica->incarnation) {
    return;
  }
  evidence_.Fail("I-12", absl::StrCat("node ", leader.node, " serves replica ", message.to.ToString(),
                                      ", whose durable log has shrunk from offset ", lost->second.value(), " to ",
                                      replica->durable.value(), " (F-P11)"));
}

void ElectionChecks::CheckEpoch(Replica* replica, const raft::EngineCore& core) {
  if (core.epoch() < replica->epoch) {
    evidence_.Fail("I-03", absl::StrCat("node ", replica->node, " went from epoch ", replica->epoch.value(),
                                        " back to ", core.epoch().value()));
  }
  replica->epoch = core.epoch();
}

void ElectionChecks::CheckNewLeader(Replica* replica, const raft::EngineCore& core) {
  const Epoch epoch = core.epoch();
  const auto [leader, fresh] = evidence_.leaders.try_emplace(epoch, replica->key);
  if (leader->second != replica->key || (!fresh && replica->leads != epoch)) {
    return evidence_.Fail(
        "I-01", absl::StrCat("epoch ", epoch.value(), " is led by node ", replica->node, ", and was led by ",
                             leader->second == replica->key ? "an earlier process of that node"
                                                            : absl::StrCat("node ", leader->second.id.value())));
  }
  replica->leads = epoch;
  replica->leads_since = evidence_.scheduler->now();
  replica->heard.clear();
  replica->overdue_since.reset();
  replica->lost_acknowledged.clear();
  // The new leader must hold all records that were committed in earlier epochs. The check ignores records of later
  // epochs. Such records can already exist, because a paused candidate may learn of its victory only after the other
  // nodes have elected a newer leader.
  const LogEntry* last = evidence_.history.LastCommittedBefore(epoch);
  if (last != nullptr && replica->log.start() <= last->end && replica->log.ChainAt(last->end) != last->chain) {
    evidence_.Fail("I-06", absl::StrCat("node ", replica->node, " leads epoch ", epoch.value(),
                                        " without the records that earlier epochs committed, up to offset ",
                                        last->end.value(), "; its log ends at ", replica->log.end().value()));
  }
  // I-16: the leader must have votes from a majority of its own voter set.
  size_t votes = 0;
  for (const Voter& voter : replica->voters().voters()) {
    const Replica* granter = evidence_.Find(voter.key);
    if (granter == nullptr) continue;
    if (granter == replica) {
      const bool own = replica->persisted.has_value() && replica->persisted->epoch == epoch &&
                       replica->persisted->voted_for.Matches(replica->key);
      votes += own ? 1 : 0;
      continue;
    }
    const auto vote = granter->votes.find(epoch);
    votes += vote != granter->votes.end() && vote->second.Matches(replica->key) ? 1 : 0;
  }
  if (votes <= replica->voters().size() / 2) {
    evidence_.Fail("I-16", absl::StrCat("node ", replica->node, " leads epoch ", epoch.value(), " with the votes of ",
                                        votes, " of ", replica->voters().size(), " voters"));
  }
  if (evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kBecomesLeader);
}

void ElectionChecks::NoteVote(Replica* replica, Epoch epoch, const ReplicaKey& candidate) {
  const auto [vote, fresh] = replica->votes.try_emplace(epoch, candidate);
  if (!fresh && !vote->second.Matches(candidate)) {
    evidence_.Fail("I-02", absl::StrCat("node ", replica->node, " voted in epoch ", epoch.value(), " for node ",
                                        vote->second.id.value(), " and for node ", candidate.id.value()));
  }
  const std::optional<ElectionState>& stored = replica->persisted;
  if (!stored.has_value() || stored->epoch < epoch ||
      (stored->epoch == epoch && !stored->voted_for.Matches(candidate))) {
    evidence_.Fail("I-03", absl::StrCat("node ", replica->node, " sent a vote for node ", candidate.id.value(),
                                        " in epoch ", epoch.value(), " that it hasn't stored (M-01)"));
  }
  if (fresh && evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kVotes);
}

// Checks that a voter grants a vote or pre-vote only if the candidate's log is at least as up to date as its own log
// (M-03, M-08). I-06 depends on this rule.
void ElectionChecks::CheckGrant(const Replica& replica, const Message& message, const VoteResponse& vote) {
  const Replica* candidate = evidence_.Find(message.to);
  if (candidate == nullptr || vote.epoch != replica.epoch || replica.log.entries().empty()) return;
  const auto asked = candidate->asked_votes.find(message.request_id);
  if (asked == candidate->asked_votes.end()) return;
  const LogEntry& last = replica.log.entries().back();
  if (asked->second >= LogPosition{last.epoch, last.end}) return;
  evidence_.Fail(
      "I-06", absl::StrCat("node ", replica.node, " grants node ", message.to.id.value(), " a ",
                           vote.pre_vote ? "pre-vote" : "vote", " in epoch ", vote.epoch.value(), " for a log up to ",
                           asked->second.end.value(), " of epoch ", asked->second.epoch.value(),
                           "; the voter's own log is up to ", last.end.value(), " of epoch ", last.epoch.value()));
}

// If a message names the leader of an epoch, checks that the named node really won that epoch.
void ElectionChecks::CheckNamedLeader(const Replica& replica, const Message& message) {
  std::visit(
      [&](const auto& body) {
        if constexpr (requires { body.leader; }) {
          const auto known = evidence_.leaders.find(body.epoch);
          if (body.leader.id == kNoNode || (known != evidence_.leaders.end() && known->second.id == body.leader.id))
            return;
          evidence_.Fail("I-01", absl::StrCat("node ", replica.node, " says that node ", body.leader.id.value(),
                                              " leads epoch ", body.epoch.value(), "; ",
                                              known == evidence_.leaders.end() ? "no node does" : "another node does"));
        }
      },
      message.body);
}

void ElectionChecks::Sends(int node, const Message& message) {
  Replica& replica = evidence_.At(node);
  if (!replica.alive) return;
  const Epoch epoch = EpochOfMessage(message);
  if (epoch > (replica.persisted.has_value() ? replica.persisted->epoch : Epoch(0))) {
    evidence_.Fail("I-03", absl::StrCat("node ", node, " sends a message in epoch ", epoch.value(), " (",
                                        message.TypeName(), ") before it has stored that epoch"));
  }
  CheckNamedLeader(replica, message);
  replica.incarnation = message.from_incarnation;
  if (message.standing.has_value()) replica.history = message.standing->history;
  if (const auto* vote = std::get_if<VoteResponse>(&message.body)) {
    // Skip CheckGrant for a repeated vote. A voter that has voted for a candidate repeats that vote on request, even if
    // its own log has changed (M-04) or it has restarted.
    const bool repeated =
        !vote->pre_vote && (replica.votes.contains(vote->epoch) || replica.epoch_at_start == vote->epoch);
    if (vote->granted && !vote->pre_vote) NoteVote(&replica, vote->epoch, message.to);
    if (vote->granted && !repeated) CheckGrant(replica, message, *vote);
  } else if (const auto* ask = std::get_if<VoteRequest>(&message.body)) {
    if (!ask->pre_vote) NoteVote(&replica, ask->epoch, replica.key);
    replica.asked_votes[message.request_id] = ask->log_end;
    if (replica.asked_votes.size() > 100) replica.asked_votes.erase(replica.asked_votes.begin());
  } else if (const auto* fetch = std::get_if<FetchRequest>(&message.body)) {
    replica.session = fetch->session;
    if (fetch->durable_end > replica.on_disk) {
      evidence_.Fail("I-12", absl::StrCat("node ", node, " acknowledges offset ", fetch->durable_end.value(),
                                          ", but its log on disk ends at ", replica.on_disk.value()));
    }
  } else if (const auto* answer = std::get_if<FetchResponse>(&message.body)) {
    leading_.CheckFenced(replica, message);
    for (const Batch& batch : answer->batches) {
      if (evidence_.history.IsGenuine(batch)) continue;
      evidence_.Fail("I-29", absl::StrCat("node ", node, " sends a batch at offset ", batch.base_offset().value(),
                                          " of epoch ", batch.epoch().value(), " that no leader wrote"));
    }
  }
}

// ---- Disk checks ----------------------------------------------------------------------------------------------------

void DiskChecks::LogOpened(int node, const LogBounds& bounds, const std::vector<Batch>& batches) {
  Replica& replica = evidence_.At(node);
  const Offset start = bounds.start.end;
  std::optional<uint64_t> chain = evidence_.history.ChainAt(start);
  if (!chain.has_value()) chain = replica.log.ChainAt(start);
  if (!chain.has_value()) {
    return evidence_.Fail("I-11", absl::StrCat("the log of node ", node, " begins at offset ", start.value(),
                                               ", which isn't a boundary between committed batches"));
  }
  Offset promised = replica.durable;
  if (std::exchange(replica.damaged_since_open, false)) {
    // a repair may give up uncommitted batches, and may begin the log at a peer's snapshot.
    for (const LogEntry& entry : replica.log.entries()) {
      const std::optional<Epoch> by = evidence_.history.CommittedBy(entry);
      if (!by.has_value() || *by > replica.epoch) promised = std::min(promised, entry.base);
    }
    replica.voter_records.clear();
  }
  const std::optional<uint64_t> promised_chain = replica.log.ChainAt(promised);
  replica.log.Reset(start, *chain);
  if (start == Offset(0)) replica.voter_records.clear();
  std::erase_if(replica.voter_records, [&](const auto& record) { return record.first >= start; });
  if (replica.voter_records.empty() && evidence_.history.VotersAsOf(start) != nullptr) {
    replica.voter_records.push_back(*evidence_.history.VotersAsOf(start));
  }
  for (const Batch& batch : batches) {
    if (auto wrong = evidence_.history.Note(batch, replica.log.Append(batch))) return evidence_.Fail("I-05", *wrong);
    auto sets = raft::VoterSetsIn(batch);
    if (sets.ok()) replica.voter_records.insert(replica.voter_records.end(), sets->begin(), sets->end());
  }
  replica.durable = replica.on_disk = replica.log.end();
  if (promised <= std::max(start, replica.reset_to)) return;
  if (replica.log.end() < promised || replica.log.ChainAt(promised) != promised_chain) {
    evidence_.Fail("I-12", absl::StrCat("node ", node, " said that its log is on disk up to offset ", promised.value(),
                                        "; after a restart it ends at ", replica.log.end().value(),
                                        replica.log.end() < promised ? "" : " and holds different records"));
  }
}

void DiskChecks::Audited(int node, const std::optional<ElectionState>& vote, const LogBounds& bounds,
                         const std::vector<Batch>& batches) {
  const Replica& replica = evidence_.At(node);
  if (replica.persisted.has_value() && (!vote.has_value() || vote->epoch < replica.persisted->epoch)) {
    evidence_.Fail("I-03",
                   absl::StrCat("node ", node, " said that it had stored epoch ", replica.persisted->epoch.value(),
                                "; its disk has epoch ", vote.has_value() ? vote->epoch.value() : 0));
  }
  const Offset promised = replica.durable;
  const std::optional<uint64_t> promised_chain = replica.log.ChainAt(promised);
  std::optional<uint64_t> chain = replica.log.ChainAt(bounds.start.end);
  if (!chain.has_value()) chain = evidence_.history.ChainAt(bounds.start.end);
  if (promised <= std::max(bounds.start.end, replica.reset_to) || !chain.has_value()) return;
  ShadowLog found;
  found.Reset(bounds.start.end, *chain);
  for (const Batch& batch : batches) found.Append(batch);
  if (found.ChainAt(promised) == promised_chain) return;
  evidence_.Fail("I-12", absl::StrCat("node ", node, " said that its log is on disk up to offset ", promised.value(),
                                      "; the synced part of the log ends at ", found.end().value()));
}

void DiskChecks::ElectionStateLoaded(int node, const std::optional<ElectionState>& state) {
  Replica& replica = evidence_.At(node);
  const std::optional<ElectionState> promised = std::exchange(replica.persisted, state);
  replica.epoch_at_start = state.has_value() ? state->epoch : Epoch(-1);
  if (!promised.has_value()) return;
  if (!state.has_value() || state->epoch < promised->epoch ||
      (state->epoch == promised->epoch && promised->voted_for.id != kNoNode &&
       state->voted_for != promised->voted_for)) {
    evidence_.Fail("I-03",
                   absl::StrCat("node ", node, " forgot its vote: it had stored epoch ", promised->epoch.value(),
                                " and a vote for node ", promised->voted_for.id.value(), ", and loaded epoch ",
                                state.has_value() ? state->epoch.value() : 0));
  }
}

void DiskChecks::ElectionStatePersisted(int node, const ElectionState& state) {
  Replica& replica = evidence_.At(node);
  if (!replica.alive) return;
  if (replica.persisted.has_value() && state.epoch < replica.persisted->epoch) {
    evidence_.Fail("I-03", absl::StrCat("node ", node, " stored epoch ", state.epoch.value(), " after ",
                                        replica.persisted->epoch.value()));
  }
  replica.persisted = state;
}

// ---- Commit checks --------------------------------------------------------------------------------------------------

void CommitChecks::CheckHighWatermark(Replica* replica, const raft::EngineCore& core) {
  const Offset high = core.high_watermark();
  const Offset before = replica->high_watermark;
  if (high < before || high > core.log_end().end) {
    return evidence_.Fail(
        "I-10", absl::StrCat("the high watermark of node ", replica->node, " moves from ", before.value(), " to ",
                             high.value(), ", its log ends at ", core.log_end().end.value()));
  }
  replica->high_watermark = high;
  // Also check a node that was the leader when this simulation step began. A leader that commits its own removal
  // resigns within the same step (M-35).
  const bool led = replica->role == ReplicaRole::kLeader && core.epoch() == replica->leads;
  if (core.role() == ReplicaRole::kLeader || led) {
    CheckBacking(*replica, high);
    if (core.epoch() == evidence_.newest_epoch() && high < evidence_.history.committed_end()) {
      evidence_.Fail("I-10", absl::StrCat("leader ", replica->node, " of the newest epoch moves the high watermark to ",
                                          high.value(), "; the log was already committed up to ",
                                          evidence_.history.committed_end().value()));
    }
  } else if (high > evidence_.history.committed_end()) {
    return evidence_.Fail(
        "I-08", absl::StrCat("node ", replica->node, " considers its log committed up to offset ", high.value(),
                             "; no leader committed more than ", evidence_.history.committed_end().value()));
  }
  const std::vector<LogEntry>& entries = replica->log.entries();
  for (size_t i = replica->log.IndexOf(std::max(before, replica->log.start())); i < entries.size(); ++i) {
    if (entries[i].end > high) break;
    if (auto wrong = evidence_.history.Commit(entries[i], core.epoch())) {
      return evidence_.Fail("I-07", absl::StrCat("on node ", replica->node, ": ", *wrong));
    }
  }
  if (core.role() == ReplicaRole::kLeader && evidence_.on_moment) evidence_.on_moment(replica->node, Moment::kCommits);
}

// I-08, I-09, I-16: the last record that a leader commits must belong to the leader's epoch. The record must also be on
// the disks of a majority of the current voters.
void CommitChecks::CheckBacking(const Replica& replica, Offset high) {
  const LogEntry* last = replica.log.Covering(high - 1);
  // After a snapshot, the log may begin at the high watermark. There is then no newly committed record to check.
  if (last == nullptr) return;
  if (evidence_.history.IsCommitted(*last)) return;
  if (last->epoch != *replica.leads) {
    evidence_.Fail("I-09",
                   absl::StrCat("leader ", replica.node, " of epoch ", replica.leads->value(), " commits up to offset ",
                                high.value(), ", but the last of those records is from epoch ", last->epoch.value()));
  }
  size_t backing = 0;
  for (const Voter& voter : replica.voters().voters()) {
    const Replica* holder = evidence_.Find(voter.key);
    if (holder == nullptr || holder->durable < high) continue;
    const LogEntry* copy = holder->log.Covering(high - 1);
    backing += copy != nullptr && copy->chain == last->chain ? 1 : 0;
  }
  if (backing > replica.voters().size() / 2) return;
  evidence_.Fail("I-08",
                 absl::StrCat("leader ", replica.node, " commits up to offset ", high.value(),
                              ", which is on the disks of ", backing, " of ", replica.voters().size(), " voters"));
}

bool CommitChecks::HoldsCommitted(const Replica& replica) const {
  if (evidence_.history.committed().empty()) return true;
  const LogEntry& last = evidence_.history.committed().back().entry;
  return replica.durable >= last.end &&
         (replica.log.start() >= last.end || replica.log.ChainAt(last.end) == last.chain);
}

bool CommitChecks::CommittedIsSafeWithout(const std::set<ReplicaKey>& without) const {
  // Losing a replica before the first commit is unsafe, because the other voters might be unable to elect a leader. A
  // voter that began with an empty log may withhold its vote until it has caught up with a leader.
  if (evidence_.history.committed().empty()) return false;
  // A repair may need any replica's copy or answer.
  for (const auto& [key, replica] : evidence_.replicas) {
    if (!replica->damage.empty()) return false;
  }
  const auto votes = [](const Replica& replica) {
    if (replica.persisted.has_value() && replica.persisted->standing.blank) return false;
    return replica.core == nullptr || replica.core->missing_records().empty();
  };
  bool judged = false;
  for (const auto& [key, judge] : evidence_.replicas) {
    if (without.contains(key) || judge->voters().empty() || !HoldsCommitted(*judge)) continue;
    judged = true;
    size_t holding = 0;
    for (const Voter& voter : judge->voters().voters()) {
      if (without.contains(voter.key)) continue;
      for (const auto& [other, replica] : evidence_.replicas) {
        holding += other.Matches(voter.key) && HoldsCommitted(*replica) && votes(*replica) ? 1 : 0;
      }
    }
    if (holding <= judge->voters().size() / 2) return false;
  }
  return judged;
}

// ---- Membership checks ----------------------------------------------------------------------------------------------

// I-14: checks each change of the voter set on the leader that appends the change.
void MembershipChecks::NoteVoters(Replica* replica, const raft::EngineCore& core, const Batch& batch) {
  auto sets = raft::VoterSetsIn(batch);
  if (!sets.ok()) return evidence_.Fail("I-14", absl::StrCat("an unreadable control batch: ", sets.status().message()));
  for (auto& [offset, voters] : *sets) {
    if (core.role() == ReplicaRole::kLeader && batch.epoch() == core.epoch()) {
      const raft::VoterSet& before = replica->voters();
      const bool first = replica->voter_records.empty();
      // M-32: a leader changes the voters only after committing a record of its own epoch. The log's first voters
      // record is exempt, because the leader writes it together with the epoch's first record.
      if (!first && core.high_watermark() <= core.epoch_start() && batch.base_offset() > core.epoch_start()) {
        evidence_.Fail("I-14",
                       absl::StrCat("node ", replica->node, " appends a voters record at ", offset.value(),
                                    " before it has committed a record of its epoch, at ", core.epoch_start().value()));
      }
      if (!first && replica->voter_records.back().first >= core.high_watermark()) {
        evidence_.Fail("I-14", absl::StrCat("node ", replica->node, " appends a voters record at ", offset.value(),
                                            " while the one at ", replica->voter_records.back().first.value(),
                                            " isn't committed"));
      }
      int differ = 0;
      for (const Voter& voter : before.voters()) differ += voters.Contains(voter.key) ? 0 : 1;
      for (const Voter& voter : voters.voters()) differ += before.Contains(voter.key) ? 0 : 1;
      if (!first) CheckNewVoters(*replica, core, before, voters);
      if (differ > 1) {
        evidence_.Fail("I-14",
                       absl::StrCat("the voters record at ", offset.value(), " changes ", differ, " voters at once"));
      }
    }
    replica->voter_records.emplace_back(offset, voters);
  }
  if (sets->empty()) return;
  CheckMajoritiesIntersect();
  if (core.role() == ReplicaRole::kLeader && evidence_.on_moment)
    evidence_.on_moment(replica->node, Moment::kChangesVoters);
}

// I-14: a new voter must have caught up (M-34). A removed voter may return only at an operator's request
// (M-36).
void MembershipChecks::CheckNewVoters(const Replica& leader, const raft::EngineCore& core, const raft::VoterSet& before,
                                      const raft::VoterSet& after) {
  for (const Voter& voter : after.voters()) {
    if (before.Contains(voter.key)) continue;
    const Replica* newcomer = evidence_.Find(voter.key);
    if (newcomer == nullptr || newcomer->durable <= core.epoch_start()) {
      evidence_.Fail("I-14", absl::StrCat("node ", leader.node, " adds replica ", voter.key.ToString(),
                                          " as a voter, although the replica has no record of this epoch on its disk"));
    }
    if (evidence_.history.WasRemoved(voter.key) && !asked_.contains(voter.key)) {
      evidence_.Fail("I-14", absl::StrCat("node ", leader.node, " adds the removed replica ", voter.key.ToString(),
                                          " as a voter again, although no operator asked for that"));
    }
  }
}

// I-15: two nodes must never be able to win elections with disjoint majorities. The check compares the voter sets of
// each pair of nodes that could become leader. A node could become leader only if it has all committed records.
void MembershipChecks::CheckMajoritiesIntersect() {
  std::vector<const Replica*> able;
  for (const auto& [key, replica] : evidence_.replicas) {
    if (!replica->alive || !replica->voters().Contains(key)) continue;
    if (evidence_.history.committed_end() == Offset(0) ||
        replica->log.ChainAt(evidence_.history.committed_end()) == evidence_.history.committed().back().entry.chain) {
      able.push_back(replica.get());
    }
  }
  for (size_t i = 0; i < able.size(); ++i) {
    for (size_t j = i + 1; j < able.size(); ++j) {
      const raft::VoterSet& a = able[i]->voters();
      const raft::VoterSet& b = able[j]->voters();
      size_t both = 0;
      for (const Voter& voter : a.voters()) both += b.Contains(voter.key) ? 1 : 0;
      const size_t all = a.size() + b.size() - both;
      if (a.size() / 2 + 1 + b.size() / 2 + 1 > all) continue;
      evidence_.Fail("I-15", absl::StrCat("nodes ", able[i]->node, " and ", able[j]->node,
                                          " could be elected by disjoint majorities: their voter sets have ", a.size(),
                                          " and ", b.size(), " members, and share only ", both));
    }
  }
}

// I-14: a replica must use the latest voter set in its log.
void MembershipChecks::CheckVotersInForce(const Replica& replica, const raft::EngineCore& core) {
  const std::vector<Voter>& used = core.voters();
  const std::vector<Voter>& right = replica.voters().voters();
  bool same = used.size() == right.size();
  for (size_t i = 0; same && i < used.size(); ++i) same = used[i].key == right[i].key;
  if (same) return;
  evidence_.Fail("I-14", absl::StrCat("node ", replica.node, " uses a set of ", used.size(),
                                      " voters that differs from the latest set in its log, which has ", right.size()));
}

}  // namespace quorate::testing::simulator
