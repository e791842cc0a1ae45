// File: cluster/requests/service.h
//
// Every request passes through this class, whether it comes from an RPC port, a Kafka listener, this node's broker or
// the application.
//
// The class looks up the request's type in a table (request_table.h), and applies its access rule. The
// Forwarder then routes the request to the leader. If this node leads, the request runs locally, and the response is a
// struct. Otherwise the request goes over RPC, and the response arrives as encoded bytes.
//
// A request that only reads metadata isn't forwarded. The node that receives the request first applies all records
// committed up to that moment, and then responds (Raft thesis, 6.4). So a client that creates a topic through one node
// finds it through another. Kafka's brokers, in contrast, respond from metadata that may lag. quorate uses lagging
// metadata only while there is no quorum, and then marks the response "stale".
//
// Thread-safe, except Attach. Only Drain blocks.
#ifndef QUORATE_CLUSTER_REQUESTS_SERVICE_H_
#define QUORATE_CLUSTER_REQUESTS_SERVICE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cluster/requests/forwarder.h"
#include "cluster/requests/request_table.h"
#include "cluster/requests/requests.h"
#include "cluster/requests/stamp.h"
#include "quorate/environment.h"
#include "quorate/transport.h"
#include "security/authorizer.h"
#include "security/quotas.h"

namespace quorate::requests {

// The service's dependencies. The pointers must stay valid until the service is destroyed and its last response is
// sent.
struct ServiceParts {
  NodeId self = kNoNode;
  ClusterId cluster_id;
  Clock* clock = nullptr;
  // Encodes large metadata responses, so that this slow work doesn't delay Raft. Also runs the timers for retries and
  // deadlines.
  Executor* executor = nullptr;
  RpcClient* client = nullptr;
  ActiveController* controller = nullptr;
  const RequestTable* table = &RequestTable::OfNode();
  size_t waiting_max = 0;  // the limit on requests that wait for a leader
  std::function<MetadataImagePtr()> image;
  std::function<Leadership()> leadership;
  config::Values file;                          // this node's static broker configuration
  std::function<config::Values()> own_configs;  // read-only configs that change at run time; may be null
  std::shared_ptr<LogSink> log_sink = NullLogSink();
  std::shared_ptr<security::Authorizer> authorizer = {};  // if null, everything is allowed
  std::shared_ptr<security::Quotas> quotas = {};
};

class Service final : public Requests {
 public:
  explicit Service(ServiceParts parts);

  // Call Attach before the engine starts.
  void Attach(quorum::Engine* engine) { engine_ = engine; }
  // These methods register RPC handlers. Call ServeAdmin for every port, and ServeBrokers for controller ports only.
  void ServeAdmin(RpcServer* server, bool is_controller_listener);
  void ServeBrokers(RpcServer* server);

  // `active_here` is true if this node's controller is the active controller.
  void OnLeadership(const Leadership& leadership, bool active_here);
  // Refuses new calls and fails the pending ones. `why` is a clause such as "this node is shutting down".
  void Stop(Reason reason, const std::string& why) { forwarder_->Stop(reason, why); }
  void Drain() { forwarder_->Drain(); }

  [[nodiscard]] MetadataImagePtr Image() const override { return parts_.image(); }
  [[nodiscard]] Leadership leadership() const override { return parts_.leadership(); }
  void FreshImage(const CallContext& context, Done<requests::FreshImage> done) override;
  void Send(const void* tag, AnyRequest request, const CallContext& context, Done<AnyResponse> done) override;
  void CallEncoded(absl::string_view method, absl::string_view request, const CallContext& context,
                   Done<std::string> done) override;

  // Like Requests::Call, but runs with the node's own permissions, and takes a timeout instead of a context.
  template <typename Request>
  void CallWithin(absl::Duration timeout, Request request, Done<ResponseTo<Request>> done) {
    SendWithin(timeout, TagOf<Request>(), Boxed(std::move(request)), InProcessClient(), Unboxing(std::move(done)));
  }

 private:
  void SendWithin(absl::Duration timeout, const void* tag, AnyRequest request, const CallContext& client,
                  Done<AnyResponse> done);
  template <typename AnyRow>
  void Serve(RpcServer* server, const AnyRow& row, bool is_controller_listener);
  void HandleEncoded(const Row& row, absl::string_view bytes, absl::Duration timeout, CallContext client,
                     RpcReply reply);
  void HandleEncoded(const ImageRow& row, absl::string_view bytes, absl::Duration timeout, const CallContext& client,
                     RpcReply reply);
  void Dispatch(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
                ControllerReply reply);
  // Applies the request's access rule, and executes the parts of the request that are allowed.
  void Authorize(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
                 ControllerReply reply);
  void Execute(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
               ControllerReply reply);
  // Sends the call to the controller on behalf of an old client, which doesn't understand THROTTLING_QUOTA_EXCEEDED. If
  // the controller returns that error, this method waits and then retries the call.
  void SendWithinQuota(ControllerCall call, ControllerReply reply);
  // A forwarded request may begin with an envelope, which identifies the original client. If `bytes` has an envelope,
  // this method removes it and sets `caller` to that client.
  absl::Status Unwrap(const Row& row, absl::string_view* bytes, CallContext* caller) const;
  [[nodiscard]] security::Access AccessOf(const CallContext& client, absl::string_view method) const;
  static CallContext InProcessClient();
  // Wraps the callback `reply`, so that the node that serves the client logs what the controller may not: a request
  // with an unknown outcome.
  ControllerReply Logged(const Row& row, const CallContext& client, ControllerReply reply);
  // Waits until this node has applied the change that `response` reports. Then passes `response` to `reply`.
  void AwaitImage(Instant deadline, ControllerResponse response, ControllerReply reply);
  // Serves the request from this node's metadata image.
  void ServeFromImage(const Row& row, AnyRequest request, absl::Duration timeout, ControllerReply reply);
  // Runs Row::Decide for the call. The forwarder calls this method if this node appears to lead.
  void Decide(ControllerCall call, ControllerReply reply);
  // Replaces `done` with a callback that also logs the call's changes.
  LateAudit Audit(const Row& row, const ControllerCall& call, Done<AnyResponse>* done);
  // Charges the call to the client's controller_mutation_rate quota. Replaces `done` with a callback that also refunds
  // the charge for each failed item.
  absl::Status ChargeMutations(const Row& row, const ControllerCall& call, Done<AnyResponse>* done);
  [[nodiscard]] ImageView View(const requests::FreshImage& now, const security::Access& access) const;
  void ReadFresh(absl::Duration timeout, Done<requests::FreshImage> done);
  static absl::StatusOr<AnyResponse> Value(const Row& row, absl::StatusOr<ControllerResponse> response);

  const ServiceParts parts_;
  StampChecker stamps_{parts_.cluster_id, parts_.self};
  quorum::Engine* engine_ = nullptr;
  // The estimated memory of the large admin calls in progress on all ports.
  const std::shared_ptr<std::atomic<uint64_t>> large_call_bytes_ = std::make_shared<std::atomic<uint64_t>>(0);
  std::shared_ptr<Forwarder> forwarder_;
};

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_SERVICE_H_
