// File: broker/coordinator/coordinator_shard.h
//
// Runs the coordinator for one partition of an internal topic that this broker leads. The
// coordinator runs on a strand (a serial executor). `Kind` is OfGroups, OfTransactions or OfShares. The coordinator's
// state changes are appended to the partition as records. A response that depends on such records is sent once the
// in-sync replicas have them. These responses are sent in order.
//
//   idle → loading: the shard reads the log, up to the log end offset at the time this broker became the leader
//        → active: requests, time and metadata changes go to the coordinator
//        → idle: an append has failed, so the state in memory is ahead of the log and must be loaded again
//
// The shard also reloads the coordinator if one of the coordinator's invariant checks fails (base/invariant.h). To keep
// the log correct, the shard first discards the records and responses that the coordinator has just produced.
// Elsewhere a failed check stops the node, but here the node keeps running. If it stopped, another broker would become
// the coordinator and get the same requests. One bug would then take down every broker in turn.
//
// Requests that arrive during loading wait briefly.
//
// While the ISR is below min.insync.replicas, the shard rejects requests whose sole purpose is to store something, such
// as OffsetCommit. Other requests may still produce records, for example during a rebalance. The shard appends these
// records, because the coordinator has already changed its state in memory, and refusing the append would force a
// reload. The records are committed once enough replicas are in sync again. The requests that wait for them may time
// out before then.
//
// Thread-safe. Response callbacks run on the strand, and may send further requests.
#ifndef QUORATE_BROKER_COORDINATOR_COORDINATOR_SHARD_H_
#define QUORATE_BROKER_COORDINATOR_COORDINATOR_SHARD_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/strand.h"
#include "broker/coordinator/coordinator_loader.h"
#include "broker/coordinator/coordinators.h"
#include "broker/groups/coordinator.h"
#include "broker/replicas/partition.h"
#include "broker/replicas/partition_table.h"
#include "broker/shares/coordinator.h"
#include "broker/transactions/coordinator.h"
#include "wire/errors.h"

namespace quorate::broker {

// OfGroups, OfTransactions and OfShares are the possible template arguments of CoordinatorShard. Each struct names a
// coordinator's types and its internal topic. It also builds the error responses that clients get while the
// coordinator is unavailable.
//
// The functions keep no state and the types only hold data, so any thread may use them.
struct OfGroups {
  using Coordinator = groups::Coordinator;
  using Caller = groups::Caller;
  using Request = groups::Request;
  using Response = groups::Response;
  using Effects = groups::Effects;
  using Now = groups::Now;
  struct Services {};

  static constexpr absl::string_view kTopic = kGroupsTopic;
  static constexpr StateKind kState = StateKind::kOffsets;
  static constexpr absl::string_view kRefusedAtLimit = "new groups, members or offsets";
  static constexpr absl::string_view kLimitRemedy = "stop spare consumers and delete unused groups";
  static constexpr absl::string_view kLogComponent = "groups";
  static constexpr absl::string_view kLostEvent = "group_records_lost";
  static constexpr absl::string_view kLostEffect =
      "groups may resume from earlier offsets, or have no committed offsets";
  // Whether to keep the coordinator loaded even if no request arrives. Set this flag if the coordinator's timeouts must
  // fire promptly. They can't fire while the coordinator is unloaded.
  static constexpr bool kAlwaysLoaded = false;

  // Returns a copy of the request that is just complete enough for Refuse to build an error response. The copy omits
  // subscriptions and assignments, which may be large.
  static Request OutlineOf(const Request& request);
  // Builds an error response, like groups::Refuse. As in Kafka, SyncGroup and Heartbeat never get
  // COORDINATOR_LOAD_IN_PROGRESS, because some clients don't expect that error for these requests.
  static Response Refuse(const Request& request, int16_t version, wire::ErrorCode error);
  // Whether the request's only purpose is to write to the log. Such a request fails at once while the ISR is too small.
  static bool OnlyWrites(const Request& request);
  // Whether the response has FENCED_INSTANCE_ID or UNRELEASED_INSTANCE_ID. Both errors mean that another member uses
  // the same group.instance.id as the client. Clients treat both errors as fatal.
  static bool FencesInstance(const Response& response);
};

struct OfTransactions {
  using Coordinator = transactions::Coordinator;
  using Caller = transactions::Caller;
  using Request = transactions::Request;
  using Response = transactions::Response;
  using Effects = transactions::Effects;
  using Now = transactions::Now;
  struct Services {
    // Writes a transaction's markers, and retries until they are committed (see MarkerWriter::Send).
    std::function<void(transactions::Markers, int32_t coordinator_epoch,
                       std::shared_ptr<const std::atomic<bool>> cancelled, Task done)>
        send_markers;
    // Allocates a producer id (see ProducerIdPool::Next).
    std::function<void(absl::AnyInvocable<void(wire::ErrorCode, int64_t id) &&>)> next_producer_id;
  };

  static constexpr absl::string_view kTopic = kTransactionsTopic;
  static constexpr StateKind kState = StateKind::kTransactions;
  static constexpr absl::string_view kRefusedAtLimit = "new transactional ids or wide transactions";
  static constexpr absl::string_view kLimitRemedy = "lower quorate.transactional.id.eviction.ms";
  static constexpr absl::string_view kLogComponent = "transactions";
  static constexpr absl::string_view kLostEvent = "transaction_records_lost";
  static constexpr absl::string_view kLostEffect =
      "transactions may stay open, or end on only some of their partitions";
  static constexpr bool kAlwaysLoaded = true;  // open transactions block consumers, so they must time out

  static Request OutlineOf(const Request& request) { return request; }
  static Response Refuse(const Request& request, int16_t version, wire::ErrorCode error) {
    return transactions::Refuse(request, version, error);
  }
  static bool OnlyWrites(const Request& request);
};

struct OfShares {
  using Coordinator = shares::Coordinator;
  using Caller = shares::Caller;
  using Request = wire::ShareGroupStateRequest;
  using Response = wire::ShareGroupStateResponse;
  using Effects = shares::Effects;
  using Now = shares::Now;
  struct Services {};

  static constexpr absl::string_view kTopic = kShareStateTopic;
  static constexpr StateKind kState = StateKind::kShares;
  static constexpr absl::string_view kRefusedAtLimit = "new partitions of share groups";
  static constexpr absl::string_view kLimitRemedy = "delete unused share groups";
  static constexpr absl::string_view kLogComponent = "shares";
  static constexpr absl::string_view kLostEvent = "share_records_lost";
  static constexpr absl::string_view kLostEffect =
      "share groups may get finished records again, or begin anew at share.auto.offset.reset";
  static constexpr bool kAlwaysLoaded = false;

  static Request OutlineOf(const Request& /*request*/) { return {}; }
  static Response Refuse(const Request& /*request*/, int16_t /*version*/, wire::ErrorCode error) {
    return {.error_code = error, .partitions = {}, .summary = {}};
  }
  static bool OnlyWrites(const Request& request) {
    return shares::Operation{request.operation} != shares::Operation::kDescribe;
  }
};

// Gives a number to each batch that one coordinator instance appends, and tracks which batches are committed. If a
// response depends on batch n, the shard sends it once committed() has reached n.
//
// Not thread-safe.
class CoordinatorBatches {
 public:
  // Adds the next batch, which appended() includes from now on.
  void Add(const NewBatch& batch);
  // Assigns the base offset `base` to the oldest batch that has no offsets yet.
  void Placed(Offset base);
  void CommitUpTo(Offset watermark);

  // Returns the offset that the high watermark must reach to commit the oldest uncommitted batch. Returns nullopt if
  // there is no such batch, or if its offsets aren't known yet.
  [[nodiscard]] std::optional<Offset> needed() const;
  [[nodiscard]] uint64_t appended() const { return committed_ + open_.size(); }
  [[nodiscard]] uint64_t committed() const { return committed_; }
  [[nodiscard]] size_t uncommitted_bytes() const { return bytes_; }

 private:
  struct Open {
    int32_t records = 0;
    size_t bytes = 0;
    Offset end;  // kNoOffset until Placed
  };

  std::deque<Open> open_;  // the batches that aren't committed yet, oldest first
  size_t placed_ = 0;      // the number of batches at the front of open_ that have offsets
  size_t bytes_ = 0;
  uint64_t committed_ = 0;
};

NewBatch MakeMarkerBatch(const groups::MarkerRequest& marker, int64_t now_ms);

// The state shared by all of a node's shards of the same Kind.
template <typename Kind>
struct ShardContext {
  std::shared_ptr<BrokerContext> broker;
  std::shared_ptr<PartitionTable> table;
  std::function<std::unique_ptr<typename Kind::Coordinator>()> make_coordinator;
  typename Kind::Services services = {};
};

template <typename Kind>
class CoordinatorShard : public std::enable_shared_from_this<CoordinatorShard<Kind>> {
 public:
  using Caller = typename Kind::Caller;
  using Request = typename Kind::Request;
  using Response = typename Kind::Response;
  using Verification = std::optional<partition::Verification>;

  CoordinatorShard(std::shared_ptr<const ShardContext<Kind>> context, PartitionId id);

  // Reports that this broker leads the partition in `leader_epoch`. Epochs that were already reported are ignored.
  void Lead(int32_t leader_epoch);
  // Loads the log if it isn't loaded yet. If the log is loaded early, the first request needn't wait, and the
  // coordinator can expire old offsets.
  void Load();
  // Reports that this broker no longer leads the partition. Pending and later requests fail with `error`.
  void Resign(wire::ErrorCode error);
  // Call this after topics were created or deleted, or got more partitions, and after groups' settings changed. A group
  // coordinator also needs it after a broker's registration has changed.
  void OnTopicsChanged();
  // `verification` is set for an offset commit that is part of a transaction. It shows that the transaction coordinator
  // has confirmed the transaction. For a marker, it holds the marker's position (marker_writer.h).
  void Handle(Caller caller, Request request, ResponseCallback<Response> respond, Verification verification);

 private:
  enum class State : uint8_t { kIdle, kLoading, kActive, kResigned };

  // A request that hasn't been passed to the coordinator yet.
  struct HeldRequest {
    Caller caller;
    Request request;
    ResponseCallback<Response> respond;
    Verification verification;
    Instant deadline;
  };
  // A request that the coordinator is handling.
  struct ActiveRequest {
    Request outline;
    int16_t version = 0;
    ResponseCallback<Response> respond;
  };
  // A response that waits until the batch with the number `batch` is committed (see CoordinatorBatches).
  struct Due {
    uint64_t batch = 0;
    uint64_t token = 0;
    Response response;
    bool needs_leader_check = false;
    Instant deadline;
  };

  template <typename F>
  void Enter(F task) {
    const std::shared_ptr<CoordinatorShard> self = this->shared_from_this();
    strand_.Enter(std::move(task));
  }
  // Returns a callback that executes `run` on the strand. The callback does nothing if the shard has begun a load or
  // dropped its coordinator in the meantime. Both events increment generation_. `run` gets the shard as an argument and
  // must not capture it, because the callback may outlive the shard.
  template <typename F>
  auto InThisGeneration(F run) {
    return [weak = this->weak_from_this(), generation = generation_, run = std::move(run)](auto... arguments) mutable {
      const std::shared_ptr<CoordinatorShard> self = weak.lock();
      if (self == nullptr) return;
      self->Enter(
          [shard = self.get(), generation, run = std::move(run), ... arguments = std::move(arguments)]() mutable {
            if (shard->generation_ == generation) run(*shard, std::move(arguments)...);
          });
    };
  }

  // ---- On the strand: loading ----
  void BeginLoading();
  void CheckLog();
  void ReadLog(Offset start, Offset end, bool is_sole);
  void OnLoaded(absl::StatusOr<Loaded<typename Kind::Coordinator>> loaded);

  // ---- On the strand: appending ----
  void Append(NewBatch batch, const Verification& verification);
  void OnAppended(wire::ErrorCode error, Offset base);
  void Watch();
  void OnWatermark(bool leads, Offset watermark);

  // ---- On the strand: requests ----
  void Take(HeldRequest held);
  // Rereads the topic's settings and the free part of the broker's budget, which change while the coordinator runs.
  void RefreshRules();
  // Updates this shard's part of BrokerContext::coordinators.
  void CountState();
  // Logs a refusal, and reports it as a problem.
  void ReportLimit(absl::string_view key);
  void LogLimit(absl::string_view key);
  void CarryOut(const Verification& verification = std::nullopt);
  // Specialized for each Kind.
  void CarryOutEffects(typename Kind::Effects effects, const Verification& verification);
  // SendAfterLog and RunAfterLog wait until all batches appended so far are committed.
  void SendAfterLog(uint64_t token, Response response, bool needs_leader_check);
  void RunAfterLog(Task task);
  void Send(uint64_t token, Response response, bool needs_leader_check);
  void RefuseActive(uint64_t token, wire::ErrorCode error);
  static void Refuse(HeldRequest held, wire::ErrorCode error);
  void RefuseHeld(wire::ErrorCode error);
  // Drops the coordinator, and fails the requests that wait for it.
  void Drop(wire::ErrorCode error);
  // Like Drop, but also logs `why`, fails the requests in held_, and backs off before the next load.
  void Fail(wire::ErrorCode error, absl::string_view why);
  void OnTime();
  void ArmTimer();
  [[nodiscard]] Instant NextDeadline() const;
  [[nodiscard]] bool HasMinIsr() const;
  [[nodiscard]] typename Kind::Now Now() const;

  const std::shared_ptr<const ShardContext<Kind>> context_;
  const PartitionId id_;
  Strand strand_;

  // ---- On the strand. ----
  State state_ = State::kIdle;
  wire::ErrorCode resigned_with_ = wire::kNone;
  int32_t leader_epoch_ = -1;
  uint64_t generation_ = 0;
  Instant backoff_until_;
  Instant log_limit_at_;
  std::shared_ptr<Partition> partition_;                     // set while loading or active
  std::shared_ptr<const TopicRules> rules_;                  // set while loading or active
  std::shared_ptr<std::atomic<bool>> cancelled_;             // cancels this generation's load and marker writes
  std::unique_ptr<typename Kind::Coordinator> coordinator_;  // set while active
  uint64_t counted_bytes_ = 0;                               // see CountState
  uint64_t counted_member_bytes_ = 0;
  typename Kind::Effects effects_;
  std::vector<HeldRequest> held_;  // requests that wait for the log to load
  uint64_t last_token_ = 0;
  std::map<uint64_t, ActiveRequest> active_;  // keyed by the token that identifies a request to the coordinator
  CoordinatorBatches batches_;                // the batches that the current coordinator has appended
  bool watching_ = false;
  std::deque<Due> due_;                              // ordered by batch, and so also by deadline
  std::deque<std::pair<uint64_t, Task>> due_tasks_;  // each task waits for its batch to commit
  Instant timer_at_ = Instant::Infinite();
  Executor::TimerId timer_ = Executor::kNoTimer;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATOR_SHARD_H_
