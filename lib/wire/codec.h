// File: wire/codec.h
//
// Encodes and decodes a message's body, in each version of its API (wire/api.h). The functions work for every struct in
// wire/messages/. A generated Describe function lists each struct's fields. Frame headers are in
// wire/frame.h.
//
//   absl::StatusOr<MetadataRequest> request = Decode<MetadataRequest>(frame->body, frame->header.api_version);
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_WIRE_CODEC_H_
#define QUORATE_WIRE_CODEC_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/request_bounds.h"
#include "wire/api.h"
#include "wire/fields.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace quorate::wire {

// Decodes the fields that the struct's Describe function lists (wire/describe.h). Check `in->ok()` afterwards. Returns
// the name of the first field that couldn't be read, or null.
const char* ReadFields(Value of_struct, int16_t version, bool flexible, Reader* in);

// Encodes the fields that the struct's Describe function lists.
void WriteFields(Value of_struct, int16_t version, bool flexible, Writer* out);

// Shows a struct as JSON, with its fields in wire order. Bytes appear as text if they are printable, else as
// "hex:00ff".
std::string PrintFields(Value of_struct, int16_t version);

// Pairs a message with its Describe function. The macro QUORATE_WIRE_MESSAGE instantiates this template in the
// message's .cc file.
template <typename Message>
Value MessageValue(const Message& message);

// Makes the decoder weigh a request, and fail before it allocates what exceeds the weight's limit.
struct Weighing {
  MessageWeight* weight = nullptr;  // null weighs nothing
  size_t name_bytes = 0;            // of the names outside the body that all its items stand under
};

// Like Decode, but fills a message that the caller provides.
absl::Status DecodeInto(Value message, ApiKey key, absl::string_view body, int16_t version,
                        std::shared_ptr<const void> owner, Weighing weighing = {});

// Fails with InvalidArgument if a field is truncated or invalid; the caller must then close the connection. Bytes after
// a complete message are ignored, as in Kafka (K-B3). Fields that the version lacks keep their defaults. Records aren't
// copied: they point into `body`. The message holds on to `owner` to keep `body` alive. If `owner` is null, the caller
// must keep `body` alive.
template <typename Message>
absl::StatusOr<Message> Decode(absl::string_view body, int16_t version, std::shared_ptr<const void> owner = nullptr) {
  absl::StatusOr<Message> message(absl::in_place);  // decoded in place, so that returning it moves nothing
  absl::Status read = DecodeInto(MessageValue(*message), Message::kKey, body, version, std::move(owner));
  if (!read.ok()) message = std::move(read);
  return message;
}

// Fields that the version lacks are left out.
template <typename Message>
void Encode(const Message& message, int16_t version, Writer* out) {
  WriteFields(MessageValue(message), version, ApiOf(Message::kKey).IsFlexible(version), out);
}

// Returns the message as JSON with Kafka's field names, for logs and tests. Fields that the version lacks are left out.
// Records appear only as their size in bytes.
template <typename Message>
std::string ToText(const Message& message, int16_t version) {
  return PrintFields(MessageValue(message), version);
}

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_CODEC_H_
