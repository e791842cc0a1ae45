// File: controller/configs.h
//
// Dynamic configuration of topics and brokers (KIP-226, KIP-339). The table of keys (config/keys.h) says which values
// are valid. Each resource of a request succeeds or fails on its own. The successful changes are committed atomically.
//
// These functions keep no state. They make changes by adding metadata records to `draft`.
#ifndef QUORATE_CONTROLLER_CONFIGS_H_
#define QUORATE_CONTROLLER_CONFIGS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "controller/admin_requests.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Returns the configuration of a new topic. If a key is given twice, the last value wins. Fails with INVALID_CONFIG if
// a value is invalid.
absl::StatusOr<ConfigMap> ConfigsOfNewTopic(const CreateTopicsRequest::Topic& topic);

// The whole request fails with POLICY_VIOLATION if it has too many changes. The records are added to `draft` even if
// `validate_only` is set.
absl::StatusOr<AlterConfigsResponse> AlterConfigs(const AlterConfigsRequest& request, const ControllerConfig& config,
                                                  Draft& draft);

// A cordoned broker keeps its replicas, and gets no new ones (KIP-1066).
inline constexpr absl::string_view kCordonKey = "cordoned.log.dirs";
bool IsCordoned(const MetadataImage& image, NodeId broker);
inline constexpr absl::string_view kMoveRateKey = "replica.alter.log.dirs.io.max.bytes.per.second";

// Returns the items of a config value that is a list.
std::vector<std::string> SplitList(absl::string_view list);

// The functions below handle min.insync.replicas. While the ISR is smaller than this value, the leader doesn't advance
// the high watermark. Suppose that a replica leaves the ISR, and the remaining ISR is smaller than this value. No
// further record can be committed, so the replica that left still has all committed records. The controller therefore
// lists that replica as an eligible leader replica (ELR, KIP-966).
//
// The ELR would be wrong if the leader used a lower min.insync.replicas than the controller, because the leader could
// then keep committing records. Two rules prevent this: the controller uses exactly the value in the metadata
// (metadata/min_isr.h), and a leader uses that value or a higher one.

// Returns true if the metadata has no cluster-wide min.insync.replicas yet, although a configuration file has a value
// that the other nodes must follow. PublishMinIsr then writes that value to the metadata. The controller's own file
// counts first, and then the registered brokers' highest value (metadata/default_replicas.h).
bool MustPublishMinIsr(const ControllerConfig& config, const MetadataImage& image);
void PublishMinIsr(const ControllerConfig& config, Draft& draft);

// Empties the ELRs that depend on a min.insync.replicas value that is about to change. Call this function before adding
// the ConfigRecord. Pass an empty `topic` if the cluster-wide value changes. If `draft` already clears a partition's
// ELR, this function still adds a redundant record for that partition.
void ClearElrs(absl::string_view topic, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_CONFIGS_H_
