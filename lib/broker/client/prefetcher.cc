#include "broker/client/prefetcher.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "cluster/client/errors.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kPrefetchWait = absl::Seconds(5);  // how long one fetch waits for new records
// How long a fetch waits for an unknown topic. The topic may be so new that this node hasn't learned of it yet.
constexpr absl::Duration kMissingWait = absl::Milliseconds(500);
constexpr absl::Duration kLookupWait = absl::Seconds(2);
constexpr absl::Duration kTransientErrorBackoff = absl::Milliseconds(50);
constexpr absl::Duration kErrorBackoff = absl::Seconds(1);

std::string NameOf(const TopicPartition& partition) { return absl::StrCat(partition.topic, "-", partition.partition); }

absl::Status NotAssigned(const TopicPartition& partition) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat(NameOf(partition), " isn't assigned to this consumer"));
}

// Whether the position is ReadFrom::End or ReadFrom::Time. Such a position resolves to different offsets as the log
// grows.
bool DependsOnPresent(const std::optional<ReadFrom>& from) {
  return from.has_value() && (from->kind() == ReadFrom::Kind::kEnd || from->kind() == ReadFrom::Kind::kTime);
}

std::optional<Offset> OffsetOf(const std::optional<ReadFrom>& from) {
  if (!from.has_value() || from->kind() != ReadFrom::Kind::kOffset) return std::nullopt;
  return from->offset();
}

size_t BytesOf(const RawRecords& raw) {
  size_t bytes = 0;
  for (const BufferSlice& slice : raw.data.records) bytes += slice.size();
  return bytes;
}

}  // namespace

std::optional<ReadFrom> ResetOf(OffsetReset policy) {
  if (policy == OffsetReset::kError) return std::nullopt;
  return policy == OffsetReset::kEnd ? ReadFrom::End() : ReadFrom::Beginning();
}

// ---- Positions -----------------------------------------------------------------------------------------

Prefetcher::Assigned Prefetcher::StartLocked(const std::optional<NodeView>& view, const TopicPartition& partition,
                                             std::optional<ReadFrom> from) {
  // Treat a negative offset as "no position", and let the offset_reset policy choose a position. The application may
  // pass kNoOffset here, because Consumer::Committed returns it for a partition without a committed offset.
  if (from.has_value() && from->kind() == ReadFrom::Kind::kOffset && from->offset() < Offset(0)) {
    from = ResetOf(options_.offset_reset);
  }
  Assigned assigned;
  assigned.from = from;
  assigned.generation = ++last_generation_;
  if (!view.has_value()) return assigned;
  const std::optional<TopicInfo> topic = view->image->FindTopic(partition.topic);
  if (topic.has_value() && partition.partition < topic->partition_count) {
    assigned.topic = topic->id;
    assigned.awaited = view->serves_records && DependsOnPresent(from);
  } else if (from.has_value() && from->kind() == ReadFrom::Kind::kEnd) {
    // This node doesn't know the partition yet, so its log end can't be looked up until later. By then, producers may
    // have appended records that the consumer should see. So start at the current time instead of the log end.
    assigned.from = ReadFrom::Time(view->wall_time);
  }
  return assigned;
}

void Prefetcher::Assign(const Starts& starts) {
  const std::optional<NodeView> view = node_->View();
  const MutexLock lock(mutex_);
  assigned_.clear();
  for (const auto& [partition, from] : starts) assigned_[partition] = StartLocked(view, partition, from);
  changed_.NotifyAll();
}

absl::Status Prefetcher::Seek(const TopicPartition& partition, ReadFrom from) {
  const std::optional<NodeView> view = node_->View();
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return closed_;
    const auto found = assigned_.find(partition);
    if (found == assigned_.end()) return NotAssigned(partition);
    const bool paused = found->second.paused;
    found->second = StartLocked(view, partition, from);
    found->second.paused = paused;
    changed_.NotifyAll();
  }
  if (DependsOnPresent(from)) LookUpPositions();
  return absl::OkStatus();
}

void Prefetcher::LookUpPositions() {
  StartFetches(true);
  if (!node_->MayBlock()) return;
  const Instant until = SystemClock()->Now() + kLookupWait;
  const auto is_awaited = [](const auto& entry) { return entry.second.awaited; };
  const MutexLock lock(mutex_);
  while (std::any_of(assigned_.begin(), assigned_.end(), is_awaited)) {
    if (const absl::Duration left = until - SystemClock()->Now(); left > absl::ZeroDuration()) {
      changed_.WaitFor(mutex_, left);
    } else {
      for (auto& [partition, assigned] : assigned_) assigned.awaited = false;
    }
  }
}

absl::Status Prefetcher::SetPaused(const std::vector<TopicPartition>& partitions, bool paused) {
  const MutexLock lock(mutex_);
  if (!closed_.ok()) return closed_;
  for (const TopicPartition& partition : partitions) {
    if (!assigned_.contains(partition)) return NotAssigned(partition);
  }
  for (const TopicPartition& partition : partitions) assigned_[partition].paused = paused;
  changed_.NotifyAll();
  return absl::OkStatus();
}

bool Prefetcher::IsEmpty() {
  const MutexLock lock(mutex_);
  return assigned_.empty() && closed_.ok();
}

std::vector<TopicPartition> Prefetcher::Assignment() {
  std::vector<TopicPartition> partitions;
  const MutexLock lock(mutex_);
  for (const auto& [partition, assigned] : assigned_) partitions.push_back(partition);
  return partitions;
}

std::optional<Offset> Prefetcher::Position(const TopicPartition& partition) {
  const MutexLock lock(mutex_);
  const auto found = assigned_.find(partition);
  return found == assigned_.end() ? std::nullopt : OffsetOf(found->second.from);
}

EpochPositions Prefetcher::KnownPositions(LastPoll last_poll) {
  EpochPositions positions;
  const MutexLock lock(mutex_);
  for (const auto& [partition, assigned] : assigned_) {
    const bool omits = last_poll == LastPoll::kOmitted && assigned.unhandled.has_value();
    const std::optional<ReadFrom>& from = omits ? assigned.unhandled : assigned.from;
    if (OffsetOf(from).has_value()) positions.push_back({partition, from->offset(), from->leader_epoch()});
  }
  return positions;
}

void Prefetcher::OnPoll() {
  const MutexLock lock(mutex_);
  for (auto& [partition, assigned] : assigned_) assigned.unhandled.reset();
}

void Prefetcher::OnCommit(const EpochPositions& positions) {
  const MutexLock lock(mutex_);
  for (const auto& [partition, offset, epoch] : positions) {
    const auto found = assigned_.find(partition);
    if (found == assigned_.end()) continue;
    std::optional<ReadFrom>& unhandled = found->second.unhandled;
    if (unhandled.has_value() && offset > unhandled->offset()) unhandled = ReadFrom::At(offset, epoch);
  }
}

TopicIds Prefetcher::Topics() {
  const std::optional<NodeView> view = node_->View();
  TopicIds topics;
  if (!view.has_value()) return topics;
  const MutexLock lock(mutex_);
  for (const auto& [partition, assigned] : assigned_) {
    if (assigned.topic == TopicId()) continue;
    // If a topic was deleted and re-created, some of its partitions may still have positions in the old topic. In that
    // case, report the old topic's id. Offset commits carry this id, which prevents the consumer from committing the
    // old positions for the new topic.
    const auto [entry, is_new] = topics.try_emplace(partition.topic, assigned.topic);
    if (!is_new && !view->image->FindTopic(assigned.topic).has_value()) entry->second = assigned.topic;
  }
  return topics;
}

// ---- Fetching ------------------------------------------------------------------------------------------

Prefetcher::Assigned* Prefetcher::FindLocked(const TopicPartition& partition, uint64_t generation) {
  const auto found = assigned_.find(partition);
  return found == assigned_.end() || found->second.generation != generation ? nullptr : &found->second;
}

void Prefetcher::StartFetches(bool lookups_only) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  std::vector<std::pair<uint64_t, FetchParams>> fetches;
  {
    const MutexLock lock(mutex_);
    const size_t share = std::max<size_t>(options_.buffer_bytes / std::max<size_t>(assigned_.size(), 1), 1);
    const auto bytes = static_cast<int32_t>(std::min<size_t>(share, static_cast<size_t>(options_.partition_bytes)));
    for (auto& [partition, assigned] : assigned_) {
      const bool is_lookup = DependsOnPresent(assigned.from);
      if (assigned.fetching || *now < assigned.backoff_until) continue;
      if (!is_lookup && (lookups_only || assigned.paused)) continue;
      assigned.fetching = true;
      if (!assigned.from.has_value()) {
        assigned.ready.emplace(
            RecordError(wire::kOffsetOutOfRange, Outcome::kNotApplied,
                        absl::StrCat(NameOf(partition), " has no committed offset, and offset_reset is kError")));
        continue;
      }
      const bool resets = options_.offset_reset != OffsetReset::kError;
      fetches.emplace_back(assigned.generation,
                           FetchParams{partition, *assigned.from, bytes, kPrefetchWait, options_.read_committed,
                                       assigned.topic, resets, is_lookup, kMissingWait, resets});
    }
  }
  for (auto& [generation, params] : fetches) {
    const TopicPartition partition = params.partition;
    FetchPartition(node_, epochs_, std::move(params),
                   [self = shared_from_this(), partition, generation = generation](absl::StatusOr<RawRecords> raw) {
                     self->OnFetched(partition, generation, std::move(raw));
                   });
  }
}

void Prefetcher::OnFetched(const TopicPartition& partition, uint64_t generation, absl::StatusOr<RawRecords> raw) {
  const std::optional<NodeView> view = node_->View();
  const int16_t error = raw.ok() ? int16_t{0} : KafkaErrorOf(raw.status());
  const bool is_transient = view.has_value() && RetryConditionOfKafkaError(error) != RetryCondition::kNone &&
                            !IsMissing(*view, node_->id(), partition);
  const MutexLock lock(mutex_);
  Assigned* const assigned = FindLocked(partition, generation);
  if (assigned == nullptr) return;
  assigned->awaited = false;
  changed_.NotifyAll();
  if (raw.ok() && DependsOnPresent(assigned->from)) {
    assigned->from = ReadFrom::At(raw->from, raw->from_epoch);
    assigned->topic = raw->topic;
    epochs_->Note(partition, raw->topic, raw->from, raw->from_epoch);
  } else if (error == wire::kOffsetOutOfRange && options_.offset_reset != OffsetReset::kError) {
    assigned->from = ResetOf(options_.offset_reset);
  } else if (is_transient) {
    assigned->backoff_until = view->now + kTransientErrorBackoff;
  } else {
    assigned->ready = std::move(raw);
    return;
  }
  assigned->fetching = false;
}

absl::StatusOr<std::vector<Prefetcher::Readable>> Prefetcher::AwaitReadable(absl::Duration wait) {
  const Instant now = node_->Now().value_or(Instant());
  const MutexLock lock(mutex_);
  for (const auto& [partition, assigned] : assigned_) {
    if (assigned.paused) continue;
    if (assigned.ready.has_value() || assigned.decoded.has_value()) wait = absl::ZeroDuration();
    if (!assigned.fetching) wait = std::min(wait, assigned.backoff_until - now);
  }
  if (closed_.ok() && !interrupted_ && wait > absl::ZeroDuration()) changed_.WaitFor(mutex_, wait);
  if (!closed_.ok()) return closed_;
  // If Interrupt() cut the wait short, return nothing, because a rebalance may be about to revoke these partitions.
  std::vector<Readable> readable;
  if (std::exchange(interrupted_, false) && wait > absl::ZeroDuration()) return readable;
  Assigned* failed = nullptr;
  bool has_records = false;
  for (auto& [partition, assigned] : assigned_) {
    if (assigned.paused) continue;
    has_records |= assigned.has_records();
    if (!assigned.ready.has_value()) continue;
    // If several partitions have errors, let them take turns: report the partition whose backoff ended first.
    if (!assigned.ready->ok() && (failed == nullptr || assigned.backoff_until < failed->backoff_until)) {
      failed = &assigned;
    }
  }
  records_first_ = failed != nullptr && !(has_records && records_first_);
  if (records_first_) {
    const absl::Status error = std::exchange(failed->ready, std::nullopt)->status();
    failed->fetching = false;
    failed->backoff_until = now + kErrorBackoff;
    return error;
  }
  // A fetch response may exceed its size limit, because the broker always returns at least one whole batch. The
  // responses may therefore add up to more than buffer_bytes. Leave the responses that don't fit for the next Take.
  size_t bytes = 0;
  auto next = assigned_.lower_bound(std::exchange(first_to_take_, {}));
  for (size_t i = 0; i < assigned_.size(); ++i, ++next) {
    if (next == assigned_.end()) next = assigned_.begin();
    auto& [partition, assigned] = *next;
    if (assigned.paused || !assigned.has_records()) continue;
    bytes += assigned.decoded.has_value() ? assigned.decoded->bytes : BytesOf(**assigned.ready);
    if (bytes > options_.buffer_bytes && !readable.empty()) {
      first_to_take_ = partition;
      break;
    }
    readable.push_back({partition, assigned.generation});
  }
  return readable;
}

void Prefetcher::Decode(const Readable& readable) {
  RelockableLock lock(mutex_);
  Assigned* assigned = FindLocked(readable.partition, readable.generation);
  if (assigned == nullptr || !assigned->ready.has_value() || !assigned->ready->ok()) return;
  // `fetching` stays set until the last record is taken.
  const RawRecords raw = **std::exchange(assigned->ready, std::nullopt);
  lock.Unlock();
  std::vector<EpochSpan> spans;
  absl::StatusOr<FetchedRecords> records = DecodeRecords(raw, &spans);
  if (records.ok() && records->records.size() > options_.max_poll_records) {
    // Each Poll gets a copy of this list, which has an entry for each compressed batch.
    records->memory = {std::make_shared<const decltype(records->memory)>(std::move(records->memory))};
  }
  lock.Lock();
  assigned = FindLocked(readable.partition, readable.generation);
  if (assigned == nullptr) return;
  changed_.NotifyAll();
  if (!records.ok()) {
    assigned->ready.emplace(records.status());  // the next Take returns the error
    return;
  }
  assigned->from = ReadFrom::At(raw.from, raw.from_epoch);
  assigned->topic = raw.topic;
  assigned->decoded = Decoded{*std::move(records), 0, BytesOf(raw), std::move(spans)};
}

FetchedRecords Prefetcher::Cut(const TopicPartition& partition, Assigned* assigned, size_t count) {
  Decoded& decoded = *assigned->decoded;
  std::vector<ConsumerRecord>& records = decoded.fetched.records;
  const auto first = records.begin() + static_cast<ptrdiff_t>(decoded.returned);
  FetchedRecords cut;
  const bool is_rest = count >= records.size() - decoded.returned;
  if (is_rest) {
    records.erase(records.begin(), first);
    cut = std::move(decoded.fetched);
  } else {
    const auto end = first + static_cast<ptrdiff_t>(count);
    cut.records.assign(std::make_move_iterator(first), std::make_move_iterator(end));
    cut.next = end->offset;
    cut.leader_epoch = EpochIn(decoded.spans, cut.next);
    cut.high_watermark = decoded.fetched.high_watermark;
    cut.memory = decoded.fetched.memory;
    decoded.returned += count;
  }
  if (!cut.records.empty() && !assigned->unhandled.has_value()) {
    const Offset begin = cut.records.front().offset;
    assigned->unhandled = ReadFrom::At(begin, EpochIn(decoded.spans, begin));
  }
  assigned->from = ReadFrom::At(cut.next, cut.leader_epoch);
  // Note only what the application gets. It may still commit an offset that the rest of the response has reused.
  epochs_->Note(partition, assigned->topic, decoded.spans, cut.next);
  if (is_rest) {
    assigned->decoded.reset();
    assigned->fetching = false;
  }
  return cut;
}

absl::StatusOr<Consumer::Polled> Prefetcher::Take(absl::Duration wait) {
  StartFetches(false);
  absl::StatusOr<std::vector<Readable>> readable = AwaitReadable(wait);
  if (!readable.ok()) return readable.status();
  Consumer::Polled polled;
  size_t room = options_.max_poll_records;
  for (const Readable& each : *readable) {
    if (room > 0) Decode(each);
    const MutexLock lock(mutex_);
    Assigned* const assigned = FindLocked(each.partition, each.generation);
    if (assigned == nullptr) continue;
    if (room > 0 && assigned->decoded.has_value()) {
      FetchedRecords cut = Cut(each.partition, assigned, room);
      room -= cut.records.size();
      if (!cut.records.empty()) polled.emplace_back(each.partition, std::move(cut));
      changed_.NotifyAll();
    }
    if (room == 0 && assigned->has_records()) {
      first_to_take_ = each.partition;
      break;
    }
  }
  StartFetches(false);
  return polled;
}

void Prefetcher::Interrupt() {
  const MutexLock lock(mutex_);
  interrupted_ = true;
  changed_.NotifyAll();
}

void Prefetcher::Close(const absl::Status& cause) {
  const MutexLock lock(mutex_);
  closed_.Update(cause);
  assigned_.clear();
  changed_.NotifyAll();
}

}  // namespace quorate::client
