#include "quorum/admin/health/invariants.h"

#include <cstdint>

#include "base/invariant.h"

namespace quorate::quorum {
namespace {

void CheckQueueSum(const char* name, const QueueSum& queue) {
  const auto sum = static_cast<int64_t>(queue.sum);  // one that has wrapped around is negative
  QUORATE_INVARIANT(queue.is_empty ? sum == 0 : sum >= 0, name, "=", sum, " is_empty=", queue.is_empty);
}

}  // namespace

void CheckOffsets(const EngineOffsets& offsets) {
  const auto [log_start, applied, handed_out, committed, durable, log_end] = offsets;
  QUORATE_INVARIANT(applied <= handed_out, "applied=", applied.value(), " handed_out=", handed_out.value());
  QUORATE_INVARIANT(handed_out <= committed, "handed_out=", handed_out.value(), " committed=", committed.value());
  QUORATE_INVARIANT(committed <= log_end, "committed=", committed.value(), " log_end=", log_end.value());
  QUORATE_INVARIANT(durable <= log_end, "durable=", durable.value(), " log_end=", log_end.value());
  // Otherwise the sink's next record is neither in the log, nor in a snapshot that it is loading.
  QUORATE_INVARIANT(log_start <= handed_out, "log_start=", log_start.value(), " handed_out=", handed_out.value());
}

void CheckQueues(const EngineQueues& queues) {
  CheckQueueSum("queued_records", queues.queued_records);
  CheckQueueSum("queued_bytes", queues.queued_bytes);
  CheckQueueSum("pending_bytes", queues.pending_bytes);
  CheckQueueSum("write_bytes", queues.write_bytes);
  CheckQueueSum("unsynced_bytes", queues.unsynced_bytes);
  CheckQueueSum("applying_bytes", queues.applying_bytes);
  const size_t queued = queues.queued_bytes.sum;
  const size_t pending = queues.pending_bytes.sum;
  QUORATE_INVARIANT(queued <= pending, "queued_bytes=", queued, " pending_bytes=", pending);
}

}  // namespace quorate::quorum
