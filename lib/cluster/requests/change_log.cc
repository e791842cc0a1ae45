#include "cluster/requests/change_log.h"

#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/utf8.h"
#include "config/security_keys.h"

namespace quorate::requests {
namespace {

constexpr size_t kLoggedTextBytesMax = 1000;

// Fencing is logged as info, not as a warning, because a graceful shutdown fences a broker too. If a broker stays
// fenced, the node's monitor (cluster/health/monitor/monitor.h) reports that separately.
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

std::string LoggedText(absl::string_view text) { return QuotedText(text.substr(0, kLoggedTextBytesMax)); }

std::string LoggedValue(config::Resource resource, const std::string& key, const std::optional<std::string>& value) {
  if (config::FindStoreLocationKey(key) != nullptr) return value.value_or("");
  return config::IsSensitive(config::FindKey(resource, key)) ? "(hidden)" : value.value_or("");
}

std::string LoggedIds(const ReplicaList& ids) {
  return absl::StrJoin(ids, ",", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
}

AuditLines FinishAuditLines(AuditLines lines, const CallContext& client) {
  const std::string who =
      absl::StrCat(" principal=", LoggedText(client.principal), " client=", LoggedText(client.client_id),
                   " address=", client.client_address.empty() ? "unknown" : client.client_address);
  for (std::string& line : lines) line += who;
  return lines;
}

AuditLines MarkInDoubt(AuditLines lines) {
  for (std::string& line : lines)
    line = absl::StrCat("event=change_in_doubt change=", absl::StripPrefix(line, "event="));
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
    } else if (const auto* feature = std::get_if<metadata::FeatureLevelRecord>(&record)) {
      if (feature->name == kQuorateVersionFeature && before.FeatureLevel(kMetadataVersionFeature) > 0)
        lines.push_back({LogLevel::kInfo, absl::StrCat("event=quorate_version_raised level=", feature->level)});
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
