#include "broker/coordinator/coordinator_shard.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/utf8.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/batch_check.h"
#include "broker/replicas/batch_walk.h"
#include "cluster/partition/leading.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

using partition::ReadLimit;
using partition::Replica;

constexpr size_t kHeldMax = 10'000;       // limits the requests that wait for the coordinator to load
constexpr size_t kRequestsMax = 100'000;  // limits active requests, such as JoinGroups that wait for other members
constexpr size_t kUncommittedBytesMax = 32 << 20;
// A request waits this long for the coordinator to load, and then fails with COORDINATOR_LOAD_IN_PROGRESS.
constexpr absl::Duration kLoadingWait = absl::Seconds(1);
constexpr absl::Duration kDropBackoff = absl::Seconds(1);
constexpr absl::Duration kTimerStep = absl::Milliseconds(1);
constexpr absl::Duration kLimitLogInterval = absl::Seconds(30);
// The group coordinator may always write batches of this size, even if max.message.bytes is smaller. Otherwise the
// coordinator might be unable to write the batch that deletes a group.
constexpr size_t kGroupBatchBytesMin = 4096;

// The problem ends as soon as the topic allows more than `bytes_max`.
void NoteLargeGroup(const BrokerContext& broker, std::weak_ptr<PartitionTable> table, const TopicId& topic,
                    int64_t bytes_max) {
  auto holds = [table = std::move(table), topic, bytes_max] {
    const std::shared_ptr<PartitionTable> alive = table.lock();
    if (alive == nullptr) return false;
    const std::optional<partition::Settings> settings = alive->SettingsIn(*alive->image(), topic);
    return settings.has_value() && settings->max_message_bytes <= bytes_max;
  };
  broker.problems->Note(
      broker.clock->Now(),
      LimitProblem("a large group's members or assignments", "max.message.bytes of __consumer_offsets",
                   "Raise that topic's limit with quorate configs, or split the group"),
      groups::kBatchBytesLimit, std::move(holds));
}

NewBatch OwnedBatch(std::string built) {
  auto bytes = std::make_shared<std::string>(std::move(built));
  NewBatch batch;
  batch.info = ToInfo(wire::ReadBatchHeader(bytes->data()));
  batch.bytes = bytes->data();
  batch.size = bytes->size();
  batch.owner = std::move(bytes);
  return batch;
}

template <typename Record>
NewBatch MakeRecordBatch(const std::vector<Record>& records, const wire::BatchBuilder::Options& options,
                         int64_t now_ms) {
  wire::BatchBuilder builder(options);
  for (const Record& record : records) {
    wire::NewRecord added{.timestamp = now_ms, .key = record.key};
    if (record.value.has_value()) added.value = *record.value;
    builder.Add(added);
  }
  return OwnedBatch(builder.Build());
}

}  // namespace

groups::Request OfGroups::OutlineOf(const groups::Request& request) {
  return std::visit(Overloaded{[](const wire::JoinGroupRequest& join) -> groups::Request {
                                 wire::JoinGroupRequest outline;
                                 outline.group_id = join.group_id;
                                 outline.member_id = join.member_id;
                                 return outline;
                               },
                               [](const wire::SyncGroupRequest& sync) -> groups::Request {
                                 wire::SyncGroupRequest outline;
                                 outline.group_id = sync.group_id;
                                 outline.member_id = sync.member_id;
                                 return outline;
                               },
                               [](const wire::ConsumerGroupHeartbeatRequest& heartbeat) -> groups::Request {
                                 wire::ConsumerGroupHeartbeatRequest outline;
                                 outline.group_id = heartbeat.group_id;
                                 outline.member_id = heartbeat.member_id;
                                 return outline;
                               },
                               [](const auto& other) -> groups::Request { return other; }},
                    request);
}

groups::Response OfGroups::Refuse(const groups::Request& request, int16_t version, wire::ErrorCode error) {
  if (error == wire::kCoordinatorLoadInProgress) {
    // Some clients don't expect COORDINATOR_LOAD_IN_PROGRESS for SyncGroup or Heartbeat. SyncGroup gets
    // REBALANCE_IN_PROGRESS instead, which makes the member rejoin. The member has to rejoin anyway, because loading
    // doesn't restore an unfinished rebalance. Heartbeat gets no error, so that the member stays in its group.
    if (std::holds_alternative<wire::SyncGroupRequest>(request)) error = wire::kRebalanceInProgress;
    if (std::holds_alternative<wire::HeartbeatRequest>(request)) error = wire::kNone;
  }
  return groups::Refuse(request, version, error);
}

bool OfGroups::FencesInstance(const groups::Response& response) {
  const auto fences = [](const auto& part) {
    return part.error_code == wire::kFencedInstanceId || part.error_code == wire::kUnreleasedInstanceId;
  };
  const auto fences_commit = [&](const auto* commit) {
    return commit != nullptr && std::ranges::any_of(commit->topics, [&](const auto& topic) {
             return std::ranges::any_of(topic.partitions, fences);
           });
  };
  if (fences_commit(std::get_if<wire::OffsetCommitResponse>(&response)) ||
      fences_commit(std::get_if<wire::TxnOffsetCommitResponse>(&response))) {
    return true;
  }
  return std::visit(
      [&](const auto& other) {
        if constexpr (requires { other.error_code; }) {
          return fences(other);
        } else {
          return false;
        }
      },
      response);
}

bool OfGroups::OnlyWrites(const groups::Request& request) {
  return std::holds_alternative<wire::OffsetCommitRequest>(request) ||
         std::holds_alternative<wire::OffsetDeleteRequest>(request) ||
         std::holds_alternative<wire::TxnOffsetCommitRequest>(request) ||
         std::holds_alternative<groups::MarkerRequest>(request) ||
         std::holds_alternative<wire::AlterShareGroupOffsetsRequest>(request) ||
         std::holds_alternative<wire::DeleteGroupsRequest>(request);
}

bool OfTransactions::OnlyWrites(const Request& request) {
  return !std::holds_alternative<transactions::DescribeRequest>(request) &&
         !std::holds_alternative<wire::ListTransactionsRequest>(request);
}

NewBatch MakeMarkerBatch(const groups::MarkerRequest& marker, int64_t now_ms) {
  NewBatch batch = OwnedBatch(wire::EndTransactionMarker(marker.commit, marker.producer_id, marker.producer_epoch,
                                                         marker.coordinator_epoch, now_ms));
  batch.info.marker = marker.commit ? partition::Marker::kCommit : partition::Marker::kAbort;
  batch.info.coordinator_epoch = marker.coordinator_epoch;
  batch.info.bumps_epoch = marker.bumps_epoch;
  return batch;
}

void CoordinatorBatches::Add(const NewBatch& batch) {
  open_.push_back({batch.info.last_delta + 1, batch.size, kNoOffset});
  bytes_ += batch.size;
}

void CoordinatorBatches::Placed(Offset base) {
  if (!QUORATE_INVARIANT(placed_ < open_.size(), "base=", base.value(), " open=", open_.size())) return;
  // Batches must get their offsets in the order in which they were added, because responses are sent in that order.
  QUORATE_INVARIANT(placed_ == 0 || base >= open_[placed_ - 1].end, "base=", base.value());
  Open& batch = open_[placed_++];
  batch.end = base + batch.records;
}

void CoordinatorBatches::CommitUpTo(Offset watermark) {
  for (; placed_ > 0 && open_.front().end <= watermark; open_.pop_front()) {
    --placed_;
    ++committed_;
    bytes_ -= open_.front().bytes;
  }
}

std::optional<Offset> CoordinatorBatches::needed() const {
  if (placed_ == 0) return std::nullopt;
  return open_.front().end;
}

template <typename Kind>
CoordinatorShard<Kind>::CoordinatorShard(std::shared_ptr<const ShardContext<Kind>> context, PartitionId id)
    : context_(std::move(context)),
      id_(id),
      strand_(context_->broker->executor, nullptr, nullptr, [this] { return this->shared_from_this(); }) {}

template <typename Kind>
auto CoordinatorShard<Kind>::Now() const -> typename Kind::Now {
  const BrokerContext& broker = *context_->broker;
  return {broker.clock->Now(), broker.StampMs(), broker.ExpiryMs()};
}

// ---- Metadata changes ----

template <typename Kind>
void CoordinatorShard<Kind>::Lead(int32_t leader_epoch) {
  Enter([this, leader_epoch] {
    if (state_ == State::kResigned || leader_epoch <= leader_epoch_) return;
    leader_epoch_ = leader_epoch;
    backoff_until_ = Instant();
    Drop(wire::kCoordinatorLoadInProgress);
    if (!held_.empty()) BeginLoading();
  });
}

template <typename Kind>
void CoordinatorShard<Kind>::Load() {
  Enter([this] {
    if (state_ == State::kIdle) BeginLoading();
  });
}

template <typename Kind>
void CoordinatorShard<Kind>::Resign(wire::ErrorCode error) {
  Enter([this, error] {
    if (state_ == State::kResigned) return;
    Drop(error);
    state_ = State::kResigned;
    resigned_with_ = error;
    RefuseHeld(error);
  });
}

template <typename Kind>
void CoordinatorShard<Kind>::OnTopicsChanged() {
  Enter([this] {
    if (state_ != State::kActive) return;
    coordinator_->OnMetadata(Now(), context_->table->image(), &effects_);
    CarryOut();
  });
}

// ---- Requests ----

template <typename Kind>
void CoordinatorShard<Kind>::Handle(Caller caller, Request request, ResponseCallback<Response> respond,
                                    Verification verification) {
  Enter([this, held = HeldRequest{std::move(caller), std::move(request), std::move(respond), verification,
                                  Instant()}]() mutable { Take(std::move(held)); });
}

template <typename Kind>
void CoordinatorShard<Kind>::Take(HeldRequest request) {
  if (state_ == State::kResigned) return Refuse(std::move(request), resigned_with_);
  if (state_ != State::kActive) {
    const Instant now = context_->broker->clock->Now();
    if (state_ == State::kIdle && now < backoff_until_)
      return Refuse(std::move(request), wire::kCoordinatorNotAvailable);
    if (held_.size() >= kHeldMax) return Refuse(std::move(request), wire::kCoordinatorLoadInProgress);
    request.deadline = now + kLoadingWait;
    held_.push_back(std::move(request));
    if (state_ == State::kIdle) BeginLoading();
    return ArmTimer();
  }
  RefreshRules();
  const bool is_full = active_.size() >= kRequestsMax || batches_.uncommitted_bytes() >= kUncommittedBytesMax;
  if (is_full || (Kind::OnlyWrites(request.request) && !HasMinIsr())) {
    return Refuse(std::move(request), wire::kCoordinatorNotAvailable);
  }
  QUORATE_INVARIANT(coordinator_ != nullptr && partition_ != nullptr, "leader_epoch=", leader_epoch_);
  const uint64_t token = ++last_token_;
  active_.emplace(token,
                  ActiveRequest{Kind::OutlineOf(request.request), request.caller.version, std::move(request.respond)});
  coordinator_->Handle(Now(), request.caller, token, std::move(request.request), &effects_);
  CarryOut(request.verification);
}

template <typename Kind>
void CoordinatorShard<Kind>::RefreshRules() {
  if (std::shared_ptr<const TopicRules> rules = context_->table->RulesOf(id_.topic)) rules_ = std::move(rules);
  if constexpr (std::is_same_v<Kind, OfGroups>) {
    const int64_t bytes = rules_->settings.max_message_bytes - static_cast<int64_t>(wire::kBatchHeaderBytes);
    coordinator_->SetBatchBytesMax(
        std::clamp(static_cast<size_t>(std::max<int64_t>(bytes, 0)), kGroupBatchBytesMin, kUncommittedBytesMax));
  }
  const CoordinatorBudget& budget = *context_->broker->coordinators;
  coordinator_->SetStateBytesMax(counted_bytes_ + counted_member_bytes_ + budget.Room(Kind::kState));
  if constexpr (std::is_same_v<Kind, OfGroups>) {
    coordinator_->SetMemberRoom({budget.Room(StateKind::kMembers), budget.RoomForKnownMembers()});
  } else if constexpr (std::is_same_v<Kind, OfTransactions>) {
    coordinator_->SetPressureBytes(budget.PressureAt(Kind::kState, counted_bytes_));
  }
}

template <typename Kind>
void CoordinatorShard<Kind>::CountState() {
  CoordinatorBudget& budget = *context_->broker->coordinators;
  if constexpr (std::is_same_v<Kind, OfGroups>) {
    budget.Count(StateKind::kMembers, coordinator_ == nullptr ? 0 : coordinator_->member_bytes(),
                 &counted_member_bytes_);
  }
  budget.Count(Kind::kState, coordinator_ == nullptr ? 0 : coordinator_->state_bytes() - counted_member_bytes_,
               &counted_bytes_);
}

template <typename Kind>
void CoordinatorShard<Kind>::ReportLimit(absl::string_view key) {
  LogLimit(key);
  if (key == groups::kBatchBytesLimit)
    return NoteLargeGroup(*context_->broker, context_->table, id_.topic, rules_->settings.max_message_bytes);
  const auto used = [budget = context_->broker->coordinators] {
    return budget->used(Kind::kState) + (std::is_same_v<Kind, OfGroups> ? budget->used(StateKind::kMembers) : 0);
  };
  // The problem ends early once a quarter of the state is gone.
  context_->broker->NoteLimit(Kind::kRefusedAtLimit, key == groups::kStateBytesLimit ? CoordinatorBudget::kKey : key,
                              Kind::kLimitRemedy, [used, before = used()] { return used() >= before / 4 * 3; });
}

template <typename Kind>
void CoordinatorShard<Kind>::LogLimit(absl::string_view key) {
  const Instant now = context_->broker->clock->Now();
  if (now < log_limit_at_) return;
  log_limit_at_ = now + kLimitLogInterval;
  context_->broker->log_sink->Write(LogLevel::kWarning, Kind::kLogComponent,
                                    absl::StrCat("event=limit_reached partition=", id_.partition, " key=", key));
}

template <typename Kind>
bool CoordinatorShard<Kind>::HasMinIsr() const {
  const std::optional<PartitionInfo> info = context_->table->image()->FindPartition(id_.topic, id_.partition);
  return info.has_value() && partition::HasMinIsr(*info, rules_->settings.min_insync_replicas);
}

template <typename Kind>
void CoordinatorShard<Kind>::CarryOut(const Verification& verification) {
  const absl::Status broken = InvariantScope::Take();
  if (!broken.ok()) return Fail(wire::kCoordinatorNotAvailable, broken.message());
  QUORATE_INVARIANT(effects_.append.empty() || state_ == State::kActive, "records=", effects_.append.size());
  CountState();
  CarryOutEffects(std::exchange(effects_, {}), verification);
  ArmTimer();
}

template <typename Kind>
void CoordinatorShard<Kind>::SendAfterLog(uint64_t token, Response response, bool needs_leader_check) {
  if (batches_.committed() == batches_.appended()) return Send(token, std::move(response), needs_leader_check);
  const Instant deadline = context_->broker->clock->Now() + context_->broker->options.groups_commit_timeout;
  due_.push_back({batches_.appended(), token, std::move(response), needs_leader_check, deadline});
}

template <typename Kind>
void CoordinatorShard<Kind>::RunAfterLog(Task task) {
  if (batches_.committed() == batches_.appended()) return std::move(task)();
  due_tasks_.emplace_back(batches_.appended(), std::move(task));
}

template <>
void CoordinatorShard<OfGroups>::CarryOutEffects(groups::Effects effects, const Verification& verification) {
  if (effects.limit_reached != nullptr) ReportLimit(effects.limit_reached);
  for (const groups::RebalanceStart& rebalance : effects.rebalances) {
    context_->broker->metrics->rebalances.Add();
    context_->broker->log_sink->Write(
        LogLevel::kInfo, "groups",
        absl::StrCat("event=rebalance group=", QuotedText(rebalance.group), " reason=\"", rebalance.reason, "\""));
  }
  if (!effects.append.empty()) {
    wire::BatchBuilder::Options options;
    if (effects.producer.has_value()) {
      options = {.producer_id = effects.producer->id,
                 .producer_epoch = effects.producer->epoch,
                 .base_sequence = 0,
                 .transactional = true};
    }
    Append(MakeRecordBatch(effects.append, options, context_->broker->WallMs()), verification);
  }
  if (effects.marker.has_value()) Append(MakeMarkerBatch(*effects.marker, context_->broker->WallMs()), verification);
  for (groups::Reply& reply : effects.responses) {
    // Before fencing a static member, confirm that this broker still leads the partition. Another broker may have
    // become the coordinator and given the member a new member id. This broker would still expect the old id, and
    // would fence a valid member.
    const bool needs_leader_check = OfGroups::FencesInstance(reply.response);
    if (reply.after_log) {
      SendAfterLog(reply.token, std::move(reply.response), needs_leader_check);
    } else {
      Send(reply.token, std::move(reply.response), needs_leader_check);
    }
  }
}

template <>
void CoordinatorShard<OfTransactions>::CarryOutEffects(transactions::Effects effects,
                                                       const Verification& /*verification*/) {
  if (effects.ids_limit_reached) LogLimit("transactional_ids");
  if (effects.has_evicted) LogLimit("idle_transactional_ids");
  if (effects.bytes_limit_reached) ReportLimit(groups::kStateBytesLimit);
  for (const std::string& id : effects.timed_out) {
    context_->broker->log_sink->Write(LogLevel::kInfo, OfTransactions::kLogComponent,
                                      absl::StrCat("event=transaction_timed_out id=", QuotedText(id)));
  }
  if (!effects.append.empty()) Append(MakeRecordBatch(effects.append, {}, context_->broker->WallMs()), std::nullopt);
  for (transactions::Reply& reply : effects.responses) {
    SendAfterLog(reply.token, std::move(reply.response), reply.needs_leader_check);
  }
  for (transactions::Markers& markers : effects.markers) {
    RunAfterLog([this, markers = std::move(markers)]() mutable {
      auto written = InThisGeneration([id = markers.transactional_id](CoordinatorShard& shard) {
        shard.coordinator_->OnMarkersWritten(shard.Now(), id, &shard.effects_);
        shard.CarryOut();
      });
      context_->services.send_markers(std::move(markers), leader_epoch_, cancelled_, std::move(written));
    });
  }
  for (size_t i = 0; i < effects.producer_ids_wanted; ++i) {
    context_->services.next_producer_id(
        InThisGeneration([](CoordinatorShard& shard, wire::ErrorCode error, int64_t id) {
          shard.RefreshRules();
          shard.coordinator_->OnProducerId(shard.Now(), error == wire::kNone ? id : -1, &shard.effects_);
          shard.CarryOut();
        }));
  }
}

template <>
void CoordinatorShard<OfShares>::CarryOutEffects(shares::Effects effects, const Verification& /*verification*/) {
  if (effects.bytes_limit_reached) ReportLimit(groups::kStateBytesLimit);
  if (!effects.append.empty()) Append(MakeRecordBatch(effects.append, {}, context_->broker->WallMs()), std::nullopt);
  for (shares::Reply& reply : effects.responses) {
    SendAfterLog(reply.token, std::move(reply.response), reply.needs_leader_check);
  }
}

template <typename Kind>
void CoordinatorShard<Kind>::Send(uint64_t token, Response response, bool needs_leader_check) {
  auto node = active_.extract(token);
  if (!QUORATE_INVARIANT(!node.empty(), "token=", token, " last=", last_token_)) return;  // one response per request
  ActiveRequest& active = node.mapped();
  const auto& confirm_leader = context_->broker->hooks.confirm_leader;
  if (!needs_leader_check || confirm_leader == nullptr) return std::move(active.respond)(std::move(response));
  confirm_leader(id_, leader_epoch_,
                 [self = this->shared_from_this(), active = std::move(active),
                  response = std::move(response)](bool leads) mutable {
                   if (!leads) response = Kind::Refuse(active.outline, active.version, wire::kNotCoordinator);
                   self->Enter([respond = std::move(active.respond), response = std::move(response)]() mutable {
                     std::move(respond)(std::move(response));
                   });
                 });
}

template <typename Kind>
void CoordinatorShard<Kind>::RefuseActive(uint64_t token, wire::ErrorCode error) {
  const auto active = active_.find(token);
  if (active == active_.end()) return;
  Send(token, Kind::Refuse(active->second.outline, active->second.version, error), false);
}

template <typename Kind>
void CoordinatorShard<Kind>::Refuse(HeldRequest request, wire::ErrorCode error) {
  std::move(request.respond)(Kind::Refuse(request.request, request.caller.version, error));
}

template <typename Kind>
void CoordinatorShard<Kind>::RefuseHeld(wire::ErrorCode error) {
  for (HeldRequest& request : std::exchange(held_, {})) Refuse(std::move(request), error);
}

// ---- Loading ----

template <typename Kind>
void CoordinatorShard<Kind>::BeginLoading() {
  state_ = State::kLoading;
  ++generation_;
  PartitionTable::LookupResult found = context_->table->Find(id_.topic, id_.partition);
  if (found.partition == nullptr) return Fail(wire::kNotCoordinator, "this broker doesn't have the partition");
  partition_ = std::move(found.partition);
  rules_ = std::move(found.rules);
  CheckLog();
}

// Waits until two conditions for loading the log hold. First, the Partition object must have learned that this broker
// is the leader. This shard may learn of the election before the Partition does. Second, the high watermark must have
// reached the log end, so that all loaded records are committed.
template <typename Kind>
void CoordinatorShard<Kind>::CheckLog() {
  auto again = InThisGeneration([](CoordinatorShard& shard) { shard.CheckLog(); });
  auto read = InThisGeneration(
      [](CoordinatorShard& shard, Offset start, Offset end, bool is_sole) { shard.ReadLog(start, end, is_sole); });
  auto closed =
      InThisGeneration([](CoordinatorShard& shard) { shard.Fail(wire::kNotCoordinator, "the partition is closed"); });
  partition_->Do([partition = partition_.get(), epoch = leader_epoch_, again = std::move(again), read = std::move(read),
                  closed = std::move(closed)](Replica& replica, partition::Effects* /*out*/) mutable {
    if (!replica.open()) return closed();
    const bool leads = replica.CheckLeader(epoch) == 0;
    if (leads && replica.high_watermark() >= replica.end()) {
      return read(replica.start(), replica.end(), replica.assignment().replicas.size() == 1);
    }
    // WaitForData calls `again` when the high watermark passes `after`, or when the replica's role changes. If the
    // replica doesn't lead yet, `after` is INT64_MAX, so that only a change of role ends the wait.
    const Offset after = leads ? replica.end() - 1 : Offset(INT64_MAX);
    partition->WaitForData(ReadLimit::kHighWatermark, after, std::move(again));
  });
}

// The log may have corrupt or lost records. If the partition has a single replica (`is_sole`), the load skips them,
// because no other copy exists. Otherwise the load fails, because another replica may still have the records.
template <typename Kind>
void CoordinatorShard<Kind>::ReadLog(Offset start, Offset end, bool is_sole) {
  cancelled_ = std::make_shared<std::atomic<bool>>(false);
  LoadCoordinator<typename Kind::Coordinator>(
      context_->broker->journal, partition_->key(), start, end, context_->make_coordinator(), cancelled_,
      InThisGeneration([](CoordinatorShard& shard, absl::StatusOr<Loaded<typename Kind::Coordinator>> loaded) {
        shard.OnLoaded(std::move(loaded));
      }),
      /*skips_damage=*/is_sole);
}

template <typename Kind>
void CoordinatorShard<Kind>::OnLoaded(absl::StatusOr<Loaded<typename Kind::Coordinator>> loaded) {
  if (!loaded.ok()) return Fail(wire::kCoordinatorNotAvailable, loaded.status().message());
  if (!loaded->skipped.empty()) {
    context_->broker->log_sink->Write(
        LogLevel::kError, Kind::kLogComponent,
        absl::StrCat("event=", Kind::kLostEvent, " partition=", id_.partition, " ranges=", loaded->skipped.size(),
                     " first=", loaded->skipped.front().begin.value(), " last=", loaded->skipped.back().end.value() - 1,
                     " effect=\"", Kind::kLostEffect, "\""));
  }
  if (loaded->records > 0) {
    std::string line = absl::StrCat("event=", Kind::kLogComponent, "_loaded partition=", id_.partition,
                                    " leader_epoch=", leader_epoch_, " records=", loaded->records);
    if (loaded->unreadable > 0) {
      absl::StrAppend(&line, " ignored=", loaded->unreadable, " reason=\"", loaded->first_reason, "\"");
    }
    context_->broker->log_sink->Write(loaded->unreadable > 0 ? LogLevel::kWarning : LogLevel::kInfo,
                                      Kind::kLogComponent, line);
  }
  QUORATE_INVARIANT(state_ == State::kLoading && coordinator_ == nullptr, "leader_epoch=", leader_epoch_);
  coordinator_ = std::move(loaded->coordinator);
  state_ = State::kActive;
  RefreshRules();
  coordinator_->Start(Now(), context_->table->image(), &effects_);
  CarryOut();
  for (HeldRequest& request : std::exchange(held_, {})) Take(std::move(request));
}

// ---- Appending ----

template <typename Kind>
void CoordinatorShard<Kind>::Append(NewBatch batch, const Verification& verification) {
  // With acks=0, the callback gets the base offset without waiting for replication. Watch() then waits for the high
  // watermark to pass the batch.
  partition::Write write;
  write.acks = 0;
  write.wall_ms = context_->broker->StampMs();
  write.verification = verification;
  write.coordinator_of_epoch = leader_epoch_;
  batches_.Add(batch);
  partition_->Append(std::move(batch), write,
                     InThisGeneration([](CoordinatorShard& shard, wire::ErrorCode error, Offset base) {
                       shard.OnAppended(error, base);
                     }));
}

template <typename Kind>
void CoordinatorShard<Kind>::OnAppended(wire::ErrorCode error, Offset base) {
  if (error == wire::kNotLeaderOrFollower) return Fail(wire::kNotCoordinator, "another broker leads the partition");
  if (error != wire::kNone)
    return Fail(wire::kCoordinatorNotAvailable,
                absl::StrCat("the partition refused an append with ", KafkaErrorName(error)));
  batches_.Placed(base);
  Watch();
}

template <typename Kind>
void CoordinatorShard<Kind>::Watch() {
  if (watching_ || !batches_.needed().has_value()) return;
  watching_ = true;
  auto again = InThisGeneration([](CoordinatorShard& shard) {
    shard.watching_ = false;
    shard.Watch();
  });
  auto on_watermark = InThisGeneration(
      [](CoordinatorShard& shard, bool leads, Offset watermark) { shard.OnWatermark(leads, watermark); });
  partition_->Do([partition = partition_.get(), epoch = leader_epoch_, needed = *batches_.needed(),
                  again = std::move(again),
                  on_watermark = std::move(on_watermark)](Replica& replica, partition::Effects* /*out*/) mutable {
    const bool leads = replica.open() && replica.CheckLeader(epoch) == 0;
    if (!leads || replica.high_watermark() >= needed) return on_watermark(leads, replica.high_watermark());
    partition->WaitForData(ReadLimit::kHighWatermark, needed - 1, std::move(again));
  });
}

template <typename Kind>
void CoordinatorShard<Kind>::OnWatermark(bool leads, Offset watermark) {
  watching_ = false;
  if (!leads) return Fail(wire::kNotCoordinator, "another broker leads the partition");
  batches_.CommitUpTo(watermark);
  while (!due_.empty() && due_.front().batch <= batches_.committed()) {
    Due due = std::move(due_.front());
    due_.pop_front();
    Send(due.token, std::move(due.response), due.needs_leader_check);
  }
  for (; !due_tasks_.empty() && due_tasks_.front().first <= batches_.committed(); due_tasks_.pop_front()) {
    std::move(due_tasks_.front().second)();
  }
  Watch();
}

// ---- Unloading ----

template <typename Kind>
void CoordinatorShard<Kind>::Drop(wire::ErrorCode error) {
  ++generation_;
  state_ = State::kIdle;
  if (cancelled_ != nullptr) cancelled_->store(true, std::memory_order_relaxed);
  cancelled_.reset();
  coordinator_.reset();
  CountState();
  partition_.reset();
  effects_ = {};
  batches_ = {};
  due_.clear();
  due_tasks_.clear();
  watching_ = false;
  while (!active_.empty()) RefuseActive(active_.begin()->first, error);
}

template <typename Kind>
void CoordinatorShard<Kind>::Fail(wire::ErrorCode error, absl::string_view why) {
  context_->broker->log_sink->Write(
      LogLevel::kWarning, Kind::kLogComponent,
      absl::StrCat("event=coordinator_dropped partition=", id_.partition, " reason=\"", why, "\""));
  backoff_until_ = context_->broker->clock->Now() + kDropBackoff;
  Drop(error);
  RefuseHeld(wire::kCoordinatorNotAvailable);
  ArmTimer();
}

// ---- Time ----

template <typename Kind>
Instant CoordinatorShard<Kind>::NextDeadline() const {
  Instant next = Instant::Infinite();
  if (coordinator_ != nullptr) next = coordinator_->next_deadline();
  if (Kind::kAlwaysLoaded && state_ == State::kIdle) next = backoff_until_;
  if (!due_.empty()) next = std::min(next, due_.front().deadline);
  if (!held_.empty()) next = std::min(next, held_.front().deadline);
  return next;
}

template <typename Kind>
void CoordinatorShard<Kind>::ArmTimer() {
  const Instant next = NextDeadline();
  if (next >= timer_at_) return;
  const Instant due = std::max(next, context_->broker->clock->Now() + kTimerStep);
  if (due >= timer_at_) return;
  // The later timer may be days away, and each transaction would leave another one behind.
  if (!timer_at_.is_infinite()) context_->broker->executor->Cancel(timer_);
  timer_at_ = due;
  timer_ = context_->broker->executor->PostAt(due, [weak = this->weak_from_this(), due] {
    const std::shared_ptr<CoordinatorShard> self = weak.lock();
    if (self == nullptr) return;
    self->Enter([shard = self.get(), due] {
      if (shard->timer_at_ == due) shard->timer_at_ = Instant::Infinite();
      shard->OnTime();
    });
  });
}

template <typename Kind>
void CoordinatorShard<Kind>::OnTime() {
  if (state_ == State::kResigned) return;
  const Instant now = context_->broker->clock->Now();
  const auto waits =
      std::find_if(held_.begin(), held_.end(), [now](const HeldRequest& held) { return held.deadline > now; });
  std::vector<HeldRequest> late(std::make_move_iterator(held_.begin()), std::make_move_iterator(waits));
  held_.erase(held_.begin(), waits);
  for (HeldRequest& request : late) Refuse(std::move(request), wire::kCoordinatorLoadInProgress);
  while (!due_.empty() && due_.front().deadline <= now) {
    const uint64_t token = due_.front().token;
    due_.pop_front();
    // The request's records weren't committed in time. They stay in the log and may still be committed, so the client
    // gets a retriable error.
    RefuseActive(token, wire::kCoordinatorNotAvailable);
  }
  if (Kind::kAlwaysLoaded && state_ == State::kIdle && now >= backoff_until_) BeginLoading();
  if (coordinator_ != nullptr && coordinator_->next_deadline() <= now) {
    RefreshRules();
    coordinator_->OnTime(Now(), &effects_);
  }
  CarryOut();
}

template class CoordinatorShard<OfGroups>;
template class CoordinatorShard<OfTransactions>;
template class CoordinatorShard<OfShares>;

}  // namespace quorate::broker
