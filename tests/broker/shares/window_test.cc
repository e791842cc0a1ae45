// Deliveries are written as text: "0-4x1 7-7x2" stands for the offsets 0 to 4 at their first delivery, and 7 at its
// second.
#include "broker/shares/window.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/xoshiro.h"
#include "support/catch.h"

namespace quorate::shares {
namespace {

using enum Acknowledgement;

// A window over a log of batches with ten records each, unless a test sets others.
struct Queue {
  Queue() {
    for (int64_t first = 0; first < 300; first += 10) log.push_back({first, first + 9});
    Load({}, 0);
  }

  void Load(const wire::ShareState& state, int64_t valid_end = INT64_MAX) {
    wire::ShareState begun = state;
    begun.start_offset = std::max<int64_t>(state.start_offset, 0);
    window.emplace(begun, valid_end).Configure(settings);
  }
  [[nodiscard]] wire::ShareState Saved() const {
    wire::ShareState state;
    window->Save(&state);
    return state;
  }
  std::vector<wire::AcquiredRecords> Reserve(Holder holder, int64_t records, bool is_exact) {
    const std::optional<int64_t> from = window->NextOffset();
    return from.has_value() ? window->Reserve(holder, *from, log, {records, is_exact, 1000})
                            : std::vector<wire::AcquiredRecords>();
  }
  std::string Fetch(Holder holder, int64_t records, bool is_exact = true) {
    const std::vector<wire::AcquiredRecords> ranges = Reserve(holder, records, is_exact);
    window->Deliver(ranges, now);
    return absl::StrJoin(ranges, " ", [](std::string* out, const wire::AcquiredRecords& range) {
      absl::StrAppend(out, range.first_offset, "-", range.last_offset, "x", range.delivery_count);
    });
  }
  wire::ErrorCode Acknowledge(Holder holder, int64_t first, int64_t last, Acknowledgement type) {
    const wire::AcknowledgementBatch batch{first, last, {static_cast<int8_t>(type)}};
    return window->Acknowledge(holder, {batch}, type == kRenew, now).error;
  }
  void Pass(absl::Duration time) { window->ExpireLocks(now = now + time); }

  config::GroupSettings settings;
  std::vector<Extent> log;
  std::optional<Window> window;
  Instant now;
};

TEST_CASE("a record has one holder, and only a release brings it back") {
  Queue queue;
  CHECK(queue.Fetch(1, 4) == "0-3x1");
  CHECK(queue.Fetch(2, 4, /*is_exact=*/false) == "4-9x1");
  CHECK(queue.Acknowledge(2, 3, 4, kAccept) == wire::kInvalidRecordState);
  CHECK(queue.Acknowledge(2, 9, 10, kAccept) == wire::kInvalidRequest);
  CHECK(queue.Acknowledge(2, 5, 4, kAccept) == wire::kInvalidRequest);
  CHECK(queue.Acknowledge(1, 0, 0, kAccept) == wire::kNone);
  CHECK(queue.Acknowledge(1, 1, 1, kRelease) == wire::kNone);
  CHECK(queue.Acknowledge(1, 2, 2, kReject) == wire::kNone);
  CHECK(queue.Acknowledge(1, 0, 0, kAccept) == wire::kNone);  // a repetition, before the window
  CHECK(queue.window->start() == 1);
  queue.window->ReleaseAll(1);
  CHECK(queue.Fetch(3, 3) == "1-1x2 3-3x2 10-10x1");
}

TEST_CASE("a lock expires unless it is renewed, and a reservation neither expires nor counts") {
  Queue queue;
  CHECK(queue.Fetch(1, 2) == "0-1x1");
  const std::vector<wire::AcquiredRecords> reserved = queue.Reserve(2, 1, true);
  queue.Pass(queue.settings.lock_duration / 2);
  CHECK(queue.Acknowledge(1, 1, 1, kRenew) == wire::kNone);
  queue.Pass(queue.settings.lock_duration / 2);
  CHECK(queue.Acknowledge(1, 0, 0, kAccept) == wire::kInvalidRecordState);
  CHECK(queue.Fetch(3, 2) == "0-0x2 3-3x1");
  queue.window->Cancel(reserved);
  CHECK(queue.Fetch(3, 1) == "2-2x1");
  CHECK(queue.Acknowledge(1, 1, 1, kAccept) == wire::kNone);
}

TEST_CASE("records that keep failing come in smaller parts, and end at the limit") {
  Queue queue;
  queue.log.resize(1);
  std::vector<std::string> deliveries;
  for (int i = 0; i < 6; ++i) {
    deliveries.push_back(queue.Fetch(1, 100));
    queue.window->ReleaseAll(1);
  }
  CHECK(absl::StrJoin(deliveries, ", ") == "0-9x1, 0-9x2, 0-9x3, 0-4x4, 0-0x5, 1-1x5");
  CHECK(queue.window->start() == 2);
  CHECK(queue.window->TakeTally().exhausted == 2);
}

TEST_CASE("the oldest unfinished record bounds the window") {
  Queue queue;
  queue.settings.record_locks_max = 100;
  queue.Load({});
  CHECK(queue.Fetch(1, 1000) == "0-99x1");
  CHECK(queue.Acknowledge(1, 1, 99, kAccept) == wire::kNone);
  CHECK(queue.Fetch(1, 1000).empty());
  CHECK(queue.Acknowledge(1, 0, 0, kAccept) == wire::kNone);
  CHECK(queue.Fetch(1, 1000) == "100-199x1");
}

TEST_CASE("gaps, markers and deleted records are never delivered") {
  Queue queue;
  queue.log = {{5, 6}, {7, 7, false}, {1'000'000, 1'000'001}};
  CHECK(queue.Fetch(1, 10) == "5-6x1");
  CHECK(queue.Acknowledge(1, 5, 6, kRelease) == wire::kNone);
  queue.window->SkipTo(6);
  CHECK(queue.Fetch(1, 1) == "6-6x2");
  CHECK(queue.Acknowledge(1, 6, 6, kAccept) == wire::kNone);
  CHECK(queue.Fetch(1, 10) == "1000000-1000001x1");
}

TEST_CASE("offsets that the log has lost are delivered anew") {
  Queue queue;
  CHECK(queue.Fetch(1, 30) == "0-29x1");
  CHECK(queue.Acknowledge(1, 1, 29, kAccept) == wire::kNone);
  queue.Load(queue.Saved(), /*valid_end=*/20);
  CHECK(queue.Fetch(1, 3) == "0-0x1 20-21x1");
}

TEST_CASE("a window that is saved and loaded at any step delivers each record until it is finished") {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    INFO("seed " << seed);
    Xoshiro random(seed);
    Queue queue;
    queue.settings.record_locks_max = 100;
    queue.Load({});
    std::vector<int> failures(300);
    std::vector<bool> is_finished(300);
    for (int step = 0; step < 100'000 && queue.window->start() < 300; ++step) {
      const auto wanted = static_cast<int64_t>(1 + random.Below(20));
      const auto ranges = queue.Reserve(1, wanted, random.Below(2) == 0);
      queue.window->Deliver(ranges, queue.now);
      for (const wire::AcquiredRecords& range : ranges) {
        for (int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
          const auto index = static_cast<size_t>(offset);
          REQUIRE(!is_finished[index]);
          REQUIRE(range.delivery_count == failures[index] + 1);
          if (random.Below(5) == 0) continue;  // held until the next load
          const Acknowledgement type = random.Below(2) == 0 ? kRelease : kAccept;
          REQUIRE(queue.Acknowledge(1, offset, offset, type) == wire::kNone);
          is_finished[index] = type == kAccept || ++failures[index] == queue.settings.delivery_count_limit;
        }
      }
      if (random.Below(4) == 0) queue.Load(DecodeStateValue(EncodeStateValue(queue.Saved(), 0)).value());
    }
    CHECK(std::ranges::count(is_finished, true) == 300);
  }
}

}  // namespace
}  // namespace quorate::shares
