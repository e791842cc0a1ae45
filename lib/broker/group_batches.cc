#include "broker/group_batches.h"

#include <memory>
#include <string>
#include <utility>

#include "base/invariant.h"
#include "broker/batch_walk.h"
#include "wire/batch_builder.h"

namespace quorate::broker {

NewBatch GroupBatches::Make(const std::vector<groups::Record>& records, int64_t now_ms) {
  wire::BatchBuilder builder({});
  for (const groups::Record& record : records) {
    wire::NewRecord added{.timestamp = now_ms, .key = record.key};
    if (record.value.has_value()) added.value = *record.value;
    builder.Add(added);
  }
  auto bytes = std::make_shared<std::string>(builder.Build());
  NewBatch batch;
  batch.info = ToInfo(wire::ReadBatchHeader(bytes->data()));
  batch.bytes = bytes->data();
  batch.size = bytes->size();
  batch.owner = std::move(bytes);
  open_.push_back({batch.info.last_delta + 1, batch.size, kNoOffset});
  bytes_ += batch.size;
  return batch;
}

void GroupBatches::Placed(Offset base) {
  if (!QUORATE_INVARIANT(placed_ < open_.size(), "base=", base.value(), " open=", open_.size())) return;
  // Responses go out in the order of the batches that they depend on.
  QUORATE_INVARIANT(placed_ == 0 || base >= open_[placed_ - 1].end, "base=", base.value());
  Open& batch = open_[placed_++];
  batch.end = base + batch.records;
}

void GroupBatches::CommitUpTo(Offset watermark) {
  for (; placed_ > 0 && open_.front().end <= watermark; open_.pop_front()) {
    --placed_;
    ++committed_;
    bytes_ -= open_.front().bytes;
  }
}

std::optional<Offset> GroupBatches::needed() const {
  if (placed_ == 0) return std::nullopt;
  return open_.front().end;
}

}  // namespace quorate::broker
