#include "node/test_cluster/simulated_partition.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/text.h"

namespace quorate::node {
namespace {

constexpr size_t kQuotedBytesMax = 80;

std::string MessagesText(const std::vector<SentMessage>& messages) {
  std::string text;
  for (const SentMessage& message : messages) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", QuotedStart(message.data), " to ", QuotedStart(message.key),
                    " of ", QuotedStart(message.topic));
  }
  return text.empty() ? "none" : text;
}

}  // namespace

std::string QuotedStart(absl::string_view bytes) {
  return absl::StrCat(QuotedText(bytes.substr(0, kQuotedBytesMax)), bytes.size() > kQuotedBytesMax ? "..." : "");
}

SimulatedPartition::SimulatedPartition(const DeclaredTopic& topic, PartitionId id, std::string directory,
                                       Random* random)
    : topic_(topic),
      id_(id),
      name_(absl::StrCat(topic.name, "-", id.partition)),
      directory_(std::move(directory)),
      random_(random) {}

std::unique_ptr<SimulatedReplica> SimulatedPartition::NewReplica() {
  const int node = ++replicas_made_;
  return std::make_unique<SimulatedReplica>(
      topic_.state_machines,
      ReplicaInfo{topic_.name, id_, NodeId(node), absl::StrCat(directory_, "-", node), topic_.partitions});
}

absl::Status SimulatedPartition::Found(absl::Time time) {
  if (topic_.configure_group) topic_.configure_group(options_);
  for (std::unique_ptr<SimulatedReplica>* const replica : {&leader_, &follower_}) {
    *replica = NewReplica();
    const absl::StatusOr<Offset> end = (*replica)->Found(time);
    if (!end.ok()) return end.status();
    end_.end = *end;
  }
  return absl::OkStatus();
}

absl::StatusOr<RecordEffects> SimulatedPartition::Append(std::string data, std::string sender, absl::Time time) {
  absl::Status rejection = options_.validate ? options_.validate(data) : absl::OkStatus();
  if (!rejection.ok()) return RecordEffects{.refusal = rejection};
  // The quorum's own records leave gaps between the offsets.
  if (random_->Below(4) == 0) ++end_.end;
  SimulatedRecord record{std::move(data), std::move(sender), end_.end, end_.epoch, time};
  absl::StatusOr<RecordEffects> effects = leader_->Lead(record, &rejection);
  if (!effects.ok()) return effects;
  if (!rejection.ok()) return RecordEffects{.refusal = rejection};
  ++end_.end;
  if (!effects->refusal.ok()) effects->sent.clear();
  unapplied_.push_back(std::move(record));
  expected_.push_back(*effects);
  return effects;
}

absl::Status SimulatedPartition::Difference(absl::string_view what, absl::string_view leaders,
                                            absl::string_view followers) const {
  return absl::InternalError(absl::StrCat(
      "two replicas differ in ", what, ": ", leaders, " against ", followers,
      ". Look for a dependence on a clock, a random number, a hash order, the grouping of records, or a null result",
      has_copied_ ? "; or for state that a restart or a copy loses" : ""));
}

absl::Status SimulatedPartition::CatchUp() {
  for (size_t done = 0; done < unapplied_.size();) {
    const auto records = absl::MakeConstSpan(unapplied_).subspan(done, 1 + random_->Below(unapplied_.size()));
    const bool wants_results = random_->Below(2) == 0;
    const absl::StatusOr<std::vector<RecordEffects>> applied = follower_->Apply(records, wants_results);
    if (!applied.ok()) return applied.status();
    for (const RecordEffects& own : *applied) {
      const RecordEffects& leaders = expected_[done];
      const std::string of = absl::StrCat(" of the record ", QuotedStart(unapplied_[done++].data));
      if (own.refusal.code() != leaders.refusal.code())
        return Difference("the refusal" + of, leaders.refusal.ToString(), own.refusal.ToString());
      if (!own.refusal.ok()) continue;
      if (own.sent != leaders.sent)
        return Difference("the messages" + of, MessagesText(leaders.sent), MessagesText(own.sent));
      if (wants_results && own.result != leaders.result)
        return Difference("the result" + of, QuotedStart(leaders.result), QuotedStart(own.result));
    }
  }
  const bool has_changed = !unapplied_.empty();
  unapplied_.clear();
  expected_.clear();
  return has_changed ? CompareStates() : absl::OkStatus();
}

absl::Status SimulatedPartition::CompareStates() {
  const absl::StatusOr<std::optional<std::vector<std::string>>> leaders = leader_->State();
  if (!leaders.ok()) return leaders.status();
  const absl::StatusOr<std::optional<std::vector<std::string>>> followers = follower_->State();
  if (!followers.ok()) return followers.status();
  if (!leaders->has_value() || !followers->has_value() || **leaders == **followers) return absl::OkStatus();
  const auto [one, other] = std::ranges::mismatch(**leaders, **followers);
  return Difference("their snapshots or digests", one == (*leaders)->end() ? "nothing" : QuotedStart(*one),
                    other == (*followers)->end() ? "nothing" : QuotedStart(*other));
}

absl::Status SimulatedPartition::ElectFollower() {
  if (absl::Status equal = CatchUp(); !equal.ok()) return equal;
  leader_.swap(follower_);
  ++end_.epoch;
  return absl::OkStatus();
}

absl::Status SimulatedPartition::RestartFollower() {
  if (absl::Status equal = CatchUp(); !equal.ok()) return equal;
  has_copied_ = true;
  const absl::Status restarted = follower_->RestartDatabase();
  return restarted.ok() ? CompareStates() : restarted;
}

absl::Status SimulatedPartition::ReplaceFollower() {
  if (absl::Status equal = CatchUp(); !equal.ok()) return equal;
  std::unique_ptr<SimulatedReplica> copy = NewReplica();
  const absl::StatusOr<bool> is_copied = copy->CopyFrom(*leader_, end_);
  if (!is_copied.ok() || !*is_copied) return is_copied.status();
  has_copied_ = true;
  follower_ = std::move(copy);
  return CompareStates();
}

}  // namespace quorate::node
