// CheckHealth doesn't call a cluster healthy if one of its requests got no answer.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "quorate/admin_client.h"
#include "quorate/health.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate {
namespace {

// Describes one broker without problems, except that one call fails.
class AdminWithOneFailure final : public AdminClient {
 public:
  template <typename T>
  using List = absl::StatusOr<std::vector<T>>;

  AdminWithOneFailure(std::string call, Reason reason)
      : call_(std::move(call)), failure_(MakeError(reason, Outcome::kNotApplied, "no luck")) {}

  List<FeatureDescription> DescribeFeatures() override { return Answer<FeatureDescription>("DescribeFeatures"); }
  List<BrokerLogDirs> DescribeLogDirs(std::optional<std::vector<NodeId>>) override {
    return Answer<BrokerLogDirs>("DescribeLogDirs", 1);
  }
  List<ResourceDescription> DescribeConfigs(std::vector<ConfigResource>) override {
    return Answer<ResourceDescription>("DescribeConfigs");
  }
  List<TransactionListing> ListTransactions(const TransactionFilter&) override {
    return Answer<TransactionListing>("ListTransactions");
  }
  List<TopicDescription> DescribeTopics(std::optional<std::vector<std::string>>) override {
    return Answer<TopicDescription>("DescribeTopics");
  }
  absl::StatusOr<ClusterDescription> DescribeCluster() override { return ClusterDescription(); }
  absl::StatusOr<QuorumDescription> DescribeQuorum() override { return QuorumDescription(); }

  List<TopicResult> CreateTopics(std::vector<NewTopic>, bool) override { return failure_; }
  List<TopicResult> DeleteTopics(std::vector<std::string>) override { return failure_; }
  absl::StatusOr<TopicList> ListTopics() override { return failure_; }
  absl::Status AddController(const Voter&, const QuorumChangeOptions&) override { return failure_; }
  absl::Status RemoveController(const ReplicaKey&, const QuorumChangeOptions&) override { return failure_; }
  absl::Status TransferLeadership(std::optional<NodeId>, const QuorumChangeOptions&) override { return failure_; }

 private:
  template <typename T>
  List<T> Answer(const std::string& call, size_t count = 0) {
    if (call == call_) return failure_;
    return std::vector<T>(count);
  }

  const std::string call_;
  const absl::Status failure_;
};

TEST_CASE("A health check with an unanswered request is incomplete, not passed", "[health]") {
  for (const char* call : {"DescribeFeatures", "DescribeLogDirs", "DescribeConfigs", "ListTransactions"}) {
    INFO(call);
    AdminWithOneFailure older_server(call, Reason::kUnsupportedVersion);
    CHECK(CheckHealth(older_server).empty());
    AdminWithOneFailure silent_server(call, Reason::kDeadlineExceeded);
    const std::vector<HealthProblem> problems = CheckHealth(silent_server);
    REQUIRE(problems.size() == 1);
    CHECK(problems[0].kind == "unreachable");
    CHECK(absl::StrContains(problems[0].message, call));
  }
}

}  // namespace
}  // namespace quorate
