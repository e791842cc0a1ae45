#include "requests/service.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "metadata/version_gate.h"
#include "quorate/status.h"
#include "requests/change_log.h"

namespace quorate::requests {
namespace {

// How long a metadata read waits for the quorum to confirm that the image is fresh: longer than an election.
constexpr absl::Duration kFreshnessWaitMax = absl::Seconds(2);
// For a caller without a deadline.
constexpr absl::Duration kTimeoutDefault = absl::Seconds(30);

// The part of a caller's timeout that is left for the work. The response has to travel back, and "no leader is known"
// must arrive before the caller times out with an unknown outcome.
absl::Duration WithoutWayBack(absl::Duration timeout) {
  return timeout - std::min(timeout / 10, absl::Milliseconds(200));
}

// Whether an image may be served after the read barrier returned `read`. Without a quorum it may, marked stale. It may
// not if this node has halted, is stopping or is overloaded, because another node is then a better choice; nor if the
// image is still empty, because "there are no topics" would be untrue.
absl::Status WhyNot(const absl::Status& read, const MetadataImage& image) {
  if (read.ok()) return absl::OkStatus();
  if (ReasonOf(read) != Reason::kDeadlineExceeded) return read;
  if (image.provenance().end > Offset(0)) return absl::OkStatus();
  return MakeError(Reason::kNoLeader, Outcome::kNotApplied,
                   absl::StrCat("this node knows nothing of the cluster yet: ", read.message()));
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
  const Row& row = *FindRow(tag);
  const absl::Duration timeout =
      context.deadline == Instant::Infinite() ? kTimeoutDefault : context.deadline - parts_.clock->Now();
  Dispatch(row, std::move(request), timeout, context,
           [&row, done = std::move(done)](absl::StatusOr<ControllerResponse> response) mutable {
             std::move(done)(Value(row, std::move(response)));
           });
}

CallContext Service::ClientAt(std::string address) {
  CallContext client;
  client.client_address = std::move(address);
  return client;
}

ControllerReply Service::Logged(const Row& row, AnyRequest request, const CallContext& client, ControllerReply reply) {
  if (!parts_.log_sink->Enabled(LogLevel::kInfo)) return reply;
  return [&row, sink = parts_.log_sink, request = std::move(request), client,
          reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
    if (const absl::StatusOr<AnyResponse> value = Value(row, response); value.ok()) {
      for (const std::string& line : DescribeAdminChanges(row.tag, request.get(), value->get(), client)) {
        sink->Write(LogLevel::kInfo, "admin", line);
      }
    }
    std::move(reply)(std::move(response));
  };
}

void Service::Dispatch(const Row& row, AnyRequest request, absl::Duration timeout, const CallContext& client,
                       ControllerReply reply) {
  if (absl::Status bad = row.check(request.get()); !bad.ok()) {
    std::move(reply)(std::move(bad));
    return;
  }
  if (const int16_t level = row.level(request.get()); level > 0) {
    const absl::string_view name = row.method.substr(row.method.rfind('/') + 1);
    if (absl::Status early = metadata::RequireQuorateVersion(*Image(), level, name); !early.ok()) {
      std::move(reply)(std::move(early));
      return;
    }
  }
  if (row.serve != nullptr) {
    Answer(row, std::move(request), timeout, std::move(reply));
    return;
  }
  if (!client.forwarded && row.awaits_image) {
    reply = [this, deadline = parts_.clock->Now() + timeout,
             reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
      if (!response.ok()) return std::move(reply)(std::move(response));
      AwaitImage(deadline, *std::move(response), std::move(reply));
    };
  }
  if (!client.forwarded && IsLoggedChange(row.tag)) reply = Logged(row, request, client, std::move(reply));
  ControllerCall call;
  call.method = std::string(row.method);
  call.timeout = timeout;
  call.here_or_nowhere = client.forwarded;
  call.mark = !row.of_brokers;
  call.idempotent = row.repeatable(request.get());
  call.payload = [&row, request] { return row.encode(request.get()); };
  call.request = std::move(request);
  forwarder_->Send(std::move(call), std::move(reply));
}

void Service::AwaitImage(Instant deadline, ControllerResponse response, ControllerReply reply) {
  ReadFresh(deadline - parts_.clock->Now(), [this, deadline, response = std::move(response), reply = std::move(reply)](
                                                const absl::StatusOr<requests::FreshImage>& now) mutable {
    if (now.ok() && !now->stale) return std::move(reply)(std::move(response));
    if (now.ok() && deadline - parts_.clock->Now() > kFreshnessWaitMax) {
      return AwaitImage(deadline, std::move(response), std::move(reply));
    }
    std::move(reply)(MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                               "the controller has decided the request, but this node may not have the change yet"));
  });
}

void Service::Answer(const Row& row, AnyRequest request, absl::Duration timeout, ControllerReply reply) {
  ReadFresh(timeout, [this, &row, request = std::move(request),
                      reply = std::move(reply)](absl::StatusOr<requests::FreshImage> now) mutable {
    if (now.ok()) {
      std::move(reply)(ControllerResponse{row.serve(View(*now), request.get()), ""});
    } else {
      std::move(reply)(now.status());
    }
  });
}

ImageView Service::View(const requests::FreshImage& now) const {
  return {*now.image, parts_.cluster_id, leadership().leader, now.stale, parts_.self, parts_.file};
}

void Service::Decide(ControllerCall call, ControllerReply reply) {
  const Row& row = *FindMethod(call.method);
  row.decide({parts_.controller, engine_}, call.request, call.timeout,
             [reply = std::move(reply)](absl::StatusOr<AnyResponse> response) mutable {
               if (response.ok()) {
                 std::move(reply)(ControllerResponse{*std::move(response), ""});
               } else {
                 std::move(reply)(response.status());
               }
             });
}

absl::StatusOr<AnyResponse> Service::Value(const Row& row, absl::StatusOr<ControllerResponse> response) {
  if (!response.ok()) return response.status();
  if (response->value != nullptr) return std::move(response->value);
  return row.decode_response(response->bytes);
}

// ---- Ports -------------------------------------------------------------------------------------------------

void Service::ServeAdmin(RpcServer* server) {
  for (const Row& row : Rows()) {
    if (!row.of_brokers) Serve(server, row);
  }
  for (const ImageRow& row : ImageRows()) {
    server->Handle(std::string(row.method), [this, &row](RpcRequest request, RpcReply reply) {
      HandleEncoded(row, request.payload, request.timeout, std::move(reply));
    });
  }
}

void Service::ServeBrokers(RpcServer* server) {
  for (const Row& row : Rows()) {
    if (row.of_brokers) Serve(server, row);
  }
}

void Service::Serve(RpcServer* server, const Row& row) {
  server->Handle(std::string(row.method), [this, &row](RpcRequest request, RpcReply reply) {
    HandleEncoded(row, request.payload, request.timeout, ClientAt("grpc"), std::move(reply));
  });
}

void Service::CallEncoded(absl::string_view method, absl::string_view request, const CallContext& context,
                          Done<std::string> done) {
  const absl::Duration timeout =
      context.deadline == Instant::Infinite() ? kTimeoutDefault : context.deadline - parts_.clock->Now();
  for (const ImageRow& row : ImageRows()) {
    if (row.method == method) return HandleEncoded(row, request, timeout, std::move(done));
  }
  const Row* const row = FindMethod(method);
  if (row == nullptr || row->of_brokers) return std::move(done)(absl::UnimplementedError("there is no such method"));
  HandleEncoded(*row, request, timeout, context, std::move(done));
}

void Service::HandleEncoded(const ImageRow& row, absl::string_view bytes, absl::Duration timeout, RpcReply reply) {
  auto write = row.read(bytes);
  if (!write.ok()) {
    std::move(reply)(write.status());
    return;
  }
  ReadFresh(timeout, [this, write = *std::move(write),
                      reply = std::move(reply)](absl::StatusOr<requests::FreshImage> now) mutable {
    if (now.ok()) {
      std::move(reply)(write(View(*now)));
    } else {
      std::move(reply)(now.status());
    }
  });
}

void Service::HandleEncoded(const Row& row, absl::string_view bytes, absl::Duration timeout, CallContext client,
                            RpcReply reply) {
  bool forwarded = false;
  absl::StatusOr<AnyRequest> request = row.decode(bytes, &forwarded);
  if (!request.ok()) {
    std::move(reply)(request.status());
    return;
  }
  auto responded = [&row, request = *request,
                    reply = std::move(reply)](absl::StatusOr<ControllerResponse> response) mutable {
    if (!response.ok()) {
      std::move(reply)(response.status());
    } else if (response->value != nullptr) {
      std::move(reply)(row.encode_response(response->value.get(), request.get()));
    } else {
      std::move(reply)(std::move(response->bytes));
    }
  };
  // Brokers look for the active controller themselves.
  client.forwarded = forwarded || row.of_brokers;
  Dispatch(row, *std::move(request), WithoutWayBack(timeout), client, std::move(responded));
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
      if (absl::Status refusal = WhyNot(read, *image); !refusal.ok()) {
        std::move(done)(std::move(refusal));
      } else {
        std::move(done)(requests::FreshImage{std::move(image), /*stale=*/!read.ok()});
      }
    });
  });
}

}  // namespace quorate::requests
