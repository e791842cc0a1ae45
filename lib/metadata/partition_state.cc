#include "metadata/partition_state.h"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <new>
#include <optional>

#include "absl/strings/str_cat.h"
#include "metadata/records.h"
#include "quorate/status.h"

namespace quorate::metadata {
namespace {

absl::Status Impossible(int32_t partition, absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("Partition ", partition, " can't have ", what, "."));
}

// The count of references lives in the block's first word.
std::atomic_ref<int32_t> References(int32_t* block) { return std::atomic_ref<int32_t>(block[0]); }

// Where `broker` stands in `replicas`; -1 if nowhere.
int PositionOf(const ReplicaList& replicas, NodeId broker) {
  auto it = std::find(replicas.begin(), replicas.end(), broker);
  return it == replicas.end() ? -1 : static_cast<int>(it - replicas.begin());
}

// Nullopt if a member is no replica, or is named twice.
std::optional<uint32_t> MaskOf(const ReplicaList& replicas, const ReplicaList& members) {
  uint32_t mask = 0;
  for (const NodeId member : members) {
    const int position = PositionOf(replicas, member);
    if (position < 0 || ((mask >> position) & 1) != 0) return std::nullopt;
    mask |= uint32_t{1} << position;
  }
  return mask;
}

}  // namespace

PartitionState::PartitionState(const PartitionState& other)
    : topic_(other.topic_),
      partition_(other.partition_),
      leader_epoch_(other.leader_epoch_),
      partition_epoch_(other.partition_epoch_),
      isr_(other.isr_),
      replica_count_(other.replica_count_),
      leader_(other.leader_),
      recovery_(other.recovery_),
      extended_(other.extended_) {
  std::memcpy(inline_, other.inline_, sizeof(inline_));
  if (has_block()) References(block()).fetch_add(1, std::memory_order_relaxed);
}

PartitionState& PartitionState::operator=(const PartitionState& other) {
  if (this != &other) {
    this->~PartitionState();
    new (this) PartitionState(other);
  }
  return *this;
}

int32_t* PartitionState::block() const {
  int32_t* block = nullptr;
  std::memcpy(&block, inline_, sizeof(block));
  return block;
}

const int32_t* PartitionState::ids() const { return has_block() ? block() + kFirstId : inline_; }

void PartitionState::SetReplicas(const ReplicaList& replicas) {
  replica_count_ = static_cast<uint8_t>(replicas.size());
  int32_t* ids = inline_;
  if (has_block()) {
    auto* block = new int32_t[replicas.size() + kFirstId]();
    block[kReferences] = 1;
    std::memcpy(inline_, &block, sizeof(block));
    ids = block + kFirstId;
  }
  for (NodeId id : replicas) *ids++ = id.value();
}

void PartitionState::Release() {
  if (!has_block()) return;
  int32_t* shared = block();
  if (References(shared).fetch_sub(1, std::memory_order_acq_rel) == 1) delete[] shared;
}

bool PartitionState::SameReplicas(const PartitionState& other) const {
  return std::equal(ids(), ids() + replica_count_, other.ids(), other.ids() + other.replica_count_);
}

int PartitionState::Find(NodeId broker) const {
  const int32_t* all = ids();
  for (int i = 0; i < replica_count_; ++i) {
    if (all[i] == broker.value()) return i;
  }
  return -1;
}

bool PartitionState::InIsr(NodeId broker) const {
  const int position = Find(broker);
  return position >= 0 && in_isr(static_cast<size_t>(position));
}

bool PartitionState::InElr(NodeId broker) const {
  const int position = has_elr() ? Find(broker) : -1;
  return position >= 0 && ((static_cast<uint32_t>(block()[kElr]) >> position) & 1) != 0;
}

bool PartitionState::Change(const ReplicaList* isr, const NodeId* leader, const LeaderRecoveryState* recovery) {
  uint32_t members = isr == nullptr ? isr_ : 0;
  if (isr != nullptr) {
    for (const NodeId member : *isr) {
      const int position = Find(member);
      if (position < 0 || ((members >> position) & 1) != 0) return false;
      members |= uint32_t{1} << position;
    }
  }
  int position = leader_;
  if (leader != nullptr) position = *leader == kNoNode ? -1 : Find(*leader);
  const bool names_stranger = leader != nullptr && *leader != kNoNode && position < 0;
  if (names_stranger || (position >= 0 && ((members >> position) & 1) == 0)) return false;
  isr_ = members;
  leader_ = static_cast<int8_t>(position);
  if (leader != nullptr) ++leader_epoch_;
  if (recovery != nullptr) recovery_ = static_cast<int8_t>(*recovery);
  ++partition_epoch_;
  return true;
}

absl::StatusOr<PartitionState> PartitionState::Pack(Slot topic, int32_t partition, const PartitionInfo& info) {
  if (info.replicas.empty()) return Impossible(partition, "no replica");
  if (info.replicas.size() > limits::kReplicasMax) {
    return Impossible(partition,
                      absl::StrCat(info.replicas.size(), " replicas; ", limits::kReplicasMax, " is the limit"));
  }
  if (info.leader_epoch < 0 || info.partition_epoch < 0) {
    return Impossible(partition, absl::StrCat("leader epoch ", info.leader_epoch, " and partition epoch ",
                                              info.partition_epoch, "; both are 0 or more"));
  }
  for (size_t i = 0; i < info.replicas.size(); ++i) {
    if (PositionOf(info.replicas, info.replicas[i]) != static_cast<int>(i)) {
      return Impossible(partition, absl::StrCat("replica ", info.replicas[i].value(), " twice"));
    }
  }
  PartitionState state;
  for (NodeId member : info.isr) {
    const int position = PositionOf(info.replicas, member);
    if (position < 0 || state.in_isr(position)) {
      return Impossible(partition, absl::StrCat("the in-sync replica ", member.value(),
                                                position < 0 ? ", which is none of its replicas" : " twice"));
    }
    state.isr_ |= uint32_t{1} << position;
  }
  if (info.leader != kNoNode) {
    const int position = PositionOf(info.replicas, info.leader);
    if (position < 0 || !state.in_isr(position)) {
      return Impossible(partition, absl::StrCat("leader ", info.leader.value(), ", which is not in its ISR"));
    }
    state.leader_ = static_cast<int8_t>(position);
  }
  state.topic_ = topic;
  state.partition_ = partition;
  state.leader_epoch_ = info.leader_epoch;
  state.partition_epoch_ = info.partition_epoch;
  state.recovery_ = static_cast<int8_t>(info.recovery);
  const std::optional<uint32_t> elr = MaskOf(info.replicas, info.elr);
  const std::optional<uint32_t> adding = MaskOf(info.replicas, info.adding_replicas);
  const std::optional<uint32_t> removing = MaskOf(info.replicas, info.removing_replicas);
  if (!elr || !adding || !removing) {
    return Impossible(partition, "an eligible, adding or removing replica twice, or one that is none of its replicas");
  }
  if (info.lossy_leader_epoch < -1 || info.lossy_leader_epoch > info.leader_epoch) {
    return Impossible(partition, absl::StrCat("a lossy election in leader epoch ", info.lossy_leader_epoch));
  }
  state.extended_ = IsExtended(info);
  state.SetReplicas(info.replicas);
  if (state.extended_) {
    int32_t* block = state.block();
    block[kElr] = static_cast<int32_t>(*elr);
    block[kAdding] = static_cast<int32_t>(*adding);
    block[kRemoving] = static_cast<int32_t>(*removing);
    block[kLossyEpoch] = info.lossy_leader_epoch;
  }
  return state;
}

PartitionInfo PartitionState::Unpack() const {
  PartitionInfo info;
  UnpackInto(info);
  return info;
}

void PartitionState::UnpackInto(PartitionInfo& info) const {
  info.replicas.clear();
  info.isr.clear();
  info.replicas.reserve(replica_count_);
  info.isr.reserve(replica_count_);
  const int32_t* all = ids();
  for (size_t i = 0; i < replica_count_; ++i) {
    info.replicas.push_back(NodeId(all[i]));
    if (in_isr(i)) info.isr.push_back(NodeId(all[i]));
  }
  info.leader = leader();
  info.leader_epoch = leader_epoch_;
  info.partition_epoch = partition_epoch_;
  info.recovery = recovery();
  const auto unpack = [&](Word word, ReplicaList& members) {
    members.clear();
    for (size_t i = 0; extended_ && i < replica_count_; ++i) {
      if (((static_cast<uint32_t>(block()[word]) >> i) & 1) != 0) members.push_back(NodeId(all[i]));
    }
  };
  unpack(kElr, info.elr);
  unpack(kAdding, info.adding_replicas);
  unpack(kRemoving, info.removing_replicas);
  info.lossy_leader_epoch = extended_ ? block()[kLossyEpoch] : -1;
}

}  // namespace quorate::metadata
