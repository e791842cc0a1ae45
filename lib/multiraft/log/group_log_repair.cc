#include "multiraft/log/group_log_repair.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "storage/refusal.h"

namespace quorate::multiraft {
namespace {

constexpr size_t kBatchesPerRead = 4096;  // all groups wait while they are looked up

// Reads `sources`, and continues `survey` with them.
absl::Status SurveyBatches(const std::vector<BatchSource>& sources, absl::FunctionRef<absl::Status(const Batch&)> visit,
                           LogSurvey* survey) {
  const std::vector<absl::StatusOr<Batch>> batches = ReadBatches(sources);
  for (size_t i = 0; i < sources.size(); ++i) {
    const BatchSource& source = sources[i];
    survey->end = source.indexed.end;
    if (ReasonOf(batches[i].status()) != Reason::kCorruption) {
      if (absl::Status visited = batches[i].ok() ? visit(*batches[i]) : batches[i].status(); !visited.ok())
        return visited;
      continue;
    }
    if (survey->gaps.empty() || survey->gaps.back().end != source.base) {
      survey->gaps.push_back({.begin = source.base, .where = source.Where()});
    }
    LogGap& gap = survey->gaps.back();
    gap.end = source.indexed.end;
    gap.anchor = LogPosition{source.indexed.epoch, gap.end};
    gap.last_crc = source.indexed.crc == 0 ? std::nullopt : std::make_optional(source.indexed.crc);
    if (gap.begin == source.base) gap.first_crc = gap.last_crc;
  }
  return absl::OkStatus();
}

absl::Status SkipBatch(const Batch& /*batch*/) { return absl::OkStatus(); }

}  // namespace

Sources FindBatches(const SharedLog::Change& change, const StoredGroup& group, Offset from, size_t max_bytes) {
  const GroupIndex& index = group.index;
  if (from < index.bounds().start.end || from >= index.end().end) {
    return absl::OutOfRangeError(absl::StrCat("offset ", from.value(), " is not in the log, which reaches from ",
                                              index.bounds().start.end.value(), " to ", index.end().end.value()));
  }
  std::vector<BatchSource> sources;
  size_t bytes = 0;
  for (auto at = index.batches().find(from); at != index.batches().end() && at->first == from; ++at) {
    bytes += at->second.place.bytes;
    if (!sources.empty() && (bytes > max_bytes || sources.size() == kBatchesPerRead)) break;
    sources.push_back(change.SourceOf(at->first, at->second));
    from = at->second.end;
  }
  if (sources.empty()) return storage::Refuse(absl::StrCat("no batch of the log begins at offset ", from.value()));
  return sources;
}

absl::StatusOr<std::vector<Batch>> ReadUntilDamage(const Sources& sources) {
  if (!sources.ok()) return sources.status();
  std::vector<Batch> batches;
  for (absl::StatusOr<Batch>& batch : ReadBatches(*sources)) {
    if (!batch.ok() && batches.empty()) return batch.status();
    if (!batch.ok()) break;
    batches.push_back(*std::move(batch));
  }
  return batches;
}

void WriteReset(SharedLog::Change& change, StoredGroup& group, LogPosition start) {
  change.Write(group, EntryType::kTruncate, EncodeOffset(Offset(0)));
  change.Write(group, EntryType::kBounds, EncodeBounds({start, group.index.bounds().lost_end}));
}

Sources GroupLogRepair::Find(Offset from, size_t max_bytes) {
  const SharedLog::Change change(log_);
  return FindBatches(change, group_, from, max_bytes);
}

Sources GroupLogRepair::FindAround(const SharedLog::Change& change, Offset offset, size_t max_bytes) const {
  const GroupIndex::Batches& batches = group_.index.batches();
  if (batches.empty() || offset >= group_.index.end().end) return std::vector<BatchSource>();
  const auto after = batches.upper_bound(offset);
  return FindBatches(change, group_, (after == batches.begin() ? after : std::prev(after))->first, max_bytes);
}

absl::StatusOr<std::vector<Batch>> GroupLogRepair::ReadNow(Offset from, size_t max_bytes) {
  return ReadUntilDamage(Find(from, max_bytes));
}

// ---- While the store isn't open ----

absl::StatusOr<LogSurvey> GroupLogRepair::Survey(absl::FunctionRef<absl::Status(const Batch&)> visit) {
  LogSurvey survey{.loss_accepted = accepts_loss_,
                   .how_to_accept_loss = "and call QuorumHost::RecoverGroup with accept_loss"};
  Offset end;
  {
    const SharedLog::Change change(log_);
    const Bounds& bounds = group_.index.bounds();
    survey.begin = survey.end = bounds.start.end;
    survey.start_epoch = bounds.start.epoch;
    survey.lost_end = bounds.lost_end;
    end = group_.index.end().end;
  }
  while (survey.end < end) {
    const Sources sources = Find(survey.end, kWalkBytes);
    if (!sources.ok()) return sources.status();
    if (absl::Status surveyed = SurveyBatches(*sources, visit, &survey); !surveyed.ok()) return surveyed;
  }
  return survey;
}

absl::StatusOr<std::vector<Batch>> GroupLogRepair::ReadIntact(Offset from, size_t max_bytes) {
  return ReadNow(from, max_bytes).value_or(std::vector<Batch>());
}

// A copy fits if it is the very batch that the index names, or begins a lost range whose batches are unknown.
bool GroupLogRepair::WriteCopies(SharedLog::Change& change, const std::vector<Batch>& copies) {
  bool any = false;
  for (const Batch& copy : copies) {
    const auto found = group_.index.batches().find(copy.base_offset());
    if (found == group_.index.batches().end()) break;
    const IndexedBatch& known = found->second;
    const bool fits = known.crc == 0 && known.is_lost() ? copy.end_offset() <= known.end
                                                        : copy.end_offset() == known.end && copy.crc() == known.crc;
    if (!fits) break;
    change.Write(group_, EntryType::kBatch, copy.bytes().view());
    any = true;
  }
  return any;
}

absl::StatusOr<bool> GroupLogRepair::Fill(const std::vector<Batch>& copies) {
  SharedLog::Change change(log_);
  if (!change.status().ok()) return change.status();
  return WriteCopies(change, copies);
}

absl::Status GroupLogRepair::MoveStart(LogPosition start) {
  SharedLog::Change change(log_);
  if (!change.status().ok()) return change.status();
  const Bounds before = group_.index.bounds();
  change.Write(group_, EntryType::kBounds, EncodeBounds({start, before.lost_end}));
  if (start.end < before.start.end) {
    change.Write(group_, EntryType::kLostBatch, EncodeLostBatch({start.end, before.start.end, before.start.epoch}));
  }
  return absl::OkStatus();
}

absl::Status GroupLogRepair::Clear(LogPosition start) {
  SharedLog::Change change(log_);
  if (change.status().ok()) WriteReset(change, group_, start);
  return change.status();
}

absl::Status GroupLogRepair::Cut(Offset end, std::optional<LogPosition> lost_end) {
  SharedLog::Change change(log_);
  if (!change.status().ok()) return change.status();
  const Bounds bounds = group_.index.bounds();
  change.Write(group_, EntryType::kBounds, EncodeBounds({bounds.start, std::max(lost_end, bounds.lost_end)}));
  change.Write(group_, EntryType::kTruncate, EncodeOffset(end));
  return absl::OkStatus();
}

// ---- While the store is open ----

void GroupLogRepair::Scrub(Offset from, size_t max_bytes, absl::AnyInvocable<void(absl::StatusOr<ScrubStep>) &&> done) {
  const SharedLog::Change change(log_);
  calls_->InTurn(change, [sources = FindAround(change, from, max_bytes), end = group_.index.end().end,
                          done = std::move(done)](absl::Status status) mutable {
    LogSurvey survey{.end = end};
    if (status.ok()) status = sources.ok() ? SurveyBatches(*sources, SkipBatch, &survey) : sources.status();
    if (!status.ok()) return std::move(done)(status);
    ScrubStep step;
    if (!survey.gaps.empty()) step.damage = survey.gaps.front().begin;
    if (survey.end < end) step.next = survey.end;
    std::move(done)(step);
  });
}

void GroupLogRepair::Mend(Offset at, std::vector<Batch> copies,
                          absl::AnyInvocable<void(absl::StatusOr<LogSurvey>) &&> done) {
  SharedLog::Change change(log_);
  const bool repaired = change.status().ok() && WriteCopies(change, copies);
  calls_->AfterWrite(change, [](const absl::Status&) {});
  calls_->InTurn(change, [sources = FindAround(change, at, kWalkBytes), at, repaired,
                          done = std::move(done)](absl::Status status) mutable {
    LogSurvey survey{.begin = at, .end = at, .repaired = repaired};
    if (status.ok()) status = sources.ok() ? SurveyBatches(*sources, SkipBatch, &survey) : sources.status();
    if (!status.ok()) return std::move(done)(status);
    std::move(done)(std::move(survey));
  });
}

}  // namespace quorate::multiraft
