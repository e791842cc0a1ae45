#include "broker/replicas/log_doubts.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "metadata/image_state.h"

namespace quorate::broker {
namespace {

using journal::Proof;
using metadata::LogDoubt;

LogDoubt DoubtOfDirectory(const Proof& proof, const Proof& newest) {
  if (proof.broker_epoch != newest.broker_epoch) return LogDoubt::kLost;
  if (proof.state == Proof::State::kTorn) return LogDoubt::kTorn;
  return proof.state == Proof::State::kStopped ? LogDoubt::kNone : LogDoubt::kCrashed;
}

}  // namespace

LogDoubts::LogDoubts(NodeId self, journal::Journal* journal, FormerDirectories former)
    : self_(self), journal_(journal), former_(std::move(former)) {
  const std::vector<journal::DirectoryState> directories = journal->Directories();
  directories_ = directories.size();
  Proof newest;
  for (const journal::DirectoryState& directory : directories) {
    if (directory.proof.broker_epoch > newest.broker_epoch) newest = directory.proof;
  }
  // This doubt makes the controller wait for the reports, and lets it accept that a directory has left.
  if (former_.has_lost != nullptr) worst_ = LogDoubt::kLost;
  if (newest.state == Proof::State::kUnknown) {
    if (worst_ == LogDoubt::kLost) return;
    // A proof of release 0.3 or earlier covers all logs or none.
    proven_epoch_ = BrokerEpoch(journal->LastBrokerEpoch().value_or(kNoBrokerEpoch.value()));
    return;
  }
  proven_epoch_ = BrokerEpoch(newest.broker_epoch);
  // An empty log may have had records in any former directory. The count tells an added directory from a replaced one.
  // The ids can't, because an operator can format a new disk with the old id.
  size_t remaining = 0;
  for (const journal::DirectoryState& directory : directories) {
    if (directory.proof.broker_epoch != newest.broker_epoch) continue;
    ++remaining;
    usual_ = std::max(usual_, DoubtOfDirectory(directory.proof, newest));
  }
  for (const Proof& proof : former_.emptied) {
    if (proof.broker_epoch != newest.broker_epoch) continue;
    ++remaining;
    usual_ = std::max(usual_, DoubtOfDirectory(proof, newest));
    worst_ = LogDoubt::kLost;
  }
  if (remaining < newest.directories) usual_ = LogDoubt::kLost;
  worst_ = std::max(worst_, usual_);
  for (const journal::DirectoryState& directory : directories) {
    const LogDoubt doubt = DoubtOfDirectory(directory.proof, newest);
    for (const journal::KnownPartition& log : directory.partitions) {
      if (doubt == usual_ || (doubt < usual_ && log.end == Offset(0))) continue;
      LogDoubt& noted = unusual_[{TopicId(log.key.topic), log.key.partition}];
      noted = std::max(noted, doubt);
      worst_ = std::max(worst_, doubt);
    }
  }
}

LogDoubt LogDoubts::AtStart(const PartitionId& id) const {
  const auto found = unusual_.find(id);
  return found == unusual_.end() ? usual_ : found->second;
}

LogDoubt LogDoubts::Of(const PartitionId& id) const {
  const LogDoubt doubt = AtStart(id);
  const MutexLock lock(mutex_);
  const auto logs = open_.find(doubt);
  return !is_listed_ || (logs != open_.end() && logs->second.Contains(id)) ? doubt : LogDoubt::kNone;
}

LogDoubt LogDoubts::WorstOpen() const {
  LogDoubt worst = is_listed_ ? LogDoubt::kNone : worst_;
  for (const auto& [doubt, logs] : open_) {
    if (!logs.empty()) worst = doubt;
  }
  return worst;
}

void LogDoubts::OnRegistered(BrokerEpoch epoch) {
  const MutexLock lock(mutex_);
  if (stopped_) return;
  epoch_ = epoch;
  ListOpenDoubts();
  StoreProof();
}

void LogDoubts::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const MutexLock lock(mutex_);
  if (stopped_) return;
  image_ = image;
  for (auto& [doubt, logs] : open_) {
    if (logs.empty()) continue;
    for (const MetadataDelta::Topic& deleted : delta.topics_deleted) logs.EraseTopic(deleted.id);
    for (const PartitionId& id : delta.partitions) {
      if (IsOver(id)) logs.Erase(id);
    }
    for (auto at = logs.First(); delta.everything && at.has_value(); at = logs.After(*at)) {
      if (IsOver(*at)) logs.Erase(*at);
    }
  }
  ListOpenDoubts();
  StoreProof();
}

// Only metadata with this process's registration show which places the broker has kept.
void LogDoubts::ListOpenDoubts() {
  const BrokerInfo* broker = image_->FindBroker(self_);
  if (broker == nullptr || broker->epoch != epoch_) return;
  if (std::exchange(is_listed_, true) || worst_ == LogDoubt::kNone) return;
  image_->ForEachReplicaOf(self_, [this](const PartitionId& id, const PartitionInfo& partition) {
    mutex_.AssertHeld();
    const LogDoubt doubt = AtStart(id);
    if (doubt == LogDoubt::kNone || !metadata::HasClaim(partition, self_)) return true;
    if (image_->KindOf(id.topic) != TopicKind::kRecords) return true;
    if (former_.has_lost != nullptr && former_.has_lost(*image_, id, partition)) return true;
    // A sole replica keeps its place while its directory is offline. That directory gets no new proof anyway.
    if (partition.replicas.size() > 1 || !journal_->IsOffline({id.topic.value(), id.partition}))
      open_[doubt].Insert(id);
    return true;
  });
}

bool LogDoubts::IsOver(const PartitionId& id) const {
  const metadata::PartitionState* partition = image_->state().topics().FindState(id);
  if (partition == nullptr) return true;
  if (!partition->InIsr(self_)) return !partition->InElr(self_);
  if (partition->leader() == kNoNode) return false;
  const BrokerInfo* broker = image_->FindBroker(self_);
  return broker != nullptr && !broker->fenced;
}

void LogDoubts::Stop(bool is_graceful) {
  const MutexLock lock(mutex_);
  if (!std::exchange(stopped_, true) && is_graceful) StoreProof();
}

void LogDoubts::StoreProof() {
  const LogDoubt open = WorstOpen();
  // While a lost log has a place, the directories keep their old epoch. Another restart then costs all places.
  if (epoch_ == kNoBrokerEpoch || open == LogDoubt::kLost) return;
  Proof proof{epoch_.value(), Proof::State::kRunning, directories_};
  if (open == LogDoubt::kTorn) proof.state = Proof::State::kTorn;
  if (open == LogDoubt::kNone && stopped_) proof.state = Proof::State::kStopped;
  if (std::exchange(stored_, proof.Pack()) != proof.Pack())
    journal_->SetBrokerEpoch(stored_, [](const absl::Status&) {});
}

}  // namespace quorate::broker
