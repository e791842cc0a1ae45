// File: testing/simulator/evidence.h
//
// Everything that the invariant checker has seen of replicas, leaders and commits, and the first violation. All checks
// share this state (referee.h).
// Calls must all come from one thread.
#ifndef QUORATE_TESTING_SIMULATOR_EVIDENCE_H_
#define QUORATE_TESTING_SIMULATOR_EVIDENCE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/messages.h"
#include "quorate/raft/core.h"
#include "quorate/storage.h"
#include "testing/simulator/history.h"
#include "testing/simulator/plan.h"
#include "testing/simulator/scheduler.h"

namespace quorate::testing::simulator {

struct Violation {
  std::string invariant;  // "I-08"
  std::string what;
  Instant when;
};

// The checker's record of one replica: one disk, across all incarnations of the processes that ran on it.
struct Replica {
  ReplicaKey key;
  int node = 0;
  ShadowLog log;
  Offset durable;   // the durable end of `log`, as its store reported
  Offset on_disk;   // the end on disk; a requested truncation lowers it only once it is carried out
  Offset reset_to;  // a snapshot replaced the log up to here, so a crash may lose earlier records
  std::optional<ElectionState> persisted;
  std::map<Epoch, ReplicaKey> votes;  // the votes that it granted and sent, by epoch
  Epoch epoch;                        // the highest epoch that it was seen in
  std::vector<std::pair<Offset, raft::VoterSet>> voter_records;
  raft::VoterSet initial_voters;
  // The current incarnation.
  bool alive = false;
  Epoch epoch_at_start;
  ReplicaRole role = ReplicaRole::kUnattached;
  Offset high_watermark;
  Offset applied;
  std::optional<Epoch> leads;  // the epoch that it was seen to lead
  uint64_t truncations = 0;
  IncarnationId incarnation;         // from its latest message
  uint64_t session = 0;              // the session id of its latest fetch
  const raft::Core* core = nullptr;  // null before the incarnation's first step, and after it ends
  absl::Duration fetch_timeout;
  std::pair<Epoch, NodeId> followed{Epoch(-1), kNoNode};  // the epoch and leader at the last check
  std::map<uint64_t, LogPosition> asked_votes;            // the log end in each recent vote request, by id
  // The fields below apply while the replica leads.
  Instant leads_since;
  std::map<ReplicaKey, Instant> heard;             // when each replica's latest fetch arrived
  std::optional<Instant> overdue_since;            // set while a majority's fetches are overdue
  std::map<ReplicaKey, Offset> lost_acknowledged;  // offsets that rolled-back disks had acknowledged to this leader

  [[nodiscard]] const raft::VoterSet& voters() const {
    return voter_records.empty() ? initial_voters : voter_records.back().second;
  }
};

struct Evidence {
  explicit Evidence(Scheduler* run) : scheduler(run) {}

  void Fail(absl::string_view invariant, std::string what) {
    if (violation.has_value()) return;
    violation = Violation{std::string(invariant), std::move(what), scheduler->now()};
  }

  Replica* Find(const ReplicaKey& key) {
    for (auto& [known, replica] : replicas) {
      if (known.Matches(key)) return replica.get();
    }
    return nullptr;
  }

  [[nodiscard]] Replica& At(int node) { return *nodes.at(node); }
  [[nodiscard]] bool Has(int node) const { return nodes.contains(node); }
  [[nodiscard]] Epoch newest_epoch() const { return leaders.empty() ? Epoch(0) : leaders.rbegin()->first; }

  Scheduler* const scheduler;
  std::function<void(int node, Moment moment)> on_moment;
  std::optional<Violation> violation;
  History history;
  std::map<ReplicaKey, std::unique_ptr<Replica>> replicas;
  std::map<int, Replica*> nodes;        // the replica whose disk is in each machine
  std::map<Epoch, ReplicaKey> leaders;  // the leader of each epoch (I-01)
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_EVIDENCE_H_
