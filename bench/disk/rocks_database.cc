#include "disk/rocks_database.h"

#include <rocksdb/cache.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/checkpoint.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "quorate/system.h"

namespace quorate::bench {
namespace {

constexpr char kNoteKey[] = "note";  // in a column family of its own, or every table file would overlap every other

absl::Status FromRocks(const rocksdb::Status& status) {
  return status.ok() ? absl::OkStatus() : absl::InternalError("RocksDB: " + status.ToString());
}

}  // namespace

void RocksDatabase::Replace(rocksdb::DB* db, std::vector<rocksdb::ColumnFamilyHandle*> families) {
  const std::lock_guard lock(mutex_);
  for (rocksdb::ColumnFamilyHandle* family : families_) db_->DestroyColumnFamilyHandle(family);
  families_ = std::move(families);
  db_.reset(db);
  batch_.Clear();
}

// The node catches the exceptions of std::filesystem, and halts.
absl::StatusOr<OpenedDatabase> RocksDatabase::Open() {
  if (std::filesystem::exists(directory_ + "/installed")) {
    std::filesystem::remove_all(directory_ + "/db");
    std::filesystem::rename(directory_ + "/installed", directory_ + "/db");
    if (absl::Status synced = PosixFileSystem()->SyncDirectory(directory_); !synced.ok()) return synced;
  }
  // These options bound RocksDB's own memory and recovery, whatever the size of the state.
  rocksdb::BlockBasedTableOptions tables;
  tables.block_cache = rocksdb::NewLRUCache(8 << 20);
  tables.block_size = 64 << 10;
  tables.cache_index_and_filter_blocks = true;
  rocksdb::Options options;
  options.create_if_missing = options.create_missing_column_families = true;
  options.compression = rocksdb::kNoCompression;
  options.write_buffer_size = 16 << 20;
  options.max_total_wal_size = 64 << 20;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  rocksdb::DB* db = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> families;
  const rocksdb::Status opened = rocksdb::DB::Open(
      options, directory_ + "/db", {{rocksdb::kDefaultColumnFamilyName, options}, {kNoteKey, options}}, &families, &db);
  if (!opened.ok()) return FromRocks(opened);
  Replace(db, std::move(families));

  OpenedDatabase found;
  const rocksdb::Status read = db_->Get({}, families_[1], kNoteKey, &found.note);
  if (!read.ok() && !read.IsNotFound()) return FromRocks(read);
  const std::unique_ptr<rocksdb::Iterator> first(db_->NewIterator({}));
  first->SeekToFirst();
  found.has_data = first->Valid();
  return found;
}

absl::Status RocksDatabase::Apply(absl::Span<const CommittedRecord> records) {
  for (const CommittedRecord& record : records) {
    const std::string key = absl::StrCat(absl::Hex(record.offset.value(), absl::kZeroPad16));
    if (const rocksdb::Status put = batch_.Put(key, {record.data.data(), record.data.size()}); !put.ok()) {
      return FromRocks(put);
    }
  }
  return absl::OkStatus();
}

absl::Status RocksDatabase::Commit(absl::string_view note) {
  rocksdb::Status status = batch_.Put(families_[1], kNoteKey, {note.data(), note.size()});
  if (status.ok()) status = db_->Write({}, &batch_);
  batch_.Clear();
  return FromRocks(status);
}

absl::Status RocksDatabase::Sync() { return FromRocks(db_->SyncWAL()); }

void RocksDatabase::Checkpoint(const std::string& directory, Done done) {
  rocksdb::Checkpoint* made = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(db_.get(), &made);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  if (status.ok()) status = db_->GetEnv()->DeleteDir(directory);  // RocksDB insists on creating it
  if (status.ok()) status = checkpoint->CreateCheckpoint(directory);
  std::move(done)(FromRocks(status));
}

// The rename to "installed" is the atomic step, and Open does the rest.
absl::Status RocksDatabase::Install(const std::string& directory) {
  Replace(nullptr, {});
  const std::filesystem::path partial = directory_ + "/partial";
  std::filesystem::remove_all(partial);
  std::filesystem::create_directory(partial);
  for (const auto& file : std::filesystem::directory_iterator(directory)) {
    std::filesystem::create_hard_link(file, partial / file.path().filename());
  }
  if (absl::Status synced = PosixFileSystem()->SyncDirectory(partial); !synced.ok()) return synced;
  std::filesystem::rename(partial, directory_ + "/installed");
  return PosixFileSystem()->SyncDirectory(directory_);
}

uint64_t RocksDatabase::MemoryBytes() {
  const std::lock_guard lock(mutex_);
  uint64_t memtables = 0, readers = 0, cache = 0;
  if (db_ == nullptr) return 0;
  db_->GetAggregatedIntProperty("rocksdb.size-all-mem-tables", &memtables);
  db_->GetAggregatedIntProperty("rocksdb.estimate-table-readers-mem", &readers);
  db_->GetIntProperty("rocksdb.block-cache-usage", &cache);
  return memtables + readers + cache;
}

}  // namespace quorate::bench
