// File: node/kafka_plane.h
//
// The Kafka plane is the part of a node that handles records and Kafka clients. On a broker it consists of:
//   - the journal, a write-ahead log that all partitions of a data directory share;
//   - the replicas;
//   - the Kafka server;
//   - the channel, through which the follower replicas on this broker reach their leaders.
// If a node is only a controller, its Kafka plane has just the Kafka server. A broker that hosts only an application's
// topics has the server and the channel.
//
// NodeImpl owns the KafkaPlane, and uses it in this order:
//   1. It calls Open, which reads the journal. Clients can't reach the node yet.
//   2. It calls Serve once for each port, before it starts that port.
//   3. It calls the On… methods whenever the metadata, the registration or the controller changes.
//   4. It calls Stop after the controller has moved the leaderships to other brokers.
//
// Threads: Open and then Serve must finish before any other call. The other methods may be called from any thread.
#ifndef QUORATE_NODE_KAFKA_PLANE_H_
#define QUORATE_NODE_KAFKA_PLANE_H_

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "auth/access_control.h"
#include "broker/broker_context.h"
#include "broker/broker_metrics.h"
#include "broker/lifecycle/log_doubts.h"
#include "broker/replicas.h"
#include "config/keys.h"
#include "kafka/handlers/backend.h"
#include "kafka/replica_client.h"
#include "kafka/rpc_replica_channel.h"
#include "kafka/server.h"
#include "net/io_threads.h"
#include "node/log_dirs.h"
#include "quorate/node.h"
#include "reports/broker_watch.h"
#include "reports/disk_report.h"
#include "reports/log_reporter.h"
#include "requests/requests.h"

namespace quorate::node {

// The raw pointers must stay valid until the KafkaPlane is destroyed.
struct KafkaPlaneDependencies {
  const NodeOptions* options = nullptr;
  ClusterId cluster_id;
  DirectoryId metadata_directory;
  Clock* clock = nullptr;
  Random* random = nullptr;
  FileSystem* files = nullptr;
  ExecutorFactory* executors = nullptr;
  std::shared_ptr<LogSink> log_sink;
  requests::Requests* requests = nullptr;
  AccessControl* access = nullptr;
  broker::ControllerChannel* controller = nullptr;
  bool has_sockets = false;     // whether some listener can serve Kafka's protocol over sockets
  RpcClient* client = nullptr;  // if `has_sockets` is false, followers reach their leaders through this client
  std::vector<FeatureRange> features;
  AccountsByListener accounts;
  kafka::OwnConfigs own_configs;
  std::shared_ptr<broker::BrokerMetrics> metrics;
  ApiHook* faults = nullptr;  // null outside a TestCluster
  // Called when the last working disk fails or an invariant is broken. The broker then accepts no records until it
  // restarts. The callback runs at most once, on any thread, and must not block.
  std::function<void(absl::Status)> on_disk_failed;
  kafka::ShardMessagesHandler shard_messages;  // null without an application's data plane
};

// A read barrier, as ReplicasDependencies::metadata_barrier describes it.
void MetadataBarrier(requests::Requests* service, Instant deadline, broker::ChannelDone<Offset> done);

class KafkaPlane {
 public:
  // Blocks while the journal is read.
  static absl::StatusOr<std::unique_ptr<KafkaPlane>> Open(KafkaPlaneDependencies dependencies);
  ~KafkaPlane();  // Stops at once. For a graceful shutdown, call Stop first.

  // Serves Kafka's protocol on `listener`. If the listener has no sockets, Kafka requests are carried inside RPCs.
  absl::Status Serve(NodeListener* listener, const std::string& name, bool is_controller);

  // The ids of the directories that hold the records (log.dirs).
  [[nodiscard]] std::vector<DirectoryId> directory_ids() const;
  // What this broker can prove about its logs. Only a broker with records may call this method.
  [[nodiscard]] const broker::LogDoubts& doubts() const { return *doubts_; }
  // Likewise. The caller must stop the reporter before the KafkaPlane is destroyed.
  std::shared_ptr<LogReporter> MakeLogReporter(Executor* executor);

  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  void OnRegistered(BrokerEpoch epoch);
  // Called when the controller refuses to register this broker, because it believes that the broker's previous process
  // is still alive.
  void OnDuplicateRegistration() {
    if (watch_ != nullptr) watch_->OnDuplicateRegistration();
  }
  // Called when this broker has caught up with the metadata and is unfenced. The broker then serves clients.
  void OnInService();
  // Sets the broker epoch under which this broker may lead partitions and propose ISR changes. Passing kNoBrokerEpoch
  // forbids both.
  void SetLeadingEpoch(BrokerEpoch epoch);
  void OnControllerChanged();

  // Completes pending requests, flushes everything to disk and closes connections, all within `limit`. If `limit` is 0,
  // Stop doesn't wait at all. Only the first call does the work. Later calls block until the first has finished.
  void Stop(absl::Duration limit);

  [[nodiscard]] DiskReport disk_report() const;
  void CollectMetrics(MetricsBuilder* out) const;

  // Null if this node stores no records.
  [[nodiscard]] broker::Replicas* replicas() { return replicas_.get(); }
  // The channel to other brokers; null if this node isn't a broker.
  [[nodiscard]] broker::ReplicaChannel* channel() {
    if (replica_client_ != nullptr) return replica_client_.get();
    return rpc_channel_.get();
  }
  // The channel through which in-process consumers reach other brokers; null if this node isn't a broker.
  [[nodiscard]] broker::ConsumerChannel* consumers();
  [[nodiscard]] const std::shared_ptr<broker::PeerContact>& contact() const { return contact_; }
  [[nodiscard]] absl::Duration JournalWriteAge() const;
  // Whether a stored log has a later leader epoch than the metadata. The plane has then failed.
  [[nodiscard]] bool is_ahead_of_metadata() const { return is_ahead_of_metadata_; }

 private:
  class ProducerIds;

  explicit KafkaPlane(KafkaPlaneDependencies dependencies);
  void Fail(absl::Status why);
  void OnDirectoryFailed(absl::Status why);
  void ReportFailedDirectories();
  absl::Status OpenJournal();
  absl::Status StartThreads();
  void MakeChannel();
  void MakeReplicas();
  [[nodiscard]] kafka::ApiTable MakeTable() const;
  void MakeServer();
  void ListenIfCaughtUp(const MetadataImage& image);
  void Listen();

  const KafkaPlaneDependencies given_;
  const config::Values properties_;
  const std::shared_ptr<ResponseBudget> response_budget_;  // limits the memory and open files of unsent responses
  std::vector<LogDirs::Directory> directories_;            // the data directories, including offline ones
  std::vector<journal::UnlistedPartition> unlisted_;       // partitions found on disk that the journal doesn't list
  // True if a partition in `unlisted_` belongs to an existing topic. The broker would treat that partition as empty and
  // overwrite its records. To prevent that, OnMetadata fails the plane and ignores further metadata.
  bool refuses_directories_ = false;
  std::shared_ptr<broker::LogDoubts> doubts_;
  std::atomic<int64_t> epoch_{kNoBrokerEpoch.value()};  // the epoch of this broker's registration
  std::vector<std::unique_ptr<File>> locks_;            // the lock files of log.dirs
  std::shared_ptr<broker::DamageRelay> damage_;
  const std::shared_ptr<broker::PeerContact> contact_ = std::make_shared<broker::PeerContact>();
  const std::shared_ptr<broker::BrokerMetrics> metrics_ = given_.metrics;
  std::weak_ptr<LogReporter> log_reporter_;  // set before the first call to OnMetadata
  std::atomic<int16_t> quorate_version_{0};
  std::atomic<bool> caught_up_{false};  // whether this broker has replayed its own registration
  std::atomic<bool> is_ahead_of_metadata_{false};
  std::atomic<size_t> failed_directories_{0};
  std::unique_ptr<journal::Journal> journal_;
  std::unique_ptr<net::IoThreads> threads_;                // null if no port speaks Kafka's protocol
  std::shared_ptr<BrokerWatch> watch_;                     // null without sockets
  std::unique_ptr<kafka::ReplicaClient> replica_client_;   // null without sockets
  std::unique_ptr<kafka::RpcReplicaChannel> rpc_channel_;  // used instead of replica_client_ if there are no sockets
  std::unique_ptr<ProducerIds> producer_ids_;
  std::unique_ptr<broker::Replicas> replicas_;
  std::shared_ptr<kafka::Server> server_;
  std::atomic<bool> listening_{false};                // whether the broker's listeners accept connections
  std::shared_ptr<const kafka::ApiTable> rpc_table_;  // replaces server_ on ports that carry only RPCs
  std::atomic<bool> failed_{false};
  std::mutex stop_;  // held during Stop
  std::atomic<bool> stopped_{false};
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_KAFKA_PLANE_H_
