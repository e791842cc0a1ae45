// Measures calls by key and messages between partitions (bench/README.md), on three instances in this
// process, with real sockets and syncs. The state machine only counts.
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <latch>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "host/cleanup.h"
#include "quorate/test_cluster.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"

namespace quorate::bench::keyed {
namespace {

constexpr size_t kRecordBytes = 100;
constexpr absl::Duration kPatience = absl::Minutes(1);

struct Flags {
  std::vector<int> partitions = {1, 6, 64};
  int callers = 256;
  double seconds = 1;
  int rounds = 3;
  std::string out;
};

struct Load {
  const char* name;
  const char* topic;
  bool has_one_key = false;
  bool is_query = false;
};
// The topic "transfers" sends each write on to another key.
constexpr Load kLoads[] = {{"writes", "plain"},
                           {"writes of one key", "plain", true},
                           {"transfers", "transfers"},
                           {"queries", "plain", false, true}};

void Require(const absl::Status& status) {
  if (!status.ok()) throw std::runtime_error(std::string(status.message()));
}

class Counter : public StateMachine {
 public:
  explicit Counter(bool sends) : sends_(sends) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (!sends_) continue;
      under_way_ += record.sender.empty() ? 1 : -1;
      if (record.sender.empty())
        record.Send("transfers", absl::StrCat(record.offset.value()), std::string(record.data));
    }
    return absl::OkStatus();
  }
  // The answers of all partitions add up to the messages that haven't arrived.
  [[nodiscard]] absl::StatusOr<std::string> Query(absl::string_view /*question*/) const {
    return absl::StrCat(under_way_);
  }

 private:
  const bool sends_;
  int64_t under_way_ = 0;
};

// Each caller begins its next call when the last one has ended.
class ClosedLoop {
 public:
  ClosedLoop(ClusterMember& member, const Load& load, const Flags& flags)
      : member_(member), load_(load), end_(absl::Now() + absl::Seconds(flags.seconds)), running_(flags.callers) {
    for (int caller = 0; caller < flags.callers; ++caller) Call();
  }

  // Returns the number of calls, once their messages have arrived too.
  int64_t Finish() {
    running_.wait();
    if (has_failed_) throw std::runtime_error(absl::StrCat("one of the ", load_.name, " has failed"));
    for (int64_t under_way = 1; under_way != 0;) {
      const auto answers = member_.QueryAllPartitions(load_.topic, "", kPatience);
      Require(absl::Now() < end_ + kPatience ? answers.status() : absl::DeadlineExceededError("messages are stuck"));
      under_way = 0;
      for (const absl::StatusOr<std::string>& answer : *answers) {
        Require(answer.status());
        under_way += std::stoll(*answer);
      }
    }
    return calls_;
  }

 private:
  void Call() {
    const int64_t number = calls_++;
    const std::string key = absl::StrCat(load_.has_one_key ? 0 : number);
    auto done = [this](const absl::StatusOr<std::string>& result) {
      if (!result.ok()) has_failed_ = true;
      has_failed_ || absl::Now() >= end_ ? running_.count_down() : Call();
    };
    load_.is_query ? member_.Query(load_.topic, key, "", kPatience, done)
                   : member_.Write(load_.topic, key, std::string(kRecordBytes, 'x'), {.timeout = kPatience}, done);
  }

  ClusterMember& member_;
  const Load& load_;
  const absl::Time end_;
  std::latch running_;
  std::atomic<int64_t> calls_{0};
  std::atomic<bool> has_failed_{false};
};

// The loads take turns, so that the machine's drift meets them all.
void Measure(const Flags& flags, const std::string& folder, int partitions, Table* table) {
  const auto make = [](const ReplicaInfo& replica) { return std::make_unique<Counter>(replica.topic == "transfers"); };
  const auto cluster = TestCluster::Create(
      {.nodes = 3,
       .directory = absl::StrCat(folder, "/", partitions),
       .topics = {{.name = "plain", .partitions = partitions, .state_machines = make},
                  {.name = "transfers", .partitions = partitions, .state_machines = make, .sends_to = {"transfers"}}}});
  Require(cluster.status());
  Require((*cluster)->WaitUntilInSync());
  std::vector<std::vector<double>> rates(std::size(kLoads));
  std::vector<std::vector<double>> costs(std::size(kLoads));
  for (int round = 0; round <= flags.rounds; ++round) {
    for (size_t i = 0; i < std::size(kLoads); ++i) {
      const absl::Time began = absl::Now();
      const std::clock_t cpu_before = std::clock();
      const auto calls = static_cast<double>(ClosedLoop(*(*cluster)->member(1), kLoads[i], flags).Finish());
      if (round == 0) continue;  // it warms up
      rates[i].push_back(calls / absl::ToDoubleSeconds(absl::Now() - began));
      costs[i].push_back(1e6 * static_cast<double>(std::clock() - cpu_before) / CLOCKS_PER_SEC / calls);
    }
  }
  for (size_t i = 0; i < std::size(kLoads); ++i) {
    table->rows.push_back({kLoads[i].name, partitions, static_cast<int64_t>(Percentile(Sorted(rates[i]), 50)),
                           Percentile(Sorted(costs[i]), 50)});
  }
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures calls by key, and messages between partitions.");
  parser.Add("--partitions", &flags.partitions, "the topics' sizes").WithCommas().Range(1, 1000);
  parser.Add("--callers", &flags.callers, "calls that are open at a time").Range(1, 1000);
  parser.Add("--seconds", &flags.seconds, "how long each load lasts").Positive();
  parser.Add("--rounds", &flags.rounds, "how often").Range(1, 100);
  parser.Add("--out", &flags.out, "a folder for the results as JSON").Check(PrepareOutFolder);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  CleanUpOnSignals();
  std::string folder = BenchFolder() + "/quorate-keyed-XXXXXX";
  int exit_code = 0;
  try {
    if (mkdtemp(folder.data()) == nullptr) throw std::runtime_error("can't make a folder in " + BenchFolder());
    CleanUpFolder(folder);
    Table table{"keyed", "Medians of the rounds", {"load", "partitions", "calls/s", "CPU us per call"}, {}};
    for (const int partitions : flags.partitions) Measure(flags, folder, partitions, &table);
    Results results{"keyed", "Calls by key", CommandLine(argc, argv), {}, {table}, {}, {}};
    results.notes.emplace_back(
        "The CPU time is that of all three instances. A transfer ends when its message arrives.");
    Require(Publish(results, flags.out));
  } catch (const std::runtime_error& error) {
    std::cerr << "error: " << error.what() << "\n";
    exit_code = 1;
  }
  std::filesystem::remove_all(folder);
  return exit_code;
}

}  // namespace
}  // namespace quorate::bench::keyed

int main(int argc, char** argv) { return quorate::bench::keyed::Main(argc, argv); }
