#include "quorate/rocksdb_state_machine.h"

#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>
#include <rocksdb/version.h>

#include <atomic>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/last_copy.h"
#include "base/mutex.h"
#include "quorate/system.h"
#include "quorum/state/apply/local_call.h"
#include "service/databases/digest_choice.h"
#include "service/databases/rocksdb_changes.h"
#include "service/databases/rocksdb_env.h"
#include "service/databases/rocksdb_folder.h"
#include "service/databases/rocksdb_views.h"

namespace quorate {
namespace {

using rocks::FromRocks;
using rocks::SliceOf;
using rocks::ViewOfSlice;

// A snapshot costs little by itself, but keeps compactions from dropping what it shows.
constexpr size_t kRocksViewsMax = 1024;

// RocksDB replays a write-ahead log even if the one before it is missing, or has lost its end. The note then stands for
// records that the data lack. So the commits form a chain beside the note: each adds a key with its number, and deletes
// its predecessor's. A gap leaves two numbers, or one without the key that the first commit adds.
constexpr char kRocksChainStart[] = "chain";
constexpr char kRocksChainLink[] = "commit ";

absl::Status RefuseLocalWrite() { return absl::InternalError("RocksDB: only ApplyRecord and LoadSnapshot may write"); }
absl::Status RocksIsNotOpen() { return absl::InternalError("RocksDB: the database isn't open"); }

struct RocksChain {
  std::string note;
  uint64_t commits = 0;
  bool has_gap = false;
};

rocksdb::Status ReadRocksChain(const rocks::OpenFolder& folder, RocksChain* chain) {
  rocksdb::ReadOptions once;
  once.total_order_seek = true;
  once.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(folder.db->NewIterator(once, folder.families.at(rocks::kNote)));
  int starts = 0;
  int links = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    absl::string_view key = ViewOfSlice(at->key());
    if (key == rocks::kNote) chain->note = at->value().ToString();
    if (key == kRocksChainStart) ++starts;
    if (absl::ConsumePrefix(&key, kRocksChainLink) && absl::SimpleAtoi(key, &chain->commits)) ++links;
  }
  chain->has_gap = links != starts;
  return at->status();
}

bool HasGapInRocksChain(const rocks::OpenFolder& folder) {
  RocksChain chain;
  return ReadRocksChain(folder, &chain).ok() && chain.has_gap;
}

rocks::Settings SafeRocksSettings(const rocksdb::Options& given,
                                  const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  rocks::Settings settings{rocksdb::DBOptions(given), {{rocks::kDefaultFamily, rocksdb::ColumnFamilyOptions(given)}}};
  for (const rocksdb::ColumnFamilyDescriptor& family : families) settings.families[family.name] = family.options;
  // The application's compaction filter or TTL must not apply to the note.
  rocksdb::ColumnFamilyOptions& for_note = settings.families[rocks::kNote] = rocksdb::ColumnFamilyOptions();
  for_note.write_buffer_size = given.write_buffer_size;
  // The note flushes whenever the data do, so it must not stall writes before they would.
  for_note.max_write_buffer_number = given.max_write_buffer_number;
  for_note.level0_slowdown_writes_trigger = given.level0_slowdown_writes_trigger;
  for_note.level0_stop_writes_trigger = given.level0_stop_writes_trigger;

  rocksdb::DBOptions& options = settings.database;
  options.create_if_missing = options.create_missing_column_families = true;
  options.error_if_exists = false;
  if (options.env == rocksdb::Env::Default()) options.env = rocks::PatientEnv();
  // Each write-ahead log would take 70 MiB at once, which is more than the disk's reserve.
  options.allow_fallocate = false;
  // The tables alone then show one commit, with its note. RocksDB can't combine that with pipelined writes.
  options.atomic_flush = true;
  options.enable_pipelined_write = options.avoid_flush_during_recovery = false;
  // Other kinds of recovery pass over damaged commits or tables, or refuse the torn end that a crash leaves.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  options.paranoid_checks = true;
  options.best_efforts_recovery = false;
  // RocksDB can't sync a mapped log, and a recycled one may be a checkpoint's hard link.
  options.allow_mmap_writes = false;
  options.recycle_log_file_num = 0;
  return settings;
}

}  // namespace

struct RocksDbStateMachine::State {
  explicit State(rocks::Settings given)
      : settings(std::move(given)), changes(settings.families.at(rocks::kDefaultFamily).comparator) {}

  void Replace(std::unique_ptr<rocks::OpenFolder> opened) {
    // A view's call runs only RocksDB's code, for one key.
    views->RevokeAll(databases::ViewWasClosed());
    views->AwaitNone(absl::InfiniteDuration());
    const MutexLock lock(mutex);
    changes.Clear();
    folder = std::move(opened);
    is_damaged = std::make_shared<std::atomic<bool>>(false);
  }

  absl::Status NoteFault(const rocksdb::Status& status) {
    if (status.IsCorruption()) *is_damaged = true;
    if (status.IsCorruption() || status.IsIOError()) fault = FromRocks(status);
    return FromRocks(status);
  }

  // Null for a family that doesn't exist.
  [[nodiscard]] absl::StatusOr<rocksdb::ColumnFamilyHandle*> Find(absl::string_view name) const {
    if (folder == nullptr) return RocksIsNotOpen();
    return rocks::FindFamily(folder->families, name);
  }

  // Release 0.5 opens no database with a further family, so none exists before the log has put a key into it.
  absl::StatusOr<rocksdb::ColumnFamilyHandle*> FindOrCreate(absl::string_view name) {
    absl::StatusOr<rocksdb::ColumnFamilyHandle*> family = Find(name);
    if (!family.ok() || *family != nullptr) return family;
    const auto given = settings.families.find(name);
    const rocksdb::ColumnFamilyOptions options =
        rocks::WithPortableTables(given == settings.families.end() ? rocksdb::ColumnFamilyOptions() : given->second);
    const rocksdb::Status made = folder->db->CreateColumnFamily(options, std::string(name), &*family);
    if (*family != nullptr) folder->families.emplace(std::string(name), *family);
    if (!made.ok()) return fault = FromRocks(made);
    return family;
  }

  absl::Status Scan(absl::string_view name, const rocks::Walk& walk, rocks::Visit visit) {
    const absl::StatusOr<rocksdb::ColumnFamilyHandle*> family = Find(name);
    if (!family.ok() || *family == nullptr) return family.status();
    // RocksDB would fail only for some contents of its memtables, which differ between members.
    if (walk.is_backward && folder->db->GetOptions(*family).inplace_update_support) {
      return absl::UnimplementedError("RocksDB: a backward scan needs inplace_update_support off");
    }
    return NoteFault(changes.Scan(*folder->db, *family, walk, visit));
  }

  // Whether no record runs, and a snapshot has all that a read sees.
  [[nodiscard]] bool IsCommitted() { return !is_applying && changes.empty(); }

  absl::Status ReadNoteAndChain() {
    RocksChain chain;
    absl::Status read = NoteFault(ReadRocksChain(*folder, &chain));
    note = std::move(chain.note);
    commits = chain.commits;
    if (!read.ok() || !chain.has_gap) return read;
    return absl::DataLossError(
        absl::StrCat("RocksDB: ", folder->db->GetName(),
                     " lacks commits before its last one, because a write-ahead log was lost "
                     "or cut. ",
                     UnlessLastCopy("move the folder away, so that this member gets a new database")));
  }

  const rocks::Settings settings;
  Mutex mutex;  // keeps `folder` alive for MemoryBytes
  std::unique_ptr<rocks::OpenFolder> folder;
  const std::shared_ptr<databases::OpenViews> views = std::make_shared<databases::OpenViews>();
  rocks::Changes changes;
  databases::DigestChoice digest_choice;
  bool is_applying = false;
  std::string note;      // of the last commit
  uint64_t commits = 0;  // the last number in the chain
  absl::Status fault;    // an error of this machine during the present record
  // Each Open makes a new one, because a checkpoint's check may end after its database was replaced.
  std::shared_ptr<std::atomic<bool>> is_damaged;
  std::unique_ptr<Executor> checker;  // null until the first checkpoint
};

RocksDbStateMachine::RocksDbStateMachine(const std::string& directory)
    : RocksDbStateMachine(directory, rocksdb::Options()) {}

RocksDbStateMachine::RocksDbStateMachine(const std::string& directory, const rocksdb::Options& options)
    : RocksDbStateMachine(directory, options, {}) {}

RocksDbStateMachine::RocksDbStateMachine(const std::string& directory, const rocksdb::Options& options,
                                         const std::vector<rocksdb::ColumnFamilyDescriptor>& families)
    : directory_(PosixFileSystem()->AbsolutePath(directory).value_or(directory)),
      state_(std::make_unique<State>(SafeRocksSettings(options, families))) {}

RocksDbStateMachine::~RocksDbStateMachine() { state_->Replace(nullptr); }

rocksdb::DB* RocksDbStateMachine::db() const { return state_->folder == nullptr ? nullptr : state_->folder->db.get(); }

rocksdb::ColumnFamilyHandle* RocksDbStateMachine::column_family(absl::string_view name) const {
  return state_->Find(name).value_or(nullptr);
}

// ---- Reading and writing ----

absl::StatusOr<std::optional<std::string>> RocksDbStateMachine::Get(absl::string_view key) {
  return GetIn(rocks::kDefaultFamily, key);
}

absl::Status RocksDbStateMachine::Scan(absl::string_view first, rocks::Visit visit) {
  return ScanIn(rocks::kDefaultFamily, first, visit);
}

absl::Status RocksDbStateMachine::ScanBackward(absl::string_view last, rocks::Visit visit) {
  return ScanBackwardIn(rocks::kDefaultFamily, last, visit);
}

absl::Status RocksDbStateMachine::Put(absl::string_view key, absl::string_view value) {
  return PutIn(rocks::kDefaultFamily, key, value);
}

absl::Status RocksDbStateMachine::Delete(absl::string_view key) { return DeleteIn(rocks::kDefaultFamily, key); }

absl::Status RocksDbStateMachine::DeleteRange(absl::string_view first, absl::string_view end) {
  return DeleteRangeIn(rocks::kDefaultFamily, first, end);
}

absl::StatusOr<std::optional<std::string>> RocksDbStateMachine::GetIn(absl::string_view family, absl::string_view key) {
  const absl::StatusOr<rocksdb::ColumnFamilyHandle*> handle = state_->Find(family);
  if (!handle.ok()) return handle.status();
  if (*handle == nullptr) return std::optional<std::string>();
  std::string value;
  const rocksdb::Status read = state_->changes.Get(*db(), *handle, key, &value);
  if (read.IsNotFound()) return std::optional<std::string>();
  if (!read.ok()) return state_->NoteFault(read);
  return std::make_optional(std::move(value));
}

absl::Status RocksDbStateMachine::ScanIn(absl::string_view family, absl::string_view first, rocks::Visit visit) {
  return state_->Scan(family, {.from = first}, visit);
}

absl::Status RocksDbStateMachine::ScanBackwardIn(absl::string_view family, absl::string_view last, rocks::Visit visit) {
  return state_->Scan(family, {.from = last, .is_backward = true}, visit);
}

absl::Status RocksDbStateMachine::PutIn(absl::string_view family, absl::string_view key, absl::string_view value) {
  if (quorum::LocalCall::RunsFor(this)) return RefuseLocalWrite();
  const absl::StatusOr<rocksdb::ColumnFamilyHandle*> handle = state_->FindOrCreate(family);
  if (!handle.ok()) return handle.status();
  return FromRocks(state_->changes.Put(*handle, key, value));
}

absl::Status RocksDbStateMachine::DeleteIn(absl::string_view family, absl::string_view key) {
  if (quorum::LocalCall::RunsFor(this)) return RefuseLocalWrite();
  const absl::StatusOr<rocksdb::ColumnFamilyHandle*> handle = state_->Find(family);
  if (!handle.ok() || *handle == nullptr) return handle.status();
  return FromRocks(state_->changes.Delete(*handle, key));
}

absl::Status RocksDbStateMachine::DeleteRangeIn(absl::string_view family, absl::string_view first,
                                                absl::string_view end) {
  if (quorum::LocalCall::RunsFor(this)) return RefuseLocalWrite();
  const absl::StatusOr<rocksdb::ColumnFamilyHandle*> handle = state_->Find(family);
  if (!handle.ok() || *handle == nullptr) return handle.status();
  return state_->NoteFault(state_->changes.DeleteRange(*db(), *handle, first, end));
}

absl::StatusOr<std::string> RocksDbStateMachine::DigestForComparison() {
  if (db() == nullptr) return RocksIsNotOpen();
  if (absl::Status has_digest = rocks::CheckHasDigest(*state_->folder); !has_digest.ok()) return has_digest;
  if (state_->digest_choice.WantsStandIn()) return databases::DigestChoice::kStandIn;
  return rocks::DigestFamilies(state_->folder->families,
                               [this](absl::string_view family, const rocks::Walk& walk, rocks::Visit add) {
                                 return state_->Scan(family, walk, add);
                               });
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

// ---- Views ----

absl::StatusOr<RocksDbView> RocksDbStateMachine::View() {
  if (db() == nullptr) return RocksIsNotOpen();
  if (!state_->IsCommitted()) return databases::ViewNeedsCommit();
  if (state_->views->size() >= kRocksViewsMax) return databases::TooManyViews(absl::StrCat(kRocksViewsMax));
  auto reader = rocks::SnapshotReader::Take(state_->views, *state_->folder, state_->is_damaged);
  if (!reader.ok()) return reader.status();
  RocksDbView view;
  view.reader_ = *std::move(reader);
  return view;
}

absl::StatusOr<DeferredAnswer> RocksDbStateMachine::DigestFromView() {
  if (db() == nullptr || !state_->IsCommitted() || !rocks::CheckHasDigest(*state_->folder).ok())
    return DeferredAnswer();
  const absl::StatusOr<RocksDbView> view = View();
  if (absl::IsUnimplemented(view.status())) return DeferredAnswer();
  if (!view.ok()) return view.status();
  return DeferredAnswer([reader = view->reader_]() mutable { return std::exchange(reader, nullptr)->Digest(); });
}

absl::StatusOr<DeferredAnswer> RocksDbStateMachine::CaptureDigestForComparison() {
  return state_->digest_choice.Capture(*this, [this] { return DigestFromView(); });
}

bool RocksDbStateMachine::has_database_digest() const {
  return db() != nullptr && rocks::CheckHasDigest(*state_->folder).ok();
}

void RocksDbStateMachine::RevokeDatabaseViews(const absl::Status& cause) { state_->views->RevokeAll(cause); }

// ---- The node's calls ----

DatabaseProgram RocksDbStateMachine::DescribeDatabaseProgram() const {
  return {.release = "RocksDB " + rocksdb::GetRocksVersionAsString()};
}

absl::StatusOr<OpenedDatabase> RocksDbStateMachine::Open() {
  state_->Replace(nullptr);
  absl::StatusOr<std::unique_ptr<rocks::OpenFolder>> opened =
      rocks::OpenLiveFolder(state_->settings, directory_, HasGapInRocksChain);
  if (!opened.ok()) return opened.status();
  state_->Replace(*std::move(opened));
  absl::Status status = state_->ReadNoteAndChain();
  OpenedDatabase found{state_->note};
  const auto note_data = [&found](absl::string_view, absl::string_view) {
    found.has_data = true;
    return false;
  };
  for (const auto& [name, family] : state_->folder->families) {
    if (status.ok() && name != rocks::kNote) status = state_->Scan(name, {.fills_cache = false}, note_data);
  }
  if (!status.ok()) return status;
  return found;
}

absl::Status RocksDbStateMachine::Apply(absl::Span<const CommittedRecord> records) {
  state_->is_applying = true;
  const absl::Cleanup leave = [this] { state_->is_applying = false; };
  for (const CommittedRecord& record : records) {
    state_->fault = absl::OkStatus();
    state_->changes.BeginRecord();
    absl::Status status = ApplyRecord(record);
    // The other members haven't met this error, so whatever the record has made of it differs from their state.
    status.Update(state_->fault);
    const bool is_refused = record.refusal != nullptr && !record.refusal->ok();
    status.Update(FromRocks(state_->changes.EndRecord(/*undoes=*/is_refused)));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status RocksDbStateMachine::Commit(absl::string_view note) {
  if (db() == nullptr) return RocksIsNotOpen();
  rocksdb::ColumnFamilyHandle* const family = state_->folder->families.at(rocks::kNote);
  rocksdb::WriteBatch* batch = nullptr;
  rocksdb::Status status = state_->changes.Finish(&batch);
  if (status.ok()) {
    status = state_->commits == 0 ? batch->Put(family, kRocksChainStart, "")
                                  : batch->SingleDelete(family, absl::StrCat(kRocksChainLink, state_->commits));
  }
  if (status.ok()) status = batch->Put(family, absl::StrCat(kRocksChainLink, state_->commits + 1), "");
  if (status.ok()) status = batch->Put(family, rocks::kNote, SliceOf(note));
  if (status.ok()) status = db()->Write(rocksdb::WriteOptions(), batch);
  state_->changes.Clear();
  if (!status.ok()) return state_->NoteFault(status);
  ++state_->commits;
  state_->note.assign(note.begin(), note.end());
  return absl::OkStatus();
}

absl::Status RocksDbStateMachine::Sync() {
  if (db() == nullptr) return RocksIsNotOpen();
  if (absl::Status whole = rocks::CheckFilesExist(*db()); !whole.ok()) return whole;
  const rocksdb::Status synced = db()->FlushWAL(/*sync=*/true);
  std::unique_ptr<rocksdb::LogFile> log;
  if (!synced.ok() || db()->GetCurrentWalFile(&log).ok()) return FromRocks(synced);
  // Somebody has removed the write-ahead log, so only tables can make its commits durable.
  std::vector<rocksdb::ColumnFamilyHandle*> all;
  for (const auto& [name, family] : state_->folder->families) all.push_back(family);
  return FromRocks(db()->Flush(rocksdb::FlushOptions(), all));
}

absl::Status RocksDbStateMachine::ProbeDatabaseFiles() {
  if (db() == nullptr) return RocksIsNotOpen();
  if (!*state_->is_damaged) return rocks::CheckFilesExist(*db());
  return absl::DataLossError(absl::StrCat("RocksDB: the database in ", directory_, " is damaged"));
}

void RocksDbStateMachine::Checkpoint(const std::string& directory, Done done) {
  if (db() == nullptr) return std::move(done)(RocksIsNotOpen());
  rocksdb::Checkpoint* made = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(db(), &made);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(made);
  if (status.ok()) status = db()->GetEnv()->DeleteDir(directory);  // RocksDB insists on creating it
  if (status.ok()) status = checkpoint->CreateCheckpoint(directory);
  if (!status.ok()) return std::move(done)(state_->NoteFault(status));
  if (state_->checker == nullptr) state_->checker = ThreadExecutorFactory()->MakeSerial("quorate-rocksdb");
  state_->checker->Post([&settings = state_->settings, is_damaged = state_->is_damaged, note = state_->note, directory,
                         done = std::move(done)]() mutable {
    absl::Status verified = rocks::VerifyCheckpoint(settings, directory, note);
    if (absl::IsDataLoss(verified)) *is_damaged = true;
    std::move(done)(std::move(verified));
  });
}

absl::Status RocksDbStateMachine::Install(const std::string& directory) {
  RevokeDatabaseViews(databases::ViewWasReplaced());
  return rocks::InstallFolder(state_->settings, directory, directory_);
}

}  // namespace quorate
