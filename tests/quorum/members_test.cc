// Tests which replicas and addresses a quorum accepts as members, and which members it lists.
#include <string>

#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

absl::Status StartWith(int id, std::function<void(QuorumOptions&)> adjust) {
  QuorumCluster cluster(3);
  cluster.adjust = std::move(adjust);
  return cluster.Start(id);
}

TEST_CASE("F-N15: a voter with an unusable address is refused, and the error says why", "[quorum]") {
  struct Case {
    const char* host;
    const char* why;
  };
  const Case bad = GENERATE(Case{"", "endpoint without a host"}, Case{"0.0.0.0", "leads everybody to his own machine"},
                            Case{"::", "leads everybody to his own machine"}, Case{"[::1]", "without brackets"},
                            Case{"node 2", "a character that no host name has"});
  INFO(bad.host);
  const absl::Status refused =
      StartWith(1, [&](QuorumOptions& options) { options.initial_voters[1].endpoints[0].host = bad.host; });
  INFO(refused);
  CHECK(ReasonOf(refused) == Reason::kInvalidArgument);
  CHECK(refused.message().find("voter 2") != absl::string_view::npos);
  CHECK(refused.message().find(bad.why) != absl::string_view::npos);
}

TEST_CASE("Loopback addresses are accepted when all voters run on one machine", "[quorum]") {
  const char* const host = GENERATE("localhost", "127.0.0.1", "::1", "0.0.0.0");
  const absl::Status started = StartWith(1, [&](QuorumOptions& options) {
    for (Voter& voter : options.initial_voters) voter.endpoints[0].host = host;
    options.advertised_endpoints[0].host = host;
  });
  INFO(started);
  CHECK(started.ok());
}

TEST_CASE("A voter list may mix loopback addresses with host names, which may name the same machine", "[quorum]") {
  const char* const host = GENERATE("localhost", "127.0.0.1", "::1");
  CHECK(StartWith(1, [&](QuorumOptions& options) { options.initial_voters[1].endpoints[0].host = host; }).ok());
}

TEST_CASE("A member may list itself as a voter at 0.0.0.0 if its advertised address is a real one", "[quorum]") {
  const auto own = [](QuorumOptions& options) { options.initial_voters[0].endpoints[0].host = "0.0.0.0"; };
  CHECK(StartWith(1, own).ok());
  CHECK(ReasonOf(StartWith(2, own)) == Reason::kInvalidArgument);
  const absl::Status told = StartWith(1, [](QuorumOptions& options) { options.advertised_endpoints[0].host = "::"; });
  CHECK(ReasonOf(told) == Reason::kInvalidArgument);
}

TEST_CASE("A node doesn't run on the directory of another member", "[quorum]") {
  const absl::Status refused =
      StartWith(1, [](QuorumOptions& options) { options.self = options.initial_voters[1].key; });
  CHECK(ReasonOf(refused) == Reason::kWrongReplica);
  CHECK(refused.message().find("give each node its own directory") != absl::string_view::npos);
}

TEST_CASE("An observer stays listed for five minutes after it has left", "[quorum][slow]") {
  QuorumCluster cluster(3);
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  REQUIRE(leader != 0);
  const auto observers = [&] { return cluster.At(leader).node->Describe().observers.size(); };
  const int observer = cluster.AddMember();
  REQUIRE(cluster.Start(observer).ok());
  REQUIRE(cluster.Await([&] { return observers() == 1; }));
  cluster.Crash(observer);
  cluster.executor().RunFor(absl::Minutes(4));
  CHECK(observers() == 1);
  cluster.executor().RunFor(absl::Minutes(2));
  CHECK(observers() == 0);
  CHECK(cluster.At(leader).node->Describe().voters.size() == 3);
}

}  // namespace
}  // namespace quorate::quorum
