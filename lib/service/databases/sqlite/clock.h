// File: service/databases/sqlite/clock.h
//
// The time that SQL sees. SQLite asks its VFS for "now", in whichever function, trigger or default it occurs. So the
// adapter's connections use a VFS that passes all else on to the default one. A VFS isn't told which connection asks,
// and the time therefore belongs to the thread.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_CLOCK_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_CLOCK_H_

#include "absl/time/time.h"

namespace quorate::databases {

// Registers that VFS at the first call. Any thread may call it.
const char* ClockVfsName();

// "Now" is `time` on this thread while the object lives.
struct FixedSqlTime {
  explicit FixedSqlTime(absl::Time now);
  ~FixedSqlTime();
  FixedSqlTime(const FixedSqlTime&) = delete;
  FixedSqlTime& operator=(const FixedSqlTime&) = delete;

  const absl::Time time;
  FixedSqlTime* const outer;
  bool was_read = false;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_CLOCK_H_
