// Messages on their way out: the one place where they are built, and the gate that keeps them until what they say is on
// disk.
//
// A vote, a candidacy or any word spoken in a new epoch must not leave before that epoch and vote are stored (M-01,
// I-03). Instead of asking every sender to remember this, all messages pass here: each is stamped with the newest
// store that was asked for when it was made, and leaves, in order, once that store or a later one is done. Nothing
// can be sent around it, so the order "store, then speak" can't be got wrong.
//
// Bounded: while the disk hangs at most kHeldMax messages wait; further ones are dropped, which messages may be.
#ifndef QUORATE_RAFT_OUTBOX_H_
#define QUORATE_RAFT_OUTBOX_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "quorate/messages.h"

namespace quorate::raft {

// A replica that waits for an answer: which one, in which life of its process, and the number of its question.
struct Asker {
  ReplicaKey key;
  IncarnationId incarnation;
  uint64_t request_id = 0;

  static Asker Of(const Message& request) { return {request.from, request.from_incarnation, request.request_id}; }
};

class Outbox {
 public:
  static constexpr size_t kHeldMax = 4096;

  // Every message names its sender so.
  struct Sender {
    ClusterId cluster_id;
    ReplicaKey key;
    IncarnationId incarnation;
  };
  explicit Outbox(Sender self) : self_(std::move(self)) {}
  // Each message then carries the standing that this replica has when it speaks.
  void StampWith(absl::AnyInvocable<Standing() const> standing) { standing_ = std::move(standing); }

  // ---- Speaking. --------------------------------------------------------------------------------------
  // 1 and up, each once in this life. Fetch sessions have their numbers from here, too.
  uint64_t NewRequestId() { return ++last_request_id_; }
  [[nodiscard]] uint64_t last_request_id() const { return last_request_id_; }
  // `request_id` is one of these.
  void Ask(const ReplicaKey& to, uint64_t request_id, MessageBody body);
  void Answer(const Asker& asker, MessageBody body);
  // Takes back the FetchRequests that haven't left: they speak of a log that is about to change (I-12).
  void WithdrawFetches();

  // ---- The gate. --------------------------------------------------------------------------------------
  // A store was asked for: what is said from now on waits for it. Returns its number, 1 and up.
  uint64_t BeginStore() { return gate_ = ++requested_; }
  // The same for a store that no message depends on.
  uint64_t BeginBackgroundStore() { return ++requested_; }
  // All stores up to `sequence` are done, or were overtaken by it.
  void Stored(uint64_t sequence);
  [[nodiscard]] bool IsStored(uint64_t sequence) const { return sequence <= stored_; }
  // The messages that may leave now.
  std::vector<Message> Take();

 private:
  struct Held {
    uint64_t needs;
    Message message;
  };

  const Sender self_;
  absl::AnyInvocable<Standing() const> standing_;
  uint64_t last_request_id_ = 0;
  uint64_t requested_ = 0;
  uint64_t gate_ = 0;  // the newest store that messages wait for
  uint64_t stored_ = 0;
  std::vector<Held> queue_;  // `needs` ascends. A deque would allocate for each entry of this size
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_OUTBOX_H_
