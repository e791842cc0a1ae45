// File: controller/isr.h
//
// Changes of in-sync replicas: those that events bring about (a broker goes, a broker comes back) and
// those that leaders ask for (AlterPartition, KIP-497: a leader adds a follower that caught up, or drops
// one that lags).
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_ISR_H_
#define QUORATE_CONTROLLER_ISR_H_

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "controller/bounds.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/refusals.h"
#include "controller/requests.h"
#include "controller/suspicions.h"
#include "controller/unclean_recovery.h"

namespace quorate::controller {

// Takes brokers that go out of service together out of every ISR that keeps a member in service, and moves what they
// lead. They aren't acceptable as leaders any more, whatever the image says of them. An ISR of which nobody is left
// stays whole. Costs what they replicate.
void LeaveIsrs(const ControllerConfig& config, const LogReports& reports, const absl::btree_set<NodeId>& brokers,
               Draft& draft);

// Takes a broker that may have lost what it acknowledged, and that is out of service, out of every ISR and
// ELR. Costs what the broker replicates.
void DropFromIsrs(const ControllerConfig& config, const LogReports& reports, NodeId broker, Draft& draft);

// Elects leaders for partitions that have none, now that `broker` may lead. Costs what the broker
// replicates or what is leaderless, whichever is less.
void ElectLeaderless(const ControllerConfig& config, const LogReports& reports, NodeId broker, Draft& draft);

// A leader's request. An error refuses all of it; the response has a status for each partition, and the
// draft the records of those that are well.
// A leader resigns with an ISR that lacks it; another member then leads.
absl::StatusOr<AlterPartitionResponse> AlterPartition(const AlterPartitionRequest& request,
                                                      const ControllerConfig& config, Instant now,
                                                      Suspicions& suspicions, Refusals& refusals, Portion& portion,
                                                      Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ISR_H_
