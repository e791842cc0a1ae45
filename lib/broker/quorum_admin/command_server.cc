#include "broker/quorum_admin/command_server.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "base/stoppable_executor.h"
#include "base/threads.h"
#include "base/voter_check.h"
#include "broker/quorum_admin/command_wire.h"
#include "broker/quorum_admin/outgoing_backup.h"
#include "quorate/kafka_errors.h"
#include "quorate/quorum_host.h"
#include "quorate/status.h"

namespace quorate::commands {
namespace {

constexpr int kWaitingCommandsMax = 64;
constexpr size_t kGroupsPerResponse = 500;
// The command has its own limit, and an abandoned backup only ends by itself.
constexpr absl::Duration kBackupTimeMax = absl::Hours(24);

using Respond = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

template <typename... Parts>
absl::Status RefuseCommand(Reason reason, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
}

MemberList ListOf(const QuorumDescription& quorum, ClusterId group, uint32_t generation) {
  MemberList list{group, generation, quorum.self.id, quorum.leader};
  for (const ReplicaStatus& voter : quorum.voters) list.voters.push_back({voter.key, voter.endpoints});
  for (const ReplicaStatus& observer : quorum.observers) list.observers.push_back(observer.key);
  return list;
}

// A mistyped list changes nothing.
absl::Status CheckHosts(const std::vector<Voter>& wanted, const HostDescription& host) {
  for (const Voter& voter : wanted) {
    if (voter.key.id == host.id) continue;
    const auto peer = std::ranges::find(host.peers, voter.key.id, &PeerHostStatus::id);
    if (peer == host.peers.end())
      return RefuseCommand(Reason::kNotCaughtUp, "host ", voter.key.id.value(), " has never connected: start it first");
    if (voter.endpoints.empty() || !SameAddress(voter.endpoints.front(), peer->endpoint))
      return RefuseCommand(Reason::kInvalidArgument, "host ", voter.key.id.value(), " is at ", peer->endpoint.Address(),
                           ", and not at the address in your list");
  }
  return wanted.empty() ? RefuseCommand(Reason::kInvalidArgument, "the list of voters is empty") : absl::OkStatus();
}

// Returns MoveGroup's `from` and `to`. The leader leaves last, so that it can make all moves.
std::pair<NodeId, NodeId> NextMove(const std::vector<Voter>& wanted, const QuorumDescription& group) {
  NodeId from = kNoNode;
  NodeId to = kNoNode;
  for (const ReplicaStatus& voter : group.voters) {
    const bool stays = std::ranges::any_of(wanted, [&](const Voter& each) { return each.key.id == voter.key.id; });
    if (!stays && (from == kNoNode || from == group.leader)) from = voter.key.id;
  }
  for (const Voter& voter : wanted) {
    const auto is_it = [&](const ReplicaStatus& each) { return each.key.id == voter.key.id; };
    if (to == kNoNode && std::ranges::none_of(group.voters, is_it)) to = voter.key.id;
  }
  return {from, to};
}

// Only the executor's tasks use the node or the host, so none does after Stop.
class Commands {
 public:
  using Handler = void (Commands::*)(const Request& request, absl::Duration timeout, Respond respond);

  Commands(const MemberService::Parts& parts, MayCall may_call)
      : node_(parts.node),
        host_(parts.host),
        may_call_(std::move(may_call)),
        executor_(std::make_shared<StoppableExecutor>(parts.executors, "quorate-command")),
        backup_(parts.files, parts.directory, executor_) {
    executor_->Post([this] { backup_.Remove(); });
  }

  void Stop() { executor_->Stop(); }

  void Serve(MemberAccess::Operation operation, Handler handler, RpcRequest call, RpcReply reply) {
    // Before the queue, so that strangers can't fill it.
    if (!CaughtSilently([&] { return may_call_(operation, call); })) {
      return std::move(reply)(MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                                             absl::StrCat("the caller may not use ", call.method)));
    }
    absl::StatusOr<Request> request = DecodeRequest(call.payload);
    if (!request.ok()) return std::move(reply)(request.status());
    if (++waiting_ > kWaitingCommandsMax) {
      --waiting_;
      return std::move(reply)(RefuseCommand(Reason::kOverloaded, "too many commands are waiting"));
    }
    const auto shared = std::make_shared<RpcReply>(std::move(reply));
    // The work ends first, so that the caller learns what it has waited for.
    Task task = [this, handler, request = *std::move(request), timeout = call.timeout * 0.9, shared] {
      --waiting_;
      (this->*handler)(request, timeout, [shared](const absl::StatusOr<Response>& response) {
        response.ok() ? std::move (*shared)(Encode(*response)) : std::move (*shared)(response.status());
      });
    };
    if (!executor_->TryPost(task))
      std::move (*shared)(RefuseCommand(Reason::kShuttingDown, "this process is stopping"));
  }

  void Identify(const Request& /*request*/, absl::Duration /*timeout*/, Respond respond) {
    std::move(respond)(Response{.is_host = host_ != nullptr});
  }

  void ListProblems(const Request& /*request*/, absl::Duration /*timeout*/, Respond respond) {
    if (host_ != nullptr)
      return std::move(respond)(Response{.id = host_->Describe().id, .problems = host_->Problems()});
    QuorumDescription quorum = node_->Describe();
    std::move(respond)(Response{.id = quorum.self.id, .problems = std::move(quorum.problems)});
  }

  void ListMembers(const Request& request, absl::Duration /*timeout*/, Respond respond) {
    if (host_ == nullptr) return std::move(respond)(Response{.lists = {ListOf(node_->Describe(), {}, 0)}});
    Response response;
    for (const ClusterId& group : request.lists_following ? host_->Groups() : std::vector{request.group}) {
      if (request.lists_following && group <= request.group) continue;
      response.has_more = response.lists.size() == kGroupsPerResponse;
      if (response.has_more) break;
      if (const std::optional<QuorumDescription> replica = host_->DescribeGroup(group))
        response.lists.push_back(ListOf(*replica, group, host_->GenerationOf(group).value_or(0)));
    }
    std::move(respond)(std::move(response));
  }

  void SetMembers(const Request& request, absl::Duration timeout, Respond respond) {
    const absl::StatusOr<QuorumDescription> quorum = Find(request);
    if (!quorum.ok()) return std::move(respond)(quorum.status());
    // A host makes one move for each request.
    const auto done = [](Respond then, bool has_more) {
      return [then = std::move(then), has_more](const absl::Status& status) mutable {
        status.ok() ? std::move(then)(Response{.has_more = has_more}) : std::move(then)(status);
      };
    };
    if (host_ == nullptr)
      return node_->SetVoters(request.voters, {timeout, request.dry_run}, done(std::move(respond), false));
    if (quorum->role != ReplicaRole::kLeader) return std::move(respond)(NotLeading(*quorum));
    if (absl::Status bad = CheckHosts(request.voters, host_->Describe()); !bad.ok()) return std::move(respond)(bad);
    const auto [from, to] = NextMove(request.voters, *quorum);
    if (request.dry_run) return std::move(respond)(Response());
    if (from != kNoNode || to != kNoNode)
      return host_->MoveGroup(request.group, from, to, timeout, done(std::move(respond), true));
    if (!quorum->committed_voters.has_value()) return std::move(respond)(Response());
    std::move(respond)(RefuseCommand(Reason::kChangePending, "a change of the voters isn't committed yet"));
  }

  void BeginBackup(const Request& request, absl::Duration /*timeout*/, Respond respond) {
    const absl::StatusOr<QuorumDescription> quorum = Find(request);
    if (!quorum.ok()) return std::move(respond)(quorum.status());
    if (!quorum->not_ready.empty()) return std::move(respond)(RefuseCommand(Reason::kNoLeader, quorum->not_ready));
    const absl::StatusOr<uint64_t> number = backup_.Begin([&](const std::string& folder, OutgoingBackup::Taken done) {
      host_ == nullptr ? node_->Backup(folder, kBackupTimeMax, std::move(done))
                       : host_->BackUpGroup(request.group, folder, kBackupTimeMax, std::move(done));
    });
    number.ok() ? std::move(respond)(Response{.backup = *number}) : std::move(respond)(number.status());
  }

  void ReadBackup(const Request& request, absl::Duration /*timeout*/, Respond respond) {
    absl::StatusOr<std::optional<quorum::BackupPart>> part = backup_.Read(request.backup, request.position);
    if (!part.ok()) return std::move(respond)(part.status());
    std::move(respond)(part->has_value() ? Response{.part = **std::move(part)} : Response{.has_more = true});
  }

 private:
  static absl::Status NotLeading(const QuorumDescription& group) {
    if (group.leader == kNoNode) return RefuseCommand(Reason::kNoLeader, group.not_ready);
    return MakeError({.reason = Reason::kNotLeader,
                      .outcome = Outcome::kNotApplied,
                      .leader = LeaderHint{group.leader, group.epoch, group.leader_endpoint}},
                     absl::StrCat("host ", group.leader.value(), " leads the group"));
  }

  [[nodiscard]] absl::StatusOr<QuorumDescription> Find(const Request& request) const {
    if (request.group.is_zero() != (host_ == nullptr))
      return RefuseCommand(Reason::kInvalidArgument,
                           host_ == nullptr ? "a member has no groups" : "a host needs a group");
    if (host_ == nullptr) return node_->Describe();
    // Until a restored group has reached this host, its predecessor lives on here.
    std::optional<QuorumDescription> replica = host_->DescribeGroup(request.group);
    if (replica.has_value() && host_->GenerationOf(request.group) == request.generation) return *std::move(replica);
    return RefuseCommand(Reason::kNoLeader, "generation ", request.generation, " of the group isn't open on this host");
  }

  QuorumNode* const node_;  // null on a host
  QuorumHost* const host_;
  const MayCall may_call_;
  const std::shared_ptr<StoppableExecutor> executor_;
  OutgoingBackup backup_;
  std::atomic<int> waiting_{0};
};

class CommandService final : public MemberService {
 public:
  explicit CommandService(std::shared_ptr<Commands> commands) : commands_(std::move(commands)) {}
  ~CommandService() override { commands_->Stop(); }

 private:
  const std::shared_ptr<Commands> commands_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MemberService>> ServeCommands(const MemberService::Parts& parts, MayCall may_call) {
  std::shared_ptr<Commands> commands;
  try {
    commands = std::make_shared<Commands>(parts, std::move(may_call));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
  auto service = std::make_unique<CommandService>(commands);
  const auto serve = [&](const char* method, MemberAccess::Operation operation, Commands::Handler handler) {
    parts.port->Handle(method, [commands, operation, handler](RpcRequest call, RpcReply reply) {
      commands->Serve(operation, handler, std::move(call), std::move(reply));
    });
  };
  using enum MemberAccess::Operation;
  serve(kIdentify, kDescribe, &Commands::Identify);
  serve(kListProblems, kDescribe, &Commands::ListProblems);
  serve(kListMembers, kDescribe, &Commands::ListMembers);
  serve(kSetMembers, kAdminister, &Commands::SetMembers);
  serve(kBeginBackup, kAdminister, &Commands::BeginBackup);
  serve(kReadBackup, kAdminister, &Commands::ReadBackup);
  return service;
}

}  // namespace quorate::commands
