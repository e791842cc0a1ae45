// Who wants to know about leadership: a latest-value watch. A watcher that is slow misses what was
// superseded meanwhile, never the newest.
//
// Watchers of the members (members.h) share the ids and the rules. Each gets the events between the view that it last
// saw and the newest, so no event is ever queued.
//
// Set and Deliver are called by one thread at a time each; Add and Remove from any.
#ifndef QUORATE_QUORUM_WATCHERS_H_
#define QUORATE_QUORUM_WATCHERS_H_

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "quorate/state_machine.h"
#include "quorum/state/members.h"

namespace quorate::quorum {

class LeadershipWatchers {
 public:
  using Watcher = absl::AnyInvocable<void(const Leadership&)>;
  using MemberWatcher = absl::AnyInvocable<void(const MemberEvent&)>;

  uint64_t Add(Watcher watcher);
  uint64_t AddForMembers(MemberWatcher watcher);
  // After it returns the watcher isn't running and never runs again. From inside the watcher itself it
  // only guarantees the latter.
  void Remove(uint64_t id);
  void Set(const Leadership& leadership);
  // Returns whether the caller must arrange a Deliver. It needn't if the one for an earlier view is still to begin.
  [[nodiscard]] bool SetMembers(const Members& members);
  [[nodiscard]] Leadership Get() const;
  // Calls each watcher that hasn't seen the newest value yet.
  void Deliver();

 private:
  struct Entry {
    Watcher watcher;
    bool told = false;  // has seen something
    Leadership last;
    MemberWatcher member_watcher;  // instead of `watcher`
    Members last_members;
  };
  uint64_t Insert(std::shared_ptr<Entry> entry);
  // Runs `call` on a watcher, without the lock. Does nothing if the watcher was removed.
  void Call(std::unique_lock<std::mutex>& lock, uint64_t id, absl::FunctionRef<void(Entry&)> call);

  mutable std::mutex mutex_;
  std::condition_variable finished_;
  Leadership latest_;
  Members members_;
  bool members_wait_ = false;  // no Deliver has begun since they were set
  uint64_t last_id_ = 0;
  std::map<uint64_t, std::shared_ptr<Entry>> entries_;
  uint64_t running_ = 0;  // id of the watcher that runs now; 0: none
  std::thread::id runner_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WATCHERS_H_
