// File: raft/follower.h
//
// The follower's logic: it runs the follower's timers, checks the leader's batches before appending them, and truncates
// the log where it diverges.
#ifndef QUORATE_RAFT_FOLLOWER_H_
#define QUORATE_RAFT_FOLLOWER_H_

#include "absl/status/status.h"
#include "raft/candidacy.h"
#include "raft/committed_prefix.h"
#include "raft/core_state.h"
#include "raft/discovery.h"
#include "raft/history.h"
#include "raft/joining.h"
#include "raft/leader_link.h"
#include "raft/reads.h"
#include "raft/roles.h"
#include "raft/snapshot_fetch.h"

namespace quorate::raft {

class Following {
 public:
  Following(CoreState& state, Roles& roles, Candidacy& candidacy, LeaderLink& link, Discovery& discovery,
            Joining& joining, Reads& reads, SnapshotFetch& snapshot_fetch, History& history, CommittedPrefix& committed)
      : state_(state),
        roles_(roles),
        candidacy_(candidacy),
        link_(link),
        discovery_(discovery),
        joining_(joining),
        reads_(reads),
        snapshot_fetch_(snapshot_fetch),
        history_(history),
        committed_(committed) {}

  void On(const Message& message, const BeginEpochRequest& request);
  void RunTimersOf(Follower& role);
  Instant DeadlineOf(const Follower& role) const;
  void On(const Message& message, const FetchResponse& response);
  Backlog backlog() const { return backlog_; }

 private:
  void OnSessionPush(Follower& role, const FetchResponse& response);
  // Returns false if the response contains an invalid batch, which a correct leader of this epoch would never send. The
  // invalid batch and all later batches are dropped.
  bool AppendFetched(Follower& role, const FetchResponse& response);
  // Handles fetched records that were rejected with the error `why`. If the error means that this release can't read
  // the records, the node halts. After any other error the node keeps running, because a retry may succeed.
  void RefuseFetched(const absl::Status& why);
  bool ConflictsBelowHighWatermark(const Batch& batch);
  void RaiseHighWatermark(Offset leader_high_watermark);
  void TruncateTo(Follower& role, const LogPosition& diverging);

  CoreState& state_;
  Roles& roles_;
  Candidacy& candidacy_;
  LeaderLink& link_;
  Discovery& discovery_;
  Joining& joining_;
  Reads& reads_;
  SnapshotFetch& snapshot_fetch_;
  History& history_;
  CommittedPrefix& committed_;

  Backlog backlog_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_FOLLOWER_H_
