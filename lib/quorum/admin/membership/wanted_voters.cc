#include "quorum/admin/membership/wanted_voters.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/problem_kinds.h"
#include "base/voter_check.h"
#include "quorate/status.h"
#include "raft/apply_backlog.h"
#include "raft/control_records.h"
#include "raft/voter_set.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kOutdatedListCheckPeriod = absl::Seconds(1);
// A static voter that has never started has no directory id, and its seat matches any.
constexpr DirectoryId kNeverSeenDirectory{Uuid(1, 1)};

raft::VoterSet LatestVoterSet(const raft::EngineCore& core) {
  return raft::VoterSet(core.VotersAsOf(core.log_end().end));
}

std::set<int32_t> NodeIdsOf(const std::vector<Voter>& voters) {
  std::set<int32_t> ids;
  for (const Voter& voter : voters) ids.insert(voter.key.id.value());
  return ids;
}

// A node whose disk is being replaced has no seat for a moment, and is a member all the same.
std::set<int32_t> MemberIdsOf(const raft::VoterSet& voters) {
  std::set<int32_t> ids = NodeIdsOf(voters.voters());
  for (const ReplicaKey& key : voters.notes().replaced) {
    if (voters.KeepsSeatFor(key.id)) ids.insert(key.id.value());
  }
  return ids;
}

template <typename... Parts>
absl::Status RefuseMove(Reason reason, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat(parts...));
}

bool IsCuredByWaiting(Reason reason) {
  return reason == Reason::kChangePending || reason == Reason::kNotCaughtUp || reason == Reason::kUnreachable ||
         reason == Reason::kUnsafeChange || reason == Reason::kVoterExists;
}

}  // namespace

absl::StatusOr<std::string> EncodeSetVotersCall(std::vector<Voter> voters, bool dry_run) {
  if (voters.empty()) return RefuseMove(Reason::kInvalidArgument, "the list of voters is empty");
  if (absl::Status valid = raft::VoterSet::Check(voters); !valid.ok()) return valid;
  for (const Voter& voter : voters) {
    const std::string fault = voter.endpoints.empty() ? "has no endpoint" : FindVoterFault(voter);
    if (!fault.empty()) return RefuseMove(Reason::kInvalidArgument, "voter ", voter.key.id.value(), " ", fault);
  }
  std::string out;
  AppendLittleEndian(static_cast<uint8_t>(dry_run), &out);
  PutSized(raft::EncodeVoters(raft::VoterSet(std::move(voters))), &out);
  return out;
}

absl::StatusOr<ReplicaKey> FindVoterToRemove(const raft::EngineCore& core, NodeId id) {
  const raft::VoterSet voters = LatestVoterSet(core);
  if (const Voter* voter = voters.FindById(id))
    return voter->key.directory.is_zero() ? ReplicaKey{id, kNeverSeenDirectory} : voter->key;
  if (const ReplicaKey* removed = voters.LastRemovedOf(id)) return *removed;
  return RefuseMove(Reason::kVoterNotFound, "there is no voter ", id.value());
}

void WantedVoters::Listen(LeaderCallServer& server) {
  server.Register(CallKind::kSetVoters, [this](const ServedCall& call, LeaderCallServer::Reply reply) {
    Serve(call.request, call.timeout, std::move(reply));
  });
}

void WantedVoters::SetVoters(std::vector<Voter> voters, VoterChangeOptions options, CallDone done) {
  if (early_.MustWait()) {
    return early_.HoldAndRepeat(options.timeout, std::move(done),
                                [this, voters, options](absl::Duration left, CallDone end) mutable {
                                  options.timeout = left;
                                  SetVoters(voters, options, std::move(end));
                                });
  }
  if (absl::Status refusal = calls_.RefusalAtAnyMember(options.timeout); !refusal.ok())
    return std::move(done)(std::move(refusal));
  absl::StatusOr<std::string> request = EncodeSetVotersCall(std::move(voters), options.dry_run);
  if (!request.ok()) return std::move(done)(request.status());
  caller_.Call(CallKind::kSetVoters, *std::move(request), context_.Now() + options.timeout,
               [done = std::move(done)](const SideResult& result, bool) mutable { std::move(done)(result.status()); });
}

void WantedVoters::RemoveVoter(ReplicaKey key, VoterChangeOptions options, CallDone done) {
  if (key.directory.is_zero() && key.id > kNoNode && calls_.Refusal().ok()) {
    const absl::StatusOr<ReplicaKey> found = FindVoterToRemove(*context_.core, key.id);
    if (!found.ok()) return std::move(done)(found.status());
    key = *found;
  }
  calls_.ChangeVoters({VoterChange::Kind::kRemove, {key, {}}}, options, std::move(done));
}

void WantedVoters::Serve(absl::string_view request, absl::Duration timeout, LeaderCallServer::Reply reply) {
  ByteReader in(request);
  const bool dry_run = in.Take<uint8_t>() != 0;
  const absl::StatusOr<raft::ControlRecord> record = raft::DecodeControlRecord(TakeSized(&in));
  const auto* const list = record.ok() ? std::get_if<raft::VotersRecord>(&*record) : nullptr;
  if (list == nullptr) return std::move(reply)(MalformedCall());
  std::shared_ptr<const std::vector<Voter>> wanted = wanted_.lock();
  if (wanted == nullptr) wanted_ = wanted = std::make_shared<std::vector<Voter>>(list->voters);
  if (*wanted != list->voters) {
    return std::move(reply)(RefuseMove(Reason::kChangePending, "another call is changing the voters to ",
                                       absl::StrJoin(NodeIdsOf(*wanted), ", ")));
  }
  // The move gives up a little early, so that the caller learns what it has waited for.
  const Instant deadline = context_.Now() + (timeout - std::min(timeout / 10, absl::Seconds(1)));
  Move move{std::move(wanted), dry_run, context_.core->epoch(), deadline, std::move(reply)};
  move.changed_at = context_.Now();
  context_.RunUnlessStopped([this, move = std::move(move)]() mutable { Step(std::move(move)); });
}

absl::Status WantedVoters::CheckLeads(Epoch epoch) const {
  const raft::EngineCore& core = *context_.core;
  if (absl::Status refusal = calls_.Refusal(); !refusal.ok()) return refusal;
  if (core.epoch() != epoch || core.high_watermark() <= core.epoch_start())
    return RefuseMove(Reason::kLeaderNotReady, "the leader was elected just now");
  return absl::OkStatus();
}

std::optional<ReplicaKey> WantedVoters::FindFetching(const ReplicaKey& key) const {
  if (key.Matches(context_.options.self)) return context_.options.self;
  std::optional<ReplicaKey> found;
  Instant newest = context_.Now() + -2 * context_.options.timeouts.fetch;
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (!key.Matches(replica.key) || (!replica.asleep && replica.last_fetch < newest)) continue;
    newest = replica.last_fetch.value_or(newest);
    found = replica.key;
  }
  return found;
}

// It also refuses a list that can't be reached, so that a mistyped one changes nothing.
absl::StatusOr<std::vector<Voter>> WantedVoters::FindNewcomers(const std::vector<Voter>& wanted) const {
  const raft::VoterSet voters = LatestVoterSet(*context_.core);
  std::vector<Voter> newcomers;
  size_t running = 0;
  const bool keeps_member =
      std::ranges::any_of(wanted, [&](const Voter& voter) { return voters.FindById(voter.key.id) != nullptr; });
  for (const Voter& voter : wanted) {
    const Voter* const known = voters.FindById(voter.key.id);
    const std::optional<ReplicaKey> fetching = FindFetching(known == nullptr ? voter.key : known->key);
    if (fetching.has_value()) ++running;
    if (known == nullptr) {
      if (!fetching.has_value()) {
        return RefuseMove(Reason::kNotCaughtUp, "node ", voter.key.id.value(),
                          " doesn't fetch from the leader: start it first, with a list that includes a present member",
                          keeps_member ? ""
                                       : ". Nodes that were started with the new list alone have founded a second "
                                         "quorum: keep clients away from them, stop them, and move their data away");
      }
      newcomers.emplace_back(voter).key = *fetching;
    } else if (!known->key.Matches(voter.key)) {
      return RefuseMove(Reason::kInvalidArgument, "the voter is ", known->key.ToString(), ", not ",
                        voter.key.ToString());
    } else if (!known->endpoints.empty() && !raft::IsAddressOfVoter({voter}, known->endpoints.front())) {
      return RefuseMove(Reason::kInvalidArgument, "voter ", voter.key.id.value(), " is at ",
                        known->endpoints.front().Address(),
                        ": to move it, restart it with its new address, which it then makes known by itself");
    }
  }
  if (running >= raft::MajorityOf(wanted.size())) return newcomers;
  return RefuseMove(Reason::kUnsafeChange, "of the ", wanted.size(), " wanted voters only ", running,
                    " run, which is no majority");
}

bool WantedVoters::Serves(Move& move, const ReplicaKey& key) const {
  if (key.Matches(context_.options.self)) return true;
  const Instant lately = std::max(move.changed_at, context_.Now() + -context_.options.timeouts.fetch);
  for (const raft::ReplicaProgress& replica : context_.core->Progress()) {
    if (!key.Matches(replica.key) || replica.durable_end < move.goal || lag_.IsBehind(replica)) continue;
    if (replica.last_fetch > lately && lag_.HasApplied(replica.key, move.goal, move.changed_at)) return true;
    if (replica.busy) continue;
    if (replica.asleep) return true;
    if (!replica.last_fetch.has_value()) continue;
    const Instant since = move.keeps_up_since.try_emplace(key, *replica.last_fetch).first->second;
    const bool is_new = std::ranges::count(move.newcomers, key.id) > 0;
    // A replica says that it is busy only once its records have waited for a while.
    return *replica.last_fetch > lately && (!is_new || *replica.last_fetch - since >= 2 * raft::kBusyLag);
  }
  move.keeps_up_since.erase(key);
  return false;
}

absl::StatusOr<std::optional<VoterChange>> WantedVoters::NextChange(Move& move,
                                                                    const std::vector<Voter>& newcomers) const {
  const raft::EngineCore& core = *context_.core;
  const raft::VoterSet voters = LatestVoterSet(core);
  const auto removal = [&core](NodeId id) {
    return VoterChange{VoterChange::Kind::kRemove, {*FindVoterToRemove(core, id)}};
  };
  if (move.goal == kNoOffset) {
    move.goal = core.high_watermark();
    for (const Voter& newcomer : newcomers) move.newcomers.push_back(newcomer.key.id);
  }
  VoterPlan plan{.leader = context_.options.self.id, .newcomers = move.newcomers};
  for (const Voter& voter : *move.wanted) plan.wanted.push_back(voter.key.id);
  for (const Voter& voter : voters.voters()) plan.voters.push_back({voter.key, Serves(move, voter.key)});
  for (const Voter& voter : newcomers) plan.candidates.push_back({voter.key, Serves(move, voter.key)});
  absl::StatusOr<std::optional<VoterChange>> next = NextVoterChange(plan);
  if (!next.ok()) return next;
  if (next->has_value() && (*next)->kind == VoterChange::Kind::kAdd)
    return VoterChange{.voter = *std::ranges::find(newcomers, (*next)->voter.key, &Voter::key)};
  // A member that doesn't vote at present leaves without any change of the majority.
  for (const int32_t id : MemberIdsOf(voters)) {
    if (voters.FindById(NodeId(id)) == nullptr && std::ranges::count(plan.wanted, NodeId(id)) == 0)
      return removal(NodeId(id));
  }
  if (!next->has_value()) return next;
  return removal((*next)->voter.key.id);
}

void WantedVoters::Step(Move move) {
  raft::EngineCore& core = *context_.core;
  if (absl::Status leads = CheckLeads(move.epoch); !leads.ok()) return Continue(std::move(move), std::move(leads));
  const absl::StatusOr<std::vector<Voter>> newcomers = FindNewcomers(*move.wanted);
  if (!newcomers.ok()) return Continue(std::move(move), newcomers.status());
  if (move.dry_run) return std::move(move.reply)(std::string());
  for (const Voter& newcomer : *newcomers) lag_.ExpectNewcomer(newcomer.key.id);
  const absl::StatusOr<std::optional<VoterChange>> next = NextChange(move, *newcomers);
  if (!next.ok()) return Continue(std::move(move), next.status());
  move.has_begun = true;
  core.CloseMembership();
  const bool has_arrived = !next->has_value();
  // A replica that had asked to join before the note may still get in.
  if (!LatestVoterSet(core).notes().is_closed || core.committed_voters() != nullptr ||
      (has_arrived && core.voter_change().has_value())) {
    return Continue(std::move(move),
                    RefuseMove(Reason::kChangePending, "a change of the voter set isn't committed yet"));
  }
  const absl::Duration timeout = std::max(move.deadline - context_.Now(), absl::Milliseconds(1));
  if (has_arrived) {
    // A deposed leader could find an outdated set to be as wanted.
    return calls_.ReadBarrier(timeout, [this, move = std::move(move)](const absl::StatusOr<Offset>& read) mutable {
      absl::Status leads = read.ok() ? CheckLeads(move.epoch) : read.status();
      if (!leads.ok()) return Continue(std::move(move), std::move(leads));
      std::move(move.reply)(std::string());
    });
  }
  move.changing = (*next)->voter;
  calls_.ChangeVoters(**next, {.timeout = timeout}, [this, move = std::move(move)](absl::Status changed) mutable {
    move.changed_at = context_.Now();
    // The last attempt gets only the rest of the time, which may be too short to meet the obstacle again.
    if (ReasonOf(changed) == Reason::kDeadlineExceeded && !move.obstacle.ok()) {
      changed = move.obstacle;
    } else if (ReasonOf(changed) == Reason::kDeadlineExceeded && !move.changing.endpoints.empty()) {
      changed =
          MakeError(Reason::kDeadlineExceeded, OutcomeOf(changed),
                    absl::StrCat("node ", move.changing.key.id.value(), " at ",
                                 move.changing.endpoints.front().Address(), " wasn't added: ", changed.message()));
    }
    move.obstacle = changed;
    Continue(std::move(move), std::move(changed));
  });
}

void WantedVoters::Continue(Move move, absl::Status last) {
  const absl::Duration pause = context_.options.timeouts.retry_backoff;
  const bool may_wait = !move.dry_run && context_.Now() + pause < move.deadline;
  if (last.ok() || (may_wait && IsCuredByWaiting(ReasonOf(last))))
    return context_.RunLater(pause, [this, move = std::move(move)]() mutable { Step(std::move(move)); });
  std::move(move.reply)(move.has_begun ? WithOutcome(last, Outcome::kUnknown) : std::move(last));
}

void WantedVoters::OnTime(Instant now) {
  // A host's groups move, and a node with auto_join needs no list.
  const QuorumOptions& options = context_.options;
  if (now < next_report_ || context_.tenancy.sharing().placement || options.auto_join || options.initial_voters.empty())
    return;
  next_report_ = now + kOutdatedListCheckPeriod;
  const raft::VoterSet voters = LatestVoterSet(*context_.core);
  if (!voters.notes().is_closed) return context_.problems.Clear("members_outdated");
  const std::set<int32_t> listed = NodeIdsOf(options.initial_voters), members = MemberIdsOf(voters);
  if (listed == members) return context_.problems.Clear("members_outdated");
  const std::string cause =
      absl::StrCat("node ", options.self.id.value(), " was started with the members ", absl::StrJoin(listed, ", "),
                   ", but the quorum has ", absl::StrJoin(members, ", "));
  context_.problems.Raise(
      WithArgument(MakeProblem("members_outdated", cause), "LIST", ListOfMembers(options.initial_voters)));
}

}  // namespace quorate::quorum
