// metadata: runs events that affect many partitions, and measures how long each event blocks Raft's serial executor.
//
//   metadata                              200,000 partitions on 3 brokers
//   metadata --partitions 2000000         ten times as many
//
// docs/internals/benchmark-method.md explains the figures and the factors that limit them.

#include <cstdio>

#include "absl/strings/str_format.h"
#include "events.h"
#include "support/flags.h"
#include "support/results.h"

namespace quorate::bench {

int Main(int argc, char** argv) {
  ClusterSize size;
  std::string out;
  bool quick = false;
  testing::FlagParser parser("Measures how long large metadata changes block the controller and a follower");
  parser.Add("--partitions", &size.partitions).Range(1000, 8'000'000);
  parser.Add("--brokers", &size.brokers).Range(3, 1000);
  parser.Add("--per-topic", &size.partitions_per_topic).Range(1, 100);
  parser.Add("--out", &out, "folder for JSON").Check(PrepareOutFolder);
  parser.Add("--quick", &quick, "5,000 partitions");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  if (quick) size.partitions = 5000;

  Results results;
  results.benchmark = "metadata";
  results.title = "Events that touch many partitions";
  results.command = CommandLine(argc, argv);
  Table table{"events",
              absl::StrFormat("%d partitions with 3 replicas each on %d brokers; CPU time of one thread",
                              size.partitions, size.brokers),
              {"", "records", "controller: turns", "longest ms", "all ms", "led by others ms", "follower: chunks",
               "longest ms", "all ms"},
              {}};
  const absl::Status status = RunEvents(size, [&](const Event& event) {
    const auto ms = [](absl::Duration time) { return absl::ToDoubleMilliseconds(time); };
    const EventCost& cost = event.cost;
    table.rows.push_back({event.name, cost.records, cost.controller.turns, ms(cost.controller.longest),
                          ms(cost.controller.all), cost.led > absl::ZeroDuration() ? ms(cost.led) : TableCell(),
                          cost.follower.turns, ms(cost.follower.longest), ms(cost.follower.all)});
  });
  results.tables.push_back(std::move(table));
  const absl::Status published = status.ok() ? Publish(results, out) : status;
  if (published.ok()) return 0;
  absl::FPrintF(stderr, "metadata: %s\n", published.message());
  return 1;
}

}  // namespace quorate::bench

int main(int argc, char** argv) { return quorate::bench::Main(argc, argv); }
