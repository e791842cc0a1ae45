// File: cluster/sharded_state/message_calls.h
//
// What a partition's leader does for the messages that arrive, and for an operator (docs/internals/messages.md).
//
// Any thread may call the functions. They don't block, and `done` runs once, on any thread.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_MESSAGE_CALLS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_MESSAGE_CALLS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "cluster/requests/requests.h"
#include "cluster/sharded_state/replica.h"
#include "quorate/metadata.h"

namespace quorate::raft_topics {

// `proposal` has a quorum::Delivery and its messages. `done` gets one result, the quorum::Receipt.
void ReceiveDelivery(const Replica& replica, QuorumNode& node, const MetadataImage& image, Proposal proposal,
                     absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done);

// A follower's state may be old, so it names its leader instead of that refusal. OK if `refusal` is.
absl::Status AsRefusalOfLeader(const absl::Status& refusal, const Replica& replica, const QuorumNode& node);

// The record that binds a sender to the topic that `image` has by that name. nullopt if that is `previous`, or can take
// no messages. With old metadata, a sender would go back to a deleted namesake, so log it only from a fresh image.
std::optional<quorum::Binding> NewBinding(const MetadataImage& image, const std::string& name, const Uuid& previous);

// Runs one of the actions of wire::RaftReplicasRequest from kPauseMessages on, and returns its Count.
using MessageActionDone = absl::AnyInvocable<void(absl::StatusOr<int64_t>) &&>;
void RunMessageAction(const ReplicaPtr& replica, requests::Requests& requests, Clock& clock, int8_t action,
                      uint64_t token, uint64_t position, MessageActionDone done);

// The problems of a partition that this instance leads.
std::vector<HealthProblem> MessageProblems(const Replica& replica);

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_MESSAGE_CALLS_H_
