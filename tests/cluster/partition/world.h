// World simulates the replicas of one partition in virtual time. It includes their disks, a network, and a controller
// that elects leaders and maintains the ISR. Producers retry until they get a response. An invariant checker
// (WorldReferee) runs after each step.
//
// The checker requires at every moment:
//   - a committed record (one below any replica's high watermark) is never replaced by another record
//   - a committed record is on the disk of every member of the ISR
//   - an acknowledged record is at the offset that its acknowledgement reported
//   - an idempotent producer's records are in the log exactly once, and in order
// Once the faults stop, all replicas must become equal and in sync, and every producer must get its responses.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_WORLD_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_WORLD_H_

#include <functional>
#include <string>

#include "absl/time/time.h"
#include "cluster/partition/world_brokers.h"
#include "cluster/partition/world_clients.h"

namespace quorate::partition {

class World {
 public:
  using Totals = WorldTotals;

  explicit World(const WorldOptions& options);

  void RunFor(absl::Duration time) { stage_.RunFor(time); }
  // Returns false if `done` doesn't hold within `time`.
  bool RunUntil(const std::function<bool()>& done, absl::Duration time);

  WorldBrokers& brokers() { return brokers_; }
  WorldClients& clients() { return clients_; }
  WorldReferee& referee() { return referee_; }

  void CutLink(int a, int b) { stage_.cut.insert(std::minmax(a, b)); }
  void HealLinks() { stage_.cut.clear(); }
  void StopDropping() { stage_.options.drop_permille = 0; }

  [[nodiscard]] bool alive(int node) const { return stage_.alive(node); }
  // Returns whether all replicas are equal and in sync, and every batch has been acknowledged.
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

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_WORLD_H_
