// The implementation of Producer. It chooses each record's partition, and passes the record to the BatchSender. If the
// metadata doesn't list a record's topic or partition yet, the record is held here until the partition appears.
//
//   Send → held (the partition isn't known yet) → waiting (in a batch) → in flight → its callback
#include "quorate/producer.h"

#include <zlib.h>

#include <algorithm>
#include <deque>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/xoshiro.h"
#include "broker/client/batch_sender.h"
#include "broker/client/local_node.h"
#include "broker/client/transaction_manager.h"
#include "broker/client/unreported_failure.h"
#include "cluster/client/errors.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

// How long to wait for an unknown topic when auto-creation is off. The topic may just have been created through another
// node.
constexpr absl::Duration kUnknownTopicWait = absl::Seconds(5);
constexpr absl::Duration kHeldCheckInterval = absl::Milliseconds(10);
// Each record uses this many bytes of buffer_bytes in addition to its content. They cover the record's encoding
// overhead, its callback and other bookkeeping.
constexpr size_t kRecordOverhead = 96;
// While a sender is blocked, it checks at this interval whether the buffer has space or the producer has been closed.
constexpr absl::Duration kSpaceCheckInterval = absl::Milliseconds(10);
// Send() queues an error callback for each record that it refuses. If this many error callbacks are already queued,
// Send() first waits for up to kRefusalDelay. The wait limits the memory that the callbacks use.
constexpr size_t kQueuedRefusalsMax = 4096;
constexpr absl::Duration kRefusalDelay = absl::Milliseconds(1);
// Each Flush wraps the pending callbacks once more. If the Flush times out, its wrappers stay until the callbacks have
// run. This limit on such abandoned flushes bounds the wrappers' memory, and the stack that running them needs.
constexpr size_t kAbandonedFlushesMax = 16;
// Topic::held groups the held records by partition index. This special index is for records whose topic isn't known
// yet.
constexpr int32_t kWholeTopic = -1;

// ---- Partitioning --------------------------------------------------------------------------------------

int32_t PartitionByCrc32(absl::string_view key, int32_t partitions) {
  const uLong crc = crc32_z(0, reinterpret_cast<const Bytef*>(key.data()), key.size());
  return static_cast<int32_t>(crc % static_cast<uLong>(partitions));
}

// Chooses the partition for records without a key. It keeps choosing the same partition for a while, so that the
// records share a batch. It then switches to a random partition (KIP-794).
class StickyPartitioner {
 public:
  int32_t Next(const MetadataImage& image, const TopicInfo& topic, size_t record_bytes, Random* random) {
    if (partition_ < 0 || partition_ >= topic.partition_count || bytes_ >= kBytesPerPartition) {
      // Prefer partitions that have a leader.
      std::vector<int32_t> led;
      image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& info) {
        if (info.leader != kNoNode) led.push_back(id.partition);
        return true;
      });
      partition_ = led.empty() ? static_cast<int32_t>(random->Below(static_cast<uint64_t>(topic.partition_count)))
                               : led[random->Below(led.size())];
      bytes_ = 0;
    }
    bytes_ += record_bytes;
    return partition_;
  }

 private:
  static constexpr size_t kBytesPerPartition = 16 << 10;  // batch.size of Kafka's producer

  int32_t partition_ = -1;
  size_t bytes_ = 0;  // bytes sent to the current partition so far
};

// ---- Records -------------------------------------------------------------------------------------------

size_t SizeOf(const std::optional<absl::string_view>& bytes) { return bytes.has_value() ? bytes->size() : 0; }

size_t ChargeOf(const ProducerRecord& record) {
  size_t bytes = kRecordOverhead + SizeOf(record.key) + SizeOf(record.value);
  for (const RecordHeader& header : record.headers) bytes += 16 + header.key.size() + SizeOf(header.value);
  return bytes;
}

// A time before 1970 becomes -1, Kafka's "no timestamp". The upper limit keeps timestamp deltas from overflowing.
int64_t MillisOf(absl::Time time) { return std::clamp<int64_t>(absl::ToUnixMillis(time), -1, INT64_MAX - 1); }

std::optional<std::string> Owned(const std::optional<absl::string_view>& bytes) {
  return bytes.has_value() ? std::make_optional<std::string>(*bytes) : std::nullopt;
}

std::optional<absl::string_view> Borrowed(const std::optional<std::string>& bytes) {
  return bytes.has_value() ? std::make_optional<absl::string_view>(*bytes) : std::nullopt;
}

// One call to Flush. The call and its pending callbacks own this state together.
struct FlushState {
  std::promise<void> done;
  std::shared_ptr<BufferBudget> charged_to;  // set if the call has timed out

  ~FlushState() {
    if (charged_to != nullptr) charged_to->Release(1);
  }
};

class ProducerCore final : public LocalNode::Client, public std::enable_shared_from_this<ProducerCore> {
 public:
  ProducerCore(std::shared_ptr<LocalNode> node, const ProducerOptions& options)
      : node_(std::move(node)),
        options_(options),
        callbacks_(std::make_shared<CallbackQueue<Delivery>>(node_)),
        sender_(std::make_shared<BatchSender>(node_, options, callbacks_)),
        transactions_(options.transactional_id.empty()
                          ? nullptr
                          : std::make_shared<TransactionManager>(node_, options, sender_, callbacks_, unreported_)),
        full_(MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                        absl::StrCat("the buffer is full (buffer_bytes is ", options.buffer_bytes,
                                     "): records are sent faster than they complete"))),
        random_(node_->DrawSeed()) {}

  void Send(const ProducerRecord& record, Producer::Done done);
  // TrySend and SendOrWait take ownership of `*done` only if they return OK. On an error, `*done` is unchanged.
  absl::Status TrySend(const ProducerRecord& record, Producer::Done* done);
  absl::Status SendOrWait(const ProducerRecord& record, Producer::Done* done, absl::Duration timeout);
  absl::Status Flush(absl::Duration timeout);
  // Returns the TransactionManager. If the producer has no transactional id, passes an error to `*done` and returns
  // null.
  TransactionManager* TransactionsFor(Producer::TransactionDone* done);
  void FinishWrites(const std::shared_ptr<void>& token) override;
  void Close(const absl::Status& cause) override;
  // Runs the remaining callbacks. Call Close first. No callback runs after Drain returns.
  void Drain() { callbacks_->Drain(); }

 private:
  using Turn = BatchSender::Turn;

  // A record that waits until its topic or partition appears in the metadata.
  struct HeldRecord {
    std::optional<int32_t> partition;
    std::optional<std::string> key;
    std::optional<std::string> value;
    std::vector<std::pair<std::string, std::optional<std::string>>> headers;
    int64_t timestamp = 0;
    size_t bytes = 0;
    Instant deadline;
    Producer::Done done;
  };
  struct HeldQueue {
    std::deque<HeldRecord> records;
    // The time at which the records stop waiting for their topic or partition; nullopt before the first check.
    std::optional<Instant> unknown_until;
    std::string last_cause;  // why the last attempt to create the topic has failed
  };
  struct Topic {
    std::optional<TopicInfo> info;
    bool is_of_application = false;
    Offset info_as_of = kNoOffset;  // the metadata offset at which `info` was looked up
    StickyPartitioner sticky;
    std::map<int32_t, BatchSender::PartitionPtr> partitions;
    std::map<int32_t, HeldQueue> held;  // keyed by partition index or kWholeTopic; empty queues are erased
    bool checks_held = false;           // RetryHeld is scheduled
  };

  [[nodiscard]] absl::Status CheckRecordLocked(const ProducerRecord& record, size_t bytes) const
      QUORATE_REQUIRES(mutex_);
  // The last step that may refuse a record. Unless it does, it charges the buffer, and `*done` is then never null.
  absl::Status AdmitLocked(size_t bytes, Producer::Done* done) QUORATE_REQUIRES(mutex_);
  // Repeats TrySend while the buffer is full.
  absl::Status AwaitRoom(const ProducerRecord& record, Producer::Done* done, absl::Duration timeout);
  int32_t ChooseLocked(const MetadataImage& image, const TopicInfo& info, Topic* state,
                       std::optional<int32_t> partition, std::optional<absl::string_view> key, size_t bytes)
      QUORATE_REQUIRES(mutex_);
  const BatchSender::PartitionPtr& PartitionLocked(absl::string_view topic, Topic* state, int32_t partition)
      QUORATE_REQUIRES(mutex_);
  // Passes held records to the BatchSender if their partitions now exist.
  std::vector<Turn> ReleaseHeldLocked(const MetadataImage& image, const TopicInfo& info, Topic* state)
      QUORATE_REQUIRES(mutex_);
  void RetryHeld(const std::string& topic);
  [[nodiscard]] absl::Status CheckHeld(const NodeView& view, const std::string& topic, HeldQueue* queue,
                                       bool* create) const;
  void FailHeldLocked(HeldQueue* queue, const absl::Status& cause) QUORATE_REQUIRES(mutex_);
  void OnTopicCreated(const std::string& topic, const absl::Status& status);
  // Holds `token` until the callbacks of all earlier records have run.
  void HoldUntilFlushed(const std::shared_ptr<void>& token) QUORATE_EXCLUDES(mutex_);
  [[nodiscard]] bool IsInCallback() const { return callbacks_->RunsHere() || node_->IsInApplication(); }

  const std::shared_ptr<LocalNode> node_;
  const ProducerOptions options_;
  const std::shared_ptr<UnreportedFailure> unreported_ = std::make_shared<UnreportedFailure>();
  const std::shared_ptr<CallbackQueue<Delivery>> callbacks_;
  const std::shared_ptr<BatchSender> sender_;
  const std::shared_ptr<TransactionManager> transactions_;  // null without a transactional id
  const absl::Status full_;                    // the "buffer is full" error, built once to save allocations
  BufferBudget refusals_{kQueuedRefusalsMax};  // counts the queued callbacks of refused records
  // Counts the abandoned flushes. It is shared, because a flush can finish after a callback has destroyed this core.
  const std::shared_ptr<BufferBudget> abandoned_ = std::make_shared<BufferBudget>(kAbandonedFlushesMax);

  Mutex mutex_;                                     // lock it before the BatchSender's mutex
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);  // OK until the producer is closed
  std::map<std::string, Topic, std::less<>> topics_ QUORATE_GUARDED_BY(mutex_);
  Xoshiro random_ QUORATE_GUARDED_BY(mutex_);
};

absl::Status ProducerCore::CheckRecordLocked(const ProducerRecord& record, size_t bytes) const {
  if (!closed_.ok()) return closed_;
  if (record.partition.value_or(0) < 0) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("partition ", *record.partition, ": the partition must not be negative"));
  }
  if (bytes > options_.buffer_bytes) {
    return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                     absl::StrCat("the record takes ", bytes, " bytes, and buffer_bytes is ", options_.buffer_bytes));
  }
  return sender_->budget().Fits(bytes) ? absl::OkStatus() : full_;
}

absl::Status ProducerCore::AdmitLocked(size_t bytes, Producer::Done* done) {
  if (absl::Status refused = transactions_ == nullptr ? absl::OkStatus() : transactions_->Admit(done); !refused.ok()) {
    return refused;
  }
  // A plain pointer is enough, because the producer runs all callbacks before its end.
  if (*done == nullptr) {
    *done = [unreported = unreported_.get()](const absl::StatusOr<RecordPosition>& result) {
      unreported->Note(result.status());
    };
  }
  sender_->budget().Charge(bytes);
  return absl::OkStatus();
}

void ProducerCore::Send(const ProducerRecord& record, Producer::Done done) {
  absl::Status refused = TrySend(record, &done);
  if (refused == full_ && node_->MayBlock() && !IsInCallback()) {
    refused = AwaitRoom(record, &done, options_.delivery_timeout);
  }
  if (refused.ok()) return;
  if (done == nullptr) unreported_->Note(refused);
  if (transactions_ != nullptr) transactions_->OnRecordLost(refused);
  if (done == nullptr) return;
  // If many error callbacks are queued, slow the caller down. Wait only briefly, because the caller may hold a lock
  // that a callback needs.
  if (!refusals_.Fits(1) && node_->MayBlock() && !IsInCallback()) refusals_.AwaitSpace(1, kRefusalDelay);
  refusals_.Charge(1);
  callbacks_->Add(Delivery{std::move(done), std::move(refused), &refusals_, 1});
}

absl::Status ProducerCore::SendOrWait(const ProducerRecord& record, Producer::Done* done, absl::Duration timeout) {
  absl::Status status = TrySend(record, done);
  if (status.ok() || status != full_ || timeout <= absl::ZeroDuration() || IsInCallback()) return status;
  return AwaitRoom(record, done, timeout);
}

absl::Status ProducerCore::AwaitRoom(const ProducerRecord& record, Producer::Done* done, absl::Duration timeout) {
  absl::Status status = full_;
  const Instant until = SystemClock()->Now() + std::min(timeout, absl::Hours(24));
  for (Instant now = SystemClock()->Now(); status == full_ && now < until; now = SystemClock()->Now()) {
    sender_->budget().AwaitSpace(ChargeOf(record), std::min(until - now, kSpaceCheckInterval));
    status = TrySend(record, done);
  }
  return status;
}

absl::Status ProducerCore::TrySend(const ProducerRecord& record, Producer::Done* done) {
  const size_t bytes = ChargeOf(record);
  Turn turn;
  {
    const MutexLock lock(mutex_);  // Close waits for this lock, so the node's clock() and image() stay valid
    if (absl::Status refused = CheckRecordLocked(record, bytes); !refused.ok()) return refused;
    const int64_t timestamp = MillisOf(record.timestamp.has_value() ? *record.timestamp : node_->clock().WallNow());
    const auto deadline = [this] { return node_->clock().Now() + options_.delivery_timeout; };
    auto known = topics_.find(record.topic);
    if (known == topics_.end()) known = topics_.try_emplace(std::string(record.topic)).first;
    Topic& state = known->second;
    const MetadataImagePtr image = node_->image();
    if (std::exchange(state.info_as_of, image->provenance().end) != image->provenance().end) {
      state.info = image->FindTopic(record.topic);
      state.is_of_application = state.info.has_value() && image->KindOf(state.info->id) != TopicKind::kRecords;
      if (state.info.has_value()) state.info->name = known->first;  // point to the map's key, which outlives `image`
    }
    if (state.is_of_application) return NoRecordsIn(record.topic);
    if (absl::Status refused = AdmitLocked(bytes, done); !refused.ok()) return refused;
    const std::optional<TopicInfo>& info = state.info;
    // To keep the order, a record queues behind any held records that may go to the same partition.
    const int32_t partition = info.has_value() && !state.held.contains(kWholeTopic)
                                  ? ChooseLocked(*image, *info, &state, record.partition, record.key, bytes)
                                  : kWholeTopic;
    if (partition == kWholeTopic || partition >= info->partition_count || state.held.contains(partition)) {
      std::deque<HeldRecord>& held = state.held[partition].records;
      held.push_back({record.partition,
                      Owned(record.key),
                      Owned(record.value),
                      {},
                      timestamp,
                      bytes,
                      deadline(),
                      std::move(*done)});
      for (const RecordHeader& header : record.headers) {
        held.back().headers.emplace_back(std::string(header.key), Owned(header.value));
      }
      if (!std::exchange(state.checks_held, true)) {
        node_->Post([self = shared_from_this(), topic = known->first] { self->RetryHeld(topic); });
      }
      return absl::OkStatus();
    }
    wire::NewRecord encoded{timestamp, record.key, record.value, {}};
    for (const RecordHeader& header : record.headers) encoded.headers.emplace_back(header.key, header.value);
    turn =
        sender_->Append(PartitionLocked(record.topic, &state, partition), encoded, bytes, deadline, std::move(*done));
  }
  if (turn.partition != nullptr) sender_->Send(turn);
  return absl::OkStatus();
}

int32_t ProducerCore::ChooseLocked(const MetadataImage& image, const TopicInfo& info, Topic* state,
                                   std::optional<int32_t> partition, std::optional<absl::string_view> key,
                                   size_t bytes) {
  if (partition.has_value()) return *partition;
  if (key.has_value() && options_.partitioner == Partitioner::kMurmur2)
    return PartitionOfKey(*key, info.partition_count);
  if (key.has_value() && !key->empty()) return PartitionByCrc32(*key, info.partition_count);
  return state->sticky.Next(image, info, bytes, &random_);
}

const BatchSender::PartitionPtr& ProducerCore::PartitionLocked(absl::string_view topic, Topic* state,
                                                               int32_t partition) {
  BatchSender::PartitionPtr& target = state->partitions[partition];
  if (target == nullptr) target = sender_->AddPartition(topic, partition);
  return target;
}

// ---- Records whose partition isn't known ---------------------------------------------------------------

std::vector<ProducerCore::Turn> ProducerCore::ReleaseHeldLocked(const MetadataImage& image, const TopicInfo& info,
                                                                Topic* state) {
  if (auto waited = state->held.extract(kWholeTopic); !waited.empty()) {
    for (HeldRecord& held : waited.mapped().records) {
      const int32_t partition = ChooseLocked(image, info, state, held.partition, Borrowed(held.key), held.bytes);
      state->held[partition].records.push_back(std::move(held));
    }
  }
  std::vector<Turn> turns;
  auto queue = state->held.begin();
  for (; queue != state->held.end() && queue->first < info.partition_count; queue = state->held.erase(queue)) {
    const BatchSender::PartitionPtr& target = PartitionLocked(info.name, state, queue->first);
    for (HeldRecord& held : queue->second.records) {
      wire::NewRecord record{held.timestamp, Borrowed(held.key), Borrowed(held.value), {}};
      for (const auto& [key, value] : held.headers) record.headers.emplace_back(key, Borrowed(value));
      Turn turn = sender_->Append(
          target, record, held.bytes, [&held] { return held.deadline; }, std::move(held.done));
      if (turn.partition != nullptr) turns.push_back(std::move(turn));
    }
  }
  return turns;
}

void ProducerCore::RetryHeld(const std::string& topic) {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;
  std::vector<Turn> turns;
  bool create = false;
  {
    const MutexLock lock(mutex_);
    Topic& state = topics_[topic];
    if (const std::optional<TopicInfo> info = view->image->FindTopic(topic)) {
      turns = ReleaseHeldLocked(*view->image, *info, &state);
    }
    for (auto queue = state.held.begin(); queue != state.held.end();) {
      // Auto-create only a missing topic, not a topic that merely lacks the partition.
      const absl::Status failed =
          CheckHeld(*view, topic, &queue->second, queue->first == kWholeTopic ? &create : nullptr);
      if (!failed.ok()) FailHeldLocked(&queue->second, failed);
      queue = failed.ok() ? std::next(queue) : state.held.erase(queue);
    }
    state.checks_held = !state.held.empty();
    if (state.checks_held) {
      node_->PostAfter(kHeldCheckInterval, [self = shared_from_this(), topic] { self->RetryHeld(topic); });
    } else if (state.partitions.empty()) {
      topics_.erase(topic);
    }
  }
  if (create) {
    node_->CreateTopic(
        topic, [self = shared_from_this(), topic](const absl::Status& status) { self->OnTopicCreated(topic, status); });
  }
  callbacks_->Schedule();
  for (const Turn& turn : turns) sender_->Send(turn);
}

// Decides whether the held records in `queue` should keep waiting. Returns OK if so, or else the error to fail them
// with. Sets `*create` if the caller must create the topic. To disable auto-creation, pass null for `create`.
absl::Status ProducerCore::CheckHeld(const NodeView& view, const std::string& topic, HeldQueue* queue,
                                     bool* create) const {
  const std::optional<TopicInfo> info = view.image->FindTopic(topic);
  // Just after this broker has started, it is still fenced, and its metadata may lack an existing topic. Keep waiting
  // during that time. Don't create the topic yet either, because the creation fails if all brokers are still fenced.
  const BrokerInfo* const broker = view.image->FindBroker(node_->id());
  const bool knows_cluster = info.has_value() || (view.serves_records && broker != nullptr && !broker->fenced);
  const bool is_late = view.now >= queue->records.front().deadline;
  if (is_late && !info.has_value()) {
    const absl::string_view because = queue->last_cause.empty() ? "" : "; the last cause: ";
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     knows_cluster
                         ? absl::StrCat("the topic ", topic, " couldn't be created in time", because, queue->last_cause)
                         : std::string("the node didn't join its cluster in time"));
  }
  if (!knows_cluster) return absl::OkStatus();
  if (!info.has_value() && node_->AwaitsTopic(topic)) {
    queue->last_cause = "it is declared, or in quorate.auto.create.topics.excluded, and so isn't created automatically";
    return absl::OkStatus();
  }
  if (!queue->unknown_until.has_value()) {
    const bool creates = create != nullptr && node_->auto_creates_topics();
    if (creates) *create = true;
    queue->unknown_until = creates ? Instant::Infinite() : view.now + kUnknownTopicWait;
  }
  if (!is_late && view.now < *queue->unknown_until) return absl::OkStatus();
  return MakeKafkaError(wire::kUnknownTopicOrPartition,
                        info.has_value() ? absl::StrCat("the topic ", topic, " has only ", info->partition_count,
                                                        " partitions, counted from 0")
                                         : absl::StrCat("there is no topic ", topic));
}

// The caller must erase the queue afterwards.
void ProducerCore::FailHeldLocked(HeldQueue* queue, const absl::Status& cause) {
  for (HeldRecord& record : queue->records) {
    callbacks_->Push({std::move(record.done), cause, &sender_->budget(), record.bytes});
  }
}

void ProducerCore::OnTopicCreated(const std::string& topic, const absl::Status& status) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  {
    const MutexLock lock(mutex_);
    const auto state = topics_.find(topic);
    if (state == topics_.end() || !state->second.held.contains(kWholeTopic)) return;
    HeldQueue& queue = state->second.held[kWholeTopic];
    if (status.ok() || KafkaErrorOf(status) == wire::kTopicAlreadyExists) {
      queue.unknown_until = *now + kUnknownTopicWait;
    } else if (IsRetriable(status)) {
      queue.last_cause = std::string(status.message());
      queue.unknown_until.reset();  // makes CheckHeld retry the creation
    } else {
      FailHeldLocked(&queue, status);
      state->second.held.erase(kWholeTopic);
    }
  }
  callbacks_->Schedule();
}

// ---- Flush and Close -----------------------------------------------------------------------------------

void ProducerCore::HoldUntilFlushed(const std::shared_ptr<void>& token) {
  const auto attach_token = [&token](Producer::Done* done) {
    *done = [token, done = std::move(*done)](absl::StatusOr<RecordPosition> result) mutable {
      if (done) std::move(done)(std::move(result));
    };
  };
  {
    const MutexLock lock(mutex_);
    for (auto& [name, topic] : topics_) {
      for (auto& [partition, queue] : topic.held) {
        for (HeldRecord& held : queue.records) attach_token(&held.done);
      }
    }
    // A partition's callbacks run in order, so it is enough to wait for each partition's last callback.
    sender_->ForEachLastCallback(attach_token);
  }
  Producer::Done marker;
  attach_token(&marker);
  callbacks_->Push(Delivery{std::move(marker), RecordPosition()});  // also wait for callbacks that are already queued
  callbacks_->Schedule();
}

void ProducerCore::FinishWrites(const std::shared_ptr<void>& token) {
  if (transactions_ != nullptr) transactions_->Stop(token);
  HoldUntilFlushed(token);
}

absl::Status ProducerCore::Flush(absl::Duration timeout) {
  if (IsInCallback()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "Flush must not be called from a callback, because it would deadlock");
  }
  const Instant until = SystemClock()->Now() + std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24));
  const uint64_t begun = unreported_->BeginFlush();
  const auto timed_out = [timeout] {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                     absl::StrCat("records are still in flight after ", absl::FormatDuration(timeout)));
  };
  // This flush needs the records of the abandoned flushes too, so it can wait for those flushes first.
  while (!abandoned_->Fits(1)) {
    const absl::Duration left = until - SystemClock()->Now();
    if (left <= absl::ZeroDuration()) return timed_out();
    abandoned_->AwaitSpace(1, left);
  }
  // Attach a reference to `token` to every pending callback. Once all these callbacks have run, the token is destroyed,
  // and its deleter wakes this thread.
  auto flushed = std::make_shared<FlushState>();
  std::future<void> future = flushed->done.get_future();
  std::shared_ptr<void> token(nullptr, [flushed](void*) { flushed->done.set_value(); });
  HoldUntilFlushed(token);
  token.reset();
  const std::future_status waited = future.wait_for(absl::ToChronoNanoseconds(until - SystemClock()->Now()));
  if (waited == std::future_status::ready) return unreported_->EndFlush(begun);
  abandoned_->Charge(1);
  flushed->charged_to = abandoned_;
  return timed_out();
}

void ProducerCore::Close(const absl::Status& cause) {
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return;
    closed_ = cause;
    sender_->Close(cause);
    for (auto& [name, topic] : topics_) {
      for (auto& [partition, queue] : topic.held) FailHeldLocked(&queue, cause);
    }
    topics_.clear();
    if (transactions_ != nullptr) transactions_->Close(cause);
  }
  callbacks_->Schedule();
}

TransactionManager* ProducerCore::TransactionsFor(Producer::TransactionDone* done) {
  if (transactions_ != nullptr) return transactions_.get();
  absl::Status refused = MakeError(Reason::kRefused, Outcome::kNotApplied, "the producer has no transactional_id");
  if (*done == nullptr) {
    unreported_->Note(refused);
    return nullptr;
  }
  callbacks_->Add({[done = std::move(*done)](const absl::StatusOr<RecordPosition>& result) mutable {
                     std::move(done)(result.status());
                   },
                   std::move(refused)});
  return nullptr;
}

// The Producer object that the application owns. The ProducerCore may outlive it, because timers and pending requests
// also hold references to the core.
class ProducerHandle final : public Producer {
 public:
  explicit ProducerHandle(std::shared_ptr<ProducerCore> core) : core_(std::move(core)) {}
  ~ProducerHandle() override {
    core_->Close(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the producer was destroyed"));
    core_->Drain();
  }
  void Send(const ProducerRecord& record, Done done) override { core_->Send(record, std::move(done)); }
  absl::Status Flush(absl::Duration timeout) override { return core_->Flush(timeout); }
  void BeginTransaction(TransactionDone done) override {
    if (TransactionManager* manager = core_->TransactionsFor(&done)) manager->Begin(std::move(done));
  }
  void CommitTransaction(TransactionOffsets offsets, TransactionDone done) override {
    if (TransactionManager* manager = core_->TransactionsFor(&done))
      manager->End(true, std::move(offsets), std::move(done));
  }
  void AbortTransaction(TransactionDone done) override {
    if (TransactionManager* manager = core_->TransactionsFor(&done)) manager->End(false, {}, std::move(done));
  }
  absl::Status SendOrWait(const ProducerRecord& record, Done&& done, absl::Duration timeout) override {
    return core_->SendOrWait(record, &done, timeout);
  }

 private:
  const std::shared_ptr<ProducerCore> core_;
};

absl::Status CheckOptions(const ProducerOptions& options) {
  std::string problems;
  if (options.acks != Acks::kNone && options.acks != Acks::kLeader && options.acks != Acks::kAll) {
    absl::StrAppend(&problems, "\nacks: must be kNone, kLeader or kAll");
  }
  if (options.compression < RecordCompression::kNone || options.compression > RecordCompression::kZstd) {
    absl::StrAppend(&problems, "\ncompression: must be kNone, kGzip, kSnappy, kLz4 or kZstd");
  }
  if (options.partitioner != Partitioner::kMurmur2 && options.partitioner != Partitioner::kCrc32) {
    absl::StrAppend(&problems, "\npartitioner: must be kMurmur2 or kCrc32");
  }
  if (options.delivery_timeout <= absl::ZeroDuration() || options.delivery_timeout > absl::Hours(24)) {
    absl::StrAppend(&problems, "\ndelivery_timeout: must be positive and at most 24 h");
  }
  if (options.buffer_bytes == 0 || options.batch_bytes == 0 || options.batch_bytes > INT32_MAX / 2) {
    absl::StrAppend(&problems, "\nbuffer_bytes, batch_bytes: must be at least 1, and batch_bytes below 1 GiB");
  }
  if (!options.transactional_id.empty() && (options.acks != Acks::kAll || !options.idempotence)) {
    absl::StrAppend(&problems, "\ntransactional_id: needs acks kAll and idempotence");
  }
  if (options.transaction_timeout < absl::Milliseconds(1) ||
      options.transaction_timeout > absl::Milliseconds(INT32_MAX)) {
    absl::StrAppend(&problems, "\ntransaction_timeout: must be between 1 ms and 24 days");
  }
  if (problems.empty()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("invalid producer options:", problems));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Producer>> NewProducer(std::shared_ptr<LocalNode> node, const ProducerOptions& options) {
  if (absl::Status invalid = CheckOptions(options); !invalid.ok()) return invalid;
  if (node == nullptr) return NoBroker();
  auto core = std::make_shared<ProducerCore>(node, options);
  if (absl::Status registered = node->Register(core); !registered.ok()) return registered;
  return std::make_unique<ProducerHandle>(std::move(core));
}

}  // namespace quorate::client
