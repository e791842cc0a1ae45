#include "quorum/writes/any_member.h"

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "quorum/admin/versions/voter_programs.h"

namespace quorate::quorum {

AnyMember::AnyMember(EngineContext& context, PeerLinks& peers, RepairLink& link, Calls& calls, CommitFeed& feed)
    : context_(context),
      peers_(peers),
      calls_(calls),
      feed_(feed),
      link_(link),
      desk_(context, link_, std::bind_front(&AnyMember::Serve, this)) {
  peers_.set_side_handler(this);
}

void AnyMember::Enable(WriteTaker taker) {
  is_enabled_ = true;
  writes_.EndAt(std::move(taker));
  calls_.StampWith(&clocks_);
  programs_ = std::make_shared<VoterPrograms>(context_, peers_, link_, calls_, feed_);
}

absl::Status AnyMember::Refusal(absl::Duration timeout) const {
  return context_.runs() && context_.fault.ok() && !context_.stopping ? CheckTimeout(timeout) : calls_.Refusal();
}

template <typename Done, typename Again>
void AnyMember::AfterRepair(absl::Duration timeout, size_t bytes, Done done, Again again) {
  early_.Hold(timeout, bytes,
              [done = std::move(done), again = std::move(again)](const absl::StatusOr<absl::Duration>& left) mutable {
                left.ok() ? again(*left, std::move(done)) : std::move(done)(left.status());
              });
}

void AnyMember::ReadBarrier(absl::Duration timeout, ReadDone done) {
  if (!is_enabled_ || !early_.MustWait()) return calls_.ReadBarrier(timeout, std::move(done));
  AfterRepair(timeout, 0, std::move(done), std::bind_front(&AnyMember::ReadBarrier, this));
}

void AnyMember::Write(CalledWrite&& write) {
  const absl::Duration timeout = write.proposal.timeout;
  if (early_.MustWait()) {
    size_t bytes = 0;
    if (absl::Status fits = CheckWrite(write.proposal, &bytes); !fits.ok()) return writes_.Refuse(write, fits);
    return early_.Hold(timeout, bytes,
                       [this, held = std::move(write)](const absl::StatusOr<absl::Duration>& left) mutable {
                         if (!left.ok()) return writes_.Refuse(held, left.status());
                         held.proposal.timeout = *left;
                         Write(std::move(held));
                       });
  }
  if (absl::Status refusal = Refusal(timeout); !refusal.ok()) return writes_.Refuse(write, refusal);
  writes_.Add(std::move(write));
}

void AnyMember::SetVoters(std::vector<Voter> voters, VoterChangeOptions options, CallDone done) {
  if (early_.MustWait()) {
    return AfterRepair(options.timeout, 0, std::move(done),
                       [this, voters, options](absl::Duration left, CallDone end) mutable {
                         options.timeout = left;
                         SetVoters(voters, options, std::move(end));
                       });
  }
  if (absl::Status refusal = Refusal(options.timeout); !refusal.ok()) return std::move(done)(std::move(refusal));
  absl::StatusOr<std::string> request = EncodeSetVotersCall(std::move(voters), options.dry_run);
  if (!request.ok()) return std::move(done)(request.status());
  caller_.Call(CallKind::kSetVoters, *std::move(request), context_.Now() + options.timeout,
               [done = std::move(done)](const SideResult& result) mutable { std::move(done)(result.status()); });
}

void AnyMember::RemoveVoter(ReplicaKey key, VoterChangeOptions options, CallDone done) {
  if (key.directory.is_zero() && key.id > kNoNode && calls_.Refusal().ok()) {
    const absl::StatusOr<ReplicaKey> found = FindVoterToRemove(*context_.core, key.id);
    if (!found.ok()) return std::move(done)(found.status());
    key = *found;
  }
  calls_.ChangeVoters({VoterChange::Kind::kRemove, {key, {}}}, options, std::move(done));
}

void AnyMember::CompareReplicas(absl::Duration timeout, ComparisonDone done) {
  if (early_.MustWait())
    return AfterRepair(timeout, 0, std::move(done), std::bind_front(&AnyMember::CompareReplicas, this));
  if (absl::Status refusal = Refusal(timeout); !refusal.ok()) return std::move(done)(std::move(refusal));
  comparisons_.Begin(timeout, std::move(done));
}

void AnyMember::Serve(const ServedCall& call, LeaderDesk::Reply reply) {
  if (call.kind == CallKind::kSetVoters) return wanted_voters_.Serve(call.request, call.timeout, std::move(reply));
  std::vector<absl::string_view> records;
  std::optional<Proposal> proposal =
      call.kind == CallKind::kPropose ? DecodeProposeCall(call.request, &records) : std::nullopt;
  if (!proposal.has_value()) return std::move(reply)(MalformedCall());
  proposal->timeout = call.timeout;
  proposal->expected_epoch = call.only_in;
  // The core notes a new host version in its next turn, and holds the proposal until then.
  if (proposal->host_version > context_.core->agreed_host_version()) context_.strand.Run([] {});
  calls_.Propose(*std::move(proposal), records,
                 [reply = std::move(reply)](const absl::StatusOr<Proposed>& proposed) mutable {
                   std::move(reply)(EncodeProposeResult(proposed));
                 });
}

void AnyMember::OnSideMessage(const Message& message) {
  const std::optional<SideMessage> side = link_.Open(message);
  if (!side.has_value() || !context_.fault.ok()) return;
  if (!is_enabled_ && side->topic != SideTopic::kRoll) return;
  switch (side->topic) {
    case SideTopic::kRoll:
      return roll_call_.Receive(*side);
    case SideTopic::kLag:
      return lag_.Receive(*side);
    case SideTopic::kCalls:
      return side->is_answer ? caller_.Receive(*side) : desk_.Receive(*side);
    case SideTopic::kClock:
      return clocks_.Receive(*side);
    case SideTopic::kDigest:
      return comparisons_.Receive(*side);
    case SideTopic::kProgram:
      return programs_->Receive(*side);
  }
}

void AnyMember::OnConnected(NodeId peer) {
  if (!is_enabled_ || !context_.fault.ok()) return;
  clocks_.Ask(peer);
  programs_->OnConnected(peer);
  caller_.PeerConnected(peer);
}

void AnyMember::AfterEvents() {
  if (is_enabled_) programs_->AfterEvents();
  record_timer_.AfterEvents();
  if (has_writes() || !caller_.empty() || desk_.has_results()) Step();
}

void AnyMember::Step() {
  if (!context_.fault.ok()) return;
  writes_.NoteApplied(feed_.applied_end());
  do {
    desk_.SendResults([this](CallAttempt attempt, SideResult result) { caller_.OnResult(attempt, std::move(result)); });
    writes_.Send(caller_.WouldWait());
    caller_.Step(lag_.own_wait());
  } while (desk_.has_results() || writes_.IsDue());
  writes_.Complete();
}

void AnyMember::SendWaitingWrites() {
  TakeWrites();
  if (!context_.runs() || !has_writes()) return;
  writes_.Send(/*would_wait=*/false);
  caller_.EndGathering();
  Step();
}

void AnyMember::OnTime(Instant now) {
  if (!is_enabled_ || !context_.fault.ok()) return;
  clocks_.OnTime(now);
  wanted_voters_.OnTime(now);
}

void AnyMember::FailAll(const absl::Status& why) {
  early_.Release();  // each is refused as a new call would be, and so are the writes in the inbox
  (void)inbox_.PromiseTake(Instant::Infinite());
  TakeWrites();
  routine_comparisons_.FailAll(why);
  caller_.FailAll(why);
  writes_.FailAll(why);
  comparisons_.FailAll(why);
}

}  // namespace quorate::quorum
