// File: config/key_fields.h
//
// Connects a configuration key to the field that holds its value. kField<&BrokerOptions::tail_bytes> sets that field
// from a key's text, and formats the field as that text. The field's type decides how:
//
// * A duration has the unit with which the key's name ends: .seconds, .minutes, or else milliseconds. A negative number
//   stands for an infinite duration.
// * An enum or bool behind a text key holds the text's position among the key's allowed values.
// * Numbers, flags, strings and lists hold the value itself.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_KEY_FIELDS_H_
#define QUORATE_CONFIG_KEY_FIELDS_H_

#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "config/keys.h"
#include "config/topic_settings.h"
#include "quorate/node_options.h"

namespace quorate::config {

// `Options` is NodeOptions or TopicSettings. The caller of `set` has checked the text with CheckValue.
template <typename Options>
struct Accessor {
  void (*set)(const Key& key, absl::string_view text, Options* options);
  std::string (*get)(const Key& key, const Options& options);
};

// ---- Between a key's text and a value ------------------------------------------------------------------------

void StoreValue(const Key& key, absl::string_view text, int64_t* value);
void StoreValue(const Key& key, absl::string_view text, double* value);
void StoreValue(const Key& key, absl::string_view text, absl::Duration* value);
void StoreValue(const Key& key, absl::string_view text, std::string* value);
void StoreValue(const Key& key, absl::string_view text, std::vector<std::string>* value);
template <typename Number>
void StoreValue(const Key& key, absl::string_view text, Number* value) {
  int64_t number = 0;
  StoreValue(key, text, &number);
  *value = static_cast<Number>(number);
}

std::string FormatValue(const Key& key, int64_t value);
std::string FormatValue(const Key& key, double value);
std::string FormatValue(const Key& key, absl::Duration value);
std::string FormatValue(const Key& key, const std::string& value);
std::string FormatValue(const Key& key, const std::vector<std::string>& value);
template <typename Number>
std::string FormatValue(const Key& key, Number value) {
  return FormatValue(key, static_cast<int64_t>(value));
}

// ---- Fields --------------------------------------------------------------------------------------------------

template <auto kMember>
struct MemberAccess;

template <typename Owner, typename Value, Value Owner::*kMember>
struct MemberAccess<kMember> {
  using Options = std::conditional_t<std::is_same_v<Owner, TopicSettings>, TopicSettings, NodeOptions>;

  static auto& OwnerIn(auto& options) {
    if constexpr (std::is_same_v<Owner, BrokerOptions>) {
      return options.broker;
    } else if constexpr (std::is_same_v<Owner, QuorumTimeouts>) {
      return options.timeouts;
    } else if constexpr (std::is_same_v<Owner, SnapshotPolicy>) {
      return options.snapshots;
    } else if constexpr (std::is_same_v<Owner, NodeSecurity>) {
      return options.security;
    } else if constexpr (std::is_same_v<Owner, AuthorizerOptions>) {
      return options.security.authorizer;
    } else {
      return options;
    }
  }
  static void Set(const Key& key, absl::string_view text, Options* options) {
    StoreValue(key, text, &(OwnerIn(*options).*kMember));
  }
  static std::string Get(const Key& key, const Options& options) { return FormatValue(key, OwnerIn(options).*kMember); }

  static constexpr Accessor<Options> kAccessor = {&Set, &Get};
};

// `kMember` is a member of TopicSettings, of NodeOptions, or of one of the parts of NodeOptions that OwnerIn names.
template <auto kMember>
inline constexpr const auto* kField = &MemberAccess<kMember>::kAccessor;

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_KEY_FIELDS_H_
