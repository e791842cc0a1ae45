// File: service/databases/rocksdb_folder.h
//
// Opens, checks and replaces the folder of a RocksDbStateMachine (docs/internals/state-on-disk.md).
//
// The functions keep no state, and block.
#ifndef QUORATE_SERVICE_DATABASES_ROCKSDB_FOLDER_H_
#define QUORATE_SERVICE_DATABASES_ROCKSDB_FOLDER_H_

#include <rocksdb/db.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"

namespace quorate::rocks {

// Names the note's key and its column family. Among the data, the note would make every table file overlap every other.
inline constexpr char kNote[] = "quorate_note";

absl::Status FromRocks(const rocksdb::Status& status);

struct Settings {
  rocksdb::DBOptions database;
  std::map<std::string, rocksdb::ColumnFamilyOptions, std::less<>> families;
};

// Makes the family write tables that every RocksDB from 6.6 on can read, because members exchange their files.
rocksdb::ColumnFamilyOptions WithPortableTables(rocksdb::ColumnFamilyOptions options);

using Families = std::map<std::string, rocksdb::ColumnFamilyHandle*, std::less<>>;

struct OpenFolder {
  ~OpenFolder();

  std::unique_ptr<rocksdb::DB> db;
  Families families;  // all that exist
};

using HasGap = absl::FunctionRef<bool(const OpenFolder&)>;

// `directory` is the state machine's. This finishes an interrupted install first, and drops the write-ahead logs that
// follow a gap in the commits.
absl::StatusOr<std::unique_ptr<OpenFolder>> OpenLiveFolder(const Settings& settings, const std::string& directory,
                                                           HasGap has_gap);
// Makes the next OpenLiveFolder open `checkpoint`, atomically and durably. Changes nothing if this RocksDB can't open
// it.
absl::Status InstallFolder(const Settings& settings, const std::string& checkpoint, const std::string& directory);
// Fails if a file is gone that the next start needs. RocksDB itself keeps using the files that it has open.
absl::Status CheckFilesExist(rocksdb::DB& db);
// Reads all of a checkpoint, because links and copies take damage along. DataLoss: its database is damaged.
absl::Status VerifyCheckpoint(const Settings& settings, const std::string& checkpoint, const std::string& note);

}  // namespace quorate::rocks

#endif  // QUORATE_SERVICE_DATABASES_ROCKSDB_FOLDER_H_
