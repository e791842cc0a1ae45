// The implementation of Consumer. Read is one fetch whose response is decoded on the thread for application code. For
// Poll, each assigned partition is prefetched, one response at a time. The next fetch begins when the previous response
// is taken, so it runs while the application works. The polling thread decodes the records.
//
//   fetching → ready → taken → fetching …
#include "quorate/consumer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "client/consumer_offsets.h"
#include "client/errors.h"
#include "client/local_node.h"
#include "client/partition_fetch.h"
#include "client/pending_calls.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

constexpr absl::Duration kReadGrace = absl::Seconds(35);  // beyond a read's wait, because its lookups may take a while
constexpr absl::Duration kPrefetchWait = absl::Seconds(5);  // of one fetch for Poll, which is then repeated
constexpr absl::Duration kTransientErrorBackoff = absl::Milliseconds(50);
constexpr absl::Duration kErrorBackoff = absl::Seconds(1);

std::string NameOf(const TopicPartition& partition) { return absl::StrCat(partition.topic, "-", partition.partition); }

class ConsumerCore final : public LocalNode::Client, public std::enable_shared_from_this<ConsumerCore> {
 public:
  ConsumerCore(std::shared_ptr<LocalNode> node, ConsumerOptions options)
      : node_(std::move(node)),
        options_(std::move(options)),
        calls_(std::make_shared<PendingCalls>(node_)),
        offsets_(std::make_shared<ConsumerOffsets>(node_, options_, calls_)) {}

  void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, Consumer::ReadDone done);
  absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from);
  absl::Status Seek(const TopicPartition& partition, ReadFrom from);
  std::optional<Offset> Position(const TopicPartition& partition);
  absl::StatusOr<Consumer::Polled> Poll(absl::Duration timeout);
  ConsumerOffsets& offsets() { return *offsets_; }
  void Close(const absl::Status& cause) override;
  // After Close: no callback runs from here on.
  void Drain() { calls_->Drain(); }

 private:
  // A partition that Poll reads.
  struct Assigned {
    ReadFrom from = ReadFrom::Beginning();  // the next fetch
    uint64_t generation = 0;  // changes with Assign and Seek; responses of earlier generations are dropped
    bool fetching = false;    // until the response is taken
    std::optional<absl::StatusOr<RawRecords>> ready;  // an error is passed to the application
    Instant backoff_until;
  };
  using Assignment = std::map<TopicPartition, Assigned>;

  void Prefetch();
  void OnFetched(const TopicPartition& partition, uint64_t generation, absl::StatusOr<RawRecords> raw);
  // Waits for results and takes them: records, or else one error. `until` is real time.
  absl::StatusOr<Assignment> TakeReady(Instant until);
  void ContinueAt(const TopicPartition& partition, uint64_t generation, ReadFrom from, absl::Duration backoff);

  const std::shared_ptr<LocalNode> node_;
  const ConsumerOptions options_;
  const std::shared_ptr<PendingCalls> calls_;
  const std::shared_ptr<ConsumerOffsets> offsets_;

  Mutex mutex_;
  CondVar changed_;                                 // a response is ready, or the consumer was closed
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);  // OK until the consumer is closed
  Assignment assigned_ QUORATE_GUARDED_BY(mutex_);
  uint64_t last_generation_ QUORATE_GUARDED_BY(mutex_) = 0;
};

void ConsumerCore::Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, Consumer::ReadDone done) {
  const auto callback = std::make_shared<Consumer::ReadDone>(std::move(done));
  const uint64_t id = calls_->Add(options.wait_max + kReadGrace, [callback](absl::Status cause) {
    if (*callback) std::move (*callback)(std::move(cause));
  });
  if (id == 0) return;
  FetchPartition(node_, {partition, from, options.bytes_max, options.wait_max, options_.read_committed},
                 [calls = calls_, id, callback](absl::StatusOr<RawRecords> raw) {
                   calls->Complete(id, [callback, raw = std::move(raw)]() mutable {
                     if (*callback) std::move (*callback)(raw.ok() ? DecodeRecords(*raw) : raw.status());
                   });
                 });
}

absl::Status ConsumerCore::Assign(std::vector<TopicPartition> partitions, ReadFrom from) {
  for (const TopicPartition& partition : partitions) {
    if (partition.topic.empty() || partition.partition < 0) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       absl::StrCat(NameOf(partition), ": a topic has a name, and its partitions are counted from 0"));
    }
  }
  const MutexLock lock(mutex_);
  if (!closed_.ok()) return closed_;
  assigned_.clear();
  ++last_generation_;
  for (TopicPartition& partition : partitions) {
    Assigned& assigned = assigned_[std::move(partition)];
    assigned.from = from;
    assigned.generation = last_generation_;
  }
  changed_.NotifyAll();
  return absl::OkStatus();
}

absl::Status ConsumerCore::Seek(const TopicPartition& partition, ReadFrom from) {
  const MutexLock lock(mutex_);
  if (!closed_.ok()) return closed_;
  const auto found = assigned_.find(partition);
  if (found == assigned_.end()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(NameOf(partition), " isn't assigned to this consumer"));
  }
  found->second = Assigned();
  found->second.from = from;
  found->second.generation = ++last_generation_;
  changed_.NotifyAll();
  return absl::OkStatus();
}

std::optional<Offset> ConsumerCore::Position(const TopicPartition& partition) {
  const MutexLock lock(mutex_);
  const auto found = assigned_.find(partition);
  if (found == assigned_.end() || found->second.from.kind() != ReadFrom::Kind::kOffset) return std::nullopt;
  return found->second.from.offset();
}

void ConsumerCore::Prefetch() {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  std::vector<std::pair<uint64_t, FetchParams>> fetches;
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return;
    const size_t share = std::max<size_t>(options_.buffer_bytes / std::max<size_t>(assigned_.size(), 1), 1);
    const auto bytes = static_cast<int32_t>(std::min<size_t>(share, static_cast<size_t>(options_.partition_bytes)));
    for (auto& [partition, assigned] : assigned_) {
      if (assigned.fetching || *now < assigned.backoff_until) continue;
      assigned.fetching = true;
      fetches.emplace_back(assigned.generation,
                           FetchParams{partition, assigned.from, bytes, kPrefetchWait, options_.read_committed});
    }
  }
  for (auto& [generation, params] : fetches) {
    const TopicPartition partition = params.partition;
    FetchPartition(node_, std::move(params),
                   [self = shared_from_this(), partition, generation = generation](absl::StatusOr<RawRecords> raw) {
                     self->OnFetched(partition, generation, std::move(raw));
                   });
  }
}

void ConsumerCore::OnFetched(const TopicPartition& partition, uint64_t generation, absl::StatusOr<RawRecords> raw) {
  if (!raw.ok() && KafkaErrorOf(raw.status()) == wire::kOffsetOutOfRange &&
      options_.offset_reset != OffsetReset::kError) {
    const bool to_end = options_.offset_reset == OffsetReset::kEnd;
    return ContinueAt(partition, generation, to_end ? ReadFrom::End() : ReadFrom::Beginning(), absl::ZeroDuration());
  }
  const MutexLock lock(mutex_);
  const auto found = assigned_.find(partition);
  if (found == assigned_.end() || found->second.generation != generation) return;
  found->second.ready = std::move(raw);
  changed_.NotifyAll();
}

void ConsumerCore::ContinueAt(const TopicPartition& partition, uint64_t generation, ReadFrom from,
                              absl::Duration backoff) {
  const std::optional<Instant> now = node_->Now();
  const MutexLock lock(mutex_);
  const auto found = assigned_.find(partition);
  if (found == assigned_.end() || found->second.generation != generation || !now.has_value()) return;
  found->second.from = from;
  found->second.fetching = false;
  found->second.ready.reset();
  found->second.backoff_until = *now + backoff;
  changed_.NotifyAll();
}

absl::StatusOr<ConsumerCore::Assignment> ConsumerCore::TakeReady(Instant until) {
  const auto is_ready = [](const Assignment::value_type& entry) { return entry.second.ready.has_value(); };
  Assignment taken;
  const MutexLock lock(mutex_);
  if (closed_.ok() && assigned_.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "Poll needs partitions: call Assign first");
  }
  if (closed_.ok() && std::none_of(assigned_.begin(), assigned_.end(), is_ready)) {
    // A partition without a fetch in flight is backing off, or has just been given another position.
    const bool all_fetching = std::all_of(assigned_.begin(), assigned_.end(),
                                          [](const Assignment::value_type& entry) { return entry.second.fetching; });
    const absl::Duration left = std::max(until - SystemClock()->Now(), absl::ZeroDuration());
    changed_.WaitFor(mutex_, all_fetching ? left : std::min(left, kTransientErrorBackoff));
  }
  if (!closed_.ok()) return closed_;
  for (auto& [partition, assigned] : assigned_) {
    if (assigned.ready.has_value() && assigned.ready->ok()) {
      taken.emplace(partition, assigned);
      assigned.ready.reset();  // `fetching` stays set, so that no fetch starts before the position is known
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
    Prefetch();
    absl::StatusOr<Assignment> taken = TakeReady(until);
    if (!taken.ok()) return taken.status();
    for (auto& [partition, assigned] : *taken) {
      absl::StatusOr<FetchedRecords> records = assigned.ready->ok()
                                                   ? DecodeRecords(**assigned.ready)
                                                   : absl::StatusOr<FetchedRecords>(assigned.ready->status());
      if (!records.ok()) {
        const bool is_transient = RetryConditionOfKafkaError(KafkaErrorOf(records.status())) != RetryCondition::kNone;
        ContinueAt(partition, assigned.generation, assigned.from,
                   is_transient ? kTransientErrorBackoff : kErrorBackoff);
        if (!is_transient) failed = records.status();
        continue;
      }
      ContinueAt(partition, assigned.generation, ReadFrom::At(records->next), absl::ZeroDuration());
      if (!records->records.empty()) polled.emplace_back(partition, *std::move(records));
    }
    if (!polled.empty()) break;
    // An error is returned only when there are no records to return.
    if (!failed.ok()) return failed;
    if (SystemClock()->Now() >= until) break;
  }
  Prefetch();
  return polled;
}

void ConsumerCore::Close(const absl::Status& cause) {
  {
    const MutexLock lock(mutex_);
    closed_.Update(cause);
    assigned_.clear();
    changed_.NotifyAll();
  }
  calls_->Close(cause);
  offsets_->Close();
}

// The application owns the handle. Fetches in flight keep the core alive.
class ConsumerHandle final : public Consumer {
 public:
  explicit ConsumerHandle(std::shared_ptr<ConsumerCore> core) : core_(std::move(core)) {}
  ~ConsumerHandle() override {
    core_->Close(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the consumer was destroyed"));
    core_->Drain();
  }
  void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, ReadDone done) override {
    core_->Read(partition, from, options, std::move(done));
  }
  absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from) override {
    return core_->Assign(std::move(partitions), from);
  }
  absl::Status Seek(const TopicPartition& partition, ReadFrom from) override { return core_->Seek(partition, from); }
  [[nodiscard]] std::optional<Offset> Position(const TopicPartition& partition) const override {
    return core_->Position(partition);
  }
  absl::StatusOr<Polled> Poll(absl::Duration timeout) override { return core_->Poll(timeout); }
  void Commit(Positions positions, CommitDone done) override {
    core_->offsets().Commit(std::move(positions), std::move(done));
  }
  void Committed(std::vector<TopicPartition> partitions, CommittedDone done) override {
    core_->offsets().Committed(partitions, std::move(done));
  }

 private:
  const std::shared_ptr<ConsumerCore> core_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Consumer>> NewConsumer(std::shared_ptr<LocalNode> node, const ConsumerOptions& options) {
  if (options.partition_bytes < 1 || options.buffer_bytes < 1) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a consumer's options: partition_bytes and buffer_bytes are at least 1");
  }
  if (node == nullptr) return NoBroker();
  auto core = std::make_shared<ConsumerCore>(node, options);
  if (absl::Status registered = node->Register(core); !registered.ok()) return registered;
  return std::make_unique<ConsumerHandle>(std::move(core));
}

}  // namespace quorate::client
