// data: records through a broker, quorate beside Apache Kafka, row by row in turn.
//
//   data --kafka FOLDER_WITH_JARS        both
//   data                                 quorate alone
//
// bench/data/run.sh brings the jars. docs/internals/benchmark-method.md says what the rows mean.
#include <cstdio>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "data/rows.h"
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
  uint64_t megabytes = 1000;
  std::string only;
  bool quick = false;
};

using System = std::function<BrokerOptions(int nodes, bool durable)>;

struct Row {
  std::string name;
  std::string figure;
  // On brokers of its own.
  int nodes = 1;
  bool durable = true;
  std::function<absl::StatusOr<double>(Brokers&)> measure;
};

std::vector<Row> Rows(const Flags& flags) {
  const uint64_t bytes = flags.megabytes * 1'000'000;
  const auto write = [bytes](size_t kib) {
    return [kib, bytes](Brokers& brokers) -> absl::StatusOr<double> {
      const absl::StatusOr<Throughput> result = Write(brokers, kib << 10, bytes);
      if (!result.ok()) return result.status();
      return result->mb_per_cpu_second;
    };
  };
  const auto read = [bytes](Brokers& brokers) -> absl::StatusOr<double> {
    if (const auto written = Write(brokers, 64 << 10, bytes); !written.ok()) return written.status();
    const absl::StatusOr<Throughput> result = Read(brokers, 64 << 10);
    if (!result.ok()) return result.status();
    return result->mb_per_cpu_second;
  };
  const int count = flags.quick ? 500 : 3000;
  return {
      {"write, durable, 16 KiB, MB per CPU second", "write.durable.16k", 1, true, write(16)},
      {"write, durable, 256 KiB, MB per CPU second", "write.durable.256k", 1, true, write(256)},
      {"write, not synced, 16 KiB, MB per CPU second", "write.unsynced.16k", 1, false, write(16)},
      {"write, not synced, 64 KiB, MB per CPU second", "write.unsynced.64k", 1, false, write(64)},
      {"write, not synced, 256 KiB, MB per CPU second", "write.unsynced.256k", 1, false, write(256)},
      {"read, MB per CPU second", "read", 1, false, read},
      {"one record at a time, one node, p50 ms", "one.1_ms", 1, true,
       [count](Brokers& brokers) { return OneAtATimeMs(brokers, 1, count); }},
      {"one record at a time, three nodes, p50 ms", "one.3_ms", 3, true,
       [count](Brokers& brokers) { return OneAtATimeMs(brokers, 3, count); }},
      {"from the process's start to the first record, ms", "start_ms", 1, true,
       [](Brokers& brokers) -> absl::StatusOr<double> {
         if (absl::Status made = PrepareFirstRecord(brokers); !made.ok()) return made;
         brokers.Kill(1);
         return StartToFirstRecordMs(brokers);
       }},
      {"the same after kill -9 with that much written just before, ms", "restart_ms", 1, true,
       [bytes](Brokers& brokers) -> absl::StatusOr<double> {
         if (absl::Status made = PrepareFirstRecord(brokers); !made.ok()) return made;
         if (const auto written = Write(brokers, 64 << 10, bytes); !written.ok()) return written.status();
         brokers.Kill(1);
         return StartToFirstRecordMs(brokers);
       }},
      {"1,000 partitions created, each with a record, ms", "partitions_ms", 1, true,
       [](Brokers& brokers) { return CreateAndFillMs(brokers, 1000); }},
      {"peak memory after writing and 1,000 partitions, MiB", "memory_mib", 1, true,
       [bytes](Brokers& brokers) -> absl::StatusOr<double> {
         if (const auto written = Write(brokers, 64 << 10, bytes); !written.ok()) return written.status();
         if (const auto made = CreateAndFillMs(brokers, 1000); !made.ok()) return made.status();
         return brokers.PeakMemoryMib(1);
       }},
      {"longest gap when a leader of three is killed, ms", "gap_ms", 3, true, &GapOfKilledLeaderMs},
  };
}

absl::StatusOr<double> Measure(const Row& row, const System& system) {
  absl::StatusOr<std::unique_ptr<Brokers>> brokers = Brokers::Make(system(row.nodes, row.durable));
  if (!brokers.ok()) return brokers.status();
  for (int id = 1; id <= row.nodes; ++id) {
    if (absl::Status started = (*brokers)->Start(id); !started.ok()) return started;
  }
  if (absl::Status serving = (*brokers)->WaitUntilServing(); !serving.ok()) return serving;
  return row.measure(**brokers);
}

int Run(const Flags& flags, Results* results) {
  std::vector<std::pair<std::string, System>> systems = {
      {"quorate", [&](int nodes, bool durable) { return Quorate(flags.program, flags.directory, nodes, durable); }}};
  if (!flags.kafka.empty()) {
    systems.emplace_back("kafka",
                         [&](int nodes, bool durable) { return Kafka(flags.kafka, flags.directory, nodes, durable); });
  }
  Table table{"data", "Records through a broker", {""}, {}};
  for (const auto& [name, system] : systems) table.columns.push_back(name);
  int failed = 0;
  for (const Row& row : Rows(flags)) {
    if (!flags.only.empty() && row.figure.find(flags.only) == std::string::npos) continue;
    std::vector<TableCell> cells = {row.name};
    for (const auto& [name, system] : systems) {
      const absl::StatusOr<double> figure = Measure(row, system);
      if (figure.ok()) {
        cells.emplace_back(*figure);
        results->figures[absl::StrCat(name, ".", row.figure)] = *figure;
        absl::FPrintF(stderr, "%s, %s: %.4g\n", name, row.name, *figure);
      } else {
        cells.emplace_back(nullptr);
        ++failed;
        absl::FPrintF(stderr, "%s, %s: %s\n", name, row.name, figure.status().ToString());
      }
    }
    table.rows.push_back(std::move(cells));
  }
  results->tables.push_back(std::move(table));
  return failed;
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures how records go through a broker: quorate's, and Kafka's beside it");
  parser.Add("--kafka", &flags.kafka, "folder with Kafka's jars; without it quorate is measured alone");
  parser.Add("--program", &flags.program, "the quorate program");
  parser.Add("--megabytes", &flags.megabytes, "written in each row that writes").Range(10, 100'000);
  parser.Add("--only", &flags.only, "rows whose figure's name has this in it, such as write or gap");
  parser.Add("--directory", &flags.directory, "where the data go; on a disk, or syncs cost nothing");
  parser.Add("--out", &flags.out, "folder for data.json");
  parser.Add("--quick", &flags.quick, "fewer records");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  if (flags.quick) flags.megabytes = std::min<uint64_t>(flags.megabytes, 100);
  CleanUpOnSignals();
  Results results;
  results.benchmark = "data";
  results.title = "Records through a broker";
  results.command = CommandLine(argc, argv);
  const int failed = Run(flags, &results);
  if (absl::Status published = Publish(results, flags.out); !published.ok()) {
    absl::FPrintF(stderr, "error: %s\n", published.message());
    return 1;
  }
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
