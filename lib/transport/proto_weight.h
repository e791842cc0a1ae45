// File: transport/proto_weight.h
//
// Weighs an encoded protobuf message without parsing it. Protobuf itself allocates an object for every two bytes of a
// message that repeats an empty element, before any count can be checked.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_TRANSPORT_PROTO_WEIGHT_H_
#define QUORATE_TRANSPORT_PROTO_WEIGHT_H_

#include "absl/strings/string_view.h"
#include "base/request_bounds.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace quorate::transport {

// Returns false if the message is malformed or too heavy; `weight->fits()` tells which. `type` must not contain itself.
bool WeighProto(absl::string_view bytes, const google::protobuf::Descriptor& type, MessageWeight* weight);

}  // namespace quorate::transport

#endif  // QUORATE_TRANSPORT_PROTO_WEIGHT_H_
