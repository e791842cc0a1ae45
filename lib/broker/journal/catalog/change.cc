#include "broker/journal/catalog/change.h"

#include "base/little_endian.h"
#include "quorate/limits.h"

namespace quorate::journal {

std::string EncodeChange(const Change& change) {
  std::string out;
  AppendLittleEndian(static_cast<uint32_t>(change.type), &out);
  AppendLittleEndian(change.epoch.value(), &out);
  AppendLittleEndian(change.offset.value(), &out);
  AppendLittleEndian(change.segment_base.value(), &out);
  AppendLittleEndian(change.segment_bytes, &out);
  AppendLittleEndian(static_cast<uint16_t>(change.topic.size()), &out);
  out.append(change.topic);
  if (change.type == Change::Type::kReplace) {
    AppendLogSegment(change.segment, &out);
    AppendLittleEndian(change.cleaned_to.value(), &out);
    if (change.purged_to > Offset(0)) AppendLittleEndian(change.purged_to.value(), &out);
  }
  if (change.type == Change::Type::kImport) {
    AppendLittleEndian(change.start.value(), &out);
    for (const EpochStart& epoch : change.epochs) {
      AppendLittleEndian(epoch.epoch.value(), &out);
      AppendLittleEndian(epoch.start.value(), &out);
    }
    for (const LogSegment& segment : change.segments) AppendLogSegment(segment, &out);
  }
  if (change.type == Change::Type::kDamage) out.append(change.damage);
  return out;
}

std::optional<Change> DecodeChange(absl::string_view bytes) {
  ByteReader reader(bytes);
  Change change;
  const auto type = reader.Take<uint32_t>();
  change.type = static_cast<Change::Type>(type);
  change.epoch = Epoch(reader.Take<int32_t>());
  change.offset = Offset(reader.Take<int64_t>());
  change.segment_base = Offset(reader.Take<int64_t>());
  change.segment_bytes = reader.Take<uint64_t>();
  change.topic = std::string(reader.TakeString<uint16_t>(limits::kTopicNameBytesMax));
  if (change.type == Change::Type::kReplace) {
    change.segment = TakeLogSegment(&reader);
    change.cleaned_to = Offset(reader.Take<int64_t>());
    if (!reader.AtEnd()) change.purged_to = Offset(reader.Take<int64_t>());
  }
  if (change.type == Change::Type::kImport) {
    change.start = Offset(reader.Take<int64_t>());
    while (reader.ok() && change.epochs.size() < change.segment_bytes)
      change.epochs.push_back({Epoch(reader.Take<int32_t>()), Offset(reader.Take<int64_t>())});
    while (reader.ok() && !reader.AtEnd()) change.segments.push_back(TakeLogSegment(&reader));
  }
  while (change.type == Change::Type::kDamage && reader.ok() && !reader.AtEnd()) {
    change.damage.push_back(static_cast<char>(reader.Take<uint8_t>()));
  }
  const bool known =
      type >= static_cast<uint32_t>(Change::Type::kCreate) && type <= static_cast<uint32_t>(Change::Type::kPurge);
  if (!known || !reader.AtEnd()) return std::nullopt;
  return change;
}

}  // namespace quorate::journal
