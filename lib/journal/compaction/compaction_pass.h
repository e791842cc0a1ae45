// File: journal/compaction/compaction_pass.h
//
// One compaction pass over a partition's settled segments, which keeps the newest record of each key (K-L40 to K-L46).
// It reads the segments three times: for transactions and producers, for the newest offset of each key, and to copy the
// retained records into new segments beside the old ones. The new ones replace the old ones group by group, each
// through one change that the caller writes to the journal. Until then nothing has changed.
//
// Not thread-safe. It works in steps of a few milliseconds and blocks only for the disk.
#ifndef QUORATE_JOURNAL_COMPACTION_COMPACTION_PASS_H_
#define QUORATE_JOURNAL_COMPACTION_COMPACTION_PASS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "journal/catalog/change.h"
#include "journal/compaction/batch_cleaner.h"
#include "journal/compaction/compaction_survey.h"
#include "journal/compaction/key_map.h"
#include "journal/journal.h"
#include "journal/segments/log_segment.h"
#include "journal/segments/log_writer.h"
#include "journal/segments/segment_scanner.h"

namespace quorate::journal {

class CompactionPass {
 public:
  struct Job {
    FileSystem* files = nullptr;
    std::string directory;     // of the partition
    std::vector<LogFile> log;  // the segments that may be compacted, oldest first
    Offset end;                // the end of the last of them
    Offset cleaned_to;         // below this no key occurs twice
    Offset log_start;
    std::vector<EpochStart> epochs;  // empty: unknown
    // Earlier segments are left out, and may have older values of a key. So no tombstone or marker may be dropped.
    bool is_partial = false;
    uint64_t number = 0;  // of the pass; never used twice
    FileLimits file_limits;
    CompactionLimits limits;
    int64_t now_ms = 0;
    size_t keys_bytes_max = 0;
    std::function<bool(uint64_t bytes)> has_room;  // on the disk, for the new segments beside the old ones
  };
  explicit CompactionPass(Job job);

  enum class Progress {
    kGoesOn,  // call it again
    kChange,  // write change() into the journal, then go on; or Discard
    kDone,
  };
  // kDiskFull: there is too little space for the new segments. Those that were already replaced stay replaced.
  absl::StatusOr<Progress> Step();
  [[nodiscard]] const Change& change() const { return change_; }
  // The offsets that a kCorruption of Step is about.
  [[nodiscard]] OffsetRange damaged() const { return damaged_; }
  // Removes the segments that were written but replaced nothing.
  void Discard();

 private:
  enum class Phase { kSurvey, kKeys, kCopy, kDone };

  // The next batch of the phase's segments; nullopt at their end.
  absl::StatusOr<std::optional<wire::Batch>> NextBatch();
  absl::Status OpenNext();
  void EndPhase();
  void TakeKeys(const wire::Batch& batch);
  absl::Status Copy(const wire::Batch& batch);
  [[nodiscard]] BatchFate FateOf(const wire::Batch& batch, std::string* changed);
  [[nodiscard]] Offset EndOf(size_t index) const;
  [[nodiscard]] size_t GroupEnd(size_t begin) const;  // segments that fit into one
  absl::Status BeginGroup();
  absl::StatusOr<Progress> EndGroup();

  const Job job_;
  Phase phase_ = Phase::kSurvey;
  size_t next_file_ = 0;  // to be opened
  size_t files_end_ = 0;  // of this phase, or of the group
  std::string path_;      // of file_
  std::unique_ptr<File> file_;
  std::unique_ptr<File> index_;
  std::unique_ptr<SegmentScanner> scanner_;
  OffsetRange damaged_ = {};

  CompactionSurvey survey_;
  KeyMap keys_;
  Offset keys_end_;  // up to where the keys are known

  size_t group_begin_ = 0;
  std::unique_ptr<LogWriter> writer_;
  bool differs_ = false;                    // something in the group was changed or dropped
  absl::flat_hash_set<int64_t> open_data_;  // producers whose current transaction has retained records
  Change change_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_COMPACTION_COMPACTION_PASS_H_
