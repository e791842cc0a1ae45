#include "metadata/losses_section.h"

#include "absl/strings/str_cat.h"
#include "metadata/digest.h"
#include "metadata/image_state.h"
#include "metadata/record_codec.h"

namespace quorate::metadata {
namespace {

MetadataDigest HashLoss(const LossRecord& record) {
  return EntryHash(EntryKind::kLoss).Add(EncodeRecord(record)).Finish();
}

}  // namespace

void LossesSection::Erase(const PartitionId& id) {
  if (const LossRecord* old = losses_.Find(id)) TakeFrom(digest_, HashLoss(*old));
  losses_.Erase(id);
  unconfirmed_.Erase(id);
}

absl::Status LossesSection::Apply(const LossRecord& record, const ImageState& image, Changes* /*changes*/) {
  const std::optional<Slot> topic = image.topics().FindTopicSlot(record.id.topic);
  if (!topic || record.id.partition < 0 || record.id.partition >= image.topics().topics[*topic].partition_count) {
    return Contradiction(absl::StrCat("partition ", record.id.partition, " of topic ", record.id.topic.ToString(),
                                      " has had a lossy election, but doesn't exist"));
  }
  Erase(record.id);
  AddTo(digest_, HashLoss(record));
  losses_.Set(record.id, record);
  if (!record.is_confirmed) unconfirmed_.Set(record.id, true);
  return absl::OkStatus();
}

absl::Status LossesSection::Apply(const RemoveTopicRecord& record, const ImageState& /*image*/, Changes* /*changes*/) {
  const PersistentMap<PartitionId, LossRecord> before = losses_;
  before.ForEachFrom(PartitionId{record.id, 0}, [&](const PartitionId& id, const LossRecord& /*loss*/) {
    if (id.topic == record.id) Erase(id);
    return id.topic == record.id;
  });
  return absl::OkStatus();
}

std::optional<Record> LossesSection::Cursor::Next(const ImageState& image) {
  const auto& losses = std::get<LossesSection>(image.sections).losses_;
  const auto found = losses.lower_bound(next_);
  if (found == losses.end()) return std::nullopt;
  next_ = {found->first.topic, found->first.partition + 1};
  return found->second;
}

const LossesSection& LossesOf(const MetadataImage& image) { return std::get<LossesSection>(image.state().sections); }

}  // namespace quorate::metadata
