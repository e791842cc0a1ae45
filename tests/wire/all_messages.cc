#include "wire/all_messages.h"

#include "wire/all_apis.h"
#include "wire/codec.h"

namespace quorate::wire {
namespace {

// Decodes `body` into `message`, then encodes and prints the message. This function avoids the templates Decode, Encode
// and ToText, because they would be compiled again for each message type.
absl::StatusOr<Again> ReadAndWrite(Value message, ApiKey key, absl::string_view body, int16_t version) {
  if (absl::Status read = DecodeInto(message, key, body, version, nullptr); !read.ok()) return read;
  Writer out;
  WriteFields(message, version, ApiOf(key).IsFlexible(version), &out);
  return Again{Join(out.Finish()), PrintFields(message, version)};
}

template <typename Message>
absl::StatusOr<Again> ReadAndWrite(absl::string_view body, int16_t version) {
  Message message;
  return ReadAndWrite(MessageValue(message), Message::kKey, body, version);
}

template <typename Message>
void WithEmpty(absl::FunctionRef<void(Value)> use) {
  Message message;
  use(MessageValue(message));
}

}  // namespace

const std::map<std::string, Codecs>& AllCodecs() {
  static const auto* const codecs = [] {
    auto* const all = new std::map<std::string, Codecs>;
    ForEachRequestType([all]<typename Request>() {
      (*all)[std::string(ApiOf(Request::kKey).name)] = {&ReadAndWrite<Request>,
                                                        &ReadAndWrite<typename Request::Response>, &WithEmpty<Request>};
    });
    return all;
  }();
  return *codecs;
}

}  // namespace quorate::wire
