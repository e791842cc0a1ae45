#include "broker/coordinator/coordinator_shard.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "base/overloaded.h"
#include "base/utf8.h"
#include "broker/batch_walk.h"
#include "quorate/status.h"
#include "wire/batch_builder.h"
#include "wire/batch_check.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

using partition::ReadLimit;
using partition::Replica;

constexpr size_t kHeldMax = 10'000;
constexpr size_t kRequestsMax = 100'000;  // members that wait for others
constexpr size_t kUncommittedBytesMax = 32 << 20;
constexpr absl::Duration kLoadingWait = absl::Seconds(1);  // then requests get COORDINATOR_LOAD_IN_PROGRESS
constexpr absl::Duration kDropBackoff = absl::Seconds(1);
constexpr absl::Duration kTimerStep = absl::Milliseconds(1);
constexpr absl::Duration kLimitLogInterval = absl::Seconds(30);
// The smallest batch limit, whatever max.message.bytes says. It suffices to delete a group.
constexpr size_t kGroupBatchBytesMin = 4096;

}  // namespace

NewBatch GroupBatches::Make(const std::vector<groups::Record>& records, int64_t now_ms) {
  wire::BatchBuilder builder({});
  for (const groups::Record& record : records) {
    wire::NewRecord added{.timestamp = now_ms, .key = record.key};
    if (record.value.has_value()) added.value = *record.value;
    builder.Add(added);
  }
  auto bytes = std::make_shared<std::string>(builder.Build());
  NewBatch batch;
  batch.info = ToInfo(wire::ReadBatchHeader(bytes->data()));
  batch.bytes = bytes->data();
  batch.size = bytes->size();
  batch.owner = std::move(bytes);
  open_.push_back({batch.info.last_delta + 1, batch.size, kNoOffset});
  bytes_ += batch.size;
  return batch;
}

void GroupBatches::Placed(Offset base) {
  if (!QUORATE_INVARIANT(placed_ < open_.size(), "base=", base.value(), " open=", open_.size())) return;
  // Responses go out in the order of the batches that they depend on.
  QUORATE_INVARIANT(placed_ == 0 || base >= open_[placed_ - 1].end, "base=", base.value());
  Open& batch = open_[placed_++];
  batch.end = base + batch.records;
}

void GroupBatches::CommitUpTo(Offset watermark) {
  for (; placed_ > 0 && open_.front().end <= watermark; open_.pop_front()) {
    --placed_;
    ++committed_;
    bytes_ -= open_.front().bytes;
  }
}

std::optional<Offset> GroupBatches::needed() const {
  if (placed_ == 0) return std::nullopt;
  return open_.front().end;
}

CoordinatorShard::CoordinatorShard(std::shared_ptr<const GroupContext> context, PartitionId id)
    : context_(std::move(context)),
      id_(id),
      strand_(context_->broker->executor, nullptr, nullptr, [this] { return shared_from_this(); }) {}

groups::Now CoordinatorShard::Now() const { return {context_->broker->clock->Now(), context_->broker->WallMs()}; }

// ---- Metadata changes ----

void CoordinatorShard::Lead(int32_t leader_epoch) {
  Enter([this, leader_epoch] {
    if (state_ == State::kResigned || leader_epoch <= leader_epoch_) return;
    leader_epoch_ = leader_epoch;
    backoff_until_ = Instant();
    Drop(wire::kCoordinatorLoadInProgress);
    if (!held_.empty()) BeginLoading();
  });
}

void CoordinatorShard::Load() {
  Enter([this] {
    if (state_ == State::kIdle) BeginLoading();
  });
}

void CoordinatorShard::Resign(wire::ErrorCode error) {
  Enter([this, error] {
    if (state_ == State::kResigned) return;
    Drop(error);
    state_ = State::kResigned;
    resigned_with_ = error;
    RefuseHeld(error);
  });
}

void CoordinatorShard::OnTopicsChanged() {
  Enter([this] {
    if (state_ != State::kActive) return;
    coordinator_->OnMetadata(Now(), context_->table->image(), &effects_);
    CarryOut();
  });
}

// ---- Requests ----

void CoordinatorShard::Handle(groups::Caller caller, groups::Request request,
                              ResponseCallback<groups::Response> respond) {
  Enter([this, held = HeldRequest{std::move(caller), std::move(request), std::move(respond), Instant()}]() mutable {
    Take(std::move(held));
  });
}

void CoordinatorShard::Take(HeldRequest request) {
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
  if (is_full || (OnlyWrites(request.request) && !HasMinIsr())) {
    return Refuse(std::move(request), wire::kCoordinatorNotAvailable);
  }
  QUORATE_INVARIANT(coordinator_ != nullptr && partition_ != nullptr, "leader_epoch=", leader_epoch_);
  const uint64_t token = ++last_token_;
  active_.emplace(token, ActiveRequest{OutlineOf(request.request), request.caller.version, std::move(request.respond)});
  coordinator_->Handle(Now(), request.caller, token, std::move(request.request), &effects_);
  CarryOut();
}

void CoordinatorShard::RefreshRules() {
  if (std::shared_ptr<const TopicRules> rules = context_->table->RulesOf(id_.topic)) rules_ = std::move(rules);
  const int64_t bytes = rules_->settings.max_message_bytes - static_cast<int64_t>(wire::kBatchHeaderBytes);
  coordinator_->SetBatchBytesMax(
      std::clamp(static_cast<size_t>(std::max<int64_t>(bytes, 0)), kGroupBatchBytesMin, kUncommittedBytesMax));
}

void CoordinatorShard::LogLimit(absl::string_view key) {
  const Instant now = context_->broker->clock->Now();
  if (now < log_limit_at_) return;
  log_limit_at_ = now + kLimitLogInterval;
  context_->broker->log_sink->Write(LogLevel::kWarning, "groups",
                                    absl::StrCat("event=limit_reached partition=", id_.partition, " key=", key));
}

bool CoordinatorShard::HasMinIsr() const {
  const std::optional<PartitionInfo> info = context_->table->image()->FindPartition(id_.topic, id_.partition);
  if (!info.has_value()) return false;
  if (info->isr.size() == info->replicas.size()) return true;
  const auto min = static_cast<size_t>(std::max(rules_->settings.min_insync_replicas, 1));
  return info->isr.size() >= std::min(min, info->replicas.size());
}

void CoordinatorShard::CarryOut() {
  const absl::Status broken = InvariantScope::Take();
  if (!broken.ok()) return Fail(wire::kCoordinatorNotAvailable, broken.message());
  groups::Effects effects = std::exchange(effects_, {});
  QUORATE_INVARIANT(effects.append.empty() || state_ == State::kActive, "records=", effects.append.size());
  if (effects.limit_reached != nullptr) LogLimit(effects.limit_reached);
  for (const groups::RebalanceStart& rebalance : effects.rebalances) {
    context_->broker->metrics->rebalances.Add();
    context_->broker->log_sink->Write(
        LogLevel::kInfo, "groups",
        absl::StrCat("event=rebalance group=", QuotedText(rebalance.group), " reason=\"", rebalance.reason, "\""));
  }
  if (!effects.append.empty()) Append(effects.append);
  const Instant deadline = context_->broker->clock->Now() + context_->broker->options.groups_commit_timeout;
  for (groups::Reply& response : effects.responses) {
    if (response.after_log && batches_.committed() < batches_.appended()) {
      due_.push_back({batches_.appended(), response.token, std::move(response.response), deadline});
    } else {
      Send(response.token, std::move(response.response));
    }
  }
  ArmTimer();
}

void CoordinatorShard::Send(uint64_t token, groups::Response response) {
  auto node = active_.extract(token);
  if (!QUORATE_INVARIANT(!node.empty(), "token=", token, " last=", last_token_)) return;  // each is answered once
  ActiveRequest& active = node.mapped();
  const auto& confirm_leader = context_->broker->hooks.confirm_leader;
  if (!FencesInstance(response) || confirm_leader == nullptr) return std::move(active.respond)(std::move(response));
  // A deposed coordinator doesn't know the member id that its successor gave this instance.
  confirm_leader(
      id_, leader_epoch_,
      [self = shared_from_this(), active = std::move(active), response = std::move(response)](bool leads) mutable {
        if (!leads) response = RefuseGroupRequest(active.outline, active.version, wire::kNotCoordinator);
        self->Enter([respond = std::move(active.respond), response = std::move(response)]() mutable {
          std::move(respond)(std::move(response));
        });
      });
}

void CoordinatorShard::RefuseActive(uint64_t token, wire::ErrorCode error) {
  const auto active = active_.find(token);
  if (active == active_.end()) return;
  Send(token, RefuseGroupRequest(active->second.outline, active->second.version, error));
}

void CoordinatorShard::Refuse(HeldRequest request, wire::ErrorCode error) {
  std::move(request.respond)(RefuseGroupRequest(request.request, request.caller.version, error));
}

void CoordinatorShard::RefuseHeld(wire::ErrorCode error) {
  for (HeldRequest& request : std::exchange(held_, {})) Refuse(std::move(request), error);
}

// ---- Loading ----

void CoordinatorShard::BeginLoading() {
  state_ = State::kLoading;
  ++generation_;
  PartitionTable::LookupResult found = context_->table->Find(id_.topic, id_.partition);
  if (found.partition == nullptr) return Fail(wire::kNotCoordinator, "this broker doesn't have the partition");
  partition_ = std::move(found.partition);
  rules_ = std::move(found.rules);
  CheckLog();
}

// The partition may learn of its leadership later than we do. And its records above the high watermark aren't committed
// yet, so loading waits until the high watermark reaches the log end.
void CoordinatorShard::CheckLog() {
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
    // A change of its role ends this wait, too.
    const Offset after = leads ? replica.end() - 1 : Offset(INT64_MAX);
    partition->WaitForData(ReadLimit::kHighWatermark, after, std::move(again));
  });
}

// Another replica may still have the commits in a damaged range. A sole replica has nothing to wait for.
void CoordinatorShard::ReadLog(Offset start, Offset end, bool is_sole) {
  cancel_loading_ = std::make_shared<std::atomic<bool>>(false);
  LoadGroups(context_->broker->journal, partition_->key(), start, end, context_->make_coordinator(), cancel_loading_,
             InThisGeneration([](CoordinatorShard& shard, absl::StatusOr<LoadedGroups> loaded) {
               shard.OnLoaded(std::move(loaded));
             }),
             /*skips_damage=*/is_sole);
}

void CoordinatorShard::OnLoaded(absl::StatusOr<LoadedGroups> loaded) {
  if (!loaded.ok()) return Fail(wire::kCoordinatorNotAvailable, loaded.status().message());
  if (!loaded->skipped.empty()) {
    context_->broker->log_sink->Write(
        LogLevel::kError, "groups",
        absl::StrCat("event=group_records_lost partition=", id_.partition, " ranges=", loaded->skipped.size(),
                     " first=", loaded->skipped.front().begin.value(), " last=", loaded->skipped.back().end.value() - 1,
                     " effect=\"groups may resume from an earlier commit, or from none\""));
  }
  if (loaded->records > 0) {
    std::string line = absl::StrCat("event=groups_loaded partition=", id_.partition, " leader_epoch=", leader_epoch_,
                                    " records=", loaded->records);
    if (loaded->unreadable > 0) {
      absl::StrAppend(&line, " ignored=", loaded->unreadable, " reason=\"", loaded->first_reason, "\"");
    }
    context_->broker->log_sink->Write(loaded->unreadable > 0 ? LogLevel::kWarning : LogLevel::kInfo, "groups", line);
  }
  cancel_loading_.reset();
  QUORATE_INVARIANT(state_ == State::kLoading && coordinator_ == nullptr, "leader_epoch=", leader_epoch_);
  coordinator_ = std::move(loaded->coordinator);
  state_ = State::kActive;
  RefreshRules();
  coordinator_->Start(Now(), context_->table->image(), &effects_);
  CarryOut();
  for (HeldRequest& request : std::exchange(held_, {})) Take(std::move(request));
}

// ---- Appending ----

void CoordinatorShard::Append(const std::vector<groups::Record>& records) {
  // With acks=0 the result is the batch's offset. The high watermark later shows that it is committed.
  partition::Write write;
  write.acks = 0;
  write.wall_ms = context_->broker->WallMs();
  partition_->Append(batches_.Make(records, write.wall_ms), write,
                     InThisGeneration([](CoordinatorShard& shard, wire::ErrorCode error, Offset base) {
                       shard.OnAppended(error, base);
                     }));
}

void CoordinatorShard::OnAppended(wire::ErrorCode error, Offset base) {
  if (error == wire::kNotLeaderOrFollower) return Fail(wire::kNotCoordinator, "another broker leads the partition");
  if (error != wire::kNone)
    return Fail(wire::kCoordinatorNotAvailable,
                absl::StrCat("the partition refused an append with ", KafkaErrorName(error)));
  batches_.Placed(base);
  Watch();
}

void CoordinatorShard::Watch() {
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

void CoordinatorShard::OnWatermark(bool leads, Offset watermark) {
  watching_ = false;
  if (!leads) return Fail(wire::kNotCoordinator, "another broker leads the partition");
  batches_.CommitUpTo(watermark);
  while (!due_.empty() && due_.front().batch <= batches_.committed()) {
    Due due = std::move(due_.front());
    due_.pop_front();
    Send(due.token, std::move(due.response));
  }
  Watch();
}

// ---- Unloading ----

void CoordinatorShard::Drop(wire::ErrorCode error) {
  ++generation_;
  state_ = State::kIdle;
  if (cancel_loading_ != nullptr) cancel_loading_->store(true, std::memory_order_relaxed);
  cancel_loading_.reset();
  coordinator_.reset();
  partition_.reset();
  effects_ = {};
  batches_ = {};
  due_.clear();
  watching_ = false;
  while (!active_.empty()) RefuseActive(active_.begin()->first, error);
}

void CoordinatorShard::Fail(wire::ErrorCode error, absl::string_view why) {
  context_->broker->log_sink->Write(
      LogLevel::kWarning, "groups",
      absl::StrCat("event=coordinator_dropped partition=", id_.partition, " reason=\"", why, "\""));
  backoff_until_ = context_->broker->clock->Now() + kDropBackoff;
  Drop(error);
  RefuseHeld(wire::kCoordinatorNotAvailable);
}

// ---- Time ----

Instant CoordinatorShard::NextDeadline() const {
  Instant next = Instant::Infinite();
  if (coordinator_ != nullptr) next = coordinator_->next_deadline();
  if (!due_.empty()) next = std::min(next, due_.front().deadline);
  if (!held_.empty()) next = std::min(next, held_.front().deadline);
  return next;
}

void CoordinatorShard::ArmTimer() {
  const Instant next = NextDeadline();
  if (next >= timer_at_) return;
  const Instant due = std::max(next, context_->broker->clock->Now() + kTimerStep);
  if (due >= timer_at_) return;
  timer_at_ = due;
  context_->broker->executor->PostAt(due, [weak = weak_from_this(), due] {
    const std::shared_ptr<CoordinatorShard> self = weak.lock();
    if (self == nullptr) return;
    self->Enter([shard = self.get(), due] {
      if (shard->timer_at_ == due) shard->timer_at_ = Instant::Infinite();
      shard->OnTime();
    });
  });
}

void CoordinatorShard::OnTime() {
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
    // The record is in the log, and may still be committed.
    RefuseActive(token, wire::kCoordinatorNotAvailable);
  }
  if (coordinator_ != nullptr && coordinator_->next_deadline() <= now) {
    RefreshRules();
    coordinator_->OnTime(Now(), &effects_);
  }
  CarryOut();
}

groups::Request OutlineOf(const groups::Request& request) {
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

groups::Response RefuseGroupRequest(const groups::Request& request, int16_t version, wire::ErrorCode error) {
  if (error == wire::kCoordinatorLoadInProgress) {
    // A rebalance in progress is forgotten, so its members have to rejoin. Members that send heartbeats stay members.
    if (std::holds_alternative<wire::SyncGroupRequest>(request)) error = wire::kRebalanceInProgress;
    if (std::holds_alternative<wire::HeartbeatRequest>(request)) error = wire::kNone;
  }
  return groups::Refuse(request, version, error);
}

bool FencesInstance(const groups::Response& response) {
  const auto fences = [](const auto& part) {
    return part.error_code == wire::kFencedInstanceId || part.error_code == wire::kUnreleasedInstanceId;
  };
  if (const auto* commit = std::get_if<wire::OffsetCommitResponse>(&response)) {
    return std::ranges::any_of(commit->topics,
                               [&](const auto& topic) { return std::ranges::any_of(topic.partitions, fences); });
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

bool OnlyWrites(const groups::Request& request) {
  return std::holds_alternative<wire::OffsetCommitRequest>(request) ||
         std::holds_alternative<wire::OffsetDeleteRequest>(request) ||
         std::holds_alternative<wire::DeleteGroupsRequest>(request);
}

}  // namespace quorate::broker
