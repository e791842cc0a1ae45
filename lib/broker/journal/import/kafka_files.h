// File: broker/journal/import/kafka_files.h
//
// Reads the parts of a Kafka broker's log directory that quorate's own directories lack: the checkpoint files, and
// messages in the formats from before Kafka 0.11.
//
// The functions block, and keep no state.
#ifndef QUORATE_BROKER_JOURNAL_IMPORT_KAFKA_FILES_H_
#define QUORATE_BROKER_JOURNAL_IMPORT_KAFKA_FILES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"
#include "quorate/types.h"

namespace quorate::journal {

inline constexpr absl::string_view kKafkaStartsName = "log-start-offset-checkpoint";
inline constexpr absl::string_view kKafkaWatermarksName = "replication-offset-checkpoint";
inline constexpr absl::string_view kKafkaCleanerName = "cleaner-offset-checkpoint";

// Splits a name such as "orders-3". Returns nullopt for Kafka's deleted, stray and future replicas, too.
std::optional<std::pair<std::string, int32_t>> ParseKafkaDirectoryName(absl::string_view name);

struct KafkaCheckpoint {
  bool has_file = false;      // also false if the directory isn't named TOPIC-PARTITION
  Offset offset = kNoOffset;  // kNoOffset if the file doesn't list the partition
};

// Looks a partition up in the checkpoint file `name`, which lies beside the partition's `directory`.
absl::StatusOr<KafkaCheckpoint> ReadKafkaCheckpoint(FileSystem* files, const std::string& directory,
                                                    absl::string_view name);

// Returns the entries of the partition's leader-epoch-checkpoint, or none if that file is missing.
absl::StatusOr<std::vector<EpochStart>> ReadKafkaEpochs(FileSystem* files, const std::string& directory);

// A message of format v0 or v1.
struct OldMessage {
  int format = 0;
  Offset last;  // its offset; for a compressed set of messages, the last offset
  uint64_t bytes = 0;
};

// Returns nullopt unless `bytes` begins with a whole old message whose lengths add up. A batch with a damaged magic
// byte fails that check.
std::optional<OldMessage> ParseOldMessage(absl::string_view bytes);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_IMPORT_KAFKA_FILES_H_
