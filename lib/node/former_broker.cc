#include "node/former_broker.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "node/broker_role.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "storage/layout.h"

namespace quorate::node {

absl::Status CheckLeavesNoReplicas(const NodeOptions& options, FileSystem* files) {
  const std::string registered = storage::JoinPath(options.metadata_dir(), kBrokerEpochName);
  if (options.is_broker || !files->Exists(registered).value_or(false)) return absl::OkStatus();
  const absl::StatusOr<MetadataImagePtr> image = ReadMetadataDirectory(
      {.path = options.metadata_dir(), .segment_bytes = options.metadata_segment_bytes, .files = files});
  if (!image.ok()) return absl::OkStatus();  // the start reports that, or repairs it
  const size_t replicas = (*image)->ReplicaCount(options.id);
  if (replicas == 0) {
    files->Remove(registered).IgnoreError();  // it would only make each start read the metadata twice
    return absl::OkStatus();
  }
  const int32_t id = options.id.value();
  return MakeError(
      Reason::kRefused, Outcome::kNotApplied,
      absl::StrCat("node ", id, " has ", replicas,
                   " replica(s), but process.roles lacks broker: start it with that role again. To make it "
                   "only a controller, first run quorate brokers decommission ",
                   id, ", stop it, and run quorate cluster unregister --id ", id));
}

}  // namespace quorate::node
