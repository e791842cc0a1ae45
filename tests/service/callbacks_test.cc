// Tests a member whose application throws or hangs outside Apply.
#include <atomic>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"
#include "service/proposal_cluster.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::service_test::callbacks {
namespace {

using matchers::Contains;
constexpr absl::Duration kAmple = absl::Seconds(20);

struct ThrowingSink final : LogSink {
  [[nodiscard]] bool Enabled(LogLevel) const override { throw std::runtime_error("no level"); }
  void Write(LogLevel, absl::string_view, absl::string_view) override { throw std::runtime_error("no line"); }
};

struct Served {
  explicit Served(std::shared_ptr<LogSink> sink = nullptr) {
    QuorumMemberOptions options{.storage = {.path = root / "1", .segment_bytes = 1 << 20},
                                .state_machine = &tally,
                                .cluster_name = "orders",
                                .id = NodeId(1)};
    options.members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1).front());
    options.log_sink = std::move(sink);
    options.clients.emplace().query = [this](absl::string_view question) { return Ask(question); };
    member = QuorumMember::Open(std::move(options)).value();
    REQUIRE(member->WaitUntilReady(kAmple).ok());
    client = ProposalClient::Create({.servers = {{"", "127.0.0.1", member->port()}}}).value();
  }

  std::string Ask(absl::string_view question) {
    ++asked;
    if (question == "throw") throw std::runtime_error("no such key");
    testing::WaitUntil([this] { return !hangs; }, kAmple);
    return "answer";
  }

  testing::TempDir root;
  Tally tally;
  std::atomic<bool> hangs = false;
  std::atomic<int> asked = 0;
  std::unique_ptr<QuorumMember> member;
  std::unique_ptr<ProposalClient> client;
};

TEST_CASE("A query that throws fails alone, whether it is local or remote") {
  Served served;
  for (const absl::Status& error : {served.member->Read([&] { return served.Ask("throw"); }, kAmple).status(),
                                    ReadAndWait(*served.client, "throw", absl::Seconds(5)).status()}) {
    CHECK(ReasonOf(error) == Reason::kRefused);
    CHECK(OutcomeOf(error) == Outcome::kNotApplied);
    CHECK_THAT(std::string(error.message()), Contains("threw no such key"));
  }
  CHECK(served.member->Write("x", kAmple).ok());
  CHECK(served.member->Shutdown(kAmple).ok());
}

TEST_CASE("Queries behind a hung one end by their timeouts, and never run") {
  Served served;
  REQUIRE(ReadAndWait(*served.client, "").ok());
  served.hangs = true;
  served.member->node()->ReadStale([&](LogPosition) { served.Ask("hang"); });
  CHECK(ReasonOf(ReadAndWait(*served.client, "next", absl::Milliseconds(100)).status()) == Reason::kDeadlineExceeded);
  const absl::Status local = served.member->Read([&] { ++served.asked; }, absl::Seconds(1));
  CHECK(ReasonOf(local) == Reason::kDeadlineExceeded);
  served.hangs = false;
  CHECK(ReadAndWait(*served.client, "last").ok());
  CHECK(served.asked == 2);
}

TEST_CASE("A log sink that throws loses only its lines") {
  Served served(std::make_shared<ThrowingSink>());
  CHECK(served.member->Write("x", kAmple).ok());
  CHECK(served.member->Shutdown(kAmple).ok());
}

}  // namespace
}  // namespace quorate::service_test::callbacks
