// A record that Apply refuses, on each way from a client to the leader.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/status.h"
#include "service/proposal_cluster.h"
#include "service/proposal_codec.h"
#include "support/catch.h"

namespace quorate::service_test {
namespace {

constexpr absl::Duration kRefusalPatience = absl::Minutes(1);

std::string RecordRefusedWith(absl::StatusCode code) { return absl::StrCat("refuse ", static_cast<int>(code)); }

void CheckIsRefusal(const absl::Status& status, absl::StatusCode code) {
  INFO(status.ToString());
  CHECK(status.code() == code);
  CHECK(status.message() == "as asked");
  CHECK(ReasonOf(status) == Reason::kRefused);
}

TEST_CASE("A client's Write and Propose fail with the code of a refusal, and don't repeat it", "[refusals]") {
  ProposalCluster cluster;
  const int follower = cluster.AFollower();
  Tally& tally = cluster.member(follower).tally;
  // The library gives these codes to errors that it repeats, or that send it to another server.
  for (const absl::StatusCode code : {absl::StatusCode::kUnavailable, absl::StatusCode::kUnimplemented,
                                      absl::StatusCode::kResourceExhausted, absl::StatusCode::kDeadlineExceeded}) {
    const std::string record = RecordRefusedWith(code);
    int calls = 0;
    for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
      for (const bool forwarding : {false, true}) {
        const auto client = cluster.Client(mode, {cluster.endpoint(follower)}, forwarding);
        CheckIsRefusal(client->Write(record, {.timeout = kRefusalPatience}).status(), code);
        CheckIsRefusal(ProposeAndWait(*client, record, {.timeout = kRefusalPatience}).status(), code);
        calls += 2;
        REQUIRE(ReadAndWait(*client, "").ok());
      }
    }
    const auto once = ProposalClient::Create({.servers = cluster.endpoints(), .exactly_once = true}).value();
    CheckIsRefusal(ProposeAndWait(*once, record, {.timeout = kRefusalPatience}).status(), code);
    REQUIRE(Await<absl::StatusOr<Offset>>([&](auto done) {
              cluster.member(follower).node->ReadBarrier(kRefusalPatience, done);
            }).ok());
    CHECK(tally.TimesApplied(record) == calls + 1);
  }
}

TEST_CASE("Of the proposals that share a message, only the refused ones fail", "[refusals]") {
  ProposalCluster cluster;
  const auto client = cluster.Client(ProposalMode::kStream, {cluster.endpoint(cluster.AFollower())}, true);
  const std::string refused = RecordRefusedWith(absl::StatusCode::kNotFound);
  Answers<Proposed> answers;
  for (int i = 0; i < 100; ++i)
    client->Propose(i % 2 == 0 ? refused : "fine", {.timeout = kRefusalPatience}, answers.Next());
  const WriteResults both = client->WriteAll({refused, "fine"}, {.timeout = kRefusalPatience}).value();
  const std::vector<absl::StatusOr<Proposed>> all = answers.Wait();
  REQUIRE(all.size() == 100);
  for (size_t i = 0; i < 100; ++i)
    CHECK(all[i].status().code() == (i % 2 == 0 ? absl::StatusCode::kNotFound : absl::StatusCode::kOk));
  CheckIsRefusal(both.at(0).status(), absl::StatusCode::kNotFound);
  CHECK(both.at(1).ok());
}

TEST_CASE("WriteAll gives each record its result or refusal, also an only one", "[refusals]") {
  ProposalCluster cluster;
  const auto client = cluster.Client(ProposalMode::kStream);
  const std::string refused = RecordRefusedWith(absl::StatusCode::kNotFound);
  const auto check = [&](auto& writer) {
    const WriteResults three = writer.WriteAll({"a", refused, "c"}, {.timeout = kRefusalPatience}).value();
    REQUIRE(three.size() == 3);
    CHECK(three[0].value().ends_with(":a"));
    CheckIsRefusal(three[1].status(), absl::StatusCode::kNotFound);
    CHECK(three[2].value().ends_with(":c"));
    CheckIsRefusal(writer.WriteAll({refused}, {.timeout = kRefusalPatience}).value().at(0).status(),
                   absl::StatusCode::kNotFound);
    CHECK(ReasonOf(writer.WriteAll({}).status()) == Reason::kInvalidArgument);
  };
  check(*client);
  check(*cluster.member(cluster.Leader()).node);
  check(*cluster.member(cluster.AFollower()).node);
}

TEST_CASE("A refusal is the status of a gRPC call, and of a node's own Propose", "[refusals]") {
  ProposalCluster cluster;
  const std::string record = RecordRefusedWith(absl::StatusCode::kNotFound);
  const int leader = cluster.Leader();
  const auto proposed = Await<absl::StatusOr<Proposed>>([&](auto done) {
    cluster.member(leader).node->Propose({.records = {record}, .timeout = kRefusalPatience}, done);
  });
  CheckIsRefusal(proposed.status(), absl::StatusCode::kNotFound);
  const auto rpc = NewGrpcRpcClient();
  const std::string request = service::EncodePropose({}, {record}, /*no_forwarding=*/false);
  for (const int member : {leader, cluster.AFollower()}) {
    const auto reply = Await<absl::StatusOr<std::string>>([&](auto done) {
      rpc->Call(cluster.endpoint(member), "/quorate.v1.Proposals/Propose", request, kRefusalPatience, done);
    });
    CheckIsRefusal(reply.status(), absl::StatusCode::kNotFound);
  }
}

}  // namespace
}  // namespace quorate::service_test
