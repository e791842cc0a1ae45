// journal: measures the cost of an append to the journal (the partitions' shared write-ahead log), and the startup time
// after the process was killed.
//
//   journal                                   batches of 16 and 256 KiB, with and without a flush; then a restart
//   journal --batch 4096 --partitions 1000    another batch size and partition count
//
// docs/internals/benchmark-method.md explains the figures and the factors that limit them.

#include <cstdio>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "compaction.h"
#include "load.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"

namespace quorate::bench {
namespace {

struct Flags {
  std::vector<size_t> batches = {16u << 10, 256u << 10};
  int partitions = 100;
  int in_flight = 64;
  double seconds = 3;
  uint64_t restart_megabytes = 1000;
  double compacted_seconds = 30;
  std::string directory = BenchFolder();
  std::string out;
  bool quick = false;
};

// A folder that the destructor removes.
class Folder {
 public:
  explicit Folder(const std::string& base) {
    std::string name = absl::StrCat(base, "/quorate-journal-XXXXXX");
    if (::mkdtemp(name.data()) != nullptr) path_ = name;
  }
  ~Folder() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
  }
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  std::string path_;
};

absl::Status Appends(const Flags& flags, Results* results) {
  Table table{"appends",
              absl::StrFormat("Appends to %d partitions, %d at a time", flags.partitions, flags.in_flight),
              {"batch", "MB/s", "MB per CPU s", "MB per journal CPU s", "appends per flush", "p50 ms", "p99 ms"},
              {}};
  for (const journal::FlushMode flush : {journal::FlushMode::kJournal, journal::FlushMode::kNone}) {
    for (const size_t batch : flags.batches) {
      const Folder folder(flags.directory);
      AppendCell cell{batch, flags.partitions, flags.in_flight, flush, absl::Seconds(flags.seconds)};
      const absl::StatusOr<AppendFigures> figures = RunAppends(folder.path(), cell);
      if (!figures.ok()) return figures.status();
      const bool durable = flush == journal::FlushMode::kJournal;
      const std::string name =
          absl::StrFormat("%s KiB, %s", absl::StrCat(batch >> 10), durable ? "durable" : "no flush");
      const double per_cpu = figures->megabytes / figures->cpu_seconds;
      const double without_load = figures->megabytes / (figures->cpu_seconds - figures->load_cpu_seconds);
      const double per_sync =
          static_cast<double>(figures->appends) / static_cast<double>(std::max<uint64_t>(figures->syncs, 1));
      table.rows.push_back({name, figures->megabytes / figures->seconds, per_cpu, without_load, per_sync,
                            static_cast<double>(figures->latency.Percentile(50)) / 1e6,
                            static_cast<double>(figures->latency.Percentile(99)) / 1e6});
      results->figures[absl::StrCat("journal.", durable ? "durable." : "none.", batch >> 10, "k.mb_per_cpu_s")] =
          per_cpu;
    }
  }
  results->tables.push_back(std::move(table));
  return absl::OkStatus();
}

absl::Status Compacted(const Flags& flags, Results* results) {
  CompactedCell cell;
  cell.time = absl::Seconds(flags.compacted_seconds);
  Table table{"compacted",
              absl::StrFormat("%d keys written again and again, %g MB/s; each key's newest value is checked", cell.keys,
                              cell.megabytes_per_second),
              {"", "written MB", "largest on disk MB", "in the end MB", "p50 ms", "p99 ms", "p99.9 ms"},
              {}};
  for (const bool compacts : {false, true}) {
    const Folder folder(flags.directory);
    cell.compacts = compacts;
    const absl::StatusOr<CompactedFigures> figures = RunCompacted(folder.path(), cell);
    if (!figures.ok()) return figures.status();
    const auto percentile = [&](double p) { return static_cast<double>(figures->latency.Percentile(p)) / 1e6; };
    table.rows.push_back({compacts ? "compacted" : "kept whole", figures->written_mb, figures->largest_mb,
                          figures->final_mb, percentile(50), percentile(99), percentile(99.9)});
    const std::string name = compacts ? "journal.compacted." : "journal.whole.";
    results->figures[name + "largest_mb"] = figures->largest_mb;
    results->figures[name + "p99_ms"] = percentile(99);
  }
  results->tables.push_back(std::move(table));
  return absl::OkStatus();
}

absl::Status Starts(const Flags& flags, Results* results) {
  Table table{"start",
              absl::StrFormat("Journal::Open after a process wrote %d MB and was killed", flags.restart_megabytes),
              {"", "ms"},
              {}};
  for (const bool cold : {false, true}) {
    const Folder folder(flags.directory);
    const absl::StatusOr<absl::Duration> took =
        StartAfterKill(folder.path(), flags.restart_megabytes * 1'000'000, cold);
    if (!took.ok()) return took.status();
    const std::string name = cold ? "cold" : "warm";
    table.rows.push_back(
        {cold ? "its files aren't cached any more" : "its files are still cached", absl::ToDoubleMilliseconds(*took)});
    results->figures[absl::StrCat("journal.start.", name, "_ms")] = absl::ToDoubleMilliseconds(*took);
  }
  results->tables.push_back(std::move(table));
  return absl::OkStatus();
}

}  // namespace

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures the journal (the write-ahead log): appends, and startup after a crash");
  parser.Add("--batch", &flags.batches, "batch size in bytes; may be given several times").Range(200, 64 << 20);
  parser.Add("--partitions", &flags.partitions).Range(1, 100'000);
  parser.Add("--in-flight", &flags.in_flight, "the most appends that may be pending at once").Range(1, 100'000);
  parser.Add("--seconds", &flags.seconds, "duration of each append measurement").Range(0.01, 3600.0);
  parser.Add("--restart-mb", &flags.restart_megabytes, "megabytes to write before the restart; 0 skips the restart");
  parser.Add("--compacted-seconds", &flags.compacted_seconds, "duration of the compaction load; 0 skips that load");
  parser.Add("--directory", &flags.directory, "parent of the temporary data folder");
  parser.Add("--out", &flags.out, "folder for JSON").Check(PrepareOutFolder);
  parser.Add("--quick", &flags.quick, "very short measurements, as a smoke test");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  if (flags.quick) {
    flags.seconds = 0.1;
    flags.restart_megabytes = 20;
    flags.compacted_seconds = 1;
  }
  Results results;
  results.benchmark = "journal";
  results.title = "The journal of records";
  results.command = CommandLine(argc, argv);
  absl::Status status = Appends(flags, &results);
  if (status.ok() && flags.restart_megabytes > 0) status = Starts(flags, &results);
  if (status.ok() && flags.compacted_seconds > 0) status = Compacted(flags, &results);
  if (status.ok()) status = Publish(results, flags.out);
  if (status.ok()) return 0;
  absl::FPrintF(stderr, "journal: %s\n", status.message());
  return 1;
}

}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
