// File: multiraft/budgets/host_budget.h
//
// The limits for the sum of a host's groups: on the disk, the log, the memory for replays, the snapshots under way, and
// their rate. docs/internals/host-budgets.md lists them, and explains why no wait lasts for ever.
//
// Thread-safe. It outlives the groups' engines. Call Stop before the log closes.
#ifndef QUORATE_MULTIRAFT_BUDGETS_HOST_BUDGET_H_
#define QUORATE_MULTIRAFT_BUDGETS_HOST_BUDGET_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/mutex.h"
#include "base/stoppable_executor.h"
#include "multiraft/budgets/host_disk.h"
#include "multiraft/budgets/host_shares.h"
#include "multiraft/budgets/turns.h"
#include "multiraft/health/sickness.h"
#include "multiraft/log/log_cleaner.h"
#include "multiraft/log/log_shortener.h"
#include "quorum/context/host_resources.h"
#include "quorum/flow/shared_window.h"
#include "quorum/state/readers/reader_pool.h"
#include "raft/snapshots.h"

namespace quorate::multiraft {

class HostBudget final : public quorum::HostResources {
 public:
  struct Parts {
    const QuorumHostOptions* options = nullptr;
    SharedLog* log = nullptr;
    const Ports* ports = nullptr;
    const MemoryShares* memory = nullptr;
    ProblemList* problems = nullptr;
    Executor* cleaning = nullptr;                                // for LogCleaner
    std::function<void(const absl::Status&)> revoke_views = {};  // for HostDisk
  };
  explicit HostBudget(const Parts& parts);

  void Start();  // blocks
  // Ends all turns that haven't begun.
  void StopTurns();
  // Waits for a running measurement.
  void Stop() { measuring_.Stop(); }
  // Waits for an apply thread.
  void StopProbing() { probing_.Stop(); }

  void Await(quorum::Work work, quorum::ShareTaker take);
  [[nodiscard]] bool is_full() const { return disk_.is_full(); }
  [[nodiscard]] uint64_t backlog_max() const { return disk_.backlog_max(); }
  [[nodiscard]] bool HasRoomForDigest(uint64_t padding) const { return disk_.HasRoomForDigest(padding); }
  [[nodiscard]] bool LacksDisk();  // Vitals::lacks_disk
  void NotePeers(const std::vector<Witness>& peers);
  void Describe(HostDescription* out) const;

  [[nodiscard]] quorum::SharedWindow& window() { return window_; }
  [[nodiscard]] quorum::ReaderPool& readers() { return readers_; }

  // ---- HostResources ----
  bool MayLog() override;
  uint64_t RoomForPush(uint64_t bytes) override { return disk_.RoomForPush(bytes); }
  absl::Status AdmitToDisk(size_t bytes, bool frees_space) override;
  absl::Status AdmitToVoters(absl::Span<const Voter> voters) override;
  absl::Status TakeDisk(uint64_t bytes) override;
  void NoteCopy(quorum::Work work, uint64_t bytes) override;
  [[nodiscard]] bool IsAwaited(quorum::Work work) override { return TurnsOf(work).is_awaited(); }
  [[nodiscard]] size_t ReplayBytesMax() const override;
  raft::SnapshotTurn BookPiece(uint32_t bytes_max) override;

 private:
  Turns& TurnsOf(quorum::Work work) { return *by_work_[static_cast<size_t>(work)]; }
  std::array<Turns*, 10> AllTurns();
  [[nodiscard]] uint64_t CopiesAtOnce(quorum::Work work) const;
  bool HasRoomInWindow();
  void Tick();
  void PassIdleCheckpoints();
  void CheckSoon();
  void CheckAfterWrite();
  void Check();

  const Parts parts_;
  const QuorumHostOptions& options_ = *parts_.options;
  StoppableExecutor work_{options_.storage.executors, "quorate-host"};
  StoppableExecutor measuring_{options_.storage.executors, "quorate-clean"};
  HostDisk disk_;
  LogCleaner cleaner_;
  LogShortener shortener_;
  StoppableExecutor probing_{options_.storage.executors, "quorate-watch"};
  quorum::SharedWindow window_{options_.storage.clock, &probing_, options_.apply_threads, [this] { appends_.Offer(); }};
  quorum::ReaderPool readers_{options_.storage.executors, quorum::kReadersOfHostMax};

  Turns records_;
  Turns replays_;
  Turns snapshots_;
  Turns checkpoints_;
  Turns downloads_;
  Turns appends_;
  Turns large_trials_;
  Turns scrubs_;
  Turns comparisons_;
  Turns awaited_comparisons_;
  const std::array<Turns*, quorum::kWorkKinds> by_work_ = {
      &records_, &records_, &replays_,      &replays_, &snapshots_,   &checkpoints_,        &downloads_,
      &appends_, &appends_, &large_trials_, &scrubs_,  &comparisons_, &awaited_comparisons_};

  uint64_t free_before_checkpoint_ = 0;  // when the checkpoints last moved; `work_` has it
  Instant offer_appends_at_;             // `work_` has it
  std::atomic<bool> is_check_due_{false};
  std::atomic<bool> awaits_write_{false};
  std::atomic<uint64_t> check_at_{0};  // a value of SharedLog::Sizes::logged
  std::atomic<bool> has_diskless_peers_{false};

  mutable Mutex mutex_;
  std::array<uint64_t, quorum::kWorkKinds> largest_copy_ QUORATE_GUARDED_BY(mutex_) = {};
  std::vector<NodeId> diskless_peers_ QUORATE_GUARDED_BY(mutex_);
  raft::SendBudget throttle_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_BUDGETS_HOST_BUDGET_H_
