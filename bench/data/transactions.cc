// transactions: measures the rate and commit latency of small transactions through librdkafka.
//
//   transactions --kafka FOLDER_WITH_JARS       compares quorate with Apache Kafka, with and without fsync
//   transactions --bootstrap-server HOST:PORT   measures a running cluster; each run leaves a topic behind
//
// Each producer commits one transaction after another. The latency is the duration of the commit call, which includes
// flushing the records.
#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <array>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "data/broker.h"
#include "host/cleanup.h"
#include "quorate/system.h"
#include "support/flags.h"
#include "support/machine.h"
#include "support/results.h"

namespace quorate::bench {
namespace {

constexpr int kTimeoutMs = 60'000;

struct Flags {
  std::string program = QUORATE_PROGRAM;
  std::string kafka;
  std::string servers;
  std::string directory = BenchFolder();
  std::string out;
  int nodes = 1;
  std::vector<int> producers = {1, 16};
  int records = 1;
  int partitions = 4;
  double seconds = 10;
  double warmup_seconds = 10;
};

using Client = std::unique_ptr<rd_kafka_t, decltype(&rd_kafka_destroy)>;

absl::Status Checked(rd_kafka_error_t* error) {
  if (error == nullptr) return absl::OkStatus();
  absl::Status status = absl::UnavailableError(rd_kafka_error_string(error));
  rd_kafka_error_destroy(error);
  return status;
}

absl::StatusOr<Client> NewClient(const std::vector<std::pair<std::string, std::string>>& settings) {
  std::array<char, 512> error = {};
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  const bool is_valid = std::ranges::all_of(settings, [&](const auto& setting) {
    return rd_kafka_conf_set(conf, setting.first.c_str(), setting.second.c_str(), error.data(), error.size()) ==
           RD_KAFKA_CONF_OK;
  });
  rd_kafka_t* client = is_valid ? rd_kafka_new(RD_KAFKA_PRODUCER, conf, error.data(), error.size()) : nullptr;
  if (client != nullptr) return Client(client, &rd_kafka_destroy);
  rd_kafka_conf_destroy(conf);
  return absl::InvalidArgumentError(error.data());
}

// The topic has the cluster's default number of replicas.
absl::Status CreateTopic(const std::string& servers, const std::string& name, int partitions) {
  const absl::StatusOr<Client> client = NewClient({{"bootstrap.servers", servers}, {"log_level", "0"}});
  if (!client.ok()) return client.status();
  std::array<char, 512> error = {};
  rd_kafka_NewTopic_t* topic = rd_kafka_NewTopic_new(name.c_str(), partitions, -1, error.data(), error.size());
  if (topic == nullptr) return absl::InvalidArgumentError(error.data());
  rd_kafka_queue_t* queue = rd_kafka_queue_new(client->get());
  rd_kafka_CreateTopics(client->get(), &topic, 1, nullptr, queue);
  rd_kafka_event_t* event = rd_kafka_queue_poll(queue, -1);  // can't block forever, because CreateTopics times out
  const char* problem = rd_kafka_event_error(event) != 0 ? rd_kafka_event_error_string(event) : nullptr;
  if (problem == nullptr) {
    size_t count = 0;
    const rd_kafka_topic_result_t** topics =
        rd_kafka_CreateTopics_result_topics(rd_kafka_event_CreateTopics_result(event), &count);
    if (count > 0) problem = rd_kafka_topic_result_error_string(topics[0]);
  }
  absl::Status status =
      problem == nullptr ? absl::OkStatus() : absl::UnavailableError(absl::StrCat("can't create the topic: ", problem));
  rd_kafka_event_destroy(event);
  rd_kafka_queue_destroy(queue);
  rd_kafka_NewTopic_destroy(topic);
  return status;
}

// Commits transactions in a loop until `end`. Returns the latencies, in milliseconds, of the commits that finish
// between `begin` and `end`.
absl::StatusOr<std::vector<double>> Commit(const Flags& flags, rd_kafka_t* producer, const std::string& topic,
                                           int partition, Instant begin, Instant end) {
  std::vector<double> latencies;
  std::string value(100, 'v');
  while (SystemClock()->Now() < end) {
    if (absl::Status begun = Checked(rd_kafka_begin_transaction(producer)); !begun.ok()) return begun;
    for (int i = 0; i < flags.records; ++i) {
      std::array<rd_kafka_vu_t, 3> fields = {};
      fields[0].vtype = RD_KAFKA_VTYPE_TOPIC;
      fields[0].u.cstr = topic.c_str();
      fields[1].vtype = RD_KAFKA_VTYPE_PARTITION;
      fields[1].u.i32 = (partition + i) % flags.partitions;
      fields[2].vtype = RD_KAFKA_VTYPE_VALUE;
      fields[2].u.mem = {value.data(), value.size()};
      if (absl::Status sent = Checked(rd_kafka_produceva(producer, fields.data(), fields.size())); !sent.ok())
        return sent;
    }
    const Instant called = SystemClock()->Now();
    if (absl::Status done = Checked(rd_kafka_commit_transaction(producer, kTimeoutMs)); !done.ok()) return done;
    const Instant now = SystemClock()->Now();
    if (now >= begin && now < end) latencies.push_back(absl::ToDoubleMilliseconds(now - called));
  }
  return latencies;
}

absl::StatusOr<std::vector<double>> RunProducers(const Flags& flags, const std::string& servers,
                                                 const std::string& topic, int count) {
  std::vector<Client> producers;
  for (int i = 0; i < count; ++i) {
    // The retry backoff is 1 ms. With the default of 100 ms, the benchmark would mostly measure the wait after each
    // CONCURRENT_TRANSACTIONS error.
    absl::StatusOr<Client> producer = NewClient({{"bootstrap.servers", servers},
                                                 {"transactional.id", absl::StrCat(topic, "-", i)},
                                                 {"linger.ms", "0"},
                                                 {"retry.backoff.ms", "1"},
                                                 {"socket.nagle.disable", "true"},
                                                 {"log_level", "0"}});
    if (!producer.ok()) return producer.status();
    if (absl::Status ready = Checked(rd_kafka_init_transactions(producer->get(), kTimeoutMs)); !ready.ok())
      return ready;
    producers.push_back(*std::move(producer));
  }
  const Instant begin = SystemClock()->Now() + absl::Seconds(flags.warmup_seconds);
  std::vector<std::future<absl::StatusOr<std::vector<double>>>> runs;
  runs.reserve(producers.size());
  for (const Client& producer : producers) {
    runs.push_back(std::async(std::launch::async, Commit, flags, producer.get(), topic, static_cast<int>(runs.size()),
                              begin, begin + absl::Seconds(flags.seconds)));
  }
  std::vector<double> all;
  for (auto& run : runs) {
    const absl::StatusOr<std::vector<double>> latencies = run.get();
    if (!latencies.ok()) return latencies.status();
    all.insert(all.end(), latencies->begin(), latencies->end());
  }
  return Sorted(std::move(all));
}

absl::Status Measure(const Flags& flags, const std::string& name, const std::string& servers, Results* results) {
  const std::string topic = absl::StrCat("transactions-", absl::ToUnixMillis(absl::Now()));
  if (absl::Status created = CreateTopic(servers, topic, flags.partitions); !created.ok()) return created;
  for (const int count : flags.producers) {
    const absl::StatusOr<std::vector<double>> latencies = RunProducers(flags, servers, topic, count);
    if (!latencies.ok()) return latencies.status();
    const double rate = static_cast<double>(latencies->size()) / flags.seconds;
    absl::FPrintF(stderr, "%s, %d producers: %.0f transactions a second\n", name, count, rate);
    results->figures[absl::StrCat(name, ".", count, ".per_second")] = rate;
    results->tables[0].rows.push_back(
        {name, absl::StrCat(count), rate, Percentile(*latencies, 50), Percentile(*latencies, 99)});
  }
  return absl::OkStatus();
}

absl::Status StartAndMeasure(const Flags& flags, const std::string& name, BrokerOptions options, Results* results) {
  absl::StrAppend(&options.more, "default.replication.factor=", flags.nodes,
                  "\ntransaction.state.log.replication.factor=", flags.nodes,
                  "\ntransaction.state.log.min.isr=", std::min(flags.nodes, 2), "\n");
  const absl::StatusOr<std::unique_ptr<Brokers>> brokers = Brokers::Make(std::move(options));
  if (!brokers.ok()) return brokers.status();
  for (int id = 1; id <= flags.nodes; ++id) {
    if (absl::Status started = (*brokers)->Start(id); !started.ok()) return started;
  }
  if (absl::Status serving = (*brokers)->WaitUntilServing(); !serving.ok()) return serving;
  return Measure(flags, name, absl::StrCat("localhost:", (*brokers)->port(1)), results);
}

absl::Status MeasureAll(const Flags& flags, Results* results) {
  if (!flags.servers.empty()) return Measure(flags, flags.servers, flags.servers, results);
  absl::Status status;
  for (const bool durable : {true, false}) {
    const char* const mode = durable ? ".durable" : ".unsynced";
    status.Update(StartAndMeasure(flags, absl::StrCat("quorate", mode),
                                  Quorate(flags.program, flags.directory, flags.nodes, durable), results));
    if (flags.kafka.empty()) continue;
    status.Update(StartAndMeasure(flags, absl::StrCat("kafka", mode),
                                  Kafka(flags.kafka, flags.directory, flags.nodes, durable), results));
  }
  return status;
}

int Main(int argc, char** argv) {
  Flags flags;
  testing::FlagParser parser("Measures the rate and commit latency of small transactions through librdkafka");
  parser.Add("--kafka", &flags.kafka, "folder with Kafka's jars; without it quorate is measured alone");
  parser.Add("--bootstrap-server", &flags.servers, "measure this running cluster instead, in a new topic");
  parser.Add("--nodes", &flags.nodes, "nodes in each started cluster; each node has a replica").Range(1, 9);
  parser.Add("--producers", &flags.producers, "numbers of producers; each number gives one row")
      .WithCommas()
      .Range(1, 1000);
  parser.Add("--records", &flags.records, "100-byte records per transaction, spread over the partitions")
      .Range(1, 10'000);
  parser.Add("--partitions", &flags.partitions).Range(1, 1000);
  parser.Add("--seconds", &flags.seconds, "duration of each row's measurement").Range(0.1, 1e5);
  parser.Add("--warmup-seconds", &flags.warmup_seconds, "warm-up time before each row").Range(0.0, 1e5);
  parser.Add("--program", &flags.program, "the quorate program");
  parser.Add("--directory", &flags.directory, "folder for the data; use a real disk, or syncs cost nothing");
  parser.Add("--out", &flags.out, "folder for transactions.json").Check(PrepareOutFolder);
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  CleanUpOnSignals();
  Results results;
  results.benchmark = "transactions";
  results.title = "Small transactions";
  results.command = CommandLine(argc, argv);
  results.tables.push_back({"transactions",
                            absl::StrCat("records in a transaction: ", flags.records),
                            {"system", "producers", "transactions a second", "commit p50 ms", "p99 ms"},
                            {}});
  absl::Status status = MeasureAll(flags, &results);
  status.Update(Publish(results, flags.out));
  if (status.ok()) return 0;
  absl::FPrintF(stderr, "transactions: %s\n", status.ToString());
  return 1;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
