// File: config/kafka_keys.h
//
// Classifies a key in a configuration file. A key that is in the table of keys and has an effect needs no remark. A
// server.properties that Kafka accepts works unchanged, and such files are full of foreign keys: Kafka's that have no
// effect here, plugins' and the author's own. Those cause warnings, and a near miss of a known key gets
// a warning of its own that suggests the intended key. Keys that restrict access (security_keys.h) and unknown keys of
// quorate's own are errors.
//
// Pure functions; any thread.
#ifndef QUORATE_CONFIG_KAFKA_KEYS_H_
#define QUORATE_CONFIG_KAFKA_KEYS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "config/keys.h"

namespace quorate::config {

struct KeyVerdict {
  bool tolerated = false;
  std::string remark = {};  // half a sentence to follow the key: "is not known; did you mean 'listeners'?"; empty: none
  bool foreign = false;     // tolerated and without effect; it needs no remark of its own
};
KeyVerdict Judge(absl::string_view key, absl::string_view value = {});

// Finds a numeric or boolean Kafka key that isn't in the table because it has no effect here; null for any other name.
// Only its type and bounds are known, so that `num.io.threads=eight` is still an error.
const Key* FindIdleKey(absl::string_view name);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_KAFKA_KEYS_H_
