// The implementation of Producer. It chooses each record's partition, and passes the record to the BatchSender. A
// record whose topic the metadata lacks is held here until the topic is known.
//
//   Send → held (the topic isn't known yet) → waiting (in a batch) → in flight → its callback
#include "quorate/producer.h"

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
#include "client/batch_sender.h"
#include "client/errors.h"
#include "client/local_node.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

// How long to wait for a topic that the metadata lacks and that isn't auto-created. It may have been created a moment
// ago, through another node.
constexpr absl::Duration kUnknownTopicWait = absl::Seconds(5);
constexpr absl::Duration kHeldCheckInterval = absl::Milliseconds(10);
// The charge per record besides its bytes: lengths, deltas, its callback, and their bookkeeping.
constexpr size_t kRecordOverhead = 96;

// ---- Partitions are chosen as by Kafka's clients, so that one key has one partition, whichever client sends it ----

uint32_t ByteAt(absl::string_view bytes, size_t at) { return static_cast<unsigned char>(bytes[at]); }

// Kafka's variant, with its seed.
uint32_t Murmur2(absl::string_view bytes) {
  constexpr uint32_t kSeed = 0x9747b28c;
  constexpr uint32_t kFactor = 0x5bd1e995;
  constexpr int kShift = 24;
  uint32_t hash = kSeed ^ static_cast<uint32_t>(bytes.size());
  size_t at = 0;
  for (; bytes.size() - at >= 4; at += 4) {
    uint32_t word =
        ByteAt(bytes, at) | ByteAt(bytes, at + 1) << 8 | ByteAt(bytes, at + 2) << 16 | ByteAt(bytes, at + 3) << 24;
    word *= kFactor;
    word ^= word >> kShift;
    word *= kFactor;
    hash = (hash * kFactor) ^ word;
  }
  const size_t left = bytes.size() - at;
  if (left > 0) {
    for (size_t i = left; i-- > 0;) hash ^= ByteAt(bytes, at + i) << (8 * i);
    hash *= kFactor;
  }
  hash ^= hash >> 13;
  hash *= kFactor;
  return hash ^ hash >> 15;
}

int32_t PartitionOfKey(absl::string_view key, int32_t partitions) {
  return static_cast<int32_t>((Murmur2(key) & 0x7fffffff) % static_cast<uint32_t>(partitions));
}

// Records without a key stick to one partition for a while, so that they share a batch, then move to another (KIP-794).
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
  size_t bytes_ = 0;  // sent to the current partition so far
};

// ---- Records -------------------------------------------------------------------------------------------

size_t SizeOf(const std::optional<absl::string_view>& bytes) { return bytes.has_value() ? bytes->size() : 0; }

size_t ChargeOf(const ProducerRecord& record) {
  size_t bytes = kRecordOverhead + SizeOf(record.key) + SizeOf(record.value);
  for (const RecordHeader& header : record.headers) bytes += 16 + header.key.size() + SizeOf(header.value);
  return bytes;
}

std::optional<std::string> Owned(const std::optional<absl::string_view>& bytes) {
  return bytes.has_value() ? std::make_optional<std::string>(*bytes) : std::nullopt;
}

std::optional<absl::string_view> Borrowed(const std::optional<std::string>& bytes) {
  return bytes.has_value() ? std::make_optional<absl::string_view>(*bytes) : std::nullopt;
}

class ProducerCore final : public LocalNode::Client, public std::enable_shared_from_this<ProducerCore> {
 public:
  ProducerCore(std::shared_ptr<LocalNode> node, const ProducerOptions& options)
      : node_(std::move(node)),
        options_(options),
        callbacks_(std::make_shared<CallbackQueue<Delivery>>(node_)),
        sender_(std::make_shared<BatchSender>(node_, options, callbacks_)),
        random_(node_->DrawSeed()) {}

  void Send(const ProducerRecord& record, Producer::Done done);
  absl::Status Flush(absl::Duration timeout);
  void Close(const absl::Status& cause) override;
  // After Close: no callback runs from here on.
  void Drain() { callbacks_->Drain(); }

 private:
  using Turn = BatchSender::Turn;

  // A record whose partition can't be chosen yet.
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
  struct Topic {
    StickyPartitioner sticky;
    std::map<int32_t, BatchSender::PartitionPtr> partitions;
    std::deque<HeldRecord> held;
    // How long the held records wait for their topic or partition; nullopt before the first check.
    std::optional<Instant> unknown_until;
  };

  absl::Status AdmitLocked(const ProducerRecord& record, size_t bytes, bool node_runs) QUORATE_REQUIRES(mutex_);
  // Nullopt: the metadata doesn't have the partition yet, and `done` is untouched.
  std::optional<Turn> AppendLocked(const MetadataImage& image, absl::string_view topic,
                                   std::optional<int32_t> partition, const wire::NewRecord& record, size_t bytes,
                                   Instant deadline, Producer::Done* done) QUORATE_REQUIRES(mutex_);
  void HoldLocked(const ProducerRecord& record, int64_t timestamp, size_t bytes, Instant deadline, Producer::Done done)
      QUORATE_REQUIRES(mutex_);
  void RetryHeld(const std::string& topic);
  [[nodiscard]] absl::Status CheckHeld(const NodeView& view, const std::string& topic, Topic* state,
                                       bool* create) const;
  void FailHeldLocked(Topic* state, const absl::Status& cause) QUORATE_REQUIRES(mutex_);
  void OnTopicCreated(const std::string& topic, const absl::Status& status);

  const std::shared_ptr<LocalNode> node_;
  const ProducerOptions options_;
  const std::shared_ptr<CallbackQueue<Delivery>> callbacks_;
  const std::shared_ptr<BatchSender> sender_;

  Mutex mutex_;                                     // taken before the sender's
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);  // OK until the producer is closed
  std::map<std::string, Topic, std::less<>> topics_ QUORATE_GUARDED_BY(mutex_);
  Xoshiro random_ QUORATE_GUARDED_BY(mutex_);
};

absl::Status ProducerCore::AdmitLocked(const ProducerRecord& record, size_t bytes, bool node_runs) {
  if (!closed_.ok()) return closed_;
  if (!node_runs) return NodeStopped();
  if (record.partition.value_or(0) < 0) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("partition ", *record.partition, ": they are counted from 0"));
  }
  return sender_->Reserve(bytes);
}

void ProducerCore::Send(const ProducerRecord& record, Producer::Done done) {
  const std::optional<NodeView> view = node_->View();
  const size_t bytes = ChargeOf(record);
  absl::Status refused;
  std::optional<Turn> turn;
  {
    const MutexLock lock(mutex_);
    refused = AdmitLocked(record, bytes, view.has_value());
    if (refused.ok()) {
      const int64_t timestamp = absl::ToUnixMillis(record.timestamp.value_or(view->wall_time));
      const Instant deadline = view->now + options_.delivery_timeout;
      wire::NewRecord encoded{timestamp, record.key, record.value, {}};
      for (const RecordHeader& header : record.headers) encoded.headers.emplace_back(header.key, header.value);
      const auto known = topics_.find(absl::string_view(record.topic));
      // If earlier records of the topic are held, this one must queue behind them.
      if (known == topics_.end() || known->second.held.empty()) {
        turn = AppendLocked(*view->image, record.topic, record.partition, encoded, bytes, deadline, &done);
      }
      if (!turn.has_value()) return HoldLocked(record, timestamp, bytes, deadline, std::move(done));
    }
  }
  if (!refused.ok()) return callbacks_->Add(Delivery{std::move(done), std::move(refused)});
  sender_->Send(*turn);
}

std::optional<ProducerCore::Turn> ProducerCore::AppendLocked(const MetadataImage& image, absl::string_view topic,
                                                             std::optional<int32_t> partition,
                                                             const wire::NewRecord& record, size_t bytes,
                                                             Instant deadline, Producer::Done* done) {
  const std::optional<TopicInfo> info = image.FindTopic(topic);
  if (!info.has_value() || partition.value_or(0) >= info->partition_count) return std::nullopt;
  auto known = topics_.find(topic);
  if (known == topics_.end()) known = topics_.try_emplace(std::string(topic)).first;
  Topic& state = known->second;
  if (!partition.has_value()) {
    partition = record.key.has_value() ? PartitionOfKey(*record.key, info->partition_count)
                                       : state.sticky.Next(image, *info, bytes, &random_);
  }
  BatchSender::PartitionPtr& target = state.partitions[*partition];
  if (target == nullptr) target = sender_->AddPartition(topic, *partition);
  return sender_->Append(target, record, bytes, deadline, std::move(*done));
}

// ---- Records whose topic isn't known -------------------------------------------------------------------

void ProducerCore::HoldLocked(const ProducerRecord& record, int64_t timestamp, size_t bytes, Instant deadline,
                              Producer::Done done) {
  std::string topic(record.topic);
  std::deque<HeldRecord>& all = topics_[topic].held;
  all.push_back(
      {record.partition, Owned(record.key), Owned(record.value), {}, timestamp, bytes, deadline, std::move(done)});
  for (const RecordHeader& header : record.headers) {
    all.back().headers.emplace_back(std::string(header.key), Owned(header.value));
  }
  if (all.size() == 1) node_->Post([self = shared_from_this(), topic = std::move(topic)] { self->RetryHeld(topic); });
}

void ProducerCore::RetryHeld(const std::string& topic) {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return;
  std::vector<Turn> turns;
  bool create = false;
  {
    const MutexLock lock(mutex_);
    Topic& state = topics_[topic];
    while (!state.held.empty()) {
      HeldRecord& first = state.held.front();
      wire::NewRecord record{first.timestamp, Borrowed(first.key), Borrowed(first.value), {}};
      for (const auto& [key, value] : first.headers) record.headers.emplace_back(key, Borrowed(value));
      const std::optional<Turn> turn =
          AppendLocked(*view->image, topic, first.partition, record, first.bytes, first.deadline, &first.done);
      if (!turn.has_value()) break;
      turns.push_back(*turn);
      state.held.pop_front();
    }
    if (state.held.empty()) {
      state.unknown_until.reset();
    } else if (const absl::Status failed = CheckHeld(*view, topic, &state, &create); !failed.ok()) {
      FailHeldLocked(&state, failed);
    } else {
      node_->PostAfter(kHeldCheckInterval, [self = shared_from_this(), topic] { self->RetryHeld(topic); });
    }
  }
  if (create) {
    node_->CreateTopic(
        topic, [self = shared_from_this(), topic](const absl::Status& status) { self->OnTopicCreated(topic, status); });
  }
  callbacks_->Schedule();
  for (const Turn& turn : turns) sender_->Send(turn);
}

// OK while the records should keep waiting. Sets `create` if the caller must have the topic created.
absl::Status ProducerCore::CheckHeld(const NodeView& view, const std::string& topic, Topic* state, bool* create) const {
  const std::optional<TopicInfo> info = view.image->FindTopic(topic);
  const bool knows_cluster = view.image->provenance().end > Offset(0);
  if (view.now >= state->held.front().deadline) {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     knows_cluster ? absl::StrCat("the topic ", topic, " couldn't be created in time")
                                   : std::string("the node didn't join its cluster in time"));
  }
  if (!knows_cluster) return absl::OkStatus();
  if (!state->unknown_until.has_value()) {
    *create = !info.has_value() && node_->auto_creates_topics();
    state->unknown_until = *create ? Instant::Infinite() : view.now + kUnknownTopicWait;
  }
  if (view.now < *state->unknown_until) return absl::OkStatus();
  return MakeKafkaError(wire::kUnknownTopicOrPartition,
                        info.has_value() ? absl::StrCat("the topic ", topic, " has only ", info->partition_count,
                                                        " partitions, counted from 0")
                                         : absl::StrCat("there is no topic ", topic));
}

void ProducerCore::FailHeldLocked(Topic* state, const absl::Status& cause) {
  for (HeldRecord& record : state->held) {
    sender_->Release(record.bytes);
    callbacks_->Push({std::move(record.done), cause});
  }
  state->held.clear();
  state->unknown_until.reset();
}

void ProducerCore::OnTopicCreated(const std::string& topic, const absl::Status& status) {
  const std::optional<Instant> now = node_->Now();
  if (!now.has_value()) return;
  {
    const MutexLock lock(mutex_);
    Topic& state = topics_[topic];
    if (state.held.empty()) return;
    if (status.ok() || KafkaErrorOf(status) == wire::kTopicAlreadyExists) {
      state.unknown_until = *now + kUnknownTopicWait;
    } else if (IsRetriable(status)) {
      state.unknown_until.reset();  // the creation is retried
    } else {
      FailHeldLocked(&state, status);
    }
  }
  callbacks_->Schedule();
}

// ---- Flush and Close -----------------------------------------------------------------------------------

absl::Status ProducerCore::Flush(absl::Duration timeout) {
  if (callbacks_->RunsHere() || node_->IsInApplication()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "Flush was called by a callback, and would wait for that to return");
  }
  // The last callbacks that Flush waits for share a token. Releasing its last reference wakes this thread.
  auto flushed = std::make_shared<std::promise<void>>();
  std::future<void> future = flushed->get_future();
  std::shared_ptr<void> token(nullptr, [flushed](void*) { flushed->set_value(); });
  const auto attach_token = [&token](Producer::Done* done) {
    *done = [token, done = std::move(*done)](absl::StatusOr<RecordPosition> result) mutable {
      if (done) std::move(done)(std::move(result));
    };
  };
  {
    const MutexLock lock(mutex_);
    for (auto& [name, topic] : topics_) {
      for (HeldRecord& held : topic.held) attach_token(&held.done);
    }
    // A partition's callbacks run in order, so its last one is enough.
    sender_->ForEachLastCallback(attach_token);
  }
  Producer::Done marker;
  attach_token(&marker);
  callbacks_->Add(Delivery{std::move(marker), RecordPosition()});  // after the callbacks that are already due
  token.reset();
  if (future.wait_for(absl::ToChronoMilliseconds(std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24)))) ==
      std::future_status::ready) {
    return absl::OkStatus();
  }
  return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                   absl::StrCat("records are still in flight after ", absl::FormatDuration(timeout)));
}

void ProducerCore::Close(const absl::Status& cause) {
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return;
    closed_ = cause;
    sender_->Close(cause);
    for (auto& [name, topic] : topics_) FailHeldLocked(&topic, cause);
    topics_.clear();
  }
  callbacks_->Schedule();
}

// The application owns the handle. Timers and requests in flight keep the core alive.
class ProducerHandle final : public Producer {
 public:
  explicit ProducerHandle(std::shared_ptr<ProducerCore> core) : core_(std::move(core)) {}
  ~ProducerHandle() override {
    core_->Close(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the producer was destroyed"));
    core_->Drain();
  }
  void Send(const ProducerRecord& record, Done done) override { core_->Send(record, std::move(done)); }
  absl::Status Flush(absl::Duration timeout) override { return core_->Flush(timeout); }

 private:
  const std::shared_ptr<ProducerCore> core_;
};

absl::Status CheckOptions(const ProducerOptions& options) {
  std::string problems;
  if (options.acks != Acks::kNone && options.acks != Acks::kLeader && options.acks != Acks::kAll) {
    absl::StrAppend(&problems, "\nacks: kNone, kLeader or kAll");
  }
  if (options.compression < RecordCompression::kNone || options.compression > RecordCompression::kZstd) {
    absl::StrAppend(&problems, "\ncompression: kNone, kGzip, kSnappy, kLz4 or kZstd");
  }
  if (options.delivery_timeout <= absl::ZeroDuration() || options.delivery_timeout > absl::Hours(24)) {
    absl::StrAppend(&problems, "\ndelivery_timeout: more than nothing, a day at most");
  }
  if (options.buffer_bytes == 0 || options.batch_bytes == 0 || options.batch_bytes > INT32_MAX / 2) {
    absl::StrAppend(&problems, "\nbuffer_bytes, batch_bytes: at least 1, a batch at most 1 GiB");
  }
  if (problems.empty()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("a producer's options:", problems));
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
