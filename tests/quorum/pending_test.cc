#include "quorum/pending.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "quorate/status.h"
#include "quorum/writes/calls.h"
#include "quorum/writes/pending_reads.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

Instant At(int64_t ms) { return Instant::FromNanos(ms * 1'000'000); }

struct Call {
  std::optional<absl::StatusOr<Proposed>> result;
  int runs = 0;
};

ProposalWaiterPtr MakeWaiter(Call* call, int64_t deadline_ms, size_t bytes = 10) {
  auto waiter = std::make_shared<ProposalWaiter>();
  waiter->records = {"x"};
  waiter->record_count = 1;
  waiter->bytes = bytes;
  waiter->deadline = At(deadline_ms);
  waiter->done = [call](absl::StatusOr<Proposed> result) {
    call->result = std::move(result);
    ++call->runs;
  };
  return waiter;
}

TEST_CASE("a waiter completes once, whoever comes first (I-24)", "[quorum][pending]") {
  Call call;
  ProposalWaiterPtr waiter = MakeWaiter(&call, 10);
  CHECK(waiter->Complete(Proposed{}));
  CHECK_FALSE(waiter->Complete(absl::InternalError("late")));
  CHECK(call.runs == 1);
  CHECK(call.result->ok());
}

TEST_CASE("the queue is bounded in bytes, and says so", "[quorum][pending]") {
  PendingProposals pending;
  Call first, second;
  REQUIRE(pending.Add(MakeWaiter(&first, 10, 60), 100).ok());
  const absl::Status full = pending.Add(MakeWaiter(&second, 10, 60), 100);
  CHECK(ReasonOf(full) == Reason::kOverloaded);
  CHECK(OutcomeOf(full) == Outcome::kNotApplied);
  // What is committed makes room.
  for (ProposalWaiterPtr& waiter : pending.TakeQueued(1000)) {
    waiter->base_offset = Offset(5);
    pending.AddAppended(std::move(waiter));
  }
  CHECK_FALSE(pending.Add(MakeWaiter(&second, 10, 60), 100).ok());
  CHECK(pending.CommitBelow(Offset(5)).empty());
  CHECK(pending.CommitBelow(Offset(6)).size() == 1);
  CHECK(pending.Add(MakeWaiter(&second, 10, 60), 100).ok());
}

TEST_CASE("a proposal that expires in the queue is not applied, one in the log is unknown (M-31)",
          "[quorum][pending]") {
  PendingProposals pending;
  Call queued, appended, later;
  REQUIRE(pending.Add(MakeWaiter(&appended, 10), 1000).ok());
  for (ProposalWaiterPtr& waiter : pending.TakeQueued(1000)) {
    waiter->base_offset = Offset(0);
    pending.AddAppended(std::move(waiter));
  }
  REQUIRE(pending.Add(MakeWaiter(&queued, 10), 1000).ok());
  REQUIRE(pending.Add(MakeWaiter(&later, 20), 1000).ok());
  CHECK(pending.NextDeadline() == At(10));
  pending.Expire(At(9));
  CHECK(queued.runs + appended.runs == 0);
  pending.Expire(At(10));
  CHECK(OutcomeOf(queued.result->status()) == Outcome::kNotApplied);
  CHECK(OutcomeOf(appended.result->status()) == Outcome::kUnknown);
  CHECK(later.runs == 0);
  // The expired one is gone from the queue: it can't be appended after all.
  CHECK(pending.TakeQueued(1000).size() == 1);
}

TEST_CASE("batches take whole proposals, at least one", "[quorum][pending]") {
  PendingProposals pending;
  Call call;
  for (int i = 0; i < 3; ++i) REQUIRE(pending.Add(MakeWaiter(&call, 10, 60), 1000).ok());
  CHECK(pending.TakeQueued(100).size() == 1);
  CHECK(pending.TakeQueued(10).size() == 1);
  CHECK(pending.queued_records() == 1);
  CHECK(pending.queued_bytes() == 60);
}

struct Reads {
  void Add(int64_t deadline_ms) {
    ends.emplace_back();
    table.Add(At(deadline_ms), [this, i = ends.size() - 1](absl::StatusOr<Offset> r) { ends[i] = std::move(r); });
  }
  [[nodiscard]] int ended() const {
    return static_cast<int>(std::count_if(ends.begin(), ends.end(), [](const auto& end) { return end.has_value(); }));
  }
  PendingReads table;
  std::vector<std::optional<absl::StatusOr<Offset>>> ends;
};

TEST_CASE("a read waits for its offset to be applied", "[quorum][pending]") {
  Reads reads;
  reads.Add(100);
  CHECK(reads.table.WantsProbe(At(0)));
  const uint64_t probe = reads.table.BeginProbe(At(0));
  CHECK_FALSE(reads.table.WantsProbe(At(0)));
  reads.table.CompleteUpTo(Offset(50));
  CHECK(reads.ended() == 0);  // not confirmed yet
  reads.table.Confirmed(probe, Offset(60), At(0));
  reads.table.CompleteUpTo(Offset(59));
  CHECK(reads.ended() == 0);
  reads.table.CompleteUpTo(Offset(61));
  REQUIRE(reads.ended() == 1);
  CHECK(*reads.ends[0].value() == Offset(61));
  CHECK(reads.table.NextDeadline().is_infinite());
}

TEST_CASE("a late read says whether it waited for the voters or for the state machine", "[quorum][pending]") {
  Reads reads;
  reads.Add(100);
  reads.table.Confirmed(reads.table.BeginProbe(At(0)), Offset(60), At(0));
  reads.Add(100);
  reads.table.Expire(At(100), 2);
  REQUIRE(reads.ended() == 2);
  CHECK_THAT(reads.ends[0].value().status().ToString(), matchers::Contains("state machine"));
  CHECK_THAT(reads.ends[1].value().status().ToString(), matchers::Contains("majority"));
}

TEST_CASE("a probe stands for the reads that came before it, and for no others (M-28)", "[quorum][pending]") {
  Reads reads;
  reads.Add(100);
  reads.Add(100);
  const uint64_t first = reads.table.BeginProbe(At(0));
  CHECK_FALSE(reads.table.WantsProbe(At(0)));
  reads.Add(100);
  CHECK(reads.table.WantsProbe(At(1)));
  const uint64_t second = reads.table.BeginProbe(At(0));
  reads.table.Confirmed(first, Offset(10), At(0));
  reads.table.CompleteUpTo(Offset(10));
  CHECK(reads.ended() == 2);
  reads.table.Confirmed(second, Offset(10), At(0));
  reads.table.CompleteUpTo(Offset(10));
  CHECK(reads.ended() == 3);
}

TEST_CASE("few probes are under way, and who comes meanwhile has the next one", "[quorum][pending]") {
  Reads reads;
  std::vector<uint64_t> probes;
  for (int i = 0; i < 100; ++i) {
    reads.Add(1000);
    if (reads.table.WantsProbe(At(1))) probes.push_back(reads.table.BeginProbe(At(0)));
  }
  CHECK(probes.size() < 50);
  CHECK(reads.table.NextDeadline() == At(1000));  // there is nothing to do before one of them ends
  reads.table.Confirmed(probes.front(), Offset(1), At(0));
  REQUIRE(reads.table.WantsProbe(At(1)));
  reads.table.Confirmed(reads.table.BeginProbe(At(0)), Offset(1), At(0));
  reads.table.CompleteUpTo(Offset(1));
  CHECK(reads.ended() == 100);
}

TEST_CASE("overlapping probes are spread over the round trip", "[quorum][pending]") {
  Reads reads;
  reads.Add(1000);
  reads.table.Confirmed(reads.table.BeginProbe(At(0)), Offset(1), At(80));
  reads.Add(1000);
  REQUIRE(reads.table.WantsProbe(At(80)));
  const uint64_t probe = reads.table.BeginProbe(At(80));
  reads.Add(1000);
  CHECK_FALSE(reads.table.WantsProbe(At(89)));
  CHECK(reads.table.NextDeadline() == At(90));
  reads.table.Confirmed(probe, Offset(1), At(81));
  CHECK(reads.table.WantsProbe(At(81)));
}

TEST_CASE("a later confirmation serves those that still wait for an earlier one", "[quorum][pending]") {
  Reads reads;
  reads.Add(100);
  reads.table.Confirmed(reads.table.BeginProbe(At(0)), Offset(1'000'000),
                        At(0));  // from a leader that lost a bit (F-N17)
  reads.Add(100);
  reads.table.Confirmed(reads.table.BeginProbe(At(0)), Offset(7), At(0));
  CHECK_FALSE(reads.table.CompleteUpTo(Offset(7)));
  CHECK(reads.ended() == 2);
}

TEST_CASE("a read that nobody confirms says why when its deadline passes", "[quorum][pending]") {
  Reads reads;
  reads.Add(100);
  const uint64_t probe = reads.table.BeginProbe(At(0));
  reads.table.Refused(probe, At(20), MakeError(Reason::kNoLeader, Outcome::kNotApplied, "nobody leads"));
  CHECK(reads.table.NextDeadline() == At(20));
  CHECK_FALSE(reads.table.WantsProbe(At(19)));
  CHECK(reads.table.WantsProbe(At(20)));
  reads.table.Expire(At(99));
  CHECK(reads.ended() == 0);
  reads.table.Expire(At(100));
  REQUIRE(reads.ended() == 1);
  CHECK(ReasonOf(reads.ends[0]->status()) == Reason::kDeadlineExceeded);
  CHECK(reads.ends[0]->status().message().find("nobody leads") != absl::string_view::npos);
  reads.table.Confirmed(probe, Offset(1), At(0));  // late: forgotten
  reads.table.CompleteUpTo(Offset(10));
}

TEST_CASE("reads that end together end a few at a time", "[quorum][pending]") {
  Reads reads;
  for (int i = 0; i < 10; ++i) reads.Add(100 + i % 2);
  reads.table.Expire(At(100), 3);
  CHECK(reads.ended() == 3);
  CHECK(reads.table.NextDeadline() <= At(100));
  reads.table.Confirmed(reads.table.BeginProbe(At(0)), Offset(5), At(0));
  CHECK(reads.table.CompleteUpTo(Offset(5), 3));
  CHECK(reads.ended() == 6);
  reads.table.FailAll(absl::CancelledError("end"));
  CHECK(reads.table.FinishSome(3));
  CHECK_FALSE(reads.table.FinishSome(3));
  CHECK(reads.ended() == 10);
  CHECK(reads.table.NextDeadline().is_infinite());
}

TEST_CASE("proposals whose leadership is over end a few at a time, and count no more", "[quorum][pending]") {
  PendingProposals pending;
  Call calls[6];
  for (int i = 0; i < 3; ++i) REQUIRE(pending.Add(MakeWaiter(&calls[i], 10 + i, 30), 100).ok());
  for (ProposalWaiterPtr& waiter : pending.TakeQueued(60)) {
    waiter->base_offset = Offset(1);
    pending.AddAppended(std::move(waiter));
  }
  pending.Fail(absl::AbortedError("queued"), absl::UnknownError("appended"));
  CHECK(pending.empty());
  CHECK(pending.queued_records() == 0);
  REQUIRE(pending.Add(MakeWaiter(&calls[3], 20, 100), 100).ok());
  CHECK(pending.FinishSome(1));
  CHECK(calls[0].result->status() == absl::UnknownError("appended"));
  pending.Expire(At(12));  // they may still be late first
  CHECK(ReasonOf(calls[1].result->status()) == Reason::kDeadlineExceeded);
  CHECK(ReasonOf(calls[2].result->status()) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(calls[2].result->status()) == Outcome::kNotApplied);
  CHECK_FALSE(pending.FinishSome(5));
  CHECK(calls[1].runs + calls[2].runs == 2);
  CHECK(calls[3].runs == 0);
  CHECK(pending.queued_bytes() == 100);
}

TEST_CASE("a call ends once: by its result, its deadline or the end of all (I-24)", "[quorum][pending]") {
  PendingCalls calls;
  std::vector<absl::Status> ends[3];
  uint64_t ids[3];
  for (int i = 0; i < 3; ++i) {
    CallDone done = [&ends, i](absl::Status status) { ends[i].push_back(std::move(status)); };
    const absl::StatusOr<uint64_t> id = calls.Add(At(10 * (i + 1)), &done);
    REQUIRE(id.ok());
    ids[i] = *id;
  }
  CHECK(calls.NextDeadline() == At(10));
  calls.Complete(ids[1], absl::OkStatus());
  calls.Complete(ids[1], absl::InternalError("late"));
  calls.Expire(At(10), absl::DeadlineExceededError("x"));
  calls.Complete(ids[0], absl::OkStatus());
  CHECK(calls.NextDeadline() == At(30));
  calls.FailAll(absl::CancelledError("end"));
  CHECK(calls.empty());
  CHECK(calls.NextDeadline().is_infinite());
  CHECK(ends[0] == std::vector<absl::Status>{absl::DeadlineExceededError("x")});
  CHECK(ends[1] == std::vector<absl::Status>{absl::OkStatus()});
  CHECK(ends[2] == std::vector<absl::Status>{absl::CancelledError("end")});
}

TEST_CASE("the table of calls is bounded, and a call that it refuses keeps its callback (I-25)", "[quorum][pending]") {
  PendingCalls calls;
  int ended = 0;
  for (size_t i = 0; i < PendingCalls::kCallsMax; ++i) {
    CallDone done = [&](absl::Status) { ++ended; };
    REQUIRE(calls.Add(At(1), &done).ok());
  }
  CallDone one_more = [&](absl::Status) { ended += 1000; };
  CHECK(ReasonOf(calls.Add(At(1), &one_more).status()) == Reason::kOverloaded);
  std::move(one_more)(absl::OkStatus());
  calls.Expire(At(1), absl::InternalError("late"));
  CHECK(ended == static_cast<int>(PendingCalls::kCallsMax) + 1000);
}

}  // namespace
}  // namespace quorate::quorum
