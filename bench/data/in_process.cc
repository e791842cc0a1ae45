// in_process: compares quorate's Producer and Consumer with librdkafka, on a node in this process.
//
// The benchmark has several rounds. In each round, the clients run one after another. The table shows each client's
// median number of records per CPU second. CPU time is measured for the whole process, so it includes the broker's
// work.
//
// The memory figure is the growth of the resident set while a client's buffer fills. A producer fills its buffer by
// writing to a partition that has no leader. A consumer fills its buffer by prefetching while the benchmark doesn't
// poll it.
#include <librdkafka/rdkafkacpp.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "quorate/consumer.h"
#include "quorate/producer.h"
#include "quorate/test_cluster.h"
#include "support/flags.h"

namespace quorate::bench {
namespace {

constexpr int kBufferMib = 32;
constexpr int kPatienceMs = 60'000;

struct Load {
  TestCluster* cluster = nullptr;
  std::string topic;
  std::string value;
  int records = 0;
};

// Runs one client, and returns the number of records that it handled. If `fills` is true, the client only fills its
// buffer. The result is then the growth of the resident set in bytes.
using ClientRun = int64_t (*)(const Load& load, bool fills);

int64_t ResidentBytes() {
  malloc_trim(0);
  int64_t pages = 0;
  std::ifstream("/proc/self/statm") >> pages >> pages;
  return pages * sysconf(_SC_PAGESIZE);
}

int64_t GrowthSince(int64_t resident) {
  absl::SleepFor(absl::Milliseconds(500));
  return ResidentBytes() - resident;
}

int64_t ProduceInProcess(const Load& load, bool fills) {
  std::atomic<int64_t> stored = 0;
  const int64_t resident = ResidentBytes();
  const auto producer = Producer::Create(load.cluster->node(1), {.buffer_bytes = size_t{kBufferMib} << 20});
  if (!producer.ok()) return 0;
  const ProducerRecord record{.topic = load.topic, .partition = 0, .value = load.value};
  const auto count = [&stored](const absl::StatusOr<RecordPosition>& result) { stored += result.ok() ? 1 : 0; };
  const absl::Duration wait = absl::Milliseconds(fills ? 0 : kPatienceMs);
  for (int i = 0; (fills || i < load.records) && (*producer)->SendOrWait(record, count, wait).ok();) ++i;
  if (fills) return GrowthSince(resident);
  (*producer)->Flush(wait).IgnoreError();
  return stored;
}

int64_t ConsumeInProcess(const Load& load, bool fills) {
  const int64_t resident = ResidentBytes();
  const auto consumer = Consumer::Create(load.cluster->node(1), {.buffer_bytes = size_t{kBufferMib} << 20});
  if (!consumer.ok() || !(*consumer)->Assign({{load.topic, 0}}, ReadFrom::Beginning()).ok()) return 0;
  int64_t read = 0;
  while (read < (fills ? 1 : load.records)) {
    const absl::StatusOr<Consumer::Polled> polled = (*consumer)->Poll(absl::Milliseconds(kPatienceMs));
    if (!polled.ok() || polled->empty()) break;
    read += static_cast<int64_t>(polled->front().second.records.size());
  }
  return fills ? GrowthSince(resident) : read;
}

std::unique_ptr<RdKafka::Conf> Configure(const Load& load, std::map<std::string, std::string> values) {
  values.insert({{"bootstrap.servers", load.cluster->bootstrap_servers()}, {"log_level", "0"}});
  std::unique_ptr<RdKafka::Conf> conf(RdKafka::Conf::create(RdKafka::Conf::CONF_GLOBAL));
  std::string error;
  for (const auto& [key, value] : values) {
    if (conf->set(key, value, error) != RdKafka::Conf::CONF_OK) absl::FPrintF(stderr, "in_process: %s\n", error);
  }
  return conf;
}

int64_t ProduceWithLibrdkafka(const Load& load, bool fills) {
  struct Counter : RdKafka::DeliveryReportCb {
    void dr_cb(RdKafka::Message& message) override { stored += message.err() == RdKafka::ERR_NO_ERROR ? 1 : 0; }
    int64_t stored = 0;
  } counter;
  const int64_t resident = ResidentBytes();
  std::string error;
  const auto conf =
      Configure(load, {{"enable.idempotence", "true"}, {"queue.buffering.max.kbytes", absl::StrCat(kBufferMib << 10)}});
  conf->set("dr_cb", &counter, error);
  const std::unique_ptr<RdKafka::Producer> producer(RdKafka::Producer::create(conf.get(), error));
  if (producer == nullptr) return 0;
  const std::unique_ptr<RdKafka::Topic> topic(RdKafka::Topic::create(producer.get(), load.topic, nullptr, error));
  std::string value = load.value;
  for (int sent = 0; fills || sent < load.records;) {
    const RdKafka::ErrorCode result =
        producer->produce(topic.get(), 0, RdKafka::Producer::RK_MSG_COPY, value.data(), value.size(), nullptr, nullptr);
    if (result == RdKafka::ERR_NO_ERROR) {
      if (++sent % 1000 == 0) producer->poll(0);
    } else if (result == RdKafka::ERR__QUEUE_FULL && !fills) {
      producer->poll(kPatienceMs);
    } else {
      break;
    }
  }
  if (fills) return GrowthSince(resident);
  producer->flush(kPatienceMs);
  return counter.stored;
}

int64_t ConsumeWithLibrdkafka(const Load& load, bool fills) {
  const int64_t resident = ResidentBytes();
  std::string error;
  // quorate's Producer and Consumer always verify checksums. For a fair comparison, check.crcs makes librdkafka verify
  // them too.
  const auto conf = Configure(load, {{"group.id", "bench"},
                                     {"enable.auto.commit", "false"},
                                     {"check.crcs", "true"},
                                     {"queued.max.messages.kbytes", absl::StrCat(kBufferMib << 10)}});
  const std::unique_ptr<RdKafka::KafkaConsumer> consumer(RdKafka::KafkaConsumer::create(conf.get(), error));
  if (consumer == nullptr) return 0;
  const std::unique_ptr<RdKafka::TopicPartition> partition(RdKafka::TopicPartition::create(load.topic, 0, 0));
  consumer->assign({partition.get()});
  int64_t read = 0;
  for (; read < (fills ? 1 : load.records); ++read) {
    const std::unique_ptr<RdKafka::Message> message(consumer->consume(kPatienceMs));
    if (message->err() != RdKafka::ERR_NO_ERROR) break;
  }
  const int64_t result = fills ? GrowthSince(resident) : read;
  consumer->close();
  return result;
}

struct MeasuredClient {
  const char* name;
  ClientRun run;
  bool produces;
  std::vector<double> rates = {};  // records per CPU second, one for each round
};

// The producers write to a new topic. The consumers then read the topic's first `load.records` records.
absl::Status RunRound(Load load, int round, std::vector<MeasuredClient>* clients) {
  load.topic = absl::StrCat("round-", round);
  if (absl::Status created = load.cluster->CreateTopic({.name = load.topic}); !created.ok()) return created;
  for (MeasuredClient& client : *clients) {
    const std::clock_t before = std::clock();
    const int64_t handled = client.run(load, false);
    const double seconds = static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC;
    if (handled < load.records)
      return absl::InternalError(absl::StrCat(client.name, " handled only ", handled, " records"));
    client.rates.push_back(static_cast<double>(handled) / seconds);
  }
  return absl::OkStatus();
}

absl::StatusOr<double> BufferedMib(const MeasuredClient& client, Load load) {
  std::unique_ptr<TestCluster> leaderless;
  if (client.produces) {
    absl::StatusOr<std::unique_ptr<TestCluster>> created = TestCluster::Create({.nodes = 3});
    if (!created.ok()) return created.status();
    leaderless = *std::move(created);
    const absl::Status status = leaderless->CreateTopic({.name = load.topic, .assignments = {{NodeId(3)}}});
    if (!status.ok()) return status;
    leaderless->Kill(3);
    load.cluster = leaderless.get();
  }
  return static_cast<double>(client.run(load, true)) / (1 << 20);
}

absl::Status CompareClients(Load load, int rounds, const std::string& directory) {
  const absl::StatusOr<std::unique_ptr<TestCluster>> cluster = TestCluster::Create({.directory = directory});
  if (!cluster.ok()) return cluster.status();
  load.cluster = cluster->get();
  std::vector<MeasuredClient> clients = {{"Producer", ProduceInProcess, true},
                                         {"librdkafka producer", ProduceWithLibrdkafka, true},
                                         {"Consumer", ConsumeInProcess, false},
                                         {"librdkafka consumer", ConsumeWithLibrdkafka, false}};
  for (int round = 0; round < rounds; ++round) {
    if (absl::Status status = RunRound(load, round, &clients); !status.ok()) return status;
  }
  load.topic = "round-0";
  absl::PrintF(
      "| client | records per CPU second | lowest | highest | MiB with a buffer of %d |\n|---|---|---|---|---|\n",
      kBufferMib);
  for (MeasuredClient& client : clients) {
    const absl::StatusOr<double> mib = BufferedMib(client, load);
    if (!mib.ok()) return mib.status();
    std::ranges::sort(client.rates);
    absl::PrintF("| %s | %.0f | %.0f | %.0f | %.1f |\n", client.name, client.rates[client.rates.size() / 2],
                 client.rates.front(), client.rates.back(), *mib);
  }
  return absl::OkStatus();
}

int Main(int argc, char** argv) {
  int records = 2'000'000;
  int bytes = 100;
  int rounds = 5;
  bool unsynced = false;
  testing::FlagParser parser("Compares the in-process Producer and Consumer with librdkafka, on the same node");
  parser.Add("--records", &records, "records per client and round").Range(1, 100'000'000);
  parser.Add("--bytes", &bytes, "size of a record's value").Range(1, 900'000);
  parser.Add("--rounds", &rounds, "how often each client runs").Range(1, 1000);
  parser.Add("--unsynced", &unsynced, "the node doesn't sync its files");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  std::error_code ignored;
  std::string directory = std::filesystem::temp_directory_path(ignored) / "quorate-in-process-XXXXXX";
  if (mkdtemp(directory.data()) == nullptr) {
    absl::FPrintF(stderr, "in_process: can't create %s\n", directory);
    return 1;
  }
  const absl::Cleanup remove = [&] { std::filesystem::remove_all(directory, ignored); };
  const Load load{nullptr, "", std::string(static_cast<size_t>(bytes), 'x'), records};
  const absl::Status status = CompareClients(load, rounds, unsynced ? "" : directory);
  if (!status.ok()) absl::FPrintF(stderr, "in_process: %s\n", status.ToString());
  return status.ok() ? 0 : 1;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
