// A group of KIP-848 with consumers that behave as Kafka's do, and all that can go wrong: requests and answers get
// lost, consumers die or are away for a while, topics come, grow and go, and the coordinator moves to another broker,
// which has what was committed.
//
// Checked at each step: no partition is read by two consumers. A consumer reads what it was told to, until it hears
// something else, or nothing for a whole session.
#ifndef QUORATE_TESTS_GROUPS_CONSUMER_WORLD_H_
#define QUORATE_TESTS_GROUPS_CONSUMER_WORLD_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "groups/consumer/consumer_group.h"
#include "groups/model_consumer.h"

namespace quorate::groups {

struct ConsumerWorldOptions {
  uint64_t seed = 1;
  int lost_percent = 0;
  int uncommitted_percent = 0;  // of events that aren't committed before the next one comes
  int failed_percent = 0;       // of appends: another broker takes over then
  int classic_percent = 0;      // of consumers
  bool same_topics = false;     // everybody wants the same
};

class ConsumerWorld {
 public:
  explicit ConsumerWorld(const ConsumerWorldOptions& options);

  void RunFor(absl::Duration time);
  // Something happens.
  void OneChange();
  // From now on nothing gets lost, and nobody comes or goes.
  void Calm();
  // Everybody has what it is to have, and all that somebody wants is read.
  [[nodiscard]] bool Settled();
  // What another broker makes of the log is what this one has in memory.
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
  std::vector<Sent> sent_;  // by token
  std::vector<ModelConsumer> consumers_;
  std::vector<std::string> away_;  // instance ids of consumers that will be back
  int last_id_ = 0;
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_GROUPS_CONSUMER_WORLD_H_
