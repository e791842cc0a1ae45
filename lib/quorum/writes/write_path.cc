#include "quorum/writes/write_path.h"

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "quorum/writes/propose_codec.h"

namespace quorate::quorum {

void WritePath::Enable(WriteTaker taker) {
  writes_.EndAt(std::move(taker));
  server_.Register(CallKind::kPropose, std::bind_front(&WritePath::Serve, this));
  server_.Register(CallKind::kProposeNumbered, std::bind_front(&WritePath::Serve, this));
}

void WritePath::Write(CalledWrite&& write) {
  const absl::Duration timeout = write.proposal.timeout;
  if (early_.MustWait()) {
    const size_t bytes = write.bytes;
    return early_.Hold(timeout, bytes,
                       [this, held = std::move(write)](const absl::StatusOr<absl::Duration>& left) mutable {
                         if (!left.ok()) return writes_.Refuse(held, left.status());
                         held.proposal.timeout = *left;
                         Write(std::move(held));
                       });
  }
  if (absl::Status refusal = calls_.RefusalAtAnyMember(timeout); !refusal.ok()) return writes_.Refuse(write, refusal);
  writes_.Add(std::move(write));
}

void WritePath::Serve(const ServedCall& call, LeaderCallServer::Reply reply) {
  std::vector<absl::string_view> records;
  const auto numbered = call.kind == CallKind::kProposeNumbered ? std::make_shared<NumberedRecords>() : nullptr;
  std::optional<Proposal> proposal = numbered == nullptr ? DecodeProposeCall(call.request, &records)
                                                         : DecodeNumberedCall(call.request, &numbered->ids, &records);
  if (!proposal.has_value()) return std::move(reply)(MalformedCall());
  proposal->timeout = call.timeout;
  proposal->expected_epoch = call.only_in;
  // The core notes a new host version in its next turn, and holds the proposal until then.
  if (proposal->host_version > context_.core->agreed_host_version()) context_.strand.Run([] {});
  calls_.Propose(*std::move(proposal), records, numbered,
                 [numbered, reply = std::move(reply)](const absl::StatusOr<Proposed>& proposed) mutable {
                   std::move(reply)(numbered == nullptr ? EncodeProposeResult(proposed)
                                                        : EncodeNumberedResult(proposed, *numbered));
                 });
}

void WritePath::AfterEvents() {
  if (has_writes() || !caller_.empty() || server_.has_results()) Step();
}

void WritePath::Step() {
  if (!context_.fault.ok()) return;
  writes_.NoteApplied(feed_.flushed());
  do {
    server_.SendResults(
        [this](CallAttempt attempt, SideResult result) { caller_.OnResult(attempt, std::move(result)); });
    writes_.Send(caller_.WouldWait());
    caller_.Step(lag_.own_wait());
  } while (server_.has_results() || writes_.IsDue());
  writes_.Complete();
}

void WritePath::SendWaitingWrites() {
  TakeWrites();
  if (!context_.runs() || !has_writes()) return;
  writes_.Send(/*would_wait=*/false);
  caller_.EndGathering();
  Step();
}

void WritePath::FailAll(const absl::Status& why) {
  (void)inbox_.PromiseTake(Instant::Infinite());
  TakeWrites();  // each is refused as a new one would be
  caller_.FailAll(why);
  writes_.FailAll(why);
}

}  // namespace quorate::quorum
