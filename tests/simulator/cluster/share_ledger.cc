#include "simulator/cluster/share_ledger.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "config/option_fields.h"

namespace quorate::cluster_simulator {

int ShareLedger::delivery_limit() const {
  return static_cast<int>(
      config::BrokerNumber(cluster_->plan().options.properties, "group.share.delivery.count.limit"));
}

// Whether the record has a confirmed acknowledgement that must hold. Each batch has a partition's whole state, and
// replaces the earlier ones. So the acknowledgement is in the batches that were written after its request.
bool ShareLedger::Stands(const Record& record, const PartitionId& id) const {
  if (record.confirmed_at == 0) return false;
  const std::optional<RecordId> lost = batches_->LastLostShareState(id);
  if (!lost.has_value()) return true;
  const auto batch = records_.find(*lost);
  return batch != records_.end() && batch->second.noted_at <= record.requested_at;
}

uint64_t ShareLedger::Now() {
  ++now_;
  for (const PartitionHistory* history : ledger_->LivePartitions()) {
    Partition& partition = partitions_[history->id];
    for (; partition.known_records < history->records.size(); ++partition.known_records) {
      Record& record = records_[history->records[partition.known_records]];
      record.noted_at = now_;
      record.blind_fetches = partition.blind_fetches;
    }
  }
  return now_;
}

void ShareLedger::OnDelivered(const Delivery& delivery, uint64_t requested_at) {
  Now();
  Report& report = cluster_->report();
  report.Count("shared records delivered");
  Record& record = records_[delivery.id];
  // After an excused loss, its producer may have written the record again, or a returning replica may have brought it.
  const bool was_lost =
      std::exchange(record.excuses, ledger_->ExcusesOf(delivery.id)) != ledger_->ExcusesOf(delivery.id);
  if (std::exchange(record.offset, delivery.offset) != delivery.offset || was_lost || ledger_->IsExcused(delivery.id)) {
    record.confirmed_at = 0;
  }
  const std::string what =
      absl::StrCat(delivery.partition->name, " delivers offset ", delivery.offset, " with the count ", delivery.count);
  if (delivery.count < 1 || delivery.count > delivery_limit()) report.Violate("counts-rise", what);
  if (Stands(record, delivery.partition->id) && record.confirmed_at < requested_at) {
    if (record.is_finished) report.Violate("accept-stands", what + ", although it is finished");
    if (delivery.count <= record.confirmed_deliveries) {
      report.Violate("counts-rise",
                     absl::StrCat(what, ", after the release of delivery ", record.confirmed_deliveries));
    }
  }
  record.deliveries = std::max<int>(record.deliveries, delivery.count);
  record.blind_fetches = partitions_[delivery.partition->id].blind_fetches;
}

void ShareLedger::OnAcknowledging(const Delivery& delivery, shares::Acknowledgement type) {
  if (type == shares::Acknowledgement::kAccept || type == shares::Acknowledgement::kReject) {
    records_[delivery.id].may_be_finished = true;
  }
}

void ShareLedger::OnConfirmed(const Delivery& delivery, shares::Acknowledgement type, uint64_t requested_at) {
  const uint64_t now = Now();
  Record& record = records_[delivery.id];
  if (record.offset != delivery.offset || type == shares::Acknowledgement::kRenew) return;
  cluster_->report().Count("acknowledgements confirmed");
  if (Stands(record, delivery.partition->id) && record.is_finished) return;
  record.requested_at = requested_at;
  record.confirmed_at = now;
  record.confirmed_deliveries = delivery.count;
  record.is_finished = type != shares::Acknowledgement::kRelease || delivery.count == delivery_limit();
}

std::string ShareLedger::Undelivered(const PartitionHistory& partition) {
  Now();
  const int blind_fetches = partitions_[partition.id].blind_fetches;
  for (const auto& [offset, id] : partition.by_offset) {
    const Record& record = records_[id];
    if (record.may_be_finished || ledger_->MayBeAbsent(id)) continue;
    // One fetch that was given up earlier may have arrived late.
    const int unseen = blind_fetches - record.blind_fetches + (blind_fetches > 0 ? 1 : 0);
    if (record.deliveries + unseen >= delivery_limit()) continue;
    return absl::StrCat(partition.name, " has delivered offset ", offset, " only ", record.deliveries, " times");
  }
  return "";
}

}  // namespace quorate::cluster_simulator
