// File: quorum/context/disk_room.h
//
// Decides what a member gives up as the log's disk fills, so that it doesn't halt on a failed write (M-101):
//
//   free space below    the member
//   2 reserves          shortens its log
//   1.5 reserves        makes no checkpoint
//   1 reserve           refuses proposals that free no space, lets another voter lead, and revokes its database's views
//   0.5 reserves        takes a few more records, and then none
//
// DiskWatch supplies the measurements. A DiskRoom belongs to the engine's strand.
#ifndef QUORATE_QUORUM_CONTEXT_DISK_ROOM_H_
#define QUORATE_QUORUM_CONTEXT_DISK_ROOM_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "quorate/file_system.h"

namespace quorate::quorum {

// Resolves QuorumOptions::disk_reserve_bytes for the disk of `path`. Blocks.
uint64_t ReserveOn(FileSystem* files, const std::string& path, std::optional<uint64_t> configured);

class DiskRoom {
 public:
  // `logged` counts all bytes that this process has handed to its log. Here it is the count before the measurement,
  // and `meanwhile` is what has been added since.
  void Measured(uint64_t free, uint64_t reserve, uint64_t logged, uint64_t meanwhile = 0);

  // Omits the last step. A broker with frozen metadata would keep partitions that it can't serve, while a halt frees
  // them.
  void KeepTakingRecords() { keeps_taking_records_ = true; }

  [[nodiscard]] bool is_short() const { return free_ / 2 < reserve_; }
  [[nodiscard]] bool refuses_checkpoints() const { return free_ / 3 < reserve_ / 2; }
  [[nodiscard]] bool is_full() const { return is_full_; }
  // Whether the last measurement calls for revoking the database's views, which pin old pages and files. Later views
  // are revoked only if the space keeps shrinking, so that a full disk still serves long reads.
  [[nodiscard]] bool revokes_views() const { return revokes_views_; }
  [[nodiscard]] absl::Status WhyViewsAreRevoked() const;
  // How many bytes may wait for the disk. An append can't be withdrawn, so they must still fit after another program
  // has taken most of the free space.
  [[nodiscard]] uint64_t UnwrittenBytesMax() const;
  // For Core::SetDiskRoom.
  [[nodiscard]] uint32_t FetchCredit() const;
  // Fails with kDiskFull unless the count may grow to `logged`.
  [[nodiscard]] absl::Status Admit(uint64_t logged, bool frees_space) const;
  // The count at which the measurement is outdated.
  [[nodiscard]] uint64_t outdated_at() const;
  // The count at which a follower must wait for the next measurement.
  [[nodiscard]] uint64_t overdue_at() const { return reserve_ == 0 ? UINT64_MAX : outdated_at() + reserve_ / 16; }
  // The count up to which a host relies on the measurement.
  [[nodiscard]] uint64_t outrun_at() const { return reserve_ == 0 ? UINT64_MAX : logged_ + 1 + free_ / 4; }

  [[nodiscard]] uint64_t free() const { return free_; }
  [[nodiscard]] uint64_t reserve() const { return reserve_; }
  [[nodiscard]] std::string Text() const;

 private:
  [[nodiscard]] uint64_t LastBytes() const;

  uint64_t free_ = 0;
  uint64_t reserve_ = 0;  // 0: nothing is limited
  uint64_t logged_ = 0;
  bool is_full_ = false;
  bool keeps_taking_records_ = false;
  bool revokes_views_ = false;
  uint64_t revoked_at_ = UINT64_MAX;      // the free space at the last revocation, while the disk is full
  std::optional<uint64_t> exhausted_at_;  // the count when less than half the reserve was left
  uint64_t noticed_at_ = 0;               // the count when that became known
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_DISK_ROOM_H_
