// File: kafka/handlers/find_coordinator.h
//
// The requests that create the internal topics, sent when a client first needs a coordinator.
//
// Pure functions.
#ifndef QUORATE_KAFKA_HANDLERS_FIND_COORDINATOR_H_
#define QUORATE_KAFKA_HANDLERS_FIND_COORDINATOR_H_

#include "config/keys.h"
#include "controller/requests.h"
#include "quorate/metadata.h"

namespace quorate::kafka {

// `properties`: this broker's static configuration (offsets.topic.*).
controller::CreateTopicsRequest GroupsTopic(const config::Values& properties, const MetadataImage& image);
// The same for transaction.state.log.*.
controller::CreateTopicsRequest TransactionsTopic(const config::Values& properties, const MetadataImage& image);

struct Backend;
const config::Values& PropertiesOf(const Backend& backend);

}  // namespace quorate::kafka

#endif  // QUORATE_KAFKA_HANDLERS_FIND_COORDINATOR_H_
