// A TestCluster of three nodes whose data planes record their shards, and can be told how to behave.
#ifndef QUORATE_TESTS_CLUSTER_DATA_PLANE_PLANES_H_
#define QUORATE_TESTS_CLUSTER_DATA_PLANE_PLANES_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quorate/data_plane.h"
#include "quorate/status.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::shards_test {

inline bool Soon(absl::FunctionRef<bool()> condition) { return testing::WaitUntil(condition, absl::Seconds(40)); }

inline void RequireOk(const absl::Status& status) {
  INFO(status);
  REQUIRE(status.ok());
}

inline constexpr char kShortLease[] = "600";
inline constexpr char kEndlessLease[] = "600000";

inline NewTopic Jobs(int32_t partitions, const char* lease, int16_t replicas = 1) {
  return {"jobs", partitions, replicas, {}, {{"quorate.data.plane", "ownership"}, {"quorate.lease.ms", lease}}};
}

inline absl::Status Move(AdminClient& admin, int32_t partition, int to) {
  const auto results = admin.AlterReassignments({{{"jobs", partition}, std::vector{NodeId(to)}}}, true);
  return results.ok() ? results->front().status : results.status();
}

// The callbacks may be changed only through Planes::Change. They run without its lock.
struct Behavior {
  std::function<void(int node)> on_acquired = [](int) {};
  std::function<void(const ShardPtr&)> on_shard = [](const ShardPtr&) {};  // in OnAcquired, before ShardOf has it
  std::function<void(Task)> on_hand_over = [](Task release) { std::move(release)(); };
  std::function<void(const std::string&, Shard::Reply)> on_message = [](const std::string&, Shard::Reply) {};
  std::function<void(const PartitionId&)> on_describe = [](const PartitionId&) {};
  std::map<int, std::optional<EpochEnds>> logs;  // by node, for all its partitions
};

class Planes {
 public:
  explicit Planes(std::function<void(NodeOptions&)> configure = {}, std::set<int> hosts = {1, 2, 3}) {
    TestClusterOptions options{.nodes = 3, .configure = std::move(configure)};
    options.data_plane = [this, hosts = std::move(hosts)](int id, const std::string&) -> std::shared_ptr<DataPlane> {
      return hosts.contains(id) ? std::make_shared<Plane>(this, id) : nullptr;
    };
    absl::StatusOr<std::unique_ptr<TestCluster>> made = TestCluster::Create(std::move(options));
    RequireOk(made.status());
    cluster_ = *std::move(made);
  }
  ~Planes() {
    cluster_.reset();
    CHECK(overlaps_ == 0);
  }

  TestCluster* operator->() { return cluster_.get(); }
  [[nodiscard]] std::vector<Endpoint> servers() const {
    std::vector<Endpoint> all;
    for (int id = 1; id <= 3; ++id) {
      if (const Node* node = cluster_->node(id)) all.push_back(node->advertised_endpoints().front());
    }
    return all;
  }
  [[nodiscard]] std::unique_ptr<AdminClient> Admin() const { return *AdminClient::Create({.servers = servers()}); }

  void Change(absl::FunctionRef<void(Behavior&)> change) {
    const std::lock_guard lock(mutex_);
    change(behavior_);
  }
  // The node's shard, between its beginning and OnLost.
  ShardPtr ShardOf(int node, int32_t partition = 0) {
    const std::lock_guard lock(mutex_);
    const auto found = shards_.find({node, partition});
    return found == shards_.end() ? nullptr : found->second;
  }
  // How many partitions nodes 1 to 3 lead.
  std::vector<int> Shares() {
    const std::lock_guard lock(mutex_);
    std::vector<int> shares(3);
    for (const auto& [place, shard] : shards_) shares[static_cast<size_t>(place.first) - 1] += shard->leads() ? 1 : 0;
    return shares;
  }
  bool ComesTo(const std::vector<int>& shares) {
    return Soon([&] { return Shares() == shares; });
  }
  int removed() {
    const std::lock_guard lock(mutex_);
    return removed_;
  }

 private:
  class Plane final : public DataPlane {
   public:
    Plane(Planes* all, int id) : all_(all), id_(id) {}

    void OnAcquired(const ShardPtr& shard) override {
      const Behavior before = behavior();  // a test may change it as soon as it sees the shard
      CountOverlaps(*shard);
      before.on_shard(shard);
      OnFollow(shard);
      before.on_acquired(id_);
    }
    void OnFollow(const ShardPtr& shard) override {
      const std::lock_guard lock(all_->mutex_);
      all_->shards_[{id_, shard->id().partition}] = shard;
    }
    void OnHandOver(const ShardPtr& /*shard*/, Task release) override { behavior().on_hand_over(std::move(release)); }
    void OnLost(const ShardPtr& shard) override {
      const std::lock_guard lock(all_->mutex_);
      all_->shards_.erase({id_, shard->id().partition});
    }
    std::optional<EpochEnds> DescribeLog(const PartitionId& id) override {
      behavior().on_describe(id);
      return behavior().logs[id_];
    }
    void OnMessage(const ShardPtr& /*shard*/, NodeId /*from*/, const std::string& message,
                   Shard::Reply reply) override {
      behavior().on_message(message, std::move(reply));
    }
    void OnRemoved(const PartitionId& /*id*/) override {
      const std::lock_guard lock(all_->mutex_);
      ++all_->removed_;
    }

   private:
    void CountOverlaps(const Shard& acquired) {
      const std::lock_guard lock(all_->mutex_);
      for (const auto& [place, other] : all_->shards_) {
        if (other->id() == acquired.id() && other->HoldsLease()) ++all_->overlaps_;
      }
    }
    Behavior behavior() {
      const std::lock_guard lock(all_->mutex_);
      return all_->behavior_;
    }

    Planes* const all_;
    const int id_;
  };

  std::mutex mutex_;
  Behavior behavior_;
  std::map<std::pair<int, int32_t>, ShardPtr> shards_;
  int overlaps_ = 0;
  int removed_ = 0;
  std::unique_ptr<TestCluster> cluster_;
};

}  // namespace quorate::shards_test

#endif  // QUORATE_TESTS_CLUSTER_DATA_PLANE_PLANES_H_
