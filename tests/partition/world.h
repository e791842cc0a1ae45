// Several replicas of one partition in virtual time: their disks, the network between them, a controller that elects
// leaders and keeps the ISR, producers that send again until they are answered, and a referee who looks at each step.
//
// What the referee demands at every moment:
//   - what one replica shows below its high watermark, all show, for ever: an offset never gets another record
//   - it is on the disk of every member of the ISR
//   - an acknowledged record is where its acknowledgement said
//   - an idempotent producer's records are there once, in order
// and at the end, when nothing fails any more: all replicas are equal and in sync, and nobody waits for an answer.
#ifndef QUORATE_TESTS_PARTITION_WORLD_H_
#define QUORATE_TESTS_PARTITION_WORLD_H_

#include <functional>
#include <string>

#include "absl/time/time.h"
#include "partition/world_brokers.h"
#include "partition/world_clients.h"

namespace quorate::partition {

class World {
 public:
  using Totals = WorldTotals;

  explicit World(const WorldOptions& options);

  void RunFor(absl::Duration time) { stage_.RunFor(time); }
  // False when it didn't come true in that time.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time);

  WorldBrokers& brokers() { return brokers_; }
  WorldClients& clients() { return clients_; }
  WorldReferee& referee() { return referee_; }

  void CutLink(int a, int b) { stage_.cut.insert(std::minmax(a, b)); }
  void HealLinks() { stage_.cut.clear(); }
  void StopDropping() { stage_.options.drop_permille = 0; }

  [[nodiscard]] bool alive(int node) const { return stage_.alive(node); }
  // Everybody is in sync and has the same, and every producer was answered.
  [[nodiscard]] bool Settled() const;
  [[nodiscard]] std::string Describe() const;
  [[nodiscard]] const Totals& totals() const { return stage_.totals; }

 private:
  Stage stage_;
  ModelController controller_{stage_};
  WorldReferee referee_{stage_, controller_};
  WorldBrokers brokers_{stage_, controller_, referee_};
  WorldClients clients_{stage_, controller_, referee_, brokers_};
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_PARTITION_WORLD_H_
