#include "multiraft/budgets/turns.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/catch.h"
#include "testing/simulator/machine.h"
#include "testing/simulator/scheduler.h"

namespace quorate::multiraft {
namespace {

TEST_CASE("Turns keep to their capacity, and pass stuck ones one at a time", "[multiraft]") {
  testing::simulator::Scheduler scheduler(1);
  testing::simulator::Machine machine(&scheduler, 0, 1, {});
  const std::unique_ptr<Executor> executor = machine.executors()->MakeSerial("");
  Turns turns(executor.get(), {[] { return uint64_t{20}; }, [] { return uint64_t{10}; }, absl::Seconds(3)});
  std::vector<std::shared_ptr<quorum::Share>> shares;
  const auto begun = [&] {
    while (scheduler.RunNext(scheduler.now() + absl::Seconds(1))) {
    }
    return shares.size();
  };
  for (int i = 0; i < 9; ++i)
    turns.Await([&](std::shared_ptr<quorum::Share> share) { shares.push_back(std::move(share)); });
  REQUIRE(begun() == 2);
  shares[0]->Resize(1);
  REQUIRE(begun() == 3);

  turns.Tick(absl::Seconds(2));
  turns.Progressed();
  turns.Tick(absl::Seconds(2));
  REQUIRE(begun() == 3);
  turns.Tick(absl::Seconds(1));
  REQUIRE(begun() == 4);
  shares[3].reset();
  REQUIRE(begun() == 5);

  // Once the stuck ones have ended, the capacity applies again.
  shares.clear();
  CHECK(begun() == 2);
  turns.Stop();
  shares.clear();
  CHECK(begun() == 0);
}

TEST_CASE("Urgent groups get every other turn", "[multiraft]") {
  testing::simulator::Scheduler scheduler(1);
  testing::simulator::Machine machine(&scheduler, 0, 1, {});
  const std::unique_ptr<Executor> executor = machine.executors()->MakeSerial("");
  Turns turns(executor.get(), {[] { return uint64_t{1}; }});
  std::string order;
  for (const char name : std::string("abcdXYZ"))
    turns.Await([&order, name](const std::shared_ptr<quorum::Share>&) { order += name; }, name < 'a');
  while (scheduler.RunNext(scheduler.now() + absl::Seconds(1))) {
  }
  CHECK(order == "XaYbZcd");
}

}  // namespace
}  // namespace quorate::multiraft
