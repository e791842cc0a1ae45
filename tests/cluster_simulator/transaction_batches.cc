#include "cluster_simulator/transaction_batches.h"

#include <algorithm>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "journal/file_names.h"
#include "journal/wal/frame_codec.h"
#include "transactions/records.h"
#include "wire/records.h"

namespace quorate::cluster_simulator {

TransactionBatches::TransactionBatches(Ledger* ledger) : ledger_(ledger) {
  ledger->OnExcuse([this](RecordId id) {
    for (const auto& [loop, number] : first_dependent_[id]) first_excused_[loop] = std::min(FirstExcused(loop), number);
  });
}

void TransactionBatches::OnEnded(const std::string& loop, size_t transaction) {
  last_ended_[loop] = std::max(last_ended_[loop], transaction);
}

size_t TransactionBatches::FirstExcused(const std::string& loop) const {
  const auto found = first_excused_.find(loop);
  return found == first_excused_.end() ? SIZE_MAX : found->second;
}

std::vector<RecordId> TransactionBatches::Identify(const std::string& path, absl::string_view bytes) {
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

void TransactionBatches::AddJournalBatches(absl::string_view bytes, std::vector<RecordId>* ids) {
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

void TransactionBatches::AddBatches(PartitionHistory* partition, absl::string_view bytes, bool are_rewritten,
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
      if (loops.empty()) continue;
      const RecordId id = ids_[key] = ledger_->NewRecord(partition);
      // A transaction's markers and final state follow the response to its EndTxn request.
      for (const std::string& loop : loops) first_dependent_[id][loop] = last_ended_[loop];
    }
    ids->push_back(ids_[key]);
  }
}

std::vector<std::string> TransactionBatches::LoopsOf(const PartitionHistory& partition,
                                                     const wire::Batch& batch) const {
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
