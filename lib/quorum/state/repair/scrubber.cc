#include "quorum/state/repair/scrubber.h"

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/file_errors.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kPausePerMebibyte = absl::Milliseconds(40);
constexpr int kStepsPerMebibyte = 4;
constexpr absl::Duration kPauseForDescriptor = absl::Seconds(1);

}  // namespace

void Scrubber::Schedule() {
  context_.turns.End(Work::kScrub);
  if (context_.options.scrub_interval == absl::ZeroDuration() || !context_.fault.ok()) return;
  context_.RunLater(context_.options.scrub_interval, [this] {
    if (context_.turns.Take(Work::kScrub, [this] { Begin(); })) Begin();
  });
}

void Scrubber::Begin() {
  until_ = context_.core->log_end().end;
  ScrubLog(Offset(0));
}

void Scrubber::ScrubLog(Offset from) {
  LogRepair* const log = context_.dependencies.log->repair();
  if (log == nullptr) return OnStep(ScrubStep());
  log->Scrub(from, (size_t{1} << 20) / kStepsPerMebibyte, [this, from](const absl::StatusOr<ScrubStep>& step) {
    context_.RunUnlessStopped([this, from, step] {
      if (!IsOutOfDescriptors(step.status())) return OnStep(step);
      context_.RunLater(kPauseForDescriptor, [this, from] { ScrubLog(from); });
    });
  });
}

void Scrubber::OnStep(const absl::StatusOr<ScrubStep>& step) {
  if (!step.ok()) {
    failing_.Holds(context_.Now(), [&](absl::string_view lasts) {
      context_.Log(LogLevel::kError, "quorum",
                   absl::StrCat("event=scrub_failed cause=\"", step.status().message(), "\"", lasts));
    });
  } else {
    if (step->damage.has_value()) healer_.Suspect(*step->damage);
    if (step->next.has_value() && *step->next <= until_) {
      return context_.RunLater(kPausePerMebibyte / kStepsPerMebibyte, [this, next = *step->next] { ScrubLog(next); });
    }
  }
  context_.snapshots == nullptr ? Schedule() : ScrubSnapshot(snapshots_.previous());
}

void Scrubber::ScrubSnapshot(LogPosition id) {
  snapshots_.CheckSnapshot(id, kPausePerMebibyte, [this, is_newest = id >= context_.core->snapshot()](bool) {
    is_newest ? Schedule() : ScrubSnapshot(context_.core->snapshot());
  });
}

}  // namespace quorate::quorum
