#include "journal/wal/purger.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/time/time.h"

namespace quorate::journal {
namespace {

constexpr absl::Duration kPurgeCheckInterval = absl::Seconds(5);
// An idle journal is purged early only if it has more files than this, because each purge costs two catalog writes.
constexpr size_t kIdleFilesMax = 2;

}  // namespace

void Purger::Start() {
  const absl::Duration first = std::min(options_.journal_retention, options_.shrink_after);
  if (first == absl::InfiniteDuration()) return;
  const Instant now = options_.clock->Now();
  // Purge the files found at startup too. Their age is unknown, and a broker that restarts often would otherwise keep
  // them for ever.
  if (parts_.segments->file_count() > 0) purge_at_ = now + first;
  appends_ = parts_.catalog->With([](const Catalog& catalog) { return catalog.appends; });
  Schedule(now);
}

void Purger::Schedule(Instant now) {
  parts_.executor->PostAt(now + kPurgeCheckInterval, [this, now] { Check(now); });
}

void Purger::Check(Instant previous) {
  if (stopping_ || !parts_.queue->health().failure.ok()) return;
  const Instant now = options_.clock->Now();
  const uint64_t appends = parts_.catalog->With([](const Catalog& catalog) { return catalog.appends; });
  if (std::exchange(appends_, appends) != appends) {
    purge_at_ = std::min(purge_at_, previous + options_.journal_retention);
    idle_at_ = now + options_.shrink_after;
  }
  const bool is_due = now >= purge_at_ || (now >= idle_at_ && parts_.segments->file_count() > kIdleFilesMax);
  // Don't purge on a full disk, because the writer would have to wait for space for its new file.
  if (is_due && parts_.space->Check() != FreeSpace::State::kNone) {
    purge_at_ = idle_at_ = Instant::Infinite();
    parts_.segments->Retire();
    parts_.segments->RemoveSurplus();
  }
  // A retired file can't be deleted while it is the writer's current file. The writer moves to a new file only when it
  // has something to write. If the writer is idle, queue an empty frame to make it move.
  if (parts_.segments->IsLastRetired() && parts_.queue->bytes() == 0) parts_.queue->Push(WatermarksCall{});
  Schedule(now);
}

}  // namespace quorate::journal
