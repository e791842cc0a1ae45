// File: cluster/data_plane/shard_context.h
//
// What the parts of `shards` share (docs/internals/shards.md). A Shard keeps it alive, also beyond the node.
//
// The *table's* thread never runs the application's code, so leases and failures are handled while a callback hangs.
// The *plane's* threads run nothing else.
#ifndef QUORATE_CLUSTER_DATA_PLANE_SHARD_CONTEXT_H_
#define QUORATE_CLUSTER_DATA_PLANE_SHARD_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "base/stoppable_executor.h"
#include "cluster/data_plane/lease.h"
#include "cluster/data_plane/plane_threads.h"
#include "cluster/data_plane/silent_followers.h"
#include "cluster/replication/isr_proposals.h"
#include "cluster/replication/replication_context.h"
#include "quorate/data_plane.h"
#include "quorate/environment.h"

namespace quorate::shards {

class Messenger;

// The executor of the ISR rules is the table's.
struct ShardContext : broker::ReplicationContext {
  // Runs the application's code, and returns its exception as an error.
  using Guard = std::function<absl::Status(absl::string_view what, absl::FunctionRef<void()> call)>;
  using Returned = absl::AnyInvocable<void(const absl::Status& thrown) &&>;

  ShardContext(ExecutorFactory* executors, Clock* plane_clock, int threads_max)
      : table_thread(executors, "quorate-shards", StoppableExecutor::LateTasks::kRunOnCaller),
        plane_threads(executors, plane_clock, &table_thread, threads_max) {}

  // Posts a task of the application's. `returned` follows on the same thread, unless an exception halts the node.
  void CallApplication(const PlaneCall& call, Task task, Returned returned = nullptr);
  // The same, for a task whose exception fails `shard`. `what` is a literal.
  void CallForShard(const ShardPtr& shard, absl::string_view what, Task task);

  StoppableExecutor table_thread;
  PlaneThreads plane_threads;
  bool fails_shards = false;  // NodeOptions::data_plane_fails_shards
  Guard guard;
  std::weak_ptr<broker::IsrProposals> proposals;
  std::weak_ptr<Messenger> messenger;
  std::function<void(const PartitionId&)> touch;                    // has the table look at the partition again
  std::function<void(const Shard&, std::string cause)> on_failure;  // tells the table, before the shard ends
  // When the newest read barrier was sent whose metadata the table has acted on. All leases count from then.
  SharedMoment confirmed{Moment::Never()};
  std::atomic<int64_t> renewals{0};
  SilentFollowers silent_followers;
};

// The errors of the public calls.
absl::Status Superseded(Outcome outcome);
absl::Status CheckTimeout(absl::Duration timeout);

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_SHARD_CONTEXT_H_
