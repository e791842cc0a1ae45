// Tests quorum members that use TLS. The application authorizes peers and proposing clients by the principals in their
// certificates.
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "quorate/blocking.h"
#include "quorate/kafka_errors.h"
#include "quorate/quorum_member.h"
#include "quorate/tls.h"
#include "service/proposal_cluster.h"
#include "service/proposal_link.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"
#include "transport/harness.h"

namespace quorate::service_test {
namespace {

// Three members with certificates for member-0 to member-2. Open() starts a member that uses gRPC and serves proposals.
// OpenTcp() starts a member without gRPC.
class SecuredMembers {
 public:
  using Authorize = std::function<bool(int member, const ProposalAccess&)>;

  SecuredMembers() {
    for (const int port : testing::FreePorts(3)) {
      const ReplicaKey key{NodeId(static_cast<int32_t>(voters_.size())), DirectoryId(Uuid(7, 1000 + voters_.size()))};
      voters_.push_back({key, {{"CONTROLLER", "127.0.0.1", static_cast<uint16_t>(port)}}});
    }
  }
  ~SecuredMembers() {
    services_ = {};
    members_ = {};
  }

  [[nodiscard]] TlsOptions TlsOf(const std::string& name) const {
    TlsOptions tls = TlsOptionsOf(*IssueCertificate(authority_, {.subject = name, .hosts = {"127.0.0.1"}}), authority_);
    tls.client_auth = TlsClientAuth::kRequired;
    return tls;
  }
  QuorumMemberOptions OptionsOf(int i) {
    QuorumMemberOptions options;
    options.storage.path = root_ / std::to_string(i);
    options.format_if_empty = DirectoryIdentity{ClusterId(Uuid(9, 999)), voters_[i].key.id, voters_[i].key.directory};
    options.listener.bind = voters_[i].endpoints[0];
    options.quorum.initial_voters = voters_;
    options.state_machine = &tallies[i];
    options.log_sink = log;
    options.tls = TlsOf("member-" + std::to_string(i));
    options.authorize_peer = [](const PeerIntroduction& who) {
      const bool is_itself = who.principal == "User:CN=member-" + std::to_string(who.peer.id.value());
      return is_itself ? absl::OkStatus() : absl::PermissionDeniedError("not its certificate");
    };
    return options;
  }
  void OpenTcp(int i, QuorumMemberOptions options) { Keep(i, QuorumMember::OpenTcp(std::move(options))); }
  void Open(int i, QuorumMemberOptions options, const Authorize& authorize) {
    options.attach = [&](QuorumNode* node, GrpcListener* listener) {
      ProposalServiceOptions service{.node = node, .listener = listener};
      service.authorize = [i, authorize](const ProposalAccess& access) { return authorize(i, access); };
      auto made = ProposalService::Create(std::move(service));
      if (!made.ok()) return made.status();
      services_[i] = *std::move(made);
      return absl::OkStatus();
    };
    Keep(i, QuorumMember::Open(std::move(options)));
  }
  [[nodiscard]] Endpoint endpoint(int i) const { return voters_[i].endpoints[0]; }
  QuorumNode& node(int i) { return *members_[i]->node(); }
  [[nodiscard]] std::unique_ptr<ProposalClient> Client(const std::string& name, int to, ProposalMode mode) const {
    return *ProposalClient::Create(
        {.servers = voters_[to].endpoints, .mode = mode, .forwarding = true, .tls = TlsOf(name)});
  }

  std::array<Tally, 3> tallies;
  const std::shared_ptr<testing::MemoryLog> log = std::make_shared<testing::MemoryLog>();

 private:
  void Keep(int i, absl::StatusOr<std::unique_ptr<QuorumMember>> member) {
    INFO(member.status().ToString());
    REQUIRE(member.ok());
    members_[i] = *std::move(member);
  }

  const TlsCertificate authority_ = *MakeCertificateAuthority({.subject = "authority"});
  const testing::TempDir root_;
  std::vector<Voter> voters_;
  std::array<std::unique_ptr<QuorumMember>, 3> members_;
  std::array<std::unique_ptr<ProposalService>, 3> services_;
};

constexpr ProposeOptions kPatientProposal{.timeout = absl::Seconds(50), .idempotent = true};

TEST_CASE("Members with and without gRPC form a quorum, and a member with the wrong certificate can't join") {
  SecuredMembers members;
  members.Open(0, members.OptionsOf(0), [](int, const ProposalAccess&) { return true; });
  members.OpenTcp(1, members.OptionsOf(1));
  QuorumMemberOptions impostor = members.OptionsOf(2);
  impostor.tls = members.TlsOf("alice");
  members.OpenTcp(2, std::move(impostor));
  REQUIRE(testing::WaitUntil(
      [&] {
        return quorate::ProposeAndWait(members.node(0), {.records = {"x"}}).ok() ||
               quorate::ProposeAndWait(members.node(1), {.records = {"x"}}).ok();
      },
      absl::Seconds(60)));
  CHECK(testing::WaitUntil(
      [&] { return members.tallies[0].TimesApplied("x") * members.tallies[1].TimesApplied("x") > 0; },
      absl::Seconds(60)));
  CHECK(
      testing::WaitUntil([&] { return members.log->Count("User:CN=alice may not be a peer") > 0; }, absl::Seconds(60)));
  CHECK(members.tallies[2].TimesApplied("x") == 0);
}

TEST_CASE("A proposer's principal survives forwarding") {
  using Operation = ProposalAccess::Operation;
  // The clients connect to member 0, which isn't a voter. It accepts proposals from any client, and forwards them to
  // the leader. The leader accepts a proposal only if alice made it, and lets only members forward proposals.
  const auto authorize = [](int member, const ProposalAccess& access) {
    if (access.operation == Operation::kForward) return absl::StartsWith(access.principal, "User:CN=member-");
    return access.principal == "User:CN=alice" || (member == 0 && access.operation == Operation::kPropose);
  };
  SecuredMembers members;
  for (int i = 0; i < 3; ++i) {
    QuorumMemberOptions options = members.OptionsOf(i);
    options.use_grpc = i == 2;
    options.quorum.initial_voters.erase(options.quorum.initial_voters.begin());
    members.Open(i, std::move(options), authorize);
  }
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const auto bob = members.Client("bob", 0, mode);
    const absl::Status refused = ProposeAndWait(*bob, "bob's", kPatientProposal).status();
    CHECK(KafkaErrorOf(refused) == kafka_errors::kClusterAuthorizationFailed);
    CHECK(absl::StrContains(refused.message(), "User:CN=bob may not propose"));
    CHECK(absl::StrContains(ReadAndWait(*bob, "").status().message(), "User:CN=bob may not read"));
    const auto alice = members.Client("alice", 0, mode);
    CHECK(ProposeAndWait(*alice, "alice's", kPatientProposal).ok());
    CHECK(ReadAndWait(*alice, "", absl::Seconds(50)).ok());
  }
  CHECK(members.tallies[0].TimesApplied("bob's") == 0);

  // Only members may forward, so bob can't impersonate alice by claiming to forward her proposal.
  const auto executor = ThreadExecutorFactory()->MakeSerial("test");
  service::LinkCounters counters;
  const auto streams = transport::NewGrpcByteStreamClient(executor.get(), members.TlsOf("bob"));
  const auto link = service::ProposalLink::Open(streams.get(), members.endpoint(1), service::kStreamMethod,
                                                absl::Seconds(50), /*no_forwarding=*/false, &counters);
  const auto claimed = Await<absl::StatusOr<Proposed>>([&](service::ProposedDone done) {
    REQUIRE(link->Propose({"bob's"}, 50'000, std::nullopt, std::nullopt, &done, "User:CN=alice"));
  });
  CHECK(absl::StrContains(claimed.status().message(), "User:CN=bob may not forward"));
}

TEST_CASE("Creating a member or a client fails if its TLS key store can't be loaded") {
  SecuredMembers members;
  const TlsOptions broken{.key_store_file = "/nonexistent/keys.p12"};
  QuorumMemberOptions options = members.OptionsOf(0);
  options.tls = broken;
  const auto opened = QuorumMember::OpenTcp(std::move(options));
  CHECK_FALSE(opened.ok());
  CHECK_FALSE(ProposalClient::Create({.servers = {members.endpoint(0)}, .tls = broken}).ok());
  CHECK_FALSE(NewTcpRpcClient({.tls = broken}).ok());
}

}  // namespace
}  // namespace quorate::service_test
