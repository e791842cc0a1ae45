#include "storage/log_recovery.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/hard_links.h"
#include "base/little_endian.h"
#include "base/simulation.h"
#include "quorate/batch.h"
#include "quorate/status.h"
#include "quorate/types.h"
#include "storage/layout.h"
#include "storage/log_surgery.h"
#include "storage/lost_tail.h"
#include "storage/segment.h"
#include "storage/segment_format.h"

namespace quorate::storage {

// Reads a segment from front to back after a restart, and says exactly where it stops making sense.
//
// The verdict on what is behind that point, torn or damaged, is recovery's (rule R-04). The scan gathers the
// evidence: every frame header with a valid sum, before and behind the point, tells up to where the log was
// durable when it was written. The writer syncs each group of frames before it writes the next, so whatever
// a crash can leave unsynced belongs to one group, and all of that group's headers name the same mark: its own
// beginning. A header behind a bad frame that names a later mark proves that the bad frame was once durable.
struct SegmentScan {
  std::vector<Batch> batches;  // the valid chain from the start on; they share the memory of the contents
  ChainEnd end;                // of that chain
  uint64_t end_position = 0;
  bool blank_tail = false;  // only zeros follow (rule R-07), or in a masked segment no trace of a frame
  std::string problem;      // otherwise: why the bytes at end_position are not the next frame
  Offset synced_through;    // the largest mark in any valid frame header of the file
  // The batch at end_position was there as a whole, and has rotted: where the log had ended with it (lost_tail.h).
  std::optional<LogPosition> lost_end;
};

// `contents` is the whole file, unmasked, and `segment` its header.
// With `limit`, the chain ends there at the latest: what is behind was to be cut anyway.
SegmentScan ScanSegment(const Bytes& contents, const SegmentHeader& segment, uint64_t cluster_hash,
                        std::optional<Offset> limit);

namespace {

// The next frame of the chain, or why there is none.
absl::StatusOr<Batch> NextOfChain(const Bytes& contents, const FrameCodec& codec, uint64_t position,
                                  const ChainEnd& chain, uint64_t cluster_hash, Offset* synced_through) {
  absl::StatusOr<FrameHeader> header = codec.Parse(contents.view().substr(position), position);
  if (!header.ok()) return header.status();
  *synced_through = std::max(*synced_through, header->synced_through);
  const uint64_t at = position + FrameHeader::kBytes;
  absl::StatusOr<Batch> batch = ParseFramedBatch(*header, contents.Slice(at, contents.size() - at));
  if (!batch.ok()) return batch.status();
  if (batch->base_offset() != chain.position.end) {
    return absl::DataLossError(absl::StrCat("a batch begins at offset ", batch->base_offset().value()));
  }
  if (header->previous_crc != chain.crc) {
    return absl::DataLossError(absl::StrCat("the batch before has CRC-32C ", chain.crc,
                                            ", this one was written behind ", header->previous_crc));
  }
  if (batch->epoch() < chain.position.epoch) {
    return absl::DataLossError(
        absl::StrCat("epoch ", batch->epoch().value(), " follows epoch ", chain.position.epoch.value()));
  }
  if (batch->header().cluster_hash != cluster_hash) return absl::DataLossError("the batch is another cluster's");
  return batch;
}

bool AllZero(absl::string_view bytes) {
  return std::all_of(bytes.begin(), bytes.end(), [](char byte) { return byte == '\0'; });
}

}  // namespace

SegmentScan ScanSegment(const Bytes& contents, const SegmentHeader& segment, uint64_t cluster_hash,
                        std::optional<Offset> limit) {
  const FrameCodec codec(segment.directory_id, segment.chain.position.end);
  SegmentScan scan;
  scan.end = segment.chain;
  scan.end_position = SegmentHeader::kBytes;
  while (scan.end_position < contents.size() && !(limit.has_value() && scan.end.position.end >= *limit)) {
    absl::StatusOr<Batch> batch =
        NextOfChain(contents, codec, scan.end_position, scan.end, cluster_hash, &scan.synced_through);
    if (!batch.ok()) {
      scan.problem = std::string(batch.status().message());
      break;
    }
    scan.end = ChainEnd{LogPosition{batch->epoch(), batch->end_offset()}, batch->crc()};
    scan.end_position += FrameBytes(batch->size());
    scan.batches.push_back(*std::move(batch));
  }
  const absl::string_view tail = contents.view().substr(std::min<uint64_t>(scan.end_position, contents.size()));
  scan.blank_tail = AllZero(tail);
  if (scan.blank_tail) {
    scan.problem.clear();
    return scan;
  }
  if (limit.has_value() && scan.end.position.end >= *limit) return scan;
  if (!limit.has_value()) scan.lost_end = FindLostBatch(contents, codec, scan.end_position, scan.end);
  scan.blank_tail = segment.mask.has_value() && !scan.lost_end.has_value();
  for (size_t at = 0; at + FrameHeader::kBytes <= tail.size(); at += kFrameAlignment) {
    if (ReadLittleEndian<uint32_t>(tail.data() + at) != FrameHeader::kMagic) continue;
    const absl::StatusOr<FrameHeader> header = codec.Parse(tail.substr(at), scan.end_position + at);
    if (!header.ok()) continue;
    scan.blank_tail = false;
    scan.synced_through = std::max(scan.synced_through, header->synced_through);
    // Later ones of the same group were there, too.
    if (!scan.lost_end.has_value() || header->base_offset < scan.lost_end->end) continue;
    const size_t batch_at = scan.end_position + at + FrameHeader::kBytes;
    const absl::StatusOr<Batch> batch = ParseFramedBatch(*header, contents.Slice(batch_at, contents.size() - batch_at));
    if (batch.ok()) scan.lost_end = std::max(*scan.lost_end, LogPosition{batch->epoch(), batch->end_offset()});
  }
  if (scan.blank_tail) scan.problem.clear();
  return scan;
}

namespace {

class Recovery {
 public:
  Recovery(const LogPlace& place, SlotFile checkpoint_file, const LogCheckpoint& checkpoint,
           std::optional<Offset> whole_from)
      : place_(place), checkpoint_file_(std::move(checkpoint_file)), checkpoint_(checkpoint), whole_from_(whole_from) {}

  absl::StatusOr<RecoveredLog> Run(absl::FunctionRef<absl::Status(const Batch&)> visit) {
    if (absl::Status status = ListSegments(); !status.ok()) return status;
    if (absl::Status status = RecallLostEnd(); !status.ok()) return status;
    if (absl::Status status = FinishReset(); !status.ok()) return status;
    if (absl::Status status = RemoveTrimmedSegments(); !status.ok()) return status;
    if (absl::Status status = RemoveTruncatedSegments(); !status.ok()) return status;
    if (whole_from_.has_value() && checkpoint_.log_start.end > *whole_from_) {
      return CorruptionError(place_.directory, "no snapshot reaches the start of the log");
    }
    if (whole_from_.has_value() && loss_accepted_)
      return CorruptionError(PathOf(kAcceptLossName), "records were given up");
    for (size_t i = 0; i < bases_.size(); ++i) {
      const bool is_last = i + 1 == bases_.size();
      if (absl::Status status = RecoverSegment(bases_[i], is_last, visit); !status.ok()) return status;
    }
    if (absl::Status status = MoveCheckpoint(); !status.ok()) return status;
    if (absl::Status status = ForgetIfRegained(); !status.ok()) return status;
    return RecoveredLog{std::move(segments_), end_, std::move(checkpoint_file_), checkpoint_, lost_end_};
  }

 private:
  struct Loaded {
    std::string path;
    Bytes contents;
    SegmentHeader header;
    SegmentScan scan;
  };

  // Removes temporary files and finds the segments.
  absl::Status ListSegments() {
    absl::StatusOr<std::vector<std::string>> names = place_.files->List(place_.directory);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      if (absl::StartsWith(name, kRecordsPrefix)) continue;
      loss_accepted_ = loss_accepted_ || name == kAcceptLossName;
      if (absl::EndsWith(name, kTemporarySuffix) && !absl::EndsWith(name, kSnapshotTemporarySuffix)) {
        if (absl::Status status = place_.files->Remove(PathOf(name)); !status.ok()) return status;
      } else if (std::optional<Offset> base = ParseSegmentName(name); base.has_value()) {
        bases_.push_back(*base);
      }
    }
    return absl::OkStatus();  // names are sorted and of one length, so the bases are in order
  }

  absl::Status RecallLostEnd() {
    absl::StatusOr<std::optional<LogPosition>> lost = LoadLostEnd(place_.files, place_.directory, place_.directory_id);
    if (lost.ok()) lost_end_ = *lost;
    return lost.status();
  }

  // Before the log is cut: then nothing else says any more that there was something.
  absl::Status RememberLost(const Loaded& loaded) {
    if (!loaded.scan.lost_end.has_value() || loaded.scan.lost_end <= lost_end_) return absl::OkStatus();
    QUORATE_MARK("C-02");
    if (whole_from_.has_value()) return CorruptionError(loaded.path, Where(loaded.scan) + loaded.scan.problem);
    lost_end_ = loaded.scan.lost_end;
    place_.log_sink->Write(
        LogLevel::kError, "storage",
        absl::StrCat("event=last_batch_damaged file=", loaded.path, " position=", loaded.scan.end_position,
                     " offset=", loaded.scan.end.position.end.value(), " end=", lost_end_->end.value(),
                     " epoch=", lost_end_->epoch.value(), " cause=\"", loaded.scan.problem,
                     "\" next=\"it may have been acknowledged: this node votes for nobody who has less, and fetches "
                     "it again\""));
    return RememberLostEnd(place_.files, place_.directory, place_.directory_id, *lost_end_);
  }

  absl::Status ForgetIfRegained() {
    if (!lost_end_.has_value() || end_.position < *lost_end_) return absl::OkStatus();
    lost_end_.reset();
    return ForgetLostEnd(place_.files, place_.directory);
  }

  // Finishes a reset that was promised. What the old log held doesn't count any more, whole or in part.
  absl::Status FinishReset() {
    if (!checkpoint_.resetting.has_value()) return absl::OkStatus();
    const LogPosition start = *checkpoint_.resetting;
    absl::StatusOr<std::unique_ptr<Segment>> segment = ReplaceSegments(place_, bases_, start);
    if (!segment.ok()) return segment.status();
    bases_ = {start.end};
    checkpoint_ = LogCheckpoint{start, start.end, std::nullopt, std::nullopt, checkpoint_.mask_key};
    promised_ = true;
    place_.log_sink->Write(LogLevel::kInfo, "storage",
                           absl::StrCat("event=log_reset_finished directory=", place_.directory,
                                        " offset=", start.end.value(), " epoch=", start.epoch.value()));
    return absl::OkStatus();
  }

  // Below the log's start: trimming, interrupted.
  absl::Status RemoveTrimmedSegments() {
    while (bases_.size() > 1 && bases_[1] <= checkpoint_.log_start.end) {
      if (absl::Status status = RemoveSegment(bases_.front()); !status.ok()) return status;
      bases_.erase(bases_.begin());
    }
    if (bases_.empty() || bases_.front() > checkpoint_.log_start.end) {
      return CorruptionError(place_.directory,
                             absl::StrCat("the segment with offset ", checkpoint_.log_start.end.value(),
                                          ", where the log starts, is missing"));
    }
    return absl::OkStatus();
  }

  // Finishes a truncation that was promised (F-D14), the newest segment first. What is to be cut of the last
  // remaining one is left out when that is copied.
  absl::Status RemoveTruncatedSegments() {
    if (!checkpoint_.truncating.has_value()) return absl::OkStatus();
    while (bases_.size() > 1 && bases_.back() >= *checkpoint_.truncating) {
      if (absl::Status status = RemoveSegment(bases_.back()); !status.ok()) return status;
      bases_.pop_back();
    }
    return absl::OkStatus();
  }

  absl::Status RecoverSegment(Offset base, bool is_last, absl::FunctionRef<absl::Status(const Batch&)> visit) {
    absl::StatusOr<Loaded> loaded = LoadSegment(base, is_last);
    if (!loaded.ok()) return loaded.status();
    mark_ = std::max(mark_, loaded->scan.synced_through);
    absl::Status verdict = is_last ? JudgeLast(*loaded) : JudgeClosed(*loaded);
    if (!verdict.ok()) return verdict;
    if (is_last) {
      if (absl::Status status = RememberLost(*loaded); !status.ok()) return status;
    }
    if (absl::Status status = Visit(*loaded, visit); !status.ok()) return status;
    absl::StatusOr<std::unique_ptr<File>> file =
        is_last ? OpenLast(*loaded) : OpenUnshared(place_.files, loaded->path, OpenMode::kReadWrite);
    if (!file.ok()) return file.status();
    const uint64_t capacity = is_last ? last_capacity_ : loaded->contents.size();
    auto segment =
        std::make_unique<Segment>(place_.open_segments, loaded->path, *std::move(file), loaded->header, capacity);
    if (!is_last) segment->Seal();
    for (const Batch& batch : loaded->scan.batches) segment->Add(batch);
    end_ = loaded->scan.end;
    segments_.push_back(std::move(segment));
    return absl::OkStatus();
  }

  // Shows the batches from the log's start on, which is a boundary in the first segment, of the epoch that is said.
  absl::Status Visit(const Loaded& loaded, absl::FunctionRef<absl::Status(const Batch&)> visit) const {
    const LogPosition start = checkpoint_.log_start;
    const std::vector<Batch>& batches = loaded.scan.batches;
    if (segments_.empty()) {
      LogPosition at = loaded.header.chain.position;
      for (size_t i = 0; i < batches.size() && at.end < start.end; ++i) {
        at = LogPosition{batches[i].epoch(), batches[i].end_offset()};
      }
      if (at != start) {
        return CorruptionError(loaded.path, absl::StrCat("the log starts at offset ", start.end.value(),
                                                         " behind epoch ", start.epoch.value(),
                                                         ", as the checkpoint has it, but the batch "
                                                         "there ends at offset ",
                                                         at.end.value(), " in epoch ", at.epoch.value()));
      }
    }
    for (const Batch& batch : batches) {
      if (batch.base_offset() < start.end) continue;
      if (absl::Status status = visit(batch); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<Loaded> LoadSegment(Offset base, bool is_last) {
    Loaded out;
    out.path = PathOf(SegmentName(base));
    absl::StatusOr<std::string> contents = ReadFile(place_.files, out.path, kSegmentFileBytesMax);
    if (!contents.ok()) return contents.status();
    UnmaskSegment(&*contents, checkpoint_.mask_key, base, place_.cluster_hash());
    out.contents = Bytes::FromString(*std::move(contents));
    absl::StatusOr<SegmentHeader> header =
        ParseSegmentHeader(out.contents.view(), place_.cluster_id, place_.directory_id, base, out.path);
    if (!header.ok()) return header.status();
    out.header = *header;
    if (!segments_.empty() && header->chain != end_) {
      return CorruptionError(
          out.path, absl::StrCat("it continues a log that ends at offset ", base.value(), " in epoch ",
                                 header->chain.position.epoch.value(), " with CRC-32C ", header->chain.crc,
                                 ", but the segment before it ends at offset ", end_.position.end.value(), " in epoch ",
                                 end_.position.epoch.value(), " with CRC-32C ", end_.crc));
    }
    out.scan =
        ScanSegment(out.contents, *header, place_.cluster_hash(), is_last ? checkpoint_.truncating : std::nullopt);
    return out;
  }

  // A segment is synced before the next one is made: nothing in it can be torn.
  absl::Status JudgeClosed(const Loaded& loaded) {
    if (loaded.scan.blank_tail) return absl::OkStatus();
    QUORATE_MARK("C-02");
    return CorruptionError(loaded.path, absl::StrCat(Where(loaded.scan), loaded.scan.problem,
                                                     "; later segments exist, so it was durable once"));
  }

  absl::Status JudgeLast(const Loaded& loaded) {
    const SegmentScan& scan = loaded.scan;
    Offset mark = std::max(mark_, checkpoint_.durable_end);
    if (checkpoint_.truncating.has_value()) mark = std::min(mark, *checkpoint_.truncating);
    if (scan.end.position.end >= mark) return absl::OkStatus();
    QUORATE_MARK("C-02");
    return CorruptionError(
        loaded.path,
        absl::StrCat(Where(scan), scan.problem.empty() ? "the log ends here" : scan.problem,
                     "; it was durable up to offset ", mark.value(), ", so this is no write that a crash cut short"));
  }

  // Extends the last segment, or copies it when it holds anything that isn't known to be durable.
  absl::StatusOr<std::unique_ptr<File>> OpenLast(Loaded& loaded) {
    const SegmentScan& scan = loaded.scan;
    const uint64_t size = loaded.contents.size();
    last_capacity_ =
        std::max(std::min(place_.segment_bytes, scan.end_position + kQuickCapacityBytes), scan.end_position);
    const bool durable =
        scan.blank_tail && scan.end.position.end <= checkpoint_.durable_end && !checkpoint_.truncating.has_value();
    if (!durable) {
      LogCopy(loaded);
      const absl::string_view frames =
          loaded.contents.view().substr(SegmentHeader::kBytes, scan.end_position - SegmentHeader::kBytes);
      loaded.header.mask.reset();
      return MakeSegmentFile(place_.files, place_.directory, loaded.header, frames, last_capacity_, nullptr);
    }
    absl::StatusOr<std::unique_ptr<File>> file = OpenUnshared(place_.files, loaded.path, OpenMode::kReadWrite);
    if (!file.ok()) return file.status();
    last_capacity_ = std::max(last_capacity_, size);
    // Pieces of a torn write can't be told from a masked file's former contents, and they have the present mask.
    const uint64_t from = loaded.header.mask.has_value() ? scan.end_position : size;
    if (from < last_capacity_) {
      if (absl::Status status = (*file)->ZeroFill(from, last_capacity_ - from); !status.ok()) return status;
      if (absl::Status status = (*file)->Sync(); !status.ok()) return status;
    }
    return file;
  }

  absl::Status MoveCheckpoint() {
    const bool promised = promised_ || checkpoint_.truncating.has_value();
    const LogCheckpoint next{checkpoint_.log_start, end_.position.end, std::nullopt, std::nullopt,
                             checkpoint_.mask_key};
    if (next == checkpoint_ && !promised) return absl::OkStatus();
    checkpoint_ = next;
    if (absl::Status status = checkpoint_file_.Write(EncodeCheckpoint(next)); !status.ok()) return status;
    // Were the promise to survive in the other slot, the loss of this one would cut the log a second time.
    return promised ? checkpoint_file_.Mirror() : absl::OkStatus();
  }

  absl::Status RemoveSegment(Offset base) {
    if (absl::Status status = place_.files->Remove(PathOf(SegmentName(base))); !status.ok()) return status;
    return place_.files->SyncDirectory(place_.directory);
  }

  void LogCopy(const Loaded& loaded) const {
    const bool torn = !loaded.scan.blank_tail && !checkpoint_.truncating.has_value();
    if (torn) QUORATE_MARK("C-01");
    place_.log_sink->Write(torn ? LogLevel::kWarning : LogLevel::kInfo, "storage",
                           absl::StrCat("event=", torn ? "torn_tail_cut" : "tail_made_durable", " file=", loaded.path,
                                        " offset=", loaded.scan.end.position.end.value(), " position=",
                                        loaded.scan.end_position, " checkpoint=", checkpoint_.durable_end.value(),
                                        torn ? " reason=\"" : "", loaded.scan.problem, torn ? "\"" : ""));
  }

  static std::string Where(const SegmentScan& scan) {
    return absl::StrCat("at byte ", scan.end_position, " (offset ", scan.end.position.end.value(), "): ");
  }
  [[nodiscard]] std::string PathOf(absl::string_view name) const { return JoinPath(place_.directory, name); }

  const LogPlace& place_;
  SlotFile checkpoint_file_;
  LogCheckpoint checkpoint_;
  const std::optional<Offset> whole_from_;
  bool loss_accepted_ = false;
  bool promised_ = false;  // a reset was, and is done
  std::vector<Offset> bases_;
  Offset mark_;  // the largest synced_through seen
  std::vector<std::unique_ptr<Segment>> segments_;
  ChainEnd end_;
  std::optional<LogPosition> lost_end_;
  uint64_t last_capacity_ = 0;
};

}  // namespace

absl::StatusOr<RecoveredLog> RecoverLog(const LogPlace& place, absl::FunctionRef<absl::Status(const Batch&)> visit,
                                        std::optional<Offset> whole_from) {
  const std::string path = JoinPath(place.directory, kCheckpointName);
  absl::StatusOr<SlotFile> file = SlotFile::Open(place.files, path, kCheckpointMagic, place.directory_id);
  if (!file.ok()) return file.status();
  if (!file->damage().empty()) {
    place.log_sink->Write(LogLevel::kWarning, "storage",
                          absl::StrCat("event=slot_repaired file=", path, " damage=\"", file->damage(), "\""));
  }
  absl::StatusOr<LogCheckpoint> checkpoint = ParseCheckpoint(file->value(), path);
  if (!checkpoint.ok()) return checkpoint.status();
  return Recovery(place, *std::move(file), *checkpoint, whole_from).Run(visit);
}

}  // namespace quorate::storage
