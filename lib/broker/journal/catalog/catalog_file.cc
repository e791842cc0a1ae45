#include "broker/journal/catalog/catalog_file.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "broker/journal/catalog/append_times.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/catalog/damaged_ranges.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::journal {

namespace {

// The encoding of a catalog's entries. Integers are little-endian (docs/internals/formats/catalog.md).

enum class EntryType : uint8_t { kPartition = 1, kRemoval = 2 };
constexpr uint8_t kSweepFlag = 1;
constexpr uint8_t kEpochsFellFlag = 2;
constexpr uint8_t kPurgedFlag = 4;
constexpr size_t kDamageBytesMax = 1024;

void AppendKey(EntryType type, const PartitionKey& key, absl::string_view topic, std::string* out) {
  AppendLittleEndian(static_cast<uint8_t>(type), out);
  AppendLittleEndian(key.topic.high(), out);
  AppendLittleEndian(key.topic.low(), out);
  AppendLittleEndian(key.partition, out);
  AppendLittleEndian(static_cast<uint16_t>(topic.size()), out);
  out->append(topic.data(), topic.size());
}

// Reads a count, and then that many elements. Reading stops at the end of the input, so a corrupt count can't exhaust
// memory.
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
  if ((flags & kPurgedFlag) != 0) log->purged_to = Offset(reader->Take<int64_t>());
  log->damage = DecodeDamage(reader->TakeString<uint16_t>(kDamageBytesMax), &log->damaged);
  // Release 0.2.0 could record damage below the log's start or beyond its end, so clip the damaged ranges.
  RemoveRange({Offset(0), log->start}, &log->damaged);
  RemoveRange({log->end, Offset(INT64_MAX)}, &log->damaged);
  TakeList(reader, &log->epochs, [&] {
    const Epoch epoch(reader->Take<int32_t>());
    return EpochStart{epoch, Offset(reader->Take<int64_t>())};
  });
  TakeList(reader, &log->segments, [&] { return TakeLogSegment(reader); });
  TakeList(reader, &log->runs, [&] {
    Run run;
    run.position = reader->Take<uint64_t>();
    run.bytes = reader->Take<uint64_t>();
    run.first = Offset(reader->Take<int64_t>());
    run.last = Offset(reader->Take<int64_t>());
    return run;
  });
  TakeList(reader, &log->snapshots, [&] {
    ProducerSnapshot snapshot;
    snapshot.offset = Offset(reader->Take<int64_t>());
    snapshot.position = reader->Take<uint64_t>();
    snapshot.bytes = reader->Take<uint32_t>();
    return snapshot;
  });
  return reader->ok() && log->start <= log->high_watermark && log->high_watermark <= log->end;
}

// Appends one partition's catalog entry to `out`. All journal frames before position `as_of` must be applied to `log`.
void AppendPartition(const PartitionKey& key, const PartitionLog& log, uint64_t as_of, std::string* out) {
  AppendKey(EntryType::kPartition, key, log.topic, out);
  AppendLittleEndian(as_of, out);
  AppendLittleEndian(log.start.value(), out);
  AppendLittleEndian(log.high_watermark.value(), out);
  AppendLittleEndian(log.end.value(), out);
  AppendLittleEndian(log.cleaned_to.value(), out);
  const int flags = (log.sweep || log.direct ? kSweepFlag : 0) | (log.epochs_fell ? kEpochsFellFlag : 0) |
                    (log.purged_to > Offset(0) ? kPurgedFlag : 0);
  AppendLittleEndian(static_cast<uint8_t>(flags), out);
  if ((flags & kPurgedFlag) != 0) AppendLittleEndian(log.purged_to.value(), out);
  const std::string damage = EncodeDamage(log.damaged, log.damage).substr(0, kDamageBytesMax);
  AppendLittleEndian(static_cast<uint16_t>(damage.size()), out);
  out->append(damage.data(), damage.size());
  AppendLittleEndian(static_cast<uint32_t>(log.epochs.size()), out);
  for (const EpochStart& epoch : log.epochs) {
    AppendLittleEndian(epoch.epoch.value(), out);
    AppendLittleEndian(epoch.start.value(), out);
  }
  AppendLittleEndian(static_cast<uint32_t>(log.segments.size()), out);
  for (const LogSegment& segment : log.segments) AppendLogSegment(segment, out);
  AppendLittleEndian(static_cast<uint32_t>(log.runs.size()), out);
  for (const Run& run : log.runs) {
    AppendLittleEndian(run.position, out);
    AppendLittleEndian(run.bytes, out);
    AppendLittleEndian(run.first.value(), out);
    AppendLittleEndian(run.last.value(), out);
  }
  AppendLittleEndian(static_cast<uint32_t>(log.snapshots.size()), out);
  for (const ProducerSnapshot& snapshot : log.snapshots) {
    AppendLittleEndian(snapshot.offset.value(), out);
    AppendLittleEndian(snapshot.position, out);
    AppendLittleEndian(snapshot.bytes, out);
  }
}

void AppendRemoval(const Removal& removal, std::string* out) {
  AppendKey(EntryType::kRemoval, removal.key, removal.topic, out);
}

// Adds the entries of one block to `catalog`. Returns false if they are malformed.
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

constexpr uint32_t kMagic = 0x314b5251;  // "QRK1"
constexpr uint32_t kVersion = 1;
constexpr size_t kHeaderSumAt = CatalogHeader::kBytes - sizeof(uint32_t);
constexpr size_t kBlockHeadBytes = 8;           // u32 length, u32 CRC-32C
constexpr size_t kBlockTargetBytes = 1u << 20;  // a block ends once its entries reach this size
constexpr size_t kBlockBytesMax = 1u << 28;
// TakeSlice encodes this many partitions per call. The number is small, because TakeSlice runs under the catalog's
// lock, which the journal's writer needs too.
constexpr int kEntriesPerSlice = 256;

std::string EncodeHeader(const CatalogHeader& header, DirectoryId id) {
  std::string out;
  AppendLittleEndian(kMagic, &out);
  AppendLittleEndian(kVersion, &out);
  AppendLittleEndian(id.value().high(), &out);
  AppendLittleEndian(id.value().low(), &out);
  AppendLittleEndian(header.replay_from, &out);
  AppendLittleEndian(header.needs_from, &out);
  AppendLittleEndian(header.complete_to, &out);
  AppendLittleEndian(header.broker_epoch, &out);
  AppendLittleEndian(header.bytes, &out);
  out.resize(kHeaderSumAt);
  AppendLittleEndian(Crc32c(out), &out);
  return out;
}

// Writes the catalog's entries to the file, in checksummed blocks.
class BlockWriter {
 public:
  explicit BlockWriter(File* file) : file_(file) {}
  std::string* entries() { return &entries_; }
  [[nodiscard]] uint64_t end() const { return end_; }

  absl::Status Flush() {
    if (entries_.empty()) return absl::OkStatus();
    std::string head;
    AppendLittleEndian(static_cast<uint32_t>(entries_.size()), &head);
    AppendLittleEndian(Crc32c(entries_), &head);
    const absl::string_view parts[] = {head, entries_};
    if (absl::Status status = file_->WriteAt(end_, parts); !status.ok()) return status;
    end_ += head.size() + entries_.size();
    entries_.clear();
    return absl::OkStatus();
  }

 private:
  File* const file_;
  uint64_t end_ = CatalogHeader::kBytes;
  std::string entries_;
};

void AddNeeds(const PartitionLog& log, WrittenCatalog* written) {
  if (!log.unusable) {
    written->needs_from = std::min(written->needs_from, log.OldestPosition());
    return;
  }
  for (const Run& run : log.runs) written->pinned.push_back(run.position);
  for (const ProducerSnapshot& snapshot : log.snapshots) {
    if (snapshot.position != 0) written->pinned.push_back(snapshot.position);
  }
}

// Encodes the partitions after the key `*last` into `out` and `times`, at most kEntriesPerSlice of them. Returns false
// when none are left.
bool TakeSlice(const Catalog& catalog, const AppendTime& time, std::optional<PartitionKey>* last,
               WrittenCatalog* written, std::string* out, std::string* times) {
  auto next = last->has_value() ? catalog.partitions.upper_bound(**last) : catalog.partitions.begin();
  for (int i = 0; i < kEntriesPerSlice && next != catalog.partitions.end(); ++i, ++next) {
    AddNeeds(next->second, written);
    AppendPartition(next->first, next->second, catalog.applied, out);
    EncodeAppendTimes(next->second, time, times);
    *last = next->first;
    if (out->size() >= kBlockTargetBytes) return true;
  }
  return next != catalog.partitions.end();
}

absl::Status WriteEntries(SharedCatalog* catalog, const AppendTime& time, BlockWriter* writer, CatalogHeader* header,
                          WrittenCatalog* written) {
  catalog->With([&](const Catalog& now) {
    header->replay_from = written->replay_from = written->needs_from = now.applied;
    header->broker_epoch = now.broker_epoch.value_or(-1);
    for (const Removal& removal : now.removals) AppendRemoval(removal, writer->entries());
  });
  std::optional<PartitionKey> last;
  std::string times;
  for (bool more = true; more;) {
    more = catalog->With(
        [&](const Catalog& now) { return TakeSlice(now, time, &last, written, writer->entries(), &times); });
    if (more && writer->entries()->size() < kBlockTargetBytes) continue;
    if (absl::Status status = writer->Flush(); !status.ok()) return status;
  }
  header->bytes = written->bytes = writer->end();
  *writer->entries() = std::move(times);  // the trailer
  return writer->Flush();
}

// Reads the block at `at`, which must not extend beyond `end`.
absl::Status ReadBlock(File* file, const std::string& path, uint64_t at, uint64_t end, std::string* bytes) {
  if (absl::Status status = file->ReadAt(at, kBlockHeadBytes, bytes); !status.ok()) return status;
  if (bytes->size() != kBlockHeadBytes) return CorruptionError(path, at, "it ends before its last entry");
  const auto length = ReadLittleEndian<uint32_t>(bytes->data());
  const auto sum = ReadLittleEndian<uint32_t>(bytes->data() + sizeof(uint32_t));
  if (length > kBlockBytesMax || at + kBlockHeadBytes + length > end) {
    return CorruptionError(path, at, "a block is longer than the file");
  }
  if (absl::Status status = file->ReadAt(at + kBlockHeadBytes, length, bytes); !status.ok()) return status;
  if (bytes->size() != length || Crc32c(*bytes) != sum) return CorruptionError(path, at, "a block's checksum is wrong");
  return absl::OkStatus();
}

// A missing or damaged trailer is no error, because CompleteAppendTimes can do without it.
absl::Status ReadTrailer(File* file, const std::string& path, uint64_t at, Catalog* catalog) {
  const absl::StatusOr<uint64_t> size = file->Size();
  if (!size.ok()) return size.status();
  std::string times;
  const absl::Status status = *size > at ? ReadBlock(file, path, at, *size, &times) : absl::OkStatus();
  if (status.ok()) DecodeAppendTimes(times, catalog);
  return ReasonOf(status) == Reason::kCorruption ? absl::OkStatus() : status;
}

absl::StatusOr<CatalogHeader> ReadHeader(File* file, const std::string& path, DirectoryId id) {
  std::string bytes;
  if (absl::Status status = file->ReadAt(0, CatalogHeader::kBytes, &bytes); !status.ok()) return status;
  if (bytes.size() != CatalogHeader::kBytes || ReadLittleEndian<uint32_t>(bytes.data() + kHeaderSumAt) !=
                                                   Crc32c(absl::string_view(bytes).substr(0, kHeaderSumAt))) {
    return CorruptionError(path, 0, "the header's checksum is wrong");
  }
  ByteReader reader(bytes);
  const auto magic = reader.Take<uint32_t>();
  const auto version = reader.Take<uint32_t>();
  const auto high = reader.Take<uint64_t>();
  const auto low = reader.Take<uint64_t>();
  CatalogHeader header;
  header.replay_from = reader.Take<uint64_t>();
  header.needs_from = reader.Take<uint64_t>();
  header.complete_to = reader.Take<uint64_t>();
  header.broker_epoch = reader.Take<int64_t>();
  header.bytes = reader.Take<uint64_t>();
  if (magic != kMagic || version == 0) return CorruptionError(path, 0, "the file doesn't have a catalog's header");
  if (version > kVersion) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat(path, " has version ", version, ", but this release reads only versions up to ",
                                  kVersion, ": start the release that wrote it, or a later one"));
  }
  if (Uuid(high, low) != id.value()) return CorruptionError(path, 0, "it belongs to another data directory");
  return header;
}

}  // namespace

absl::StatusOr<WrittenCatalog> WriteCatalog(FileSystem* files, const std::string& directory, DirectoryId id,
                                            SharedCatalog* catalog, absl::FunctionRef<uint64_t()> durable_end,
                                            const AppendTime& now) {
  const std::string temporary = JoinPath(directory, kTemporaryCatalogName);
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(temporary, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  BlockWriter writer(file->get());
  CatalogHeader header;
  WrittenCatalog written;
  if (absl::Status status = WriteEntries(catalog, now, &writer, &header, &written); !status.ok()) return status;
  std::sort(written.pinned.begin(), written.pinned.end());
  header.needs_from =
      written.pinned.empty() ? written.needs_from : std::min(written.needs_from, written.pinned.front());
  header.complete_to = durable_end();
  const std::string head = EncodeHeader(header, id);
  if (absl::Status status = (*file)->WriteAt(0, {head}); !status.ok()) return status;
  if (absl::Status status = (*file)->Sync(); !status.ok()) return status;
  const std::string path = JoinPath(directory, CatalogName(header.replay_from));
  if (absl::Status status = files->Rename(temporary, path); !status.ok()) return status;
  if (absl::Status status = files->SyncDirectory(directory); !status.ok()) return status;
  return written;
}

absl::StatusOr<CatalogHeader> ReadCatalogHeader(FileSystem* files, const std::string& path, DirectoryId id) {
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  return ReadHeader(file->get(), path, id);
}

absl::StatusOr<CatalogHeader> ReadCatalog(FileSystem* files, const std::string& path, DirectoryId id,
                                          Catalog* catalog) {
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  const absl::StatusOr<CatalogHeader> header = ReadHeader(file->get(), path, id);
  if (!header.ok()) return header.status();
  std::string bytes;
  for (uint64_t at = CatalogHeader::kBytes; at < header->bytes;) {
    if (absl::Status status = ReadBlock(file->get(), path, at, header->bytes, &bytes); !status.ok()) return status;
    if (!ReadEntries(bytes, catalog)) return CorruptionError(path, at, "a block's entries are malformed");
    at += kBlockHeadBytes + bytes.size();
  }
  if (absl::Status status = ReadTrailer(file->get(), path, header->bytes, catalog); !status.ok()) return status;
  if (header->broker_epoch >= 0) catalog->broker_epoch = header->broker_epoch;
  catalog->applied = header->replay_from;
  return *header;
}

}  // namespace quorate::journal
