// File: cluster/server/replica_client.h
//
// Connects followers to their leaders over the inter-broker listener. In-process producers and consumers use this
// client too, to reach leaders and coordinators. A broker handles one request per connection at a time, and some
// requests take long. For example, a Fetch waits for records, and a Produce waits for replication. Each kind of request
// therefore gets its own connection to a broker. Each consumer fetch in flight also gets its own connection.
//
//   auto channel = kafka::ReplicaClient::Make(threads, {.image = …, .listener = "INTERNAL", …});
//   … broker::ReplicasDependencies::channel = channel.get();
//   channel->Stop();     // call this after Replicas::Stop, and before the I/O threads end
//
// Thread-safe.
#ifndef QUORATE_CLUSTER_SERVER_REPLICA_CLIENT_H_
#define QUORATE_CLUSTER_SERVER_REPLICA_CLIENT_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "cluster/replication/replica_channel.h"
#include "net/io_threads.h"
#include "quorate/metadata.h"
#include "quorate/security.h"
#include "quorate/types.h"

namespace quorate::wire {
struct DescribeConfigsRequest;
struct DescribeConfigsResponse;
}  // namespace quorate::wire

namespace quorate::kafka {

struct ReplicaClientOptions {
  NodeId self = kNoNode;
  std::string listener;                     // inter.broker.listener.name
  std::function<MetadataImagePtr()> image;  // the newest metadata, for the brokers' endpoints
  // Called when a broker's process is gone: its connection broke, and a new connection was refused. The callback runs
  // on an I/O thread, must not block, and may call Watch. May be null.
  std::function<void(NodeId)> on_broker_gone;
  absl::Duration connect_timeout = absl::Seconds(2);
  ClientSecurity security = {};
  ClusterId cluster = {};  // unless it is zero, each connection checks that it has reached the intended broker
};

class ReplicaClient : public broker::ReplicaChannel, public broker::ConsumerChannel {
 public:
  static std::unique_ptr<ReplicaClient> Make(net::IoThreads* threads, ReplicaClientOptions options);
  // Keeps a connection to `broker` open, even without requests, to detect when that broker dies. The client waits for
  // the duration `after`, and then connects. If the broker is gone at that time, the client calls `on_broker_gone`. It
  // does so even if it has already reported this broker.
  virtual void Watch(NodeId broker, absl::Duration after) = 0;
  // Probes now whether the broker is gone, even if there was never a connection to it.
  virtual void CheckAlive(NodeId broker) = 0;
  virtual void DescribeConfigs(NodeId /*broker*/, const wire::DescribeConfigsRequest& /*request*/,
                               absl::Duration /*timeout*/, Done<wire::DescribeConfigsResponse> done) {
    std::move(done)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "this client describes no configs"));
  }
  // Fails all current and later calls. No callback runs after Stop returns. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_REPLICA_CLIENT_H_
