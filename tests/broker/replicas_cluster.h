// Several brokers' data planes on one thread, under virtual time: the replicas of each over a journal on a simulated
// disk, fetching from one another through messages that are late, or lost with their connection. The real controller
// decides who leads and who is in sync, the real Lifecycle registers them. Producers send again until they are
// answered.
//
// What the referee demands at every moment of what any of them shows to consumers:
//   - an offset never gets another record
//   - an acknowledged record is where its acknowledgement said
//   - the records of a producer are there once, in order
// and at the end, when nothing fails any more: everybody shows the same, and nobody waits for an answer.
#ifndef QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_
#define QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "broker/lifecycle.h"
#include "broker/replica_channel.h"
#include "broker/replicas.h"
#include "controller/cluster.h"
#include "journal/journal.h"
#include "metadata/image_builder.h"
#include "quorate/testing/manual_executor.h"
#include "testing/sim_file_system.h"

namespace quorate::broker {

struct ClusterOptions {
  uint64_t seed = 1;
  int brokers = 3;
  int partitions = 2;
  int producers = 3;
  int min_insync_replicas = 1;
  int break_permille = 0;  // of connections, at a request
  absl::Duration delay_max = absl::Milliseconds(2);
  absl::Duration disk_max = absl::Milliseconds(2);
  absl::Duration metadata_delay_max = absl::Milliseconds(20);
  absl::Duration lag_time_max = absl::Milliseconds(500);
  absl::Duration fetch_wait_max = absl::Milliseconds(100);
  int idle_steps = 0;  // of a random life: faults come, and nobody uses the partitions yet
  // Mistakes that the referee has to notice.
  bool answers_before_sync = false;  // the journals do
  bool fetches_blindly = false;      // followers don't say of which epoch their last record is, as before KIP-320
};

class ReplicasCluster {
 public:
  // All brokers run, and the topic is there.
  explicit ReplicasCluster(ClusterOptions options);
  ~ReplicasCluster();

  void RunFor(absl::Duration time) { executor_.RunFor(time); }
  // False when it didn't come true in that time.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time);

  // ---- Faults ----
  void Crash(int broker, testing::Survival survival);
  void Start(int broker);
  void CutLink(int a, int b) { cut_.insert(std::minmax(a, b)); }
  void HealLinks() { cut_.clear(); }
  void StopBreaking() { options_.break_permille = 0; }
  void NewController();
  [[nodiscard]] bool alive(int broker) const { return nodes_[static_cast<size_t>(broker)]->replicas != nullptr; }

  // ---- Work ----
  void Produce(int producer);
  // Reads what `broker` shows and wasn't read in this life of it.
  void Consume(int broker);

  // ---- What came of it ----
  [[nodiscard]] PartitionInfo Partition(int index) const;
  [[nodiscard]] size_t LogsOn(int broker) { return node(broker).journal->Partitions().size(); }
  [[nodiscard]] bool all_acknowledged() const;
  // Everybody is in sync and shows the same, with all that was acknowledged, and every producer was answered.
  [[nodiscard]] bool Settled();
  void CheckTheEnd();
  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }
  [[nodiscard]] std::string Describe();

  struct Totals {
    int64_t acknowledged = 0;
    int64_t shown = 0;
    int64_t fetches = 0;
    int elections = 0;
    int isr_changes = 0;
  };
  [[nodiscard]] const Totals& totals() const { return totals_; }
  [[nodiscard]] testing::ManualClock& clock() { return clock_; }

 private:
  class Link;
  class SlowExecutors;
  struct Call;

  struct Node {
    explicit Node(uint64_t seed) : files(seed) {}
    testing::SimFileSystem files;
    std::shared_ptr<SlowExecutors> disk_threads;
    std::unique_ptr<testing::ManualExecutorFactory> threads;
    std::unique_ptr<journal::Journal> journal;
    std::shared_ptr<Link> link;
    std::shared_ptr<Lifecycle> lifecycle;
    std::unique_ptr<Replicas> replicas;  // null: it is down
    int life = 0;
    size_t heard = 0;             // of news_
    std::map<int, Offset> shown;  // by partition: what was read of it in this life
  };
  struct Batch {
    std::vector<std::string> values;
    std::shared_ptr<const std::string> bytes;
    size_t number = 0;  // of this producer
    bool on_its_way = false;
  };
  struct Producer {
    std::deque<Batch> open;  // not acknowledged yet, in order
    int32_t next_sequence = 0;
    size_t batches = 0;
    int64_t records = 0;
  };

  Node& node(int id) { return *nodes_[static_cast<size_t>(id)]; }
  absl::Duration Below(absl::Duration max);
  void Later(absl::Duration delay, Task task);
  [[nodiscard]] bool Reaches(int from, int to) const { return from == to || !cut_.contains(std::minmax(from, to)); }

  // ---- The controller (replicas_cluster_link.cc) ----
  controller::RequestContext Now();
  void Publish();
  void Hear(int id);
  void Tick();

  // ---- Clients (replicas_cluster_clients.cc) ----
  void SendOpen(int producer);
  void Send(int producer, const Batch& batch);
  void OnProduced(int producer, size_t number, int16_t error, Offset base);
  void ConsumePartition(int id, int partition);
  void OnConsumed(int id, int partition, const wire::FetchResponse& response);
  void Show(int id, int partition, Offset offset, const std::string& value);
  void Complain(std::string what);

  ClusterOptions options_;
  Xoshiro random_;
  testing::ManualClock clock_;
  testing::ManualExecutor executor_{&clock_};

  controller::Cluster controller_;
  metadata::BuiltImage newest_;
  std::vector<metadata::BuiltImage> news_;
  size_t logged_ = 0;  // records of the controller that are in news_
  TopicId topic_;

  std::vector<std::unique_ptr<Node>> nodes_;  // from 1
  std::set<std::pair<int, int>> cut_;
  std::map<uint64_t, std::shared_ptr<Call>> calls_;  // that a broker hasn't answered yet, in order
  uint64_t last_call_ = 0;
  std::vector<Producer> producers_;

  std::map<std::pair<int, Offset>, std::string> shown_;  // by partition: what consumers were shown
  std::map<std::string, Offset> acknowledged_;           // by value
  std::map<int, Offset> acknowledged_end_;               // by partition
  std::vector<std::string> violations_;
  Totals totals_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_REPLICAS_CLUSTER_H_
