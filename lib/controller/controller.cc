#include "controller/controller.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "controller/admin_decisions.h"
#include "controller/bounds.h"
#include "controller/broker_gone.h"
#include "controller/config.h"
#include "controller/configs.h"
#include "controller/draft.h"
#include "controller/election.h"
#include "controller/errors.h"
#include "controller/isr.h"
#include "controller/leader_elections.h"
#include "controller/lossy_elections.h"
#include "controller/new_partitions.h"
#include "controller/placement_requests.h"
#include "controller/recovery.h"
#include "controller/registry.h"
#include "controller/requests.h"
#include "controller/sessions.h"
#include "controller/suspicions.h"
#include "controller/topics.h"
#include "metadata/expired_certificate.h"
#include "metadata/image_builder.h"
#include "metadata/log_doubt.h"
#include "metadata/version_gate.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "wire/messages/quorate.h"

namespace quorate::controller {
namespace {

absl::Status Inactive() {
  StatusDetail detail;
  detail.reason = Reason::kNotLeader;
  detail.outcome = Outcome::kNotApplied;
  detail.kafka_error = kNotController;
  return MakeError(detail, "The controller of this node isn't the active one.");
}

absl::Status RaisingVersion() {
  return MakeError({.reason = Reason::kNoLeader, .outcome = Outcome::kNotApplied, .kafka_error = kNotController},
                   absl::StrCat("The controller is still raising quorate.version to ", kQuorateVersionMin, "."));
}

// Whether a registration has the epoch that its place in the log gives it, or amends one that has.
absl::Status CheckBrokerEpoch(const metadata::Record& record, Offset offset, const MetadataImage& image) {
  const auto* registration = std::get_if<metadata::RegisterBrokerRecord>(&record);
  if (registration == nullptr || registration->broker.epoch == BrokerEpochAt(image, offset)) return absl::OkStatus();
  const BrokerInfo* existing = image.FindBroker(registration->broker.id);
  if (existing != nullptr && existing->epoch == registration->broker.epoch) return absl::OkStatus();
  return MakeError(
      Reason::kCorruption, Outcome::kUnknown,
      absl::StrCat("Broker ", registration->broker.id.value(), " was promised the epoch ",
                   registration->broker.epoch.value(), " and its registration is at offset ", offset.value(), "."));
}

// Whether the records change the replicas of a leaderless partition that allows unclean elections. A new replica may
// then be able to lead, although no broker has changed its state. `image` must include the records.
bool MayEnableUncleanElection(absl::Span<const metadata::Record> records, const ControllerConfig& config,
                              const MetadataImage& image) {
  if (image.leaderless_count() == 0) return false;
  UncleanElections unclean(config, image);
  for (const metadata::Record& record : records) {
    const auto* change = std::get_if<metadata::PartitionChangeRecord>(&record);
    if (change == nullptr || !change->replicas.has_value()) continue;
    const std::optional<PartitionInfo> partition = image.FindPartition(change->id.topic, change->id.partition);
    if (!partition.has_value() || partition->leader != kNoNode) continue;
    if (unclean.ModeOf(change->id.topic) == ElectionMode::kUnclean) return true;
  }
  return false;
}

}  // namespace

Controller::Controller(ControllerConfig config, Random& random)
    : config_(std::move(config)),
      random_(random),
      sessions_(config_.broker_session_timeout),
      balance_(config_.leader_balance_interval) {}

void Controller::Claim(MetadataImagePtr committed, Epoch epoch, Instant now) {
  uncommitted_ = std::move(committed);
  epoch_ = epoch;
  first_version_ = HighestVersion(config_);
  unmarked_ = 0;
  suspicions_.Clear();
  balance_.Begin(now);
  hand_overs_.Begin(now);
  NoteCertificates();
  placement_.Begin(*uncommitted_);
  sessions_.Clear();
  uncommitted_->ForEachBroker([&](const BrokerInfo& broker) {
    sessions_.Expect(broker.id, now);
    if (!broker.fenced) sessions_.Track(broker.id);
    silent_workers_.Note(broker);
    // When exactly its shutdown began, the former controller knew. It was no later than now.
    if (broker.in_controlled_shutdown) sessions_.SetShutdownOffset(broker.id, kStillLeaving);
    return true;
  });
  sweeper_.Begin(*uncommitted_);
  sweeper_.Advance(*uncommitted_);
  may_shut_down_ = true;
  NoteShutdowns();
  NoteDefaults();
}

void Controller::Renounce() {
  uncommitted_ = nullptr;
  prospect_ = Prospect();
  sweeper_.Clear();
  counts_.Clear();
  reports_.Clear();
  growth_.Clear();
  sessions_.Clear();
}

// decide(Draft&) -> absl::StatusOr<Response>, or decide(Draft&, Portion&). What it decided is applied once here, so
// that records that no node could apply never reach the log. `stopping` is a broker that asks to shut down.
template <typename Response, typename Decide>
absl::StatusOr<Decision<Response>> Controller::Make(const RequestContext& ctx, Decide decide, NodeId stopping) {
  if (!active()) return Inactive();
  constexpr bool kIsRequest = !std::is_same_v<Response, BootstrapResponse> && !std::is_same_v<Response, TickResponse>;
  if (kIsRequest && AwaitsMinVersion()) return RaisingVersion();
  if (ctx.next_offset < uncommitted_->provenance().end) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("The next record can't be at offset ", ctx.next_offset.value(), ": records up to ",
                                  uncommitted_->provenance().end.value(), " were replayed."));
  }
  Draft draft(uncommitted_, ctx.next_offset, &suspicions_, ctx.now, &counts_);
  Portion portion{ctx.from, std::nullopt};
  absl::StatusOr<Response> response = [&]() -> absl::StatusOr<Response> {
    if constexpr (std::is_invocable_v<Decide, Draft&, Portion&>) {
      return decide(draft, portion);
    } else {
      return decide(draft);
    }
  }();
  if (!response.ok()) return response.status();
  RecordComingsAndGoings(*uncommitted_, stopping, draft);
  RecordLossyElections(*uncommitted_, reports_, draft);
  if (absl::Status status = draft.Settle(); !status.ok()) return status;
  prospect_ = {prospect_.number + 1, uncommitted_, draft.settled(), draft.size()};
  Decision<Response> decision{std::move(draft).Take(), *std::move(response)};
  decision.next = portion.next;
  decision.number = prospect_.number;
  return decision;
}

void Controller::ReachMinVersion(Draft& draft) {
  if (metadata::IsBelowMinVersion(draft.image())) return RaiseToMinVersion(config_, unmarked_, draft);
  draft.Add(metadata::FeatureLevelRecord{std::string(kMetadataVersionFeature), config_.bootstrap_metadata_version});
  draft.Add(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), first_version_});
  // Only in the cluster's first batch, so that a user who is deleted later doesn't come back.
  for (const ScramUser& user : config_.bootstrap_users) {
    draft.Add(metadata::ScramCredentialRecord{user.name, user.mechanism, user.credential});
  }
}

absl::StatusOr<Decision<BootstrapResponse>> Controller::Bootstrap(const RequestContext& ctx, bool recovers,
                                                                  int16_t known_to_voters) {
  first_version_ = std::clamp(known_to_voters, kQuorateVersionMin, HighestVersion(config_));
  return Make<BootstrapResponse>(ctx, [&](Draft& draft) -> absl::StatusOr<BootstrapResponse> {
    // A recovery must be in the first batch. It raises older metadata by itself.
    if (AwaitsMinVersion() && !(recovers && metadata::IsBelowMinVersion(draft.image()))) {
      ReachMinVersion(draft);
      if (!recovers) return BootstrapResponse{};
      if (absl::Status status = draft.Settle(); !status.ok()) return status;
    }
    if (recovers) {
      if (absl::Status status = RecordRecovery(epoch_, random_, draft); !status.ok()) return status;
      return BootstrapResponse{};
    }
    sweeper_.Decide(draft);
    return BootstrapResponse{};
  });
}

absl::StatusOr<Decision<BrokerRegistrationResponse>> Controller::RegisterBroker(
    const BrokerRegistrationRequest& request, const RequestContext& ctx) {
  return Make<BrokerRegistrationResponse>(ctx, [&](Draft& draft) {
    return controller::RegisterBroker(request, config_, reports_, ctx.now, sessions_, sweeper_, draft);
  });
}

absl::StatusOr<Decision<BrokerHeartbeatResponse>> Controller::Heartbeat(const BrokerHeartbeatRequest& request,
                                                                        const RequestContext& ctx) {
  const auto decide = [&](Draft& draft) {
    // A broker with doubts first leaves all ISRs that have a leader. It could otherwise succeed that leader unchecked.
    BrokerHeartbeatRequest heeded = request;
    const BrokerInfo* broker = draft.image().FindBroker(request.broker);
    if (broker != nullptr && broker->fenced && sweeper_.IsLeaving(broker->id))
      heeded.want_fence = heeded.want_fence || metadata::HasDoubts(*broker);
    return controller::Heartbeat(heeded, config_, reports_, ctx.now, sessions_, draft);
  };
  return Make<BrokerHeartbeatResponse>(ctx, decide, request.want_shut_down ? request.broker : kNoNode);
}

absl::StatusOr<Decision<UnregisterBrokerResponse>> Controller::UnregisterBroker(const UnregisterBrokerRequest& request,
                                                                                const RequestContext& ctx) {
  return Make<UnregisterBrokerResponse>(
      ctx, [&](Draft& draft) { return controller::UnregisterBroker(request, config_, reports_, draft); });
}

absl::StatusOr<Decision<AlterPartitionResponse>> Controller::AlterPartition(const AlterPartitionRequest& request,
                                                                            const RequestContext& ctx) {
  return Make<AlterPartitionResponse>(ctx, [&](Draft& draft, Portion& portion) {
    absl::StatusOr<AlterPartitionResponse> response =
        controller::AlterPartition(request, config_, ctx.now, suspicions_, placement_.refusals(), portion, draft);
    if (response.ok()) response->controller_epoch = epoch_;
    return response;
  });
}

absl::StatusOr<Decision<CreateTopicsResponse>> Controller::CreateTopics(const CreateTopicsRequest& request,
                                                                        const RequestContext& ctx) {
  absl::StatusOr<Decision<CreateTopicsResponse>> decision =
      Make<CreateTopicsResponse>(ctx, [&](Draft& draft, Portion& portion) {
        return controller::CreateTopics(request, config_, random_, portion, draft);
      });
  if (decision.ok() && request.validate_only) decision->records.clear();
  return decision;
}

absl::StatusOr<Decision<DeleteTopicsResponse>> Controller::DeleteTopics(const DeleteTopicsRequest& request,
                                                                        const RequestContext& ctx) {
  return Make<DeleteTopicsResponse>(
      ctx, [&](Draft& draft, Portion& portion) { return controller::DeleteTopics(request, config_, portion, draft); });
}

absl::StatusOr<Decision<AllocateProducerIdsResponse>> Controller::AllocateProducerIds(
    const AllocateProducerIdsRequest& request, const RequestContext& ctx) {
  return Make<AllocateProducerIdsResponse>(
      ctx, [&](Draft& draft) { return controller::AllocateProducerIds(request, draft); });
}

absl::StatusOr<Decision<CreatePartitionsResponse>> Controller::CreatePartitions(const CreatePartitionsRequest& request,
                                                                                const RequestContext& ctx) {
  absl::StatusOr<Decision<CreatePartitionsResponse>> decision = Make<CreatePartitionsResponse>(
      ctx, [&](Draft& draft) { return controller::CreatePartitions(request, random_, draft); });
  if (decision.ok() && request.validate_only) decision->records.clear();
  return decision;
}

absl::StatusOr<Decision<AlterConfigsResponse>> Controller::AlterConfigs(const AlterConfigsRequest& request,
                                                                        const RequestContext& ctx) {
  absl::StatusOr<Decision<AlterConfigsResponse>> decision =
      Make<AlterConfigsResponse>(ctx, [&](Draft& draft) { return controller::AlterConfigs(request, config_, draft); });
  if (decision.ok() && request.validate_only) decision->records.clear();
  return decision;
}

absl::StatusOr<Decision<ElectLeadersResponse>> Controller::ElectLeaders(const ElectLeadersRequest& request,
                                                                        const RequestContext& ctx) {
  return Make<ElectLeadersResponse>(ctx, [&](Draft& draft, Portion& portion) {
    return controller::ElectLeaders(request, config_, reports_, portion, draft);
  });
}

absl::StatusOr<Decision<AlterReassignmentsResponse>> Controller::AlterReassignments(
    const AlterReassignmentsRequest& request, const RequestContext& ctx) {
  return Make<AlterReassignmentsResponse>(ctx, [&](Draft& draft, Portion& portion) {
    return controller::AlterReassignments(request, config_, reports_, portion, draft);
  });
}

absl::StatusOr<Decision<UpdateFeaturesResponse>> Controller::UpdateFeatures(const UpdateFeaturesRequest& request,
                                                                            const RequestContext& ctx) {
  absl::StatusOr<Decision<UpdateFeaturesResponse>> decision =
      Make<UpdateFeaturesResponse>(ctx, [&](Draft& draft) { return controller::UpdateFeatures(request, draft); });
  if (decision.ok() && request.validate_only) decision->records.clear();
  return decision;
}

absl::StatusOr<Decision<CreateAclsResponse>> Controller::CreateAcls(const CreateAclsRequest& request,
                                                                    const RequestContext& ctx) {
  return Make<CreateAclsResponse>(ctx, [&](Draft& draft) { return controller::CreateAcls(request, config_, draft); });
}

absl::StatusOr<Decision<DeleteAclsResponse>> Controller::DeleteAcls(const DeleteAclsRequest& request,
                                                                    const RequestContext& ctx) {
  return Make<DeleteAclsResponse>(ctx, [&](Draft& draft) { return controller::DeleteAcls(request, draft); });
}

absl::StatusOr<Decision<AlterScramUsersResponse>> Controller::AlterScramUsers(const AlterScramUsersRequest& request,
                                                                              const RequestContext& ctx) {
  return Make<AlterScramUsersResponse>(
      ctx, [&](Draft& draft) { return controller::AlterScramUsers(request, config_, draft); });
}

absl::StatusOr<Decision<AlterClientQuotasResponse>> Controller::AlterClientQuotas(
    const AlterClientQuotasRequest& request, const RequestContext& ctx) {
  absl::StatusOr<Decision<AlterClientQuotasResponse>> decision = Make<AlterClientQuotasResponse>(
      ctx, [&](Draft& draft) { return controller::AlterClientQuotas(request, config_, draft); });
  if (decision.ok() && request.validate_only) decision->records.clear();
  return decision;
}

absl::StatusOr<Decision<BrokerGoneResponse>> Controller::BrokerGone(const BrokerGoneRequest& request,
                                                                    const RequestContext& ctx) {
  return Make<BrokerGoneResponse>(ctx, [&](Draft& draft) {
    auto response = controller::BrokerGone(request, config_, reports_, ctx.now, sessions_, suspicions_, draft);
    if (draft.size() > 0) placement_.Restart(draft.image());
    return response;
  });
}

absl::StatusOr<Decision<ReportLogsResponse>> Controller::ReportLogs(const ReportLogsRequest& request,
                                                                    const RequestContext& ctx) {
  return Make<ReportLogsResponse>(
      ctx, [&](Draft& draft) { return controller::ReportLogs(request, config_, ctx.now, reports_, draft); });
}

absl::StatusOr<Decision<wire::DescribePlacementResponse>> Controller::DescribePlacement(
    const wire::DescribePlacementRequest& request, const RequestContext& ctx) {
  return Make<wire::DescribePlacementResponse>(ctx, [&](Draft& draft) {
    absl::StatusOr<wire::DescribePlacementResponse> response = controller::DescribePlacement(request, config_, draft);
    if (!response.ok()) return response;
    draft.image().ForEachBroker([&](const BrokerInfo& broker) {
      if (!sessions_.LastHeard(broker.id).has_value()) response->unheard.push_back(broker.id.value());
      return true;
    });
    return response;
  });
}

absl::StatusOr<Decision<wire::ReportRoomResponse>> Controller::ReportRoom(const wire::ReportRoomRequest& request,
                                                                          const RequestContext& ctx) {
  return Make<wire::ReportRoomResponse>(ctx, [&](Draft& draft) -> absl::StatusOr<wire::ReportRoomResponse> {
    if (absl::Status refused = growth_.TakeReport(request, draft.image()); !refused.ok()) return refused;
    if (!sweeper_.pending()) growth_.Advance(draft);
    // Without records there is no Replay, which would otherwise update this.
    if (draft.size() == 0) NoteDefaults();
    return wire::ReportRoomResponse();
  });
}

absl::StatusOr<Decision<std::shared_ptr<void>>> Controller::DecideOnDraft(const RequestContext& ctx, bool validate_only,
                                                                          DraftDecision decide) {
  auto decision = Make<std::shared_ptr<void>>(ctx, [&](Draft& draft) {
    absl::StatusOr<std::shared_ptr<void>> response = decide(config_, draft);
    if (response.ok() && draft.size() > limits::kRecordsPerOperationMax) response = TooManyRecords();
    return response;
  });
  if (decision.ok() && validate_only) decision->records.clear();
  return decision;
}

absl::StatusOr<Decision<RaiseVersionResponse>> Controller::RaiseVersion(const RaiseVersionRequest& request,
                                                                        const RequestContext& ctx) {
  return Make<RaiseVersionResponse>(ctx, [&](Draft& draft) -> absl::StatusOr<RaiseVersionResponse> {
    return controller::RaiseVersion(request, config_, draft);
  });
}

bool Controller::MayRaiseVersion() const {
  return active() && !AwaitsMinVersion() && uncommitted_->quorate_version() < HighestVersion(config_);
}

void Controller::Hear(NodeId broker, BrokerEpoch epoch, Instant when) {
  const BrokerInfo* known = active() ? uncommitted_->FindBroker(broker) : nullptr;
  if (known == nullptr || known->epoch != epoch) return;
  const std::optional<Instant> heard = sessions_.LastHeard(broker);
  if (!heard.has_value() || *heard < when) sessions_.Touch(broker, when);
}

absl::StatusOr<Decision<TickResponse>> Controller::Tick(const RequestContext& ctx) {
  return Make<TickResponse>(ctx, [&](Draft& draft) -> absl::StatusOr<TickResponse> {
    if (AwaitsMinVersion()) {
      ReachMinVersion(draft);
      return TickResponse{};
    }
    TickResponse response{FenceSilent(config_, reports_, ctx.now, sessions_, draft)};
    sweeper_.Advance(*uncommitted_);  // further than a slice's worth of looks, if nothing is to be done there
    if (!sweeper_.pending()) {
      // By itself: what a fenced broker led has a leader first.
      if (draft.size() == 0 && defaults_due_) {
        PublishMinIsr(config_, draft);
        if (draft.size() == 0) growth_.Advance(draft);
        if (draft.size() == 0) defaults_due_ = false;  // an earlier decision that the log refused has used up the room
      }
      if (draft.size() == 0) placement_.OnTime(ctx.now, sessions_, draft);
      if (draft.size() == 0) silent_workers_.OnTime(ctx.now, config_, reports_, sessions_, draft);
      if (draft.size() == 0 && has_expired_broker_) hand_overs_.OnTime(ctx.now, suspicions_, reports_, draft);
      if (draft.size() == 0) balance_.OnTime(ctx.now, suspicions_, reports_, draft);
      return response;
    }
    if (absl::Status status = draft.Settle(); !status.ok()) return status;
    sweeper_.Decide(draft);
    return response;
  });
}

Instant Controller::NextDeadline() const {
  if (!active()) return Instant::Infinite();
  if (has_sweeps() || defaults_due_) return {};
  return std::min({NextSessionEnd(), silent_workers_.next_deadline(), balance_.next_deadline(),
                   placement_.next_deadline(),
                   has_expired_broker_ ? hand_overs_.next_deadline() : Instant::Infinite()});
}

Instant Controller::NextSessionEnd() const {
  return active() && !AwaitsMinVersion() ? sessions_.NextDeadline() : Instant::Infinite();
}

absl::Status Controller::Replay(absl::Span<const metadata::Record> records, Offset base_offset, Epoch epoch,
                                uint64_t number) {
  if (!active()) return Inactive();
  if (records.empty()) return absl::OkStatus();
  if (base_offset < uncommitted_->provenance().end) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("Records at offset ", base_offset.value(), " can't follow what ends at ",
                                  uncommitted_->provenance().end.value(), "."));
  }
  const Prospect prospect = std::exchange(prospect_, {prospect_.number, nullptr, nullptr, 0});
  const bool is_known = number != 0 && number == prospect.number && prospect.base == uncommitted_ &&  //
                        prospect.records == records.size();
  metadata::ImageBuilder builder(is_known ? prospect.image : uncommitted_, metadata::ImageBuilder::Delta::kNone);
  Offset offset = base_offset;
  for (const metadata::Record& record : records) {
    if (absl::Status status = CheckBrokerEpoch(record, offset, *uncommitted_); !status.ok()) return status;
    if (absl::Status status = is_known ? absl::OkStatus() : builder.Replay(record); !status.ok()) return status;
    ++offset;
  }
  uncommitted_ = std::move(builder).Build({offset, epoch}).image;
  for (const metadata::Record& record : records) Note(record);
  if (MayEnableUncleanElection(records, config_, *uncommitted_)) sweeper_.OnRulesChanged(*uncommitted_);
  sweeper_.Advance(*uncommitted_);
  NoteShutdowns();
  NoteDefaults();
  return absl::OkStatus();
}

void Controller::NoteDefaults() {
  defaults_due_ = MustPublishMinIsr(config_, *uncommitted_) || growth_.IsDue(*uncommitted_);
}

void Controller::Note(const metadata::Record& record) {
  placement_.Note(record, *uncommitted_);
  if (std::holds_alternative<metadata::PartitionRecord>(record)) {
    balance_.OnChanged();
    hand_overs_.OnChanged();
  } else if (const auto* change = std::get_if<metadata::PartitionChangeRecord>(&record)) {
    balance_.OnChanged();
    hand_overs_.OnChanged();
    if (change->leader && change->recovery == LeaderRecoveryState::kRecovering) ++unclean_elections_;
    if (change->leader) reports_.Forget(change->id);
  } else if (const auto* deletion = std::get_if<metadata::RemoveTopicRecord>(&record)) {
    reports_.ForgetTopic(deletion->id);
  } else if (const auto* setting = std::get_if<metadata::ConfigRecord>(&record)) {
    if (setting->key == kUncleanElectionKey) sweeper_.OnRulesChanged(*uncommitted_);
  } else if (const auto* registration = std::get_if<metadata::RegisterBrokerRecord>(&record)) {
    NoteBroker(registration->broker.id);
  } else if (const auto* state = std::get_if<metadata::BrokerRegistrationChangeRecord>(&record)) {
    NoteBroker(state->broker);
    may_shut_down_ = may_shut_down_ || state->in_controlled_shutdown.value_or(false);
  } else if (const auto* removal = std::get_if<metadata::UnregisterBrokerRecord>(&record)) {
    NoteBroker(removal->broker);
  } else if (std::holds_alternative<metadata::RecoveryRecord>(record)) {
    sessions_.Clear();
    uncommitted_->ForEachBroker([this](const BrokerInfo& broker) {
      silent_workers_.Note(broker);
      return true;
    });
    sweeper_.Begin(*uncommitted_);
  }
}

void Controller::NoteBroker(NodeId id) {
  const BrokerInfo* broker = uncommitted_->FindBroker(id);
  if (broker == nullptr) {
    sessions_.Forget(id);
    suspicions_.Forget(id);
  } else if (broker->fenced) {
    sessions_.Untrack(id);
    silent_workers_.Note(*broker);
  } else {
    sessions_.Track(id);
  }
  sweeper_.OnBrokerChanged(*uncommitted_, id);
  // Unclean elections may have waited for this broker's reports.
  if (broker != nullptr && !broker->active() && metadata::HasDoubts(*broker)) sweeper_.OnRulesChanged(*uncommitted_);
  balance_.OnChanged();
  hand_overs_.OnChanged();
  if (has_expired_broker_ || metadata::HasExpiredCertificate(*uncommitted_, id)) NoteCertificates();
}

void Controller::NoteCertificates() {
  has_expired_broker_ = false;
  uncommitted_->ForEachBroker([this](const BrokerInfo& broker) {
    has_expired_broker_ = broker.active() && metadata::HasExpiredCertificate(*uncommitted_, broker.id);
    return !has_expired_broker_;
  });
}

// Those that have left all their partitions by now may stop once the others know of it.
void Controller::NoteShutdowns() {
  if (!std::exchange(may_shut_down_, false)) return;
  uncommitted_->ForEachBroker([this](const BrokerInfo& broker) {
    if (!broker.in_controlled_shutdown || sessions_.ShutdownOffset(broker.id) != kStillLeaving) return true;
    if (sweeper_.IsLeaving(broker.id)) {
      may_shut_down_ = true;
    } else {
      sessions_.SetShutdownOffset(broker.id, uncommitted_->provenance().end - 1);
    }
    return true;
  });
}

}  // namespace quorate::controller
