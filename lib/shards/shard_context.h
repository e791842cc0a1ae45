// File: shards/shard_context.h
//
// What the parts of `shards` share (docs/internals/shards.md). A Shard keeps it alive, also beyond the node.
//
// There are two threads. The *table's* never runs the application's code, so leases and failures are handled while a
// callback hangs. The *plane's* runs nothing else.
#ifndef QUORATE_SHARDS_SHARD_CONTEXT_H_
#define QUORATE_SHARDS_SHARD_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "broker/broker_context.h"
#include "broker/lent_executor.h"
#include "broker/replication/isr_proposals.h"
#include "quorate/data_plane.h"
#include "quorate/environment.h"
#include "shards/lease.h"

namespace quorate::shards {

class Messenger;

// The broker's context supplies the settings of the ISR rules. Its executor is the table's, and it has no journal.
struct ShardContext : broker::BrokerContext {
  // Runs the application's code, and halts the node if that throws.
  using Guard = std::function<void(absl::string_view what, absl::FunctionRef<void()> call)>;

  explicit ShardContext(ExecutorFactory* executors)
      : table_thread(executors->MakeSerial("quorate-shards")), plane_thread(executors->MakeSerial("quorate-plane")) {}

  // Posts a task of the application's. `what` is a literal.
  void CallApplication(absl::string_view what, Task task) {
    plane_thread.Post([this, what, task = std::move(task)]() mutable {
      call_began = clock->Now().nanos();
      // The task is destroyed inside the guard, because it may hold the last reference to the node.
      guard(what, [&] { std::exchange(task, nullptr)(); });
      call_began = INT64_MAX;
    });
  }

  broker::LentExecutor table_thread;
  broker::LentExecutor plane_thread;
  Guard guard;
  std::weak_ptr<broker::IsrProposals> proposals;
  std::weak_ptr<Messenger> messenger;
  std::function<void(const PartitionId&)> touch;  // has the table look at the partition again
  // When the newest read barrier was sent whose metadata the table has acted on. All leases count from then.
  SharedMoment confirmed{Moment::Never()};
  std::atomic<int64_t> renewals{0};
  std::atomic<int64_t> call_began{INT64_MAX};  // of the application's running call
};

// The errors of the public calls.
absl::Status Superseded(Outcome outcome);
absl::Status CheckTimeout(absl::Duration timeout);

}  // namespace quorate::shards

#endif  // QUORATE_SHARDS_SHARD_CONTEXT_H_
