#include "quorum/comparison/comparisons.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/status.h"
#include "quorum/calls/writes.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kDigestPollPeriod = absl::Milliseconds(50);
constexpr absl::Duration kWaitForSilentVoters = absl::Seconds(5);

}  // namespace

void Comparisons::Begin(absl::Duration timeout, ComparisonDone done) {
  if (round_.has_value()) {
    return std::move(done)(
        MakeError(Reason::kOverloaded, Outcome::kNotApplied, "this member is comparing the replicas already"));
  }
  const Instant now = context_.Now();
  round_ = Round{context_.dependencies.random->Next(), now + std::min(timeout / 3, kWaitForSilentVoters), now + timeout,
                 std::move(done)};
  Step();
}

void Comparisons::Step() {
  if (round_->result.has_value()) return AwaitConfirmations();
  if (round_->members.empty()) {
    for (const Voter& voter : context_.core->voters()) round_->members[voter.key.id].votes = true;
    if (round_->members.empty()) return context_.Now() < round_->deadline ? StepLater() : Fail(caller_.DeadlineError());
  }
  const NodeId self = context_.options.self.id;
  Member& own = round_->members[self];
  own = {true, orders_.Place(round_->token), own.votes, context_.options.host_version};
  if (own.taken.has_value() && ReasonOf(own.taken->digest.status()) == Reason::kInvalidArgument)
    return Fail(absl::Status(own.taken->digest.status()));  // a copy, because Fail ends the round
  bool all_have_order = true;
  bool awaits_digest = false;
  for (const auto& [node, member] : round_->members) {
    all_have_order &= member.has_order;
    if (member.taken.has_value() || (round_->is_marked && !member.has_order)) continue;
    awaits_digest = true;
    if (node == self) continue;
    const absl::Status reaches = link_.Reaches(node);
    if (ReasonOf(reaches) == Reason::kUnsupportedVersion) return Fail(reaches);
    if (reaches.ok()) Ask(node, Question::kDigest);
  }
  const Instant now = context_.Now();
  if (!awaits_digest || now >= round_->deadline) return Finish();
  if (!round_->is_marked && (all_have_order || now >= round_->mark_by)) Mark();
  StepLater();
}

void Comparisons::StepLater() {
  context_.RunLater(kDigestPollPeriod, [this, token = round_->token] {
    if (Runs(token)) Step();
  });
}

void Comparisons::Mark() {
  round_->is_marked = true;
  const uint64_t token = round_->token;
  Proposal mark{.records = {""}, .id = ProposalId{kDigestMarkSession, token, token}};
  mark.frees_space = true;  // it is tiny, and reaches no state machine
  caller_.Call(CallKind::kPropose, EncodeProposeCall(mark), round_->deadline, [this, token](const SideResult& result) {
    // A committed mark is skipped as a proposal of an expired session.
    if (Runs(token) && !round_->result.has_value() && !result.ok() &&
        ReasonOf(result.status()) != Reason::kSessionExpired)
      Fail(result.status());
  });
}

void Comparisons::Finish() {
  // A repetition appends a second mark, which a member uses if a snapshot has taken it past the first.
  ReplicaComparison& comparison = round_->result.emplace();
  for (const auto& [node, member] : round_->members) {
    if (member.taken.has_value() && (comparison.offset == kNoOffset || member.taken->offset < comparison.offset))
      comparison.offset = member.taken->offset;
  }
  if (comparison.offset == kNoOffset) return Fail(caller_.DeadlineError());
  for (const auto& [node, member] : round_->members) {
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
  const std::vector<NodeId> differing = comparison.Differing();
  // A lone digest agrees with nobody, so it must not clear an earlier verdict.
  const bool has_verdict = comparison.AllAgree() || std::ranges::count_if(comparison.digests, [](const auto& entry) {
                                                      return entry.second.ok();
                                                    }) > 1;
  for (const auto& [node, digest] : comparison.digests) {
    if (!has_verdict || !digest.ok()) continue;
    const Question verdict = std::ranges::count(differing, node) > 0 ? Question::kYouDiffer : Question::kYouAgree;
    if (const Majority majority = MajorityFor(node); majority == Majority::kOther) {
      round_->outvoted.insert(node);
    } else {
      Tell(node, verdict, majority);
    }
  }
  round_->deadline = std::min(round_->deadline, context_.Now() + kWaitForSilentVoters);
  AwaitConfirmations();
}

// Another version of the application may compute another digest of the same state, so it outvotes nobody.
Comparisons::Majority Comparisons::MajorityFor(NodeId node) const {
  const auto& digests = round_->result->digests;
  const std::optional<int32_t>& version = round_->members.at(node).version;
  std::map<std::string, int> votes;
  int voters = 0;
  for (const auto& [id, member] : round_->members) {
    if (!member.votes) continue;
    ++voters;
    const absl::StatusOr<std::string>& digest = digests.at(id);
    if (digest.ok() && (digest == digests.at(node) || (version.has_value() && member.version == version)))
      ++votes[*digest];
  }
  for (const auto& [digest, count] : votes) {
    if (2 * count > voters) return digest == *digests.at(node) ? Majority::kSame : Majority::kOther;
  }
  return Majority::kNone;
}

void Comparisons::Tell(NodeId node, Question verdict, Majority majority) {
  if (node != context_.options.self.id) return Ask(node, verdict, majority);
  NoteVerdict(round_->token, verdict, majority, [this, node, token = round_->token] {
    if (Runs(token)) round_->outvoted.erase(node);
  });
}

// A message can be lost, and the caller may replace a disk as soon as it has the result.
void Comparisons::AwaitConfirmations() {
  for (const NodeId node : round_->outvoted) Tell(node, Question::kYouDiffer, Majority::kOther);
  if (!round_->outvoted.empty() && context_.Now() < round_->deadline) return StepLater();
  Round round = *std::exchange(round_, std::nullopt);
  std::move(round.done)(*std::move(round.result));
}

void Comparisons::Fail(const absl::Status& why) {
  if (round_.has_value()) std::move(std::exchange(round_, std::nullopt)->done)(WithOutcome(why, Outcome::kNotApplied));
}

void Comparisons::Ask(NodeId node, Question question, Majority majority) {
  std::string bytes;
  AppendLittleEndian(round_->token, &bytes);
  AppendLittleEndian(static_cast<uint8_t>(question), &bytes);
  if (majority != Majority::kNone) AppendLittleEndian(static_cast<uint8_t>(majority), &bytes);
  link_.Ask(node, SideTopic::kDigest, bytes);
}

void Comparisons::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const auto token = in.Take<uint64_t>();
  if (message.is_answer) {
    if (Runs(~token)) round_->outvoted.erase(message.from.replica.id);
    if (!Runs(token) || !round_->members.contains(message.from.replica.id)) return;
    Member& member = round_->members[message.from.replica.id];
    member.has_order |= !round_->is_marked;
    if (in.AtEnd()) return;
    TakenDigest taken{Offset(in.Take<int64_t>()), TakeSideResult(&in)};
    if (in.ok()) member.taken = std::move(taken);
    if (const auto version = in.Take<int32_t>(); in.ok()) member.version = version;
    return;
  }
  const auto question = static_cast<Question>(in.Take<uint8_t>());
  if (!in.ok()) return;
  if (question != Question::kDigest) {
    const Majority majority = in.AtEnd() ? Majority::kNone : static_cast<Majority>(in.Take<uint8_t>());
    return NoteVerdict(token, question, majority, [this, token, caller = message.from] {
      std::string confirmation;
      AppendLittleEndian(~token, &confirmation);
      link_.Answer(caller, SideTopic::kDigest, confirmation);
    });
  }
  std::string bytes;
  AppendLittleEndian(token, &bytes);
  if (const std::optional<TakenDigest> taken = orders_.Place(token)) {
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
