// File: broker/replicas/replicas.h
//
// Holds all partition replicas on this node, and serves Kafka's data requests such as Produce and Fetch. A request
// handler passes in the decoded request and gets the response, with its partitions in request order:
//
//   replicas->Produce(context, version, std::move(request), frame, [](wire::ProduceResponse response) { … });
//
// The handler itself is responsible for authorization, quotas and the connection. With acks=0, the handler sends no
// response, and closes the connection on an error. Responses carry a Kafka error code for each partition, and an error
// message where the protocol has a field for one.
//
// OnMetadata supplies the partitions, their leaders and their ISRs. A partition is opened when it is first used.
// Records are durable before they are acknowledged. All partitions share one write-ahead log, the journal, so one flush
// serves them all.
//
// Threads: every method may be called from any thread. The calling thread does the request's work until the request has
// to wait. If one thread makes several calls for the same partition, the calls take effect in order. So a connection's
// records stay in order.
//
// The ResponseCallback runs exactly once, with no lock held, and must not block. If the request doesn't wait, the
// callback runs on the calling thread, before the call returns. Otherwise it runs on the thread that completes the
// request.
#ifndef QUORATE_BROKER_REPLICAS_REPLICAS_H_
#define QUORATE_BROKER_REPLICAS_REPLICAS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/call_context.h"
#include "base/invariant.h"
#include "base/mutex.h"
#include "base/recent_problems.h"
#include "broker/journal/journal.h"
#include "broker/replicas/expiry_clock.h"
#include "cluster/partition/settings.h"
#include "cluster/registration/controller_channel.h"
#include "cluster/registration/producer_id_pool.h"
#include "cluster/replication/replicas_options.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::groups {
class Coordinator;
}  // namespace quorate::groups

namespace quorate::journal {
class Journal;
}  // namespace quorate::journal

namespace quorate::wire {
struct ProduceRequest;
struct ProduceResponse;
struct FetchRequest;
struct FetchResponse;
struct ListOffsetsRequest;
struct ListOffsetsResponse;
struct OffsetForLeaderEpochRequest;
struct OffsetForLeaderEpochResponse;
struct DeleteRecordsRequest;
struct DeleteRecordsResponse;
struct InitProducerIdRequest;
struct InitProducerIdResponse;
}  // namespace quorate::wire

namespace quorate::broker {

class BrokerMetrics;
class DamageRelay;
class GroupCoordinators;
class PeerContact;
class ReplicaChannel;
class ShareGroups;
class TransactionCoordinators;

struct NodeTime {
  NodeId node = kNoNode;
  int64_t wall_ms = 0;
};

// The dependencies of Replicas. The raw pointers must stay valid until the Replicas object is destroyed.
struct ReplicasDependencies {
  Clock* clock = nullptr;
  Random* random = nullptr;
  ExecutorFactory* executors = nullptr;
  journal::Journal* journal = nullptr;
  ControllerChannel* controller = nullptr;
  ProducerIdSource* producer_ids = nullptr;
  ReplicaChannel* channel = nullptr;  // if null, partitions with several replicas refuse writes
  std::shared_ptr<LogSink> log_sink;
  std::shared_ptr<DamageRelay> damage;            // if null, replicas learn of damage only when they are opened or read
  std::shared_ptr<PeerContact> contact;           // null if there is no failure detector
  std::shared_ptr<BrokerMetrics> metrics;         // if null, metrics aren't exported
  std::shared_ptr<RecentProblems> problems = {};  // may be null
  std::shared_ptr<ExpiryClock> expiry_clock = {};  // the one behind JournalOptions::stamp; may be null
  // The effective settings of a topic. Thread-safe; called when a topic is first used, and after OnSettingsChanged.
  std::function<partition::Settings(const MetadataImage& image, const TopicInfo& topic)> settings;
  // Creates an empty coordinator for the groups of one partition. It must be thread-safe. If it is null, this node
  // coordinates no groups.
  std::function<std::unique_ptr<groups::Coordinator>()> make_coordinator;
  // A read barrier. Calls `done` once, on any thread, with an offset of the metadata log. Every metadata record that
  // was committed before the call lies below that offset. `done` gets an error if the quorum can't confirm such an
  // offset. If this function is null, the broker treats the metadata from OnMetadata as current.
  std::function<void(ChannelDone<Offset> done)> metadata_barrier;
  // Reads the active controller's wall clock. Calls `done` once, on any thread. May be null.
  std::function<void(absl::Duration timeout, ChannelDone<NodeTime> done)> controller_clock;
  // Runs when an invariant breaks: this node can't be trusted with records, and has to stop. It may run on any thread,
  // more than once, and must not block. May be null.
  std::function<void(absl::Status)> on_broken;
};

template <typename Response>
using ResponseCallback = absl::AnyInvocable<void(Response) &&>;

class Replicas {
 public:
  static std::unique_ptr<Replicas> Make(ReplicasOptions options, ReplicasDependencies dependencies);
  virtual ~Replicas() = default;  // Destroy it only after Stop has called `done`.

  // ---- Requests from clients and other brokers. `version` is the request's API version. ----

  // `frame` owns the bytes that the request's records point into. The broker keeps `frame` instead of copying them.
  virtual void Produce(const CallContext& context, int16_t version, wire::ProduceRequest request,
                       std::shared_ptr<const void> frame, ResponseCallback<wire::ProduceResponse> respond) = 0;
  // Waits up to MaxWaitMs for MinBytes of records. Supports fetch sessions (KIP-227).
  virtual void Fetch(const CallContext& context, int16_t version, wire::FetchRequest request,
                     ResponseCallback<wire::FetchResponse> respond) = 0;
  virtual void ListOffsets(const CallContext& context, int16_t version, wire::ListOffsetsRequest request,
                           ResponseCallback<wire::ListOffsetsResponse> respond) = 0;
  virtual void OffsetForLeaderEpoch(const CallContext& context, int16_t version,
                                    wire::OffsetForLeaderEpochRequest request,
                                    ResponseCallback<wire::OffsetForLeaderEpochResponse> respond) = 0;
  virtual void DeleteRecords(const CallContext& context, int16_t version, wire::DeleteRecordsRequest request,
                             ResponseCallback<wire::DeleteRecordsResponse> respond) = 0;
  // If the request has no transactional id, this broker allocates an id for an idempotent producer. If the request has
  // a transactional id, the transaction coordinator handles the request.
  virtual void InitProducerId(const CallContext& context, int16_t version, wire::InitProducerIdRequest request,
                              ResponseCallback<wire::InitProducerIdResponse> respond) = 0;
  // Begins to move the replica's log to the data directory `path` (Journal::Move). Returns AlterReplicaLogDirs' result.
  virtual wire::ErrorCode MoveReplica(absl::string_view topic, int32_t partition, absl::string_view path) = 0;
  // The group coordinators; null if this node coordinates no groups. Stop shuts them down.
  [[nodiscard]] virtual GroupCoordinators* groups() { return nullptr; }
  // The transaction coordinators, or null. Stop shuts them down, too.
  [[nodiscard]] virtual TransactionCoordinators* transactions() { return nullptr; }
  // Likewise the share groups.
  [[nodiscard]] virtual ShareGroups* shares() { return nullptr; }

  // ---- Notifications from the node. ----

  // Call it in log order, from one thread at a time. Its cost depends on the size of the change; the partitions are
  // updated in the background.
  virtual void OnMetadata(MetadataImagePtr image, const MetadataDelta& delta) = 0;
  // Call it when topic settings have changed. The replicas then read them again.
  virtual void OnSettingsChanged() = 0;
  // Call it before passing metadata that a quorum recovery has superseded, or any metadata if a log may have lost its
  // end. Even a sole broker then leads nothing until it has registered, and so never reuses an epoch's offsets.
  virtual void AwaitRegistration() = 0;
  // Sets this broker's epoch. Pass kNoBrokerEpoch while the broker is unregistered or shutting down. The broker then
  // proposes no ISR changes.
  virtual void SetBrokerEpoch(BrokerEpoch epoch) = 0;
  virtual void OnControllerChanged() = 0;

  // Completes all pending requests, accepts no more, and runs `done` once everything is synced. Call Stop after the
  // controller has moved this broker's partitions to other leaders (Lifecycle::BeginControlledShutdown). The follower
  // replicas on this broker keep fetching until Stop is called.
  virtual void Stop(absl::AnyInvocable<void()> done) = 0;
};

// Collects the response to a request for several partitions, and sends it when the last partition is done:
//
//   auto pending = PendingResponse<Response>::Make(std::move(respond));
//   for (…) { pending->Expect(); Send(…, [pending, slot] { *slot = …; pending->Done(); }); }
//   pending->Done();   // nothing more is expected
//
// Each partition has its own slot in the response, and all slots are created before any work starts. So threads can
// fill their slots without a lock.
template <typename Response>
class PendingResponse {
 public:
  static std::shared_ptr<PendingResponse> Make(ResponseCallback<Response> respond) {
    return std::make_shared<PendingResponse>(std::move(respond));
  }
  explicit PendingResponse(ResponseCallback<Response> respond) : respond_(std::move(respond)) {}

  void Expect() { expected_.fetch_add(1, std::memory_order_relaxed); }
  void Done() {
    const int left = expected_.fetch_sub(1, std::memory_order_acq_rel) - 1;
    if (QUORATE_INVARIANT(left >= 0, "extra_responses=", -left) && left == 0) {
      std::move(respond_)(std::move(response));
    }
  }

  Response response;

 private:
  std::atomic<int> expected_{1};
  ResponseCallback<Response> respond_;
};

// ---- Damage relay ---------------------------------------------------------------------------------------------------
//
// Notifies the replicas when the journal finds damage, that is, corrupt or lost records. The journal starts before the
// replicas and outlives them, so it can't call them directly. The relay drops a report while no receiver is connected.
// That is safe, because each replica asks the journal for its log's damaged ranges when the replica opens.
//
// Thread-safe. The receiver is called without the lock held.

class DamageRelay {
 public:
  using Receiver = std::function<void(journal::PartitionKey)>;

  void Connect(Receiver receiver) {
    const MutexLock lock(mutex_);
    receiver_ = std::move(receiver);
  }

  void Report(journal::PartitionKey key) {
    RelockableLock lock(mutex_);
    const Receiver receiver = receiver_;
    lock.Unlock();
    if (receiver) receiver(key);
  }

 private:
  Mutex mutex_;
  Receiver receiver_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_REPLICAS_H_
