// File: quorate/maintenance_client.h
//
// A client for leader elections and for unregistering brokers. It forwards each call to AdminClient (admin_client.h).
//
//   auto client = quorate::MaintenanceClient::Create(options);  // AdminClientOptions
//   auto elected = (*client)->ElectLeaders(Election::kPreferred, std::nullopt);
//   absl::Status gone = (*client)->UnregisterBroker(NodeId(3));
//
// Each call blocks for at most AdminClientOptions::timeout, and tries the next server if a server is unreachable. All
// calls are thread-safe. An error status means that the whole call failed. An error of a single partition is in that
// partition's result.
#ifndef QUORATE_MAINTENANCE_CLIENT_H_
#define QUORATE_MAINTENANCE_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorate/admin_client.h"
#include "quorate/types.h"

namespace quorate {

class MaintenanceClient {
 public:
  static absl::StatusOr<std::unique_ptr<MaintenanceClient>> Create(AdminClientOptions options);
  virtual ~MaintenanceClient() = default;

  // If `partitions` is nullopt, the call holds an election for every partition whose leader could change.
  virtual absl::StatusOr<std::vector<ElectionResult>> ElectLeaders(
      Election election, std::optional<std::vector<PartitionName>> partitions) = 0;
  // Unregisters a broker that won't come back, so that the cluster stops waiting for its replicas. If the broker is
  // still running, it registers again. An unknown id fails with BROKER_ID_NOT_REGISTERED.
  virtual absl::Status UnregisterBroker(NodeId broker) = 0;
};

}  // namespace quorate

#endif  // QUORATE_MAINTENANCE_CLIENT_H_
