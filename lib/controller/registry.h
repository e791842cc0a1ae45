// File: controller/registry.h
//
// Brokers come and go: registration, heartbeats, fencing, controlled shutdown, unregistration (KIP-631).
// A broker's state is in the image, its session in Sessions.
//
// Every function adds records to a draft in an order in which each of them leaves a legal state
// (fault F-B07): a broker that goes first leaves the ISRs and its leaderships, then is marked; one that
// comes is marked first, then may lead. With more partitions than one decision may change, the broker is marked here,
// and PartitionSweeper does the rest.
//
// Stateless besides the sessions; works on a Draft.
#ifndef QUORATE_CONTROLLER_REGISTRY_H_
#define QUORATE_CONTROLLER_REGISTRY_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/partition_sweeper.h"
#include "controller/requests.h"
#include "controller/sessions.h"
#include "controller/unclean_recovery.h"
#include "quorate/metadata.h"

namespace quorate::controller {

absl::StatusOr<BrokerRegistrationResponse> RegisterBroker(const BrokerRegistrationRequest& request,
                                                          const ControllerConfig& config, const LogReports& reports,
                                                          Instant now, Sessions& sessions, PartitionSweeper& sweeper,
                                                          Draft& draft);

absl::StatusOr<BrokerHeartbeatResponse> Heartbeat(const BrokerHeartbeatRequest& request, const ControllerConfig& config,
                                                  const LogReports& reports, Instant now, Sessions& sessions,
                                                  Draft& draft);

absl::StatusOr<UnregisterBrokerResponse> UnregisterBroker(const UnregisterBrokerRequest& request,
                                                          const ControllerConfig& config, const LogReports& reports,
                                                          Draft& draft);

// Takes registered brokers out of service, together.
void Fence(const ControllerConfig& config, const LogReports& reports, const std::vector<NodeId>& brokers, Draft& draft);

// Takes the brokers whose sessions ended out of service, together; returns them, the longest silent first.
std::vector<NodeId> FenceSilent(const ControllerConfig& config, const LogReports& reports, Instant now,
                                const Sessions& sessions, Draft& draft);

// Checks that the broker that sent a request still has the registration that it names. A process that was replaced or
// unregistered can no longer change anything (KIP-631, fault F-B01).

// STALE_BROKER_EPOCH unless `broker` is registered in `epoch`.
absl::Status RequireBrokerEpoch(const MetadataImage& image, NodeId broker, BrokerEpoch epoch);

// Ids for idempotent producers. A broker gets them in blocks of a thousand, and only after the block's record is
// committed, so no id goes to two producers even across controller failovers (KIP-730). The ids that a broker had left
// when it stopped are lost; there are 2^63 of them.

inline constexpr int32_t kProducerIdBlockSize = 1000;  // Kafka's

// STALE_BROKER_EPOCH if the broker isn't registered in that epoch; UNSUPPORTED_VERSION while nodes of the first release
// may be in the cluster.
absl::StatusOr<AllocateProducerIdsResponse> AllocateProducerIds(const AllocateProducerIdsRequest& request,
                                                                Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_REGISTRY_H_
