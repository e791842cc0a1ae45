#include "broker/journal/segments/damage_tracker.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/segments/log_reader.h"
#include "broker/journal/segments/partition_directories.h"

namespace quorate::journal {

void DamageTracker::Mark(const PartitionKey& key, uint64_t generation, OffsetRange range,
                         absl::string_view description) {
  if (IsMissingFile(absl::UnknownError(description)) && (IsDataDirectoryGone(key) || !CheckMounted(key).ok())) return;
  const std::optional<std::string> name = catalog_->With([&](Catalog& catalog) -> std::optional<std::string> {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr || log->generation != generation || !log->MarkDamaged(range, description)) return std::nullopt;
    return PartitionDirectoryName(log->topic, key.partition);
  });
  if (!name.has_value()) return;
  options_.log_sink->Write(LogLevel::kError, "journal",
                           absl::StrCat("event=batch_damaged partition=", *name, " first=", range.begin.value(),
                                        " last=", range.end.value() - 1, " error=\"", description, "\""));
  Report(key);
}

void DamageTracker::Clear(const PartitionKey& key, uint64_t generation, OffsetRange range) {
  const std::optional<std::string> name = catalog_->With([&](Catalog& catalog) -> std::optional<std::string> {
    PartitionLog* log = catalog.Find(key);
    if (log == nullptr || log->generation != generation) return std::nullopt;
    // Leave the range marked while a compaction or repair is running. ClearDamage would cancel that work, and its new
    // segments could then be deleted as leftover files. The scrubber (the background check of segments) clears the mark
    // on its next pass.
    if (log->pass != 0 || !log->ClearDamage(range)) return std::nullopt;
    return PartitionDirectoryName(log->topic, key.partition);
  });
  if (!name.has_value()) return;
  options_.log_sink->Write(LogLevel::kInfo, "journal",
                           absl::StrCat("event=batches_intact_again partition=", *name, " first=", range.begin.value(),
                                        " last=", range.end.value() - 1));
  Report(key);
}

void DamageTracker::Report(const PartitionKey& key) const {
  save_(key);
  if (options_.on_damage != nullptr) options_.on_damage(key);
}

bool DamageTracker::IsDataDirectoryGone(const PartitionKey& key) {
  const absl::StatusOr<std::vector<std::string>> names = options_.files->List(options_.path);
  const auto is_journal = [](const std::string& name) { return ParseSegmentName(name).has_value(); };
  if (names.ok() ? std::ranges::any_of(*names, is_journal) : !IsMissingFile(names.status())) return false;
  if (reported_gone_.exchange(true)) return true;
  options_.log_sink->Write(
      LogLevel::kError, "journal",
      absl::StrCat("event=directory_gone path=", options_.path, " remedy=\"mount its disk, and restart the node\""));
  save_(key);  // forces a write; when that write fails, the directory goes offline
  return true;
}

absl::Status DamageTracker::CheckMounted(const PartitionKey& key) {
  const std::string topic = catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    return log == nullptr || log->segments.empty() ? std::string() : log->topic;
  });
  absl::Status status;
  if (!topic.empty()) status = PartitionDirectories(options_.files, options_.path).CheckMounted(key, topic);
  const bool was_unmounted = catalog_->With([&](Catalog& catalog) {
    PartitionLog* log = catalog.Find(key);
    return log != nullptr && std::exchange(log->unmounted, !status.ok());
  });
  if (status.ok() || was_unmounted) return status;
  options_.log_sink->Write(
      LogLevel::kError, "journal",
      absl::StrCat("event=partition_disk_absent partition=", PartitionDirectoryName(topic, key.partition), " error=\"",
                   status.message(), "\""));
  return status;
}

bool DamageTracker::CheckOwner(const PartitionKey& key) {
  if (!CheckMounted(key).ok()) return false;
  std::string topic;
  uint64_t generation = 0;
  OffsetRange settled;
  catalog_->With([&](const Catalog& catalog) {
    const PartitionLog* log = catalog.Find(key);
    if (log == nullptr || log->segments.empty()) return;
    topic = log->topic;
    generation = log->generation;
    settled = {log->start, log->SegmentEnd(log->segments.size() - 1)};
  });
  if (topic.empty()) return true;
  const PartitionDirectories directories(options_.files, options_.path);
  const absl::StatusOr<Uuid> foreign = directories.ForeignTopic(key, topic);
  if (!foreign.ok() || foreign->is_zero()) return foreign.ok();
  // The directory belongs to another topic, so the settler (the background writer of segments) must not write to it.
  // Clearing settled_before makes the settler check the directory again, and rename it with the suffix "-stray".
  catalog_->With([&](Catalog& catalog) {
    if (PartitionLog* log = catalog.Find(key)) log->settled_before = false;
  });
  Mark(key, generation, settled,
       absl::StrCat(directories.PathOf(key, topic), " belongs to the topic with the id ", foreign->ToString(),
                    ", not to ", key.topic.ToString()));
  return false;
}

void DamageTracker::CheckSegmentsExist(const PartitionKey& key) {
  const std::optional<PartitionLog> log = catalog_->With([&](const Catalog& catalog) -> std::optional<PartitionLog> {
    const PartitionLog* found = catalog.Find(key);
    if (found == nullptr || found->segments.empty()) return std::nullopt;
    return *found;
  });
  if (!log.has_value()) return;
  const std::string directory = JoinPath(options_.path, PartitionDirectoryName(log->topic, key.partition));
  const absl::StatusOr<std::vector<std::string>> names = options_.files->List(directory);
  if (IsMissingFile(names.status())) {
    if (IsDataDirectoryGone(key)) return;
    return Mark(key, log->generation, {log->segments.front().base, log->SegmentEnd(log->segments.size() - 1)},
                directory + " is gone");
  }
  if (!names.ok()) return;
  for (size_t i = 0; i < log->segments.size(); ++i) {
    const LogSegment& segment = log->segments[i];
    if (std::binary_search(names->begin(), names->end(), OffsetFileName(segment.base, kLogSuffix))) continue;
    // A compaction's output may still have its temporary name, so try that name too.
    std::string path;
    if (!IsMissingFile(OpenSegmentFile(options_.files, directory, segment, kLogSuffix, &path).status())) continue;
    if (IsDataDirectoryGone(key)) return;
    Mark(key, log->generation, {segment.base, log->SegmentEnd(i)}, path + " is gone");
  }
}

}  // namespace quorate::journal
