// File: quorum/state/state_versions.h
//
// The library's records about the application's releases, and the rule for which program may run a state
// (docs/internals/application-versions.md). StateVersions is a function of the log, as the client sessions are.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_STATE_STATE_VERSIONS_H_
#define QUORATE_QUORUM_STATE_STATE_VERSIONS_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/batch.h"
#include "quorate/disk_state_machine.h"
#include "quorum/state/database_note.h"
#include "quorum/state/database_settings.h"

namespace quorate::quorum {

// ---- The log ----

inline constexpr size_t kDatabaseKeyBytes = 32;

// It names a host version, or is a migration, or has the database's key.
struct VersionRecord {
  int32_t host_version = 0;
  int32_t migration = 0;
  bool is_last = false;  // of the migrations that its leader wanted
  absl::string_view text = {};
  absl::string_view key = {};
};

std::string EncodeVersionRecord(const VersionRecord& record);
// Such a record has a batch of its own.
bool HasVersionRecord(const Batch& batch);
// The views point into the batch.
absl::StatusOr<VersionRecord> DecodeVersionRecord(const Batch& batch);

// ---- The state ----

// The bytes are empty for a state that has seen no such record.
std::string EncodeVersions(const StateVersions& versions);
absl::StatusOr<StateVersions> DecodeVersions(absl::string_view bytes);

// The hash of a list of migrations, given that of all but the last. It is never 0.
uint64_t ExtendMigrationsHash(uint64_t before, absl::string_view text);
// StateVersions::refusals_hash is the sum of these, so its earlier values follow by subtraction.
uint64_t HashOfRefusal(Offset offset);

// What one record or batch has added to StateVersions::effects_hash.
struct HashedEffect {
  Offset offset = {};
  uint64_t hash = 0;
};

// What the apply thread tells the strand.
struct VersionsReport {
  StateVersions versions = {};
  bool is_new = true;                      // the quorum has had no write, and hasn't completed its first migrations
  std::vector<HashedEffect> effects = {};  // since the last report
  Offset replaced_at = kNoOffset;          // where the state was opened or loaded, if that is the news
};

// ---- The program ----

class OwnProgram {
 public:
  explicit OwnProgram(int32_t host_version) : host_version_(host_version) {}

  // Fails for a migration that no record can hold.
  absl::Status Adopt(DatabaseProgram program);

  [[nodiscard]] int32_t migrations() const { return static_cast<int32_t>(program_.migrations.size()); }
  [[nodiscard]] const std::string& TextOf(int32_t number) const {
    return program_.migrations[static_cast<size_t>(number - 1)];
  }
  // Of the first `count` migrations; 0 if the program has fewer.
  [[nodiscard]] uint64_t HashOf(int32_t count) const;
  [[nodiscard]] const std::string& release() const { return program_.release; }
  [[nodiscard]] bool works_unmigrated() const { return program_.works_unmigrated; }
  [[nodiscard]] const DatabaseSettings& settings() const { return settings_; }
  void set_settings(DatabaseSettings settings) { settings_ = std::move(settings); }

  // The migration that the apply thread is in, or 0. Any thread may ask.
  [[nodiscard]] int32_t running_migration() const { return running_migration_; }
  void set_running_migration(int32_t number) { running_migration_ = number; }

  // Fails with kUnsupportedVersion unless this program may run `what`. A hash of 0 stands for any texts.
  [[nodiscard]] absl::Status CheckRuns(const StateVersions& versions, absl::string_view what) const;

 private:
  int32_t host_version_;
  DatabaseProgram program_;
  DatabaseSettings settings_;
  std::vector<uint64_t> hashes_;
  std::atomic<int32_t> running_migration_{0};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_STATE_VERSIONS_H_
