// File: quorum/state/message_records.h
//
// The log's records about the messages between partitions (docs/internals/messages.md, and formats/messages-sent.md for
// the bytes). Each is the first record of a proposal of kMessageSession. The messages that it brings follow it.
//
// The functions keep no state, so any thread may call them. The views of a decoded record point into its bytes.
#ifndef QUORATE_QUORUM_STATE_MESSAGE_RECORDS_H_
#define QUORATE_QUORUM_STATE_MESSAGE_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/little_endian.h"
#include "quorate/quorum_node.h"

namespace quorate::quorum {

inline constexpr int16_t kMessagesLevel = 7;
// No such session can exist, and no client can name it. Below kMessagesLevel, its proposals are skipped.
inline constexpr SessionId kMessageSession{Epoch(), Offset(-2)};

inline bool IsMessageProposal(const std::optional<ProposalId>& id) {
  return id.has_value() && id->session == kMessageSession;
}

// A *stream* has one partition's messages to one other. The checksum covers all of them up to here, so that two
// histories of a stream differ even where their counts are equal.
struct StreamPosition {
  uint64_t count = 0;
  uint64_t checksum = 0;
  friend bool operator==(const StreamPosition&, const StreamPosition&) = default;
};

// Names a stream at its sender.
struct StreamName {
  absl::string_view topic = {};
  Uuid topic_id = {};
  int32_t partition = 0;
};

// ---- In the receiver's log ----

// Its runs' messages follow in order. A run applies only if the receiver stands exactly at its beginning (M-250).
struct Delivery {
  struct Run {
    absl::string_view topic = {};  // the sender's
    Uuid topic_id = {};
    Uuid origin = {};  // the id that the topic had when it first sent; a restore keeps it
    int32_t partition = 0;
    StreamPosition from = {};
    StreamPosition to = {};
  };
  Uuid target = {};
  std::vector<Run> runs = {};
  // If set, the only message has failed validate or its trial. It comes here instead, and becomes a dead letter.
  absl::string_view rejection = {};
  absl::string_view rejected = {};
};

// The result of a Delivery.
struct Receipt {
  std::vector<StreamPosition> positions = {};  // the receiver's, for each run
  std::string rejection = {};                  // instead: why its leader doesn't log these messages
};

// ---- In the sender's log ----

// Says which topic has the name, if it has been `previous` so far. Only then can its messages be numbered.
struct Binding {
  absl::string_view topic = {};
  Uuid previous = {};
  Uuid id = {};
  int32_t partitions = 0;  // 0 for a Kafka topic, which has a single stream
  bool is_restored = false;
};

struct DeliveryReport {
  enum class Kind : uint8_t {
    kDelivered = 0,  // up to the position
    kConflict = 1,   // the receiver stands at the position, which the stream lacks
    kRejected = 2,   // the message that ends at the position is a dead letter, and those before it are delivered
  };
  struct Entry {
    StreamName stream = {};
    Kind kind = Kind::kDelivered;
    StreamPosition position = {};
    absl::string_view cause = {};
  };
  std::vector<Entry> entries = {};
};

// ---- From an operator. The result is a decimal number. ----

// The result is 1 if the token's pause is or was in force.
struct DeliveryPause {
  enum class Step : uint8_t { kBegin = 0, kRenew = 1, kEnd = 2 };
  Step step = Step::kBegin;
  uint64_t token = 0;
  Uuid own_id = {};
};

// Gives up the dead letters up to that number.
struct LetterDrop {
  uint64_t number = 0;
};

// Repeats the oldest dead letter, if it still has that number. One that this partition has refused follows the record.
struct LetterRepeat {
  uint64_t number = 0;
  absl::string_view sender = {};     // of such a letter
  absl::string_view rejection = {};  // as in Delivery
};

// Lets each stream with a conflict go on from its receiver's position.
struct ConflictWaiver {};

using MessageRecord =
    std::variant<Delivery, Binding, DeliveryReport, DeliveryPause, LetterDrop, LetterRepeat, ConflictWaiver>;

std::string EncodeMessageRecord(const MessageRecord& record);
// nullopt unless the record is valid, and exactly `followers` records belong to it.
std::optional<MessageRecord> DecodeMessageRecord(absl::string_view bytes, size_t followers);
// It may use the disk's reserve unless it brings messages, because it lets a queue shrink.
Proposal ProposalOfMessageRecord(const MessageRecord& record);

std::string EncodeReceipt(const Receipt& receipt);
std::optional<Receipt> DecodeReceipt(absl::string_view bytes);

// The fields that the records and the stored state share.
namespace message_fields {
void Put(absl::string_view text, std::string* out);
void Put(const Uuid& id, std::string* out);
void Put(StreamPosition position, std::string* out);
void PutCount(size_t count, std::string* out);
inline absl::string_view TakeText(ByteReader* in) { return in->TakeString<uint32_t>(UINT32_MAX); }
inline Uuid TakeId(ByteReader* in) { return {in->Take<uint64_t>(), in->Take<uint64_t>()}; }
inline StreamPosition TakeStreamPosition(ByteReader* in) { return {in->Take<uint64_t>(), in->Take<uint64_t>()}; }

// Takes a count, and calls `take` so often, or until the bytes end.
template <typename Take>
void TakeEach(ByteReader* in, Take take) {
  for (auto left = in->Take<uint32_t>(); left > 0 && in->ok(); --left) take();
}
}  // namespace message_fields

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_MESSAGE_RECORDS_H_
