#include "controller/lossy_elections.h"

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "controller/bounds.h"
#include "controller/errors.h"
#include "controller/recovery.h"
#include "metadata/losses_section.h"
#include "quorate/limits.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

constexpr size_t kLogCutsMax = 16;

// Beyond kLogCutsMax, the two oldest cuts become one. A group then reads records again, but skips none.
void AddLogCut(metadata::LogCut cut, std::vector<metadata::LogCut>& cuts) {
  std::erase_if(cuts, [&](const metadata::LogCut& earlier) { return earlier.end >= cut.end; });
  cuts.push_back(cut);
  if (cuts.size() <= kLogCutsMax) return;
  cuts[1].end = cuts[0].end;
  cuts.erase(cuts.begin());
}

std::optional<metadata::LossRecord> LossOfElection(const MetadataImage& before, const LogReports& reports,
                                                   const metadata::PartitionChangeRecord& election) {
  const std::optional<PartitionInfo> partition = before.FindPartition(election.id.topic, election.id.partition);
  if (!partition.has_value()) return std::nullopt;
  const bool is_unclean = election.recovery == LeaderRecoveryState::kRecovering;
  if (AwaitsImport(*partition) && !is_unclean) return std::nullopt;  // the partition only begins now
  const metadata::LossRecord* const known = metadata::LossesOf(before).Find(election.id);
  metadata::LossRecord loss = known != nullptr ? *known : metadata::LossRecord{election.id, {}, true};
  // A quorum recovery has a confirmation of its own.
  if (is_unclean || !AwaitsFirstLeader(*partition, metadata::LastRecovery(before).leader_epoch))
    loss.is_confirmed = false;
  // Only an operator elects a broker's replica that hasn't reported, and that one may be empty.
  const ReplicaLog* const log = reports.Find(before, election.id, *partition, election.leader.value_or(kNoNode));
  const ReplicaLog winner = log != nullptr ? *log : ReplicaLog();
  // A log from before an earlier cut has other records beyond it than those that the groups have read since.
  const int64_t end = before.OffsetAfterLosses(election.id, winner.last_epoch, winner.end);
  AddLogCut({*election.lossy_leader_epoch, end}, loss.cuts);
  return loss;
}

// Below the minimum, the last member of the ISR answers acks=1 alone. If it loses its log, an eligible leader replica
// has all that is committed, so nothing is cut, but it lacks those records.
bool GivesUpLastMember(const MetadataImage& before, const metadata::PartitionChangeRecord& change) {
  if (!change.isr.has_value() || before.KindOf(change.id.topic) != TopicKind::kRecords) return false;
  const std::optional<PartitionInfo> partition = before.FindPartition(change.id.topic, change.id.partition);
  if (!partition.has_value() || partition->isr.size() != 1 || partition->elr.empty()) return false;
  const NodeId last = partition->isr.front();
  const auto has_last = [last](const ReplicaList& list) { return std::ranges::count(list, last) > 0; };
  return !has_last(*change.isr) && !has_last(change.elr.value_or(partition->elr)) &&
         has_last(change.replicas.value_or(partition->replicas));
}

}  // namespace

void RecordLossyElections(const MetadataImage& before, const LogReports& reports, Draft& draft) {
  if (before.quorate_version() < kQuorateVersionSafeDefaults) return;
  const size_t decided = draft.size();
  for (size_t i = 0; i < decided; ++i) {
    const auto* const change = std::get_if<metadata::PartitionChangeRecord>(&draft.records()[i]);
    if (change == nullptr) continue;
    if (change->lossy_leader_epoch.has_value()) {
      std::optional<metadata::LossRecord> loss = LossOfElection(before, reports, *change);
      if (!loss.has_value()) continue;
      loss->elected_at = draft.next_offset();
      draft.Add(*std::move(loss));
    } else if (GivesUpLastMember(before, *change)) {
      const metadata::LossRecord* const known = metadata::LossesOf(before).Find(change->id);
      metadata::LossRecord loss = known != nullptr ? *known : metadata::LossRecord{change->id};
      loss.is_confirmed = false;
      loss.successor_epoch = before.FindPartition(change->id.topic, change->id.partition)->leader_epoch + 1;
      draft.Add(std::move(loss));
    }
  }
}

absl::StatusOr<wire::ConfirmElectionsResponse> ConfirmElections(const wire::ConfirmElectionsRequest& request,
                                                                const ControllerConfig& config, Draft& draft) {
  if (request.partitions.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  const MetadataImage& image = draft.image();
  const metadata::LossesSection& losses = metadata::LossesOf(image);
  wire::ConfirmElectionsResponse response;
  absl::btree_set<PartitionId> chosen;
  for (const auto& named : request.partitions) {
    const std::optional<TopicInfo> topic = image.FindTopic(named.topic);
    if (!topic.has_value() || named.partition < 0 || named.partition >= topic->partition_count) {
      return MakeKafkaError(kUnknownTopicOrPartition,
                            absl::StrCat("No such partition as ", named.topic.substr(0, limits::kTopicNameBytesMax),
                                         "-", named.partition));
    }
    if (const PartitionId id{topic->id, named.partition}; losses.unconfirmed().Contains(id)) chosen.insert(id);
  }
  if (request.all) {
    losses.unconfirmed().ForEach([&](const PartitionId& id, bool /*unused*/) {
      response.more = chosen.size() >= config.slice_records;
      if (!response.more) chosen.insert(id);
      return !response.more;
    });
  }
  for (const PartitionId& id : chosen) {
    metadata::LossRecord loss = *losses.Find(id);
    loss.is_confirmed = true;
    draft.Add(std::move(loss));
    response.confirmed.push_back({std::string(image.FindTopic(id.topic)->name), id.partition});
  }
  return response;
}

}  // namespace quorate::controller
