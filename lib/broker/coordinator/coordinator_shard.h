// File: broker/coordinator/coordinator_shard.h
//
// One partition of __consumer_offsets that this broker leads: the coordinator of its groups, and a strand that runs it.
// The coordinator's decisions are appended to the partition. Responses that depend on them go out in order, once the
// in-sync replicas have the records.
//
//   idle → loading: the log is read, from its start to the end that it had when this broker began to lead
//        → active: requests, time and metadata changes go to the coordinator
//        → idle, when an append fails: memory was ahead of the log, so the log is loaded again
//
// A coordinator that breaks an invariant (base/invariant.h) is reloaded in the same way. No output of its last event
// leaves, and the log is still authoritative. The node keeps running, because the next coordinator would get the same
// requests, and one bug would take down broker after broker.
//
// Requests that arrive during loading wait briefly. Records are appended even while too few replicas are in sync: they
// commit when there are enough again, and requests that wait for that time out. So the log never lacks the
// coordinator's state, and a slow follower doesn't force a reload.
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
#include <vector>

#include "absl/status/statusor.h"
#include "base/strand.h"
#include "broker/coordinator/group_coordinators.h"
#include "broker/coordinator/group_loader.h"
#include "broker/partition.h"
#include "broker/partition_table.h"
#include "groups/coordinator.h"
#include "groups/requests.h"
#include "wire/errors.h"

namespace quorate::broker {

// The batches that one coordinator instance appends. This class builds them from records, numbers them, and tracks
// which are committed. A response that depends on batch n goes out once committed() is n or more.
//
// Not thread-safe.
class GroupBatches {
 public:
  // The next batch. It counts as appended from now on.
  NewBatch Make(const std::vector<groups::Record>& records, int64_t now_ms);
  // The oldest batch without offsets got the base offset `base`.
  void Placed(Offset base);
  void CommitUpTo(Offset watermark);

  // The high watermark that commits the next batch; none if no placed batch is waiting.
  [[nodiscard]] std::optional<Offset> needed() const;
  [[nodiscard]] uint64_t appended() const { return committed_ + open_.size(); }
  [[nodiscard]] uint64_t committed() const { return committed_; }
  [[nodiscard]] size_t uncommitted_bytes() const { return bytes_; }

 private:
  struct Open {
    int32_t records = 0;
    size_t bytes = 0;
    Offset end;  // once it is placed
  };

  std::deque<Open> open_;  // not committed yet
  size_t placed_ = 0;      // of them, from the front
  size_t bytes_ = 0;
  uint64_t committed_ = 0;
};

// State shared by all CoordinatorShards of a node.
struct GroupContext {
  std::shared_ptr<BrokerContext> broker;
  std::shared_ptr<PartitionTable> table;
  std::function<std::unique_ptr<groups::Coordinator>()> make_coordinator;
};

class CoordinatorShard : public std::enable_shared_from_this<CoordinatorShard> {
 public:
  CoordinatorShard(std::shared_ptr<const GroupContext> context, PartitionId id);

  // This broker leads the partition since `leader_epoch`. Epochs that were already reported are ignored.
  void Lead(int32_t leader_epoch);
  // Loads the log unless that is done, so that the first request needn't wait and old offsets expire.
  void Load();
  // This broker no longer leads the partition. Pending and later requests fail with `error`.
  void Resign(wire::ErrorCode error);
  // Topics were created, deleted or extended.
  void OnTopicsChanged();
  void Handle(groups::Caller caller, groups::Request request, ResponseCallback<groups::Response> respond);

 private:
  enum class State : uint8_t { kIdle, kLoading, kActive, kResigned };

  // A request that the coordinator hasn't got yet.
  struct HeldRequest {
    groups::Caller caller;
    groups::Request request;
    ResponseCallback<groups::Response> respond;
    Instant deadline;
  };
  // A request that the coordinator is handling.
  struct ActiveRequest {
    groups::Request outline;
    int16_t version = 0;
    ResponseCallback<groups::Response> respond;
  };
  // A response that waits for its batch to be committed.
  struct Due {
    uint64_t batch = 0;
    uint64_t token = 0;
    groups::Response response;
    Instant deadline;
  };

  template <typename F>
  void Enter(F task) {
    const std::shared_ptr<CoordinatorShard> self = shared_from_this();
    strand_.Enter(std::move(task));
  }
  // Wraps a callback so that it runs on the strand, and only if the coordinator hasn't been dropped since. `run` gets
  // this object as an argument, because the callback may outlive it.
  template <typename F>
  auto InThisGeneration(F run) {
    return [weak = weak_from_this(), generation = generation_, run = std::move(run)](auto... arguments) mutable {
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
  void OnLoaded(absl::StatusOr<LoadedGroups> loaded);

  // ---- On the strand: appending ----
  void Append(const std::vector<groups::Record>& records);
  void OnAppended(wire::ErrorCode error, Offset base);
  void Watch();
  void OnWatermark(bool leads, Offset watermark);

  // ---- On the strand: requests ----
  void Take(HeldRequest held);
  // The topic's settings may change while the coordinator runs.
  void RefreshRules();
  void LogLimit(absl::string_view key);
  void CarryOut();
  void Send(uint64_t token, groups::Response response);
  void RefuseActive(uint64_t token, wire::ErrorCode error);
  static void Refuse(HeldRequest held, wire::ErrorCode error);
  void RefuseHeld(wire::ErrorCode error);
  // Drops the coordinator, and fails the requests that wait for it.
  void Drop(wire::ErrorCode error);
  // The same after a failure, with a backoff before the next load.
  void Fail(wire::ErrorCode error, absl::string_view why);
  void OnTime();
  void ArmTimer();
  [[nodiscard]] Instant NextDeadline() const;
  [[nodiscard]] bool HasMinIsr() const;
  [[nodiscard]] groups::Now Now() const;

  const std::shared_ptr<const GroupContext> context_;
  const PartitionId id_;
  Strand strand_;

  // ---- On the strand. ----
  State state_ = State::kIdle;
  wire::ErrorCode resigned_with_ = wire::kNone;
  int32_t leader_epoch_ = -1;
  uint64_t generation_ = 0;
  Instant backoff_until_;
  Instant log_limit_at_;
  std::shared_ptr<Partition> partition_;     // while loading or active
  std::shared_ptr<const TopicRules> rules_;  // likewise
  std::shared_ptr<std::atomic<bool>> cancel_loading_;
  std::unique_ptr<groups::Coordinator> coordinator_;  // while active
  groups::Effects effects_;
  std::vector<HeldRequest> held_;  // until the log is loaded
  uint64_t last_token_ = 0;
  std::map<uint64_t, ActiveRequest> active_;  // by token
  GroupBatches batches_;                      // of the current coordinator
  bool watching_ = false;
  std::deque<Due> due_;  // in the order of their batches, and of their deadlines
  Instant timer_at_ = Instant::Infinite();
};

// The responses to group requests when there is no coordinator. Each makes the client take the right next step.

// The parts of a request that RefuseGroupRequest needs, without the subscriptions and assignments, which may be large.
groups::Request OutlineOf(const groups::Request& request);

// Like groups::Refuse. While the groups are loading, members get Kafka's substitutes for COORDINATOR_LOAD_IN_PROGRESS,
// which some clients don't expect there.
groups::Response RefuseGroupRequest(const groups::Request& request, int16_t version, wire::ErrorCode error);

// Whether the request only writes. Such a request is refused at once while too few replicas are in sync.
bool OnlyWrites(const groups::Request& request);

// Whether the response says that another member has the caller's group.instance.id. Clients end on that.
[[nodiscard]] bool FencesInstance(const groups::Response& response);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_COORDINATOR_COORDINATOR_SHARD_H_
