// Several threads share one bundle.
#include "multiraft/links/receive_crew.h"

#include <atomic>

#include "quorate/system.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::multiraft {
namespace {

TEST_CASE("A large bundle's shares run at once, and each group is in one of them", "[multiraft]") {
  ReceiveCrew crew(ThreadExecutorFactory(), 3);
  const bool is_large = GENERATE(false, true);
  const size_t shares = is_large ? 3 : 1;
  std::atomic<size_t> begun{0};
  std::atomic<uint64_t> groups{0};
  crew.Run(is_large ? 1u << 20 : 200, [&](ReceiveCrew::Share share) {
    ++begun;
    if (!testing::WaitUntil([&] { return begun == shares; }, absl::Seconds(60))) return;
    for (uint64_t group = 0; group < 16; ++group) {
      if (share.Has(ClusterId(Uuid(7, group)))) groups += uint64_t{1} << group;
    }
  });
  CHECK(begun == shares);
  CHECK(groups == 0xffff);
}

}  // namespace
}  // namespace quorate::multiraft
