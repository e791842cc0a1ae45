#include "raft/history.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/message_kinds.h"
#include "quorate/limits.h"
#include "raft/epoch_gaps.h"
#include "raft/quorum_notes.h"
#include "raft/vote_rules.h"

namespace quorate::raft {
namespace {

constexpr Offset kFoundingEnd{3};  // the first batch has a LeaderChange, a KRaftVersion and a Voters record

bool IsFounded(const HistoryId& id) { return OriginOf(id) == HistoryOrigin::kFounded; }

// M-45. A log with data is a history even without an id: it can't belong to one whose first batch has the id.
bool AreInConflict(const Standing& a, const Standing& b) {
  if (a.history == b.history) return false;
  const auto excludes = [](const Standing& one, const Standing& other) {
    return one.bound && (other.bound || (other.has_data && IsFounded(one.history)));
  };
  return excludes(a, b) || excludes(b, a);
}

// Returns the node that leads the message's epoch according to the message, or kNoNode.
NodeId LeaderIn(const Message& message) {
  if (std::holds_alternative<BeginEpochRequest>(message.body)) return message.from.id;
  return std::visit(
      [](const auto& body) {
        if constexpr (requires { body.leader; }) return body.leader.id;
        return kNoNode;
      },
      message.body);
}

std::string NameOfHistory(const HistoryId& id) {
  return id.is_zero() ? "a history from before release 0.4" : "history " + id.ToString();
}

}  // namespace

// ---- The stored standing ----

void History::Start() {
  StoredStanding next = state_.stored;
  const HistoryId logged = state_.log.voters().notes().history;
  if (state_.log_is_empty()) {
    // M-41. A bound replica whose whole log is damaged knows what it has lost, so it isn't blank.
    const std::optional<LogPosition>& lost_end = state_.lost_records.lost_end();
    if (next.history.is_zero() || !lost_end.has_value()) {
      next.blank = true;
      next.heard_of_history |= !next.history.is_zero() || (lost_end.has_value() && lost_end->end > kFoundingEnd);
    }
  } else if (state_.log.end().epoch > state_.epoch && OriginOf(logged) == HistoryOrigin::kRecovered) {
    next = {.history = logged};  // only FormNewQuorum appends in an epoch that isn't stored
  } else if (next.history.is_zero() && state_.log.has_data() && IsFounded(logged) &&
             !state_.MayHaveLostDisk(state_.standing())) {
    next = {.history = logged};  // data follows only a committed founding batch
  }
  // A replica in epoch 0 stores an epoch, and its standing with it, before it votes or fetches.
  if (state_.epoch == Epoch(0)) state_.stored = next;
  on_disk_ = state_.stored;
  Store(next);
}

void History::Store(const StoredStanding& next) {
  if (next == state_.stored) return;
  if (next.history != state_.stored.history) CheckPeersNow();
  // A replica stays silent only for what its log wouldn't tell it after a crash. A slow disk would otherwise cost a
  // new quorum its first leader.
  // A founder's part is such a fact: if it commits the founding batch and then forgets its part, most voters may look
  // blank, although no disk was lost.
  const bool must_wait = (next.blank && !state_.stored.blank) ||
                         (!next.history.is_zero() && next.history != state_.history()) ||
                         (!next.founding.is_zero() && next.founding != state_.stored.founding);
  state_.stored = next;
  if (must_wait) {
    state_.StoreElection();
  } else {
    state_.StoreInBackground();
  }
  last_store_ = state_.effects.store->sequence;
  state_.effects.history_changed = true;
}

void History::Stored() {
  if (last_store_ == 0 || !state_.outbox.IsStored(last_store_)) return;
  last_store_ = 0;
  on_disk_ = state_.stored;
  state_.effects.history_changed = true;
}

void History::HearOfHistory() {
  StoredStanding next = state_.stored;
  next.heard_of_history = next.blank;
  Store(next);
}

bool History::Follow(const Standing& leader, bool is_served) {
  if (state_.is_bound()) return false;
  StoredStanding next = state_.stored;
  if (leader.bound) next.history = leader.history;
  // A replica that gets the founding batch before any data exists has lost nothing.
  if (next.blank && is_served && !HasHistory(leader)) next.founding = leader.history;
  const bool changes = !state_.stored.history.is_zero() && next.history != state_.stored.history;
  Store(next);
  return changes;
}

// A new leader's high watermark may be too low until it has committed a record of its own epoch (M-15).
void History::NoteCommitted(Offset high_watermark) {
  if (caught_up_at_ != kNoOffset || high_watermark <= Offset(0) || high_watermark > state_.log.end_offset()) return;
  if (state_.log.epochs().EpochAt(high_watermark - 1) == state_.epoch) caught_up_at_ = high_watermark;
}

void History::Settle() {
  if (state_.is_bound() && !state_.stored.blank) return;
  if (state_.As<Leader>() != nullptr) NoteCommitted(state_.high_watermark);
  if (caught_up_at_ == kNoOffset || state_.log.durable_end() < caught_up_at_) return;
  StoredStanding next{.history = state_.stored.history, .superseded = state_.stored.superseded};
  if (next.history.is_zero() && !state_.history().is_zero()) {
    next.history = state_.log.voter_history().NotesAsOf(state_.high_watermark).history;
  }
  Store(next);
}

bool History::IsFounding() const { return !state_.is_bound() && !state_.log.has_data() && IsFounded(state_.history()); }

// ---- Elections ----

void History::Campaigns() {
  if (!state_.stored.blank || !state_.log_is_empty()) return;
  state_.late_founding = {};
  state_.stored.founding = DrawHistoryId(HistoryOrigin::kFounded, state_.random);
  if (state_.is_restoring()) {
    state_.stored.founding = RestoredFrom(state_.config.backup, state_.stored.founding);
    return;
  }
  // These processes are older than the id.
  for (const auto& [node, process] : processes_) {
    state_.outbox.Answer({process.key, process.incarnation, state_.outbox.NewRequestId()}, FounderNotice());
  }
}

// Applications use epochs as fencing tokens, and the state's old quorum may have gone on after the copy was made.
Epoch History::DrawNextEpoch() {
  if (!state_.config.state_precedes_log || !state_.log_is_empty()) return state_.epoch + 1;
  const int64_t jump = kRestoreEpochGap + static_cast<int64_t>(state_.random->Below(kRestoreEpochGap));
  const int64_t next = std::min(state_.config.state_epoch.value() + jump, kJoinableEpochMax);
  return std::max(state_.epoch + 1, Epoch(static_cast<int32_t>(next)));
}

// A process that is older than a history has lost none of its records, even if its vote came late or went elsewhere.
void History::WitnessFounding(const Message& message) {
  if (state_.voters_in_force().FindById(message.from.id) == nullptr) return;
  processes_[message.from.id] = Asker::Of(message);
  if (std::holds_alternative<FounderNotice>(message.body) && message.request_incarnation == state_.config.incarnation) {
    witnessed_[message.from.id] = message.standing->founding;
  }
  StoredStanding next = state_.stored;
  next.founding = message.standing->history;
  const bool was_witnessed =
      std::any_of(witnessed_.begin(), witnessed_.end(), [&](const auto& each) { return each.second == next.founding; });
  // A candidate needs its own id.
  if (was_witnessed && !next.founding.is_zero() && state_.As<Candidate>() == nullptr) Store(next);
}

// M-204. The standing says so in the one way that peers of every release understand: as a part in their founding.
void History::ClaimOneLife(const Standing& peer) {
  const bool has_had_records = !state_.stored.history.is_zero() || state_.lost_records.lost_end().has_value();
  if (has_had_records || peer.history.is_zero() || state_.is_restoring() || state_.As<Candidate>() != nullptr) return;
  state_.late_founding = peer.history;
}

void History::VotedFor(const Message& message, const LogPosition& candidate_end) {
  if (!state_.stored.blank || candidate_end.end > Offset(0)) return;
  state_.late_founding = {};
  state_.stored.founding = message.standing->founding;
}

HistoryId History::AnnouncedBy(NodeId candidate) const {
  const auto announced = witnessed_.find(candidate);
  return announced == witnessed_.end() ? HistoryId() : announced->second;
}

// ---- Peers ----

// M-94. Following the sender would apply another history's records to the backup, or drop the restore without a word.
bool History::RefusesRestore(const Message& message) {
  if (!state_.is_restoring()) return false;
  const Standing& peer = *message.standing;
  if (peer.history.is_zero() ? !peer.has_data : peer.history == RestoredFrom(state_.config.backup, peer.history))
    return false;
  roles_.HaltWith(Reason::kWrongCluster,
                  absl::StrCat("this node is prepared from a backup, but node ", message.from.id.value(), " has ",
                               NameOfHistory(peer.history),
                               ". To restore, stop all members, and move the others' directories and databases away. "
                               "To join that quorum instead, empty this node's"));
  return true;
}

bool History::Screen(const Message& message) {
  const Standing& peer = *message.standing;
  const bool differs = peer.history != state_.history();
  if (differs && HasFutileFounding(message)) {
    roles_.BecomeUnattached(std::max(state_.epoch, EpochOfMessage(message)));
    DropLog();
  }
  if (RefusesRestore(message)) return false;
  if (state_.stored.blank && HasHistory(peer)) HearOfHistory();
  if (state_.stored.blank && state_.log_is_empty()) WitnessFounding(message);
  if (state_.stored.blank && state_.log_is_empty() && state_.config.has_one_life) ClaimOneLife(peer);
  NoteDisk(message);
  const bool conflicts = differs && AreInConflict(state_.standing(), peer);
  if (conflicts) NoteConflict(message);
  if (!conflicts && conflicts_.erase(message.from.id) > 0) state_.effects.history_changed = true;
  if (!conflicts && !(differs && Misleads(message))) return true;
  Refuse(message);
  return false;
}

void History::NoteDisk(const Message& message) {
  const Voter* const voter = state_.voters_in_force().FindById(message.from.id);
  const Standing& peer = *message.standing;
  const bool is_founder = !peer.founding.is_zero() && peer.founding == peer.history;
  // A replica that is still catching up knows only directories that may have been replaced since.
  const bool knows_more = state_.stored.blank && !peer.blank;
  if (voter == nullptr || knows_more || ((!peer.blank || is_founder) && voter->key.Matches(message.from))) {
    new_disks_.erase(message.from.id);
    return;
  }
  new_disks_[message.from.id] = message.from;
  // The leader's other messages name the lost directory, so they don't arrive. A founder knows nobody whom it could
  // ask.
  if (peer.blank && !voter->key.Matches(message.from) && state_.As<Leader>() != nullptr &&
      std::holds_alternative<ProbeResponse>(message.body)) {
    state_.outbox.Ask(message.from, state_.outbox.NewRequestId(),
                      BeginEpochRequest{state_.epoch, state_.leader.endpoints()});
  }
}

// M-46: this replica founded alone, and another history has one of this node's disks among its voters. Only then do
// that history's voters probe this node by its id.
bool History::IsReachedByOldQuorum(const Message& message) const {
  const ReplicaKey& self = state_.config.self;
  return std::holds_alternative<HistoryCheck>(message.body) && message.to.id == self.id &&
         state_.config.initial_voters.size() == 1 && state_.voters_in_force().IsSoleVoter(self) &&
         !state_.stored.blank && OriginOf(state_.history()) != HistoryOrigin::kRecovered &&
         AreInConflict(state_.standing(), *message.standing);
}

// Two foundings write different batches at the same epoch and offset, so comparing positions wouldn't remove this one.
bool History::HasFutileFounding(const Message& message) const {
  if (state_.log_is_empty() || state_.log.has_data()) return false;
  if (state_.is_bound()) return IsReachedByOldQuorum(message) && !state_.lost_records.Lacks(state_.log.end());
  const Standing& peer = *message.standing;
  if (state_.high_watermark > Offset(0) || !(IsFounded(state_.history()) || IsFounded(peer.history))) return false;
  return HasHistory(peer) || (LeaderIn(message) == message.from.id && EpochOfMessage(message) >= state_.epoch);
}

void History::DropLog() {
  StoredStanding next{.blank = true, .heard_of_history = state_.stored.heard_of_history};
  if (state_.stored.founding != state_.history()) next.founding = state_.stored.founding;
  state_.late_founding = {};
  std::erase_if(witnessed_, [&](const auto& each) { return each.second == state_.history(); });
  state_.outbox.WithdrawFetches();
  state_.log.TruncateTo(Offset(0));
  state_.disk_wait.Truncated(Offset(0), Offset(0));
  state_.effects.forget_applied |= state_.high_watermark > Offset(0);
  state_.effects.high_watermark.reset();
  state_.high_watermark = Offset(0);
  caught_up_at_ = kNoOffset;
  state_.peers.Recheck();
  Store(next);
}

void History::NoteConflict(const Message& message) {
  // A replica that has missed a recovery halts at this replica's answer, and names the remedy itself.
  const HistoryId& parent = state_.voters_in_force().notes().parent;
  if (!parent.is_zero() && message.standing->history == parent) return;
  if (!state_.stored.blank && !state_.config.observers_keep_data && roles_.HaltIfFormattedAgain(message.from)) return;
  if (!state_.stored.superseded && IsReachedByOldQuorum(message)) {
    Store({.history = state_.stored.history, .superseded = true});
    roles_.BecomeUnattached(state_.epoch);
  }
  if (!conflicts_.contains(message.from.id)) {
    if (conflicts_.size() >= limits::kVotersMax) return;
    state_.effects.history_changed = true;
  }
  conflicts_[message.from.id] = {message.standing->history, state_.now};
  check_at_ = std::min(check_at_, state_.now + state_.timing.HistoryCheck());
}

// The sender names another id, or none, without being bound to it. It may just lag, so most of its messages count.
bool History::Misleads(const Message& message) const {
  const Standing& peer = *message.standing;
  // Its position is in another founding batch, and acknowledges nothing here.
  if (const auto* fetch = std::get_if<FetchRequest>(&message.body)) {
    return state_.As<Leader>() != nullptr && fetch->fetch_offset > Offset(0) && !HasHistory(peer) &&
           (IsFounded(peer.history) || IsFounded(state_.history())) && fetch->high_watermark == Offset(0);
  }
  // A current leader of this history has its committed id.
  const NodeId leader = LeaderIn(message);
  if (leader == kNoNode || leader == state_.config.self.id || EpochOfMessage(message) < state_.epoch) return false;
  return state_.is_bound() || (state_.log.has_data() && IsFounded(peer.history));
}

// The answer tells the sender this replica's standing, so that both sides know.
void History::Refuse(const Message& message) {
  if (!message.IsResponse()) state_.Reply(message, state_.Response<ProbeResponse>(PeerError::kWrongCluster));
}

void History::CheckPeersNow() {
  check_at_ = state_.now;
  peers_changed_ = true;
}

void History::CheckLater() { check_at_ = std::min(check_at_, state_.now + state_.timing.HistoryCheck()); }

// No other message reaches a voter's node once it has a new directory, or a bootstrap server outside the quorum.
bool History::NeedsCheck(NodeId peer, const Endpoint& address) const {
  if (!state_.is_bound() || !state_.is_voter() || peer == kProbePeer) return false;
  if (peer < kNoNode) return !IsAddressOfVoter(state_.voters_in_force().voters(), address);
  const Voter* const voter = state_.voters_in_force().FindById(peer);
  return voter != nullptr && !voter->key.directory.is_zero();
}

void History::RunTimers() {
  const auto has_expired = [&](const auto& entry) {
    return state_.now - entry.second.seen_at >= state_.timing.ConflictExpiry();
  };
  if (std::erase_if(conflicts_, has_expired) > 0) state_.effects.history_changed = true;
  // On a monitored link, a peer can't get a new disk unnoticed.
  const bool rests = state_.config.links_are_monitored && conflicts_.empty();
  const bool probes = std::exchange(peers_changed_, false) || !rests;
  for (const auto& [peer, address] : state_.peers.addresses()) {
    if (probes && NeedsCheck(peer, address))
      state_.outbox.Ask(ReplicaKey{peer}, state_.outbox.NewRequestId(), HistoryCheck());
  }
  const bool is_alone = conflicts_.empty() && state_.peers.addresses().empty();
  check_at_ = is_alone || rests ? Instant::Infinite() : state_.now + state_.timing.HistoryCheck();
}

// ---- Descriptions ----

std::string History::DescribeConflict() const {
  const int32_t self = state_.config.self.id.value();
  if (state_.stored.superseded) {
    return absl::StrCat(
        "node ", self, " founded ", NameOfHistory(state_.history()),
        " alone on an empty disk, while the quorum of its lost disk lives on. It has stopped serving, "
        "and keeps its files. Move its directory away, and start it with the other voters as bootstrap servers");
  }
  if (conflicts_.empty()) return "";
  std::vector<std::string> others;
  for (const auto& [node, conflict] : conflicts_) {
    others.push_back(absl::StrCat("node ", node.value(), " has ", NameOfHistory(conflict.history)));
  }
  // A host's groups have other remedies than a single quorum, and their problems name those.
  const bool advises = !state_.config.links_are_monitored;
  // A probe has no epoch, so it can arrive before the message at which a replica halts as left behind.
  const auto is_recovered = [](const auto& each) { return OriginOf(each.second.history) == HistoryOrigin::kRecovered; };
  if (OriginOf(state_.history()) != HistoryOrigin::kRecovered && std::ranges::all_of(conflicts_, is_recovered)) {
    const std::string remedy =
        absl::StrCat(". To set its log aside and join, stop it, and run quorate member recover ",
                     state_.config.directory_argument, " --rejoin EPOCH, with the epoch that the recovery has printed");
    return absl::StrCat("node ", self, " has missed a recovery: ", absl::StrJoin(others, " and "),
                        ". It keeps its files", advises ? remedy : "");
  }
  return absl::StrCat("this cluster id was founded more than once: node ", self, " has ",
                      NameOfHistory(state_.history()), ", but ", absl::StrJoin(others, " and "),
                      ". Each keeps its files",
                      advises ? ". Choose one history, stop the other nodes and move their directories away. "
                                "If the chosen one lacks a majority, run quorate member recover on it"
                              : "");
}

std::string History::DescribeBlankVoters() const {
  const VoterSet& voters = state_.voters_in_force();
  const bool exists = KnowsOfHistory(state_.standing());
  if (state_.is_restoring() ||
      (state_.config.has_surviving_state && state_.log_is_empty() && !state_.stored.heard_of_history)) {
    return "";  // the survey names the remedy
  }
  if (state_.LeaderForPeers().id != kNoNode || !conflicts_.empty() || (!exists && state_.log_is_empty())) return "";
  const absl::string_view recover = state_.config.links_are_monitored
                                        ? "recover it from a replica that has the records"
                                        : "run quorate member recover on a node that has the records";
  if (state_.stored.blank && voters.size() == 1) {
    return absl::StrCat(
        "it started empty, and waits for the leader of the quorum that exists. If that quorum has lost its voters' "
        "disks, ",
        recover);
  }
  std::map<NodeId, ReplicaKey> disks = new_disks_;
  if (state_.stored.blank || !state_.is_voter()) disks[state_.config.self.id] = state_.config.self;
  std::vector<int32_t> blank;
  size_t replaced = 0;  // these can't vote at all
  for (const auto& [id, key] : disks) {
    if (voters.FindById(id) == nullptr) continue;
    blank.push_back(id.value());
    replaced += voters.Contains(key) ? 0 : 1;
  }
  if (blank.empty()) return "";
  const std::string who = absl::StrCat(blank.size() == 1 ? "node " : "nodes ", absl::StrJoin(blank, ", "));
  const size_t majority = MajorityOf(voters.size());
  if (exists &&
      (blank.size() >= BlankVotersThatBlock(voters) || (replaced > 0 && voters.size() - blank.size() < majority))) {
    return absl::StrCat(kTooManyEmptyVoters, " (", who,
                        ") started empty although the quorum exists: check that their volumes are mounted. Only if "
                        "their disks are lost for good, and committed records may be lost, ",
                        recover);
  }
  return absl::StrCat(who,
                      " started empty after the founding, which looks like a lost disk, and can't complete a "
                      "majority before catching up with a leader: start the other voters");
}

}  // namespace quorate::raft
