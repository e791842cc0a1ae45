#include "broker/fetched_batches.h"

#include <optional>

#include "broker/replicas_log.h"
#include "wire/record_batch.h"

namespace quorate::broker {
namespace {

partition::BatchInfo InfoOf(const wire::BatchHeader& header, const Piece& batch) {
  if (!header.is_control()) return ToInfo(header);
  const std::vector<Piece> alone = {batch};
  PieceWalk walk(alone);
  wire::BatchHeader same;
  walk.Next(&same);
  return ToInfo(header, walk);
}

// No checksum covers the base offset, and the replica would continue from any value.
bool HasOffsets(const wire::BatchHeader& header) {
  constexpr int64_t kOffsetMax = INT64_MAX - INT32_MAX - 1;  // so that the next offset doesn't overflow
  return header.base_offset >= 0 && header.base_offset <= kOffsetMax && header.last_offset_delta >= 0;
}

}  // namespace

FetchedBatches ReadFetched(const wire::Records& records) {
  FetchedBatches out;
  for (const Piece& piece : records) {
    absl::string_view rest = piece.memory;
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
      if (!wire::HasRightCrc(batch->bytes) || !HasOffsets(batch->header)) {
        out.damaged = true;
        return out;
      }
      Piece bytes;
      bytes.owner = piece.owner;
      bytes.memory = batch->bytes;
      out.infos.push_back(InfoOf(batch->header, bytes));
      out.bytes.push_back(std::move(bytes));
    }
  }
  return out;
}

std::vector<Piece> FetchedBatches::First(size_t count) const {
  std::vector<Piece> out;
  for (size_t i = 0; i < count; ++i) {
    const Piece& next = bytes[i];
    if (!out.empty()) {
      Piece& last = out.back();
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
