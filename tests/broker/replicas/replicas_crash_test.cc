// Runs a workload many times. In run n, the simulated machine crashes at its nth disk call. Acknowledged records must
// survive. The producer's retries of unacknowledged batches must not create duplicates.
#include <string>
#include <vector>

#include "broker/replicas_fixture.h"

namespace quorate::broker {
namespace {

constexpr int kBatches = 6;

std::string Batch(int number) {
  return Sent{.values = {absl::StrCat(number, "a"), absl::StrCat(number, "b")}, .producer = 5, .sequence = 2 * number}
      .Build();
}

struct Promised {
  int batches = 0;
  int64_t deleted_below = 0;
};

// Sends kBatches batches and one DeleteRecords request, or stops early at a crash. Returns the acknowledged work.
Promised Work(OneBroker* broker) {
  Promised done;
  for (int i = 0; i < kBatches; ++i) {
    if (i == 4) {
      const auto deletion = broker->Delete("orders", 3);
      broker->machine.Run();
      if (deletion->has_value() && (*deletion)->topics.at(0).partitions.at(0).error_code == 0) done.deleted_below = 3;
    }
    if (i == 5) broker->machine.RunFor(absl::Seconds(15));  // the first batches move into a segment
    const OneBroker::ProducePart part = broker->SendNow("orders", Batch(i));
    if (part.error_code != 0) break;
    REQUIRE(part.base_offset == 2 * i);
    ++done.batches;
  }
  return done;
}

TEST_CASE("a crash at any moment loses no acknowledged record", "[replicas]") {
  const auto survival = GENERATE(testing::Survival::kNone, testing::Survival::kRandom, testing::Survival::kAll);
  uint64_t n = 1;
  for (bool crashed = true; crashed; ++n) {
    CAPTURE(n, static_cast<int>(survival));
    OneBroker broker;
    broker.CreateTopic("orders");
    broker.machine.files.CrashAtCall(n, testing::CrashMoment::kAfter);
    const Promised done = Work(&broker);
    crashed = broker.machine.files.crashed();
    broker.machine.files.DisarmCrash();
    broker.Crash(survival);
    broker.Start();

    const int64_t start = broker.OffsetNow("orders", -2).offset;
    REQUIRE(start >= done.deleted_below);
    REQUIRE(start <= 3);
    // Resend the last acknowledged batch, and then send all later batches. None of them may be stored twice.
    for (int i = std::max(done.batches - 1, 0); i < kBatches; ++i) {
      const OneBroker::ProducePart part = broker.SendNow("orders", Batch(i));
      CHECK(part.error_code == 0);
      CHECK(part.base_offset == 2 * i);
    }
    const std::vector<std::string> values = Values(broker.ReadNow("orders", start).records);
    REQUIRE(values.back() == "5b");
    CHECK(values.size() == static_cast<size_t>(2 * kBatches - start / 2 * 2));  // a fetch returns whole batches
  }
  CHECK(n > 20);  // a workload with fewer disk calls would test too few crash points
}

}  // namespace
}  // namespace quorate::broker
