#include "net/byte_budget.h"

#include <memory>
#include <utility>

#include "support/catch.h"

namespace quorate::net {
namespace {

TEST_CASE("A reader that finds the byte budget full is called back when space is free", "[net]") {
  ByteBudget budget(100);
  BudgetShare share(&budget, 60);
  CHECK(budget.HasRoom());
  BudgetShare more(&budget, 60);
  CHECK_FALSE(budget.HasRoom());
  int woken = 0;
  const int reader = 0;
  CHECK_FALSE(budget.EnterOrWait(&reader, false, [&woken] { ++woken; }));
  BudgetShare moved = std::move(share);
  CHECK(woken == 0);
  moved = BudgetShare();
  CHECK(woken == 1);
  CHECK(budget.used() == 60);
}

TEST_CASE("Only one reader at a time may exceed the byte budget to finish a partial frame", "[net]") {
  ByteBudget budget(100);
  BudgetShare first(&budget, 50);
  BudgetShare second(&budget, 50);
  const int a = 0;
  const int b = 0;
  int woken = 0;
  CHECK(budget.EnterOrWait(&a, true, [] {}));
  CHECK(budget.EnterOrWait(&a, true, [] {}));
  CHECK_FALSE(budget.EnterOrWait(&b, true, [&woken] { ++woken; }));
  budget.Leave(&b);
  CHECK(woken == 0);
  // Reader `a` completes its frame, whose 30 bytes are held by `above`. The right to exceed the budget passes to `b`
  // only after `above` is destroyed.
  auto above = std::make_unique<BudgetShare>(&budget, 30);
  budget.EndFrame(&a, above.get());
  CHECK_FALSE(budget.EnterOrWait(&a, true, [] {}));
  CHECK(woken == 0);
  above.reset();
  CHECK(woken == 1);
  CHECK(budget.EnterOrWait(&b, true, [] {}));
  CHECK_FALSE(budget.EnterOrWait(&a, true, [&woken] { ++woken; }));
  // Reader `b` leaves without finishing its frame. It thereby gives up its right to exceed the budget, which wakes `a`.
  budget.Leave(&b);
  CHECK(woken == 2);
}

}  // namespace
}  // namespace quorate::net
