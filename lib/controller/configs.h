// File: controller/configs.h
//
// Dynamic configuration of topics and brokers (KIP-226, KIP-339). The table of keys (config/keys.h) says which values
// are valid. Each resource of a request succeeds or fails on its own, and all that succeed form one atomic change.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_CONFIGS_H_
#define QUORATE_CONTROLLER_CONFIGS_H_

#include <vector>

#include "absl/status/statusor.h"
#include "controller/admin_requests.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// The configuration of a new topic. INVALID_CONFIG if it is invalid; UNSUPPORTED_VERSION while nodes of the first
// release may be in the cluster. If a key is given twice, the last value wins.
absl::StatusOr<ConfigMap> ConfigsOfNewTopic(const CreateTopicsRequest::Topic& topic, const MetadataImage& image);

// An error refuses the whole request: UNSUPPORTED_VERSION, as above; POLICY_VIOLATION: too many changes. Adds the
// records to the draft even if the request only validates.
absl::StatusOr<AlterConfigsResponse> AlterConfigs(const AlterConfigsRequest& request, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_CONFIGS_H_
