// File: storage/journal_mark.h
//
// A line in meta.properties records that a data directory has had a journal (the partitions' shared write-ahead log,
// lib/broker/journal). The broker checks for this line when it finds no journal. If the line is absent, the directory
// comes from an earlier release, and the broker creates its first journal. If the line is present, the directory has
// lost its journal, and the broker must not create an empty journal in its place (F-D15).
//
// Calls must come from one thread at a time. Call HadJournal before opening the journal, and MarkJournal after creating
// it.
#ifndef QUORATE_STORAGE_JOURNAL_MARK_H_
#define QUORATE_STORAGE_JOURNAL_MARK_H_

#include <string>

#include "absl/status/statusor.h"
#include "quorate/file_system.h"

namespace quorate::storage {

absl::StatusOr<bool> HadJournal(FileSystem* files, const std::string& directory);
// Adds the line to meta.properties. The line is durable once this returns OK. The other lines of meta.properties stay
// unchanged.
absl::Status MarkJournal(FileSystem* files, const std::string& directory);

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_JOURNAL_MARK_H_
