// Tests the controller's decisions about ACLs, SCRAM users and client quotas.
#include <cmath>
#include <string>
#include <vector>

#include "controller/cluster.h"
#include "controller/errors.h"
#include "metadata/image_state.h"

namespace quorate::controller {
namespace {

using ErrorCodes = std::vector<int16_t>;

AclBinding ReadAcl(std::string topic, AclPatternType pattern = AclPatternType::kLiteral) {
  return {AclResourceType::kTopic, std::move(topic), pattern, "User:a", "*", AclOperation::kRead};
}

metadata::ScramCredentialRecord SetUser(std::string name, int32_t iterations = 4096) {
  return {std::move(name), ScramMechanism::kSha256, {{"salt", std::string(32, 's'), std::string(32, 'v'), iterations}}};
}

template <typename Response>
ErrorCodes CodesOfResults(const absl::StatusOr<Response>& response) {
  REQUIRE(response.ok());
  ErrorCodes codes;
  for (const absl::Status& status : response->results) codes.push_back(KafkaErrorOf(status));
  return codes;
}

ErrorCodes AddAcls(Cluster& cluster, std::vector<AclBinding> acls) {
  return CodesOfResults(cluster.Take(cluster.controller().CreateAcls({std::move(acls)}, cluster.ctx())));
}

ErrorCodes SetQuotas(Cluster& cluster, std::vector<ClientQuotaChange> changes, bool validate_only = false) {
  return CodesOfResults(
      cluster.Take(cluster.controller().AlterClientQuotas({std::move(changes), validate_only}, cluster.ctx())));
}

ErrorCodes ChangeUsers(Cluster& cluster, std::vector<metadata::ScramCredentialRecord> changes) {
  const auto response = cluster.Take(cluster.controller().AlterScramUsers({std::move(changes)}, cluster.ctx()));
  REQUIRE(response.ok());
  ErrorCodes codes;
  for (const auto& user : response->users) codes.push_back(KafkaErrorOf(user.status));
  return codes;
}

TEST_CASE("Each ACL of a request is validated separately, and creating an ACL twice is no error") {
  Cluster cluster;
  const auto with = [](auto member, auto value) {
    AclBinding acl = ReadAcl("t");
    acl.*member = value;
    return acl;
  };
  const std::vector<AclBinding> invalid = {ReadAcl(""),
                                           ReadAcl(std::string(4097, 'x')),
                                           ReadAcl("t", AclPatternType::kMatch),
                                           ReadAcl("t", AclPatternType::kAny),
                                           with(&AclBinding::resource_type, AclResourceType::kCluster),
                                           with(&AclBinding::resource_type, AclResourceType::kAny),
                                           with(&AclBinding::operation, static_cast<AclOperation>(-3)),
                                           with(&AclBinding::permission, AclPermission::kAny),
                                           with(&AclBinding::principal, "alice"),
                                           with(&AclBinding::host, ""),
                                           with(&AclBinding::host, "10.0.0.0/33"),
                                           with(&AclBinding::host, "10.0.0.0/-1"),
                                           with(&AclBinding::host, "10.0.0.0/"),
                                           with(&AclBinding::host, "example/8")};
  CHECK(AddAcls(cluster, invalid) == ErrorCodes(invalid.size(), kInvalidRequest));
  const size_t before = cluster.log().size();
  CHECK(AddAcls(cluster, {ReadAcl("t"), ReadAcl(""), ReadAcl("t"), with(&AclBinding::host, "2001:db8::/64")}) ==
        ErrorCodes{0, kInvalidRequest, 0, 0});
  CHECK(AddAcls(cluster, {ReadAcl("t")}) == ErrorCodes{0});
  CHECK(cluster.log().size() == before + 2);
}

TEST_CASE("DeleteAcls reports the matching ACLs for each filter, and deletes each ACL once") {
  Cluster cluster;
  AddAcls(cluster, {ReadAcl("orders"), ReadAcl("ord", AclPatternType::kPrefixed), ReadAcl("*"), ReadAcl("other")});
  const DeleteAclsRequest request{{{.resource_name = "orders", .pattern_type = AclPatternType::kMatch},
                                   AclFilter::Of(ReadAcl("orders")),
                                   {.principal = "User:*"},
                                   {.operation = AclOperation::kUnknown}}};
  const auto response = cluster.Take(cluster.controller().DeleteAcls(request, cluster.ctx()));
  REQUIRE(response.ok());
  CHECK(response->filters.at(0).deleted.size() == 3);
  CHECK(response->filters.at(1).deleted.size() == 1);
  CHECK(response->filters.at(2).deleted.empty());
  CHECK(KafkaErrorOf(response->filters.at(3).status) == kInvalidRequest);
  CHECK(cluster.image()->state().acls().table()->size() == 1);
}

TEST_CASE("DeleteAcls is refused if it would match or scan too many ACLs") {
  Cluster cluster;
  std::vector<AclBinding> acls;
  for (int i = 0; i < 250; ++i) acls.push_back(ReadAcl(std::to_string(i)));
  AddAcls(cluster, acls);
  const auto refusal = [&](size_t count, const AclFilter& filter) {
    return KafkaErrorOf(cluster.controller().DeleteAcls({std::vector(count, filter)}, cluster.ctx()).status());
  };
  CHECK(refusal(41, {}) == kPolicyViolation);
  CHECK(refusal(8001, {.principal = "User:none"}) == kPolicyViolation);
}

TEST_CASE("Invalid changes to SCRAM users are refused with Kafka's error codes") {
  Cluster cluster;
  metadata::ScramCredentialRecord unknown = SetUser("m"), short_key = SetUser("k");
  unknown.mechanism = static_cast<ScramMechanism>(3);
  short_key.mechanism = ScramMechanism::kSha512;
  CHECK(ChangeUsers(cluster, {SetUser("a", 16384),
                              SetUser("few", 4095),
                              SetUser("many", 16385),
                              SetUser(""),
                              short_key,
                              unknown,
                              {"twice"},
                              SetUser("twice"),
                              {"missing"}}) ==
        ErrorCodes{0, 93, 93, 93, 93, kUnsupportedSaslMechanism, kDuplicateResource, kResourceNotFound});
  CHECK(cluster.image()->state().scram().table()->size() == 1);
  CHECK(ChangeUsers(cluster, {{"a", ScramMechanism::kSha512}}) == ErrorCodes{kResourceNotFound});
  CHECK(ChangeUsers(cluster, {{"a", ScramMechanism::kSha256}}) == ErrorCodes{0});
  CHECK(cluster.image()->state().scram().table()->size() == 0);
}

TEST_CASE("The users from `storage format` are written only once, so a deleted user stays deleted") {
  ControllerConfig config = TestConfig();
  config.bootstrap_users = {{"admin", ScramMechanism::kSha256, *SetUser("admin").credential}};
  Cluster cluster(config);
  CHECK(ChangeUsers(cluster, {{"admin"}}) == ErrorCodes{0});
  cluster.Elect();
  CHECK(cluster.image()->state().scram().table()->size() == 0);
}

TEST_CASE("An entity's quotas change together or not at all") {
  Cluster cluster;
  const ClientQuotaEntity user{QuotaName::Of("a")}, ip{.ip = QuotaName::Of("::1")};
  const std::vector<ClientQuotaChange> invalid = {
      {{}, {{"producer_byte_rate", 1}}},
      {{QuotaName::Of("")}, {{"producer_byte_rate", 1}}},
      {{QuotaName::Any()}, {{"producer_byte_rate", 1}}},
      {{.user = QuotaName::Default(), .ip = QuotaName::Default()}, {{"connection_creation_rate", 1}}},
      {{.ip = QuotaName::Of("300.1.1.1")}, {{"connection_creation_rate", 1}}},
      {ip, {{"producer_byte_rate", 1}}},
      {ip, {{"connection_creation_rate", 3e9}}},
      {user, {{"connection_creation_rate", 1}}},
      {user, {{"consumer_byte_rate", 1}, {"producer_byte_rate", 1.5}}},
      {user, {{"request_percentage", 0}}},
      {user, {{"request_percentage", std::nan("")}}},
      {user, {{"request_percentage", HUGE_VAL}}},
  };
  const size_t before = cluster.log().size();
  for (const ClientQuotaChange& change : invalid) {
    CAPTURE(&change - invalid.data());
    CHECK(SetQuotas(cluster, {change}) == ErrorCodes{kInvalidRequest});
  }
  const ClientQuotaChange valid{user, {{"producer_byte_rate", 1024}, {"request_percentage", 0.5}}};
  CHECK(SetQuotas(cluster, {valid, valid}) == ErrorCodes{kInvalidRequest, kInvalidRequest});
  CHECK(SetQuotas(cluster, {valid}, true) == ErrorCodes{0});
  CHECK(cluster.log().size() == before);
  CHECK(SetQuotas(cluster, {valid, {ip, {{"connection_creation_rate", 5}}}}) == ErrorCodes{0, 0});
  CHECK(SetQuotas(cluster, {{user, {{"producer_byte_rate", std::nullopt}, {"consumer_byte_rate", std::nullopt}}}}) ==
        ErrorCodes{0});
  CHECK(*cluster.image()->state().quotas().table()->Find(user) == ClientQuotaValues{{"request_percentage", 0.5}});
}

TEST_CASE("a full security table refuses new entries, but accepts changes to existing entries") {
  ControllerConfig config = TestConfig();
  config.acls_max = config.scram_credentials_max = config.quota_entities_max = 1;
  Cluster cluster(config);
  for (int round = 1; round <= 2; ++round) {
    CHECK(AddAcls(cluster, {ReadAcl("a"), ReadAcl("b")}) == ErrorCodes{0, kPolicyViolation});
    CHECK(ChangeUsers(cluster, {SetUser("a", 5000 + round), SetUser("b")}) == ErrorCodes{0, kPolicyViolation});
    CHECK(SetQuotas(cluster, {{{QuotaName::Of("a")}, {{"request_percentage", round}}},
                              {{QuotaName::Of("b")}, {{"request_percentage", 1}}}}) == ErrorCodes{0, kPolicyViolation});
  }
}

}  // namespace
}  // namespace quorate::controller
