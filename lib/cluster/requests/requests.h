// File: cluster/requests/requests.h
//
// The interface through which a protocol handler executes a request. The handler fills the request's struct and passes
// the struct to Call. Each request type has a row in a table (cluster/requests/request_table.h). The row names the node
// that handles the request: this node, the active controller or the quorum's leader. The row also says what happens
// while there is no leader, and whether the request may be retried. The same row applies whether the request arrives
// over Kafka's protocol, over gRPC or as an in-process call.
//
//   controller::CreateTopicsRequest request = …;
//   requests->Call(std::move(request), context, [](absl::StatusOr<controller::CreateTopicsResponse> response) {
//     // response.status() is the error of the whole request. response->topics[i].status is the error of one topic.
//   });
//
//   requests->FreshImage(context, [](absl::StatusOr<requests::FreshImage> now) { … now->image->FindTopic(name) … });
//
// This file defines the requests to the quorum's leader. The requests to the controller are in controller/requests.h.
// Call compiles only for a request type that has a specialization of ResponseTypeOf.
//
// Thread-safe. `done` runs exactly once, no later than the context's deadline (by default after 30 s). It may run on
// any thread, even inside the call, but never with a lock held. It must not block, because it may run on the serial
// executor that runs Raft.
#ifndef QUORATE_CLUSTER_REQUESTS_REQUESTS_H_
#define QUORATE_CLUSTER_REQUESTS_REQUESTS_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/call_context.h"
#include "cluster/requests/describe_configs.h"
#include "controller/admin_requests.h"
#include "controller/requests.h"
#include "quorate/metadata.h"
#include "quorate/quorum_node.h"
#include "quorate/state_machine.h"
#include "quorate/voter_change.h"

namespace quorate::requests {

template <typename Response>
using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

// ---- Requests and responses without their types ---------------------------------------------------------------

using AnyRequest = std::shared_ptr<const void>;
using AnyResponse = std::shared_ptr<void>;

// Moves `value` to the heap. Unlike std::make_shared, this instantiates no control block for each type.
template <typename T>
std::shared_ptr<void> Boxed(T value) {
  void* const moved = new T(std::move(value));
  void (*const destroy)(void*) = [](void* boxed) { delete static_cast<T*>(boxed); };
  return {moved, destroy};
}

template <typename T>
absl::StatusOr<std::shared_ptr<void>> BoxedOr(absl::StatusOr<T>&& value) {
  if (!value.ok()) return value.status();
  return Boxed(*std::move(value));
}

// Returns a callback that passes its response, which must have no other owner, to `done`.
template <typename Response>
Done<AnyResponse> Unboxing(Done<Response> done) {
  return [done = std::move(done)](absl::StatusOr<AnyResponse> response) mutable {
    if (response.ok()) {
      std::move(done)(std::move(*static_cast<Response*>(response->get())));
    } else {
      std::move(done)(response.status());
    }
  };
}

// ---- Requests to the quorum's leader (KIP-853) ---------------------------------------------------------------

struct Nothing {};

struct DescribeQuorumRequest {};  // the response is a QuorumDescription

struct AddControllerRequest {
  Voter voter;           // its key and endpoints
  bool dry_run = false;  // only check whether the change is possible now
};

struct RemoveControllerRequest {
  ReplicaKey key;
  bool dry_run = false;
};

struct TransferLeadershipRequest {
  std::optional<NodeId> to;  // if nullopt, the leader chooses the best candidate
};

// ---- The response type of each request ---------------------------------------------------------------------

template <typename Request>
struct ResponseTypeOf;
template <typename Response>
struct Is {
  using type = Response;
};
// Decided by the active controller.
template <>
struct ResponseTypeOf<controller::CreateTopicsRequest> : Is<controller::CreateTopicsResponse> {};
template <>
struct ResponseTypeOf<controller::DeleteTopicsRequest> : Is<controller::DeleteTopicsResponse> {};
template <>
struct ResponseTypeOf<controller::CreatePartitionsRequest> : Is<controller::CreatePartitionsResponse> {};
template <>
struct ResponseTypeOf<controller::AlterConfigsRequest> : Is<controller::AlterConfigsResponse> {};
template <>
struct ResponseTypeOf<controller::ElectLeadersRequest> : Is<controller::ElectLeadersResponse> {};
template <>
struct ResponseTypeOf<controller::AlterReassignmentsRequest> : Is<controller::AlterReassignmentsResponse> {};
template <>
struct ResponseTypeOf<controller::UpdateFeaturesRequest> : Is<controller::UpdateFeaturesResponse> {};
template <>
struct ResponseTypeOf<controller::CreateAclsRequest> : Is<controller::CreateAclsResponse> {};
template <>
struct ResponseTypeOf<controller::DeleteAclsRequest> : Is<controller::DeleteAclsResponse> {};
template <>
struct ResponseTypeOf<controller::AlterScramUsersRequest> : Is<controller::AlterScramUsersResponse> {};
template <>
struct ResponseTypeOf<controller::AlterClientQuotasRequest> : Is<controller::AlterClientQuotasResponse> {};
template <>
struct ResponseTypeOf<controller::UnregisterBrokerRequest> : Is<controller::UnregisterBrokerResponse> {};
template <>
struct ResponseTypeOf<controller::BrokerRegistrationRequest> : Is<controller::BrokerRegistrationResponse> {};
template <>
struct ResponseTypeOf<controller::BrokerHeartbeatRequest> : Is<controller::BrokerHeartbeatResponse> {};
template <>
struct ResponseTypeOf<controller::AlterPartitionRequest> : Is<controller::AlterPartitionResponse> {};
template <>
struct ResponseTypeOf<controller::AllocateProducerIdsRequest> : Is<controller::AllocateProducerIdsResponse> {};
template <>
struct ResponseTypeOf<controller::AssignWorkerIdRequest> : Is<controller::AssignWorkerIdResponse> {};
template <>
struct ResponseTypeOf<controller::BrokerGoneRequest> : Is<controller::BrokerGoneResponse> {};
template <>
struct ResponseTypeOf<controller::ReportLogsRequest> : Is<controller::ReportLogsResponse> {};
// Handled by this node, from its own state.
template <>
struct ResponseTypeOf<DescribeConfigsRequest> : Is<DescribeConfigsResponse> {};
// Decided by the leader of the quorum.
template <>
struct ResponseTypeOf<DescribeQuorumRequest> : Is<QuorumDescription> {};
template <>
struct ResponseTypeOf<AddControllerRequest> : Is<Nothing> {};
template <>
struct ResponseTypeOf<RemoveControllerRequest> : Is<Nothing> {};
template <>
struct ResponseTypeOf<TransferLeadershipRequest> : Is<Nothing> {};

template <typename Request>
using ResponseTo = typename ResponseTypeOf<Request>::type;

// Returns an address that is unique to the request type. The table of request types uses this address as its key.
template <typename Request>
const void* TagOf() {
  static constexpr char kTag = 0;
  return &kTag;
}

// ---- Calls --------------------------------------------------------------------------------------------------

// The result of Requests::FreshImage. `image` normally includes every change that was committed before the call. If
// `stale` is set, the quorum didn't confirm in time that `image` is current, so `image` may lack recent changes.
struct FreshImage {
  MetadataImagePtr image;
  bool stale = false;
};

class Requests {
 public:
  virtual ~Requests() = default;

  template <typename Request>
  void Call(Request request, const CallContext& context, Done<ResponseTo<Request>> done) {
    Send(TagOf<Request>(), Boxed(std::move(request)), context, Unboxing(std::move(done)));
  }

  // Like Call, for an admin method whose request and response are encoded as in proto/quorate/v1/admin.proto.
  virtual void CallEncoded(absl::string_view /*method*/, absl::string_view /*request*/, const CallContext& /*context*/,
                           Done<std::string> done) {
    std::move(done)(absl::UnimplementedError("this node serves no encoded requests"));
  }

  // Returns this node's current view of the metadata. The view may lag a little, which is acceptable for responses such
  // as Kafka's Metadata.
  [[nodiscard]] virtual MetadataImagePtr Image() const = 0;
  // Gets an image that has every acknowledged change. If the quorum doesn't confirm the image in time, the result is
  // marked `stale`. Fails if the node is stopping, has halted, or has no metadata yet.
  virtual void FreshImage(const CallContext& context, Done<requests::FreshImage> done) = 0;
  // The quorum's leader, as far as this node knows.
  [[nodiscard]] virtual Leadership leadership() const = 0;

  // The type-erased form of Call. The response has no other owner, so `done` may move from it.
  virtual void Send(const void* tag, AnyRequest request, const CallContext& context, Done<AnyResponse> done) = 0;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_REQUESTS_H_
