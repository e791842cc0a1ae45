#include "quorum/writes/write_session.h"

#include <algorithm>
#include <iterator>

#include "quorum/state/gathering.h"
#include "quorum/writes/call_rules.h"

namespace quorate::quorum {
namespace {

// A ticket is a sequence, followed by so many bits for the number of an inquiry's record.
constexpr int kTicketShift = 64 - kInquiryShift;
constexpr uint64_t kOpeningTicket = UINT64_MAX;
// An opening outlasts a short write, so that the next write finds a session even on a long link.
constexpr absl::Duration kOpeningTimeoutMin = absl::Seconds(5);

// A leader admits a proposal whole or not at all. So a proposal holds only a part of what succeeds in a second, or it
// could take longer than its writes have. Its time would also pass for a fixed cost, and raise the window's target.
constexpr size_t kProposalsPerPace = 16;
constexpr size_t kGatheredRecordsMin = 2;
constexpr size_t kGatheredBytesMin = 4u << 10;
constexpr size_t kGatheredResultBytesMax = 1u << 20;

// With two proposals under way, the second waits for the sync of the first, and a third would too. On a long link that
// is over long before the results come, so the assumption lasts only about as long as a sync.
constexpr size_t kFlightsOfBusyLeader = 2;
constexpr absl::Duration kLeaderBusyFor = absl::Milliseconds(1);

bool IsLiveWrite(const SessionWrite& write) { return write.done != nullptr; }
bool SharesProposals(const SessionWrite& write) { return !write.goes_alone && write.records.size() == 1; }

}  // namespace

void WriteSession::Add(SessionWrite&& write) {
  check_at_ = std::min(NextDeadline(), write.deadline);
  waiting_bytes_ += write.bytes;
  waiting_.push_back(std::move(write));
}

// ---- Proposals ----

uint64_t WriteSession::SettledBelow() const {
  return flights_.empty() ? next_sequence_ : flights_.begin()->first >> kTicketShift;
}

bool WriteSession::HasNext(bool would_wait) const {
  if (!due_.empty() || WantsSession()) return true;
  if (waiting_.empty() || !session_.has_value() || next_sequence_ - SettledBelow() >= limits::kSessionWindowMax)
    return false;
  return !would_wait || waiting_.size() >= records_max_ || waiting_bytes_ >= bytes_max_ ||
         !SharesProposals(waiting_.front());
}

Instant WriteSession::BusyUntil() const {
  return flights_.size() >= kFlightsOfBusyLeader ? sent_at_ + kLeaderBusyFor : Instant();
}

std::optional<SessionProposal> WriteSession::Next(Instant now, bool would_wait) {
  if (!due_.empty()) return ProposalOf(due_.extract(due_.begin()).value());
  if (WantsSession()) return Opening(now);
  while (HasNext(would_wait)) {
    if (now < waiting_.front().deadline) return Gather(now);
    waiting_bytes_ -= waiting_.front().bytes;
    ended_.push_back({std::move(waiting_.front()), MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                                             "the deadline passed before the write could be sent")});
    waiting_.pop_front();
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
    return NotePace(now, {});
  }
  if (ReasonOf(opened.status()) == Reason::kDeadlineExceeded) return;
  const absl::Status refusal = WithOutcome(opened.status(), Outcome::kNotApplied);
  FailWaiting([&](const SessionWrite&) { return refusal; });
}

SessionProposal WriteSession::Gather(Instant now) {
  NotePace(now, {});
  const SessionWrite& first = waiting_.front();
  auto end = std::next(waiting_.begin());
  size_t bytes = first.bytes;
  for (size_t count = 1; SharesProposals(first) && count < records_max_ && end != waiting_.end(); ++count, ++end) {
    if (!SharesProposals(*end) || end->terms != first.terms || end->deadline <= now) break;
    if (bytes + end->bytes > bytes_max_) break;
    bytes += end->bytes;
  }
  const uint64_t ticket = next_sequence_ << kTicketShift;
  Flight& flight = flights_.emplace_hint(flights_.end(), ticket, Flight{{*session_, next_sequence_++}})->second;
  flight.writes.splice(flight.writes.end(), waiting_, waiting_.begin(), end);
  waiting_bytes_ -= bytes;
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

void WriteSession::NotePace(Instant now, const Pace& finished) {
  if (const absl::Duration age = now - pace_since_; age >= absl::Seconds(1)) {
    last_pace_ = age < absl::Seconds(2) ? pace_ : Pace();
    pace_ = {};
    pace_since_ = now;
  }
  pace_.records += finished.records;
  pace_.bytes += finished.bytes;
  pace_.result_bytes_max = std::max(pace_.result_bytes_max, finished.result_bytes_max);
  const auto lately = [this](size_t Pace::*field) { return std::max(pace_.*field, last_pace_.*field); };
  bytes_max_ = std::min(kGatheredBytesMin + lately(&Pace::bytes) / kProposalsPerPace, kGatheredBytesMax);
  records_max_ = std::min({kGatheredRecordsMin + lately(&Pace::records) / kProposalsPerPace, kGatheredRecordsMax,
                           kGatheredResultBytesMax / (lately(&Pace::result_bytes_max) + 1)});
  // A leader of release 1.1 that holds a level below 4 opens only plain sessions, which take no inquiries.
  if (!Gathers(session_.value_or(SessionId()))) records_max_ = 1;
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
  if (result.ok()) return OnSuccess(now, flight, *result);

  const absl::Status& error = result.status();
  const Reason reason = ReasonOf(error);
  flight.is_in_doubt |= OutcomeOf(error) == Outcome::kUnknown;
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
  Pace finished{.records = proposed.results.size()};
  if (finished.records != flight.writes.size() * flight.writes.front().records.size()) {
    return Fail(flight.writes,
                MakeError(Reason::kCorruption, Outcome::kUnknown, "the leader sent the wrong number of results"),
                /*is_in_doubt=*/true);
  }
  for (const std::string& result : proposed.results)
    finished.result_bytes_max = std::max(finished.result_bytes_max, result.size());
  if (ended_.empty()) ended_.reserve(flight.writes.size());
  size_t next = 0;
  for (SessionWrite& write : flight.writes) {
    finished.bytes += write.bytes;
    // The results take the records' places, which saves an allocation.
    Proposed own{proposed.base_offset + static_cast<int64_t>(next), proposed.epoch, std::move(write.records)};
    for (std::string& result : own.results) result.swap(proposed.results[next++]);
    if (IsLiveWrite(write)) ended_.push_back({std::move(write), std::move(own)});
  }
  NotePace(now, finished);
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
    waiting_bytes_ += write.bytes;
  }
  waiting_.splice(waiting_.end(), writes);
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
    const auto write = next++;
    absl::Status error = judge(*write);
    if (error.ok()) continue;
    waiting_bytes_ -= write->bytes;
    ended_.push_back({std::move(*write), std::move(error)});
    waiting_.erase(write);
  }
}

void WriteSession::Expire(Instant now, absl::FunctionRef<absl::Status(absl::Duration timeout)> late) {
  if (now < NextDeadline()) return;
  Instant earliest = Instant::Infinite();
  FailWaiting([&](const SessionWrite& write) {
    if (write.deadline <= now) return WithOutcome(late(write.timeout), Outcome::kNotApplied);
    earliest = std::min(earliest, write.deadline);
    return absl::OkStatus();
  });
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
      ended_.push_back({{.bytes = write.bytes, .done = std::exchange(write.done, nullptr)},
                        WithOutcome(flight.late.ok() ? late(write.timeout) : flight.late,
                                    flight.is_in_doubt ? Outcome::kUnknown : Outcome::kNotApplied)});
    }
    if (!flight.late.ok() && std::ranges::none_of(flight.writes, IsLiveWrite)) flights_.erase(at);
  }
  check_at_ = std::max(earliest, now + kDeadlineCheckPause);
}

void WriteSession::FailUncarried(const absl::Status& why) {
  for (auto next = flights_.begin(); next != flights_.end();) {
    const auto at = next++;
    if (at->second.late.ok() && due_.erase(at->first) == 0) continue;
    Fail(at->second.writes, why, at->second.is_in_doubt);
    flights_.erase(at);
  }
  Fail(waiting_, why, /*is_in_doubt=*/false);
  waiting_.clear();
  waiting_bytes_ = 0;
}

}  // namespace quorate::quorum
