#include "cli/common/hidden_topics.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/admin/topics_text.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::cli {
namespace {

// A probe is a topic name that is used to test the user's permissions. No valid topic name contains this character. So
// the probe "abc~" matches only the wildcard ACLs and the prefixed ACLs that cover "abc".
constexpr char kProbeSuffix[] = "~";

// Returns a name that the user may not describe, or an empty string if there is none. The cluster checks the permission
// before it looks for the topic, so the names needn't exist.
absl::StatusOr<std::string> FindDeniedName(AdminClient& admin, std::vector<std::string> names) {
  if (names.empty()) return std::string();
  const absl::StatusOr<std::vector<TopicDescription>> topics = admin.DescribeTopics(std::move(names));
  if (!topics.ok()) return OfRead(topics.status());
  for (const TopicDescription& topic : *topics) {
    if (IsAccessDenied(topic.status)) return topic.name;
  }
  return std::string();
}

// Returns one probe for each combination of ACLs that a topic name can match. Topics that match the same ACLs get the
// same decision from the authorizer, so testing these probes is equivalent to testing all possible topics.
std::vector<std::string> ProbesFor(const std::vector<AclBinding>& acls) {
  std::set<std::string> probes = {kProbeSuffix};
  for (const AclBinding& acl : acls) {
    const std::string& name = acl.resource_name;
    if (IsTopicName(name)) probes.insert(name);
    const bool has_longer_topics = acl.pattern_type == AclPatternType::kPrefixed && IsTopicName(name + "a");
    if (has_longer_topics) probes.insert(name + kProbeSuffix);
  }
  return {probes.begin(), probes.end()};
}

}  // namespace

bool IsAccessDenied(const absl::Status& status) {
  return KafkaErrorOf(status) == kafka_errors::kTopicAuthorizationFailed ||
         KafkaErrorOf(status) == kafka_errors::kClusterAuthorizationFailed;
}

absl::Status HiddenTopicError(absl::string_view name) {
  return MakeKafkaError(kafka_errors::kTopicAuthorizationFailed,
                        absl::StrCat("Topic authorization failed: this user may not describe '", name, "'"));
}

absl::Status RequireTopicsVisible(AdminClient& admin, std::vector<std::string> names) {
  std::erase_if(names, [](const std::string& name) { return !IsTopicName(name); });
  const absl::StatusOr<std::string> denied = FindDeniedName(admin, std::move(names));
  if (!denied.ok() || denied->empty()) return denied.status();
  return HiddenTopicError(*denied);
}

absl::Status RequireAllTopicsVisible(AdminClient& admin) {
  const absl::StatusOr<std::vector<AclBinding>> acls = admin.DescribeAcls({.resource_type = AclResourceType::kTopic});
  if (KafkaErrorOf(acls.status()) == kafka_errors::kSecurityDisabled) return absl::OkStatus();
  if (IsAccessDenied(acls.status())) {
    return MakeKafkaError(kafka_errors::kClusterAuthorizationFailed, "this user may not describe the cluster");
  }
  const bool predates_acls = ReasonOf(acls.status()) == Reason::kUnsupportedVersion ||
                             KafkaErrorOf(acls.status()) == kafka_errors::kUnsupportedVersion;
  if (!acls.ok() && !predates_acls) return OfRead(acls.status());
  const absl::StatusOr<std::string> denied = FindDeniedName(admin, ProbesFor(acls.value_or(std::vector<AclBinding>())));
  if (!denied.ok() || denied->empty()) return denied.status();
  return MakeKafkaError(kafka_errors::kTopicAuthorizationFailed, "this user may not describe all topics");
}

void WarnOfHiddenTopics(const Context& context, AdminClient& admin, absl::string_view consequence) {
  const absl::Status status = RequireAllTopicsVisible(admin);
  if (IsAccessDenied(status)) Warn(context, absl::StrCat(consequence, ", because ", status.message()));
}

}  // namespace quorate::cli
