// File: quorate/maintenance_client.h
//
// Occasional maintenance of a running cluster. Topics, settings and the quorum are in admin_client.h.
//
//   auto client = quorate::MaintenanceClient::Create(options);  // AdminClientOptions
//   auto elected = (*client)->ElectLeaders(Election::kPreferred, std::nullopt);
//   absl::Status gone = (*client)->UnregisterBroker(NodeId(3));
//
// Calls block, at most for the options' timeout, and try the next server when one can't be reached. All are
// thread-safe. An error status concerns the whole call; each partition's outcome is in its own result.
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

enum class Election : uint8_t {
  kPreferred,  // the first replica becomes the leader, if it is in sync
  kUnclean,    // a partition without a leader gets one, even if records are lost
};

struct PartitionName {
  std::string topic = {};
  int32_t partition = 0;
  friend auto operator<=>(const PartitionName&, const PartitionName&) = default;
};

struct ElectionResult {
  PartitionName partition;
  absl::Status status;  // ELECTION_NOT_NEEDED: there was nothing to do
};

class MaintenanceClient {
 public:
  static absl::StatusOr<std::unique_ptr<MaintenanceClient>> Create(AdminClientOptions options);
  virtual ~MaintenanceClient() = default;

  // With `partitions` nullopt, holds an election for every partition that could have another leader.
  virtual absl::StatusOr<std::vector<ElectionResult>> ElectLeaders(
      Election election, std::optional<std::vector<PartitionName>> partitions) = 0;
  // Unregisters a broker that won't come back, so that the cluster stops waiting for its replicas. A running broker
  // registers again. An unknown id fails with BROKER_ID_NOT_REGISTERED.
  virtual absl::Status UnregisterBroker(NodeId broker) = 0;
};

}  // namespace quorate

#endif  // QUORATE_MAINTENANCE_CLIENT_H_
