// Follows every batch that a transaction depends on: its records, its markers, its offset commits and its coordinator's
// state. Brokers write most of these by themselves, so they can't contain a marker such as "<record 0000042>". Instead,
// the batches are recognized in the bytes that the disks get, and each counts as one record of the Ledger.
//
// If faults destroy every copy of such a batch, its transaction loses its guarantees. So do the later transactions of
// that transactional id, because they build on the lost sequence number, marker or state.
//
// The batches of a share group's state are followed in the same way.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_UNMARKED_BATCHES_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_UNMARKED_BATCHES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "broker/batches/record_batch.h"
#include "simulator/cluster/disk.h"
#include "simulator/cluster/ledger.h"

namespace quorate::cluster_simulator {

class UnmarkedBatches final : public BatchWatcher {
 public:
  explicit UnmarkedBatches(Ledger* ledger);

  void OnProducerId(const std::string& loop, int64_t producer_id) { loops_by_producer_[producer_id] = loop; }
  void OnEnded(const std::string& loop, size_t transaction);
  // The number of the loop's first transaction without guarantees, or SIZE_MAX.
  [[nodiscard]] size_t FirstExcused(const std::string& loop) const;
  // The newest excused batch that holds the share group's state in this partition.
  [[nodiscard]] std::optional<RecordId> LastLostShareState(const PartitionId& id) const;

  std::vector<RecordId> Identify(const std::string& path, absl::string_view bytes) override;
  void OnStored(int broker, RecordId id) override { ledger_->OnBatchStored(broker, id); }

 private:
  using Transactions = std::map<std::string, size_t>;  // a transaction's number for each loop
  // The partition, the base offset, the leader epoch and the CRC.
  using Key = std::tuple<const PartitionHistory*, int64_t, int32_t, uint32_t>;

  void AddJournalBatches(absl::string_view bytes, std::vector<RecordId>* ids);
  void AddBatches(PartitionHistory* partition, absl::string_view bytes, bool are_rewritten, std::vector<RecordId>* ids);
  [[nodiscard]] std::vector<std::string> LoopsOf(const PartitionHistory& partition, const wire::Batch& batch) const;

  Ledger* const ledger_;
  std::map<int64_t, std::string> loops_by_producer_;
  std::map<Key, RecordId> ids_;
  std::map<RecordId, Transactions> first_dependent_;
  std::map<RecordId, std::set<PartitionId>> share_states_;  // the partitions whose states each batch holds
  std::map<PartitionId, RecordId> lost_share_states_;
  Transactions last_ended_;
  Transactions first_excused_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_UNMARKED_BATCHES_H_
