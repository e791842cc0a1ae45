// File: config/tls_keys.h
//
// Reads the ssl.* keys of a node's listeners. A key with "listener.name.NAME." in front overrides the plain one, key by
// key. No file is opened here: Node::Create loads the stores.
//
// Any thread.
#ifndef QUORATE_CONFIG_TLS_KEYS_H_
#define QUORATE_CONFIG_TLS_KEYS_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "config/keys.h"
#include "quorate/tls.h"

namespace quorate {
struct NodeOptions;
}  // namespace quorate

namespace quorate::config {

class PropertiesReader;

// The HTTP listener's name in keys, metrics and messages.
inline constexpr char kHttpListenerName[] = "HTTP";
inline constexpr char kKeyStoreLocationKey[] = "ssl.keystore.location";
inline constexpr char kTrustStoreLocationKey[] = "ssl.truststore.location";

// The listeners and the fields must have been read.
void ReadTls(PropertiesReader& reader, NodeOptions& options);

// "listener.name.client.ssl.keystore.location" for CLIENT and "ssl.keystore.location".
std::string ListenerKey(absl::string_view listener, absl::string_view key);
struct ListenerKeyParts {
  std::string listener = {};  // in upper case
  std::string key = {};
};
// Nullopt unless `name` has a listener's prefix, in lower case.
std::optional<ListenerKeyParts> SplitListenerKey(absl::string_view name);

// The table's row for a listener's store location, the only kind of ssl.* key in the metadata; null for other names.
const Key* FindStoreLocationKey(absl::string_view name);
// The field of an ssl.* key whose value is one text; null for other keys.
std::string* TlsTextField(TlsOptions* options, absl::string_view key);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_TLS_KEYS_H_
