#include "cluster/partition/model_log.h"

#include <algorithm>

namespace quorate::partition {

void ModelLog::Append(const std::vector<StoredBatch>& appended, Offset high_watermark_then) {
  for (const StoredBatch& batch : appended) {
    if (epochs.empty() || epochs.back().epoch < batch.info.leader_epoch) {
      EpochList list(epochs);
      list.Begin(batch.info.leader_epoch, batch.info.base);
      epochs = list.entries();
    }
    batches.push_back(batch);
    end = batch.info.end();
  }
  high_watermark = std::max(high_watermark, std::min(high_watermark_then, end));
}

void ModelLog::Change(const LogChange& change) {
  switch (change.kind) {
    case LogChange::Kind::kStartEpoch: {
      EpochList list(epochs);
      list.Begin(change.epoch, change.offset);
      epochs = list.entries();
      return;
    }
    case LogChange::Kind::kAdvanceLogStart: {
      start = std::max(start, change.offset);
      high_watermark = std::max(high_watermark, start);
      EpochList list(epochs);
      list.AdvanceLogStart(change.offset);
      epochs = list.entries();
      return;
    }
    case LogChange::Kind::kReset:
      start = high_watermark = end = change.offset;
      batches.clear();
      epochs.clear();
      return;
    case LogChange::Kind::kTruncate: {
      while (!batches.empty() && batches.back().info.end() > change.offset) {
        end = batches.back().info.base;
        batches.pop_back();
      }
      end = std::min(end, std::max(change.offset, start));
      high_watermark = std::min(high_watermark, end);
      std::erase_if(epochs, [this](const EpochStart& epoch) { return epoch.start >= end; });
      return;
    }
  }
}

StoredLog ModelLog::Opened() const {
  StoredLog log{start, high_watermark, end, EpochList(epochs), {}};
  for (const StoredBatch& batch : batches) log.producers.Observe(batch.info, 0);
  return log;
}

const StoredBatch* ModelLog::At(Offset offset) const {
  for (const StoredBatch& batch : batches) {
    if (batch.info.base <= offset && offset < batch.info.end()) return &batch;
  }
  return nullptr;
}

}  // namespace quorate::partition
