#include "lasting.h"

#include <cstdio>

#include "absl/strings/str_cat.h"
#include "sim_cluster.h"

namespace quorate::bench {
namespace {

absl::Duration Between(Random& random, absl::Duration least, absl::Duration most) {
  return least + Uniform(random) * (most - least);
}

// Crashes the leader while records are in flight, and returns whether a new leader is elected within 30 s. One of the
// two remaining voters has kPriorityNever, so it leads only as a last resort.
absl::StatusOr<bool> LeaderAfterACrash(uint64_t seed) {
  SimOptions options;
  options.seed = seed;
  options.world = Lan();
  options.priorities = {kPriorityDefault, kPriorityDefault, kPriorityNever};
  SimCluster cluster(options);
  if (!cluster.RunUntil([&] { return cluster.Steady(); }, absl::Seconds(60))) {
    return absl::DeadlineExceededError("no leader within a minute of the start");
  }
  const Instant end = cluster.now() + Between(cluster.random(), absl::Milliseconds(20), absl::Milliseconds(40));
  while (cluster.now() < end) {
    cluster.Propose(cluster.ActiveLeader(), "record");
    cluster.RunFor(Between(cluster.random(), absl::ZeroDuration(), absl::Milliseconds(1)));
  }
  cluster.Crash(cluster.ActiveLeader(), /*noticed=*/true);
  const bool led = cluster.RunUntil([&] { return cluster.ActiveLeader() != kNoNode; }, absl::Seconds(30));
  if (!cluster.fault().ok()) return cluster.fault();
  return led;
}

struct Commits {
  int64_t count = 0;
  int64_t elections = 0;
};

// Counts the records that one client commits. The client waits for each commit before it proposes the next record.
absl::StatusOr<Commits> CommitsWithSlowDisks(absl::Duration disk, absl::Duration span, uint64_t seed) {
  SimOptions options;
  options.seed = seed;
  options.world = Lan();
  const double us = absl::ToDoubleMicroseconds(disk);
  options.world.disk = {{us * 0.75, us * 0.25}, 0, {}};
  SimCluster cluster(options);
  if (!cluster.RunUntil([&] { return cluster.Steady(); }, absl::Minutes(2))) {
    return absl::DeadlineExceededError(
        absl::StrCat("no stable leader with a disk latency of ", absl::FormatDuration(disk)));
  }
  const Epoch first = cluster.NewestEpoch();
  const Instant end = cluster.now() + span;
  Commits commits;
  while (cluster.now() < end && cluster.fault().ok()) {
    const NodeId leader = cluster.ActiveLeader();
    if (leader == kNoNode) {
      cluster.RunFor(absl::Milliseconds(10));
      continue;
    }
    cluster.Propose(leader, "record");
    const Offset written = cluster.core(leader)->log_end().end;
    const auto committed = [&] { return cluster.core(leader)->high_watermark() >= written; };
    commits.count += cluster.RunUntil(committed, 20 * disk) ? 1 : 0;
  }
  commits.elections = cluster.NewestEpoch() - first;
  if (!cluster.fault().ok()) return cluster.fault();
  return commits;
}

// Pauses the current leader briefly every few seconds, and returns the number of elections that result.
absl::StatusOr<int64_t> ElectionsWithPauses(absl::Duration span, uint64_t seed) {
  SimOptions options;
  options.seed = seed;
  options.world = Lan();
  SimCluster cluster(options);
  if (!cluster.RunUntil([&] { return cluster.Steady(); }, absl::Seconds(60))) {
    return absl::DeadlineExceededError("no leader within a minute of the start");
  }
  const Epoch first = cluster.NewestEpoch();
  const Instant end = cluster.now() + span;
  while (cluster.now() < end) {
    cluster.RunFor(Between(cluster.random(), absl::Seconds(2), absl::Seconds(6)));
    const NodeId leader = cluster.ActiveLeader();
    if (leader == kNoNode) continue;
    cluster.Pause(leader, Between(cluster.random(), absl::Milliseconds(150), absl::Milliseconds(500)));
  }
  if (!cluster.fault().ok()) return cluster.fault();
  return cluster.NewestEpoch() - first;
}

class Measurement {
 public:
  Measurement(const LastingOptions& options, Results* results) : options_(options), results_(results) {}

  absl::Status Go() {
    for (const auto step : {&Measurement::Crashes, &Measurement::Disks, &Measurement::Pauses, &Measurement::Reads}) {
      if (absl::Status done = (this->*step)(); !done.ok()) return done;
      if (options_.cancelled->load()) return absl::CancelledError("stopped by a signal");
    }
    results_->tables.push_back(std::move(table_));
    return absl::OkStatus();
  }

 private:
  void Add(const std::string& trouble, const std::string& figure, const std::string& name, double value) {
    table_.rows.push_back({trouble, figure, value});
    results_->figures["election.lasting." + name] = value;
  }

  absl::Status Crashes() {
    int without = 0;
    for (int i = 0; i < options_.crashes && !options_.cancelled->load(); ++i) {
      const absl::StatusOr<bool> led = LeaderAfterACrash(options_.seed * 1'000'000 + static_cast<uint64_t>(i));
      if (!led.ok()) return led.status();
      without += *led ? 0 : 1;
    }
    Add(absl::StrCat("one of three voters has priority 0; ", options_.crashes, " leaders die under load"),
        "without a leader after 30 s", "without_leader", without);
    return absl::OkStatus();
  }

  absl::Status Disks() {
    for (const int ms : {500, 1000}) {
      const absl::StatusOr<Commits> commits =
          CommitsWithSlowDisks(absl::Milliseconds(ms), options_.span / 10, options_.seed);
      if (!commits.ok()) return commits.status();
      const std::string trouble = absl::StrCat("each write to any disk takes ", ms, " ms");
      const std::string name = absl::StrCat("disks_", ms, "_ms_");
      Add(trouble, "commits a minute", name + "commits",
          static_cast<double>(commits->count) / absl::ToDoubleMinutes(options_.span / 10));
      Add(trouble, "needless elections", name + "elections", static_cast<double>(commits->elections));
    }
    return absl::OkStatus();
  }

  absl::Status Pauses() {
    const absl::StatusOr<int64_t> elections = ElectionsWithPauses(options_.span, options_.seed);
    if (!elections.ok()) return elections.status();
    Add(absl::StrCat("the leader pauses for 150 to 500 ms, every 2 to 6 s, for ", absl::FormatDuration(options_.span)),
        "elections", "pauses_elections", static_cast<double>(*elections));
    return absl::OkStatus();
  }

  absl::Status Reads() {
    for (const int rate : {4'000, 16'000}) {
      const absl::StatusOr<double> seconds = LeaderAfterWaitingReads(rate, options_.outage);
      if (!seconds.ok()) return seconds.status();
      Add(absl::StrCat(rate, " reads a second wait through an outage of ", absl::FormatDuration(options_.outage)),
          "seconds until a leader", absl::StrCat("reads_", rate, "_s"), *seconds);
    }
    return absl::OkStatus();
  }

  const LastingOptions& options_;
  Results* const results_;
  Table table_{"lasting",
               "Persistent faults; only the rows with reads use real time",
               {"trouble", "what is counted", "figure"},
               {}};
};

}  // namespace

absl::Status RunLasting(const LastingOptions& options, Results* results) { return Measurement(options, results).Go(); }

}  // namespace quorate::bench
