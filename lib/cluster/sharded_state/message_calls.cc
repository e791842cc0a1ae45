#include "cluster/sharded_state/message_calls.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "cluster/sharded_state/controller_calls.h"
#include "metadata/deleted_topics_section.h"
#include "quorate/text.h"
#include "quorum/state/refusals.h"
#include "quorum/writes/known_leader.h"
#include "wire/messages/raft_replicas.h"

namespace quorate::raft_topics {
namespace {

// Whether the leader has turned the records down for what they are, as validate or a trial does. Empty if it hasn't.
std::string RejectionIn(const absl::Status& error) {
  const Reason reason = ReasonOf(error);
  const bool is_of_records =
      reason == Reason::kInvalidArgument || reason == Reason::kRefused || reason == Reason::kTooLarge;
  if (!is_of_records || OutcomeOf(error) != Outcome::kNotApplied) return "";
  return error.message().empty() ? "it is invalid" : std::string(error.message().substr(0, limits::kPeerTextBytesMax));
}

// A deleted topic's replicas may run on for a while, and have the origin of the topic that was restored in its place.
bool IsFromDeletedTopic(const quorum::Delivery::Run& run, const MetadataImage& image) {
  if (const std::optional<TopicInfo> topic = image.FindTopic(run.topic)) return topic->id.value() != run.topic_id;
  const metadata::DeletedTopicRecord* const tombstone = metadata::FindDeletedTopic(image, std::string(run.topic));
  return tombstone != nullptr && tombstone->id.value() == run.topic_id;
}

void ProposeMessageRecord(const ReplicaPtr& replica, Proposal proposal, MessageActionDone done) {
  const auto propose = [&](QuorumNode& node) {
    quorum::ProposeKeepingMarks(node, std::move(proposal),
                                [done = std::move(done)](const absl::StatusOr<Proposed>& result) mutable {
                                  int64_t count = 0;
                                  if (!result.ok()) return std::move(done)(result.status());
                                  std::move(done)(absl::SimpleAtoi(result->results.front(), &count) ? count : 0);
                                });
  };
  if (!replica->Use(propose))
    std::move(done)(MakeError(Reason::kNotLeader, Outcome::kNotApplied, "the replica closes"));
}

// The letter passes validate and its trial again. If it fails them, it goes to the end of the list.
void RepeatLetter(const ReplicaPtr& replica, const quorum::DeadLetter& letter, MessageActionDone done) {
  const absl::string_view sender = letter.is_incoming ? absl::string_view(letter.topic) : "";
  Proposal proposal = quorum::ProposalOfMessageRecord(quorum::LetterRepeat{letter.number, sender});
  if (letter.is_incoming) proposal.records.push_back(letter.message->data);
  auto repeated = [replica, letter, done = std::move(done)](absl::StatusOr<int64_t> count) mutable {
    const std::string rejection = RejectionIn(count.status());
    if (rejection.empty() || !letter.is_incoming) return std::move(done)(std::move(count));
    ProposeMessageRecord(replica,
                         quorum::ProposalOfMessageRecord(quorum::LetterRepeat{letter.number, letter.topic, rejection}),
                         std::move(done));
  };
  ProposeMessageRecord(replica, std::move(proposal), std::move(repeated));
}

std::vector<quorum::MessageRecord> NewBindings(const MetadataImage& image, const std::map<std::string, Uuid>& bound) {
  std::vector<quorum::MessageRecord> bindings;
  for (const auto& [name, id] : bound) {
    if (std::optional<quorum::Binding> binding = NewBinding(image, name, id)) bindings.emplace_back(*binding);
  }
  return bindings;
}

// `done` gets the first failure, or the last record's count.
void ProposeInTurn(const ReplicaPtr& replica, std::vector<quorum::MessageRecord> records, MessageActionDone done) {
  Proposal first = quorum::ProposalOfMessageRecord(records.front());
  records.erase(records.begin());
  ProposeMessageRecord(
      replica, std::move(first),
      [replica, records = std::move(records), done = std::move(done)](absl::StatusOr<int64_t> count) mutable {
        if (!count.ok() || records.empty()) return std::move(done)(std::move(count));
        ProposeInTurn(replica, std::move(records), std::move(done));
      });
}

// An idle sender may still be bound to a deleted namesake of its receiver. A restore would take that one's numbers for
// those of the receiver in the backup.
void BindAndPause(const ReplicaPtr& replica, requests::Requests& requests, Clock& clock, uint64_t token,
                  MessageActionDone done) {
  const PartitionId id = replica->info().id;
  const quorum::DeliveryPause pause{quorum::DeliveryPause::Step::kBegin, token, id.topic.value()};
  const std::map<std::string, Uuid> bound = replica->messages().BoundRaftTopics();
  if (NewBindings(*requests.Image(), bound).empty()) return ProposeInTurn(replica, {pause}, std::move(done));
  requests.FreshImage(CallAsNode(clock), [replica, pause, bound, done = std::move(done)](
                                             const absl::StatusOr<requests::FreshImage>& fresh) mutable {
    if (!fresh.ok() || fresh->stale)
      return std::move(done)(MakeError(Reason::kNoLeader, Outcome::kNotApplied, "the controllers don't answer"));
    std::vector<quorum::MessageRecord> records = NewBindings(*fresh->image, bound);
    records.emplace_back(pause);
    ProposeInTurn(replica, std::move(records), std::move(done));
  });
}

}  // namespace

std::optional<quorum::Binding> NewBinding(const MetadataImage& image, const std::string& name, const Uuid& previous) {
  const std::optional<TopicInfo> topic = image.FindTopic(name);
  if (!topic.has_value() || topic->id.value() == previous) return std::nullopt;
  const TopicKind kind = image.KindOf(topic->id);
  if (kind != TopicKind::kRaft && kind != TopicKind::kRecords) return std::nullopt;
  return quorum::Binding{name, previous, topic->id.value(), kind == TopicKind::kRaft ? topic->partition_count : 0,
                         image.TopicConfigs(topic->id).contains(kRaftRestoreKey)};
}

absl::Status AsRefusalOfLeader(const absl::Status& refusal, const Replica& replica, const QuorumNode& node) {
  if (refusal.ok()) return refusal;
  const LeaderHint leader = quorum::LeaderKnownTo(node).value_or(LeaderHint());
  if (leader.id == replica.info().node) return refusal;
  if (leader.id == kNoNode) return MakeError(Reason::kNoLeader, Outcome::kNotApplied, "no leader is known");
  return MakeError({Reason::kNotLeader, Outcome::kNotApplied, leader},
                   absl::StrCat("node ", leader.id.value(), " leads"));
}

void ReceiveDelivery(const Replica& replica, QuorumNode& node, const MetadataImage& image, Proposal proposal,
                     absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) {
  const auto refuse = [&done](absl::string_view why) {
    std::move(done)(MakeError(Reason::kRefused, Outcome::kNotApplied, why));
  };
  const auto record = quorum::DecodeMessageRecord(proposal.records.front(), proposal.records.size() - 1);
  const auto* const delivery = record.has_value() ? std::get_if<quorum::Delivery>(&*record) : nullptr;
  if (delivery == nullptr) return refuse("not a valid delivery");
  if (delivery->target != replica.info().id.topic.value()) return refuse("another topic has that name now");
  if (std::ranges::any_of(delivery->runs, [&image](const auto& run) { return IsFromDeletedTopic(run, image); }))
    return refuse("the receiver's metadata lack the sender's topic");
  if (absl::Status full = AsRefusalOfLeader(replica.messages().CheckTakesMessages(), replica, node); !full.ok())
    return std::move(done)(std::move(full));
  auto received = [done = std::move(done)](absl::StatusOr<Proposed> result) mutable {
    if (std::string rejection = RejectionIn(result.status()); !rejection.empty())
      result = Proposed{.results = {quorum::EncodeReceipt({.rejection = std::move(rejection)})}};
    if (result.ok()) result->results.resize(1);
    std::move(done)(std::move(result));
  };
  quorum::ProposeKeepingMarks(
      node,
      {.records = std::move(proposal.records), .timeout = proposal.timeout, .id = ProposalId{quorum::kMessageSession}},
      std::move(received));
}

void RunMessageAction(const ReplicaPtr& replica, requests::Requests& requests, Clock& clock, int8_t action,
                      uint64_t token, uint64_t position, MessageActionDone done) {
  using Step = quorum::DeliveryPause::Step;
  if (replica == nullptr || !replica->leadership().is_self)
    return std::move(done)(MakeError(Reason::kNotLeader, Outcome::kNotApplied, "it doesn't lead the partition"));
  // Below that level, the partition has neither sent nor received.
  if (absl::Status early = replica->messages().CheckLevel(); !early.ok()) return std::move(done)(std::move(early));
  if (action == wire::kPauseMessages) return BindAndPause(replica, requests, clock, token, std::move(done));
  const quorum::MessageState::Summary summary = replica->messages().Summarize();
  quorum::MessageRecord record = quorum::ConflictWaiver();
  if (action == wire::kRepeatDeadLetter) {
    if (position == 0) return std::move(done)(static_cast<int64_t>(summary.last_letter));
    if (!summary.oldest_letter.has_value() || summary.oldest_letter->number > position) return std::move(done)(0);
    return RepeatLetter(replica, *summary.oldest_letter, std::move(done));
  }
  if (action == wire::kDropDeadLetters) record = quorum::LetterDrop{summary.last_letter};
  if (action == wire::kRenewPause) record = quorum::DeliveryPause{Step::kRenew, token};
  if (action == wire::kEndPause) record = quorum::DeliveryPause{Step::kEnd, token};
  ProposeMessageRecord(replica, quorum::ProposalOfMessageRecord(record), std::move(done));
}

std::vector<HealthProblem> MessageProblems(const Replica& replica) {
  std::vector<HealthProblem> problems;
  if (!replica.leadership().is_self) return problems;
  const quorum::MessageState& messages = replica.messages();
  const quorum::MessageState::Summary summary = messages.Summarize();
  const auto add = [&](absl::string_view kind, const auto&... what) {
    const ReplicaInfo& info = replica.info();
    problems.push_back(WithPartition(MakeProblem(kind, absl::StrCat(info.topic, "-", info.id.partition, what...)),
                                     info.topic, info.id.partition));
  };
  if (const std::optional<quorum::DeadLetter>& oldest = summary.oldest_letter) {
    add("dead_letters", " has ", summary.dead_letters, summary.dead_letters == 1 ? " dead letter" : " dead letters",
        ". The oldest ", oldest->is_incoming ? "came from " : "was for ", oldest->topic, ": ",
        ReadableText(oldest->cause));
  }
  for (const quorum::OutboxTarget& target : summary.targets) {
    const auto stream = std::ranges::find(target.streams, true, &quorum::OutboxTarget::Stream::has_conflict);
    if (stream == target.streams.end()) continue;
    add("messages_stuck/conflict", " and ", target.topic, "-", stream->partition,
        " disagree about the messages so far: one of them was restored or recovered without the other");
    return problems;
  }
  const absl::Status level = messages.sends() ? messages.CheckLevel() : absl::OkStatus();
  const absl::Status room =
      summary.queued + summary.dead_letters > 0 ? messages.CheckTakesMessages() : absl::OkStatus();
  if (!level.ok()) {
    add("messages_stuck", " takes no writes, because ", level.message());
  } else if (summary.queued > 0 && !messages.sends()) {
    add("messages_stuck", " has undelivered messages, and this instance declares no sends_to for its topic");
  } else if (const std::string trouble = replica.delivery_trouble(); summary.queued > 0 && !trouble.empty()) {
    add("messages_stuck", " can't deliver to ", trouble);
  } else if (!room.ok()) {
    add("messages_stuck", " is full: ", room.message());
  }
  return problems;
}

}  // namespace quorate::raft_topics
