#include "multiraft/host_health.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/metrics_builder.h"
#include "quorum/engine.h"

namespace quorate::multiraft {
namespace {

// A survey is reused for a multiple of the time that it took, so that frequent probes can't keep a core busy.
constexpr int kSurveyReuse = 9;
constexpr absl::Duration kSurveyAgeMax = absl::Seconds(2);
constexpr absl::Duration kSickWaitMax = absl::Seconds(3);
constexpr absl::Duration kAnyWaitMax = absl::Seconds(10);

// A member's remedies name the commands of a single quorum.
constexpr std::pair<absl::string_view, const char*> kRemediesOnHost[] = {
    {"no_leader",
     "Start the missing hosts. Call RecoverGroup if most of the group's disks are lost, or DeleteGroup if the group "
     "was deleted"},
    {"not_voting", "Wait. If it lasts, call MoveGroup to this host on the group's leader, or DeleteGroup here"},
    {"voter_unreachable", "Start that host and open the group there, or replace the voter with MoveGroup"},
    {"history_conflict", "Decide which history to keep. Call DeleteGroup on the other hosts, and MoveGroup to them"},
};

std::vector<HealthProblem> ProblemsOfGroup(GroupPort* port, const HostDescription& host,
                                           const HostSurvey::Parts& parts) {
  std::optional<QuorumDescription> group = port != nullptr ? port->Describe() : std::nullopt;
  const auto ends = [](const HealthProblem& problem) { return problem.kind == kStoppingProblem; };
  if (!group.has_value() || !group->fault.ok() || std::ranges::any_of(group->problems, ends)) {
    return {{"not_open", "its replica on this host isn't open, or has halted",
             "Open the group, or delete it. The log has the cause of a halt", HealthSeverity::kError,
             Blocks::kReadiness}};
  }
  std::vector<HealthProblem> problems = std::move(group->problems);
  // Sleeping followers don't talk to each other, so only the leader is sure to hear that a closed replica is back.
  const auto is_down = [&](const ReplicaStatus& voter) {
    return std::ranges::any_of(host.peers,
                               [&](const PeerHostStatus& peer) { return peer.id == voter.key.id && !peer.up; });
  };
  if (group->role == ReplicaRole::kFollower && std::ranges::none_of(group->voters, is_down)) {
    std::erase_if(problems, [](const HealthProblem& problem) { return problem.kind == "voter_unreachable"; });
  }
  const size_t voters_min = parts.options->voters_min;
  const size_t voters = group->voters.size();
  // A replica that catches up passes through voter sets that have ended long ago.
  if (group->not_ready.empty() && voters < std::min(voters_min, host.peers.size() + 1)) {
    problems.push_back({"too_few_voters", absl::StrCat("it has only ", voters, " of ", voters_min, " voters"),
                        "Add a voter with MoveGroup from kNoNode, or lower voters_min", HealthSeverity::kWarning,
                        Blocks::kNextStop});
  }
  return problems;
}

// Returns why calls here time out although the replicas know their leaders, or null.
const char* FindStall(const HostDescription& host, absl::Duration host_timeout) {
  const absl::Duration wait_max = std::max(host_timeout, host.sick ? kSickWaitMax : kAnyWaitMax);
  if (host.oldest_work >= wait_max) return "its disk, links or threads are far behind";
  // Hosts that are all full still serve reads and deletions.
  const auto has_room = [](const PeerHostStatus& peer) { return peer.up && !peer.draining; };
  if (host.disk_free_bytes < host.disk_reserve_bytes / 2 && std::ranges::count_if(host.peers, has_room) >= 2)
    return "it has no room for their records";
  return nullptr;
}

}  // namespace

std::vector<HealthProblem> HostSurvey::Observe(const HostDescription& host) const {
  if (!host.fault.ok()) {
    return {{"halted", std::string(host.fault.message()), "Remove the cause, and restart this host",
             HealthSeverity::kError, Blocks::kLiveness}};
  }
  if (is_stopping_) {
    return {{kStoppingProblem, "this host was told to stop", "Start it again", HealthSeverity::kWarning,
             Blocks::kReadiness}};
  }
  std::vector<HealthProblem> problems;
  if (const char* const cause = FindStall(host, parts_.options->host_timeout)) {
    problems.push_back({"host_stalled", absl::StrCat("this host can't keep up with its groups: ", cause),
                        "Read and write at other hosts, and check this one's disk, network and load",
                        HealthSeverity::kError, Blocks::kReadiness});
  }
  // A host on a new disk has no group that could miss its leader.
  if (host.groups == 0 && !host.peers.empty() && std::ranges::none_of(host.peers, &PeerHostStatus::up)) {
    problems.push_back({"isolated", "this host has no group, and reaches no other host",
                        "Start the other hosts, and check the addresses and the certificates", HealthSeverity::kError,
                        Blocks::kReadiness});
  }
  for (const PeerHostStatus& peer : host.peers) {
    if (peer.up) continue;
    // The groups that need this host report their voter.
    problems.push_back(
        {"host_down", absl::StrCat("host ", peer.id.value(), " at ", peer.endpoint.Address(), " is down"),
         "Start it. If it is retired, move its groups away and take it out of members", HealthSeverity::kNotice});
  }
  if (host.draining) {
    problems.push_back(
        {"draining", "this host hands its leaderships over", "Stop it, or call EndDrain", HealthSeverity::kNotice});
  }
  return problems;
}

std::vector<HealthProblem> HostSurvey::OwnProblems(const HostDescription& host) const {
  return parts_.raised->List(Observe(host));
}

HostHealth HostSurvey::SurveyGroups(const HostDescription& host) const {
  HostHealth health;
  std::map<std::string, HealthProblem> examples;
  const std::vector<ClusterId> groups = parts_.catalog->Groups();
  size_t unready = 0;
  for (const ClusterId& group : groups) {
    bool is_ready = true;
    for (const HealthProblem& problem : ProblemsOfGroup(parts_.ports->Find(group).get(), host, parts_)) {
      is_ready = is_ready && problem.blocks < Blocks::kReadiness;
      std::vector<ClusterId>& affected = health.groups[problem.kind];
      if (affected.empty() || affected.back() != group) affected.push_back(group);
      HealthProblem& example = examples.try_emplace(problem.kind, problem).first->second;
      example.severity = std::max(example.severity, problem.severity);
      example.blocks = std::min(std::max(example.blocks, problem.blocks), Blocks::kNextStop);
    }
    if (!is_ready) ++unready;
  }
  for (auto& [kind, problem] : examples) {
    const std::vector<ClusterId>& affected = health.groups.at(kind);
    problem.message = absl::StrCat("group ", affected.front().ToString(),
                                   affected.size() > 1 ? absl::StrCat(" (and ", affected.size() - 1, " more)") : "",
                                   ": ", problem.message);
    for (const auto& [known, remedy] : kRemediesOnHost) {
      if (known == kind) problem.remedy = remedy;
    }
    health.problems.push_back(std::move(problem));
  }
  if (2 * unready > groups.size()) {
    health.problems.push_back({"groups_not_ready",
                               absl::StrCat(unready, " of this host's ", groups.size(), " groups aren't ready"),
                               "See the groups' problems", HealthSeverity::kError, Blocks::kReadiness});
  }
  return health;
}

HostHealth HostSurvey::Health(const HostDescription& host) {
  HostHealth health;
  if (host.fault.ok() && !is_stopping_) {
    Clock& clock = *parts_.options->storage.clock;
    const MutexLock lock(mutex_);
    if (const Instant began = clock.Now(); began >= fresh_until_) {
      surveyed_ = SurveyGroups(host);
      const Instant ended = clock.Now();
      fresh_until_ = ended + std::min(kSurveyReuse * (ended - began), kSurveyAgeMax);
    }
    health = surveyed_;
  }
  for (HealthProblem& own : Observe(host)) health.problems.push_back(std::move(own));
  health.problems = parts_.raised->List(std::move(health.problems));
  return health;
}

Metrics HostSurvey::CollectMetrics(const HostDescription& host) {
  const HostHealth health = Health(host);
  MetricsBuilder out;
  CollectProblems(health.problems, &out);
  out.Gauge("quorate_host_groups", host.groups, "stored");
  out.Gauge("quorate_host_groups", host.open, "open");
  out.Gauge("quorate_host_groups", host.leaders, "leading");
  out.Gauge("quorate_host_groups", host.asleep, "asleep");
  for (const auto& [kind, groups] : health.groups) out.Gauge("quorate_host_groups_with_problem", groups.size(), kind);
  for (const PeerHostStatus& peer : host.peers)
    out.Gauge("quorate_host_peer_up", peer.up, absl::StrCat(peer.id.value()));
  out.Gauge("quorate_host_oldest_work_seconds", absl::ToDoubleSeconds(host.oldest_work));
  out.Gauge("quorate_disk_free_bytes", host.disk_free_bytes, parts_.options->storage.path);
  out.Gauge("quorate_disk_reserve_bytes", host.disk_reserve_bytes, parts_.options->storage.path);
  out.Gauge("quorate_host_level", host.level);
  out.Gauge("quorate_host_memory_bytes", host.memory_bytes);
  out.Gauge("quorate_host_log_bytes", host.log_bytes);
  out.Gauge("quorate_host_log_disk_bytes", host.log_disk_bytes);
  out.Counter("quorate_host_log_syncs_total", host.log_syncs);
  out.Counter("quorate_host_messages_sent_total", host.messages_sent);
  out.Gauge("quorate_quorum_halted", !host.fault.ok());
  out.Counter("quorate_quorum_leader_changes_total", metrics_.leader_changes);
  out.Histogram("quorate_quorum_commit_duration_seconds", metrics_.commit_duration);
  out.Histogram("quorate_quorum_append_duration_seconds", metrics_.append_duration);
  return out.Take();
}

}  // namespace quorate::multiraft
