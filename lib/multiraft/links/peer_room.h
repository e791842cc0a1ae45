// File: multiraft/links/peer_room.h
//
// Back-pressure (M-172). While a host has no room (HostLinks::RoomAt), the groups that have records for it wait here,
// and the records stay in their logs. Each host has its own queues, so a sick one delays no other.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_LINKS_PEER_ROOM_H_
#define QUORATE_MULTIRAFT_LINKS_PEER_ROOM_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "multiraft/links/host_links.h"
#include "quorum/context/tenancy.h"

namespace quorate::multiraft {

class PeerRoom {
 public:
  using Read = absl::AnyInvocable<void(quorum::Tenancy::Turn) &&>;

  // `executor` wakes the groups, and must stop before this object is destroyed.
  PeerRoom(HostLinks* links, Executor* executor) : links_(*links), executor_(executor) {}

  // The bytes that one push may have; 0: await room. Only a group that has just been woken passes those that wait.
  [[nodiscard]] size_t ForPush(NodeId host, bool is_woken) const;
  void AwaitPush(NodeId host, Task wake);
  // What a read will send isn't in the link's queue yet. So only a few run at a time, each until its turn ends.
  void AwaitRead(NodeId host, Read read);

  // Call it when a host may have room again.
  void Offer();
  // Tells the links how long the pushes have waited.
  void Beat();
  // Drops those that wait, and all later ones.
  void Stop();

 private:
  struct Push {
    int64_t since_beat = 0;
    Task wake;
  };
  struct Queues {
    std::deque<Push> pushes;
    std::deque<Read> reads;
    int running_reads = 0;
  };

  [[nodiscard]] bool MayWake(NodeId host, const Queues& queues) const;
  [[nodiscard]] bool MayRead(NodeId host, const Queues& queues) const;
  void Wake();
  void EndRead(NodeId host);

  HostLinks& links_;
  Executor* const executor_;
  std::atomic<int64_t> waiting_{0};  // pushes and reads; spares the usual call the lock
  mutable Mutex mutex_;
  std::map<NodeId, Queues> hosts_ QUORATE_GUARDED_BY(mutex_);
  int64_t beats_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool is_posted_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LINKS_PEER_ROOM_H_
