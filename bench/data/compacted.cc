// compacted: keeps a compacted topic under load. It splits the run into equal periods and prints a table row for each.
//
//   compacted                                   writes 500 records of 1 KB a second, for an hour
//   compacted --seconds 30 --rate 5000          a shorter run at a higher rate
//   compacted --kafka FOLDER_WITH_JARS          Apache Kafka instead
//
// docs/internals/benchmark-method.md says what the figures mean.
#include <cstdio>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "data/broker.h"
#include "data/compacted_topic.h"
#include "host/cleanup.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"

namespace quorate::bench {
namespace {

struct Flags {
  std::string program = QUORATE_PROGRAM;
  std::string kafka;
  std::string directory = BenchFolder();
  std::string out;
  int nodes = 1;
  double seconds = 3600;
  CompactedLoad load;
};

double Ms(const Histogram& histogram, double percentile) {
  return static_cast<double>(histogram.Percentile(percentile)) / 1e6;
}

absl::Status Measure(const Flags& flags, Results* results) {
  const BrokerOptions options = flags.kafka.empty()
                                    ? Quorate(flags.program, flags.directory, flags.nodes, /*durable=*/true)
                                    : Kafka(flags.kafka, flags.directory, flags.nodes, /*durable=*/true);
  const absl::StatusOr<std::unique_ptr<Brokers>> brokers = Brokers::Make(options);
  if (!brokers.ok()) return brokers.status();
  for (int id = 1; id <= flags.nodes; ++id) {
    if (absl::Status started = (*brokers)->Start(id); !started.ok()) return started;
  }
  if (absl::Status serving = (*brokers)->WaitUntilServing(); !serving.ok()) return serving;
  Table table{"compacted",
              absl::StrFormat("%s, %d keys of %d bytes, %g records a second", options.name, flags.load.keys,
                              flags.load.value_bytes, flags.load.records_per_second),
              {"until minute", "written MB", "topic MB", "folder MB", "write p50 ms", "p99 ms", "p99.9 ms",
               "follow p50 ms", "p99 ms", "p99.9 ms", "whole p50 ms", "max ms", "CPU %", "peak MiB"},
              {}};
  const auto on_period = [&](const CompactedPeriod& period) {
    const double minute = flags.seconds / 60 * static_cast<double>(table.rows.size() + 1) / flags.load.periods;
    table.rows.push_back({absl::StrFormat("%.3g", minute), period.written_mb, period.topic_mb, period.folder_mb,
                          Ms(period.writes, 50), Ms(period.writes, 99), Ms(period.writes, 99.9), Ms(period.follows, 50),
                          Ms(period.follows, 99), Ms(period.follows, 99.9), Ms(period.whole, 50), Ms(period.whole, 100),
                          period.cpu_percent, period.memory_mib});
    Results so_far;
    so_far.tables = {table};
    so_far.tables[0].rows = {table.rows.back()};
    absl::FPrintF(stderr, "%s", ToText(so_far));
  };
  const absl::Status status = RunCompacted(**brokers, flags.load, on_period);
  results->tables.push_back(std::move(table));
  return status;
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser(
      "Writes to a compacted topic for a long time, reads it, and checks each key's newest value");
  parser.Add("--seconds", &flags.seconds, "duration of the whole run").Range(1.0, 1e7);
  parser.Add("--periods", &flags.load.periods, "number of periods; each is a row of the table").Range(1, 1000);
  parser.Add("--rate", &flags.load.records_per_second, "records a second").Range(1.0, 1e6);
  parser.Add("--keys", &flags.load.keys).Range(1, 10'000'000);
  parser.Add("--bytes", &flags.load.value_bytes, "size of a record's value").Range(50, 900'000);
  parser.Add("--partitions", &flags.load.partitions).Range(1, 1000);
  parser.Add("--segment-bytes", &flags.load.file_bytes, "the topic's segment.bytes");
  parser.Add("--nodes", &flags.nodes, "number of nodes, each with a replica; figures are from node 1").Range(1, 9);
  parser.Add("--kafka", &flags.kafka, "folder with Kafka's jars: Kafka is measured instead");
  parser.Add("--program", &flags.program, "the quorate program");
  parser.Add("--directory", &flags.directory, "folder for the data; use a real disk, or syncs cost nothing");
  parser.Add("--out", &flags.out, "folder for compacted.json").Check(PrepareOutFolder);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  flags.load.time = absl::Seconds(flags.seconds);
  CleanUpOnSignals();
  Results results;
  results.benchmark = "compacted";
  results.title = "A compacted topic under load";
  results.command = CommandLine(argc, argv);
  absl::Status status = Measure(flags, &results);
  if (absl::Status published = Publish(results, flags.out); status.ok()) status = published;
  if (status.ok()) return 0;
  absl::FPrintF(stderr, "compacted: %s\n", status.ToString());
  return 1;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
