#include <string>
#include <utility>

#include "cluster/server/api_table.h"
#include "cluster/server/ask.h"
#include "support/catch.h"
#include "wire/messages/metadata.h"
#include "wire/messages/produce.h"

namespace quorate::kafka {
namespace {

using testing::Ask;
using testing::Asked;

ApiTable MetadataTable() {
  ApiTable table;
  table.Serve<wire::MetadataRequest>({.needs = kAnyone, .listeners = kBrokerListeners, .newest = 12},
                                     [](const Call& call, wire::MetadataRequest, Reply<wire::MetadataResponse> reply) {
                                       wire::MetadataResponse response;
                                       response.cluster_id = call.context.listener;
                                       std::move(reply)(std::move(response));
                                     });
  return table;
}

TEST_CASE("A handler gets the decoded request and gives a typed answer", "[kafka]") {
  const ApiTable table = MetadataTable();
  CallContext context;
  context.listener = "EXTERNAL";
  const Asked asked = Ask(table, wire::MetadataRequest{}, 9, context);
  CHECK(asked.exchange->ends == 1);
  CHECK(asked.Answer<wire::MetadataResponse>().cluster_id == "EXTERNAL");
}

TEST_CASE("An API is served only on the listeners and in the versions that it was registered for", "[kafka]") {
  const ApiTable table = MetadataTable();
  CHECK(table.Find(wire::ApiKey::kMetadata, kControllerListeners) == nullptr);
  CHECK(table.Find(wire::ApiKey::kFetch, kAllListeners) == nullptr);
  const ApiTable::Row* const row = table.Find(wire::ApiKey::kMetadata, kAllListeners);
  REQUIRE(row != nullptr);
  CHECK(row->Serves(0));
  CHECK(row->Serves(12));
  CHECK_FALSE(row->Serves(13));
  CHECK_FALSE(row->Serves(-1));
}

TEST_CASE("A truncated request body reaches no handler", "[kafka]") {
  const ApiTable table = MetadataTable();
  const auto exchange = std::make_shared<testing::RecordedExchange>();
  exchange->call.header = {&wire::ApiOf(wire::ApiKey::kMetadata), 9, 1, std::nullopt};
  exchange->call.body = absl::string_view("\x05", 1);
  CHECK_FALSE(table.Find(wire::ApiKey::kMetadata, kBrokerListeners)->handle(exchange).ok());
  CHECK(exchange->ends == 0);
}

TEST_CASE("If a handler drops its Reply without responding, the connection closes", "[kafka]") {
  ApiTable table;
  table.Serve<wire::ProduceRequest>({.needs = kAnyone, .pipelined = true},
                                    [](const Call&, wire::ProduceRequest request, Reply<wire::ProduceResponse> reply) {
                                      if (request.acks == 0) return std::move(reply).Nothing();
                                      if (request.acks == 1) std::move(reply).Close("told to");
                                    });
  wire::ProduceRequest request;
  request.acks = -1;
  const Asked dropped = Ask(table, request, 9);
  CHECK(dropped.exchange->ends == 1);
  CHECK(dropped.exchange->closed == "the handler sent no response");
  request.acks = 0;
  const Asked nothing = Ask(table, request, 9);
  CHECK(nothing.exchange->ends == 1);
  CHECK_FALSE((nothing.exchange->answer.has_value() || nothing.exchange->closed.has_value()));
  request.acks = 1;
  CHECK(Ask(table, request, 9).exchange->closed == "told to");
}

}  // namespace
}  // namespace quorate::kafka
