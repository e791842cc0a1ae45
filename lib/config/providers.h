// File: config/providers.h
//
// Kafka's config providers (KIP-297, KIP-887), which keep secrets out of a configuration file:
//
//   config.providers=file
//   config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
//   ssl.keystore.password=${file:/run/secrets/kafka.properties:keystore}
//
// FileConfigProvider, DirectoryConfigProvider and EnvVarConfigProvider are built in. Error messages never include a
// secret's value. Calls may come from any thread. The functions read files and the process's environment.
#ifndef QUORATE_CONFIG_PROVIDERS_H_
#define QUORATE_CONFIG_PROVIDERS_H_

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorate::config {

// Whether the key's value is a secret that must not be shown. The key may have a listener prefix.
[[nodiscard]] bool IsSecretKey(absl::string_view key);
[[nodiscard]] bool IsProviderKey(absl::string_view key);

// Replaces the references in the value of `key`, using the providers that `properties` configures. Kafka keeps an
// unresolvable reference as literal text. This function fails instead, because the literal text could become an easily
// guessed password.
absl::StatusOr<std::string> ResolveReferences(const std::map<std::string, std::string>& properties,
                                              const std::string& key);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_PROVIDERS_H_
