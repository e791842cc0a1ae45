#include "broker/serve/fetch_partition.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/response_budget.h"
#include "broker/batches/batch_builder.h"
#include "broker/journal/errors.h"
#include "broker/replicas/aborted_transactions.h"
#include "broker/replicas/batch_walk.h"
#include "broker/replicas/marker_search.h"
#include "cluster/partition/replica.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

using partition::ReadLimit;
using PartitionData = wire::FetchResponse::PartitionData;

// A fetch waits only this long for the lost markers, because it holds up the follower's other partitions.
constexpr absl::Duration kLostMarkersWait = absl::Milliseconds(100);

PartitionData Failure(int32_t partition, wire::ErrorCode error) {
  PartitionData data;
  data.partition_index = partition;
  data.error_code = error;
  data.high_watermark = -1;
  data.aborted_transactions.reset();
  return data;
}

wire::ErrorCode ErrorOf(const absl::Status& status) {
  if (ReasonOf(status) == Reason::kCorruption) return wire::kCorruptMessage;
  // kInvalidArgument means that the requested records have left the log since the replica planned the read.
  if (status.code() == absl::StatusCode::kInvalidArgument) return wire::kOffsetOutOfRange;
  return wire::kKafkaStorageError;
}

Offset EndOfSlices(const std::vector<BufferSlice>& slices) {
  Offset end = kNoOffset;
  BatchWalk walk(slices);
  for (wire::BatchHeader header; walk.Next(&header);) end = Offset(header.next_offset());
  return end;
}

// Some consumers hang or crash on a response that has batches but no records, so a consumer's read continues after
// placeholders. Returns the offset at which to continue, or nullopt if `slices` can be sent as they are.
std::optional<Offset> SkipPlaceholders(const std::vector<BufferSlice>& slices, Offset limit) {
  std::optional<Offset> end;
  BatchWalk walk(slices);
  for (wire::BatchHeader header; walk.Next(&header);) {
    end = Offset(header.next_offset());
    if (!IsPlaceholder(header) || *end >= limit) return std::nullopt;
  }
  return end;
}

// Builds an empty batch that ends at `end`. If the last records of the leader's log are lost, the leader sends this
// batch to move a follower past the lost offsets. A producer's next batch would have the same effect, but may never
// come: if the ISR is below min.insync.replicas, producers can't write until this follower has caught up.
BufferSlice EmptyBatchBelow(Offset end, const partition::Replica& replica) {
  const auto batch =
      std::make_shared<const std::string>(wire::EmptyBatch(end.value() - 1, LeaderEpochAt(replica, end - 1)));
  return {batch, *batch};
}

// A disk read may return a slice (a range of record batches) that is both in a file and in memory. The response needs
// only one of the two. This function prefers the file, which then stays open until the response is sent. `budget`
// limits the number of these open files. At the limit, the function keeps a copy of the batches in memory instead. It
// doesn't keep the read's own buffer, because that buffer may be much larger than the batches.
void KeepFileOrMemory(ResponseBudget* budget, BufferSlice* slice) {
  if (slice->file == nullptr) return;
  std::shared_ptr<const void> file = budget == nullptr ? slice->owner : budget->PinFile(slice->owner);
  *slice = file == nullptr ? CopyToSlice(slice->memory)
                           : BufferSlice{std::move(file), {}, slice->file, slice->position, slice->length};
}

// Chooses the replica from which a consumer reads, as Kafka's RackAwareReplicaSelector does (KIP-392).
//
// A follower qualifies if it is in sync, is in `client_rack` and holds offset `from`. Returns the qualifying follower
// with the longest log. Returns kNoNode if `replica` isn't the leader, is in `client_rack` itself, or has no qualifying
// follower. In these cases `replica` serves the consumer.
NodeId SelectReadReplica(const MetadataImage& image, const partition::Replica& replica, absl::string_view client_rack,
                         Offset from) {
  const auto serves_rack = [&](NodeId id) {
    const BrokerInfo* broker = image.FindBroker(id);
    return broker != nullptr && broker->active() && broker->rack.has_value() && *broker->rack == client_rack;
  };
  if (serves_rack(replica.assignment().leader)) return kNoNode;
  const partition::Follower* best = nullptr;
  for (const NodeId id : replica.assignment().isr) {
    const partition::Follower* follower = replica.FindFollower(id);
    if (follower == nullptr || from < follower->start || from > follower->end || !serves_rack(id)) continue;
    if (best == nullptr || follower->end > best->end) best = follower;
  }
  return best == nullptr ? kNoNode : best->id;
}

}  // namespace

void FetchPartition::Update(const wire::FetchRequest::FetchPartition& requested, bool from_follower) {
  // The last_sent_ fields hold the offsets that the client is believed to know. A follower may have dropped the last
  // response, so replace them with the offsets that its request reports.
  if (requested.high_watermark != INT64_MAX) last_sent_watermark_ = requested.high_watermark;
  if (from_follower) last_sent_start_ = requested.log_start_offset;
  requested_ = requested;
  named_ = true;
  nothing_below_ = kNoOffset;
}

bool FetchPartition::HasHigherOffsets() const {
  // Returning true makes the leader respond at once. Avoid that while the throttle withholds a follower's records.
  // Without the records, the follower can't raise its high watermark or its log start offset to the leader's values. If
  // it has no fetch session, each of its requests reports the same low values, so it would fetch in a busy loop.
  if (throttle_rate_ != partition::kUnthrottled && bytes_ == 0) return false;
  return result_.high_watermark > last_sent_watermark_ || result_.log_start_offset > last_sent_start_;
}

bool FetchPartition::HasChanges() const {
  return bytes_ > 0 || result_.error_code != wire::kNone || result_.diverging_epoch.end_offset >= 0 ||
         result_.preferred_read_replica >= 0 || result_.high_watermark != last_sent_watermark_ ||
         result_.log_start_offset != last_sent_start_;
}

wire::FetchResponse::PartitionData FetchPartition::TakeResult() {
  last_sent_watermark_ = result_.high_watermark;
  last_sent_start_ = result_.log_start_offset;
  return std::move(result_);  // The move leaves the offsets in place, and HasChanges still reads them.
}

void FetchPartition::ClearResult() {
  result_ = {};
  bytes_ = 0;
  available_ = 0;
  discarded_ = 0;
  is_full_ = false;
}

bool FetchPartition::Resolve(PartitionTable& table) {
  if (place_ != nullptr) return true;
  const int32_t index = requested_.partition;
  PartitionTable::LookupResult found =
      by_id_ ? table.Find(topic_id_, index) : table.Find(absl::string_view(topic_), index);
  if (found.partition == nullptr) {
    result_ = Failure(index, found.error != wire::kNone ? found.error : wire::kNotLeaderOrFollower);
    return false;
  }
  place_ = std::make_shared<Place>();
  place_->partition = std::move(found.partition);
  return true;
}

void FetchPartition::Read(OwnerPtr owner, Budget budget) {
  place_->partition->Do(
      [self = shared_from_this(), owner = std::move(owner), budget](
          partition::Replica& replica, partition::Effects* out) { self->ReadHere(owner, budget, replica, out); });
}

void FetchPartition::Refuse(wire::ErrorCode error) {
  Release();
  result_ = Failure(requested_.partition, error);
}

void FetchPartition::Release() {
  StopWaiting();
  place_.reset();
}

void FetchPartition::StopWaiting() {
  if (place_ == nullptr) return;
  place_->partition->Notify([place = place_](partition::Replica&, partition::Effects*) {
    if (place->data_wait != 0) place->partition->ForgetWait(std::exchange(place->data_wait, 0));
    if (place->watermark_wait != 0) place->partition->ForgetWait(std::exchange(place->watermark_wait, 0));
  });
}

// ---- On the partition's strand ----

void FetchPartition::ReadHere(const OwnerPtr& owner, Budget budget, partition::Replica& replica,
                              partition::Effects* out) {
  const FetchParams& params = owner->params();
  Offset from(requested_.fetch_offset);
  partition::ReadPlan plan;
  throttle_rate_ = partition::kUnthrottled;
  // The last read may have run into a damaged range (corrupt or lost records) before it found any batch. If so,
  // `gap_end` is the first offset of that range. Plan this read as if the client had fetched from `gap_end`.
  const Offset gap_end = std::exchange(gap_end_, kNoOffset);
  const auto meets_damage = [&] { return gap_end > from && plan.error == wire::kNone && !plan.diverging.has_value(); };
  if (params.follower != kNoNode) {
    partition::FollowerFetch fetch{params.follower,
                                   params.follower_epoch,
                                   from,
                                   Offset(requested_.log_start_offset),
                                   requested_.current_leader_epoch,
                                   requested_.last_fetched_epoch};
    if (requested_.high_watermark != INT64_MAX) fetch.high_watermark = Offset(requested_.high_watermark);
    if (named_) replica.OnFollowerFetch(owner->context().clock->Now(), fetch, out);
    plan = replica.PlanFollowerRead(fetch);
    // named_ means that the replica has yet to record the follower's fetch position. After an error it stays set, so
    // that the next read passes the position to the replica again. The follower can't be relied on to resend the
    // position, because it may never see the error. For example, a newer request may supersede this request.
    named_ = named_ && plan.error != wire::kNone;
    if (meets_damage()) {
      fetch.from = gap_end;
      fetch.last_epoch = std::min(fetch.last_epoch, -1);
      plan = replica.PlanFollowerRead(fetch);
    }
  } else {
    plan = replica.PlanRead(
        {from, requested_.current_leader_epoch, requested_.last_fetched_epoch, params.stable_only, params.may_follow});
    if (meets_damage())
      plan = replica.PlanRead({gap_end, requested_.current_leader_epoch, -1, params.stable_only, params.may_follow});
  }
  // Before returning OFFSET_OUT_OF_RANGE, confirm that this replica is still the leader. A newer leader may have a
  // longer log, in which the consumer's offset is valid. The error would then make the consumer reset a valid offset.
  if (plan.error == wire::kOffsetOutOfRange && params.follower == kNoNode && from > replica.end()) {
    return place_->partition->ConfirmError(plan.error, [self = shared_from_this(), owner](wire::ErrorCode error) {
      self->result_ = Failure(self->requested_.partition, error);
      owner->OnEntryRead();
    });
  }
  if (plan.error != wire::kNone) {
    result_ = Failure(requested_.partition, plan.error);
    result_.log_start_offset = plan.damage_end.value();
    return owner->OnEntryRead();
  }
  PartitionData& data = result_;
  data.partition_index = requested_.partition;
  data.high_watermark = plan.high_watermark.value();
  data.last_stable_offset = plan.last_stable.value();
  data.log_start_offset = plan.start.value();
  data.aborted_transactions.reset();
  has_more_ = false;
  // A follower may discard its log because of this report. A damaged leader may still need that copy.
  reports_purge_ = params.follower != kNoNode && from < plan.high_watermark && replica.damaged().empty();
  if (plan.diverging.has_value()) {
    data.diverging_epoch = {plan.diverging->epoch, plan.diverging->end.value()};
    return owner->OnEntryRead();
  }
  if (params.image != nullptr) {
    data.preferred_read_replica = SelectReadReplica(*params.image, replica, params.client_rack, from).value();
    if (data.preferred_read_replica >= 0) return owner->OnEntryRead();
  }
  if (params.follower != kNoNode && plan.skip_to != kNoOffset) {
    std::optional<std::vector<BufferSlice>> markers =
        place_->partition->lost_markers().In(replica, {from, std::min(plan.skip_to, plan.limit)});
    if (!markers.has_value()) return AwaitLostMarkers(owner, budget, replica);
    if (!markers->empty()) {
      TakeSlices(*owner, budget, plan.limit, *std::move(markers));
      return owner->OnEntryRead();
    }
  }
  if (params.follower != kNoNode && plan.skip_to >= plan.limit && plan.limit > from) {
    TakeSlices(*owner, budget, plan.limit, {EmptyBatchBelow(plan.limit, replica)});
    return owner->OnEntryRead();
  }
  read_from_ = from = std::max(from, plan.skip_to);
  if (params.stable_only) data.aborted_transactions.emplace();
  const bool has_aborted = params.stable_only && replica.producers().HasAbortedFrom(from);
  if (plan.limit <= from || plan.limit <= nothing_below_) {
    WaitHere(owner, plan);
    return owner->OnEntryRead();
  }
  if (!PassThrottle(owner, replica, budget)) return owner->OnEntryRead();
  // Register for a wake-up before reading, so as not to miss records that arrive during a disk read.
  if (params.accumulates) WaitHere(owner, plan);
  budget.bytes = std::min(budget.bytes, max_bytes());
  if (budget.bytes == 0 && !budget.first) {
    Postpone(budget);
    return owner->OnEntryRead();
  }
  std::optional<std::vector<BufferSlice>> slices =
      owner->context().journal->ReadTail(place_->partition->key(), from, budget.bytes);
  if (!slices.has_value() && has_aborted && from < replica.producers().forgotten().below) {
    slices = owner->context().marker_searches->Read(place_->partition->key(), from, budget.bytes, replica,
                                                    owner->context().clock->Now());
  }
  if (!slices.has_value()) return ReadFromDisk(owner, budget, plan.limit, has_aborted);
  if (params.follower == kNoNode) {
    TruncateForConsumer(plan.limit, &*slices);
    if (const std::optional<Offset> next = SkipPlaceholders(*slices, plan.limit)) {
      read_from_ = *next;
      return ReadFromDisk(owner, budget, plan.limit, has_aborted);
    }
  } else if (plan.limit < replica.end()) {
    TruncateAt(plan.limit, &*slices);
  }
  if (has_aborted) {
    if (!slices->empty() && from < replica.producers().forgotten().below)
      return TakeSlicesWithAborted(owner, budget, plan.limit, *std::move(slices));
    AbortedInResponse aborted(*slices);
    aborted.AddKnown(replica, from);
    data.aborted_transactions = aborted.Finish(&*slices);
  }
  TakeSlices(*owner, budget, plan.limit, *std::move(slices));
  ChargeThrottle(owner->context());
  if (bytes_ == 0 && !has_more_) WaitHere(owner, plan);
  owner->OnEntryRead();
}

void FetchPartition::AwaitLostMarkers(const OwnerPtr& owner, Budget budget, const partition::Replica& replica) {
  LostMarkers& lost = place_->partition->lost_markers();
  if (lost.is_searching()) return FailRead(owner, wire::kKafkaStorageError);
  const auto resume = [self = shared_from_this(), owner, budget,
                       resumed = std::make_shared<std::atomic<bool>>(false)](bool is_ready) {
    if (resumed->exchange(true)) return;
    is_ready ? self->Read(owner, budget) : self->FailRead(owner, wire::kKafkaStorageError);
  };
  const BrokerContext& context = owner->context();
  lost.Search(context.journal, place_->partition->key(), replica,
              [resume](const absl::Status& status) { resume(status.ok()); });
  context.executor->PostAt(context.clock->Now() + kLostMarkersWait, [resume] { resume(false); });
}

bool FetchPartition::PassThrottle(const OwnerPtr& owner, const partition::Replica& replica, Budget& budget) {
  const int64_t rate = place_->partition->leader_rate();
  const NodeId id = owner->params().follower;
  if (rate == partition::kUnthrottled || id == kNoNode || replica.assignment().InIsr(id)) return true;
  const BrokerContext& context = owner->context();
  const Instant now = context.clock->Now();
  // Don't throttle a follower that is about to join the ISR. The high watermark waits for that follower, so throttling
  // it would delay the producers.
  const partition::Follower* follower = replica.FindFollower(id);
  if (follower != nullptr && !follower->stalled && now >= follower->rejoin_at &&
      follower->IsCaughtUp(replica.end(), now, context.options.replica_lag_time_max)) {
    return true;
  }
  throttle_rate_ = rate;
  const absl::Duration wait = context.leader_throttle->Wait(now, rate);
  if (wait == absl::ZeroDuration()) {
    budget.bytes = std::min(budget.bytes, static_cast<uint64_t>(Throttle::BytesIn(Throttle::kBurst, rate)));
    return true;
  }
  if (!owner->params().waits || throttle_wake_at_ > now) return false;
  // Wait for at least half of Throttle::kBurst. After each wait, all throttled partitions try again, but the throttle
  // admits only a few of them. Shorter waits would mostly add useless attempts.
  throttle_wake_at_ = now + std::max(wait, Throttle::kBurst / 2);
  context.executor->PostAt(throttle_wake_at_, [weak_owner = std::weak_ptr<Owner>(owner), weak = weak_from_this()] {
    const OwnerPtr session = weak_owner.lock();
    const std::shared_ptr<FetchPartition> self = weak.lock();
    if (session != nullptr && self != nullptr) session->OnEntryWakes(self);
  });
  return false;
}

void FetchPartition::ChargeThrottle(const BrokerContext& context) const {
  if (throttle_rate_ != partition::kUnthrottled)
    context.leader_throttle->Charge(context.clock->Now(), throttle_rate_, static_cast<int64_t>(bytes_));
}

void FetchPartition::Postpone(Budget budget) {
  has_more_ = is_full_ = true;
  available_ = budget.bytes;
}

void FetchPartition::TakeSlices(const Owner& owner, Budget budget, Offset limit, std::vector<BufferSlice> slices) {
  const uint64_t size = SizeOf(slices);
  QUORATE_INVARIANT(bytes_ == 0, "partition=", requested_.partition, " bytes=", bytes_);
  if (size > budget.bytes && !budget.first) return Postpone(budget);  // the first batch alone is too large
  bytes_ = size;
  // If some records didn't fit into the byte budget, count the whole budget toward min_bytes. Otherwise the request
  // could wait in vain, because the whole batches that fit may add up to less than min_bytes. Kafka avoids that wait by
  // filling the budget with a partial batch.
  is_full_ = owner.params().accumulates && size > 0 && EndOfSlices(slices) < limit;
  available_ = is_full_ ? std::max(size, budget.bytes) : size;
  for (BufferSlice& slice : slices) KeepFileOrMemory(owner.context().options.response_budget.get(), &slice);
  result_.records = std::move(slices);
  if (!reports_purge_) return;
  // The follower must know which tombstones these batches may lack, so the offset is looked up after the read. Kafka
  // uses this field only for its metadata log.
  const Offset purged_to = owner.context().journal->CompactionOf(place_->partition->key()).purged_to;
  if (purged_to > Offset(0)) result_.snapshot_id.end_offset = purged_to.value();
}

void FetchPartition::ReadFromDisk(const OwnerPtr& owner, Budget budget, Offset limit, bool has_aborted) {
  OversizedBatches& oversized = place_->partition->oversized_batches();
  if (budget.memory_only || (!budget.first && oversized.Exceeds(read_from_, budget.bytes))) {
    Postpone(budget);
    return owner->OnEntryRead();
  }
  oversized.Remove(read_from_);
  owner->context().journal->Read(
      place_->partition->key(), read_from_, budget.bytes,
      [self = shared_from_this(), owner, budget, limit, has_aborted,
       is_follower = owner->params().follower != kNoNode](absl::StatusOr<std::vector<BufferSlice>> slices) {
        if (!slices.ok()) {
          if (self->ReportReadError(slices.status())) return self->Read(owner, budget);
          return self->FailRead(owner, ErrorOf(slices.status()));
        }
        const uint64_t read_bytes = SizeOf(*slices);
        is_follower ? TruncateAt(limit, &*slices) : TruncateForConsumer(limit, &*slices);
        if (const std::optional<Offset> next = is_follower ? std::nullopt : SkipPlaceholders(*slices, limit)) {
          self->read_from_ = *next;
          return self->place_->partition->Notify(
              [=](partition::Replica&, partition::Effects*) { self->ReadFromDisk(owner, budget, limit, has_aborted); });
        }
        ReleaseSparseBuffers(read_bytes, &*slices);
        if (!slices->empty()) {
          if (const uint64_t size = SizeOf(*slices); size > budget.bytes && !budget.first) self->NoteDiscarded(size);
          if (has_aborted) return self->TakeSlicesWithAborted(owner, budget, limit, *std::move(slices));
          self->TakeSlices(*owner, budget, limit, *std::move(slices));
          self->ChargeThrottle(owner->context());
          return owner->OnEntryRead();
        }
        // There is no batch below the limit. Read again, to find newer records or to start waiting for them.
        self->nothing_below_ = limit;
        self->Read(owner, budget);
      });
}

void FetchPartition::FailRead(const OwnerPtr& owner, wire::ErrorCode error) {
  if (error != wire::kOffsetOutOfRange) {
    result_ = Failure(requested_.partition, error);
    return owner->OnEntryRead();
  }
  // The records also leave the log if the replica is removed, or is truncated as a follower. OFFSET_OUT_OF_RANGE makes
  // a consumer reset its position, so only a replica that still leads may return it.
  place_->partition->Notify([self = shared_from_this(), owner](partition::Replica& replica, partition::Effects*) {
    wire::ErrorCode refusal = replica.CheckLeader(self->requested_.current_leader_epoch);
    // Retention deletes records a moment before the replica learns its new log start offset. Until then, ListOffsets
    // would reset the consumer to a deleted offset, so the consumer gets a retriable error.
    const bool is_listed = replica.start() <= self->read_from_ && self->read_from_ <= replica.end();
    if (refusal == wire::kNone && is_listed && owner->params().follower == kNoNode)
      refusal = wire::kNotLeaderOrFollower;
    self->result_ = Failure(self->requested_.partition, refusal != wire::kNone ? refusal : wire::kOffsetOutOfRange);
    owner->OnEntryRead();
  });
}

void FetchPartition::NoteDiscarded(uint64_t bytes) {
  discarded_ = bytes;
  Partition& partition = *place_->partition;
  partition.Notify([&partition, from = read_from_, bytes](partition::Replica&, partition::Effects*) {
    partition.oversized_batches().Add(from, bytes);
  });
}

void FetchPartition::TakeSlicesWithAborted(const OwnerPtr& owner, Budget budget, Offset limit,
                                           std::vector<BufferSlice> slices) {
  auto aborted = std::make_shared<AbortedInResponse>(slices);
  place_->partition->Do([self = shared_from_this(), owner, budget, limit, slices = std::move(slices), aborted](
                            partition::Replica& replica, partition::Effects* out) mutable {
    const Offset from = self->read_from_;
    // Plan the read again if the replica has changed meanwhile. For example, the replica forgets an aborted transaction
    // once the log start offset has passed that transaction.
    if (!replica.open() || replica.start() > from ||
        std::min(replica.last_stable(), replica.UndecidedFrom(from)) < limit) {
      return self->ReadHere(owner, budget, replica, out);
    }
    aborted->AddKnown(replica, from);
    std::shared_ptr<MarkerSearch> search;
    if (from < replica.producers().forgotten().below)
      search = owner->context().marker_searches->Take(self->place_->partition->key(), from, replica);
    aborted->AddForgotten(
        search.get(), replica,
        [self, search, owner, budget, limit, slices = std::move(slices), aborted](const absl::Status& status) mutable {
          if (status.ok()) {
            if (search != nullptr) owner->context().marker_searches->PutBack(search, owner->context().clock->Now());
            self->result_.aborted_transactions = aborted->Finish(&slices);
            self->TakeSlices(*owner, budget, limit, std::move(slices));
          } else {
            self->result_ = Failure(self->requested_.partition, wire::kKafkaStorageError);
          }
          owner->OnEntryRead();
        });
  });
}

bool FetchPartition::ReportReadError(const absl::Status& error) {
  Partition& partition = *place_->partition;
  if (const Offset damaged = journal::DamagedOffsetOf(error); damaged != kNoOffset) {
    gap_end_ = damaged;
    partition.OnDamage();
    return true;
  }
  if (ErrorOf(error) != wire::kOffsetOutOfRange) partition.OnReadFailed(error);
  return false;
}

void FetchPartition::WaitHere(const OwnerPtr& owner, const partition::ReadPlan& plan) {
  const FetchParams& params = owner->params();
  if (!params.waits) return;
  const std::shared_ptr<Place>& place = place_;
  const auto wait = [&](ReadLimit limit, Offset after, uint64_t Place::*token) {
    if ((*place).*token != 0) place->partition->ForgetWait((*place).*token);
    (*place).*token = place->partition->WaitForData(
        limit, after, [weak = std::weak_ptr<Owner>(owner), self = shared_from_this(), place, token] {
          (*place).*token = 0;
          if (const OwnerPtr alive = weak.lock()) alive->OnEntryWakes(self);
        });
  };
  if (params.follower != kNoNode) {
    wait(ReadLimit::kEnd, plan.limit, &Place::data_wait);
    wait(ReadLimit::kHighWatermark, plan.high_watermark, &Place::watermark_wait);
  } else {
    wait(params.stable_only ? ReadLimit::kLastStable : ReadLimit::kHighWatermark, plan.limit, &Place::data_wait);
  }
}

}  // namespace quorate::broker
