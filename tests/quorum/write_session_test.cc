// A WriteSession against a real session table, with the way between them in the test's hands.
#include "quorum/writes/write_session.h"

#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/flow/latency.h"
#include "quorum/state/gathering.h"
#include "quorum/state/session_table.h"
#include "support/catch.h"

namespace quorate::quorum::write_session_test {
namespace {

using Ends = std::map<std::string, std::string>;

struct ListedRecords final : SnapshotRecords {
  absl::StatusOr<std::optional<absl::string_view>> Next() override {
    return std::optional<absl::string_view>(all.at(next++));
  }
  std::vector<std::string> all;
  size_t next = 0;
};

// A record is the size of its result.
struct Written {
  void Add(const std::string& record, absl::Duration timeout = absl::Seconds(5), WriteTerms terms = {}) {
    auto done = [this, record](const absl::StatusOr<Proposed>& result) {
      ends[record] += result.ok() ? absl::StrCat(result->results.at(0).size())
                                  : absl::StrCat(quorate::ToString(ReasonOf(result.status())), " ",
                                                 quorate::ToString(OutcomeOf(result.status())));
    };
    session.Add({{record}, record.size(), terms, timeout, now + timeout, done});
  }
  SessionProposal Next() { return session.Next(now, /*would_wait=*/false).value(); }
  absl::StatusOr<Proposed> Apply(const SessionProposal& proposal) {
    Proposed proposed{end, Epoch(1)};
    end += 1000;
    if (proposal.id.opens_session()) {
      const Offset number = proposed.base_offset + (gathers ? int64_t{1} << kGatheringBit : 0);
      table.Open({Epoch(1), number}, proposed.base_offset, 10);
      return Proposed{number, Epoch(1)};
    }
    if (auto known = table.Admit(proposal.id, proposed.base_offset)) return *known;
    for (const absl::string_view record : proposal.records)
      proposed.results.emplace_back(std::stoul(std::string(record)), 'r');
    applied += proposal.records.size();
    table.Remember(proposal.id, proposed);
    return proposed;
  }
  void Refuse(const SessionProposal& proposal, Reason reason, Outcome outcome) {
    session.OnResult(now, proposal.ticket, MakeError(reason, outcome, "scripted"));
  }
  // Returns the sizes of the proposals. None has its result before all that are due have left.
  std::vector<size_t> Serve() {
    session.Expire(now, [](absl::Duration) { return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "late"); });
    std::vector<size_t> sizes;
    while (session.IsGathering()) {
      std::vector<SessionProposal> due;
      while (session.IsGathering()) due.push_back(Next());
      for (const SessionProposal& proposal : due) {
        sizes.push_back(proposal.records.size());
        session.OnResult(now, proposal.ticket, Apply(proposal));
      }
    }
    for (auto& [write, result] : session.TakeEnded()) std::move(write.done)(result);
    return sizes;
  }
  std::vector<size_t> Burst(int writes) {
    for (int i = 0; i < writes; ++i) Add("0");
    std::vector<size_t> sizes = Serve();
    ends.clear();
    applied = 0;
    return sizes;
  }

  Instant now = Instant::FromNanos(0) + absl::Hours(1);
  WriteSession session;
  SessionTable table;
  bool gathers = true;
  Offset end{1};
  size_t applied = 0;
  Ends ends;
};

TEST_CASE_METHOD(Written, "A proposal holds only a part of what has lately succeeded in a second", "[quorum]") {
  CHECK(Burst(160).at(1) == 2);
  CHECK(Burst(4000).at(0) == 12);
  CHECK(Burst(4000).at(0) == 256);
  now = now + absl::Seconds(2);
  CHECK(Burst(4000).at(0) == 2);
}

TEST_CASE_METHOD(Written, "Only writes with equal terms share a proposal, and they wait only if it would", "[quorum]") {
  Burst(80);
  for (const WriteTerms& terms : std::vector<WriteTerms>{{}, {}, {1}, {1}, {1}, {1, true}})
    Add("1", absl::Seconds(5), terms);
  CHECK(!session.HasNext(/*would_wait=*/true));
  CHECK((Serve() == std::vector<size_t>{2, 3, 1}));
}

TEST_CASE_METHOD(Written, "A small proposal waits for the one before it only while proposals queue", "[quorum]") {
  Burst(4000);
  Latency far;
  Latency crowded;
  for (const int millis : {150, 150, 900, 150}) far.Note(now, now + absl::Milliseconds(millis));
  for (const int millis : {1, 11, 21}) crowded.Note(now, now + absl::Milliseconds(millis));
  Add("1");
  CHECK(session.BusyUntil(crowded.queueing()) <= now);
  Next();
  Add("2");
  CHECK(session.BusyUntil(far.queueing()) <= now);
  CHECK(session.BusyUntil(crowded.queueing()) == now + absl::Milliseconds(30));
  CHECK(session.BusyUntil(absl::Seconds(2)) == now + absl::Milliseconds(100));
  for (int i = 0; i < 16; ++i) Add("3");
  CHECK(session.BusyUntil(crowded.queueing()) <= now);
}

TEST_CASE("A way that has become longer soon stops passing for a queue", "[quorum]") {
  Latency latency;
  Instant now = Instant() + absl::Hours(1);
  const auto call = [&](absl::Duration took) {
    latency.Note(now, now + took);
    now = now + took;
  };
  call(absl::Milliseconds(1));
  for (int i = 0; i < 2; ++i) call(absl::Milliseconds(100));
  CHECK(latency.queueing() == absl::Milliseconds(99));
  for (const Instant end = now + 2 * Latency::kPeriod; now < end;) call(absl::Milliseconds(100));
  CHECK(latency.queueing() == absl::ZeroDuration());
}

TEST_CASE_METHOD(Written, "A plain session gathers nothing", "[quorum]") {
  gathers = false;
  CHECK(Burst(80).size() == 81);
}

TEST_CASE_METHOD(Written, "Gathered writes keep their own deadlines", "[quorum]") {
  Burst(80);
  Add("1", absl::Seconds(1));
  Add("2", absl::Seconds(9));
  const SessionProposal both = Next();
  REQUIRE(both.deadline == now + absl::Seconds(1));
  now = both.deadline;
  const Outcome outcome = GENERATE(Outcome::kNotApplied, Outcome::kUnknown);
  if (outcome == Outcome::kUnknown) REQUIRE(Apply(both).ok());
  Refuse(both, Reason::kDeadlineExceeded, outcome);
  Serve();
  CHECK((ends == Ends{{"1", absl::StrCat("deadline_exceeded ", quorate::ToString(outcome))}, {"2", "2"}}));
  CHECK(applied == (outcome == Outcome::kUnknown ? 2U : 1U));
  CHECK(session.empty());
}

TEST_CASE_METHOD(Written, "M-110: a refused proposal in doubt is split only once it can't apply", "[quorum]") {
  Burst(80);
  for (const char* record : {"1", "2"}) Add(record);
  SessionProposal copy = Next();
  copy.records = {"1", "2"};
  if (GENERATE(false, true)) REQUIRE(Apply(copy).ok());
  Refuse(copy, Reason::kInvalidArgument, Outcome::kUnknown);
  const SessionProposal inquiry = Next();
  session.OnResult(now, inquiry.ticket, Apply(inquiry));
  Apply(copy).IgnoreError();
  Serve();
  CHECK((ends == Ends{{"1", "1"}, {"2", "2"}}));
  CHECK(applied == 2);
}

TEST_CASE_METHOD(Written, "Each gathered write has the limit on results to itself, also after a snapshot", "[quorum]") {
  Burst(160);
  Ends expected = {{"2000000", "too_large unknown"}};
  for (int size = 1'000'000; size < 1'000'010; ++size) expected[absl::StrCat(size)] = absl::StrCat(size);
  for (const auto& entry : expected) Add(entry.first);
  const SessionProposal all = Next();
  REQUIRE(Apply(all).value().results.size() == 11);
  ListedRecords snapshot;
  snapshot.all = table.Encode();
  for (const std::string& record : snapshot.all) CHECK(record.size() <= limits::kSnapshotRecordBytesMax);
  const size_t bytes = table.result_bytes();
  REQUIRE(table.Load(snapshot, snapshot.all.size()).ok());
  CHECK(table.result_bytes() == bytes);
  session.OnResult(now, all.ticket, Apply(all));
  Serve();
  CHECK(ends == expected);
  CHECK(applied == 11);
  CHECK(Burst(4).size() == 4);
}

}  // namespace
}  // namespace quorate::quorum::write_session_test
