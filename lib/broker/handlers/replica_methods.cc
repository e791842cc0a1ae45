#include "broker/handlers/replica_methods.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/server/rpc_replica_channel.h"
#include "wire/codec.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"

namespace quorate::kafka {
namespace {

// Followers on release 0.2.0 call these RPC methods.
constexpr char kFetch[] = "/quorate.v1.Replicas/Fetch";
constexpr char kListOffsets[] = "/quorate.v1.Replicas/ListOffsets";
constexpr char kProduce[] = "/quorate.v1.Replicas/Produce";
// They encode a Fetch as version 17. That is harmless, because version 18 only adds a tagged field.
constexpr int16_t kFetchMethodVersion = 18;
constexpr int16_t kListOffsetsMethodVersion = 9;
constexpr int16_t kProduceMethodVersion = 12;

template <typename Message>
absl::StatusOr<std::string> ToBytes(const Message& message, int16_t version) {
  wire::Writer out;
  wire::Encode(message, version, &out);
  return ReadSlices(out.Finish());
}

// Wraps an RpcServer to add authorization. Every method that is registered through this wrapper requires the
// CLUSTER_ACTION permission.
class ForNodes final : public RpcServer {
 public:
  ForNodes(RpcServer* server, std::shared_ptr<security::Authorizer> authorizer)
      : server_(server), authorizer_(std::move(authorizer)) {}

  void Handle(std::string method, RpcHandler handler) override {
    server_->Handle(std::move(method), [authorizer = authorizer_, handler = std::move(handler)](
                                           RpcRequest call, RpcReply reply) mutable {
      const absl::Status allowed =
          authorizer == nullptr
              ? absl::OkStatus()
              : authorizer->CheckCluster(call.principal, call.peer, AclOperation::kClusterAction, "Replicas");
      allowed.ok() ? handler(std::move(call), std::move(reply)) : std::move(reply)(allowed);
    });
  }

 private:
  RpcServer* const server_;
  const std::shared_ptr<security::Authorizer> authorizer_;
};

// Registers an RPC method that decodes the request, passes it to `serve`, and encodes the response.
template <typename Request, typename Response, typename Serve>
void Handle(RpcServer* server, const char* method, int16_t version, Serve serve) {
  server->Handle(method, [version, serve](RpcRequest call, RpcReply reply) {
    absl::StatusOr<Request> request = wire::Decode<Request>(call.payload, version);
    if (!request.ok()) return std::move(reply)(request.status());
    serve(*std::move(request), [version, reply = std::move(reply)](const Response& response) mutable {
      std::move(reply)(ToBytes(response, version));
    });
  });
}

}  // namespace

void ServeReplicas(RpcServer* server, broker::Replicas* replicas,
                   const std::shared_ptr<security::Authorizer>& authorizer) {
  ForNodes guarded(server, authorizer);
  guarded.Handle(kProduce, [replicas](RpcRequest call, RpcReply reply) {
    // The decoded records point into the frame, so the frame must stay alive while the broker uses them.
    const auto frame = std::make_shared<const std::string>(std::move(call.payload));
    absl::StatusOr<wire::ProduceRequest> request =
        wire::Decode<wire::ProduceRequest>(*frame, kProduceMethodVersion, frame);
    if (!request.ok()) return std::move(reply)(request.status());
    replicas->Produce({}, kProduceMethodVersion, *std::move(request), frame,
                      [reply = std::move(reply)](const wire::ProduceResponse& response) mutable {
                        std::move(reply)(ToBytes(response, kProduceMethodVersion));
                      });
  });
  Handle<wire::FetchRequest, wire::FetchResponse>(
      &guarded, kFetch, kFetchMethodVersion, [replicas](wire::FetchRequest request, auto result) {
        request.max_bytes = std::min(request.max_bytes, kRpcFetchBytesMax);
        replicas->Fetch({}, kFetchMethodVersion, std::move(request), std::move(result));
      });
  Handle<wire::ListOffsetsRequest, wire::ListOffsetsResponse>(
      &guarded, kListOffsets, kListOffsetsMethodVersion, [replicas](wire::ListOffsetsRequest request, auto result) {
        replicas->ListOffsets({}, kListOffsetsMethodVersion, std::move(request), std::move(result));
      });
}

}  // namespace quorate::kafka
