// File: service/databases/sqlite/file_failures.h
//
// Counts the failures of SQLite's files, because a result code doesn't always tell whether there was one: SQLITE_FULL
// also stands for a counter at its end. The adapter's VFS (clock.h) opens its files here. A file isn't told which
// connection uses it, and the count therefore belongs to the thread.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_FILE_FAILURES_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_FILE_FAILURES_H_

#include <sqlite3.h>

#include <cstdint>

namespace quorate::databases {

// Of this thread, since its start.
uint64_t SqliteFileFailures();

// As szOsFile and xOpen of `inner`, for a file whose failures count.
int WatchedSqliteFileBytes(const sqlite3_vfs* inner);
int OpenWatchedSqliteFile(sqlite3_vfs* inner, const char* name, sqlite3_file* file, int flags, int* out_flags);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_FILE_FAILURES_H_
