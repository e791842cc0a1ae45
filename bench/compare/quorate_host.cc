// quorate_host: a member of a quorate quorum whose state is a set of named registers. It is the twin of nuraft_host:
// the same server, protocol, flags and hash map, no gRPC, and only the leader takes writes. It runs until it is killed.
//
// Each setting that bears on speed is a flag, and `compare --quorate-variant` measures several choices in one run.
//
// quorate_service_host is the same program with a ProposalService at the peers' port, as QuorumMember::OpenTcp has one.
// It is a program of its own, because the service's libraries would count in this one's memory and start.
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/little_endian.h"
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

// A Write, or a snapshot's record, ends once it has so many bytes.
constexpr size_t kPieceBytes = 512u << 10;

struct QuorateFlags {
  int id = 0;
  std::string directory;
  uint16_t client_port = 0;
  std::vector<std::string> peers;
  int election_timeout_ms = static_cast<int>(absl::ToInt64Milliseconds(QuorumTimeouts().election));
  int silence_min_ms = static_cast<int>(absl::ToInt64Milliseconds(QuorumTimeouts().silence_min));
  int fetch_timeout_ms = static_cast<int>(absl::ToInt64Milliseconds(QuorumTimeouts().fetch));
  int writes_per_call = 4096;
  int writes_per_entry = 1;
  int never_blocks = 1;
  int snapshot_mib = static_cast<int>(SnapshotPolicy().log_bytes >> 20);
};

void Require(const absl::Status& status) {
  if (status.ok()) return;
  absl::FPrintF(stderr, "quorate_host: %s\n", status.message());
  ::_exit(1);
}

template <typename T>
T Required(absl::StatusOr<T> made) {
  Require(made.status());
  return *std::move(made);
}

void AppendSized(absl::string_view bytes, std::string* out) {
  AppendLittleEndian(static_cast<uint32_t>(bytes.size()), out);
  out->append(bytes.data(), bytes.size());
}

// A capture copies the whole state, as in the host of Canonical's raft.
struct CopiedRegisters final : SnapshotSource {
  absl::StatusOr<std::optional<std::string>> Next() override {
    if (next == records.size()) return std::nullopt;
    return std::make_optional(std::move(records[next++]));
  }

  std::vector<std::string> records;
  size_t next = 0;
};

// A record of the log has one or more commands, each behind its length.
class FlatRegisters final : public StateMachine {
 public:
  explicit FlatRegisters(const QuorateFlags& flags) : flags_(flags) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      for (ByteReader in(record.data); !in.AtEnd();) {
        const auto command = host::ParseCommand(in.TakeString<uint32_t>(host::kRequestBytesMax));
        if (!command.has_value()) return absl::DataLossError("a record is malformed");
        values_[command->key].assign(command->argument.data(), command->argument.size());
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    auto copy = std::make_unique<CopiedRegisters>();
    for (const auto& [key, value] : values_) {
      if (copy->records.empty() || copy->records.back().size() >= kPieceBytes) copy->records.emplace_back();
      AppendSized(key, &copy->records.back());
      AppendSized(value, &copy->records.back());
    }
    return copy;
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      for (ByteReader in(**record); !in.AtEnd();) {
        const absl::string_view key = in.TakeString<uint32_t>(host::kRequestBytesMax);
        values_[key] = std::string(in.TakeString<uint32_t>(host::kRequestBytesMax));
        if (!in.ok()) return absl::DataLossError("a snapshot is malformed");
      }
    }
  }

  void OnLeadership(const Leadership& leadership) override { leads_ = leadership.leader == NodeId(flags_.id); }
  [[nodiscard]] bool never_blocks() const override { return flags_.never_blocks != 0; }
  [[nodiscard]] bool leads() const { return leads_; }  // any thread

 private:
  const QuorateFlags& flags_;
  absl::flat_hash_map<std::string, std::string> values_;
  std::atomic<bool> leads_{false};
};

std::string OutcomeFor(const absl::Status& status) {
  if (status.ok()) return host::EncodeOutcome(host::Result::kOk, "");
  return host::EncodeRefusal(host::Result::kUnknown, {kNoNode, status.message()});
}

// Passes the writes of one turn of the server's loop to one Write.
class TurnService final : public host::RequestHandler {
 public:
  TurnService(const QuorateFlags& flags, const FlatRegisters& registers, QuorumNode* node)
      : flags_(flags), registers_(registers), node_(node) {}

  void Handle(absl::string_view bytes, host::Reply reply) override {
    const host::Command command = host::ParseCommand(bytes).value_or(host::Command());
    if (command.operation == host::Operation::kWrite && registers_.leads()) return Write(bytes, std::move(reply));
    if (command.operation == host::Operation::kStatus) {
      const QuorumDescription now = node_->Describe();
      return reply.Answer(host::EncodeOutcome(
          host::Result::kOk,
          absl::StrCat("leader=", now.leader.value(), "\napplied_end=", now.applied_end.value(), "\n")));
    }
    if (int to = 0; command.operation == host::Operation::kTransfer && absl::SimpleAtoi(command.argument, &to)) {
      return node_->TransferLeadership(NodeId(to), absl::Seconds(5),
                                       [reply](const absl::Status& moved) { reply.Answer(OutcomeFor(moved)); });
    }
    reply.Answer(host::EncodeRefusal(host::Result::kNotApplied,
                                     {kNoNode, "this host tells its status, hands over, and writes while it leads"}));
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
  for (const std::string& peer : flags.peers) {
    const size_t colon = peer.rfind(':');
    int port = 0;
    if (!absl::SimpleAtoi(peer.substr(colon + 1), &port)) Require(absl::InvalidArgumentError(peer + " has no port"));
    const auto id = static_cast<int32_t>(options.initial_voters.size() + 1);
    const ReplicaKey key{NodeId(id), DirectoryId(Uuid(7, static_cast<uint64_t>(id)))};
    options.initial_voters.push_back({key, {{"CONTROLLER", peer.substr(0, colon), static_cast<uint16_t>(port)}}});
  }
  if (flags.id > std::ssize(flags.peers)) Require(absl::InvalidArgumentError("--id names no --peer"));
  const Voter& self = options.initial_voters[static_cast<size_t>(flags.id) - 1];
  options.self = self.key;
  options.advertised_endpoints = self.endpoints;
  options.timeouts.election = absl::Milliseconds(flags.election_timeout_ms);
  options.timeouts.silence_min = absl::Milliseconds(flags.silence_min_ms);
  options.timeouts.fetch = absl::Milliseconds(flags.fetch_timeout_ms);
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

  FlatRegisters registers(flags);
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
  parser.Add("--id", &flags.id, "this member, from 1 on").Required().Positive();
  parser.Add("--directory", &flags.directory, "an existing folder for the log, the vote and snapshots").Required();
  parser.Add("--client-port", &flags.client_port, "on 127.0.0.1").Required();
  parser.Add("--peer", &flags.peers, "127.0.0.1:PORT of each member, in the order of the ids").Required();
  const auto setting = [&parser](const char* name, int* value, int least, const char* help) {
    parser.Add(name, value, absl::StrCat(help, " (default: ", *value, ")")).Range(least, 1 << 20);
  };
  setting("--election-timeout-ms", &flags.election_timeout_ms, 1, "timeouts.election");
  setting("--silence-min-ms", &flags.silence_min_ms, 1, "timeouts.silence_min");
  setting("--fetch-timeout-ms", &flags.fetch_timeout_ms, 1, "timeouts.fetch");
  setting("--writes-per-call", &flags.writes_per_call, 1, "in one Write, at most");
  setting("--writes-per-entry", &flags.writes_per_entry, 1, "in one record of the log, at most");
  setting("--never-blocks", &flags.never_blocks, 0, "StateMachine::never_blocks, 0 or 1");
  setting("--snapshot-mib", &flags.snapshot_mib, 0, "log between two snapshots; 0: none");
  if (const std::optional<int> exit_code = parser.Parse(argc, argv)) return *exit_code;
  quorate::compare::RunQuorate(flags);
}
