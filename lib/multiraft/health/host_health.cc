#include "multiraft/health/host_health.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/metrics_builder.h"
#include "base/probes.h"
#include "quorum/context/level_floor.h"
#include "quorum/engine.h"

namespace quorate::multiraft {
namespace {

// A survey is reused for a multiple of the time that it took, so that frequent probes can't keep a core busy.
constexpr int kSurveyReuse = 9;
constexpr absl::Duration kSurveyAgeMax = absl::Seconds(2);
constexpr absl::Duration kSickWaitMax = absl::Seconds(3);
constexpr absl::Duration kAnyWaitMax = absl::Seconds(10);

// A link comes up before the replicas behind it have spoken, and the host there may have lost them. A sleeping group
// would take them for present until then.
void ObserveUnheardVoters(GroupPort& port, const QuorumDescription& group, std::vector<HealthProblem>* problems) {
  const bool leads = group.role == ReplicaRole::kLeader;
  size_t unheard = 0;
  for (const ReplicaStatus& voter : group.voters) {
    if (voter.key.id == group.self.id || (!leads && voter.key.id != group.leader) || port.Hears(voter.key)) continue;
    ++unheard;
    problems->push_back(quorum::UnreachableVoter(port.owner(), group.self.id, voter.key));
  }
  // Such a leader resigns only after its long timeout.
  if (leads && 2 * unheard >= group.voters.size())
    problems->push_back(
        OfSparePart(MakeProblem(port.owner(), "no_leader", "its leader hears no majority of the voters")));
}

std::vector<HealthProblem> ProblemsOfGroup(GroupPort* port, size_t voters_wanted, const HostSurvey::Parts& parts) {
  const QuorumOwner owner = parts.owner->kind;
  std::optional<QuorumDescription> group = port != nullptr ? port->Describe() : std::nullopt;
  if (!group.has_value() || HasEnded(group->problems))
    return {MakeProblem(owner, "not_open", "its replica on this host isn't open, or has halted")};
  std::vector<HealthProblem> problems = std::move(group->problems);
  ObserveUnheardVoters(*port, *group, &problems);
  // A replica that catches up passes through voter sets that have ended long ago.
  if (const size_t voters = group->voters.size(); group->not_ready.empty() && voters < voters_wanted)
    problems.push_back(
        MakeProblem(owner, "too_few_voters", absl::StrCat("it has only ", voters, " of ", voters_wanted, " voters")));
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
  if (!host.fault.ok()) return {MakeProblem("halted", std::string(host.fault.message()))};
  if (is_stopping_) return {MakeProblem(kStoppingProblem, "this host was told to stop")};
  const QuorumOwner owner = parts_.owner->kind;
  std::vector<HealthProblem> problems;
  if (const char* const cause = FindStall(host, parts_.options->host_timeout))
    problems.push_back(MakeProblem("host_stalled", absl::StrCat("this host can't keep up with its groups: ", cause)));
  // A host on a new disk has no group that could miss its leader.
  if (host.groups == 0 && !host.peers.empty() && std::ranges::none_of(host.peers, &PeerHostStatus::up))
    problems.push_back(MakeProblem("isolated", "this host has no group, and reaches no other host"));
  for (const PeerHostStatus& peer : host.peers) {
    if (peer.up || !parts_.ports->links->IsHeld(peer.id)) continue;
    // The groups that need this host report their voter.
    const std::string name = absl::StrCat("host ", peer.id.value(), " at ", peer.endpoint.Address());
    const absl::Status refused = parts_.ports->links->RefusalBy(peer.id);
    // A release that is too old has a problem of its own.
    const bool is_refused = !refused.ok() && ReasonOf(refused) != Reason::kUnsupportedVersion;
    problems.push_back(is_refused ? RefusedPeerProblem(owner, name, refused)
                                  : WithArgument(MakeProblem(owner, "host_down", name + " is down"), "ID",
                                                 absl::StrCat(peer.id.value())));
    const absl::Status refusal = quorum::CheckLevelFloor(peer.id, peer.known_level);
    if (peer.known_level > 0 && !refusal.ok())
      problems.push_back(MakeProblem(owner, "peer_too_old", std::string(refusal.message())));
  }
  if (host.draining) problems.push_back(MakeProblem(owner, "draining", "this host hands its leaderships over"));
  if (std::optional<HealthProblem> clock = parts_.roll->CheckClock(*parts_.options->storage.clock))
    problems.push_back(*std::move(clock));
  // Groups that can take snapshots stay within a quarter above the bound. Many others may each be small.
  if (parts_.options->log_bytes > 0 && host.log_bytes / 2 > parts_.options->log_bytes) {
    problems.push_back(
        MakeProblem("log_unbounded", absl::StrCat("the groups' logs have ", host.log_bytes,
                                                  " bytes, over twice log_bytes, because no snapshots shorten them")));
  }
  return problems;
}

std::vector<HealthProblem> HostSurvey::OwnProblems(const HostDescription& host) const {
  return parts_.raised->List(Observe(host));
}

HostHealth HostSurvey::SurveyGroups(const HostDescription& host) const {
  HostHealth health;
  std::map<std::string, HealthProblem> examples;
  const size_t voters_min = std::min(parts_.options->voters_min, host.peers.size() + 1);
  size_t groups = 0;
  size_t unready = 0;
  for (const ClusterId& group : parts_.catalog->Groups()) {
    const GroupPurpose purpose = parts_.owner->purpose(group);
    const std::shared_ptr<GroupPort> port = parts_.ports->Find(group);
    if (purpose.is_shelved && port == nullptr) continue;
    ++groups;
    bool is_ready = true;
    for (const HealthProblem& problem : ProblemsOfGroup(port.get(), std::max(purpose.voters, voters_min), parts_)) {
      is_ready = is_ready && problem.blocks < Blocks::kReadiness;
      std::vector<ClusterId>& affected = health.groups[problem.kind];
      if (affected.empty() || affected.back() != group) affected.push_back(group);
      HealthProblem& example = examples.try_emplace(problem.kind, problem).first->second;
      example.severity = std::max(example.severity, problem.severity);
      example.blocks = std::max(example.blocks, problem.blocks);
    }
    if (!is_ready) ++unready;
  }
  for (const auto& [kind, problem] : examples) {
    const std::vector<ClusterId>& affected = health.groups.at(kind);
    const GroupPurpose purpose = parts_.owner->purpose(affected.front());
    std::string subject = NameOfGroup(affected.front(), purpose);
    if (affected.size() > 1) absl::StrAppend(&subject, " (and ", affected.size() - 1, " more)");
    const HealthProblem completed = purpose.topic.empty()
                                        ? WithArgument(problem, "GROUP_ID", affected.front().ToString())
                                        : WithArgument(problem, "TOPIC", purpose.topic);
    health.problems.push_back(QuoteProblem(subject + ": ", OfSparePart(completed)));
  }
  if (2 * unready > groups) {
    health.problems.push_back(MakeProblem(parts_.owner->kind, "groups_not_ready",
                                          absl::StrCat(unready, " of this host's ", groups, " groups aren't ready")));
  }
  if (std::optional<HealthProblem> copying = parts_.refill->Check()) health.problems.push_back(*std::move(copying));
  return health;
}

HostHealth HostSurvey::NewHealth(const HostDescription& host) {
  {
    const MutexLock lock(mutex_);
    fresh_until_ = {};
  }
  return Health(host);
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
