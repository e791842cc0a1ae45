#include "journal/catalog/catalog_codec.h"

#include <utility>
#include <vector>

#include "base/little_endian.h"
#include "journal/catalog/damaged_ranges.h"
#include "quorate/limits.h"

namespace quorate::journal {
namespace {

enum class EntryType : uint8_t { kPartition = 1, kRemoval = 2 };
constexpr uint8_t kSweepFlag = 1;
constexpr uint8_t kEpochsFellFlag = 2;
constexpr size_t kDamageBytesMax = 1024;

void AppendKey(EntryType type, const PartitionKey& key, absl::string_view topic, std::string* out) {
  AppendLittleEndian(static_cast<uint8_t>(type), out);
  AppendLittleEndian(key.topic.high(), out);
  AppendLittleEndian(key.topic.low(), out);
  AppendLittleEndian(key.partition, out);
  AppendLittleEndian(static_cast<uint16_t>(topic.size()), out);
  out->append(topic.data(), topic.size());
}

// Reads `count` elements, but no more than the remaining bytes can hold, so a corrupt count allocates no memory.
template <typename T, typename F>
bool TakeList(ByteReader* reader, std::vector<T>* out, F take) {
  const auto count = reader->Take<uint32_t>();
  for (uint32_t i = 0; i < count && reader->ok(); ++i) out->push_back(take());
  return reader->ok();
}

bool TakePartition(ByteReader* reader, PartitionLog* log) {
  log->as_of = reader->Take<uint64_t>();
  log->start = Offset(reader->Take<int64_t>());
  log->high_watermark = Offset(reader->Take<int64_t>());
  log->end = Offset(reader->Take<int64_t>());
  log->cleaned_to = Offset(reader->Take<int64_t>());
  const auto flags = reader->Take<uint8_t>();
  log->sweep = (flags & kSweepFlag) != 0;
  log->epochs_fell = (flags & kEpochsFellFlag) != 0;
  log->damage = DecodeDamage(reader->TakeString<uint16_t>(kDamageBytesMax), &log->damaged);
  // Release 0.2.0 doesn't update the damage text when it moves the start or the end.
  RemoveRange({Offset(0), log->start}, &log->damaged);
  RemoveRange({log->end, Offset(INT64_MAX)}, &log->damaged);
  TakeList(reader, &log->epochs, [&] {
    const Epoch epoch(reader->Take<int32_t>());
    return EpochStart{epoch, Offset(reader->Take<int64_t>())};
  });
  TakeList(reader, &log->files, [&] { return TakeLogFile(reader); });
  TakeList(reader, &log->runs, [&] {
    Run run;
    run.position = reader->Take<uint64_t>();
    run.bytes = reader->Take<uint64_t>();
    run.first = Offset(reader->Take<int64_t>());
    run.last = Offset(reader->Take<int64_t>());
    return run;
  });
  TakeList(reader, &log->notes, [&] {
    Note note;
    note.offset = Offset(reader->Take<int64_t>());
    note.position = reader->Take<uint64_t>();
    note.bytes = reader->Take<uint32_t>();
    return note;
  });
  return reader->ok() && log->start <= log->high_watermark && log->high_watermark <= log->end;
}

}  // namespace

void AppendPartition(const PartitionKey& key, const PartitionLog& log, uint64_t as_of, std::string* out) {
  AppendKey(EntryType::kPartition, key, log.topic, out);
  AppendLittleEndian(as_of, out);
  AppendLittleEndian(log.start.value(), out);
  AppendLittleEndian(log.high_watermark.value(), out);
  AppendLittleEndian(log.end.value(), out);
  AppendLittleEndian(log.cleaned_to.value(), out);
  const int flags = (log.sweep ? kSweepFlag : 0) | (log.epochs_fell ? kEpochsFellFlag : 0);
  AppendLittleEndian(static_cast<uint8_t>(flags), out);
  const std::string damage = EncodeDamage(log.damaged, log.damage).substr(0, kDamageBytesMax);
  AppendLittleEndian(static_cast<uint16_t>(damage.size()), out);
  out->append(damage.data(), damage.size());
  AppendLittleEndian(static_cast<uint32_t>(log.epochs.size()), out);
  for (const EpochStart& epoch : log.epochs) {
    AppendLittleEndian(epoch.epoch.value(), out);
    AppendLittleEndian(epoch.start.value(), out);
  }
  AppendLittleEndian(static_cast<uint32_t>(log.files.size()), out);
  for (const LogFile& file : log.files) AppendLogFile(file, out);
  AppendLittleEndian(static_cast<uint32_t>(log.runs.size()), out);
  for (const Run& run : log.runs) {
    AppendLittleEndian(run.position, out);
    AppendLittleEndian(run.bytes, out);
    AppendLittleEndian(run.first.value(), out);
    AppendLittleEndian(run.last.value(), out);
  }
  AppendLittleEndian(static_cast<uint32_t>(log.notes.size()), out);
  for (const Note& note : log.notes) {
    AppendLittleEndian(note.offset.value(), out);
    AppendLittleEndian(note.position, out);
    AppendLittleEndian(note.bytes, out);
  }
}

void AppendRemoval(const Removal& removal, std::string* out) {
  AppendKey(EntryType::kRemoval, removal.key, removal.topic, out);
}

bool ReadEntries(absl::string_view block, Catalog* catalog) {
  ByteReader reader(block);
  while (!reader.AtEnd()) {
    const auto type = reader.Take<uint8_t>();
    const auto high = reader.Take<uint64_t>();
    const auto low = reader.Take<uint64_t>();
    const PartitionKey key{Uuid(high, low), reader.Take<int32_t>()};
    std::string topic(reader.TakeString<uint16_t>(limits::kTopicNameBytesMax));
    if (!reader.ok()) return false;
    if (type == static_cast<uint8_t>(EntryType::kRemoval)) {
      catalog->removals.push_back(Removal{key, std::move(topic)});
      continue;
    }
    PartitionLog log;
    log.topic = std::move(topic);
    if (type != static_cast<uint8_t>(EntryType::kPartition) || !TakePartition(&reader, &log)) return false;
    if (!catalog->partitions.emplace(key, std::move(log)).second) return false;
  }
  return true;
}

}  // namespace quorate::journal
