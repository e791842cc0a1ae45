// Tests the options that make a QuorumMember a service. tests/processes/operations/tickets.py uses them with real
// processes.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/log_sinks.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_member.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::member_options_test {
namespace {

using matchers::Contains;
constexpr absl::Duration kLongWait = absl::Seconds(60);

struct HaltingCount final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    count += static_cast<int>(records.size());
    return records.back().data == "halt" ? absl::InternalError("it broke") : absl::OkStatus();
  }
  std::atomic<int> count = 0;
};

struct Site {
  QuorumMemberOptions Options(int id = 1, int size = 1) {
    QuorumMemberOptions options{.storage = {.path = root / std::to_string(id), .segment_bytes = 1 << 20},
                                .state_machine = &tallies[id],
                                .cluster_name = "orders",
                                .id = NodeId(id)};
    tallies[id].count = 0;
    for (int each = 1; each <= size; ++each) absl::StrAppend(&options.members, each, "@127.0.0.1:", ports[each], ",");
    return options;
  }
  // The application's store is the log of a second directory.
  QuorumMemberOptions WithOwnLog(int id = 1, int size = 1) {
    QuorumMemberOptions options = Options(id, size);
    options.make_log_store = [path = root / absl::StrCat("log-", id)](
                                 const StoreOwner& owner, bool is_new) -> absl::StatusOr<std::unique_ptr<LogStore>> {
      if (is_new) {
        FormatDirectory(PosixFileSystem(), path, {owner.cluster_id, owner.replica.id, owner.replica.directory})
            .IgnoreError();
      }
      const auto directory = DataDirectory::Open({.path = path, .segment_bytes = 1 << 20});
      if (!directory.ok()) return directory.status();
      return (*directory)->MakeLogStore();
    };
    return options;
  }
  [[nodiscard]] TlsOptions Tls(const CertificateRequest& request) const {
    TlsOptions tls = TlsOptionsOf(IssueCertificate(authority, request).value(), authority);
    tls.client_auth = TlsClientAuth::kRequired;
    return tls;
  }

  testing::TempDir root;
  std::vector<int> ports = testing::FreePorts(4);
  std::array<HaltingCount, 4> tallies;
  TlsCertificate authority = MakeCertificateAuthority({"ca"}).value();
};

std::string OutcomeOfOpen(QuorumMemberOptions options) {
  return QuorumMember::Open(std::move(options)).status().ToString();
}

TEST_CASE("Members on their own log store and transport found, restart and replace a disk") {
  Site site;
  const auto wire = ThreadExecutorFactory()->MakeSerial("wire");
  const auto network = InProcessNetwork::Create(wire.get(), SystemClock());
  std::array<std::unique_ptr<QuorumMember>, 4> members;
  const auto start = [&](int id) {
    QuorumMemberOptions options = site.WithOwnLog(id, 3);
    options.make_transport = [&](const MemberTransportOptions& own) { return network->MakeTransport(own.bind); };
    members[id] = QuorumMember::OpenTcp(std::move(options)).value();
    CHECK(members[id]->port() == 0);
  };
  for (const int id : {1, 2, 3}) start(id);
  for (const int id : {1, 2, 3}) REQUIRE(members[id]->Write("x", kLongWait).status() == absl::OkStatus());
  for (const int id : {1, 2, 3}) REQUIRE(members[id]->WaitUntilReady(kLongWait).ok());
  members = {};
  for (const char* folder : {"3", "log-3"}) std::filesystem::remove_all(site.root / folder);
  for (const int id : {1, 2, 3}) start(id);
  for (const int id : {1, 2, 3}) {
    REQUIRE(members[id]->WaitUntilReady(kLongWait) == absl::OkStatus());
    CHECK(site.tallies[id].count == 3);
  }
}

TEST_CASE("A directory and its own log store open only together") {
  Site site;
  QuorumMemberOptions interrupted = site.Options();
  interrupted.make_log_store = [](const StoreOwner&, bool) -> std::unique_ptr<LogStore> {
    throw std::runtime_error("no room");
  };
  CHECK_THAT(OutcomeOfOpen(std::move(interrupted)), Contains("no room"));
  CHECK(OutcomeOfOpen(site.WithOwnLog()) == "OK");
  CHECK_THAT(OutcomeOfOpen(site.Options()), Contains("formatted with make_log_store"));

  std::filesystem::rename(site.root / "1/meta.properties", site.root / "away");
  CHECK_THAT(OutcomeOfOpen(site.WithOwnLog()), Contains("write the file again"));
  CHECK_FALSE(std::filesystem::exists(site.root / "1/own-log.new"));
  std::filesystem::rename(site.root / "away", site.root / "1/meta.properties");
  CHECK(OutcomeOfOpen(site.WithOwnLog()) == "OK");

  std::filesystem::rename(site.root / "log-1", site.root / "away");
  CHECK(ReasonOf(QuorumMember::Open(site.WithOwnLog()).status()) == Reason::kNotFormatted);
  std::filesystem::rename(site.root / "away", site.root / "log-1");
  std::filesystem::remove_all(site.root / "1");
  CHECK_THAT(OutcomeOfOpen(site.WithOwnLog()), Contains("move the other away too"));

  std::filesystem::remove_all(site.root / "1");
  CHECK(OutcomeOfOpen(site.Options()) == "OK");
  CHECK_THAT(OutcomeOfOpen(site.WithOwnLog()), Contains("formatted without make_log_store"));
}

TEST_CASE("Service options that can't work are refused") {
  Site site;
  QuorumMemberOptions options = site.Options();
  options.clients.emplace();
  SECTION("without gRPC") {
    options.use_grpc = true;
    CHECK_THAT(QuorumMember::OpenTcp(std::exchange(options, {})).status().ToString(), Contains("serves gRPC"));
  }
  SECTION("without principals") {
    options.authorize = [](const MemberAccess&) { return true; };
    CHECK_THAT(OutcomeOfOpen(std::exchange(options, {})), Contains("client_auth"));
  }
  SECTION("closed only to peers") {
    options.authorize_peer = [](const PeerIntroduction&) { return absl::OkStatus(); };
    CHECK_THAT(OutcomeOfOpen(std::exchange(options, {})), Contains("open to all"));
  }
  SECTION("a status server without a port") {
    options.http = StatusServer("localhost");
    CHECK_THAT(OutcomeOfOpen(std::exchange(options, {})), Contains("StatusServer"));
  }
  SECTION("a status server on the member's port") {
    options.http = StatusServer(absl::StrCat("127.0.0.1:", site.ports[1]));
    CHECK(ReasonOf(QuorumMember::Open(std::exchange(options, {})).status()) == Reason::kInUse);
  }
}

TEST_CASE("A remote client meets authorize and validate") {
  Site site;
  QuorumMemberOptions options = site.Options();
  options.tls = site.Tls({"member", {"127.0.0.1"}});
  options.clients.emplace();
  options.validate = [](absl::string_view record) {
    return record == "halt" ? absl::UnknownError("harmful") : absl::OkStatus();
  };
  options.authorize = [](const MemberAccess& access) {
    if (access.principal == "User:CN=odd") throw std::runtime_error("unknown user");
    return access.principal == "User:CN=writer" || access.operation == MemberAccess::Operation::kRead;
  };
  const auto member = QuorumMember::Open(std::move(options)).value();
  const auto write = [&](const char* user, const char* record) {
    const auto client =
        ProposalClient::Create({.servers = {{"", "127.0.0.1", member->port()}}, .tls = site.Tls({user})}).value();
    return Await<absl::StatusOr<Proposed>>([&](auto done) { client->Propose(record, {kLongWait}, std::move(done)); })
        .status();
  };
  CHECK(write("writer", "x") == absl::OkStatus());
  CHECK_THAT(write("writer", "halt").ToString(), Contains("harmful"));
  for (const char* user : {"reader", "odd"}) CHECK_THAT(write(user, "x").ToString(), Contains("may not propose"));
  CHECK(site.tallies[1].count == 1);
}

TEST_CASE("An application's method meets authorize with its listed operation, or else with kAdminister") {
  Site site;
  const auto open = [&](const char* listed) {
    QuorumMemberOptions options = site.Options();
    options.tls = site.Tls({"member", {"127.0.0.1"}});
    options.authorize = [](const MemberAccess& access) {
      return access.operation != MemberAccess::Operation::kAdminister || access.principal == "User:CN=operator";
    };
    options.attach_rpc = [](QuorumNode* /*node*/, RpcServer* server) {
      for (const char* method : {"/own/Backup", "/own/Ping"})
        server->Handle(method, [](const RpcRequest&, RpcReply reply) { std::move(reply)(std::string()); });
      return absl::OkStatus();
    };
    options.attach = [](QuorumNode* /*node*/, GrpcListener* port) {
      port->Handle("/own/Wipe", [](const RpcRequest&, RpcReply reply) { std::move(reply)(std::string()); });
      return absl::OkStatus();
    };
    options.rpc_operations[listed] = MemberAccess::Operation::kRead;
    return QuorumMember::Open(std::move(options));
  };
  CHECK_THAT(open("/own/ping").status().ToString(), Contains("no such method"));
  const auto member = open("/own/Ping").value();
  for (const bool by_grpc : {false, true}) {
    const auto call = [&](const char* user, const char* method) {
      const GrpcRpcClientOptions options{.connect_timeout = kLongWait, .tls = site.Tls({user})};
      const auto client = by_grpc ? NewGrpcRpcClient(options) : NewTcpRpcClient(options).value();
      const Endpoint port{"", "127.0.0.1", member->port()};
      const auto send = [&](auto done) { client->Call(port, method, "", kLongWait, std::move(done)); };
      return Await<absl::StatusOr<std::string>>(send).status().ToString();
    };
    for (const char* omitted : {"/own/Backup", "/own/Wipe"}) {
      CHECK(call("operator", omitted) == "OK");
      CHECK_THAT(call("alice", omitted), Contains(absl::StrCat("may not use ", omitted)));
    }
    CHECK(call("alice", "/own/Ping") == "OK");
  }
}

TEST_CASE("A certificate that peers would refuse is a problem from the start") {
  Site site;
  const auto blocked_by = [&](const TlsOptions& tls) {
    QuorumMemberOptions options = site.Options(1, 3);
    options.tls = tls;
    options.authorize = [](const MemberAccess& access) { return access.principal == "User:CN=member"; };
    const QuorumDescription member = QuorumMember::OpenTcp(std::move(options)).value()->node()->Describe();
    for (const HealthProblem& problem : member.problems) {
      if (problem.kind == "certificate_refused") return problem.blocks;
    }
    return Blocks::kNothing;
  };
  CHECK(blocked_by(site.Tls({"member", {"127.0.0.1"}})) == Blocks::kNothing);
  CHECK(blocked_by(site.Tls({"member", {"127.0.0.1"}, -absl::Hours(1)})) == Blocks::kReadiness);
  CHECK(blocked_by(site.Tls({"renamed", {"127.0.0.1"}})) == Blocks::kNextStop);
  TlsOptions tls = site.Tls({"member", {"elsewhere"}});
  CHECK(blocked_by(tls) == Blocks::kReadiness);
  tls.verify_host_name = false;
  CHECK(blocked_by(tls) == Blocks::kNothing);
  tls.trust_pem = MakeCertificateAuthority({"another"}).value().certificate_pem;
  CHECK(blocked_by(tls) == Blocks::kNextStop);
}

TEST_CASE("RunUntilSignalled ends at a halt and at a shutdown, and puts the handlers back") {
  const bool halts = GENERATE(true, false);
  Site site;
  const auto member = QuorumMember::OpenTcp(site.Options()).value();
  struct sigaction before = {};
  struct sigaction after = {};
  sigaction(SIGTERM, nullptr, &before);
  (halts ? member->Write("halt", kLongWait).status() : member->Shutdown(kLongWait)).IgnoreError();
  CHECK_THAT(member->RunUntilSignalled().ToString(), Contains(halts ? "it broke" : "OK"));
  sigaction(SIGTERM, nullptr, &after);
  CHECK((before.sa_handler == after.sa_handler));
}

TEST_CASE("The stderr sink writes whole lines from its level on, and survives a closed pipe") {
  std::array<int, 2> ends = {};
  REQUIRE(pipe(ends.data()) == 0);
  const int saved = dup(STDERR_FILENO);
  const auto handler = std::signal(SIGPIPE, SIG_DFL);
  dup2(ends[1], STDERR_FILENO);
  const auto sink = StderrLogSink(LogLevel::kWarning);
  sink->Write(LogLevel::kInfo, "raft", "event=quiet");
  sink->Write(LogLevel::kError, "raft", "event=loud");
  std::string text(1000, ' ');
  text.resize(static_cast<size_t>(read(ends[0], text.data(), text.size())));
  close(ends[0]);
  sink->Write(LogLevel::kError, "raft", "event=lost");
  dup2(saved, STDERR_FILENO);
  std::signal(SIGPIPE, handler);
  for (const int descriptor : {saved, ends[1]}) close(descriptor);
  CHECK_THAT(text, Contains("Z ERROR [raft] event=loud\n") && !Contains("quiet"));
}

TEST_CASE("A member reports that its directory is gone, until it is back") {
  Site site;
  QuorumMemberOptions options = site.Options();
  if (GENERATE(false, true)) options.quorum.disk_reserve_bytes = 0;
  const auto member = QuorumMember::OpenTcp(std::move(options)).value();
  REQUIRE(member->Write("x", kLongWait).ok());
  const auto is_reported = [&] {
    return std::ranges::any_of(member->node()->Describe().problems, [](const HealthProblem& problem) {
      return problem.kind == "directory_gone" && problem.blocks == Blocks::kNextStop;
    });
  };
  CHECK_FALSE(is_reported());
  // Moving the whole directory could also fail a write, and halt the member.
  std::filesystem::rename(site.root / "1/meta.properties", site.root / "moved");
  CHECK(testing::WaitUntil(is_reported, kLongWait));
  std::filesystem::rename(site.root / "moved", site.root / "1/meta.properties");
  CHECK(testing::WaitUntil([&] { return !is_reported(); }, kLongWait));
}

TEST_CASE("A remote client frees space on a full disk, also through a follower") {
  Site site;
  std::vector<std::unique_ptr<QuorumMember>> members;
  for (const int id : {1, 2}) {
    QuorumMemberOptions options = site.Options(id, 2);
    options.quorum.disk_reserve_bytes = uint64_t{1} << 60;
    options.clients.emplace();
    members.push_back(QuorumMember::Open(std::move(options)).value());
  }
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    for (const int id : {1, 2}) {
      const Endpoint server{"", "127.0.0.1", static_cast<uint16_t>(site.ports[id])};
      const auto client = ProposalClient::Create({.servers = {server}, .mode = mode, .forwarding = true}).value();
      const auto propose = [&](bool frees_space) {
        const ProposeOptions options{.timeout = kLongWait, .idempotent = true, .frees_space = frees_space};
        return Await<absl::StatusOr<Proposed>>([&](auto done) { client->Propose("x", options, std::move(done)); });
      };
      REQUIRE(testing::WaitUntil([&] { return ReasonOf(propose(false).status()) == Reason::kDiskFull; }, kLongWait));
      CHECK(propose(true).status().ToString() == "OK");
    }
  }
}

}  // namespace
}  // namespace quorate::member_options_test
