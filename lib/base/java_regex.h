// File: base/java_regex.h
//
// Kafka's configuration has regular expressions in Java's syntax, and quorate matches them with RE2. These functions
// bridge the two. They don't link RE2. An error's message continues a sentence about the key: "has a regular …".
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_JAVA_REGEX_H_
#define QUORATE_BASE_JAVA_REGEX_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorate {

// RE2 refuses the possessive quantifiers *+, ++ and ?+. As greedy quantifiers they match the same texts, and maybe
// more.
enum class Possessive : uint8_t { kKept, kMadeGreedy };

// Translates a Java regex's named groups and character classes into RE2's syntax. Fails on class intersections such as
// [a-z&&[^x]], and on nested classes. RE2 would silently read that syntax as plain characters, and would then match
// different texts than Kafka does.
absl::StatusOr<std::string> JavaRegexToRe2(absl::string_view regex, Possessive possessive = Possessive::kKept);

// Returns the error for a translated regex that RE2 can't compile. `why` is RE2's message, made printable.
absl::Status RefusedByRe2(absl::string_view why);

}  // namespace quorate

#endif  // QUORATE_BASE_JAVA_REGEX_H_
