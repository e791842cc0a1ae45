#include "quorum/writes/early_calls.h"

#include <utility>

#include "quorate/limits.h"
#include "quorum/writes/calls.h"

namespace quorate::quorum {

void EarlyCalls::Hold(absl::Duration timeout, size_t bytes, Resume resume) {
  if (const absl::Status valid = CheckTimeout(timeout); !valid.ok()) return std::move(resume)(valid);
  if (held_.size() >= limits::kPendingReadsMax || bytes_ + bytes > context_.options.pending_bytes_max) {
    return std::move(resume)(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                                       "too many calls wait for this member's repair: " + context_.damage));
  }
  const Instant deadline = context_.Now() + timeout;
  bytes_ += bytes;
  held_.emplace(++last_id_, Held{deadline, bytes, std::move(resume)});
  context_.timer->PostAt(deadline, [this, id = last_id_] { context_.strand.Run([this, id] { End(id); }); });
}

void EarlyCalls::Release() {
  while (!held_.empty()) End(held_.begin()->first);
}

void EarlyCalls::End(uint64_t id) {
  auto entry = held_.extract(id);
  if (entry.empty()) return;
  Held& call = entry.mapped();
  bytes_ -= call.bytes;
  const absl::Duration left = call.deadline - context_.Now();
  if (left > absl::ZeroDuration()) return std::move(call.resume)(left);
  std::move(call.resume)(MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                                   "the deadline passed during this member's repair: " + context_.damage));
}

}  // namespace quorate::quorum
