// RocksDB as a DiskStateMachine. It stores each record under its offset, so the state grows as the log does.
#ifndef QUORATE_BENCH_DISK_ROCKS_DATABASE_H_
#define QUORATE_BENCH_DISK_ROCKS_DATABASE_H_

#include <rocksdb/db.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "quorate/disk_state_machine.h"

namespace quorate::bench {

class RocksDatabase : public DiskStateMachine {
 public:
  explicit RocksDatabase(std::string directory) : directory_(std::move(directory)) {}
  ~RocksDatabase() override { Replace(nullptr, {}); }

  absl::StatusOr<OpenedDatabase> Open() override;
  absl::Status Apply(absl::Span<const CommittedRecord> records) override;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  absl::Status Install(const std::string& directory) override;

  // What RocksDB says that its memtables, table readers and block cache take. Any thread.
  uint64_t MemoryBytes();

 private:
  void Replace(rocksdb::DB* db, std::vector<rocksdb::ColumnFamilyHandle*> families);

  const std::string directory_;
  std::mutex mutex_;  // for MemoryBytes, and for replacing db_
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;  // the records, and the note
  rocksdb::WriteBatch batch_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DISK_ROCKS_DATABASE_H_
