// File: quorate/test_cluster.h
//
// A real Kafka-compatible cluster inside a test: one or more nodes in this process, on loopback and free ports, started
// within milliseconds. Give its address to any Kafka client:
//
//   auto cluster = quorate::TestCluster::Create({.nodes = 3});
//   if (!cluster.ok()) …
//   (*cluster)->CreateTopic({.name = "orders", .partitions = 4, .replication_factor = 3});
//   MyService service((*cluster)->bootstrap_servers());
//   service.TakeOrder(…);
//   (*cluster)->Kill(2);            // does it get over that?
//   service.TakeOrder(…);
//
// Its files are in a temporary directory, aren't synced, and are deleted with the object, so data survives a node's
// crash but not the machine's. Nothing else differs from a production node, except the settings listed at
// TestClusterOptions::configure.
//
// All methods are thread-safe. Kill, Start and the destructor invalidate the pointer that node() returned.
#ifndef QUORATE_TEST_CLUSTER_H_
#define QUORATE_TEST_CLUSTER_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/log_sink.h"
#include "quorate/node.h"
#include "quorate/node_options.h"

namespace quorate {

struct TestClusterOptions {
  int nodes = 1;  // ids 1 to `nodes`, each controller and broker
  // Changes a node's options before each of its starts, except its identity and listeners. Presets: topics have one
  // partition, and three replicas if there are that many nodes; consumer groups have no initial rebalance delay.
  std::function<void(NodeOptions&)> configure = {};
  std::shared_ptr<LogSink> log_sink = {};            // of all nodes; null: none
  absl::Duration start_timeout = absl::Seconds(30);  // for Create and Start
};

class TestCluster {
 public:
  // Returns when every node is unfenced and accepts records.
  static absl::StatusOr<std::unique_ptr<TestCluster>> Create(TestClusterOptions options);
  virtual ~TestCluster() = default;

  // "127.0.0.1:34567,127.0.0.1:34569", for clients. It never changes.
  [[nodiscard]] virtual const std::string& bootstrap_servers() const = 0;
  // Null while the node is down, and for an unknown id.
  [[nodiscard]] virtual Node* node(int id) = 0;

  // Returns when all running nodes know the topic and the leaders of its partitions.
  virtual absl::Status CreateTopic(NewTopic topic) = 0;

  // Simulates a crash of the node's process: connections break and no leadership is handed over. Written data stays.
  // No-op while the node is down.
  virtual void Kill(int id) = 0;
  // Restarts the node with its old ports and data. Returns when it is unfenced.
  virtual absl::Status Start(int id) = 0;
};

}  // namespace quorate

#endif  // QUORATE_TEST_CLUSTER_H_
