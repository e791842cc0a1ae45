#include "cli/members/voter_commands.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/common/json_output.h"
#include "cli/members/running_process.h"
#include "quorate/quorum_member.h"

namespace quorate::cli {
namespace {

// A newcomer has to copy the state.
constexpr int64_t kSetMembersTimeoutMs = 60'000;
// A replica that runs fetches far more often.
constexpr absl::Duration kFetchSilence = absl::Seconds(3);

// The leader's own entry has the present time on its clock.
bool IsFetching(const QuorumDescription& quorum, const ReplicaStatus& replica) {
  return std::ranges::none_of(
      quorum.voters, [&](const ReplicaStatus& voter) { return voter.last_fetch > replica.last_fetch + kFetchSilence; });
}

absl::StatusOr<std::vector<MemberList>> ListControllers(const VoterArgs& args, const Context& context) {
  const auto admin = Connect(context, args.connection);
  const absl::StatusOr<QuorumDescription> quorum = admin.ok() ? (*admin)->DescribeQuorum() : admin.status();
  if (!quorum.ok()) return OfRead(quorum.status());
  MemberList list{.leader = quorum->leader};
  for (const ReplicaStatus& voter : quorum->voters) list.voters.push_back({voter.key, voter.endpoints});
  for (const ReplicaStatus& observer : quorum->observers) list.observers.push_back(observer.key);
  return std::vector{std::move(list)};
}

void PrintVoters(const std::vector<MemberList>& lists, bool has_groups, OutputFormat format, std::ostream& out) {
  std::vector<std::vector<std::string>> rows = {{"Id", "Role", "Address", "DirectoryId"}};
  if (has_groups) rows.front().insert(rows.front().begin(), {"Group", "Generation"});
  auto entries = nlohmann::ordered_json::array();
  const auto add = [&](const MemberList& list, const ReplicaKey& key, const char* role, const std::string& address) {
    rows.push_back({absl::StrCat(key.id.value()), role, ReadableText(address), key.directory.ToString()});
    entries.push_back(
        {{"id", key.id.value()}, {"role", role}, {"address", address}, {"directoryId", key.directory.ToString()}});
    if (!has_groups) return;
    rows.back().insert(rows.back().begin(), {list.group.ToString(), absl::StrCat(list.generation)});
    entries.back().update({{"group", list.group.ToString()}, {"generation", list.generation}});
  };
  for (const MemberList& list : lists) {
    for (const Voter& voter : list.voters) {
      add(list, voter.key, voter.key.id == list.leader ? "leader" : "voter",
          voter.endpoints.empty() ? "" : voter.endpoints.front().Address());
    }
    for (const ReplicaKey& observer : list.observers) add(list, observer, "observer", "");
  }
  format == OutputFormat::kJson ? WriteJson(out, nlohmann::ordered_json{{"members", std::move(entries)}})
                                : PrintTable(out, rows);
}

// The changes of one voter each that lead to a list of controllers.
struct ControllerChanges {
  std::vector<ReplicaKey> lost_disks;  // their nodes are among `added`, and an id has only one seat
  std::vector<Voter> added;
  std::vector<ReplicaKey> removed;
};

// A mistyped list changes nothing.
absl::StatusOr<ControllerChanges> PlanControllers(const std::vector<Voter>& wanted, const QuorumDescription& quorum) {
  const auto is_placed = [](const ReplicaStatus& voter) { return !voter.endpoints.empty(); };
  const auto placed = std::ranges::find_if(quorum.voters, is_placed);
  if (placed == quorum.voters.end()) return Bad("the leader doesn't say where the controllers are");
  ControllerChanges changes;
  for (Voter voter : wanted) {
    const auto has_id = [&](const ReplicaStatus& replica) { return replica.key.id == voter.key.id; };
    const auto seat = std::ranges::find_if(quorum.voters, has_id);
    const auto observer = std::ranges::find_if(
        quorum.observers, [&](const ReplicaStatus& each) { return has_id(each) && IsFetching(quorum, each); });
    const bool has_seat = seat != quorum.voters.end();
    if (observer != quorum.observers.end() && has_seat && IsFetching(quorum, *seat)) {
      return Bad(absl::StrCat("node ", voter.key.id.value(), " has fetched from two directories within seconds: ",
                              "stop any second process with that id, and repeat this command"));
    }
    if (observer != quorum.observers.end()) {
      if (has_seat) changes.lost_disks.push_back(seat->key);
      voter.key = observer->key;
      voter.endpoints.front().listener = placed->endpoints.front().listener;
      changes.added.push_back(std::move(voter));
    } else if (!has_seat) {
      return Bad(absl::StrCat("node ", voter.key.id.value(), " doesn't fetch from the leader: start it first"));
    } else if (is_placed(*seat) &&
               !absl::EqualsIgnoreCase(seat->endpoints.front().Address(), voter.endpoints.front().Address())) {
      return Bad(absl::StrCat("voter ", voter.key.id.value(), " is at ", seat->endpoints.front().Address(),
                              ": to move it, restart it with its new address, which it then makes known by itself"));
    }
  }
  // The silent ones go first, because each removal needs a running majority of the rest. The leader goes last.
  std::vector<ReplicaStatus> leaving = quorum.voters;
  std::erase_if(leaving, [&](const ReplicaStatus& voter) {
    return std::ranges::any_of(wanted, [&](const Voter& each) { return each.key.id == voter.key.id; });
  });
  std::ranges::sort(leaving, {}, [&](const ReplicaStatus& voter) {
    return std::pair(voter.key.id == quorum.leader, voter.last_fetch);
  });
  for (const ReplicaStatus& voter : leaving) {
    // The removal wouldn't bar its real directory, so the node would join again at once.
    if (voter.key.directory.is_zero() && IsFetching(quorum, voter)) {
      return Bad(absl::StrCat("the new quorum hasn't recorded the directory of node ", voter.key.id.value(),
                              " yet: repeat this command in a few seconds"));
    }
    changes.removed.push_back(voter.key);
  }
  return changes;
}

absl::Status SetControllers(const std::vector<Voter>& wanted, const ConnectionArgs& connection, bool dry_run,
                            const Context& context) {
  const auto admin = Connect(context, connection);
  const absl::StatusOr<QuorumDescription> quorum = admin.ok() ? (*admin)->DescribeQuorum() : admin.status();
  if (!quorum.ok()) return OfRead(quorum.status());
  const absl::StatusOr<ControllerChanges> changes = PlanControllers(wanted, *quorum);
  if (!changes.ok() || dry_run) return changes.status();
  const QuorumChangeOptions options{.timeout = absl::Milliseconds(connection.timeout_ms)};
  absl::Status status;
  const auto remove = [&](ReplicaKey key) {
    // Any id matches a static voter whose directory the quorum hasn't recorded.
    if (key.directory.is_zero()) key.directory = DirectoryId(NewUuid(context.random));
    if (status.ok()) status = (*admin)->RemoveController(key, options);
  };
  std::ranges::for_each(changes->lost_disks, remove);
  for (const Voter& voter : changes->added) {
    if (status.ok()) status = (*admin)->AddController(voter, options);
    // A listed node may have joined by itself meanwhile.
    if (ReasonOf(status) == Reason::kVoterExists) status = absl::OkStatus();
  }
  std::ranges::for_each(changes->removed, remove);
  return status;
}

}  // namespace

int RunMemberList(const VoterArgs& args, const Context& context) {
  const absl::StatusOr<RunningProcess> process = ReachProcess(context, args.connection, args.group);
  if (!process.ok()) return FailOnProcess(context, process.status());
  const bool is_embedded = process->embedded != nullptr;
  const auto lists = is_embedded ? process->embedded->List(process->group) : ListControllers(args, context);
  if (!lists.ok()) return is_embedded ? FailOnProcess(context, OfRead(lists.status())) : Fail(context, lists.status());
  PrintVoters(*lists, process->is_host, args.format, *context.out);
  return kExitOk;
}

int RunMemberSet(const VoterArgs& args, const Context& context) {
  const absl::StatusOr<std::vector<Voter>> wanted = ParseMembers(args.members);
  if (!wanted.ok()) return Fail(context, wanted.status().message());
  ConnectionArgs connection = args.connection;
  if (!connection.timeout_given) connection.timeout_ms = kSetMembersTimeoutMs;
  const absl::StatusOr<RunningProcess> process = ReachProcess(context, connection, args.group);
  if (!process.ok()) return FailOnProcess(context, process.status());
  if (process->is_host && args.group.empty()) return FailOnProcess(context, NeedsGroup());
  if (process->embedded == nullptr) {
    if (absl::Status set = SetControllers(*wanted, connection, args.dry_run, context); !set.ok())
      return Fail(context, set);
  } else {
    const VoterChangeOptions options{absl::Milliseconds(connection.timeout_ms), args.dry_run};
    if (absl::Status set = process->embedded->SetMembers(*wanted, options, process->group); !set.ok())
      return FailOnProcess(context, set);
  }
  std::vector<NodeId> ids;
  for (const Voter& voter : *wanted) ids.push_back(voter.key.id);
  *context.out << (args.dry_run ? "The voters would be " : "The voters are ") << JoinIds(ids) << ".\n";
  if (ids.size() == 2) Warn(context, "a quorum of two voters stops when either fails");
  return kExitOk;
}

}  // namespace quorate::cli
