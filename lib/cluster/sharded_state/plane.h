// File: cluster/sharded_state/plane.h
//
// A node's side of the topics whose partitions are Raft groups (docs/internals/raft-topics.md). It owns a
// multiraft::Host, keeps the stored replicas open, and brings the groups in line with the metadata.
//
// Thread-safe. Only Open, Disconnect, AwaitClosed and End block. Before Open and after Stop, it has no replicas.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_PLANE_H_
#define QUORATE_CLUSTER_SHARDED_STATE_PLANE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "cluster/sharded_state/group_ids.h"
#include "cluster/sharded_state/replica.h"
#include "quorate/health.h"
#include "quorate/metadata.h"
#include "quorate/quorum_host.h"

namespace quorate::multiraft {
class Host;
}  // namespace quorate::multiraft
namespace quorate::requests {
class Requests;
}  // namespace quorate::requests

namespace quorate::raft_topics {

using Done = absl::AnyInvocable<void(absl::Status) &&>;

struct PlaneOptions {
  struct Topic {
    ReplicaFactory state_machines = {};
    std::function<void(QuorumOptions& options)> configure = {};
    std::vector<std::string> sends_to = {};
    size_t send_queue_bytes = 0;
  };
  std::map<std::string, Topic, std::less<>> topics = {};
  // Changes budgets and timeouts. The plane sets the identity, the directory and the port.
  std::function<void(QuorumHostOptions& options)> configure_host = {};
};

// A topic as this node has stored it, so that it needs no controller after a restart.
struct KnownTopic {
  enum class State : uint8_t {
    kLive = 1,
    kStray = 2,
    kDeleted = 3,
    kForgotten = 4,  // recovered metadata lack it. It serves, and this node brings it back (M-206)
    kHidden = 5,     // likewise, but it is closed while another topic has its name, or this node doesn't declare it
  };
  TopicId id = {};
  std::string name = {};
  int32_t partitions = 0;
  State state = State::kLive;
  [[nodiscard]] bool serves() const { return state == State::kLive || state == State::kForgotten; }
  friend bool operator==(const KnownTopic&, const KnownTopic&) = default;
};

class Plane {
 public:
  // The pointers stay valid until End has returned.
  struct Parts {
    NodeId self = kNoNode;
    ClusterId cluster = {};
    std::string cluster_name = {};
    Endpoint address = {};            // other hosts are at their listener of the same name
    FileStorageOptions storage = {};  // the node's directory, with nothing null
    Random* random = nullptr;
    std::unique_ptr<Transport> transport = {};
    requests::Requests* requests = nullptr;
    std::function<void(absl::Status)> halt = {};
    std::function<std::unique_ptr<RpcClient>()> make_client = {};  // reaches the other hosts' ports; may return null
  };

  static std::shared_ptr<Plane> Make(PlaneOptions options);
  virtual ~Plane() = default;

  // ---- For calls and tools ----
  [[nodiscard]] virtual ReplicaPtr Find(const PartitionId& id) const = 0;  // null unless it is open
  [[nodiscard]] virtual std::vector<ReplicaPtr> Replicas() const = 0;      // by id
  // The topic that had this declared name when the metadata were last current.
  [[nodiscard]] virtual std::optional<KnownTopic> FindTopic(absl::string_view name) const = 0;
  [[nodiscard]] virtual std::optional<PartitionId> FindPartition(const ClusterId& group) const = 0;
  [[nodiscard]] virtual bool ServesTopicOf(const ClusterId& group) const = 0;
  [[nodiscard]] virtual std::map<NodeId, Endpoint> Hosts() const = 0;       // the others, as last registered
  [[nodiscard]] virtual std::shared_ptr<multiraft::Host> host() const = 0;  // null before Open and after Stop
  [[nodiscard]] virtual std::string path() const = 0;                       // the host's directory
  // Replicas that have failed, and strays. The host's survey has the rest.
  [[nodiscard]] virtual std::vector<HealthProblem> Problems() const = 0;
  // Why the replica has failed several times in a row. Empty if it hasn't, or runs again.
  [[nodiscard]] virtual std::string LastingFailureOf(const PartitionId& id) const = 0;
  // Closes the replica, makes it its group's only voter (QuorumHost::RecoverGroup), and opens it again.
  // With `accept_loss`, an empty or missing replica begins the partition anew.
  // Refused while the metadata name another leader, which a concurrent recovery is too.
  virtual void Recover(const PartitionId& id, bool accept_loss, Done done) = 0;
  [[nodiscard]] virtual const PlaneOptions& options() const = 0;
  // `watcher` hears of a partition that sends when it gets or loses its leader here, and of that leader's new messages.
  // It runs on any thread, and must not block.
  virtual void WatchOutboxes(std::function<void(const PartitionId&)> watcher) = 0;
  // Lets other hosts lead until this node's metadata are current.
  virtual void YieldUntilCurrent() = 0;

  // ---- For the node ----
  // The port of the last run in the node's `directory`, or 0. Other hosts look for this one there.
  static uint16_t LastPort(FileSystem* files, const std::string& directory);
  virtual absl::Status Open(Parts parts) = 0;
  [[nodiscard]] virtual DirectoryId disk() const = 0;  // of the host's log; the metadata name founders by it
  virtual void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) = 0;
  virtual void SetBrokerEpoch(BrokerEpoch epoch) = 0;
  // Hands over all leaderships that another host can take. It needs no controller.
  virtual void Drain(Instant deadline, Done done) = 0;
  // Ends all traffic, and begins to close the replicas.
  virtual void Stop() = 0;
  // The same, and waits until the node's other parts are no longer used.
  virtual void Disconnect() = 0;
  // After Disconnect. Fails if the application's code still runs at `deadline`.
  virtual absl::Status AwaitClosed(Instant deadline) = 0;
  // Stops, waits for the application's code, and releases the directory.
  virtual void End() = 0;

  // ---- After a recovery of the controllers ----
  // The topics in kForgotten and kHidden. Nullopt until the metadata are current.
  [[nodiscard]] virtual std::optional<std::vector<KnownTopic>> ForgottenTopics() const = 0;
  [[nodiscard]] virtual bool IsMarked(const PartitionId& id) const = 0;  // see recovery_marks.h
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_PLANE_H_
