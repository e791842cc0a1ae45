#include "quorum/writes/write_session.h"

#include <algorithm>
#include <iterator>

#include "quorum/writes/call_rules.h"

namespace quorate::quorum {
namespace {

// A ticket is a sequence, followed by so many bits for the number of an inquiry's record.
constexpr int kTicketShift = 64 - kInquiryShift;
constexpr uint64_t kOpeningTicket = UINT64_MAX;
// An opening outlasts a short write, so that the next write finds a session even on a long link.
constexpr absl::Duration kOpeningTimeoutMin = absl::Seconds(5);

// A key has one proposal under way, so on a long link little succeeds in a second although the leader is idle. A
// proposal that took only so much longer than a small one shows that one of twice its size isn't too large.
constexpr absl::Duration kQuickProposalWork = absl::Milliseconds(1000 / kProposalsPerSecondMin / 2);

// With two proposals under way, the second waits for the sync of the first, and a third would too. On a long link that
// is over long before the results come, so the assumption lasts only about as long as a sync.
constexpr size_t kFlightsOfBusyLeader = 2;
constexpr absl::Duration kLeaderBusyFor = absl::Milliseconds(1);

// A small proposal costs mostly its fixed part, and would only lengthen the queues in which the one before it waits. So
// it waits for that one's result, which normally comes within this multiple of the time in those queues.
constexpr size_t kSmallProposalRecords = 16;
constexpr int kWaitPerQueueing = 3;
// A proposal that is stuck doesn't hold the writes of other keys up for longer.
constexpr absl::Duration kQueueingWaitMax = absl::Milliseconds(100);
constexpr int kTimeoutPerQueueingWait = 16;

bool IsLiveWrite(const SessionWrite& write) { return write.done != nullptr; }
bool SharesProposals(const SessionWrite& write) { return !write.goes_alone && write.records.size() == 1; }

}  // namespace

void WriteSession::Add(SessionWrite&& write) {
  check_at_ = std::min(NextDeadline(), write.deadline);
  if (!keeps_order_) {
    waiting_bytes_ += write.bytes;
    return waiting_.push_back(std::move(write));
  }
  auto& [key, lane] = *lanes_.try_emplace(write.key).first;
  lane.key = key;
  write.lane = &lane;
  write.number = ++last_write_;
  ++lane.open;
  lane.behind.push_back(std::move(write));
  if (!lane.is_held && !lane.is_waiting) Promote(lane);
}

std::vector<EndedWrite> WriteSession::TakeEnded() {
  for (EndedWrite& ended : ended_) {
    WriteLane* const lane = std::exchange(ended.write.lane, nullptr);
    if (lane != nullptr && --lane->open == 0 && !lane->is_held) lanes_.erase(lanes_.find(lane->key));
  }
  return std::exchange(ended_, {});
}

// ---- Lanes ----

bool WriteSession::HasWritesOf(absl::string_view key) const {
  const auto found = lanes_.find(key);
  return found != lanes_.end() && found->second.open > 0;
}

void WriteSession::Promote(WriteLane& lane) {
  lane.is_waiting = !lane.behind.empty();
  if (!lane.is_waiting) return;
  waiting_bytes_ += lane.behind.front().bytes;
  waiting_.splice(waiting_.end(), lane.behind, lane.behind.begin());
}

// If a key gets more writes than its proposals finish, the oldest is always about to expire, and none would succeed. So
// a write needs the time of two proposals. That is the quicker of the last two, or one election would fail them.
void WriteSession::Release(Instant now, uint64_t sequence) {
  const auto hold = holds_.extract(sequence);
  if (hold.empty()) return;
  const absl::Duration needed = 2 * std::min(held_for_[0], held_for_[1]);
  const auto is_late = [&](const SessionWrite& write) {
    return write.deadline - now < std::min(needed, write.timeout / 2);
  };
  for (WriteLane* const lane : hold.mapped().lanes) {
    for (; !lane->behind.empty() && is_late(lane->behind.front()); lane->behind.pop_front()) {
      ended_.push_back({std::move(lane->behind.front()),
                        MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                  "the write has spent its time behind earlier writes of its key")});
    }
    lane->is_held = false;
    Promote(*lane);
    if (lane->open == 0) lanes_.erase(lanes_.find(lane->key));
  }
}

// A proposal that has ended in doubt may still be on its way. Each later one settles it, once no older one is open.
void WriteSession::ReleaseSettled(Instant now) {
  while (!holds_.empty() && holds_.begin()->first < SettledBelow()) Release(now, holds_.begin()->first);
}

// ---- Proposals ----

uint64_t WriteSession::SettledBelow() const {
  return flights_.empty() ? next_sequence_ : flights_.begin()->first >> kTicketShift;
}

bool WriteSession::HasNext(bool would_wait) const {
  if (!due_.empty() || WantsSession()) return true;
  if (waiting_.empty() || !session_.has_value() || next_sequence_ - SettledBelow() >= limits::kSessionWindowMax)
    return false;
  return !would_wait || waiting_.size() >= RecordsMax() || waiting_bytes_ >= size_.bytes() ||
         !SharesProposals(waiting_.front());
}

Instant WriteSession::BusyUntil(absl::Duration queueing) const {
  absl::Duration wait = flights_.size() >= kFlightsOfBusyLeader ? kLeaderBusyFor : absl::ZeroDuration();
  if (!flights_.empty() && !waiting_.empty() && waiting_.size() < kSmallProposalRecords) {
    wait = std::max(wait, std::min({kWaitPerQueueing * queueing, kQueueingWaitMax,
                                    waiting_.front().timeout / kTimeoutPerQueueingWait}));
  }
  return wait > absl::ZeroDuration() ? sent_at_ + wait : Instant();
}

std::optional<SessionProposal> WriteSession::Next(Instant now, bool would_wait) {
  if (!due_.empty()) return ProposalOf(due_.extract(due_.begin()).value());
  if (WantsSession()) return Opening(now);
  while (HasNext(would_wait)) {
    if (now < waiting_.front().deadline) return Gather(now);
    EndWaiting(waiting_.begin(), MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                           "the deadline passed before the write could be sent"));
  }
  return std::nullopt;
}

// A repetition opens a second session, which stays unused until it expires.
SessionProposal WriteSession::Opening(Instant now) {
  is_opening_ = true;
  const absl::Duration timeout = std::max(kOpeningTimeoutMin, waiting_.front().deadline - now);
  return {.ticket = kOpeningTicket, .id = kOpenGatheringSession, .timeout = timeout, .deadline = now + timeout};
}

void WriteSession::OnOpened(Instant now, const absl::StatusOr<Proposed>& opened) {
  is_opening_ = false;
  if (opened.ok()) {
    session_ = SessionId{opened->epoch, opened->base_offset};
    return size_.Note(now, {});
  }
  if (ReasonOf(opened.status()) == Reason::kDeadlineExceeded) return;
  const absl::Status refusal = WithOutcome(opened.status(), Outcome::kNotApplied);
  FailWaiting([&](const SessionWrite&) { return refusal; });
}

SessionProposal WriteSession::Gather(Instant now) {
  size_.Note(now, {});
  const uint64_t sequence = next_sequence_++;
  const uint64_t ticket = sequence << kTicketShift;
  WriteList& writes = flights_.emplace_hint(flights_.end(), ticket, Flight{{*session_, sequence}})->second.writes;
  size_t bytes = 0;
  const auto take_first_of = [&](WriteList& from) {
    if (from.empty()) return false;
    const SessionWrite& next = from.front();
    if (!writes.empty() &&
        (!SharesProposals(writes.front()) || !SharesProposals(next) || next.terms != writes.front().terms ||
         next.deadline <= now || writes.size() >= RecordsMax() || bytes + next.bytes > size_.bytes())) {
      return false;
    }
    bytes += next.bytes;
    writes.splice(writes.end(), from, from.begin());
    return true;
  };
  Hold hold{.since = now};
  while (take_first_of(waiting_)) {
    waiting_bytes_ -= writes.back().bytes;
    WriteLane* const lane = writes.back().lane;
    if (lane == nullptr) continue;
    lane->is_waiting = false;
    lane->is_held = true;
    hold.lanes.push_back(lane);
    while (take_first_of(lane->behind)) {
    }
  }
  if (keeps_order_) holds_.emplace_hint(holds_.end(), sequence, std::move(hold));
  sent_at_ = now;
  return ProposalOf(ticket);
}

// A proposal gets the earliest deadline, so that each of its writes can end as not applied. Once it is in doubt, none
// can, and it gets the latest.
SessionProposal WriteSession::ProposalOf(uint64_t ticket) const {
  const Flight& flight = flights_.at(ticket);
  const SessionWrite* timed = &flight.writes.front();
  SessionProposal proposal{.ticket = ticket, .id = flight.id, .terms = timed->terms};
  proposal.id.settled_below = SettledBelow();
  proposal.records.reserve(flight.writes.size());
  for (const SessionWrite& write : flight.writes) {
    for (const std::string& record : write.records) proposal.records.emplace_back(record);
    if (flight.is_in_doubt ? write.deadline > timed->deadline : write.deadline < timed->deadline) timed = &write;
  }
  proposal.timeout = timed->timeout;
  proposal.deadline = timed->deadline;
  if (InquiredRecord(flight.id) != 0) {
    proposal.records.front() = "";
    proposal.terms = {.frees_space = true};
  }
  return proposal;
}

// ---- Results ----

void WriteSession::OnCommitted(uint64_t ticket, absl::Status late) {
  Flight& flight = flights_.at(ticket);
  flight.is_in_doubt = true;
  flight.late = std::move(late);
}

void WriteSession::OnResult(Instant now, uint64_t ticket, absl::StatusOr<Proposed> result) {
  if (ticket == kOpeningTicket) return OnOpened(now, result);
  const auto taken = flights_.extract(ticket);
  if (taken.empty()) return;
  Flight& flight = taken.mapped();
  flight.is_in_doubt |= !result.ok() && OutcomeOf(result.status()) == Outcome::kUnknown;
  const ProposalId id = flight.id;
  const bool is_decided = InquiredRecord(id) == 0 && (result.ok() || !flight.is_in_doubt);
  result.ok() ? OnSuccess(now, flight, *result) : OnFailure(now, ticket, flight, result.status());
  if (!keeps_order_) return;
  if (is_decided && !flights_.contains(ticket)) Release(now, id.sequence);
  ReleaseSettled(now);
}

void WriteSession::OnFailure(Instant now, uint64_t ticket, Flight& flight, const absl::Status& error) {
  const Reason reason = ReasonOf(error);
  if (reason == Reason::kDeadlineExceeded) return OnDeadline(now, ticket, std::move(flight), error);
  if (reason == Reason::kSessionExpired) {
    if (session_ == flight.id.session) session_.reset();
    // M-110: under a new id, a write that may have been applied could be applied twice.
    if (!flight.is_in_doubt) return Renumber(flight.writes, /*singly=*/false);
    return Fail(flight.writes,
                MakeError(reason, Outcome::kUnknown,
                          "the client session expired between two attempts of the write, and the next write opens "
                          "another; if that happens often, raise sessions_max"),
                /*is_in_doubt=*/true);
  }
  if (flight.writes.size() == 1 || reason == Reason::kOverloaded) return Fail(flight.writes, error, flight.is_in_doubt);
  // The error may be that of one write alone, such as an invalid record or a large result.
  flight.is_in_doubt ? Inquire(ticket, flight) : Renumber(flight.writes, /*singly=*/true);
}

void WriteSession::OnSuccess(Instant now, Flight& flight, Proposed& proposed) {
  if (InquiredRecord(flight.id) != 0 && proposed.base_offset == kNeverApplied)
    return Renumber(flight.writes, /*singly=*/true);
  ProposalSize::Finished finished = ProposalSize::Of(0, proposed.results);
  if (finished.records != flight.writes.size() * flight.writes.front().records.size()) {
    return Fail(flight.writes,
                MakeError(Reason::kCorruption, Outcome::kUnknown, "the leader sent the wrong number of results"),
                /*is_in_doubt=*/true);
  }
  if (ended_.empty()) ended_.reserve(flight.writes.size());
  size_t next = 0;
  for (SessionWrite& write : flight.writes) {
    finished.bytes += write.bytes;
    // The results take the records' places, which saves an allocation.
    Proposed own{proposed.base_offset + static_cast<int64_t>(next), proposed.epoch, std::move(write.records)};
    for (std::string& result : own.results) result.swap(proposed.results[next++]);
    if (IsLiveWrite(write)) ended_.push_back({std::move(write), std::move(own)});
  }
  if (const auto hold = holds_.find(flight.id.sequence); hold != holds_.end()) {
    const absl::Duration took = now - hold->second.since;
    held_for_ = {held_for_[1], took};
    if (took < latency_ || finished.records <= kGatheredRecordsMin) latency_ = took;
    if (took <= latency_ + kQuickProposalWork) {
      finished.quick_records = finished.records;
      finished.quick_bytes = finished.bytes;
    }
  }
  size_.Note(now, finished);
}

// Writes that began together expire almost together. Another attempt in their last moment would only put them in doubt.
void WriteSession::OnDeadline(Instant now, uint64_t ticket, Flight flight, const absl::Status& error) {
  const auto has_time = [now](const SessionWrite& write) {
    return write.deadline - now > std::min(write.timeout / 4, 2 * kVerdictGrace);
  };
  if (flight.is_in_doubt && std::ranges::any_of(flight.writes, has_time)) {
    due_.insert(ticket);
  } else {
    WriteList patient;
    for (auto next = flight.writes.begin(); next != flight.writes.end();) {
      if (const auto write = next++; has_time(*write)) patient.splice(patient.end(), flight.writes, write);
    }
    Renumber(patient, /*singly=*/false);
    if (std::ranges::all_of(flight.writes, [now](const SessionWrite& write) { return write.deadline <= now; }))
      return Fail(flight.writes, error, flight.is_in_doubt);
    flight.late = error;
  }
  flights_.emplace(ticket, std::move(flight));
}

void WriteSession::Inquire(uint64_t ticket, Flight& flight) {
  uint64_t record = 0;
  for (SessionWrite& write : flight.writes) {
    ++record;
    if (!IsLiveWrite(write)) continue;
    Flight& inquiry = flights_[ticket + record];
    inquiry.id = {flight.id.session, flight.id.sequence + (record << kInquiryShift)};
    inquiry.is_in_doubt = true;
    inquiry.writes.push_back(std::move(write));
    due_.insert(ticket + record);
  }
}

// No attempt of these writes applies, now or later.
void WriteSession::Renumber(WriteList& writes, bool singly) {
  writes.remove_if([](const SessionWrite& write) { return !IsLiveWrite(write); });
  for (SessionWrite& write : writes) {
    write.goes_alone |= singly;
    if (!keeps_order_) waiting_bytes_ += write.bytes;
  }
  if (!keeps_order_) return waiting_.splice(waiting_.end(), writes);
  // Their proposal still holds the lanes. Its inquiries end in any order, so the number decides.
  while (!writes.empty()) {
    const SessionWrite& last = writes.back();
    WriteList& behind = last.lane->behind;
    const auto is_later = [&last](const SessionWrite& write) { return write.number > last.number; };
    behind.splice(std::ranges::find_if(behind, is_later), writes, std::prev(writes.end()));
  }
}

// ---- Failures ----

void WriteSession::Fail(WriteList& writes, const absl::Status& error, bool is_in_doubt) {
  const absl::Status honest = WithOutcome(error, is_in_doubt ? Outcome::kUnknown : Outcome::kNotApplied);
  for (SessionWrite& write : writes) {
    if (IsLiveWrite(write)) ended_.push_back({std::move(write), honest});
  }
}

// A write stays if `judge` returns OK.
void WriteSession::FailWaiting(absl::FunctionRef<absl::Status(const SessionWrite&)> judge) {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    absl::Status error = judge(*next);
    next = error.ok() ? std::next(next) : EndWaiting(next, std::move(error));
  }
}

// Returns the next waiting write. That may be the one that has waited behind this one.
WriteSession::WriteList::iterator WriteSession::EndWaiting(WriteList::iterator write, absl::Status error) {
  WriteLane* const lane = write->lane;
  waiting_bytes_ -= write->bytes;
  ended_.push_back({std::move(*write), std::move(error)});
  if (lane != nullptr) Promote(*lane);
  return waiting_.erase(write);
}

void WriteSession::Expire(Instant now, absl::FunctionRef<absl::Status(absl::Duration timeout)> late) {
  if (now < NextDeadline()) return;
  Instant earliest = Instant::Infinite();
  const auto judge = [&](const SessionWrite& write) {
    if (write.deadline <= now) return WithOutcome(late(write.timeout), Outcome::kNotApplied);
    earliest = std::min(earliest, write.deadline);
    return absl::OkStatus();
  };
  FailWaiting(judge);
  for (auto& [key, lane] : lanes_) {
    lane.behind.remove_if([&](SessionWrite& write) {
      absl::Status error = judge(write);
      if (error.ok()) return false;
      ended_.push_back({std::move(write), std::move(error)});
      return true;
    });
  }
  for (auto next = flights_.begin(); next != flights_.end();) {
    const auto at = next++;
    Flight& flight = at->second;
    for (SessionWrite& write : flight.writes) {
      if (!IsLiveWrite(write)) continue;
      if (now < write.deadline || (!flight.is_in_doubt && flight.late.ok())) {
        earliest = std::min(earliest, write.deadline);
        continue;
      }
      // The records stay, because all attempts of a proposal must be equal.
      ended_.push_back(
          {{.bytes = write.bytes, .done = std::exchange(write.done, nullptr), .key = write.key, .lane = write.lane},
           WithOutcome(flight.late.ok() ? late(write.timeout) : flight.late,
                       flight.is_in_doubt ? Outcome::kUnknown : Outcome::kNotApplied)});
    }
    if (!flight.late.ok() && std::ranges::none_of(flight.writes, IsLiveWrite)) flights_.erase(at);
  }
  ReleaseSettled(now);
  check_at_ = std::max(earliest, now + kDeadlineCheckPause);
}

void WriteSession::FailUncarried(const absl::Status& why) {
  for (auto next = flights_.begin(); next != flights_.end();) {
    const auto at = next++;
    if (at->second.late.ok() && due_.erase(at->first) == 0) continue;
    Fail(at->second.writes, why, at->second.is_in_doubt);
    flights_.erase(at);
  }
  ReleaseSettled(Instant());
  const absl::Status unsent = WithOutcome(why, Outcome::kNotApplied);
  FailWaiting([&](const SessionWrite&) { return unsent; });
}

}  // namespace quorate::quorum
