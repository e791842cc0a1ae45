#include "node/transfer/stored_metadata.h"

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "metadata/image_builder.h"
#include "metadata/image_snapshot.h"
#include "metadata/replay_batch.h"
#include "quorate/batch.h"
#include "quorate/blocking.h"
#include "quorate/metadata_directory.h"
#include "quorum/recover.h"
#include "quorum/snapshot_file.h"

namespace quorate::node {
namespace {

constexpr size_t kReadBytes = 4u << 20;

absl::StatusOr<MetadataImagePtr> ReadSnapshot(SnapshotStore* snapshots, LogPosition id, ClusterId cluster) {
  absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = snapshots->OpenReader(id);
  if (!reader.ok()) return reader.status();
  const absl::StatusOr<std::unique_ptr<quorum::SnapshotFileReader>> file = quorum::SnapshotFileReader::Open(
      *std::move(reader), id, cluster, snapshots->NameOf(id), std::make_shared<std::atomic<bool>>(false));
  if (!file.ok()) return file.status();
  return metadata::LoadImage(**file, id);
}

absl::StatusOr<std::vector<Batch>> Read(LogStore* log, Offset from) {
  return Await<absl::StatusOr<std::vector<Batch>>>([&](auto done) { log->Read(from, kReadBytes, std::move(done)); });
}

}  // namespace

absl::StatusOr<MetadataImagePtr> ReadStoredMetadata(DataDirectory* directory, LogSink* log_sink) {
  const ClusterId cluster = directory->identity().cluster_id;
  const std::unique_ptr<LogStore> log = directory->MakeLogStore();
  const std::unique_ptr<ElectionStateStore> election = directory->MakeElectionStateStore();
  const std::unique_ptr<SnapshotStore> snapshots = directory->MakeSnapshotStore();
  const absl::StatusOr<quorum::RecoveredStores> stores =
      quorum::RecoverStores(cluster, log.get(), election.get(), snapshots.get(), log_sink);
  if (!stores.ok()) return stores.status();
  MetadataImagePtr image = MetadataImage::Empty();
  Offset next = stores->state.log.start.end;
  if (stores->state.snapshot.has_value()) {
    const LogPosition id = stores->state.snapshot->info.id;
    absl::StatusOr<MetadataImagePtr> loaded = ReadSnapshot(snapshots.get(), id, cluster);
    if (!loaded.ok()) return loaded.status();
    image = *std::move(loaded);
    next = id.end;
  }
  if (stores->reset_log_to.has_value()) return image;  // The log has nothing after the snapshot.
  while (next < stores->state.log.end.end) {
    const absl::StatusOr<std::vector<Batch>> batches = Read(log.get(), next);
    if (!batches.ok()) return batches.status();
    metadata::ImageBuilder builder(image);
    for (const Batch& batch : *batches) {
      if (absl::Status applied = metadata::ReplayBatch(batch, &builder); !applied.ok()) return applied;
    }
    next = batches->back().end_offset();
    image = std::move(builder).Build({next, batches->back().epoch()}).image;
  }
  return image;
}

}  // namespace quorate::node

namespace quorate {

absl::StatusOr<MetadataImagePtr> ReadMetadataDirectory(FileStorageOptions storage) {
  const std::shared_ptr<LogSink> log_sink = storage.log_sink == nullptr ? NullLogSink() : storage.log_sink;
  const absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(storage));
  if (!directory.ok()) return directory.status();
  return node::ReadStoredMetadata(directory->get(), log_sink.get());
}

}  // namespace quorate
