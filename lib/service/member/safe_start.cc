#include "service/member/safe_start.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/endpoint_text.h"
#include "base/voter_check.h"
#include "net/listen_check.h"
#include "quorate/cluster_name.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "service/member/own_log_store.h"

namespace quorate {
namespace {

constexpr char kMemberListener[] = "CONTROLLER";

template <typename... Parts>
absl::Status RefuseStart(Reason reason, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
}

const Endpoint* ListedAddress(const std::vector<Voter>& voters, NodeId id) {
  const auto found =
      std::find_if(voters.begin(), voters.end(), [id](const Voter& voter) { return voter.key.id == id; });
  return found == voters.end() ? nullptr : &found->endpoints.front();
}

void CheckOwnEntry(const QuorumMemberOptions& options, const Endpoint* own, std::vector<std::string>* problems) {
  const int id = options.id.value();
  if (own == nullptr) {
    if (options.quorum.may_vote) {
      problems->push_back(absl::StrCat("members lacks id ", id,
                                       ": add it, or make this member an observer with quorum.may_vote = false"));
    } else if (options.listener.bind == Endpoint()) {
      problems->push_back("an observer has no address in members, so it needs listener.bind");
    }
    return;
  }
  if (!options.quorum.may_vote) {
    problems->push_back(absl::StrCat("members makes ", id, " a voter, but quorum.may_vote is false"));
  }
  if (!options.quorum.advertised_endpoints.empty()) {
    problems->push_back("quorum.advertised_endpoints must be unset, because members gives the address");
  }
}

void CheckReplacedOptions(const QuorumMemberOptions& options, std::vector<std::string>* problems) {
  const std::pair<const char*, bool> replaced[] = {
      {"format_if_empty", options.format_if_empty.has_value()},
      {"quorum.initial_voters", !options.quorum.initial_voters.empty()},
      {"quorum.cluster_id", !options.quorum.cluster_id.is_zero()},
      {"quorum.self", options.quorum.self != ReplicaKey()},
  };
  for (const auto& [name, is_set] : replaced) {
    if (is_set)
      problems->push_back(absl::StrCat(name, " must be unset, because cluster_name, members and id replace it"));
  }
}

void UseMembers(const std::vector<Voter>& voters, QuorumMemberOptions* options) {
  QuorumOptions& quorum = options->quorum;
  // A voter without a directory id is a static seat, which its member takes again from a new disk (raft/joining.h).
  quorum.initial_voters = voters;
  if (quorum.founding == Founding::kDefault) quorum.founding = Founding::kAll;
  // The log's voter set overrides initial_voters. Bootstrap servers still find the members whose addresses have
  // changed.
  for (const Voter& voter : voters) {
    if (voter.key.id != options->id) quorum.bootstrap_servers.push_back(voter.endpoints.front());
  }
  const Endpoint* const own = ListedAddress(voters, options->id);
  if (own == nullptr) return;
  quorum.advertised_endpoints = {*own};
  service::CompleteBind(*own, &options->listener.bind);
}

}  // namespace

absl::StatusOr<std::vector<Voter>> ParseMembers(absl::string_view text) {
  std::vector<Voter> voters;
  for (const absl::string_view entry : absl::StrSplit(text, absl::ByAnyChar(", \t\r\n"), absl::SkipEmpty())) {
    absl::StatusOr<Voter> voter = ParseVoter(entry, kMemberListener);
    if (!voter.ok()) return RefuseStart(Reason::kInvalidArgument, "members: ", voter.status().message());
    Endpoint& address = voter->endpoints.front();
    absl::AsciiStrToLower(&address.host);
    if (std::any_of(voters.begin(), voters.end(),
                    [&](const Voter& other) { return SameAddress(other.endpoints.front(), address); })) {
      return RefuseStart(Reason::kInvalidArgument, "members names the address ", address.Address(), " twice");
    }
    voters.push_back(*std::move(voter));
  }
  if (voters.empty()) {
    return RefuseStart(Reason::kInvalidArgument,
                       "members is empty: list all voters, as in 1@host-1:9093,2@host-2:9093");
  }
  if (const std::vector<std::string> faults = FindVoterFaults(voters); !faults.empty()) {
    return RefuseStart(Reason::kInvalidArgument, "members ", absl::StrJoin(faults, ", and "));
  }
  std::sort(voters.begin(), voters.end(), [](const Voter& a, const Voter& b) { return a.key < b.key; });
  return voters;
}

absl::Status service::PrepareSafeStart(QuorumMemberOptions* options) {
  if (options->cluster_name.empty() && options->members.empty() && options->id == kNoNode) return absl::OkStatus();
  std::vector<std::string> problems;
  const absl::StatusOr<ClusterId> cluster = ParseClusterId(options->cluster_name);
  if (!cluster.ok()) problems.push_back(absl::StrCat("cluster_name: ", cluster.status().message()));
  const absl::StatusOr<std::vector<Voter>> voters = ParseMembers(options->members);
  if (!voters.ok()) problems.emplace_back(voters.status().message());
  if (options->id.value() < 0) {
    problems.push_back("id must be this member's id, which is 0 or more");
  } else if (voters.ok()) {
    CheckOwnEntry(*options, ListedAddress(*voters, options->id), &problems);
  }
  if (options->storage.path.empty()) problems.push_back("storage.path is not set");
  CheckReplacedOptions(*options, &problems);
  if (!problems.empty()) return RefuseStart(Reason::kInvalidArgument, absl::StrJoin(problems, "; "));
  UseMembers(*voters, options);
  FileSystem* const files = options->storage.files == nullptr ? PosixFileSystem() : options->storage.files;
  if (options->make_log_store != nullptr) {
    if (absl::Status announced = AnnounceOwnLogStore(files, options->storage.path); !announced.ok()) return announced;
  }
  return FormatOrCheckDirectory(files, options->storage.path, {*cluster, options->id, NewDirectoryId(*SystemRandom())},
                                options->cluster_name);
}

void service::CompleteBind(const Endpoint& own, Endpoint* bind) {
  if (bind->listener.empty()) bind->listener = own.listener;
  if (bind->host.empty()) bind->host = own.host;
  if (bind->port == 0) bind->port = own.port;
}

std::optional<HealthProblem> service::FindListenProblem(const Endpoint& bind, NodeId id,
                                                        const std::vector<Voter>& voters) {
  net::ListeningPort port{bind};
  for (const Voter& voter : voters) {
    if (voter.endpoints.empty()) continue;
    (voter.key.id == id ? port.dialled : port.peers.emplace_back()) = voter.endpoints.front().host;
  }
  return port.dialled.empty() ? std::nullopt : net::CheckListenAddress(port);
}

absl::Status service::FormatOrCheckDirectory(FileSystem* files, const std::string& path,
                                             const DirectoryIdentity& wanted, const std::string& cluster_name) {
  const auto stored = ReadDirectoryIdentity(files, path);
  if (!stored.ok()) return stored.status();
  if (!stored->has_value()) return FormatDirectory(files, path, wanted, cluster_name);
  const DirectoryIdentity& identity = **stored;
  if (identity.cluster_id != wanted.cluster_id) {
    return RefuseStart(Reason::kWrongCluster, path, " belongs to cluster '",
                       ReadClusterName(files, path).value_or(identity.cluster_id.ToString()), "', not to '",
                       cluster_name, "': pass that cluster_name, or another directory");
  }
  if (identity.node_id != wanted.node_id) {
    return RefuseStart(Reason::kWrongReplica, path, " belongs to member ", identity.node_id.value(), ", not to member ",
                       wanted.node_id.value(), ": pass that id, or another directory");
  }
  return absl::OkStatus();
}

}  // namespace quorate
