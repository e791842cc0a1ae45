// data: measures the throughput and latency of quorate and Apache Kafka. Each row of the result table is one workload,
// and each column is one system under test. A workload runs on every system before the next workload begins.
//
//   data --kafka FOLDER_WITH_JARS                           all rows and systems
//   data --rows write.64k --systems quorate --seconds 10    one workload on one system
//
// bench/data/run.sh downloads the jars. docs/internals/benchmark-method.md says what the rows mean.
#include <signal.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "data/floor.h"
#include "data/measurements.h"
#include "data/rows.h"
#include "host/cleanup.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"

namespace quorate::bench {
namespace {

using Names = std::vector<std::string>;

constexpr char kQuorate[] = "quorate";
constexpr char kQuorateUnsynced[] = "quorate-unsynced";
constexpr char kKafka[] = "kafka";
constexpr char kKafkaSynced[] = "kafka-synced";
constexpr char kFloor[] = "floor";
const Names kAllSystems = {kQuorate, kQuorateUnsynced, kKafka, kKafkaSynced, kFloor};

constexpr uint64_t kJournalBytes = 1 << 30;  // the default of quorate.data.journal.bytes

struct Flags {
  std::string program = QUORATE_PROGRAM;
  std::string kafka;
  std::string directory = BenchFolder();
  std::string out;
  Names rows;
  Names systems = kAllSystems;
  Names settings;
  double seconds = 0;
  double warm_up = 120;
  uint64_t gigabytes = 16;
  uint64_t megabytes = 1000;
  bool quick = false;
  bool list = false;
  std::vector<int> floor_ports;
};

bool Has(const Names& names, const std::string& name) { return std::ranges::find(names, name) != names.end(); }

// Starts each system when a row first needs it. The system keeps running for the following rows if they need the same
// number of nodes.
class Testbed {
 public:
  Testbed(const Flags& flags, bool has_tls, bool has_codecs)
      : flags_(flags), has_tls_(has_tls), has_codecs_(has_codecs) {}

  [[nodiscard]] BrokerOptions Options(const std::string& name, int nodes) const {
    if (absl::StartsWith(name, kKafka)) return Kafka(flags_.kafka, flags_.directory, nodes, name == kKafkaSynced);
    BrokerOptions options = Quorate(flags_.program, flags_.directory, nodes, name == kQuorate);
    for (const std::string& setting : flags_.settings) absl::StrAppend(&options.more, setting, "\n");
    return options;
  }

  [[nodiscard]] Extent ExtentFor(const std::string& name) const {
    const bool must_outgrow_journal = flags_.seconds == 0 && absl::StartsWith(name, kQuorate);
    return {absl::Seconds(flags_.seconds == 0 ? 30 : flags_.seconds), must_outgrow_journal ? 4 * kJournalBytes : 0,
            flags_.gigabytes * 1'000'000'000};
  }

  absl::StatusOr<System> Get(const std::string& name, int nodes) {
    if (name == kKafkaSynced) {
      // The two Kafka columns share the same brokers, so the JVM warms up only once. The "kafka-synced" column just
      // sets flush.messages=1 on its topics.
      const absl::StatusOr<System> kafka = Get(kKafka, nodes);
      return kafka.ok() ? kafka->WithTopicConfig("flush.messages", "1") : kafka;
    }
    if (!running_.contains(name)) running_.emplace(name, Start(name, nodes));
    return running_.at(name);
  }

  [[nodiscard]] const std::map<std::string, absl::StatusOr<System>>& running() const { return running_; }
  void StopAll() { running_.clear(); }

 private:
  [[nodiscard]] absl::StatusOr<System> Start(const std::string& name, int nodes) const {
    if (name == kFloor) return System::StartFloor(flags_.directory, nodes);
    BrokerOptions options = Options(name, nodes);
    options.tls = has_tls_ && nodes == 1;
    absl::StatusOr<System> system = System::Start(options);
    if (!system.ok() || name != kKafka || flags_.warm_up == 0) return system;
    const absl::Duration time = absl::Seconds(flags_.warm_up);
    absl::FPrintF(stderr, "  Kafka warms up for at most about %s\n", absl::FormatDuration(time));
    absl::Status status;
    for (const char* codec : {"lz4", "zstd"}) {
      if (!status.ok() || !has_codecs_ || nodes > 1) break;
      status = LibrdkafkaWrites(*system, {std::min(time / 8, absl::Seconds(3))}, codec).status();
    }
    if (status.ok()) status = WarmUp(*system, time, options.tls);
    status.Update(system->DeleteTopics());
    return status.ok() ? system : status;
  }

  const Flags& flags_;
  const bool has_tls_;
  const bool has_codecs_;
  std::map<std::string, absl::StatusOr<System>> running_;
};

struct Row {
  std::string name;
  std::string title;
  int nodes = 0;  // size of the shared Testbed cluster that the row uses; 0 if the row uses none
  Names systems;
  std::function<absl::StatusOr<Measurement>(Testbed&, const std::string& system)> measure;
};

Row LoadRow(const std::string& name, const std::string& title, int nodes, const Names& systems,
            const std::function<absl::StatusOr<Measurement>(System&, const Extent&)>& measure) {
  return {nodes == 1 ? name : "three." + name, nodes == 1 ? title : "three nodes, " + title, nodes, systems,
          [nodes, measure](Testbed& testbed, const std::string& system_name) -> absl::StatusOr<Measurement> {
            absl::StatusOr<System> system = testbed.Get(system_name, nodes);
            if (!system.ok()) return system.status();
            absl::StatusOr<Measurement> result = measure(*system, testbed.ExtentFor(system_name));
            const absl::Status deleted = system->DeleteTopics();
            if (result.ok() && !deleted.ok()) result->notes.push_back(deleted.ToString());
            return result;
          }};
}

// Returns a row that times a single event, such as a restart. The row starts its own brokers, which sync each write.
Row EventRow(const std::string& name, const std::string& title, int nodes,
             const std::function<absl::StatusOr<double>(Brokers&)>& measure) {
  return {name,
          title,
          0,
          {kQuorate, kKafkaSynced},
          [nodes, measure](Testbed& testbed, const std::string& system) -> absl::StatusOr<Measurement> {
            const auto brokers = StartBrokers(testbed.Options(system, nodes));
            if (!brokers.ok()) return brokers.status();
            const absl::StatusOr<double> ms = measure(**brokers);
            if (!ms.ok()) return ms.status();
            return Measurement{{{"time_ms", "ms", *ms}}};
          }};
}

absl::StatusOr<double> RestartMs(Brokers& brokers, const std::string& folder, uint64_t bytes_before) {
  if (absl::Status made = PrepareFirstRecord(brokers); !made.ok()) return made;
  if (bytes_before > 0) {
    const Destination topic{.topic = "before", .ports = {brokers.port(1)}, .folder = folder};
    if (absl::Status made = CreateOpenTopic(brokers, topic.topic, kBusyPartitions); !made.ok()) return made;
    if (const auto written = Produce(topic, {.bytes_max = bytes_before}); !written.ok()) return written.status();
  }
  brokers.Kill(1);
  return StartToFirstRecordMs(brokers);
}

absl::StatusOr<Measurement> EndToEndAtHalfThePeak(System& system, const Extent& extent) {
  const auto peak =
      SustainedWrites(system, {extent.time / 2, 0, extent.disk_bytes}, kBusyPartitions, 64 << 10, /*tls=*/false);
  if (!peak.ok()) return peak;
  if (absl::Status deleted = system.DeleteTopics(); !deleted.ok()) return deleted;
  return EndToEnd(system, extent, peak->figures[0].value * 1e6 / 2);
}

void AddWriteRows(int nodes, std::vector<Row>& rows) {
  for (const size_t kib : {16, 64, 256}) {
    rows.push_back(LoadRow(absl::StrCat("write.", kib, "k"), absl::StrCat(kib, " KiB batches"), nodes, kAllSystems,
                           [kib](System& system, const Extent& extent) {
                             return SustainedWrites(system, extent, kBusyPartitions, kib << 10, /*tls=*/false);
                           }));
  }
  rows.push_back(LoadRow("write.1000p", "1,000 partitions, 4 KiB batches", nodes, kAllSystems,
                         [](System& system, const Extent& extent) {
                           return SustainedWrites(system, extent, 1000, 4 << 10, /*tls=*/false);
                         }));
  rows.push_back(
      LoadRow("record", "one record at a time", nodes, kAllSystems,
              [](System& system, const Extent& extent) { return OneRecordAtATime(system, extent, /*tls=*/false); }));
}

// Returns the rows in the order in which they run.
std::vector<Row> Rows(const Flags& flags) {
  const Names brokers = {kQuorate, kQuorateUnsynced, kKafka, kKafkaSynced}, defaults = {kQuorate, kKafka};
  std::vector<Row> rows;
  rows.push_back({"disk",
                  "the disk, sequential and synced",
                  0,
                  {kFloor},
                  [&flags](Testbed& testbed, const std::string& system) -> absl::StatusOr<Measurement> {
                    const Extent extent = testbed.ExtentFor(system);
                    const auto rate = SyncedSequentialMbPerSecond(flags.directory, extent.time / 2, extent.disk_bytes);
                    if (!rate.ok()) return rate.status();
                    return Measurement{{{"mb_per_s", "MB/s", *rate}}};
                  }});
  for (const auto& [name, cost] : {std::pair("acls", &CostOfAcls), std::pair("metrics", &CostOfMetrics)}) {
    rows.push_back({name,
                    absl::StrCat("the cost of ", name),
                    0,
                    {kQuorateUnsynced},
                    [cost = cost](Testbed& testbed, const std::string& system) {
                      return cost(testbed.Options(system, 1), testbed.ExtentFor(system).time);
                    }});
  }
  AddWriteRows(1, rows);
  for (const size_t kib : {16, 64, 256}) {
    rows.push_back(LoadRow(absl::StrCat("tls.", kib, "k"), absl::StrCat("TLS, ", kib, " KiB batches"), 1, brokers,
                           [kib](System& system, const Extent& extent) {
                             return SustainedWrites(system, extent, kBusyPartitions, kib << 10, /*tls=*/true);
                           }));
  }
  rows.push_back(
      LoadRow("tls.record", "TLS, one record at a time", 1, brokers,
              [](System& system, const Extent& extent) { return OneRecordAtATime(system, extent, /*tls=*/true); }));
  for (const bool cold : {false, true}) {
    rows.push_back(LoadRow(cold ? "read.cold" : "read.memory", cold ? "reading from the disk" : "reading from memory",
                           1, defaults,
                           [cold](System& system, const Extent& extent) { return CatchUp(system, extent, cold); }));
  }
  rows.push_back(LoadRow("end-to-end", "end to end at half its own peak", 1, defaults, &EndToEndAtHalfThePeak));
  for (const std::string codec : {"lz4", "zstd"}) {
    rows.push_back(
        LoadRow("librdkafka." + codec, "librdkafka, " + codec, 1, defaults,
                [codec](System& system, const Extent& extent) { return LibrdkafkaWrites(system, extent, codec); }));
    rows.push_back(LoadRow("perf-test." + codec, "producer-perf-test, " + codec, 1,
                           flags.kafka.empty() ? Names() : defaults,
                           [codec, &flags](System& system, const Extent& extent) {
                             return PerfTestWrites(system, extent, codec, flags.kafka);
                           }));
  }
  AddWriteRows(3, rows);
  rows.push_back(EventRow("start", "from the process's start to the first record", 1,
                          [&flags](Brokers& started) { return RestartMs(started, flags.directory, 0); }));
  rows.push_back(EventRow("restart", "the same after kill -9 under load", 1, [&flags](Brokers& started) {
    return RestartMs(started, flags.directory, flags.megabytes * 1'000'000);
  }));
  rows.push_back(EventRow("partitions", "1,000 partitions created, each with a record", 1,
                          [](Brokers& started) { return CreateAndFillMs(started, 1000); }));
  rows.push_back(EventRow("gap", "longest gap when a leader of three is killed", 3, &GapOfKilledLeaderMs));
  return rows;
}

// Collects the figures into one table with a column for each system, and the timelines into charts.
class Report {
 public:
  explicit Report(Results* results) : results_(*results) {}

  void Add(const std::string& row, const std::string& title, const std::string& system,
           const Measurement& measurement) {
    for (const Figure& figure : measurement.figures) {
      absl::FPrintF(stderr, "  %s: %s\n", figure.label, TableCell(figure.value).ToText());
      results_.figures[absl::StrJoin({system, row, figure.key}, ".")] = figure.value;
      const std::string line = absl::StrCat(title, ": ", figure.label);
      if (!values_.contains(line)) lines_.push_back(line);
      values_[line][system] = figure.value;
    }
    for (const std::string& note : measurement.notes) {
      absl::FPrintF(stderr, "  %s\n", note);
      results_.notes.push_back(absl::StrCat(row, ", ", system, ": ", note));
    }
    if (measurement.timeline.size() < 2) return;
    Chart::Line rate{system, {}}, wait{system, {}};
    for (size_t i = 0; i < measurement.timeline.size(); ++i) {
      const Interval& interval = measurement.timeline[i];
      const double second = static_cast<double>(i + 1) * kIntervalNanos / 1e9;
      // The last interval is incomplete, so its rate would be too low.
      if (i + 1 < measurement.timeline.size())
        rate.points.emplace_back(second, static_cast<double>(interval.bytes) * 1e3 / kIntervalNanos);
      if (interval.bytes > 0) wait.points.emplace_back(second, static_cast<double>(interval.longest_nanos) / 1e6);
    }
    std::vector<Chart>& charts = results_.charts;
    if (charts.empty() || charts.back().name != row + "-latency") {
      charts.push_back({row + "-throughput", title, "seconds", "MB/s", false, false, false, {}});
      charts.push_back({row + "-latency", title, "seconds", "longest wait, ms", false, true, false, {}});
    }
    charts[charts.size() - 2].lines.push_back(std::move(rate));
    charts.back().lines.push_back(std::move(wait));
  }

  [[nodiscard]] Table MakeTable() const {
    Table table{"data", results_.title, {""}, {}};
    for (const std::string& line : lines_) table.rows.push_back({line});
    for (const std::string& system : kAllSystems) AddColumn(table, system, "");
    for (const char* other : {kKafka, kKafkaSynced, kFloor}) AddColumn(table, kQuorate, other);
    return table;
  }

 private:
  // Adds a column with the figures of `system`. If `divisor` names another system, each figure is divided by that
  // system's figure. An empty column is left out.
  void AddColumn(Table& table, const std::string& system, const std::string& divisor) const {
    std::vector<TableCell> cells(lines_.size());
    bool is_empty = true;
    for (size_t i = 0; i < lines_.size(); ++i) {
      const std::map<std::string, double>& values = values_.at(lines_[i]);
      if (!values.contains(system) || (!divisor.empty() && (!values.contains(divisor) || values.at(divisor) == 0)))
        continue;
      cells[i] = divisor.empty() ? TableCell(values.at(system))
                                 : absl::StrFormat("%.2f", values.at(system) / values.at(divisor));
      is_empty = false;
    }
    if (is_empty) return;
    table.columns.push_back(divisor.empty() ? system : absl::StrCat(system, " / ", divisor));
    for (size_t i = 0; i < cells.size(); ++i) table.rows[i].push_back(cells[i]);
  }

  Results& results_;
  Names lines_;
  std::map<std::string, std::map<std::string, double>> values_;  // keyed by table line, then by system
};

// Each element of --rows is a prefix of row names. An element may also name the systems to measure, as in
// gap@quorate+kafka-synced.
absl::StatusOr<std::vector<Row>> SelectRows(const Flags& flags) {
  const std::vector<Row> all = Rows(flags);
  std::vector<Names> systems(all.size());
  for (const std::string& choice : flags.rows.empty() ? Names{""} : flags.rows) {
    const size_t at = choice.find('@');
    const Names wanted = at == std::string::npos ? flags.systems : Names(absl::StrSplit(choice.substr(at + 1), '+'));
    bool is_used = false;
    for (const std::string& system : wanted) {
      if (!Has(kAllSystems, system))
        return absl::InvalidArgumentError(absl::StrCat("'", system, "' is none of ", absl::StrJoin(kAllSystems, ", ")));
      if (flags.kafka.empty() && absl::StartsWith(system, kKafka)) continue;
      for (size_t i = 0; i < all.size(); ++i) {
        if (!absl::StartsWith(all[i].name, choice.substr(0, at)) || !Has(all[i].systems, system)) continue;
        if (!Has(systems[i], system)) systems[i].push_back(system);
        is_used = true;
      }
    }
    if (!is_used)
      return absl::InvalidArgumentError(
          absl::StrCat("'", choice, "' matches no row for the chosen systems; see --list. Kafka's rows need --kafka"));
  }
  std::vector<Row> rows;
  for (size_t i = 0; i < all.size(); ++i) {
    if (systems[i].empty()) continue;
    rows.push_back(all[i]);
    rows.back().systems = systems[i];
  }
  return rows;
}

// Returns the number of measurements that failed.
int Run(const Flags& flags, const std::vector<Row>& rows, Results* results) {
  const auto any_row_has = [&](const char* part) {
    return std::ranges::any_of(rows, [&](const Row& row) { return absl::StrContains(row.name, part); });
  };
  Testbed testbed(flags, any_row_has("tls"), any_row_has("lz4") || any_row_has("zstd"));
  Report report(results);
  const int64_t began = MonotonicNanos();
  int failed = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    const Row& row = rows[i];
    for (const std::string& system : row.systems) {
      absl::FPrintF(stderr, "[%d s] %s, %s\n", (MonotonicNanos() - began) / 1'000'000'000, row.name, system);
      const absl::StatusOr<Measurement> measurement = row.measure(testbed, system);
      report.Add(row.name, row.title, system,
                 measurement.value_or(Measurement{.notes = {measurement.status().ToString()}}));
      if (!measurement.ok()) ++failed;
    }
    if (i + 1 < rows.size() && rows[i + 1].nodes == row.nodes) continue;
    for (const auto& [name, system] : testbed.running()) {
      if (!system.ok()) continue;
      absl::FPrintF(stderr, "memory, %s\n", name);
      report.Add(row.nodes == 1 ? "memory" : "three.memory",
                 row.nodes == 1 ? "after these rows" : "three nodes, after these rows", name,
                 {{{"resident_mib", "resident memory of a node, MiB", system->ResidentMib()}}});
    }
    testbed.StopAll();
  }
  results->tables.push_back(report.MakeTable());
  return failed;
}

int Fail(const absl::Status& status) {
  absl::FPrintF(stderr, "error: %s\n", status.message());
  return 1;
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures the throughput and latency of quorate and Apache Kafka");
  parser.Add("--kafka", &flags.kafka, "folder with Kafka's jars; without it quorate is measured alone");
  parser.Add("--program", &flags.program, "the quorate program");
  parser
      .Add("--rows,--only", &flags.rows,
           "prefixes of row names, such as write,tls.64k; add @ to choose systems, as in gap@quorate+kafka-synced")
      .WithCommas();
  parser.Add("--systems", &flags.systems, "the systems to measure, unless --rows names them with @")
      .WithCommas()
      .OneOf(kAllSystems);
  parser.Add("--list", &flags.list, "print the rows and their systems");
  parser
      .Add("--seconds", &flags.seconds,
           "duration of a sustained load (default: 30, extended for quorate until 4 GiB are written)")
      .Range(0.1, 86'400.0);
  parser.Add("--warm-up", &flags.warm_up, "time limit, in seconds, for warming up Kafka's JIT compiler")
      .Range(0.0, 3600.0);
  parser.Add("--set", &flags.settings, "KEY=VALUE for quorate's configuration");
  parser.Add("--gigabytes", &flags.gigabytes, "disk space for a row's topics; each journal takes another 1 GiB")
      .Range(1, 100'000);
  parser.Add("--megabytes", &flags.megabytes, "megabytes to write before the restart").Range(10, 100'000);
  parser.Add("--directory", &flags.directory, "folder for the data; use a real disk, or syncs cost nothing");
  parser.Add("--out", &flags.out, "folder for data.json, data.md and the charts").Check(PrepareOutFolder);
  parser.Add("--quick", &flags.quick, "one second for each row, as a smoke test");
  parser
      .Add("--serve-floor", &flags.floor_ports,
           "run as the minimal 'floor' server; give its port, then its followers' ports")
      .WithCommas();
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  if (!flags.floor_ports.empty()) return Fail(ServeFloor(flags.directory, flags.floor_ports));
  if (flags.list) {
    for (const Row& row : Rows(flags))
      absl::PrintF("%-18s %s (%s)\n", row.name, row.title, absl::StrJoin(row.systems, ", "));
    return 0;
  }
  if (flags.quick) {
    if (flags.seconds == 0) flags.seconds = 1;
    flags.warm_up = std::min(flags.warm_up, 2.0);
    flags.megabytes = std::min<uint64_t>(flags.megabytes, 100);
  }
  const absl::StatusOr<std::vector<Row>> rows = SelectRows(flags);
  if (!rows.ok()) return Fail(rows.status());
  ::signal(SIGPIPE, SIG_IGN);
  CleanUpOnSignals();
  Results results;
  results.benchmark = "data";
  results.title = "Records through a broker";
  results.command = CommandLine(argc, argv);
  const int failed = Run(flags, *rows, &results);
  if (absl::Status published = Publish(results, flags.out); !published.ok()) return Fail(published);
  const std::string markdown = ToMarkdown(results.tables[0]);
  absl::PrintF("\n%s", markdown);
  if (!flags.out.empty()) std::ofstream(flags.out + "/data.md") << markdown;
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
