// Fuzzes the codecs of Kafka's message bodies. The first input byte chooses the API. The second byte holds the version
// in its low seven bits, and its top bit is set for a request.
#include <string>

#include "fuzz/fuzz.h"
#include "wire/all_messages.h"
#include "wire/api.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  if (size < 2) return 0;
  const wire::Api& api = wire::Apis()[data[0] % wire::Apis().size()];
  const auto version = static_cast<int16_t>(data[1] & 0x7f);
  if (!wire::AllCodecs().contains(std::string(api.name))) return 0;
  const wire::Codecs& codecs = wire::AllCodecs().at(std::string(api.name));
  const wire::Codecs::Codec codec = (data[1] & 0x80) != 0 ? codecs.request : codecs.response;
  const absl::StatusOr<wire::Again> first = codec(fuzz::AsText(data + 2, size - 2), version);
  if (!first.ok()) {
    fuzz::Promise(!first.status().message().empty(), "the input was rejected without an error message");
    return 0;
  }
  const absl::StatusOr<wire::Again> second = codec(first->bytes, version);
  fuzz::Promise(second.ok() && second->bytes == first->bytes && second->text == first->text,
                "the re-encoded message doesn't decode to the same message");
  return 0;
}
