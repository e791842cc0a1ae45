// A durable log for NuRaft, which ships only one in memory: one file, with its newest entries cached.
//
//   entry   u32 CRC of the rest | u32 bytes of data | u64 term | u8 type | data
//
// The host has fixed members and no snapshots, so the log is never packed or compacted. An error of the disk ends the
// process. Thread-safe.
#ifndef QUORATE_BENCH_COMPARE_NURAFT_SYNCED_LOG_H_
#define QUORATE_BENCH_COMPARE_NURAFT_SYNCED_LOG_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorate::compare {

using NuBuffer = std::shared_ptr<nuraft::buffer>;
using NuEntry = std::shared_ptr<nuraft::log_entry>;

NuBuffer BufferOf(absl::string_view bytes);
absl::string_view BytesOf(const nuraft::buffer& buffer);
[[noreturn]] void EndHost(absl::string_view why);

// A file that stays open until the process ends.
class HostFile {
 public:
  HostFile(const std::string& directory, const std::string& name);
  [[nodiscard]] uint64_t Size() const;
  [[nodiscard]] std::string Read(uint64_t at, size_t bytes) const;
  void Write(uint64_t at, absl::string_view bytes);
  void Truncate(uint64_t size);
  void Sync();

 private:
  void Require(bool succeeded) const;

  const std::string path_;
  const int fd_;
};

class SyncedLog final : public nuraft::log_store {
 public:
  // The file grows by `zero_bytes` of zeros at a time, so that most small syncs change none of its metadata.
  SyncedLog(const std::string& directory, size_t zero_bytes);

  // Takes over the syncs while `server` leads, for its parallel log appending. A follower would only wait for this
  // thread, so it goes on syncing by itself.
  [[noreturn]] void SyncForLeader(nuraft::raft_server* server);

  uint64_t start_index() const override { return 1; }
  uint64_t next_slot() const override { return last_ + 1; }
  uint64_t last_durable_index() override { return durable_; }
  uint64_t term_at(uint64_t index) override;
  NuEntry last_entry() const override;
  NuEntry entry_at(uint64_t index) override;
  std::shared_ptr<std::vector<NuEntry>> log_entries(uint64_t start, uint64_t end) override;
  std::shared_ptr<std::vector<NuEntry>> log_entries_ext(uint64_t start, uint64_t end, int64_t bytes_hint) override;

  uint64_t append(NuEntry& entry) override;
  void write_at(uint64_t index, NuEntry& entry) override;
  void end_of_append_batch(uint64_t start, uint64_t count) override;
  bool flush() override;

  NuBuffer pack(uint64_t, int32_t) override { EndHost("no member may join"); }
  void apply_pack(uint64_t, nuraft::buffer&) override { EndHost("no member may join"); }
  bool compact(uint64_t) override { return false; }

 private:
  struct Slot {
    uint64_t at;  // in the file
    uint64_t term;
    uint32_t data_bytes;
    nuraft::log_val_type type;
    NuEntry cached;
  };

  NuEntry EntryLocked(uint64_t index) const;

  const std::string zeros_;
  HostFile file_;
  std::atomic<nuraft::raft_server*> server_{nullptr};
  std::atomic<uint64_t> last_{0};
  std::atomic<uint64_t> durable_{0};

  std::mutex writing_;  // guards changes of the file and the next two fields; taken before mutex_
  uint64_t file_bytes_ = 0;
  std::string batch_;

  mutable std::mutex mutex_;  // guards what follows
  std::condition_variable batch_ended_;
  bool wants_sync_ = false;
  std::deque<Slot> slots_;
  size_t evicted_ = 0;  // slots at the front that aren't cached
  uint64_t end_ = 0;    // includes unwritten_
  std::string unwritten_;
};

}  // namespace quorate::compare

#endif  // QUORATE_BENCH_COMPARE_NURAFT_SYNCED_LOG_H_
