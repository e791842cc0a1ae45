#include "broker/journal/wal/purger.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/hard_links.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {
namespace {

constexpr absl::Duration kPurgeCheckInterval = absl::Seconds(5);
// An idle journal is purged early only if it has more files than this, because each purge costs two catalog writes.
constexpr size_t kIdleFilesMax = 2;
constexpr absl::string_view kPurgeDueName = "quorate-purge";

}  // namespace

void Purger::Start() {
  const absl::Duration first = std::min(options_.journal_retention, options_.shrink_after);
  if (first == absl::InfiniteDuration()) return;
  const Instant now = options_.clock->Now();
  // Purge the files found at startup too. Their age is unknown, and a broker that restarts often would otherwise keep
  // them for ever.
  owes_first_purge_ = parts_.segments->file_count() > 0;
  appends_ = parts_.catalog->With([](const Catalog& catalog) { return catalog.appends; });
  if (!owes_first_purge_) return Schedule(now);
  parts_.executor->Post([this, now, first] {
    if (stopping_) return;
    purge_at_ = now + TimeLeftAtStart(first);
    purge_at_ > now ? Schedule(now) : Check(now);
  });
}

// The file is only a hint, so it isn't synced, and errors are ignored.
absl::Duration Purger::TimeLeftAtStart(absl::Duration first) {
  constexpr size_t kTextBytesMax = 32;
  const absl::StatusOr<std::unique_ptr<File>> file =
      OpenUnshared(options_.files, JoinPath(options_.path, kPurgeDueName), OpenMode::kOpenOrCreate);
  if (!file.ok()) return first;
  const absl::Time now = options_.clock->WallNow();
  std::string text;
  int64_t due_ms = 0;
  if ((*file)->ReadAt(0, kTextBytesMax, &text).ok() && absl::SimpleAtoi(text, &due_ms) &&
      absl::FromUnixMillis(due_ms) <= now + first) {
    return std::max(absl::FromUnixMillis(due_ms) - now, absl::ZeroDuration());
  }
  if ((*file)->Truncate(0).ok()) (*file)->WriteAt(0, {absl::StrCat(absl::ToUnixMillis(now + first))}).IgnoreError();
  return first;
}

void Purger::Schedule(Instant now) {
  parts_.executor->PostAt(now + kPurgeCheckInterval, [this, now] { Check(now); });
}

void Purger::Check(Instant previous) {
  if (stopping_ || !parts_.queue->health().failure.ok()) return;
  parts_.on_check();
  const Instant now = options_.clock->Now();
  const uint64_t appends = parts_.catalog->With([](const Catalog& catalog) { return catalog.appends; });
  if (std::exchange(appends_, appends) != appends) {
    purge_at_ = std::min(purge_at_, previous + options_.journal_retention);
    idle_at_ = now + options_.shrink_after;
  }
  if (owes_first_purge_ && has_retired_ && !parts_.segments->UsesRetired()) {
    owes_first_purge_ = false;
    options_.files->Remove(JoinPath(options_.path, kPurgeDueName)).IgnoreError();
  }
  const bool is_due = now >= purge_at_ || (now >= idle_at_ && parts_.segments->file_count() > kIdleFilesMax);
  // Don't purge on a full disk, because the writer would have to wait for space for its new file.
  if (is_due && parts_.space->Check() != FreeSpace::State::kNone) {
    purge_at_ = idle_at_ = Instant::Infinite();
    has_retired_ = true;
    parts_.segments->Retire();
    parts_.segments->RemoveSurplus();
  }
  // A retired file can't be deleted while it is the writer's current file. The writer moves to a new file only when it
  // has something to write. If the writer is idle, queue an empty frame to make it move.
  if (parts_.segments->IsLastRetired() && parts_.queue->bytes() == 0) parts_.queue->Push(WatermarksCall{});
  Schedule(now);
}

}  // namespace quorate::journal
