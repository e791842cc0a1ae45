#include "broker/journal/crash_model.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::journal {

void ModelPartition::Append(const ModelBatch& batch) {
  StartEpoch(batch.epoch, batch.base);
  batches.push_back(batch);
  end = batch.next;
}

void ModelPartition::StartEpoch(int32_t epoch, int64_t offset) {
  if (!epochs.empty() && epochs.back().epoch.value() == epoch) return;
  std::erase_if(epochs,
                [&](const EpochStart& one) { return one.epoch.value() >= epoch || one.start.value() >= offset; });
  epochs.push_back({Epoch(epoch), Offset(offset)});
}

void ModelPartition::AdvanceLogStart(int64_t offset) {
  if (offset <= start) return;
  start = offset;
  std::erase_if(batches, [&](const ModelBatch& batch) { return batch.next <= start; });
  while (epochs.size() > 1 && epochs[1].start.value() <= start) epochs.erase(epochs.begin());
  if (!epochs.empty()) epochs[0].start = std::max(epochs[0].start, Offset(start));
}

int64_t ModelPartition::Truncate(int64_t offset) {
  if (offset >= end) {
    std::erase_if(epochs, [&](const EpochStart& one) { return one.start.value() >= end; });
    return end;
  }
  if (offset <= start) {
    Reset(offset);
    return offset;
  }
  for (const ModelBatch& batch : batches) {
    if (batch.next > offset) {
      offset = std::min(offset, batch.base);
      break;
    }
  }
  if (offset <= start) {
    Reset(offset);
    return offset;
  }
  std::erase_if(batches, [&](const ModelBatch& batch) { return batch.base >= offset; });
  std::erase_if(epochs, [&](const EpochStart& one) { return one.start.value() >= offset; });
  const auto gone = snapshots.upper_bound(offset);
  if (gone != snapshots.end()) newest_snapshot_kept = false;
  snapshots.erase(gone, snapshots.end());
  end = offset;
  return offset;
}

void ModelPartition::Reset(int64_t offset) {
  *this = ModelPartition();
  start = end = offset;
}

std::string ModelPartition::Bytes() const {
  std::string out;
  for (const ModelBatch& batch : batches) out += batch.bytes;
  return out;
}

std::string Difference(const ModelPartition& model, const PartitionState& found, const std::string& bytes) {
  const auto differ = [](absl::string_view what, int64_t want, int64_t have) {
    return want == have ? std::string() : absl::StrCat(what, " is ", have, " and should be ", want, "; ");
  };
  std::string out = differ("start", model.start, found.start.value()) + differ("end", model.end, found.end.value());
  if (found.high_watermark < found.start || found.high_watermark > found.end)
    out += "the high watermark is outside the log; ";
  if (model.epochs != found.epochs) {
    out += "epochs";
    for (const EpochStart& one : found.epochs) absl::StrAppend(&out, " ", one.epoch.value(), "@", one.start.value());
    out += " should be";
    for (const EpochStart& one : model.epochs) absl::StrAppend(&out, " ", one.epoch.value(), "@", one.start.value());
    out += "; ";
  }
  if (model.Bytes() != bytes) {
    absl::StrAppend(&out, "batches differ (", bytes.size(), " bytes, should be ", model.Bytes().size(), "); ");
  }
  const bool snapshot_offset = found.snapshot_offset != kNoOffset;
  const auto snapshot = model.snapshots.find(found.snapshot_offset.value());
  if (snapshot_offset && (snapshot == model.snapshots.end() || snapshot->second != found.snapshot)) {
    absl::StrAppend(&out, "the producer snapshot at ", found.snapshot_offset.value(), " matches no saved snapshot; ");
  }
  if (model.newest_snapshot_kept && !model.snapshots.empty() &&
      (!snapshot_offset || found.snapshot_offset.value() != model.snapshots.rbegin()->first)) {
    absl::StrAppend(&out, "the newest producer snapshot is missing; ");
  }
  return out;
}

}  // namespace quorate::journal
