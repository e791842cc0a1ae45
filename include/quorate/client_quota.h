// File: quorate/client_quota.h
//
// Quotas for users, client ids and IP addresses (KIP-546), in the form in which the cluster metadata stores them.
//
//   ClientQuotaChange change{.entity = {.user = QuotaName::Of("alice")},
//                            .values = {{"producer_byte_rate", 1 << 20}}};
//   auto results = admin->AlterClientQuotas({change}, false);
//
// The most specific quota applies: first one that names the user, then one for the default user, then one without a
// user. Among quotas that are equal in this, the client id decides in the same order. Under a default quota, each user
// or client id has its own budget. While a client has to wait, the broker reads no request from its connection.
//
// Quotas apply to super users and to the workers of share groups, but not to nodes. Connection rates don't apply to
// controller listeners, or to the inter-broker listener if clients have another one.
//
// These types only hold data; any thread may use them.
#ifndef QUORATE_CLIENT_QUOTA_H_
#define QUORATE_CLIENT_QUOTA_H_

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

// The quota keys for users and client ids. The byte rates are whole numbers. The percentage is of one thread, and
// counts the decoding and handling of requests.
inline constexpr absl::string_view kProducerByteRate = "producer_byte_rate";
inline constexpr absl::string_view kConsumerByteRate = "consumer_byte_rate";
inline constexpr absl::string_view kRequestPercentage = "request_percentage";
inline constexpr absl::string_view kControllerMutationRate = "controller_mutation_rate";
// The quota key for IP addresses. Its value is a whole number.
inline constexpr absl::string_view kConnectionCreationRate = "connection_creation_rate";

// One part of a quota entity: its user, its client id or its IP address.
struct QuotaName {
  enum class Kind : uint8_t {
    kAbsent = 0,   // the entity has no such part
    kDefault = 1,  // applies to every name that has no quota of its own
    kNamed = 2,
    kAny = 3,  // only valid in a filter, where it matches the default and every name
  };
  Kind kind = Kind::kAbsent;
  std::string name = {};  // empty unless kNamed

  static QuotaName Of(std::string name) { return {Kind::kNamed, std::move(name)}; }
  static QuotaName Default() { return {Kind::kDefault}; }
  static QuotaName Any() { return {Kind::kAny}; }
  [[nodiscard]] bool present() const { return kind != Kind::kAbsent; }
  friend auto operator<=>(const QuotaName&, const QuotaName&) = default;
};

// The owner of a quota: a user, a client id, a user with a client id, or an IP address.
struct ClientQuotaEntity {
  QuotaName user = {};  // the user name, without the prefix "User:"
  QuotaName client_id = {};
  QuotaName ip = {};  // the address as the operator wrote it, not normalized

  // Formats the entity as Kafka's tools do: "user-principal 'alice', the default client-id".
  [[nodiscard]] std::string ToString() const;
  friend auto operator<=>(const ClientQuotaEntity&, const ClientQuotaEntity&) = default;
};

// Quota values by key. Each value is positive and finite.
using ClientQuotaValues = std::map<std::string, double, std::less<>>;

struct ClientQuota {
  ClientQuotaEntity entity = {};
  ClientQuotaValues values = {};
  friend bool operator==(const ClientQuota&, const ClientQuota&) = default;
};

struct ClientQuotaChange {
  ClientQuotaEntity entity = {};
  std::map<std::string, std::optional<double>> values = {};  // nullopt removes the key
};

// Selects quota entities. An entity must match each part that `entity` sets. An empty filter selects all entities.
struct ClientQuotaFilter {
  ClientQuotaEntity entity = {};
  bool strict = false;  // if true, a match must have no parts other than those in `entity`

  [[nodiscard]] bool Matches(const ClientQuotaEntity& candidate) const;
};

}  // namespace quorate

#endif  // QUORATE_CLIENT_QUOTA_H_
