#include "node/rpc_kafka.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/rpc_replicas.h"
#include "quorate/status.h"
#include "wire/frame.h"

namespace quorate::node {
namespace {

absl::Status Refusal(absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("not answered: ", why));
}

class RpcExchange final : public kafka::Exchange {
 public:
  explicit RpcExchange(RpcReply reply) : reply_(std::move(reply)) {}

  void Respond(std::vector<BufferSlice> frame) override {
    absl::StatusOr<std::string> bytes = ReadSlices(frame);
    if (bytes.ok()) bytes->erase(0, wire::kFrameLengthBytes);
    std::move(reply_)(std::move(bytes));
  }
  void RespondWithNothing() override { std::move(reply_)(std::string()); }
  void Close(absl::string_view why) override { std::move(reply_)(Refusal(why)); }

 private:
  RpcReply reply_;
};

}  // namespace

void ServeKafkaCalls(RpcServer* server, std::shared_ptr<const kafka::ApiTable> table, std::string listener,
                     Clock* clock, std::function<bool()> is_stopped) {
  server->Handle(kKafkaCall, [table = std::move(table), listener = std::move(listener), clock,
                              is_stopped = std::move(is_stopped)](RpcRequest request, RpcReply reply) {
    if (is_stopped != nullptr && is_stopped()) {
      return std::move(reply)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this broker has stopped"));
    }
    const auto frame = std::make_shared<std::string>(std::move(request.payload));
    absl::StatusOr<wire::RequestFrame> decoded = wire::DecodeRequestFrame(*frame);
    if (!decoded.ok()) return std::move(reply)(decoded.status());
    const kafka::ApiTable::Row* const row = table->Find(decoded->header.api->key, kafka::kBrokerListeners);
    if (row == nullptr || !row->Serves(decoded->header.api_version)) {
      return std::move(reply)(Refusal("not served by this listener"));
    }
    const auto exchange = std::make_shared<RpcExchange>(std::move(reply));
    kafka::Call& call = exchange->call;
    call.context.deadline = clock->Now() + request.timeout;
    call.context.listener = listener;
    call.context.client_address = std::move(request.peer);
    if (!request.principal.empty()) call.context.principal = std::move(request.principal);
    call.context.client_id = decoded->header.client_id.value_or("");
    call.header = std::move(decoded->header);
    call.frame = frame;
    call.body = decoded->body;
    if (const absl::Status handled = row->handle(exchange); !handled.ok()) exchange->Close(handled.message());
  });
}

}  // namespace quorate::node
