// File: quorate/inspection_client.h
//
// A client that describes two things: the log directories of brokers, and groups on the consumer protocol (KIP-848).
// The client forwards each call to AdminClient (admin_client.h).
//
//   auto client = quorate::InspectionClient::Create({.servers = {{"", "localhost", 9092}}});
//   auto disks = (*client)->DescribeLogDirs(std::nullopt);
//
// Each call blocks for at most InspectionClientOptions::timeout. Thread-safe.
#ifndef QUORATE_INSPECTION_CLIENT_H_
#define QUORATE_INSPECTION_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/types.h"

namespace quorate {

struct AssignedMember {
  struct Partition {
    std::string topic;
    int32_t partition = 0;
  };
  std::string member_id;
  std::string instance_id;  // group.instance.id; empty unless the member is static
  std::string client_id;
  std::string host;
  int32_t epoch = 0;                  // the member epoch
  std::vector<Partition> assignment;  // sorted by topic and partition
  std::vector<Partition> target;      // the assignment that the member is converging to
};

// A group on the consumer protocol (KIP-848).
struct AssignedGroup {
  std::string group;
  std::string state;
  std::string assignor;
  int32_t epoch = 0;             // the group epoch
  int32_t assignment_epoch = 0;  // the group epoch for which the target assignment was computed
  std::vector<AssignedMember> members;
};

struct InspectionClientOptions {
  std::vector<Endpoint> servers = {};  // brokers, tried in turn
  absl::Duration timeout = absl::Seconds(15);
  ClientSecurity security = {};
};

class InspectionClient {
 public:
  static absl::StatusOr<std::unique_ptr<InspectionClient>> Create(InspectionClientOptions options);
  virtual ~InspectionClient() = default;

  // Returns the cluster id as the operator typed it (quorate/cluster_name.h). This call also works if the endpoints in
  // InspectionClientOptions::servers are controllers.
  virtual absl::StatusOr<std::string> ClusterName() = 0;
  // Describes the log directories of `brokers`, or of all unfenced brokers if `brokers` is nullopt. Fails with
  // INVALID_REQUEST if a broker doesn't exist. If a broker is unreachable, only its own result carries the error.
  virtual absl::StatusOr<std::vector<BrokerLogDirs>> DescribeLogDirs(std::optional<std::vector<NodeId>> brokers) = 0;
  // Fails with GROUP_ID_NOT_FOUND if no group of this name uses the consumer protocol.
  virtual absl::StatusOr<AssignedGroup> DescribeGroup(const std::string& group) = 0;
};

}  // namespace quorate

#endif  // QUORATE_INSPECTION_CLIENT_H_
