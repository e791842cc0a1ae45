// Lets a test decide when the reads of lagging readers run.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_HELD_FAR_LANES_H_
#define QUORATE_TESTS_BROKER_JOURNAL_HELD_FAR_LANES_H_

#include <memory>
#include <utility>

#include "absl/strings/string_view.h"
#include "broker/journal/fixtures.h"

namespace quorate::journal {

// The journal uses separate executors, the "far lanes", for readers that lag far behind. This factory holds the tasks
// of those executors until the test runs them.
class HeldFarLanes final : public ExecutorFactory {
 public:
  explicit HeldFarLanes(Machine* machine) : held(&machine->clock), others_(&machine->executors) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    const bool is_far = name == "quorate-read" && std::exchange(has_near_lane_, true);
    return is_far ? far_.MakeSerial(name) : others_->MakeSerial(name);
  }

  testing::ManualExecutor held;

 private:
  testing::ManualExecutorFactory far_{&held};
  ExecutorFactory* const others_;
  bool has_near_lane_ = false;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_HELD_FAR_LANES_H_
