// OneMutant enables one deliberately inserted bug (a mutant) on this thread until it is destroyed. The bugs exist only
// as patches in tests/mutants, so a test that uses OneMutant must link a patched copy of the module under test.
#ifndef QUORATE_TESTS_SUPPORT_ONE_MUTANT_H_
#define QUORATE_TESTS_SUPPORT_ONE_MUTANT_H_

#include "absl/strings/string_view.h"
#include "base/simulation.h"

namespace quorate::testing {

class OneMutant final : public simulation::Hooks {
 public:
  explicit OneMutant(absl::string_view bug) : bug_(bug) { simulation::hooks = this; }
  ~OneMutant() override { simulation::hooks = nullptr; }
  OneMutant(const OneMutant&) = delete;
  OneMutant& operator=(const OneMutant&) = delete;
  void Mark(absl::string_view /*name*/) override {}
  bool Buggify(absl::string_view /*site*/) override { return false; }
  [[nodiscard]] bool IsMutant(absl::string_view place) const override { return simulation::IsPlaceOf(bug_, place); }

 private:
  const absl::string_view bug_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_ONE_MUTANT_H_
