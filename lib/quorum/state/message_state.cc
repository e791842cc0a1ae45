#include "quorum/state/message_state.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::quorum {
namespace {

constexpr uint8_t kMessageStateFormat = 1;
// Messages may add this multiple of the queue's limit to a full queue, and so many dead letters.
constexpr size_t kQueueLimitsForMessages = 3;
constexpr size_t kDeadLettersMax = 1000;

bool HasSent(const CommittedRecord& record) { return !record.sent->empty() && record.refusal->ok(); }

absl::Status UndeclaredTarget(const CommittedRecord& record, absl::string_view topic) {
  return MakeError(
      Reason::kHalted, Outcome::kUnknown,
      absl::StrCat("the record at offset ", record.offset.value(), " sends to the topic ",
                   QuotedText(topic.substr(0, limits::kTopicNameBytesMax)),
                   ". Only a partition of sharded state can send, and only to its DeclaredTopic::sends_to: "
                   "restart with a program that declares the topic, or doesn't send to it"));
}

MessagePtr MessageWithData(absl::string_view data) {
  return std::make_shared<OutgoingMessage>(OutgoingMessage{.data = std::string(data)});
}

}  // namespace

absl::Status CheckSendsNothing(const CommittedRecord& record) {
  return HasSent(record) ? UndeclaredTarget(record, record.sent->front().topic) : absl::OkStatus();
}

// ---- Before Apply ----

StreamPosition MessageState::PositionOf(const Delivery::Run& run) const {
  const auto sender = inbox_.find({std::string(run.topic), run.origin});
  if (sender == inbox_.end()) return {};
  const auto stream = sender->second.find(run.partition);
  return stream == sender->second.end() ? StreamPosition() : stream->second;
}

std::vector<MessageState::Incoming> MessageState::Select(const MessageRecord& record) const {
  std::vector<Incoming> incoming;
  if (const auto* repeat = std::get_if<LetterRepeat>(&record)) {
    if (repeat->number == letters_taken_ + 1 && !repeat->sender.empty() && repeat->rejection.empty())
      incoming.push_back({1, repeat->sender});
  }
  const auto* delivery = std::get_if<Delivery>(&record);
  if (delivery == nullptr || !delivery->rejection.empty()) return incoming;
  size_t index = 1;
  for (const Delivery::Run& run : delivery->runs) {
    // M-250: a repetition, and a run from another history of the stream, begin elsewhere.
    const bool is_next = PositionOf(run) == run.from;
    for (uint64_t count = run.from.count; count < run.to.count; ++count, ++index) {
      if (is_next) incoming.push_back({index, run.topic});
    }
  }
  return incoming;
}

std::vector<MessageState::Incoming> MessageState::Preview(absl::Span<const std::string> records) const {
  const std::optional<MessageRecord> record = DecodeMessageRecord(records.front(), records.size() - 1);
  return record.has_value() ? Select(*record) : std::vector<Incoming>();
}

absl::StatusOr<std::vector<MessageState::Incoming>> MessageState::Add(Offset offset,
                                                                      absl::Span<const absl::string_view> records,
                                                                      std::string* result) {
  std::optional<MessageRecord> record = DecodeMessageRecord(records.front(), records.size() - 1);
  if (!record.has_value()) {
    return MakeError(Reason::kCorruption, Outcome::kUnknown,
                     absl::StrCat("the record at offset ", offset.value(), " is no valid record about messages"));
  }
  std::vector<Incoming> incoming = Select(*record);
  bool is_admitted = false;
  if (const auto* delivery = std::get_if<Delivery>(&*record)) {
    Receipt receipt;
    for (const Delivery::Run& run : delivery->runs) {
      const StreamPosition own = PositionOf(run);
      is_admitted = own == run.from;
      if (is_admitted) inbox_[{std::string(run.topic), run.origin}][run.partition] = run.to;
      receipt.positions.push_back(is_admitted ? run.to : own);
    }
    *result = EncodeReceipt(receipt);
  } else if (const auto* repeat = std::get_if<LetterRepeat>(&*record)) {
    is_admitted = repeat->number == letters_taken_ + 1;
    if (is_admitted) ++letters_taken_;
  } else if (const auto* drop = std::get_if<LetterDrop>(&*record)) {
    letters_taken_ = std::max(letters_taken_, drop->number);
  }
  steps_.push_back({offset, *std::move(record), result, is_admitted});
  return incoming;
}

// ---- After Apply ----

absl::StatusOr<bool> MessageState::Settle(absl::Span<const CommittedRecord> records) {
  if (steps_.empty() && std::ranges::none_of(records, HasSent)) return false;
  const std::vector<Step> steps = std::exchange(steps_, {});
  bool has_outbox = false;
  {
    const MutexLock lock(mutex_);
    auto step = steps.begin();
    for (const CommittedRecord& record : records) {
      for (; step != steps.end() && step->offset < record.offset; ++step) Take(*step);
      if (absl::Status taken = TakeEffects(record); !taken.ok()) return taken;
    }
    for (; step != steps.end(); ++step) Take(*step);
    has_outbox = outbox_.messages() > 0 || pause_.has_value();
  }
  if (has_outbox) options_.on_change();
  return true;
}

absl::Status MessageState::TakeEffects(const CommittedRecord& record) {
  if (!record.refusal->ok()) {
    if (!record.sender.empty())
      Bury(/*is_incoming=*/true, record.sender, record.refusal->message(), MessageWithData(record.data));
    return absl::OkStatus();
  }
  const int64_t time_ms = record.time == absl::InfinitePast() ? 0 : absl::ToUnixMillis(record.time);
  for (SentMessage& sent : *record.sent) {
    if (std::ranges::count(options_.targets, sent.topic) == 0) return UndeclaredTarget(record, sent.topic);
    Enqueue(sent.topic, std::make_shared<OutgoingMessage>(OutgoingMessage{record.epoch, record.offset, time_ms,
                                                                          std::move(sent.key), std::move(sent.data)}));
  }
  if (record.sender.empty() && !record.sent->empty()) written_bytes_ = outbox_.bytes();
  return absl::OkStatus();
}

void MessageState::Enqueue(const std::string& topic, MessagePtr message) {
  const size_t bytes = message->key.size() + message->data.size();
  if (bytes <= kMessageBytesMax) return outbox_.Add(options_.topic_id, topic, std::move(message));
  Bury(/*is_incoming=*/false, topic, absl::StrCat("it has ", bytes, " bytes, and the limit is ", kMessageBytesMax),
       std::move(message));
}

void MessageState::Bury(bool is_incoming, absl::string_view topic, absl::string_view cause, MessagePtr message) {
  letter_bytes_ += message->bytes();
  letters_.push_back({++last_letter_, is_incoming, std::string(topic),
                      std::string(cause.substr(0, limits::kPeerTextBytesMax)), std::move(message)});
}

std::list<DeadLetter> MessageState::TakeLetters(uint64_t up_to) {
  std::list<DeadLetter> taken;
  while (!letters_.empty() && letters_.front().number <= up_to) {
    letter_bytes_ -= letters_.front().message->bytes();
    taken.splice(taken.end(), letters_, letters_.begin());
  }
  return taken;
}

void MessageState::Take(const Step& step) {
  if (const auto* delivery = std::get_if<Delivery>(&step.record)) {
    if (step.is_admitted && !delivery->rejection.empty())
      Bury(/*is_incoming=*/true, delivery->runs.front().topic, delivery->rejection,
           MessageWithData(delivery->rejected));
  } else if (const auto* binding = std::get_if<Binding>(&step.record)) {
    outbox_.Bind(*binding);
  } else if (const auto* report = std::get_if<DeliveryReport>(&step.record)) {
    for (const DeliveryReport::Entry& entry : report->entries) {
      if (IsPaused(entry.stream.topic)) continue;
      if (MessagePtr rejected = outbox_.Note(entry))
        Bury(/*is_incoming=*/false, entry.stream.topic, entry.cause, std::move(rejected));
    }
  } else if (const auto* pause = std::get_if<DeliveryPause>(&step.record)) {
    *step.result = absl::StrCat(TakePause(*pause) ? 1 : 0);
  } else if (const auto* drop = std::get_if<LetterDrop>(&step.record)) {
    *step.result = absl::StrCat(TakeLetters(drop->number).size());
  } else if (const auto* repeat = std::get_if<LetterRepeat>(&step.record)) {
    const std::list<DeadLetter> taken = TakeLetters(step.is_admitted ? repeat->number : 0);
    *step.result = absl::StrCat(taken.size());
    for (const DeadLetter& letter : taken) {
      if (!letter.is_incoming) Enqueue(letter.topic, letter.message);
      if (!repeat->rejection.empty()) Bury(letter.is_incoming, letter.topic, repeat->rejection, letter.message);
    }
  } else {
    *step.result = absl::StrCat(outbox_.WaiveConflicts());
  }
}

// A second backup takes the pause over, and the first then fails.
bool MessageState::TakePause(const DeliveryPause& pause) {
  if (pause.step == DeliveryPause::Step::kBegin) pause_ = Pause{pause.token, pause.own_id};
  if (!pause_.has_value() || pause_->token != pause.token) return false;
  ++pause_->renewals;
  if (pause.step == DeliveryPause::Step::kEnd) pause_.reset();
  return true;
}

// No backup has a Kafka topic, so those go on.
bool MessageState::IsPaused(absl::string_view topic) const { return pause_.has_value() && !outbox_.IsKafka(topic); }

// ---- Storing ----

std::string MessageState::Encode() const {
  using message_fields::Put;
  using message_fields::PutCount;
  const MutexLock lock(mutex_);
  std::string out;
  if (outbox_.is_unused() && inbox_.empty() && !pause_.has_value() && last_letter_ == 0) return out;
  out.reserve(outbox_.bytes() + letter_bytes_);
  AppendLittleEndian(kMessageStateFormat, &out);
  outbox_.Encode(&out);
  PutCount(inbox_.size(), &out);
  for (const auto& [sender, streams] : inbox_) {
    Put(sender.first, &out);
    Put(sender.second, &out);
    PutCount(streams.size(), &out);
    for (const auto& [partition, position] : streams) {
      AppendLittleEndian(partition, &out);
      Put(position, &out);
    }
  }
  PutCount(pause_.has_value() ? 1 : 0, &out);
  if (pause_.has_value()) {
    AppendLittleEndian(pause_->token, &out);
    Put(pause_->own_id, &out);
    AppendLittleEndian(pause_->renewals, &out);
  }
  AppendLittleEndian(letters_taken_, &out);
  PutCount(letters_.size(), &out);
  for (const DeadLetter& letter : letters_) {
    AppendLittleEndian(static_cast<uint8_t>(letter.is_incoming), &out);
    Put(letter.topic, &out);
    Put(letter.cause, &out);
    PutMessage(*letter.message, &out);
  }
  return out;
}

absl::Status MessageState::Load(absl::string_view bytes) {
  using message_fields::TakeEach;
  using message_fields::TakeId;
  using message_fields::TakeText;
  const MutexLock lock(mutex_);
  // Empty bytes give zeros, and so the empty state.
  ByteReader in(bytes);
  const auto format = in.Take<uint8_t>();
  outbox_ = Outbox::Decode(&in);
  inbox_.clear();
  TakeEach(&in, [&] {
    auto& streams = inbox_[{std::string(TakeText(&in)), TakeId(&in)}];
    TakeEach(&in, [&] {
      StreamPosition& position = streams[in.Take<int32_t>()];
      position = message_fields::TakeStreamPosition(&in);
    });
  });
  pause_.reset();
  if (in.Take<uint32_t>() != 0) pause_ = Pause{in.Take<uint64_t>(), TakeId(&in), in.Take<uint64_t>()};
  last_letter_ = letters_taken_ = in.Take<uint64_t>();
  TakeLetters(UINT64_MAX);
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) {
    const bool is_incoming = in.Take<uint8_t>() != 0;
    const absl::string_view topic = TakeText(&in);
    const absl::string_view cause = TakeText(&in);
    Bury(is_incoming, topic, cause, TakeMessage(&in));
  }
  written_bytes_ = outbox_.bytes();
  if (bytes.empty() || (format == kMessageStateFormat && in.AtEnd())) return absl::OkStatus();
  return MakeError(Reason::kCorruption, Outcome::kUnknown, "the stored messages are malformed, or of a later version");
}

// ---- For the leader ----

absl::Status MessageState::CheckLevel() const {
  if (level_.load(std::memory_order_relaxed) >= kMessagesLevel) return absl::OkStatus();
  return MakeError(Reason::kLeaderNotReady, Outcome::kNotApplied,
                   absl::StrCat("messages need quorum level ", kMessagesLevel,
                                ": upgrade all instances, and end any hold of level_max"));
}

absl::Status MessageState::CheckTakesWrites() const {
  if (!sends()) return absl::OkStatus();
  if (absl::Status early = CheckLevel(); !early.ok()) return early;
  const MutexLock lock(mutex_);
  // A write whose message is too large adds a dead letter, so those count too.
  const size_t bytes = outbox_.bytes() + letter_bytes_;
  if (bytes < options_.bytes_max) return absl::OkStatus();
  return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                   absl::StrCat(outbox_.messages(), " undelivered messages and ", letters_.size(),
                                " dead letters take ", bytes, " bytes, and send_queue_bytes is ", options_.bytes_max));
}

absl::Status MessageState::CheckTakesMessages() const {
  if (absl::Status early = CheckLevel(); !early.ok()) return early;
  const MutexLock lock(mutex_);
  const size_t bytes = outbox_.bytes() + letter_bytes_;
  // A burst of writes can overfill the queue by far. If it took the messages' room, partitions that send to each other
  // would wait for ever.
  const size_t bytes_max = std::max(options_.bytes_max, written_bytes_) + kQueueLimitsForMessages * options_.bytes_max;
  if (bytes < bytes_max && letters_.size() < kDeadLettersMax) return absl::OkStatus();
  return MakeError(
      Reason::kOverloaded, Outcome::kNotApplied,
      absl::StrCat("the partition takes no messages while it has ", outbox_.messages(), " undelivered ones and ",
                   letters_.size(), " dead letters, with ", bytes,
                   " bytes. If partitions wait for each other, raise send_queue_bytes above ", options_.bytes_max));
}

MessageState::Summary MessageState::Summarize() const {
  const MutexLock lock(mutex_);
  Summary summary{outbox_.origin(), pause_, outbox_.Targets(), outbox_.messages(), letters_.size(), {}, last_letter_};
  if (!letters_.empty()) summary.oldest_letter = letters_.front();
  return summary;
}

std::map<std::string, Uuid> MessageState::BoundRaftTopics() const {
  const MutexLock lock(mutex_);
  return outbox_.BoundRaftTopics();
}

std::optional<StreamPosition> MessageState::PositionAt(const StreamName& name, uint64_t count) const {
  const MutexLock lock(mutex_);
  return outbox_.PositionAt(name, count);
}

StreamSlice MessageState::Read(const StreamName& name, StreamPosition after, size_t count_max, size_t bytes_max) const {
  const MutexLock lock(mutex_);
  return IsPaused(name.topic) ? StreamSlice() : outbox_.Read(name, after, count_max, bytes_max);
}

}  // namespace quorate::quorum
