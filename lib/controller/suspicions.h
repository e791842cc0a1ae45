// File: controller/suspicions.h
//
// Stores the reports in which one broker (the witness) says that it can't reach another broker. Also remembers which
// brokers recently failed as leaders. This state isn't in the metadata log, so the witnesses repeat their reports to a
// new controller. When a broker registers again, the reports about it are dropped.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_SUSPICIONS_H_
#define QUORATE_CONTROLLER_SUSPICIONS_H_

#include <optional>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::controller {

class Suspicions {
 public:
  // `balance_interval` is the interval between automatic preferred-leader elections.
  explicit Suspicions(absl::Duration balance_interval) : balance_interval_(balance_interval) {}

  void Clear() { brokers_.clear(); }
  void Forget(NodeId broker) { brokers_.erase(broker); }

  // Records that `witness` can't reach `broker`. If `broker` refused a connection, `refused_at` is the time of the
  // refusal.
  void Report(const BrokerInfo& broker, NodeId witness, Instant now, std::optional<Instant> refused_at);
  [[nodiscard]] bool IsWitness(const BrokerInfo& broker, NodeId witness, Instant now) const;
  [[nodiscard]] std::optional<Instant> RefusedAt(const BrokerInfo& broker, NodeId witness) const;
  // Returns true if at least two witnesses currently can't reach `broker`. Such a broker is called a suspect. A suspect
  // joins no ISR and gains no leadership.
  [[nodiscard]] bool IsSuspect(const BrokerInfo& broker, Instant now) const;

  // A report about a suspect makes the controller scan the suspect's partitions, to take away its leaderships and ISR
  // memberships. If a scan finds nothing to change, the controller calls DelayScan. MayScan then returns false for a
  // while, so that further reports don't each trigger another scan.
  [[nodiscard]] bool MayScan(const BrokerInfo& broker, Instant now) const;
  void DelayScan(const BrokerInfo& broker, Instant until) { Of(broker).next_scan = until; }

  // Call it when the broker has lost a leadership through a fault. Automatic preferred-leader elections then skip the
  // broker for a while. This period is called the penalty. The first penalty is twice `balance_interval`. If the broker
  // fails again after its penalty has ended, the next penalty is twice as long, up to a limit.
  void Penalize(const BrokerInfo& broker, Instant now);
  [[nodiscard]] bool IsPenalized(const BrokerInfo& broker, Instant now) const;

 private:
  struct Witness {
    Instant reported_at;
    std::optional<Instant> refused_at;
  };
  struct Entry {
    BrokerEpoch epoch = kNoBrokerEpoch;
    absl::btree_map<NodeId, Witness> witnesses;
    Instant next_scan;
    Instant penalized_at;
    absl::Duration penalty;
  };

  Entry& Of(const BrokerInfo& broker);
  [[nodiscard]] const Entry* Find(const BrokerInfo& broker) const;

  const absl::Duration balance_interval_;
  absl::btree_map<NodeId, Entry> brokers_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_SUSPICIONS_H_
