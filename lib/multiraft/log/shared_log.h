// File: multiraft/log/shared_log.h
//
// The one log of a host, with the batches and votes of all its groups. It is a FileLogStore underneath, which brings
// the segments, the group commit and the recovery from a torn write.
//
// An entry changes its group's index at once, and goes to the disk in order. While one write is under way, the entries
// of all groups gather for the next, so they share its sync. After the first error, nothing is written any more.
//
// Thread-safe. Open comes first, and Close isn't called from a callback.
#ifndef QUORATE_MULTIRAFT_LOG_SHARED_LOG_H_
#define QUORATE_MULTIRAFT_LOG_SHARED_LOG_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/mutex.h"
#include "multiraft/log/block_map.h"
#include "multiraft/log/group_index.h"
#include "multiraft/log/log_salvage.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "storage/file_log_store.h"

namespace quorate::multiraft {

// A group, or its tombstone. It keeps its address for as long as the log lives.
struct StoredGroup {
  ClusterId id;
  GroupIndex index = {};
  int stores = 0;             // that use the group now
  Offset changed_until = {};  // its stores' changes are durable once the log is, up to here
};

class SharedLog {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&) &&>;
  using Groups = std::map<ClusterId, StoredGroup>;

  struct Parts {
    std::unique_ptr<storage::FileLogStore> store;
    uint64_t cluster_hash = 0;
    Clock* clock = nullptr;
    Executor* timer = nullptr;  // must run nothing after Close
    std::shared_ptr<LogSink> log_sink = {};
    absl::AnyInvocable<void(const absl::Status&)> on_failure = {};  // runs once
    // Whether that many bytes fit on the disk beside Sizes::next_digest. Runs on `timer`.
    absl::AnyInvocable<bool(uint64_t)> has_room = [](uint64_t) { return true; };
  };
  struct Usage {
    uint64_t disk_bytes = 0;
    uint64_t live_bytes = 0;
    uint64_t writes = 0;
  };
  // In bytes, for readers without the lock.
  struct Sizes {
    std::atomic<uint64_t> live{0};
    std::atomic<uint64_t> packed{0};       // the live entries with their digests: what a copy of them takes
    std::atomic<uint64_t> files{0};        // the blocks on disk, and those on their way
    std::atomic<uint64_t> logged{0};       // all blocks since the start
    std::atomic<uint64_t> next_digest{0};  // a start or a stop writes it, whatever room is left
    std::atomic<uint64_t> largest_entry{0};
  };

  // Exclusive access to the groups. Consecutive entries of one group reach the disk together or not at all,
  // unless they are batches. The end of a Change starts the write.
  class Change {
   public:
    explicit Change(SharedLog& log) QUORATE_THREAD_ANNOTATION(no_thread_safety_analysis) : log_(log) {
      log_.mutex_.Lock();
    }
    ~Change() QUORATE_THREAD_ANNOTATION(no_thread_safety_analysis);
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;

    // Not OK once the log has failed or closed. Write and WhenDurable must not be called then.
    [[nodiscard]] const absl::Status& status() const { return log_.dead_; }
    [[nodiscard]] Groups& groups() { return log_.groups_; }
    [[nodiscard]] const BlockMap& blocks() const { return log_.blocks_; }
    [[nodiscard]] Usage usage() const { return {log_.blocks_.bytes(), log_.sizes_.live, log_.writes_}; }
    [[nodiscard]] BatchSource SourceOf(Offset base, const IndexedBatch& indexed) const;

    void Write(StoredGroup& group, EntryType type, absl::string_view body);
    // The same for an entry that is on disk already.
    void Copy(StoredGroup& group, EntryType type, absl::string_view body);
    // `done` runs when all entries up to now are durable, on the log's thread. Callbacks keep the order of the calls.
    void WhenDurable(Done done);
    void WriteDigest();
    // Ends the log if an invariant has broken in the innermost InvariantScope. Nothing more reaches the disk.
    void HaltIfBroken();

   private:
    SharedLog& log_;
    const StoredGroup* last_written_ = nullptr;
  };

  explicit SharedLog(Parts parts) : parts_(std::move(parts)) {}
  ~SharedLog() { Close(); }

  // Mends damage, and replays the log. Blocks.
  absl::Status Open();
  // Frees the blocks below `start`, which hold no live entry.
  void Trim(Offset start, Done done);
  // The level of any one group counts, because an older release can't open that group any more.
  void AdoptQuorumLevel(int level, Random* random);
  // Waits for the write under way, and fails the remaining callbacks.
  void Close();
  [[nodiscard]] const Sizes& sizes() const { return sizes_; }
  // The bytes that wait for the disk.
  [[nodiscard]] uint64_t backlog() const { return backlog_.load(std::memory_order_relaxed); }
  // A number for the write under way, until its callbacks have run; 0: there is none.
  [[nodiscard]] uint64_t running_write() const { return running_write_.load(std::memory_order_relaxed); }
  [[nodiscard]] uint64_t last_write() const { return last_write_.load(std::memory_order_relaxed); }

 private:
  struct Waiter {
    Offset until;
    Done done;
  };

  absl::Status Replay(const Batch& block);
  bool Apply(StoredGroup& group, const Entry& entry, const Place& place);
  [[nodiscard]] Offset next_block() const { return blocks_.end() + std::ssize(sealed_); }
  void Seal(std::string entries);
  void CountFiles() { sizes_.files = blocks_.bytes() + backlog(); }
  void SealGathered();
  void SealDigest();
  void WriteDigestLater();
  void Flush();
  void StartWrite();
  void OnWritten(const absl::Status& written);
  void Fail(const absl::Status& cause);
  void AnnounceFailure(const absl::Status& cause);

  Parts parts_;
  Sizes sizes_;
  std::atomic<uint64_t> backlog_{0};
  std::atomic<uint64_t> running_write_{0};
  std::atomic<uint64_t> last_write_{0};  // empty ones count too

  Mutex mutex_;  // guards all below, and parts_.store
  absl::Status dead_;
  Groups groups_;
  BlockMap blocks_;
  Digest digest_;
  std::deque<Batch> sealed_;  // the blocks after those of blocks_
  std::string gathered_;      // the entries of the block after these
  size_t in_flight_ = 0;      // how many of sealed_ the store has
  bool is_writing_ = false;   // until the write's callbacks have run
  bool is_flush_due_ = false;
  bool is_digest_due_ = false;
  std::deque<Waiter> waiters_;
  uint64_t writes_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_SHARED_LOG_H_
