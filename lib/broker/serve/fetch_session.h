// File: broker/serve/fetch_session.h
//
// The leader's side of a fetch session (KIP-227): the partitions that one consumer or follower reads from this node. A
// Fetch without a session gets a temporary FetchSession that ends with the response.
//
// The session reads an idle partition once, and doesn't read it again until the partition changes. So a session's cost
// doesn't depend on the number of idle partitions. Partitions with new records or offsets wait in a queue. A request
// takes partitions from the queue until its response is full, and leaves the rest for the next request. A partition
// that was served moves to the end of the queue, so that every partition gets its turn (K-F1).
//
// A request that finds fewer than min_bytes is parked: the session holds it without responding. The request completes
// when there are enough bytes, at its deadline, or when the same client sends its next request. In the last case the
// parked request gets an empty response, because the new request's fetch offsets replace the old ones.
//
// The session runs on its own strand (a serial executor). Partitions are read one after the other, because they share
// the response's byte limit.
#ifndef QUORATE_BROKER_SERVE_FETCH_SESSION_H_
#define QUORATE_BROKER_SERVE_FETCH_SESSION_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/mutex.h"
#include "base/response_budget.h"
#include "base/strand.h"
#include "broker/replicas/partition_table.h"
#include "broker/replicas/replicas.h"
#include "broker/serve/fetch_partition.h"
#include "quorate/environment.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

// The first Fetch version that names topics by id, and the first that identifies the follower in ReplicaState.
inline constexpr int16_t kFetchVersionWithTopicIds = 13;
inline constexpr int16_t kFetchVersionWithReplicaState = 15;

class FetchSession final : public FetchPartition::Owner, public std::enable_shared_from_this<FetchSession> {
 public:
  struct Call {
    int16_t version = 0;
    wire::FetchRequest request;
    std::string listener;
    std::shared_ptr<const TopicFilter> readable;
    Instant deadline;          // when a parked request must complete
    int32_t session_id = 0;    // the session id to put in the response; if 0, the session ends with this request
    bool incremental = false;  // request and response hold only changes
    ResponseCallback<wire::FetchResponse> respond;
  };

  // `on_end` runs when the session's last partition is removed, or when too many of its requests are waiting.
  FetchSession(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
               std::function<void()> on_end);

  void Handle(Call call);
  // Completes the pending requests, and stops waiting for changes in the partitions.
  void Close();
  // The number of partitions in the session.
  [[nodiscard]] size_t size() const { return size_.load(std::memory_order_relaxed); }

 private:
  // Topic name, topic id and partition index. Only the name or the id is set, whichever the client uses.
  using Key = std::tuple<std::string, TopicId, int32_t>;
  // A partition, with flags that say which of the session's lists hold it.
  struct Entry final : FetchPartition {
    using FetchPartition::FetchPartition;
    bool queued = false;       // in `queue_`
    bool in_response = false;  // in `read_`
    bool removed = false;      // the client has removed the partition from the session
  };
  using EntryPtr = std::shared_ptr<Entry>;
  using Budget = FetchPartition::Budget;

  template <typename F>
  void Enter(F task) {
    const std::shared_ptr<FetchSession> self = shared_from_this();
    strand_.Enter(std::move(task));
  }

  // ---- Requests ----
  void Begin(Call call);
  void UpdatePartitions(wire::FetchRequest* request);
  void Turn();
  void Decide();
  [[nodiscard]] bool IsComplete() const;
  void ArmTimer();
  void SendResponse();
  Call EndRequest();
  [[nodiscard]] wire::FetchResponse MakeResponse();

  // ---- Partitions ----
  void Queue(const EntryPtr& entry);
  // Null if the queue is empty, or the response is full.
  EntryPtr TakeFromQueue();
  [[nodiscard]] Budget Left() const;
  // Returns whether the client may read the partition. If it may not, sets the result's error.
  bool Authorize(FetchPartition* entry);
  // Whether the client is a consumer that must go to another broker, because this broker's disk hangs.
  [[nodiscard]] bool RedirectsConsumer() const;
  // Returns true, and sets the result's error, if the client must read this partition from another broker.
  bool Redirect(FetchPartition* entry);
  void Read(const EntryPtr& entry);
  void OnRead(const EntryPtr& entry);
  void DropResult(FetchPartition* entry);
  // Returns the broker-wide memory budget for fetch responses, or null for a follower. Followers are exempt from the
  // budget, because they are few and producers wait for their progress.
  [[nodiscard]] ResponseBudget* response_budget() const;

  // ---- FetchPartition::Owner ----
  [[nodiscard]] const BrokerContext& context() const override { return *context_; }
  [[nodiscard]] const FetchParams& params() const override { return params_; }
  void OnEntryRead() override;
  void OnEntryWakes(const std::shared_ptr<FetchPartition>& partition) override;

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::function<void()> on_end_;
  std::atomic<size_t> size_{0};
  Strand strand_;

  // ---- On the strand ----
  absl::btree_map<Key, EntryPtr> entries_;  // ordered, for deterministic simulations
  std::vector<EntryPtr> queue_;             // entries before `queue_begin_` have been taken
  size_t queue_begin_ = 0;
  std::optional<Call> request_;    // the current request
  std::vector<Call> next_;         // requests that arrived during the current partition read
  std::vector<EntryPtr> read_;     // the partitions read for the current request, in order
  const Entry* first_ = nullptr;   // the partition that added the first records to the response
  uint64_t response_bytes_ = 0;    // the record bytes gathered for the current request
  uint64_t available_ = 0;         // the sum of FetchPartition::available over `read_`
  uint64_t discarded_ = 0;         // the bytes that were read from the disk for the current request, but didn't fit
  size_t full_ = 0;                // how many partitions in `read_` have reached their byte limit
  bool throttled_ = false;         // response_budget() has lowered the current read's byte limit
  ResponseBudget::Charge charge_;  // memory reserved for `response_bytes_` plus the current read's byte limit
  size_t unknown_ = 0;             // how many partitions in `read_` are unknown or unauthorized
  bool urgent_ = false;            // the response must go out at once
  EntryPtr reading_;               // the partition being read, or null
  bool closed_ = false;
  uint64_t acls_version_ = 0;                 // the ACL version at the previous request
  uint64_t number_ = 0;                       // the current request's sequence number
  std::shared_ptr<FetchSession> keep_alive_;  // set while a request is parked
  Executor::TimerId timer_ = Executor::kNoTimer;
  FetchParams params_;  // the current request's parameters; constant while `reading_` is set
};

// ---- Fetch session cache --------------------------------------------------------------------------------------------
//
// This broker's cache of fetch sessions (KIP-227). A client that reads many partitions lists them once, and then sends
// only the changes. A session belongs to a principal, not to a connection. The cache is bounded; a client that gets no
// session sends full fetches, which always works.
//
// Thread-safe. The cache doesn't hold its lock while it calls a session.

class FetchSessionCache : public std::enable_shared_from_this<FetchSessionCache> {
 public:
  FetchSessionCache(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table, Random* random)
      : context_(std::move(context)), table_(std::move(table)), random_(random) {}

  // Implements Replicas::Fetch. Finds or creates the request's session, and waits up to max_wait_ms for min_bytes.
  void Fetch(const CallContext& context, int16_t version, wire::FetchRequest request,
             ResponseCallback<wire::FetchResponse> respond);
  void Stop();

 private:
  struct Entry {
    std::shared_ptr<FetchSession> session;
    int32_t next_epoch = 1;
    bool by_id = false;         // the session's requests name topics by id
    NodeId follower = kNoNode;  // the follower that owns the session, or kNoNode for a consumer
    Instant last_used;
    std::string principal;  // only this principal can use or close the session
    size_t name_bytes = 0;  // of the longest topic name that a consumer's session has had
    uint64_t bytes = 0;     // the most memory that it may have taken
  };

  // ---- With mutex_ held ----
  // Finds the session of an incremental request, or returns the error.
  wire::ErrorCode Continue(const std::string& principal, int16_t version, const wire::FetchRequest& request,
                           std::shared_ptr<FetchSession>* session) QUORATE_REQUIRES(mutex_);
  // Creates a session and returns its id. Returns 0 if the client gets no session, for example because the cache is
  // full.
  int32_t Begin(const std::string& principal, bool by_id, NodeId follower, const wire::FetchRequest& request,
                std::shared_ptr<FetchSession>* session) QUORATE_REQUIRES(mutex_);
  // Counts `request` against the memory of consumers' sessions. Returns false if it doesn't fit.
  bool Grow(Entry* entry, const wire::FetchRequest& request) QUORATE_REQUIRES(mutex_);
  void EvictSessionOf(NodeId follower) QUORATE_REQUIRES(mutex_);
  bool EvictFor(bool follower, size_t partitions) QUORATE_REQUIRES(mutex_);

  [[nodiscard]] std::shared_ptr<FetchSession> MakeSession(int32_t id);
  void Remove(int32_t id);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  Random* const random_;

  Mutex mutex_;
  absl::btree_map<int32_t, Entry> sessions_ QUORATE_GUARDED_BY(mutex_);
  // An evicted session, which Fetch closes after it has released the lock.
  std::shared_ptr<FetchSession> evicted_ QUORATE_GUARDED_BY(mutex_);
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_FETCH_SESSION_H_
