#include "broker/journal/segments/spare_segments.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {
namespace {

constexpr absl::Duration kSpareAgeMax = absl::Minutes(15);
// A partition keeps one spare for each recent roll. A roll is recent for a third of a spare's age limit, so at a steady
// rate every spare is overwritten in time. By default that is five minutes, the interval at which segments expire.
constexpr int kRollWindowsPerAge = 3;
// The free space is compared with the sum of all spares and the reserve. A new spare is kept only while the free space
// is at least four times that sum. Spares are released when it is less than twice the sum.
constexpr uint64_t kFreeFactorToKeep = 4;
constexpr uint64_t kFreeFactorToRelease = 2;

}  // namespace

// A spare may live only half of journal_retention, because the sweeps before and after its life take time too.
SpareSegments::SpareSegments(const JournalOptions& options, const LogReader* reader)
    : options_(options), reader_(reader), age_max_(std::min(kSpareAgeMax, options.journal_retention / 2)) {}

void SpareSegments::ForgetOldRolls(Instant now, Partition* partition) const {
  std::deque<Instant>& rolls = partition->rolls;
  while (!rolls.empty() && now - rolls.front() > age_max_ / kRollWindowsPerAge) rolls.pop_front();
}

bool SpareSegments::HasFreeSpace(uint64_t factor, uint64_t more_bytes) const {
  const uint64_t free = options_.files->FreeBytes(options_.path).value_or(0);
  const MutexLock lock(mutex_);
  return free / factor >= bytes_ + more_bytes + options_.reserve_bytes;
}

// ---- The direct writer's thread ----

std::optional<SpareSegments::Spare> SpareSegments::OnRoll(const PartitionKey& key) {
  const Instant now = options_.clock->Now();
  const MutexLock lock(mutex_);
  Partition& partition = partitions_[key];
  ForgetOldRolls(now, &partition);
  partition.rolls.push_back(now);
  if (partition.spares.empty()) return std::nullopt;
  Spare spare = std::move(partition.spares.front());
  partition.spares.pop_front();
  bytes_ -= spare.bytes;
  return spare;
}

bool SpareSegments::MustRelease(const PartitionKey& key) const {
  {
    const MutexLock lock(mutex_);
    const auto found = partitions_.find(key);
    if (found == partitions_.end() || found->second.spares.empty()) return false;
    if (found->second.spares.front().deadline <= options_.clock->Now()) return true;
  }
  return IsSpaceShort();
}

bool SpareSegments::IsSpaceShort() const { return !HasFreeSpace(kFreeFactorToRelease, 0); }

std::optional<uint64_t> SpareSegments::Release(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  const auto released = partitions_.extract(key);
  if (released.empty()) return std::nullopt;
  // Ask for a sweep even if there is no spare, because Keep may be renaming one right now.
  uint64_t bytes = 0;
  for (const Spare& spare : released.mapped().spares) bytes += spare.bytes;
  bytes_ -= bytes;
  return bytes;
}

void SpareSegments::TruncateLater(std::unique_ptr<File> file, uint64_t bytes) {
  const MutexLock lock(mutex_);
  truncations_.push_back({std::move(file), bytes});
}

// ---- The settler's thread ----

size_t SpareSegments::Wanted(const PartitionKey& key) {
  const Instant now = options_.clock->Now();
  const MutexLock lock(mutex_);
  const auto found = partitions_.find(key);
  if (found == partitions_.end()) return 0;
  Partition& partition = found->second;
  ForgetOldRolls(now, &partition);
  return partition.rolls.size() - std::min(partition.rolls.size(), partition.spares.size());
}

void SpareSegments::Collect(const PartitionKey& key, const std::string& directory, Offset first_base,
                            uint64_t segment_bytes_max) {
  if (Wanted(key) == 0) return;
  const absl::StatusOr<std::vector<std::string>> names = options_.files->List(directory);
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    const std::optional<Offset> base = ParseOffsetFileName(name, kLogSuffix);
    if (!base.has_value() || *base >= first_base || reader_->IsOpen(key, *base)) continue;
    if (Wanted(key) == 0) return;
    Keep(key, JoinPath(directory, name), segment_bytes_max);
  }
}

void SpareSegments::Keep(const PartitionKey& key, const std::string& path, uint64_t segment_bytes_max) {
  FileSystem& files = *options_.files;
  if (!files.IsOnlyName(path)) return;
  const absl::StatusOr<std::unique_ptr<File>> file = files.Open(path, OpenMode::kReadWrite);
  const uint64_t bytes = file.ok() ? (*file)->Size().value_or(0) : 0;
  // An oversized file would have to be truncated at the next roll, while producers wait.
  if (bytes == 0 || bytes > segment_bytes_max || !HasFreeSpace(kFreeFactorToKeep, bytes)) return;
  Spare spare{absl::StrCat(path, kSpareSuffix), bytes, options_.clock->Now() + age_max_};
  if (!files.Rename(path, spare.path).ok()) return;
  const MutexLock lock(mutex_);
  const auto found = partitions_.find(key);
  if (found == partitions_.end()) return;
  found->second.spares.push_back(std::move(spare));
  bytes_ += bytes;
}

absl::Status SpareSegments::TruncatePending() {
  std::vector<Truncation> truncations;
  {
    const MutexLock lock(mutex_);
    truncations.swap(truncations_);
  }
  absl::Status status;
  for (const Truncation& truncation : truncations) {
    status.Update(truncation.file->Truncate(truncation.bytes));
    status.Update(truncation.file->Sync());
  }
  return status;
}

}  // namespace quorate::journal
