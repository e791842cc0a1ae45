// File: wire/describe.h
//
// Only for .cc files of wire/messages/. Each struct is described once, for everything that is done with it:
//
//   void Describe(auto& f, Of<MetadataRequest::Topic> auto& m) {
//     f("TopicId", m.topic_id, Since(10));
//     f("Name", m.name, NullableSince(10));
//   }
//   QUORATE_WIRE_MESSAGE(MetadataRequest)
//
// Fields stand in the order and with the names of Kafka's schema. The member's type decides the type on the wire:
// std::optional is nullable, std::string is text unless the rule says kBytes, absl::string_view and Records are record
// batches. A field that only some versions have says so; tagged fields stand in the order of their tags.
//
// Pure functions; any thread.
#ifndef QUORATE_WIRE_DESCRIBE_H_
#define QUORATE_WIRE_DESCRIBE_H_

#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "wire/api.h"
#include "wire/codec.h"
#include "wire/field_printer.h"
#include "wire/field_reader.h"
#include "wire/field_writer.h"

namespace quorate::wire {

// `failed`: the field that couldn't be read.
[[gnu::cold, gnu::noinline]] inline absl::Status DecodeError(const Api& api, int16_t version, const char* failed) {
  if (!api.Serves(version))
    return absl::InvalidArgumentError(absl::StrCat(api.name, " has no version ", version, " here"));
  return absl::InvalidArgumentError(
      absl::StrCat(api.name, " version ", version, ": ", failed, " is null, too long or ends early"));
}

template <typename Message>
absl::StatusOr<Message> Decode(absl::string_view body, int16_t version, std::shared_ptr<const void> owner) {
  const Api& api = ApiOf(Message::kKey);
  Reader in(body, std::move(owner));
  FieldReader fields(&in, version, api.IsFlexible(version));
  absl::StatusOr<Message> message(absl::in_place);  // filled where it is returned
  if (api.Serves(version)) fields.Read(*message);
  if (!api.Serves(version) || !in.ok()) message = DecodeError(api, version, fields.failed());
  return message;
}

template <typename Message>
void Encode(const Message& message, int16_t version, Writer* out) {
  FieldWriter(out, version, ApiOf(Message::kKey).IsFlexible(version)).Write(message);
}

template <typename Message>
std::string ToText(const Message& message, int16_t version) {
  FieldPrinter printer(version);
  printer.Print(message);
  return std::move(printer.text());
}

}  // namespace quorate::wire

#define QUORATE_WIRE_MESSAGE(Message)                                                                        \
  template absl::StatusOr<Message> Decode<Message>(absl::string_view, int16_t, std::shared_ptr<const void>); \
  template void Encode<Message>(const Message&, int16_t, Writer*);                                           \
  template std::string ToText<Message>(const Message&, int16_t);

#endif  // QUORATE_WIRE_DESCRIBE_H_
