// File: quorate/producer.h
//
// Appends records to topics inside a broker's process, without a socket or a request. The partition's leader handles
// these records exactly as it handles records from a Kafka client.
//
//   auto producer = quorate::Producer::Create(node.get(), {});
//   if (!producer.ok()) return producer.status();
//   (*producer)->Send({.topic = "orders", .key = "42", .value = "paid"}, nullptr);
//   return (*producer)->Flush(absl::Seconds(5));   // OK if the record is stored
//
// While a partition has a batch in flight, new records for that partition collect in the next batch. The producer never
// waits for a batch to fill. A missing topic is created if auto.create.topics.enable allows it.
//
// Guarantees: a record that completes with OK is stored on the replicas that `acks` requires. The records that one
// thread sends to one partition are stored in order. With idempotence, retries store no duplicates. After a leader
// change the producer retries, and fails the record only when the delivery timeout expires. OutcomeOf(status) then says
// whether the record may have been stored anyway, and the error names the last cause, such as a full disk. Within that
// timeout, the producer also waits until enough brokers have registered for a new topic.
//
// Memory is bounded: a record counts against buffer_bytes until its callback begins. When the buffer is full, Send
// waits for room, and TrySend returns kOverloaded.
//
// All methods are thread-safe, and don't block unless they say so. Each callback runs exactly once, with no lock held.
// Callbacks run on the node's apply thread, or on their own (NodeOptions::separate_client_callbacks). A callback
// may call Send. Once the node is shut down, every callback has run, and a later Send fails at once with kShuttingDown.
// The producer may outlive its node. The node's Shutdown first waits up to five seconds for the pending records and for
// a commit in flight, but at most a fifth of its deadline, and aborts an open transaction.
#ifndef QUORATE_PRODUCER_H_
#define QUORATE_PRODUCER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/consumer.h"
#include "quorate/record.h"
#include "quorate/status.h"
#include "quorate/types.h"

namespace quorate {

class Node;

// The replicas that must have a record before it counts as stored.
enum class Acks : int16_t {
  kNone = 0,    // no replica
  kLeader = 1,  // all in-sync replicas; below min.insync.replicas, the partition's leader
  kAll = -1,    // all in-sync replicas, and at least min.insync.replicas of them
};

// The compression codec of a batch. The numbers are Kafka's.
enum class RecordCompression : int8_t { kNone = 0, kGzip = 1, kSnappy = 2, kLz4 = 3, kZstd = 4 };

// How a record's key selects its partition. All producers of a topic must agree, or a key's records lose their order.
enum class Partitioner : uint8_t {
  kMurmur2,  // PartitionOfKey, as in Kafka's Java client. librdkafka agrees if it has partitioner=murmur2_random
  kCrc32,    // librdkafka's default, consistent_random. An empty key counts as no key
};

// The names in comments are those of Kafka's producer.
struct ProducerOptions {
  Acks acks = Acks::kAll;  // acks
  // enable.idempotence. If this is false, the producer doesn't retry a batch whose outcome is unknown. It fails the
  // batch's records instead.
  bool idempotence = true;
  RecordCompression compression = RecordCompression::kNone;  // compression.type
  absl::Duration delivery_timeout = absl::Minutes(2);        // delivery.timeout.ms: from Send's return on
  size_t buffer_bytes = 32u << 20;                           // buffer.memory: for records whose callback hasn't run
  size_t batch_bytes = 1'000'000;                            // batch.size, before compression
  // transactional.id. If set, records are sent only in transactions, which need Acks::kAll and idempotence.
  std::string transactional_id = {};
  absl::Duration transaction_timeout = absl::Minutes(1);  // transaction.timeout.ms, counted from the first record
  Partitioner partitioner = Partitioner::kMurmur2;
};

// A group's offsets, committed together with a transaction's records.
struct TransactionOffsets {
  std::string group_id = {};
  std::vector<std::pair<TopicPartition, Offset>> positions = {};  // the next offset to read
  // The result of Consumer::CurrentMembership, taken after the Poll that returned the input records. If the group has
  // rebalanced since then, the transaction is aborted. If you leave this field unset, that check is skipped, and an
  // outdated producer is fenced only when a newer producer uses the same transactional id. So if you leave it unset,
  // give the same transactional id to all producers that process the same input partition.
  GroupMembership member = {};
};

struct ProducerRecord {
  absl::string_view topic = {};
  // If this field is unset, the producer chooses the partition from the record's key (ProducerOptions::partitioner).
  // Records without a key are spread over the partitions.
  std::optional<int32_t> partition = {};
  std::optional<absl::string_view> key = {};
  std::optional<absl::string_view> value = {};  // unset for a tombstone in a compacted topic
  std::vector<RecordHeader> headers = {};
  std::optional<absl::Time> timestamp = {};  // in whole milliseconds; defaults to the current time
};

struct RecordPosition {
  int32_t partition = -1;
  Offset offset = kNoOffset;
  friend bool operator==(const RecordPosition&, const RecordPosition&) = default;
};

class Producer {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<RecordPosition>) &&>;
  using TransactionDone = absl::AnyInvocable<void(absl::Status) &&>;

  // `node` must be a broker, but needn't be started yet. Fails with kInvalidArgument if the node or an option is
  // unsuitable.
  static absl::StatusOr<std::unique_ptr<Producer>> Create(Node* node, ProducerOptions options);
  // The destructor fails all pending records with kShuttingDown before it returns. No callback runs afterwards. To let
  // pending records complete, call Flush first.
  // The remaining callbacks run on the destructor's thread, possibly beside the apply thread.
  virtual ~Producer() = default;

  // Copies the record. `done` gets its result. If `done` is null, the next Flush reports a failure. A later record may
  // be stored even if this one fails.
  //
  // While the buffer is full, Send blocks for up to delivery_timeout, and then fails the record with kOverloaded. Only
  // callbacks that begin make room, so don't hold a lock that they need. Send doesn't wait for room inside a callback,
  // or if the application has supplied the node's executors, as on a simulated clock.
  //
  // Each refused record queues its callback. Once thousands are queued, each further refusal blocks the caller for up
  // to a millisecond, or for up to a second once the node has stopped.
  virtual void Send(const ProducerRecord& record, Done done) = 0;

  // Blocks until all earlier records are complete and their callbacks have run. Returns the first failure since the
  // last Flush that no callback has received, or else OK. Returns kDeadlineExceeded after `timeout`, and kRefused if it
  // is called from a callback; both leave a failure to the next Flush. Don't call it on a simulated clock, which can't
  // advance while the call blocks.
  virtual absl::Status Flush(absl::Duration timeout) = 0;

  // Like Send, but never blocks, and returns a refusal such as kOverloaded directly. `done` is moved from only if the
  // result is OK.
  absl::Status TrySend(const ProducerRecord& record, Done&& done) {
    return SendOrWait(record, std::move(done), absl::ZeroDuration());
  }
  // Like TrySend, but blocks for up to `timeout` while the buffer is full. Inside a callback, SendOrWait never waits,
  // because no buffer space can be freed until that callback returns. Don't call SendOrWait on a simulated clock.
  virtual absl::Status SendOrWait(const ProducerRecord& record, Done&& done, absl::Duration timeout) = 0;

  // ---- Transactions. These calls retry each of their requests for up to delivery_timeout. PRODUCER_FENCED is fatal:
  // it means that a newer producer has taken over the transactional id. After any other error, begin a new transaction.

  // Begins a transaction. Wait until `done` has run with OK before you send records. The first BeginTransaction fences
  // earlier producers with the same transactional id, and aborts their open transaction. After a restart, begin and
  // abort an empty transaction before the first Poll, so that a transaction that was left open holds up no consumer.
  virtual void BeginTransaction(TransactionDone done) = 0;
  // Waits for the transaction's records, then commits the transaction. If a record has failed, the call aborts instead.
  // Either way, the transaction ends. After an error, OutcomeOf(status) says whether the commit may have succeeded.
  virtual void CommitTransaction(TransactionOffsets offsets, TransactionDone done) = 0;
  virtual void AbortTransaction(TransactionDone done) = 0;
};

}  // namespace quorate

#endif  // QUORATE_PRODUCER_H_
