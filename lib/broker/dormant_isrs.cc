#include "broker/dormant_isrs.h"

#include "broker/replication/isr_keeper.h"

namespace quorate::broker {

std::vector<DormantIsrs::Entry> DormantIsrs::Take(const MetadataImage& image, size_t checks,
                                                  absl::FunctionRef<bool(const PartitionId&)> is_awake) {
  ForgetOvertaken(image);
  std::vector<Entry> entries;
  for (; checks > 0 && !due_.empty(); --checks, due_.pop_front()) {
    const PartitionId& id = due_.front();
    if (is_awake(id)) continue;
    if (std::optional<Proposal> proposal = Propose(image, id)) entries.push_back({id, *std::move(proposal)});
  }
  return entries;
}

std::optional<DormantIsrs::Proposal> DormantIsrs::Propose(const MetadataImage& image, const PartitionId& id) {
  const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
  if (!partition.has_value() || partition->leader != self_) return std::nullopt;
  if (partition->recovery != LeaderRecoveryState::kRecovered) return std::nullopt;  // it is about to be opened
  const auto known = pending_.find(id);
  if (known != pending_.end() && known->second.proposal.partition_epoch == partition->partition_epoch) {
    if (!std::exchange(known->second.repeat, false)) return std::nullopt;
    return known->second.proposal;
  }
  const std::optional<ReplicaList> wanted = IsrKeeper::Wanted(image, *partition);
  if (!wanted.has_value()) return std::nullopt;
  Proposal proposal{{}, partition->leader_epoch, partition->partition_epoch};
  proposal.isr.reserve(wanted->size());
  for (const NodeId member : *wanted) proposal.isr.push_back({member, image.FindBroker(member)->epoch});
  if (pending_.insert_or_assign(id, Pending{proposal}).second) order_.push_back(id);
  return proposal;
}

void DormantIsrs::Repeat(const PartitionId& id, bool is_void) {
  const auto known = pending_.find(id);
  if (known == pending_.end()) return;
  known->second.repeat = true;
  if (is_void) pending_.erase(known);
  due_.push_front(id);
}

std::optional<DormantIsrs::Proposal> DormantIsrs::HandOver(const PartitionId& id) {
  auto node = pending_.extract(id);
  if (node.empty()) return std::nullopt;
  return std::move(node.mapped().proposal);
}

void DormantIsrs::ForgetOvertaken(const MetadataImage& image) {
  for (; !order_.empty(); order_.pop_front()) {
    const PartitionId& id = order_.front();
    const auto known = pending_.find(id);
    if (known == pending_.end()) continue;
    const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
    if (partition.has_value() && partition->partition_epoch == known->second.proposal.partition_epoch) return;
    pending_.erase(known);
  }
}

}  // namespace quorate::broker
