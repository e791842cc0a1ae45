// File: node/broker_role.h
//
// The part of a node that makes it a broker. broker::Lifecycle (cluster/registration/lifecycle.h) registers the broker
// and sends heartbeats. A RecordPlane hosts Kafka's partitions, and a ShardTable an application's. BrokerRole connects
// the three, and passes metadata updates and controller changes to each. It also shuts the broker down when the disk
// has failed.
//
// Call OnMetadata and OnControllerChanged on the Raft engine's strand (its serial executor). Call LeaveBecause on
// Parts::executor. Any thread may call the other methods.
#ifndef QUORATE_NODE_BROKER_ROLE_H_
#define QUORATE_NODE_BROKER_ROLE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "cluster/data_plane/shard_table.h"
#include "cluster/registration/lifecycle.h"
#include "cluster/reports/broker_probes.h"
#include "cluster/reports/room_reporter.h"
#include "node/instance_port.h"
#include "node/protocol_server.h"
#include "node/status_board.h"
#include "quorate/node.h"

namespace quorate::node {

// In the metadata directory of a node that has registered as a broker.
inline constexpr absl::string_view kBrokerEpochName = "broker-epoch";

class BrokerRole {
 public:
  // The node owns the objects behind these pointers. They must stay valid until the executor's last task has run.
  struct Parts {
    ClusterId cluster_id;
    std::vector<BrokerEndpoint> endpoints;
    std::vector<FeatureRange> features;
    Executor* executor;
    broker::ControllerChannel* controller;
    ProtocolServer* data;
    StatusBoard* status;
    absl::AnyInvocable<void(absl::Status)> halt;  // stops the node
    requests::Requests* requests = nullptr;
    std::function<absl::Duration()> write_age = nullptr;  // returns the age of the oldest pending log write
    DirectoryId metadata_directory = {};
    std::shared_ptr<shards::ShardTable> shards = nullptr;  // null without an application's data plane
  };
  BrokerRole(const NodeOptions& options, const NodeDependencies& dependencies, Parts parts);

  void Start();
  // No part of the broker sees an image below kQuorateVersionMin.
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  void OnControllerChanged(NodeId leader);  // kNoNode if none is known
  // Call it regularly for each listener with TLS, from one thread.
  void SetCertificateExpired(const std::string& listener, bool expired);
  // Flushes the in-process producers, and lets the consumers leave their groups. Blocks for a part of `timeout`.
  void StopClients(absl::Duration timeout);
  // Lets the consumers leave first. Also waits for the application's data plane to release what has moved.
  void BeginControlledShutdown(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done);
  // Moves this broker's partition leaderships to other brokers, and then halts the node.
  void LeaveBecause(absl::Status cause);
  void Stop();
  // Call it after Stop, before the journal and the requests end. It may block on the disks.
  void Close() { room_reporter_.Close(); }

 private:
  void Show(const MetadataImagePtr& image, const MetadataDelta& delta);
  void OnBrokerStatus(const broker::LifecycleStatus& now);
  void HandOver(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done);
  void HandOverPartitions(absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done);
  [[nodiscard]] RoomReporter::Parts PartsForRoomReporter() const;
  [[nodiscard]] bool HasDisk() const;
  void StoreBrokerEpoch(BrokerEpoch epoch);

  const NodeOptions& options_;
  const NodeDependencies& dependencies_;
  Parts parts_;
  RecordPlane* const records_ = parts_.data->records();          // null without Kafka topics
  raft_topics::Plane* const raft_ = RaftPlaneIn(dependencies_);  // null without Raft groups
  std::vector<std::shared_ptr<LogReporter>> log_reporters_;
  RoomReporter room_reporter_{PartsForRoomReporter()};
  std::shared_ptr<broker::Lifecycle> lifecycle_;
  std::shared_ptr<BrokerProbes> probes_;
  std::optional<MetadataDelta> withheld_;    // of the images that haven't been shown; used only by OnMetadata
  std::set<std::string> expired_listeners_;  // used only by SetCertificateExpired
  // The next two members are used only on Parts::executor. `leaves_because_` is the cause that was passed to
  // LeaveBecause.
  absl::Status leaves_because_;
  BrokerEpoch stored_epoch_ = kNoBrokerEpoch;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_BROKER_ROLE_H_
