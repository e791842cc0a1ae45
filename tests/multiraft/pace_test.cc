#include "multiraft/overload/pace.h"

#include "support/catch.h"

namespace quorate::multiraft {
namespace {

constexpr absl::Duration kBeat = absl::Milliseconds(100);

TEST_CASE("the cores' time slows down with the lag, and recovers") {
  Pace pace(kBeat);
  Instant now;
  const auto lost_in_ten_beats = [&](int64_t lag) {
    const absl::Duration before = pace.lost();
    for (int beat = 0; beat < 10; ++beat) pace.Beat(now = now + kBeat, lag);
    return absl::ToInt64Milliseconds(pace.lost() - before);
  };
  pace.Beat(now, 0);
  CHECK(lost_in_ten_beats(0) == 0);
  CHECK(lost_in_ten_beats(3) == 0);
  CHECK(lost_in_ten_beats(12) == 750);
  CHECK(pace.Stretch(now, now + kBeat) == now + 4 * kBeat);
  CHECK(pace.Stretch(now, now + absl::Seconds(10)) == now + absl::Seconds(12));
  CHECK(lost_in_ten_beats(100'000) == 968);
  CHECK(lost_in_ten_beats(1) == 0);
  CHECK(pace.Stretch(now, now + kBeat) == now + kBeat);
}

TEST_CASE("a frozen host loses the time of its freeze") {
  Pace pace(kBeat);
  pace.Beat(Instant(), 0);
  pace.Beat(Instant() + absl::Minutes(1), 0);
  CHECK(pace.lost() == absl::Minutes(1) - kBeat);
}

}  // namespace
}  // namespace quorate::multiraft
