#include "quorum/state/outbox.h"

#include <utility>

#include "base/crc64.h"
#include "quorate/record.h"

namespace quorate::quorum {

void PutMessage(const OutgoingMessage& message, std::string* out) {
  AppendLittleEndian(message.epoch.value(), out);
  AppendLittleEndian(message.offset.value(), out);
  AppendLittleEndian(message.time_ms, out);
  message_fields::Put(message.key, out);
  message_fields::Put(message.data, out);
}

MessagePtr TakeMessage(ByteReader* in) {
  return std::make_shared<OutgoingMessage>(
      OutgoingMessage{Epoch(in->Take<int32_t>()), Offset(in->Take<int64_t>()), in->Take<int64_t>(),
                      std::string(message_fields::TakeText(in)), std::string(message_fields::TakeText(in))});
}

void Outbox::Stream::Push(MessagePtr message) {
  std::string bytes;
  bytes.reserve(message->bytes());
  PutMessage(*message, &bytes);
  const uint64_t before = entries.empty() ? begin.checksum : entries.back().checksum;
  entries.push_back({std::move(message), ExtendCrc64(before, bytes)});
}

std::optional<StreamPosition> Outbox::Stream::PositionAt(uint64_t count) const {
  if (count < begin.count || count - begin.count > entries.size()) return std::nullopt;
  return count == begin.count ? begin : StreamPosition{count, entries[count - begin.count - 1].checksum};
}

void Outbox::Target::Push(MessagePtr message) {
  if (id == Uuid()) return unbound.push_back(std::move(message));
  Stream& stream = streams[partitions == 0 ? 0 : PartitionOfKey(message->key, partitions)];
  stream.Push(std::move(message));
}

void Outbox::Count(const OutgoingMessage& message) {
  ++messages_;
  bytes_ += message.bytes();
}

// A backup with a message but no origin would be restored as another sender, and deliver that message again.
void Outbox::Add(const Uuid& own_id, const std::string& topic, MessagePtr message) {
  if (origin_ == Uuid()) origin_ = own_id;
  Count(*message);
  targets_[topic].Push(std::move(message));
}

// A restored topic has a new id, and still knows its senders' positions. Any other is a new receiver.
void Outbox::Bind(const Binding& binding) {
  const auto found = targets_.find(binding.topic);
  if (found == targets_.end() || found->second.id != binding.previous || binding.id == binding.previous) return;
  Target& target = found->second;
  if (binding.is_restored && binding.partitions > 0 && binding.partitions == target.partitions) {
    target.id = binding.id;
    for (auto& [partition, stream] : target.streams) stream.conflict.reset();
    return;
  }
  Target before = std::exchange(target, {binding.id, binding.partitions});
  for (MessagePtr& message : before.unbound) target.Push(std::move(message));
  for (auto& [partition, stream] : before.streams) {
    for (Stream::Entry& entry : stream.entries) target.Push(std::move(entry.message));
  }
}

MessagePtr Outbox::Note(const DeliveryReport::Entry& entry) {
  if (Find(entry.stream) == nullptr) return nullptr;
  Stream& stream = targets_.find(entry.stream.topic)->second.streams.at(entry.stream.partition);
  const bool is_own = stream.PositionAt(entry.position.count) == entry.position;
  if (entry.kind == DeliveryReport::Kind::kConflict) {
    if (!is_own) stream.conflict = entry.position;
    return nullptr;
  }
  if (!is_own || entry.position == stream.begin) return nullptr;
  const auto end = stream.entries.begin() + static_cast<ptrdiff_t>(entry.position.count - stream.begin.count);
  MessagePtr last = std::prev(end)->message;
  for (auto at = stream.entries.begin(); at != end; ++at) {
    --messages_;
    bytes_ -= at->message->bytes();
  }
  stream.entries.erase(stream.entries.begin(), end);
  if (stream.entries.empty()) stream.entries.shrink_to_fit();
  stream.begin = entry.position;
  return entry.kind == DeliveryReport::Kind::kRejected ? last : nullptr;
}

size_t Outbox::WaiveConflicts() {
  size_t messages = 0;
  for (auto& [topic, target] : targets_) {
    for (auto& [partition, stream] : target.streams) {
      if (!stream.conflict.has_value()) continue;
      Stream before = std::exchange(stream, {*stream.conflict});
      messages += before.entries.size();
      for (Stream::Entry& entry : before.entries) stream.Push(std::move(entry.message));
    }
  }
  return messages;
}

// ---- Reading ----

const Outbox::Stream* Outbox::Find(const StreamName& name) const {
  const auto target = targets_.find(name.topic);
  if (target == targets_.end() || target->second.id != name.topic_id) return nullptr;
  const auto stream = target->second.streams.find(name.partition);
  return stream == target->second.streams.end() ? nullptr : &stream->second;
}

std::vector<OutboxTarget> Outbox::Targets() const {
  std::vector<OutboxTarget> waiting;
  for (const auto& [topic, target] : targets_) {
    OutboxTarget shown{topic, target.id, IsKafka(topic)};
    for (const auto& [partition, stream] : target.streams) {
      if (stream.entries.empty()) continue;
      shown.streams.push_back(
          {partition, stream.begin.count, stream.begin.count + stream.entries.size(), stream.conflict.has_value()});
    }
    if (!shown.streams.empty() || !target.unbound.empty()) waiting.push_back(std::move(shown));
  }
  return waiting;
}

std::map<std::string, Uuid> Outbox::BoundRaftTopics() const {
  std::map<std::string, Uuid> bound;
  for (const auto& [topic, target] : targets_) {
    if (target.partitions > 0) bound.emplace(topic, target.id);
  }
  return bound;
}

bool Outbox::IsKafka(absl::string_view topic) const {
  const auto found = targets_.find(topic);
  return found != targets_.end() && found->second.id != Uuid() && found->second.partitions == 0;
}

std::optional<StreamPosition> Outbox::PositionAt(const StreamName& name, uint64_t count) const {
  const Stream* const stream = Find(name);
  return stream == nullptr ? std::nullopt : stream->PositionAt(count);
}

StreamSlice Outbox::Read(const StreamName& name, StreamPosition after, size_t count_max, size_t bytes_max) const {
  const Stream* const stream = Find(name);
  if (stream == nullptr || stream->conflict.has_value()) return {};
  if (stream->PositionAt(after.count) != after) after = stream->begin;
  StreamSlice slice{after, after};
  size_t bytes = 0;
  for (size_t i = after.count - stream->begin.count; i < stream->entries.size(); ++i) {
    const Stream::Entry& entry = stream->entries[i];
    bytes += entry.message->bytes();
    if (slice.messages.size() == count_max || (bytes > bytes_max && !slice.messages.empty())) break;
    slice.messages.push_back(entry.message);
    slice.to = {slice.to.count + 1, entry.checksum};
  }
  return slice;
}

// ---- Storing ----

void Outbox::Encode(std::string* out) const {
  using message_fields::Put;
  using message_fields::PutCount;
  Put(origin_, out);
  PutCount(targets_.size(), out);
  for (const auto& [topic, target] : targets_) {
    Put(topic, out);
    Put(target.id, out);
    AppendLittleEndian(target.partitions, out);
    PutCount(target.unbound.size(), out);
    for (const MessagePtr& message : target.unbound) PutMessage(*message, out);
    PutCount(target.streams.size(), out);
    for (const auto& [partition, stream] : target.streams) {
      AppendLittleEndian(partition, out);
      Put(stream.begin, out);
      PutCount(stream.conflict.has_value() ? 1 : 0, out);
      if (stream.conflict.has_value()) Put(*stream.conflict, out);
      PutCount(stream.entries.size(), out);
      for (const Stream::Entry& entry : stream.entries) PutMessage(*entry.message, out);
    }
  }
}

Outbox Outbox::Decode(ByteReader* in) {
  using message_fields::TakeEach;
  Outbox outbox;
  const auto take_message = [&] {
    MessagePtr message = TakeMessage(in);
    outbox.Count(*message);
    return message;
  };
  outbox.origin_ = message_fields::TakeId(in);
  TakeEach(in, [&] {
    Target& target = outbox.targets_[std::string(message_fields::TakeText(in))];
    target.id = message_fields::TakeId(in);
    target.partitions = in->Take<int32_t>();
    TakeEach(in, [&] { target.unbound.push_back(take_message()); });
    TakeEach(in, [&] {
      Stream& stream = target.streams[in->Take<int32_t>()];
      stream.begin = message_fields::TakeStreamPosition(in);
      TakeEach(in, [&] { stream.conflict = message_fields::TakeStreamPosition(in); });
      TakeEach(in, [&] { stream.Push(take_message()); });
    });
  });
  return outbox;
}

}  // namespace quorate::quorum
