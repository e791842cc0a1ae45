// File: journal/compaction_pass.h
//
// One pass over the settled files of a partition: keeps of each key the newest record (K-L40 to K-L46). It reads the
// files three times: for transactions and producers, for the newest offset of each key, and to copy what stays into new
// files beside the old ones. Those take the old ones' places group by group, each by one change in the journal that its
// caller writes; until then nothing has happened.
//
// Not thread-safe. It works in steps of a few milliseconds and blocks only for the disk.
#ifndef QUORATE_JOURNAL_COMPACTION_PASS_H_
#define QUORATE_JOURNAL_COMPACTION_PASS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "journal/batch_cleaner.h"
#include "journal/change.h"
#include "journal/compaction_survey.h"
#include "journal/journal.h"
#include "journal/key_map.h"
#include "journal/log_file.h"
#include "journal/log_writer.h"
#include "journal/segment_scanner.h"

namespace quorate::journal {

class CompactionPass {
 public:
  struct Job {
    FileSystem* files = nullptr;
    std::string directory;     // of the partition
    std::vector<LogFile> log;  // oldest first: all that may be compacted
    Offset end;                // behind the last of them
    Offset cleaned_to;         // below this no key is there twice
    Offset log_start;
    std::vector<EpochStart> epochs;  // empty: unknown
    // Earlier files are left out, and may have older values of a key. So no tombstone or marker may go.
    bool is_partial = false;
    uint64_t number = 0;  // of the pass; never used twice
    FileLimits file_limits;
    CompactionLimits limits;
    int64_t now_ms = 0;
    size_t keys_bytes_max = 0;
    std::function<bool(uint64_t bytes)> has_room;  // on the disk, for files beside the old ones
  };
  explicit CompactionPass(Job job);

  enum class Progress {
    kGoesOn,  // call it again
    kChange,  // write change() into the journal, then go on; or Discard
    kDone,
  };
  // kDiskFull: there is too little room for the new files. What has changed places by then stays so.
  absl::StatusOr<Progress> Step();
  [[nodiscard]] const Change& change() const { return change_; }
  // The offsets that a kCorruption of Step is about.
  [[nodiscard]] OffsetRange damaged() const { return damaged_; }
  // Removes the files that were written and didn't take anybody's place.
  void Discard();

 private:
  enum class Phase { kSurvey, kKeys, kCopy, kDone };

  // The next batch of the phase's files; nullopt when they have been read.
  absl::StatusOr<std::optional<wire::Batch>> NextBatch();
  absl::Status OpenNext();
  void EndPhase();
  void TakeKeys(const wire::Batch& batch);
  absl::Status Copy(const wire::Batch& batch);
  [[nodiscard]] BatchFate FateOf(const wire::Batch& batch, std::string* changed);
  [[nodiscard]] Offset EndOf(size_t index) const;
  [[nodiscard]] size_t GroupEnd(size_t begin) const;  // files that fit into one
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
  absl::flat_hash_set<int64_t> open_data_;  // producers of whose transaction something stays
  Change change_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_COMPACTION_PASS_H_
