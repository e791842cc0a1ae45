#include "quorum/state/apply/commit_feed.h"

#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/invariant.h"
#include "raft/observer.h"

namespace quorate::quorum {
namespace {

constexpr size_t kChunkBytes = 1u << 20;
constexpr size_t kSnapshotReaderBytes = 256u << 10;  // what an open snapshot reads ahead
// A follower's sink rests this long after a chunk, or until so many records wait.
constexpr absl::Duration kSinkRest = absl::Milliseconds(4);
constexpr int64_t kRestingRecordsMax = 256;
constexpr uint64_t kTailStepBytes = 256u << 10;

}  // namespace

// A leader's records were admitted to its host's memory as proposals. A follower's come unasked, so on a host that is
// short of memory they wait in the log for their turn.
bool CommitFeed::IsRationed() const {
  return context_.tenancy.is_short_of_memory() && context_.core->role() != ReplicaRole::kLeader;
}

void CommitFeed::EndReplay() {
  replays_ = false;
  context_.turns.End(Work::kReplay);
}

// Uncommitted records show that the row goes on. At its end the leader announces the last commit, and nothing rests.
bool CommitFeed::MayRest() const {
  const raft::EngineCore& core = *context_.core;
  if (core.role() != ReplicaRole::kFollower || context_.stopping) return false;
  const Offset committed = core.high_watermark();
  return handed_out_ < committed && committed < core.log_end().end && committed - handed_out_ < kRestingRecordsMax &&
         context_.Now() < handed_out_at_ + kSinkRest;
}

void CommitFeed::FeedSink(bool is_awaited, bool yields) {
  const bool rests = spares_wake_ups_ && !is_awaited && !replays_ && MayRest();
  // The next message ends a rest. A timer that came as early would be set anew for each chunk.
  rest_ends_at_ = rests ? handed_out_at_ + 2 * kSinkRest : Instant::Infinite();
  if (rests) return;
  if (replays_ && !reading_committed_ && chunks_in_flight_ == 0) EndReplay();
  const int chunks_max = yields ? 1 : kChunksInFlight;
  while (context_.fault.ok() && chunks_in_flight_ < chunks_max && !reading_committed_ && !loading_ &&
         handed_out_ < context_.core->high_watermark() && context_.core->high_watermark() != high_watermark_in_batch_) {
    std::vector<Batch> batches = context_.core->ReadTail(handed_out_, kChunkBytes);
    if (batches.empty() || IsRationed()) {
      // A host's group reads one chunk at a time, so that a stuck one keeps little of the memory.
      const bool may_read = !context_.tenancy.sharing().memory || chunks_in_flight_ == 0;
      if (may_read && context_.turns.Take(Work::kReplay)) ReadCommittedFromLog();
      break;
    }
    if (context_.tenancy.sharing().threads) CutToOneCall(batches);
    HandOut(std::move(batches), context_.core->high_watermark());
  }
  if (!replays_) EndReplay();
  if (handed_out_bytes_ >= bytes_at_trim_ + kTailStepBytes) TrimTail();
}

// A replica that has fallen behind would otherwise keep one of its host's threads for its whole backlog, and the
// groups that the host leads would wait for seconds.
void CommitFeed::CutToOneCall(std::vector<Batch>& batches) const {
  const size_t records_max = call_records_.load(std::memory_order_relaxed);
  auto end = batches.begin();
  for (size_t records = 0; end != batches.end() && records < records_max; ++end) records += end->record_count();
  batches.erase(end, batches.end());
}

// The tail cache keeps what a fetching replica lacks, and one step more, which a new leader would need for the others.
// A size that somebody chose is kept to the letter. A sole voter keeps it too, as its only copy for a repair. A host
// trims its groups' tails itself.
void CommitFeed::TrimTail() {
  static const size_t default_bytes = QuorumOptions().tail_cache_bytes;
  bytes_at_trim_ = handed_out_bytes_;
  Offset end = std::min(std::exchange(handed_out_at_trim_, handed_out_), handed_out_);
  raft::EngineCore& core = *context_.core;
  if (context_.options.tail_cache_bytes != default_bytes || core.voters().size() < 2 ||
      context_.tenancy.sharing().memory)
    return;
  const Instant fetched_since = context_.Now() + -context_.options.timeouts.fetch;
  for (const raft::ReplicaProgress& replica : core.Progress()) {
    if (replica.last_fetch > fetched_since) end = std::min(end, replica.durable_end);
  }
  core.TrimTail(end);
}

void CommitFeed::HandOut(std::vector<Batch> batches, Offset committed) {
  while (!batches.empty() && batches.back().end_offset() > committed) batches.pop_back();
  if (batches.empty()) {
    high_watermark_in_batch_ = committed;
    return;
  }
  // The state machine gets each record once, in the log's order, without a gap.
  if (!QUORATE_INVARIANT(batches.front().base_offset() == handed_out_, "next=", batches.front().base_offset().value(),
                         " handed_out=", handed_out_.value())) {
    return;
  }
  CommittedChunk chunk;
  chunk.batches = std::move(batches);
  size_t bytes = 0;
  for (const Batch& batch : chunk.batches) bytes += batch.size();
  snapshot_schedule_.Committed(bytes);
  handed_out_bytes_ += bytes;
  bytes_in_flight_ += bytes;
  chunk_bytes_[static_cast<size_t>(chunks_in_flight_)] = bytes;
  if (replays_ && chunks_in_flight_ == 0) context_.turns.Resize(Work::kReplay, bytes);
  auto batch = chunk.batches.begin();
  std::vector<ProposalWaiterPtr> waiters = proposals_.CommitBelow(chunk.end());
  chunk.proposals.reserve(waiters.size());
  const Instant now = context_.Now();
  for (ProposalWaiterPtr& waiter : waiters) {
    context_.Measure([&](QuorumMetrics& each) { each.commit_duration.Observe(waiter->proposed_at, now); });
    while (batch->end_offset() <= waiter->base_offset) ++batch;
    if (batch->epoch() == waiter->epoch) {
      chunk.proposals.push_back(std::move(waiter));
    } else {  // a later leader has committed another record at the proposal's offset (M-31)
      waiter->Complete(MakeError(Reason::kLeadershipLost, Outcome::kNotApplied,
                                 "leadership changed, and another record is committed at this proposal's offset"));
    }
  }
  handed_out_ = chunk.end();
  handed_out_at_ = now;
  if (!Applying() && !OtherWorkLags()) apply_moved_at_ = now;
  ++chunks_in_flight_;
  context_.sink->Commit(std::move(chunk));
}

// Reads committed batches that are no longer in memory, as happens after a restart or with a slow state machine.
void CommitFeed::ReadCommittedFromLog() {
  reading_committed_ = replays_ = true;
  // Save the high watermark before the read starts. The state machine gets only batches below that offset, because
  // later batches may be truncated and replaced during the read.
  const Offset committed = context_.core->high_watermark();
  auto read = [this, committed, generation = feed_generation_](absl::StatusOr<std::vector<Batch>> batches) {
    context_.RunUnlessStopped([this, committed, generation, batches = std::move(batches)]() mutable {
      // Ignore the result, even an error, if a snapshot has replaced the log during the read (M-22).
      if (generation != feed_generation_) return;
      const bool is_healing = ReasonOf(batches.status()) == Reason::kCorruption && context_.heal(handed_out_);
      if (is_healing || IsOutOfDescriptors(batches.status())) {
        EndReplay();
        return context_.RunLater(context_.options.timeouts.request / 8, [this, generation] {
          if (generation == feed_generation_) reading_committed_ = false;
        });
      }
      reading_committed_ = false;
      batches.ok() ? HandOut(*std::move(batches), committed) : context_.halt(batches.status());
    });
  };
  const size_t bytes_max = context_.tenancy.resources().ReplayBytesMax();
  context_.dependencies.log->Read(handed_out_, bytes_max, std::move(read));
}

void CommitFeed::Rewind() {
  ++feed_generation_;
  reading_committed_ = false;
  handed_out_ = applied_end_ = reached_ = flushed_ = Offset(0);
  on_log_replaced_();
  rewound_chunks_ = chunks_in_flight_;
  if (context_.snapshots != nullptr) context_.snapshots->CancelWrite();
}

void CommitFeed::Applied(Offset end) {
  bytes_in_flight_ -= std::exchange(chunk_bytes_.front(), 0);
  std::rotate(chunk_bytes_.begin(), chunk_bytes_.begin() + 1, chunk_bytes_.end());
  if (replays_) EndReplay();
  if (rewound_chunks_ > 0) {
    --rewound_chunks_;
    --chunks_in_flight_;
    return;
  }
  if (!QUORATE_INVARIANT(chunks_in_flight_ > 0 && end > applied_end_, "applied=", end.value(),
                         " before=", applied_end_.value(), " chunks=", chunks_in_flight_)) {
    return;
  }
  applied_end_ = end;
  --chunks_in_flight_;
  apply_moved_at_ = context_.Now();
  proposals_.AppliedBelow(end);
  if (context_.dependencies.observer != nullptr) context_.dependencies.observer->OnApplied(end, /*loaded=*/false);
}

void CommitFeed::Reached(Offset end, bool is_inside_batch) {
  reached_ = end;
  if (!is_inside_batch) flushed_ = end;
  Progressed();
}

// ---- A stuck state machine (F-H02) -------------------------------------------------------------------

void CommitFeed::SetReadsLag(bool lag) {
  if (!SinkWorks()) Progressed();
  reads_lag_ = lag;
}

void CommitFeed::NoteTrial(TrialPace pace) {
  if (pace == trial_) return;
  if (!SinkWorks()) Progressed();
  trial_ = pace;
}

bool CommitFeed::SinkWorks() const {
  return OtherWorkLags() || chunks_in_flight_ > 0 || (loading_ && !context_.turns.Awaits(Work::kLoad));
}

absl::Duration CommitFeed::ApplyAge() const {
  return SinkWorks() ? context_.Now() - apply_moved_at_ : absl::ZeroDuration();
}

Instant CommitFeed::ApplyStallDeadline() const {
  const absl::Duration timeout = context_.options.timeouts.apply_stall;
  const bool counts = SinkWorks() && !apply_stalled_ && timeout > absl::ZeroDuration();
  return counts ? apply_moved_at_ + timeout : Instant::Infinite();
}

void CommitFeed::WatchApply() {
  const absl::Duration timeout = context_.options.timeouts.apply_stall;
  const bool stalled = timeout > absl::ZeroDuration() && ApplyAge() >= timeout;
  if (stalled == apply_stalled_) return;
  apply_stalled_ = stalled;
  context_.sink->ApplyStalled(stalled);
  // A halted node has stopped applying records anyway. So don't log the stall, and don't report it to the Raft core.
  if (!context_.fault.ok()) return;
  if (stalled) {
    context_.Log(LogLevel::kError, "quorum",
                 absl::StrCat("event=apply_stalled applied_end=", applied_end_.value(), " role=",
                              ToString(context_.core->role()), " cause=\"the state machine has not returned from ",
                              !Applying() ? "a read or a callback"
                              : loading_  ? "LoadSnapshot"
                                          : "Apply",
                              " for ", absl::FormatDuration(ApplyAge()),
                              "\" next=\"lets another voter lead, if possible, until the call returns\""));
  } else {
    context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=apply_goes_on applied_end=", applied_end_.value()));
  }
  context_.core->ApplyStalled(context_.Now(), stalled);
}

// ---- Continuing from a snapshot ----

void CommitFeed::Install(LogPosition snapshot) {
  ++feed_generation_;
  reading_committed_ = false;
  high_watermark_in_batch_ = kNoOffset;
  handed_out_ = snapshot.end;
  context_.snapshots->CancelWrite();
  snapshot_schedule_.Replaced(context_.Now());
  on_log_replaced_();
  load_ = snapshot;
  if (!loading_) LoadNewest();
}

// Loads the newest snapshot into the state machine. If a newer snapshot arrives during the load, that snapshot waits
// until the load has finished.
void CommitFeed::LoadNewest() {
  loading_ = true;
  if (context_.turns.Take(Work::kLoad, [this] { OpenNewest(); })) OpenNewest();
}

void CommitFeed::OpenNewest() {
  context_.turns.Resize(Work::kLoad, kSnapshotReaderBytes);
  apply_moved_at_ = context_.Now();
  const LogPosition id = *std::exchange(load_, std::nullopt);
  context_.snapshots->OpenRecords(id, [this, id](absl::StatusOr<std::unique_ptr<SnapshotFileReader>> records) {
    context_.RunUnlessStopped([this, id, records = std::move(records)]() mutable {
      if (!records.ok()) {
        // The snapshot couldn't be opened. If a newer snapshot has replaced it, load the newer snapshot. Otherwise
        // halt.
        return load_.has_value() ? LoadNewest() : context_.halt(records.status());
      }
      const SnapshotKind kind = (*records)->head().kind;
      if (kind != SnapshotKind::kWhole && context_.dependencies.disk_state_machine == nullptr) {
        return context_.halt(MakeError(
            Reason::kUnsupportedVersion, Outcome::kNotApplied,
            absl::StrCat(context_.snapshots->store()->NameOf(id),
                         " was made for a DiskStateMachine, and this node runs a plain StateMachine: convert it too")));
      }
      loads_checkpoint_ = kind == SnapshotKind::kCheckpoint;
      const int64_t append_time_ms = (*records)->head().append_time_ms;
      absl::Status taken = context_.sink->Load({id, append_time_ms, *std::move(records)});
      if (!taken.ok()) context_.halt(std::move(taken));
    });
  });
}

void CommitFeed::Loaded(LogPosition position) {
  if (context_.stopped) return;
  // I-23: the snapshot must not be older than the applied state. Otherwise readers would see stale data.
  if (!QUORATE_INVARIANT(position.end >= applied_end_, "loaded=", position.end.value(),
                         " applied=", applied_end_.value())) {
    return;
  }
  applied_end_ = position.end;
  apply_moved_at_ = context_.Now();
  if (context_.dependencies.observer != nullptr)
    context_.dependencies.observer->OnApplied(position.end, /*loaded=*/true);
  loading_ = false;
  context_.turns.End(Work::kLoad);
  if (loads_checkpoint_) context_.snapshots->Shrink(position);
  if (load_.has_value()) LoadNewest();
}

std::string CommitFeed::FeedText() const {
  return absl::StrCat("applied_end=", applied_end_.value(), " handed_out=", handed_out_.value(),
                      " chunks=", chunks_in_flight_);
}

}  // namespace quorate::quorum
