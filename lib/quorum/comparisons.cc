#include "quorum/comparisons.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorum/writes.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kDigestPollPeriod = absl::Milliseconds(50);
constexpr absl::Duration kWaitForSilentVoters = absl::Seconds(5);

}  // namespace

void Comparisons::Begin(absl::Duration timeout, ComparisonDone done) {
  const auto refuse = [&](Reason reason, absl::string_view why) {
    std::move(done)(MakeError(reason, Outcome::kNotApplied, why));
  };
  if (!context_.options.digest) return refuse(Reason::kInvalidArgument, "comparing replicas needs the option digest");
  if (round_.has_value()) return refuse(Reason::kOverloaded, "this member is comparing the replicas already");
  if (context_.core->voters().empty()) return refuse(Reason::kNoLeader, "this member doesn't know the voters yet");
  const Instant now = context_.Now();
  round_ = Round{context_.dependencies.random->Next(), now + std::min(timeout / 3, kWaitForSilentVoters), now + timeout,
                 std::move(done)};
  for (const Voter& voter : context_.core->voters()) round_->members[voter.key.id] = {};
  Step();
}

void Comparisons::Step() {
  const NodeId self = context_.options.self.id;
  round_->members[self] = {true, orders_.Place(round_->token)};
  bool all_have_order = true;
  bool awaits_digest = false;
  for (const auto& [node, member] : round_->members) {
    all_have_order &= member.has_order;
    if (member.taken.has_value() || (round_->is_marked && !member.has_order)) continue;
    awaits_digest = true;
    if (node == self) continue;
    const absl::Status reaches = link_.Reaches(node);
    if (ReasonOf(reaches) == Reason::kUnsupportedVersion) return Fail(reaches);
    if (reaches.ok()) Ask(node, Question::kDigest, round_->token);
  }
  const Instant now = context_.Now();
  if (!awaits_digest || now >= round_->deadline) return Finish();
  if (!round_->is_marked && (all_have_order || now >= round_->mark_by)) Mark();
  context_.RunLater(kDigestPollPeriod, [this, token = round_->token] {
    if (Runs(token)) Step();
  });
}

void Comparisons::Mark() {
  round_->is_marked = true;
  const uint64_t token = round_->token;
  const Proposal mark{.records = {""}, .id = ProposalId{kDigestMarkSession, token, token}};
  caller_.Call(CallKind::kPropose, EncodeProposeCall(mark), round_->deadline, [this, token](const SideResult& result) {
    // A committed mark is skipped as a proposal of an expired session.
    if (Runs(token) && !result.ok() && ReasonOf(result.status()) != Reason::kSessionExpired) Fail(result.status());
  });
}

void Comparisons::Finish() {
  // A repetition appends a second mark, which a member uses if a snapshot has taken it past the first.
  ReplicaComparison comparison;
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
    node == context_.options.self.id ? NoteVerdict(verdict) : Ask(node, verdict, round_->token);
  }
  std::move(std::exchange(round_, std::nullopt)->done)(std::move(comparison));
}

void Comparisons::Fail(const absl::Status& why) {
  if (round_.has_value()) std::move(std::exchange(round_, std::nullopt)->done)(WithOutcome(why, Outcome::kNotApplied));
}

void Comparisons::Ask(NodeId node, Question question, uint64_t token) {
  std::string bytes;
  AppendLittleEndian(token, &bytes);
  AppendLittleEndian(static_cast<uint8_t>(question), &bytes);
  link_.Ask(node, SideTopic::kDigest, bytes);
}

void Comparisons::Receive(const SideMessage& message) {
  ByteReader in(message.bytes);
  const auto token = in.Take<uint64_t>();
  if (message.is_answer) {
    if (!Runs(token) || !round_->members.contains(message.from.replica.id)) return;
    Member& member = round_->members[message.from.replica.id];
    member.has_order |= !round_->is_marked;
    if (in.AtEnd()) return;
    TakenDigest taken{Offset(in.Take<int64_t>()), TakeSideResult(&in)};
    if (in.ok()) member.taken = std::move(taken);
    return;
  }
  const auto question = static_cast<Question>(in.Take<uint8_t>());
  if (!in.ok()) return;
  if (question != Question::kDigest) return NoteVerdict(question);
  std::string bytes;
  AppendLittleEndian(token, &bytes);
  if (const std::optional<TakenDigest> taken = orders_.Place(token)) {
    AppendLittleEndian(taken->offset.value(), &bytes);
    PutSideResult(taken->digest, &bytes);
  }
  link_.Answer(message.from, SideTopic::kDigest, bytes);
}

void Comparisons::NoteVerdict(Question verdict) {
  if (verdict != Question::kYouDiffer) return context_.problems.Clear("replica_differs");
  context_.problems.Raise({.kind = "replica_differs",
                           .message = absl::StrCat("at the last comparison, no majority had the state of node ",
                                                   context_.options.self.id.value()),
                           .remedy = "If the others agree, set this member's data aside, and start it empty.",
                           .severity = HealthSeverity::kError});
}

}  // namespace quorate::quorum
