// Tests several Raft groups that share one port on each node. Each group elects its own leader, and serves its own
// proposals and reads.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/proposal_client.h"
#include "quorate/proposal_service.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "service/proposal_cluster.h"
#include "support/catch.h"

namespace quorate::service_test {
namespace {

constexpr int kNodes = 2;
constexpr int kGroups = 3;

struct GroupMember {
  Tally tally;
  std::unique_ptr<QuorumNode> node;
  std::unique_ptr<ProposalService> service;
};

TEST_CASE("Several Raft groups share one port on each node") {
  const auto storage = ThreadExecutorFactory()->MakeSerial("storage");
  std::vector<std::unique_ptr<GrpcListener>> listeners;
  std::vector<Endpoint> endpoints;
  for (int i = 0; i < kNodes; ++i) {
    listeners.push_back(*GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}));
    endpoints.push_back({"", "127.0.0.1", listeners.back()->port()});
  }
  GroupMember members[kGroups][kNodes];
  for (uint64_t group = 0; group < kGroups; ++group) {
    std::vector<Voter> voters;
    for (int i = 0; i < kNodes; ++i) {
      voters.push_back(
          {{NodeId(i), DirectoryId(Uuid(7, 1000 + 10 * group + static_cast<uint64_t>(i)))}, {endpoints[i]}});
    }
    for (int i = 0; i < kNodes; ++i) {
      GroupMember& member = members[group][i];
      QuorumOptions options;
      options.cluster_id = ClusterId(Uuid(8, 1000 + group));
      options.self = voters[i].key;
      options.initial_voters = voters;
      QuorumDependencies dependencies;
      dependencies.log = NewMemoryLogStore(storage.get());
      dependencies.election_state = NewMemoryElectionStateStore(storage.get());
      dependencies.transport = NewGrpcTransport({.listener = listeners[i].get()});
      dependencies.state_machine = &member.tally;
      member.node = *QuorumNode::Create(std::move(options), std::move(dependencies));
      ProposalServiceOptions service;
      service.node = member.node.get();
      service.listener = listeners[i].get();
      service.query = [&member](absl::string_view query) { return member.tally.Ask(query); };
      service.group = "g" + std::to_string(group);
      const ProposalServiceOptions same = service;
      member.service = *ProposalService::Create(std::move(service));
      CHECK(ReasonOf(ProposalService::Create(same).status()) == Reason::kInUse);
    }
  }
  for (const auto& listener : listeners) REQUIRE(listener->Start().ok());
  for (auto& group : members) {
    for (GroupMember& member : group) REQUIRE(member.node->Start().ok());
  }
  for (int group = 0; group < kGroups; ++group) {
    ProposalClientOptions options;
    options.servers = endpoints;
    options.group = "g" + std::to_string(group);
    const auto client = *ProposalClient::Create(std::move(options));
    ProposeOptions patient;
    patient.timeout = absl::Minutes(1);
    const std::string value = "of group " + std::to_string(group);
    const absl::StatusOr<Proposed> proposed = ProposeAndWait(*client, value, patient);
    INFO(proposed.status());
    REQUIRE(proposed.ok());
    for (int other = 0; other < kGroups; ++other) {
      const absl::StatusOr<ReadAnswer> answer =
          ReadAndWait(*client, "of group " + std::to_string(other), absl::Minutes(1));
      REQUIRE(answer.ok());
      CHECK(answer->answer == (other == group ? "1" : "0"));
    }
  }
  for (auto& group : members) {
    for (GroupMember& member : group) member.service->Stop(absl::ZeroDuration());
  }
  for (auto& group : members) {
    for (GroupMember& member : group) member.node.reset();
  }
  for (const auto& listener : listeners) listener->Stop(absl::ZeroDuration());
}

}  // namespace
}  // namespace quorate::service_test
