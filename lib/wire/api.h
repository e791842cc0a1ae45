// File: wire/api.h
//
// Kafka's APIs: their keys, and the range of versions that this library can read and write for each API. A listener
// advertises only the APIs that it serves, because clients cope better with a missing API than with a failing API.
//
// The keys and versions come from the `api` lines in wire/messages/*.def.
//
// These are constants, so any thread may read them.
#ifndef QUORATE_WIRE_API_H_
#define QUORATE_WIRE_API_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace quorate::wire {

enum class ApiKey : int16_t {
#include "wire/api_keys.inc"
};

// Whether this is one of quorate's own APIs, for requests that Kafka lacks.
[[nodiscard]] constexpr bool IsQuorateApi(int16_t key) { return key >= static_cast<int16_t>(ApiKey::kQuorateAdmin); }

struct Api {
  ApiKey key;
  bool has_messages;  // false for the APIs that only Kafka's nodes use among themselves
  absl::string_view name;
  int16_t min_version;
  int16_t max_version;
  int16_t flexible_since;  // the first version that uses compact lengths and tagged fields (KIP-482)
  // The oldest version that the broker really serves. ApiVersions advertises the versions from min_version on, but a
  // request older than served_since closes the connection. The two numbers differ only for Produce. librdkafka 2.0
  // compresses its batches only if the broker advertises Produce v0. So the broker advertises v0 without serving it.
  // That is harmless, because no current client actually sends v0.
  int16_t served_since;

  [[nodiscard]] constexpr bool Serves(int16_t version) const {
    return version >= served_since && version <= max_version;
  }
  [[nodiscard]] constexpr bool IsFlexible(int16_t version) const { return version >= flexible_since; }
};

// All APIs, by ascending key.
absl::Span<const Api> Apis();

// Returns null for an unknown key.
const Api* FindApi(int16_t key);
inline const Api& ApiOf(ApiKey key) { return *FindApi(static_cast<int16_t>(key)); }

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_API_H_
