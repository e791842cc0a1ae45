// File: controller/topics.h
//
// Creating and deleting topics. Each topic of a request succeeds or fails by itself, and is there as a whole or not at
// all. Those of one decision are one atomic change; a long list takes several (controller/bounds.h).
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_TOPICS_H_
#define QUORATE_CONTROLLER_TOPICS_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "controller/bounds.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/requests.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Both: an error refuses the whole request (POLICY_VIOLATION: more than limits::kRecordsPerOperationMax
// records; TOPIC_DELETION_DISABLED). Adds the records to the draft even if the request only validates.
absl::StatusOr<CreateTopicsResponse> CreateTopics(const CreateTopicsRequest& request, const ControllerConfig& config,
                                                  Random& random, Portion& portion, Draft& draft);
absl::StatusOr<DeleteTopicsResponse> DeleteTopics(const DeleteTopicsRequest& request, const ControllerConfig& config,
                                                  Portion& portion, Draft& draft);

// ---- Topic names ----------------------------------------------------------------------------------------------------
//
// Which topic names are allowed. Pure.

// 1 to 249 characters of [a-zA-Z0-9._-], neither "." nor ".."; otherwise INVALID_TOPIC_EXCEPTION.
absl::Status CheckTopicName(absl::string_view name);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_TOPICS_H_
