// Collects the outcome of one simulation: the first violated property, counters, and a hash of all trace lines.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_REPORT_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_REPORT_H_

#include <cstdint>
#include <iostream>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_format.h"
#include "absl/strings/string_view.h"
#include "simulator/cluster/scheduler.h"

namespace quorate::cluster_simulator {

struct RunOptions {
  bool trace = false;
  std::set<std::string> ignored = {};  // properties whose violations are ignored
};

struct Verdict {
  std::string property;  // the name of the violated property, or empty if the seed passed
  std::string detail;
  uint64_t digest = 0;
  std::map<std::string, uint64_t> counts;
};

class Report {
 public:
  Report(Scheduler* scheduler, const RunOptions& options) : scheduler_(scheduler), options_(options) {}

  void Trace(absl::string_view line) {
    if (failed()) return;
    const int64_t now = scheduler_->Now().nanos();
    verdict_.digest += static_cast<uint64_t>(now);
    for (const char c : line) verdict_.digest = (verdict_.digest ^ static_cast<uint8_t>(c)) * 0x100000001b3;
    if (options_.trace) std::cout << absl::StrFormat("%9.4f %s\n", static_cast<double>(now) / 1e9, line);
  }
  void Violate(const std::string& property, const std::string& detail) {
    if (failed() || options_.ignored.contains(property)) return;
    Trace("VIOLATED " + property + ": " + detail);
    verdict_.property = property;
    verdict_.detail = detail;
  }
  void Count(const std::string& name, uint64_t by = 1) { verdict_.counts[name] += by; }

  [[nodiscard]] uint64_t CountOf(const std::string& name) const {
    const auto found = verdict_.counts.find(name);
    return found == verdict_.counts.end() ? 0 : found->second;
  }
  [[nodiscard]] bool failed() const { return !verdict_.property.empty(); }
  [[nodiscard]] const Verdict& verdict() const { return verdict_; }

 private:
  Scheduler* const scheduler_;
  const RunOptions options_;
  Verdict verdict_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_REPORT_H_
