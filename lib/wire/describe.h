// File: wire/describe.h
//
// Only the sources that generate.py writes from wire/messages/*.def include this header. Each message struct has one
// Describe function, which lists its fields. The reader, the writer and the printer all use that function:
//
//   void Describe(Fields& f, MetadataRequest::Topic& m) {
//     f("TopicId", m.topic_id, Since(10));
//     f("Name", m.name, NullableSince(10));
//   }
//   QUORATE_WIRE_MESSAGE(MetadataRequest)
//
// Fields have the order and the names of Kafka's schema. List tagged fields in the order of their tags. If a field
// exists only in some versions, the third argument of `f` names those versions, as in Since(10).
//
// The C++ type of a field determines its type on the wire. A std::optional is a nullable field. A std::string is
// Kafka's STRING, or BYTES if the third argument is kBytes. An absl::string_view or a Records holds record batches.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_WIRE_DESCRIBE_H_
#define QUORATE_WIRE_DESCRIBE_H_

#include "wire/codec.h"
#include "wire/fields.h"

namespace quorate::wire {

template <typename Message>
Value MessageValue(const Message& message) {
  return ValueOf(message);
}

}  // namespace quorate::wire

#define QUORATE_WIRE_MESSAGE(Message) template Value MessageValue(const Message&);

#endif  // QUORATE_WIRE_DESCRIBE_H_
