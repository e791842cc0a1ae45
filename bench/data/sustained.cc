#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "data/measurements.h"

namespace quorate::bench {
namespace {

constexpr size_t kRecordBatchBytes = 180;  // one record of about 100 bytes
// The JVM is considered warmed up once the ratio of JIT compiler CPU time to all other CPU time falls below this value.
constexpr double kWarmCompilerShare = 0.2;

double Megabytes(uint64_t bytes) { return static_cast<double>(bytes) / 1e6; }
double PercentileMs(const Traffic& traffic, double p) {
  return static_cast<double>(traffic.latency.Percentile(p)) / 1e6;
}

// Runs the load while a consumer reads the records as they arrive.
absl::StatusOr<Traffic> ProduceAndConsume(const Destination& topic, const Load& load,
                                          const OnBatch& on_consumed = nullptr) {
  std::atomic<bool> is_complete = false;
  absl::Status consumed;
  std::thread consumer([&] { consumed = Consume(topic, is_complete, on_consumed).status(); });
  absl::StatusOr<Traffic> traffic = Produce(topic, load);
  is_complete = true;
  consumer.join();
  return consumed.ok() ? std::move(traffic) : consumed;
}

// The JVM compiles only the branches that have run so far. When another branch runs for the first time, the JVM
// discards the compiled method and compiles it again. The warm-up must therefore take the same branches as the
// measurements. So each round also creates topics, rolls segments and deletes topics.
absl::Status WarmUpRound(System& system, absl::Duration step, bool tls) {
  struct Phase {
    bool synced;
    bool tls;
    bool has_consumer;
  };
  for (const Phase& phase :
       {Phase{true, false, false}, Phase{false, tls, false}, Phase{false, false, system.nodes() == 1}}) {
    System configured = system.WithTopicConfig("segment.bytes", "4194304");
    if (phase.synced) configured = configured.WithTopicConfig("flush.messages", "1");
    const auto topic = configured.CreateTopic(kBusyPartitions, phase.tls);
    if (!topic.ok()) return topic.status();
    for (const size_t batch_bytes : {kRecordBatchBytes, size_t{4} << 10, size_t{64} << 10}) {
      // Only two producers run, which leaves CPU time for the JIT compilers.
      const Load load{.batch_bytes = batch_bytes,
                      .batches_per_request = batch_bytes == 4 << 10 ? size_t{4} : size_t{1},
                      .producers = 2,
                      .time = phase.synced ? step / 2 : step,
                      .bytes_max = 500'000'000};
      const auto traffic = phase.has_consumer ? ProduceAndConsume(*topic, load) : Produce(*topic, load);
      if (!traffic.ok()) return traffic.status();
    }
    if (absl::Status deleted = configured.DeleteTopics(/*wait=*/false); !deleted.ok()) return deleted;
  }
  return absl::OkStatus();
}

}  // namespace

Measurement DescribeWrites(const System& system, const Traffic& traffic, const Resources& before) {
  const Resources used = system.UsedOnceIdle() - before;
  const double replicated = static_cast<double>(traffic.bytes) * system.nodes();
  Measurement result{{{"mb_per_s", "MB/s", Megabytes(traffic.bytes) / traffic.seconds},
                      {"mb_per_cpu_s", "MB per CPU second", Megabytes(traffic.bytes) / used.cpu_seconds},
                      {"p99_ms", "p99, ms", PercentileMs(traffic, 99)},
                      {"longest_ms", "longest wait, ms", PercentileMs(traffic, 100)},
                      {"written", "bytes written per byte", used.written_bytes / replicated}},
                     traffic.timeline};
  if (used.device_bytes > 0)
    result.figures.push_back({"device", "the same at the device", used.device_bytes / replicated});
  if (traffic.reconnects > 0) {
    result.notes.push_back(absl::StrCat("the producers reconnected after ", traffic.reconnects, " errors"));
  }
  if (used.compiler_seconds > kWarmCompilerShare * used.cpu_seconds) {
    result.notes.push_back(absl::StrFormat("JIT compilation took %.1f CPU seconds, other work %.1f; raise --warm-up",
                                           used.compiler_seconds, used.cpu_seconds));
  }
  return result;
}

absl::Status WarmUp(System& system, absl::Duration time_max, bool tls) {
  const absl::Time deadline = absl::Now() + time_max;
  Resources before = system.Used();
  while (absl::Now() < deadline) {
    if (absl::Status ran = WarmUpRound(system, std::min(time_max / 8, absl::Seconds(1)), tls); !ran.ok()) return ran;
    const Resources now = system.Used();
    const Resources round = now - std::exchange(before, now);
    absl::FPrintF(stderr, "  JIT compilation took %.1f CPU seconds, other work %.1f\n", round.compiler_seconds,
                  round.cpu_seconds);
    if (round.compiler_seconds < kWarmCompilerShare * round.cpu_seconds) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<Measurement> SustainedWrites(System& system, const Extent& extent, int partitions, size_t batch_bytes,
                                            bool tls) {
  // With many partitions, retention could keep the topic within `disk_bytes` only if the segments were tiny. A load on
  // many partitions therefore runs without retention, and ends once it has written `disk_bytes`.
  const bool is_scattered = partitions > kBusyPartitions;
  const auto topic = system.CreateTopic(partitions, tls, is_scattered ? 0 : extent.disk_bytes);
  if (!topic.ok()) return topic.status();
  const Load load{.batch_bytes = batch_bytes,
                  .batches_per_request = is_scattered ? size_t{16} : size_t{1},
                  .time = extent.time,
                  .bytes_min = extent.bytes_min,
                  .bytes_max = is_scattered && !system.is_floor() ? extent.disk_bytes / system.nodes() : UINT64_MAX};
  const Resources before = system.UsedOnceIdle();
  const double client_before = ProcessCpuSeconds(::getpid());
  const auto traffic = Produce(*topic, load);
  if (!traffic.ok()) return traffic.status();
  const double client_cores = (ProcessCpuSeconds(::getpid()) - client_before) / traffic->seconds;
  absl::FPrintF(stderr, "  %.0f MB in %.1f s; the client took %.2f cores\n", Megabytes(traffic->bytes),
                traffic->seconds, client_cores);
  Measurement result = DescribeWrites(system, *traffic, before);
  if (traffic->bytes >= load.bytes_max) {
    result.notes.push_back(absl::StrFormat("the load reached the --gigabytes limit after %.1f s", traffic->seconds));
  }
  return result;
}

absl::StatusOr<Measurement> OneRecordAtATime(System& system, const Extent& extent, bool tls) {
  const auto topic = system.CreateTopic(1, tls);
  if (!topic.ok()) return topic.status();
  Load load{.batch_bytes = kRecordBatchBytes, .producers = 1, .in_flight = 1, .time = extent.time / 20};
  if (const auto warm = Produce(*topic, load); !warm.ok()) return warm.status();
  load.time = extent.time / 5;
  const auto traffic = Produce(*topic, load);
  if (!traffic.ok()) return traffic.status();
  return Measurement{
      {{"p50_ms", "p50, ms", PercentileMs(*traffic, 50)}, {"p99_ms", "p99, ms", PercentileMs(*traffic, 99)}}};
}

absl::StatusOr<Measurement> CatchUp(System& system, const Extent& extent, bool cold) {
  // The consumer reads a backlog twice: first alone, then while a producer writes. Each read gets its own topic. A
  // broker may remember which data it has already verified, so a second read of the same topic could be cheaper.
  const auto bytes = std::min(static_cast<uint64_t>(absl::ToDoubleSeconds(extent.time) * 100e6), extent.disk_bytes / 4);
  Destination backlogs[2];
  for (Destination& backlog : backlogs) {
    const auto topic = system.CreateTopic(kBusyPartitions);
    if (!topic.ok()) return topic.status();
    if (const auto filled = Produce(*topic, {.bytes_max = bytes}); !filled.ok()) return filled.status();
    backlog = *topic;
  }
  (void)system.UsedOnceIdle();
  system.SyncFiles(/*evict=*/cold);

  const std::atomic<bool> is_complete = true;
  const Resources before = system.Used();
  const int64_t began = MonotonicNanos();
  absl::StatusOr<uint64_t> read = Consume(backlogs[0], is_complete);
  if (!read.ok()) return read.status();
  const double seconds = static_cast<double>(MonotonicNanos() - began) / 1e9;
  const Resources used = system.Used() - before;
  Measurement result{{{"mb_per_s", "MB/s", Megabytes(*read) / seconds},
                      {"mb_per_cpu_s", "MB per CPU second", Megabytes(*read) / used.cpu_seconds},
                      {"from_disk", "bytes from the disk per byte", used.read_bytes / static_cast<double>(*read)}}};

  const auto live = system.CreateTopic(kBusyPartitions);
  if (!live.ok()) return live.status();
  Load steady{.batch_bytes = 4 << 10, .bytes_per_second = 4e6, .time = extent.time / 5};
  (void)system.UsedOnceIdle();
  const auto alone = Produce(*live, steady);
  if (!alone.ok()) return alone.status();
  std::atomic<bool> has_caught_up = false;
  std::thread consumer([&] {
    read = Consume(backlogs[1], is_complete);
    has_caught_up = true;
  });
  steady.time = absl::Hours(1);
  steady.stop = &has_caught_up;
  const auto meanwhile = Produce(*live, steady);
  consumer.join();
  if (!read.ok()) return read.status();
  if (!meanwhile.ok()) return meanwhile.status();
  result.figures.push_back({"alone_p99_ms", "a producer's p99 alone, ms", PercentileMs(*alone, 99)});
  result.figures.push_back({"meanwhile_p99_ms", "its p99 meanwhile, ms", PercentileMs(*meanwhile, 99)});
  return result;
}

absl::StatusOr<Measurement> EndToEnd(System& system, const Extent& extent, double bytes_per_second) {
  const auto topic = system.CreateTopic(kBusyPartitions);
  if (!topic.ok()) return topic.status();
  std::map<std::pair<int, int64_t>, int64_t> scheduled, consumed;  // the keys are (partition, base offset)
  const Load load{.bytes_per_second = bytes_per_second,
                  .time = extent.time,
                  .bytes_max = extent.disk_bytes,
                  .on_acknowledged = [&](int partition, int64_t offset, int64_t at) {
                    scheduled[{partition, offset}] = at;
                  }};
  (void)system.UsedOnceIdle();
  const int64_t began = MonotonicNanos();
  const auto produced = ProduceAndConsume(*topic, load, [&](int partition, int64_t offset, int64_t at) {
    consumed[{partition, offset}] = at;
  });
  if (!produced.ok()) return produced.status();
  Traffic traffic;
  for (const auto& [batch, at] : scheduled) {
    const auto arrival = consumed.find(batch);
    if (arrival == consumed.end()) return absl::DataLossError("the consumer didn't get an acknowledged batch");
    traffic.Record(arrival->second - began, load.batch_bytes, arrival->second - at);
  }
  return Measurement{{{"mb_per_s", "MB/s", Megabytes(produced->bytes) / produced->seconds},
                      {"p50_ms", "p50, ms", PercentileMs(traffic, 50)},
                      {"p99_ms", "p99, ms", PercentileMs(traffic, 99)},
                      {"longest_ms", "longest, ms", PercentileMs(traffic, 100)}},
                     traffic.timeline};
}

}  // namespace quorate::bench
