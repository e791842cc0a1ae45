#include "quorum/writes/numbered_writes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/simulation.h"
#include "quorate/status.h"
#include "quorum/writes/propose_codec.h"

namespace quorate::quorum {
namespace {

// A leader of release 1.1 doesn't know the shared call.
constexpr int16_t kSharedNumberedLevel = 7;

// The response is the session table's if the write was a repetition.
absl::StatusOr<Proposed> HonestResult(absl::StatusOr<Proposed> response, size_t records, bool is_in_doubt) {
  if (!response.ok()) return is_in_doubt ? WithOutcome(response.status(), Outcome::kUnknown) : response.status();
  if (records == 0 || response->results.size() == records) return response;
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   "a write with another number of records was applied under this id");
}

}  // namespace

const absl::Status& CommittedTooLate() {
  static const auto* const late =
      new absl::Status(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                                 "the write is committed, but its deadline passed before this member had applied it"));
  return *late;
}

void NumberedWrites::Add(const ProposalId& id, SessionWrite&& write) {
  write.goes_alone =
      write.records.size() != 1 || trials_.is_enabled() || context_.core->level().committed < kSharedNumberedLevel;
  Queue({id, std::move(write)});
}

void NumberedWrites::Queue(Waiting&& waiting) {
  waiting_bytes_ += waiting.write.bytes;
  has_lone_write_ |= waiting.write.goes_alone;
  first_deadline_ = std::min(first_deadline_, waiting.write.deadline);
  waiting_.push_back(std::move(waiting));
}

bool NumberedWrites::MustLeave() const {
  return has_waiting() && (has_lone_write_ || waiting_.size() >= size_.records() || waiting_bytes_ >= size_.bytes());
}

// A call has the last deadline of its writes, so those must be close together.
size_t NumberedWrites::CountNeighbours(absl::Span<const Waiting> writes) const {
  const SessionWrite& first = writes.front().write;
  Instant earliest = first.deadline;
  Instant latest = first.deadline;
  size_t bytes = first.bytes;
  size_t count = 1;
  for (; !first.goes_alone && count < std::min(writes.size(), size_.records()); ++count) {
    const SessionWrite& next = writes[count].write;
    earliest = std::min(earliest, next.deadline);
    latest = std::max(latest, next.deadline);
    bytes += next.bytes;
    if (next.goes_alone || next.terms != first.terms || bytes > size_.bytes()) break;
    if (latest - earliest > kDeadlineCheckPause) break;
  }
  return count;
}

void NumberedWrites::Send() {
  std::vector<Waiting> all = std::exchange(waiting_, {});
  waiting_bytes_ = 0;
  has_lone_write_ = false;
  first_deadline_ = Instant::Infinite();
  size_.Note(context_.Now(), {});
  for (absl::Span<Waiting> left = absl::MakeSpan(all); !left.empty();) {
    const absl::Span<Waiting> some = left.first(CountNeighbours(left));
    left.remove_prefix(some.size());
    if (some.size() == 1) {
      SendAlone(std::move(some.front()));
    } else if (some.size() == all.size()) {
      return SendShared(std::move(all));
    } else {
      SendShared({std::make_move_iterator(some.begin()), std::make_move_iterator(some.end())});
    }
  }
}

void NumberedWrites::SendAlone(Waiting&& waiting) {
  SessionWrite& write = waiting.write;
  const std::vector<absl::string_view> records(write.records.begin(), write.records.end());
  std::string request = EncodeProposeCall(waiting.id, write.terms, records);
  write.records = std::vector<std::string>();
  const Instant deadline = write.deadline;
  const std::optional<Epoch> only_in = write.terms.expected_epoch;
  auto done = [this, count = records.size(), waiting = std::move(waiting)](const SideResult& result, bool) mutable {
    Committed committed{waiting.write.deadline, {}};
    const auto& [own, response] = committed.writes.emplace_back(
        EndedWrite{std::move(waiting.write), HonestResult(DecodeProposeResult(result), count, waiting.is_in_doubt)});
    // An opening's base offset is its session's number, and no place in the log.
    if (!response.ok() || count == 0) return End(committed.writes);
    size_.Note(context_.Now(), ProposalSize::Of(own.bytes, response->results));
    const Offset base = response->base_offset;
    AwaitApply(base, std::move(committed));
  };
  caller_.Call(CallKind::kPropose, std::move(request), deadline, std::move(done), only_in);
}

void NumberedWrites::SendShared(std::vector<Waiting> writes) {
  QUORATE_MARK("numbered-writes-shared");
  NumberedRecords numbered;
  std::vector<absl::string_view> records;
  numbered.ids.reserve(writes.size());
  records.reserve(writes.size());
  Instant deadline = writes.front().write.deadline;
  for (const Waiting& waiting : writes) {
    numbered.ids.push_back(waiting.id);
    records.emplace_back(waiting.write.records.front());
    deadline = std::max(deadline, waiting.write.deadline);
  }
  const WriteTerms terms = writes.front().write.terms;
  std::string request = EncodeNumberedCall(numbered.ids, terms, records);
  auto done = [this, deadline, writes = std::move(writes), numbered = std::move(numbered)](const SideResult& result,
                                                                                           bool is_in_doubt) mutable {
    OnSharedResult(writes, std::move(numbered), deadline, result, is_in_doubt);
  };
  caller_.Call(CallKind::kProposeNumbered, std::move(request), deadline, std::move(done), terms.expected_epoch);
}

void NumberedWrites::OnSharedResult(std::vector<Waiting>& writes, NumberedRecords numbered, Instant deadline,
                                    const SideResult& result, bool is_in_doubt) {
  absl::StatusOr<Proposed> proposed = DecodeNumberedResult(result, &numbered);
  if (!proposed.ok()) {
    for (Waiting& waiting : writes) {
      if (ReasonOf(proposed.status()) == Reason::kDeadlineExceeded) {
        ended_.push_back({std::move(waiting.write), proposed.status()});
        continue;
      }
      // The error may be that of one write alone, such as an invalid record or a large result.
      waiting.write.goes_alone = true;
      waiting.is_in_doubt = OutcomeOf(proposed.status()) == Outcome::kUnknown;
      Queue(std::move(waiting));
    }
    return;
  }
  ProposalSize::Finished finished = ProposalSize::Of(0, proposed->results);
  Committed committed{deadline, {}};
  committed.writes.reserve(writes.size());
  for (size_t i = 0; i < writes.size(); ++i) {
    SessionWrite& write = writes[i].write;
    finished.bytes += write.bytes;
    // The result takes the record's place, which saves an allocation.
    Proposed own{proposed->base_offset + static_cast<int64_t>(i), proposed->epoch, std::move(write.records)};
    own.results.front().swap(proposed->results[i]);
    committed.writes.push_back({std::move(write), std::move(own)});
  }
  for (auto& [index, response] : numbered.skipped)
    committed.writes[index].result = HonestResult(std::move(response), /*records=*/1, is_in_doubt);
  size_.Note(context_.Now(), finished);
  AwaitApply(proposed->base_offset, std::move(committed));
}

void NumberedWrites::AwaitApply(Offset base, Committed committed) {
  if (base < applied_end_) return End(committed.writes);
  check_committed_at_ = std::min(check_committed_at_, committed.deadline);
  committed_.emplace(base, std::move(committed));
}

void NumberedWrites::End(std::vector<EndedWrite>& writes, const absl::Status& instead) {
  for (EndedWrite& each : writes) {
    if (each.result.ok() && !instead.ok()) each.result = instead;
  }
  if (ended_.empty()) return ended_.swap(writes);
  std::ranges::move(writes, std::back_inserter(ended_));
}

void NumberedWrites::NoteApplied(Instant now, Offset applied_end) {
  applied_end_ = applied_end;
  if (now >= first_deadline_) Send();  // the LeaderCaller words the error
  while (!committed_.empty() && committed_.begin()->first < applied_end_)
    End(committed_.extract(committed_.begin()).mapped().writes);
  if (!committed_.empty() && now < check_committed_at_) return;
  Instant earliest = Instant::Infinite();
  for (auto next = committed_.begin(); next != committed_.end();) {
    const auto at = next++;
    if (now < at->second.deadline) {
      earliest = std::min(earliest, at->second.deadline);
    } else {
      End(committed_.extract(at).mapped().writes, CommittedTooLate());
    }
  }
  check_committed_at_ = std::max(earliest, now + kDeadlineCheckPause);
}

void NumberedWrites::FailAll(const absl::Status& why) {
  for (Waiting& waiting : std::exchange(waiting_, {}))
    ended_.push_back({std::move(waiting.write), HonestResult(why, /*records=*/0, waiting.is_in_doubt)});
  first_deadline_ = Instant::Infinite();
  for (auto& [base, committed] : std::exchange(committed_, {}))
    End(committed.writes, WithOutcome(why, Outcome::kUnknown));
}

void NumberedWrites::TakeEnded(std::vector<EndedWrite>* ended) {
  if (ended->empty()) return ended->swap(ended_);
  for (EndedWrite& each : std::exchange(ended_, {})) ended->push_back(std::move(each));
}

}  // namespace quorate::quorum
