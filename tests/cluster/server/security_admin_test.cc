// Tests the handlers of the requests about ACLs, SCRAM users and quotas. tests/cli/security_test.cc tests those
// requests end to end.
#include "cluster/server/small_cluster.h"
#include "metadata/image_state.h"
#include "quorate/security.h"
#include "security/sasl.h"
#include "support/catch.h"
#include "wire/messages/security.h"

namespace quorate::kafka {
namespace {

TEST_CASE("Without an authorizer the ACL APIs return SECURITY_DISABLED", "[kafka]") {
  testing::SmallCluster cluster({1});
  CHECK(cluster.Ask<wire::DescribeAclsResponse>(wire::DescribeAclsRequest(), 3).error_code == wire::kSecurityDisabled);
  wire::CreateAclsRequest creation;
  creation.creations.resize(2);
  CHECK(cluster.Ask<wire::CreateAclsResponse>(creation, 1).results.at(1).error_code == wire::kSecurityDisabled);
  wire::DeleteAclsRequest deletion;
  deletion.filters.resize(1);
  CHECK(cluster.Ask<wire::DeleteAclsResponse>(deletion, 2).filter_results.at(0).error_code == wire::kSecurityDisabled);
}

TEST_CASE("A SCRAM user is stored as derived keys, and describing the user returns the iteration count", "[kafka]") {
  testing::SmallCluster cluster({1});
  const std::string salted(32, 'p');
  wire::AlterUserScramCredentialsRequest change;
  change.upsertions = {
      {"a", 1, 5000, "salt", salted}, {"short", 2, 4096, "salt", salted}, {"odd", 0, 4096, "s", salted}};
  const auto altered = cluster.Ask<wire::AlterUserScramCredentialsResponse>(change, 0);
  CHECK(altered.results.at(0).error_code == wire::kNone);
  CHECK(altered.results.at(1).error_code == wire::kUnacceptableCredential);
  CHECK(altered.results.at(2).error_code == wire::kUnsupportedSaslMechanism);
  CHECK((*cluster.requests.image->state().scram().table()->Find("a", ScramMechanism::kSha256) ==
         MakeScramCredential(SaslMechanism::kScramSha256, salted, "salt", 5000)));

  wire::DescribeUserScramCredentialsRequest request;
  CHECK(cluster.Ask<wire::DescribeUserScramCredentialsResponse>(request, 0).results.size() == 1);
  request.users = {{{"a"}, {"b"}, {"c"}, {"c"}}};
  const auto described = cluster.Ask<wire::DescribeUserScramCredentialsResponse>(request, 0);
  REQUIRE(described.results.size() == 3);
  CHECK(described.results[0].credential_infos.at(0).iterations == 5000);
  CHECK(described.results[1].error_code == wire::kResourceNotFound);
  CHECK(described.results[2].error_code == wire::kDuplicateResource);
}

TEST_CASE("Quota filters match entity components, and a malformed entry doesn't fail the other entries", "[kafka]") {
  testing::SmallCluster cluster({1});
  const wire::AlterClientQuotasRequest::OpData rate{"producer_byte_rate", 10};
  wire::AlterClientQuotasRequest change;
  change.entries = {{{{"group", "g"}}, {rate}},         {{{"user", "a"}, {"user", "b"}}, {rate}},
                    {{{"user", "c"}}, {rate, rate}},    {{{"user", "a"}}, {rate}},
                    {{{"user", std::nullopt}}, {rate}}, {{{"client-id", std::nullopt}, {"user", "a"}}, {rate}}};
  const auto altered = cluster.Ask<wire::AlterClientQuotasResponse>(change, 1);
  for (size_t i = 0; i < change.entries.size(); ++i) {
    CHECK(altered.entries.at(i).error_code == (i < 3 ? wire::kInvalidRequest : wire::kNone));
  }
  using Request = wire::DescribeClientQuotasRequest;
  const auto describe = [&](const Request& request) {
    return cluster.Ask<wire::DescribeClientQuotasResponse>(request, 1);
  };
  CHECK(describe({{}, false}).entries.value().size() == 3);
  CHECK(describe({{}, true}).entries.value().empty());
  CHECK(describe({{{"user", 0, "a"}}, false}).entries.value().size() == 2);
  CHECK(describe({{{"user", 0, "a"}}, true}).entries.value().size() == 1);
  CHECK(describe({{{"user", 1, std::nullopt}}, false}).entries.value().size() == 1);
  CHECK(describe({{{"user", 2, std::nullopt}}, true}).entries.value().size() == 2);
  CHECK(describe({{{"group", 2, std::nullopt}}, false}).error_code == wire::kUnsupportedVersion);
  CHECK(describe({{{"user", 0, std::nullopt}}, false}).error_code == wire::kInvalidRequest);
  CHECK(describe({{{"user", 3, std::nullopt}}, false}).error_code == wire::kInvalidRequest);
  CHECK(describe({{{"user", 0, "a"}, {"ip", 1, std::nullopt}}, false}).error_code == wire::kInvalidRequest);
}

}  // namespace
}  // namespace quorate::kafka
