#include "journal/import/adoption.h"

#include <optional>

#include "journal/errors.h"
#include "journal/import/log_copy.h"
#include "journal/segments/partition_directories.h"

namespace quorate::journal {

absl::StatusOr<Change> PlaceCopy(FileSystem* files, const std::string& path, SharedCatalog* catalog,
                                 const PartitionKey& key, const CopiedLog& log) {
  const std::optional<std::string> topic = catalog->With([&](Catalog& now) -> std::optional<std::string> {
    PartitionLog* partition = now.Find(key);
    if (partition == nullptr || !partition->IsUnused()) return std::nullopt;
    partition->pass = kAdoptionPass;
    return partition->topic;
  });
  if (!topic.has_value()) return InvalidError("the partition has records, or isn't there");
  const PartitionDirectories directories(files, path);
  if (absl::Status status = directories.Replace(key, *topic, log.directory); !status.ok()) return status;
  Change change;
  change.type = Change::Type::kAdopt;
  change.epoch = kAdoptionEpoch;
  change.files = log.files;
  change.start = log.start;
  change.offset = log.end;
  return change;
}

}  // namespace quorate::journal
