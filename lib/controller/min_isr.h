// File: controller/min_isr.h
//
// min.insync.replicas as the controller uses it. A replica is eligible to lead only because the leader's high watermark
// stands still below this value (KIP-966), so the value comes from the metadata, and a leader never uses a lower one.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_MIN_ISR_H_
#define QUORATE_CONTROLLER_MIN_ISR_H_

#include <cstddef>

#include "absl/strings/string_view.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "quorate/metadata.h"

namespace quorate::controller {

inline constexpr absl::string_view kMinIsrKey = "min.insync.replicas";

// The topic's value, else that of all brokers, else 1.
size_t MinIsrOf(const MetadataImage& image, const TopicId& topic);

// Whether the controller's file has a value for all brokers that the metadata lacks.
bool MustPublishMinIsr(const ControllerConfig& config, const MetadataImage& image);
void PublishMinIsr(const ControllerConfig& config, Draft& draft);

// Empties the ELRs that rest on a value that is about to change. Call it before adding the ConfigRecord.
// `topic` is empty for the value of all brokers. Partitions that the draft has cleared already are cleared again.
void ClearElrs(absl::string_view topic, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_MIN_ISR_H_
