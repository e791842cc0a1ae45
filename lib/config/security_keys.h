// File: config/security_keys.h
//
// Finds the keys that must stop the start, because the node would otherwise admit more than its file says. These are
// restrictions that quorate doesn't enforce, and misspelt keys of restrictions. Correct `ssl.*` and `sasl.*` keys pass:
// the readers of a listener's TLS and SASL judge them.
//
// Pure functions; any thread.
#ifndef QUORATE_CONFIG_SECURITY_KEYS_H_
#define QUORATE_CONFIG_SECURITY_KEYS_H_

#include <string>

#include "absl/strings/string_view.h"

namespace quorate::config {

// Returns half a sentence to follow the key, or nothing if the node may start. It never repeats `value`, which may be a
// secret.
std::string SecurityObjection(absl::string_view key, absl::string_view value);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_SECURITY_KEYS_H_
