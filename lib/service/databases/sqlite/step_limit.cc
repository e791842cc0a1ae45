#include "service/databases/sqlite/step_limit.h"

#include <algorithm>
#include <cstdlib>

#include "absl/cleanup/cleanup.h"
#include "service/databases/sqlite/trial.h"

namespace quorate::databases {
namespace {

// Members of different releases apply one log, so this is part of the format.
constexpr int kTicksPerStepLimit = 1000;
// A virtual table takes some dozens of steps to connect and to fill its caches, in a handful of statements. Each of
// those can also pass one more multiple of the period.
constexpr int kConnectingStepsMax = 5000;
constexpr int kConnectingStatementsMax = 100;

}  // namespace

StepLimit::StepLimit(sqlite3* db, SqlScope* scope, int32_t steps_max)
    : db_(db), scope_(scope), period_(steps_max > 0 ? std::max(steps_max / kTicksPerStepLimit, 1) : 0) {
  if (period_ == 0) return;
  if (scope->counts_roughly) margin_ = kConnectingStatementsMax + kConnectingStepsMax / period_;
  // Inner statements stay prepared, and their counters would carry over from earlier records and reads.
  for (sqlite3_stmt* kept = sqlite3_next_stmt(db, nullptr); kept != nullptr; kept = sqlite3_next_stmt(db, kept)) {
    sqlite3_stmt_status(kept, SQLITE_STMTSTATUS_VM_STEP, 1);
  }
}

StepLimit::~StepLimit() {
  if (std::abs(ticks_ - kTicksPerStepLimit) < margin_) scope_->is_count_close = true;
}

void StepLimit::Count(absl::FunctionRef<void()> run) {
  if (period_ == 0) return run();
  const auto tick = [](void* self) {
    auto& limit = *static_cast<StepLimit*>(self);
    if (!SqlTrial::CheckRunning().ok()) return 1;
    if (!limit.scope_->counts_steps || ++limit.ticks_ < kTicksPerStepLimit + limit.margin_) return 0;
    limit.scope_->Refuse("the SQL takes more than client_steps_max steps");
    return 1;
  };
  sqlite3_progress_handler(db_, period_, tick, this);
  const absl::Cleanup unlimit = [&] { SqlTrial::WatchSteps(db_); };
  run();
}

}  // namespace quorate::databases
