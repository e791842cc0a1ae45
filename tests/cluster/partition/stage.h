// The state that all parts of a simulated partition (world.h) share: the clock, the random generator, the nodes and the
// network.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_STAGE_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_STAGE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "cluster/partition/model_log.h"
#include "support/agenda.h"

namespace quorate::partition {

struct WorldOptions {
  uint64_t seed = 1;
  int replicas = 3;
  int producers = 3;
  int min_insync_replicas = 1;
  int drop_permille = 0;
  absl::Duration delay_max = absl::Milliseconds(5);
  absl::Duration disk_max = absl::Milliseconds(3);
  absl::Duration metadata_delay_max = absl::Milliseconds(20);
  absl::Duration lag_time_max = absl::Milliseconds(400);
  bool deletes_records = false;
};

// Counts how often each kind of event has happened in a simulation.
struct WorldTotals {
  int64_t acknowledged = 0;
  int elections = 0;
  int truncations = 0;
  int isr_changes = 0;
  int duplicates = 0;
};

struct DiskCall {
  std::function<void(ModelLog&)> apply;
  std::function<void()> done;
};

struct ParkedFetch {  // a follower's fetch that the leader hasn't responded to yet
  int from = 0;
  FollowerFetch fetch;
  FetchPosition asked;
  Offset told_high_watermark;
};

struct WorldNode {
  std::unique_ptr<Replica> replica;  // null while the node is down
  int life = 0;
  ModelLog memory;
  ModelLog disk;
  std::deque<DiskCall> calls;
  bool disk_busy = false;
  bool fetching = false;
  uint64_t fetch_token = 0;  // identifies the latest fetch
  std::map<uint64_t, ParkedFetch> parked;
  std::map<uint64_t, std::function<void(int16_t, Offset)>> waiting;
  BrokerEpoch broker_epoch = kNoBrokerEpoch;
  Instant proposing_until;
  int64_t news = 0;          // the sequence number of the newest metadata update received
  bool in_the_past = false;  // true while a restarted node replays old metadata; clients can't use it yet
  Offset checked;            // the invariant checker has verified the log below this offset
};

struct Stage : testing::Agenda {
  explicit Stage(const WorldOptions& given)
      : options(given), random(given.seed), nodes(static_cast<size_t>(given.replicas) + 1) {}

  WorldNode& node(int id) { return nodes[static_cast<size_t>(id)]; }
  [[nodiscard]] bool alive(int id) const { return nodes[static_cast<size_t>(id)].replica != nullptr; }
  absl::Duration Below(absl::Duration max) {
    return absl::Microseconds(1 + random.Below(static_cast<uint64_t>(absl::ToInt64Microseconds(max))));
  }

  // Runs `event` on the node after `delay`. The event is dropped if the node crashes or restarts first.
  void OnNode(int id, absl::Duration delay, std::function<void(WorldNode&)> event) {
    After(delay, [this, id, life = node(id).life, event = std::move(event)] {
      if (node(id).life == life && alive(id)) event(node(id));
    });
  }

  // Sends a message that runs `event` at node `to`. Messages may be lost or reordered.
  void Send(int from, int to, std::function<void(WorldNode&)> event) {
    if (random.Below(1000) < static_cast<uint64_t>(options.drop_permille)) return;
    After(Below(options.delay_max), [this, from, to, event = std::move(event)] {
      if (alive(to) && !cut.contains(std::minmax(from, to))) event(node(to));
    });
  }

  WorldOptions options;
  Xoshiro random;
  std::vector<WorldNode> nodes;  // indexed by node id, from 1
  std::set<std::pair<int, int>> cut;
  uint64_t last_token = 0;
  WorldTotals totals;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_STAGE_H_
