#include "node/producer_core.h"

#include <algorithm>
#include <future>
#include <mutex>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/overloaded.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

// How long to wait for a topic that the metadata lacks and that isn't auto-created. It may have been created a moment
// ago, through another node.
constexpr absl::Duration kUnknownMax = absl::Seconds(5);
constexpr absl::Duration kCheckInterval = absl::Milliseconds(10);
// The charge per record besides its bytes: lengths, deltas, its callback, and their bookkeeping.
constexpr size_t kRecordOverhead = 96;

size_t SizeOf(const std::optional<absl::string_view>& bytes) { return bytes.has_value() ? bytes->size() : 0; }

size_t SizeOf(const ProducerRecord& record) {
  size_t bytes = kRecordOverhead + SizeOf(record.key) + SizeOf(record.value);
  for (const RecordHeader& header : record.headers) bytes += 16 + header.key.size() + SizeOf(header.value);
  return bytes;
}

std::optional<std::string> Owned(const std::optional<absl::string_view>& bytes) {
  return bytes.has_value() ? std::make_optional<std::string>(*bytes) : std::nullopt;
}

std::optional<absl::string_view> View(const std::optional<std::string>& bytes) {
  return bytes.has_value() ? std::make_optional<absl::string_view>(*bytes) : std::nullopt;
}

absl::Status CheckRoom(size_t bytes, size_t buffered, size_t max) {
  if (bytes > max) {
    return MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                     absl::StrCat("the record takes ", bytes, " bytes, and buffer_bytes is ", max));
  }
  if (buffered + bytes <= max) return absl::OkStatus();
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat("records of ", buffered, " bytes are on their way, and buffer_bytes is ", max,
                                ": wait for callbacks, or for Flush"));
}

}  // namespace

ProducerCore::ProducerCore(std::shared_ptr<RecordAccess> access, ProducerOptions options, uint64_t seed)
    : state_(std::make_shared<ProducerState>(std::move(access), options)),
      sender_(std::make_shared<BatchSender>(state_)),
      random_(seed) {}

bool ProducerCore::Look(Now* now) {
  return state_->access->Enter([now](const RecordAccess::Parts& node) {
    now->time = node.clock->Now();
    now->wall_ms = absl::ToUnixMillis(node.clock->WallNow());
    now->image = node.image();
    now->creates_topics = node.create_topic != nullptr;
  });
}

void ProducerCore::Send(const ProducerRecord& record, Producer::Done done) {
  Now now;
  const bool alive = Look(&now);
  const size_t bytes = SizeOf(record);
  absl::Status refused;
  std::optional<Turn> turn;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    refused = !state_->ended.ok() ? state_->ended : CheckRoom(bytes, state_->buffered, state_->options.buffer_bytes);
    if (refused.ok() && !alive) {
      refused = MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down");
    }
    if (refused.ok() && record.partition.value_or(0) < 0) {
      refused = MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                          absl::StrCat("partition ", *record.partition, ": they are counted from 0"));
    }
    if (refused.ok()) {
      state_->buffered += bytes;
      wire::NewRecord encoded{record.timestamp.has_value() ? absl::ToUnixMillis(*record.timestamp) : now.wall_ms,
                              record.key,
                              record.value,
                              {}};
      for (const RecordHeader& header : record.headers) encoded.headers.emplace_back(header.key, header.value);
      const auto known = topics_.find(record.topic);
      // If earlier records of the topic are held, this one must queue behind them.
      if (known == topics_.end() || known->second.held.empty()) {
        turn = Put(now, record.topic, record.partition, encoded, bytes, now.time + state_->options.delivery_timeout,
                   &done);
      }
      if (!turn.has_value()) return Hold(now, record, bytes, std::move(done));
    }
  }
  if (!refused.ok()) return state_->calls->Add(Told{std::move(done), std::move(refused)});
  if (turn.has_value()) sender_->Try(*turn);
}

std::optional<ProducerCore::Turn> ProducerCore::Put(const Now& now, absl::string_view topic,
                                                    std::optional<int32_t> partition, const wire::NewRecord& record,
                                                    size_t bytes, Instant deadline, Producer::Done* done) {
  const std::optional<TopicInfo> info = now.image->FindTopic(topic);
  if (!info.has_value() || partition.value_or(0) >= info->partition_count) return std::nullopt;
  Topic& state = topics_[topic];
  if (!partition.has_value()) {
    partition = record.key.has_value() ? PartitionOfKey(*record.key, info->partition_count)
                                       : state.spread.Next(*now.image, *info, bytes, &random_);
  }
  PartitionPtr& to = state.partitions[*partition];
  if (to == nullptr) to = sender_->AddPartition(topic, *partition);
  if (to->waiting.empty() || to->waiting.back()->size() + bytes > to->batch_bytes_max) {
    const auto compression = static_cast<wire::Compression>(state_->options.compression);
    to->waiting.push_back(std::make_shared<OutgoingBatch>(compression, deadline));
  }
  to->waiting.back()->Add(record, bytes, std::move(*done));
  return to->in_flight == nullptr ? sender_->Begin(to) : Turn();
}

// ---- Records whose topic isn't known -------------------------------------------------------------------

void ProducerCore::Hold(const Now& now, const ProducerRecord& record, size_t bytes, Producer::Done done) {
  Held held;
  held.partition = record.partition;
  held.key = Owned(record.key);
  held.value = Owned(record.value);
  for (const RecordHeader& header : record.headers) {
    held.headers.emplace_back(std::string(header.key), Owned(header.value));
  }
  held.timestamp = record.timestamp.has_value() ? absl::ToUnixMillis(*record.timestamp) : now.wall_ms;
  held.bytes = bytes;
  held.deadline = now.time + state_->options.delivery_timeout;
  held.done = std::move(done);
  std::deque<Held>& all = topics_[record.topic].held;
  all.push_back(std::move(held));
  if (all.size() > 1) return;
  state_->access->Post([self = shared_from_this(), topic = std::string(record.topic)] { self->LookAgain(topic); });
}

void ProducerCore::LookAgain(const std::string& topic) {
  Now now;
  if (!Look(&now)) return;
  std::vector<Turn> turns;
  std::deque<Held> lost;
  absl::Status why;
  bool create = false;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    Topic& state = topics_[topic];
    while (!state.held.empty()) {
      Held& first = state.held.front();
      wire::NewRecord record{first.timestamp, View(first.key), View(first.value), {}};
      for (const auto& [key, value] : first.headers) record.headers.emplace_back(key, View(value));
      const std::optional<Turn> turn =
          Put(now, topic, first.partition, record, first.bytes, first.deadline, &first.done);
      if (!turn.has_value()) break;
      turns.push_back(*turn);
      state.held.pop_front();
    }
    if (state.held.empty()) {
      state.unknown_until.reset();
    } else {
      why = WhyHeld(now, topic, &state, &create);
      if (!why.ok()) {
        lost.swap(state.held);
        state.unknown_until.reset();
      } else {
        state_->access->PostAfter(kCheckInterval, [self = shared_from_this(), topic] { self->LookAgain(topic); });
      }
    }
  }
  if (create) Create(topic);
  GiveUp(std::move(lost), why);
  for (const Turn& turn : turns) sender_->Try(turn);
}

// OK while the records should keep waiting. Sets `create` if the caller must ask the controller to create the topic.
absl::Status ProducerCore::WhyHeld(const Now& now, const std::string& topic, Topic* state, bool* create) {
  const std::optional<TopicInfo> info = now.image->FindTopic(topic);
  const bool knows_cluster = now.image->provenance().end > Offset(0);
  if (now.time >= state->held.front().deadline) {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     knows_cluster ? absl::StrCat("the topic ", topic, " couldn't be created in time")
                                   : std::string("the node didn't join its cluster in time"));
  }
  if (!knows_cluster) return absl::OkStatus();
  if (!state->unknown_until.has_value()) {
    *create = !info.has_value() && now.creates_topics;
    state->unknown_until = *create ? Instant::Infinite() : now.time + kUnknownMax;
  }
  if (now.time < *state->unknown_until) return absl::OkStatus();
  return MakeKafkaError(wire::kUnknownTopicOrPartition,
                        info.has_value() ? absl::StrCat("the topic ", topic, " has only ", info->partition_count,
                                                        " partitions, counted from 0")
                                         : absl::StrCat("there is no topic ", topic));
}

void ProducerCore::Create(const std::string& topic) {
  const auto created = [self = shared_from_this(), topic](const absl::Status& status) {
    Now now;
    if (!self->Look(&now)) return;
    std::deque<Held> lost;
    {
      const std::lock_guard<std::mutex> lock(self->state_->mutex);
      Topic& state = self->topics_[topic];
      if (state.held.empty()) return;
      if (status.ok() || KafkaErrorOf(status) == wire::kTopicAlreadyExists) {
        state.unknown_until = now.time + kUnknownMax;
      } else if (IsRetriable(status)) {
        state.unknown_until.reset();  // the creation is retried
      } else {
        lost.swap(state.held);
        state.unknown_until.reset();
      }
    }
    self->GiveUp(std::move(lost), status);
  };
  state_->access->Enter([&](const RecordAccess::Parts& node) { node.create_topic(topic, created); });
}

void ProducerCore::GiveUp(std::deque<Held> held, const absl::Status& why) {
  if (held.empty()) return;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    for (Held& record : held) {
      state_->buffered -= record.bytes;
      state_->calls->Put({std::move(record.done), why});
    }
  }
  state_->calls->Start();
}

// ---- The end -------------------------------------------------------------------------------------------

absl::Status ProducerCore::Flush(absl::Duration timeout) {
  if (state_->calls->RunsHere() || state_->access->IsInHost()) {
    return MakeError(Reason::kRefused, Outcome::kNotApplied,
                     "Flush was called by a callback, and would wait for that to return");
  }
  // The last callbacks that Flush waits for share a token. Releasing its last reference wakes this thread.
  auto over = std::make_shared<std::promise<void>>();
  std::future<void> future = over->get_future();
  std::shared_ptr<void> token(nullptr, [over](void*) { over->set_value(); });
  const auto keep = [&token](Producer::Done* done) {
    *done = [token, done = std::move(*done)](absl::StatusOr<RecordPosition> result) mutable {
      if (done) std::move(done)(std::move(result));
    };
  };
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    for (auto& [name, topic] : topics_) {
      for (Held& held : topic.held) keep(&held.done);
      for (auto& [index, partition] : topic.partitions) {
        // A partition's callbacks run in order, so its last one is enough.
        const BatchPtr& last = partition->waiting.empty() ? partition->in_flight : partition->waiting.back();
        if (last != nullptr && !last->done().empty()) keep(&last->done().back());
      }
    }
  }
  Producer::Done mark;
  keep(&mark);
  state_->calls->Add(Told{std::move(mark), RecordPosition()});  // after the callbacks that are already due
  token.reset();
  if (future.wait_for(absl::ToChronoMilliseconds(std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24)))) ==
      std::future_status::ready) {
    return absl::OkStatus();
  }
  return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                   absl::StrCat("records are still on their way after ", absl::FormatDuration(timeout)));
}

void ProducerCore::End(const absl::Status& why) {
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    if (!state_->ended.ok()) return;
    state_->ended = why;
    const auto tell = [&](std::vector<Producer::Done>& done, Outcome outcome) {
      StatusDetail detail = DetailOf(why).value_or(StatusDetail());
      detail.outcome = outcome;
      const absl::Status status = MakeError(detail, why.message());
      for (Producer::Done& each : done) state_->calls->Put({std::move(each), status});
      done.clear();
    };
    for (auto& [name, topic] : topics_) {
      for (auto& [index, partition] : topic.partitions) {
        if (partition->in_flight != nullptr) tell(partition->in_flight->done(), Outcome::kUnknown);
        for (const BatchPtr& batch : partition->waiting) tell(batch->done(), Outcome::kNotApplied);
      }
      for (Held& held : topic.held) state_->calls->Put({std::move(held.done), why});
    }
    topics_.clear();
    sender_->Clear();
  }
  state_->calls->Start();
}

}  // namespace quorate::node
