#include "disk/rocks_database.h"

#include <rocksdb/cache.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>

#include "absl/strings/str_cat.h"

namespace quorate::bench {
namespace {

// These options bound RocksDB's own memory and recovery, whatever the size of the state.
rocksdb::Options BoundedOptions() {
  rocksdb::BlockBasedTableOptions tables;
  tables.block_cache = rocksdb::NewLRUCache(8 << 20);
  tables.block_size = 64 << 10;
  tables.cache_index_and_filter_blocks = true;
  rocksdb::Options options;
  options.compression = rocksdb::kNoCompression;
  options.write_buffer_size = 16 << 20;
  options.max_total_wal_size = 64 << 20;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  return options;
}

}  // namespace

RocksDatabase::RocksDatabase(const std::string& directory) : RocksDbStateMachine(directory, BoundedOptions()) {}

absl::Status RocksDatabase::ApplyRecord(const CommittedRecord& record) {
  return Put(absl::StrCat(absl::Hex(record.offset.value(), absl::kZeroPad16)), record.data);
}

}  // namespace quorate::bench
