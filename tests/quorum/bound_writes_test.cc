// Tests writes that are bound to an epoch, or carry their caller's id.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/state/digest_orders.h"
#include "quorum/state/gathering.h"
#include "support/catch.h"

namespace quorate::quorum::bound_writes_test {
namespace {

using matchers::Contains;
using Pending = std::shared_ptr<std::optional<absl::StatusOr<Proposed>>>;

class BoundCluster : public QuorumCluster {
 public:
  // Member 1 leads.
  explicit BoundCluster(uint32_t sessions_max = 100, const decltype(QuorumOptions::validate)& validate = nullptr)
      : QuorumCluster(3) {
    adjust = [sessions_max, validate](QuorumOptions& options) {
      options.sessions_max = sessions_max;
      options.validate = validate;
    };
    StartAll();
    Pass(absl::Seconds(2));
    REQUIRE(Transfer(AwaitLeader(), NodeId(1)).ok());
    Pass(absl::Seconds(1));
  }

  void Pass(absl::Duration time) {
    Await([] { return false; }, time);
  }
  Epoch EpochAt(int id) { return At(id).node->Describe().epoch; }
  Pending Begin(int id, Proposal proposal) {
    auto result = std::make_shared<Pending::element_type>();
    At(id).node->Write(std::move(proposal), [result](absl::StatusOr<Proposed> given) { *result = std::move(given); });
    return result;
  }
  absl::StatusOr<Proposed> Finish(const Pending& pending) {
    REQUIRE(Await([&] { return pending->has_value(); }, absl::Minutes(1)));
    return pending->value_or(absl::UnknownError("no result"));
  }
  absl::StatusOr<Proposed> Write(int id, Proposal proposal) { return Finish(Begin(id, std::move(proposal))); }
  SessionId OpenSession(int id) {
    const Proposed opened = Write(id, {.id = ProposalId()}).value();
    return {opened.epoch, opened.base_offset};
  }
  void CheckSums(int64_t sum) {
    Pass(absl::Seconds(5));
    for (const int id : {1, 2, 3}) CHECK(At(id).machine->sum == sum);
  }
};

std::string Verdict(const absl::StatusOr<Proposed>& result) {
  if (result.ok()) return absl::StrCat("ok ", result->results.front());
  return absl::StrCat(quorate::ToString(ReasonOf(result.status())), " ", quorate::ToString(OutcomeOf(result.status())));
}

TEST_CASE("M-114: only the member that leads the epoch serves a write that is bound to it", "[quorum][bound]") {
  BoundCluster cluster;
  const Epoch epoch = cluster.EpochAt(1);
  CHECK(Verdict(cluster.Write(1, {.records = {"1"}, .expected_epoch = epoch})) == "ok 1");
  CHECK(Verdict(cluster.Write(2, {.records = {"2"}, .expected_epoch = epoch})) == "epoch_mismatch not_applied");
  CHECK(Verdict(cluster.Write(1, {.records = {"4"}, .expected_epoch = epoch + 1})) == "epoch_mismatch not_applied");
  REQUIRE(cluster.Transfer(1, NodeId(2)).ok());
  cluster.Pass(absl::Seconds(1));
  REQUIRE(cluster.Transfer(2, NodeId(1)).ok());
  cluster.Pass(absl::Seconds(1));
  CHECK(Verdict(cluster.Write(1, {.records = {"8"}, .expected_epoch = epoch})) == "epoch_mismatch not_applied");
  cluster.CheckSums(1);
}

TEST_CASE("M-114: a deposed leader's bound writes don't reach its successor", "[quorum][bound]") {
  const bool has_session = GENERATE(false, true);
  const bool has_ids = GENERATE(false, true);
  const int writes = GENERATE(1, 20);
  CAPTURE(has_session, has_ids, writes);
  BoundCluster cluster;
  const Epoch epoch = cluster.EpochAt(1);
  const SessionId session = cluster.OpenSession(1);
  if (has_session) REQUIRE(cluster.Write(1, {.records = {"0"}}).ok());

  cluster.Isolate(1, true);
  std::vector<Pending> bound;
  for (int n = 0; n < writes; ++n) {
    Proposal proposal{.records = {"1"}, .expected_epoch = epoch, .timeout = absl::Seconds(40)};
    if (has_ids) proposal.id = ProposalId{session, static_cast<uint64_t>(n)};
    bound.push_back(cluster.Begin(1, std::move(proposal)));
  }
  const Pending free = cluster.Begin(1, {.records = {"1000"}, .timeout = absl::Seconds(40)});
  REQUIRE(cluster.Await([&] { return cluster.EpochAt(2) > epoch && cluster.Leader() > 1; }));
  cluster.Isolate(1, false);

  CHECK(Verdict(cluster.Finish(free)) == "ok 1000");
  for (const Pending& write : bound) CHECK_THAT(Verdict(cluster.Finish(write)), Contains("epoch_mismatch"));
  cluster.CheckSums(1000);
}

TEST_CASE("A bound write that is committed gets its result, although the epoch ends before it is applied",
          "[quorum][bound]") {
  BoundCluster cluster;
  const Epoch epoch = cluster.EpochAt(1);
  REQUIRE(cluster.Write(1, {.records = {"1"}}).ok());
  cluster.At(1).threads.Keep("quorate-apply");
  const Pending write = cluster.Begin(1, {.records = {"2"}, .expected_epoch = epoch});
  REQUIRE(cluster.Await([&] { return cluster.At(2).machine->sum == 3; }));
  cluster.At(1).node->TransferLeadership(NodeId(2), absl::Seconds(5), nullptr);
  REQUIRE(cluster.Await([&] { return cluster.At(1).node->Describe().leader == NodeId(2); }));
  cluster.At(1).threads.LetGo();
  CHECK(Verdict(cluster.Finish(write)) == "ok 3");
}

TEST_CASE("M-115: a write with its caller's id applies once, at whichever members it is repeated", "[quorum][bound]") {
  BoundCluster cluster;
  const SessionId session = cluster.OpenSession(3);
  const Proposal first{.records = {"1"}, .id = ProposalId{session, 0, 0}};
  const Pending twin = cluster.Begin(3, first);
  CHECK(Verdict(cluster.Write(2, first)) == "ok 1");
  CHECK(cluster.At(2).machine->sum == 1);
  CHECK(Verdict(cluster.Finish(twin)) == "ok 1");

  REQUIRE(cluster.Write(2, {.records = {"10"}}).ok());
  cluster.Crash(1);
  CHECK(Verdict(cluster.Write(3, first)) == "ok 1");
  CHECK(Verdict(cluster.Write(3, {.records = {"1", "1"}, .id = first.id})) == "invalid_argument not_applied");
  CHECK(Verdict(cluster.Write(2, {.records = {"100"}, .id = ProposalId{session, 1, 1}})) == "ok 111");
  CHECK(Verdict(cluster.Write(2, first)) == "refused unknown");
  REQUIRE(cluster.Start(1).ok());
  cluster.CheckSums(111);
}

TEST_CASE("M-115: a write whose caller's session has expired gets no other id", "[quorum][bound]") {
  BoundCluster cluster(/*sessions_max=*/1);
  const Proposal write{.records = {"1"}, .id = ProposalId{cluster.OpenSession(2), 0, 0}};
  REQUIRE(cluster.Write(2, write).ok());
  cluster.OpenSession(3);
  for (const int id : {1, 2}) CHECK(Verdict(cluster.Write(id, write)) == "session_expired not_applied");
  cluster.CheckSums(1);
}

TEST_CASE("M-115: writes with ids that share a proposal each get their own result", "[quorum][bound]") {
  const int member = GENERATE(1, 2);
  const bool has_invalid = GENERATE(false, true);
  CAPTURE(member, has_invalid);
  int validations_of_ten = 0;
  BoundCluster cluster(/*sessions_max=*/2, [&](absl::string_view record) {
    if (record == "10") ++validations_of_ten;
    return record == "bad" ? absl::InvalidArgumentError("bad") : absl::OkStatus();
  });
  const SessionId expired = cluster.OpenSession(1);
  const SessionId one = cluster.OpenSession(1);
  const SessionId other = cluster.OpenSession(1);
  const auto begin = [&](const std::string& record, SessionId session, uint64_t sequence) {
    return cluster.Begin(member, {.records = {record}, .id = ProposalId{session, sequence}});
  };
  // A proposal's size follows what has lately succeeded.
  std::vector<Pending> warm_up;
  for (uint64_t sequence = 100; sequence < 300; ++sequence) warm_up.push_back(begin("0", one, sequence));
  for (const Pending& write : warm_up) REQUIRE(cluster.Finish(write).ok());

  // The first write leaves alone, and the others gather behind it.
  std::vector<std::pair<Pending, std::string>> writes;
  writes.emplace_back(begin("1", one, 0), "ok 1");
  writes.emplace_back(begin("10", other, 0), "ok 11");
  writes.emplace_back(begin("1", one, 0), "ok 1");
  writes.emplace_back(begin("10000", expired, 0), "session_expired not_applied");
  writes.emplace_back(begin("100", one, 1), "ok 111");
  writes.emplace_back(begin("100", one, 1), "ok 111");
  writes.emplace_back(begin("20000", one, 1), "invalid_argument not_applied");
  if (has_invalid) writes.emplace_back(begin("bad", other, 1), "invalid_argument not_applied");
  writes.emplace_back(begin("1000", other, 2), "ok 1111");
  for (const auto& [write, verdict] : writes) CHECK(Verdict(cluster.Finish(write)) == verdict);
  CHECK(validations_of_ten == (has_invalid ? 2 : 1));  // it shared the refused call, and then went alone
  cluster.CheckSums(1111);
}

TEST_CASE("Writes with ids keep their large results, although the sum exceeds a message", "[quorum][bound]") {
  BoundCluster cluster;
  const SessionId session = cluster.OpenSession(1);
  uint64_t sequence = 0;
  const auto burst = [&](int count) {
    std::vector<Pending> writes(count);
    for (Pending& write : writes) write = cluster.Begin(2, {.records = {"1"}, .id = ProposalId{session, sequence++}});
    return writes;
  };
  for (const Pending& write : burst(400)) REQUIRE(cluster.Finish(write).ok());
  for (const int id : {1, 2, 3}) cluster.At(id).machine->result_padding = limits::kSessionResultBytesMax;
  int sum = 400;
  for (const Pending& write : burst(20))
    CHECK(absl::StripAsciiWhitespace(Verdict(cluster.Finish(write))) == absl::StrCat("ok ", ++sum));
}

TEST_CASE("Writes with ids that gather behind a hung disk end at their deadlines", "[quorum][bound]") {
  BoundCluster cluster;
  const SessionId session = cluster.OpenSession(1);
  REQUIRE(cluster.Write(1, {.records = {"0"}, .id = ProposalId{session, 0}}).ok());
  for (const int id : {1, 2, 3}) cluster.At(id).threads.Keep("quorate-log");
  const Pending first = cluster.Begin(1, {.records = {"1"}, .id = ProposalId{session, 1}});
  const Pending hasty =
      cluster.Begin(1, {.records = {"10"}, .timeout = absl::Milliseconds(50), .id = ProposalId{session, 2}});
  cluster.Pass(absl::Milliseconds(100));
  REQUIRE(hasty->has_value());
  CHECK(Verdict(cluster.Finish(hasty)) == "deadline_exceeded not_applied");
  for (const int id : {1, 2, 3}) cluster.At(id).threads.LetGo();
  CHECK(Verdict(cluster.Finish(first)) == "ok 1");
  cluster.CheckSums(1);
}

TEST_CASE("A write refuses the ids that the library keeps for itself", "[quorum][bound]") {
  BoundCluster cluster;
  const SessionId own = cluster.OpenSession(2);
  CHECK_FALSE(Gathers(own));
  const SessionId gathering{own.epoch, Offset(int64_t{1} << kGatheringBit)};
  for (const ProposalId& id :
       {ProposalId(), kOpenGatheringSession, ProposalId{kDigestMarkSession}, ProposalId{gathering},
        ProposalId{own, 1, 2}, ProposalId{own, limits::kSessionWindowMax, 0}}) {
    CHECK(Verdict(cluster.Write(2, {.records = {"1"}, .id = id})) == "invalid_argument not_applied");
  }
  CHECK(Verdict(cluster.Write(2, {.id = kOpenGatheringSession})) == "invalid_argument not_applied");
  cluster.CheckSums(0);
}

TEST_CASE("A write with its caller's id ends, although its member doesn't apply it", "[quorum][bound]") {
  BoundCluster cluster;
  const SessionId session = cluster.OpenSession(2);
  cluster.At(2).threads.Keep("quorate-apply");
  const Pending write = cluster.Begin(2, {.records = {"1"}, .timeout = absl::Seconds(2), .id = ProposalId{session}});
  cluster.Pass(absl::Seconds(1));
  std::string verdict = "deadline_exceeded unknown";
  SECTION("at its deadline") { cluster.Pass(absl::Seconds(2)); }
  SECTION("at a shutdown") {
    cluster.At(2).node->ShutdownAsync(absl::ZeroDuration(), nullptr);
    cluster.Pass(absl::Milliseconds(1));
    verdict = "shutting_down unknown";
  }
  cluster.At(2).threads.LetGo();
  CHECK(Verdict(cluster.Finish(write)) == verdict);
}

TEST_CASE("A session's id has a text form", "[quorum][bound]") {
  const SessionId id{Epoch(0x1a), Offset(0x4bcdef0123456789)};
  CHECK(id.ToString() == "0000001a4bcdef0123456789");
  CHECK(SessionId::Parse(id.ToString()).value() == id);
  CHECK(SessionId::Parse(" " + absl::AsciiStrToUpper(id.ToString()) + "\r\n").value() == id);
  for (const char* text :
       {"", "1a", "0x00001a4bcdef0123456789", "0000001a4bcdef01234567890", "+000001a4bcdef0123456789"})
    CHECK(ReasonOf(SessionId::Parse(text).status()) == Reason::kInvalidArgument);
  CHECK_THAT(std::string(SessionId::Parse("a\nb").status().message()), Contains("\"a\\nb\""));
}

}  // namespace
}  // namespace quorate::quorum::bound_writes_test
