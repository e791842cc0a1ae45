#include "node/consumer_core.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "node/record_errors.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

constexpr absl::Duration kLateReadMax =
    absl::Seconds(35);                                  // beyond a read's wait, because its lookups may take a while
constexpr absl::Duration kPollWait = absl::Seconds(5);  // of one read for Poll, which is then repeated
constexpr absl::Duration kShortBackoff = absl::Milliseconds(50);
constexpr absl::Duration kErrorBackoff = absl::Seconds(1);

std::string NameOf(const TopicPartition& partition) { return absl::StrCat(partition.topic, "-", partition.partition); }

}  // namespace

ConsumerCore::ConsumerCore(std::shared_ptr<RecordAccess> access, ConsumerOptions options)
    : access_(std::move(access)),
      options_(options),
      calls_(std::make_shared<ConsumerCalls>(access_)),
      offsets_(std::make_shared<ConsumerOffsets>(access_, options_, calls_)) {}

// ---- One read ------------------------------------------------------------------------------------------

void ConsumerCore::Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, Consumer::ReadDone done) {
  const auto told = std::make_shared<Consumer::ReadDone>(std::move(done));
  const uint64_t id = calls_->Expect(options.wait_max + kLateReadMax, [told](absl::Status why) {
    if (*told) std::move (*told)(std::move(why));
  });
  if (id == 0) return;
  PartitionRead::Begin(access_, {partition, from, options.bytes_max, options.wait_max, options_.read_committed},
                       [calls = calls_, id, told](absl::StatusOr<RawRecords> raw) {
                         calls->Finish(id, [told, raw = std::move(raw)]() mutable {
                           if (!*told) return;
                           std::move (*told)(raw.ok() ? Unpack(*raw) : raw.status());
                         });
                       });
}

// ---- Several partitions --------------------------------------------------------------------------------

absl::Status ConsumerCore::Assign(std::vector<TopicPartition> partitions, ReadFrom from) {
  for (const TopicPartition& partition : partitions) {
    if (partition.topic.empty() || partition.partition < 0) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       absl::StrCat(NameOf(partition), ": a topic has a name, and its partitions are counted from 0"));
    }
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!ended_.ok()) return ended_;
  assigned_.clear();
  ++last_round_;
  for (TopicPartition& partition : partitions) {
    Assigned& assigned = assigned_[std::move(partition)];
    assigned.from = from;
    assigned.round = last_round_;
  }
  changed_.notify_all();
  return absl::OkStatus();
}

absl::Status ConsumerCore::Seek(const TopicPartition& partition, ReadFrom from) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!ended_.ok()) return ended_;
  const auto found = assigned_.find(partition);
  if (found == assigned_.end()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(NameOf(partition), " isn't assigned to this consumer"));
  }
  found->second = Assigned();
  found->second.from = from;
  found->second.round = ++last_round_;
  changed_.notify_all();
  return absl::OkStatus();
}

std::optional<Offset> ConsumerCore::Position(const TopicPartition& partition) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = assigned_.find(partition);
  if (found == assigned_.end() || found->second.from.kind() != ReadFrom::Kind::kOffset) return std::nullopt;
  return found->second.from.offset();
}

void ConsumerCore::ReadAhead() {
  const std::optional<Instant> now = calls_->Now();
  if (!now.has_value()) return;
  std::vector<std::pair<uint64_t, PartitionRead::Question>> requests;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!ended_.ok()) return;
    const size_t share = std::max<size_t>(options_.buffer_bytes / std::max<size_t>(assigned_.size(), 1), 1);
    const auto bytes = static_cast<int32_t>(std::min<size_t>(share, static_cast<size_t>(options_.partition_bytes)));
    for (auto& [partition, assigned] : assigned_) {
      if (assigned.requested || *now < assigned.paused_until) continue;
      assigned.requested = true;
      requests.emplace_back(
          assigned.round, PartitionRead::Question{partition, assigned.from, bytes, kPollWait, options_.read_committed});
    }
  }
  for (auto& [round, request] : requests) {
    const TopicPartition partition = request.partition;
    PartitionRead::Begin(access_, std::move(request),
                         [self = shared_from_this(), partition, round = round](absl::StatusOr<RawRecords> raw) {
                           self->OnReady(partition, round, std::move(raw));
                         });
  }
}

void ConsumerCore::OnReady(const TopicPartition& partition, uint64_t round, absl::StatusOr<RawRecords> raw) {
  if (!raw.ok()) {
    const int16_t error = KafkaErrorOf(raw.status());
    if (error == wire::kOffsetOutOfRange && options_.offset_reset != OffsetReset::kError) {
      const bool to_end = options_.offset_reset == OffsetReset::kEnd;
      return GoOn(partition, round, to_end ? ReadFrom::End() : ReadFrom::Beginning(), absl::ZeroDuration());
    }
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = assigned_.find(partition);
  if (found == assigned_.end() || found->second.round != round) return;
  found->second.ready = std::move(raw);
  changed_.notify_all();
}

void ConsumerCore::GoOn(const TopicPartition& partition, uint64_t round, ReadFrom from, absl::Duration backoff) {
  const std::optional<Instant> now = calls_->Now();
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = assigned_.find(partition);
  if (found == assigned_.end() || found->second.round != round || !now.has_value()) return;
  found->second.from = from;
  found->second.requested = false;
  found->second.ready.reset();
  found->second.paused_until = *now + backoff;
  changed_.notify_all();
}

absl::StatusOr<ConsumerCore::AssignedMap> ConsumerCore::Take(Instant until) {
  const auto is_ready = [](const AssignedMap::value_type& entry) { return entry.second.ready.has_value(); };
  AssignedMap taken;
  std::unique_lock<std::mutex> lock(mutex_);
  if (ended_.ok() && assigned_.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "Poll needs partitions: call Assign first");
  }
  if (ended_.ok() && std::none_of(assigned_.begin(), assigned_.end(), is_ready)) {
    // A partition without a read in flight is backing off, or has just been given another position.
    const bool all_requested = std::all_of(assigned_.begin(), assigned_.end(),
                                           [](const AssignedMap::value_type& entry) { return entry.second.requested; });
    const absl::Duration left = std::max(until - SystemClock()->Now(), absl::ZeroDuration());
    changed_.wait_for(lock, absl::ToChronoNanoseconds(all_requested ? left : std::min(left, kShortBackoff)));
  }
  if (!ended_.ok()) return ended_;
  for (auto& [partition, assigned] : assigned_) {
    if (assigned.ready.has_value() && assigned.ready->ok()) {
      taken.emplace(partition, assigned);
      assigned.ready.reset();  // `asked` stays set, so that no read starts before the position is known
    }
  }
  if (!taken.empty()) return taken;
  const auto failed = std::find_if(assigned_.begin(), assigned_.end(), is_ready);
  if (failed != assigned_.end()) taken.insert(*failed);
  return taken;
}

absl::StatusOr<Consumer::Polled> ConsumerCore::Poll(absl::Duration timeout) {
  // A blocking call waits in real time.
  const Instant until = SystemClock()->Now() + std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24));
  Consumer::Polled polled;
  absl::Status failed;
  while (true) {
    ReadAhead();
    absl::StatusOr<AssignedMap> taken = Take(until);
    if (!taken.ok()) return taken.status();
    for (auto& [partition, assigned] : *taken) {
      absl::StatusOr<FetchedRecords> records =
          assigned.ready->ok() ? Unpack(**assigned.ready) : absl::StatusOr<FetchedRecords>(assigned.ready->status());
      if (!records.ok()) {
        const bool passes_by = RetryConditionOfKafkaError(KafkaErrorOf(records.status())) != RetryCondition::kNone;
        GoOn(partition, assigned.round, assigned.from, passes_by ? kShortBackoff : kErrorBackoff);
        if (!passes_by) failed = records.status();
        continue;
      }
      GoOn(partition, assigned.round, ReadFrom::At(records->next), absl::ZeroDuration());
      if (!records->records.empty()) polled.emplace_back(partition, *std::move(records));
    }
    if (!polled.empty()) break;
    // An error is returned only when there are no records to return.
    if (!failed.ok()) return failed;
    if (SystemClock()->Now() >= until) break;
  }
  ReadAhead();
  return polled;
}

// ---- The end -------------------------------------------------------------------------------------------

void ConsumerCore::End(const absl::Status& why) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (ended_.ok()) ended_ = why;
    assigned_.clear();
    changed_.notify_all();
  }
  calls_->End(why);
  offsets_->End();
}

}  // namespace quorate::node
