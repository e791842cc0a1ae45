// What a caller gets for a refused record, and for a number of its session that it has used before.
#include "quorum/state/refusals.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "support/catch.h"

namespace quorate::quorum::refusals_test {
namespace {

TEST_CASE("A refusal keeps any code and message, behind the mark that release 1.1 knows", "[refusals]") {
  for (int number = 1; number <= static_cast<int>(absl::StatusCode::kUnauthenticated); ++number) {
    for (const char* const message : {"", "no", "it says [code=NOT_FOUND]"}) {
      const auto code = static_cast<absl::StatusCode>(number);
      std::string result;
      EncodeRefusal({code, message}, kRefusalCodesLevel, &result);
      CHECK(absl::StartsWith(result, absl::StrCat("\377\376quorate:refused:", message)));
      const absl::Status refusal = ResultOrRefusal(result).status();
      CHECK(refusal.code() == code);
      CHECK(refusal.message() == message);
      CHECK(DetailOf(refusal) == StatusDetail{.reason = Reason::kRefused, .outcome = Outcome::kNotApplied});
      CHECK_FALSE(IsRetriable(refusal));
    }
  }
}

TEST_CASE("A refusal's bytes get their code only at its level", "[refusals]") {
  std::string result;
  EncodeRefusal(absl::NotFoundError("no lock"), kRefusalCodesLevel, &result);
  CHECK(result == "\377\376quorate:refused:no lock [code=NOT_FOUND]");
  EncodeRefusal(absl::NotFoundError("no lock"), kRefusalCodesLevel - 1, &result);
  CHECK(result == "\377\376quorate:refused:no lock");
  CHECK(absl::IsFailedPrecondition(ResultOrRefusal(result).status()));
}

struct NumberingCluster : QuorumCluster {
  NumberingCluster(int level_max, bool has_databases) : QuorumCluster(3) {
    adjust = [level_max](QuorumOptions& options) { options.level_max = level_max; };
    adjust_dependencies = [has_databases](Member& member, QuorumDependencies& dependencies) {
      if (!has_databases) return;
      member.database = std::make_unique<testing::simulator::SimulatedDatabase>(member.machine.get(), &member.files,
                                                                                "/database", [] { return Offset(); });
      dependencies.state_machine = nullptr;
      dependencies.disk_state_machine = member.database.get();
      dependencies.checkpoint_directory = "/checkpoints";
      dependencies.files = &member.files;
    };
    StartAll();
    REQUIRE(Await([&] { return At(1).node->Describe().level == level_max; }));
    session = OpenSessionAt(*this, AwaitLeader()).value();
  }

  absl::StatusOr<Proposed> Write(int id, std::vector<std::string> records, uint64_t number) {
    std::optional<absl::StatusOr<Proposed>> written;
    At(id).node->Write({.records = std::move(records), .id = ProposalId{session, number, 0}},
                       [&](absl::StatusOr<Proposed> result) { written = std::move(result); });
    REQUIRE(Await([&] { return written.has_value(); }));
    return written.value_or(absl::UnknownError("no result"));
  }

  SessionId session;
};

TEST_CASE("A used number takes no other bytes, on any leader, also after snapshots and restarts", "[refusals]") {
  NumberingCluster cluster(kQuorumLevelMax, /*has_databases=*/GENERATE(false, true));
  REQUIRE(cluster.Write(1, {"12", "3"}, 7).ok());
  for (const bool takes_snapshots : {false, true, false}) {
    for (const int id : {1, 2, 3}) {
      REQUIRE(cluster.Transfer(cluster.AwaitLeader(), NodeId(id)).ok());
      REQUIRE(cluster.Await([&] { return cluster.Leader() == id; }));
      const absl::Status reused = cluster.Write(id % 3 + 1, {"1", "23"}, 7).status();
      CHECK(ReasonOf(reused) == Reason::kInvalidArgument);
      CHECK(OutcomeOf(reused) == Outcome::kNotApplied);
      CHECK_THAT(reused.ToString(), matchers::Contains("the number 7 of this session has been used"));
      CHECK(cluster.Write(id, {"12", "3"}, 7).value().results == std::vector<std::string>{"12", "15"});
      CHECK(cluster.At(id).machine->sum == 15);
      if (takes_snapshots) REQUIRE(cluster.TakeSnapshot(id).ok());
    }
    for (const int id : {1, 2, 3}) {
      REQUIRE(cluster.Read(id).ok());
      cluster.Crash(id);
      REQUIRE(cluster.Start(id).ok());
      REQUIRE(cluster.Await([&] { return cluster.At(id).node->Describe().not_ready.empty(); }));
    }
  }
}

TEST_CASE("A session keeps no checksums while release 1.1 may have to read its snapshot", "[refusals]") {
  NumberingCluster cluster(6, /*has_databases=*/false);
  REQUIRE(cluster.Write(1, {"1"}, 0).ok());
  CHECK(cluster.Write(1, {"2"}, 0).value().results.at(0) == "1");
}

}  // namespace
}  // namespace quorate::quorum::refusals_test
