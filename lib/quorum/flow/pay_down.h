// File: quorum/flow/pay_down.h
//
// Lets replicas that lag catch up (M-74; docs/internals/overload.md). A replica that is as fast as a saturated leader
// never gains on it. So the leader works only for a share of its time, until the replica has caught up or proves too
// slow.
//
// Pure, and not thread-safe.
#ifndef QUORATE_QUORUM_FLOW_PAY_DOWN_H_
#define QUORATE_QUORUM_FLOW_PAY_DOWN_H_

#include <map>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::quorum {

// A replica that is up to 3 % slower than its leader then needs less than five times its lag.
inline constexpr double kPayingShare = 0.77;

// Decides the share.
class PayDown {
 public:
  struct Replica {
    ReplicaKey key;
    Offset applied;
    absl::Duration lag;
  };

  // `busy` are the voters and newcomers that say so. `applied` is the leader's position.
  void Watch(Instant now, Offset applied, absl::Span<const Replica> busy);
  [[nodiscard]] double share() const { return share_; }      // 1 if nobody is awaited
  [[nodiscard]] NodeId awaited() const { return awaited_; }  // who causes that share
  [[nodiscard]] bool Awaits(const ReplicaKey& replica) const;

 private:
  struct Mark {
    Instant at;
    Offset leader;
    Offset replica;
  };
  struct Debt {
    Mark mark;  // of the smallest gap; for a replica that is left behind, of the last review
    double share = kPayingShare;
  };

  static void Review(const Mark& now, Debt& debt);

  std::map<ReplicaKey, Debt> debts_;
  double share_ = 1;
  NodeId awaited_ = kNoNode;
};

// Enforces a share. It counts work that is done, so it needs no estimate of the pace.
class Rest {
 public:
  // The work has just ended.
  void Charge(Instant now, absl::Duration work, double share);
  // No new work may begin before this.
  [[nodiscard]] Instant until() const { return until_; }

 private:
  Instant until_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_PAY_DOWN_H_
