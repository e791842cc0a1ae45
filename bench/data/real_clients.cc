#include <librdkafka/rdkafka.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <memory>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "data/measurements.h"

namespace quorate::bench {
namespace {

constexpr size_t kJsonRecordBytes = 500;

// librdkafka and Kafka's producer-perf-test both get these settings.
const std::vector<std::pair<std::string, std::string>> kProducerSettings = {
    {"acks", "all"}, {"enable.idempotence", "true"}, {"linger.ms", "5"}, {"batch.size", "262144"}};

// Generates JSON records that all have the same fields, with random values. Duplicates within a batch would inflate the
// compression ratio, so there are more records than any batch can hold.
std::vector<std::string> JsonRecords() {
  std::mt19937 random(1);
  std::vector<std::string> records(20'000);
  for (std::string& record : records) {
    record = absl::StrFormat(R"({"order":"%08x","customer":%d,"items":[)", random(), random() % 100'000);
    while (record.size() < kJsonRecordBytes - 90) {
      absl::StrAppendFormat(&record, R"({"article":%d,"quantity":%d,"price":%d.99,"currency":"EUR"},)", random() % 5000,
                            random() % 9, random() % 200);
    }
    record.back() = ']';
    record += R"(,"comment":")";
    record.resize(kJsonRecordBytes - 2, ' ');
    record += "\"}";
  }
  return records;
}

struct Deliveries {
  int64_t began = 0;
  Traffic traffic = {};
  rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
};

void OnDelivery(rd_kafka_t*, const rd_kafka_message_t* message, void* opaque) {
  auto& deliveries = *static_cast<Deliveries*>(opaque);
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) deliveries.error = message->err;
  deliveries.traffic.Record(MonotonicNanos() - deliveries.began, message->len,
                            rd_kafka_message_latency(message) * 1000);
}

// Like DescribeWrites, but omits the figures for disk bytes per produced byte. With compression, those figures would
// only show the codec's compression ratio.
Measurement DescribeCompressedWrites(const System& system, const Traffic& traffic, const Resources& before) {
  Measurement result = DescribeWrites(system, traffic, before);
  std::erase_if(result.figures, [](const Figure& figure) { return figure.key == "written" || figure.key == "device"; });
  return result;
}

}  // namespace

absl::StatusOr<Measurement> LibrdkafkaWrites(System& system, const Extent& extent, const std::string& codec) {
  const auto destination = system.CreateTopic(kBusyPartitions, /*tls=*/false, extent.disk_bytes);
  if (!destination.ok()) return destination.status();
  std::vector<std::string> records = JsonRecords();
  auto settings = kProducerSettings;
  settings.insert(settings.end(), {{"bootstrap.servers", absl::StrCat("localhost:", destination->ports[0])},
                                   {"broker.address.family", "v4"},
                                   {"log_level", "3"},
                                   {"compression.type", codec},
                                   {"queue.buffering.max.kbytes", "32768"}});  // the default of Java's buffer.memory
  Deliveries deliveries;
  char error[256] = "";
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  rd_kafka_conf_set_opaque(conf, &deliveries);
  rd_kafka_conf_set_dr_msg_cb(conf, &OnDelivery);
  const bool is_set = std::ranges::all_of(settings, [&](const auto& setting) {
    return rd_kafka_conf_set(conf, setting.first.c_str(), setting.second.c_str(), error, sizeof error) ==
           RD_KAFKA_CONF_OK;
  });
  const std::unique_ptr<rd_kafka_t, void (*)(rd_kafka_t*)> producer(
      is_set ? rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error) : nullptr, &rd_kafka_destroy);
  if (producer == nullptr) {
    rd_kafka_conf_destroy(conf);
    return absl::InternalError(absl::StrCat("librdkafka: ", error));
  }
  const std::unique_ptr<rd_kafka_topic_t, void (*)(rd_kafka_topic_t*)> topic(
      rd_kafka_topic_new(producer.get(), destination->topic.c_str(), nullptr), &rd_kafka_topic_destroy);
  const auto send = [&](size_t i) {
    std::string& record = records[i % records.size()];
    return rd_kafka_produce(topic.get(), static_cast<int32_t>(i % kBusyPartitions), 0, record.data(), record.size(),
                            nullptr, 0, nullptr) == 0;
  };
  const auto flush = [&] {
    const rd_kafka_resp_err_t flushed = rd_kafka_flush(producer.get(), 60'000);
    const rd_kafka_resp_err_t result = flushed != RD_KAFKA_RESP_ERR_NO_ERROR ? flushed : deliveries.error;
    if (result == RD_KAFKA_RESP_ERR_NO_ERROR) return absl::OkStatus();
    return absl::UnavailableError(absl::StrCat("librdkafka: ", rd_kafka_err2str(result)));
  };

  // Send one record before measuring, because the first record waits for the connection and the producer id.
  deliveries.began = MonotonicNanos();
  send(0);
  if (absl::Status flushed = flush(); !flushed.ok()) return flushed;
  const Resources before = system.UsedOnceIdle();
  deliveries = {.began = MonotonicNanos()};
  for (size_t next = 1; MonotonicNanos() - deliveries.began < absl::ToInt64Nanoseconds(extent.time);) {
    int sent = 0;
    while (sent < 1000 && send(next)) ++sent, ++next;
    rd_kafka_poll(producer.get(), sent == 0 ? 1 : 0);
  }
  if (absl::Status flushed = flush(); !flushed.ok()) return flushed;
  deliveries.traffic.seconds = static_cast<double>(MonotonicNanos() - deliveries.began) / 1e9;
  return DescribeCompressedWrites(system, deliveries.traffic, before);
}

absl::StatusOr<Measurement> PerfTestWrites(System& system, const Extent& extent, const std::string& codec,
                                           const std::string& libraries) {
  const auto topic = system.CreateTopic(kBusyPartitions, /*tls=*/false, extent.disk_bytes);
  if (!topic.ok()) return topic.status();
  const std::string payloads = absl::StrCat(topic->folder, "/quorate-payloads-", ::getpid());
  std::ofstream(payloads) << absl::StrJoin(JsonRecords(), "\n");
  // producer-perf-test has no time limit, so convert the duration to a record count at 400,000 records a second.
  const auto count = static_cast<uint64_t>(absl::ToDoubleSeconds(extent.time) * 400'000);
  std::vector<std::string> command = {"/usr/bin/env",
                                      "java",
                                      "-Xmx512M",
                                      "-cp",
                                      libraries + "/*",
                                      "org.apache.kafka.tools.ProducerPerformance",
                                      "--bootstrap-server",
                                      absl::StrCat("localhost:", topic->ports[0]),
                                      "--topic",
                                      topic->topic,
                                      "--num-records",
                                      absl::StrCat(count),
                                      "--throughput",
                                      "-1",
                                      "--payload-file",
                                      payloads,
                                      "--command-property",
                                      "compression.type=" + codec};
  for (const auto& [key, value] : kProducerSettings) command.push_back(absl::StrCat(key, "=", value));
  const Resources before = system.UsedOnceIdle();
  const testing::CommandOutput output = testing::RunCommand(command, absl::Minutes(1) + 10 * extent.time);
  std::remove(payloads.c_str());

  const size_t summary = output.text.rfind(absl::StrCat(count, " records sent,"));
  double per_second = 0, longest_ms = 0, p99_ms = 0;
  if (output.exit_code != 0 || summary == std::string::npos ||
      std::sscanf(output.text.c_str() + summary,
                  "%*f records sent, %lf records/sec (%*f MB/sec), %*f ms avg latency, %lf ms max latency, %*f ms "
                  "50th, %*f ms 95th, %lf ms 99th",
                  &per_second, &longest_ms, &p99_ms) != 3) {
    return absl::InternalError(absl::StrCat("producer-perf-test failed:\n", output.text.substr(0, 4000)));
  }
  Measurement result = DescribeCompressedWrites(
      system, {.bytes = count * kJsonRecordBytes, .seconds = static_cast<double>(count) / per_second}, before);
  for (Figure& figure : result.figures) {
    if (figure.key == "p99_ms") figure.value = p99_ms;
    if (figure.key == "longest_ms") figure.value = longest_ms;
  }
  return result;
}

}  // namespace quorate::bench
