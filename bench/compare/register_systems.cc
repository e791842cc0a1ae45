// quorate, Canonical's raft and NuRaft: libraries, so each in a small host program with the same state and the same few
// bytes of framing before its clients.
#include <algorithm>
#include <map>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "compare/proposal_put_client.h"
#include "compare/system.h"
#include "compare/tcp_client.h"
#include "host/client.h"
#include "quorate/storage_adapters.h"
#include "quorate/system.h"

namespace quorate::compare {
namespace {

class RegisterSystem : public System {
 public:
  using System::System;

  absl::Status Transfer(int from, int to) override {
    const std::unique_ptr<host::Client> client = host::Client::Connect(port(from, 0));
    if (client == nullptr) return absl::UnavailableError("it doesn't accept connections");
    host::Command command;
    command.operation = host::Operation::kTransfer;
    const std::string target = absl::StrCat(to + 1);
    command.argument = target;
    const std::optional<host::Answer> answer = client->Call(command, absl::Seconds(10));
    if (!answer) return absl::UnavailableError("the transfer wasn't answered");
    if (answer->result != host::Result::kOk) return absl::InternalError(answer->message());
    return absl::OkStatus();
  }

  absl::StatusOr<NodeState> Ask(int node) const override {
    const std::unique_ptr<host::Client> client = host::Client::Connect(port(node, 0));
    if (client == nullptr) return absl::UnavailableError("it doesn't accept connections");
    host::Command command;
    command.operation = host::Operation::kStatus;
    const std::optional<host::Answer> answer = client->Call(command, absl::Seconds(2));
    if (!answer || answer->result != host::Result::kOk) return absl::UnavailableError("it doesn't answer");
    const std::map<std::string, std::string> status =
        absl::StrSplit(answer->payload, absl::ByAnyChar("=\n"), absl::SkipEmpty());
    const auto number = [&status](const std::string& name) {
      int64_t value = -1;
      const auto it = status.find(name);
      return it != status.end() && absl::SimpleAtoi(it->second, &value) ? value : -1;
    };
    NodeState state;
    state.leads = number("leader") == node + 1;
    state.follows = number("leader") > 0 && !state.leads;
    state.position = number(PositionName());
    return state;
  }

 protected:
  // Which line of the status says how far a node is.
  [[nodiscard]] virtual const char* PositionName() const { return "applied_end"; }

  std::unique_ptr<PutClient> MakeClient(const std::vector<int>& nodes) const override {
    std::vector<int> ports;
    for (int node : nodes) ports.push_back(port(node, 0));
    return std::make_unique<TcpClient>(ports, NewRegisterWire);
  }

  // A ProposalService is behind these.
  [[nodiscard]] std::vector<int> PeerPorts(const std::vector<int>& nodes) const {
    std::vector<int> ports;
    for (int node : nodes) ports.push_back(port(node, 1));
    return ports;
  }
};

// Flags of a host, each with its value.
using Timeouts = std::vector<std::pair<std::string, int>>;
Timeouts ShortPeerTimeouts() { return {{"--election-timeout-ms=", 100}, {"--heartbeat-ms=", 10}}; }

// The three libraries' hosts take the same flags, except for their timeouts.
class LibrarySystem : public RegisterSystem {
 public:
  LibrarySystem(std::vector<std::string> program, Timeouts short_timeouts, std::string folder, std::vector<int> ports,
                Tuning tuning)
      : RegisterSystem(std::move(folder), std::move(ports), tuning),
        program_(std::move(program)),
        short_timeouts_(std::move(short_timeouts)) {}

 protected:
  absl::Status FormatNode(int) override { return absl::OkStatus(); }

  std::vector<std::string> CommandLine(int node) const override {
    std::vector<std::string> command = program_;
    command.insert(command.end(), {"--id", absl::StrCat(node + 1), "--directory", NodeFolder(node), "--client-port",
                                   absl::StrCat(port(node, 0))});
    for (int i = 0; i < kNodes; ++i) {
      command.push_back("--peer");
      command.push_back(absl::StrCat("127.0.0.1:", port(i, 1)));
    }
    for (const auto& timeout : short_timeouts_) {
      const auto sets_it = [&timeout](const std::string& word) { return word.starts_with(timeout.first); };
      if (tuned() && std::none_of(program_.begin(), program_.end(), sets_it))
        command.push_back(absl::StrCat(timeout.first, timeout.second));
    }
    return command;
  }

 private:
  const std::vector<std::string> program_;  // with its settings
  const Timeouts short_timeouts_;
};

class CRaftSystem final : public LibrarySystem {
 public:
  using LibrarySystem::LibrarySystem;

 protected:
  // A restarted member has everything, but applies it only with the next write.
  const char* PositionName() const override { return "log_end"; }
};

// bench/host, which has gRPC and ProposalService.
class QuorateSystem : public RegisterSystem {
 public:
  QuorateSystem(std::string program, std::string folder, std::vector<int> ports, Tuning tuning)
      : RegisterSystem(std::move(folder), std::move(ports), tuning), program_(std::move(program)) {}

 protected:
  absl::Status FormatNode(int node) override {
    DirectoryIdentity identity;
    identity.cluster_id = ClusterId(Uuid(SystemRandom()->Next() | 1, 0));
    if (node > 0) identity.cluster_id = cluster_id_;
    cluster_id_ = identity.cluster_id;
    identity.initial_voters.emplace();
    for (int i = 0; i < kNodes; ++i) {
      const ReplicaKey key{NodeId(i + 1), DirectoryId(Uuid(cluster_id_.value().high(), static_cast<uint64_t>(i + 1)))};
      identity.initial_voters->push_back({key, {{"CONTROLLER", "127.0.0.1", static_cast<uint16_t>(port(i, 1))}}, 0, 1});
      if (i == node) {
        identity.node_id = key.id;
        identity.directory_id = key.directory;
      }
    }
    return FormatDirectory(PosixFileSystem(), NodeFolder(node) + "/data", identity);
  }

  std::vector<std::string> CommandLine(int node) const override {
    return {program_,        "--exactly-once",           "--directory", NodeFolder(node) + "/data",
            "--client-port", absl::StrCat(port(node, 0))};
  }

 private:
  const std::string program_;
  ClusterId cluster_id_;
};

class QuorateGrpcPeersSystem final : public QuorateSystem {
 public:
  using QuorateSystem::QuorateSystem;

 protected:
  std::vector<std::string> CommandLine(int node) const override {
    std::vector<std::string> command = QuorateSystem::CommandLine(node);
    command.push_back("--grpc-peers");
    return command;
  }
};

class QuorateUnarySystem final : public QuorateSystem {
 public:
  using QuorateSystem::QuorateSystem;

 protected:
  std::unique_ptr<PutClient> MakeClient(const std::vector<int>& nodes) const override {
    return std::make_unique<ProposalPutClient>(PeerPorts(nodes), ProposalMode::kUnary);
  }
};

class QuorateStreamSystem final : public LibrarySystem {
 public:
  QuorateStreamSystem(std::string program, Clients clients, std::string folder, std::vector<int> ports, Tuning tuning)
      : LibrarySystem({std::move(program)}, {}, std::move(folder), std::move(ports), tuning), clients_(clients) {}

 protected:
  std::unique_ptr<PutClient> MakeClient(const std::vector<int>& nodes) const override {
    std::vector<int> ports = PeerPorts(nodes);
    if (clients_ == Clients::kOne) ports.erase(std::unique(ports.begin(), ports.end()), ports.end());
    return std::make_unique<ProposalPutClient>(ports, ProposalMode::kStream);
  }

 private:
  const Clients clients_;
};

// Adds the settings to the contender's names, and to its host's flags.
void AddSettings(const std::string& settings, Contender* contender, std::vector<std::string>* program) {
  for (const absl::string_view setting : absl::StrSplit(settings, ' ', absl::SkipEmpty())) {
    absl::StrAppend(&contender->name, "_", setting);
    absl::StrAppend(&contender->title, " ", setting);
    program->push_back(absl::StrCat("--", setting));
  }
}

Contender QuorateHostContender(const std::string& path, const std::string& settings) {
  Contender quorate;
  quorate.name = quorate.title = "quorate";
  std::vector<std::string> program = {FirstExisting({path})};
  if (program.front().empty()) quorate.missing = "its host isn't built: the target compare_all makes " + path;
  AddSettings(settings, &quorate, &program);
  quorate.tuned = "election timeout 100 ms, silence 100 to 150 ms (default 300, and 150 to 600)";
  quorate.make = [program](std::string folder, std::vector<int> ports, Tuning tuning) -> std::unique_ptr<System> {
    Timeouts timeouts = {{"--election-timeout-ms=", 100}, {"--silence-min-ms=", 100}, {"--fetch-timeout-ms=", 150}};
    return std::make_unique<LibrarySystem>(program, std::move(timeouts), std::move(folder), std::move(ports), tuning);
  };
  return quorate;
}

Contender RegisterHostContender(const std::string& programs) {
  Contender quorate;
  quorate.commits_only = true;
  if (FirstExisting({programs + "/bench/host/register_host"}).empty())
    quorate.missing = "its host isn't built: cmake --build " + programs + " --target register_host";
  return quorate;
}

}  // namespace

Contender CRaftContender(const std::string& programs) {
  Contender craft;
  craft.name = "craft";
  craft.title = "C raft 0.15";
  const std::string program = FirstExisting({programs + "/bench/compare/craft_host"});
  if (program.empty()) {
    craft.missing =
        "the packages libraft-dev and libuv1-dev weren't there when this was built (bench/compare/run.sh --install)";
  }
  craft.tuned = "election timeout 100 ms, heartbeat 10 ms (default 1000 and 100)";
  craft.make = [program](std::string folder, std::vector<int> ports, Tuning tuning) -> std::unique_ptr<System> {
    return std::make_unique<CRaftSystem>(std::vector{program}, ShortPeerTimeouts(), std::move(folder), std::move(ports),
                                         tuning);
  };
  return craft;
}

Contender NuRaftContender(const std::string& programs, const std::string& settings) {
  Contender nuraft;
  nuraft.name = "nuraft";
  nuraft.title = "NuRaft";
  std::vector<std::string> program = {FirstExisting({programs + "/bench/compare/nuraft_host"})};
  if (program.front().empty()) nuraft.missing = "its host isn't built (bench/compare/run.sh --nuraft FOLDER)";
  AddSettings(settings, &nuraft, &program);
  nuraft.tuned = "election timeout 100 to 200 ms, heartbeat 10 ms (default 250 to 500, and 125)";
  nuraft.make = [program](std::string folder, std::vector<int> ports, Tuning tuning) -> std::unique_ptr<System> {
    return std::make_unique<LibrarySystem>(program, ShortPeerTimeouts(), std::move(folder), std::move(ports), tuning);
  };
  return nuraft;
}

Contender QuorateContender(const std::string& programs, const std::string& settings) {
  return QuorateHostContender(programs + "/bench/compare/quorate_host", settings);
}

Contender QuorateEachContender(const std::string& programs) {
  Contender each = QuorateHostContender(programs + "/bench/compare/guide_host", "");
  each.name = "quorate_each";
  each.title = "quorate, the guide's program";
  return each;
}

Contender QuorateIdsContender(const std::string& programs) {
  Contender ids = QuorateHostContender(programs + "/bench/compare/guide_host", "ids");
  ids.name = "quorate_ids";
  ids.title = "quorate, the guide's program with ids";
  ids.commits_only = true;
  return ids;
}

Contender FloorContender(const std::string& programs) {
  Contender floor;
  floor.name = floor.title = "floor";
  floor.commits_only = true;
  const std::string program = FirstExisting({programs + "/bench/compare/floor_host"});
  if (program.empty()) floor.missing = "its host isn't built: cmake --build " + programs + " --target floor_host";
  floor.make = [program](std::string folder, std::vector<int> ports, Tuning tuning) -> std::unique_ptr<System> {
    return std::make_unique<LibrarySystem>(std::vector{program}, Timeouts(), std::move(folder), std::move(ports),
                                           tuning);
  };
  return floor;
}

Contender BaselineContender(const std::string& program) {
  Contender baseline = QuorateHostContender(program, "");
  baseline.name = "baseline";
  baseline.title = "quorate, baseline";
  return baseline;
}

Contender QuorateGrpcPeersContender(const std::string& programs) {
  Contender grpc = RegisterHostContender(programs);
  grpc.name = "quorate_grpc_peers";
  grpc.title = "quorate, gRPC between peers";
  const std::string program = FirstExisting({programs + "/bench/host/register_host"});
  grpc.make = [program](std::string folder, std::vector<int> ports, Tuning tuning) -> std::unique_ptr<System> {
    return std::make_unique<QuorateGrpcPeersSystem>(program, std::move(folder), std::move(ports), tuning);
  };
  return grpc;
}

Contender QuorateUnaryContender(const std::string& programs) {
  Contender unary = RegisterHostContender(programs);
  unary.name = "quorate_unary";
  unary.title = "quorate gRPC unary";
  const std::string program = FirstExisting({programs + "/bench/host/register_host"});
  unary.make = [program](std::string folder, std::vector<int> ports, Tuning tuning) -> std::unique_ptr<System> {
    return std::make_unique<QuorateUnarySystem>(program, std::move(folder), std::move(ports), tuning);
  };
  return unary;
}

Contender QuorateStreamContender(const std::string& programs, Clients clients) {
  Contender stream;
  stream.name = clients == Clients::kOne ? "quorate_stream" : "quorate_streams";
  stream.title = clients == Clients::kOne ? "quorate ProposalClient" : "quorate, a ProposalClient for each connection";
  stream.commits_only = true;
  const std::string program = FirstExisting({programs + "/bench/compare/quorate_service_host"});
  if (program.empty())
    stream.missing = "its host isn't built: cmake --build " + programs + " --target quorate_service_host";
  stream.make = [program, clients](std::string folder, std::vector<int> ports, Tuning tuning) {
    return std::make_unique<QuorateStreamSystem>(program, clients, std::move(folder), std::move(ports), tuning);
  };
  return stream;
}

}  // namespace quorate::compare
