// quorate_host: a member of a quorate quorum whose state is a set of named registers. It is the twin of nuraft_host:
// the same server, protocol, flags and hash map, no gRPC, and only the leader takes writes. It runs until it is killed.
//
// Each setting that bears on speed is a flag, and `compare --quorate-variant` measures several choices in one run.
//
// quorate_service_host is the same program with a ProposalService at the peers' port, as QuorumMember::OpenTcp has one.
// It is a program of its own, because the service's libraries would count in this one's memory and start.
#include <unistd.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "compare/host_program.h"
#include "compare/quorate_registers.h"
#include "host/server.h"
#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "support/flags.h"
#ifdef QUORATE_HOST_HAS_SERVICE
#include "service/client/socket_links.h"
#endif

namespace quorate::compare {
namespace {

struct QuorateFlags : HostFlags {
  TimeoutFlags timeouts;
  int writes_per_call = 4096;
  int writes_per_entry = 1;
  int never_blocks = 1;
  int snapshot_mib = static_cast<int>(SnapshotPolicy().log_bytes >> 20);
};

class TunedRegisters final : public FlatRegisters {
 public:
  explicit TunedRegisters(const QuorateFlags& flags)
      : FlatRegisters(NodeId(flags.id)), never_blocks_(flags.never_blocks != 0) {}
  [[nodiscard]] bool never_blocks() const override { return never_blocks_; }

 private:
  const bool never_blocks_;
};

// Passes the writes of one turn of the server's loop to one Write.
class TurnService final : public host::RequestHandler {
 public:
  TurnService(const QuorateFlags& flags, const FlatRegisters& registers, QuorumNode* node)
      : flags_(flags), registers_(registers), node_(node) {}

  void Handle(absl::string_view bytes, host::Reply reply) override {
    const host::Command command = host::ParseCommand(bytes).value_or(host::Command());
    if (command.operation == host::Operation::kWrite && registers_.leads()) return Write(bytes, std::move(reply));
    AnswerNonWrite(node_, command, reply);
  }

  void EndTurn() override {
    if (replies_.empty()) return;
    bytes_ = 0;
    node_->Write({.records = std::exchange(records_, {})},
                 [replies = std::exchange(replies_, {})](const absl::StatusOr<Proposed>& written) {
                   const std::string outcome = OutcomeFor(written.status());
                   for (const host::Reply& reply : replies) reply.Answer(outcome);
                 });
  }

 private:
  void Write(absl::string_view command, host::Reply reply) {
    if (std::ssize(replies_) % flags_.writes_per_entry == 0)
      records_.emplace_back().reserve(sizeof(uint32_t) + command.size());
    AppendSized(command, &records_.back());
    replies_.push_back(std::move(reply));
    bytes_ += command.size();
    if (std::ssize(replies_) == flags_.writes_per_call || bytes_ >= kPieceBytes) EndTurn();
  }

  const QuorateFlags& flags_;
  const FlatRegisters& registers_;
  QuorumNode* const node_;
  std::vector<std::string> records_;
  std::vector<host::Reply> replies_;
  size_t bytes_ = 0;
};

// The members never change, and meet only each other, so their ids can be fixed.
QuorumOptions OptionsOf(const QuorateFlags& flags) {
  QuorumOptions options;
  options.cluster_id = ClusterId(Uuid(1, 0xC1A5));
  const auto key_of = [](int id) { return ReplicaKey{NodeId(id), DirectoryId(Uuid(7, static_cast<uint64_t>(id)))}; };
  for (int id = 1; id <= std::ssize(flags.peers); ++id)
    options.initial_voters.push_back({key_of(id), {flags.AddressOf(id)}});
  options.self = key_of(flags.id);
  options.advertised_endpoints = {flags.AddressOf(flags.id)};
  flags.timeouts.ApplyTo(&options.timeouts);
  options.snapshots.log_bytes = static_cast<uint64_t>(flags.snapshot_mib) << 20;
  return options;
}

[[noreturn]] void RunQuorate(const QuorateFlags& flags) {
  QuorumOptions options = OptionsOf(flags);
  const std::string path = flags.directory + "/data";
  if (!Required(ReadDirectoryIdentity(PosixFileSystem(), path)).has_value())
    Require(FormatDirectory(PosixFileSystem(), path, {options.cluster_id, options.self.id, options.self.directory}));
  const auto directory = Required(DataDirectory::Open({.path = path}));
  const auto listener = Required(TcpListener::Create({.bind = options.advertised_endpoints.front()}));

  TunedRegisters registers(flags);
  QuorumDependencies dependencies;
  dependencies.log = directory->MakeLogStore();
  dependencies.election_state = directory->MakeElectionStateStore();
  dependencies.snapshots = directory->MakeSnapshotStore();
  dependencies.transport = NewTcpTransport({.listener = listener.get()});
  dependencies.state_machine = &registers;
  dependencies.on_fault = [](const absl::Status& cause) { Require(cause); };
  const auto node = Required(QuorumNode::Create(std::move(options), std::move(dependencies)));
#ifdef QUORATE_HOST_HAS_SERVICE
  const auto proposals = Required(service::CreateService({.node = node.get()}, listener.get(), /*grpc=*/nullptr));
#endif
  Require(listener->Start());
  Require(node->Start());
  TurnService service(flags, registers, node.get());
  const auto server = Required(host::Server::Start(flags.client_port, &service));
  while (true) ::pause();
}

}  // namespace
}  // namespace quorate::compare

int main(int argc, char** argv) {
  quorate::compare::QuorateFlags flags;
  quorate::testing::FlagParser parser("A member of a quorate quorum whose state is a set of named registers.");
  flags.AddTo(&parser);
  flags.timeouts.AddTo(&parser);
  const auto setting = std::bind_front(quorate::compare::AddSetting, &parser);
  setting("--writes-per-call", &flags.writes_per_call, 1, "in one Write, at most");
  setting("--writes-per-entry", &flags.writes_per_entry, 1, "in one record of the log, at most");
  setting("--never-blocks", &flags.never_blocks, 0, "StateMachine::never_blocks, 0 or 1");
  setting("--snapshot-mib", &flags.snapshot_mib, 0, "log between two snapshots; 0: none");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  quorate::compare::RunQuorate(flags);
}
