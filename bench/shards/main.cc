// Measures an application's own partitions (bench/README.md). The data plane only counts its shards.
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <condition_variable>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <stdexcept>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "etcd_locks.h"
#include "host/cleanup.h"
#include "quorate/data_plane.h"
#include "quorate/test_cluster.h"
#include "support/flags.h"
#include "support/results.h"

namespace quorate::bench {
namespace {

constexpr absl::Duration kPatience = absl::Minutes(3);
constexpr int kPartitionsPerRequest = 5000;  // a request may write 10,000 records, as in Kafka

struct Flags {
  std::vector<int> partitions = {12, 1000, 10'000, 30'000, 100'000};
  double seconds = 10;
  int trials = 3;
  std::string directory = std::filesystem::temp_directory_path();
  std::string out;
};

void Require(const absl::Status& status) {
  if (!status.ok()) throw std::runtime_error(std::string(status.message()));
}

double MillisSince(absl::Time began) { return absl::ToDoubleMilliseconds(absl::Now() - began); }
double Median(std::vector<double> values) { return Percentile(Sorted(std::move(values)), 50); }

// Counts the partitions that each node leads.
class Tally {
 public:
  void Add(int node, int change) {
    const std::lock_guard lock(mutex_);
    led_[static_cast<size_t>(node)] += change;
    if (condition_ && (*condition_)(led_)) changed_.notify_all();
  }
  void Await(absl::FunctionRef<bool(const std::vector<int>&)> condition) {
    std::unique_lock lock(mutex_);
    condition_ = &condition;
    const bool holds = changed_.wait_for(lock, absl::ToChronoSeconds(kPatience), [&] { return condition(led_); });
    condition_ = nullptr;
    if (!holds)
      throw std::runtime_error(absl::StrCat("the nodes still lead ", led_[1], ", ", led_[2], " and ", led_[3]));
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  const absl::FunctionRef<bool(const std::vector<int>&)>* condition_ = nullptr;
  std::vector<int> led_ = std::vector<int>(4);
};

class CountingPlane final : public DataPlane {
 public:
  CountingPlane(int id, Tally* tally) : id_(id), tally_(tally) {}

  void OnAcquired(const ShardPtr& /*shard*/) override { tally_->Add(id_, 1); }
  void OnHandOver(const ShardPtr& /*shard*/, Task release) override { std::move(release)(); }
  void OnLost(const ShardPtr& shard) override { tally_->Add(id_, shard->leads() ? -1 : 0); }
  std::optional<EpochEnds> DescribeLog(const PartitionId& /*id*/) override { return EpochEnds(); }

 private:
  const int id_;
  Tally* const tally_;
};

// The bytes that this process's open TCP connections have received.
double TcpBytes() {
  double bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator("/proc/self/fd")) {
    tcp_info info{};
    socklen_t size = sizeof info;
    if (getsockopt(std::stoi(file.path().filename()), IPPROTO_TCP, TCP_INFO, &info, &size) == 0)
      bytes += static_cast<double>(info.tcpi_bytes_received);
  }
  return bytes;
}

// A new cluster with one topic, all of whose partitions are acquired.
class Trial {
 public:
  Trial(const std::string& folder, bool replicated, int partitions) : partitions_(partitions) {
    std::filesystem::remove_all(folder);
    TestClusterOptions options{.nodes = 3, .start_timeout = kPatience, .directory = folder};
    options.configure = [](NodeOptions& node) { node.hosts_kafka_topics = false; };
    options.data_plane = [this](int id, const std::string&) { return std::make_shared<CountingPlane>(id, &tally_); };
    absl::StatusOr<std::unique_ptr<TestCluster>> made = TestCluster::Create(std::move(options));
    Require(made.status());
    cluster_ = *std::move(made);
    Require(cluster_->CreateTopic({.name = "jobs",
                                   .partitions = std::min(partitions, kPartitionsPerRequest),
                                   .replication_factor = static_cast<int16_t>(replicated ? 3 : 1),
                                   .configs = {{"quorate.data.plane", replicated ? "replicated" : "ownership"},
                                               {"quorate.lease.ms", replicated ? "0" : "5000"}}}));
    for (int count = kPartitionsPerRequest; count < partitions;) {
      count = std::min(count + kPartitionsPerRequest, partitions);
      const auto grown = Admin()->CreatePartitions({{"jobs", count}}, /*validate_only=*/false);
      Require(grown.ok() ? grown->front().status : grown.status());
    }
    tally_.Await([&](const auto& led) { return led[1] + led[2] + led[3] == partitions; });
    absl::SleepFor(absl::Seconds(1));  // the followers' shards begin, and the nodes connect to each other
  }

  // Per second, for the three nodes together: bytes, lease renewals, and milliseconds of CPU time.
  std::vector<double> Idle(double seconds) {
    const auto read = [this] {
      double renewals = 0;
      for (int id = 1; id <= 3; ++id) {
        for (const MetricFamily& family : cluster_->node(id)->CollectMetrics())
          renewals += family.name == "quorate_lease_renewals_total" ? family.samples.front().value : 0;
      }
      return renewals;
    };
    const double renewals = read();
    const double bytes = TcpBytes();
    const std::clock_t cpu = std::clock();
    absl::SleepFor(absl::Seconds(seconds));
    const double cpu_ms = 1000.0 * static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC;
    return {(TcpBytes() - bytes) / seconds, (read() - renewals) / seconds, cpu_ms / seconds};
  }

  // Moves one partition back and forth. Each time runs from the request until OnAcquired.
  double MoveOne() {
    const std::unique_ptr<AdminClient> admin = Admin();
    const MetadataImagePtr image = cluster_->node(1)->image();
    const int first = image->FindPartition(image->FindTopic("jobs")->id, 0)->leader.value();
    std::vector<double> times;
    for (int move = 0; move < 20; ++move) {
      const auto to = static_cast<size_t>(move % 2 == 0 ? first % 3 + 1 : first);
      int before = 0;
      tally_.Await([&](const auto& led) { return (before = led[to]) >= 0; });
      const absl::Time began = absl::Now();
      Require(admin->AlterReassignments({{{"jobs", 0}, std::vector{NodeId(static_cast<int>(to))}}}, true).status());
      tally_.Await([&](const auto& led) { return led[to] > before; });
      times.push_back(MillisSince(began));
    }
    return Median(times);
  }

  // Ends a node that isn't the active controller, and waits until the others lead everything.
  double Lose(bool gracefully) {
    const int victim = cluster_->node(1)->status().active_controller ? 2 : 1;
    const absl::Time began = absl::Now();
    const std::jthread ending([&] { gracefully ? cluster_->Stop(victim).IgnoreError() : cluster_->Kill(victim); });
    tally_.Await([&](const auto& led) { return led[static_cast<size_t>(3 - victim)] + led[3] == partitions_; });
    return MillisSince(began);
  }

 private:
  std::unique_ptr<AdminClient> Admin() {
    return *AdminClient::Create({.servers = {cluster_->node(1)->advertised_endpoints().front()}});
  }

  const int partitions_;
  Tally tally_;
  std::unique_ptr<TestCluster> cluster_;
};

std::vector<TableCell> Measure(const Flags& flags, const std::string& folder, bool replicated, int partitions) {
  std::cerr << (replicated ? "replicated" : "ownership") << ", " << partitions << " partitions\n";
  std::vector<TableCell> row = {partitions};
  std::vector<double> losses;
  std::vector<double> etcd_moves;
  for (int number = 0; number < flags.trials; ++number) {
    std::optional<Trial> trial(std::in_place, folder + "/quorate", replicated, partitions);
    if (number == 0) {
      for (const double rate : trial->Idle(flags.seconds)) row.emplace_back(rate);
      if (!replicated) row.emplace_back(trial->MoveOne());
    }
    losses.push_back(trial->Lose(/*gracefully=*/!replicated));
    trial.reset();
    if (replicated || partitions > 30'000) continue;
    const absl::StatusOr<absl::Duration> moved = MoveEtcdLocks(folder + "/etcd", partitions / 3);
    if (!absl::IsNotFound(moved.status())) Require(moved.status());
    if (moved.ok()) etcd_moves.push_back(absl::ToDoubleMilliseconds(*moved));
  }
  row.emplace_back(Median(losses));
  if (!replicated) row.push_back(etcd_moves.empty() ? TableCell() : Median(etcd_moves));
  return row;
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures the partitions of an application's data plane.");
  parser.Add("--partitions", &flags.partitions, "the topic's sizes").WithCommas().Range(3, 1'000'000);
  parser.Add("--seconds", &flags.seconds, "how long the idle cluster is watched").Positive();
  parser.Add("--trials", &flags.trials, "clusters that lose a node, for each size").Range(1, 100);
  parser.Add("--directory", &flags.directory, "where the data goes; it must be on a disk");
  parser.Add("--out", &flags.out, "a folder for the results as JSON").Check(PrepareOutFolder);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  CleanUpOnSignals();
  std::string folder = flags.directory + "/quorate-shards-XXXXXX";
  int exit_code = 0;
  try {
    if (mkdtemp(folder.data()) == nullptr) throw std::runtime_error("can't make a folder in " + flags.directory);
    CleanUpFolder(folder);
    Table owned{"ownership",
                "Ownership, with leases of 5 s",
                {"partitions", "idle bytes/s", "renewals/s", "idle CPU ms/s"},
                {}};
    Table replicated{"replicated", "Three replicas, without leases", owned.columns, {}};
    owned.columns.insert(owned.columns.end(), {"one move, ms", "a node stops, ms", "etcd, ms"});
    replicated.columns.emplace_back("a node is killed, ms");
    for (const int partitions : flags.partitions) {
      owned.rows.push_back(Measure(flags, folder, false, partitions));
      replicated.rows.push_back(Measure(flags, folder, true, partitions));
    }
    Results results{"shards", "An application's own partitions", CommandLine(argc, argv), {}, {owned, replicated}, {},
                    {}};
    results.notes.emplace_back(
        "Idle figures are sums over the three nodes. The lost node leads a third of the partitions, and isn't the "
        "active "
        "controller. Times are medians, and end with the last OnAcquired. etcd moves as many locks.");
    Require(Publish(results, flags.out));
  } catch (const std::runtime_error& error) {
    std::cerr << "error: " << error.what() << "\n";
    exit_code = 1;
  }
  std::filesystem::remove_all(folder);
  return exit_code;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
