// File: quorum/writes/write_path.h
//
// Takes a write from the application's thread to the leader's queue of proposals, on any member
// (docs/internals/any-member.md). It steps the parts along that way in their order: the inbox, Writes, LeaderCaller and
// the leader's LeaderCallServer.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_WRITES_WRITE_PATH_H_
#define QUORATE_QUORUM_WRITES_WRITE_PATH_H_

#include <algorithm>
#include <utility>

#include "quorum/flow/lag.h"
#include "quorum/state/apply/commit_feed.h"
#include "quorum/writes/early_calls.h"
#include "quorum/writes/writes.h"

namespace quorate::quorum {

class WritePath {
 public:
  WritePath(EngineContext& context, EarlyCalls& early, Calls& calls, CommitFeed& feed, Lag& lag,
            LeaderCallServer& server, LeaderCaller& caller)
      : context_(context), early_(early), calls_(calls), feed_(feed), lag_(lag), server_(server), caller_(caller) {}

  // Call it before the start.
  void Enable(WriteTaker taker);

  // As WriteInbox::Put, but it may refuse the write. Any thread may call it.
  [[nodiscard]] bool Put(CalledWrite&& write) { return writes_.Begin(write) && inbox_.Put(std::move(write)); }
  WriteInbox& inbox() { return inbox_; }
  void TakeWrites() {
    if (!inbox_.has_writes()) return;
    for (CalledWrite& write : inbox_.Take()) Write(std::move(write));
  }
  // Whether further writes would only wait for an event, or for NextDeadline.
  [[nodiscard]] bool WouldWritesWait() const { return context_.fault.ok() && writes_.WouldWait(); }

  void AfterEvents();
  [[nodiscard]] bool IsWriteDue() const { return writes_.IsDue(); }
  // An orderly stop completes only the writes that are under way.
  void SendWaitingWrites();
  void FailAll(const absl::Status& why);
  [[nodiscard]] bool has_writes() const { return !writes_.empty(); }
  [[nodiscard]] size_t write_bytes() const { return writes_.bytes(); }
  [[nodiscard]] Instant NextDeadline() const { return std::min(caller_.NextDeadline(), writes_.NextDeadline()); }

 private:
  void Write(CalledWrite&& write);
  void Serve(const ServedCall& call, LeaderCallServer::Reply reply);
  void Step();

  EngineContext& context_;
  EarlyCalls& early_;
  Calls& calls_;
  CommitFeed& feed_;
  Lag& lag_;
  LeaderCallServer& server_;
  LeaderCaller& caller_;

  WriteInbox inbox_;
  Writes writes_{context_, caller_, calls_.trials()};
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_WRITE_PATH_H_
