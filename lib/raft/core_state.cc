#include "raft/core_state.h"

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/xoshiro.h"

namespace quorate::raft {
namespace {

uint32_t DigestOfIds(const VoterSet& voters) {
  std::string ids;
  for (const Voter& voter : voters.voters()) absl::StrAppend(&ids, voter.key.id.value(), ",");
  return ids.empty() ? 0 : Crc32c(ids) | 1;
}

}  // namespace

CoreState::CoreState(EngineConfig core_config, const RecoveredState& recovered, Random* source)
    : config(std::move(core_config)),
      timing(config.timeouts, source),
      random(source),
      initial_voters_digest(DigestOfIds(VoterSet(config.initial_voters))),
      outbox({config.cluster_id, config.self, config.incarnation}),
      log(recovered, VoterSet(config.initial_voters), config.tail_cache_bytes),
      high_watermark(recovered.log.start.end),
      lost_records(recovered),
      leader(config.self.id, timing) {
  if (config.links_are_monitored && log_is_empty()) founders[config.self.id] = config.self.directory;
  if (recovered.election.has_value()) stored = recovered.election->standing;
  outbox.StampWith([this] { return standing(); });
}

Standing CoreState::standing() const {
  // M-91. This isn't stored, so it ends when the operator moves the database away.
  const bool forbids_founding = (config.has_surviving_state && log_is_empty()) || (config.backup != 0 && !is_bound());
  const HistoryId founding = stored.blank && !late_founding.is_zero() ? late_founding : stored.founding;
  return {.history = history(),
          .founding = is_restoring() ? MarkOfBackup(config.backup) : founding,
          .initial_voters = initial_voters_digest,
          .bound = is_bound(),
          .has_data = log.has_data(),
          .blank = stored.blank,
          .heard_of_history = stored.heard_of_history || forbids_founding,
          .fingerprint = log.fingerprint(log.end().epoch)};
}

std::vector<ReplicaKey> CoreState::OtherVoters() const {
  std::vector<ReplicaKey> keys;
  for (const Voter& voter : voters_in_force().voters()) {
    if (!voter.key.Matches(config.self)) keys.push_back(voter.key);
  }
  return keys;
}

const std::vector<Voter>* CoreState::committed_voters() const {
  const VoterSet* before = log.voters_before(high_watermark);
  return before == nullptr ? nullptr : &before->voters();
}

std::vector<Voter> CoreState::FoundingVoters() const {
  std::vector<Voter> voters = voters_in_force().voters();
  for (Voter& voter : voters) {
    const auto founder = founders.find(voter.key.id);
    if (voter.key.directory.is_zero() && founder != founders.end()) voter.key.directory = founder->second;
  }
  return voters;
}

bool CoreState::IsFirstToCampaign() const {
  if (!config.links_are_monitored) return true;
  std::vector<NodeId> alive;
  for (const Voter& voter : voters_in_force().voters()) {
    if (!peers.unreachable().contains(voter.key.id)) alive.push_back(voter.key.id);
  }
  // An application may number its groups, so the id is mixed. The epoch isn't, because restarted voters differ in it.
  const Uuid& group = config.cluster_id.value();
  const uint64_t draw = Xoshiro(group.high() + 0x9e3779b97f4a7c15 * group.low()).Next();
  return alive.empty() || alive[draw % alive.size()] == config.self.id;
}

bool CoreState::handing_over() const {
  const Resigned* resigned = As<Resigned>();
  return resigned != nullptr && resigned->requested && !resigned->untold.empty() && now < resigned->hand_over_until;
}

bool CoreState::FetchedLately(const Leader& leading, const ReplicaKey& key) const {
  if (config.links_are_monitored && peers.unreachable().contains(key.id)) return false;
  const Progress* replica = leading.replicas.Find(key);
  return replica != nullptr && !replica->fenced() && replica->last_fetch.has_value() && now < replica->gone_at &&
         now - *replica->last_fetch < timing.Fetch();
}

ElectionRound* CoreState::Round() {
  if (Prospective* role = As<Prospective>()) return &role->round;
  if (Candidate* role = As<Candidate>()) return &role->round;
  return nullptr;
}

Instant* CoreState::ElectionDeadline() {
  return std::visit(
      [](auto& role) -> Instant* {
        if constexpr (requires { role.election_deadline; }) return &role.election_deadline;
        return nullptr;
      },
      role);
}

void CoreState::StoreElection() {
  const uint64_t sequence = outbox.BeginStore();
  disk_wait.Storing(now, sequence);
  effects.store = StoreElectionState{election_state(), sequence};
}

void CoreState::StoreInBackground() {
  effects.store = StoreElectionState{election_state(), outbox.BeginBackgroundStore()};
}

// The leader is addressed by its node id alone, without a directory id. If the leader has replaced its disk, this
// replica's voter set may still list the old directory id (F-D16). The leader would refuse a fetch with the old id, so
// this replica could never fetch the updated voter set. Only vote requests and BeginEpoch requests must name the
// recipient's directory id (F-N10).
void CoreState::AskLeader(uint64_t request_id, MessageBody body) {
  outbox.Ask(ReplicaKey{leader.id(), DirectoryId()}, request_id, std::move(body));
}

const LeaderInfo& CoreState::LeaderForPeers() const {
  static const auto* const nobody = new LeaderInfo();
  // Report a leader only in the Leader and Follower roles. In other roles `leader` may be stale: a Prospective replica
  // still has its old leader in that field, and a Resigned replica has its own id.
  //
  // Even a follower may doubt its leader. After a failed pre-vote, a replica goes back to following the leader that had
  // timed out. MayBeNamed() is then false until a new message from that leader arrives.
  const bool known = As<Leader>() != nullptr || (As<Follower>() != nullptr && leader.MayBeNamed());
  return known ? leader.info() : *nobody;
}

std::vector<Endpoint> CoreState::EndpointsOf(NodeId id) const {
  // This node's own configuration is more current than the voter set, which may still hold an old address.
  if (id == config.self.id && !config.advertised_endpoints.empty()) return config.advertised_endpoints;
  const Voter* voter = voters_in_force().FindById(id);
  return voter == nullptr ? std::vector<Endpoint>() : voter->endpoints;
}

PeerError CoreState::WhyNotLeaderOf(Epoch asked) const {
  if (asked < epoch) return PeerError::kFencedEpoch;
  // Don't adopt the fetcher's higher epoch. If that epoch has a candidate or a leader, this replica learns of it from
  // the election's messages (KIP-595).
  if (asked > epoch) return PeerError::kUnknownEpoch;
  return shutting_down && As<Resigned>() != nullptr ? PeerError::kShuttingDown : PeerError::kNotLeader;
}

absl::Status CoreState::NotLeaderError() const {
  if (life == Life::kHalted) {
    return MakeError(Reason::kHalted, Outcome::kNotApplied, "this node stopped itself; Describe() says why");
  }
  StatusDetail detail;
  detail.reason = Reason::kNotLeader;
  detail.outcome = Outcome::kNotApplied;
  const LeaderInfo known = LeaderForPeers();
  if (known.id == kNoNode) {
    return MakeError(detail, absl::StrCat("node ", config.self.id.value(), " doesn't lead epoch ", epoch.value(),
                                          " and knows no leader"));
  }
  detail.leader = LeaderHint{known.id, epoch, known.endpoints.empty() ? Endpoint() : known.endpoints.front()};
  return MakeError(detail, absl::StrCat("node ", config.self.id.value(), " doesn't lead epoch ", epoch.value(),
                                        "; node ", known.id.value(), " does"));
}

}  // namespace quorate::raft
