#include "controller/draft.h"

#include <utility>

#include "controller/placer.h"
#include "controller/suspicions.h"
#include "metadata/image_builder.h"

namespace quorate::controller {

void Draft::Add(metadata::Record record) { records_.push_back(std::move(record)); }

void Draft::Reserve(size_t records) { records_.reserve(records); }

Placer& Draft::placer() {
  if (placer_ != nullptr) return *placer_;
  ReplicaList suspects;
  image_->ForEachBroker([&](const BrokerInfo& broker) {
    if (suspicions_ != nullptr && broker.active() && suspicions_->IsSuspect(broker, now_))
      suspects.push_back(broker.id);
    return true;
  });
  placer_ = std::make_shared<Placer>(*image_, std::move(suspects), counts_);
  return *placer_;
}

absl::Status Draft::Settle() {
  if (settled_ == records_.size()) return absl::OkStatus();
  placer_ = nullptr;
  metadata::ImageBuilder builder(image_, metadata::ImageBuilder::Delta::kNone);
  for (; settled_ < records_.size(); ++settled_) {
    if (absl::Status status = builder.Replay(records_[settled_]); !status.ok()) return status;
  }
  const MetadataProvenance provenance{next_offset(), image_->provenance().epoch};
  image_ = std::move(builder).Build(provenance).image;
  return absl::OkStatus();
}

}  // namespace quorate::controller
