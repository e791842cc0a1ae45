// The data plane of the key-value store. Each follower sends its acknowledgement to the leader, and the reply has the
// records after it. quorate decides who leads, who is in sync, and what is committed.
//
// One lock and one sync for each request keep the example short. A real store syncs many requests at once.
#ifndef QUORATE_EXAMPLES_SHARDED_KV_STORE_H_
#define QUORATE_EXAMPLES_SHARDED_KV_STORE_H_

#include <cstddef>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/data_plane.h"
#include "shard_log.h"

namespace kv {

class Store : public quorate::DataPlane {
 public:
  explicit Store(std::filesystem::path directory) : directory_(std::move(directory)) {}

  // Sets the key if `value` is given, and returns its value. Blocks until that is committed. quorate::OutcomeOf tells
  // whether a failed write may still take effect.
  absl::StatusOr<std::string> Execute(const quorate::PartitionId& id, const std::string& key,
                                      const std::optional<std::string>& value);

  void OnAcquired(const quorate::ShardPtr& shard) override;
  // The topic has no leases, so there is nothing to finish.
  void OnHandOver(const quorate::ShardPtr& /*shard*/, quorate::Task release) override { std::move(release)(); }
  void OnLost(const quorate::ShardPtr& shard) override;
  std::optional<quorate::EpochEnds> DescribeLog(const quorate::PartitionId& id) override;
  void OnFollow(const quorate::ShardPtr& shard) override;
  void OnMessage(const quorate::ShardPtr& shard, quorate::NodeId from, const std::string& message,
                 quorate::Shard::Reply reply) override;
  void OnRemoved(const quorate::PartitionId& id) override;
  std::vector<quorate::PartitionId> ListLogs() override;
  void OnStray(const quorate::PartitionId& id) override;

 private:
  struct WaitingFetch {
    std::optional<size_t> from;  // nullopt: it only waits for its timeout
    quorate::Shard::Reply reply;
  };
  struct Led {
    quorate::ShardPtr shard;
    std::map<std::string, std::string> values = {};  // as of the log's end, which may not be committed yet
    std::map<quorate::NodeId, WaitingFetch> fetches = {};
  };

  [[nodiscard]] std::filesystem::path PathOf(const quorate::PartitionId& id) const;
  ShardLog& LogOf(const quorate::PartitionId& id);
  void Fetch(const quorate::ShardPtr& shard);
  void OnFetched(const quorate::ShardPtr& shard, const absl::StatusOr<std::string>& reply);

  const std::filesystem::path directory_;
  std::mutex mutex_;  // the clients' threads call Execute
  std::map<quorate::PartitionId, ShardLog> logs_;
  std::map<quorate::PartitionId, Led> led_;
};

}  // namespace kv

#endif  // QUORATE_EXAMPLES_SHARDED_KV_STORE_H_
