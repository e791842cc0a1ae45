// File: config/key_spelling.h
//
// Recognizes keys that a shell, an editor or a variable's name has changed, so that no restriction is lost with them.
// security_keys.cc defines the functions, beside its lists of keys. They keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_KEY_SPELLING_H_
#define QUORATE_CONFIG_KEY_SPELLING_H_

#include <set>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate::config {

// Returns the access-restricting key that a line hides behind a word such as "export", in quotes, in a variable's
// name, or beside an invisible character. Returns an empty string for any other line.
std::string HiddenRestriction(absl::string_view key, absl::string_view value);

// A variable's name turns the listener SASL_SSL into "listener.name.sasl.ssl.", and SCRAM-SHA-512 into "scram.sha.512".
// Returns `key` with the real names. `listeners` are in lower case.
std::string WithListenerName(const std::string& key, const std::set<std::string>& listeners);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_KEY_SPELLING_H_
