// Tests TestQuorum.
#include "quorate/test_quorum.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>

#include "quorate/proposal_client.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::test_quorum_test {
namespace {

using matchers::Contains;

struct Letters final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      text += std::string(record.data);
      if (record.result != nullptr) *record.result = text;
    }
    return absl::OkStatus();
  }
  std::string text;
};

std::shared_ptr<Letters> WithLetters(int /*id*/, QuorumMemberOptions& options) {
  auto letters = std::make_shared<Letters>();
  options.state_machine = letters.get();
  return letters;
}

std::string TextAt(TestQuorum& quorum, int id) {
  return quorum.member(id)->Read([&] { return quorum.state_machine<Letters>(id)->text; }, absl::Minutes(1)).value();
}

// Counts the leaders' resignations that get as far as the real transport.
class ResignationCounter final : public Transport {
 public:
  ResignationCounter(std::unique_ptr<Transport> inner, std::atomic<int>* count)
      : inner_(std::move(inner)), count_(count) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    if (std::holds_alternative<EndEpochRequest>(message.body)) ++*count_;
    inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
  std::atomic<int>* const count_;
};

bool CanBind(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool bound = ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  ::close(fd);
  return bound;
}

TEST_CASE("A test quorum survives its leader, which restarts with a new state machine", "[test_quorum]") {
  const auto configure = [](int /*id*/, QuorumMemberOptions& options) {
    auto letters = std::make_shared<Letters>();
    options.state_machine = letters.get();
    return letters;
  };
  const auto quorum = TestQuorum::Create(3, configure).value();
  CHECK(quorum->member(1)->Write("a").value() == "a");

  const int leader = quorum->leader().value();
  quorum->Kill(leader);
  CHECK(quorum->member(leader % 3 + 1)->Write("b").value() == "ab");
  REQUIRE(quorum->Start(leader).ok());
  CHECK(quorum->member(leader)->Read([&] { return quorum->state_machine<Letters>(leader)->text; }).value() == "ab");
}

TEST_CASE("A killed test quorum restarts one member at a time", "[test_quorum]") {
  const auto quorum = TestQuorum::Create(3, WithLetters).value();
  REQUIRE(quorum->member(2)->Write("a").ok());
  for (int id = 1; id <= 3; ++id) {
    quorum->Kill(id);
    CHECK(quorum->member(id) == nullptr);
    CHECK(quorum->state_machine<Letters>(id) == nullptr);
  }
  for (int id = 1; id <= 3; ++id) REQUIRE(quorum->Start(id).ok());
  for (int id = 1; id <= 3; ++id) CHECK(TextAt(*quorum, id) == "a");
}

TEST_CASE("A test quorum's leader resigns at Stop, and not at Kill", "[test_quorum]") {
  const std::unique_ptr<Executor> executor = ThreadExecutorFactory()->MakeSerial("network");
  const std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(executor.get(), SystemClock());
  std::atomic<int> resignations = 0;
  const auto configure = [&](int id, QuorumMemberOptions& options) {
    options.make_transport = [&](const MemberTransportOptions& wanted) {
      return std::make_unique<ResignationCounter>(network->MakeTransport(wanted.bind), &resignations);
    };
    return WithLetters(id, options);
  };
  const auto quorum = TestQuorum::Create(3, configure).value();
  const int killed = quorum->leader().value();
  resignations = 0;
  quorum->Kill(killed);
  CHECK(resignations == 0);
  REQUIRE(quorum->Start(killed).ok());
  REQUIRE(quorum->Stop(quorum->leader().value()).ok());
  CHECK(resignations > 0);
}

TEST_CASE("An isolated member of a test quorum hears nothing until it is reconnected", "[test_quorum]") {
  const auto quorum = TestQuorum::Create(3, WithLetters).value();
  const int isolated = quorum->leader().value();
  REQUIRE(quorum->Isolate(isolated).ok());
  const int successor = quorum->leader().value();
  CHECK(successor != isolated);
  CHECK(quorum->member(successor)->Write("a").value() == "a");
  CHECK(quorum->WaitUntilInSync().ok());
  CHECK_FALSE(quorum->member(isolated)->Read([] {}, absl::Milliseconds(200)).ok());
  CHECK(quorum->member(isolated)->node()->Describe().epoch < quorum->member(successor)->node()->Describe().epoch);

  REQUIRE(quorum->Reconnect(isolated).ok());
  REQUIRE(quorum->WaitUntilInSync().ok());
  CHECK(TextAt(*quorum, isolated) == "a");
}

TEST_CASE("A test quorum wipes disks, but not those that its majority needs", "[test_quorum]") {
  std::map<int, std::string> folders;
  const auto configure = [&](int id, QuorumMemberOptions& options) {
    folders[id] = options.storage.path;
    options.storage.path += "/quorum";
    return WithLetters(id, options);
  };
  auto quorum = TestQuorum::Create(3, configure).value();
  REQUIRE(quorum->member(1)->Write("a").ok());
  for (int id = 1; id <= 3; ++id) {
    std::ofstream(folders[id] + "/database") << "rows";
    quorum->Kill(id);
    CHECK(std::filesystem::exists(folders[id] + "/database"));
    REQUIRE(quorum->WipeDisk(id).ok());
    CHECK_FALSE(std::filesystem::exists(folders[id]));
    CHECK(ReasonOf(quorum->WipeDisk(id % 3 + 1)) == Reason::kRefused);
    REQUIRE(quorum->Start(id).ok());
    CHECK(TextAt(*quorum, id) == "a");
  }
  quorum.reset();
  CHECK_FALSE(std::filesystem::exists(std::filesystem::path(folders[1]).parent_path()));
}

TEST_CASE("A test quorum counts a refilled disk also while its member has no leader", "[test_quorum]") {
  const auto quorum = TestQuorum::Create(3, WithLetters).value();
  REQUIRE(quorum->WipeDisk(1).ok());
  REQUIRE(quorum->Start(1).ok());
  quorum->Kill(2);
  quorum->Kill(3);
  const auto has_no_leader = [&] { return !quorum->member(1)->node()->Describe().not_ready.empty(); };
  REQUIRE(testing::WaitUntil(has_no_leader, absl::Seconds(60)));
  CHECK(quorum->WipeDisk(2).ok());
}

TEST_CASE("The sole member of a test quorum keeps its port while it is down, and can restart empty", "[test_quorum]") {
  const auto quorum = TestQuorum::Create(1, WithLetters).value();
  const uint16_t port = quorum->servers().front().port;
  REQUIRE(quorum->member(1)->Write("a").ok());
  REQUIRE(quorum->WipeDisk(1).ok());
  CHECK_FALSE(CanBind(port));
  REQUIRE(quorum->Start(1).ok());
  CHECK(quorum->member(1)->port() == port);
  CHECK(TextAt(*quorum, 1).empty());
}

TEST_CASE("A test quorum serves remote clients, with and without gRPC", "[test_quorum]") {
  const auto configure = [](int id, QuorumMemberOptions& options) {
    options.clients = RemoteClients();
    return WithLetters(id, options);
  };
  const auto attaches = [](int id, QuorumMemberOptions& options) {
    options.attach = [](QuorumNode*, GrpcListener*) { return absl::OkStatus(); };
    return WithLetters(id, options);
  };
  CHECK_THAT(std::string(TestQuorum::Create(1, attaches).status().message()), Contains("CreateWithGrpc"));
  const auto quorum =
      (GENERATE(false, true) ? TestQuorum::CreateWithGrpc(3, configure) : TestQuorum::Create(3, configure)).value();
  const auto client = ProposalClient::Create({.servers = quorum->servers()}).value();
  CHECK(client->Write("a", {.timeout = absl::Minutes(1)}).value() == "a");
  const int isolated = quorum->leader().value();
  REQUIRE(quorum->Isolate(isolated).ok());
  CHECK(quorum->leader().value() != isolated);
  quorum->Kill(isolated);
  CHECK(client->Write("b", {.timeout = absl::Minutes(1)}).value() == "ab");
}

TEST_CASE("A test quorum refuses a used state machine", "[test_quorum]") {
  const auto letters = std::make_shared<Letters>();
  const auto configure = [&](int /*id*/, QuorumMemberOptions& options) {
    options.state_machine = letters.get();
    return std::shared_ptr<Letters>(letters);
  };
  const auto quorum = TestQuorum::Create(1, configure).value();
  quorum->Kill(1);
  CHECK_THAT(std::string(quorum->Start(1).message()), Contains("a new state machine for each start"));
  CHECK_THAT(std::string(TestQuorum::Create(3, configure).status().message()), Contains("a new state machine"));
}

TEST_CASE("A test quorum refuses wrong arguments, and its waits end", "[test_quorum]") {
  const auto refusal = [](void (*change)(QuorumMemberOptions&)) {
    const auto configure = [change](int id, QuorumMemberOptions& options) {
      change(options);
      return WithLetters(id, options);
    };
    return std::string(TestQuorum::Create(1, configure).status().message());
  };
  CHECK_THAT(refusal([](auto& options) { options.id = NodeId(7); }), Contains("must keep id"));
  CHECK_THAT(refusal([](auto& options) { options.storage.path += "0"; }), Contains("must keep storage.path"));
  CHECK_THAT(refusal([](auto&) { throw std::runtime_error("no luck"); }), Contains("no luck"));
  CHECK(ReasonOf(TestQuorum::Create(0, WithLetters).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(TestQuorum::Create(1, nullptr).status()) == Reason::kInvalidArgument);

  const auto quorum =
      TestQuorum::Create(1, WithLetters, {.start_timeout = absl::Seconds(2 * testing::kSlowdown)}).value();
  CHECK_THAT(std::string(quorum->Start(1).message()), Contains("already running"));
  CHECK(quorum->member(2) == nullptr);
  quorum->Kill(2);
  for (const absl::Status& status : {quorum->Start(2), quorum->Stop(0), quorum->WipeDisk(2), quorum->Isolate(-1)}) {
    CHECK_THAT(std::string(status.message()), Contains("doesn't exist"));
  }
  quorum->Kill(1);
  CHECK_THAT(std::string(quorum->Isolate(1).message()), Contains("is down"));
  CHECK(ReasonOf(quorum->leader().status()) == Reason::kDeadlineExceeded);
}

}  // namespace
}  // namespace quorate::test_quorum_test
