#include "multiraft/health/sickness.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "multiraft/health/congestion.h"
#include "multiraft/queued_log_sink.h"
#include "support/catch.h"

namespace quorate::multiraft {
namespace {

struct Patient {
  // Returns the worst condition in that time.
  Condition Live(double seconds) {
    Condition worst = Condition::kWell;
    for (int beat = 0; beat < seconds * 10; ++beat) {
      sickness.Beat(waits, peers, [this] { return leads; });
      worst = std::max(worst, condition());
    }
    return worst;
  }
  [[nodiscard]] Condition condition() const { return sickness.vitals().condition; }

  Sickness sickness{absl::Milliseconds(100), absl::Seconds(1)};
  Sickness::Waits waits;
  std::vector<Witness> peers{2};
  bool leads = true;
};

TEST_CASE("M-171: a slow host is sick only beside two faster ones", "[multiraft][sick]") {
  Patient host;
  host.waits = {.write = absl::Seconds(3), .task = absl::Seconds(3)};
  SECTION("one peer") { host.peers.pop_back(); }
  SECTION("a slow peer") { host.peers[0].vitals = {Condition::kWell, absl::Seconds(1), absl::Seconds(1)}; }
  SECTION("a peer with a backlog elsewhere") { host.peers[0].vitals.oldest_work = absl::Milliseconds(500); }
  SECTION("a sick peer") { host.peers[0].vitals.condition = Condition::kSick; }
  CHECK(host.Live(100) == Condition::kWell);
  host.peers = std::vector<Witness>(2);
  CHECK(host.Live(1) == Condition::kWell);
  CHECK(host.Live(1) == Condition::kSick);
}

TEST_CASE("An overloaded host is sick beside peers whose threads have time", "[multiraft][sick]") {
  Patient host;
  host.waits.task = absl::Milliseconds(300);
  CHECK(host.Live(100) == Condition::kWell);
  host.waits.is_overloaded = true;
  for (Witness& peer : host.peers) peer.vitals.is_overloaded = true;
  CHECK(host.Live(100) == Condition::kWell);
  SECTION("they take all their writes") { host.peers = std::vector<Witness>(2); }
  SECTION("they refuse some, but their tasks wait far less") {
    host.waits.task = absl::Milliseconds(1500);
    for (Witness& peer : host.peers) peer.vitals.oldest_work = absl::Milliseconds(600);
  }
  CHECK(host.Live(2) == Condition::kSick);
}

TEST_CASE("M-171: a sick host withdraws once, and only if it can't hand over", "[multiraft][sick]") {
  Patient host;
  host.waits.write = absl::Seconds(3);
  REQUIRE(host.Live(2) == Condition::kSick);
  SECTION("it has handed over") { host.leads = false; }
  SECTION("it still leads") { CHECK(host.Live(5) == Condition::kWithdrawn); }
  CHECK(host.Live(100) == Condition::kSick);
}

TEST_CASE("M-171: each relapse makes a host rest longer", "[multiraft][sick]") {
  Patient host;
  for (const int rest : {10, 40, 160, 640, 640}) {
    host.waits.task = absl::Seconds(3);
    REQUIRE(host.Live(2) == Condition::kSick);
    host.waits = {};
    host.Live(rest);
    CHECK(host.condition() == Condition::kRecovering);
    host.Live(4);
    CHECK(host.condition() == Condition::kWell);
  }
}

TEST_CASE("M-171: a full link soon makes a host sick only if other links carry more", "[multiraft][sick]") {
  Patient host;
  host.peers[0] = {.link_wait = absl::Seconds(5)};
  CHECK(host.Live(100) == Condition::kWell);
  for (Witness& peer : host.peers) peer = {.link_wait = absl::Seconds(5), .link_rate = 5'000'000};
  CHECK(host.Live(20) == Condition::kWell);
  for (Witness& peer : host.peers) peer.rate_elsewhere = 20'000'000;
  CHECK(host.Live(2) == Condition::kWithdrawn);
}

TEST_CASE("M-171: a slow disk doesn't get well by being idle", "[multiraft][sick]") {
  Patient host;
  host.waits.write = absl::Seconds(3);
  REQUIRE(host.Live(2) == Condition::kSick);
  host.waits = {.last_write = absl::Seconds(3)};
  host.Live(100);
  CHECK(host.condition() == Condition::kRecovering);
  host.waits = {};
  CHECK(host.Live(1) == Condition::kWell);
}

TEST_CASE("M-176: a slow link is congested only between well hosts, which rest longer each time", "[multiraft][sick]") {
  Congestion congestion(absl::Milliseconds(100), absl::Seconds(1));
  const Witness slow{.link_wait = absl::Seconds(5), .host = NodeId(2)};
  const auto is_congested_after = [&](int seconds, const Witness& far, const Vitals& near = {}) {
    for (int beat = 0; beat < seconds * 10; ++beat) congestion.Beat(near, {far, Witness{.host = NodeId(3)}});
    return congestion.Hosts() == std::vector<NodeId>{NodeId(2)};
  };
  Witness peer = slow;
  Vitals own;
  SECTION("the peer is sick") { peer.vitals.condition = Condition::kSick; }
  SECTION("the peer is slow elsewhere") { peer.vitals.oldest_work = absl::Seconds(1); }
  SECTION("this host is slow elsewhere") { own.oldest_work = absl::Seconds(1); }
  SECTION("the link is the busiest") { peer.link_rate = 5'000'000; }
  CHECK_FALSE(is_congested_after(25, peer, own));
  for (const int rest : {10, 40, 160, 640, 640}) {
    CHECK_FALSE(congestion.wants_no_leaders());
    CHECK(is_congested_after(3, slow));
    CHECK_FALSE(is_congested_after(rest, {.host = NodeId(2)}));
    CHECK(congestion.wants_no_leaders());
    is_congested_after(3, {.host = NodeId(2)});
  }
}

TEST_CASE("M-173: a log sink that blocks or throws holds nobody up", "[multiraft][sick]") {
  struct BlockedSink final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel) const override { return true; }
    void Write(LogLevel level, absl::string_view, absl::string_view line) override {
      freed.wait();
      bytes += line.size();
      has_count = has_count || absl::StartsWith(line, "event=log_lines_dropped");
      has_error = has_error || level == LogLevel::kError;
      throw std::runtime_error("no log");
    }
    std::promise<void> free;
    std::future<void> freed = free.get_future();
    std::atomic<size_t> bytes{0};
    std::atomic<bool> has_count{false};
    std::atomic<bool> has_error{false};
  };
  const auto sink = std::make_shared<BlockedSink>();
  QueuedLogSink queued(sink);
  for (int line = 0; line < 100; ++line) queued.Write(LogLevel::kInfo, "test", std::string(100'000, 'x'));
  queued.Write(LogLevel::kError, "test", "event=halt");
  sink->free.set_value();
  for (int tries = 0; tries < 60 && !sink->has_count; ++tries) queued.Flush();
  CHECK(sink->has_count);
  CHECK(sink->has_error);
  CHECK(sink->bytes < QueuedLogSink::kBytesMax);
}

}  // namespace
}  // namespace quorate::multiraft
