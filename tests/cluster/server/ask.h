// File: tests/cluster/server/ask.h
//
// Calls a handler of an ApiTable directly, as a connection would:
//
//   Asked asked = Ask(table, wire::MetadataRequest{}, 12);
//   CHECK(asked.Answer<wire::MetadataResponse>().brokers.size() == 3);
#ifndef QUORATE_TESTS_CLUSTER_SERVER_ASK_H_
#define QUORATE_TESTS_CLUSTER_SERVER_ASK_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/server/api_table.h"
#include "support/catch.h"

namespace quorate::kafka::testing {

class RecordedExchange final : public Exchange {
 public:
  void Respond(std::vector<BufferSlice> frame) override {
    ++ends;
    answer = wire::Join(frame);
  }
  void RespondWithNothing() override { ++ends; }
  void Close(absl::string_view why) override {
    ++ends;
    closed = std::string(why);
  }

  int ends = 0;                       // the number of completions; a correct handler completes exactly once
  std::optional<std::string> answer;  // the response frame, including its length prefix
  std::optional<std::string> closed;  // the reason, if the handler closed the connection
};

struct Asked {
  std::shared_ptr<RecordedExchange> exchange;

  template <typename Response>
  Response Answer() const {
    REQUIRE(exchange->answer.has_value());
    const wire::RequestHeader& header = exchange->call.header;
    const absl::StatusOr<wire::ResponseFrame> frame = wire::DecodeResponseFrame(
        absl::string_view(*exchange->answer).substr(wire::kFrameLengthBytes), *header.api, header.api_version);
    REQUIRE(frame.ok());
    absl::StatusOr<Response> response = wire::Decode<Response>(frame->body, header.api_version);
    REQUIRE(response.ok());
    return *std::move(response);
  }
};

// `listener` selects the broker or the controller APIs. `context.listener` is the listener's name, such as "PLAINTEXT".
template <typename Request>
Asked Ask(const ApiTable& table, const Request& request, int16_t version, CallContext context = {},
          Listeners listener = kBrokerListeners) {
  wire::Writer out;
  wire::Encode(request, version, &out);
  const auto body = std::make_shared<const std::string>(wire::Join(out.Finish()));
  const auto exchange = std::make_shared<RecordedExchange>();
  exchange->call = {std::move(context), {&wire::ApiOf(Request::kKey), version, 7, std::nullopt}, body, *body};
  exchange->call.listener = listener;
  const ApiTable::Row* const row = table.Find(Request::kKey, listener);
  REQUIRE(row != nullptr);
  REQUIRE(row->handle(exchange).ok());
  return {exchange};
}

}  // namespace quorate::kafka::testing

#endif  // QUORATE_TESTS_CLUSTER_SERVER_ASK_H_
