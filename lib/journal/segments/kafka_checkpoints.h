// File: journal/segments/kafka_checkpoints.h
//
// Writes the checkpoint files that Kafka expects beside its logs: each partition's log start offset, high watermark,
// recovery point and leader epochs. They are written at a graceful shutdown, so that Kafka can use the directory as it
// is, and are never read.
//
// Blocking.
#ifndef QUORATE_JOURNAL_SEGMENTS_KAFKA_CHECKPOINTS_H_
#define QUORATE_JOURNAL_SEGMENTS_KAFKA_CHECKPOINTS_H_

#include <string>

#include "absl/status/status.h"
#include "journal/catalog/catalog.h"
#include "quorate/file_system.h"

namespace quorate::journal {

absl::Status WriteKafkaCheckpoints(FileSystem* files, const std::string& path, const SharedCatalog& catalog);

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_SEGMENTS_KAFKA_CHECKPOINTS_H_
