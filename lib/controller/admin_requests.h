// File: controller/admin_requests.h
//
// Admin requests about existing topics, configs, features and security, and the controller's responses. They mirror
// Kafka's requests of the same names. AlterConfigs also covers IncrementalAlterConfigs, and AlterScramUsers is Kafka's
// AlterUserScramCredentials.
// These types only hold data, and do no locking.
#ifndef QUORATE_CONTROLLER_ADMIN_REQUESTS_H_
#define QUORATE_CONTROLLER_ADMIN_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::controller {

struct CreatePartitionsRequest {
  struct Topic {
    std::string name;
    int32_t count = -1;  // the new total, including the existing partitions
    // Lists the replicas of each new partition. If the field is absent, the controller chooses the replicas.
    std::optional<std::vector<ReplicaList>> assignments = {};
  };
  std::vector<Topic> topics;
  bool validate_only = false;
};
struct CreatePartitionsResponse {
  struct Topic {
    std::string name;
    absl::Status status;
  };
  std::vector<Topic> topics;  // one for each requested topic, in request order
};

// The values are those of Kafka's protocol.
enum class ConfigOperation : int8_t {
  kSet = 0,
  kDelete = 1,    // reverts to the default
  kAppend = 2,    // adds elements to a list
  kSubtract = 3,  // removes elements from a list
};

struct AlterConfigsRequest {
  struct Change {
    std::string key;
    std::optional<std::string> value = {};  // absent with kDelete
    ConfigOperation operation = ConfigOperation::kSet;
  };
  struct Resource {
    metadata::ConfigResource resource;
    std::vector<Change> changes = {};
  };
  std::vector<Resource> resources;
  bool replace = false;  // true for the non-incremental AlterConfigs, which deletes the keys that aren't named
  bool validate_only = false;
};
struct AlterConfigsResponse {
  struct Resource {
    metadata::ConfigResource resource;
    absl::Status status;
  };
  std::vector<Resource> resources;  // one for each requested resource, in request order
};

struct ElectLeadersRequest {
  struct Partition {
    std::string topic;
    int32_t partition = -1;
  };
  // If true, the controller may elect any replica, even if that loses records. If false, it elects each partition's
  // preferred (first) replica.
  bool unclean = false;
  std::optional<std::vector<Partition>> partitions = {};  // absent means all partitions
};
struct ElectLeadersResponse {
  struct Partition {
    std::string topic;
    int32_t partition = -1;
    absl::Status status;
  };
  // Holds one result for each requested partition, in request order. A request for all partitions gets results only for
  // the partitions that needed an election.
  std::vector<Partition> partitions;
};

struct AlterReassignmentsRequest {
  struct Partition {
    std::string topic;
    int32_t partition = -1;
    std::optional<ReplicaList> replicas = {};  // the target replicas; absent to cancel the reassignment
  };
  std::vector<Partition> partitions;
  bool allow_replication_factor_change = true;
};
struct AlterReassignmentsResponse {
  std::vector<ElectLeadersResponse::Partition> partitions;  // one for each requested partition, in request order
};

struct UpdateFeaturesRequest {
  struct Feature {
    std::string name;
    int16_t level = 0;  // 0 means off
    bool allow_downgrade = false;
  };
  std::vector<Feature> features;
  bool validate_only = false;
};
struct UpdateFeaturesResponse {};  // success means that all features were updated

struct CreateAclsRequest {
  std::vector<AclBinding> acls = {};
};
struct CreateAclsResponse {
  std::vector<absl::Status> results = {};  // in request order
};

struct DeleteAclsRequest {
  std::vector<AclFilter> filters = {};
};
struct DeleteAclsResponse {
  struct Filter {
    absl::Status status = {};
    std::vector<AclBinding> deleted = {};  // an ACL that matches several filters is listed under each of them
  };
  std::vector<Filter> filters = {};  // in request order
};

// The node that receives the client's request derives the SCRAM keys from the salted password. The controller receives
// only those keys, never the salted password.
struct AlterScramUsersRequest {
  std::vector<metadata::ScramCredentialRecord> changes = {};
};
struct AlterScramUsersResponse {
  struct User {
    std::string name = {};
    absl::Status status = {};
  };
  std::vector<User> users = {};  // one for each user, in order of first appearance in the request
};

struct AlterClientQuotasRequest {
  std::vector<ClientQuotaChange> changes = {};
  bool validate_only = false;
};
struct AlterClientQuotasResponse {
  std::vector<absl::Status> results = {};  // in request order
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_ADMIN_REQUESTS_H_
