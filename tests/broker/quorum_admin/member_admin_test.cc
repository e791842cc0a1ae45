// Tests who may give the commands of members and hosts, and what the commands refuse. The rows in
// tests/processes/entry_points/command_rows.py test what they do.
#include "quorate/member_admin.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/kafka_errors.h"
#include "quorate/quorum_host.h"
#include "quorate/quorum_member.h"
#include "quorate/stopped_host.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate {
namespace {

struct NoState final : StateMachine {
  struct Empty final : SnapshotSource {
    absl::StatusOr<std::optional<std::string>> Next() override { return std::nullopt; }
  };
  absl::Status Apply(absl::Span<const CommittedRecord> /*records*/) override { return {}; }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override { return std::make_unique<Empty>(); }
  absl::Status LoadSnapshot(SnapshotRecords& /*records*/, LogPosition /*position*/) override { return {}; }
};

// One member or one host with one group, on a port with TLS.
class SoleVoter {
 public:
  template <typename Options>
  Options Common() const {
    Options options;
    options.cluster_name = "commands";
    options.members = members;
    options.id = NodeId(1);
    options.storage.path = root / "data";
    options.tls = TlsOf("node");
    options.log_sink = NullLogSink();
    options.admin = AdminCommands();
    return options;
  }

  void OpenMember(MemberAuthorizer authorize) {
    auto options = Common<QuorumMemberOptions>();
    options.state_machine = &state_;
    options.authorize = std::move(authorize);
    member_ = QuorumMember::Open(std::move(options)).value();
    AwaitWrite(*member_->node());
  }

  void OpenHost(MemberAuthorizer authorize_admin, PeerAuthorizer authorize_peer = {}) {
    auto options = Common<QuorumHostOptions>();
    options.authorize_admin = std::move(authorize_admin);
    options.authorize_peer = std::move(authorize_peer);
    host_ = QuorumHost::Open(std::move(options)).value();
    group = ClusterId(Uuid(7, 700));
    REQUIRE(host_->CreateGroup(group, voters) == absl::OkStatus());
    replica_ = host_->OpenGroup({.cluster_id = group}, &state_).value();
    AwaitWrite(*replica_);
  }

  void StopHost() {
    replica_.reset();
    host_.reset();
  }

  [[nodiscard]] std::unique_ptr<MemberAdminClient> ClientOf(const std::string& name) const {
    return MemberAdminClient::Create({.servers = voters[0].endpoints, .tls = TlsOf(name)}).value();
  }

  const testing::TempDir root;
  const std::string members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1)[0]);
  const std::vector<Voter> voters = ParseMembers(members).value();
  ClusterId group;

 private:
  static void AwaitWrite(QuorumNode& node) {
    REQUIRE(testing::WaitUntil([&] { return ProposeAndWait(node, {.records = {"x"}}).ok(); }, absl::Seconds(60)));
  }

  [[nodiscard]] TlsOptions TlsOf(const std::string& name) const {
    return TlsOptionsOf(*IssueCertificate(authority_, {.subject = name, .hosts = {"127.0.0.1"}}), authority_);
  }

  const TlsCertificate authority_ = *MakeCertificateAuthority({.subject = "authority"});
  NoState state_;
  std::unique_ptr<QuorumMember> member_;
  std::unique_ptr<QuorumHost> host_;
  std::unique_ptr<QuorumNode> replica_;
};

bool IsDenied(const absl::Status& status) { return KafkaErrorOf(status) == kafka_errors::kClusterAuthorizationFailed; }

TEST_CASE("Only an administrator sets the members or fetches a backup", "[requests]") {
  const auto authorize = [](const MemberAccess& access) {
    if (access.principal == "User:CN=viewer") return access.operation == MemberAccess::Operation::kDescribe;
    return access.principal == "User:CN=operator" || access.principal == "User:CN=node";
  };
  SoleVoter sole;
  const bool is_host = GENERATE(false, true);
  is_host ? sole.OpenHost(authorize) : sole.OpenMember(authorize);

  const auto stranger = sole.ClientOf("stranger");
  CHECK(IsDenied(stranger->IsHost().status()));
  CHECK(IsDenied(stranger->List().status()));
  CHECK(stranger->CheckHealth().at(0).kind == "unreachable");

  const auto viewer = sole.ClientOf("viewer");
  CHECK(viewer->IsHost().value() == is_host);
  CHECK(viewer->List().value().at(0).leader == NodeId(1));
  CHECK(IsDenied(viewer->SetMembers(sole.voters, {}, sole.group)));
  CHECK(IsDenied(viewer->BackUp(sole.root / "backup", sole.group).status()));

  const auto admin = sole.ClientOf("operator");
  CHECK(admin->SetMembers(sole.voters, {}, sole.group) == absl::OkStatus());
  CHECK(admin->BackUp(sole.root / "backup", sole.group).status() == absl::OkStatus());
  CHECK(ReasonOf(admin->BackUp(sole.root / "backup", sole.group).status()) == Reason::kRefused);
}

TEST_CASE("A host without authorize_admin takes commands only from those who may be its peers", "[requests]") {
  SoleVoter sole;
  sole.OpenHost(nullptr, [](const PeerIntroduction& peer) {
    return peer.principal == "User:CN=node" ? absl::OkStatus() : absl::PermissionDeniedError("no peer");
  });
  CHECK(IsDenied(sole.ClientOf("stranger")->List().status()));
  CHECK(sole.ClientOf("node")->List().status() == absl::OkStatus());
}

TEST_CASE("authorize_admin needs tls", "[requests]") {
  const SoleVoter sole;
  auto options = sole.Common<QuorumHostOptions>();
  options.tls.reset();
  options.authorize_admin = [](const MemberAccess& /*access*/) { return true; };
  const absl::Status opened = QuorumHost::Open(std::move(options)).status();
  CHECK(ReasonOf(opened) == Reason::kInvalidArgument);
}

TEST_CASE("A restore that a stopped host refuses leaves its replica as it is", "[requests]") {
  SoleVoter sole;
  sole.OpenHost(nullptr);
  const std::string backup = sole.root / "backup";
  const std::string data = sole.root / "data";
  REQUIRE(sole.ClientOf("node")->BackUp(backup, sole.group).status() == absl::OkStatus());
  CHECK(ReasonOf(StoppedHost::Open(data).status()) == Reason::kInUse);
  sole.StopHost();

  const auto host = StoppedHost::Open(data).value();
  const LogPosition end = host->Replicas().at(0).log_end;
  CHECK(ReasonOf(host->RestoreGroup(sole.group, backup).status()) == Reason::kInUse);
  CHECK(ReasonOf(host->RestoreGroup(ClusterId(Uuid(7, 701)), backup).status()) == Reason::kWrongCluster);
  CHECK_FALSE(host->RestoreGroup(sole.group, backup, {.replace = true, .generation = 0}).ok());
  CHECK_FALSE(host->RestoreGroup(sole.group, sole.root / "missing", {.replace = true}).ok());
  CHECK_FALSE(host->RejoinGroup(sole.group, end.epoch).ok());
  REQUIRE(host->Replicas().size() == 1);
  CHECK(host->Replicas()[0].log_end == end);
  CHECK(host->RestoreGroup(sole.group, backup, {.replace = true}).value() == 1);
}

}  // namespace
}  // namespace quorate
