#include "cluster/data_plane/term_keeper.h"

#include <algorithm>
#include <optional>

#include "cluster/data_plane/guards.h"
#include "metadata/image_state.h"

namespace quorate::shards {
namespace {

constexpr size_t kTermsPerRequest = 2000;
constexpr absl::Duration kSettleTimeoutMin = absl::Milliseconds(250);
constexpr absl::Duration kSettleTimeoutMax = absl::Seconds(2);
constexpr absl::Duration kSettleRetry = absl::Milliseconds(25);
constexpr absl::Duration kSettledQuiet = absl::Milliseconds(500);
// Nodes that don't wait for a term leave it to its successor at first, so that a failover takes few requests.
constexpr absl::Duration kBystanderDelay = absl::Seconds(1);

}  // namespace

TermKeeper::Freed TermKeeper::OnImage(MetadataImagePtr image, BrokerEpoch epoch) {
  const metadata::TermsSection& listed = image->state().terms();
  const bool is_same = epoch == epoch_ && listed.digest() == image_->state().terms().digest();
  MetadataImagePtr known = std::exchange(image_, std::move(image));  // terms_ has the terms of this image
  // Another registration may belong to another history, in which the same numbers mean other renewals.
  if (std::exchange(epoch_, epoch) != epoch) {
    terms_.clear();
    known = MetadataImage::Empty();
  }
  Freed freed;
  if (is_same || epoch == kNoBrokerEpoch) return freed;
  const auto follow = [&](const metadata::TermId& id, const metadata::TermRecord* before,
                          const metadata::TermRecord* now) {
    if (now != nullptr) {
      Watched& watched = terms_[id];
      if (before == nullptr || before->renewals != now->renewals) {
        watched.held_until = context_->clock->Now() + absl::Milliseconds(now->lease_ms);
        watched.expires_at = ExpiryOf(*now);
      }
      watched.term = *now;
    } else if (before != nullptr) {
      terms_.erase(id);
      freed.partitions.push_back(id.partition);
      const std::string& name = before->covered_name;
      if (name.empty() || listed.Covers(name)) return;
      if (const std::optional<TopicInfo> topic = image_->FindTopic(name)) freed.topics.insert(topic->id);
    }
  };
  listed.ending().ForEachChangeSince(known->state().terms().ending(), follow);
  Wake();
  return freed;
}

// The lease counts from the sending of a barrier or a renewal. Either was sent before the commit that shows here now.
Instant TermKeeper::ExpiryOf(const metadata::TermRecord& term) const {
  const absl::Duration lease = absl::Milliseconds(term.lease_ms);
  const std::optional<PartitionInfo> partition =
      term.covered_name.empty() ? image_->FindPartition(term.id.partition.topic, term.id.partition.partition)
                                : std::nullopt;
  const bool is_bystander =
      partition.has_value() && partition->leader != kNoNode && partition->leader != context_->options.self;
  const Instant seen = context_->clock->Now() + (is_bystander ? kBystanderDelay : absl::ZeroDuration());
  return seen + WaitForPredecessor(lease);
}

TermKeeper::Step TermKeeper::NextStep(const Watched& watched) const {
  const metadata::TermRecord& term = watched.term;
  const bool holds = term.holder == context_->options.self && term.holder_epoch == epoch_;
  const Use use = holds ? find_use_(term) : Use();
  if (use.draining != nullptr) {
    // The term may have a longer lease than the shard began with. Its renewal would then be due again at once.
    const absl::Duration lease = use.draining->lease_length();
    return {term.id, wire::kRenewTerm, use.draining->lease_end() + (lease / kRenewalsPerLease - lease), use.draining};
  }
  if (use.free_at <= watched.expires_at) return {term.id, wire::kReleaseTerm, use.free_at};
  return {term.id, wire::kExpireTerm, watched.expires_at};
}

void TermKeeper::LookAt(Instant when) {
  if (terms_.empty() || when >= timer_at_) return;
  context_->table_thread.Cancel(timer_);
  timer_at_ = when;
  timer_ = context_->table_thread.PostAt(when, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Look();
  });
}

void TermKeeper::Look() {
  timer_at_ = Instant::Infinite();
  if (is_in_flight_) return;
  const Instant now = context_->clock->Now();
  Instant next = Instant::Infinite();
  std::vector<Step> steps;
  for (auto at = terms_.begin(); at != terms_.end() && steps.size() < kTermsPerRequest; ++at) {
    Step step = NextStep(at->second);
    const Instant due = std::max(step.due, at->second.quiet_until);
    next = std::min(next, due);
    if (due <= now) steps.push_back(std::move(step));
  }
  steps.empty() ? LookAt(next) : Send(std::move(steps));
}

void TermKeeper::Send(std::vector<Step> steps) {
  wire::SettleTermsRequest request;
  request.broker_id = context_->options.self.value();
  request.broker_epoch = epoch_.value();
  absl::Duration timeout = kSettleTimeoutMax;
  for (const Step& step : steps) {
    const Watched& watched = terms_.at(step.id);
    const metadata::TermRecord& term = watched.term;
    if (step.action == wire::kReleaseTerm && !GuardRelease(*context_, term, is_relied_on_(step.id))) return;
    if (step.action == wire::kExpireTerm && !GuardExpiry(*context_, term, watched.held_until)) return;
    timeout = std::clamp(absl::Milliseconds(term.lease_ms) / 2, kSettleTimeoutMin, timeout);
    wire::SettleTermsRequest::Term& item = request.terms.emplace_back();
    item.action = step.action;
    item.topic_id = step.id.partition.topic.value();
    item.partition = step.id.partition.partition;
    item.epoch = step.id.epoch;
    item.renewals = term.renewals;
  }
  CallContext call;
  call.as_node = true;
  call.deadline = context_->clock->Now() + timeout;
  is_in_flight_ = true;
  auto answered = [context = context_, weak = weak_from_this(), steps = std::move(steps),
                   sent = Moment::Of(*context_->clock)](absl::StatusOr<wire::SettleTermsResponse> answer) mutable {
    // A request that fails at once must not make the keeper spin.
    const Instant when = answer.ok() ? Instant() : Instant::FromNanos(sent.monotonic) + kSettleRetry;
    context->table_thread.PostAt(when, [weak, steps = std::move(steps), sent, answer = std::move(answer)] {
      if (const auto self = weak.lock()) self->OnAnswer(steps, sent, answer);
    });
  };
  requests_->Call(std::move(request), call, std::move(answered));
}

void TermKeeper::OnAnswer(const std::vector<Step>& steps, Moment sent,
                          const absl::StatusOr<wire::SettleTermsResponse>& answer) {
  is_in_flight_ = false;
  for (size_t i = 0; answer.ok() && i < steps.size(); ++i) {
    if (steps[i].renewed != nullptr && std::ranges::binary_search(answer->applied, static_cast<int32_t>(i))) {
      steps[i].renewed->ExtendLease(sent);
    } else if (const auto known = terms_.find(steps[i].id); known != terms_.end()) {
      known->second.quiet_until = context_->clock->Now() + kSettledQuiet;
    }
  }
  Wake();
}

}  // namespace quorate::shards
