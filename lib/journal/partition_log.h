// File: journal/partition_log.h
//
// What one partition consists of, as far as it is durable: offsets, epochs, files, and what still lies in the journal.
// All that happens to it is a function here, so that a start, which replays the journal, comes to the same result as
// the life before it.
//
// Plain values; whoever owns one guards it.
#ifndef QUORATE_JOURNAL_PARTITION_LOG_H_
#define QUORATE_JOURNAL_PARTITION_LOG_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "journal/change.h"
#include "journal/journal.h"
#include "journal/log_file.h"
#include "journal/segment_scanner.h"
#include "quorate/types.h"

namespace quorate::journal {

// Batches that lie in the journal, one behind the other.
struct Run {
  uint64_t position = 0;  // of their first byte
  uint64_t bytes = 0;
  Offset first;
  Offset last;                    // batches behind this one were truncated and don't count, though `bytes` has them
  int64_t newest_ms = INT64_MAX;  // of this life only: no record in it is younger; INT64_MAX: nobody knows
  friend bool operator==(const Run& a, const Run& b) {
    return a.position == b.position && a.bytes == b.bytes && a.first == b.first && a.last == b.last;
  }
};

struct Note {
  Offset offset;
  uint64_t position = 0;  // in the journal; 0: it has settled into OFFSET.note
  uint32_t bytes = 0;
  friend bool operator==(const Note&, const Note&) = default;
};

// What an append adds.
struct BatchesSummary {
  Offset first;
  Offset last;
  uint64_t bytes = 0;
  std::vector<EpochStart> epochs;  // the first batch's, and each other one
  int64_t newest_ms = -1;          // the largest timestamp; -1: there is none
};

struct PartitionLog {
  std::string topic;
  uint64_t as_of = 0;  // frames below this position have had their effect
  Offset start;
  Offset high_watermark;
  Offset end;
  std::vector<EpochStart> epochs;
  std::vector<LogFile> files;
  std::vector<Run> runs;
  std::vector<Note> notes;
  bool sweep = false;                // the directory may hold files, or bytes of files, that aren't named here
  std::string damage;                // what rotted in it, with file and offset; empty: nothing that is known
  std::vector<OffsetRange> damaged;  // as PartitionState::damaged
  Offset cleaned_to;                 // compaction left no key twice below this
  // Batches of an older epoch came behind those of a newer one: `epochs` doesn't say any more which batch has which.
  bool epochs_fell = false;

  // ---- Of this life only ----
  uint64_t generation = 0;      // another one once files, or runs that may be settling, have gone
  bool settled_before = false;  // by this process: its last file is no longer than it should be
  bool roll = false;            // the next batch that settles begins a new file
  bool cut_later = false;       // a file is longer than it should be, and somebody may still read it there
  bool cutting = false;         // a truncation is on its way, which names where the batches lie now: nothing may move
  bool queued = false;          // waits for the settler
  bool unusable = false;        // its last visit failed on its directory (unusable_directories.h)
  uint64_t pass = 0;            // the number of the compaction that is under way; a truncation ends it

  // ---- What happens to it ----
  void Append(const BatchesSummary& batches, uint64_t position, Offset watermark);
  void RaiseWatermark(Offset watermark);
  void StartEpoch(Epoch epoch, Offset first);
  void RaiseStart(Offset offset);
  void Truncate(const Change& change);
  void Reset(Offset offset);
  void Replace(const Change& change);
  void Adopt(const Change& change);
  void AddNote(const Note& note);
  // Both return whether the damaged ranges have changed.
  bool MarkDamaged(OffsetRange range, absl::string_view description);
  bool ClearDamage(OffsetRange range);

  // ---- What follows from it ----
  // It never had a record, and no leader epoch of it matters.
  [[nodiscard]] bool IsUnused() const { return end == Offset(0) && files.empty() && runs.empty(); }
  // As Journal::Parts.
  [[nodiscard]] std::vector<LogPart> Parts() const;
  [[nodiscard]] uint64_t TotalBytes() const;
  [[nodiscard]] uint64_t RunBytes() const;           // of it, in the journal
  [[nodiscard]] Offset FileEnd(size_t index) const;  // the offset behind the file's last batch, or a little above
  [[nodiscard]] uint64_t OldestPosition() const;     // that it needs of the journal; UINT64_MAX: none
  [[nodiscard]] Offset UndamagedEnd() const { return damaged.empty() ? end : damaged.front().begin; }
  [[nodiscard]] Epoch LastBatchEpoch() const;  // -1: there is no batch
  // Of the last file that begins at or below `offset`, or else of the first. There must be one.
  [[nodiscard]] SegmentBounds BoundsAt(Offset offset) const;
  // The newest note at or below the end; null: none.
  [[nodiscard]] const Note* NewestNote() const;

 private:
  void DropUselessNotes();
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_PARTITION_LOG_H_
