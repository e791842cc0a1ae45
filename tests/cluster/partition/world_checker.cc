#include "cluster/partition/world_checker.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"

namespace quorate::partition {

void WorldReferee::Complain(std::string what) {
  if (violations_.size() < 10)
    violations_.push_back(absl::StrCat("at ", stage_.now().nanos() / 1'000'000, " ms: ", what));
}

Offset WorldReferee::deleted_below(int32_t leader_epoch) const {
  Offset highest;
  for (const auto& [epoch, below] : deletions_) {
    if (epoch <= leader_epoch) highest = std::max(highest, below);
  }
  return highest;
}

// Checks replica `id`'s offsets, and the records that became visible on the replica since the last check.
void WorldReferee::Check(int id) {
  WorldNode& self = stage_.node(id);
  const Replica& replica = *self.replica;
  if (replica.start() > replica.last_stable() || replica.last_stable() > replica.high_watermark() ||
      replica.high_watermark() > replica.end() || replica.durable() > replica.end()) {
    Complain(absl::StrCat("node ", id, " violates start <= last stable <= high watermark <= end, or durable <= end"));
  }
  if (!replica.open()) return;
  // A leader must have applied every DeleteRecords that was acknowledged in its own epoch or earlier. Later epochs are
  // exempt, as in Kafka. Suppose that a fenced broker still acts as the leader of epoch 4. The leader of epoch 5
  // deletes records without waiting for the fenced broker, so that broker still has them. But a client that knows epoch
  // 5 can't read them, because the fenced broker answers that client with UNKNOWN_LEADER_EPOCH.
  if (replica.role() == Replica::Role::kLeader && replica.start() < deleted_below(replica.assignment().leader_epoch)) {
    Complain(absl::StrCat("leader ", id, " exposes deleted records from offset ", replica.start().value(), " on"));
  }
  for (Offset offset = std::max(self.checked, replica.start()); offset < replica.high_watermark();) {
    const StoredBatch* batch = self.memory.At(offset);
    if (batch == nullptr) {
      Complain(absl::StrCat("node ", id, " has no batch at committed offset ", offset.value()));
      break;
    }
    const auto [known, is_new] = shown_.emplace(batch->info.base.value(), batch->record);
    if (known->second != batch->record) {
      Complain(absl::StrCat("node ", id, " has record ", batch->record, " at committed offset ", offset.value(),
                            " instead of record ", known->second));
    }
    for (const NodeId member : controller_.truth().isr) {
      const StoredBatch* there = stage_.node(member.value()).disk.At(offset);
      const bool deleted = offset < stage_.node(member.value()).disk.start;
      if (is_new && !deleted && (there == nullptr || there->record != batch->record)) {
        Complain(absl::StrCat("node ", id, " treats offset ", offset.value(),
                              " as committed, but the disk of ISR member ", member.value(), " lacks it"));
      }
    }
    offset = batch->info.end();
  }
  self.checked = std::max(self.checked, replica.high_watermark());
}

// Any ISR member may become the next leader, so it must have every committed record that hasn't been deleted.
void WorldReferee::CheckMember(NodeId member) {
  const ModelLog& disk = stage_.node(member.value()).disk;
  for (auto shown = shown_.lower_bound(disk.start.value()); shown != shown_.end(); ++shown) {
    const StoredBatch* there = disk.At(Offset(shown->first));
    if (there == nullptr || there->record != shown->second) {
      return Complain(absl::StrCat("node ", member.value(), " joined the ISR without offset ", shown->first));
    }
  }
}

void WorldReferee::CheckTheEnd() {
  for (int id = 1; id <= stage_.options.replicas; ++id) {
    const WorldNode& self = stage_.node(id);
    std::map<int, int64_t> last;  // the last sequence number of each producer
    std::set<int64_t> seen;
    for (const StoredBatch& batch : self.memory.batches) {
      if (batch.info.base < self.memory.start) continue;
      if (!seen.insert(batch.record).second) Complain(absl::StrCat("record ", batch.record, " appears twice in a log"));
      const auto& [producer, sequence] = sequence_of_[batch.record];
      const auto before = last.find(producer);
      if (before != last.end() && before->second >= sequence) {
        Complain(absl::StrCat("record ", batch.record, " of producer ", producer, " is out of order"));
      }
      last[producer] = sequence;
    }
    if (self.memory.start < deleted_below()) Complain(absl::StrCat("node ", id, " still has deleted records"));
    for (const auto& [record, offset] : acknowledged_) {
      const StoredBatch* batch = self.memory.At(offset);
      if (offset < self.memory.start) continue;
      if (batch == nullptr || batch->record != record) {
        Complain(absl::StrCat("node ", id, " lacks record ", record, ", acknowledged at ", offset.value()));
      }
    }
  }
}

void WorldReferee::OnAcknowledged(int64_t record, Offset offset) {
  const auto [known, is_new] = acknowledged_.emplace(record, offset);
  if (!is_new && known->second != offset) Complain("a record was acknowledged at two offsets");
  if (is_new) ++stage_.totals.acknowledged;
}

}  // namespace quorate::partition
