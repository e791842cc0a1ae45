// File: quorate/broker_versions.h
//
// Lists the Kafka APIs and versions that each broker of a cluster advertises. A response is also the quickest proof
// that a broker serves clients (`quorate broker-api-versions`, docs/manual/cli.md).
//
//   const auto brokers = DescribeBrokerVersions({{"", "localhost", 9092}}, absl::Seconds(15));
//
// Works with any cluster that speaks Kafka's protocol.
#ifndef QUORATE_BROKER_VERSIONS_H_
#define QUORATE_BROKER_VERSIONS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/types.h"

namespace quorate {

struct ApiVersionRange {
  int16_t key = 0;
  std::string name = {};  // empty: quorate doesn't know this API
  // The broker's range of versions. newest < oldest: the broker doesn't support this API.
  int16_t oldest = 0;
  int16_t newest = -1;
  int16_t usable = -1;  // the newest version that both the broker and quorate support; -1: none
};

struct BrokerVersions {
  NodeId id = kNoNode;
  Endpoint endpoint = {};
  std::string rack = {};
  absl::StatusOr<std::vector<ApiVersionRange>> apis = std::vector<ApiVersionRange>();  // by key
};

// Gets the list of brokers from the first of `servers` that responds, then queries each broker. Blocks for at most
// `timeout` per request. Thread-safe.
absl::StatusOr<std::vector<BrokerVersions>> DescribeBrokerVersions(const std::vector<Endpoint>& servers,
                                                                   absl::Duration timeout);

}  // namespace quorate

#endif  // QUORATE_BROKER_VERSIONS_H_
