// A simulated consumer of either group protocol. The consumer only builds requests and handles responses. ConsumerWorld
// (consumer_world.h) carries those messages to and from the coordinator.
#ifndef QUORATE_TESTS_BROKER_GROUPS_MODEL_CONSUMER_H_
#define QUORATE_TESTS_BROKER_GROUPS_MODEL_CONSUMER_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "broker/groups/consumer/consumer_group.h"
#include "broker/groups/topics.h"

namespace quorate::groups {

struct ConsumerTotals {
  int64_t moves = 0;  // how often a consumer began to read a partition
  int64_t fenced = 0;
  int64_t restarts = 0;
  int64_t revocations = 0;
};

// The state that all consumers of a ConsumerWorld share.
struct ConsumerStage {
  explicit ConsumerStage(uint64_t seed) : random(seed) {}

  Xoshiro random;
  Topics topics;
  Now now{.time = Instant::FromNanos(1), .wall_ms = 1};
  std::vector<std::string> violations;
  ConsumerTotals totals;
};

struct ConsumerSettings {
  std::string id;
  std::optional<std::string> instance;
  std::optional<std::string> assignor;
  bool classic = false;  // speaks the classic protocol
  // An eager classic consumer gives up all its partitions before it joins. A cooperative consumer keeps its partitions
  // and reports them in JoinGroup. If the new assignment revokes any, the consumer joins once more.
  bool eager = false;
};

class ModelConsumer {
 public:
  ModelConsumer(ConsumerStage* stage, ConsumerSettings settings) : stage_(stage), settings_(std::move(settings)) {}

  void Subscribe(std::vector<std::string> topics, std::string regex);
  // Applies a pending assignment and checks the session timeout. Returns the next request if one is due.
  std::optional<Request> Poll();
  void OnAnswer(Instant sent, const Response& response);
  // Returns the request to leave the group. If `for_good` is false, a static member leaves only temporarily.
  [[nodiscard]] Request Leave(bool for_good) const;

  [[nodiscard]] const ConsumerSettings& settings() const { return settings_; }
  [[nodiscard]] const std::set<PartitionId>& reads() const { return reads_; }
  [[nodiscard]] bool joined() const { return epoch_ != 0; }
  [[nodiscard]] bool settled() const {
    return joined() && !told_.has_value() && (!settings_.classic || next_ == Next::kBeat);
  }

 private:
  enum class Next : uint8_t { kJoin, kSync, kBeat };

  void Tell(std::set<PartitionId> partitions);
  void Obey();
  void GiveUp();

  Request Beat();
  void OnHeartbeat(Instant sent, const wire::ConsumerGroupHeartbeatResponse& response);

  Request BeatClassic();
  Request JoinClassic();
  void OnJoined(const wire::JoinGroupResponse& response);
  void OnSynced(const wire::SyncGroupResponse& response);
  void OnBeaten(int16_t error);

  ConsumerStage* stage_;
  ConsumerSettings settings_;
  std::vector<std::string> topics_;
  std::string expression_;

  Next next_ = Next::kJoin;  // the request that a classic consumer sends next
  int32_t epoch_ = 0;
  std::set<PartitionId> reads_;
  std::optional<std::set<PartitionId>> told_;  // the assignment that takes effect at `obeys_at_`
  Instant obeys_at_;
  bool says_all_ = true;     // the next heartbeat repeats all fields, as it must after a lost response
  bool says_reads_ = false;  // the next heartbeat reports the partitions that the consumer now owns
  Instant beats_at_;
  Instant asked_;  // when the consumer sent its last request (classic protocol only)
  Instant heard_;  // the send time of the last request that got a response
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_MODEL_CONSUMER_H_
