// File: broker/journal/file_names.h
//
// Builds and parses the names of all files that a journal puts into a data directory.
//
//   quorate-journal.POSITION         POSITION has 20 digits; see docs/internals/formats/journal.md
//   quorate-catalog.POSITION         see docs/internals/formats/catalog.md
//   quorate-scrub                    how far the scrubber's pass has come
//   quorate-move.ID.PARTITION.incoming, .outgoing            the marks of a move between data directories
//   quorate-move.tmp/                                        the copy that a move is writing
//   TOPIC-PARTITION/BASE.log, .index, .timeindex, partition.metadata       the same files as in Kafka
//   TOPIC-PARTITION/OFFSET.note                              a producer snapshot
//   TOPIC-PARTITION/BASE.log.deleted                         an expired segment that waits to be overwritten
//   TOPIC-PARTITION.ID-delete                                a removed partition's directory, named as in Kafka
//   TOPIC-PARTITION.ID-stray                                 a stray partition's directory, named as in Kafka
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_JOURNAL_FILE_NAMES_H_
#define QUORATE_BROKER_JOURNAL_FILE_NAMES_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "broker/journal/journal.h"

namespace quorate::journal {

inline constexpr absl::string_view kTemporarySegmentName = "quorate-journal.tmp";
inline constexpr absl::string_view kTemporaryCatalogName = "quorate-catalog.tmp";
inline constexpr absl::string_view kPartitionMetadataName = "partition.metadata";
inline constexpr absl::string_view kEpochCheckpointName = "leader-epoch-checkpoint";
inline constexpr absl::string_view kScrubPositionName = "quorate-scrub";
inline constexpr absl::string_view kMovePrefix = "quorate-move.";
inline constexpr absl::string_view kMoveDraftName = "quorate-move.tmp";

inline constexpr absl::string_view kLogSuffix = ".log";
inline constexpr absl::string_view kIndexSuffix = ".index";
inline constexpr absl::string_view kTimeIndexSuffix = ".timeindex";
inline constexpr absl::string_view kProducerSnapshotSuffix = ".note";
inline constexpr absl::string_view kSpareSuffix = ".deleted";  // follows kLogSuffix
inline constexpr absl::string_view kRebuiltSuffix = ".tmp";    // follows an index's suffix

std::string JoinPath(absl::string_view directory, absl::string_view name);

std::string SegmentName(uint64_t position);
std::string CatalogName(uint64_t position);
// Both return the POSITION in the name, or nullopt if the name has another form.
std::optional<uint64_t> ParseSegmentName(absl::string_view name);
std::optional<uint64_t> ParseCatalogName(absl::string_view name);

std::string PartitionDirectoryName(absl::string_view topic, int32_t partition);
std::string RemovedDirectoryName(absl::string_view topic, const PartitionKey& key);
// A stray is a partition that is still on disk, but isn't assigned to this broker any more. The same partition can
// become a stray several times. `copy` (0, 1, 2, …) gives each of its directories a different name.
std::string StrayDirectoryName(absl::string_view topic, const PartitionKey& key, int copy);
std::optional<PartitionKey> ParseStrayDirectoryName(absl::string_view name);
// "00000000000000000042.log"
std::string OffsetFileName(Offset offset, absl::string_view suffix);
// Returns a name like "00000000000000000042.log.7.cleaned". A compaction's output has this name until it replaces the
// old segment.
std::string CleanedFileName(Offset offset, absl::string_view suffix, uint64_t pass);
std::optional<Offset> ParseOffsetFileName(absl::string_view name, absl::string_view suffix);
// Whether the journal gives this name to a file in a partition's directory. It never deletes a file of another name.
bool IsPartitionFileName(absl::string_view name);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_FILE_NAMES_H_
