#include "service/databases/sqlite/clock.h"

#include <sqlite3.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "service/databases/sqlite/file_failures.h"

namespace quorate::databases {
namespace {

constexpr int64_t kUnixEpochInJulianMs = 210'866'760'000'000;
constexpr double kMsPerDay = 86'400'000;

thread_local FixedSqlTime* fixed_sql_time = nullptr;

sqlite3_vfs* InnerVfs(sqlite3_vfs* vfs) { return static_cast<sqlite3_vfs*>(vfs->pAppData); }

template <auto Method, typename Result, typename... Arguments>
Result CallInnerVfs(sqlite3_vfs* vfs, Arguments... arguments) {
  return (InnerVfs(vfs)->*Method)(InnerVfs(vfs), arguments...);
}

template <auto... Methods>
void PassOnToInnerVfs(sqlite3_vfs* vfs) {
  ((vfs->*Methods = &CallInnerVfs<Methods>), ...);
}

int ReadSqlTime(sqlite3_vfs* vfs, sqlite3_int64* julian_ms) {
  if (fixed_sql_time != nullptr) {
    fixed_sql_time->was_read = true;
    *julian_ms = kUnixEpochInJulianMs + absl::ToUnixMillis(fixed_sql_time->time);
    return SQLITE_OK;
  }
  sqlite3_vfs* const inner = InnerVfs(vfs);
  if (inner->iVersion >= 2 && inner->xCurrentTimeInt64 != nullptr) return inner->xCurrentTimeInt64(inner, julian_ms);
  double days = 0;
  const int code = inner->xCurrentTime(inner, &days);
  *julian_ms = static_cast<sqlite3_int64>(days * kMsPerDay);
  return code;
}

struct ClockVfs : sqlite3_vfs {
  std::string name;
};

}  // namespace

const char* ClockVfsName() {
  sqlite3_vfs* const inner = sqlite3_vfs_find(nullptr);
  if (inner == nullptr) return nullptr;
  static auto* const mutex = new Mutex;
  const MutexLock lock(*mutex);
  // The application may change the default.
  const std::string name = absl::StrCat("quorate-", inner->zName, "-", absl::Hex(inner));
  if (const sqlite3_vfs* const known = sqlite3_vfs_find(name.c_str())) return known->zName;
  // SQLite's list owns it for good.
  auto* const vfs = new ClockVfs{{}, name};
  vfs->iVersion = 2;
  vfs->szOsFile = WatchedSqliteFileBytes(inner);
  vfs->mxPathname = inner->mxPathname;
  vfs->zName = vfs->name.c_str();
  vfs->pAppData = inner;
  vfs->xCurrentTimeInt64 = ReadSqlTime;
  vfs->xOpen = [](sqlite3_vfs* self, const char* path, sqlite3_file* file, int flags, int* out_flags) {
    return OpenWatchedSqliteFile(InnerVfs(self), path, file, flags, out_flags);
  };
  using V = sqlite3_vfs;
  PassOnToInnerVfs<&V::xDelete, &V::xAccess, &V::xFullPathname, &V::xDlOpen, &V::xDlError, &V::xDlSym, &V::xDlClose,
                   &V::xRandomness, &V::xSleep, &V::xCurrentTime>(vfs);
  if (inner->xGetLastError != nullptr) PassOnToInnerVfs<&V::xGetLastError>(vfs);
  sqlite3_vfs_register(vfs, 0);
  return vfs->zName;
}

FixedSqlTime::FixedSqlTime(absl::Time now)
    : time(std::max(now, absl::UnixEpoch())), outer(std::exchange(fixed_sql_time, this)) {}

FixedSqlTime::~FixedSqlTime() { fixed_sql_time = outer; }

}  // namespace quorate::databases
