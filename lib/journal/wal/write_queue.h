// File: journal/wal/write_queue.h
//
// The calls that wait for the journal's writer, and the rest of the state that callers (disk_journal.h) and writer
// (write_loop.h) share.
//
// Locks: the queue's first, the catalog's second; neither is held while the disk works or a callback runs.
#ifndef QUORATE_JOURNAL_WAL_WRITE_QUEUE_H_
#define QUORATE_JOURNAL_WAL_WRITE_QUEUE_H_

#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "journal/catalog/catalog.h"
#include "journal/journal.h"
#include "journal/wal/group_writer.h"
#include "journal/wal/tail.h"

namespace quorate::journal {

// A `refusal` is decided when the call is made, and delivered in call order.
struct AppendCall {
  std::vector<PartitionAppend> appends;
  std::vector<BatchesSummary> summaries;
  Journal::Done done;
  absl::Status refusal;
};
struct ChangeCall {
  PartitionKey key;
  std::optional<Change> change;  // none: there is nothing to do
  Journal::Done done;
  absl::Status refusal;
  bool imports = false;  // imports a copied log
};
struct TruncateCall {
  PartitionKey key;
  Offset offset;
  Journal::OffsetDone done;
  absl::Status refusal;
};
struct SnapshotCall {
  PartitionKey key;
  Offset offset;
  std::string snapshot;
  Journal::Done done;
  absl::Status refusal;
};
struct RetainCall {
  PartitionKey key;
  RetentionLimits limits;
  Journal::OffsetDone done;
  Offset high_watermark;
};
struct OpenCall {
  PartitionKey key;
  Journal::StateDone done;
};
struct WatermarksCall {
  std::vector<Watermark> watermarks;
};
using CallBody = std::variant<AppendCall, ChangeCall, TruncateCall, SnapshotCall, RetainCall, OpenCall, WatermarksCall>;
struct Call {
  CallBody body;
  uint64_t number = 0;
  uint64_t bytes = 0;
};

struct CallQueue {
  explicit CallQueue(uint64_t tail_bytes) : tail(tail_bytes) {}

  mutable std::mutex mutex;  // guards all below
  Tail tail;
  std::deque<Call> calls;
  uint64_t bytes = 0;  // of calls that haven't completed yet
  uint64_t last_call = 0;
  bool scheduled = false;
  bool stopping = false;
  std::vector<PartitionKey> risen;  // partitions whose new high watermark is in no frame yet
  std::vector<Task> waiting_for_room;
  bool waits_for_disk = false;  // the writer has no room, so new records are refused
  absl::Status dead;            // the first error of the disk
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_WAL_WRITE_QUEUE_H_
