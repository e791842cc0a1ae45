// File: metadata/version_gate.h
//
// Keeps a cluster from using a new feature while some of its nodes may still run the previous release. quorate.version
// is a cluster-wide feature level, like Kafka's metadata.version. It rises only when all nodes support the new level.
// Before code uses a record, message or request that the previous release doesn't know, it must check that level:
//
//   absl::Status status = metadata::RequireQuorateVersion(image, 13, "Confirming elections");
//   if (!status.ok()) return status;
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_VERSION_GATE_H_
#define QUORATE_METADATA_VERSION_GATE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/kafka_errors.h"
#include "quorate/metadata.h"
#include "quorate/status.h"

namespace quorate::metadata {

// Whether the image is of an existing cluster that no controller has raised to kQuorateVersionMin yet. A node replays
// such metadata, but doesn't act on them.
inline bool IsBelowMinVersion(const MetadataImage& image) {
  return image.quorate_version() < kQuorateVersionMin && image.FeatureLevel(kMetadataVersionFeature) > 0;
}

// Returns OK if the cluster's quorate.version is at least `level`. Otherwise returns UNSUPPORTED_VERSION, with a
// message that says what to do. The message begins with `what`, for example "Confirming elections".
inline absl::Status RequireQuorateVersion(const MetadataImage& image, int16_t level, absl::string_view what) {
  const int16_t present = image.quorate_version();
  if (present >= level) return absl::OkStatus();
  return MakeKafkaError(
      kafka_errors::kUnsupportedVersion,
      absl::StrCat(what, " needs level ", level, " of ", kQuorateVersionFeature, ", and this cluster is at level ",
                   present, ". The level rises once all nodes support it, unless a controller's ",
                   "quorate.version.max is set lower."));
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_VERSION_GATE_H_
