// Tests how group requests are routed to coordinators, and how the responses of several coordinators are merged.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "broker/coordinator/coordinators.h"
#include "cluster/server/ask.h"
#include "cluster/server/small_cluster.h"
#include "support/catch.h"
#include "wire/coordinator_key.h"
#include "wire/errors.h"
#include "wire/messages/find_coordinator.h"

namespace quorate::kafka {
namespace {

// A fake for a broker's group coordinators, one per partition in `led`. A response names the partition that the request
// reached. If `at_once` is false, responses are held until the test calls AnswerAll.
class PartitionsOfGroups final : public broker::GroupCoordinators {
 public:
  void Handle(int32_t partition, groups::Caller caller, groups::Request request,
              broker::ResponseCallback<groups::Response> answer) override {
    callers.push_back(caller);
    const bool leads = std::count(led.begin(), led.end(), partition) > 0;
    groups::Response response = groups::Refuse(request, caller.version, leads ? error : wire::kNotCoordinator);
    if (leads && error == 0) Describe(partition, &response);
    answers.push_back([response = std::move(response), answer = std::move(answer)]() mutable {
      std::move(answer)(std::move(response));
    });
    if (at_once) AnswerAll();
  }
  [[nodiscard]] std::vector<int32_t> Led() const override { return led; }

  // Sends the pending responses, newest first.
  void AnswerAll() {
    while (!answers.empty()) {
      Task answer = std::move(answers.back());
      answers.pop_back();
      std::move(answer)();
    }
  }

  std::vector<int32_t> led;
  wire::ErrorCode error = wire::kNone;
  bool at_once = true;
  std::vector<groups::Caller> callers;
  std::vector<Task> answers;

 private:
  static void Describe(int32_t partition, groups::Response* response) {
    const std::string where = absl::StrCat("partition ", partition);
    std::visit(Overloaded{[&](wire::DescribeGroupsResponse& described) { described.groups.at(0).group_state = where; },
                          [&](wire::DeleteGroupsResponse& deleted) { deleted.results.at(0).error_message = where; },
                          [&](wire::ListGroupsResponse& listed) {
                            listed.groups.push_back({where, "", "", ""});
                          },
                          [](auto&) {}},
               *response);
  }
};

struct GroupsFixture {
  GroupsFixture() {
    cluster.backend.groups = &coordinators;
    ServeBrokerApis(cluster.backend, &cluster.table);
  }
  // Creates the offsets topic with the default number of partitions.
  void CreateTopic() {
    wire::FindCoordinatorRequest request;
    request.coordinator_keys = {"any"};
    cluster.Ask<wire::FindCoordinatorResponse>(request, 4);
    for (int32_t i = 0; i < 50; ++i) coordinators.led.push_back(i);
  }

  testing::SmallCluster cluster{1, 2, 3};
  PartitionsOfGroups coordinators;
};

TEST_CASE("no group coordinator is available until the offsets topic exists", "[kafka]") {
  GroupsFixture f;
  CHECK(f.cluster.Ask<wire::HeartbeatResponse>(wire::HeartbeatRequest(), 4).error_code ==
        wire::kCoordinatorNotAvailable);
  CHECK(f.cluster.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest(), 5).error_code == 0);
  CHECK(f.coordinators.callers.empty());
}

TEST_CASE("each group in a request is routed to its own partition, and the results keep their order", "[kafka]") {
  GroupsFixture f;
  f.CreateTopic();
  wire::DescribeGroupsRequest describe;
  describe.groups = {"orders", "payments", "orders"};
  f.coordinators.at_once = false;
  CallContext context;
  context.client_id = "tool";
  context.client_address = "[::1]:4711";
  const testing::Asked asked = testing::Ask(f.cluster.table, describe, 5, context);
  CHECK(asked.exchange->ends == 0);
  f.coordinators.AnswerAll();
  CHECK(asked.exchange->ends == 1);
  const auto described = asked.Answer<wire::DescribeGroupsResponse>();
  REQUIRE(described.groups.size() == 3);
  for (size_t i = 0; i < 3; ++i) {
    CHECK(described.groups[i].group_id == describe.groups[i]);
    CHECK(described.groups[i].group_state ==
          absl::StrCat("partition ", wire::CoordinatorPartition(describe.groups[i], 50)));
  }
  CHECK(f.coordinators.callers.at(0).client_id == "tool");
  CHECK(f.coordinators.callers.at(0).host == "/::1");
  CHECK(f.coordinators.callers.at(0).version == 5);

  f.coordinators.at_once = true;
  f.coordinators.led = {wire::CoordinatorPartition("orders", 50)};
  wire::DeleteGroupsRequest remove;
  remove.groups_names = {"payments", "orders"};
  const auto deleted = f.cluster.Ask<wire::DeleteGroupsResponse>(remove, 3);
  CHECK(deleted.results.at(0).error_code == wire::kNotCoordinator);
  CHECK(deleted.results.at(1).error_code == 0);
  CHECK(f.cluster.Ask<wire::DeleteGroupsResponse>(wire::DeleteGroupsRequest(), 3).results.empty());
}

TEST_CASE("DeleteGroups deletes a group once if the request names it twice", "[kafka]") {
  GroupsFixture f;
  f.CreateTopic();
  wire::DeleteGroupsRequest request;
  request.groups_names = {"payments", "orders", "payments"};
  const auto deleted = f.cluster.Ask<wire::DeleteGroupsResponse>(request, 3);
  REQUIRE(deleted.results.size() == 2);
  CHECK(deleted.results[0].group_id == "payments");
  CHECK(deleted.results[1].group_id == "orders");
  CHECK(f.coordinators.callers.size() == 2);
}

TEST_CASE("OffsetFetch serves one group or several, depending on its version", "[kafka]") {
  GroupsFixture f;
  f.CreateTopic();
  wire::OffsetFetchRequest request;
  request.group_id = "orders";
  request.topics.emplace();
  f.cluster.Ask<wire::OffsetFetchResponse>(request, 7);
  CHECK(f.coordinators.callers.size() == 1);
  request = {};
  request.groups = {{"orders", std::nullopt, -1, std::nullopt}, {"payments", std::nullopt, -1, std::nullopt}};
  const auto fetched = f.cluster.Ask<wire::OffsetFetchResponse>(request, 9);
  REQUIRE(fetched.groups.size() == 2);
  CHECK(fetched.groups[1].group_id == "payments");
  CHECK(f.coordinators.callers.size() == 3);
}

TEST_CASE("ListGroups returns the groups of all coordinators on this broker, or an error", "[kafka]") {
  GroupsFixture f;
  f.CreateTopic();
  f.coordinators.led = {3, 4, 11};
  const auto listed = f.cluster.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest(), 5);
  REQUIRE(listed.groups.size() == 3);
  CHECK(listed.groups[2].group_id == "partition 11");
  f.coordinators.error = wire::kCoordinatorLoadInProgress;
  const auto loading = f.cluster.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest(), 5);
  CHECK(loading.error_code == wire::kCoordinatorLoadInProgress);
  CHECK(loading.groups.empty());
  // The coordinators have moved to another broker. ListGroups doesn't report that as an error.
  f.coordinators.error = wire::kNotCoordinator;
  const auto moved = f.cluster.Ask<wire::ListGroupsResponse>(wire::ListGroupsRequest(), 5);
  CHECK(moved.error_code == 0);
}

}  // namespace
}  // namespace quorate::kafka
