#include "simulator/cluster/transaction_ledger.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/records.h"
#include "wire/errors.h"

namespace quorate::cluster_simulator {

namespace {
std::string NameOfOutput(size_t output) { return absl::StrCat(kOutputs[output].topic, "-", kOutputs[output].index); }
}  // namespace

SentTransaction* TransactionLedger::Begin(const std::string& loop, int64_t input, std::vector<size_t> outputs) {
  transactions_.push_back({transactions_.size(), loop, input, std::move(outputs)});
  return &transactions_.back();
}

void TransactionLedger::OnEnded(SentTransaction* transaction, bool committed) {
  cluster_->report().Count(committed ? "transactions committed" : "transactions aborted");
  batches_->OnEnded(transaction->loop, transaction->number);
  (committed ? transaction->committed : transaction->aborted) = true;
  if (committed && transaction->fenced) {
    Violate(*transaction, "fenced",
            absl::StrCat("a fenced producer was wrongly allowed to commit transaction ", transaction->number));
  }
  if (transaction->committed && transaction->aborted) {
    Violate(
        *transaction, "read-committed",
        absl::StrCat("transaction ", transaction->number, " was aborted, but a read_committed consumer has read it"));
  }
}

int TransactionLedger::LeaderOf(NamedPartition partition) {
  const std::optional<TopicInfo> topic = cluster_->image().FindTopic(partition.topic);
  if (!topic.has_value()) return 0;
  const std::optional<PartitionInfo> info = cluster_->Find({topic->id, partition.index});
  return info.has_value() && info->leader != kNoNode ? info->leader.value() : 0;
}

void TransactionLedger::Violate(const SentTransaction& transaction, const std::string& property,
                                const std::string& detail) {
  if (transaction.number < batches_->FirstExcused(transaction.loop)) cluster_->report().Violate(property, detail);
}

void TransactionLedger::Rewind(size_t output) { readers_[output] = {.generation = readers_[output].generation + 1}; }

void TransactionLedger::Poll(size_t output) {
  Reader& reader = readers_[output];
  const int leader = LeaderOf(kOutputs[output]);
  if (reader.in_flight || leader == 0) return;
  reader.in_flight = true;
  wire::FetchRequest::FetchPartition wanted;
  wanted.partition = kOutputs[output].index;
  wanted.fetch_offset = reader.position;
  wanted.partition_max_bytes = reader.generation % 2 == 0 ? 1 << 20 : 700;
  wire::FetchRequest request;
  request.isolation_level = 1;
  request.topics = {{kOutputs[output].topic, Uuid(), {wanted}}};
  cluster_->Send<wire::FetchResponse>(
      leader, request, 12, absl::Seconds(1),
      [this, output, generation = reader.generation](const wire::FetchResponse* response) {
        if (generation != readers_[output].generation) return;
        readers_[output].in_flight = false;
        if (response != nullptr && !response->responses.empty())
          OnFetched(output, response->responses[0].partitions.at(0));
      });
}

// Filters batches as Kafka's consumer does. For each aborted transaction, the reader skips the producer's batches from
// the transaction's first offset up to the abort marker.
void TransactionLedger::OnFetched(size_t output, const wire::FetchResponse::PartitionData& data) {
  if (data.error_code != wire::kNone) return;
  Reader& reader = readers_[output];
  const int64_t before = reader.position;
  std::multimap<int64_t, int64_t> coming;
  for (const auto& aborted : data.aborted_transactions.value())
    coming.emplace(aborted.first_offset, aborted.producer_id);
  std::set<int64_t> hidden;
  const std::string bytes = wire::Join(data.records);
  for (absl::string_view rest = bytes; const std::optional<wire::Batch> batch = wire::TakeBatch(&rest);) {
    const wire::BatchHeader& header = batch->header;
    for (; !coming.empty() && coming.begin()->first <= header.last_offset(); coming.erase(coming.begin())) {
      hidden.insert(coming.begin()->second);
    }
    if (header.is_control()) {
      if (!wire::CommitsTransaction(*batch).value_or(true)) hidden.erase(header.producer_id);
    } else if (!hidden.contains(header.producer_id)) {
      wire::RecordReader records(batch->records());
      while (const std::optional<wire::RecordView> record = records.Next()) {
        OnRecord(output, header.base_offset + record->offset_delta, record->value.value_or(""));
      }
    }
    reader.position = std::max(reader.position, header.next_offset());
  }
  if (reader.position > before) cluster_->scheduler().OnUsefulRequest();
  reader.high_watermark = data.high_watermark;
  if (reader.position > before && reader.position < data.last_stable_offset) Poll(output);
}

void TransactionLedger::OnRecord(size_t output, int64_t offset, absl::string_view value) {
  if (value == kPlainRecord) return;
  size_t number = 0;
  if (!absl::SimpleAtoi(value, &number) || number >= transactions_.size()) {
    return cluster_->report().Violate("well-formed", NameOfOutput(output) + " serves a record that was never sent");
  }
  SentTransaction& transaction = transactions_[number];
  const std::string where = absl::StrCat(NameOfOutput(output), " shows transaction ", number, " at offset ", offset);
  if (!transaction.commit_requested || transaction.aborted)
    Violate(transaction, "read-committed", where + ", although the transaction isn't committed");
  if (transaction.fenced) Violate(transaction, "fenced", where + ", although its producer was fenced");
  if (readers_[output].offsets.try_emplace(number, offset).first->second != offset)
    Violate(transaction, "exactly-once", where + ", and also at another offset");
  transaction.committed = true;
}

std::string TransactionLedger::UnstableOutput() const {
  for (size_t output = 0; output < readers_.size(); ++output) {
    const Reader& reader = readers_[output];
    if (reader.high_watermark >= 0 && reader.position >= reader.high_watermark) continue;
    return absl::StrCat(NameOfOutput(output), " has a read_committed consumer stuck at offset ", reader.position,
                        " (high watermark ", reader.high_watermark, ")");
  }
  return "";
}

std::string TransactionLedger::PartialTransaction(const std::string& loop,
                                                  std::optional<int64_t> committed_offset) const {
  int64_t next_input = 0;
  for (const SentTransaction& transaction : transactions_) {
    if (transaction.loop != loop || !transaction.committed) continue;
    if (transaction.number >= batches_->FirstExcused(loop)) break;
    for (const size_t output : transaction.outputs) {
      if (readers_[output].offsets.contains(transaction.number)) continue;
      return absl::StrCat(NameOfOutput(output), " lacks the committed transaction ", transaction.number);
    }
    if (transaction.input == next_input++) continue;
    return absl::StrCat("transaction ", transaction.number, " consumed input offset ", transaction.input,
                        " instead of ", next_input - 1);
  }
  if (committed_offset.value_or(next_input) == next_input) return "";
  return absl::StrCat(loop, " has committed the outputs of ", next_input, " inputs, but its committed input offset is ",
                      *committed_offset);
}

}  // namespace quorate::cluster_simulator
