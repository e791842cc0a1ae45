#include "quorum/admin/comparison/comparisons.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "base/retry.h"
#include "quorate/status.h"
#include "quorum/writes/propose_codec.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kFirstDigestPoll = absl::Milliseconds(2);
constexpr absl::Duration kDigestPollPeriod = absl::Milliseconds(50);
constexpr absl::Duration kWaitForSilentVoters = absl::Seconds(5);
// A copy may be waiting, and a host makes thousands. So these are short, but for the time that a large database needs.
constexpr absl::Duration kRoutineWaitForOrders = absl::Seconds(1);
constexpr absl::Duration kRoutineWaitForMark = absl::Seconds(10);
constexpr absl::Duration kRoutineTimeout = absl::Hours(6);

}  // namespace

void Comparisons::Begin(absl::Duration timeout, ComparisonDone done) {
  if (early_.MustWait())
    return early_.HoldAndRepeat(timeout, std::move(done), std::bind_front(&Comparisons::Begin, this));
  if (absl::Status refusal = calls_.RefusalAtAnyMember(timeout); !refusal.ok())
    return std::move(done)(std::move(refusal));
  if (std::ranges::any_of(rounds_, [](const auto& entry) { return entry.second.purpose == Purpose::kRequest; })) {
    return std::move(done)(
        MakeError(Reason::kOverloaded, Outcome::kNotApplied, "this member is comparing the replicas already"));
  }
  const Instant now = context_.Now();
  Start({Purpose::kRequest, now + std::min(timeout / 3, kWaitForSilentVoters), now + timeout, std::move(done)});
}

void Comparisons::Screen(const std::set<NodeId>& absent, ScreeningDone done) {
  BeginRoutine(Purpose::kScreening, absent, std::move(done));
}

void Comparisons::BeginRoutine(Purpose purpose, std::set<NodeId> absent, ScreeningDone done) {
  const Instant now = context_.Now();
  Start({purpose, now + kRoutineWaitForOrders, now + kRoutineTimeout, nullptr, std::move(done), std::move(absent)});
}

void Comparisons::Start(Round round) {
  do {
    round.token = context_.dependencies.random->Next();
  } while (rounds_.contains(round.token));
  const uint64_t token = round.token;
  Step(rounds_.emplace(token, std::move(round)).first->second);
}

Comparisons::Round* Comparisons::Find(uint64_t token) {
  const auto found = rounds_.find(token);
  return found == rounds_.end() ? nullptr : &found->second;
}

void Comparisons::TakeOwnDigest(Round& round) {
  Member& own = round.members[context_.options.self.id];
  const bool had_digest = own.taken.has_value();
  const DigestKind kind = round.purpose == Purpose::kScreening ? DigestKind::kDatabase : DigestKind::kApplication;
  own = {true, orders_.Place(round.token, kind), own.votes, context_.options.host_version};
  if (round.purpose == Purpose::kRequest || had_digest || !own.taken.has_value()) return;
  // The others have as much to read, so one that needs far longer hangs or lags.
  const Instant now = context_.Now();
  round.deadline = std::min(round.deadline, now + (2 * (now - round.marked_at.value_or(now)) + kWaitForSilentVoters));
}

void Comparisons::Step(Round& round) {
  if (round.result.has_value()) return AwaitConfirmations(round);
  const Instant now = context_.Now();
  if (round.members.empty()) {
    for (const Voter& voter : context_.core->voters()) round.members[voter.key.id].votes = true;
    if (round.members.empty()) return now < round.deadline ? StepLater(round) : Fail(round, caller_.DeadlineError());
  }
  TakeOwnDigest(round);
  const NodeId self = context_.options.self.id;
  const std::optional<TakenDigest>& own = round.members[self].taken;
  if (own.has_value() && ReasonOf(own->digest.status()) == Reason::kInvalidArgument)
    return Fail(round, absl::Status(own->digest.status()));  // a copy, because Fail ends the round
  const bool is_marked = round.marked_at.has_value();
  bool all_have_order = true;
  bool awaits_digest = false;
  for (const auto& [node, member] : round.members) {
    if (round.absent.contains(node)) continue;
    all_have_order &= member.has_order;
    if (member.taken.has_value() || (is_marked && !member.has_order)) continue;
    awaits_digest = true;
    if (node == self) continue;
    const bool screens = round.purpose == Purpose::kScreening;
    Ask(round.token, node, screens ? Question::kDatabaseDigest : Question::kDigest);
  }
  if (!awaits_digest || now >= round.deadline) return Finish(round);
  StepLater(round);
  if (!is_marked && (all_have_order || now >= round.mark_by)) Mark(round);
}

void Comparisons::StepLater(Round& round) {
  context_.RunLater(ExponentialBackoff(kFirstDigestPoll, kDigestPollPeriod, round.polls++),
                    [this, token = round.token] {
                      if (Round* const running = Find(token)) Step(*running);
                    });
}

bool Comparisons::MayReachMajority(const Round& round) {
  int lead = 0;
  for (const auto& [node, member] : round.members) {
    if (member.votes) lead += member.has_order ? 1 : -1;
  }
  return lead > 0;
}

void Comparisons::Mark(Round& round) {
  const bool is_routine = round.purpose != Purpose::kRequest;
  if (is_routine && !MayReachMajority(round))
    return Fail(round, MakeError(Reason::kUnreachable, Outcome::kNotApplied, "no majority of the voters answers"));
  round.marked_at = context_.Now();
  const uint64_t token = round.token;
  Proposal mark{.records = {""}, .id = ProposalId{kDigestMarkSession, token, token}};
  mark.frees_space = true;  // it is tiny, and reaches no state machine
  // The mark may be unable to commit before the very copy that waits for it.
  const Instant deadline = is_routine ? *round.marked_at + kRoutineWaitForMark : round.deadline;
  caller_.Call(CallKind::kPropose, EncodeProposeCall(mark), deadline, [this, token](const SideResult& result, bool) {
    // A committed mark is skipped as a proposal of an expired session.
    Round* const running = Find(token);
    if (running != nullptr && !running->result.has_value() && !result.ok() &&
        ReasonOf(result.status()) != Reason::kSessionExpired)
      Fail(*running, result.status());
  });
}

void Comparisons::Finish(Round& round) {
  // A repetition appends a second mark, which a member uses if a snapshot has taken it past the first.
  ReplicaComparison& comparison = round.result.emplace();
  for (const auto& [node, member] : round.members) {
    if (member.taken.has_value() && (comparison.offset == kNoOffset || member.taken->offset < comparison.offset))
      comparison.offset = member.taken->offset;
  }
  if (comparison.offset == kNoOffset) return Fail(round, caller_.DeadlineError());
  for (const auto& [node, member] : round.members) {
    absl::StatusOr<std::string>& digest = comparison.digests[node];
    if (member.taken.has_value() && member.taken->offset == comparison.offset) {
      digest = member.taken->digest;
    } else if (member.has_order) {
      digest = MakeError(Reason::kNotCaughtUp, Outcome::kNotApplied,
                         "it lags, has restarted, or needs longer for its digest");
    } else {
      digest = MakeError(Reason::kUnreachable, Outcome::kNotApplied, "it doesn't answer");
    }
  }
  if (round.purpose == Purpose::kScreening) return FinishScreening(round);
  const std::vector<NodeId> differing = comparison.Differing();
  // A lone digest agrees with nobody, so it must not clear an earlier verdict.
  const bool has_verdict = comparison.AllAgree() || std::ranges::count_if(comparison.digests, [](const auto& entry) {
                                                      return entry.second.ok();
                                                    }) > 1;
  for (const auto& [node, digest] : comparison.digests) {
    if (!has_verdict || !digest.ok()) continue;
    const Question verdict = std::ranges::count(differing, node) > 0 ? Question::kYouDiffer : Question::kYouAgree;
    if (const Majority majority = MajorityFor(round, node); majority == Majority::kOther) {
      round.outvoted.insert(node);
    } else {
      Tell(round, node, verdict, majority);
    }
  }
  const Instant confirmed_by = context_.Now() + kWaitForSilentVoters;
  round.deadline = round.purpose == Purpose::kRequest ? std::min(round.deadline, confirmed_by) : confirmed_by;
  AwaitConfirmations(round);
}

// Agreement withdraws no verdict, because this digest sees neither a damaged index nor state outside the database.
void Comparisons::FinishScreening(Round& round) {
  if (round.result->Differing().empty()) return AwaitConfirmations(round);
  Round screening = std::move(rounds_.extract(round.token).mapped());
  BeginRoutine(Purpose::kFollowUp, std::move(screening.absent), std::move(screening.screened));
}

// Another version of the application may compute another digest of the same state, so it outvotes nobody.
Comparisons::Majority Comparisons::MajorityFor(const Round& round, NodeId node) {
  const auto& digests = round.result->digests;
  if (!digests.at(node).ok()) return Majority::kNone;
  const int32_t version = round.members.at(node).version;
  std::map<std::string, int> votes;
  int voters = 0;
  for (const auto& [id, member] : round.members) {
    if (!member.votes) continue;
    ++voters;
    const absl::StatusOr<std::string>& digest = digests.at(id);
    if (digest.ok() && (digest == digests.at(node) || member.version == version)) ++votes[*digest];
  }
  for (const auto& [digest, count] : votes) {
    if (2 * count > voters) return digest == *digests.at(node) ? Majority::kSame : Majority::kOther;
  }
  return Majority::kNone;
}

absl::Status Comparisons::ConfirmationBy(const Round& round) const {
  const NodeId self = context_.options.self.id;
  const absl::StatusOr<std::string>& own = round.result->digests.at(self);
  if (!own.ok() || MajorityFor(round, self) == Majority::kSame) return own.status();
  for (const auto& [node, member] : round.members) {
    const absl::StatusOr<std::string>& digest = round.result->digests.at(node);
    if (!member.votes || !digest.ok() || digest == own || member.version != context_.options.host_version) continue;
    return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                     absl::StrCat("voter ", node.value(), " has another state, and no majority has shown this one"));
  }
  return MakeError(Reason::kUnreachable, Outcome::kNotApplied, "no majority of the voters has shown this state");
}

void Comparisons::Tell(Round& round, NodeId node, Question verdict, Majority majority) {
  if (node != context_.options.self.id) return Ask(round.token, node, verdict, majority);
  NoteVerdict(round.token, verdict, majority, [this, node, token = round.token] {
    if (Round* const running = Find(token)) running->outvoted.erase(node);
  });
}

// A lost message costs its receiver only a screening of its own.
void Comparisons::Confirm(const Round& round) {
  for (const auto& [node, member] : round.members) {
    if (MajorityFor(round, node) != Majority::kSame) continue;
    node == context_.options.self.id ? confirmed_() : Ask(round.token, node, Question::kYouAreConfirmed);
  }
}

// A message can be lost, and the caller may replace a disk as soon as it has the result.
void Comparisons::AwaitConfirmations(Round& round) {
  for (const NodeId node : round.outvoted) Tell(round, node, Question::kYouDiffer, Majority::kOther);
  if (!round.outvoted.empty() && context_.Now() < round.deadline) return StepLater(round);
  Round ended = std::move(rounds_.extract(round.token).mapped());
  if (ended.purpose == Purpose::kRequest) return std::move(ended.done)(*std::move(ended.result));
  Confirm(ended);
  std::move(ended.screened)(ConfirmationBy(ended));
}

void Comparisons::Fail(Round& round, const absl::Status& why) {
  Round ended = std::move(rounds_.extract(round.token).mapped());
  const absl::Status error = WithOutcome(why, Outcome::kNotApplied);
  ended.purpose == Purpose::kRequest ? std::move(ended.done)(error) : std::move(ended.screened)(error);
}

void Comparisons::FailRoutine(const absl::Status& why) {
  const auto is_routine = [](const auto& entry) { return entry.second.purpose != Purpose::kRequest; };
  if (const auto found = std::ranges::find_if(rounds_, is_routine); found != rounds_.end()) Fail(found->second, why);
}

void Comparisons::FailAll(const absl::Status& why) {
  while (!rounds_.empty()) Fail(rounds_.begin()->second, why);
}

void Comparisons::Ask(uint64_t token, NodeId node, Question question, Majority majority) {
  std::string bytes;
  AppendLittleEndian(token, &bytes);
  AppendLittleEndian(static_cast<uint8_t>(question), &bytes);
  if (majority != Majority::kNone) AppendLittleEndian(static_cast<uint8_t>(majority), &bytes);
  link_.Ask(node, SideTopic::kDigest, bytes);
}

void Comparisons::ReceiveAnswer(uint64_t token, NodeId from, ByteReader* in) {
  if (Round* const judged = Find(~token)) judged->outvoted.erase(from);
  Round* const round = Find(token);
  if (round == nullptr || !round->members.contains(from)) return;
  Member& member = round->members[from];
  member.has_order |= !round->marked_at.has_value();
  if (in->AtEnd()) return;
  TakenDigest taken{Offset(in->Take<int64_t>()), TakeSideResult(in)};
  member.version = in->Take<int32_t>();
  if (in->ok()) member.taken = std::move(taken);
}

void Comparisons::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const auto token = in.Take<uint64_t>();
  if (message.is_answer) return ReceiveAnswer(token, message.from.replica.id, &in);
  const auto question = static_cast<Question>(in.Take<uint8_t>());
  if (!in.ok()) return;
  if (question == Question::kYouAreConfirmed) {
    // A process that has started since has its own state to show.
    if (orders_.Place(token).has_value()) confirmed_();
    return;
  }
  if (question != Question::kDigest && question != Question::kDatabaseDigest) {
    const Majority majority = in.AtEnd() ? Majority::kNone : static_cast<Majority>(in.Take<uint8_t>());
    return NoteVerdict(token, question, majority, [this, token, caller = message.from] {
      std::string confirmation;
      AppendLittleEndian(~token, &confirmation);
      link_.Answer(caller, SideTopic::kDigest, confirmation);
    });
  }
  std::string bytes;
  AppendLittleEndian(token, &bytes);
  const DigestKind kind = question == Question::kDigest ? DigestKind::kApplication : DigestKind::kDatabase;
  if (const std::optional<TakenDigest> taken = orders_.Place(token, kind)) {
    AppendLittleEndian(taken->offset.value(), &bytes);
    PutSideResult(taken->digest, &bytes);
    AppendLittleEndian(context_.options.host_version, &bytes);
  }
  link_.Answer(message.from, SideTopic::kDigest, bytes);
}

void Comparisons::NoteVerdict(uint64_t token, Question verdict, Majority majority, Task confirm) {
  // Only the process that took the digest knows that the verdict is about its state.
  const bool binds = majority == Majority::kSame || majority == Majority::kOther;
  if (const std::optional<TakenDigest> taken = binds ? orders_.Place(token) : std::nullopt) {
    context_.sink->Judged(taken->offset, majority == Majority::kOther, [this, confirm = std::move(confirm)]() mutable {
      context_.RunUnlessStopped(std::move(confirm));
    });
  }
  if (verdict != Question::kYouDiffer) return context_.problems.Clear("replica_differs");
  context_.problems.Raise(MakeProblem(
      "replica_differs",
      absl::StrCat("at the last comparison, no majority had the state of node ", context_.options.self.id.value())));
}

}  // namespace quorate::quorum
