// File: wire/rule.h
//
// What a message's description says of a field beside its name and type: the versions that have it, since when it may
// be null, its tag. wire/describe.h shows how descriptions look.
//
// Constants; any thread.
#ifndef QUORATE_WIRE_RULE_H_
#define QUORATE_WIRE_RULE_H_

#include <concepts>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/piece.h"
#include "quorate/types.h"

namespace quorate::wire {

struct Rule {
  int16_t since = 0;
  int16_t until = std::numeric_limits<int16_t>::max();
  int16_t nullable_since = 0;  // of a std::optional
  bool bytes = false;          // a std::string holds bytes and not text

  [[nodiscard]] constexpr Rule Since(int version) const {
    Rule rule = *this;
    rule.since = static_cast<int16_t>(version);
    return rule;
  }
  [[nodiscard]] constexpr Rule Until(int version) const {
    Rule rule = *this;
    rule.until = static_cast<int16_t>(version);
    return rule;
  }
  [[nodiscard]] constexpr Rule NullableSince(int version) const {
    Rule rule = *this;
    rule.nullable_since = static_cast<int16_t>(version);
    return rule;
  }
  [[nodiscard]] constexpr bool Has(int16_t version) const { return since <= version && version <= until; }
};

constexpr Rule Since(int version) { return Rule().Since(version); }
constexpr Rule Until(int version) { return Rule().Until(version); }
constexpr Rule NullableSince(int version) { return Rule().NullableSince(version); }
inline constexpr Rule kBytes{.bytes = true};

// A field that stands at the end of its struct, under a number, and only when it isn't at its default. A type of its
// own, so that no code for tags is compiled for the other fields.
struct Tag {
  constexpr explicit Tag(uint32_t tag, int first_version = 0, int64_t of_number = 0)
      : number(tag), since(first_version), default_value(of_number) {}
  [[nodiscard]] constexpr Tag Since(int version) const { return Tag(number, version, default_value); }
  [[nodiscard]] constexpr Tag Default(int64_t value) const { return Tag(number, since, value); }

  uint32_t number;
  int since;
  int64_t default_value;  // of a number
};

// Takes any field, for those that a pass over a struct leaves alone.
struct AnyField {
  AnyField(const auto& /*field*/) {}  // NOLINT(google-explicit-constructor)
};

// Which struct a Describe is about; the reader passes it to be filled, the writer as a constant.
template <typename M, typename Message>
concept Of = std::same_as<std::remove_const_t<M>, Message>;

using Records = std::vector<Piece>;

template <typename T>
inline constexpr bool kIsNumber = std::is_arithmetic_v<T>;
template <typename T>
inline constexpr bool kIsStruct = std::is_class_v<T>;
template <typename T>
inline constexpr bool kIsStruct<std::vector<T>> = false;
template <typename T>
inline constexpr bool kIsStruct<std::optional<T>> = false;
template <>
inline constexpr bool kIsStruct<std::string> = false;
template <>
inline constexpr bool kIsStruct<absl::string_view> = false;
template <>
inline constexpr bool kIsStruct<Uuid> = false;

template <typename T>
bool IsDefault(const T& field, const Tag& tag) {
  if constexpr (kIsNumber<T>) {
    return field == static_cast<T>(tag.default_value);
  } else if constexpr (requires { field.empty(); }) {
    return field.empty();
  } else if constexpr (requires { field.has_value(); }) {
    return !field.has_value();
  } else {
    return field == T();
  }
}

template <typename T>
bool IsSent(const T& field, const Tag& tag, int16_t version) {
  return version >= tag.since && !IsDefault(field, tag);
}

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_RULE_H_
