// File: multiraft/log/log_salvage.h
//
// Digests, which keep damage in the shared log from spreading to all groups.
//
// A destroyed block may have held a vote or a batch of any group. So the log repeats its recent entries in a digest,
// without the batches' contents ("Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018, keeps identifiers
// apart for the same reason). A start replaces a destroyed block by its part of the digest. Only the damaged batches
// are missing then, and each group repairs its own like any quorum.
//
// Padding keeps a digest out of the disk blocks that it describes. A notice before the padding says that the next two
// blocks hold nothing of any group, so that the newest digest needs no digest itself.
#ifndef QUORATE_MULTIRAFT_LOG_LOG_SALVAGE_H_
#define QUORATE_MULTIRAFT_LOG_LOG_SALVAGE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "multiraft/log/log_entries.h"
#include "quorate/log_sink.h"
#include "storage/file_log_repair.h"
#include "storage/layout.h"

namespace quorate::multiraft {

// Collects the next digest. Not thread-safe.
class Digest {
 public:
  // A digest is written after so many bytes, or this long after the first of them.
  static constexpr uint64_t kAfterBytes = 256u << 10;
  static constexpr absl::Duration kAfterTime = absl::Seconds(1);
  static constexpr size_t kPaddingBytes = 2 * storage::kBlockBytes;

  // Call it for each block, in the log's order.
  void Note(Offset block, absl::string_view entries);
  // The size of the groups' entries that no digest has yet.
  [[nodiscard]] uint64_t uncovered_bytes() const { return uncovered_bytes_; }
  // What the next digest would take now, without its padding.
  [[nodiscard]] uint64_t bytes() const { return body_.size(); }
  // The entries of the next three blocks. Each must be noted before the next one is asked for.
  static constexpr int kBlocks = 3;
  [[nodiscard]] std::string Block(int index) const;

 private:
  std::string body_;  // the first block's offset; then, for each block, its entries with their length before them
  uint64_t uncovered_bytes_ = 0;
};

// Mends the files of a shared log that has failed to open with kCorruption. Fails with kCorruption, and the way out, if
// a block is lost without a digest. Blocks.
absl::Status SalvageLog(storage::FileLogRepair* repair, uint64_t cluster_hash, LogSink* log_sink);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_LOG_SALVAGE_H_
