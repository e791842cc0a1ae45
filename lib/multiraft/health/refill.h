// File: multiraft/health/refill.h
//
// Keeps a host that has started on a new disk unready until its replicas are back, because a supervisor watches only
// readiness before it replaces the next machine (docs/internals/health.md). The host doesn't know its groups, so it
// asks its peers what they owe it. A restart amid the copies finds them in the catalog.
//
// Thread-safe. Both checks wait for the groups' strands.
#ifndef QUORATE_MULTIRAFT_HEALTH_REFILL_H_
#define QUORATE_MULTIRAFT_HEALTH_REFILL_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "multiraft/groups/group_catalog.h"
#include "multiraft/groups/group_port.h"
#include "multiraft/health/groups_owner.h"
#include "quorate/health.h"

namespace quorate::multiraft {

enum class Owed : uint8_t {
  kNothing = 0,
  kUnknown = 1,  // a group has no leader, or a link is missing
  kCopies = 2,
};

// What the groups in `ports` owe to the host `asker`.
Owed OwedTo(NodeId asker, const Ports& ports);

class Refill {
 public:
  // All pointers outlive it.
  struct Parts {
    const Ports* ports = nullptr;
    const GroupCatalog* catalog = nullptr;
    const GroupsOwner* owner = nullptr;
    Clock* clock = nullptr;
  };
  explicit Refill(Parts parts) : parts_(parts) {}

  // Call it once the catalog is open, and before the links start.
  void Start() { is_new_disk_ = parts_.catalog->Groups().empty(); }
  [[nodiscard]] bool needs_answers() const { return is_new_disk_ && !is_over_; }
  void Note(NodeId peer, Owed owed);
  // Once it has found nothing, it never does again: later copies are moves, which end no readiness.
  std::optional<HealthProblem> Check();

 private:
  [[nodiscard]] Owed OwedByPeers();
  [[nodiscard]] bool AwaitsOpening(const ClusterId& group) const;
  [[nodiscard]] Owed OwedFor(const ClusterId& group) const;

  const Parts parts_;
  bool is_new_disk_ = false;
  std::atomic<bool> is_over_{false};
  Mutex mutex_;
  std::map<NodeId, Owed> answers_ QUORATE_GUARDED_BY(mutex_);
  Instant gives_up_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_REFILL_H_
