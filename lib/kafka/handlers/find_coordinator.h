// File: kafka/handlers/find_coordinator.h
//
// The request that creates the offsets topic, sent when a client first needs a coordinator.
//
// Pure function.
#ifndef QUORATE_KAFKA_HANDLERS_FIND_COORDINATOR_H_
#define QUORATE_KAFKA_HANDLERS_FIND_COORDINATOR_H_

#include "config/keys.h"
#include "controller/requests.h"
#include "quorate/metadata.h"

namespace quorate::kafka {

// `properties`: this broker's static configuration (offsets.topic.*).
controller::CreateTopicsRequest GroupsTopic(const config::Values& properties, const MetadataImage& image);

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_FIND_COORDINATOR_H_
