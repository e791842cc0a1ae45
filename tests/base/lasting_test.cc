#include <string>
#include <vector>

#include "base/lasting_condition.h"
#include "support/catch.h"

namespace quorate {
namespace {

Instant At(double seconds) { return Instant::FromNanos(static_cast<int64_t>(seconds * 1e9)); }

struct Told {
  void Holds(double at) {
    condition.Holds(At(at), [this](absl::string_view lasts) { lines.push_back("holds" + std::string(lasts)); });
  }
  void Ends(double at) {
    condition.Ends(At(at), [this](absl::string_view lasts) { lines.push_back("ends" + std::string(lasts)); });
  }
  LastingCondition condition;
  std::vector<std::string> lines;
};

TEST_CASE("a condition is logged when it begins, once a minute while it lasts, and when it ends", "[base][lasting]") {
  Told told;
  told.Ends(1);  // the condition never began, so nothing is logged
  for (int i = 0; i < 650; ++i) told.Holds(10 + i * 0.2);
  told.Ends(150);
  told.Ends(151);
  CHECK(told.lines == std::vector<std::string>{"holds", "holds lasts=1m times=301", "holds lasts=2m times=601",
                                               "ends lasts=2m20s times=650"});
}

TEST_CASE("a condition that keeps coming and going is also logged only once a minute", "[base][lasting]") {
  Told told;
  for (int i = 0; i < 100; ++i) {
    told.Holds(i);
    told.Ends(i + 0.5);
  }
  CHECK(told.lines ==
        std::vector<std::string>{"holds", "ends lasts=500ms", "holds lasts=1m times=61", "ends lasts=1m0.5s times=61"});
  told.lines.clear();
  told.Holds(1000);  // after a long gap, the condition is logged as a new occurrence
  CHECK(told.lines == std::vector<std::string>{"holds"});
}

}  // namespace
}  // namespace quorate
