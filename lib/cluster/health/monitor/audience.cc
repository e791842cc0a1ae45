#include "cluster/health/monitor/audience.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::node {
namespace {

// These are about nodes and listeners. The text of any other kind may name a topic, also one that no longer exists or
// that is part of a path, so it can't be cleaned word by word.
constexpr absl::string_view kKindsWithoutNames[] = {
    "broker_fenced",         "broker_silent", "brokers_down",    "certificate_expiring", "certificate_refused",
    "controller_not_voting", "disk_low",      "instance_absent", "issuer_keys_missing",  "issuer_unreachable",
    "listens_elsewhere",     "no_brokers",    "no_quorum",       "node_login_failed",    "not_serving",
    "recovery_unconfirmed",  "two_voters",    "voter_lost",      "address_shared",       "id_shared"};

// It has none of the original's text, and fails the same probes.
HealthProblem StandInFor(const HealthProblem& hidden) {
  return {hidden.kind, absl::StrCat(hidden.kind, ", whose details User:ANONYMOUS may not see"),
          "Run quorate health with a login, or read the node's log", hidden.severity, hidden.blocks};
}

security::Access AnonymousAccess(const security::Authorizer* authorizer, const std::string& address) {
  CallContext reader;
  reader.client_address = address;
  return security::AccessOf(authorizer, reader, "HTTP");
}

}  // namespace

Audience::Audience(const security::Authorizer* authorizer, const std::string& address)
    : access_(AnonymousAccess(authorizer, address)) {}

bool Audience::Sees(security::Resource resource) const { return access_.Allows(AclOperation::kDescribe, resource); }

bool Audience::SeesLabels(const MetricLabels& labels) const {
  return std::ranges::all_of(labels, [this](const auto& label) {
    if (label.first == "topic") return Sees(security::Resource::Topic(label.second));
    return label.first != "group" || Sees(security::Resource::Group(label.second));
  });
}

std::vector<HealthProblem> Audience::Shown(std::vector<HealthProblem> problems) const {
  if (problems.empty()) return problems;
  const bool sees_topics = access_.AllowsOnAll(AclOperation::kDescribe, AclResourceType::kTopic);
  for (HealthProblem& problem : problems) {
    const bool sees_all =
        sees_topics && (problem.kind != "transaction_open" ||
                        access_.AllowsOnAll(AclOperation::kDescribe, AclResourceType::kTransactionalId));
    if (sees_all || std::ranges::count(kKindsWithoutNames, absl::string_view(problem.kind)) > 0) continue;
    problem = StandInFor(problem);
  }
  return problems;
}

void Audience::Hide(http::Snapshot* snapshot) const {
  if (access_.is_unrestricted()) return;
  snapshot->problems = Shown(std::move(snapshot->problems));
  snapshot->listed_topics = access_.Quiet().FilterFor(AclOperation::kDescribe);
  std::vector<http::GroupLag>& groups = snapshot->groups.groups;
  std::erase_if(groups, [this](const http::GroupLag& group) { return !Sees(security::Resource::Group(group.id)); });
  for (http::GroupLag& group : groups)
    std::erase_if(group.by_topic, [this](const auto& lag) { return !Sees(security::Resource::Topic(lag.first)); });
  for (MetricFamily& family : snapshot->metrics)
    std::erase_if(family.samples, [this](const MetricSample& sample) { return !SeesLabels(sample.labels); });
}

}  // namespace quorate::node
