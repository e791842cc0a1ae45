#include "service/databases/rocksdb_folder.h"

#include <rocksdb/convenience.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/options_util.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/descriptor_wait.h"
#include "base/file_modes.h"
#include "base/last_copy.h"
#include "quorate/system.h"
#include "quorate/text.h"
#include "storage/directory_hold.h"

namespace quorate::rocks {
namespace {

constexpr char kLive[] = "/db";
constexpr char kPartial[] = "/db.partial";
constexpr char kInstalled[] = "/db.installed";

using Descriptors = std::vector<rocksdb::ColumnFamilyDescriptor>;

absl::Status RemoveFolder(const std::string& folder) {
  const absl::StatusOr<std::vector<std::string>> names = PosixFileSystem()->List(folder);
  if (!names.ok()) return absl::IsNotFound(names.status()) ? absl::OkStatus() : names.status();
  for (const std::string& name : *names) {
    const std::string path = absl::StrCat(folder, "/", name);
    const bool is_folder = PosixFileSystem()->IsDirectory(path).value_or(false);
    absl::Status removed = is_folder ? RemoveFolder(path) : PosixFileSystem()->Remove(path);
    if (!removed.ok()) return removed;
  }
  return FromRocks(rocksdb::Env::Default()->DeleteDir(folder));
}

// Copies the file if it is on another file system.
absl::Status LinkFile(const std::string& from, const std::string& to) {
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

absl::Status FinishInstall(const std::string& directory) {
  FileSystem* const files = PosixFileSystem();
  const absl::StatusOr<bool> is_due = files->Exists(directory + kInstalled);
  if (!is_due.ok() || !*is_due) return is_due.status();
  absl::Status status = files->SyncDirectory(directory);
  if (status.ok()) status = RemoveFolder(directory + kLive);
  return status.ok() ? files->Rename(directory + kInstalled, directory + kLive) : status;
}

bool HasFileOfType(const std::vector<std::string>& names, absl::string_view suffix) {
  return std::ranges::any_of(names, [suffix](const std::string& name) { return absl::EndsWith(name, suffix); });
}

// A family that this program doesn't describe may be a later release's, so it keeps the options that it had.
rocksdb::ColumnFamilyOptions OptionsOf(const Settings& settings, const std::string& folder, const std::string& family) {
  if (const auto given = settings.families.find(family); given != settings.families.end()) return given->second;
  rocksdb::ConfigOptions parsing;
  parsing.env = settings.database.env;
  parsing.ignore_unknown_options = true;
  rocksdb::DBOptions unused;
  Descriptors stored;
  if (!rocksdb::LoadLatestOptions(parsing, folder, &unused, &stored).ok()) return {};
  const auto found = std::ranges::find(stored, family, &rocksdb::ColumnFamilyDescriptor::name);
  return found == stored.end() ? rocksdb::ColumnFamilyOptions() : found->options;
}

// RocksDB opens a database only with all of its families.
absl::StatusOr<Descriptors> DescribeFamilies(const Settings& settings, const std::string& folder, bool is_new) {
  std::vector<std::string> names = {rocksdb::kDefaultColumnFamilyName};
  if (!is_new) {
    names.clear();
    const rocksdb::Status listed = rocksdb::DB::ListColumnFamilies(settings.database, folder, &names);
    if (!listed.ok()) return FromRocks(listed);
  }
  if (std::ranges::find(names, kNote) == names.end()) names.emplace_back(kNote);
  Descriptors families;
  for (const std::string& name : names)
    families.emplace_back(name, WithPortableTables(OptionsOf(settings, folder, name)));
  return families;
}

absl::StatusOr<std::unique_ptr<OpenFolder>> OpenWith(const rocksdb::DBOptions& options, const std::string& folder,
                                                     const Descriptors& families, bool only_reads) {
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> db;
#else
  rocksdb::DB* db = nullptr;
#endif
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  const rocksdb::Status status = only_reads ? rocksdb::DB::OpenForReadOnly(options, folder, families, &handles, &db)
                                            : rocksdb::DB::Open(options, folder, families, &handles, &db);
  if (!status.ok()) return FromRocks(status);
  auto opened = std::make_unique<OpenFolder>();
  opened->db = std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
  for (rocksdb::ColumnFamilyHandle* handle : handles) opened->families.emplace(handle->GetName(), handle);
  return opened;
}

absl::StatusOr<std::unique_ptr<OpenFolder>> OpenToRead(const Settings& settings, const std::string& folder,
                                                       const Descriptors& families) {
  // The application's listeners, statistics and budgets are for the live database.
  rocksdb::DBOptions options;
  options.env = settings.database.env;
  options.allow_mmap_reads = settings.database.allow_mmap_reads;
  options.max_open_files = 64;
  return OpenWith(options, folder, families, /*only_reads=*/true);
}

// RocksDB begins a write-ahead log before it syncs the previous one, so a power cut can shorten that one alone. The
// later logs then have no synced commit. They must go before an opening for writes puts them into the tables. They
// are only renamed, because a gap with another cause may precede the last copy of a commit.
absl::Status DropLogsAfterGap(const Settings& settings, const std::string& folder, std::vector<std::string> logs,
                              const Descriptors& families, HasGap has_gap) {
  std::erase_if(logs,
                [](const std::string& name) { return !absl::EndsWith(name, ".log") || !absl::ascii_isdigit(name[0]); });
  if (logs.size() < 2) return absl::OkStatus();
  std::ranges::sort(logs, {}, [](const std::string& name) { return std::pair(name.size(), name); });
  rocksdb::FileLock* lock = nullptr;
  const rocksdb::Status locked = settings.database.env->LockFile(folder + "/LOCK", &lock);
  if (!locked.ok()) return FromRocks(locked);
  const absl::Cleanup unlock = [&] { settings.database.env->UnlockFile(lock); };
  for (; logs.size() > 1; logs.pop_back()) {
    // Any other trouble is left to the opening for writes.
    if (const auto replayed = OpenToRead(settings, folder, families); !replayed.ok() || !has_gap(**replayed)) break;
    absl::Status dropped = PosixFileSystem()->Rename(absl::StrCat(folder, "/", logs.back()),
                                                     absl::StrCat(folder, "/dropped-", logs.back()));
    if (dropped.ok()) dropped = PosixFileSystem()->SyncDirectory(folder);
    if (!dropped.ok()) return dropped;
  }
  return absl::OkStatus();
}

absl::Status ReadAllValues(const OpenFolder& folder) {
  rocksdb::ReadOptions once;
  once.total_order_seek = true;
  once.fill_cache = false;
  for (const auto& [name, family] : folder.families) {
    const std::unique_ptr<rocksdb::Iterator> at(folder.db->NewIterator(once, family));
    for (at->SeekToFirst(); at->Valid();) at->Next();
    if (!at->status().ok()) return FromRocks(at->status());
  }
  return absl::OkStatus();
}

absl::Status ReadCheckpoint(const Settings& settings, const std::string& checkpoint, const std::string& note,
                            bool has_blobs) {
  absl::StatusOr<Descriptors> families = DescribeFamilies(settings, checkpoint, /*is_new=*/false);
  if (!families.ok()) return families.status();
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 704
  for (auto& family : *families) family.options.blob_cache = nullptr;  // a cached value would hide its file's damage
#endif
  const auto copy = OpenToRead(settings, checkpoint, *families);
  if (!copy.ok()) return copy.status();
  rocksdb::DB& db = *(*copy)->db;
  const rocksdb::Status tables = db.VerifyChecksum();
  if (!tables.ok() && !tables.IsNotSupported()) return FromRocks(tables);  // some formats have no checksums
  std::string found;
  const rocksdb::Status read = db.Get(rocksdb::ReadOptions(), (*copy)->families.at(kNote), kNote, &found);
  if (!read.ok() && !read.IsNotFound()) return FromRocks(read);
  // RocksDB takes damage at the end of its manifest for a crash, and opens an earlier state.
  if (found != note) return absl::DataLossError("RocksDB: the checkpoint lacks the last commit");
  // VerifyChecksum passes over blob files. Each value in them has a checksum, which a read verifies.
  return has_blobs ? ReadAllValues(**copy) : absl::OkStatus();
}

// An opening alone reads only some of the tables.
absl::Status OpenAllTables(const Settings& settings, const std::string& folder) {
  const absl::StatusOr<Descriptors> families = DescribeFamilies(settings, folder, /*is_new=*/false);
  if (!families.ok()) return families.status();
  const auto copy = OpenToRead(settings, folder, *families);
  if (!copy.ok()) return copy.status();
  rocksdb::Status status;
  for (const auto& [name, family] : (*copy)->families) {
    rocksdb::TablePropertiesCollection unused;
    if (status.ok()) status = (*copy)->db->GetPropertiesOfAllTables(family, &unused);
  }
  return FromRocks(status);
}

// RocksDB notes its release in each options file.
std::string ReleaseThatWrote(const std::string& folder) {
  std::string name;
  if (!rocksdb::GetLatestOptionsFileName(folder, rocksdb::Env::Default(), &name).ok()) name = "OPTIONS";
  const std::string options = ReadTextFile(PosixFileSystem(), absl::StrCat(folder, "/", name)).value_or("");
  for (absl::string_view line : absl::StrSplit(options, '\n')) {
    line = absl::StripAsciiWhitespace(line);
    if (absl::ConsumePrefix(&line, "rocksdb_version=")) return absl::StrCat("RocksDB ", line);
  }
  return "an unknown RocksDB";
}

// Each name begins with a slash.
std::vector<std::string> LiveFiles(rocksdb::DB& db) {
  std::vector<std::string> names;
  uint64_t manifest_bytes = 0;
  if (!db.GetLiveFiles(names, &manifest_bytes, /*flush_memtable=*/false).ok()) return {"/CURRENT"};
  return names;
}

}  // namespace

absl::Status FromRocks(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  return {status.IsCorruption() ? absl::StatusCode::kDataLoss : absl::StatusCode::kInternal,
          "RocksDB: " + status.ToString()};
}

rocksdb::ColumnFamilyOptions WithPortableTables(rocksdb::ColumnFamilyOptions options) {
  constexpr uint32_t kTableFormatMax = 5;
  const rocksdb::TableFactory* const factory = options.table_factory.get();
  const auto* const given = factory == nullptr ? nullptr : factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  if (given == nullptr || given->format_version <= kTableFormatMax) return options;
  // The application may use its factory for other databases too. The copy shares its cache.
  rocksdb::BlockBasedTableOptions tables = *given;
  tables.format_version = kTableFormatMax;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  return options;
}

OpenFolder::~OpenFolder() {
  for (const auto& [name, family] : families) db->DestroyColumnFamilyHandle(family);
}

absl::StatusOr<std::unique_ptr<OpenFolder>> OpenLiveFolder(const Settings& settings, const std::string& directory,
                                                           HasGap has_gap) {
  const auto has_paths = [](const auto& family) { return !family.second.cf_paths.empty(); };
  if (!settings.database.wal_dir.empty() || !settings.database.db_paths.empty() ||
      std::ranges::any_of(settings.families, has_paths)) {
    return absl::InvalidArgumentError(
        "RocksDB: wal_dir, db_paths and cf_paths must be unset, because Install replaces one folder");
  }
  const std::string folder = directory + kLive;
  absl::Status status = FinishInstall(directory);
  if (status.ok()) status = storage::CreateDirectoryDurably(PosixFileSystem(), folder);
  if (status.ok()) status = PosixFileSystem()->SyncDirectory(directory);
  if (!status.ok()) return status;
  const absl::StatusOr<std::vector<std::string>> names = PosixFileSystem()->List(folder);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) NarrowDefaultMode(absl::StrCat(folder, "/", name));
  const bool is_new = !std::ranges::binary_search(*names, std::string("CURRENT"));
  // RocksDB would begin a new database, and delete these files as obsolete.
  if (is_new && (HasFileOfType(*names, ".sst") || HasFileOfType(*names, ".log"))) {
    return absl::DataLossError(
        absl::StrCat("RocksDB: ", folder, " has data, but no file CURRENT: put that back. ",
                     UnlessLastCopy("move the folder away instead, so that this member gets a new database")));
  }
  const absl::StatusOr<Descriptors> families = DescribeFamilies(settings, folder, is_new);
  if (!families.ok()) return families.status();
  if (status = DropLogsAfterGap(settings, folder, *names, *families, has_gap); !status.ok()) return status;
  return OpenWith(settings.database, folder, *families, /*only_reads=*/false);
}

// The rename is the atomic step, and FinishInstall does the rest.
absl::Status InstallFolder(const Settings& settings, const std::string& checkpoint, const std::string& directory) {
  if (const absl::Status opened = OpenAllTables(settings, checkpoint); !opened.ok()) {
    return absl::FailedPreconditionError(absl::StrCat("RocksDB ", rocksdb::GetRocksVersionAsString(),
                                                      " can't open the copy from ", ReleaseThatWrote(checkpoint),
                                                      ", so the database stays as it is. Start this member with the "
                                                      "other members' RocksDB and options. The cause is ",
                                                      opened.message()));
  }
  FileSystem* const files = PosixFileSystem();
  const std::string partial = directory + kPartial;
  const absl::StatusOr<std::vector<std::string>> names = files->List(checkpoint);
  if (!names.ok()) return names.status();
  absl::Status status = RemoveFolder(partial);
  if (status.ok()) status = files->CreateDirectories(partial);
  for (const std::string& name : *names) {
    if (status.ok()) status = LinkFile(absl::StrCat(checkpoint, "/", name), absl::StrCat(partial, "/", name));
  }
  if (status.ok()) status = files->SyncDirectory(partial);
  if (status.ok()) status = files->Rename(partial, directory + kInstalled);
  return status.ok() ? files->SyncDirectory(directory) : status;
}

absl::Status CheckFilesExist(rocksdb::DB& db) {
  // One listing costs less than a look at each of many files, but the look needs no descriptor.
  const NoDescriptorWait fails_at_once;
  const std::vector<std::string> listed = PosixFileSystem()->List(db.GetName()).value_or(std::vector<std::string>());
  for (const std::string& name : LiveFiles(db)) {
    if (absl::StartsWith(name, "/OPTIONS") || std::ranges::binary_search(listed, name.substr(1))) continue;
    // A compaction may have made or retired the file meanwhile.
    if (PosixFileSystem()->Exists(db.GetName() + name).value_or(true)) continue;
    if (std::ranges::count(LiveFiles(db), name) == 0) continue;
    return absl::NotFoundError(absl::StrCat("RocksDB: the database's file ", db.GetName(), name, " was removed"));
  }
  return absl::OkStatus();
}

absl::Status VerifyCheckpoint(const Settings& settings, const std::string& checkpoint, const std::string& note) {
  const absl::StatusOr<std::vector<std::string>> names = PosixFileSystem()->List(checkpoint);
  if (!names.ok()) return names.status();
  absl::Status read = ReadCheckpoint(settings, checkpoint, note, HasFileOfType(*names, ".blob"));
  // RocksDB calls a missing file corruption too, but a cleanup of the checkpoint says nothing about the database.
  if (read.ok() || PosixFileSystem()->List(checkpoint) == names) return read;
  return absl::AbortedError(absl::StrCat("RocksDB: the checkpoint in ", checkpoint, " was changed during its check"));
}

}  // namespace quorate::rocks
