// FreeSpace decides whether the disk has space for more records. Each record is written twice. It first goes to the
// journal, the write-ahead log that partitions share. Later it is copied to its partition's segment. Until that copy
// exists, the record is unsettled.
//
// This file uses these terms:
// * The reserve (reserve_bytes) is disk space that is normally kept free.
// * A partition is privileged if AllowReserve was called for it. A privileged partition may use most of the reserve.
// * A new batch is one that the leader has received from a producer, and that has no offsets yet. The batches that a
//   follower fetches aren't new.
// * The last reserve is the final quarter of the reserve, but at most 32 MiB.
//
// As the free space shrinks, writes stop in this order:
// 1. Below the reserve, ordinary partitions refuse new batches.
// 2. Below half of the reserve, ordinary partitions refuse all batches.
// 3. Below the last reserve, privileged partitions refuse new batches.
// 4. Below three quarters of the last reserve, privileged partitions refuse all batches.
// 5. Below half of the last reserve, compaction stops.
// The remaining space is for the metadata log, for deletions, and for the catalog (the manifest of all partitions).
#include "broker/journal/free_space.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "quorate/status.h"

namespace quorate::journal {
namespace {

constexpr absl::Duration kCheckInterval = absl::Milliseconds(200);
constexpr uint64_t kMetadataBytes = 1u << 20;  // the file system's own overhead
constexpr uint64_t kCopies = 2;                // a record is written to the journal and to its segment
constexpr uint64_t kLastReserveBytesMax = 32u << 20;

// Returns the size of the last reserve.
uint64_t LastReserve(const JournalOptions& options) {
  return std::min(options.reserve_bytes / 4, kLastReserveBytesMax);
}

// Returns the free space that is needed to accept records again after a shortage. The value is higher than the reserve,
// so that the state doesn't flap.
uint64_t ResumeBytes(uint64_t reserve_bytes) { return reserve_bytes + reserve_bytes / 8; }

}  // namespace

void FreeSpace::Refresh() {
  const Instant now = options_.clock->Now();
  {
    const MutexLock lock(mutex_);
    if (now.nanos() < next_query_) return;
    next_query_ = (now + kCheckInterval).nanos();  // until next_query_, all threads use the cached values
  }
  const absl::StatusOr<uint64_t> free = options_.files->FreeBytes(options_.path);
  const uint64_t unsettled = catalog_->With([](const Catalog& catalog) { return catalog.unsettled_bytes; });
  const MutexLock lock(mutex_);
  if (!free.ok()) return;  // the next write will report the error
  enough_below_ = 0;
  free_ = *free;
  unsettled_ = unsettled;
  taken_before_ = taken_.exchange(0);
}

uint64_t FreeSpace::Expected() const { return unsettled_ + kCopies * (taken_ + taken_before_); }

FreeSpace::State FreeSpace::Check() {
  if (options_.reserve_bytes == 0) return State::kEnough;
  if (taken_ < enough_below_ && options_.clock->Now().nanos() < next_query_) return State::kEnough;
  Refresh();
  RelockableLock lock(mutex_);
  const uint64_t wanted = state_ == State::kEnough ? options_.reserve_bytes : ResumeBytes(options_.reserve_bytes);
  // enough_below_ is the limit for the fast path at the top of this method. A limit that is too high would accept
  // records that don't fit. Read taken_ before calling Expected: if another thread calls Take in between, the limit
  // comes out too low, which is safe.
  const uint64_t taken = taken_;
  const uint64_t expected = Expected();
  const State state = free_ < expected + options_.reserve_bytes / 2 ? State::kNone
                      : free_ < expected + wanted                   ? State::kShort
                                                                    : State::kEnough;
  const State before = std::exchange(state_, state);
  const bool enough = state == State::kEnough;
  enough_below_ = enough ? taken + (free_ - expected - options_.reserve_bytes) / kCopies : 0;
  if ((before == State::kEnough) == enough) return state;
  const std::string figures = absl::StrCat(" path=", options_.path, " free_bytes=", free_,
                                           " unsettled_bytes=", expected, " reserve_bytes=", options_.reserve_bytes);
  lock.Unlock();
  options_.log_sink->Write(enough ? LogLevel::kInfo : LogLevel::kError, "journal",
                           absl::StrCat(enough ? "event=records_taken_again" : "event=records_refused", figures));
  return state;
}

void FreeSpace::Take(uint64_t bytes) { taken_ += bytes; }

bool FreeSpace::HasFreeSpaceFor(uint64_t bytes) {
  Refresh();
  const MutexLock lock(mutex_);
  return free_ >= Expected() + options_.reserve_bytes + bytes;
}

CompactionSpace FreeSpace::SpaceForCompaction() {
  const bool takes_records = Check() == State::kEnough;
  Refresh();
  const uint64_t last = LastReserve(options_);
  const MutexLock lock(mutex_);
  const uint64_t available = free_ - std::min(free_, Expected());
  CompactionSpace space;
  space.floor = takes_records               ? ResumeBytes(options_.reserve_bytes)
                : available >= last / 2 * 3 ? ResumeBytes(last)
                                            : last / 2;
  space.room = available - std::min(available, space.floor);
  return space;
}

bool FreeSpace::Borrow(uint64_t bytes, uint64_t floor) {
  Refresh();
  const MutexLock lock(mutex_);
  if (free_ < Expected() + floor + bytes) return false;
  taken_ += bytes / kCopies;  // Expected() multiplies taken_ by kCopies, but compaction writes its output only once
  return true;
}

void FreeSpace::GiveBack(uint64_t bytes) {
  const MutexLock lock(mutex_);
  const uint64_t recent = std::min(taken_.load(), bytes / kCopies);
  taken_ -= recent;
  taken_before_ -= std::min(taken_before_, bytes / kCopies - recent);
  next_query_ = 0;
}

void FreeSpace::AllowReserve(const PartitionKey& key) {
  const MutexLock lock(mutex_);
  may_use_reserve_.insert(key);
}

bool FreeSpace::HasReserveFor(const PartitionKey& key, bool is_new) {
  const uint64_t last = LastReserve(options_);
  const MutexLock lock(mutex_);
  return may_use_reserve_.contains(key) && free_ >= Expected() + (is_new ? last : last / 4 * 3);
}

absl::Status ExplainFull(FileSystem* files, const std::string& path, uint64_t bytes, absl::Status error) {
  if (error.ok() || ReasonOf(error) != Reason::kStorage) return error;
  if (IsOutOfSpace(error) || IsOutOfDescriptors(error)) {
    return MakeError(Reason::kDiskFull, Outcome::kUnknown, error.message());
  }
  if (ErrnoOf(error) != 0) return error;
  const absl::StatusOr<uint64_t> free = files->FreeBytes(path);
  if (!free.ok() || *free >= bytes + kMetadataBytes) return error;
  return MakeError(Reason::kDiskFull, Outcome::kUnknown, absl::StrCat("the disk is full: ", error.message()));
}

}  // namespace quorate::journal
