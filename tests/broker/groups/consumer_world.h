// Simulates a KIP-848 group whose consumers behave like Kafka's. Requests and responses get lost, consumers die or
// leave temporarily, and topics are created, grown and deleted. Now and then the coordinator moves to another broker,
// and loses its uncommitted log records.
//
// Each step checks that no partition is read by two consumers. A consumer keeps reading its partitions until it gets a
// new assignment, or until a whole session timeout passes without a response.
#ifndef QUORATE_TESTS_BROKER_GROUPS_CONSUMER_WORLD_H_
#define QUORATE_TESTS_BROKER_GROUPS_CONSUMER_WORLD_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/groups/consumer/consumer_group.h"
#include "broker/groups/model_consumer.h"

namespace quorate::groups {

struct ConsumerWorldOptions {
  uint64_t seed = 1;
  int lost_percent = 0;
  int uncommitted_percent = 0;  // the chance that a commit is delayed past the next event
  int failed_percent = 0;       // share of appends that fail; another broker then takes over
  int classic_percent = 0;      // share of consumers on the classic protocol
  bool same_topics = false;     // all consumers have the same subscription
};

class ConsumerWorld {
 public:
  explicit ConsumerWorld(const ConsumerWorldOptions& options);

  void RunFor(absl::Duration time);
  // Makes one random change to the consumers or the topics, or moves the coordinator.
  void OneChange();
  // Stops losing messages, delaying commits and failing appends, so that the group can converge.
  void Calm();
  // Whether each consumer has its target assignment, and every subscribed partition is read.
  [[nodiscard]] bool Settled();
  // Checks that a replay of the log reproduces the coordinator's in-memory state.
  void CheckReplay();

  [[nodiscard]] const std::vector<std::string>& violations() const { return stage_.violations; }
  std::string Describe();
  using Totals = ConsumerTotals;
  [[nodiscard]] const Totals& totals() const { return stage_.totals; }

 private:
  void Add(std::optional<std::string> instance);
  void Wish(ModelConsumer* consumer);
  void Send(const Request& request, const std::string& from);

  void Commit();
  void Deliver(const Reply& answer);
  void Restart();
  void CheckReaders();
  std::unique_ptr<ConsumerGroup> Replayed();
  template <typename Call>
  Effects With(Call call);
  std::string Text(ConsumerGroup* group);
  bool Chance(int percent) { return stage_.random.Below(100) < static_cast<uint64_t>(percent); }

  ConsumerWorldOptions world_;
  Options options_;
  ConsumerStage stage_;
  std::unique_ptr<ConsumerGroup> group_;
  std::vector<Record> log_;
  struct Sent {
    std::string from;
    Instant at;
  };
  struct Uncommitted {
    std::vector<Record> records;
    std::vector<Reply> answers;
  };
  std::vector<Uncommitted> uncommitted_;
  std::vector<Sent> sent_;  // indexed by the request's token
  std::vector<ModelConsumer> consumers_;
  std::vector<std::string> away_;  // the instance ids of static members that have left temporarily
  int last_id_ = 0;
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_CONSUMER_WORLD_H_
