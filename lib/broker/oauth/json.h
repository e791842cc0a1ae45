// File: broker/oauth/json.h
//
// Reads JSON with Jansson, the parser that cjose uses, so that both see the same token. Only .cc files that link it
// may include this header. The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_OAUTH_JSON_H_
#define QUORATE_BROKER_OAUTH_JSON_H_

#include <jansson.h>

#include <memory>
#include <optional>

#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace quorate::oauth {

struct ReleaseJson {
  void operator()(json_t* json) const { json_decref(json); }
};
using Json = std::unique_ptr<json_t, ReleaseJson>;

// Returns null unless `text` is one object. An object that repeats a name is refused, because parsers disagree on which
// value counts.
inline Json ParseObject(absl::string_view text) {
  if (text.empty()) return nullptr;
  Json json(json_loadb(text.data(), text.size(), JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, nullptr));
  return json_is_object(json.get()) ? std::move(json) : nullptr;
}

// Returns an empty string unless `value` is a string. `value` may be null.
inline absl::string_view TextOf(const json_t* value) {
  return json_is_string(value) ? absl::string_view(json_string_value(value), json_string_length(value)) : "";
}
inline absl::string_view TextAt(const json_t* object, const char* name) {
  return TextOf(json_object_get(object, name));
}
inline bool Has(const json_t* object, const char* name) { return json_object_get(object, name) != nullptr; }

inline std::optional<double> NumberAt(const json_t* object, const char* name) {
  const json_t* const value = json_object_get(object, name);
  if (!json_is_number(value)) return std::nullopt;
  return json_number_value(value);
}

// Whether `value` is the string `text`, or an array with that string. `text` must not be empty.
inline bool Lists(const json_t* value, absl::string_view text) {
  for (size_t i = 0; i < json_array_size(value); ++i) {
    if (TextOf(json_array_get(value, i)) == text) return true;
  }
  return TextOf(value) == text;
}

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_JSON_H_
