// File: quorum/admin/comparison/soundness.h
//
// Remembers that this replica's state is *unsound* (M-160): its database is damaged, or a majority of the voters has
// another state. Such a replica votes and passes its log on, because the log is intact. But it leads only as the last
// resort, and keeps its state from readers, peers and backups (docs/internals/any-member.md).
//
// The methods run while the node starts, or on the apply thread. They block.
#ifndef QUORATE_QUORUM_ADMIN_COMPARISON_SOUNDNESS_H_
#define QUORATE_QUORUM_ADMIN_COMPARISON_SOUNDNESS_H_

#include <functional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "quorate/file_system.h"
#include "quorum/context/engine_context.h"
#include "quorum/state/database_note.h"

namespace quorate::quorum {

// Its first line says how the state differs, and the rest how it is damaged.
inline constexpr absl::string_view kVerdictFile = "unsound";

// Refuses to form a new quorum from the replica in `directory` if that would spread an unsound state.
absl::Status CheckSoundSurvivor(FileSystem* files, const std::string& directory);

class Database;

class Soundness {
 public:
  // The verdict is a file in `directory`. A database's note has it too, in case that directory is lost. Without
  // a directory, the owner keeps it in the snapshots.
  Soundness(FileSystem* files, std::string directory) : files_(files), directory_(std::move(directory)) {}

  // `database` may be null. `set_flaw` gets each verdict.
  absl::Status Open(ProblemList* problems, std::function<void(StateFlaw)> set_flaw, Database* database);
  // Takes over the verdict that the state carries.
  void Inherit(StateMarks marks);
  [[nodiscard]] bool has_directory() const { return files_ != nullptr && !directory_.empty(); }
  [[nodiscard]] bool differs() const { return !verdict_.difference.empty(); }
  // A majority of the voters had another state at `offset`, or this one.
  void Judged(Offset offset, bool differs);
  // Takes the result of Database::Probe.
  void Probed(const absl::Status& found);
  // The state is a peer's as of `offset`, or empty.
  void Replaced(Offset offset);
  [[nodiscard]] absl::Status CheckGivesCopies() const;

 private:
  // The causes in words. Each is empty if it doesn't apply.
  struct Verdict {
    std::string difference;
    std::string damage;
    friend bool operator==(const Verdict&, const Verdict&) = default;
  };

  [[nodiscard]] std::string Damage() const;
  [[nodiscard]] std::string HowToOverrule() const;
  void Publish();
  absl::Status Store();

  FileSystem* const files_;
  const std::string directory_;
  ProblemList* problems_ = nullptr;
  std::function<void(StateFlaw)> set_flaw_;
  Database* database_ = nullptr;
  Verdict verdict_;
  Verdict stored_;
  absl::Status probed_;
  Offset judged_at_;  // a verdict on an earlier state is outdated
};

// ---- On the strand ----

// For a read that has just passed its barrier. The error sends a remote caller to another member.
absl::Status CheckServesReads(const EngineContext& context);
// Tells the followers that need a snapshot that there is none, so that they ask again.
void WithholdOffers(raft::Effects& effects);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_COMPARISON_SOUNDNESS_H_
