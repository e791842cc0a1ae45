// File: broker/transactions/coordinator.h
//
// Coordinates the transactional ids of one partition of __transaction_state (KIP-98, KIP-890). Like the group
// coordinator (broker/groups/coordinator.h), it does no I/O: each call returns Effects for the caller to carry out. The
// coordinator changes its state in memory before the records for that change are committed, so the change can still be
// lost. The caller must therefore hold back each response, and each commit or abort marker, until all earlier records
// are committed.
//
//   Empty, Complete… → Ongoing     the first partition is added
//   Ongoing → Prepare…             EndTxn arrives, the transaction times out, or a new producer takes over the id
//   Prepare… → Complete…           every partition has its marker
//
// If a request arrives while a transaction's markers are being written, the request waits briefly for the markers.
// Kafka instead refuses the request at once with CONCURRENT_TRANSACTIONS, and the client retries after a backoff.
// Waiting is faster, because writing the markers usually takes much less time than the client's backoff.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_TRANSACTIONS_COORDINATOR_H_
#define QUORATE_BROKER_TRANSACTIONS_COORDINATOR_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/transactions/records.h"
#include "broker/transactions/requests.h"
#include "config/property_defaults.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::transactions {

struct Options {
  absl::Duration timeout_max = BrokerOptions{}.transaction_timeout_max;
  absl::Duration id_expiration = BrokerOptions{}.transactional_id_expiration;
  size_t ids_max = 100'000;  // at this limit, the id that has been idle longest expires early
  absl::Duration markers_wait = absl::Milliseconds(250);
  // Beyond this state_bytes(), new ids are refused, and so are further partitions of transactions.
  uint64_t state_bytes_max = UINT64_MAX;
  // The partitions of all open transactions may always take this much. Each transaction adds its partitions anew, so
  // known producers would otherwise stop at the limit.
  uint64_t partition_bytes_min = 256u << 10;
  // Beyond this state_bytes(), ids that have been idle for `eviction_age` expire early, the oldest first (K-T240).
  uint64_t pressure_bytes = UINT64_MAX;
  absl::Duration eviction_age = config::defaults::kTransactionalIdEviction;
};

struct Now {
  Instant time;                       // for timeouts
  int64_t wall_ms = 0;                // for records
  int64_t expiry_ms_max = INT64_MAX;  // earlier than wall_ms while the wall clock is in doubt

  [[nodiscard]] int64_t expiry_ms() const { return wall_ms < expiry_ms_max ? wall_ms : expiry_ms_max; }
};

struct Record {
  std::string key;
  std::optional<std::string> value;  // nullopt for a tombstone
};

struct Reply {
  uint64_t token = 0;
  Response response;
  // If set, the caller must confirm that this broker still leads the partition before sending the response. Otherwise a
  // deposed coordinator could report a commit or a fatal error from stale state. A request that appends a record needs
  // no such check, because only the current leader can commit that record.
  bool needs_leader_check = false;
};

// Asks the caller to write a transaction's marker to all its partitions, and then to call OnMarkersWritten (K-T7).
struct Markers {
  std::string transactional_id;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  bool commit = false;
  bool bumps_epoch = false;  // if true, producer_epoch is already bumped, and the next transaction may use it
  TopicPartitions partitions = {};
};

struct Effects {
  std::vector<Record> append;  // records to append to the log as one batch
  // Responses and markers must wait until all records so far are committed.
  std::vector<Reply> responses;
  std::vector<Markers> markers;
  std::vector<std::string> timed_out;  // the ids whose transactions timed out, for the caller to log
  size_t producer_ids_wanted = 0;      // the caller must call OnProducerId this many times
  bool ids_limit_reached = false;      // a new transactional id arrived while Options::ids_max ids existed
  bool bytes_limit_reached = false;    // Options::state_bytes_max has refused a request
  bool has_evicted = false;            // see Options::pressure_bytes
};

class Coordinator {
 public:
  explicit Coordinator(const Options& options) : options_(options) {}

  // ---- Before Start: call Replay for each record of the log, in order. It fails if it can't decode the record. ----
  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value);
  // Resumes the previous coordinator's work. For each transaction in a Prepare state, Start asks the caller to write
  // the markers again. Each ongoing transaction gets the rest of its timeout.
  void Start(Now now, MetadataImagePtr image, Effects* out);

  // ---- After Start ----
  // Produces exactly one Reply that carries `token`. The Reply may appear in the Effects of a later call.
  void Handle(Now now, const Caller& caller, uint64_t token, Request request, Effects* out);
  void OnMarkersWritten(Now now, const std::string& transactional_id, Effects* out);
  // Supplies a producer id that has never been used, or -1 if none is available now.
  void OnProducerId(Now now, int64_t id, Effects* out);
  void OnMetadata(Now now, MetadataImagePtr image, Effects* out);
  void OnTime(Now now, Effects* out);
  [[nodiscard]] Instant next_deadline() const;
  // Replaces Options::state_bytes_max, for the events that follow.
  void SetStateBytesMax(uint64_t bytes) { options_.state_bytes_max = bytes; }
  void SetPressureBytes(uint64_t bytes) { options_.pressure_bytes = bytes; }
  // An estimate of the memory that the ids and their partitions take.
  [[nodiscard]] uint64_t state_bytes() const { return id_bytes_ + partition_bytes_; }

 private:
  struct Call {
    uint64_t token = 0;
    int16_t version = 0;
    Request request;
  };
  struct Entry {
    Transaction transaction;
    // The entry's key in deadlines_. In state Ongoing, the transaction times out at this time. In a Prepare state,
    // calls stop waiting for the markers at this time.
    Instant deadline = Instant::Infinite();
    std::optional<int64_t> idle_since_ms;  // the entry's key in idle_, if it is idle
    std::vector<Call> waiting;             // calls that wait for the markers
    size_t partition_bytes = 0;            // the entry's part of partition_bytes_
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  // Each of the next six functions either responds to the call or parks it for a later event.
  void Dispatch(Now now, Call call, Effects* out);
  void InitProducer(Now now, Call call, Effects* out);
  void AddPartitions(Now now, Call call, Effects* out);
  void EndTransaction(Now now, Call call, Effects* out);
  void EndAgain(Now now, Entries::iterator at, Call call, Effects* out);
  static void WaitForMarkers(Entry* entry, Call call, Effects* out);
  // Returns the unused producer id that OnProducerId has supplied. If there is none, the function asks the caller for
  // an id, queues `call`, and returns nullopt. OnProducerId later handles `call` again from the start.
  std::optional<int64_t> TakeProducerId(Call* call, Effects* out);
  static void RespondWithError(const Call& call, wire::ErrorCode error, Effects* out);

  [[nodiscard]] std::optional<AddResponse> CheckPartitions(const AddRequest& request) const;
  [[nodiscard]] Response Describe(const DescribeRequest& request) const;
  [[nodiscard]] Response List(Now now, const wire::ListTransactionsRequest& request) const;

  // Aborts the ongoing transaction and bumps the epoch. If `may_continue` is true, the producer may request the new
  // epoch and carry on. Otherwise the producer is fenced.
  void Abort(Now now, Entries::iterator at, bool may_continue, Effects* out);
  void Prepare(Now now, Entries::iterator at, bool commit, Effects* out);
  void RequestMarkers(Now now, Entries::iterator at, Effects* out);
  void Complete(Now now, Entries::iterator at, Effects* out);
  // Adds a record with the entry's current state to `out->append`.
  void Store(Now now, Entries::iterator at, Effects* out);
  void CountPartitions(Entry* entry);
  [[nodiscard]] bool HasRoomFor(const AddRequest& request, const Transaction& transaction) const;
  void TrackIdleness(Now now, Entries::iterator at);
  void SetDeadline(Entries::iterator at, Instant deadline);
  void ExpireOldest(Effects* out);
  // Returns the memory that Evict would free, which is little more than `wanted` at most.
  [[nodiscard]] uint64_t EvictableBytes(Now now, uint64_t wanted) const;
  void Evict(Now now, uint64_t wanted, Effects* out);
  void ScheduleExpiry(Now now);

  Options options_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  Entries entries_;
  uint64_t id_bytes_ = 0;
  uint64_t partition_bytes_ = 0;
  // The string_views in deadlines_ and idle_ are transactional ids. They point to the keys of entries_.
  std::set<std::pair<Instant, absl::string_view>> deadlines_;
  std::set<std::pair<int64_t, absl::string_view>> idle_;  // ids with no open transaction, oldest update first
  Instant next_expiry_ = Instant::Infinite();
  std::optional<int64_t> spare_producer_id_;
  std::deque<Call> waiting_for_id_;
};

}  // namespace quorate::transactions

#endif  // QUORATE_BROKER_TRANSACTIONS_COORDINATOR_H_
