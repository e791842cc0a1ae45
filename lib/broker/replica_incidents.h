// File: broker/replica_incidents.h
//
// The log lines in which a replica reports damage, and its decisions to keep or give up records.
//
// Pure functions; any thread.
#ifndef QUORATE_BROKER_REPLICA_INCIDENTS_H_
#define QUORATE_BROKER_REPLICA_INCIDENTS_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "partition/replica.h"

namespace quorate::broker {

std::string DescribeIncident(absl::string_view topic, int32_t partition, const partition::Incident& incident);
// The replica has at least one damaged range.
std::string DescribeDamage(absl::string_view topic, int32_t partition, const partition::Replica& replica);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICA_INCIDENTS_H_
