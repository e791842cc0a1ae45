// File: node/test_cluster/leader_mover.h
//
// Sends the admin requests that a TestCluster needs to move partition leaders. All requests go to one broker, as they
// would from Kafka's tools.
//
// Only one thread at a time may call a LeaderMover. Each call blocks until the broker responds.
#ifndef QUORATE_NODE_TEST_CLUSTER_LEADER_MOVER_H_
#define QUORATE_NODE_TEST_CLUSTER_LEADER_MOVER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "cluster/client/client_connection.h"
#include "net/io_threads.h"
#include "quorate/metadata.h"
#include "quorate/record.h"

namespace quorate::node {

class LeaderMover {
 public:
  // The enum values equal the key_type values of Kafka's FindCoordinator request.
  enum class KeyType : int8_t { kGroup = 0, kTransaction = 1 };

  LeaderMover(std::unique_ptr<net::IoThread> thread, const Endpoint& broker, const ClientSecurity& security);
  ~LeaderMover() { connection_->Stop(); }

  // Takes the next step towards making `leader` the partition's leader. `info` is the partition's current state.
  absl::Status Advance(const TopicPartition& partition, const PartitionInfo& info, NodeId leader);
  // Sends a FindCoordinator request. As a side effect, the broker creates the topic __consumer_offsets or
  // __transaction_state if that topic is missing.
  absl::Status FindCoordinator(KeyType type, const std::string& key);

 private:
  template <typename Response, typename Request>
  absl::StatusOr<Response> Call(const Request& request);

  const std::unique_ptr<net::IoThread> thread_;
  std::shared_ptr<client::ClientConnection> connection_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_TEST_CLUSTER_LEADER_MOVER_H_
