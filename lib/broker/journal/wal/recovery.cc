// The journal is the write-ahead log that all partitions share. Its files are called segments, and its entries are
// called frames. A position is a byte offset in the whole journal. The writer writes and syncs several frames at a
// time, as a group. After the sync, it adds a sync marker, which proves that the group is durable.
//
// Most batches are stored in frames. Large batches can go straight to their partition's own segment files instead. The
// journal then holds only an extent, which is a frame that points to those batches. A change frame records an
// operation such as a truncation. A catalog is a checkpoint of all partitions.
//
// Recovery loads a catalog and replays the later frames. The mark is the position below which the journal is known to
// be durable. Each frame records how much of the journal was durable when the frame was written (`synced_through`), so
// the mark rises during the replay. A frame is pending, or uncertain, until the mark passes it. A frame is torn if a
// crash interrupted its write. A frame is damaged if it became corrupt after it was durable.
#include "broker/journal/wal/recovery.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/hard_links.h"
#include "base/invariant.h"
#include "base/simulation.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/extent.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/free_space.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/journal/wal/frame_correction.h"
#include "broker/journal/wal/frame_scanner.h"

namespace quorate::journal {
namespace {

constexpr absl::string_view kRemedy =
    "; keep the directory for inspection, format a new one, and let the node join as a new replica";

constexpr uint64_t kJournalSegmentsMin = 8;
constexpr uint64_t kVolumePerJournal = 8;
constexpr uint64_t kFittedSegments = 16;

// A journal segment that recovery found on disk. `header` is unset if the segment was never written to.
struct OldSegment {
  JournalSegment file;
  std::optional<SegmentHeader> header;
};

// Recovery has read this frame, but doesn't know yet whether it is durable. Recovery applies the frame to the catalog
// once the mark passes the frame.
struct PendingFrame {
  FrameHeader header;
  std::optional<BatchesSummary> batches;
  std::string body;    // the frame's body, unless it holds batches
  std::string damage;  // the error message if a batch in the frame has a wrong checksum
  std::vector<OffsetRange> damaged;
  std::string corrected;         // the repaired frame; set if correcting one byte made the frame intact
  bool has_wrong_heads = false;  // a batch is damaged in its first bytes, which its own CRC doesn't cover
  bool is_torn_extent = false;   // the extent's batches are missing, and may never have been durable
  std::string extent_damage;     // the error message if the extent's batches were durable but are missing
};

// Estimates the last offset of a batch with a wrong CRC. An estimate is needed because the damage may be in the batch's
// header. `rest` holds the frame's bytes after the batch.
int64_t LastOffsetOfDamaged(const wire::Batch& batch, absl::string_view rest) {
  if (rest.size() >= wire::kBatchHeaderBytes) return wire::ReadBatchHeader(rest.data()).base_offset - 1;
  wire::BatchHeader repaired = batch.header;
  repaired.last_offset_delta = std::max(repaired.records_count, 1) - 1;
  const bool is_repaired = wire::CrcOf(repaired, batch.records()) == repaired.crc;
  return is_repaired || batch.header.last_offset_delta < 0 ? repaired.last_offset() : batch.header.last_offset();
}

class Recovery {
 public:
  Recovery(JournalOptions* options, JournalSegments* segments)
      : options_(*options), files_(options->files), segments_(segments), codec_(options->directory_id) {}

  absl::StatusOr<RecoveredJournal> Run() {
    absl::Status status = FindFiles();
    if (status.ok() && catalog_positions_.empty() && old_.empty()) return BeginAnew();
    if (status.ok()) status = LoadCatalog();
    if (status.ok()) status = OpenSegments();
    if (status.ok()) status = ReplayAll();
    if (status.ok()) status = VerifyExtents();
    if (status.ok()) status = CopyUncertain();
    if (!status.ok()) return status;
    SortSegments();
    MarkMissingDirectories();
    out_.ends_in_last_segment =
        !old_.empty() && last_ == &old_.back() && out_.durable_end > old_.back().file.position + kBlockBytes;
    return std::move(out_);
  }

 private:
  absl::Status FindFiles();
  absl::StatusOr<RecoveredJournal> BeginAnew();
  absl::Status LoadCatalog();
  absl::Status SetAside(const std::string& path);
  void FitToVolume(uint64_t file_bytes);
  absl::Status OpenSegments();
  absl::Status ReplayAll();
  absl::Status ReplaySegment(const OldSegment& segment, uint64_t limit);
  absl::Status Take(const FrameScanner::Frame& frame, const OldSegment& segment);
  void LogCorrection(const OldSegment& segment, uint64_t position) const;
  void RaiseMark(uint64_t mark);
  void Apply(const PendingFrame& pending);
  absl::Status VerifyExtents();
  bool DropTorn();
  [[nodiscard]] bool IsCutShort(uint64_t end) const;
  [[nodiscard]] bool LacksSyncedWrite() const;
  [[nodiscard]] Proof StoredProof() const;
  void RevokeBrokerEpoch();
  absl::Status CopyUncertain();
  absl::Status WriteCopies(JournalSegment* target);
  absl::Status RewriteUncertain();
  void SortSegments();
  void MarkMissingDirectories();

  JournalOptions& options_;
  FileSystem* const files_;
  JournalSegments* const segments_;
  const FrameCodec codec_;
  std::vector<std::string> names_;           // the data directory's entries, sorted
  std::vector<uint64_t> catalog_positions_;  // oldest first
  std::vector<OldSegment> old_;              // the segments found on disk, sorted by position
  RecoveredJournal out_;
  uint64_t replay_from_ = 0;
  uint64_t mark_ = 0;                    // the journal is known to have been durable below this position
  uint64_t mark_behind_ = 0;             // the highest `synced_through` in frames found beyond the end of the replay
  uint64_t synced_end_ = 0;              // the sync markers prove durability below this position
  bool has_remains_ = false;             // the last valid frame is followed by what may be acknowledged data
  std::set<PartitionKey> unknown_ends_;  // partitions whose end offset is in doubt: the last batch is damaged
  std::deque<PendingFrame> pending_;
  const OldSegment* last_ = nullptr;  // the segment in which the journal ends
};

absl::Status Recovery::FindFiles() {
  const absl::StatusOr<std::vector<std::string>> names = files_->List(options_.path);
  if (!names.ok()) return names.status();
  names_ = *names;
  for (const std::string& name : names_) {
    absl::string_view original = name;
    const bool is_half_copied =
        absl::ConsumeSuffix(&original, kUnsharedSuffix) && ParseSegmentName(original).has_value();
    if (is_half_copied || name == kTemporarySegmentName || name == kTemporaryCatalogName) {
      if (absl::Status status = files_->Remove(JoinPath(options_.path, name)); !status.ok()) return status;
    } else if (const std::optional<uint64_t> catalog = ParseCatalogName(name)) {
      catalog_positions_.push_back(*catalog);
    } else if (const std::optional<uint64_t> position = ParseSegmentName(name)) {
      OldSegment segment;
      segment.file.position = *position;
      segment.file.path = JoinPath(options_.path, name);
      old_.push_back(std::move(segment));
    }
  }
  return absl::OkStatus();  // List sorts the names, so catalog_positions_ and old_ are sorted by position
}

absl::StatusOr<RecoveredJournal> Recovery::BeginAnew() {
  if (!options_.create) {
    return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                     absl::StrCat(options_.path, " has lost its journal and its catalogs", kRemedy));
  }
  FitToVolume(0);
  // Write an empty catalog, so that even a journal without frames leaves proof that it exists. The journal starts at
  // kBlockBytes, because position 0 means "not in the journal".
  SharedCatalog empty;
  empty.With([](Catalog& catalog) { catalog.applied = kBlockBytes; });
  const absl::StatusOr<WrittenCatalog> written =
      WriteCatalog(files_, options_.path, options_.directory_id, &empty, [] { return kBlockBytes; });
  if (!written.ok()) return written.status();
  out_.catalogs.push_back(*written);
  out_.catalog.applied = out_.durable_end = out_.write_position = kBlockBytes;
  return std::move(out_);
}

absl::Status Recovery::SetAside(const std::string& path) {
  // Make the rename durable before using an older catalog, so that a crash can't bring the damaged catalog back.
  if (absl::Status status = files_->Rename(path, path + ".damaged"); !status.ok()) return status;
  return files_->SyncDirectory(options_.path);
}

absl::Status Recovery::LoadCatalog() {
  absl::Status damage;
  while (!catalog_positions_.empty()) {
    const std::string path = JoinPath(options_.path, CatalogName(catalog_positions_.back()));
    Catalog catalog;
    const absl::StatusOr<CatalogHeader> header = ReadCatalog(files_, path, options_.directory_id, &catalog);
    if (!header.ok() && ReasonOf(header.status()) != Reason::kCorruption) return header.status();
    if (header.ok()) {
      out_.catalog = std::move(catalog);
      out_.catalogs.push_back({header->replay_from, header->needs_from, header->bytes});
      replay_from_ = header->replay_from;
      mark_ = header->complete_to;
      break;
    }
    options_.log_sink->Write(LogLevel::kWarning, "journal",
                             absl::StrCat("event=catalog_damaged error=\"", header.status().message(), "\""));
    damage = header.status();
    if (absl::Status status = SetAside(path); !status.ok()) return status;
    catalog_positions_.pop_back();
  }
  if (out_.catalogs.empty()) {
    if (damage.ok()) damage = CorruptionError(options_.path, "it has lost its catalogs (the quorate-catalog files)");
    return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat(damage.message(), kRemedy));
  }
  // Keep the previous catalog as a fallback, in case the newest catalog gets damaged. The journal then also keeps the
  // segments that the previous catalog needs. Remove any older catalogs. They are left over from an interrupted
  // removal.
  catalog_positions_.pop_back();
  for (bool previous = true; !catalog_positions_.empty(); catalog_positions_.pop_back()) {
    const std::string path = JoinPath(options_.path, CatalogName(catalog_positions_.back()));
    const absl::StatusOr<CatalogHeader> header = ReadCatalogHeader(files_, path, options_.directory_id);
    if (header.ok() && std::exchange(previous, false)) {
      out_.catalogs.insert(out_.catalogs.begin(), {header->replay_from, header->needs_from, header->bytes});
    } else if (absl::Status status = files_->Remove(path); !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

// Lowers the journal's size limit on a small volume. The volume's size is taken to be the free space plus the sizes of
// the partitions' files and the journal's files (`file_bytes`). Space that other files occupy doesn't count.
void Recovery::FitToVolume(uint64_t file_bytes) {
  const absl::StatusOr<uint64_t> free =
      options_.journal_bytes > options_.journal_bytes_min ? files_->FreeBytes(options_.path) : UINT64_MAX;
  if (free.ok() && *free / kVolumePerJournal < options_.journal_bytes) {
    uint64_t volume = *free + file_bytes;
    for (const auto& [key, log] : out_.catalog.partitions) volume += log.TotalBytes() - log.RunBytes();
    // Round the limit down to a multiple of `step`. Rounding keeps the segment size stable when the free space changes
    // a little. The journal can then reuse its segment files after a restart.
    const uint64_t step = std::max<uint64_t>(options_.journal_bytes_min / 4, 1);
    const uint64_t fitted = std::max(volume / kVolumePerJournal / step * step, options_.journal_bytes_min);
    if (fitted < options_.journal_bytes) {
      options_.journal_bytes = fitted;
      options_.segment_bytes = std::min(options_.segment_bytes, fitted / kFittedSegments);
    }
  }
  // The journal needs several segments, because it frees only whole segments and can't free the active segment.
  options_.segment_bytes = std::min(options_.segment_bytes, options_.journal_bytes / kJournalSegmentsMin);
  options_.segment_bytes = RoundUp(std::max(options_.segment_bytes, 2 * kBlockBytes), kBlockBytes);
  segments_->SetLimits(options_.segment_bytes, options_.journal_bytes);
}

absl::Status Recovery::OpenSegments() {
  uint64_t file_bytes = 0;
  for (OldSegment& segment : old_) {
    absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(files_, segment.file.path, OpenMode::kReadWrite);
    if (!file.ok()) return file.status();
    segment.file.file = *std::move(file);
    const absl::StatusOr<uint64_t> size = segment.file.file->Size();
    if (!size.ok()) return size.status();
    segment.file.filled = *size;
    file_bytes += *size;
  }
  FitToVolume(file_bytes);
  for (size_t i = 0; i < old_.size(); ++i) {
    OldSegment& segment = old_[i];
    // Derive the segment's capacity from the file's size, because the capacity isn't stored. The segment must not
    // overlap the next segment.
    segment.file.capacity = RoundUp(std::max(segment.file.filled, options_.segment_bytes), kBlockBytes);
    if (i + 1 < old_.size()) {
      const uint64_t space = old_[i + 1].file.position - segment.file.position;
      segment.file.capacity = std::min(segment.file.capacity, space);
    }
    std::string block;
    if (absl::Status status = segment.file.file->ReadAt(0, kBlockBytes, &block); !status.ok()) return status;
    segment.header = ParseSegmentHeader(block, options_.directory_id, segment.file.position);
    if (segment.header.has_value()) continue;
    segment.header = CorrectSegmentHeader(block, options_.directory_id, segment.file.position);
    if (segment.header.has_value()) LogCorrection(segment, segment.file.position);
  }
  return absl::OkStatus();
}

absl::Status Recovery::ReplayAll() {
  out_.durable_end = replay_from_;
  // The replay starts at `replay_from_`, right after the catalog's last frame. Fail if that frame's segment is missing,
  // because the segment may hold later frames too.
  //
  // Skip the check if `replay_from_` is on a block boundary. Even in an intact journal, such a position may lie outside
  // every segment: the last frame may have ended exactly at its segment's end, or the journal may have no segment yet.
  const bool has_last_frame = std::any_of(old_.begin(), old_.end(), [this](const OldSegment& segment) {
    return segment.header.has_value() && segment.file.position < replay_from_ && replay_from_ < segment.file.end();
  });
  if (!has_last_frame && replay_from_ % kBlockBytes != 0) {
    return MakeError(
        Reason::kCorruption, Outcome::kNotApplied,
        absl::StrCat(options_.path, " has lost the quorate-journal file with position ", replay_from_, kRemedy));
  }
  // Find the position at which each segment's replay must stop. A segment's header tells recovery to ignore all frames
  // from `cancels_from` up to that segment's start. So the limit is the lowest `cancels_from` of all later segments.
  std::vector<uint64_t> limits(old_.size());
  uint64_t limit = UINT64_MAX;
  for (size_t i = old_.size(); i-- > 0;) {
    limits[i] = limit;
    if (old_[i].header.has_value()) limit = std::min(limit, old_[i].header->cancels_from);
  }
  uint64_t reached = replay_from_;
  for (size_t i = 0; i < old_.size(); ++i) {
    if (old_[i].file.end() <= replay_from_ || old_[i].file.position >= limits[i]) continue;
    // The earlier segments must hold valid frames up to this segment's `cancels_from`. If the replay hasn't reached
    // that position, a segment is missing.
    if (old_[i].header.has_value() && old_[i].header->cancels_from > std::max(reached, replay_from_)) {
      return CorruptionError(
          options_.path, absl::StrCat("the journal file with the data after position ", reached, " is gone", kRemedy));
    }
    if (absl::Status status = ReplaySegment(old_[i], limits[i]); !status.ok()) return status;
    reached = limits[i];
  }
  const uint64_t end = pending_.empty() ? out_.durable_end : pending_.back().header.end();
  if (std::max(mark_, mark_behind_) <= end) {
    RaiseMark(mark_behind_);
    return absl::OkStatus();
  }
  const std::string path = last_ == nullptr ? options_.path : last_->file.path;
  const uint64_t offset = last_ == nullptr || end < last_->file.position ? 0 : end - last_->file.position;
  return CorruptionError(path, offset, absl::StrCat("a durable frame is missing", kRemedy));
}

absl::Status Recovery::ReplaySegment(const OldSegment& segment, uint64_t limit) {
  const bool is_last = limit == UINT64_MAX;
  if (!segment.header.has_value() && !is_last) {
    return CorruptionError(segment.file.path, 0, absl::StrCat("the segment's header is invalid", kRemedy));
  }
  const uint64_t from = std::max(segment.file.position, RoundUp(replay_from_, kBlockBytes));
  FrameScanner scanner(&segment.file, &codec_, std::max(from, segment.file.position + kBlockBytes));
  while (segment.header.has_value()) {
    const absl::StatusOr<std::optional<FrameScanner::Frame>> frame = scanner.Next(limit);
    if (!frame.ok()) return frame.status();
    if (!frame->has_value()) break;
    if (absl::Status status = Take(**frame, segment); !status.ok()) return status;
  }
  if (is_last) {
    // A segment without a header counts as unused. ScanRest still checks it for frames, in case the header was lost.
    if (segment.header.has_value()) last_ = &segment;
    const absl::StatusOr<FrameScanner::Rest> rest = scanner.ScanRest();
    if (!rest.ok()) return rest.status();
    mark_behind_ = std::max(mark_behind_, rest->mark);
    synced_end_ = std::max(synced_end_, rest->synced_end);
    has_remains_ = has_remains_ || rest->has_remains;
    return absl::OkStatus();
  }
  if (scanner.end() < limit) {
    return CorruptionError(segment.file.path, scanner.end() - segment.file.position,
                           absl::StrCat("a durable frame is missing", kRemedy));
  }
  RaiseMark(limit);  // a later segment exists, so this segment's frames were durable
  return absl::OkStatus();
}

absl::Status Recovery::Take(const FrameScanner::Frame& frame, const OldSegment& segment) {
  PendingFrame pending;
  pending.header = frame.header;
  if (frame.header.kind == FrameKind::kBatches) {
    absl::string_view rest = frame.body();
    bool is_end_known = true;
    std::string repaired;  // a copy of the body, with estimated last offsets for the damaged batches
    while (std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
      if (wire::HasRightCrc(batch->bytes)) continue;
      const uint64_t offset = frame.header.position - segment.file.position +
                              static_cast<uint64_t>(batch->bytes.data() - frame.bytes.data());
      pending.damage = std::string(CorruptionError(segment.file.path, offset, "a batch's checksum is wrong").message());
      wire::BatchHeader header = batch->header;
      header.last_offset_delta = static_cast<int32_t>(LastOffsetOfDamaged(*batch, rest) - header.base_offset);
      is_end_known = !rest.empty() || header.records_count == int64_t{header.last_offset_delta} + 1;
      pending.damaged.push_back({Offset(header.base_offset), Offset(header.next_offset())});
      if (repaired.empty()) repaired = std::string(frame.body());
      wire::WriteBatchHeader(header, repaired.data() + (batch->bytes.data() - frame.body().data()));
    }
    pending.batches = Summarize({repaired.empty() ? frame.body() : absl::string_view(repaired)});
    if (is_end_known && pending.batches.has_value()) {
      unknown_ends_.erase(frame.header.key);
    } else {
      unknown_ends_.insert(frame.header.key);
    }
    pending.has_wrong_heads = frame.is_body_corrected;
    if (frame.is_body_corrected && pending.batches.has_value()) {
      // The scanner has corrected one damaged byte, but only in memory. The frame stays unreadable on disk unless
      // recovery writes a corrected copy.
      if (pending.damage.empty()) pending.corrected = std::string(frame.bytes);
      pending.damaged = {{pending.batches->first, pending.batches->last + 1}};
      pending.damage = std::string(CorruptionError(segment.file.path, frame.header.position - segment.file.position,
                                                   "the checksum over the batches' headers is wrong")
                                       .message());
    }
  } else {
    if (!Catalog().Replay(frame.header, frame.body())) {
      return UnknownFrameError(segment.file.path, frame.header.position - segment.file.position);
    }
    if (frame.header.kind == FrameKind::kExtent) unknown_ends_.erase(frame.header.key);
    pending.body = std::string(frame.body());
    if (frame.is_corrected) pending.corrected = std::string(frame.bytes);
  }
  if (frame.is_corrected) LogCorrection(segment, frame.header.position);
  pending_.push_back(std::move(pending));
  RaiseMark(frame.header.synced_through);
  return absl::OkStatus();
}

void Recovery::LogCorrection(const OldSegment& segment, uint64_t position) const {
  options_.log_sink->Write(LogLevel::kWarning, "journal",
                           absl::StrCat("event=journal_byte_corrected path=", segment.file.path,
                                        " offset=", position - segment.file.position));
}

void Recovery::RaiseMark(uint64_t mark) {
  mark_ = std::max(mark_, mark);
  while (!pending_.empty() && pending_.front().header.position < mark_) {
    Apply(pending_.front());
    pending_.pop_front();
  }
}

void Recovery::Apply(const PendingFrame& pending) {
  Catalog& catalog = out_.catalog;
  if (pending.header.kind != FrameKind::kBatches) {
    catalog.Replay(pending.header, pending.body);
  } else if (pending.batches.has_value()) {
    catalog.ApplyBatches(pending.header, *pending.batches);
  }
  out_.durable_end = catalog.applied = pending.header.end();
  const std::string& damage = pending.damage.empty() ? pending.extent_damage : pending.damage;
  if (damage.empty()) return;
  options_.log_sink->Write(LogLevel::kError, "journal", absl::StrCat("event=batch_damaged error=\"", damage, "\""));
  PartitionLog* log = catalog.Find(pending.header.key);
  if (log == nullptr || pending.header.position < log->as_of) return;
  for (const OffsetRange& range : pending.damaged) log->MarkDamaged(range, damage);
}

// Flags a partition's segments as damaged if its directory is missing. The files in a directory are checked only when
// the partition is opened, so that recovery needn't list every directory.
void Recovery::MarkMissingDirectories() {
  for (auto& [key, log] : out_.catalog.partitions) {
    if (log.segments.empty()) continue;
    const std::string name = PartitionDirectoryName(log.topic, key.partition);
    if (std::binary_search(names_.begin(), names_.end(), name)) continue;
    const std::string description = absl::StrCat(JoinPath(options_.path, name), " is gone");
    if (!log.MarkDamaged({log.segments.front().base, log.SegmentEnd(log.segments.size() - 1)}, description)) continue;
    options_.log_sink->Write(LogLevel::kError, "journal",
                             absl::StrCat("event=batch_damaged error=\"", description, "\""));
  }
}

// Checks that the batches of each pending extent exist, and makes those batches durable. Extents below the mark aren't
// checked, because their batches were already durable before the crash. If such batches get damaged, a reader or the
// Scrubber (the background check of stored data) finds the damage.
absl::Status Recovery::VerifyExtents() {
  // Find the position of each partition's last change frame. A change such as a truncation may have removed the batches
  // of an earlier extent.
  std::map<PartitionKey, uint64_t> last_changes;
  for (const PendingFrame& frame : pending_) {
    if (frame.header.kind == FrameKind::kChange) last_changes[frame.header.key] = frame.header.position;
  }
  ExtentVerifier verifier(files_);
  for (PendingFrame& frame : pending_) {
    const std::optional<Extent> extent =
        frame.header.kind == FrameKind::kExtent ? DecodeExtent(frame.body) : std::nullopt;
    const PartitionLog* log = out_.catalog.Find(frame.header.key);
    if (!extent.has_value() || log == nullptr) continue;
    const bool was_durable = extent->is_synced || frame.header.end() <= synced_end_;
    if (was_durable && (!extent->IsInOneSegment() || last_changes[frame.header.key] > frame.header.position)) continue;
    const std::string directory =
        JoinPath(options_.path, PartitionDirectoryName(log->topic, frame.header.key.partition));
    const absl::Status status = verifier.Verify(directory, *extent, /*rewrites=*/!was_durable);
    const bool is_lost = ReasonOf(status) == Reason::kCorruption;
    // Treat a missing segment file as damage. A crash can't lose the file, because its directory entry is synced before
    // any extent points into the file.
    const std::string path = JoinPath(directory, OffsetFileName(extent->segments.back().base, kLogSuffix));
    const bool is_damaged = is_lost && (was_durable || !files_->Exists(path).value_or(true));
    if (is_damaged) {
      frame.extent_damage = std::string(status.message());
      frame.damaged = {{extent->batches.first, extent->batches.last + 1}};
    }
    if (was_durable || is_damaged || status.ok()) continue;
    if (!is_lost) return status;
    frame.is_torn_extent = true;
    break;
  }
  return verifier.Sync();
}

// Drops the first torn frame and all later pending frames. The later frames may be intact, because a crash can tear a
// group in the middle.
//
// Returns true if acknowledged records may be lost. Any dropped frame counts as a possible loss. A frame that is really
// torn was never acknowledged, but an acknowledged frame that was damaged later can look the same.
bool Recovery::DropTorn() {
  const auto torn = std::find_if(pending_.begin(), pending_.end(), [&](const PendingFrame& frame) {
    if (frame.is_torn_extent) return true;
    const bool is_whole = frame.damage.empty() || !frame.corrected.empty();
    const bool is_damaged = frame.header.end() <= synced_end_ && !frame.has_wrong_heads;
    return (!is_whole && !is_damaged) || (frame.header.kind == FrameKind::kBatches && !frame.batches.has_value());
  });
  const bool drops = torn != pending_.end();
  pending_.erase(torn, pending_.end());
  return drops || has_remains_ || LacksSyncedWrite();
}

// Returns true if a crash in the middle of a write can't explain the journal's end. Call it after DropTorn.
bool Recovery::LacksSyncedWrite() const {
  const uint64_t end = pending_.empty() ? out_.durable_end : pending_.back().header.end();
  return synced_end_ > end || !unknown_ends_.empty() || IsCutShort(end);
}

// Returns true if the last journal file was truncated. `end` is the position after the last valid frame.
//
// The writer keeps at least one spare block after the synced frames, unless the file is full. So a file has lost bytes
// if it isn't full and has no spare block.
bool Recovery::IsCutShort(uint64_t end) const {
  if (last_ == nullptr || !last_->header.has_value() || !last_->header->has_trailing_block) return false;
  const JournalSegment& file = last_->file;
  return file.filled < file.capacity &&
         file.position + file.filled <= RoundUp(std::max(end, file.position + 1), kBlockBytes);
}

Proof Recovery::StoredProof() const {
  int64_t epoch = out_.catalog.broker_epoch.value_or(-1);
  for (const PendingFrame& frame : pending_) {
    const std::optional<Change> change =
        frame.header.kind == FrameKind::kChange ? DecodeChange(frame.body) : std::nullopt;
    if (change.has_value() && change->type == Change::Type::kBrokerEpoch) epoch = change->offset.value();
  }
  return Proof::Unpack(epoch);
}

// The stored broker epoch proves to the controller that the directory has lost no acknowledged record. This function
// withdraws the proof: it adds a frame that erases the epoch. If the write was merely torn, the frame only marks
// the epoch, so that the logs can still be compared with those of another replica.
//
// CopyUncertain copies the pending frames to a new segment, whose header tells later recoveries to ignore the dropped
// frames. The erasing frame must be written atomically with that segment. If it were written afterwards, and the node
// crashed in between, the next recovery would see no loss and would keep the epoch.
void Recovery::RevokeBrokerEpoch() {
  options_.log_sink->Write(LogLevel::kWarning, "journal",
                           absl::StrCat("event=last_write_dropped path=", options_.path,
                                        " effect=\"the broker can't prove that its logs are complete\""));
  Change change;
  change.type = Change::Type::kBrokerEpoch;
  Proof proof = StoredProof();
  const bool is_void = proof.state == Proof::State::kUnknown || LacksSyncedWrite();
  proof.state = Proof::State::kTorn;
  change.offset = is_void ? kNoOffset : Offset(proof.Pack());
  PendingFrame frame;
  frame.body = EncodeChange(change);
  frame.header.kind = FrameKind::kChange;
  frame.header.body_bytes = static_cast<uint32_t>(frame.body.size());
  frame.corrected = std::string(FrameHeader::kBytes, '\0') + frame.body;
  pending_.push_back(std::move(frame));
}

absl::Status Recovery::CopyUncertain() {
  const bool may_have_lost = DropTorn();
  const bool revokes = may_have_lost && StoredProof().broker_epoch >= 0;
  // New writes go after all old segments. The journal never reuses a position, not even the position of a torn frame.
  uint64_t next = RoundUp(std::max(out_.durable_end, mark_), kBlockBytes);
  for (const OldSegment& segment : old_) next = std::max(next, segment.file.end());
  out_.write_position = next;
  if (pending_.empty() && !revokes) return absl::OkStatus();
  std::deque<PendingFrame> originals = pending_;
  if (revokes) RevokeBrokerEpoch();
  uint64_t bytes = kBlockBytes;
  for (const PendingFrame& frame : pending_) bytes += frame.header.end() - frame.header.position;
  JournalSegment target;
  target.position = next;
  target.capacity = std::max(options_.segment_bytes, RoundUp(bytes, kBlockBytes));
  target.path = JoinPath(options_.path, SegmentName(next));
  if (absl::Status status = ExplainFull(files_, options_.path, bytes, WriteCopies(&target)); !status.ok()) {
    if (ReasonOf(status) != Reason::kDiskFull || files_->Exists(target.path).value_or(true)) return status;
    files_->Remove(JoinPath(options_.path, kTemporarySegmentName)).IgnoreError();  // else the next start removes it
    pending_ = std::move(originals);
    status = pending_.empty() ? absl::OkStatus() : RewriteUncertain();
    if (revokes) out_.catalog.broker_epoch = -1;
    out_.must_revoke_epoch = revokes;
    return status;
  }
  RaiseMark(pending_.back().header.end());
  out_.write_position = RoundUp(out_.durable_end, kBlockBytes);
  out_.active = std::move(target);
  return absl::OkStatus();
}

absl::Status Recovery::WriteCopies(JournalSegment* target) {
  const std::string temporary = JoinPath(options_.path, kTemporarySegmentName);
  absl::StatusOr<std::unique_ptr<File>> file = files_->Open(temporary, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  target->file = *std::move(file);
  const std::string header =
      EncodeSegmentHeader(options_.directory_id, {target->position, out_.durable_end, /*has_trailing_block=*/true});
  if (absl::Status status = target->file->WriteAt(0, {header}); !status.ok()) return status;
  uint64_t at = kBlockBytes;
  std::string frame;
  for (PendingFrame& pending : pending_) {
    FrameHeader& copy = pending.header;
    const uint64_t length = FrameHeader::kBytes + copy.body_bytes;
    if (pending.corrected.empty()) {
      const JournalSegment& source = last_->file;
      const uint64_t in_file = copy.position - source.position;
      if (absl::Status status = source.file->ReadAt(in_file, length, &frame); !status.ok()) return status;
      if (frame.size() != length) return CorruptionError(source.path, in_file, "the file shrank during recovery");
    } else {
      frame = std::exchange(pending.corrected, {});
      pending.damage.clear();
    }
    copy.position = target->position + at;
    copy.synced_through = out_.durable_end;
    copy.group_offset = static_cast<uint32_t>(at - kBlockBytes);
    const absl::string_view body = absl::string_view(frame).substr(FrameHeader::kBytes);
    std::vector<absl::string_view> covered;
    if (copy.kind == FrameKind::kBatches) {
      AddBatchHeads(body, &covered);
    } else {
      covered.push_back(body);
    }
    codec_.Encode(copy, covered, frame.data());
    frame.resize(copy.end() - copy.position);
    if (absl::Status status = target->file->WriteAt(at, {frame}); !status.ok()) return status;
    at += frame.size();
  }
  target->filled = RoundUp(at, kBlockBytes);
  std::string padding(target->filled - at, '\0');
  // A sync marker says that the frames before it are durable, so it is normally written after the sync. Writing it
  // before the sync is safe here. The file is renamed only after the sync, and recovery ignores a file with the
  // temporary name.
  if (target->filled < target->capacity) {
    padding.resize(padding.size() + kBlockBytes);
    codec_.EncodeSyncMarker(target->position + target->filled, target->position + at, &padding[target->filled - at]);
  }
  if (absl::Status status = target->file->WriteAt(at, {padding}); !status.ok()) return status;
  if (absl::Status status = target->file->Sync(); !status.ok()) return status;
  if (absl::Status status = files_->Rename(temporary, target->path); !status.ok()) return status;
  target->file->CopyOnWrite(target->path);
  return files_->SyncDirectory(options_.path);
}

// Makes the pending frames durable by rewriting them in place. Recovery does this only if the disk has no inode or
// space for a copy. Rewriting is riskier than copying, because a power failure may tear a block that was already
// durable.
absl::Status Recovery::RewriteUncertain() {
  constexpr uint64_t kRewriteBytes = 1u << 20;
  const JournalSegment& segment = last_->file;
  const uint64_t end = pending_.back().header.end();
  uint64_t at = (pending_.front().header.position - segment.position) / kBlockBytes * kBlockBytes;
  if (at == kBlockBytes) at = 0;  // the segment's header was written with its first group
  const uint64_t to = RoundUp(end - segment.position, kBlockBytes);
  for (std::string bytes; at < to; at += kRewriteBytes) {
    if (absl::Status status = segment.file->ReadAt(at, std::min(kRewriteBytes, to - at), &bytes); !status.ok()) {
      return status;
    }
    if (absl::Status status = segment.file->WriteAt(at, {bytes}); !status.ok()) return status;
  }
  if (absl::Status status = segment.file->Sync(); !status.ok()) return status;
  if (absl::Status status = files_->SyncDirectory(options_.path); !status.ok()) return status;
  RaiseMark(end);
  return absl::OkStatus();
}

void Recovery::SortSegments() {
  uint64_t needed = UINT64_MAX;
  for (const WrittenCatalog& catalog : out_.catalogs) needed = std::min(needed, catalog.needs_from);
  for (OldSegment& segment : old_) {
    // Free a segment if no catalog needs it, or if it was never written to. Keep a segment that has only a header,
    // because the header's `cancels_from` cancels invalid frames in earlier segments.
    const bool useless =
        segment.file.end() <= needed || (!segment.header.has_value() && segment.file.position >= out_.durable_end);
    if (useless) {
      segments_->AddFree(std::move(segment.file));
    } else {
      segments_->AddUsed(std::move(segment.file));
    }
  }
  if (out_.active.has_value()) segments_->AddUsed(*out_.active);
  segments_->RemoveSurplus();
}

}  // namespace

absl::StatusOr<RecoveredJournal> RecoverJournal(JournalOptions* options, JournalSegments* segments) {
  // If an invariant is violated, recovery logs an error and continues. The cause may be damaged data rather than a bug.
  // An inconsistent journal is still worth reading.
  const InvariantScope invariants;
  absl::StatusOr<RecoveredJournal> recovered = Recovery(options, segments).Run();
  if (const absl::Status broken = InvariantScope::Take(); !broken.ok()) {
    options->log_sink->Write(
        LogLevel::kError, "journal",
        absl::StrCat("event=journal_in_disorder path=", options->path, " cause=\"", broken.message(), "\""));
  }
  return recovered;
}

}  // namespace quorate::journal
