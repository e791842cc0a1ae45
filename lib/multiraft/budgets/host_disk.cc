#include "multiraft/budgets/host_disk.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/status.h"
#include "quorum/log/directory_watch.h"
#include "storage/layout.h"
#include "storage/segment.h"

namespace quorate::multiraft {
namespace {

// In sixteenths of the reserve.
constexpr uint64_t kLeftByCleaner = 2;
constexpr uint64_t kLeftBySnapshots = 6;
constexpr uint64_t kLeftByFurtherCopies = 32;

uint64_t Excess(uint64_t bytes, uint64_t over) { return bytes - std::min(bytes, over); }

}  // namespace

// The cleaner may have to copy a whole segment before it frees one, within a quarter of the reserve. The last eighth
// must hold two of the small segments that a full disk gets, because a start after a crash copies the newest one.
uint64_t HostDisk::FindReserve() const {
  const FileStorageOptions& storage = parts_.options->storage;
  const uint64_t usual = quorum::ReserveOn(storage.files, storage.path, parts_.options->disk_reserve_bytes);
  if (parts_.options->disk_reserve_bytes.has_value()) return usual;
  const uint64_t total = storage.files->TotalBytes(storage.path).value_or(UINT64_MAX);
  const uint64_t small_segment = std::min(storage.segment_bytes, storage::kQuickCapacityBytes);
  return std::max(usual, std::min(total / 4, std::max(4 * storage.segment_bytes, 16 * small_segment)));
}

void HostDisk::Measure() {
  is_due_ = false;
  const FileStorageOptions& storage = parts_.options->storage;
  const uint64_t count = written();
  // A large block can leave as much again unused at the end of a segment.
  const uint64_t unwritten = 2 * parts_.log->backlog();
  const absl::StatusOr<uint64_t> measured = storage.files->FreeBytes(storage.path);
  // A disk that can't be measured limits nothing.
  const uint64_t reserve = measured.ok() ? FindReserve() : 0;
  // The limit keeps the sums below from overflowing.
  const uint64_t free = std::min<uint64_t>(Excess(measured.value_or(0), unwritten), INT64_MAX);
  {
    const MutexLock lock(mutex_);
    room_.Measured(free, reserve, count);
    measured_at_ = count;
    is_full_ = room_.is_full();
    backlog_max_ = reserve == 0 ? UINT64_MAX : reserve / 4;
    outdated_at_ = room_.outdated_at();
    roomy_until_ = room_.is_short() ? 0 : room_.outrun_at();
    const uint64_t next_look = room_.is_full() ? room_.outdated_at() : room_.outrun_at();
    // DiskRoom's last few records are granted anew after each start, and must not use up the cleaner's room.
    const bool takes_none = room_.FetchCredit() == 0 || free < reserve / 16 * kLeftBySnapshots;
    takes_records_until_ = takes_none ? 0 : next_look;
  }
  const quorum::DiskRoom now = room();
  Report(now);
  if (now.revokes_views()) parts_.revoke_views(now.WhyViewsAreRevoked());
  quorum::ReportIfGone(storage.files, storage::JoinPath(storage.path, kLogFolder), storage.path, parts_.problems);
  parts_.on_measured();
}

void HostDisk::MeasureSoon() {
  if (!is_due_.exchange(true)) parts_.executor->Post([this] { Measure(); });
}

void HostDisk::MeasureIfOutdated() {
  if (written() >= outdated_at_) MeasureSoon();
}

bool HostDisk::TakesRecords() {
  MeasureIfOutdated();
  return written() < takes_records_until_;
}

// A large block can take twice its size, and must leave the cleaner's room.
uint64_t HostDisk::RoomForPush(uint64_t bytes) const {
  return written() + bytes < roomy_until_ ? bytes : std::min(bytes, FreeAbove(kLeftByCleaner) / 2);
}

absl::Status HostDisk::Admit(uint64_t bytes, bool frees_space) {
  if (written() + bytes < roomy_until_) return absl::OkStatus();
  MeasureIfOutdated();
  const MutexLock lock(mutex_);
  return room_.Admit(written() + bytes, frees_space && takes_records_until_ > 0);
}

uint64_t HostDisk::FreeAbove(uint64_t sixteenths_of_reserve) const {
  const MutexLock lock(mutex_);
  if (room_.reserve() == 0) return UINT64_MAX;
  const uint64_t taken = written() - measured_at_ + parts_.log->sizes().next_digest;
  return Excess(Excess(room_.free(), taken), room_.reserve() / 16 * sixteenths_of_reserve);
}

absl::Status HostDisk::TakeForSnapshot(uint64_t bytes) {
  if (FreeAbove(kLeftBySnapshots) <= bytes) {
    MeasureSoon();
    return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                     absl::StrCat("the host has no room for the snapshot: ", room().Text()));
  }
  snapshot_bytes_ += bytes;
  MeasureIfOutdated();
  return absl::OkStatus();
}

uint64_t HostDisk::RoomForCleaner() {
  MeasureIfOutdated();
  return FreeAbove(kLeftByCleaner);
}

bool HostDisk::HasRoomForDigest(uint64_t padding) const { return FreeAbove(kLeftByCleaner) >= padding; }

// Even a full host makes one copy at a time, because a group can't move away without it.
uint64_t HostDisk::CopiesThatFit(uint64_t bytes) const {
  if (FreeAbove(kLeftBySnapshots) == 0) return 0;
  return bytes == 0 ? 1 : std::max<uint64_t>(FreeAbove(kLeftByFurtherCopies) / bytes, 1);
}

quorum::DiskRoom HostDisk::room() const {
  const MutexLock lock(mutex_);
  return room_;
}

void HostDisk::Report(const quorum::DiskRoom& room) const {
  constexpr char kKind[] = "disk_full";
  if (!room.is_short()) return parts_.problems->Clear(kKind);
  absl::string_view effect = "keeps its groups' logs short";
  if (room.is_full()) effect = "refuses proposals that free no space, and lets other hosts lead";
  if (takes_records_until_ == 0) effect = "takes no more records";
  parts_.problems->Raise(MakeProblem(
      room.is_full() ? kKind : "disk_full/near", absl::StrCat(room.Text(), ", so this host ", effect),
      absl::StrCat("Delete or move replicas, or free space on the disk of ", parts_.options->storage.path, ".")));
}

}  // namespace quorate::multiraft
