#include "broker/coordinator/coordinator_loader.h"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/batches/record_batch.h"
#include "broker/batches/records.h"
#include "broker/replicas/batch_walk.h"
#include "quorate/status.h"

namespace quorate::broker {

// These types aren't in an anonymous namespace, because lambdas inside the exported template LoadCoordinator capture
// them.

// A record that is held back, because its transaction is still open and may yet abort.
struct HeldRecord {
  int64_t offset = 0;
  std::optional<std::string> value;
};

template <typename Coordinator>
struct CoordinatorLoad {
  Loaded<Coordinator> loaded;
  absl::Status status;
  std::shared_ptr<const std::atomic<bool>> cancelled;
  // The records of open transactions: producer id → key → newest record.
  std::map<int64_t, std::map<std::string, HeldRecord, std::less<>>> open;
  std::map<int64_t, int16_t> epochs;  // producer id → producer epoch of its open transaction

  void ReplayRecord(int64_t offset, std::optional<absl::string_view> key, std::optional<absl::string_view> value);
  absl::Status ReplayBatch(const wire::BatchHeader& header, const BatchWalk& walk);
  void EndTransaction(const wire::BatchHeader& header, const BatchWalk& walk);
  void DropIfMarkerIsLost(const wire::BatchHeader& header);
  void ReplayOpenTransactions();
  void Count(int64_t offset, const absl::Status& replayed);
};

template <typename Coordinator>
void CoordinatorLoad<Coordinator>::ReplayRecord(int64_t offset, std::optional<absl::string_view> key,
                                                std::optional<absl::string_view> value) {
  // An open transaction may hold an older record with the same key. Drop the older record. If it were kept, the loader
  // would apply it when the transaction commits, and it would overwrite this newer record.
  for (auto transaction = open.begin(); key.has_value() && transaction != open.end(); ++transaction) {
    const auto older = transaction->second.find(*key);
    if (older != transaction->second.end() && older->second.offset < offset) transaction->second.erase(older);
  }
  const absl::Status replayed = key.has_value()
                                    ? loaded.coordinator->Replay(*key, value)
                                    : MakeError(Reason::kCorruption, Outcome::kNotApplied, "the record has no key");
  Count(offset, replayed);
}

template <typename Coordinator>
void CoordinatorLoad<Coordinator>::Count(int64_t offset, const absl::Status& replayed) {
  ++loaded.records;
  if (replayed.ok()) return;
  if (loaded.unreadable++ == 0) loaded.first_reason = absl::StrCat("offset ", offset, ": ", replayed.message());
}

template <typename Coordinator>
absl::Status CoordinatorLoad<Coordinator>::ReplayBatch(const wire::BatchHeader& header, const BatchWalk& walk) {
  std::string batch;
  if (absl::Status read = walk.ReadBatch(&batch); !read.ok()) return read;
  std::string memory;
  const absl::StatusOr<absl::string_view> records = wire::DecompressRecords({header, batch}, &memory);
  if (!records.ok()) return records.status();
  wire::RecordReader reader(*records);
  while (const std::optional<wire::RecordView> record = reader.Next()) {
    const int64_t offset = header.base_offset + record->offset_delta;
    if (header.is_transactional() && record->key.has_value()) {
      epochs[header.producer_id] = header.producer_epoch;
      HeldRecord& held = open[header.producer_id][std::string(*record->key)];
      held.offset = offset;
      held.value.reset();
      if (record->value.has_value()) held.value = std::string(*record->value);
    } else {
      ReplayRecord(offset, record->key, record->value);
    }
  }
  if (reader.ok()) return absl::OkStatus();
  return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                   absl::StrCat("the batch at offset ", header.base_offset, " has an incomplete record"));
}

template <typename Coordinator>
void CoordinatorLoad<Coordinator>::EndTransaction(const wire::BatchHeader& header, const BatchWalk& walk) {
  const auto transaction = open.extract(header.producer_id);
  epochs.erase(header.producer_id);
  if (transaction.empty() || ToInfo(header, walk).marker != partition::Marker::kCommit) return;
  for (const auto& [key, held] : transaction.mapped()) ReplayRecord(held.offset, key, held.value);
}

template <typename Coordinator>
void CoordinatorLoad<Coordinator>::DropIfMarkerIsLost(const wire::BatchHeader& header) {
  const auto epoch = epochs.find(header.producer_id);
  if (epoch != epochs.end() && wire::FollowsLostMarker(header.producer_epoch, header.is_control(), epoch->second))
    open.erase(header.producer_id);
}

template <typename Coordinator>
void CoordinatorLoad<Coordinator>::ReplayOpenTransactions() {
  std::map<int64_t, std::tuple<int64_t, absl::string_view, absl::string_view>> by_offset;
  for (const auto& [producer_id, records] : open) {
    for (const auto& [key, held] : records) {
      if (held.value.has_value()) by_offset.try_emplace(held.offset, producer_id, key, *held.value);
    }
  }
  for (const auto& [offset, record] : by_offset) {
    const auto& [producer_id, key, value] = record;
    Count(offset, loaded.coordinator->ReplayPending(producer_id, key, value));
  }
}

template <typename Coordinator>
void LoadCoordinator(journal::Journal* journal, journal::PartitionKey key, Offset start, Offset end,
                     std::unique_ptr<Coordinator> coordinator, std::shared_ptr<const std::atomic<bool>> cancelled,
                     absl::AnyInvocable<void(absl::StatusOr<Loaded<Coordinator>>) &&> done, bool skips_damage) {
  auto load = std::make_shared<CoordinatorLoad<Coordinator>>();
  load->loaded.coordinator = std::move(coordinator);
  load->cancelled = std::move(cancelled);
  std::function<void(journal::OffsetRange)> on_skip;
  if (skips_damage) {
    on_skip = [load](journal::OffsetRange range) {
      load->loaded.skipped.push_back(range);
      // The skipped range may hold abort markers for the open transactions. Drop those transactions, so that a later
      // commit marker doesn't apply their records.
      load->open.clear();
    };
  }
  WalkLog(
      journal, key, start, end,
      [load](const wire::BatchHeader& header, const BatchWalk& walk) {
        load->DropIfMarkerIsLost(header);
        if (load->cancelled->load(std::memory_order_relaxed)) {
          load->status = absl::CancelledError("the coordinator cancelled the load");
        } else if (header.is_control()) {
          load->EndTransaction(header, walk);
        } else {
          load->status = load->ReplayBatch(header, walk);
        }
        return load->status.ok();
      },
      [load, done = std::move(done)](absl::Status status) mutable {
        if (status.ok()) status = load->status;
        if (!status.ok()) return std::move(done)(std::move(status));
        if constexpr (std::is_same_v<Coordinator, groups::Coordinator>) load->ReplayOpenTransactions();
        std::move(done)(std::move(load->loaded));
      },
      std::move(on_skip));
}

template void LoadCoordinator(journal::Journal*, journal::PartitionKey, Offset, Offset,
                              std::unique_ptr<groups::Coordinator>, std::shared_ptr<const std::atomic<bool>>,
                              absl::AnyInvocable<void(absl::StatusOr<Loaded<groups::Coordinator>>) &&>, bool);
template void LoadCoordinator(journal::Journal*, journal::PartitionKey, Offset, Offset,
                              std::unique_ptr<transactions::Coordinator>, std::shared_ptr<const std::atomic<bool>>,
                              absl::AnyInvocable<void(absl::StatusOr<Loaded<transactions::Coordinator>>) &&>, bool);
template void LoadCoordinator(journal::Journal*, journal::PartitionKey, Offset, Offset,
                              std::unique_ptr<shares::Coordinator>, std::shared_ptr<const std::atomic<bool>>,
                              absl::AnyInvocable<void(absl::StatusOr<Loaded<shares::Coordinator>>) &&>, bool);

}  // namespace quorate::broker
