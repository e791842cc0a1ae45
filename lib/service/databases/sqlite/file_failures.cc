#include "service/databases/sqlite/file_failures.h"

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <new>

#include "base/posix_file_system.h"
#include "service/databases/sqlite/trial.h"

namespace quorate::databases {
namespace {

thread_local uint64_t sqlite_file_failures = 0;

// It lies behind the inner VFS's own struct. That stays at the front, where a VFS expects it when it looks up a
// journal's database.
struct WatchedSqliteMethods : sqlite3_io_methods {
  const sqlite3_io_methods* inner;
};

int CountSqliteFileFailure(int code) {
  if (code != SQLITE_OK && code != SQLITE_IOERR_SHORT_READ) ++sqlite_file_failures;
  return code;
}

template <auto Method, typename... Arguments>
int CallWatchedSqliteFile(sqlite3_file* file, Arguments... arguments) {
  const sqlite3_io_methods* const inner = static_cast<const WatchedSqliteMethods*>(file->pMethods)->inner;
  return CountSqliteFileFailure((inner->*Method)(file, arguments...));
}

// A write that only a trial's limit fails, or a disk that the trial has filled, is no failure of the machine.
int WriteWatchedSqliteFile(sqlite3_file* file, const void* data, int bytes, sqlite3_int64 offset) {
  SqlTrial* const trial = SqlTrial::Running();
  if (trial != nullptr && !trial->CountWrite(file, offset, bytes)) return SQLITE_FULL;
  const int code = static_cast<const WatchedSqliteMethods*>(file->pMethods)->inner->xWrite(file, data, bytes, offset);
  if (trial == nullptr || code != SQLITE_FULL) return CountSqliteFileFailure(code);
  trial->NoteFullDisk();
  return code;
}

template <auto... Methods>
void WatchSqliteMethods(sqlite3_io_methods* methods) {
  ((methods->*Methods = &CallWatchedSqliteFile<Methods>), ...);
}

int InnerSqliteFileBytes(const sqlite3_vfs* inner) {
  constexpr int kAlignment = alignof(WatchedSqliteMethods);
  return (inner->szOsFile + kAlignment - 1) / kAlignment * kAlignment;
}

size_t SqliteMethodsBytes(int version) {
  if (version < 2) return offsetof(sqlite3_io_methods, xShmMap);
  return version == 2 ? offsetof(sqlite3_io_methods, xFetch) : sizeof(sqlite3_io_methods);
}

}  // namespace

uint64_t SqliteFileFailures() { return sqlite_file_failures; }

int WatchedSqliteFileBytes(const sqlite3_vfs* inner) {
  return InnerSqliteFileBytes(inner) + static_cast<int>(sizeof(WatchedSqliteMethods));
}

int OpenWatchedSqliteFile(sqlite3_vfs* inner, const char* name, sqlite3_file* file, int flags, int* out_flags) {
  // A record may need a temporary file, and halts the member without one.
  int code = SQLITE_OK;
  const auto lacks = [&] {
    errno = 0;
    code = inner->xOpen(inner, name, file, flags, out_flags);
    return code == SQLITE_CANTOPEN && file->pMethods == nullptr && (errno == EMFILE || errno == ENFILE);
  };
  RepeatForDescriptor(lacks, ThisThreadWaitsForDescriptors());
  if (CountSqliteFileFailure(code) != SQLITE_OK) return code;
  auto* const watched =
      new (reinterpret_cast<char*>(file) + InnerSqliteFileBytes(inner)) WatchedSqliteMethods{{}, file->pMethods};
  sqlite3_io_methods* const methods = watched;
  std::memcpy(methods, file->pMethods, SqliteMethodsBytes(file->pMethods->iVersion));
  using M = sqlite3_io_methods;
  WatchSqliteMethods<&M::xRead, &M::xTruncate, &M::xSync, &M::xFileSize>(methods);
  methods->xWrite = WriteWatchedSqliteFile;
  file->pMethods = methods;
  return code;
}

}  // namespace quorate::databases
