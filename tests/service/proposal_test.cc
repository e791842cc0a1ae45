// Proposals and reads from outside, to a quorum that stands: results, errors, forwarding, bounds of the client.
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/test_quorum.h"
#include "quorate/testing/manual_executor.h"
#include "service/proposal_cluster.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::service_test {
namespace {

TEST_CASE("What Apply leaves for a record is the answer, by stream and by unary call, wherever the search begins") {
  ProposalCluster cluster;
  const int leader = cluster.Leader();
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    for (int first = 0; first < ProposalCluster::kSize; ++first) {
      const auto client = cluster.Client(mode, {cluster.endpoint(first)});
      const std::string value = absl::StrCat("from ", first, mode == ProposalMode::kUnary ? " unary" : " stream");
      const absl::StatusOr<Proposed> proposed = ProposeAndWait(*client, value);
      INFO(proposed.status().ToString());
      REQUIRE(proposed.ok());
      REQUIRE(proposed->results.size() == 1);
      CHECK(absl::EndsWith(proposed->results[0], absl::StrCat(":", value)));
      CHECK(client->counters().redirects == (first == leader ? 0 : 1));
      const absl::StatusOr<ReadAnswer> read = ReadAndWait(*client, value);
      INFO(read.status().ToString());
      REQUIRE(read.ok());
      CHECK(read->answer == "1");
      CHECK(read->offset > proposed->base_offset);
      // An empty query is a barrier.
      CHECK(ReadAndWait(*client, "").ok());
    }
  }
}

TEST_CASE("A client that names its cluster writes into no other") {
  ProposalCluster own;
  const std::string name = own.member(own.Leader()).node->Describe().cluster_id.ToString();
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const auto stranger =
        ProposalClient::Create({.servers = own.endpoints(), .mode = mode, .cluster_name = "another"}).value();
    CHECK_FALSE(ProposeAndWait(*stranger, "astray", {.timeout = absl::Milliseconds(300)}).ok());
    const auto client =
        ProposalClient::Create({.servers = own.endpoints(), .mode = mode, .cluster_name = name}).value();
    CHECK(ProposeAndWait(*client, "at home", {.timeout = absl::Minutes(1)}).ok());
    CHECK(ReadAndWait(*client, "astray", absl::Minutes(1)).value().answer == "0");
  }
}

TEST_CASE("Thousands at once are each answered once, with their own result, in few messages") {
  ProposalCluster cluster;
  const auto client = cluster.Client(ProposalMode::kStream);
  REQUIRE(ProposeAndWait(*client, "first").ok());
  Answers<Proposed> answers;
  constexpr int kCount = 4000;
  for (int i = 0; i < kCount; ++i) client->Propose(absl::StrCat("value ", i), {}, answers.Next());
  const auto all = answers.Wait();
  REQUIRE(all.size() == kCount);
  std::set<int64_t> offsets;
  for (int i = 0; i < kCount; ++i) {
    INFO(i << ": " << all[i].status().ToString());
    REQUIRE(all[i].ok());
    REQUIRE(all[i]->results.size() == 1);
    CHECK(absl::EndsWith(all[i]->results[0], absl::StrCat(":value ", i)));
    offsets.insert(all[i]->base_offset.value());
  }
  CHECK(offsets.size() == kCount);
  CHECK(answers.OnceEach());
  const ProposalClient::Counters counters = client->counters();
  CHECK(counters.messages_out < counters.sent);
  CHECK(counters.messages_in < kCount);
}

TEST_CASE("A client's writes share proposals, and take their host version to the leader") {
  ProposalCluster cluster;
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    Answers<std::string> answers;
    const auto client = cluster.Client(mode, {cluster.endpoint(cluster.AFollower())}, /*forwarding=*/true);
    for (int i = 0; i < 500; ++i) client->Write(absl::StrCat(i), {absl::Seconds(60)}, answers.Next());
    const auto all = answers.Wait();
    for (size_t i = 0; i < 500; ++i) CHECK(absl::EndsWith(all.at(i).value_or(""), absl::StrCat(":", i)));
    CHECK(client->counters().sent - client->counters().retries < 500);
    const absl::Status refused = client->Write("x", {.timeout = absl::Seconds(60), .host_version = 7}).status();
    CHECK(absl::StrContains(refused.message(), "records of version 7"));
  }
  CHECK(!ProposalClient::Create({.servers = cluster.endpoints(), .sasl = SaslOptions{.username = "alice"}}).ok());
}

TEST_CASE("Writers that come back together share one proposal, and a lone one waits for nobody") {
  const auto quorum = TestQuorum::Create(1, [](int, QuorumMemberOptions& options) {
                        auto tally = std::make_shared<Tally>();
                        options.state_machine = tally.get();
                        options.clients.emplace();
                        return tally;
                      }).value();
  testing::ManualClock clock;  // it stands still, so no wait ends by itself
  testing::ManualExecutor executor(&clock);
  testing::ManualExecutorFactory executors(&executor);
  Answers<std::string> answers;
  const auto client =
      ProposalClient::CreateTcp({.servers = quorum->servers(), .clock = &clock, .executors = &executors}).value();
  const WriteOptions patient{.timeout = absl::Minutes(1)};
  const auto write = [&](int writers) {
    for (int i = 0; i < writers; ++i) client->Write("x", patient, answers.Next());
  };
  // A proposal's size grows with the pace.
  for (size_t count = 1; count <= 100; ++count) {
    write(1);
    REQUIRE(answers.Wait().size() == count);
  }
  // The writes of one callback leave together, and so end together.
  client->Write("x", patient, [&](const absl::StatusOr<std::string>&) { write(8); });
  REQUIRE(testing::WaitUntil([&] { return answers.come() == 108; }, absl::Minutes(1)));
  const uint64_t sent = client->counters().sent;
  write(8);
  REQUIRE(answers.Wait().size() == 116);
  CHECK(client->counters().sent == sent + 1);

  // The wait for writers that stay away grows with their number, up to a bound.
  for (const auto& [writers, micros] : {std::pair(2, 100), std::pair(9, 200), std::pair(40, 400)}) {
    CAPTURE(writers);
    const size_t all = answers.come() + static_cast<size_t>(writers);
    client->Write("x", patient, [&, count = writers](const absl::StatusOr<std::string>&) { write(count); });
    executor.RunFor(absl::Milliseconds(1));
    REQUIRE(testing::WaitUntil([&] { return answers.come() == all; }, absl::Minutes(1)));
    const uint64_t sent_before = client->counters().sent;
    write(1);
    executor.RunFor(absl::Microseconds(micros - 1));
    CHECK(client->counters().sent == sent_before);
    executor.RunFor(absl::Microseconds(1));
    REQUIRE(answers.Wait().back().ok());
  }
}

TEST_CASE("The records of one proposal stand together, and have a result each") {
  ProposalCluster cluster;
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const auto client = cluster.Client(mode);
    const absl::StatusOr<WriteResults> results = client->WriteAll({"a", "b", "c"}, {.timeout = absl::Minutes(1)});
    REQUIRE(results.status() == absl::OkStatus());
    REQUIRE(results->size() == 3);
    CHECK(absl::EndsWith(results->at(2).value(), ":c"));
  }
}

TEST_CASE("A follower passes proposals on, over one hop, and its clients needn't reach the leader") {
  ProposalCluster cluster;
  const int follower = cluster.AFollower();
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const auto client = cluster.Client(mode, {cluster.endpoint(follower)}, /*forwarding=*/true);
    Answers<Proposed> answers;
    for (int i = 0; i < 200; ++i) client->Propose(absl::StrCat("on ", i), {}, answers.Next());
    const auto all = answers.Wait();
    REQUIRE(all.size() == 200);
    for (int i = 0; i < 200; ++i) {
      INFO(all[i].status().ToString());
      REQUIRE(all[i].ok());
      CHECK(absl::EndsWith(all[i]->results[0], absl::StrCat(":on ", i)));
    }
    CHECK(client->counters().redirects == 0);
    // Linearizable at the follower itself.
    const absl::StatusOr<ReadAnswer> read = ReadAndWait(*client, "on 7");
    REQUIRE(read.ok());
    CHECK(read->answer == (mode == ProposalMode::kStream ? "1" : "2"));
  }
  CHECK(cluster.member(follower).service->counters().forwarded == 400);
  CHECK(cluster.member(cluster.Leader()).service->counters().streams == 1);
  CHECK(cluster.member(cluster.Leader()).service->counters().forwarded == 0);
}

TEST_CASE("Who isn't to forward says who leads, and where its service is") {
  // Ports of their own for clients are simulated by a wrong endpoint, which must be the one that is told.
  ProposalCluster cluster([](ProposalServiceOptions* options) {
    options->forwarding = false;
    options->leader_endpoint = [](const LeaderHint& leader) {
      return Endpoint{"CLIENTS", "127.0.0.2", leader.endpoint.port};
    };
  });
  const int leader = cluster.Leader();
  const auto client =
      cluster.Client(ProposalMode::kUnary, {cluster.endpoint(cluster.AFollower())}, /*forwarding=*/true);
  ProposeOptions brief;
  brief.timeout = absl::Milliseconds(300);
  // What is under way when the time ends may have been applied, for all that the client knows: then ask again.
  absl::StatusOr<Proposed> refused = ProposeAndWait(*client, "x", brief);
  for (int i = 0; i < 100 && OutcomeOf(refused.status()) != Outcome::kNotApplied; ++i) {
    refused = ProposeAndWait(*client, "x", brief);
  }
  CHECK(ReasonOf(refused.status()) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(refused.status()) == Outcome::kNotApplied);
  const std::optional<LeaderHint> hint = LeaderHintFrom(refused.status());
  REQUIRE(hint.has_value());
  CHECK(hint->id == NodeId(leader));
  CHECK(hint->endpoint.host == "127.0.0.2");
  CHECK(hint->endpoint.port == cluster.endpoint(leader).port);
}

TEST_CASE("What can't be is refused with its reason, and certainly not applied") {
  ProposalCluster cluster;
  const Epoch epoch = cluster.member(cluster.Leader()).node->Describe().epoch;
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const auto client = cluster.Client(mode);
    Answers<Proposed> answers;
    ProposeOptions other_epoch;
    other_epoch.expected_epoch = epoch + 1;
    client->Propose("x", other_epoch, answers.Next());
    ProposeOptions this_epoch;
    this_epoch.expected_epoch = epoch;
    client->Propose("y", this_epoch, answers.Next());
    CHECK(ReasonOf(client->WriteAll({}).status()) == Reason::kInvalidArgument);
    ProposeOptions no_time;
    no_time.timeout = absl::ZeroDuration();
    client->Propose("x", no_time, answers.Next());
    client->Propose(std::string(limits::kProposalBytesMax + 1, 'x'), {}, answers.Next());
    const auto all = answers.Wait();
    REQUIRE(all.size() == 4);
    CHECK(ReasonOf(all[0].status()) == Reason::kEpochMismatch);
    CHECK(all[1].ok());
    CHECK(ReasonOf(all[2].status()) == Reason::kInvalidArgument);
    CHECK(ReasonOf(all[3].status()) == Reason::kTooLarge);
    for (const int i : {0, 2, 3}) CHECK(OutcomeOf(all[i].status()) == Outcome::kNotApplied);
  }
  CHECK(cluster.member(cluster.Leader()).tally.TimesApplied("x") == 0);
  ProposalClientOptions nowhere;
  CHECK(ReasonOf(ProposalClient::Create(nowhere).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(ProposalService::Create({}).status()) == Reason::kInvalidArgument);
}

TEST_CASE("A proposal with too many records is refused alone") {
  ProposalCluster cluster;
  const auto client = cluster.Client(ProposalMode::kStream, {cluster.endpoint(cluster.Leader())});
  const absl::Status refusal = client->WriteAll(std::vector<std::string>(limits::kBatchRecordsMax + 1)).status();
  CHECK(ReasonOf(refusal) == Reason::kTooLarge);
  CHECK(OutcomeOf(refusal) == Outcome::kNotApplied);
  CHECK(ProposeAndWait(*client, "x").ok());
}

TEST_CASE("A window bounds what is open, and a query needs somebody who answers it") {
  ProposalCluster cluster([](ProposalServiceOptions* options) { options->query = nullptr; });
  cluster.Leader();
  const auto client = cluster.Client(ProposalMode::kStream, {}, false, /*window=*/3);
  Answers<Proposed> answers;
  for (int i = 0; i < 10; ++i) client->Propose("x", {}, answers.Next());
  const auto all = answers.Wait();
  REQUIRE(all.size() == 10);
  int refused = 0;
  for (const auto& one : all) {
    if (one.ok()) continue;
    ++refused;
    CHECK(ReasonOf(one.status()) == Reason::kOverloaded);
    CHECK(OutcomeOf(one.status()) == Outcome::kNotApplied);
    CHECK(absl::StrContains(one.status().message(), "window = 3"));
  }
  CHECK(refused > 0);
  CHECK(all[0].ok());
  CHECK(ReadAndWait(*client, "").ok());
  CHECK(ReasonOf(ReadAndWait(*client, "x").status()) == Reason::kInvalidArgument);
}

TEST_CASE("A query's error of the host's own is an answer, and no reason to ask again") {
  ProposalCluster cluster([](ProposalServiceOptions* options) {
    options->query = [](absl::string_view) { return absl::NotFoundError("no such register"); };
  });
  cluster.Leader();
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const absl::StatusOr<ReadAnswer> answer = ReadAndWait(*cluster.Client(mode), "x", absl::Minutes(10));
    CHECK(absl::IsNotFound(answer.status()));
    CHECK(answer.status().message() == "no such register");
    CHECK(OutcomeOf(answer.status()) == Outcome::kNotApplied);
  }
}

TEST_CASE("Without a majority a call ends by its deadline, and says what it knows") {
  ProposalCluster cluster;
  const int leader = cluster.Leader();
  const auto stream = cluster.Client(ProposalMode::kStream, {cluster.endpoint(leader)});
  const auto unary = cluster.Client(ProposalMode::kUnary, {cluster.endpoint(leader)});
  REQUIRE(ProposeAndWait(*stream, "before").ok());
  REQUIRE(ProposeAndWait(*unary, "before").ok());
  for (int i = 0; i < ProposalCluster::kSize; ++i) {
    if (i != leader) cluster.member(i).Kill();
  }
  ProposeOptions brief;
  brief.timeout = absl::Milliseconds(500);
  for (ProposalClient* const client : {stream.get(), unary.get()}) {
    const absl::StatusOr<Proposed> late = ProposeAndWait(*client, "after", brief);
    CHECK_FALSE(late.ok());
    // It led, for all it knew, and appended it; or it had resigned before, and says so.
    if (ReasonOf(late.status()) != Reason::kDeadlineExceeded) CHECK(ReasonOf(late.status()) == Reason::kLeadershipLost);
    const absl::StatusOr<ReadAnswer> read = ReadAndWait(*client, "before", absl::Milliseconds(500));
    CHECK(ReasonOf(read.status()) == Reason::kDeadlineExceeded);
    CHECK(OutcomeOf(read.status()) == Outcome::kNotApplied);
  }
}

}  // namespace
}  // namespace quorate::service_test
