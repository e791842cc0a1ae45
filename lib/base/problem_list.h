// File: base/problem_list.h
//
// The present problems of one member, host or node. Its probes, metrics, status page and `quorate health` derive from
// this list, so a component only raises and clears its own entries.
//
//   problems.Raise(MakeProblem("disk_full", "/data has 3 MiB left", "Free space in /data."));
//   problems.Clear("disk_full");
//
// The list logs `event=problem` and `event=problem_ended`, at the rate of base/lasting_condition.h.
//
// Thread-safe.
#ifndef QUORATE_BASE_PROBLEM_LIST_H_
#define QUORATE_BASE_PROBLEM_LIST_H_

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/lasting_condition.h"
#include "base/mutex.h"
#include "quorate/environment.h"
#include "quorate/health.h"
#include "quorate/log_sink.h"

namespace quorate {

class MetricsBuilder;

// The kind of problem that a member has from the start of its shutdown on.
inline constexpr char kStoppingProblem[] = "stopping";

class ProblemList {
 public:
  ProblemList(Clock* clock, std::shared_ptr<LogSink> log_sink) : clock_(clock), log_sink_(std::move(log_sink)) {}

  // Adds the problem, or replaces the one of the same kind and subject. `subject` tells several problems of one kind
  // apart, such as those of two peers. The caller bounds the number of subjects.
  void Raise(HealthProblem problem, absl::string_view subject = {});
  // Does nothing if there is no such problem.
  void Clear(absl::string_view kind, absl::string_view subject = {});

  // Returns the raised problems and `observed`: first those that block most, and among those the most severe.
  // `observed` is for conditions that the owner reads off its state when asked, and which therefore can't go stale.
  [[nodiscard]] std::vector<HealthProblem> List(std::vector<HealthProblem> observed = {}) const;

 private:
  struct Kind {
    std::map<std::string, HealthProblem> by_subject;
    LastingCondition logged;  // outlasts the problems, so that one that flaps can't flood the log
  };

  Clock* const clock_;
  const std::shared_ptr<LogSink> log_sink_;
  mutable Mutex mutex_;
  std::map<std::string, Kind> kinds_ QUORATE_GUARDED_BY(mutex_);
};

// Joins the messages of the problems that fail `probe`. Empty if the probe passes.
std::string WhatBlocks(const std::vector<HealthProblem>& problems, Blocks probe);
// Adds quorate_node_ready and quorate_health_problems.
void CollectProblems(const std::vector<HealthProblem>& problems, MetricsBuilder* out);

}  // namespace quorate

#endif  // QUORATE_BASE_PROBLEM_LIST_H_
