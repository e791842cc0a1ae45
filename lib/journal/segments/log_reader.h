// File: journal/segments/log_reader.h
//
// Reads durable batches, from the journal or from a partition's segments. Every batch is verified each time it is read;
// a damaged one is marked in the catalog, and never served.
//
// Blocking. Read belongs to one thread; the others may be called from any.
#ifndef QUORATE_JOURNAL_SEGMENTS_LOG_READER_H_
#define QUORATE_JOURNAL_SEGMENTS_LOG_READER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/buffer_slice.h"
#include "journal/catalog/catalog.h"
#include "journal/journal.h"
#include "journal/segments/damage_tracker.h"
#include "journal/segments/open_files.h"
#include "journal/segments/segment_scanner.h"
#include "journal/wal/journal_segments.h"

namespace quorate::journal {

class LogReader {
 public:
  // `segments`, `catalog` and `damage` outlive it.
  LogReader(const JournalOptions& options, JournalSegments* segments, const SharedCatalog* catalog,
            DamageTracker* damage);

  // As Journal::Read.
  absl::StatusOr<std::vector<BufferSlice>> Read(const PartitionKey& key, Offset from, size_t max_bytes);
  // As Journal::Open.
  absl::StatusOr<PartitionState> ReadState(const PartitionKey& key) const;
  // As Journal::SeekTime. Returns `from` if the index can't be read.
  [[nodiscard]] Offset SeekTime(const PartitionKey& key, Offset from, int64_t timestamp) const;
  // The truncation that leaves nothing at or above `offset`.
  absl::StatusOr<Change> FindCut(const PartitionKey& key, Offset offset) const;
  // Reads a run's batches for settling. Only their headers are checked, since later reads check the rest. kCorruption:
  // they are lost, and `*raw` has their remains.
  absl::StatusOr<std::string> ReadToSettle(const Run& run, std::string* raw) const;
  absl::StatusOr<std::string> ReadNote(const PartitionKey& key, const std::string& topic, const Note& note) const;

  // Closes the files that a change of the catalog has made obsolete, so that deleting them frees their space.
  void CloseObsoleteFiles();
  void CloseFilesOf(const PartitionKey& key);
  void CloseAllFiles();

 private:
  // The location of the batch that holds an offset.
  struct Source {
    enum class Kind { kNothing, kJournal, kFile };
    Kind kind = Kind::kNothing;
    std::vector<Run> runs;
    SegmentBounds segment;
    Offset readable_end;    // where known damage begins
    std::string directory;  // of the partition
    uint64_t generation = 0;
  };
  [[nodiscard]] absl::StatusOr<Source> FindSource(const PartitionKey& key, Offset from, size_t max_bytes) const;
  [[nodiscard]] bool StillThere(const PartitionKey& key, const Source& source) const;

  // kCorruption if `from` is known to be damaged.
  [[nodiscard]] absl::Status CheckReadable(const PartitionKey& key, Offset from) const;

  // nullopt: the batches have moved meanwhile, or damage was marked; try again.
  using Pieces = absl::StatusOr<std::optional<std::vector<BufferSlice>>>;
  Pieces ReadRuns(const PartitionKey& key, const Source& source, Offset from, size_t max_bytes) const;
  Pieces ReadFile(const PartitionKey& key, const Source& source, Offset from, size_t max_bytes);
  Pieces ReadPart(const PartitionKey& key, const Source& source, OpenLog* log, Offset from, size_t max_bytes) const;
  // All bytes of a run, and their location. nullopt: it has settled, and its journal segment was recycled.
  absl::StatusOr<std::optional<std::string>> ReadRun(const Run& run, std::string* path, uint64_t* position) const;
  static size_t CountedBytes(const Run& run, absl::string_view bytes);
  // The batch or the damage that holds `offset`, or follows it. The batch's bytes aren't valid.
  static absl::StatusOr<std::optional<SegmentScanner::Item>> Locate(const OpenLog& open, const Source& source,
                                                                    Offset offset);
  // Null: the partition has other segments by now.
  absl::StatusOr<std::shared_ptr<OpenLog>> OpenFile(const PartitionKey& key, const Source& source) const;
  // The first offset that lies after the segment and isn't below `from`.
  [[nodiscard]] Offset AfterFile(const PartitionKey& key, const LogFile& file, Offset from) const;

  FileSystem* const files_;
  const std::string directory_;
  const FrameCodec codec_;
  JournalSegments* const segments_;
  const SharedCatalog* const catalog_;
  DamageTracker* const damage_;
  OpenFiles open_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_LOG_READER_H_
