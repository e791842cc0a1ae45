#include "report.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "support/text_histogram.h"
#include "timeline.h"

namespace quorate::bench {
namespace {

struct ScenarioNames {
  std::string prefix;  // of its figures
  std::string caption;
};

ScenarioNames NamesOf(const char* work, const ClusterOptions& cluster) {
  const MemberSettings& member = cluster.member;
  const std::string peer = cluster.system == System::kQuorate ? "" : NameOf(cluster.system);
  ScenarioNames names{absl::StrCat("election.", peer, peer.empty() ? "" : ".", work, ".", member.timeouts),
                      absl::StrCat(peer, peer.empty() ? "" : ": ", work, member.timeouts == "tuned" ? ", tuned" : "")};
  const auto add = [&](const char* key, double value, double usual, const char* text) {
    if (value == usual) return;
    const std::string number = absl::StrFormat("%.10g", value);
    absl::StrAppend(&names.prefix, ".", key, "_", absl::StrReplaceAll(number, {{".", "_"}}));
    absl::StrAppend(&names.caption, ", ", absl::StrReplaceAll(text, {{"#", number}}));
  };
  add("voters", cluster.voters, 3, cluster.voters == 1 ? "# voter" : "# voters");
  if (peer.empty()) {
    add("load", member.load, 0, "load #");
    add("idempotent", member.idempotent ? 1 : 0, 0, "idempotent");
    add("election", member.election_ms, 0, "election # ms");
    add("fetch", member.fetch_ms, 0, "fetch # ms");
    add("silence", member.silence_min_ms, 0, "silence # ms");
    add("apply", member.apply_ms, 0, "apply # ms");
  }
  add("round_trip", cluster.link.round_trip_ms, 0, "# ms");
  add("mbit", cluster.link.mbit, 0, "# Mbit/s");
  add("jitter", cluster.link.jitter_ms, 0, "jitter # ms");
  add("loss", cluster.link.loss_percent, 0, "# % loss");
  add("sync", member.sync_ms, 0, "sync # ms");
  if (cluster.system != System::kKafka) add("bytes", member.record_bytes, MemberSettings().record_bytes, "# B");
  return names;
}

std::string PrefixOf(const Scenario& scenario) {
  return NamesOf(NameOf(scenario.options.fault), scenario.options.cluster).prefix;
}

std::string CaptionOf(const Scenario& scenario) {
  return NamesOf(NameOf(scenario.options.fault), scenario.options.cluster).caption;
}

std::vector<Samples> PhasesOf(const FailoverResult& result) {
  std::vector<Samples> phases = {result.noticed,     result.pre_vote_won, result.vote_won,      result.known_to_all,
                                 result.first_write, result.published,    result.call_returned, result.caller_served};
  std::erase_if(phases, [](const Samples& phase) { return phase.milliseconds.empty(); });
  return phases;
}

TableCell PercentileOrNull(const std::vector<double>& values, double p) {
  if (!HasPercentile(values.size(), p)) return {};
  return Percentile(Sorted(values), p);
}

void AddFigures(const Scenario& scenario, const std::vector<Samples>& phases, Results* results) {
  const std::string prefix = PrefixOf(scenario);
  const auto add = [&](const std::string& name, const std::vector<double>& values, const char* unit) {
    if (values.empty()) return;
    const std::vector<double> sorted = Sorted(values);
    for (const auto& [suffix, p] : {std::pair("median", 50.0), {"p90", 90.0}, {"p99", 99.0}, {"max", 100.0}}) {
      if (!HasPercentile(sorted.size(), p)) continue;
      results->figures[absl::StrCat(prefix, ".", name, "_", suffix, unit)] = Percentile(sorted, p);
    }
  };
  for (const Samples& phase : phases) {
    add(absl::StrReplaceAll(phase.name, {{" ", "_"}, {"-", "_"}}), phase.milliseconds, "_ms");
  }
  add("silence_in_force", scenario.result.silence.milliseconds, "_ms");
  add("first_write_in_silences", scenario.result.silences_until_write, "");
  add("caller_wait", scenario.result.caller_wait.milliseconds, "_ms");
  results->figures[prefix + ".trials"] = scenario.options.trials;
  results->figures[prefix + ".replaced"] = static_cast<double>(scenario.result.vote_won.milliseconds.size());
  results->figures[prefix + ".failed_calls"] = static_cast<double>(TotalOf(scenario.result.failures));
  results->figures[prefix + ".elections_between"] = scenario.result.unexpected;
}

void AddPhases(const Scenario& scenario, const std::vector<Samples>& phases, Results* results) {
  Table table{absl::StrReplaceAll(PrefixOf(scenario), {{".", "-"}}),
              absl::StrCat(CaptionOf(scenario), ": milliseconds from the fault"),
              {"phase", "trials", "min", "median", "p90", "p99", "max"},
              {}};
  Chart chart{table.name, CaptionOf(scenario), "milliseconds", "share of the trials", true, false, true, {}};
  for (const Samples& phase : phases) {
    const std::vector<double> sorted = Sorted(phase.milliseconds);
    std::vector<TableCell> row = {phase.name, sorted.size()};
    for (double p : {0.0, 50.0, 90.0, 99.0, 100.0}) row.push_back(PercentileOrNull(sorted, p));
    table.rows.push_back(std::move(row));
    chart.lines.push_back({phase.name, Cdf(phase)});
  }
  results->tables.push_back(std::move(table));
  results->charts.push_back(std::move(chart));
}

void NoteFailures(const std::string& caption, const Failures& failures, Results* results) {
  if (failures.empty()) return;
  results->notes.push_back(caption + ": failed calls: " + absl::StrJoin(failures, ", ", absl::PairFormatter(" ")));
}

// One kind of samples of each scenario that has any, named as in the summary.
std::vector<Samples> SamplesOf(const std::vector<Scenario>& scenarios, Samples FailoverResult::*kind) {
  std::vector<Samples> all;
  for (const Scenario& scenario : scenarios) {
    const std::vector<double>& values = (scenario.result.*kind).milliseconds;
    if (!values.empty()) all.push_back({CaptionOf(scenario), values});
  }
  return all;
}

void AddDistributions(const char* name, const char* title, const std::vector<Samples>& all, Results* results) {
  Chart chart{name, title, "milliseconds", "share of the trials", true, false, true, {}};
  for (const Samples& samples : all) chart.lines.push_back({samples.name, Cdf(samples)});
  if (!all.empty()) results->charts.push_back(std::move(chart));
}

void AddFirstWrites(const std::vector<Scenario>& scenarios, Results* results) {
  Table table{"first-write",
              "Milliseconds from the fault to the next leader's first commit",
              {"fault", "trials", "min", "median", "p90", "p99", "max", "followers' timeout"},
              {}};
  for (const Scenario& scenario : scenarios) {
    const std::vector<double> sorted = Sorted(scenario.result.first_write.milliseconds);
    if (sorted.empty()) continue;
    std::vector<TableCell> row = {CaptionOf(scenario), sorted.size()};
    for (double p : {0.0, 50.0, 90.0, 99.0, 100.0}) row.push_back(PercentileOrNull(sorted, p));
    row.push_back(IsSilent(scenario.options.fault) ? PercentileOrNull(scenario.result.silence.milliseconds, 50)
                                                   : TableCell());
    table.rows.push_back(std::move(row));
  }
  if (!table.rows.empty()) results->tables.push_back(std::move(table));
}

void AddNotes(const std::vector<Scenario>& scenarios, Results* results) {
  absl::Duration clock_error;
  for (const Scenario& scenario : scenarios) {
    const std::string caption = CaptionOf(scenario);
    const ClusterOptions& cluster = scenario.options.cluster;
    NoteFailures(caption, scenario.result.failures, results);
    if (const int count = scenario.result.waits_cut_short; count > 0) {
      results->notes.push_back(absl::StrCat(caption, ": the caller still waited when the fault ended, in ", count,
                                            " of ", scenario.options.trials, " trials"));
    }
    if (scenario.options.fault == Fault::kCut && cluster.caller == CallerKind::kClient &&
        cluster.link_kind != LinkKind::kPackets) {
      results->notes.push_back(caption + ": the client still reached the old leader");
    }
    clock_error = std::max(clock_error, scenario.result.clock_error);
  }
  if (scenarios.back().options.cluster.caller == CallerKind::kFollower) {
    results->notes.push_back("the caller writes in a follower's process; --caller client uses a ProposalClient");
  }
  if (clock_error > absl::ZeroDuration()) {
    results->notes.push_back(absl::StrFormat(
        "the hosts share no clock: times from the fault may be off by %.2f ms, but not the caller's wait",
        absl::ToDoubleMilliseconds(2 * clock_error)));
  }
}

}  // namespace

std::string CaptionOf(const char* work, const ClusterOptions& cluster) { return NamesOf(work, cluster).caption; }

int64_t TotalOf(const Failures& failures) {
  int64_t total = 0;
  for (const auto& [reason, count] : failures) total += count;
  return total;
}

void AddScenarios(const std::vector<Scenario>& scenarios, bool with_phases, Results* results) {
  if (scenarios.empty()) return;
  Table summary{
      "failovers",
      "Failovers: the median and the worst, in milliseconds",
      {"fault", "replaced", "election", "worst", "caller's wait", "worst", "failed calls", "needless elections"},
      {}};
  for (const Scenario& scenario : scenarios) {
    const FailoverResult& result = scenario.result;
    const std::vector<Samples> phases = PhasesOf(result);
    AddFigures(scenario, phases, results);
    if (!phases.empty()) {
      if (with_phases) AddPhases(scenario, phases, results);
      const std::string name = absl::StrReplaceAll(PrefixOf(scenario), {{"election.", "timeline-"}, {".", "-"}});
      results->charts.push_back(TimelineChart(name, "One failover: " + CaptionOf(scenario), MedianTimeline(result)));
    }
    const std::vector<double>& elections = result.vote_won.milliseconds;
    const std::vector<double>& waits = result.caller_wait.milliseconds;
    summary.rows.push_back({CaptionOf(scenario), absl::StrCat(elections.size(), " of ", scenario.options.trials),
                            PercentileOrNull(elections, 50), PercentileOrNull(elections, 100),
                            PercentileOrNull(waits, 50), PercentileOrNull(waits, 100),
                            waits.empty() ? TableCell() : TotalOf(result.failures), result.unexpected});
  }
  results->tables.push_back(std::move(summary));
  AddFirstWrites(scenarios, results);
  AddDistributions("first-write", "The leader is gone: first acknowledged write",
                   SamplesOf(scenarios, &FailoverResult::first_write), results);
  AddDistributions("caller-wait", "The leader is gone: the caller's wait",
                   SamplesOf(scenarios, &FailoverResult::caller_wait), results);
  AddNotes(scenarios, results);
}

void AddSteadyScenarios(const std::vector<SteadyScenario>& scenarios, Results* results) {
  if (scenarios.empty()) return;
  Table table{"steady",
              "Calls without a fault, in milliseconds",
              {"calls", "count", "median", "in round trips", "p99", "worst", "failed calls", "needless elections"},
              {}};
  for (const auto& [cluster, result] : scenarios) {
    const ScenarioNames names = NamesOf("steady", cluster);
    results->figures[names.prefix + ".needless_elections"] = result.elections;
    for (const auto& [name, calls] : result.calls) {
      const std::string prefix = absl::StrCat(names.prefix, ".", absl::StrReplaceAll(name, {{" ", "_"}}));
      const std::string caption = absl::StrReplaceAll(names.caption, {{"steady", name}});
      const std::vector<double> sorted = Sorted(calls.milliseconds);
      const auto figure = [&](const char* suffix, double p, double unit) -> TableCell {
        if (!HasPercentile(sorted.size(), p) || unit == 0) return {};
        return results->figures[prefix + suffix] = Percentile(sorted, p) / unit;
      };
      results->figures[prefix + "_failed"] = static_cast<double>(TotalOf(calls.failures));
      table.rows.push_back({caption, sorted.size(), figure("_median_ms", 50, 1),
                            figure("_round_trips", 50, cluster.link.round_trip_ms), figure("_p99_ms", 99, 1),
                            figure("_max_ms", 100, 1), TotalOf(calls.failures), result.elections});
      NoteFailures(caption, calls.failures, results);
    }
  }
  results->tables.push_back(std::move(table));
}

std::string Drawings(const std::vector<Scenario>& scenarios) {
  std::string text;
  if (const std::vector<Samples> writes = SamplesOf(scenarios, &FailoverResult::first_write); !writes.empty()) {
    text = "\nTrials by milliseconds from the fault to the first commit\n" + TextHistograms(writes);
  }
  const char* heading = "\nWhere the milliseconds of the median failover go\n";
  for (const Scenario& scenario : scenarios) {
    const std::string drawn = TimelineText(MedianTimeline(scenario.result));
    if (!drawn.empty()) absl::StrAppend(&text, std::exchange(heading, ""), CaptionOf(scenario), "\n", drawn);
  }
  return text;
}

}  // namespace quorate::bench
