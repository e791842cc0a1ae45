#include "raft/voter_set.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "base/voter_check.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::raft {

VoterSet::VoterSet(std::vector<Voter> voters, std::vector<ReplicaKey> removed, const QuorumNotes& notes)
    : VoterSet(std::move(voters), WithNotes(std::move(removed), notes)) {}

VoterSet::VoterSet(std::vector<Voter> voters, std::vector<ReplicaKey> packed)
    : voters_(std::move(voters)), packed_(std::move(packed)), notes_(NotesIn(packed_)) {
  std::sort(voters_.begin(), voters_.end(), [](const Voter& a, const Voter& b) { return a.key < b.key; });
  // M-37. A node that votes twice is a majority that isn't one.
  const auto twice = std::adjacent_find(voters_.begin(), voters_.end(),
                                        [](const Voter& a, const Voter& b) { return a.key.id == b.key.id; });
  QUORATE_INVARIANT(twice == voters_.end(), "voter=", twice->key.id.value(), " is in the set twice");
}

absl::Status VoterSet::Check(const std::vector<Voter>& voters) {
  const auto refuse = [](const std::string& why) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("not a voter set: ", why));
  };
  if (voters.size() > limits::kVotersMax) {
    return refuse(absl::StrCat(voters.size(), " voters, the limit is ", limits::kVotersMax));
  }
  std::set<NodeId> ids;
  for (const Voter& voter : voters) {
    if (voter.key.id < NodeId(0)) return refuse(absl::StrCat("voter id ", voter.key.id.value(), " is negative"));
    if (!ids.insert(voter.key.id).second)
      return refuse(absl::StrCat("voter ", voter.key.id.value(), " is in it twice"));
    if (voter.endpoints.size() > limits::kEndpointsMax) {
      return refuse(absl::StrCat("voter ", voter.key.id.value(), " has ", voter.endpoints.size(),
                                 " endpoints, the limit is ", limits::kEndpointsMax));
    }
  }
  return absl::OkStatus();
}

bool VoterSet::WasRemoved(const ReplicaKey& key) const {
  return std::find(packed_.begin(), packed_.end(), key) != packed_.end();
}

const ReplicaKey* VoterSet::LastRemovedOf(NodeId id) const {
  const auto last = std::find_if(packed_.rbegin(), packed_.rend(), [&](const ReplicaKey& key) { return key.id == id; });
  return last == packed_.rend() ? nullptr : &*last;
}

bool VoterSet::KeepsSeatFor(NodeId id) const {
  const ReplicaKey* const last = LastRemovedOf(id);
  return FindById(id) != nullptr || (last != nullptr && WasReplaced(*last));
}

const Voter* VoterSet::Find(const ReplicaKey& key) const {
  const Voter* voter = FindById(key.id);
  return voter != nullptr && voter->key.Matches(key) ? voter : nullptr;
}

const Voter* VoterSet::FindById(NodeId id) const {
  for (const Voter& voter : voters_) {
    if (voter.key.id == id) return &voter;
  }
  return nullptr;
}

bool IsAddressOfVoter(const std::vector<Voter>& voters, const Endpoint& address) {
  return std::any_of(voters.begin(), voters.end(), [&](const Voter& voter) {
    return !voter.endpoints.empty() && SameAddress(voter.endpoints.front(), address);
  });
}

// ---- Voter history --------------------------------------------------------------------------------------------------

void VoterHistory::Append(Offset offset, VoterSet voters) {
  QUORATE_INVARIANT(entries_.empty() || offset > entries_.back().offset, "offset=", offset.value(),
                    " last=", entries_.back().offset.value());
  entries_.push_back({offset, std::move(voters)});
}

void VoterHistory::TruncateTo(Offset end) {
  while (!entries_.empty() && entries_.back().offset >= end) {
    QUORATE_MARK("C-13");
    entries_.pop_back();
  }
}

const VoterSet* VoterHistory::BeforeUncommitted(Offset committed) const {
  if (entries_.empty() || entries_.back().offset < committed) return nullptr;
  return entries_.size() == 1 ? &initial_ : &entries_[entries_.size() - 2].voters;
}

void VoterHistory::TrimTo(Offset start) {
  const auto above =
      std::find_if(entries_.begin(), entries_.end(), [start](const Entry& e) { return e.offset >= start; });
  if (above - entries_.begin() > 1) entries_.erase(entries_.begin(), std::prev(above));
}

void VoterHistory::ResetTo(const RecoveredState::VotersAt& voters) {
  entries_.clear();
  if (voters.offset != kNoOffset) Append(voters.offset, VoterSet(voters));
}

const VoterHistory::Entry* VoterHistory::LastBefore(Offset end) const {
  const auto last = std::find_if(entries_.rbegin(), entries_.rend(), [end](const Entry& e) { return e.offset < end; });
  return last == entries_.rend() ? nullptr : &*last;
}

RecoveredState::VotersAt VoterHistory::AsOf(Offset end) const {
  const Entry* const last = LastBefore(end);
  return last == nullptr ? initial_.StoredAt(kNoOffset) : last->voters.StoredAt(last->offset);
}

const QuorumNotes& VoterHistory::NotesAsOf(Offset end) const {
  const Entry* const last = LastBefore(end);
  return (last == nullptr ? initial_ : last->voters).notes();
}

}  // namespace quorate::raft
