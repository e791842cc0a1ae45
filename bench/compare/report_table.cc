#include "compare/report_table.h"

#include <algorithm>
#include <functional>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace quorate::compare {
namespace {

using Value = std::optional<double>;

Value Median(const std::vector<double>& samples) {
  if (samples.empty()) return std::nullopt;
  return bench::Percentile(bench::Sorted(samples), 50);
}

class Tabulator {
 public:
  Tabulator(const std::vector<Contender>& contenders, const std::map<std::string, Measurements>& measured,
            const Plan& plan, const Figures& others, bench::Results* results)
      : contenders_(contenders), measured_(measured), plan_(plan), others_(others), results_(*results) {}

  void Run() {
    MainTable();
    Commits();
    Samples("kill_default", "SIGKILL of the leader to the first acknowledged write, default timeouts",
            [](const Measurements& m) { return Of(m, "kill.default"); });
    Samples("kill_tuned", "SIGKILL of the leader to the first acknowledged write, tuned timeouts",
            [](const Measurements& m) { return Of(m, "kill.tuned"); });
    Samples("pause_default", "SIGSTOP of the leader to the first acknowledged write, default timeouts",
            [](const Measurements& m) { return Of(m, "pause.default"); });
    Samples("pause_tuned", "SIGSTOP of the leader to the first acknowledged write, tuned timeouts",
            [](const Measurements& m) { return Of(m, "pause.tuned"); });
    Samples("transfer_first_write", "Transfer on request to the new leader's first acknowledged write",
            [](const Measurements& m) { return m.transfer_first_write_ms; });
    Samples("transfer_call", "Transfer on request until the call returns",
            [](const Measurements& m) { return m.transfer_call_ms; });
    Samples("start_cold", "Cold start of three nodes to the first acknowledged write",
            [](const Measurements& m) { return m.start_ms; });
    Samples(absl::StrCat("restart_", plan_.entries),
            "Restart of all three after SIGKILL to the first acknowledged write",
            [](const Measurements& m) { return m.restart_ms; });
  }

 private:
  static std::vector<double> Of(const Measurements& measurements, const std::string& name) {
    const auto it = measurements.failovers_ms.find(name);
    return it == measurements.failovers_ms.end() ? std::vector<double>() : it->second;
  }

  const Measurements* Find(const std::string& name) const {
    const auto it = measured_.find(name);
    return it == measured_.end() ? nullptr : &it->second;
  }

  Value Cell(const std::string& name, int callers, size_t bytes,
             const std::function<double(const CommitResult&)>& of) const {
    const Measurements* measurements = Find(name);
    if (measurements == nullptr) return std::nullopt;
    const auto it = measurements->commits.find({callers, bytes});
    if (it == measurements->commits.end() || it->second.latency.count() == 0) return std::nullopt;
    return of(it->second);
  }

  // Of callers in the leader's process, which bench/commit measures.
  Value InProcess(const std::string& figure, double scale = 1) const {
    const auto it = others_.find("commit.in_process." + figure);
    if (it == others_.end()) return std::nullopt;
    return it->second * scale;
  }

  static bench::TableCell CellOf(const Value& value) {
    return value.has_value() ? bench::TableCell(*value) : bench::TableCell();
  }

  using PerContender = std::function<Value(const std::string& name)>;
  void Row(const std::string& work, const PerContender& value, const Value& in_process = std::nullopt) {
    std::vector<bench::TableCell> row = {work};
    for (const Contender& contender : contenders_) row.push_back(CellOf(value(contender.name)));
    row.push_back(CellOf(in_process));
    table_.rows.push_back(std::move(row));
  }

  PerContender Each(const std::function<Value(const Measurements&)>& of) const {
    return [this, of](const std::string& name) {
      const Measurements* measurements = Find(name);
      return measurements == nullptr ? std::nullopt : of(*measurements);
    };
  }

  void MainTable() {
    table_.name = "compare";
    table_.caption = "The same work on each; milliseconds are medians. quorate: a Write for each turn of its loop";
    table_.columns = {"work"};
    for (const Contender& contender : contenders_) table_.columns.push_back(contender.title);
    table_.columns.push_back("quorate in process");
    const bool commits_only = std::ranges::all_of(contenders_, &Contender::commits_only);
    if (!commits_only) FailoverRows();
    CommitRows();
    if (!commits_only) MemoryAndStartRows();
    results_.tables.push_back(std::move(table_));
  }

  void FailoverRows() {
    const auto median = [this](const std::string& fault) {
      return Each([fault](const Measurements& m) { return Median(Of(m, fault)); });
    };
    Row("SIGKILL of the leader → first write, default timeouts, ms", median("kill.default"));
    Row("SIGKILL of the leader → first write, tuned timeouts, ms", median("kill.tuned"));
    Row("SIGSTOP of the leader → first write, default timeouts, ms", median("pause.default"));
    Row("SIGSTOP of the leader → first write, tuned timeouts, ms", median("pause.tuned"));
    Row("transfer on request → first write, ms",
        Each([](const Measurements& m) { return Median(m.transfer_first_write_ms); }));
    Row("transfer on request: the call returns, ms",
        Each([](const Measurements& m) { return Median(m.transfer_call_ms); }));
  }

  void CommitRows() {
    const auto p50 = [](const CommitResult& r) { return static_cast<double>(r.latency.Percentile(50)) / 1e6; };
    const auto p99 = [](const CommitResult& r) { return static_cast<double>(r.latency.Percentile(99)) / 1e6; };
    const auto rate = [](const CommitResult& r) { return r.ops_per_s(); };
    const auto cpu = [](const CommitResult& r) { return r.cpu_ms_per_1000(); };
    const auto machine = [](const CommitResult& r) { return r.machine_cpu_ms_per_1000(); };
    const auto cell = [this](int callers, size_t bytes, const std::function<double(const CommitResult&)>& of) {
      return [this, callers, bytes, of](const std::string& name) { return Cell(name, callers, bytes, of); };
    };
    Row("1 caller, 100 B: p50, ms", cell(1, 100, p50), InProcess("1.100.p50_us", 1e-3));
    Row("256 callers, 100 B: ops/s", cell(256, 100, rate), InProcess("256.100.ops_per_s"));
    for (const size_t bytes : {size_t{100}, size_t{1024}}) {
      Row(absl::StrCat("1000 callers, ", bytes, " B: ops/s"), cell(1000, bytes, rate),
          InProcess(absl::StrCat("1000.", bytes, ".ops_per_s")));
    }
    Row("4 callers, 1 MB: ops/s", cell(kLargeRecords.callers, kLargeRecords.bytes, rate));
    Row("256 callers, 100 B: p99, ms", cell(256, 100, p99), InProcess("256.100.p99_us", 1e-3));
    Row("servers' CPU per 1000 commits, 1 caller, ms", cell(1, 100, cpu), InProcess("1.100.cpu_ms_per_1000"));
    Row("servers' CPU per 1000 commits, 1000 callers, ms", cell(1000, 100, cpu), InProcess("1000.100.cpu_ms_per_1000"));
    Row("the machine's CPU per 1000 commits, 1 caller, ms", cell(1, 100, machine));
    Row("the machine's CPU per 1000 commits, 1000 callers, ms", cell(1000, 100, machine));
  }

  void MemoryAndStartRows() {
    Row(absl::StrCat("memory of the three nodes after ", plan_.entries, " entries over ", plan_.keys, " keys, MiB"),
        Each([](const Measurements& m) { return m.rss_mib; }));
    Row("of that, private memory, MiB", Each([](const Measurements& m) { return m.private_mib; }));
    Row("cold start → first write, ms", Each([](const Measurements& m) { return Median(m.start_ms); }));
    Row(absl::StrCat("restart of all three after SIGKILL, ", plan_.entries, " entries → first write, ms"),
        Each([](const Measurements& m) { return Median(m.restart_ms); }));
  }

  // Every cell of every contender, and the latencies as a chart.
  void Commits() {
    bench::Table table{"commit",
                       "Closed loop, one client program with several connections to the leader, random keys",
                       {"system", "callers", "bytes", "p50 ms", "p90 ms", "p99 ms", "ops/s", "CPU ms per 1000",
                        "machine's CPU ms per 1000", "disk bytes per commit"},
                       {}};
    bench::Chart chart{"latency_256_100",
                       "256 callers, 100 B: latency of a write",
                       "milliseconds",
                       "share of the writes",
                       true,
                       false,
                       true,
                       {}};
    for (const Contender& contender : contenders_) {
      const Measurements* measurements = Find(contender.name);
      if (measurements == nullptr) continue;
      for (const auto& [key, result] : measurements->commits) {
        const auto& [callers, bytes] = key;
        const auto ms = [&result = result](double p) {
          return static_cast<double>(result.latency.Percentile(p)) / 1e6;
        };
        table.rows.push_back({contender.title, callers, bytes, ms(50), ms(90), ms(99), result.ops_per_s(),
                              result.cpu_ms_per_1000(), result.machine_cpu_ms_per_1000(),
                              result.disk_bytes_per_commit()});
        const std::string prefix = absl::StrCat("compare.", contender.name, ".commit.", callers, ".", bytes, ".");
        results_.figures[prefix + "p50_us"] = ms(50) * 1e3;
        results_.figures[prefix + "p99_us"] = ms(99) * 1e3;
        results_.figures[prefix + "ops_per_s"] = result.ops_per_s();
        results_.figures[prefix + "cpu_ms_per_1000"] = result.cpu_ms_per_1000();
        results_.figures[prefix + "machine_cpu_ms_per_1000"] = result.machine_cpu_ms_per_1000();
        if (callers == 256 && bytes == 100) chart.lines.push_back({contender.title, result.latency.Cdf()});
      }
      if (measurements->rss_mib.has_value()) {
        results_.figures[absl::StrCat("compare.", contender.name, ".rss_mib")] = *measurements->rss_mib;
        results_.figures[absl::StrCat("compare.", contender.name, ".private_mib")] =
            measurements->private_mib.value_or(0);
      }
    }
    results_.tables.push_back(std::move(table));
    results_.charts.push_back(std::move(chart));
  }

  void Samples(const std::string& name, const std::string& caption,
               const std::function<std::vector<double>(const Measurements&)>& of) {
    std::vector<bench::Samples> samples;
    for (const Contender& contender : contenders_) {
      const Measurements* measurements = Find(contender.name);
      if (measurements == nullptr || of(*measurements).empty()) continue;
      samples.push_back({contender.name, of(*measurements)});
    }
    if (!samples.empty()) bench::AddSamples(results_, name, caption, samples);
  }

  const std::vector<Contender>& contenders_;
  const std::map<std::string, Measurements>& measured_;
  const Plan& plan_;
  const Figures& others_;
  bench::Results& results_;
  bench::Table table_;
};

}  // namespace

void Tabulate(const std::vector<Contender>& contenders, const std::map<std::string, Measurements>& measured,
              const Plan& plan, const Figures& others, bench::Results* results) {
  Tabulator(contenders, measured, plan, others, results).Run();
}

}  // namespace quorate::compare
