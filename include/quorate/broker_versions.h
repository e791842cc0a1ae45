// File: quorate/broker_versions.h
//
// Lists the Kafka APIs and versions that each broker of a cluster advertises. DescribeBrokerVersions is also the
// quickest way to check that a broker accepts client requests. The command `quorate broker-api-versions` prints the
// same list (docs/manual/cli.md).
//
//   const auto brokers = DescribeBrokerVersions({{"", "localhost", 9092}}, absl::Seconds(15));
//
// The function forwards to AdminClient::DescribeBrokerVersions (admin_client.h).
#ifndef QUORATE_BROKER_VERSIONS_H_
#define QUORATE_BROKER_VERSIONS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/types.h"

namespace quorate {

// Gets the list of brokers from the first of `servers` that responds, then queries each broker. Blocks for at most
// `timeout` per broker. Thread-safe.
absl::StatusOr<std::vector<BrokerVersions>> DescribeBrokerVersions(const std::vector<Endpoint>& servers,
                                                                   absl::Duration timeout);

}  // namespace quorate

#endif  // QUORATE_BROKER_VERSIONS_H_
