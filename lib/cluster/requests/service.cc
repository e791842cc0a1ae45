#include "cluster/requests/service.h"

#include <algorithm>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "base/memory_budget.h"
#include "cluster/requests/active_controller.h"
#include "cluster/requests/broker_codec.h"
#include "cluster/requests/change_log.h"
#include "metadata/version_gate.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorum/engine.h"

namespace quorate::requests {
namespace {

// Before serving a metadata read, this node asks the quorum to confirm that its metadata is current. This constant
// limits the wait for that confirmation. The wait is long enough for an election to finish.
constexpr absl::Duration kFreshnessWaitMax = absl::Seconds(2);
// The timeout for a caller without a deadline.
constexpr absl::Duration kTimeoutDefault = absl::Seconds(30);

// Shortens a caller's timeout, so that the response can reach the caller before the full timeout expires. The caller
// then gets a definite error, such as "no leader is known", instead of a timeout.
absl::Duration MinusResponseMargin(absl::Duration timeout) {
  return timeout - std::min(timeout / 10, absl::Milliseconds(200));
}

// Returns OK if this node may respond from `image`, its current metadata. `read` is the result of waiting for this node
// to apply all committed records. If the wait failed, there are three cases:
//   - This node has halted, is stopping or is overloaded. Refuse, so that the client uses another node.
//   - The wait timed out, and the image is empty. Refuse, or the client would conclude that the cluster has no topics.
//   - The wait timed out, and the image isn't empty. The node may respond, but marks the response as stale.
absl::Status CheckImageServable(const absl::Status& read, const MetadataImage& image) {
  if (read.ok()) return absl::OkStatus();
  if (ReasonOf(read) != Reason::kDeadlineExceeded) return read;
  if (image.provenance().end > Offset(0)) return absl::OkStatus();
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                   absl::StrCat("this node has no metadata yet: ", read.message()));
}

absl::string_view NameOfMethod(absl::string_view method) { return method.substr(method.rfind('/') + 1); }

Verdict ApplyRule(const RuleInput& input, absl::FunctionRef<Verdict()> rule) {
  if (input.access.is_unrestricted()) return {};
  if (absl::Status early = input.access.readiness(); !early.ok()) return {std::move(early)};
  return rule();
}

Verdict ApplyRule(const Row& row, const AnyRequest& request, const RuleInput& input) {
  return ApplyRule(input, [&] { return row.Judge(input, request.get()); });
}

absl::Status NoAuthorizer() {
  return MakeKafkaError(kafka_errors::kSecurityDisabled, "No Authorizer is configured on the broker");
}

absl::Status RefuseForwarded(absl::string_view why) {
  return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                        absl::StrCat("a forwarded request is refused: ", why));
}

AuditLines AuditLinesOf(const Row& row, const AnyRequest& request, const void* response, const CallContext& client) {
  AuditLines lines;
  row.Audit(request.get(), response, &lines);
  return FinishAuditLines(std::move(lines), client);
}

// Counts a call in `total` until it is answered. Returns false if there is no room. A port's own budget counts only the
// encoded bytes, and a decoded request can be far larger.
bool AdmitLargeCall(const std::shared_ptr<std::atomic<uint64_t>>& total, size_t encoded_bytes, RpcReply* reply) {
  constexpr size_t kSmallCallBytesMax = 4096;
  constexpr uint64_t kDecodedPerEncodedByte = 32;
  if (encoded_bytes <= kSmallCallBytesMax) return true;
  const uint64_t limit = MemoryBudget::OfProcess().one_message();
  if (*total > limit) return false;
  const uint64_t bytes = std::min(encoded_bytes * kDecodedPerEncodedByte, limit);
  *total += bytes;
  std::shared_ptr<void> charge(nullptr, [total, bytes](void* /*none*/) { *total -= bytes; });
  *reply = [charge = std::move(charge), reply = std::move(*reply)](absl::StatusOr<std::string> response) mutable {
    charge.reset();
    std::move(reply)(std::move(response));
  };
  return true;
}

// Clients must not keep a broker from changing its ISRs.
bool IsOfBrokers(const Row& row) { return row.flags.of_brokers; }
bool IsOfBrokers(const ImageRow& /*row*/) { return false; }

void WriteAudit(LogSink& sink, const AuditLines& lines) {
  for (const std::string& line : lines) sink.Write(LogLevel::kInfo, "admin", line);
}

}  // namespace

Service::Service(ServiceParts parts) : parts_(std::move(parts)) {
  forwarder_ = Forwarder::Make(
      parts_.self, parts_.clock, parts_.executor, parts_.client, parts_.waiting_max,
      [this](ControllerCall call, ControllerReply reply) { Decide(std::move(call), std::move(reply)); },
      [this](absl::AnyInvocable<void(std::string) &&> done) {
        engine_->RunOnStrand([this, done = std::move(done)]() mutable { std::move(done)(engine_->NoLeaderText()); });
      });
}

void Service::OnLeadership(const Leadership& leadership, bool active_here) {
  forwarder_->OnLeadership(leadership, active_here);
}

// ---- Requests that a leader decides ------------------------------------------------------------------------

void Service::Send(const void* tag, AnyRequest request, const CallContext& context, Done<AnyResponse> done) {
  const absl::Duration timeout =
      context.deadline == Instant::Infinite() ? kTimeoutDefault : context.deadline - parts_.clock->Now();
  SendWithin(timeout, tag, std::move(request), context, std::move(done));
}

void Service::SendWithin(absl::Duration timeout, const void* tag, AnyRequest request, const CallContext& client,
                         Done<AnyResponse> done) {
  const Row& row = *parts_.table->Find(tag);
  // A request that has its own Kafka handler is refused there.
  if (row.kafka != nullptr && row.flags.needs_authorizer && parts_.authorizer == nullptr)
    return std::move(done)(NoAuthorizer());
  Dispatch(row, std::move(request), timeout, client,
           [&row, done = std::move(done)](absl::StatusOr<ControllerResponse> response) mutable {
             std::move(done)(Value(row, std::move(response)));
           });
}

CallContext Service::InProcessClient() {
  CallContext client;
  client.client_address = "in-process";
  client.as_node = true;
  return client;
}

security::Access Service::AccessOf(const CallContext& client, absl::string_view method) const {
  return security::AccessOf(parts_.authorizer.get(), client, NameOfMethod(method));
}

ControllerReply Service::Logged(const Row& row, const CallContext& client, ControllerReply reply) {
  if (!parts_.log_sink->Enabled(LogLevel::kInfo)) return reply;
  return [&row, sink = parts_.log_sink, client,
          reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
    if (!response.ok() && OutcomeOf(response.status()) == Outcome::kUnknown) {
      WriteAudit(*sink,
                 FinishAuditLines({absl::StrCat("event=change_in_doubt request=", NameOfMethod(row.method))}, client));
    }
    std::move(reply)(std::move(response));
  };
}

LateAudit Service::Audit(const Row& row, const ControllerCall& call, Done<AnyResponse>* done) {
  // Writing more lines than this would keep the engine's strand for too long.
  constexpr size_t kLinesOnStrandMax = 200;
  if (!row.is_audited || call.client == nullptr || !parts_.log_sink->Enabled(LogLevel::kInfo)) return nullptr;
  *done = [&row, sink = parts_.log_sink, executor = parts_.executor, request = call.request, client = call.client,
           done = std::move(*done)](absl::StatusOr<AnyResponse> response) mutable {
    AuditLines lines = response.ok() ? AuditLinesOf(row, request, response->get(), *client) : AuditLines();
    if (lines.size() <= kLinesOnStrandMax) {
      WriteAudit(*sink, lines);
    } else {
      executor->Post([sink, lines = std::move(lines)] { WriteAudit(*sink, lines); });
    }
    std::move(done)(std::move(response));
  };
  return [&row, sink = parts_.log_sink, request = call.request, client = call.client](const void* response,
                                                                                      bool committed) {
    AuditLines lines = AuditLinesOf(row, request, response, *client);
    WriteAudit(*sink, committed ? std::move(lines) : MarkInDoubt(std::move(lines)));
  };
}

void Service::Dispatch(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
                       ControllerReply reply) {
  if (parts_.authorizer == nullptr && !client.is_restricted)
    return Execute(row, std::move(request), timeout, client, std::move(reply));
  const security::Access access = AccessOf(client, row.method).Quiet();
  const Verdict verdict = ApplyRule(row, request, {access, *Image(), client.on_controller_listener});
  if (verdict.allows_all()) return Execute(row, std::move(request), timeout, client, std::move(reply));
  if (client.forwarded) return Authorize(row, std::move(request), timeout, client, std::move(reply));
  // Catch up with the committed metadata and check again before refusing. An ACL that allows this request may just have
  // been created through another node.
  ReadFresh(timeout, [this, &row, request = std::move(request), deadline = parts_.clock->Now() + timeout, client,
                      reply = std::move(reply)](const absl::StatusOr<requests::FreshImage>& now) mutable {
    if (!now.ok()) return std::move(reply)(now.status());
    Authorize(row, std::move(request), deadline - parts_.clock->Now(), client, std::move(reply));
  });
}

void Service::Authorize(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
                        ControllerReply reply) {
  Verdict verdict = ApplyRule(row, request, {AccessOf(client, row.method), *Image(), client.on_controller_listener});
  if (!verdict.refusal.ok()) return std::move(reply)(std::move(verdict.refusal));
  if (verdict.merge == nullptr) return Execute(row, std::move(request), timeout, client, std::move(reply));
  if (verdict.rest == nullptr) return std::move(reply)(ControllerResponse{std::move(verdict.merge)(nullptr), ""});
  Execute(row, std::move(verdict.rest), timeout, client,
          [&row, merge = std::move(verdict.merge),
           reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
            absl::StatusOr<AnyResponse> value = Value(row, std::move(response));
            if (!value.ok()) return std::move(reply)(value.status());
            std::move(reply)(ControllerResponse{std::move(merge)(*std::move(value)), ""});
          });
}

void Service::Execute(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
                      ControllerReply reply) {
  if (absl::Status bad = row.Check(request.get()); !bad.ok()) {
    std::move(reply)(std::move(bad));
    return;
  }
  if (absl::Status off = row.CheckEnabled(parts_.file); !off.ok()) return std::move(reply)(std::move(off));
  if (const int16_t level = row.Level(request.get()); level > kQuorateVersionMin) {
    const absl::string_view name = NameOfMethod(row.method);
    if (absl::Status early = metadata::RequireQuorateVersion(*Image(), level, name); !early.ok()) {
      std::move(reply)(std::move(early));
      return;
    }
  }
  if (row.is_local) {
    ServeFromImage(row, std::move(request), timeout, std::move(reply));
    return;
  }
  if (!client.forwarded && row.flags.awaits_image) {
    reply = [this, deadline = parts_.clock->Now() + timeout,
             reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
      if (!response.ok()) return std::move(reply)(std::move(response));
      AwaitImage(deadline, *std::move(response), std::move(reply));
    };
  }
  if (!client.forwarded && row.is_audited) reply = Logged(row, client, std::move(reply));
  ControllerCall call;
  call.method = row.method;
  call.timeout = timeout;
  call.here_or_nowhere = client.forwarded;
  call.mark = !row.flags.of_brokers;
  call.idempotent = row.IsRepeatable(request.get());
  call.cluster = parts_.cluster_id;
  if (!row.flags.of_brokers) call.client = std::make_shared<const CallContext>(client);
  call.payload = [&row, request, client = call.client] {
    // The envelope identifies the original client. Without it, the controller would run the client's request with the
    // permissions of the forwarding node.
    return client != nullptr ? EncodeEnvelope(*client) + row.codec->Encode(request.get())
                             : row.codec->Encode(request.get());
  };
  call.request = std::move(request);
  if (client.waits_for_quota) return SendWithinQuota(std::move(call), std::move(reply));
  forwarder_->Send(std::move(call), std::move(reply));
}

void Service::SendWithinQuota(ControllerCall call, ControllerReply reply) {
  const Instant deadline = parts_.clock->Now() + call.timeout;
  forwarder_->Send(
      call, [this, call, deadline, reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
        if (KafkaErrorOf(response.status()) != kafka_errors::kThrottlingQuotaExceeded) {
          return std::move(reply)(std::move(response));
        }
        const Instant again = parts_.clock->Now() + DetailOf(response.status())->retry_after;
        if (again >= deadline) return std::move(reply)(std::move(response));
        call.timeout = deadline - again;
        parts_.executor->PostAt(again, [this, call = std::move(call), reply = std::move(reply)]() mutable {
          SendWithinQuota(std::move(call), std::move(reply));
        });
      });
}

void Service::AwaitImage(Instant deadline, ControllerResponse response, ControllerReply reply) {
  ReadFresh(deadline - parts_.clock->Now(), [this, deadline, response = std::move(response), reply = std::move(reply)](
                                                const absl::StatusOr<requests::FreshImage>& now) mutable {
    if (now.ok() && !now->stale) return std::move(reply)(std::move(response));
    if (now.ok() && deadline - parts_.clock->Now() > kFreshnessWaitMax) {
      return AwaitImage(deadline, std::move(response), std::move(reply));
    }
    std::move(reply)(
        MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                  "the controller has handled the request, but this node may not have applied the change yet"));
  });
}

void Service::ServeFromImage(const Row& row, AnyRequest request, absl::Duration timeout, ControllerReply reply) {
  ReadFresh(timeout, [this, &row, request = std::move(request),
                      reply = std::move(reply)](absl::StatusOr<requests::FreshImage> now) mutable {
    if (now.ok()) {
      std::move(reply)(ControllerResponse{row.Serve(View(*now, security::Access::Unrestricted()), request.get()), ""});
    } else {
      std::move(reply)(now.status());
    }
  });
}

ImageView Service::View(const requests::FreshImage& now, const security::Access& access) const {
  return {*now.image, parts_.cluster_id, leadership().leader, now.stale, parts_.self, parts_.file,
          access,     parts_.own_configs};
}

void Service::Decide(ControllerCall call, ControllerReply reply) {
  const Row& row = *parts_.table->FindMethod(call.method);
  Done<AnyResponse> done = [reply = std::move(reply)](absl::StatusOr<AnyResponse> response) mutable {
    if (response.ok()) {
      std::move(reply)(ControllerResponse{*std::move(response), ""});
    } else {
      std::move(reply)(response.status());
    }
  };
  if (absl::Status over = ChargeMutations(row, call, &done); !over.ok()) return std::move(done)(std::move(over));
  LateAudit late_audit = Audit(row, call, &done);
  if (row.CountMutations(call.request.get(), nullptr, *Image(), parts_.file) >= kLongWorkRecords) {
    engine_->AnnounceLongWork();
  }
  row.Decide({parts_.controller, engine_, std::move(late_audit)}, call.request, call.timeout, std::move(done));
}

// As in Kafka, the request that exceeds the quota is still accepted, and the client's next request has to wait.
absl::Status Service::ChargeMutations(const Row& row, const ControllerCall& call, Done<AnyResponse>* done) {
  if (parts_.quotas == nullptr || !parts_.quotas->Has(security::QuotaKind::kMutations)) return absl::OkStatus();
  if (call.client == nullptr || call.client->as_node) return absl::OkStatus();
  MetadataImagePtr image = Image();
  const double taken = row.CountMutations(call.request.get(), nullptr, *image, parts_.file);
  if (taken == 0) return absl::OkStatus();
  if (const absl::Duration wait = parts_.quotas->TakeMutations(*call.client, taken); wait > absl::ZeroDuration()) {
    // Cap the wait at one minute, because the computed wait may be far longer than necessary. For example, a huge,
    // invalid request counts against the quota while it is in flight, but is refunded as soon as it fails.
    const StatusDetail detail{.reason = Reason::kRefused,
                              .outcome = Outcome::kNotApplied,
                              .retry_after = std::min(wait, absl::Minutes(1)),
                              .kafka_error = kafka_errors::kThrottlingQuotaExceeded};
    return MakeError(detail, "The throttling quota has been exceeded.");
  }
  *done = [this, &row, call, image = std::move(image), taken,
           done = std::move(*done)](absl::StatusOr<AnyResponse> response) mutable {
    const double used =
        response.ok() ? row.CountMutations(call.request.get(), response->get(), *image, parts_.file) : 0;
    parts_.quotas->ReturnMutations(*call.client, taken - used);
    std::move(done)(std::move(response));
  };
  return absl::OkStatus();
}

absl::StatusOr<AnyResponse> Service::Value(const Row& row, absl::StatusOr<ControllerResponse> response) {
  if (!response.ok()) return response.status();
  if (response->value != nullptr) return std::move(response->value);
  return row.codec->DecodeResponse(response->bytes);
}

// ---- Ports -------------------------------------------------------------------------------------------------

template <typename AnyRow>
void Service::Serve(RpcServer* server, const AnyRow& row, bool is_controller_listener) {
  server->Handle(std::string(row.method), [this, &row, is_controller_listener](RpcRequest request, RpcReply reply) {
    CallContext caller;
    caller.client_address = std::move(request.peer);
    if (!request.principal.empty()) caller.principal = std::move(request.principal);
    caller.on_controller_listener = is_controller_listener;
    absl::string_view bytes = request.payload;
    if (absl::Status refusal = stamps_.Take(&bytes, caller.principal, leadership().epoch); !refusal.ok()) {
      return std::move(reply)(std::move(refusal));
    }
    if (!IsOfBrokers(row) && !AdmitLargeCall(large_call_bytes_, bytes.size(), &reply))
      return std::move(reply)(
          MakeError(Reason::kOverloaded, Outcome::kNotApplied, "too many large calls are in progress"));
    HandleEncoded(row, bytes, request.timeout, std::move(caller), std::move(reply));
  });
}

void Service::ServeAdmin(RpcServer* server, bool is_controller_listener) {
  for (const std::unique_ptr<const Row>& row : parts_.table->rows()) {
    // Clients send a request of Kafka's in Kafka's protocol, so only other nodes need its RPC method.
    if (row->kafka != nullptr && !is_controller_listener) continue;
    if (!row->flags.of_brokers) Serve(server, *row, is_controller_listener);
  }
  for (const ImageRow& row : parts_.table->image_rows()) Serve(server, row, is_controller_listener);
}

void Service::ServeBrokers(RpcServer* server) {
  for (const std::unique_ptr<const Row>& row : parts_.table->rows()) {
    if (row->flags.of_brokers) Serve(server, *row, /*is_controller_listener=*/true);
  }
}

void Service::CallEncoded(absl::string_view method, absl::string_view request, const CallContext& context,
                          Done<std::string> done) {
  const absl::Duration timeout =
      context.deadline == Instant::Infinite() ? kTimeoutDefault : context.deadline - parts_.clock->Now();
  for (const ImageRow& row : parts_.table->image_rows()) {
    if (row.method == method) return HandleEncoded(row, request, timeout, context, std::move(done));
  }
  const Row* const row = parts_.table->FindMethod(method);
  if (row == nullptr || row->flags.of_brokers)
    return std::move(done)(absl::UnimplementedError("there is no such method"));
  HandleEncoded(*row, request, timeout, context, std::move(done));
}

void Service::HandleEncoded(const ImageRow& row, absl::string_view bytes, absl::Duration timeout,
                            const CallContext& client, RpcReply reply) {
  auto write = row.read(bytes);
  if (!write.ok()) {
    std::move(reply)(write.status());
    return;
  }
  ReadFresh(timeout, [this, &row, client, write = *std::move(write),
                      reply = std::move(reply)](absl::StatusOr<requests::FreshImage> now) mutable {
    if (!now.ok()) return std::move(reply)(now.status());
    const security::Access access = AccessOf(client, row.method);
    const RuleInput input{access, *now->image, client.on_controller_listener};
    const Verdict verdict = ApplyRule(input, [&] { return row.needs(input); });
    if (!verdict.allows_all()) return std::move(reply)(verdict.refusal);
    std::move(reply)(write(View(*now, access)));
  });
}

absl::Status Service::Unwrap(const Row& row, absl::string_view* bytes, CallContext* caller) const {
  absl::StatusOr<std::optional<CallContext>> client = TakeEnvelope(bytes);
  if (!client.ok() || !client->has_value()) return client.status();
  const absl::Status trusted =
      AccessOf(*caller, row.method).Check(AclOperation::kClusterAction, security::Resource::Cluster());
  if (KafkaErrorOf(trusted) != 0) return RefuseForwarded("its sender lacks CLUSTER_ACTION");
  if (!trusted.ok()) return trusted;
  if (!caller->on_controller_listener) return RefuseForwarded("it didn't arrive on a controller listener");
  *caller = **std::move(client);
  caller->forwarded = true;
  return absl::OkStatus();
}

void Service::HandleEncoded(const Row& row, absl::string_view bytes, absl::Duration timeout, CallContext client,
                            RpcReply reply) {
  if (absl::Status refusal = Unwrap(row, &bytes, &client); !refusal.ok()) return std::move(reply)(std::move(refusal));
  if (parts_.authorizer == nullptr && !client.forwarded && row.flags.needs_authorizer) {
    return std::move(reply)(NoAuthorizer());
  }
  bool forwarded = false;
  absl::StatusOr<AnyRequest> request = row.codec->Decode(bytes, &forwarded);
  if (!request.ok()) {
    std::move(reply)(request.status());
    return;
  }
  // Without the envelope, the original client is unknown, and the request would run with the forwarding node's rights.
  if (forwarded && !client.forwarded && parts_.authorizer != nullptr) {
    return std::move(reply)(
        RefuseForwarded("it doesn't identify the original client; configure the authorizer on the forwarding node"));
  }
  auto responded = [&row, request = *request,
                    reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
    if (!response.ok()) {
      std::move(reply)(response.status());
    } else if (response->value != nullptr) {
      std::move(reply)(row.codec->EncodeResponse(response->value.get(), request.get()));
    } else {
      std::move(reply)(std::move(response->bytes));
    }
  };
  // Setting `client.forwarded` keeps this node from forwarding the request. No request is forwarded twice. A broker's
  // own request, such as a heartbeat, isn't forwarded at all, because brokers find the active controller themselves.
  client.forwarded |= forwarded || row.flags.of_brokers;
  Dispatch(row, *std::move(request), MinusResponseMargin(timeout), client, std::move(responded));
}

// ---- Reads from this node's image --------------------------------------------------------------------------

void Service::FreshImage(const CallContext& context, Done<requests::FreshImage> done) {
  ReadFresh(context.deadline == Instant::Infinite() ? kTimeoutDefault : context.deadline - parts_.clock->Now(),
            std::move(done));
}

void Service::ReadFresh(absl::Duration timeout, Done<requests::FreshImage> done) {
  const absl::Duration wait = std::min(timeout / 2, kFreshnessWaitMax);
  engine_->ReadBarrier(std::max(wait, absl::Milliseconds(1)), [this, done = std::move(done)](
                                                                  const absl::StatusOr<Offset>& read) mutable {
    parts_.executor->Post([image = Image(), read = read.status(), done = std::move(done)]() mutable {
      if (absl::Status refusal = CheckImageServable(read, *image); !refusal.ok()) {
        std::move(done)(std::move(refusal));
      } else {
        std::move(done)(requests::FreshImage{std::move(image), /*stale=*/!read.ok()});
      }
    });
  });
}

}  // namespace quorate::requests
