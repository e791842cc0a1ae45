#include "journal/segments/kafka_checkpoints.h"

#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "journal/names.h"

namespace quorate::journal {
namespace {

struct Checkpoint {
  std::string path;
  size_t lines = 0;
  std::string text = {};

  void Add(absl::string_view line) {
    ++lines;
    absl::StrAppend(&text, line, "\n");
  }
};

absl::Status Write(FileSystem* files, const Checkpoint& checkpoint) {
  const absl::StatusOr<std::unique_ptr<File>> file = files->Open(checkpoint.path, OpenMode::kOpenOrCreate);
  if (IsMissingFile(file.status())) return absl::OkStatus();  // the partition has lost its directory
  if (!file.ok()) return file.status();
  if (absl::Status status = (*file)->Truncate(0); !status.ok()) return status;
  return (*file)->WriteAt(0, {absl::StrCat("0\n", checkpoint.lines, "\n", checkpoint.text)});
}

}  // namespace

absl::Status WriteKafkaCheckpoints(FileSystem* files, const std::string& path, const SharedCatalog& catalog) {
  Checkpoint starts{JoinPath(path, "log-start-offset-checkpoint")};
  Checkpoint watermarks{JoinPath(path, "replication-offset-checkpoint")};
  Checkpoint ends{JoinPath(path, "recovery-point-offset-checkpoint")};
  std::vector<Checkpoint> checkpoints;
  catalog.With([&](const Catalog& now) {
    for (const auto& [key, log] : now.partitions) {
      if (log.files.empty()) continue;  // it has no directory, and Kafka needs none
      const std::string name = absl::StrCat(log.topic, " ", key.partition, " ");
      starts.Add(absl::StrCat(name, log.start.value()));
      watermarks.Add(absl::StrCat(name, log.high_watermark.value()));
      ends.Add(absl::StrCat(name, log.FileEnd(log.files.size() - 1).value()));
      if (log.unusable) continue;
      const std::string directory = JoinPath(path, PartitionDirectoryName(log.topic, key.partition));
      Checkpoint epochs{JoinPath(directory, "leader-epoch-checkpoint")};
      for (const EpochStart& epoch : log.epochs) {
        epochs.Add(absl::StrCat(epoch.epoch.value(), " ", epoch.start.value()));
      }
      checkpoints.push_back(std::move(epochs));
    }
  });
  checkpoints.push_back(std::move(starts));
  checkpoints.push_back(std::move(watermarks));
  checkpoints.push_back(std::move(ends));
  absl::Status result;
  for (const Checkpoint& checkpoint : checkpoints) result.Update(Write(files, checkpoint));
  return result;
}

}  // namespace quorate::journal
