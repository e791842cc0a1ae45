// File: multiraft/budgets/host_disk.h
//
// One quorum::DiskRoom for all groups of a host. It counts what they write between two measurements, and keeps the end
// of the reserve for the work that frees space (M-180):
//
//   free space below    the host
//   2 reserves          shortens its logs, and frees all that is dead in their files
//   1 reserve           refuses proposals that free no space, downloads nothing, and hands its leaders over
//   1/2 reserve         takes only the quorums' own records
//   3/8 reserve         writes no snapshot or checkpoint
//   1/8 reserve         copies nothing in the log, and puts off its digests; votes, voters and deletions have the rest
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_BUDGETS_HOST_DISK_H_
#define QUORATE_MULTIRAFT_BUDGETS_HOST_DISK_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "base/mutex.h"
#include "base/problem_list.h"
#include "multiraft/log/shared_log.h"
#include "quorate/quorum_host.h"
#include "quorum/context/disk_room.h"

namespace quorate::multiraft {

inline constexpr absl::string_view kLogFolder = "log";  // in the host's directory

class HostDisk {
 public:
  struct Parts {
    const QuorumHostOptions* options = nullptr;
    const SharedLog* log = nullptr;
    ProblemList* problems = nullptr;
    Executor* executor = nullptr;  // it may block, and must stop before this object is destroyed
    std::function<void()> on_measured = {};
    std::function<void(const absl::Status&)> revoke_views = {};  // of all groups; see DiskRoom::revokes_views
  };
  explicit HostDisk(Parts parts) : parts_(std::move(parts)) {}

  void Measure();  // blocks
  void MeasureSoon();

  bool TakesRecords();
  [[nodiscard]] uint64_t RoomForPush(uint64_t bytes) const;
  absl::Status Admit(uint64_t bytes, bool frees_space);
  absl::Status TakeForSnapshot(uint64_t bytes);
  [[nodiscard]] uint64_t RoomForCleaner();
  [[nodiscard]] bool HasRoomForDigest(uint64_t padding) const;
  // How many snapshots or checkpoints of that size may be under way. 0 bytes: the size is unknown.
  [[nodiscard]] uint64_t CopiesThatFit(uint64_t bytes) const;

  [[nodiscard]] bool is_full() const { return is_full_.load(std::memory_order_relaxed); }
  [[nodiscard]] quorum::DiskRoom room() const;

 private:
  [[nodiscard]] uint64_t written() const { return parts_.log->sizes().logged + snapshot_bytes_; }
  [[nodiscard]] uint64_t FreeAbove(uint64_t sixteenths_of_reserve) const;
  [[nodiscard]] uint64_t FindReserve() const;
  void MeasureIfOutdated();
  void Report(const quorum::DiskRoom& room) const;

  const Parts parts_;
  std::atomic<uint64_t> snapshot_bytes_{0};
  std::atomic<bool> is_due_{false};
  // These follow from `room_`, so that a commit on a roomy disk takes no lock. The numbers are values of written().
  std::atomic<bool> is_full_{false};
  std::atomic<uint64_t> outdated_at_{UINT64_MAX};
  std::atomic<uint64_t> roomy_until_{UINT64_MAX};
  std::atomic<uint64_t> takes_records_until_{UINT64_MAX};

  mutable Mutex mutex_;
  quorum::DiskRoom room_ QUORATE_GUARDED_BY(mutex_);
  uint64_t measured_at_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_BUDGETS_HOST_DISK_H_
