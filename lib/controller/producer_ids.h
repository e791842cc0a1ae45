// File: controller/producer_ids.h
//
// Ids for idempotent producers. A broker gets them in blocks of a thousand, and only after the block's record is
// committed, so no id goes to two producers even across controller failovers (KIP-730). The ids that a broker had left
// when it stopped are lost; there are 2^63 of them.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_PRODUCER_IDS_H_
#define QUORATE_CONTROLLER_PRODUCER_IDS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "controller/draft.h"
#include "controller/requests.h"

namespace quorate::controller {

inline constexpr int32_t kProducerIdBlockSize = 1000;  // Kafka's

// STALE_BROKER_EPOCH if the broker isn't registered in that epoch; UNSUPPORTED_VERSION while nodes of the first release
// may be in the cluster.
absl::StatusOr<AllocateProducerIdsResponse> AllocateProducerIds(const AllocateProducerIdsRequest& request,
                                                                Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_PRODUCER_IDS_H_
