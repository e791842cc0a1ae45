// File: net/descriptor_budget.h
//
// Divides the process's file descriptors among their uses. Each method returns the number of descriptors for one
// purpose (a "share"). Some shares apply to each listener separately, so the total grows with the number of listeners.
// With up to two listeners, the total is less than the process's descriptor limit. The rest is for the metadata log,
// snapshots, outgoing connections and the application. The class only holds data, so any thread may use it.
#ifndef QUORATE_NET_DESCRIPTOR_BUDGET_H_
#define QUORATE_NET_DESCRIPTOR_BUDGET_H_

#include <sys/resource.h>

#include <algorithm>

namespace quorate::net {

class DescriptorBudget {
 public:
  // Reads the soft RLIMIT_NOFILE.
  static DescriptorBudget OfProcess() {
    constexpr rlim_t kUnlimited = 1U << 30;
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = kUnlimited;
    return DescriptorBudget(static_cast<int>(std::min(limit.rlim_cur, kUnlimited)));
  }

  explicit DescriptorBudget(int limit) : limit_(limit) {}

  // Connections of Kafka clients, plus connections that have sent nothing yet. All listeners share this limit.
  [[nodiscard]] int clients() const { return Part(2); }
  // Segment and index files that the storage layer (the journal) keeps open.
  [[nodiscard]] int journal_files() const { return Part(8); }
  // Segment files that stay open because an unsent response refers to them.
  [[nodiscard]] int response_files() const { return Part(32); }
  // Kafka connections from other brokers, and connections on controller listeners.
  [[nodiscard]] int cluster_connections() const { return Part(16); }
  // TCP and gRPC connections, for each listener of a node.
  [[nodiscard]] int rpc_connections() const { return Part(16); }
  // Beyond a port's limits: the peers' streams, and as many connections for the calls of nodes.
  [[nodiscard]] int node_connections() const { return Part(32); }
  // Extra connections that are accepted after the clients() limit is reached. A new connection can't be refused at
  // once, because it may come from another node instead of a client. This share applies separately in three places:
  // * in each listener, to connections whose protocol is still unknown;
  // * in each listener, to TCP and gRPC connections whose caller is still unknown;
  // * in the Kafka server, to connections whose first request hasn't arrived.
  [[nodiscard]] int unidentified_connections() const { return Part(64); }

 private:
  static constexpr int kPartMin = 4;

  [[nodiscard]] int Part(int divisor) const { return std::max(limit_ / divisor, kPartMin); }

  int limit_;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_DESCRIPTOR_BUDGET_H_
