// File: cluster/requests/broker_codec.h
//
// Encodes and decodes the messages between brokers and the active controller (proto/quorate/v1/broker.proto).
//
// The decoders make every check that needs no cluster state: required fields, ranges, lengths and counts (limits.h). A
// failed check returns kInvalidArgument, with a message that names the problem. The source file also has these
// requests' rules (request_rules.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_BROKER_CODEC_H_
#define QUORATE_CLUSTER_REQUESTS_BROKER_CODEC_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/call_context.h"
#include "controller/requests.h"

namespace quorate::requests {

std::string EncodeRegistration(const controller::BrokerRegistrationRequest& registration);
absl::StatusOr<controller::BrokerRegistrationRequest> DecodeRegistration(absl::string_view bytes);
std::string EncodeRegistered(const controller::BrokerRegistrationResponse& response);
absl::StatusOr<controller::BrokerRegistrationResponse> DecodeRegistered(absl::string_view bytes);

std::string EncodeHeartbeat(const controller::BrokerHeartbeatRequest& heartbeat);
absl::StatusOr<controller::BrokerHeartbeatRequest> DecodeHeartbeat(absl::string_view bytes);
std::string EncodeHeartbeatReply(const controller::BrokerHeartbeatResponse& response);
absl::StatusOr<controller::BrokerHeartbeatResponse> DecodeHeartbeatReply(absl::string_view bytes);

std::string EncodeIsrChanges(const controller::AlterPartitionRequest& request);
absl::StatusOr<controller::AlterPartitionRequest> DecodeIsrChanges(absl::string_view bytes);
std::string EncodeIsrOutcomes(const controller::AlterPartitionResponse& response);
absl::StatusOr<controller::AlterPartitionResponse> DecodeIsrOutcomes(absl::string_view bytes);

std::string EncodeAllocateIds(const controller::AllocateProducerIdsRequest& request);
absl::StatusOr<controller::AllocateProducerIdsRequest> DecodeAllocateIds(absl::string_view bytes);
std::string EncodeAllocatedIds(const controller::AllocateProducerIdsResponse& response);
absl::StatusOr<controller::AllocateProducerIdsResponse> DecodeAllocatedIds(absl::string_view bytes);

std::string EncodeAssignWorkerId(const controller::AssignWorkerIdRequest& request);
absl::StatusOr<controller::AssignWorkerIdRequest> DecodeAssignWorkerId(absl::string_view bytes);
std::string EncodeAssignedWorkerId(const controller::AssignWorkerIdResponse& response);
absl::StatusOr<controller::AssignWorkerIdResponse> DecodeAssignedWorkerId(absl::string_view bytes);

std::string EncodeBrokerGone(const controller::BrokerGoneRequest& request);
absl::StatusOr<controller::BrokerGoneRequest> DecodeBrokerGone(absl::string_view bytes);
std::string EncodeBrokerFenced(const controller::BrokerGoneResponse& response);
absl::StatusOr<controller::BrokerGoneResponse> DecodeBrokerFenced(absl::string_view bytes);

std::string EncodeLogReport(const controller::ReportLogsRequest& request);
absl::StatusOr<controller::ReportLogsRequest> DecodeLogReport(absl::string_view bytes);
std::string EncodeLogsReported(const controller::ReportLogsResponse& response);
absl::StatusOr<controller::ReportLogsResponse> DecodeLogsReported(absl::string_view bytes);

// Returns an envelope: a prefix that identifies `client`. A node that forwards the client's request puts the envelope
// in front of the request.
std::string EncodeEnvelope(const CallContext& client);
// Removes the envelope from the front of `bytes`, and returns the client that the envelope identifies. Returns nullopt
// if the request has no envelope.
absl::StatusOr<std::optional<CallContext>> TakeEnvelope(absl::string_view* bytes);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_BROKER_CODEC_H_
