#include "broker/replicas/partition.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/retry.h"
#include "base/simulation.h"
#include "base/text.h"
#include "broker/replicas/aborted_transactions.h"
#include "broker/replicas/batch_walk.h"
#include "broker/replication/log_comparison.h"
#include "cluster/partition/replica.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr absl::Duration kReopenBackoffMin = absl::Milliseconds(10);
constexpr absl::Duration kReopenBackoffMax = absl::Milliseconds(2560);
constexpr int kOpenRetriesMax = 5;
constexpr absl::Duration kReportInterval = absl::Minutes(1);
constexpr size_t kWaitingToOpenMax = 10'000;

// Returns true for errors that depend on the producer state, which holds each producer's epoch and sequence numbers. A
// deposed leader lacks the batches that the new leader has accepted. Its producer state may be stale, and the error may
// be false. So before a client gets one of these errors, ConfirmError checks that this replica is still the leader.
bool FollowsFromProducerState(wire::ErrorCode error) {
  return error == wire::kOutOfOrderSequenceNumber || error == wire::kInvalidProducerEpoch ||
         error == wire::kInvalidTxnState || error == wire::kPolicyViolation;
}

// Formats the log line for an incident: a replica has found damage, or has decided to keep or give up records.
std::string DescribeIncident(absl::string_view topic, int32_t partition, const partition::Incident& incident) {
  using Kind = partition::Incident::Kind;
  const auto line = [&](absl::string_view event, absl::string_view peer, absl::string_view effect) {
    return absl::StrCat("event=", event, " topic=", topic, " partition=", partition, " ", peer, "=",
                        incident.peer.value(), " offset=", incident.offset.value(), " effect=\"", effect, "\"");
  };
  switch (incident.kind) {
    case Kind::kTruncationRefused:
      return line("truncation_refused", "leader",
                  "the leader lacks committed records from this offset on; this replica keeps them and copies nothing "
                  "from this leader");
    case Kind::kFollowerAhead:
      return line("leader_lacks_records", "follower",
                  "this replica stops leading, because it lacks committed records from this offset on. The follower "
                  "has them. If no other replica takes over, stop this broker and run an unclean election. That "
                  "election discards any other records that this replica has from this offset on");
    case Kind::kRepairStarted:
      return line("replica_repair_started", "leader",
                  "this replica fetches its damaged records from the leader, and keeps the rest of its log");
    case Kind::kRepairImpossible:
      return line("replica_repair_postponed", "leader",
                  "the leader's log is damaged at this offset, too; the repair is retried when the leader changes");
    case Kind::kCopiedAgain:
      return line("replica_copied_again", "leader",
                  "compaction has removed tombstones or markers below this offset without waiting for this replica, "
                  "which therefore copies the whole log again");
    case Kind::kLogsDiffer:
      return line("logs_differ", "leader",
                  "the leader has other records at this offset, under the same leader epoch, so one of the two logs "
                  "comes from a backup that has served; this replica sets its log aside and copies the leader's");
    case Kind::kGapCopied:
      return line("gap_copied", "follower",
                  "no registered replica has the damaged records at this offset; they are lost, and the follower's log "
                  "gets a gap");
  }
  return {};
}

// Requires that the replica has at least one damaged range.
std::string DescribeDamage(absl::string_view topic, int32_t partition, const partition::Replica& replica) {
  const std::vector<partition::OffsetRange>& ranges = replica.damaged();
  return absl::StrCat(
      "event=replica_damaged topic=", topic, " partition=", partition, " ranges=", ranges.size(),
      " first_offset=", ranges.front().begin.value(), " last_offset=", ranges.back().end.value() - 1, " effect=\"",
      replica.assignment().replicas.size() <= 1
          ? "no other replica exists; the damaged records are lost, and consumers skip them"
          : "consumers wait at the damaged records until another replica leads; followers that lack these "
            "records wait until every registered replica has reported whether it has a copy",
      "\"");
}

}  // namespace

Partition::Partition(std::shared_ptr<BrokerContext> context, PartitionId id, std::string topic,
                     int32_t min_insync_replicas, bool compacted)
    : context_(std::move(context)),
      id_(id),
      topic_(std::move(topic)),
      strand_(
          context_->executor,
          [this] {
            if (StopIfBroken()) CarryOut();
          },
          nullptr, [this] { return shared_from_this(); }),
      replica_options_{.self = context_->options.self,
                       .lag_time_max = context_->options.replica_lag_time_max,
                       .min_insync_replicas = min_insync_replicas,
                       .silence = context_->options.silence,
                       .stalls = context_->stalls.get()},
      replica_(replica_options_) {
  replica_.SetCompacted(compacted);
}

void Partition::Prepare(const PartitionInfo& partition, std::vector<partition::Peer> peers, int32_t successor_epoch,
                        std::optional<partition::IsrProposal> proposed) {
  if (proposed.has_value()) replica_.InheritProposal(*std::move(proposed));
  replica_.SetRecoveryEpoch(context_->recovery_epoch);
  replica_.SetSuccessorEpoch(successor_epoch);
  replica_.OnAssignment(context_->clock->Now(), partition, std::move(peers), &effects_);
  effects_.clear();  // The replica takes up its role only once the log is open.
}

bool Partition::MustWait() const {
  return state_ != State::kOpen && state_ != State::kFailed && !closed_ && waiting_to_open_.size() < kWaitingToOpenMax;
}

void Partition::Postpone(Action action) {
  waiting_to_open_.push_back(std::move(action));
  OpenLog();
}

void Partition::Assign(const PartitionInfo& partition, std::vector<partition::Peer> peers, int32_t successor_epoch) {
  Enter([this, partition, peers = std::move(peers), successor_epoch]() mutable {
    if (closed_) return;
    replica_.SetRecoveryEpoch(context_->recovery_epoch);
    replica_.SetSuccessorEpoch(successor_epoch);
    // A partition with a single replica doesn't need its log before the first request.
    if (partition.replicas.size() > 1) OpenLog();
    replica_.OnAssignment(context_->clock->Now(), partition, std::move(peers), &effects_);
    CarryOut();
  });
}

void Partition::SetMinInsyncReplicas(int32_t min) {
  Notify([this, min](Replica& replica, Effects* out) {
    replica_options_.min_insync_replicas = min;
    replica.SetMinInsyncReplicas(context_->clock->Now(), min, out);
  });
}

void Partition::SetCompacted(bool compacted) {
  Notify([compacted](Replica& replica, Effects* /*out*/) { replica.SetCompacted(compacted); });
}

void Partition::ResumeFetching() {
  Notify([](Replica& /*replica*/, Effects* out) { out->fetch = true; });
}

// ---- Effects ----

void Partition::CarryOut() {
  StopIfBroken();
  log_start_.store(replica_.start().value(), std::memory_order_relaxed);
  // If a callback calls this Partition again, the strand queues that call. So effects_ is stable during these loops.
  for (const partition::LogChange& change : effects_.log) CarryOutChange(change);
  StoreNow();
  for (const partition::Finished& finished : effects_.finished) {
    auto node = finishes_.extract(finished.token);
    // Each write finishes exactly once, so its sender gets exactly one result.
    if (!QUORATE_INVARIANT(!node.empty(), "token=", finished.token, " error=", finished.error)) continue;
    std::move(node.mapped())(finished.error, finished.offset);
  }
  for (const uint64_t token : effects_.wake) {
    auto node = wakes_.extract(token);
    if (!node.empty()) std::move(node.mapped())();
  }
  for (const partition::Incident& incident : effects_.incidents) {
    const bool is_repair = incident.kind == partition::Incident::Kind::kRepairStarted ||
                           incident.kind == partition::Incident::Kind::kCopiedAgain;
    context_->log_sink->Write(is_repair ? LogLevel::kWarning : LogLevel::kError, "broker",
                              DescribeIncident(topic_, id_.partition, incident));
  }
  if (state_ == State::kOpen && !closed_ && replica_.high_watermark() > last_sent_watermark_) {
    last_sent_watermark_ = replica_.high_watermark();
    context_->journal->RaiseWatermark(key(), last_sent_watermark_);
  }
  const std::optional<int64_t> oldest_ms = closed_ ? std::nullopt : replica_.producers().OldestOpenSinceMs();
  if (oldest_ms != oldest_transaction_ms_) {
    context_->metrics->OnOldestTransaction(id_, std::exchange(oldest_transaction_ms_, oldest_ms), oldest_ms);
  }
  AccountForProducers();
  const bool fetch = effects_.fetch;
  const bool isr = effects_.isr;
  effects_.clear();
  if (fetch && context_->hooks.on_fetch) context_->hooks.on_fetch(shared_from_this(), replica_);
  if (isr && context_->hooks.on_isr) context_->hooks.on_isr(shared_from_this());
  if (isr && context_->hooks.on_followers) context_->hooks.on_followers(shared_from_this(), replica_);
  ArmTimer();
  if (state_ == State::kOpen && replica_.LeadsWithOutdatedProducers()) {
    Fail(absl::AbortedError("damaged batches are readable again, so the log is reopened"));
  }
}

// Stops the partition if an invariant has broken, because the state machine `replica_` can't be trusted then. Pending
// writes and responses are dropped. The state machine is reset and closed, and refuses all further requests.
bool Partition::StopIfBroken() {
  absl::Status broken = InvariantScope::Take();
  if (broken.ok()) return false;
  context_->OnBroken(absl::StrCat(topic_, "-", id_.partition), std::move(broken));
  ++generation_;
  closed_ = true;
  to_store_.clear();
  effects_.clear();
  replica_.Forget(replica_options_);
  replica_.Close(wire::kKafkaStorageError, &effects_);
  for (auto& [token, finish] : std::exchange(finishes_, {})) std::move(finish)(wire::kKafkaStorageError, kNoOffset);
  for (auto& [token, wake] : std::exchange(wakes_, {})) std::move(wake)();
  for (Action& action : std::exchange(waiting_to_open_, {})) Run(std::move(action));
  return true;
}

void Partition::CarryOutChange(const partition::LogChange& change) {
  using Kind = partition::LogChange::Kind;
  journal::Journal* journal = context_->journal;
  const auto written = [this, generation = generation_](Action then) {
    return [self = shared_from_this(), generation, then = std::move(then)](absl::Status status) mutable {
      self->OnWritten(std::move(status), generation, std::move(then));
    };
  };
  Clock* clock = context_->clock;
  const Offset offset = change.offset;
  switch (change.kind) {
    case Kind::kStartEpoch:
      journal->StartEpoch(key(), Epoch(change.epoch), written([clock, epoch = change.epoch](Replica& r, Effects* out) {
                            r.OnEpochDurable(clock->Now(), epoch, out);
                          }));
      return;
    case Kind::kAdvanceLogStart:
      if (to_store_.empty()) snapshots_.Cover(replica_, offset);
      journal->AdvanceLogStart(key(), offset, written([clock, offset](Replica& r, Effects* out) {
                                 r.OnStartDurable(clock->Now(), offset, out);
                               }));
      return;
    case Kind::kReset:
      LogTruncation("this replica empties its log and continues at this offset", offset);
      stored_end_ = last_sent_watermark_ = offset;
      snapshots_.OnReset();
      journal->Reset(key(), offset,
                     written([clock, offset](Replica& r, Effects* out) { r.OnDurable(clock->Now(), offset, out); }));
      return;
    case Kind::kTruncate:
      state_ = State::kOpening;
      return change.sets_aside ? SetTailAside(offset) : Truncate(offset);
  }
}

void Partition::SetTailAside(Offset offset) {
  auto done = [self = shared_from_this(), generation = generation_, offset,
               epoch = replica_.assignment().leader_epoch](absl::StatusOr<std::string> path) {
    self->Enter([&partition = *self, generation, offset, epoch, path = std::move(path)] {
      if (generation != partition.generation_ || partition.closed_) return;
      if (!path.ok()) return partition.Fail(path.status());
      partition.context_->log_sink->Write(
          LogLevel::kWarning, "broker",
          absl::StrCat("event=tail_set_aside topic=", partition.topic_, " partition=", partition.id_.partition,
                       " offset=", offset.value(), " path=", *path,
                       " remedy=\"the leader lacks these records from before a lossy election or a quorum recovery; to "
                       "get them back, "
                       "move the directory out of log.dirs and use quorate storage import-partition\""));
      // The copy can take long, and another leader may have these records.
      epoch == partition.replica_.assignment().leader_epoch ? partition.Truncate(offset) : partition.ReadLog();
    });
  };
  context_->journal->CopyAside(key(), topic_, {offset, stored_end_}, std::move(done));
}

void Partition::Truncate(Offset offset) {
  // A follower may also truncate at its log end, to forget an empty epoch or to reload its producer state. Such a
  // truncation drops no records, so it isn't logged.
  if (offset < stored_end_) LogTruncation("this replica drops the records from this offset on", offset);
  context_->journal->Truncate(key(), offset,
                              [self = shared_from_this(), generation = generation_](const absl::StatusOr<Offset>& end) {
                                self->Enter([&partition = *self, generation, status = end.status()] {
                                  if (generation != partition.generation_ || partition.closed_) return;
                                  if (!status.ok()) return partition.Fail(status);
                                  partition.ReadLog();
                                });
                              });
}

void Partition::LogTruncation(absl::string_view effect, Offset offset) {
  context_->metrics->truncations.Add();
  context_->log_sink->Write(LogLevel::kInfo, "broker",
                            absl::StrCat("event=log_truncated topic=", topic_, " partition=", id_.partition, " offset=",
                                         offset.value(), " old_end=", stored_end_.value(), " effect=\"", effect, "\""));
}

void Partition::OnWritten(absl::Status status, uint64_t generation, Action then) {
  Enter([this, status = std::move(status), generation, then = std::move(then)]() mutable {
    if (generation != generation_ || closed_) return;
    if (!status.ok()) return Fail(status);
    Run(std::move(then));
  });
}

void Partition::ArmTimer() {
  const Instant due = replica_.next_deadline();
  if (due >= timer_at_) return;
  timer_at_ = due;
  context_->executor->PostAt(due, [weak = weak_from_this(), due] {
    const std::shared_ptr<Partition> self = weak.lock();
    if (self == nullptr) return;
    self->Notify([&partition = *self, due](Replica& replica, Effects* out) {
      if (partition.timer_at_ == due) partition.timer_at_ = Instant::Infinite();
      replica.SetIsolated(partition.context_->contact->isolated());
      replica.SetDiskHangs(partition.context_->contact->disk_hangs());
      replica.OnTime(partition.context_->clock->Now(), out);
    });
  });
}

// ---- Writing ----

void Partition::Append(NewBatch batch, partition::Write write, Finish finish) {
  Do([this, batch = std::move(batch), write, finish = std::move(finish)](Replica& /*replica*/, Effects* out) mutable {
    AppendNow(std::move(batch), write, std::move(finish), out);
  });
}

void Partition::AppendNow(NewBatch batch, partition::Write write, Finish finish, Effects* out) {
  if (write.refused == wire::kNone && !context_->journal->CheckAppendTo(key()).ok())
    write.refused = wire::kKafkaStorageError;
  if (write.refused == wire::kNone && !write.coordinator_of_epoch.has_value() && !HasRoomFor(batch.info))
    write.refused = wire::kNotEnoughReplicas;  // every client retries this error, and knows that nothing was written
  write.token = ++last_token_;
  if (write.refused == wire::kKafkaStorageError) replica_.HandOver(context_->clock->Now(), out);
  replica_.SetIsolated(context_->contact->isolated());
  const partition::Admission admission = replica_.Append(context_->clock->Now(), batch.info, write, out);
  if (batch.is_stored != nullptr) *batch.is_stored = admission.append;
  // A group or transaction coordinator must get the results of its appends in order. ConfirmError is asynchronous and
  // could reorder the results, so a coordinator's appends skip it.
  if (FollowsFromProducerState(admission.error) && !write.coordinator_of_epoch.has_value()) {
    ConfirmError(admission.error,
                 [finish = std::move(finish)](wire::ErrorCode error) mutable { std::move(finish)(error, kNoOffset); });
  } else if (admission.error != wire::kNone || write.acks == 0) {
    std::move(finish)(admission.error, admission.base);
  } else {
    finishes_.emplace(write.token, std::move(finish));
  }
  if (!admission.append) return;
  if (!QUORATE_INVARIANT(batch.bytes != nullptr && batch.size >= wire::kBatchHeaderBytes, "size=", batch.size)) return;
  wire::SetBaseOffset(admission.base.value(), batch.bytes);
  wire::SetLeaderEpoch(replica_.assignment().leader_epoch, batch.bytes);
  BufferSlice& slice = to_store_.emplace_back();
  slice.owner = std::move(batch.owner);
  slice.memory = absl::string_view(batch.bytes, batch.size);
  to_store_end_ = admission.base + batch.info.last_delta + 1;
}

void Partition::ConfirmError(wire::ErrorCode error, absl::AnyInvocable<void(wire::ErrorCode) &&> done) {
  if (context_->hooks.confirm_leader == nullptr) return std::move(done)(error);
  context_->hooks.confirm_leader(id_, replica_.assignment().leader_epoch,
                                 [error, done = std::move(done)](bool leads) mutable {
                                   std::move(done)(leads ? error : wire::kNotLeaderOrFollower);
                                 });
}

void Partition::Store(std::vector<BufferSlice> batches, Offset end) {
  QUORATE_INVARIANT(to_store_.empty(), "batches=", to_store_.size(), " end=", end.value());
  to_store_ = std::move(batches);
  to_store_end_ = end;
}

void Partition::Repair(const partition::FetchPosition& requested, partition::OffsetRange range,
                       std::vector<BufferSlice> batches) {
  auto done = [self = shared_from_this(), generation = generation_, requested](absl::StatusOr<Offset> reached) {
    self->Notify(
        [&partition = *self, generation, requested, reached = std::move(reached)](Replica& replica, Effects* out) {
          if (generation != partition.generation_ || partition.closed_) return;
          const bool passes = ReasonOf(reached.status()) == Reason::kOverloaded;
          if (!reached.ok() && !passes && !absl::IsInvalidArgument(reached.status()))
            partition.ReportFailure(reached.status());
          const Instant now = partition.context_->clock->Now();
          replica.OnDamage(now, partition.DamagedRanges(), out);
          replica.OnRepaired(now, requested, reached.ok() ? std::optional(*reached) : std::nullopt, out);
        });
  };
  FitRepairToAborted(replica_, range, &batches);
  context_->journal->Repair(key(), {range.begin, range.end}, std::move(batches), std::move(done));
}

void Partition::Compare(const partition::FetchPosition& requested, const wire::BatchHeader& theirs) {
  auto done = [self = shared_from_this(), generation = generation_, requested](absl::StatusOr<bool> differs) {
    self->Notify(
        [&partition = *self, generation, requested, differs = std::move(differs)](Replica& replica, Effects* out) {
          if (generation != partition.generation_ || partition.closed_) return;
          if (!differs.ok()) partition.ReportFailure(differs.status());
          replica.OnCompared(partition.context_->clock->Now(), requested,
                             differs.ok() ? std::optional(*differs) : std::nullopt, out);
        });
  };
  CompareStoredBatch(context_->journal, key(), requested.from, theirs, std::move(done));
}

void Partition::StoreNow() {
  if (to_store_.empty()) return;
  std::vector<BufferSlice> batches = std::exchange(to_store_, {});
  const Offset end = to_store_end_;
  // The written batches must end at the log end offset that `replica_` holds in memory. An extra or missing batch would
  // shift all later offsets.
  QUORATE_INVARIANT(end == replica_.end(), "writes_up_to=", end.value(), " log_end=", replica_.end().value());
  const size_t size = SizeOf(batches);
  QUORATE_INVARIANT(size > 0 && replica_.open(), "size=", size, " open=", replica_.open());
  std::vector<journal::PartitionAppend> appends(1);
  appends[0] = {key(), std::move(batches), replica_.high_watermark(), std::exchange(stored_end_, end)};
  context_->journal->Append(
      std::move(appends), [self = shared_from_this(), generation = generation_, end](absl::Status status) {
        self->OnWritten(std::move(status), generation, [&partition = *self, end](Replica& replica, Effects* out) {
          partition.failures_ = 0;
          replica.OnDurable(partition.context_->clock->Now(), end, out);
        });
      });
  snapshots_.OnAppended(replica_, size);
}

// ---- The producers' memory ----

void Partition::SetProducerCapacity() { replica_.producers().SetCapacity(context_->producers->partition_capacity()); }

bool Partition::HasRoomFor(const partition::BatchInfo& batch) {
  if (batch.producer_id < 0 || batch.marker != partition::Marker::kNone) return true;
  if (replica_.producers().EpochOf(batch.producer_id).has_value() || replica_.CheckLeader(-1) != wire::kNone)
    return true;
  if (context_->producers->MakeRoom(replica_.producers(), context_->ExpiryMs())) return true;
  context_->NoteLimit("new producers", "quorate.producer.state.bytes", "reuse producers");
  if (context_->producers->ShouldLogRefusal(context_->clock->Now())) {
    context_->log_sink->Write(
        LogLevel::kWarning, "broker",
        absl::StrCat("event=producer_budget_full topic=", topic_, " partition=", id_.partition,
                     " effect=\"new producers get NOT_ENOUGH_REPLICAS until others have become idle\" remedy=\"raise "
                     "quorate.producer.state.bytes, lower quorate.producer.retry.window.ms, or reuse producers\""));
  }
  return false;
}

// Each slice of evictions ends with another call of this function, which begins the next slice.
void Partition::AccountForProducers() {
  closed_ ? producer_account_.Close() : producer_account_.Update(replica_.producers(), this);
  if (closed_ || !context_->producers->is_exceeded()) return;
  std::optional<ProducerBudget::Eviction> next = context_->producers->BeginEviction(context_->ExpiryMs());
  if (!next.has_value()) return;
  context_->executor->Post([budget = context_->producers, eviction = *std::move(next)] {
    const std::shared_ptr<Partition> oldest = eviction.partition.lock();
    if (oldest == nullptr) return budget->EndEviction();
    oldest->Notify([&partition = *oldest, budget, eviction](Replica& replica, Effects* /*out*/) {
      replica.producers().Evict(eviction.count, eviction.until_ms);
      partition.AccountForProducers();
      budget->EndEviction();
    });
  });
}

// ---- Waiting ----

uint64_t Partition::WaitForFinish(Finish finish) {
  QUORATE_INVARIANT(strand_.RunsHere(), "topic=", topic_, " partition=", id_.partition);
  const uint64_t token = ++last_token_;
  finishes_.emplace(token, std::move(finish));
  return token;
}

uint64_t Partition::WaitForData(partition::ReadLimit limit, Offset after, Task wake) {
  QUORATE_INVARIANT(strand_.RunsHere(), "topic=", topic_, " partition=", id_.partition);
  const uint64_t token = ++last_token_;
  wakes_.emplace(token, std::move(wake));
  replica_.WaitForData(token, limit, after);
  return token;
}

void Partition::StopWaiting(uint64_t token) {
  Enter([this, token] { ForgetWait(token); });
}

void Partition::ForgetWait(uint64_t token) {
  replica_.StopWaiting(token);
  wakes_.erase(token);
}

void Partition::Close(wire::ErrorCode error, bool remove) {
  Enter([this, error, remove] {
    if (!closed_) {
      closed_ = true;
      if (!remove) snapshots_.Flush(replica_);
      replica_.Close(error, &effects_);
      CarryOut();
      for (Action& action : std::exchange(waiting_to_open_, {})) Run(std::move(action));
    }
    if (remove) context_->journal->Remove(key(), [](const absl::Status& /*status*/) {});
  });
}

// ---- Opening ----

void Partition::OpenLog() {
  if (state_ != State::kUnopened) return;
  QUORATE_INVARIANT(!replica_.open() && !closed_, "end=", replica_.end().value());
  state_ = State::kOpening;
  // Create does nothing if the log already exists.
  context_->journal->Create(key(), topic_, [self = shared_from_this(), generation = generation_](absl::Status status) {
    if (!status.ok()) self->OnWritten(std::move(status), generation, nullptr);
  });
  ReadLog();
}

void Partition::ReadLog() {
  ReadStoredLog(context_->journal, key(), context_->StampMs(), context_->producers->partition_capacity(),
                [self = shared_from_this(), generation = generation_](absl::StatusOr<partition::StoredLog> log) {
                  self->Enter([&partition = *self, generation, log = std::move(log)]() mutable {
                    if (generation == partition.generation_) partition.OnLogRead(std::move(log));
                  });
                });
}

void Partition::OnLogRead(absl::StatusOr<partition::StoredLog> log) {
  if (closed_) return;
  // Retry: retention may have deleted the segment that was being read.
  if (absl::IsInvalidArgument(log.status()) && ++open_retries_ <= kOpenRetriesMax) return ReadLog();
  open_retries_ = 0;
  if (!log.ok()) return Fail(log.status());
  log->damaged = DamagedRanges();
  stored_end_ = log->end;
  QUORATE_INVARIANT(state_ == State::kOpening, "end=", log->end.value());
  state_ = State::kOpen;
  last_sent_watermark_ = log->high_watermark;
  const uint64_t replayed_bytes = log->replayed_bytes;
  replica_.OnOpened(context_->clock->Now(), *std::move(log), &effects_);
  snapshots_.OnOpened(replica_, replayed_bytes);
  CarryOut();
  ReportDamage();
  for (Action& action : std::exchange(waiting_to_open_, {})) Run(std::move(action));
}

// ---- Failures ----

// Reopens the log after a backoff. The log end offset in memory may include batches that the journal (the storage
// layer) failed to write. So the replica's state must be read from the disk again.
void Partition::Fail(const absl::Status& why) {
  if (closed_) return;
  ReportFailure(why);
  ++generation_;
  state_ = State::kFailed;
  const Instant now = context_->clock->Now();
  replica_.OnFailed(now, &effects_);
  CarryOut();
  for (Action& action : std::exchange(waiting_to_open_, {})) Run(std::move(action));
  const absl::Duration backoff = ExponentialBackoff(kReopenBackoffMin, kReopenBackoffMax, failures_++);
  context_->executor->PostAt(now + backoff, [weak = weak_from_this()] {
    const std::shared_ptr<Partition> self = weak.lock();
    if (self == nullptr) return;
    self->Enter([&partition = *self] {
      if (partition.closed_) return;
      partition.state_ = State::kUnopened;
      partition.OpenLog();
    });
  });
}

void Partition::OnReadFailed(absl::Status why) {
  Notify([this, why = std::move(why)](Replica& replica, Effects* out) {
    if (closed_) return;
    ReportFailure(why);
    replica.HandOver(context_->clock->Now(), out);
  });
}

void Partition::OnDamage() {
  Notify([this](Replica& replica, Effects* out) {
    replica.OnDamage(context_->clock->Now(), DamagedRanges(), out);
    ReportDamage();
  });
}

std::vector<partition::OffsetRange> Partition::DamagedRanges() const {
  std::vector<partition::OffsetRange> ranges;
  for (const journal::OffsetRange& range : context_->journal->DamagedRanges(key())) {
    ranges.push_back({range.begin, range.end});
  }
  return ranges;
}

void Partition::ReportFailure(const absl::Status& why) {
  const Instant now = context_->clock->Now();
  if (now < report_failure_at_) return;
  report_failure_at_ = now + kReportInterval;
  context_->log_sink->Write(LogLevel::kError, "broker",
                            absl::StrCat("event=replica_failed topic=", topic_, " partition=", id_.partition,
                                         " cause=\"", ShownStatus(why), "\""));
}

void Partition::ReportRejection(const partition::FetchPosition& requested, const partition::BatchInfo* first) {
  const Instant now = context_->clock->Now();
  if (now < report_rejection_at_) return;
  std::string cause = "the batch is incomplete, or has a wrong checksum or impossible offsets";
  absl::string_view remedy = "check the leader's disk and the network, or move the leadership";
  if (first != nullptr && first->leader_epoch > requested.leader_epoch) {
    cause = absl::StrCat("the batch has leader epoch ", first->leader_epoch, ", but the partition is at epoch ",
                         requested.leader_epoch);
    remedy = "if the leader's log comes from another cluster, import it again into a new topic";
  } else if (first != nullptr) {
    if (first->base >= requested.from || requested.last_epoch == partition::kRepairEpoch) return;
    cause = absl::StrCat("the batch covers the offsets ", first->base.value(), " to ", first->last().value(),
                         ", which overlap this replica's log");
    remedy = "the two logs differ; to keep the leader's, reassign the partition away from this broker and back";
  }
  report_rejection_at_ = now + kReportInterval;
  context_->log_sink->Write(LogLevel::kError, "broker",
                            absl::StrCat("event=batches_rejected topic=", topic_, " partition=", id_.partition,
                                         " leader=", requested.leader.value(), " offset=", requested.from.value(),
                                         " cause=\"", cause, "\" remedy=\"", remedy, "\""));
}

void Partition::ReportDamage() {
  const Instant now = context_->clock->Now();
  if (!replica_.open() || replica_.damaged().empty() || now < report_damage_at_) return;
  report_damage_at_ = now + kReportInterval;
  context_->log_sink->Write(LogLevel::kError, "broker", DescribeDamage(topic_, id_.partition, replica_));
}

}  // namespace quorate::broker
