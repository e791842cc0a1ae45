// The members and the client as processes, seen from the benchmark: started, told, listened to, and stopped by their
// id. Each runs under an agent (agent.h), on this machine or through the launch command.
//
// None outlives this object, and none the benchmark, however that ends. A signal that asks the benchmark to stop ends
// the next wait with Cancelled, so that everything is undone in order.
//
// Single-threaded.
#ifndef QUORATE_BENCH_ELECTION_CLUSTER_H_
#define QUORATE_BENCH_ELECTION_CLUSTER_H_

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cluster_options.h"
#include "posix.h"
#include "quorate/environment.h"
#include "systems.h"

namespace quorate::bench {

// What a member said (member_trace.h).
struct Line {
  int member = 0;
  std::vector<std::string> words;  // at least one; without the time
  int64_t nanos = 0;               // on our clock
  [[nodiscard]] const std::string& kind() const { return words[0]; }
  [[nodiscard]] int32_t number(size_t word) const;  // 0 if it is none
  [[nodiscard]] absl::Duration span(size_t word) const;
};

class Cluster {
 public:
  static constexpr int kClient = 0;  // in the place of a member's id

  // Starts all members, but not the client.
  static absl::StatusOr<std::unique_ptr<Cluster>> Create(const ClusterOptions& options);
  ~Cluster();

  [[nodiscard]] int size() const { return options_.voters; }
  [[nodiscard]] Network& network() { return *network_; }
  void Start(int member);
  void Signal(int member, int signal);
  // After it was killed, or told to stop: waits until it is gone.
  absl::Status Reap(int member);
  void Tell(int member, const std::string& command);
  void TellAll(const std::string& command);
  // The next thing that any member says; nullopt at `deadline`. An error when a member ended that nobody reaped, or
  // when the parent was told to stop.
  absl::StatusOr<std::optional<Line>> Next(Instant deadline);

  // Measures how far each launched member's clock is from ours. Clocks drift, so repeat it before each trial.
  absl::Status CompareClocks();
  // The most by which a line's time can be wrong.
  [[nodiscard]] absl::Duration clock_error() const { return clock_error_; }

 private:
  struct Member {
    Child agent;
    bool running = false;
    bool dying = false;            // it is meant to end
    std::optional<int64_t> clock;  // the answer to "clock"
    int64_t ahead = 0;             // of our clock, in nanoseconds
  };

  explicit Cluster(const ClusterOptions& options) : options_(options), members_(options.voters + 1) {}
  absl::StatusOr<std::vector<MemberAddress>> MakeNetwork();
  absl::Status StartAgent(int member, const std::vector<std::string>& command);
  // Moves what the members write into the queue, until `done` or DeadlineExceeded.
  absl::Status TakeLines(Instant deadline, absl::FunctionRef<bool()> done);
  absl::Status Take(int member, const std::string& text);

  const ClusterOptions options_;
  bool directory_existed_ = false;
  std::unique_ptr<Network> network_;
  std::vector<Member> members_;  // by id
  std::deque<Line> queue_;
  absl::Duration clock_error_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_CLUSTER_H_
