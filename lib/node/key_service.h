// File: node/key_service.h
//
// An instance's two ends of the calls by key (docs/internals/calls-by-key.md). It serves the attempts that routers send
// to its replicas, and has a router for the application's own calls. It never forwards another's call, so the ACLs
// always judge the caller itself.
//
// Thread-safe once the node has started.
#ifndef QUORATE_NODE_KEY_SERVICE_H_
#define QUORATE_NODE_KEY_SERVICE_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "cluster/health/monitor/member_parts.h"
#include "cluster/sharded_state/courier.h"
#include "cluster/sharded_state/host_list.h"
#include "cluster/sharded_state/plane.h"
#include "quorate/cluster_member.h"
#include "service/by_key/key_router.h"
#include "service/gate.h"

namespace quorate::node {

class KeyService : public std::enable_shared_from_this<KeyService> {
 public:
  using Done = ClusterMember::KeyedDone;
  struct Parts {
    NodeId self = kNoNode;
    ClusterId cluster = {};
    std::vector<Endpoint> controllers = {};
    Clock* clock = nullptr;
    ExecutorFactory* executors = nullptr;
    MemberParts* member = nullptr;
    std::shared_ptr<const raft_topics::HostList> host_list = {};  // null for a worker, and beside a plane
  };

  // Makes a service that starts and stops with the member's node.
  static std::shared_ptr<KeyService> Attach(Parts parts);
  explicit KeyService(Parts parts) : parts_(std::move(parts)) {}

  // As in ClusterMember.
  void Write(absl::string_view topic, absl::string_view key, std::string record, const WriteOptions& options,
             Done done);
  void WriteAll(absl::string_view topic, absl::string_view key, std::vector<std::string> records,
                const WriteOptions& options, WriteAllDone done);
  void Query(absl::string_view topic, absl::string_view key, std::string question, absl::Duration timeout, Done done);
  void QueryAllPartitions(absl::string_view topic, std::string question, absl::Duration timeout,
                          ClusterMember::PartitionAnswersDone done);
  // Refuses a thread that runs their callbacks.
  static absl::Status CheckMayWait();
  // Waits for the Write or Query that `call` makes.
  static absl::StatusOr<std::string> Wait(absl::FunctionRef<void(Done)> call);

 private:
  struct Arrival {
    service::KeyRequest request;
    RpcReply reply;
  };
  // The requests that one thread has got in its present turn.
  struct Arrivals {
    Mutex mutex;
    std::vector<Arrival> waiting QUORATE_GUARDED_BY(mutex);

    bool Add(Arrival arrival);  // returns true for the first
    std::vector<Arrival> Take();
  };

  void Serve(InstancePort port);
  void Stop();
  template <typename End>
  void Call(service::KeyCall call, End end, const absl::Status& refusal = absl::OkStatus());
  absl::StatusOr<service::KeyRouter*> Router();
  absl::StatusOr<std::unique_ptr<service::KeyRouter>> MakeRouter();
  absl::StatusOr<service::KeyRequest> Admit(const RpcRequest& remote);
  void ServeAll(std::vector<Arrival> arrivals);
  [[nodiscard]] absl::Status Authorize(const service::KeyRequest& request, const RpcRequest& remote) const;
  // The requests have one target. It takes their replies unless it returns an error.
  [[nodiscard]] absl::Status Handle(absl::Span<Arrival* const> arrivals) const;
  [[nodiscard]] absl::StatusOr<raft_topics::KnownTopic> FindTopic(const std::string& name) const;
  [[nodiscard]] service::KeyRoutes RoutesOf(const raft_topics::KnownTopic& topic) const;

  const Parts parts_;
  InstancePort port_;
  service::Gate gate_;                             // around each use of the pointers in these two
  std::shared_ptr<raft_topics::Courier> courier_;  // null unless a topic of this instance sends
  Mutex mutex_;
  // The first call makes it, so an instance that makes none pays for no thread.
  std::unique_ptr<service::KeyRouter> router_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_KEY_SERVICE_H_
