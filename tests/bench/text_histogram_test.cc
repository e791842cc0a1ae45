// The histograms that bench/election draws in a terminal.
#include "support/text_histogram.h"

#include <limits>
#include <string>

#include "support/catch.h"

namespace quorate::bench {
namespace {

TEST_CASE("a text histogram scales its bars to the fullest bin, and skips empty bins") {
  CHECK(TextHistograms({{"hang", {580, 138, 500, 599.9, 590, 600, 602}}}) ==
        "hang\n"
        "    120 -   150  ########## 1\n"
        "       ...\n"
        "    500 -   600  ######################################## 4\n"
        "    600 -   800  #################### 2\n");
}

TEST_CASE("a text histogram takes no trials, times of zero, and infinite times") {
  CHECK(TextHistograms({{"none", {}}, {"odd", {0, std::numeric_limits<double>::infinity()}}}) ==
        "none\n"
        "odd\n"
        "      0 -   0.1  ######################################## 1\n");
}

}  // namespace
}  // namespace quorate::bench
