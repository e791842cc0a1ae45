#include "raft/founding.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "raft/history.h"

namespace quorate::raft {

bool FoundingSurvey::Runs() const {
  if (state_.config.has_surviving_state) return false;  // M-91
  return state_.stored.blank && !state_.stored.heard_of_history && state_.log_is_empty() && state_.is_voter();
}

// Whoever restores a backup or brings existing state has asked for a new quorum.
bool FoundingSurvey::OnlyJoins() const {
  return state_.config.founding == Founding::kNever && !state_.is_restoring() && !state_.config.state_precedes_log;
}

// A bootstrap server may be a second name of a voter, or a node that is yet to be added.
bool FoundingSurvey::AwaitsOnlyVoters() const {
  return state_.config.founding == Founding::kDefault || state_.config.founding == Founding::kMajority;
}

void FoundingSurvey::Step() {
  const bool runs = Runs();
  if (!runs) {
    questions_.clear();
    ask_at_ = wait_until_ = Instant::Infinite();
  } else if (ask_at_.is_infinite() || state_.now >= ask_at_) {
    AskAll();
  }
  const bool may_found = runs && Decide();
  if (std::exchange(state_.may_found, may_found) == may_found || !state_.log_is_empty()) return;
  if (state_.is_restoring()) ChooseFounders();
  elections_.PriorityChanged();
  // Nobody has named a leader, so there is no reason to wait for the election timeout.
  if (Unattached* role = state_.As<Unattached>(); role != nullptr && candidacy_.MayLead()) {
    role->election_deadline = state_.now + (state_.IsFirstToCampaign() ? state_.timing.Stagger(absl::ZeroDuration())
                                                                       : state_.timing.Deference());
  }
}

void FoundingSurvey::AskAll() {
  ask_at_ = state_.now + state_.timing.Resend();
  for (const auto& [peer, address] : state_.peers.addresses()) {
    const bool is_listed = peer < kNoNode ? !IsAddressOfVoter(state_.config.initial_voters, address)
                                          : state_.voters_in_force().FindById(peer) != nullptr;
    if (!is_listed) continue;
    Question& question = questions_[peer];
    if (question.request_id == 0) {
      question = {address, state_.outbox.NewRequestId()};
      if (state_.config.links_are_monitored) continue;  // PeerConnected follows, and asks
    }
    state_.outbox.Ask(ReplicaKey{peer}, question.request_id, FoundingQuestion());
  }
}

void FoundingSurvey::PeerConnected(NodeId peer) {
  const auto question = questions_.find(peer);
  if (question == questions_.end()) return;
  // A host answers for a deleted replica, and then says that it is gone. Each answer thus looks like a new connection.
  if (state_.config.links_are_monitored && question->second.answer == Answer::kHeardOfHistory) return;
  state_.outbox.Ask(ReplicaKey{peer}, question->second.request_id, FoundingQuestion());
}

void FoundingSurvey::OnAnswer(const Message& message) {
  for (auto& [peer, question] : questions_) {
    if (question.request_id != message.request_id) continue;
    if (state_.config.links_are_monitored) state_.founders[message.from.id] = message.from.directory;
    question.answer = Judge(peer, *message.standing);
    return Step();
  }
}

FoundingSurvey::Answer FoundingSurvey::Judge(NodeId peer, const Standing& standing) const {
  const uint64_t backup = standing.founding.value().high();
  if (backup != 0 && standing.founding == MarkOfBackup(backup)) {
    if (!state_.is_restoring()) return Answer::kRestores;
    if (backup != state_.config.backup) return Answer::kOtherBackup;
    if (peer > kNoNode && peer < state_.config.self.id) return Answer::kRestores;
  } else if (KnowsOfHistory(standing)) {
    // Hearsay isn't stored. Otherwise empty nodes would pass it on for ever, although the history is gone.
    return Answer::kHeardOfHistory;
  }
  const uint32_t theirs = standing.initial_voters;
  return theirs == 0 || theirs == state_.initial_voters_digest ? Answer::kEmpty : Answer::kOtherVoters;
}

// M-94. Only a replica that has the state may vote or lead, so the others join later, as new disks do.
void FoundingSurvey::ChooseFounders() {
  std::vector<Voter> founders = state_.config.initial_voters;
  if (state_.may_found) {
    founders = {*state_.voters_in_force().Find(state_.config.self)};
    founders.front().key = state_.config.self;
  }
  state_.log.SetInitialVoters(VoterSet(std::move(founders)));
  state_.peers.Recheck();
}

// Nothing can be recovered from an observer without a disk. It halts at the new history, and its next process joins.
bool FoundingSurvey::Disregards(const Message& message) const {
  return state_.config.observers_keep_data && message.from.id >= EngineConfig::kDisklessIdMin && Runs() &&
         std::ranges::all_of(questions_, [](const auto& each) { return each.second.answer == Answer::kEmpty; });
}

bool FoundingSurvey::Decide() {
  if (OnlyJoins()) return false;
  if (state_.config.observers_keep_data) {
    // M-208: nobody lists the observers, so nobody can ask them. One that runs dials and asks within this time.
    constexpr absl::Duration kRedialMax = absl::Milliseconds(700);
    listen_until_ = std::min(listen_until_, state_.now + kRedialMax + state_.timing.Discovery(UINT64_MAX));
    if (state_.now < listen_until_) return false;
  }
  size_t voters = 1;
  bool all_empty = true;
  for (const auto& [peer, question] : questions_) {
    if (question.answer > Answer::kEmpty) return false;
    all_empty = all_empty && question.answer == Answer::kEmpty;
    if (peer > kNoNode && question.answer != Answer::kNone) ++voters;
  }
  if (all_empty) return true;
  if (state_.is_restoring() || !AwaitsOnlyVoters()) return false;
  const size_t listed = state_.voters_in_force().size();
  if (voters < (state_.config.founding == Founding::kMajority ? MajorityOf(listed) : listed)) return false;
  absl::Duration wait = state_.timing.FoundingWait();
  // M-200: the wait lets a silent voter say that it has a history. Named disks can't found twice, so they needn't sit
  // out a host's long timeouts.
  const auto names_disk = [](const Voter& voter) { return !voter.key.directory.is_zero(); };
  if (state_.config.links_are_monitored && std::ranges::all_of(state_.config.initial_voters, names_disk))
    wait = std::min(wait, Timing(QuorumTimeouts(), state_.random).FoundingWait());
  wait_until_ = std::min(wait_until_, state_.now + wait);
  return state_.now >= wait_until_;
}

std::string FoundingSurvey::Describe() const {
  if (state_.config.has_surviving_state && state_.stored.blank && state_.log_is_empty() &&
      !state_.stored.heard_of_history) {
    return "its log is empty, but its database has a quorum's records, so no new quorum is founded: start the members "
           "that have the log. If it is lost, start from this database with existing_state, or move it away and "
           "restore a backup";
  }
  if (state_.is_restoring() && state_.stored.heard_of_history && state_.LeaderForPeers().id == kNoNode) {
    return "it doesn't restore its backup, because it has heard of a quorum that began with the same one, and waits "
           "for that quorum's leader. To begin anew, stop all members, move all their directories and databases away, "
           "and repeat the restore";
  }
  if (!Runs() || state_.may_found) return "";
  std::vector<std::string> silent;
  for (const auto& [peer, question] : questions_) {
    const std::string address = question.address.Address();
    if (question.answer == Answer::kNone) silent.push_back(address);
    if (question.answer == Answer::kRestores)
      return absl::StrCat("it waits for the node at ", address, " to restore a backup");
    if (state_.is_restoring() &&
        (question.answer == Answer::kOtherBackup || question.answer == Answer::kHeardOfHistory)) {
      return absl::StrCat("it doesn't restore its backup, because the node at ", address,
                          question.answer == Answer::kOtherBackup ? " is prepared from another one"
                                                                  : " has a database, or remembers a quorum",
                          ": move that node's directory and database away");
    }
    if (question.answer == Answer::kHeardOfHistory) {
      return absl::StrCat(
          "it is empty, and founds no quorum because the node at ", address,
          " has heard of an existing one: start the nodes that have its records, or see what that node waits for");
    }
    if (question.answer == Answer::kOtherVoters) {
      return absl::StrCat("it is empty, and founds no quorum because the node at ", address,
                          " names other initial voters: give all nodes the same list");
    }
  }
  if (OnlyJoins()) {
    return "it is empty, and its setting 'founding' says never to found a quorum: check the path of its directory, or "
           "start the nodes that have the records. Allowing a founding would begin an empty quorum, so do that only "
           "if it has never had any";
  }
  if (silent.empty()) return "";
  if (state_.is_restoring()) {
    return absl::StrCat("it waits for every member to answer before it restores its backup; no answer from ",
                        absl::StrJoin(silent, ", "));
  }
  return absl::StrCat("it is empty, and waits for ",
                      state_.config.founding == Founding::kMajority ? "a majority" : "every member",
                      " to answer before it founds a quorum; no answer from ", absl::StrJoin(silent, ", "));
}

}  // namespace quorate::raft
