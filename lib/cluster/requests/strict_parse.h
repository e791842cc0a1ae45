// File: cluster/requests/strict_parse.h
//
// Parses protobuf messages more strictly than protobuf itself, which accepts unknown fields. A request with an unknown
// field is refused. Otherwise the sender would wrongly believe that the field had taken effect (fault F-P12).
//
// In a response, unknown fields are ignored, because a later release may add fields. Release 0.1 is an exception: it
// refuses a response with an unknown field. So a response that goes to a node or client of release 0.1 must not contain
// new fields (docs/internals/contributing.md).
//
// Only for .cc files, because this header includes protobuf. The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_STRICT_PARSE_H_
#define QUORATE_CLUSTER_REQUESTS_STRICT_PARSE_H_

#include <google/protobuf/message.h>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"

namespace quorate::requests {

// The error for a request that parsed but is invalid.
inline absl::Status Invalid(absl::string_view message) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, message);
}

// Parses `bytes` into `message`. Fails with kInvalidArgument for malformed bytes, invalid UTF-8, an unknown field,
// or a message that is too heavy (base/request_bounds.h). The error names the message's type.
absl::Status ParseStrictly(absl::string_view bytes, google::protobuf::Message* message);

// Like ParseStrictly, but ignores unknown fields and the weight.
absl::Status ParseResponse(absl::string_view bytes, google::protobuf::Message* message);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_STRICT_PARSE_H_
