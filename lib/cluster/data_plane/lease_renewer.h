// File: cluster/data_plane/lease_renewer.h
//
// Renews all of a node's leases with one read barrier at a time, five times per shortest lease (lease.h).
//
// A barrier counts only once the table has acted on all metadata up to it. Otherwise it would extend the lease of a
// shard that those metadata end.
//
// Runs on the table's thread.
#ifndef QUORATE_CLUSTER_DATA_PLANE_LEASE_RENEWER_H_
#define QUORATE_CLUSTER_DATA_PLANE_LEASE_RENEWER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "cluster/data_plane/shard_context.h"
#include "cluster/registration/controller_channel.h"

namespace quorate::shards {

class LeaseRenewer : public std::enable_shared_from_this<LeaseRenewer> {
 public:
  // Calls `done` once, on any thread. Every metadata record that was committed before the call lies below its offset.
  using Barrier = std::function<void(absl::Duration timeout, broker::ChannelDone<Offset> done)>;

  // `on_barrier` runs after each barrier, also after a failed one.
  LeaseRenewer(std::shared_ptr<ShardContext> context, Barrier barrier, std::function<void()> on_barrier)
      : context_(std::move(context)), barrier_(std::move(barrier)), on_barrier_(std::move(on_barrier)) {}

  // Infinite ends the renewals.
  void SetShortestLease(absl::Duration lease);
  // The table has the metadata below `known_end`. It has queued `queued` partitions so far, and has handled the first
  // `handled` of them. Returns whether ShardContext::confirmed has advanced.
  bool Confirm(Offset known_end, uint64_t queued, uint64_t handled);

 private:
  struct Answered {
    Moment sent;
    Offset end;
    std::optional<uint64_t> queued = std::nullopt;  // when the table first had `end`
  };

  void Schedule(Instant when);
  void Send();
  void OnAnswer(Moment sent, const absl::StatusOr<Offset>& end);

  const std::shared_ptr<ShardContext> context_;
  const Barrier barrier_;
  const std::function<void()> on_barrier_;
  absl::Duration lease_ = absl::InfiniteDuration();
  Executor::TimerId timer_ = Executor::kNoTimer;
  bool is_in_flight_ = false;
  std::optional<Answered> answered_;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_LEASE_RENEWER_H_
