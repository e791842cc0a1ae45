#include "wire/codec.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "wire/field_reader.h"

namespace quorate::wire {

absl::Status DecodeInto(Value message, ApiKey key, absl::string_view body, int16_t version,
                        std::shared_ptr<const void> owner) {
  const Api& api = ApiOf(key);
  if (!api.Serves(version)) {
    return absl::InvalidArgumentError(absl::StrCat(api.name, " has no version ", version, " here"));
  }
  Reader in(body, std::move(owner));
  const char* const failed = ReadFields(message, version, api.IsFlexible(version), &in);
  if (in.ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(api.name, " version ", version, ": ", failed, " is null, too long or ends early"));
}

}  // namespace quorate::wire
