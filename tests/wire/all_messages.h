// Maps each Kafka API's name to two functions, one for requests and one for responses. Each function decodes a message
// and encodes it again. Tests use this table to loop over all messages in lib/wire/messages/.
#ifndef QUORATE_TESTS_WIRE_ALL_MESSAGES_H_
#define QUORATE_TESTS_WIRE_ALL_MESSAGES_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "wire/fields.h"

namespace quorate::wire {

// A message body after it has been decoded and then written again, both in the wire format and as text.
struct Again {
  std::string bytes;
  std::string text;
};

struct Codecs {
  using Codec = absl::StatusOr<Again> (*)(absl::string_view body, int16_t version);
  Codec request;
  Codec response;
  void (*with_request)(absl::FunctionRef<void(Value)> use);  // passes an empty request to `use`
};

const std::map<std::string, Codecs>& AllCodecs();

}  // namespace quorate::wire

#endif  // QUORATE_TESTS_WIRE_ALL_MESSAGES_H_
