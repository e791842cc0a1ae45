#include "raft/progress.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/simulation.h"
#include "quorate/limits.h"

namespace quorate::raft {
namespace {

// Arrival frees credit, so the credit alone doesn't limit the memory of a replica whose disk hangs.
constexpr size_t kUnstoredBytesMax = size_t{64} << 20;
// Pushes are counted in entries of at least this size, so that most small pushes don't touch the list of entries.
constexpr size_t kUnstoredEntryBytes = size_t{64} << 10;

}  // namespace

Progress::Arrival Progress::Classify(const Message& message, const FetchRequest& request) const {
  if (session_ == 0) return Arrival::kNewSession;
  const bool known = message.from_incarnation == incarnation_;
  if ((!known || doubted_) && request.read_round <= adopted_round_) return Arrival::kUnproven;
  if (!known || request.session > session_) return Arrival::kNewSession;
  return request.session == session_ ? Arrival::kSameSession : Arrival::kStale;
}

void Progress::Enter(const Message& message, const FetchRequest& request, uint64_t round) {
  const bool another_life = session_ == 0 || incarnation_ != message.from_incarnation;
  if (another_life) adopted_round_ = round;
  if (another_life || session_ != request.session) {
    hears_ = false;
    begin_id = 0;
    checked_round = 0;
  }
  doubted_ = false;
  directory_ = message.from.directory;
  incarnation_ = message.from_incarnation;
  session_ = request.session;
  in_flight_.clear();
  in_flight_bytes_ = 0;
  pending_read = 0;
}

bool Progress::WentBack(const Message& message, const FetchRequest& request, uint64_t round) {
  if (session_ == 0 || request.durable_end >= durable_end_) return false;
  // A request of the same session may have been overtaken by a later one: only a new one proves a regression.
  if (incarnation_ == message.from_incarnation && session_ == request.session) return false;
  // a replica that knows of its loss votes as if it had the records, so it may fetch them again.
  if (request.repair) {
    durable_end_ = request.durable_end;
    return false;
  }
  refused_life_ = message.from_incarnation;
  doubted_ = true;
  adopted_round_ = round;
  QUORATE_MARK("C-32");
  return true;
}

void Progress::Open(const Message& message, const FetchRequest& request, uint64_t round) {
  Enter(message, request, round);
  open_ = true;
  credit_bytes_ = std::min(request.credit_bytes, limits::kFetchCreditBytesMax);
  send_position_ = request.fetch_offset;
  fetch_offset_ = request.fetch_offset;
  durable_end_ = std::max(durable_end_, request.durable_end);
  read_round_ = std::max(read_round_, request.read_round);
  told_high_watermark = request.high_watermark;
  told_read_round = request.read_round;
  // The leader resends the pushes that haven't arrived, and counts them again at that time.
  while (!unstored_.empty() && unstored_.back().end > fetch_offset_) {
    unstored_bytes_ -= unstored_.back().bytes;
    unstored_.pop_back();
  }
  ForgetStored();
}

void Progress::ForgetStored() {
  while (!unstored_.empty() && unstored_.front().end <= durable_end_) {
    unstored_bytes_ -= unstored_.front().bytes;
    unstored_.pop_front();
  }
}

void Progress::Refuse(const Message& message, const FetchRequest& request, uint64_t round) {
  Enter(message, request, round);
  open_ = false;
}

bool Progress::Acknowledge(const FetchRequest& request) {
  // In a session whose position was never validated it would count towards commits (M-17).
  if (!QUORATE_INVARIANT(open_ && request.session == session_, "session=", request.session, " open=", session_)) {
    return false;
  }
  doubted_ = false;  // it proved that it lives
  // A follower can't have received records that were never sent.
  if (request.fetch_offset > send_position_) return false;
  const bool news =
      request.fetch_offset > fetch_offset_ || request.durable_end > durable_end_ || request.read_round > read_round_;
  if (request.fetch_offset > fetch_offset_) {
    credit_bytes_ = std::max(credit_bytes_, std::min(request.credit_bytes, limits::kFetchCreditBytesMax));
  }
  fetch_offset_ = std::max(fetch_offset_, request.fetch_offset);
  durable_end_ = std::max(durable_end_, request.durable_end);
  read_round_ = std::max(read_round_, request.read_round);
  while (!in_flight_.empty() && in_flight_.front().end <= fetch_offset_) {
    in_flight_bytes_ -= in_flight_.front().bytes;
    in_flight_.pop_front();
  }
  if (unstored_bytes_ > 0) ForgetStored();
  return news;
}

void Progress::CompareWith(Instant now, Offset leader_end) {
  if (durable_end_ < goal_) return;
  last_caught_up = durable_end_ >= leader_end ? std::make_optional(now) : goal_at_;
  goal_ = leader_end;
  goal_at_ = now;
}

void Progress::Sent(Offset end, size_t bytes) {
  QUORATE_INVARIANT(end > send_position_, "end=", end.value(), " position=", send_position_.value());
  send_position_ = end;
  in_flight_.push_back({end, bytes});
  in_flight_bytes_ += bytes;
  uncounted_bytes_ += bytes;
  if (uncounted_bytes_ < kUnstoredEntryBytes) return;
  unstored_.push_back({end, uncounted_bytes_});
  unstored_bytes_ += std::exchange(uncounted_bytes_, 0);
}

size_t Progress::SendRoom() const {
  if (!open_ || credit_bytes_ == 0 || unstored_bytes_ >= kUnstoredBytesMax) return 0;
  if (in_flight_bytes_ == 0) return credit_bytes_;
  return credit_bytes_ > in_flight_bytes_ ? credit_bytes_ - in_flight_bytes_ : 0;
}

Progress* ReplicaTable::FindOrAdd(const ReplicaKey& key, const VoterSet& voters, Instant now) {
  if (const Voter* voter = voters.Find(key)) return &replicas_[voter->key];
  const auto it = replicas_.find(key);
  if (it != replicas_.end()) return &it->second;
  if (replicas_.size() >= limits::kObserversMax) ExpireObservers(voters, now);
  if (replicas_.size() >= limits::kObserversMax) return nullptr;
  return &replicas_[key];
}

void ReplicaTable::AdoptKeys(const VoterSet& voters) {
  for (const Voter& voter : voters.voters()) {
    const auto old = replicas_.find(ReplicaKey{voter.key.id, DirectoryId()});
    if (old == replicas_.end() || old->first == voter.key || old->second.IsHeldByAnother(voter.key.directory)) continue;
    replicas_.insert_or_assign(voter.key, std::move(old->second));
    replicas_.erase(old);
  }
  // A removed voter goes on as an observer. An entry that it left behind would replace that one if it votes again.
  for (auto next = replicas_.begin(); next != replicas_.end();) {
    const auto old = next++;
    const ReplicaKey full{old->first.id, old->second.directory()};
    if (old->first == full || !old->first.directory.is_zero() || voters.FindById(full.id) != nullptr) continue;
    replicas_.insert_or_assign(full, std::move(old->second));
    replicas_.erase(old);
  }
}

const Progress* ReplicaTable::Find(const ReplicaKey& key) const {
  const auto it = replicas_.find(key);
  return it == replicas_.end() ? nullptr : &it->second;
}

void ReplicaTable::ExpireObservers(const VoterSet& voters, Instant now) {
  std::erase_if(replicas_, [&](const auto& entry) {
    const std::optional<Instant>& seen = entry.second.last_fetch;
    return !voters.Contains(entry.first) && (!seen.has_value() || now - *seen >= kObserverExpiry);
  });
}

}  // namespace quorate::raft
