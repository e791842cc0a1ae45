#include "testing/simulator/election_checks.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "testing/simulator/message_digest.h"

namespace quorate::testing::simulator {

namespace {

// A leader may go this many fetch timeouts without hearing from a majority. The margin allows for a slow clock.
constexpr int64_t kPatience = 5;
// The extra time that a leader gets to notice the lost majority after a pause.
constexpr absl::Duration kGrace = absl::Seconds(1);

}  // namespace

void LeaderChecks::CheckLeading(Replica* replica, const raft::Core& core) {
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
  // M-35: a removed leader may lead only until the voter set without it is committed.
  if (!replica->voters().Contains(replica->key) && !replica->voter_records.empty() &&
      replica->voter_records.back().first < core.high_watermark()) {
    evidence_.Fail("I-16",
                   absl::StrCat("node ", replica->node, " leads on, though it isn't in the voter set, and that is ",
                                "committed at ", replica->voter_records.back().first.value()));
  }
  CheckHeardMajority(replica);
}

// F-N02: a leader resigns when it no longer hears from a majority of its voters (check-quorum).
void LeaderChecks::CheckHeardMajority(Replica* replica) {
  const Instant now = evidence_.scheduler->now();
  std::vector<Instant> heard;
  for (const Voter& voter : replica->voters().voters()) {
    const auto at = replica->heard.find(voter.key);
    const bool itself = voter.key.Matches(replica->key);
    heard.push_back(itself ? now : at == replica->heard.end() ? replica->leads_since : at->second);
  }
  if (heard.empty()) return;
  std::sort(heard.begin(), heard.end(), std::greater<>());
  const Instant majority = std::max(heard[heard.size() / 2], replica->leads_since);
  if (now - majority <= replica->fetch_timeout * kPatience + kGrace) {
    replica->overdue_since.reset();
  } else if (!replica->overdue_since.has_value()) {
    replica->overdue_since = now;
  } else if (now - *replica->overdue_since > kGrace) {
    evidence_.Fail("I-26", absl::StrCat("node ", replica->node, " leads epoch ", replica->leads->value(),
                                        " on, though no majority of its voters has fetched from it for ",
                                        absl::FormatDuration(now - majority)));
  }
}

// F-P11: records the offsets that a disk had acknowledged to each leader, just before the disk is rolled back.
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
  Instant& heard = replica.heard[message.from];
  heard = std::max(heard, evidence_.scheduler->now());
}

// F-P11: a leader must not keep serving a replica whose log is now shorter than what it had acknowledged.
void LeaderChecks::CheckFenced(const Replica& leader, const Message& message) {
  const auto& answer = std::get<FetchResponse>(message.body);
  const auto lost = leader.lost_acknowledged.find(message.to);
  const Replica* replica = evidence_.Find(message.to);
  if (lost == leader.lost_acknowledged.end() || replica == nullptr || leader.leads != answer.epoch) return;
  // A response without records is allowed, because it may only ask the replica to prove its incarnation.
  if (answer.error != PeerError::kNone || answer.batches.empty() || replica->durable >= lost->second ||
      !replica->alive || message.request_incarnation != replica->incarnation) {
    return;
  }
  evidence_.Fail("I-12", absl::StrCat("node ", leader.node, " serves replica ", message.to.ToString(),
                                      ", whose log had been durable up to ", lost->second.value(), " and is now up to ",
                                      replica->durable.value(), " (F-P11)"));
}

void ElectionChecks::CheckEpoch(Replica* replica, const raft::Core& core) {
  if (core.epoch() < replica->epoch) {
    evidence_.Fail("I-03", absl::StrCat("node ", replica->node, " went from epoch ", replica->epoch.value(),
                                        " back to ", core.epoch().value()));
  }
  replica->epoch = core.epoch();
}

void ElectionChecks::CheckNewLeader(Replica* replica, const raft::Core& core) {
  const Epoch epoch = core.epoch();
  const auto [leader, fresh] = evidence_.leaders.try_emplace(epoch, replica->key);
  if (leader->second != replica->key || (!fresh && replica->leads != epoch)) {
    return evidence_.Fail(
        "I-01", absl::StrCat("epoch ", epoch.value(), " is led by node ", replica->node, ", and was led by ",
                             leader->second == replica->key ? "an earlier life of it"
                                                            : absl::StrCat("node ", leader->second.id.value())));
  }
  replica->leads = epoch;
  replica->leads_since = evidence_.scheduler->now();
  replica->heard.clear();
  replica->overdue_since.reset();
  replica->lost_acknowledged.clear();
  // Check only the commits before this epoch: a candidate that was paused during its election may win an epoch that
  // others have already left.
  const LogEntry* last = evidence_.history.LastCommittedBefore(epoch);
  if (last != nullptr && replica->log.start() <= last->end && replica->log.ChainAt(last->end) != last->chain) {
    evidence_.Fail("I-06", absl::StrCat("node ", replica->node, " leads epoch ", epoch.value(),
                                        " without what was committed before it, up to ", last->end.value(),
                                        "; its log ends at ", replica->log.end().value()));
  }
  // I-16: a majority of the voters that the leader knows has sent it a vote.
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

// I-06 rests on this: votes and pre-votes go only to candidates whose logs are at least as new as the voter's own
// (M-03, M-08).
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
                           asked->second.end.value(), " of epoch ", asked->second.epoch.value(), "; its own is up to ",
                           last.end.value(), " of epoch ", last.epoch.value()));
}

// A replica that names the leader of an epoch must be right.
void ElectionChecks::CheckNamedLeader(const Replica& replica, const Message& message) {
  std::visit(
      [&](const auto& body) {
        if constexpr (requires { body.leader; }) {
          const auto known = evidence_.leaders.find(body.epoch);
          if (body.leader.id == kNoNode || (known != evidence_.leaders.end() && known->second.id == body.leader.id))
            return;
          evidence_.Fail("I-01", absl::StrCat("node ", replica.node, " says that node ", body.leader.id.value(),
                                              " leads epoch ", body.epoch.value(), "; ",
                                              known == evidence_.leaders.end() ? "nobody does" : "another one does"));
        }
      },
      message.body);
}

void ElectionChecks::Sends(int node, const Message& message) {
  Replica& replica = evidence_.At(node);
  if (!replica.alive) return;
  const Epoch epoch = EpochOf(message);
  if (epoch > (replica.persisted.has_value() ? replica.persisted->epoch : Epoch(0))) {
    evidence_.Fail("I-03", absl::StrCat("node ", node, " speaks in epoch ", epoch.value(), " (", message.TypeName(),
                                        "), which it hasn't stored"));
  }
  CheckNamedLeader(replica, message);
  replica.incarnation = message.from_incarnation;
  if (const auto* vote = std::get_if<VoteResponse>(&message.body)) {
    // A repeated vote skips the log check: it is granted again even if the log has changed (M-04), also after a
    // restart.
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
                                          ", its disk has its log up to ", replica.on_disk.value()));
    }
  } else if (const auto* answer = std::get_if<FetchResponse>(&message.body)) {
    leading_.CheckFenced(replica, message);
    for (const Batch& batch : answer->batches) {
      if (evidence_.history.IsGenuine(batch)) continue;
      evidence_.Fail("I-29", absl::StrCat("node ", node, " sends a batch at offset ", batch.base_offset().value(),
                                          " of epoch ", batch.epoch().value(), " that nobody wrote"));
    }
  }
}

}  // namespace quorate::testing::simulator
