// File: config/kafka_keys.h
//
// Classifies a key in a configuration file. A server.properties written for Kafka should work unchanged, although it
// may have many keys that mean nothing to quorate. Such a key is called foreign. Examples are a Kafka key that has no
// effect here, a plugin's key, and a key that the file's author made up. A foreign key causes a warning. A likely typo
// gets its own warning, which suggests the intended key. Three kinds of key cause an error: unknown quorate.* keys,
// likely typos of keys that keep data, and access restrictions that quorate wouldn't enforce (security_keys.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_KAFKA_KEYS_H_
#define QUORATE_CONFIG_KAFKA_KEYS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "config/keys.h"

namespace quorate::config {

struct KeyVerdict {
  bool tolerated = false;   // if false, the key is an error, and the node doesn't start
  std::string remark = {};  // printed after the key, e.g. "is not known; did you mean 'listeners'?"; may be empty
  bool foreign = false;     // the key is ignored and has no remark; one warning lists all foreign keys
};
KeyVerdict Judge(absl::string_view key, absl::string_view value = {});

// Looks up an idle key: a numeric or boolean Kafka key that has no effect in quorate. The table in keys.h omits these
// keys. The result has just the type and bounds, enough to reject `num.io.threads=eight`. Returns null for other names.
const Key* FindIdleKey(absl::string_view name);

// Looks up a key of a feature that quorate lacks, such as Kerberos or tiered storage. The table in keys.h omits these
// keys too. They may be set at run time, and `idle` says why they do nothing. Returns null for other names.
const Key* FindAbsentFeatureKey(absl::string_view name);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_KAFKA_KEYS_H_
