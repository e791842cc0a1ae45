// File: cluster/requests/request_rules.h
//
// A request's file states all that is particular to the request in one RequestRules, and adds it to the table
// (request_table.h). A new request is added with AddKafkaRequest (kafka_request.h).
//
// Each template here is instantiated for every request, so it only restores the types and calls an ordinary function.
//
// The rules are constant, so any thread may use them.
#ifndef QUORATE_CLUSTER_REQUESTS_REQUEST_RULES_H_
#define QUORATE_CLUSTER_REQUESTS_REQUEST_RULES_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "cluster/requests/access_rules.h"
#include "cluster/requests/active_controller.h"
#include "cluster/requests/change_log.h"
#include "cluster/requests/request_table.h"
#include "cluster/requests/requests.h"
#include "controller/controller.h"

namespace quorate::requests {

// The next three classes have no default constructor, so that a request without a level, a permission or a decider
// doesn't compile.
// NOLINTBEGIN(google-explicit-constructor)

// A constant, or a function of the request.
template <typename Request, typename T>
class ValueFor {
 public:
  template <std::integral Constant>
  ValueFor(Constant constant) : constant_(static_cast<T>(constant)) {}
  ValueFor(T (*function)(const Request&)) : function_(function) {}
  ValueFor(std::nullptr_t) = delete;

  T operator()(const Request& request) const { return function_ == nullptr ? constant_ : function_(request); }

 private:
  T constant_ = {};
  T (*function_)(const Request&) = nullptr;
};

// OnCluster(…), or a function that judges the request, usually with EachItem (access_rules.h).
template <typename Request>
class Needs {
 public:
  Needs(ClusterPermission permission) : permission_(permission) {}
  Needs(Verdict (*judge)(const RuleInput&, const Request&)) : judge_(judge) {}
  Needs(std::nullptr_t) = delete;

  Verdict operator()(const RuleInput& input, const Request& request) const {
    return judge_ == nullptr ? permission_.Judge(input) : judge_(input, request);
  }

 private:
  ClusterPermission permission_ = {};
  Verdict (*judge_)(const RuleInput&, const Request&) = nullptr;
};

// The function that decides a request. Its signature says where it runs.
template <typename Request, typename Response>
struct Decider {
  // On the active controller. The function adds its records to the draft. They are dropped if the function fails, or if
  // the request has a field `validate_only` that is set.
  using OnDraft = absl::StatusOr<Response> (*)(const Request&, const controller::ControllerConfig&, controller::Draft&);
  // On the active controller, for a decision that needs the controller's own state or several turns.
  using Method = absl::StatusOr<controller::Decision<Response>> (controller::Controller::*)(
      const Request&, const controller::RequestContext&);
  // On the quorum's leader.
  using OnLeader = void (*)(quorum::Engine&, const Request&, absl::Duration timeout, Done<Response>);
  // On the node that received the request.
  using OnImage = Response (*)(const ImageView&, const Request&);

  Decider(OnDraft function) : on_draft(function), step(&StepOnDraft) {}
  Decider(Method function) : method(function), step(&StepOfMethod) {}
  Decider(OnLeader function) : on_leader(function), lead(&Lead) {}
  Decider(OnImage function) : on_image(function), serve(&Serve) {}

  static absl::StatusOr<AnyDecision> StepOnDraft(const void* self, const void* untyped, const Turn& turn) {
    const Request& request = *static_cast<const Request*>(untyped);
    bool validate_only = false;
    if constexpr (requires { request.validate_only; }) validate_only = request.validate_only;
    return turn.controller.DecideOnDraft(
        turn.context, validate_only, [&](const controller::ControllerConfig& config, controller::Draft& draft) {
          return BoxedOr(static_cast<const Decider*>(self)->on_draft(request, config, draft));
        });
  }
  static absl::StatusOr<AnyDecision> StepOfMethod(const void* self, const void* request, const Turn& turn) {
    const Method method = static_cast<const Decider*>(self)->method;
    auto decision = (turn.controller.*method)(*static_cast<const Request*>(request), turn.context);
    if (!decision.ok()) return decision.status();
    Response& response = decision->response;
    if (turn.earlier != nullptr) controller::Join(std::move(*static_cast<Response*>(turn.earlier)), &response);
    if constexpr (requires { response.log_lines; }) turn.warnings = response.log_lines;
    return AnyDecision{std::move(decision->records), Boxed(std::move(response)), decision->next, decision->number};
  }
  static void Lead(const Decider& self, quorum::Engine& engine, const Request& request, absl::Duration timeout,
                   Done<AnyResponse>&& done) {
    self.on_leader(engine, request, timeout, [done = std::move(done)](absl::StatusOr<Response> response) mutable {
      std::move(done)(BoxedOr(std::move(response)));
    });
  }
  static AnyResponse Serve(const Decider& self, const ImageView& view, const Request& request) {
    return Boxed(self.on_image(view, request));
  }

  OnDraft on_draft = nullptr;
  Method method = nullptr;
  OnLeader on_leader = nullptr;
  OnImage on_image = nullptr;
  // The constructor sets one of these, so that only one of the functions above is instantiated.
  DecisionStep step = nullptr;
  void (*lead)(const Decider&, quorum::Engine&, const Request&, absl::Duration, Done<AnyResponse>&&) = nullptr;
  AnyResponse (*serve)(const Decider&, const ImageView&, const Request&) = nullptr;
};

// NOLINTEND(google-explicit-constructor)

template <typename Request, typename Response>
struct RequestRules {
  // The lowest level of the feature quorate.version at which the cluster accepts the request. That is
  // kQuorateVersionMin only if release 1.1 knows the request.
  ValueFor<Request, int16_t> level;
  Needs<Request> needs;
  Decider<Request, Response> decide;
  // Adds a line such as "event=topic_deleted topic=orders" for each change that the request made. The active
  // controller logs the lines, with the client's identity. Null logs nothing.
  void (*audit)(const Request&, const Response&, AuditLines*);
  // Whether the request is idempotent, and so may be retried after a lost response.
  ValueFor<Request, bool> repeatable = false;
  // Counts the partitions that the request creates or deletes, for controller_mutation_rate. If the response isn't
  // null, only its successful items count. `image` is the metadata before the request, and `file` is the node's static
  // configuration.
  double (*mutations)(const Request&, const Response*, const MetadataImage& image,
                      const config::Values& file) = nullptr;
  // Refuses the request if the static configuration of a node that it passes has turned it off.
  absl::Status (*check_enabled)(const config::Values& file) = nullptr;
  // Runs on the active controller's node, before the request waits for its turn.
  void (*on_arrival)(ActiveController&, const Request&) = nullptr;
  RowFlags flags = {};
};

template <typename Request, typename Response>
class TypedRow final : public Row {
 public:
  explicit TypedRow(const RequestRules<Request, Response>& rules) : rules_(rules) {
    tag = TagOf<Request>();
    flags = rules.flags;
    is_local = rules.decide.serve != nullptr;
    is_audited = rules.audit != nullptr;
  }

  int16_t Level(const void* request) const override { return rules_.level(Typed(request)); }
  Verdict Judge(const RuleInput& input, const void* request) const override {
    return rules_.needs(input, Typed(request));
  }
  bool IsRepeatable(const void* request) const override { return rules_.repeatable(Typed(request)); }
  void Audit(const void* request, const void* response, AuditLines* lines) const override {
    rules_.audit(Typed(request), *static_cast<const Response*>(response), lines);
  }
  absl::Status CheckEnabled(const config::Values& file) const override {
    return rules_.check_enabled == nullptr ? absl::OkStatus() : rules_.check_enabled(file);
  }
  double CountMutations(const void* request, const void* response, const MetadataImage& image,
                        const config::Values& file) const override {
    if (rules_.mutations == nullptr) return 0;
    return rules_.mutations(Typed(request), static_cast<const Response*>(response), image, file);
  }
  AnyResponse Serve(const ImageView& view, const void* request) const override {
    return rules_.decide.serve(rules_.decide, view, Typed(request));
  }
  void Decide(const Deciders& deciders, const AnyRequest& request, absl::Duration timeout,
              Done<AnyResponse>&& done) const override {
    const Decider<Request, Response>& decider = rules_.decide;
    if (decider.lead != nullptr)
      return decider.lead(decider, *deciders.engine, Typed(request.get()), timeout, std::move(done));
    if (rules_.on_arrival != nullptr) rules_.on_arrival(*deciders.controller, Typed(request.get()));
    deciders.controller->Submit(decider.step, &decider, request, std::move(done), deciders.late_audit);
  }

 private:
  static const Request& Typed(const void* request) { return *static_cast<const Request*>(request); }

  const RequestRules<Request, Response> rules_;
};

// ---- The requests of admin.proto and broker.proto ---------------------------------------------------------------

template <typename Request>
class ProtoCodec final : public Codec {
 public:
  using Response = ResponseTo<Request>;
  struct Parts {
    const char* method;
    std::string (*encode)(const Request&);
    absl::StatusOr<Request> (*decode)(absl::string_view, bool* forwarded);
    std::string (*encode_response)(const Response&, const Request& requested);
    absl::StatusOr<Response> (*decode_response)(absl::string_view);
  };

  explicit ProtoCodec(const Parts& parts) : parts_(parts) {}

  std::string Encode(const void* request) const override {
    return parts_.encode(*static_cast<const Request*>(request));
  }
  absl::StatusOr<AnyRequest> Decode(absl::string_view bytes, bool* forwarded) const override {
    return BoxedOr(parts_.decode(bytes, forwarded));
  }
  std::string EncodeResponse(const void* response, const void* request) const override {
    return parts_.encode_response(*static_cast<const Response*>(response), *static_cast<const Request*>(request));
  }
  absl::StatusOr<AnyResponse> DecodeResponse(absl::string_view bytes) const override {
    return BoxedOr(parts_.decode_response(bytes));
  }

 private:
  const Parts parts_;
};

// Adapts a response encoder that doesn't take the request.
template <auto kEncode, typename Response, typename Request>
std::string Alone(const Response& response, const Request& /*requested*/) {
  return kEncode(response);
}

template <typename Request>
void AddProtoRequest(RequestTable* table, const typename ProtoCodec<Request>::Parts& codec,
                     const RequestRules<Request, ResponseTo<Request>>& rules) {
  table->Add(new TypedRow<Request, ResponseTo<Request>>(rules), codec.method, new ProtoCodec<Request>(codec));
}

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_REQUEST_RULES_H_
