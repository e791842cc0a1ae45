// File: quorum/state/outbox.h
//
// The messages that a partition has sent, until its log says that they are delivered (docs/internals/messages.md). The
// contents depend only on the log.
//
// Not thread-safe.
#ifndef QUORATE_QUORUM_STATE_OUTBOX_H_
#define QUORATE_QUORUM_STATE_OUTBOX_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorum/state/message_records.h"

namespace quorate::quorum {

struct OutgoingMessage {
  Epoch epoch = {};  // these three are those of the record that has sent it
  Offset offset = {};
  int64_t time_ms = 0;
  std::string key = {};
  std::string data = {};

  // What it counts toward a limit, so that empty messages count too.
  [[nodiscard]] size_t bytes() const { return 64 + key.size() + data.size(); }
};
using MessagePtr = std::shared_ptr<const OutgoingMessage>;

void PutMessage(const OutgoingMessage& message, std::string* out);
MessagePtr TakeMessage(ByteReader* in);

// A part of a stream.
struct StreamSlice {
  StreamPosition from = {};
  StreamPosition to = {};
  std::vector<MessagePtr> messages = {};
};

// A topic for which messages wait.
struct OutboxTarget {
  struct Stream {
    int32_t partition = 0;
    uint64_t delivered = 0;
    uint64_t sent = 0;
    bool has_conflict = false;
  };
  std::string topic = {};
  Uuid id = {};  // zero until its first Binding
  bool is_kafka = false;
  std::vector<Stream> streams = {};  // those with messages
};

class Outbox {
 public:
  void Add(const Uuid& own_id, const std::string& topic, MessagePtr message);
  void Bind(const Binding& binding);
  // Returns the message that the entry rejects, if any.
  MessagePtr Note(const DeliveryReport::Entry& entry);
  // Returns the number of messages that go on.
  size_t WaiveConflicts();

  [[nodiscard]] std::vector<OutboxTarget> Targets() const;
  // The id to which each topic with state machines is bound, also if no message waits for it.
  [[nodiscard]] std::map<std::string, Uuid> BoundRaftTopics() const;
  [[nodiscard]] bool IsKafka(absl::string_view topic) const;
  // nullopt if the stream has trimmed that position, or hasn't reached it.
  [[nodiscard]] std::optional<StreamPosition> PositionAt(const StreamName& name, uint64_t count) const;
  // The messages after `after`, or from the oldest if the stream lacks that position. The first may exceed `bytes_max`.
  [[nodiscard]] StreamSlice Read(const StreamName& name, StreamPosition after, size_t count_max,
                                 size_t bytes_max) const;
  [[nodiscard]] const Uuid& origin() const { return origin_; }
  [[nodiscard]] size_t messages() const { return messages_; }
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] bool is_unused() const { return targets_.empty(); }

  void Encode(std::string* out) const;
  // Check `in` afterwards.
  static Outbox Decode(ByteReader* in);

 private:
  struct Stream {
    struct Entry {
      MessagePtr message;
      uint64_t checksum = 0;  // of the position after it
    };
    StreamPosition begin = {};
    std::vector<Entry> entries = {};
    std::optional<StreamPosition> conflict = {};  // the receiver's position

    void Push(MessagePtr message);
    [[nodiscard]] std::optional<StreamPosition> PositionAt(uint64_t count) const;
  };
  struct Target {
    Uuid id = {};
    int32_t partitions = 0;
    std::vector<MessagePtr> unbound = {};
    std::map<int32_t, Stream> streams = {};

    void Push(MessagePtr message);
  };

  [[nodiscard]] const Stream* Find(const StreamName& name) const;
  void Count(const OutgoingMessage& message);

  Uuid origin_;
  std::map<std::string, Target, std::less<>> targets_;
  size_t messages_ = 0;
  size_t bytes_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_OUTBOX_H_
