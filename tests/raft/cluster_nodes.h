// The nodes of a CoreCluster, with their shared clock and random generator. The simulated network and disks use this
// class to deliver events to each node's Raft core.
#ifndef QUORATE_TESTS_RAFT_CLUSTER_NODES_H_
#define QUORATE_TESTS_RAFT_CLUSTER_NODES_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "raft/core_driver.h"
#include "raft/tested_protocol.h"
#include "support/agenda.h"

namespace quorate::raft {

struct ClusterOptions {
  int voters = 3;
  int observers = 0;
  int spares = 0;  // nodes that may vote, but begin outside the voter set
  bool auto_join = false;
  std::vector<uint8_t> priorities = {};  // indexed by node id - 1; nodes without an entry have the default priority
  uint64_t seed = 1;
  absl::Duration delay_min = absl::Microseconds(100);
  absl::Duration delay_max = absl::Microseconds(100);
  absl::Duration disk = absl::Milliseconds(1);
  absl::Duration disk_max = absl::Milliseconds(1);
  int drop_permille = 0;
  int duplicate_permille = 0;
  bool announce_crashes = true;  // whether peers notice when a crash breaks their connection
  size_t tail_cache_bytes = 1u << 20;
  uint32_t fetch_credit_bytes = 1u << 20;
  // The number of committed records between two snapshots of a node. 0 disables snapshots.
  int snapshot_every = 0;
  size_t snapshot_piece = 1u << 20;  // the number of snapshot bytes that a disk reads at once
  size_t snapshot_padding = 0;       // makes each snapshot this many bytes larger
  uint64_t snapshot_bytes_per_second = 0;
  int snapshot_fault_permille = 0;  // the chance that a snapshot's write or verification fails
  QuorumTimeouts timeouts = {};
  TestedProtocol protocol = ProtocolUnderTest();
};

struct ClusterNode : DrivenCore {
  uint64_t life = 0;
  Endpoint address;
  std::vector<Endpoint> former_addresses;
  bool taking_snapshot = false;
  bool paused = false;
  bool hold_disk = false;
  bool hold_stores = false;
  std::vector<std::function<void()>> held;
  std::vector<std::function<void()>> held_stores;
  uint64_t tick_token = 0;
  // Each kind of disk work completes in the order in which it was submitted.
  Instant store_done_at;
  Instant log_done_at;
  Instant snapshot_done_at;
};

class ClusterNodes : public testing::Agenda {
 public:
  using NodeEvent = std::function<void(ClusterNode&)>;

  // `after_event` is called each time that a node's Raft core has handled an event.
  ClusterNodes(ClusterOptions options, NodeEvent after_event)
      : Agenda(Instant::FromNanos(1'000'000'000)),
        options_(std::move(options)),
        after_event_(std::move(after_event)),
        random_(options_.seed) {}

  ClusterNode* Add() { return all_.emplace_back(std::make_unique<ClusterNode>()).get(); }
  ClusterNode& at(int id) const { return *all_.at(static_cast<size_t>(id - 1)); }
  const std::vector<std::unique_ptr<ClusterNode>>& all() const { return all_; }
  const ClusterOptions& options() const { return options_; }
  Xoshiro& random() { return random_; }

  // Runs `event` on node `id`. `life` names the incarnation that the event is meant for. The event is dropped if the
  // node has crashed or restarted since. If the node is paused, the event waits until the node resumes.
  void OnNode(int id, uint64_t life, const NodeEvent& event) {
    ClusterNode& n = at(id);
    if (n.core == nullptr || n.life != life) return;
    if (n.paused) {
      n.held.push_back([this, id, life, event] { OnNode(id, life, event); });
      return;
    }
    n.now = now();
    event(n);
    after_event_(n);
  }

 private:
  const ClusterOptions options_;
  const NodeEvent after_event_;
  Xoshiro random_;
  std::vector<std::unique_ptr<ClusterNode>> all_;
};

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_CLUSTER_NODES_H_
