// File: multiraft/log/log_cleaner.h
//
// Frees the oldest segments of the shared log. One idle group would keep them for ever, so their live entries are
// copied to the log's end first.
//
// A pass begins when the log is twice as large as its live entries, plus two segments. So on average a byte is copied
// less than once, however many groups are idle. It begins sooner near the bound, which follows from the *base*: the
// option log_bytes, or the size of the live entries if that is larger (M-181).
//
//   1.5 bases and a segment       a pass begins. It frees an eighth of a base, or one segment, and copies no more
//   1.75 bases and two segments   the groups' records wait, so that no load can outrun the cleaner; sooner by the
//                                 largest batch, up to a quarter of a base
//
// A disk that is short of room gets back nearly all that is dead. A pass whose next copy doesn't fit is given up.
//
// Thread-safe. The executor must drop its tasks from before the log is destroyed.
#ifndef QUORATE_MULTIRAFT_LOG_LOG_CLEANER_H_
#define QUORATE_MULTIRAFT_LOG_LOG_CLEANER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/lasting_condition.h"
#include "multiraft/budgets/host_disk.h"
#include "multiraft/log/shared_log.h"

namespace quorate::multiraft {

class LogCleaner {
 public:
  struct Parts {
    const QuorumHostOptions* options = nullptr;
    SharedLog* log = nullptr;
    HostDisk* disk = nullptr;
    Executor* executor = nullptr;
    std::function<void()> on_freed = {};
  };
  explicit LogCleaner(Parts parts) : parts_(std::move(parts)) {}

  // Begins a pass, if one is due and none runs.
  void CheckSoon();
  // Whether records must wait. They don't wait for a cleaner that can't work.
  [[nodiscard]] bool is_behind() const;

 private:
  struct Slice {
    std::vector<StoredGroup*> groups;  // one for each source
    std::vector<BatchSource> sources;
    bool is_last = false;
    bool lacks_room = false;  // for the next entry
  };

  [[nodiscard]] uint64_t Base() const;
  void Check();
  void CopySlice();
  Slice Gather(SharedLog::Change& change, uint64_t room);
  [[nodiscard]] bool IsOld(Offset block) const { return block != kNoOffset && block < limit_; }
  [[nodiscard]] uint64_t OldStateBytes(const GroupIndex& index) const;
  void CopyState(SharedLog::Change& change, StoredGroup& group) const;
  void GiveUp();
  void Free();

  const Parts parts_;
  const QuorumHostOptions& options_ = *parts_.options;
  SharedLog& log_ = *parts_.log;
  Executor* const executor_ = parts_.executor;

  std::atomic<bool> has_given_up_{false};
  uint64_t unsynced_bytes_ = 0;
  std::atomic<bool> is_check_due_{false};
  Offset limit_ = kNoOffset;  // the pass frees the blocks below it; kNoOffset: none runs
  ClusterId next_group_;
  Offset next_batch_;
  LastingCondition failing_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_LOG_CLEANER_H_
