#include "node/transfer/replica_importer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/batches/records.h"
#include "broker/coordinator/coordinators.h"
#include "broker/journal/catalog/catalog.h"
#include "broker/journal/errors.h"
#include "broker/journal/import/kafka_files.h"
#include "broker/journal/routing_journal.h"
#include "broker/replicas/batch_walk.h"
#include "broker/transactions/records.h"
#include "cluster/partition/producers.h"
#include "node/transfer/import_checks.h"
#include "quorate/migration.h"
#include "quorate/status.h"
#include "wire/writer.h"

namespace quorate::node {
namespace {

// Rewrites a batch of __transaction_state, so that it names the producers as the imported partitions do. This cluster's
// coordinators then finish the transactions that Kafka had decided, and abort the undecided ones when they time out.
absl::StatusOr<std::string> WithImportedProducers(const wire::Batch& batch) {
  std::string memory;
  const absl::StatusOr<absl::string_view> records = wire::DecompressRecords(batch, &memory);
  if (!records.ok()) return records.status();
  wire::Writer all;
  wire::RecordReader reader(*records);
  while (std::optional<wire::RecordView> record = reader.Next()) {
    std::string value;
    if (record->value.has_value()) {
      absl::StatusOr<transactions::Transaction> state = transactions::DecodeValue(*record->value);
      if (!state.ok()) return state.status();
      for (int64_t* id : {&state->producer_id, &state->previous_producer_id, &state->next_producer_id})
        *id = journal::ImportedProducerId(*id);
      value = transactions::EncodeValue(*state);
      record->value = value;
    }
    wire::Writer one;
    one.Int(int8_t{0});  // the attributes
    one.ZigZag(record->timestamp_delta);
    one.ZigZag(record->offset_delta);
    wire::WriteNullable(record->key, &one);
    wire::WriteNullable(record->value, &one);
    one.ZigZag(0);  // the number of headers
    wire::WriteNullable(one.own(), &all);
  }
  if (!reader.ok()) return journal::CorruptionError(broker::kTransactionsTopic, "a record is malformed");
  std::string bytes = absl::StrCat(batch.bytes.substr(0, wire::kBatchHeaderBytes), all.own());
  wire::BatchHeader header = batch.header;
  header.attributes = static_cast<int16_t>(header.attributes & ~wire::kCompressionBits);
  header.batch_length = static_cast<int32_t>(bytes.size() - wire::kBatchLengthEnd);
  header.crc = wire::CrcOf(header, all.own());
  wire::WriteBatchHeader(header, bytes.data());
  return bytes;
}

void ObserveImported(const wire::Batch& batch, Offset committed, partition::Producers* producers) {
  // No client of this cluster uses the imported producer ids, so only their transactions matter.
  if (!batch.header.is_transactional()) return;
  const std::vector<BufferSlice> slices = {BufferSlice{nullptr, batch.bytes}};
  broker::BatchWalk walk(slices);
  wire::BatchHeader header;
  if (walk.Next(&header)) producers->Observe(broker::ToInfo(header, walk), std::max<int64_t>(header.max_timestamp, 0));
  producers->OnHighWatermark(committed);
}

}  // namespace

ReplicaImporter::ReplicaImporter(const StoppedNode* node) : node_(*node) {
  for (const journal::DirectoryState& directory : node_.journal()->Directories()) {
    Disk disk{directory.path, 0, directory.partitions.size()};
    for (const journal::KnownPartition& known : directory.partitions) {
      disk.bytes += known.bytes;
      stored_[known.key] = {disks_.size(), known.end, known.newest_epoch >= Epoch(0)};
    }
    // An interrupted import may have left a large copy on another disk than the next attempt uses.
    journal::RemoveCopy(node_.files(), disk.path).IgnoreError();
    disks_.push_back(std::move(disk));
  }
}

std::optional<Offset> ReplicaImporter::EndOf(const LocalReplica& replica) const {
  const auto stored = stored_.find(replica.key);
  if (stored == stored_.end()) return std::nullopt;
  const bool is_used = stored->second.end > Offset(0) || (stored->second.has_epoch && AwaitsImport(replica.info));
  return is_used ? std::optional(stored->second.end) : std::nullopt;
}

// Of the disks with enough room, a log goes to the one with the fewest bytes, and an empty log to the one with the
// fewest partitions.
absl::StatusOr<size_t> ReplicaImporter::ChooseDisk(const LocalReplica& replica, uint64_t bytes) const {
  const auto stored = stored_.find(replica.key);
  const auto load = [&](size_t i) {
    const bool has_it = stored != stored_.end() && stored->second.disk == i;
    return std::pair(bytes == 0 ? 0 : disks_[i].bytes, disks_[i].partitions - (has_it ? 1 : 0));
  };
  const uint64_t needed = bytes + node_.options().broker.reserve_bytes;
  std::optional<size_t> best;
  std::string shortages;
  for (size_t i = 0; i < disks_.size(); ++i) {
    const uint64_t free = node_.files()->FreeBytes(disks_[i].path).value_or(needed);
    if (free < needed) {
      absl::StrAppend(&shortages, shortages.empty() ? "" : ", and ", disks_[i].path, " has ", free, " free");
    } else if (!best.has_value() || load(i) < load(*best)) {
      best = i;
    }
  }
  if (best.has_value()) return *best;
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("copying the records needs ", needed,
                                " bytes including quorate.data.reserve.bytes, but ", shortages));
}

absl::Status ReplicaImporter::Install(const LocalReplica& replica, size_t disk, const journal::CopiedLog& copy) {
  journal::Journal* journal = node_.journal();
  absl::Status status;
  if (const auto stored = stored_.find(replica.key); stored != stored_.end()) {
    --disks_[stored->second.disk].partitions;
    // The running node placed the empty log before its size was known.
    if (stored->second.disk != disk)
      status = AwaitJournal([&](auto done) { journal->Remove(replica.key, std::move(done)); });
  }
  ++disks_[disk].partitions;
  disks_[disk].bytes += copy.bytes;
  const auto create = [&](journal::Journal::Done done) {
    auto* several = journal::RoutingJournal::Recognize(journal);
    if (several == nullptr) return journal->Create(replica.key, replica.topic, std::move(done));
    several->CreateIn(disks_[disk].path, replica.key, replica.topic, std::move(done));
  };
  if (status.ok()) status = AwaitJournal(create);
  if (status.ok()) status = AwaitJournal([&](auto done) { journal->Import(replica.key, copy, std::move(done)); });
  return status;
}

absl::StatusOr<ImportedPartition> ReplicaImporter::Import(const LocalReplica& replica, const PartitionImport& job) {
  if (const Offset end = EndOf(replica).value_or(Offset(0)); end > Offset(0)) {
    return journal::InvalidError(
        absl::StrCat(replica.name, " has records here, or had some: its next offset is ", end.value(),
                     ". You can import only into a partition that never had records. Import into another topic; or, if "
                     "nobody needs this one's records, delete it and create it anew"));
  }
  ImportChecks checks(node_, replica, job);
  if (absl::Status status = checks.CheckTarget(); !status.ok()) return status;
  const absl::StatusOr<uint64_t> bytes = journal::SourceBytes(node_.files(), job.directory);
  if (!bytes.ok()) return bytes.status();
  const absl::StatusOr<size_t> disk = ChooseDisk(replica, *bytes);
  if (!disk.ok()) return disk.status();
  const auto watermark = journal::ReadKafkaCheckpoint(node_.files(), job.directory, journal::kKafkaWatermarksName);
  if (!watermark.ok()) return watermark.status();

  partition::Producers producers;
  journal::LogCopy copying{.files = node_.files(), .from = job.directory, .data_directory = disks_[*disk].path};
  copying.on_progress = job.on_progress;
  copying.keeps_epochs = AwaitsImport(replica.info);
  const Offset committed = copying.keeps_epochs ? watermark->offset : Offset(INT64_MAX);
  copying.on_batch = [&](const wire::Batch& batch) { ObserveImported(batch, committed, &producers); };
  if (replica.topic == broker::kTransactionsTopic) copying.rewrite = WithImportedProducers;
  const absl::StatusOr<journal::CopiedLog> copy = journal::CopyLog(copying);
  absl::Status status = copy.status();
  if (status.ok()) status = checks.CheckCopy(*copy, producers.OldestOpenSinceMs().has_value());
  if (status.ok()) status = Install(replica, *disk, *copy);
  if (!status.ok()) {
    journal::RemoveCopy(node_.files(), copying.data_directory).IgnoreError();
    return status;
  }
  // The producer snapshot needs only the open and aborted transactions.
  producers.Expire(/*now_ms=*/INT64_MAX, /*after_ms=*/0);
  const std::string snapshot = producers.Encode(journal::kProducerSnapshotBytesMax);
  if (snapshot.size() <= journal::kProducerSnapshotBytesMax) {  // without a snapshot, the broker replays the log
    status = AwaitJournal(
        [&](auto done) { node_.journal()->SaveProducerSnapshot(replica.key, copy->end, snapshot, std::move(done)); });
    if (!status.ok()) return status;
  }
  ImportedPartition result{copy->start,           copy->end,         copy->batches,       copy->bytes,
                           replica.info.replicas, checks.warnings(), copying.keeps_epochs};
  std::erase(result.other_replicas, node_.options().id);
  return result;
}

}  // namespace quorate::node
