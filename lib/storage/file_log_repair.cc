#include "storage/file_log_repair.h"

#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/descriptor_wait.h"
#include "base/platform.h"
#include "quorate/status.h"
#include "storage/layout.h"
#include "storage/lost_tail.h"
#include "storage/segment_map.h"

namespace quorate::storage {
namespace {

// The files of a log that isn't open.
class ClosedLog {
 public:
  static absl::StatusOr<ClosedLog> Find(const LogPlace& place) {
    const std::string path = JoinPath(place.directory, kCheckpointName);
    absl::StatusOr<SlotFile> file = SlotFile::Open(place.files, path, kCheckpointMagic, place.directory_id);
    if (!file.ok()) return file.status();
    const absl::StatusOr<LogCheckpoint> checkpoint = ParseCheckpoint(file->value(), path);
    if (!checkpoint.ok()) return checkpoint.status();
    const absl::StatusOr<std::vector<std::string>> names = place.files->List(place.directory);
    if (!names.ok()) return names.status();
    ClosedLog log(place, *std::move(file), *checkpoint);
    const Offset start = checkpoint->log_start.end;
    for (const std::string& name : *names) {
      log.loss_accepted = log.loss_accepted || name == kAcceptLossName;
      const std::optional<Offset> base = ParseSegmentName(name);
      if (!base.has_value()) continue;
      if (*base <= start) log.bases.clear();
      log.bases.push_back(*base);
    }
    if (log.bases.empty()) return CorruptionError(place.directory, "all segments of the log are missing");
    // The missing first segment gets a file only when there is something to put into it.
    if (log.bases.front() > start) log.bases.insert(log.bases.begin(), start);
    while (checkpoint->truncating.has_value() && log.bases.size() > 1 && log.bases.back() >= *checkpoint->truncating) {
      log.bases.pop_back();
    }
    return log;
  }

  [[nodiscard]] size_t IndexOf(Offset offset) const {
    return static_cast<size_t>(std::upper_bound(bases.begin() + 1, bases.end(), offset) - bases.begin()) - 1;
  }

  [[nodiscard]] absl::StatusOr<std::string> Contents(size_t index) const {
    absl::StatusOr<std::string> contents =
        ReadFile(place_->files, JoinPath(place_->directory, SegmentName(bases[index])), kSegmentFileBytesMax);
    if (absl::IsNotFound(contents.status())) return std::string();
    return contents;
  }

  [[nodiscard]] absl::StatusOr<SegmentMap> Map(size_t index) const {
    absl::StatusOr<std::string> contents = Contents(index);
    if (!contents.ok()) return contents.status();
    const std::optional<Offset> end = index + 1 < bases.size() ? bases[index + 1] : checkpoint.truncating;
    const bool was_masked = UnmaskSegment(&*contents, checkpoint.mask_key, bases[index], place_->cluster_hash());
    absl::StatusOr<SegmentMap> map = SegmentMap::Of(*place_, bases[index], Bytes::FromString(*std::move(contents)),
                                                    was_masked, end, checkpoint.durable_end);
    if (!map.ok() || index > 0) return map;
    if (absl::Status dropped = map->DropDamageBelow(checkpoint.log_start); !dropped.ok()) return dropped;
    return map;
  }

  absl::Status WriteCheckpoint() {
    const absl::Status written = file_.Write(EncodeCheckpoint(checkpoint));
    return written.ok() ? file_.Mirror() : written;
  }

  // Copies the segments from `offset` on, which may hold the only copies of intact batches.
  [[nodiscard]] absl::Status SetAside(Offset offset) const {
    for (size_t i = IndexOf(offset); i < bases.size(); ++i) {
      const absl::StatusOr<std::string> contents = Contents(i);
      if (!contents.ok()) return contents.status();
      const std::string name = absl::StrCat(SegmentName(bases[i]), ".cut-at-", offset.value());
      if (absl::Status kept = ReplaceFile(place_->files, place_->directory, name, *contents); !kept.ok()) return kept;
    }
    return absl::OkStatus();
  }

  LogCheckpoint checkpoint;
  std::vector<Offset> bases;
  bool loss_accepted = false;

 private:
  ClosedLog(const LogPlace& place, SlotFile file, const LogCheckpoint& stored)
      : checkpoint(stored), place_(&place), file_(std::move(file)) {}

  const LogPlace* place_;
  SlotFile file_;
};

// Joins a segment to the end of the one before it.
absl::Status ContinueChain(const ChainEnd& before, SegmentMap* map) {
  if (map->start == before) return absl::OkStatus();
  if (map->start.has_value() && (map->start->position != before.position || CrcsDiffer(map->start->crc, before.crc))) {
    return CorruptionError(map->path, "it doesn't continue the segment before it");
  }
  map->start = before;
  map->changed = true;
  return absl::OkStatus();
}

void AnchorGaps(const ChainEnd& known, std::vector<LogGap>* gaps) {
  for (auto gap = gaps->rbegin(); gap != gaps->rend() && !gap->anchor.has_value(); ++gap) {
    gap->anchor = known.position;
    if (gap->end == known.position.end) gap->last_crc = known.crc;
  }
}

size_t SegmentWith(const RecoveredLog& log, Offset offset) {
  size_t index = log.segments.size() - 1;
  while (index > 0 && log.segments[index]->base() > offset) --index;
  return index;
}

// A file that is still open outlasts the removal of its name. Otherwise a missing file is one gap.
absl::StatusOr<SegmentMap> MapOpenSegment(const LogPlace& place, const Segment& segment) {
  std::string contents;
  const absl::Status read = segment.ReadHead(segment.end_position(), &contents);
  if (!read.ok() && ReasonOf(read) != Reason::kCorruption) return read;
  contents.resize(segment.end_position());
  absl::StatusOr<SegmentMap> map = SegmentMap::Of(place, segment.base(), Bytes::FromString(std::move(contents)),
                                                  segment.file()->mask().has_value(), segment.end(), segment.end());
  if (map.ok()) map->start = segment.start();
  return map;
}

absl::StatusOr<ScrubStep> ScrubSome(const LogPlace& place, const RecoveredLog& log, Offset from, size_t max_bytes) {
  const NoDescriptorWait fails_at_once;  // appends go on, and the scrubber comes back
  const size_t index = SegmentWith(log, from);
  const Segment& segment = *log.segments[index];
  from = std::max(from, segment.base());
  ScrubStep step;
  if (index + 1 < log.segments.size()) step.next = segment.end();
  if (from == segment.base()) {
    const absl::StatusOr<std::shared_ptr<File>> file = segment.file()->Open();
    if (ReasonOf(file.status()) == Reason::kCorruption) return ScrubStep{.damage = from, .next = step.next};
    if (!file.ok()) return file.status();
    // The page cache would hide damage on the device. The pages that appends still need stay.
    if ((*file)->descriptor() >= 0) platform::DropCachedPages((*file)->descriptor(), segment.end_position());
    std::string header;
    if (absl::Status read = segment.ReadHead(SegmentHeader::kBytes, &header); !read.ok()) return read;
    if (!IsSegmentHeaderIntact(header) || !place.files->Exists(segment.path()).value_or(true)) step.damage = from;
  }
  std::vector<Batch> batches;
  const absl::Status read = segment.Read(from, &max_bytes, &batches);
  if (ReasonOf(read) == Reason::kCorruption) {
    step.damage = from;  // Mend examines the rest of the segment
  } else if (ReasonOf(read) == Reason::kInvalidArgument) {
    step.next = segment.base();  // a truncation has moved the batch boundaries
  } else if (!read.ok()) {
    return read;
  } else if (!batches.empty() && batches.back().end_offset() < segment.end()) {
    step.next = batches.back().end_offset();
  }
  return step;
}

// Sets `fatal` if the open file may no longer be the one that has the segment's name.
absl::StatusOr<LogSurvey> MendSegment(const LogPlace& place, RecoveredLog* log, Offset at,
                                      const std::vector<Batch>& copies, absl::Status* fatal) {
  const size_t index = SegmentWith(*log, at);
  const bool is_last = index + 1 == log->segments.size();
  std::unique_ptr<Segment>& segment = log->segments[index];
  absl::StatusOr<SegmentMap> map = MapOpenSegment(place, *segment);
  if (!map.ok()) return map.status();
  map->Index(segment.get());
  if (absl::Status dropped = map->DropDamageBelow(log->checkpoint.log_start); !dropped.ok()) return dropped;
  map->Fill(copies, is_last ? log->end : log->segments[index + 1]->start());
  LogSurvey survey{.begin = std::min(at, segment->base()), .end = segment->end()};
  if (map->changed || !place.files->Exists(segment->path()).value_or(true)) {
    const uint64_t capacity = is_last ? segment->capacity() : 0;
    const uint64_t needed = std::max(capacity, segment->end_position());
    if (place.files->FreeBytes(place.directory).value_or(needed) < needed) {
      return MakeError(Reason::kStorage, Outcome::kNotApplied,
                       absl::StrCat("the repair of ", map->path, " needs ", needed, " free bytes"));
    }
    if (map->pieces.empty()) map->start = log->end;
    absl::StatusOr<std::unique_ptr<Segment>> written = map->Write(place, capacity);
    if (!written.ok()) return *fatal = written.status();
    segment = *std::move(written);
    if (!is_last) segment->Seal();
    survey.repaired = true;
  }
  for (size_t i = 0; i < map->pieces.size(); ++i) {
    if (!map->pieces[i].intact) survey.gaps.push_back(map->GapAt(i));
  }
  return survey;
}

}  // namespace

absl::StatusOr<LogSurvey> FileLogRepair::Survey(absl::FunctionRef<absl::Status(const Batch&)> visit) {
  const absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  const auto lost_end = LoadLostEnd(place_.files, place_.directory, place_.directory_id);
  if (!lost_end.ok()) return lost_end.status();
  LogSurvey survey{.begin = log->checkpoint.log_start.end,
                   .start_epoch = log->checkpoint.log_start.epoch,
                   .lost_end = *lost_end,
                   .loss_accepted = log->loss_accepted,
                   .how_to_accept_loss = absl::StrCat("create the file ", JoinPath(place_.directory, kAcceptLossName),
                                                      ", and run quorate member recover ", place_.directory)};
  std::optional<ChainEnd> chain;
  for (size_t index = 0; index < log->bases.size(); ++index) {
    absl::StatusOr<SegmentMap> map = log->Map(index);
    if (!map.ok()) return map.status();
    if (chain.has_value()) {
      if (absl::Status joined = ContinueChain(*chain, &*map); !joined.ok()) return joined;
    }
    chain = map->start;
    if (chain.has_value()) AnchorGaps(*chain, &survey.gaps);
    if (chain.has_value() && map->changed) {
      if (absl::Status written = map->Write(place_, 0).status(); !written.ok()) return written;
      survey.repaired = true;
    }
    for (size_t i = 0; i < map->pieces.size(); ++i) {
      const SegmentPiece& piece = map->pieces[i];
      if (!piece.intact) survey.gaps.push_back(map->GapAt(i));
      chain = piece.ChainAfter();
      if (!chain.has_value() || piece.begin < survey.begin) continue;
      AnchorGaps(*chain, &survey.gaps);
      if (absl::Status visited = visit(*piece.batch); !visited.ok()) return visited;
    }
    survey.end = map->end();
  }
  return survey;
}

absl::StatusOr<std::vector<Batch>> FileLogRepair::ReadIntact(Offset from, size_t max_bytes) {
  const absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  const absl::StatusOr<SegmentMap> map = log->Map(log->IndexOf(from));
  if (!map.ok()) return map.status();
  std::vector<Batch> batches;
  size_t bytes = 0;
  for (const SegmentPiece& piece : map->pieces) {
    if (piece.begin != from || !piece.intact) continue;
    bytes += piece.batch->size();
    if (!batches.empty() && bytes > max_bytes) break;
    batches.push_back(*piece.batch);
    from = piece.end;
  }
  return batches;
}

absl::StatusOr<bool> FileLogRepair::Fill(const std::vector<Batch>& copies) {
  if (copies.empty()) return false;
  const absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  const size_t index = log->IndexOf(copies.front().base_offset());
  std::optional<ChainEnd> next;
  if (index + 1 < log->bases.size()) {
    const absl::StatusOr<SegmentMap> following = log->Map(index + 1);
    if (!following.ok()) return following.status();
    next = following->start;
  }
  absl::StatusOr<SegmentMap> map = log->Map(index);
  if (!map.ok()) return map.status();
  if (!map->start.has_value() || !map->Fill(copies, next)) return false;
  if (absl::Status written = map->Write(place_, 0).status(); !written.ok()) return written;
  return true;
}

absl::StatusOr<bool> FileLogRepair::Replace(const std::vector<Batch>& batches) {
  const absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  const size_t index = log->IndexOf(batches.front().base_offset());
  if (index + 1 < log->bases.size() && log->bases[index + 1] == batches.back().end_offset()) {
    // The next segment names the lost batch's CRC. It forgets that first, and Survey joins the two again.
    absl::StatusOr<SegmentMap> following = log->Map(index + 1);
    if (!following.ok()) return following.status();
    following->start = ChainEnd{{batches.back().epoch(), batches.back().end_offset()}, 0};
    if (absl::Status written = following->Write(place_, 0).status(); !written.ok()) return written;
  }
  absl::StatusOr<SegmentMap> map = log->Map(index);
  if (!map.ok()) return map.status();
  for (SegmentPiece& piece : map->pieces) {
    if (piece.begin == batches.front().base_offset() && !piece.intact) piece.batch.reset();
    if (piece.begin == batches.back().end_offset() && piece.header.has_value()) piece.header->previous_crc = 0;
  }
  if (!map->start.has_value() || !map->Fill(batches, std::nullopt)) return false;
  if (absl::Status written = map->Write(place_, 0).status(); !written.ok()) return written;
  return true;
}

absl::StatusOr<Bytes> FileLogRepair::RemainsAt(Offset begin) {
  const absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  const absl::StatusOr<SegmentMap> map = log->Map(log->IndexOf(begin));
  if (!map.ok()) return map.status();
  const auto gap = std::ranges::find(map->pieces, begin, &SegmentPiece::begin);
  return gap == map->pieces.end() ? Bytes() : gap->remains;
}

absl::Status FileLogRepair::MoveStart(LogPosition start) {
  absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  log->checkpoint.log_start = start;
  log->checkpoint.durable_end = std::max(log->checkpoint.durable_end, start.end);
  return log->WriteCheckpoint();
}

absl::Status FileLogRepair::Clear(LogPosition start) {
  absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  log->checkpoint.resetting = start;
  return log->WriteCheckpoint();
}

absl::Status FileLogRepair::Cut(Offset end, std::optional<LogPosition> lost_end) {
  absl::StatusOr<ClosedLog> log = ClosedLog::Find(place_);
  if (!log.ok()) return log.status();
  const auto lost_before = LoadLostEnd(place_.files, place_.directory, place_.directory_id);
  absl::Status status = lost_before.status();
  if (status.ok()) status = log->SetAside(end);
  if (status.ok() && lost_end > *lost_before) {
    status = RememberLostEnd(place_.files, place_.directory, place_.directory_id, *lost_end);
  }
  if (!status.ok()) return status;
  if (end == log->checkpoint.log_start.end) {
    log->checkpoint.resetting = log->checkpoint.log_start;  // the first segment may be missing
  } else {
    log->checkpoint.truncating = log->checkpoint.durable_end = end;
  }
  return log->WriteCheckpoint();
}

void FileLogRepair::Scrub(Offset from, size_t max_bytes, absl::AnyInvocable<void(absl::StatusOr<ScrubStep>) &&> done) {
  run_([this, from, max_bytes, done = std::move(done)](const absl::StatusOr<RecoveredLog*>& log) mutable {
    std::move(done)(log.ok() ? ScrubSome(place_, **log, from, max_bytes) : log.status());
    return absl::OkStatus();
  });
}

void FileLogRepair::Mend(Offset at, std::vector<Batch> copies,
                         absl::AnyInvocable<void(absl::StatusOr<LogSurvey>) &&> done) {
  run_(
      [this, at, copies = std::move(copies), done = std::move(done)](const absl::StatusOr<RecoveredLog*>& log) mutable {
        absl::Status fatal;
        std::move(done)(log.ok() ? MendSegment(place_, *log, at, copies, &fatal) : log.status());
        return fatal;
      });
}

std::optional<LogBoundary> FindBehindDamage(const LogPlace& place, const RecoveredLog& log, Offset end) {
  const size_t index = SegmentWith(log, end - 1);
  const absl::StatusOr<SegmentMap> map = MapOpenSegment(place, *log.segments[index]);
  if (!map.ok()) return std::nullopt;
  for (const SegmentPiece& piece : map->pieces) {
    if (piece.end != end || !piece.batch.has_value()) continue;
    return LogBoundary{index, {*piece.ChainAfter(), piece.position + FrameBytes(piece.batch->size())}};
  }
  return std::nullopt;
}

}  // namespace quorate::storage
