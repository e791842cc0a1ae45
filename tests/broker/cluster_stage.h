// The state that all parts of a simulated cluster (ReplicasCluster) share: the clock, the random generator and the
// brokers.
#ifndef QUORATE_TESTS_BROKER_CLUSTER_STAGE_H_
#define QUORATE_TESTS_BROKER_CLUSTER_STAGE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/xoshiro.h"
#include "broker/journal/journal.h"
#include "broker/kept_log.h"
#include "broker/replicas/replicas.h"
#include "cluster/registration/lifecycle.h"
#include "quorate/testing/manual_executor.h"
#include "testing/sim_file_system.h"

namespace quorate::broker {

inline constexpr absl::Duration kHeartbeat = absl::Milliseconds(100);
inline constexpr absl::Duration kSession = absl::Milliseconds(400);

struct ClusterOptions {
  uint64_t seed = 1;
  int brokers = 3;
  int partitions = 2;
  int producers = 3;
  int min_insync_replicas = 1;
  int break_permille = 0;  // the chance that a request breaks its connection
  absl::Duration delay_max = absl::Milliseconds(2);
  absl::Duration disk_max = absl::Milliseconds(2);
  absl::Duration metadata_delay_max = absl::Milliseconds(20);
  absl::Duration lag_time_max = absl::Milliseconds(500);
  absl::Duration fetch_wait_max = absl::Milliseconds(100);
  uint64_t reserve_bytes = 0;  // the space that each broker keeps free on its disk
  partition::SilenceBounds silence = {};
  // If set, segments are written, checked for retention and compacted this often.
  std::optional<absl::Duration> housekeeping_interval = std::nullopt;
};

struct ClusterTotals {
  int64_t acknowledged = 0;
  int64_t fetches = 0;
  int isr_changes = 0;
};

struct NodeClock final : Clock {
  Instant Now() override { return shared->Now(); }
  absl::Time WallNow() override { return shared->WallNow() + ahead; }

  Clock* shared = nullptr;
  absl::Duration ahead;
};

struct ClusterNode {
  explicit ClusterNode(uint64_t seed) : files(seed) {}
  testing::SimFileSystem files;
  NodeClock clock;
  partition::Settings settings;
  std::shared_ptr<KeptLog> log = std::make_shared<KeptLog>();
  std::unique_ptr<ExecutorFactory> disk_threads;
  std::unique_ptr<testing::ManualExecutorFactory> threads;
  std::unique_ptr<journal::Journal> journal;
  std::shared_ptr<Lifecycle> lifecycle;
  std::unique_ptr<Replicas> replicas;  // null while the broker is down
  int life = 0;
  size_t heard = 0;  // the number of metadata updates that this broker has received
};

struct ClusterStage {
  explicit ClusterStage(const ClusterOptions& given) : options(given), random(given.seed) {}

  ClusterNode& node(int id) { return *nodes[static_cast<size_t>(id)]; }
  [[nodiscard]] bool alive(int broker) const { return nodes[static_cast<size_t>(broker)]->replicas != nullptr; }
  absl::Duration Below(absl::Duration max) {
    return absl::Microseconds(1 + random.Below(static_cast<uint64_t>(absl::ToInt64Microseconds(max))));
  }
  void Later(absl::Duration delay, Task task) { executor.PostAt(clock.Now() + delay, std::move(task)); }

  ClusterOptions options;
  Xoshiro random;
  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  std::vector<std::unique_ptr<ClusterNode>> nodes;  // indexed by broker id; ids start at 1
  ClusterTotals totals;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_CLUSTER_STAGE_H_
