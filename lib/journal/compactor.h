// File: journal/compactor.h
//
// Which partition is compacted next, and how the result takes the old files' place (K-L40, K-L47). Passes run one after
// the other, the dirtiest log first, in small steps between the settler's. A pass touches only files that both catalogs
// on disk know: then a start never meets as runs of the journal what a change in it replaces.
//
// A pass that fails leaves everything as it was. So does one whose partition is truncated meanwhile.
//
// Compact may be called from any thread; the work is done on `executor`, which it shares with the settler.
#ifndef QUORATE_JOURNAL_COMPACTOR_H_
#define QUORATE_JOURNAL_COMPACTOR_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "journal/catalog.h"
#include "journal/compaction_pass.h"
#include "journal/journal.h"

namespace quorate::journal {

class Compactor {
 public:
  struct Hooks {
    std::function<uint64_t()> catalogs_written;                             // in this life
    std::function<void()> want_catalogs;                                    // two new ones, soon
    std::function<FileLimits(const PartitionKey&)> file_limits;             // as the caller said
    std::function<bool(uint64_t bytes)> has_room;                           // on the disk
    std::function<void(const PartitionKey&, Change, Journal::Done)> write;  // into the journal
    std::function<void(const PartitionKey&, uint64_t generation, OffsetRange, const absl::Status&)> damaged;
  };

  // All that is pointed to outlives it.
  Compactor(const JournalOptions& options, SharedCatalog* catalog, Executor* executor, Hooks hooks);

  // As Journal::Compact.
  void Compact(const PartitionKey& key, const CompactionLimits& limits, Journal::Done done);
  void Stop() { stopping_ = true; }  // no further step begins
  // Answers whoever waits. Nothing runs on the executor any more.
  void AnswerAll(const absl::Status& status);

 private:
  struct Request {
    CompactionLimits limits;
    std::vector<Journal::Done> done;
  };
  struct Candidate {
    CompactionPass::Job job;
    double dirty = 0;    // of its bytes
    bool known = false;  // to both catalogs
  };

  void Schedule(absl::Duration delay);
  void Step();
  void Begin();
  [[nodiscard]] std::optional<Candidate> Examine(const PartitionKey& key, const CompactionLimits& limits) const;
  void WriteChange();
  void OnWritten(const absl::Status& status);
  [[nodiscard]] bool IsCurrent() const;
  void Finish(const absl::Status& status);
  void Answer(const PartitionKey& key, const absl::Status& status);

  const JournalOptions& options_;
  SharedCatalog* const catalog_;
  Executor* const executor_;
  const Hooks hooks_;
  std::atomic<bool> stopping_{false};

  // The executor's thread only.
  std::map<PartitionKey, Request> requests_;
  bool scheduled_ = false;
  PartitionKey key_;                      // of the pass
  uint64_t number_ = 0;                   // of the pass
  std::function<bool()> permitted_;       // of the pass
  std::unique_ptr<CompactionPass> pass_;  // null: none is under way
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_COMPACTOR_H_
