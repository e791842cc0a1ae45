// File: quorum/state/snapshots/checkpoint_store.h
//
// A snapshot store that keeps checkpoints *in place*: as the database's own files, which it presents as a snapshot. All
// other snapshots go to the store that it wraps.
//
// For a received checkpoint, the wrapped store gets a small snapshot with the same head and sessions. The checkpoint
// hides that one for as long as its files are intact. Install may move them away. After a crash the start then finds
// the small snapshot, and uses it only if the database has reached it (M-100).
//
// Threads: as quorate/storage.h says, except that a writer isn't used beside the store, and doesn't outlive it.
#ifndef QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_STORE_H_
#define QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_STORE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "quorate/quorum_node.h"
#include "quorate/storage.h"
#include "quorum/snapshot_file.h"
#include "quorum/state/snapshots/checkpoint_layout.h"
#include "quorum/state/snapshots/incoming_checkpoint.h"

namespace quorate::quorum {

class CheckpointStore final : public SnapshotStore {
 public:
  struct Options {
    ClusterId cluster = {};
    FileSystem* files = nullptr;
    std::string checkpoint_directory = {};
    std::optional<uint64_t> reserve_bytes = {};  // a download leaves this free
  };
  CheckpointStore(std::unique_ptr<SnapshotStore> inner, Options options);

  // Like Create, for the snapshot of the files in `folder`. It writes nothing, and lasts as long as this process.
  std::unique_ptr<SnapshotWriter> CreateInPlace(const SnapshotHead& head, std::shared_ptr<OwnedFolder> folder);
  // Where the files of `id` lie. Empty unless it is in place.
  [[nodiscard]] std::string DirectoryOf(LogPosition id) const;
  // Removes the files once no reader has them. The small snapshot stays.
  void Release(LogPosition id);
  [[nodiscard]] bool is_receiving_in_place() const { return incoming_ != nullptr; }

  [[nodiscard]] std::optional<StoreOwner> owner() const override { return inner_->owner(); }
  absl::StatusOr<Contents> Open() override;
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override { return inner_->Create(id); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& expected) override;
  absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override;
  absl::Status Remove(LogPosition id) override;
  absl::Status RemovePartial() override;
  [[nodiscard]] std::string NameOf(LogPosition id) const override;

 private:
  class MappingWriter;
  class InPlaceWriter;
  class SortingWriter;

  absl::Status Resume(const std::string& name, const Contents& contents);
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> BeginReceiving(const SnapshotInfo& info, absl::string_view beginning);
  absl::Status Publish();
  void DiscardIncoming();

  const std::unique_ptr<SnapshotStore> inner_;
  const Options options_;
  const std::string incoming_directory_;
  std::map<LogPosition, std::shared_ptr<const CheckpointLayout>> in_place_;
  std::shared_ptr<IncomingCheckpoint> incoming_;
  std::optional<SnapshotInfo> inner_partial_;
  uint64_t last_folder_ = 0;  // names are never reused, because a reader may still own a released folder
};

// Writes the head and the sessions of `checkpoint`, which is unread, as a small snapshot.
absl::Status WriteSmallSnapshot(SnapshotFileReader& checkpoint, ClusterId cluster, SnapshotStore* store);

// Holds the whole snapshot that this node sends while its quorum is being converted. It lies in this folder of the
// checkpoint directory.
inline constexpr absl::string_view kSendingFolder = "sending";
std::unique_ptr<SnapshotStore> MakeCheckpointStore(const QuorumDependencies& dependencies);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_STORE_H_
