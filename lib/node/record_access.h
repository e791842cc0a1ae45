// File: node/record_access.h
//
// The access of in-process producers and consumers to their node. The application may keep them longer than the node,
// so they hold this object instead of the node, and use the node's parts only while those are certainly alive.
//
//   access->Enter([&](const RecordAccess::Parts& node) { node.replicas->Fetch(…); });   // false: the node has ended
//
// When it stops, the node calls Close. All users fail their pending calls, whose callbacks still run on the thread for
// application code. After that, Enter fails.
//
// Thread-safe.
#ifndef QUORATE_NODE_RECORD_ACCESS_H_
#define QUORATE_NODE_RECORD_ACCESS_H_

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "broker/replicas.h"
#include "broker/replication/consumer_channel.h"
#include "broker/replication/replica_channel.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::node {

class RecordAccess {
 public:
  // Pointers are the node's.
  struct Parts {
    NodeId self = kNoNode;
    std::string listener;  // at which other brokers are reached
    Clock* clock = nullptr;
    Random* random = nullptr;
    ExecutorFactory* executors = nullptr;
    std::function<MetadataImagePtr()> image;
    // Run a task on the thread for application code, and check whether the calling thread is inside such code.
    std::function<void(Task)> run_on_apply;
    std::function<bool()> is_in_host;
    // Receives the exceptions that application code throws.
    std::function<void(absl::Status)> on_exception;
    // Auto-creates a topic, as for a Kafka client that names a missing one. Null: auto-creation is disabled.
    std::function<void(std::string topic, absl::AnyInvocable<void(absl::Status) &&> done)> create_topic;

    // Creates the offsets topic, and calls back when the attempt has ended, whatever its outcome.
    std::function<void(Task done)> create_groups_topic;

    // ---- Null before Open ----
    broker::Replicas* replicas = nullptr;
    broker::ReplicaChannel* channel = nullptr;
    broker::ConsumerChannel* consumers = nullptr;
    // For work that neither the application's thread nor the journal's should do, and for timers.
    Executor* worker = nullptr;  // never null
  };

  // A producer or a consumer.
  class User {
   public:
    virtual ~User() = default;
    // Fails all pending and later calls with `why`.
    virtual void End(const absl::Status& why) = 0;
  };

  explicit RecordAccess(Parts parts) : parts_(std::move(parts)) {}

  // ---- For the node ----
  void Open(broker::Replicas* replicas, broker::ReplicaChannel* channel, broker::ConsumerChannel* consumers);
  // Returns when no thread is inside Enter. Only the first call acts.
  void Close(const absl::Status& why);

  // ---- For producers and consumers ----
  // Fails if the node has ended; `user` is then never called.
  absl::Status Join(const std::shared_ptr<User>& user);
  // A seed for the user's own random generator; 0 once the node has ended.
  uint64_t DrawSeed();
  // Runs `use` while the parts are certainly alive. It must not block, or call the application.
  bool Enter(absl::FunctionRef<void(const Parts&)> use);
  // Each runs the task on the worker, soon or at a given time. It never runs if the node ends first.
  void Post(Task task);
  void PostAt(Instant when, Task task);
  void PostAfter(absl::Duration delay, Task task);
  // Runs application code on its thread, or in place once the node has ended.
  void CallHost(Task call);
  void ReportException(const absl::Status& status);
  [[nodiscard]] bool IsInHost();

 private:
  std::mutex mutex_;                 // guards what follows
  std::condition_variable changed_;  // signals changes of inside_
  Parts parts_;                      // changes only while no thread is inside Enter
  std::unique_ptr<Executor> worker_;
  std::vector<std::weak_ptr<User>> users_;
  absl::Status why_;  // why the node is ending; OK until then
  bool closed_ = false;
  int inside_ = 0;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_RECORD_ACCESS_H_
