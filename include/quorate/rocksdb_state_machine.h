// File: quorate/rocksdb_state_machine.h
//
// RocksDB as a DiskStateMachine. The application writes only ApplyRecord (docs/manual/databases.md):
//
//   struct Words : quorate::RocksDbStateMachine {
//     Words() : RocksDbStateMachine("/var/lib/words") {}
//     absl::Status ApplyRecord(const quorate::CommittedRecord& record) override { return Put(record.data, "seen"); }
//   };
//
// Link quorate::rocksdb. Call the methods only on the apply thread: in ApplyRecord, a read, a query or a digest.
// Other threads read through a View.
//
// Nodes may move to another release of RocksDB one at a time. Tables that were written without this adapter, or by
// quorate 1.1 with RocksDB 9 or later, keep their newer format until a compaction rewrites them. A node opens a
// checkpoint and all its tables before that replaces anything. If it can't, it keeps its database, and halts with both
// releases and RocksDB's error. Start it with the others' RocksDB and options.
#ifndef QUORATE_ROCKSDB_STATE_MACHINE_H_
#define QUORATE_ROCKSDB_STATE_MACHINE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/disk_state_machine.h"
#include "quorate/rocksdb_view.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
struct ColumnFamilyDescriptor;
struct Options;
}  // namespace rocksdb

namespace quorate {

class RocksDbStateMachine : public DiskStateMachine {
 public:
  // It owns the folders "db", "db.partial" and "db.installed" in `directory`. The data are in "db". Checkpoints are
  // hard links if the member's checkpoint directory is on the same file system.
  //
  // `families` has the options of further column families. A family with a comparator or a merge operator of your own
  // needs an entry. Without one, a new family gets RocksDB's defaults, and an existing one keeps its options.
  //
  // The adapter overrides these `options`:
  // * atomic_flush is on, and enable_pipelined_write and avoid_flush_during_recovery are off, because the tables alone
  //   must show one commit, with its note.
  // * wal_recovery_mode, paranoid_checks and best_efforts_recovery have RocksDB's defaults, because a recovery must not
  //   pass over a commit.
  // * allow_mmap_writes and recycle_log_file_num are off, because the adapter syncs and hard-links write-ahead logs.
  // * The format_version of block-based tables is at most 5 in every family, because nodes exchange their tables.
  // * allow_fallocate is off, because the space for one write-ahead log would exceed the disk's reserve.
  // * create_if_missing and create_missing_column_families are on, and error_if_exists is off.
  // * wal_dir, db_paths and cf_paths are refused, because Install replaces one folder.
  explicit RocksDbStateMachine(const std::string& directory);
  RocksDbStateMachine(const std::string& directory, const rocksdb::Options& options);
  RocksDbStateMachine(const std::string& directory, const rocksdb::Options& options,
                      const std::vector<rocksdb::ColumnFamilyDescriptor>& families);
  ~RocksDbStateMachine() override;

  // These see the changes of all earlier records, committed or not. Scan visits the keys from `first` on, in order,
  // until `visit` returns false, and ScanBackward those from `last` down. Both begin with that key if it exists, and
  // visit all if it is empty. `visit` must not write.
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key);
  absl::Status Scan(absl::string_view first,
                    absl::FunctionRef<bool(absl::string_view key, absl::string_view value)> visit);
  absl::Status ScanBackward(absl::string_view last,
                            absl::FunctionRef<bool(absl::string_view key, absl::string_view value)> visit);
  // The same in any column family. One that doesn't exist is empty.
  absl::StatusOr<std::optional<std::string>> GetIn(absl::string_view family, absl::string_view key);
  absl::Status ScanIn(absl::string_view family, absl::string_view first,
                      absl::FunctionRef<bool(absl::string_view key, absl::string_view value)> visit);
  absl::Status ScanBackwardIn(absl::string_view family, absl::string_view last,
                              absl::FunctionRef<bool(absl::string_view key, absl::string_view value)> visit);
  // The present state, for reads on any thread while Apply goes on. Call it in a read or a query: in ApplyRecord it
  // fails. It also does, with kOverloaded, while 1,024 views are open.
  absl::StatusOr<RocksDbView> View();
  // For reads with RocksDB's own API, but not in ApplyRecord, because it lacks the uncommitted changes. Install
  // replaces it, so keep neither the pointer nor an iterator. Don't write or flush through it.
  [[nodiscard]] rocksdb::DB* db() const;
  // For such reads. Null if the family doesn't exist.
  [[nodiscard]] rocksdb::ColumnFamilyHandle* column_family(absl::string_view name) const;
  // What RocksDB says that its memtables, table readers and block cache take. Any thread.
  [[nodiscard]] uint64_t MemoryBytes() const;

  [[nodiscard]] DatabaseProgram DescribeDatabaseProgram() const override;
  absl::StatusOr<OpenedDatabase> Open() override;
  absl::Status Apply(absl::Span<const CommittedRecord> records) final;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  absl::Status Install(const std::string& directory) override;
  absl::Status ProbeDatabaseFiles() override;
  void RevokeDatabaseViews(const absl::Status& cause) override;
  // A checksum of all keys and values in all column families. It reads the whole database.
  absl::StatusOr<std::string> DigestForComparison() override;
  // DigestFromView, unless you override DigestForComparison.
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override;
  // False if compactions change the data, as a compaction filter and FIFO compaction do. ApplyRecord must then not
  // depend on data that may be dropped, and there is no digest unless you override DigestForComparison.
  [[nodiscard]] bool has_database_digest() const override;
  absl::StatusOr<DeferredAnswer> CaptureDatabaseDigest() override { return DigestFromView(); }

 protected:
  // As StateMachine::Apply, for one record. The writes of a refused record are undone. A read that meets damage or a
  // disk's error halts the member, whatever this returns.
  virtual absl::Status ApplyRecord(const CommittedRecord& record) = 0;
  // Only for ApplyRecord and LoadSnapshot. In a read, a query or a digest, they fail.
  absl::Status Put(absl::string_view key, absl::string_view value);
  absl::Status Delete(absl::string_view key);
  // Deletes the keys from `first` up to, but without, `end`, in the family's order. It reads and deletes up to 1,000
  // keys singly, and writes one range tombstone for more.
  // Later reads of the same record see the deletion. With a row_cache, with inplace_update_support, or with tables that
  // aren't block-based, it deletes all keys singly. Such keys slow later scans and range deletions down until a
  // compaction drops them. So if you use the keys as a queue, remember its head, and begin there.
  absl::Status DeleteRange(absl::string_view first, absl::string_view end);
  // The same in any column family. Its first key creates it. All families commit together.
  absl::Status PutIn(absl::string_view family, absl::string_view key, absl::string_view value);
  absl::Status DeleteIn(absl::string_view family, absl::string_view key);
  absl::Status DeleteRangeIn(absl::string_view family, absl::string_view first, absl::string_view end);

  // The bytes of this class's DigestForComparison, from a view.
  absl::StatusOr<DeferredAnswer> DigestFromView();

 private:
  struct State;
  const std::string directory_;
  const std::unique_ptr<State> state_;
};

}  // namespace quorate

#endif  // QUORATE_ROCKSDB_STATE_MACHINE_H_
