// A running quorum, and what every experiment needs to know of it: who leads, how often that has changed, and whether
// the caller is served.
#ifndef QUORATE_BENCH_ELECTION_WATCHED_CLUSTER_H_
#define QUORATE_BENCH_ELECTION_WATCHED_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "cluster.h"

namespace quorate::bench {

// New members need about this long to adapt their timeout (raft/leader_watch.h).
inline constexpr absl::Duration kFollowersAdapt = absl::Milliseconds(500);

// Failed attempts by their reason.
using Failures = std::map<std::string, int64_t>;

class WatchedCluster {
 public:
  // `on_line` sees every line after Start has returned. `options` outlives this object.
  WatchedCluster(const ClusterOptions& options, std::function<void(const Line&)> on_line);

  // Returns when the members agree on a leader, and the client is served.
  absl::Status Start();
  [[nodiscard]] Cluster& cluster() { return *cluster_; }

  // These process the members' lines. Only for the Await functions is it an error when the time runs out.
  absl::Status Listen(absl::Duration limit, absl::FunctionRef<bool()> done);
  absl::Status Listen(absl::Duration span);
  absl::Status Await(const std::string& what, absl::FunctionRef<bool()> done);
  // The member has just been started, or been asked "ready".
  absl::Status AwaitReady(int member);
  // Waits for the success of a call that begins from now on.
  absl::Status AwaitCall();
  // Waits until one member leads, and the others follow in its epoch.
  absl::Status AwaitLeader();
  // Stops a member's callers, of which it has so many groups.
  absl::Status Rest(int member, int groups);

  // These three are as of the last AwaitLeader.
  [[nodiscard]] int leader() const { return leader_; }
  [[nodiscard]] int32_t epoch() const { return epoch_; }
  [[nodiscard]] absl::Duration silence() const { return silence_; }  // the followers' shortest timeout, or infinite

  // The elections that somebody has won since Start.
  [[nodiscard]] int elections() const;

 private:
  void Note(const Line& line);
  bool ReadStatuses();

  const ClusterOptions& options_;
  const std::function<void(const Line&)> on_line_;
  const absl::Duration patience_;
  std::unique_ptr<Cluster> cluster_;
  bool started_ = false;
  std::set<int> ready_;
  std::map<int, Line> statuses_;
  std::set<int32_t> led_epochs_;
  int32_t first_epoch_ = 0;
  int rested_ = 0;
  int64_t served_call_began_ = 0;
  std::string last_failure_;
  int leader_ = 0;
  int32_t epoch_ = 0;
  absl::Duration silence_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_WATCHED_CLUSTER_H_
