#include "quorum/state/readers/readers.h"

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/status.h"

namespace quorate::quorum {

Readers::Readers(const QuorumDependencies& dependencies, ReaderPool* shared, const std::atomic<bool>* abandoned,
                 ApplicationCaller call, std::function<ProblemList&()> problems,
                 std::function<void(Ineligibility, bool)> set_ineligible)
    : clock_(dependencies.clock),
      database_(dependencies.disk_state_machine),
      abandoned_(abandoned),
      call_(std::move(call)),
      problems_(std::move(problems)),
      set_ineligible_(std::move(set_ineligible)),
      own_(shared == nullptr ? std::make_unique<ReaderPool>(dependencies.executors, kReadersOfTenantMax) : nullptr),
      pool_(shared == nullptr ? *own_ : *shared) {}

void Readers::RunQuery(DeferredAnswer work, absl::Duration timeout, DeferredDone done) {
  if (!done) done = [](const absl::StatusOr<std::string>&) {};
  if (work && timeout > absl::ZeroDuration() && timeout != absl::InfiniteDuration())
    return pool_.Run(tenant_, {std::move(work), std::move(done), clock_->Now() + timeout});
  call_("a deferred answer's completion", [&] {
    work = nullptr;
    std::exchange(done, nullptr)(MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                                           "a deferred answer needs a function, and a positive and finite timeout"));
  });
}

void Readers::RunDigest(DeferredAnswer work, DeferredDone done) {
  pool_.Run(tenant_, {.work = std::move(work), .done = std::move(done), .is_digest = true});
}

void Readers::RevokeViews(const absl::Status& cause) {
  if (!is_closed_) Revoke(cause);
}

void Readers::Revoke(const absl::Status& cause) {
  if (database_ == nullptr) return;
  call_("the state machine's RevokeDatabaseViews", [&] {
    if (!*abandoned_) database_->RevokeDatabaseViews(cause);
  });
}

// A revocation also ends the views of healthy readers, so it waits until no other job can run.
void Readers::ReportTrouble() {
  RelockableLock lock(reporting_);
  const ReaderPool::Trouble trouble = pool_.TroubleOf(tenant_);
  if (trouble.is_overloaded) {
    problems_().Raise(MakeProblem("overloaded", "deferred queries arrive faster than this replica answers them"),
                      "readers");
  } else {
    problems_().Clear("overloaded", "readers");
  }
  if (std::exchange(all_hang_, trouble.hold_all_readers) != trouble.hold_all_readers)
    set_ineligible_(Ineligibility::kReadersHang, all_hang_);
  if (trouble.hanging_jobs == 0) return problems_().Clear("readers_hang");
  problems_().Raise(MakeProblem(trouble.hold_all_readers ? "readers_hang/all" : "readers_hang",
                                absl::StrCat("deferred answers that still run ", absl::FormatDuration(kReaderPatience),
                                             " after their deadline: ", trouble.hanging_jobs,
                                             trouble.hold_all_readers ? ". No reader thread is left" : "")));
  lock.Unlock();
  if (!trouble.hold_all_readers) return;
  RevokeViews(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                        "all views were revoked, because queries without a caller held all reader threads; try again"));
}

void Readers::NoteSupply(bool has_reader) {
  if (lacked_reader_.exchange(!has_reader) || !has_reader) set_ineligible_(Ineligibility::kNoReader, !has_reader);
}

void Readers::Close() {
  is_closed_ = true;
  if (pool_.Close(tenant_)) Revoke(ReadersClosed());
}

void Readers::WhenIdle(Task task) {
  Close();
  pool_.WhenIdle(tenant_, std::move(task));
}

void Readers::Join() {
  Close();
  pool_.Join(tenant_);
}

}  // namespace quorate::quorum
