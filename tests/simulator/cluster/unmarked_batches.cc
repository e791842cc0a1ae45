#include "simulator/cluster/unmarked_batches.h"

#include <algorithm>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "broker/batches/records.h"
#include "broker/journal/file_names.h"
#include "broker/journal/wal/frame_codec.h"
#include "broker/shares/records.h"
#include "broker/transactions/records.h"

namespace quorate::cluster_simulator {

namespace {

std::set<PartitionId> ShareStatesIn(const wire::Batch& batch) {
  std::set<PartitionId> partitions;
  wire::RecordReader records(batch.records());
  while (const std::optional<wire::RecordView> record = records.Next()) {
    if (const auto key = shares::DecodeStateKey(record->key.value_or("")); key.ok()) partitions.insert(key->id);
  }
  return partitions;
}

}  // namespace

UnmarkedBatches::UnmarkedBatches(Ledger* ledger) : ledger_(ledger) {
  ledger->OnExcuse([this](RecordId id) {
    for (const auto& [loop, number] : first_dependent_[id]) first_excused_[loop] = std::min(FirstExcused(loop), number);
    for (const PartitionId& partition : share_states_[id])
      lost_share_states_[partition] = std::max(lost_share_states_[partition], id);
  });
}

void UnmarkedBatches::OnEnded(const std::string& loop, size_t transaction) {
  last_ended_[loop] = std::max(last_ended_[loop], transaction);
}

size_t UnmarkedBatches::FirstExcused(const std::string& loop) const {
  const auto found = first_excused_.find(loop);
  return found == first_excused_.end() ? SIZE_MAX : found->second;
}

std::optional<RecordId> UnmarkedBatches::LastLostShareState(const PartitionId& id) const {
  const auto found = lost_share_states_.find(id);
  return found == lost_share_states_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<RecordId> UnmarkedBatches::Identify(const std::string& path, absl::string_view bytes) {
  std::vector<RecordId> ids;
  if (IsJournalFile(path)) {
    AddJournalBatches(bytes, &ids);
  } else if (absl::StrContains(path, journal::kLogSuffix)) {
    for (PartitionHistory* partition : ledger_->LivePartitions()) {
      if (!absl::StrContains(path, absl::StrCat("/", partition->name, "/"))) continue;
      AddBatches(partition, bytes, !absl::EndsWith(path, journal::kLogSuffix), &ids);
    }
  }
  return ids;
}

void UnmarkedBatches::AddJournalBatches(absl::string_view bytes, std::vector<RecordId>* ids) {
  constexpr absl::string_view kMagic = "QRF2";
  constexpr size_t kPositionAt = 8;
  for (size_t at = bytes.find(kMagic); at != absl::string_view::npos; at = bytes.find(kMagic, at + 1)) {
    const absl::string_view frame = bytes.substr(at);
    if (frame.size() < journal::FrameHeader::kBytes) return;
    const std::optional<journal::FrameHeader> header =
        journal::FrameCodec::Peek(frame, ReadLittleEndian<uint64_t>(frame.data() + kPositionAt));
    if (!header.has_value() || header->kind != journal::FrameKind::kBatches) continue;
    for (PartitionHistory* partition : ledger_->LivePartitions()) {
      if (partition->id.topic.value() != header->key.topic || partition->id.partition != header->key.partition)
        continue;
      AddBatches(partition, frame.substr(journal::FrameHeader::kBytes, header->body_bytes), false, ids);
    }
  }
}

void UnmarkedBatches::AddBatches(PartitionHistory* partition, absl::string_view bytes, bool are_rewritten,
                                 std::vector<RecordId>* ids) {
  if (IsOrdinaryTopic(partition->topic)) return;
  constexpr size_t kMagicAt = 16;
  while (bytes.size() >= wire::kBatchHeaderBytes) {
    absl::string_view rest = bytes;
    const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);
    // Direct I/O writes whole blocks, so a write may begin in the middle of a batch.
    if (!batch.has_value() || !wire::HasRightCrc(batch->bytes)) {
      const size_t magic = bytes.find(wire::kBatchMagic, kMagicAt + 1);
      if (magic == absl::string_view::npos) return;
      bytes.remove_prefix(magic - kMagicAt);
      continue;
    }
    bytes = rest;
    const int64_t offset = batch->header.base_offset;
    const int32_t epoch = batch->header.partition_leader_epoch;
    const Key key(partition, offset, epoch, batch->header.crc);
    // Compaction changes a batch's CRC, but not what depends on the batch.
    const auto original = ids_.lower_bound({partition, offset, epoch, 0});
    if (are_rewritten && original != ids_.upper_bound({partition, offset, epoch, UINT32_MAX}))
      ids_.try_emplace(key, original->second);
    if (!ids_.contains(key)) {
      const std::vector<std::string> loops = LoopsOf(*partition, *batch);
      const bool is_share_state = partition->topic == kShareStateTopic;
      if (loops.empty() && !is_share_state) continue;
      const RecordId id = ids_[key] = ledger_->NewRecord(partition);
      if (is_share_state) share_states_[id] = ShareStatesIn(*batch);
      // A transaction's markers and final state follow the response to its EndTxn request.
      for (const std::string& loop : loops) first_dependent_[id][loop] = last_ended_[loop];
    }
    ids->push_back(ids_[key]);
  }
}

std::vector<std::string> UnmarkedBatches::LoopsOf(const PartitionHistory& partition, const wire::Batch& batch) const {
  if (partition.topic != kTransactionsTopic) {
    const auto loop = loops_by_producer_.find(batch.header.producer_id);
    if (loop == loops_by_producer_.end()) return {};
    return {loop->second};
  }
  std::vector<std::string> loops;
  wire::RecordReader records(batch.records());
  while (const std::optional<wire::RecordView> record = records.Next()) {
    if (auto loop = transactions::DecodeKey(record->key.value_or("")); loop.ok()) loops.push_back(*std::move(loop));
  }
  return loops;
}

}  // namespace quorate::cluster_simulator
