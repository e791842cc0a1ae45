// File: cluster/sharded_state/recovery_marks.h
//
// Makes each partition continue from its best log after a recovery, although older copies may be a majority (M-205;
// docs/internals/raft-topics.md has the argument).
//
// The offline recovery marks all replicas in a directory. A marked replica votes and follows, but never campaigns. It
// loses the mark once no instance has a better log, or once it has a record of a running leader's epoch. An observer
// with the best log leads until the voters have that log, and keeps its mark until one of them leads.
//
// Any thread may call Has. Call the other methods on the plane's lane.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_RECOVERY_MARKS_H_
#define QUORATE_CLUSTER_SHARDED_STATE_RECOVERY_MARKS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/mutex.h"
#include "cluster/sharded_state/context.h"

namespace quorate::raft_topics {

// The other end of the comparison. `host` is null while the node stops.
inline constexpr char kLogEndsMethod[] = "/quorate.v1.Groups/LogEnds";
absl::StatusOr<std::string> AnswerLogEnds(multiraft::Host* host, const ClusterId& cluster, NodeId self,
                                          absl::string_view request);

enum class Mark : uint8_t { kNone, kWaits, kPassesLogOn };

class RecoveryMarks {
 public:
  // `on_cleared` runs when a group has lost its mark, or may pass its log on.
  RecoveryMarks(const Context* context, std::function<void(const ClusterId&)> on_cleared)
      : context_(*context), on_cleared_(std::move(on_cleared)) {}

  void Open(const ClusterId& cluster, std::function<std::unique_ptr<RpcClient>()> make_client);
  void Close();

  [[nodiscard]] bool Has(const ClusterId& group) const;
  [[nodiscard]] Mark Of(const ClusterId& group) const;
  // From a recovery until the first Tick with current metadata.
  [[nodiscard]] bool covers_all() const;
  [[nodiscard]] const std::optional<HealthProblem>& problem() const { return problem_; }

  // Compares the logs, and renews the problem. Call it about twice per second.
  void Tick();
  // The replica's log must be durable.
  void Clear(const ClusterId& group);

 private:
  struct Peer {
    bool is_asked = false;
    std::optional<std::map<ClusterId, LogPosition>> ends = {};  // its last answer
  };
  struct Obstacle {
    NodeId node = kNoNode;
    bool is_ahead = false;  // or else it hasn't answered
  };

  [[nodiscard]] bool MayHaveReplica(const ClusterId& group) const;
  std::set<ClusterId> Narrow();
  void Save();
  void AskPeers();
  void OnAnswer(NodeId node, const absl::StatusOr<std::string>& answer);
  [[nodiscard]] std::set<NodeId> Awaited(const KnownTopic& topic, const QuorumDescription& own) const;
  [[nodiscard]] std::optional<Obstacle> FindObstacle(const KnownTopic& topic, const QuorumDescription& own) const;
  void Report(const KnownTopic& topic, const ClusterId& group, const Obstacle& obstacle);

  const Context& context_;
  const std::function<void(const ClusterId&)> on_cleared_;
  ClusterId cluster_;
  std::function<std::unique_ptr<RpcClient>()> make_client_;
  std::unique_ptr<RpcClient> client_;  // only while there is something to compare
  std::map<NodeId, Peer> peers_;
  std::optional<HealthProblem> problem_;
  std::set<ClusterId> best_observers_;
  bool is_saved_ = true;
  bool is_syncing_ = false;

  mutable Mutex mutex_;
  bool covers_all_ QUORATE_GUARDED_BY(mutex_) = false;
  std::set<ClusterId> marked_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_RECOVERY_MARKS_H_
