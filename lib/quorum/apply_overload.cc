#include "quorum/apply_overload.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kPaceLapMin = absl::Milliseconds(250);
constexpr absl::Duration kPaceKeptFor = absl::Seconds(1);
constexpr int kAlikeTimeouts = 2;  // they differ by at most this factor

}  // namespace

void ApplyOverload::NoteMissedDeadline(Instant now, absl::Duration timeout) {
  if (!pace_.has_value()) pace_ = Pace{.since = now, .lap_began = now, .lap_start = applied_};
  pace_->longest_missed = std::max(pace_->longest_missed, timeout);
  pace_->has_missed |= kAlikeTimeouts * timeout >= pace_->longest_missed;
}

void ApplyOverload::NoteApplied(Offset end) {
  const bool has_moved = std::exchange(applied_, end) < end;
  if (!pace_.has_value()) return;
  const Instant now = context_.Now();
  const bool is_idle = end >= context_.core->high_watermark();
  if ((is_idle && now >= pace_->kept_until) || context_.core->role() != ReplicaRole::kLeader) {
    pace_.reset();
    if (!refusing_.holds()) return;
    return refusing_.Ends(now, [&](absl::string_view lasts) {
      context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=apply_overload_ended", lasts));
    });
  }
  if (!is_idle && (!has_moved || now - pace_->lap_began < kPaceLapMin)) return;
  if (has_moved) {
    const absl::Duration lap = (now - pace_->lap_began) / (end - pace_->lap_start);
    const bool may_rise = std::exchange(pace_->has_missed, false) || pace_->per_record == absl::ZeroDuration();
    pace_->per_record = std::min(lap, may_rise ? pace_->last_lap : pace_->per_record);
    pace_->last_lap = lap;
  }
  pace_->lap_began = now;
  pace_->lap_start = end;
}

absl::Status ApplyOverload::Admit(Offset offset, absl::Duration timeout) {
  if (!pace_.has_value() || timeout > kAlikeTimeouts * pace_->longest_missed) return absl::OkStatus();
  const Instant now = context_.Now();
  const absl::Duration wait = pace_->per_record * (offset - applied_);
  // Refusals keep the backlog short, which would hide a leader that alone is slow. So at first they leave twice the
  // lag, for twice the time, that makes it hand over (raft/slow_leader.h).
  const QuorumTimeouts& timeouts = context_.options.timeouts;
  const bool may_hand_over = now - pace_->since < 10 * timeouts.fetch && wait <= 4 * timeouts.election;
  // The records that follow may share this proposal's call of Apply, and double its wait.
  if (wait <= timeout / 3 || may_hand_over) return absl::OkStatus();
  pace_->kept_until = now + kPaceKeptFor;
  const std::string cause =
      absl::StrCat("the state machine needs about ", absl::FormatDuration(absl::Trunc(wait, absl::Milliseconds(1))),
                   " for the ", offset - applied_, " records that wait");
  refusing_.Holds(now, [&](absl::string_view lasts) {
    context_.Log(LogLevel::kWarning, "quorum",
                 absl::StrCat("event=apply_overload cause=\"", cause,
                              "\" next=\"refuses proposals that would miss their deadline\"", lasts));
  });
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat(cause, ", and the proposal's timeout is ", absl::FormatDuration(timeout)));
}

}  // namespace quorate::quorum
