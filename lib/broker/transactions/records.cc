#include "broker/transactions/records.h"

#include <array>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "wire/codec.h"
#include "wire/fields.h"

namespace quorate::transactions {
namespace {

constexpr std::array<absl::string_view, 8> kStateNames = {"Empty",        "Ongoing",          "PrepareCommit",
                                                          "PrepareAbort", "CompleteCommit",   "CompleteAbort",
                                                          "Dead",         "PrepareEpochFence"};

constexpr int16_t kKeyType = 0;
constexpr int16_t kValueVersion = 1;  // the first version that has tagged fields
// Kafka keeps LastProducerEpoch only in memory and defines no tag for it. quorate stores it under this private tag.
// Kafka can still read the record, because it skips unknown tags.
constexpr uint32_t kLastProducerEpochTag = 10'000;

struct StoredKey {
  std::string transactional_id;
};

struct StoredTopic {
  std::string name;
  std::vector<int32_t> partitions;
};

struct StoredValue {
  // The record stores transaction.state in `status`, and transaction.partitions in `topics`.
  Transaction transaction;
  int8_t status = 0;
  std::optional<std::vector<StoredTopic>> topics;
  int16_t next_producer_epoch = -1;
};

void Describe(wire::Fields& f, StoredKey& m) { f("TransactionalId", m.transactional_id); }

void Describe(wire::Fields& f, StoredTopic& m) {
  f("Topic", m.name);
  f("PartitionIds", m.partitions);
}

void Describe(wire::Fields& f, StoredValue& m) {
  f("ProducerId", m.transaction.producer_id);
  f("ProducerEpoch", m.transaction.producer_epoch);
  f("TransactionTimeoutMs", m.transaction.timeout_ms);
  f("TransactionStatus", m.status);
  f("TransactionPartitions", m.topics);
  f("TransactionLastUpdateTimestampMs", m.transaction.update_ms);
  f("TransactionStartTimestampMs", m.transaction.start_ms);
  f("PreviousProducerId", m.transaction.previous_producer_id, wire::Tag(0).Default(-1));
  f("NextProducerId", m.transaction.next_producer_id, wire::Tag(1).Default(-1));
  f("ClientTransactionVersion", m.transaction.client_version, wire::Tag(2));
  f("NextProducerEpoch", m.next_producer_epoch, wire::Tag(3).Default(-1));
  f("LastProducerEpoch", m.transaction.last_producer_epoch, wire::Tag(kLastProducerEpochTag).Default(-1));
}

absl::Status Unreadable(absl::string_view what) {
  return absl::DataLossError(absl::StrCat("__transaction_state: ", what));
}

}  // namespace

absl::string_view NameOf(State state) { return kStateNames[static_cast<size_t>(state)]; }

std::optional<State> StateNamed(absl::string_view name) {
  for (size_t i = 0; i < kStateNames.size(); ++i) {
    if (kStateNames[i] == name) return static_cast<State>(i);
  }
  return std::nullopt;
}

std::string EncodeKey(absl::string_view transactional_id) {
  const StoredKey key{std::string(transactional_id)};
  wire::Writer out;
  out.Int(kKeyType);
  wire::WriteFields(wire::ValueOf(key), 0, false, &out);
  return std::string(out.own());
}

std::string EncodeValue(const Transaction& transaction) {
  StoredValue value;
  value.transaction = transaction;
  value.status = static_cast<int8_t>(transaction.state);
  if (transaction.state != State::kEmpty) value.topics.emplace();
  for (const auto& [name, partitions] : transaction.partitions) {
    if (value.topics.has_value()) value.topics->push_back({name, {partitions.begin(), partitions.end()}});
  }
  wire::Writer out;
  out.Int(kValueVersion);
  wire::WriteFields(wire::ValueOf(value), kValueVersion, true, &out);
  return std::string(out.own());
}

absl::StatusOr<std::string> DecodeKey(absl::string_view key) {
  wire::Reader in(key);
  const auto type = in.Int<int16_t>();
  if (in.ok() && type != kKeyType) return Unreadable(absl::StrCat("a key has the unknown type ", type));
  StoredKey fields;
  wire::ReadFields(wire::ValueOf(fields), 0, false, &in);
  if (!in.ok()) return Unreadable("a key is truncated");
  return std::move(fields.transactional_id);
}

absl::StatusOr<Transaction> DecodeValue(absl::string_view value) {
  wire::Reader in(value);
  const auto version = in.Int<int16_t>();
  if (version < 0 || version > kValueVersion)
    return Unreadable(absl::StrCat("a value has the unknown version ", version));
  StoredValue fields;
  wire::ReadFields(wire::ValueOf(fields), version, version == kValueVersion, &in);
  if (!in.ok()) return Unreadable("a value is truncated");
  if (fields.status < 0 || fields.status > static_cast<int8_t>(State::kCompleteAbort)) {
    return Unreadable(absl::StrCat("a value has the unknown state ", fields.status));
  }
  Transaction& transaction = fields.transaction;
  transaction.state = static_cast<State>(fields.status);
  for (const StoredTopic& topic : fields.topics.value_or(std::vector<StoredTopic>())) {
    transaction.partitions[topic.name].insert(topic.partitions.begin(), topic.partitions.end());
  }
  return std::move(transaction);
}

}  // namespace quorate::transactions
