// Tests the guard (the ACL check before each handler) on a real connection. The connection caches the topics that its
// client may write to.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/ruling.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "quorate/system.h"
#include "security/authorizer.h"
#include "wire/messages/produce.h"

namespace quorate::kafka {
namespace {

void AuthorizeWrites(Ruling<wire::ProduceRequest>& r) {
  if (r.request.transactional_id.has_value()) r.Need(kWrite, Resource::TransactionalId(*r.request.transactional_id));
  r.EachTopic(kWrite, &wire::ProduceRequest::topic_data, &wire::ProduceResponse::responses);
}

// A server whose Produce handler accepts every topic that the guard allows.
class GuardedPort {
 public:
  GuardedPort() : port_(Table()), client_(port_.port()) { authorizer_->SetReady(); }

  // Replaces all ACLs.
  void AllowPrefix(const std::string& prefix) {
    const AclBinding acl{AclResourceType::kTopic, prefix, AclPatternType::kPrefixed,
                         "User:ANONYMOUS",        "*",    AclOperation::kWrite,
                         AclPermission::kAllow};
    authorizer_->SetAcls([acl](absl::FunctionRef<void(const AclBinding&)> visit) { visit(acl); });
  }
  // Returns the error codes by topic.
  std::map<std::string, int> Produce(const std::vector<std::string>& topics, bool is_transactional = false) {
    wire::ProduceRequest request;
    request.acks = -1;
    if (is_transactional) request.transactional_id = "payments";
    for (const std::string& topic : topics) {
      request.topic_data.emplace_back().name = topic;
      request.topic_data.back().partition_data.emplace_back();
    }
    const auto response = client_.Ask<wire::ProduceResponse>(request, 9);
    std::map<std::string, int> errors;
    for (const auto& topic : response.responses) errors[topic.name] = topic.partition_responses.at(0).error_code;
    return errors;
  }

 private:
  [[nodiscard]] ApiTable Table() const {
    ApiTable table(GuardParts{.authorizer = authorizer_});
    table.Serve<wire::ProduceRequest>({.needs = AuthorizeWrites}, [](const Call&, const wire::ProduceRequest& request,
                                                                     Reply<wire::ProduceResponse> reply) {
      wire::ProduceResponse response;
      for (const auto& topic : request.topic_data) {
        response.responses.emplace_back().name = topic.name;
        response.responses.back().partition_responses.emplace_back();
      }
      std::move(reply)(std::move(response));
    });
    return table;
  }

  const std::shared_ptr<security::Authorizer> authorizer_ =
      security::Authorizer::Make({.enabled = true}, SystemClock(), nullptr);
  testing::TestPort port_;
  testing::TestClient client_;
};

TEST_CASE("A cached permission for one topic doesn't extend to other topics or to transactions", "[kafka]") {
  using Errors = std::map<std::string, int>;
  GuardedPort server;
  server.AllowPrefix("open");
  for (int repeat = 0; repeat < 2; ++repeat) {
    CHECK(server.Produce({"open"}) == Errors{{"open", 0}});
    CHECK(server.Produce({"open", "secret"}) == Errors{{"open", 0}, {"secret", wire::kTopicAuthorizationFailed}});
    CHECK(server.Produce({"secret"}) == Errors{{"secret", wire::kTopicAuthorizationFailed}});
    CHECK(server.Produce({"open"}, true) == Errors{{"open", wire::kTransactionalIdAuthorizationFailed}});
  }
}

TEST_CASE("A change of the ACLs applies to the next Produce of an open connection", "[kafka]") {
  GuardedPort server;
  std::vector<std::string> topics(GENERATE(1, 100));  // 100 topics don't fit into the connection's cache
  for (size_t i = 0; i < topics.size(); ++i) topics[i] = absl::StrCat("open-", i);
  for (const bool is_allowed : {true, false, true}) {
    server.AllowPrefix(is_allowed ? "open" : "other");
    CHECK((server.Produce({"other"}).at("other") == 0) == !is_allowed);
    for (int repeat = 0; repeat < 2; ++repeat) {
      const std::map<std::string, int> errors = server.Produce(topics);
      for (const std::string& topic : topics) CHECK((errors.at(topic) == 0) == is_allowed);
    }
  }
}

}  // namespace
}  // namespace quorate::kafka
