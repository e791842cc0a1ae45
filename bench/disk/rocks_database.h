// RocksDB as a DiskStateMachine. It stores each record under its offset, so the state grows as the log does.
#ifndef QUORATE_BENCH_DISK_ROCKS_DATABASE_H_
#define QUORATE_BENCH_DISK_ROCKS_DATABASE_H_

#include <string>

#include "quorate/rocksdb_state_machine.h"

namespace quorate::bench {

class RocksDatabase : public RocksDbStateMachine {
 public:
  explicit RocksDatabase(const std::string& directory);

 private:
  absl::Status ApplyRecord(const CommittedRecord& record) override;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DISK_ROCKS_DATABASE_H_
