// File: quorum/context/host_resources.h
//
// The budgets of a QuorumHost, as its groups' engines see them. multiraft/budgets/host_budget.h implements the
// interface. A lone member's are unlimited (tenancy.h).
//
// Thread-safe. No method blocks, or calls an engine.
#ifndef QUORATE_QUORUM_CONTEXT_HOST_RESOURCES_H_
#define QUORATE_QUORUM_CONTEXT_HOST_RESOURCES_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/types/span.h"
#include "raft/engine_core.h"

namespace quorate::quorum {

// The kinds of work for which a host's groups take turns.
enum class Work : uint8_t {
  kAppend,             // a leader waits until the log takes records again
  kFetch,              // a follower does
  kReplay,             // committed records, from their reading until they are applied
  kLoad,               // a snapshot, likewise
  kSnapshot,           // from the capture until the file is verified
  kCheckpoint,         // from the capture until the copy is removed
  kDownload,           // of a whole snapshot or checkpoint
  kWindow,             // a leader waits for room in the shared window
  kUrgentWindow,       // a second place for kWindow, which passes the others, for a timer or a short deadline
  kLargeTrial,         // a database's batch that writes much, from its trial until it is applied
  kScrub,              // one pass
  kComparison,         // of the replicas, after a start or daily
  kAwaitedComparison,  // the same before a copy or a backup, which mustn't wait behind those of a host's start
};
inline constexpr size_t kWorkKinds = static_cast<size_t>(Work::kAwaitedComparison) + 1;

// A part of one budget. It is given back when it is destroyed.
class Share {
 public:
  virtual ~Share() = default;
  // Replaces the estimate with which a share of memory begins.
  virtual void Resize(uint64_t bytes) = 0;
};
using ShareTaker = absl::AnyInvocable<void(std::shared_ptr<Share>) &&>;

class HostResources {
 public:
  virtual ~HostResources() = default;

  // Whether the log takes records now. If not, wait for a turn of kAppend or kFetch.
  virtual bool MayLog() = 0;
  // How many of a push's `bytes` fit on the disk. One push to a follower that lags can exceed a small reserve.
  virtual uint64_t RoomForPush(uint64_t bytes) = 0;
  // As DiskRoom::Admit, for the host's disk.
  virtual absl::Status AdmitToDisk(size_t bytes, bool frees_space) = 0;
  // Fails with kDiskFull if so many of these voters' hosts take no records that nothing can commit.
  virtual absl::Status AdmitToVoters(absl::Span<const Voter> voters) = 0;
  // Counts the next bytes of a snapshot's file, or fails with kDiskFull. It also shows that snapshots make progress.
  virtual absl::Status TakeDisk(uint64_t bytes) = 0;
  // Reports the size of a snapshot or checkpoint, from which the host judges how many fit on its disk. That
  // counts as progress too.
  virtual void NoteCopy(Work work, uint64_t bytes) = 0;
  [[nodiscard]] virtual bool IsAwaited(Work work) = 0;

  // The most that one turn of kReplay should read.
  [[nodiscard]] virtual size_t ReplayBytesMax() const = 0;
  // As Core::BookSnapshotPiece, for the host's rate.
  virtual raft::SnapshotTurn BookPiece(uint32_t bytes_max) = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_HOST_RESOURCES_H_
