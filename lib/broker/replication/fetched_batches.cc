#include "broker/replication/fetched_batches.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "broker/batches/record_batch.h"
#include "broker/replicas/batch_walk.h"

namespace quorate::broker {
namespace {

partition::BatchInfo InfoOf(const wire::BatchHeader& header, const BufferSlice& batch) {
  if (!header.is_control()) return ToInfo(header);
  const std::vector<BufferSlice> alone = {batch};
  BatchWalk walk(alone);
  wire::BatchHeader same;
  walk.Next(&same);
  return ToInfo(header, walk);
}

// Checks that the offsets are plausible. The CRC doesn't cover the base offset, and the replica would accept any value.
bool HasOffsets(const wire::BatchHeader& header) {
  constexpr int64_t kOffsetMax = INT64_MAX - INT32_MAX - 1;  // so that the next offset doesn't overflow
  return header.base_offset >= 0 && header.base_offset <= kOffsetMax && header.last_offset_delta >= 0;
}

}  // namespace

FetchedBatches ReadFetched(const wire::Records& records) {
  FetchedBatches out;
  for (const BufferSlice& slice : records) {
    absl::string_view rest = slice.memory;
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
      if (!wire::HasRightCrc(batch->bytes) || !HasOffsets(batch->header)) {
        out.damaged = true;
        return out;
      }
      BufferSlice bytes;
      bytes.owner = slice.owner;
      bytes.memory = batch->bytes;
      out.infos.push_back(InfoOf(batch->header, bytes));
      out.bytes.push_back(std::move(bytes));
    }
  }
  return out;
}

std::vector<BufferSlice> FetchedBatches::First(size_t count) const {
  std::vector<BufferSlice> out;
  for (size_t i = 0; i < count; ++i) {
    const BufferSlice& next = bytes[i];
    if (!out.empty()) {
      BufferSlice& last = out.back();
      const bool are_neighbours = last.owner == next.owner && last.memory.end() == next.memory.begin();
      if (are_neighbours) {
        last.memory = absl::string_view(last.memory.data(), last.memory.size() + next.memory.size());
        continue;
      }
    }
    out.push_back(next);
  }
  return out;
}

}  // namespace quorate::broker
