// An application that uses quorate without linking gRPC. It starts a QuorumMember over TCP, registers its own RPC
// method on the member's port, calls that method, and writes through a ProposalClient.
#include <cstdio>
#include <string>
#include <utility>

#include "quorate/consensus.h"

namespace {

class Nothing final : public quorate::StateMachine {
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> /*records*/) override { return absl::OkStatus(); }
};

absl::Status Run(const std::string& directory) {
  const quorate::ReplicaKey self{quorate::NodeId(1), quorate::DirectoryId(quorate::Uuid(1, 101))};
  Nothing machine;
  quorate::QuorumMemberOptions options;
  options.storage.path = directory;
  options.format_if_empty =
      quorate::DirectoryIdentity{quorate::ClusterId(quorate::Uuid(1, 100)), self.id, self.directory};
  options.listener.bind = {"CONTROLLER", "127.0.0.1", 0};
  options.quorum.initial_voters = {{self, {{"CONTROLLER", "127.0.0.1", 9093}}}};  // nothing connects to a sole voter
  options.state_machine = &machine;
  options.clients.emplace();
  options.attach_rpc = [](quorate::QuorumNode* /*node*/, quorate::RpcServer* server) {
    server->Handle("/Echo", [](quorate::RpcRequest call, quorate::RpcReply reply) { std::move(reply)(call.payload); });
    return absl::OkStatus();
  };
  const auto member = quorate::QuorumMember::OpenTcp(std::move(options));
  if (!member.ok()) return member.status();
  const auto client = quorate::NewTcpRpcClient({.connect_timeout = absl::Seconds(60)});
  if (!client.ok()) return client.status();
  const auto echo = quorate::Await<absl::StatusOr<std::string>>([&](auto done) {
    (*client)->Call({"CONTROLLER", "127.0.0.1", (*member)->port()}, "/Echo", "hi", absl::Seconds(60), std::move(done));
  });
  if (!echo.ok()) return echo.status();
  if (*echo != "hi") return absl::InternalError("the echo differs");
  const auto writer = quorate::ProposalClient::CreateTcp({.servers = {{"", "127.0.0.1", (*member)->port()}}});
  return writer.ok() ? (*writer)->Write("record", {.timeout = absl::Seconds(60)}).status() : writer.status();
}

}  // namespace

int main(int argc, char** argv) {
  const absl::Status status = argc == 2 ? Run(argv[1]) : absl::InvalidArgumentError("usage: stranger_member DIRECTORY");
  std::puts(status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
