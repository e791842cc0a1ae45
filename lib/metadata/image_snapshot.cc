#include "metadata/image_snapshot.h"

#include <cstdint>
#include <tuple>
#include <type_traits>
#include <variant>

#include "absl/strings/str_cat.h"
#include "metadata/image_builder.h"
#include "metadata/record_codec.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::metadata {
namespace {

bool IsState(const Record& record) {
  const auto* config = std::get_if<ConfigRecord>(&record);
  if (config != nullptr && !config->value) return false;  // it removes
  if (const auto* pin = std::get_if<PinRecord>(&record)) return !pin->removes();
  if (const auto* refusals = std::get_if<RefusalsRecord>(&record)) return !refusals->removes();
  if (const auto* history = std::get_if<NodeHistoryRecord>(&record)) return !history->removes();
  if (const auto* group = std::get_if<RaftGroupRecord>(&record)) return !group->removes();
  if (const auto* deleted = std::get_if<DeletedTopicRecord>(&record)) return !deleted->removes();
  if (const auto* acl = std::get_if<AclRecord>(&record)) return !acl->removed;
  if (const auto* term = std::get_if<TermRecord>(&record)) return !term->removed;
  if (const auto* quota = std::get_if<ClientQuotaRecord>(&record)) return quota->value.has_value();
  if (const auto* user = std::get_if<ScramCredentialRecord>(&record)) return user->credential.has_value();
  return std::visit([](const auto& r) { return ImageSections::kInSnapshots<std::remove_cvref_t<decltype(r)>>; },
                    record);
}

absl::Status LoadOne(absl::string_view bytes, ImageBuilder& builder) {
  absl::StatusOr<Record> record = DecodeRecord(bytes);
  if (!record.ok()) return record.status();
  if (!IsState(*record)) {
    return MakeError(Reason::kCorruption, Outcome::kUnknown,
                     absl::StrCat("a ", RecordName(*record), " has no place in a snapshot"));
  }
  return builder.Replay(*record);
}

}  // namespace

absl::StatusOr<std::optional<std::string>> ImageSnapshotSource::Next() {
  const Record* const record = records_.Next();
  if (record == nullptr) return std::optional<std::string>();
  std::string bytes = EncodeRecord(*record);
  if (bytes.size() > limits::kSnapshotRecordBytesMax) {
    return MakeError(
        Reason::kTooLarge, Outcome::kNotApplied,
        absl::StrCat("a ", RecordName(*record), " of ", bytes.size(), " bytes doesn't fit into a snapshot, ",
                     "whose records have at most ", limits::kSnapshotRecordBytesMax));
  }
  return std::optional<std::string>(std::move(bytes));
}

absl::StatusOr<MetadataImagePtr> LoadImage(SnapshotRecords& records, LogPosition position) {
  ImageBuilder builder(MetadataImage::Empty(), ImageBuilder::Delta::kNone);
  for (uint64_t number = 0;; ++number) {
    absl::StatusOr<std::optional<absl::string_view>> bytes = records.Next();
    if (!bytes.ok()) return bytes.status();
    if (!bytes->has_value()) break;
    if (absl::Status loaded = LoadOne(**bytes, builder); !loaded.ok()) {
      return MakeError(Reason::kCorruption, Outcome::kUnknown,
                       absl::StrCat("record ", number, " of the snapshot at offset ", position.end.value(),
                                    " can't be loaded: ", loaded.message()));
    }
  }
  return std::move(builder).Build({position.end, position.epoch}).image;
}

// ---- Image records --------------------------------------------------------------------------------------------------

const Record* ImageRecords::Next() {
  // Nearly all records are partitions in a row, which share their lists.
  auto* const partition = record_.has_value() ? std::get_if<PartitionRecord>(&*record_) : nullptr;
  if (partition != nullptr && std::get<TopicsSection::Cursor>(cursors_).NextPartition(state_, *partition)) {
    return &*record_;
  }
  record_.reset();
  size_t section = 0;
  const auto take = [&](auto& cursor) {
    if (section++ != section_ || record_.has_value()) return;
    record_ = cursor.Next(state_);
    if (!record_.has_value()) ++section_;
  };
  std::apply([&take](auto&... cursor) { (take(cursor), ...); }, cursors_);
  return record_.has_value() ? &*record_ : nullptr;
}

void ForEachRecord(const MetadataImage& image, absl::FunctionRef<bool(const Record&)> visit) {
  ImageRecords records(image);
  for (const Record* record = records.Next(); record != nullptr; record = records.Next()) {
    if (!visit(*record)) return;
  }
}

}  // namespace quorate::metadata
