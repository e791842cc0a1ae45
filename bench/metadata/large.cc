// large: measures a real cluster with very many partitions. It times their creation, the failover after a broker dies,
// and the recovery after all nodes are killed.
//
//   large                                 10,000 and 100,000 partitions with three replicas, on three nodes
//   large --partitions 2000000
//   large --used                          first writes a record to each partition, so that all brokers open it
//
// docs/internals/benchmark-method.md explains the figures and the factors that limit them.

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "data/broker.h"
#include "data/rows.h"
#include "host/cleanup.h"
#include "quorate/admin_client.h"
#include "quorate/environment.h"
#include "quorate/system.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"
#include "support/wait.h"

namespace quorate::bench {
namespace {

constexpr int kNodes = 3;
constexpr int kPartitionsPerTopic = 100;
constexpr int kTopicsPerRequest = 99;  // 9,999 metadata records, just within the limit for one operation
constexpr int kSampledTopics = 10;
constexpr absl::Duration kPatience = absl::Minutes(10);

// The elapsed time of an event, and the CPU time that all nodes used for it. On a shared machine, the elapsed time
// depends mostly on the load from other programs.
struct Took {
  absl::Duration wall;
  double cpu_seconds = 0;
};

// Polls `is_done` until it returns true. Each poll is a quorum read, which takes CPU time from the nodes that are being
// measured. To keep polls rare, the interval between polls is 5 % of the elapsed time. A measured time may therefore be
// up to 5 % too long.
bool AskUntil(absl::FunctionRef<bool()> is_done) {
  const Instant began = SystemClock()->Now();
  Instant next = began;
  return testing::WaitUntil(
      [&] {
        const Instant now = SystemClock()->Now();
        if (now < next) return false;
        next = now + (now - began) / 20;
        return is_done();
      },
      kPatience);
}

class LargeCluster {
 public:
  explicit LargeCluster(std::unique_ptr<Brokers> brokers) : brokers_(std::move(brokers)) {}

  absl::Status StartAll() {
    for (int id = 1; id <= kNodes; ++id) {
      if (absl::Status started = Start(id); !started.ok()) return started;
    }
    return WaitUntilServing();
  }

  absl::StatusOr<Took> Create(int partitions) {
    topics_ = partitions / kPartitionsPerTopic;
    return Measured([&]() -> absl::Status {
      const auto admin = Admin({1, 2, 3});
      if (!admin.ok()) return admin.status();
      for (int next = 0; next < topics_;) {
        std::vector<NewTopic> topics;
        for (int i = 0; i < kTopicsPerRequest && next < topics_; ++i, ++next) {
          topics.push_back({.name = Name(next), .partitions = kPartitionsPerTopic, .replication_factor = kNodes});
        }
        const auto created = (*admin)->CreateTopics(std::move(topics), false);
        if (!created.ok()) return created.status();
        for (const TopicResult& topic : *created) {
          if (!topic.status.ok()) return topic.status;
        }
      }
      return absl::OkStatus();
    });
  }

  absl::StatusOr<Took> UseAll() {
    return Measured([&] {
      absl::Status written;
      for (int topic = 0; topic < topics_ && written.ok(); ++topic) written = WriteTo(topic);
      return written;
    });
  }

  // Kills a broker, and waits until all its partitions have new leaders. The killed node is never the active
  // controller, because a controller election would add to the measured time.
  absl::StatusOr<Took> LoseBroker() {
    const auto admin = Admin({1, 2, 3});
    if (!admin.ok()) return admin.status();
    const auto cluster = (*admin)->DescribeCluster();
    if (!cluster.ok()) return cluster.status();
    victim_ = cluster->controller.value() % kNodes + 1;
    const auto survivors = Admin({cluster->controller.value()});
    if (!survivors.ok()) return survivors.status();
    const auto is_led = [&](const std::vector<TopicDescription>& topics) {
      return std::all_of(topics.begin(), topics.end(), [&](const TopicDescription& topic) {
        return std::all_of(topic.partitions.begin(), topic.partitions.end(),
                           [&](const PartitionDescription& partition) {
                             return partition.leader != kNoNode && partition.leader != NodeId(victim_);
                           });
      });
    };
    absl::StatusOr<Took> took = Measured([&]() -> absl::Status {
      Kill(victim_);
      // The controller handles the newest topic last, so it is enough to poll that topic.
      const std::vector<std::string> last = {Name(topics_ - 1)};
      const bool done = AskUntil([&] {
        const auto described = (*survivors)->DescribeTopics(last);
        return described.ok() && is_led(*described);
      });
      return done ? absl::OkStatus()
                  : absl::DeadlineExceededError("timed out waiting for new leaders of the dead broker's partitions");
    });
    if (!took.ok()) return took;
    const auto all = (*survivors)->DescribeTopics(std::nullopt);
    if (!all.ok()) return all.status();
    if (!is_led(*all))
      return absl::InternalError("the newest topic has new leaders, but an older topic still lacks one");
    if (absl::Status written = WriteTo(topics_ - 1); !written.ok()) return written;
    return took;
  }

  // Restarts the broker that LoseBroker killed, and waits until it is back in the ISRs. Only a sample of the topics is
  // checked, because describing all topics would take a good part of the measured time.
  absl::StatusOr<Took> Rejoin() {
    return Measured([&]() -> absl::Status {
      if (absl::Status started = Start(victim_); !started.ok()) return started;
      if (absl::Status served = WaitUntilServing(); !served.ok()) return served;
      return WaitUntilInSync(std::max(topics_ / kSampledTopics, 1), 1);
    });
  }

  // Waits until all replicas are in sync, so that leftover work from the previous event doesn't add to the next event's
  // time.
  absl::Status Recover() { return WaitUntilInSync(kTopicsPerRequest, kTopicsPerRequest); }

  // Kills the broker that LoseBroker chose, restarts it immediately, and waits until it serves.
  absl::StatusOr<Took> Bounce() {
    Kill(victim_);
    return Measured([&] {
      const absl::Status started = Start(victim_);
      return started.ok() ? WaitUntilServing() : started;
    });
  }

  // Kills all nodes at once and restarts them. Waits until each node serves, and until the first and the last topic
  // accept records.
  absl::StatusOr<Took> Restart() {
    for (int id = 1; id <= kNodes; ++id) Kill(id);
    return Measured([&]() -> absl::Status {
      if (absl::Status started = StartAll(); !started.ok()) return started;
      const absl::Status written = WriteTo(0);
      return written.ok() ? WriteTo(topics_ - 1) : written;
    });
  }

  [[nodiscard]] double PeakMemoryMib() const {
    double most = 0;
    for (int id = 1; id <= kNodes; ++id) {
      if (running_[id]) most = std::max(most, brokers_->PeakMemoryMib(id));
    }
    return most;
  }

 private:
  static std::string Name(int topic) { return absl::StrFormat("topic-%07d", topic); }

  absl::StatusOr<std::unique_ptr<AdminClient>> Admin(const std::vector<int>& ids) const {
    AdminClientOptions options;
    options.timeout = kPatience;
    for (const int id : ids) {
      options.servers.push_back({"PLAINTEXT", "localhost", static_cast<uint16_t>(brokers_->port(id))});
    }
    return AdminClient::Create(std::move(options));
  }

  absl::Status WriteTo(int topic) {
    absl::Status written;
    const int asked = running_[1] ? 1 : 2;
    (void)testing::WaitUntil([&] { return (written = WriteToEachPartition(*brokers_, asked, Name(topic))).ok(); },
                             kPatience);
    return written;
  }

  // Samples `width` out of every `stride` topics, and waits until all replicas of the sampled topics are in sync. The
  // sample begins with the second-newest topic, because that topic recovers last. (The newest topic recovers sooner,
  // because LoseBroker has written records to it.)
  absl::Status WaitUntilInSync(int stride, int width) const {
    const auto admin = Admin({1, 2, 3});
    if (!admin.ok()) return admin.status();
    const auto is_whole = [](const TopicDescription& topic) {
      return std::all_of(topic.partitions.begin(), topic.partitions.end(),
                         [](const PartitionDescription& partition) { return partition.isr.size() == kNodes; });
    };
    int checked = 0;
    const bool done = AskUntil([&] {
      for (; checked < topics_; checked += stride) {
        std::vector<std::string> names;
        for (int i = checked; i < std::min(checked + width, topics_); ++i) {
          names.push_back(Name((2 * topics_ - 2 - i) % topics_));
        }
        const auto topics = (*admin)->DescribeTopics(names);
        if (!topics.ok() || !std::all_of(topics->begin(), topics->end(), is_whole)) return false;
      }
      return true;
    });
    return done ? absl::OkStatus()
                : absl::DeadlineExceededError("timed out waiting for the restarted broker to rejoin the ISRs");
  }

  absl::Status WaitUntilServing() {
    absl::Status served;
    const Instant deadline = SystemClock()->Now() + kPatience;
    do {
      served = brokers_->WaitUntilServing();
    } while (!served.ok() && SystemClock()->Now() < deadline);
    return served;
  }

  absl::Status Start(int id) {
    running_[id] = true;
    return brokers_->Start(id);
  }
  void Kill(int id) {
    running_[id] = false;
    brokers_->Kill(id);
  }

  // Times `event`. The CPU time includes only the nodes that are still running when the event ends.
  template <typename F>
  absl::StatusOr<Took> Measured(F event) {
    std::vector<double> before(kNodes + 1);
    for (int id = 1; id <= kNodes; ++id) before[id] = running_[id] ? brokers_->CpuSeconds(id) : 0;
    const Instant began = SystemClock()->Now();
    if (absl::Status done = event(); !done.ok()) return done;
    Took took{SystemClock()->Now() - began};
    for (int id = 1; id <= kNodes; ++id) {
      if (running_[id]) took.cpu_seconds += brokers_->CpuSeconds(id) - before[id];
    }
    return took;
  }

  const std::unique_ptr<Brokers> brokers_;
  std::vector<bool> running_ = std::vector<bool>(kNodes + 1);
  int topics_ = 0;
  int victim_ = 0;
};

absl::Status Run(const std::string& program, const std::string& folder, int partitions, bool used, Table* table) {
  absl::StatusOr<std::unique_ptr<Brokers>> brokers = Brokers::Make(Quorate(program, folder, kNodes, true));
  if (!brokers.ok()) return brokers.status();
  LargeCluster cluster(*std::move(brokers));
  if (absl::Status started = cluster.StartAll(); !started.ok()) return started;
  const auto note = [&](const char* what, const absl::StatusOr<Took>& took) {
    if (!took.ok()) return took.status();
    const double seconds = absl::ToDoubleSeconds(took->wall);
    absl::FPrintF(stderr, "%d partitions, %s: %.3f s, %.2f CPU seconds\n", partitions, what, seconds,
                  took->cpu_seconds);
    table->rows.push_back({what, partitions, seconds, took->cpu_seconds, cluster.PeakMemoryMib()});
    return absl::OkStatus();
  };
  if (absl::Status s = note("created", cluster.Create(partitions)); !s.ok()) return s;
  if (used) {
    if (absl::Status s = note("a record is written to each partition", cluster.UseAll()); !s.ok()) return s;
  }
  if (absl::Status s = note("a broker dies: new leaders elected", cluster.LoseBroker()); !s.ok()) return s;
  if (used) {
    if (absl::Status s = note("the same writes while the broker is down", cluster.UseAll()); !s.ok()) return s;
  }
  if (absl::Status s = note("the broker restarts: in sync again", cluster.Rejoin()); !s.ok()) return s;
  if (absl::Status s = cluster.Recover(); !s.ok()) return s;
  if (absl::Status s = note("all are killed: serving again", cluster.Restart()); !s.ok()) return s;
  if (absl::Status s = cluster.Recover(); !s.ok()) return s;
  return note("one is killed and started: serving again", cluster.Bounce());
}

}  // namespace

int Main(int argc, char** argv) {
  std::vector<int> sizes = {10'000, 100'000};
  std::string program = QUORATE_PROGRAM;
  std::string directory = BenchFolder();
  std::string out;
  bool used = false;
  testing::FlagParser parser("Measures a real cluster of three nodes with many partitions");
  parser.Add("--partitions", &sizes, "numbers of partitions; each partition has three replicas").Range(100, 8'000'000);
  parser.Add("--used", &used, "write a record to each partition first; otherwise no broker opens them");
  parser.Add("--program", &program, "the quorate program");
  parser.Add("--directory", &directory, "folder for the data");
  parser.Add("--out", &out, "folder for JSON").Check(PrepareOutFolder);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  CleanUpOnSignals();

  Results results;
  results.benchmark = "large";
  results.title = "A cluster with many partitions";
  results.command = CommandLine(argc, argv);
  Table table{"large",
              "three nodes on one machine, each partition with three replicas; CPU time of all nodes together",
              {"", "partitions", "seconds", "CPU seconds", "peak memory of a node, MiB"},
              {}};
  absl::Status status;
  for (const int partitions : sizes) {
    if (status.ok()) status = Run(program, directory, partitions, used, &table);
  }
  results.tables.push_back(std::move(table));
  const absl::Status published = Publish(results, out);
  if (status.ok() && published.ok()) return 0;
  absl::FPrintF(stderr, "large: %s\n", (status.ok() ? published : status).message());
  return 1;
}

}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
