// File: service/databases/sqlite/migration_room.h
//
// Estimates from a migration's text how many bytes it rewrites, and compares that with the free space
// (docs/internals/sqlite.md). The partitions of a process migrate at about the same time, so their needs add up.
//
// Only its database's apply thread uses an object.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_ROOM_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_ROOM_H_

#include <cstdint>
#include <optional>
#include <string>

#include "quorate/sqlite_state_machine.h"
#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

class MigrationRoom {
 public:
  MigrationRoom(sqlite3* db, const SqliteOptions* options) : db_(db), options_(options) {}
  ~MigrationRoom() { Release(); }
  MigrationRoom(const MigrationRoom&) = delete;
  MigrationRoom& operator=(const MigrationRoom&) = delete;

  // The need counts for the other databases on this disk until the next Check or Release, also after a failure.
  absl::Status Check(int32_t number);
  // Releases the need once that migration has run.
  void Committed(int32_t applied) {
    if (applied >= number_) Release();
  }
  void Release() {
    if (need_ > 0) SetNeed(0);
  }

 private:
  struct Measured {
    int64_t pages;
    int64_t used_pages;  // of the whole database
    Instant good_until;
  };

  // Sets the need for rewriting so many pages. Fails unless the disk has room for its sum.
  absl::Status Claim(int64_t pages);
  // Returns the sum for the disk.
  uint64_t SetNeed(uint64_t bytes);

  sqlite3* const db_;
  const SqliteOptions* const options_;
  int32_t number_ = 0;
  std::optional<Measured> measured_;  // for that migration, once it has lacked the room
  uint64_t device_ = 0;
  uint64_t need_ = 0;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_MIGRATION_ROOM_H_
