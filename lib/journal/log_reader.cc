#include "journal/log_reader.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "journal/errors.h"
#include "journal/journal_format.h"
#include "journal/names.h"
#include "journal/stored_batches.h"
#include "journal/tail.h"
#include "wire/record_batch.h"

namespace quorate::journal {
namespace {

constexpr int kAttempts = 16;                  // what is read may settle, and settle again, meanwhile
constexpr size_t kCheckedPartsMax = 1u << 14;  // per file
constexpr size_t kPartBytesMax = 4u << 20;     // read into memory at once, unless one batch is larger

Piece MakePiece(std::string bytes, absl::string_view* part) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  *part = *owner;
  return Piece{owner, *part};
}

}  // namespace

LogReader::LogReader(const JournalOptions& options, JournalSegments* segments, const SharedCatalog* catalog)
    : files_(options.files),
      directory_(options.path),
      codec_(options.directory_id),
      segments_(segments),
      catalog_(catalog),
      open_(options.open_files / 2) {}

absl::StatusOr<LogReader::Source> LogReader::FindSource(const PartitionKey& key, Offset from, size_t max_bytes) const {
  return catalog_->With([&](const Catalog& catalog) -> absl::StatusOr<Source> {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return InvalidError(absl::StrCat("there is no partition ", key.topic.ToString()));
    if (from < log->start || from > log->end) {
      return InvalidError(absl::StrCat("offset ", from.value(), " isn't between the start ", log->start.value(),
                                       " and the end ", log->end.value()));
    }
    Source source;
    source.generation = log->generation;
    source.directory = JoinPath(directory_, PartitionDirectoryName(log->topic, key.partition));
    if (from == log->end) return source;
    const bool in_files = !log->files.empty() && (log->runs.empty() || from < log->runs.front().first);
    if (in_files) {
      auto next = std::upper_bound(log->files.begin(), log->files.end(), from,
                                   [](Offset offset, const LogFile& file) { return offset < file.base; });
      if (next != log->files.begin()) --next;
      source.kind = Source::Kind::kFile;
      source.file = *next;
      source.file_end = log->FileEnd(static_cast<size_t>(next - log->files.begin()));
      if (!log->epochs_fell) source.epochs = log->epochs;
      return source;
    }
    auto run = std::lower_bound(log->runs.begin(), log->runs.end(), from,
                                [](const Run& candidate, Offset offset) { return candidate.last < offset; });
    for (size_t bytes = 0; run != log->runs.end() && (bytes == 0 || bytes + run->bytes <= max_bytes); ++run) {
      source.kind = Source::Kind::kJournal;
      source.runs.push_back(*run);
      bytes += run->bytes;
    }
    return source;
  });
}

bool LogReader::StillThere(const PartitionKey& key, const Source& source) const {
  return catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log != nullptr && log->generation == source.generation;
  });
}

absl::StatusOr<std::vector<Piece>> LogReader::Read(const PartitionKey& key, Offset from, size_t max_bytes) {
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const absl::StatusOr<Source> source = FindSource(key, from, max_bytes);
    if (!source.ok()) return source.status();
    if (source->kind == Source::Kind::kNothing) return std::vector<Piece>();
    absl::StatusOr<std::optional<std::vector<Piece>>> pieces = source->kind == Source::Kind::kJournal
                                                                   ? ReadRuns(*source, from, max_bytes)
                                                                   : ReadFile(key, *source, from, max_bytes);
    if (!pieces.ok()) return pieces.status();
    if (!pieces->has_value()) continue;
    if (!(*pieces)->empty()) return **std::move(pieces);
    // All that the file has lies before `from`: the batch is the first one behind it.
    from = source->kind == Source::Kind::kFile ? AfterFile(key, source->file, from) : from + 1;
  }
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "what is to be read moves all the time; read again");
}

Offset LogReader::AfterFile(const PartitionKey& key, const LogFile& file, Offset from) const {
  return catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr) return from;
    for (size_t i = 0; i < log->files.size(); ++i) {
      if (log->files[i].base == file.base) return std::max(from, log->FileEnd(i));
    }
    return from;
  });
}

absl::StatusOr<std::optional<std::string>> LogReader::ReadRun(const Run& run, std::string* path,
                                                              uint64_t* position) const {
  const std::optional<JournalSegment> segment = segments_->Find(run.position);
  if (!segment.has_value()) return std::nullopt;
  *path = segment->path;
  *position = run.position - segment->position;
  // The frame's checksum covers what the batches' own leave out.
  const uint64_t frame = run.position - FrameHeader::kBytes;
  std::string bytes;
  const size_t length = FrameHeader::kBytes + run.bytes;
  if (absl::Status status = segment->file->ReadAt(frame - segment->position, length, &bytes); !status.ok()) {
    return status;
  }
  const std::optional<FrameHeader> header = FrameCodec::Peek(bytes, frame);
  const bool whole = header.has_value() && bytes.size() == length && header->body_bytes == run.bytes;
  if (!whole || !codec_.IsValid(*header, bytes)) {
    return CorruptionError(*path, *position, "the checksum over the batches' headers is wrong");
  }
  return bytes.substr(FrameHeader::kBytes);
}

// How much of a run counts: batches behind the last one were truncated.
size_t LogReader::CountedBytes(const Run& run, absl::string_view bytes) {
  size_t length = 0;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&bytes)) {
    if (batch->header.base_offset > run.last.value()) break;
    length += batch->bytes.size();
  }
  return length;
}

absl::StatusOr<std::string> LogReader::ReadToSettle(const Run& run, std::string* raw) const {
  std::string path;
  uint64_t position = 0;
  absl::StatusOr<std::optional<std::string>> bytes = ReadRun(run, &path, &position);
  if (ReasonOf(bytes.status()) == Reason::kCorruption) {
    const std::optional<JournalSegment> segment = segments_->Find(run.position);
    if (segment.has_value()) segment->file->ReadAt(position, run.bytes, raw).IgnoreError();
  }
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return CorruptionError(directory_, run.position, "a part of the journal is gone");
  (*bytes)->resize(CountedBytes(run, **bytes));
  return **std::move(bytes);
}

absl::StatusOr<std::optional<std::vector<Piece>>> LogReader::ReadRuns(const Source& source, Offset from,
                                                                      size_t max_bytes) const {
  std::vector<Piece> pieces;
  for (const Run& run : source.runs) {
    std::string path;
    uint64_t position = 0;
    absl::StatusOr<std::optional<std::string>> bytes = ReadRun(run, &path, &position);
    if (bytes.ok() && !bytes->has_value()) return std::nullopt;
    absl::Status status = bytes.status();
    absl::string_view all;
    Piece piece;
    if (status.ok()) {
      piece = MakePiece(**std::move(bytes), &all);
      piece.memory = SelectBatches(all.substr(0, CountedBytes(run, all)), from, max_bytes);
      const auto skipped = static_cast<uint64_t>(piece.memory.empty() ? 0 : piece.memory.data() - all.data());
      const BatchCheck check = CheckBatches(piece.memory, piece.memory.size(), {Offset(0), run.last + 1, {}});
      if (!check.problem.empty()) status = CorruptionError(path, position + skipped + check.good_bytes, check.problem);
      piece.memory = piece.memory.substr(0, check.good_bytes);
    }
    if (!piece.memory.empty()) pieces.push_back(std::move(piece));
    // What came before the damage can be served.
    if (!status.ok() && pieces.empty()) return status;
    if (!status.ok()) break;
  }
  return pieces;
}

absl::StatusOr<std::optional<BatchPlace>> LogReader::Locate(const OpenLog& open, const Source& source, Offset offset) {
  const LogFile& log = source.file;
  HeaderReader headers(open.file.get(), open.path, log.bytes, source.file_end);
  if (open.next_position > 0 && offset == open.next) {
    return FindBatch(std::move(headers), offset, open.next_position, open.next);
  }
  const std::optional<IndexEntry> hint =
      open.index == nullptr ? std::nullopt : LookUp(open.index.get(), log.base, offset);
  if (hint.has_value() && static_cast<uint64_t>(hint->position) < log.bytes) {
    const auto position = static_cast<uint64_t>(hint->position);
    const absl::StatusOr<wire::BatchHeader> there = headers.At(position);
    const bool good = there.ok() && there->base_offset <= offset.value() &&
                      there->last_offset() == (log.base + hint->relative_offset).value();
    if (good) return FindBatch(std::move(headers), offset, position, Offset(there->base_offset));
  }
  return FindBatch(std::move(headers), offset, 0, log.base);
}

absl::StatusOr<std::optional<OpenLog>> LogReader::OpenFile(const PartitionKey& key, const Source& source) const {
  OpenLog log;
  log.generation = source.generation;
  absl::StatusOr<std::unique_ptr<File>> file =
      OpenLogFile(files_, source.directory, source.file, kLogSuffix, &log.path);
  std::string index_path;
  absl::StatusOr<std::unique_ptr<File>> index =
      OpenLogFile(files_, source.directory, source.file, kIndexSuffix, &index_path);
  if (index.ok()) log.index = *std::move(index);
  // A name may have gone to another file between the look into the catalog and here.
  if (!StillThere(key, source)) return std::nullopt;
  if (!file.ok()) return file.status();
  log.file = *std::move(file);
  return log;
}

absl::StatusOr<std::optional<std::vector<Piece>>> LogReader::ReadFile(const PartitionKey& key, const Source& source,
                                                                      Offset from, size_t max_bytes) {
  OpenLog* log = open_.Find(key, source.file.base, source.generation);
  if (log == nullptr) {
    absl::StatusOr<std::optional<OpenLog>> opened = OpenFile(key, source);
    if (!opened.ok()) return opened.status();
    if (!opened->has_value()) return std::nullopt;
    log = open_.Add(key, source.file.base, **std::move(opened));
  }
  // Parts that were checked, one behind the other, are one range of the file.
  Piece range{log->file, {}, log->file.get(), 0, 0};
  for (auto part = log->checked.find(from); part != log->checked.end(); part = log->checked.find(part->second.next)) {
    if (range.length + part->second.length > max_bytes) break;
    if (range.length == 0) range.position = part->second.position;
    range.length += part->second.length;
  }
  if (range.length > 0) return std::vector<Piece>{std::move(range)};
  absl::StatusOr<Piece> piece = ReadPart(log, source, from, max_bytes);
  if (!piece.ok()) return piece.status();
  std::vector<Piece> pieces;
  if (!piece->memory.empty()) pieces.push_back(*std::move(piece));
  return pieces;
}

absl::StatusOr<Piece> LogReader::ReadPart(OpenLog* log, const Source& source, Offset from, size_t max_bytes) const {
  const absl::StatusOr<std::optional<BatchPlace>> place = Locate(*log, source, from);
  if (!place.ok()) return place.status();
  if (!place->has_value()) return Piece();
  const uint64_t position = (*place)->position;
  const uint64_t wanted = std::max<uint64_t>((*place)->header.size(), std::min(max_bytes, kPartBytesMax));
  std::string bytes;
  const uint64_t length = std::min(wanted, source.file.bytes - position);
  const uint64_t with_next = std::min(length + wire::kBatchHeaderBytes, source.file.bytes - position);
  if (absl::Status status = log->file->ReadAt(position, with_next, &bytes); !status.ok()) return status;
  absl::string_view all;
  Piece piece = MakePiece(std::move(bytes), &all);
  size_t selected = (*place)->header.size();
  absl::string_view rest = all.substr(0, length);
  for (rest.remove_prefix(std::min(selected, rest.size())); const auto batch = wire::TakeBatch(&rest);) {
    if (selected + batch->bytes.size() > max_bytes) break;
    selected += batch->bytes.size();
  }
  const BatchCheck check = CheckBatches(all, selected, {(*place)->begin, source.file_end, source.epochs});
  // What came before the damage can be served.
  if (check.good_bytes == 0) return CorruptionError(log->path, position, check.problem);
  piece.memory = all.substr(0, check.good_bytes);
  // Whoever reads on from here asks for the offset behind it.
  rest = piece.memory;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
    log->next = Offset(batch->header.next_offset());
  }
  log->next_position = position + piece.memory.size();
  if (log->file->descriptor() >= 0 && log->checked.size() < kCheckedPartsMax) {
    log->checked[from] = CheckedPart{position, piece.memory.size(), log->next};
  }
  return piece;
}

Offset LogReader::SeekTime(const PartitionKey& key, Offset from, int64_t timestamp) const {
  const absl::StatusOr<Source> source = FindSource(key, from, 0);
  if (!source.ok() || source->kind != Source::Kind::kFile) return from;
  std::string path;
  const absl::StatusOr<std::unique_ptr<File>> index =
      OpenLogFile(files_, source->directory, source->file, kTimeIndexSuffix, &path);
  const std::optional<TimeIndexEntry> entry = index.ok() ? LookUpTime(index->get(), timestamp) : std::nullopt;
  if (!entry.has_value()) return from;
  const absl::StatusOr<std::optional<OpenLog>> log = OpenFile(key, *source);
  if (!log.ok() || !log->has_value()) return from;
  // An index may have rotted: the batch that it names has to be there.
  const Offset named = source->file.base + entry->relative_offset;
  const absl::StatusOr<std::optional<BatchPlace>> place = Locate(**log, *source, named);
  const bool good = place.ok() && place->has_value() && (*place)->header.last_offset() == named.value() &&
                    (*place)->header.max_timestamp == entry->timestamp;
  return good ? std::max(from, Offset((*place)->header.base_offset)) : from;
}

absl::StatusOr<Change> LogReader::FindCut(const PartitionKey& key, Offset offset) const {
  Change cut;
  cut.type = Change::Type::kTruncate;
  cut.offset = offset;
  const std::optional<std::pair<Offset, Offset>> bounds =
      catalog_->With([&](const Catalog& catalog) -> std::optional<std::pair<Offset, Offset>> {
        const PartitionLog* log = catalog.Find(key);
        if (log == nullptr) return std::nullopt;
        return std::pair(log->start, log->end);
      });
  if (!bounds.has_value()) return InvalidError("there is no such partition");
  cut.offset = std::min(offset, bounds->second);
  if (offset <= bounds->first || offset >= bounds->second) return cut;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const absl::StatusOr<Source> source = FindSource(key, offset, 0);
    if (!source.ok()) return source.status();
    if (source->kind == Source::Kind::kNothing) return cut;
    if (source->kind == Source::Kind::kJournal) {
      std::string path;
      uint64_t position = 0;
      const absl::StatusOr<std::optional<std::string>> bytes = ReadRun(source->runs.front(), &path, &position);
      if (!bytes.ok()) return bytes.status();
      if (!bytes->has_value()) continue;  // it has settled
      const absl::string_view first = SelectBatches(**bytes, offset, 0);
      if (!first.empty()) cut.offset = std::min(offset, Offset(wire::ReadBatchHeader(first.data()).base_offset));
      return cut;
    }
    const absl::StatusOr<std::optional<OpenLog>> log = OpenFile(key, *source);
    if (!log.ok()) return log.status();
    if (!log->has_value()) continue;
    const absl::StatusOr<std::optional<BatchPlace>> place = Locate(**log, *source, offset);
    if (!place.ok()) return place.status();
    if (!place->has_value()) return cut;
    cut.offset = std::min(offset, Offset((*place)->header.base_offset));
    cut.file_base = source->file.base;
    cut.file_bytes = (*place)->position;
    return cut;
  }
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied, "what is to be cut moves all the time");
}

absl::StatusOr<std::string> LogReader::ReadNote(const PartitionKey& key, const std::string& topic,
                                                const Note& note) const {
  std::string bytes;
  if (note.position == 0) {
    const std::string directory = JoinPath(directory_, PartitionDirectoryName(topic, key.partition));
    const std::string path = JoinPath(directory, OffsetFileName(note.offset, kNoteSuffix));
    const absl::StatusOr<std::unique_ptr<File>> file = files_->Open(path, OpenMode::kRead);
    if (!file.ok()) return file.status();
    if (absl::Status status = (*file)->ReadAt(0, sizeof(uint32_t) + note.bytes, &bytes); !status.ok()) return status;
    const bool whole = bytes.size() == sizeof(uint32_t) + note.bytes &&
                       ReadLittleEndian<uint32_t>(bytes.data()) == Crc32c(absl::string_view(bytes).substr(4));
    if (!whole) return CorruptionError(path, 0, "its checksum is wrong");
    return bytes.substr(sizeof(uint32_t));
  }
  const std::optional<JournalSegment> segment = segments_->Find(note.position);
  if (!segment.has_value()) return InvalidError("the note has settled");
  const size_t head = FrameHeader::kBytes + kNoteHeadBytes;
  const uint64_t position = note.position - head;
  if (absl::Status status = segment->file->ReadAt(position - segment->position, head + note.bytes, &bytes);
      !status.ok()) {
    return status;
  }
  const std::optional<FrameHeader> header = FrameCodec::Peek(bytes, position);
  if (!header.has_value() || bytes.size() != head + note.bytes || !codec_.IsValid(*header, bytes)) {
    return CorruptionError(segment->path, position - segment->position, "a note's checksum is wrong");
  }
  return bytes.substr(head);
}

absl::StatusOr<PartitionState> LogReader::ReadState(const PartitionKey& key) const {
  const std::optional<PartitionLog> log = catalog_->With([&](const Catalog& catalog) -> std::optional<PartitionLog> {
    const PartitionLog* found = catalog.Find(key);
    if (found == nullptr) return std::nullopt;
    return *found;
  });
  if (!log.has_value()) return InvalidError(absl::StrCat("there is no partition ", key.topic.ToString()));
  PartitionState state{log->start, log->high_watermark, log->end,    log->epochs, kNoOffset,
                       {},         log->damage,         log->damaged};
  // A note saves reading: one that can't be had costs time, and an older one less of it.
  for (size_t i = log->notes.size(); i-- > 0 && state.note_offset == kNoOffset;) {
    absl::StatusOr<std::string> note = ReadNote(key, log->topic, log->notes[i]);
    if (!note.ok()) continue;
    state.note_offset = log->notes[i].offset;
    state.note = *std::move(note);
  }
  return state;
}

}  // namespace quorate::journal
