#include "metadata/deleted_topics_section.h"

#include "metadata/digest.h"
#include "metadata/image_state.h"
#include "metadata/record_codec.h"

namespace quorate::metadata {
namespace {

// A record has only one encoding.
MetadataDigest HashDeletedTopic(const DeletedTopicRecord& record) {
  return EntryHash(EntryKind::kDeletedTopic).Add(EncodeRecord(record)).Finish();
}

}  // namespace

absl::Status DeletedTopicsSection::Apply(const DeletedTopicRecord& record, const ImageState& image,
                                         Changes* /*changes*/) {
  if (image.topics().topic_by_name.Find(absl::string_view(record.name)) != nullptr)
    return Contradiction("a topic that exists gets a tombstone");
  Erase(record.name);
  if (record.removes()) return absl::OkStatus();
  by_name_.Set(record.name, record);
  AddTo(digest_, HashDeletedTopic(record));
  return absl::OkStatus();
}

absl::Status DeletedTopicsSection::Apply(const TopicRecord& record, const ImageState& /*image*/, Changes* /*changes*/) {
  Erase(record.name);
  return absl::OkStatus();
}

void DeletedTopicsSection::Erase(const std::string& name) {
  const DeletedTopicRecord* const old = by_name_.Find(name);
  if (old == nullptr) return;
  TakeFrom(digest_, HashDeletedTopic(*old));
  by_name_.Erase(name);
}

std::optional<Record> DeletedTopicsSection::Cursor::Next(const ImageState& image) {
  const DeletedTopicRecord* next = nullptr;
  const auto take = [&](const std::string& name, const DeletedTopicRecord& record) {
    if (name != last_) next = &record;
    return next == nullptr;
  };
  std::get<DeletedTopicsSection>(image.sections).by_name().ForEachFrom(last_, take);
  if (next == nullptr) return std::nullopt;
  last_ = next->name;
  return *next;
}

const DeletedTopicsSection& DeletedTopicsOf(const MetadataImage& image) {
  return std::get<DeletedTopicsSection>(image.state().sections);
}

const DeletedTopicRecord* FindDeletedTopic(const MetadataImage& image, const std::string& name) {
  return DeletedTopicsOf(image).by_name().Find(name);
}

ReplicaList UnawareOf(const DeletedTopicRecord& deleted, const MetadataImage& image) {
  ReplicaList nodes = deleted.unaware;
  std::erase_if(nodes, [&image](NodeId node) { return image.FindBroker(node) == nullptr; });
  return nodes;
}

}  // namespace quorate::metadata
