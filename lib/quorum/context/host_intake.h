// File: quorum/context/host_intake.h
//
// Keeps what a follower takes from its leader within the budgets of its QuorumHost. A credit for each group can't do
// that, because thousands of groups may use theirs at once.
//
// While the host's log takes no records, the first push is turned away, and the follower fetches with a credit of zero
// until there is room. A push that is too large for the disk is turned away too, and a smaller one asked for. A
// download of a snapshot waits for its turn before it asks for the first piece. To Raft, these are messages that are
// lost or late.
//
// A member with a disk of its own has DiskWatch instead. All calls must run on its strand (its serial executor).
#ifndef QUORATE_QUORUM_CONTEXT_HOST_INTAKE_H_
#define QUORATE_QUORUM_CONTEXT_HOST_INTAKE_H_

#include <cstdint>
#include <memory>

#include "quorum/context/engine_context.h"

namespace quorate::quorum {

class HostIntake {
 public:
  explicit HostIntake(EngineContext& context) : context_(context) {}

  // Whether the core may see the message.
  bool Admits(const Message& message);
  // Takes the request for a piece out of the effects, and adds it to later ones.
  void QueueDownload(raft::Effects& effects);

 private:
  void SetCredit(uint32_t bytes);
  void AskForLess(uint64_t room);
  void EndDownloadIfIdle();

  EngineContext& context_;
  std::unique_ptr<Message> request_;
  Epoch epoch_;  // of the last request
  Instant moved_at_;
  bool downloads_ = false;  // a request has left in the present turn
  bool watches_idleness_ = false;
  bool awaits_room_ = false;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_HOST_INTAKE_H_
