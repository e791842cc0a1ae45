#include "requests/change_log.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/utf8.h"
#include "config/keys.h"
#include "config/security_keys.h"
#include "requests/requests.h"

namespace quorate::requests {
namespace {

using Lines = std::vector<std::string>;

constexpr size_t kChangeLinesMax = 100;
constexpr size_t kLoggedTextBytesMax = 1000;

std::string LoggedText(absl::string_view text) { return QuotedText(text.substr(0, kLoggedTextBytesMax)); }

std::string LoggedValue(config::Resource resource, const std::string& key, const std::optional<std::string>& value) {
  if (config::FindStoreLocationKey(key) != nullptr) return value.value_or("");
  return config::IsSensitive(config::FindKey(resource, key)) ? "(hidden)" : value.value_or("");
}

std::string LoggedIds(const ReplicaList& ids) {
  return absl::StrJoin(ids, ",", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
}

// ---- Admin requests ----

void ListChanges(const controller::CreateTopicsRequest& request, const controller::CreateTopicsResponse& response,
                 Lines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.topics.size(), response.topics.size()); ++i) {
    const controller::CreateTopicsResponse::Topic& topic = response.topics[i];
    if (!topic.status.ok()) continue;
    const std::string configs = absl::StrJoin(request.topics[i].configs, " ", [](std::string* out, const auto& config) {
      absl::StrAppend(out, config.key, "=", LoggedValue(config::Resource::kTopic, config.key, config.value));
    });
    lines->push_back(absl::StrCat("event=topic_created topic=", topic.name, " partitions=", topic.partitions,
                                  " replication_factor=", topic.replication_factor, " configs=", LoggedText(configs)));
  }
}

void ListChanges(const controller::DeleteTopicsRequest& /*request*/, const controller::DeleteTopicsResponse& response,
                 Lines* lines) {
  for (const controller::DeleteTopicsResponse::Topic& topic : response.topics) {
    if (topic.status.ok()) lines->push_back(absl::StrCat("event=topic_deleted topic=", topic.name));
  }
}

void ListChanges(const controller::CreatePartitionsRequest& request,
                 const controller::CreatePartitionsResponse& response, Lines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.topics.size(), response.topics.size()); ++i) {
    if (!response.topics[i].status.ok()) continue;
    lines->push_back(
        absl::StrCat("event=partitions_added topic=", request.topics[i].name, " partitions=", request.topics[i].count));
  }
}

void ListChanges(const controller::AlterConfigsRequest& request, const controller::AlterConfigsResponse& response,
                 Lines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.resources.size(), response.resources.size()); ++i) {
    if (!response.resources[i].status.ok()) continue;
    const metadata::ConfigResource& resource = request.resources[i].resource;
    const bool is_topic = resource.type == metadata::ConfigResourceType::kTopic;
    const std::string changes =
        absl::StrJoin(request.resources[i].changes, " ", [&](std::string* out, const auto& change) {
          using Operation = controller::ConfigOperation;
          if (change.operation == Operation::kDelete) return absl::StrAppend(out, "-", change.key);
          absl::StrAppend(
              out, change.key, change.operation == Operation::kAppend ? "+" : "",
              change.operation == Operation::kSubtract ? "-=" : "=",
              LoggedValue(is_topic ? config::Resource::kTopic : config::Resource::kBroker, change.key, change.value));
        });
    lines->push_back(absl::StrCat("event=config_changed ",
                                  is_topic ? "topic=" : "broker=", resource.name.empty() ? "all" : resource.name,
                                  request.replace ? " replaced_by=" : " changes=", LoggedText(changes)));
  }
}

void ListChanges(const controller::ElectLeadersRequest& request, const controller::ElectLeadersResponse& response,
                 Lines* lines) {
  const auto elected = std::count_if(response.partitions.begin(), response.partitions.end(),
                                     [](const auto& partition) { return partition.status.ok(); });
  if (elected == 0) return;
  lines->push_back(
      absl::StrCat("event=leaders_elected type=", request.unclean ? "unclean" : "preferred", " partitions=", elected));
}

void ListChanges(const controller::AlterReassignmentsRequest& request,
                 const controller::AlterReassignmentsResponse& response, Lines* lines) {
  for (size_t i = 0; i < std::min(request.partitions.size(), response.partitions.size()); ++i) {
    if (!response.partitions[i].status.ok()) continue;
    const auto& [topic, partition, target] = request.partitions[i];
    lines->push_back(absl::StrCat("event=reassignment_", target.has_value() ? "started" : "cancelled", " topic=", topic,
                                  " partition=", partition,
                                  target.has_value() ? " replicas=" + LoggedIds(*target) : ""));
  }
}

std::string LoggedAcl(const AclBinding& acl) {
  return absl::StrCat("resource=", AclName(acl.resource_type), ":", AclName(acl.pattern_type),
                      " name=", LoggedText(acl.resource_name), " for=", LoggedText(acl.principal),
                      " host=", LoggedText(acl.host), " operation=", AclName(acl.operation),
                      " permission=", AclName(acl.permission));
}

void ListChanges(const controller::CreateAclsRequest& request, const controller::CreateAclsResponse& response,
                 Lines* lines) {
  for (size_t i = 0; i < std::min(request.acls.size(), response.results.size()); ++i) {
    if (response.results[i].ok()) lines->push_back("event=acl_created " + LoggedAcl(request.acls[i]));
  }
}

void ListChanges(const controller::DeleteAclsRequest& /*request*/, const controller::DeleteAclsResponse& response,
                 Lines* lines) {
  for (const controller::DeleteAclsResponse::Filter& filter : response.filters) {
    for (const AclBinding& acl : filter.deleted) lines->push_back("event=acl_deleted " + LoggedAcl(acl));
  }
}

void ListChanges(const controller::AlterScramUsersRequest& request, const controller::AlterScramUsersResponse& response,
                 Lines* lines) {
  std::set<absl::string_view> altered;
  for (const auto& [name, status] : response.users) {
    if (status.ok()) altered.insert(name);
  }
  for (const metadata::ScramCredentialRecord& change : request.changes) {
    if (!altered.contains(change.name)) continue;
    lines->push_back(absl::StrCat("event=scram_credential_", change.credential.has_value() ? "set" : "deleted",
                                  " user=", LoggedText(change.name),
                                  " mechanism=", ScramMechanismName(change.mechanism)));
  }
}

void ListChanges(const controller::AlterClientQuotasRequest& request,
                 const controller::AlterClientQuotasResponse& response, Lines* lines) {
  if (request.validate_only) return;
  for (size_t i = 0; i < std::min(request.changes.size(), response.results.size()); ++i) {
    if (!response.results[i].ok()) continue;
    const std::string changes = absl::StrJoin(request.changes[i].values, " ", [](std::string* out, const auto& change) {
      if (!change.second.has_value()) return absl::StrAppend(out, "-", change.first);
      absl::StrAppendFormat(out, "%s=%.15g", change.first, *change.second);
    });
    lines->push_back(absl::StrCat("event=quota_changed entity=", LoggedText(request.changes[i].entity.ToString()),
                                  " changes=", LoggedText(changes)));
  }
}

void ListChanges(const AddControllerRequest& request, const Nothing& /*response*/, Lines* lines) {
  if (!request.dry_run) lines->push_back(absl::StrCat("event=controller_added voter=", request.voter.key.ToString()));
}

void ListChanges(const RemoveControllerRequest& request, const Nothing& /*response*/, Lines* lines) {
  if (!request.dry_run) lines->push_back(absl::StrCat("event=controller_removed voter=", request.key.ToString()));
}

using ChangeLister = void (*)(const void* request, const void* response, Lines* lines);

template <typename... Request>
ChangeLister FindListerAmong(const void* tag) {
  const std::pair<const void*, ChangeLister> listers[] = {
      {TagOf<Request>(), [](const void* request, const void* response, Lines* lines) {
         ListChanges(*static_cast<const Request*>(request), *static_cast<const ResponseTo<Request>*>(response), lines);
       }}...};
  for (const auto& [known, lister] : listers) {
    if (known == tag) return lister;
  }
  return nullptr;
}

ChangeLister FindLister(const void* tag) {
  return FindListerAmong<
      controller::CreateTopicsRequest, controller::DeleteTopicsRequest, controller::CreatePartitionsRequest,
      controller::AlterConfigsRequest, controller::ElectLeadersRequest, controller::AlterReassignmentsRequest,
      controller::CreateAclsRequest, controller::DeleteAclsRequest, controller::AlterScramUsersRequest,
      controller::AlterClientQuotasRequest, AddControllerRequest, RemoveControllerRequest>(tag);
}

// ---- The controller's decisions ----

// Fencing is logged as info, not as a warning, because a graceful shutdown fences a broker too. If a broker stays
// fenced, the node's monitor (monitor/monitor.h) reports that separately.
DecisionLine DescribeFencing(const metadata::BrokerRegistrationChangeRecord& change) {
  const char* state = "shutting_down";
  if (change.fenced.has_value()) state = *change.fenced ? "fenced" : "unfenced";
  return {LogLevel::kInfo, absl::StrCat("event=fencing broker=", change.broker.value(), " state=", state)};
}

class PartitionChanges {
 public:
  void Add(const MetadataImage& before, const metadata::PartitionChangeRecord& change) {
    const std::optional<PartitionInfo> old = before.FindPartition(change.id.topic, change.id.partition);
    if (!old.has_value()) return;
    const auto name = [&] {
      return absl::StrCat(before.FindTopic(change.id.topic).value_or(TopicInfo()).name, "-", change.id.partition);
    };
    const NodeId leader = change.leader.value_or(old->leader);
    const ReplicaList& isr = change.isr.has_value() ? *change.isr : old->isr;
    if (changed_++ == 0) {
      first_ = absl::StrCat(name(), " leader=", old->leader.value(), "->", leader.value(), " isr=", LoggedIds(old->isr),
                            "->", LoggedIds(isr));
    }
    if (leader != old->leader && leader == kNoNode && offline_++ == 0) first_offline_ = name();
    if (leader != old->leader && leader != kNoNode) ++new_leaders_;
    if (isr.size() < old->isr.size()) ++shrinks_;
    if (isr.size() > old->isr.size()) ++expansions_;
  }

  void AppendTo(std::vector<DecisionLine>* lines) const {
    if (changed_ == 0) return;
    lines->push_back(
        {LogLevel::kInfo, absl::StrCat("event=partitions_changed partitions=", changed_, " new_leaders=", new_leaders_,
                                       " isr_shrinks=", shrinks_, " isr_expansions=", expansions_, " first=", first_)});
    if (offline_ == 0) return;
    lines->push_back(
        {LogLevel::kWarning, absl::StrCat("event=leaders_lost partitions=", offline_, " first=", first_offline_)});
  }

 private:
  size_t changed_ = 0;
  size_t new_leaders_ = 0;
  size_t shrinks_ = 0;
  size_t expansions_ = 0;
  size_t offline_ = 0;
  std::string first_;
  std::string first_offline_;
};

}  // namespace

bool IsLoggedChange(const void* tag) { return FindLister(tag) != nullptr; }

std::vector<std::string> DescribeAdminChanges(const void* tag, const void* request, const void* response,
                                              const CallContext& client) {
  Lines lines;
  FindLister(tag)(request, response, &lines);
  if (lines.size() > kChangeLinesMax) {
    absl::StrAppend(&lines[kChangeLinesMax - 1], " more=", lines.size() - kChangeLinesMax);
    lines.resize(kChangeLinesMax);
  }
  const std::string who =
      absl::StrCat(" principal=", LoggedText(client.principal), " client=", LoggedText(client.client_id),
                   " address=", client.client_address.empty() ? "unknown" : client.client_address);
  for (std::string& line : lines) line += who;
  return lines;
}

std::vector<DecisionLine> DescribeDecision(const MetadataImage& before, absl::Span<const metadata::Record> records) {
  std::vector<DecisionLine> lines;
  PartitionChanges partitions;
  for (const metadata::Record& record : records) {
    if (const auto* change = std::get_if<metadata::PartitionChangeRecord>(&record)) {
      partitions.Add(before, *change);
    } else if (const auto* fencing = std::get_if<metadata::BrokerRegistrationChangeRecord>(&record)) {
      lines.push_back(DescribeFencing(*fencing));
    } else if (const auto* gone = std::get_if<metadata::UnregisterBrokerRecord>(&record)) {
      lines.push_back(
          {LogLevel::kInfo, absl::StrCat("event=fencing broker=", gone->broker.value(), " state=unregistered")});
    } else if (const auto* recovery = std::get_if<metadata::RecoveryRecord>(&record)) {
      lines.push_back(
          {LogLevel::kWarning, absl::StrCat("event=recovery_recorded leader_epoch=", recovery->leader_epoch,
                                            " effect=\"each partition waits for the logs of its replicas; retention "
                                            "and compaction wait for quorate cluster confirm-recovery\"")});
    }
  }
  partitions.AppendTo(&lines);
  return lines;
}

}  // namespace quorate::requests
