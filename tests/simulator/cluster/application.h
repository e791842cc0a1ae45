// The data plane of a simulated process. It relies on its leases, and replicates logs as the manual describes: each
// follower sends its acknowledgement, and the leader replies with the records after it.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_APPLICATION_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_APPLICATION_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "simulator/cluster/shard_ledger.h"

namespace quorate::cluster_simulator {

class Application final : public DataPlane {
 public:
  // The pointers must outlive the application.
  struct Parts {
    Scheduler* scheduler = nullptr;
    const Gate* process = nullptr;
    const Gate* disk = nullptr;
    ClockRate clock_rate;
    ShardLogs* logs = nullptr;
    ShardLedger* ledger = nullptr;
    Report* report = nullptr;
  };

  explicit Application(const Parts& parts);

  // Checks each lease, and begins some writes. Does nothing while the process is paused.
  void Work();
  void ResignOne(Random& random);
  // Some logs lose their ends, or vanish. A leader reports that. A follower may say nothing, and fetch only later.
  void LoseLogs(Random& random);
  // The same for one log, in silence. Returns false unless this node follows that partition.
  bool LoseFollowedLog(const PartitionId& id, Random& random);
  void DelayFetches(absl::Duration delay) { fetches_from_ = parts_.scheduler->Now() + delay; }

  void OnAcquired(const ShardPtr& shard) override;
  void OnHandOver(const ShardPtr& shard, Task release) override;
  void OnLost(const ShardPtr& shard) override;
  std::optional<EpochEnds> DescribeLog(const PartitionId& id) override;
  void OnFollow(const ShardPtr& shard) override;
  void OnMessage(const ShardPtr& shard, NodeId from, const std::string& message, Shard::Reply reply) override;
  void OnRemoved(const PartitionId& id) override;
  std::vector<PartitionId> ListLogs() override;
  void OnStray(const PartitionId& id) override { OnRemoved(id); }

 private:
  struct Hosted {
    ShardPtr shard;
    bool is_replicated = false;
    bool has_timer = false;
    int losses = 0;                                                  // each voids the syncs and fetches under way
    std::map<NodeId, std::pair<size_t, Shard::Reply>> waiting = {};  // followers at the log's end, with that offset
  };

  void Begin(const ShardPtr& shard, bool is_replicated);
  // Null once the shard is lost.
  Hosted* Find(const ShardPtr& shard);
  void CutLog(Hosted& hosted, Random& random);
  bool HasLostSince(const ShardPtr& shard, int losses);
  void After(absl::Duration delay, const ShardPtr& shard, Task task);
  void Sync(const ShardPtr& shard, Task done);
  void Write(Hosted& hosted);
  void AnswerFollowers(Hosted& hosted);
  void FetchAfter(absl::Duration delay, const ShardPtr& shard);
  void Fetch(const ShardPtr& shard);
  void OnFetched(const ShardPtr& shard, const std::string& reply);

  const Parts parts_;
  const uint32_t process_;
  std::map<PartitionId, Hosted> hosted_;
  Instant fetches_from_;
  Lane thread_;
  Lane disk_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_APPLICATION_H_
