// File: config/security_keys.h
//
// Reads and checks the security keys. security_keys.cc rejects restrictions that quorate wouldn't enforce, sasl_keys.cc
// handles the SASL keys, and tls_keys.cc handles the TLS keys.
#ifndef QUORATE_CONFIG_SECURITY_KEYS_H_
#define QUORATE_CONFIG_SECURITY_KEYS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "config/keys.h"
#include "config/options_check.h"
#include "config/properties_reader.h"
#include "quorate/node_options.h"
#include "quorate/tls.h"

namespace quorate {
struct NodeOptions;
}  // namespace quorate

namespace quorate::config {

// ---- Security keys --------------------------------------------------------------------------------------------------
//
// SecurityObjection finds keys that the operator set to restrict access, but that would have no effect. Such a key is
// either misspelt, or not enforced by quorate. With such a key the node must refuse to start. Otherwise the node would
// allow more access than the operator intended. SecurityObjection accepts correctly spelt `ssl.*` and `sasl.*` keys,
// because ReadTls and ReadSasl check them.
//
// The functions keep no state, so any thread may call them.

// Returns why the key prevents the node from starting, or an empty string if it doesn't. The caller prints the text
// after the key's name. The text never includes `value`, which may be a secret.
std::string SecurityObjection(absl::string_view key, absl::string_view value);

// ---- SASL -----------------------------------------------------------------------------------------------------------
//
// Reads and checks the SASL settings of a node's listeners. A key with the prefix "listener.name.NAME." overrides the
// unprefixed key. A mechanism's JAAS configuration comes from listener.name.NAME.MECHANISM.sasl.jaas.config, or else
// from the file that KAFKA_OPTS names. Calls may come from any thread.

// Reads the SASL keys. Call it after the listeners have been read into `options`.
void ReadSasl(PropertiesReader& reader, NodeOptions& options);

// Checks that NodeOptions::security agrees with the listeners and their protocols.
std::vector<OptionProblem> CheckListenerSecurity(const NodeOptions& options);
// Checks that user names and passwords are set. Call it only when a node starts, not from `storage format`. That
// command needs no credentials, and runs without the KAFKA_OPTS variable that may supply them.
std::vector<OptionProblem> CheckLogins(const NodeOptions& options);

// ---- TLS ------------------------------------------------------------------------------------------------------------
//
// Reads the ssl.* keys of a node's listeners. Each key with the prefix "listener.name.NAME." overrides the same key
// without the prefix. These functions open no file, because Node::Create loads the key stores and trust stores. Calls
// may come from any thread.

class PropertiesReader;

// The HTTP listener's name in keys, metrics and messages.
inline constexpr char kHttpListenerName[] = "HTTP";
inline constexpr char kKeyStoreLocationKey[] = "ssl.keystore.location";
inline constexpr char kTrustStoreLocationKey[] = "ssl.truststore.location";

// Reads the ssl.* keys. Call it after the listeners and the single-value fields (option_fields.h) have been read into
// `options`.
void ReadTls(PropertiesReader& reader, NodeOptions& options);

// Adds a listener's prefix to a key: CLIENT and "ssl.keystore.location" give
// "listener.name.client.ssl.keystore.location".
std::string ListenerKey(absl::string_view listener, absl::string_view key);
struct ListenerKeyParts {
  std::string listener = {};  // in upper case
  std::string key = {};
};
// The reverse of ListenerKey. Returns nullopt unless `name` starts with a lower-case listener prefix.
std::optional<ListenerKeyParts> SplitListenerKey(absl::string_view name);

// Returns the Key for a listener's key store or trust store location; null for any other name. These are the only ssl.*
// keys that can be set at run time.
const Key* FindStoreLocationKey(absl::string_view name);
// Returns the field of `options` that holds a string-valued ssl.* key; null for other keys.
std::string* TlsTextField(TlsOptions* options, absl::string_view key);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_SECURITY_KEYS_H_
