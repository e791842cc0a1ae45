// File: service/databases/sqlite/files.h
//
// One member's database files: their lock, the connection, the write-ahead log, free space, and copies.
//
// Only the apply thread calls it. A checkpoint is copied on a thread of its own, through another connection.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_FILES_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_FILES_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "quorate/disk_state_machine.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

class SqliteFiles {
 public:
  static absl::StatusOr<std::unique_ptr<SqliteFiles>> Open(const std::string& directory);

  [[nodiscard]] sqlite3* db() const { return db_.get(); }

  // A transaction can commit only during these two. A change that is stored without the note would be applied twice, or
  // on this member alone.
  absl::Status AllowCommits(absl::FunctionRef<absl::Status()> body);
  // Also gives free pages back to the file system.
  absl::Status Commit(absl::FunctionRef<absl::Status()> commit);

  // Remembers it if the connection's last error says that the file is damaged.
  void NoticeDamage();
  [[nodiscard]] bool is_damaged() const { return *is_damaged_; }
  // The application's Open may yet set wal_autocheckpoint, which removes the library's hook.
  void ExpectPragmas() { watches_log_ = false; }

  // For views. Another thread sets the flag if it meets damage, and Install makes a new one.
  [[nodiscard]] std::shared_ptr<std::atomic<bool>> damage_flag() const { return is_damaged_; }
  absl::Status CheckExists();
  // The size of the write-ahead log's file.
  uint64_t LogBytes();
  // Empties the write-ahead log's file, unless a reader needs it.
  bool TruncateLog();
  // Writes the log back, if a reader has kept the last attempt from that.
  void CatchUpOnLog();

  // As in DiskStateMachine. Install calls `await_readers` if it needs all other connections closed.
  absl::Status Sync();
  void Checkpoint(const std::string& directory, DiskStateMachine::Done done);
  absl::Status Install(const std::string& directory, absl::FunctionRef<void()> await_readers);
  absl::Status Probe();
  // After Install. A connection can't change its text encoding.
  [[nodiscard]] bool needs_new_connection() const { return needs_new_connection_; }

 private:
  absl::Status Lock();
  absl::Status Connect();
  void WatchLog();
  bool WriteLogBack(int mode);
  int64_t FreePages();
  void Shrink(int steps);

  std::string directory_;
  std::unique_ptr<File> lock_;
  bool may_commit_ = false;
  bool watches_log_ = false;
  int64_t log_pages_max_ = 0;
  int64_t held_log_pages_ = 0;  // the log's length when it last couldn't be written back; 0 once it could
  int64_t shrink_pages_ = 0;    // of one step; 0: this file can't shrink
  bool should_shrink_ = false;
  bool needs_new_connection_ = false;
  absl::Status failure_;  // of a write or a sync whose data may be lost
  std::shared_ptr<std::atomic<bool>> is_damaged_ = std::make_shared<std::atomic<bool>>(false);
  SqliteConnection db_;
  SqliteStatement count_free_pages_;
  std::unique_ptr<Executor> copier_;  // null until the first checkpoint
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_FILES_H_
