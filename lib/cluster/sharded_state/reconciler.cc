#include "cluster/sharded_state/reconciler.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "cluster/sharded_state/controller_calls.h"
#include "metadata/placement_section.h"
#include "metadata/raft_founders.h"
#include "quorum/engine.h"

namespace quorate::raft_topics {
namespace {

constexpr size_t kLooksPerTick = 500;
// No event says that a follower has fallen behind, or that an observer has come.
constexpr size_t kSweptPerTick = 8;
// One host that takes no replicas must leave room for the others.
constexpr size_t kStepsMax = 64;
constexpr ptrdiff_t kStepsPerHostMax = 16;
// A copy goes on when its step times out, so this only bounds the age of the decision.
constexpr absl::Duration kAddTimeout = absl::Seconds(10);
constexpr absl::Duration kRemoveTimeout = absl::Seconds(2);
constexpr absl::Duration kReconcilePause = absl::Milliseconds(250);
// An election takes less, and then costs one record instead of three.
constexpr absl::Duration kElectionGrace = absl::Seconds(1);
constexpr absl::Duration kVoterLagMax = absl::Seconds(10);

// Such a founder takes its seat once it reaches the controller. An invitation would cost the group that seat for a
// while.
bool WillBegin(const MetadataImage& image, const metadata::RaftGroupRecord& group, const metadata::Founder& founder) {
  if (!metadata::HasYetToBegin(group, founder.node) || image.has_unconfirmed_recovery()) return false;
  const auto instance = image.FindBroker(founder.node);
  return instance && metadata::RaftDiskIn(instance->features) == founder.directory;
}

}  // namespace

void Reconciler::TouchAll() {
  for (const auto& [id, led] : led_) Touch(id);
  for (const KnownTopic& topic : context_.known.topics) {
    context_.image->ForEachPartition(topic.id, [this](const PartitionId& id, const PartitionInfo& partition) {
      if (partition.leader == context_.self) Touch(id);
      return true;
    });
  }
}

void Reconciler::Tick() {
  if (!context_.is_current() || calls_ > 0 || context_.clock->Now() < rests_until_) return;
  const multiraft::HostLinks& links = context_.host->links();
  if (const uint64_t version = links.version(); std::exchange(links_version_, version) != version) {
    up_.clear();
    for (const PeerHostStatus& peer : links.Describe()) {
      if (peer.up) up_.push_back(peer.id);
    }
    TouchAll();
  }
  for (size_t left = std::min((led_.size() + 9) / 10, kSweptPerTick); left > 0; --left) {
    const auto next = led_.upper_bound(last_swept_);
    last_swept_ = (next == led_.end() ? led_.begin() : next)->first;
    Touch(last_swept_);
  }
  Round round;
  for (size_t left = std::min(due_.size(), kLooksPerTick); left > 0; --left) {
    const auto next = due_.upper_bound(last_looked_);
    last_looked_ = next == due_.end() ? *due_.begin() : *next;
    if (Look(last_looked_, &round)) due_.erase(last_looked_);
  }
  if (!round.reports.empty()) Report(round.reports);
  if (!round.to_move.empty()) MoveAfterBarrier(std::move(round.to_move));
}

bool Reconciler::Look(const PartitionId& id, Round* round) {
  if (replicas_.IsRecovering(id)) return false;  // a report would withdraw its claim
  const MetadataImage& image = *context_.image;
  const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(image, id);
  const std::optional<PartitionInfo> partition = image.FindPartition(id.topic, id.partition);
  const ReplicaPtr replica = replicas_.Find(id);
  const Leadership leadership = replica == nullptr ? Leadership() : replica->leadership();
  // A state machine that hangs hears of no change, so the port has the last word.
  const std::shared_ptr<multiraft::GroupPort> port = context_.host->FindPort(GroupOf(id));
  const bool leads = leadership.is_self && port != nullptr && port->leads();
  if (port != nullptr) FollowPin(id, *port, leads);
  if (record == nullptr || (!leads && partition->leader != context_.self)) {
    led_.erase(id);
    return true;
  }
  const Instant now = context_.clock->Now();
  const std::optional<Epoch> epoch = leads ? std::optional(leadership.epoch) : std::nullopt;
  Led& led = led_.try_emplace(id, Led{epoch, now}).first->second;
  if (led.epoch != epoch) led = {epoch, now};
  for (const metadata::Founder& founder : record->founders) {
    if (WillBegin(image, *record, founder)) led.founders_awaited_at[founder.node] = now;
  }
  const std::optional<GroupView> view = leads ? ViewOf(id, led) : GroupView();
  if (!view.has_value()) return false;

  const bool awaits_voter = std::ranges::any_of(view->voters, [&](NodeId voter) {
    return std::ranges::count(up_, voter) > 0 && std::ranges::count(view->in_sync, voter) == 0;
  });
  if ((!leads || awaits_voter) && now - led.since < kElectionGrace) return false;
  metadata::GroupReport report{id, epoch.value_or(record->epoch), view->voters, view->in_sync};
  const bool is_news = metadata::ChangeByReport(image, context_.self, report).has_value();
  if (is_news) round->reports.push_back(std::move(report));
  if (!leads) return !is_news;
  if (StepFor(image, id, *view).has_value()) round->to_move.push_back(id);
  return !is_news && !awaits_voter && !NextStep(*view, metadata::StayingReplicas(*partition)).has_value();
}

std::optional<GroupView> Reconciler::ViewOf(const PartitionId& id, const Led& led) const {
  const std::shared_ptr<multiraft::GroupPort> port = context_.host->FindPort(GroupOf(id));
  const std::optional<QuorumDescription> group = port == nullptr ? std::nullopt : port->Describe();
  if (!group.has_value() || group->role != ReplicaRole::kLeader || group->epoch != led.epoch ||
      group->committed_voters.has_value()) {
    return std::nullopt;
  }
  const absl::Time lately = context_.clock->WallNow() - kVoterLagMax;
  const auto has_waited_for = [&](NodeId node) {
    const auto late = led.founders_awaited_at.find(node);
    return context_.clock->Now() - (late == led.founders_awaited_at.end() ? led.since : late->second) >= kVoterLagMax;
  };
  GroupView view{.leader = context_.self, .up = up_};
  // A voter that loads its state doesn't enter the ISR. One that only lags stays, or an overload would change every
  // ISR.
  const std::optional<PartitionInfo> partition = context_.image->FindPartition(id.topic, id.partition);
  std::vector<ReplicaKey> loading;
  port->WithEngine(
      [&](quorum::Engine& engine) { engine.RunOnStrandAndWait([&] { loading = engine.lag().Loading(); }); });
  std::erase_if(loading, [&](const ReplicaKey& key) {
    return partition.has_value() && std::ranges::count(partition->isr, key.id) > 0;
  });
  for (const ReplicaStatus& voter : group->voters) {
    const bool answers = voter.key.id == context_.self || port->Hears(voter.key);
    view.voters.push_back(voter.key.id);
    if (answers && voter.last_caught_up >= lately && std::ranges::count(loading, voter.key) == 0)
      view.in_sync.push_back(voter.key.id);
    if (!answers && voter.last_fetch < lately && has_waited_for(voter.key.id)) view.vacant.push_back(voter.key.id);
  }
  for (const ReplicaStatus& observer : group->observers) {
    if (std::ranges::count(led.dismissed, observer.key) == 0 && port->Hears(observer.key))
      view.observers.push_back(observer.key);
  }
  return view;
}

std::optional<Step> Reconciler::StepFor(const MetadataImage& image, const PartitionId& id,
                                        const GroupView& view) const {
  const Led& led = led_.at(id);
  if (moving_.contains(id) || moving_.size() >= kStepsMax || context_.clock->Now() < led.rests_until)
    return std::nullopt;
  const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(image, id);
  if (record == nullptr || record->epoch > led.epoch || !metadata::IsAssignmentInForce(image, id)) return std::nullopt;
  const std::optional<Step> step = NextStep(
      view, metadata::StayingReplicas(*image.FindPartition(id.topic, id.partition)), static_cast<size_t>(led.failures));
  const auto is_same = [&step](const auto& other) { return other.second == step; };
  return std::ranges::count_if(moving_, is_same) < kStepsPerHostMax ? step : std::nullopt;
}

// The first node of a pin leads while it is fit. The sweep repeats an offer that it couldn't take.
void Reconciler::FollowPin(const PartitionId& id, multiraft::GroupPort& port, bool leads) {
  const auto& pins = metadata::PlacementOf(*context_.image).pins();
  const auto pin = pins.find(id);
  const NodeId first = pin == pins.end() ? kNoNode : pin->second.nodes.front();
  port.SetPreferred(first == context_.self);
  const auto led = led_.find(id);
  if (!leads || first == kNoNode || first == context_.self || led == led_.end()) return;
  const Instant now = context_.clock->Now();
  if (now - led->second.since < kElectionGrace || now < led->second.offers_lead_at) return;
  const auto is_fit_first = [first](const PeerHostStatus& peer) {
    return peer.id == first && peer.up && !peer.draining && !peer.sick && !peer.recovering;
  };
  if (std::ranges::none_of(context_.host->links().Describe(), is_fit_first)) return;
  port.WithEngine([&](quorum::Engine& engine) {
    if (engine.OfferLeadership(first)) led->second.offers_lead_at = now + kAddTimeout;
  });
}

// ---- Reports ----

void Reconciler::Report(const std::vector<metadata::GroupReport>& reports) {
  ++calls_;
  SendReports(context_, *context_.image, reports, [this](bool ok) { OnAnswer(ok); });
}

void Reconciler::OnAnswer(bool ok) {
  --calls_;
  if (!ok) rests_until_ = context_.clock->Now() + kReconcilePause;
}

// ---- Moves ----

// M-201: a leader that is cut off from the controllers would otherwise undo a move that it hasn't heard of.
void Reconciler::MoveAfterBarrier(std::vector<PartitionId> ids) {
  ++calls_;
  auto passed = [this, lane = context_.lane, ids = std::move(ids)](const absl::StatusOr<requests::FreshImage>& fresh) {
    lane->Post([this, ids, image = fresh.ok() && !fresh->stale ? fresh->image : nullptr] {
      OnAnswer(image != nullptr);
      if (image == nullptr || context_.is_stopped) return;
      for (const PartitionId& id : ids) Move(*image, id);
    });
  };
  context_.requests->FreshImage(CallAsNode(*context_.clock), std::move(passed));
}

void Reconciler::Move(const MetadataImage& image, const PartitionId& id) {
  const std::shared_ptr<multiraft::GroupPort> port = context_.host->FindPort(GroupOf(id));
  const std::optional<GroupView> view = ViewOf(id, led_.at(id));
  const std::optional<Step> step = view.has_value() ? StepFor(image, id, *view) : std::nullopt;
  if (port == nullptr || !step.has_value()) return;
  const auto done = [this, id, lane = context_.lane](const absl::Status& result) {
    lane->Post([this, id, result] { OnMoved(id, result); });
  };
  bool has_begun = step->kind != Step::Kind::kDismiss;
  if (step->kind == Step::Kind::kAdd) {
    context_.host->MoveGroup({port->group(), kNoNode, step->replica.id, kAddTimeout, done});
  } else if (step->kind == Step::Kind::kRemove) {
    context_.host->MoveGroup({port->group(), step->replica.id, kNoNode, kRemoveTimeout, done});
  } else {
    // An automatic removal is refused if the observer has become a voter meanwhile, and is alive.
    port->WithEngine([&](quorum::Engine& engine) {
      has_begun = true;
      engine.ChangeVoters({VoterChange::Kind::kRemove, {step->replica}, /*automatic=*/true},
                          {.timeout = kRemoveTimeout}, done);
    });
  }
  if (has_begun) moving_[id] = *step;
}

void Reconciler::OnMoved(const PartitionId& id, const absl::Status& result) {
  const Step step = moving_.extract(id).mapped();
  const auto found = led_.find(id);
  if (found == led_.end()) return;
  Led& led = found->second;
  Touch(id);
  if (result.ok()) {
    led.failures = 0;
    if (step.kind == Step::Kind::kDismiss) led.dismissed.push_back(step.replica);
    return;
  }
  led.rests_until = context_.clock->Now() + ExponentialBackoff(kReconcilePause, kAddTimeout, led.failures++);
  if (!std::has_single_bit(static_cast<unsigned>(led.failures))) return;
  context_.Log(LogLevel::kInfo, absl::StrCat("event=move_waits node=", step.replica.id.value(), " cause=\"",
                                             result.message(), "\" group=", GroupOf(id).ToString()));
}

}  // namespace quorate::raft_topics
