#include "quorate/rocksdb_state_machine.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/utilities/write_batch_with_index.h>
#include <rocksdb/version.h>

#include <atomic>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorate/system.h"
#include "quorum/local_call.h"
#include "storage/directory_hold.h"

namespace quorate {
namespace {

// The note has a column family of its own, or every table file would overlap every other.
constexpr char kRocksNote[] = "quorate_note";
constexpr char kRocksLive[] = "/db";
constexpr char kRocksPartial[] = "/db.partial";
constexpr char kRocksInstalled[] = "/db.installed";

absl::Status FromRocks(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  return {status.IsCorruption() ? absl::StatusCode::kDataLoss : absl::StatusCode::kInternal,
          "RocksDB: " + status.ToString()};
}

absl::Status RefuseLocalWrite() { return absl::InternalError("RocksDB: only ApplyRecord and LoadSnapshot may write"); }

rocksdb::Slice SliceOf(absl::string_view bytes) { return {bytes.empty() ? "" : bytes.data(), bytes.size()}; }
absl::string_view ViewOfSlice(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

absl::Status RemoveRocksFolder(const std::string& folder) {
  const absl::StatusOr<std::vector<std::string>> names = PosixFileSystem()->List(folder);
  if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
  for (const std::string& name : *names) {
    const std::string path = absl::StrCat(folder, "/", name);
    const bool is_folder = PosixFileSystem()->IsDirectory(path).value_or(false);
    absl::Status removed = is_folder ? RemoveRocksFolder(path) : PosixFileSystem()->Remove(path);
    if (!removed.ok()) return removed;
  }
  return FromRocks(rocksdb::Env::Default()->DeleteDir(folder));
}

// Copies the file if it is on another file system.
absl::Status LinkRocksFile(const std::string& from, const std::string& to) {
  constexpr size_t kPieceBytes = 1u << 20;
  if (rocksdb::Env::Default()->LinkFile(from, to).ok()) return absl::OkStatus();
  const auto source = PosixFileSystem()->Open(from, OpenMode::kRead);
  const auto copy = PosixFileSystem()->Open(to, OpenMode::kCreate);
  if (!source.ok() || !copy.ok()) return source.ok() ? copy.status() : source.status();
  std::string piece;
  for (uint64_t offset = 0;; offset += piece.size()) {
    if (absl::Status read = (*source)->ReadAt(offset, kPieceBytes, &piece); !read.ok()) return read;
    if (piece.empty()) return (*copy)->Sync();
    if (absl::Status written = (*copy)->WriteAt(offset, {piece}); !written.ok()) return written;
  }
}

absl::Status FinishRocksInstall(const std::string& directory) {
  FileSystem* const files = PosixFileSystem();
  const absl::StatusOr<bool> is_due = files->Exists(directory + kRocksInstalled);
  if (!is_due.ok() || !*is_due) return is_due.status();
  absl::Status status = files->SyncDirectory(directory);
  if (status.ok()) status = RemoveRocksFolder(directory + kRocksLive);
  return status.ok() ? files->Rename(directory + kRocksInstalled, directory + kRocksLive) : status;
}

// RocksDB keeps writing to its open files after they were removed.
absl::Status CheckRocksExists(const std::string& directory) {
  if (PosixFileSystem()->Exists(directory + kRocksLive + "/CURRENT").value_or(true)) return absl::OkStatus();
  return absl::NotFoundError(absl::StrCat("RocksDB: the database in ", directory, " was removed"));
}

// A link takes a damaged table along.
absl::Status CheckRocksTables(const rocksdb::Options& options, const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = PosixFileSystem()->List(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!absl::EndsWith(name, ".sst")) continue;
    const std::string path = absl::StrCat(directory, "/", name);
    const rocksdb::Status read = rocksdb::VerifySstFileChecksum(options, rocksdb::EnvOptions(), path);
    if (!read.IsCorruption()) continue;
    // The note's tables have the default format, whatever the application has chosen.
    if (!rocksdb::VerifySstFileChecksum(rocksdb::Options(), rocksdb::EnvOptions(), path).ok()) return FromRocks(read);
  }
  return absl::OkStatus();
}

}  // namespace

struct RocksDbStateMachine::State {
  explicit State(const rocksdb::Options& given) : options(given), batch(given.comparator, 0, /*overwrite_key=*/true) {
    options.create_if_missing = options.create_missing_column_families = true;
    // Each write-ahead log would take 70 MiB at once, which is more than the disk's reserve.
    options.allow_fallocate = false;
    // The note's family never fills a memtable, so only this limit lets old logs go.
    if (options.max_total_wal_size == 0) options.max_total_wal_size = 4 * options.write_buffer_size;
  }

  void Replace(std::unique_ptr<rocksdb::DB> opened, std::vector<rocksdb::ColumnFamilyHandle*> handles) {
    const MutexLock lock(mutex);
    batch.Clear();
    for (rocksdb::ColumnFamilyHandle* family : families) db->DestroyColumnFamilyHandle(family);
    families = std::move(handles);
    db = std::move(opened);
    is_damaged = false;
  }

  absl::Status NoteDamage(absl::Status status) {
    if (absl::IsDataLoss(status)) is_damaged = true;
    return status;
  }

  rocksdb::Options options;
  Mutex mutex;  // keeps `db` alive for MemoryBytes
  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> families;  // the data, and the note
  rocksdb::WriteBatchWithIndex batch;
  std::atomic<bool> is_damaged{false};
  std::unique_ptr<Executor> checker;  // null until the first checkpoint
};

RocksDbStateMachine::RocksDbStateMachine(const std::string& directory)
    : RocksDbStateMachine(directory, rocksdb::Options()) {}

RocksDbStateMachine::RocksDbStateMachine(const std::string& directory, const rocksdb::Options& options)
    : directory_(PosixFileSystem()->AbsolutePath(directory).value_or(directory)),
      state_(std::make_unique<State>(options)) {}

RocksDbStateMachine::~RocksDbStateMachine() { state_->Replace(nullptr, {}); }

rocksdb::DB* RocksDbStateMachine::db() const { return state_->db.get(); }

absl::StatusOr<std::optional<std::string>> RocksDbStateMachine::Get(absl::string_view key) {
  if (db() == nullptr) return absl::InternalError("RocksDB: the database isn't open");
  std::string value;
  const rocksdb::Status read = state_->batch.GetFromBatchAndDB(db(), rocksdb::ReadOptions(), SliceOf(key), &value);
  if (read.IsNotFound()) return std::optional<std::string>();
  if (!read.ok()) return state_->NoteDamage(FromRocks(read));
  return std::make_optional(std::move(value));
}

absl::Status RocksDbStateMachine::Scan(absl::string_view first,
                                       absl::FunctionRef<bool(absl::string_view, absl::string_view)> visit) {
  if (db() == nullptr) return absl::InternalError("RocksDB: the database isn't open");
  rocksdb::ReadOptions in_order;
  in_order.total_order_seek = true;
  const std::unique_ptr<rocksdb::Iterator> at(
      state_->batch.NewIteratorWithBase(state_->families[0], db()->NewIterator(in_order)));
  first.empty() ? at->SeekToFirst() : at->Seek(SliceOf(first));
  while (at->Valid() && visit(ViewOfSlice(at->key()), ViewOfSlice(at->value()))) at->Next();
  return state_->NoteDamage(FromRocks(at->status()));
}

absl::Status RocksDbStateMachine::Put(absl::string_view key, absl::string_view value) {
  if (quorum::LocalCall::RunsFor(this)) return RefuseLocalWrite();
  return FromRocks(state_->batch.Put(SliceOf(key), SliceOf(value)));
}

absl::Status RocksDbStateMachine::Delete(absl::string_view key) {
  if (quorum::LocalCall::RunsFor(this)) return RefuseLocalWrite();
  return FromRocks(state_->batch.Delete(SliceOf(key)));
}

uint64_t RocksDbStateMachine::MemoryBytes() const {
  const MutexLock lock(state_->mutex);
  if (db() == nullptr) return 0;
  uint64_t memtables = 0;
  uint64_t readers = 0;
  uint64_t cache = 0;
  db()->GetAggregatedIntProperty("rocksdb.size-all-mem-tables", &memtables);
  db()->GetAggregatedIntProperty("rocksdb.estimate-table-readers-mem", &readers);
  db()->GetIntProperty("rocksdb.block-cache-usage", &cache);
  return memtables + readers + cache;
}

absl::StatusOr<OpenedDatabase> RocksDbStateMachine::Open() {
  const rocksdb::Options& options = state_->options;
  if (!options.wal_dir.empty() || !options.db_paths.empty() || !options.cf_paths.empty()) {
    return absl::InvalidArgumentError(
        "RocksDB: wal_dir, db_paths and cf_paths must be unset, because Install replaces one folder");
  }
  state_->Replace(nullptr, {});
  absl::Status status = FinishRocksInstall(directory_);
  if (status.ok()) status = storage::CreateDirectoryDurably(PosixFileSystem(), directory_ + kRocksLive);
  if (status.ok()) status = PosixFileSystem()->SyncDirectory(directory_);
  if (!status.ok()) return status;

  // The application's compaction filter or TTL must not apply to the note.
  rocksdb::ColumnFamilyOptions for_note;
  for_note.write_buffer_size = options.write_buffer_size;
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> opened;
#else
  rocksdb::DB* opened = nullptr;
#endif
  std::vector<rocksdb::ColumnFamilyHandle*> families;
  status = FromRocks(rocksdb::DB::Open(options, directory_ + kRocksLive,
                                       {{rocksdb::kDefaultColumnFamilyName, options}, {kRocksNote, for_note}},
                                       &families, &opened));
  if (!status.ok()) return status;
  state_->Replace(std::unique_ptr<rocksdb::DB>(std::exchange(opened, nullptr)), std::move(families));

  OpenedDatabase found;
  const rocksdb::Status read = db()->Get(rocksdb::ReadOptions(), state_->families[1], kRocksNote, &found.note);
  if (!read.ok() && !read.IsNotFound()) return FromRocks(read);
  status = Scan("", [&found](absl::string_view, absl::string_view) {
    found.has_data = true;
    return false;
  });
  if (!status.ok()) return status;
  return found;
}

absl::Status RocksDbStateMachine::Apply(absl::Span<const CommittedRecord> records) {
  for (const CommittedRecord& record : records) {
    if (absl::Status applied = ApplyRecord(record); !applied.ok()) return applied;
  }
  return absl::OkStatus();
}

absl::Status RocksDbStateMachine::Commit(absl::string_view note) {
  rocksdb::Status status = state_->batch.Put(state_->families[1], kRocksNote, SliceOf(note));
  if (status.ok()) status = db()->Write(rocksdb::WriteOptions(), state_->batch.GetWriteBatch());
  state_->batch.Clear();
  return FromRocks(status);
}

absl::Status RocksDbStateMachine::Sync() {
  const absl::Status synced = FromRocks(db()->FlushWAL(/*sync=*/true));
  return synced.ok() ? CheckRocksExists(directory_) : synced;
}

absl::Status RocksDbStateMachine::ProbeDatabaseFiles() {
  if (!state_->is_damaged) return CheckRocksExists(directory_);
  return absl::DataLossError(absl::StrCat("RocksDB: the database in ", directory_, " is damaged"));
}

void RocksDbStateMachine::Checkpoint(const std::string& directory, Done done) {
  rocksdb::Checkpoint* made = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(db(), &made);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  if (status.ok()) status = db()->GetEnv()->DeleteDir(directory);  // RocksDB insists on creating it
  if (status.ok()) status = checkpoint->CreateCheckpoint(directory);
  if (!status.ok()) return std::move(done)(FromRocks(status));
  if (state_->checker == nullptr) state_->checker = ThreadExecutorFactory()->MakeSerial("quorate-rocksdb");
  state_->checker->Post([state = state_.get(), directory, done = std::move(done)]() mutable {
    std::move(done)(state->NoteDamage(CheckRocksTables(state->options, directory)));
  });
}

// The rename is the atomic step, and Open does the rest.
absl::Status RocksDbStateMachine::Install(const std::string& directory) {
  FileSystem* const files = PosixFileSystem();
  const std::string partial = directory_ + kRocksPartial;
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) return names.status();
  absl::Status status = RemoveRocksFolder(partial);
  if (status.ok()) status = files->CreateDirectories(partial);
  for (const std::string& name : *names) {
    if (status.ok()) status = LinkRocksFile(absl::StrCat(directory, "/", name), absl::StrCat(partial, "/", name));
  }
  if (status.ok()) status = files->SyncDirectory(partial);
  if (status.ok()) status = files->Rename(partial, directory_ + kRocksInstalled);
  return status.ok() ? files->SyncDirectory(directory_) : status;
}

}  // namespace quorate
