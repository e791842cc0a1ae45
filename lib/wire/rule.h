// File: wire/rule.h
//
// A Rule says which versions of a message have a field, and in which versions the field may be null. A Tag marks a
// tagged field. wire/describe.h shows how a message's Describe function uses them.
//
// Rules and Tags are constants, so any thread may read them.
#ifndef QUORATE_WIRE_RULE_H_
#define QUORATE_WIRE_RULE_H_

#include <cstdint>
#include <limits>
#include <vector>

#include "base/buffer_slice.h"

namespace quorate::wire {

struct Rule {
  int16_t since = 0;
  int16_t until = std::numeric_limits<int16_t>::max();
  // The first version in which the field may be null; must be 0 if the field is a nullable struct.
  int16_t nullable_since = 0;
  bool bytes = false;  // true if a std::string field has Kafka's type BYTES, not STRING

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

// Marks a tagged field. A tagged field is written at the end of its struct, and only if its value differs from the
// default. Tag is a separate type from Rule, so that the compiler generates tag-handling code only for tagged fields.
struct Tag {
  constexpr explicit Tag(uint32_t tag, int first_version = 0, int64_t of_number = 0)
      : number(tag), since(first_version), default_value(of_number) {}
  [[nodiscard]] constexpr Tag Since(int version) const { return Tag(number, version, default_value); }
  [[nodiscard]] constexpr Tag Default(int64_t value) const { return Tag(number, since, value); }

  uint32_t number;
  int since;
  int64_t default_value;  // for numeric fields
};

using Records = std::vector<BufferSlice>;

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_RULE_H_
