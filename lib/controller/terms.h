// File: controller/terms.h
//
// The controller's part in the end of a term (metadata/terms_section.h). It keeps no time: the nodes wait, and the
// order of the log decides between a renewal and an expiry.
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_TERMS_H_
#define QUORATE_CONTROLLER_TERMS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {

absl::StatusOr<wire::SettleTermsResponse> SettleTerms(const wire::SettleTermsRequest& request,
                                                      const ControllerConfig& config, Draft& draft);

// Fails with kChangePending while the topic is being handed over, and many terms are ending. Each growth ends a term of
// every partition, so a series of them would list terms faster than the nodes settle them.
absl::Status CheckTermsAllowGrowth(const MetadataImage& image, const std::string& name);

// Ends the terms of an application's topic that is about to get more partitions, because keys move between the old
// partitions too. Returns the leader epoch of all its partitions from now on.
int32_t EndTermsForGrowth(const TopicInfo& topic, Draft& draft);

// Returns the first leader epoch of an application's new topic. It is above those of earlier topics with that name.
int32_t BeginTermsOfTopic(const TopicId& id, const std::string& name, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_TERMS_H_
