// File: cluster/sharded_state/replica_desk.h
//
// Answers an operator's RaftReplicas requests, on a thread of its own. A backup passes through the folder `transfers`
// of the host's directory in both directions, so no request names a path on this node.
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_REPLICA_DESK_H_
#define QUORATE_CLUSTER_SHARDED_STATE_REPLICA_DESK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/stoppable_executor.h"
#include "cluster/sharded_state/plane.h"
#include "quorate/node.h"
#include "wire/messages/raft_replicas.h"

namespace quorate::raft_topics {

class ReplicaDesk {
 public:
  using Request = wire::RaftReplicasRequest;
  using Response = wire::RaftReplicasResponse;
  using Respond = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  // The desk uses these until Stop has returned. The plane is open.
  ReplicaDesk(Plane* plane, const Node* node, requests::Requests* requests, const NodeDependencies& dependencies);
  ~ReplicaDesk() { Stop(); }

  // Drops `respond` after Stop.
  void Serve(Request request, Respond respond);
  void Stop() { lane_->Stop(); }

 private:
  struct Transfer {
    Instant used_at = {};
    std::optional<absl::Status> prepared =
        absl::OkStatus();  // nullopt while the replica writes its backup, or compares
    bool awaits_barrier = false;
    std::string comparison = {};
    uint64_t checkpoint_bytes = 0;
    Instant grown_at = {};  // when that number last changed
  };

  void Dispatch(const Request& request, Respond respond);
  [[nodiscard]] Response List(multiraft::Host& host, const TopicInfo& topic) const;
  void Recover(multiraft::Host& host, const PartitionId& id, const Request& request, Respond respond) const;
  absl::StatusOr<Response> Download(const PartitionId& id, const Request& request);
  absl::StatusOr<Response> Compare(const PartitionId& id, const Request& request);
  absl::StatusOr<Response> Upload(multiraft::Host& host, const PartitionId& id, const Request& request);

  bool HasHungCheckpoint(int64_t number, Transfer& transfer, const Replica& replica) const;
  void SweepRestoresSoon();
  void SweepRestores();

  [[nodiscard]] std::string FolderOf(int64_t transfer) const;
  absl::StatusOr<Transfer*> FindOrBegin(const Request& request);
  void EndIfAbandoned(int64_t transfer);
  void End(int64_t transfer);

  Plane* const plane_;
  const Node* const node_;
  requests::Requests* const requests_;
  Clock* const clock_;
  FileSystem* const files_;
  const std::string folder_;
  std::map<int64_t, Transfer> transfers_;
  bool is_sweep_due_ = false;
  const std::shared_ptr<StoppableExecutor> lane_;  // shared with backups that outlive the desk
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_REPLICA_DESK_H_
