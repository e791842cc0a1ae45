// Tests that Requests::Call returns the response type that belongs to each request type. FakeRequests supplies the
// responses.
#include "cluster/requests/requests.h"

#include <optional>
#include <utility>

#include "cluster/requests/fake_requests.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::requests {
namespace {

TEST_CASE("A call returns the request's response struct, or an error status") {
  FakeRequests requests;
  requests.On<controller::DeleteTopicsRequest>(
      [](const controller::DeleteTopicsRequest& request, const CallContext& c) {
        CHECK(c.client_id == "me");
        controller::DeleteTopicsResponse response;
        for (const auto& topic : request.topics) response.topics.push_back({*topic.name, TopicId(), absl::OkStatus()});
        return response;
      });
  CallContext context;
  context.client_id = "me";
  std::optional<absl::StatusOr<controller::DeleteTopicsResponse>> answer;
  requests.Call(controller::DeleteTopicsRequest{{{"t", {}}}}, context, [&](auto a) { answer = std::move(a); });
  REQUIRE(answer.has_value());
  REQUIRE(answer->ok());
  CHECK((*answer)->topics[0].name == "t");

  std::optional<absl::Status> status;
  requests.Call(DescribeQuorumRequest{}, context, [&](const auto& a) { status = a.status(); });
  CHECK(ReasonOf(status.value()) == Reason::kNoLeader);
}

}  // namespace
}  // namespace quorate::requests
