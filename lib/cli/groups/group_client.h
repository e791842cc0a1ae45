// File: cli/groups/group_client.h
//
// The requests of consumer-groups, with plain values as results: the groups, their members and their committed offsets.
// Errors of single groups and partitions are in the results.
//
// For one thread.
#ifndef QUORATE_CLI_GROUPS_GROUP_CLIENT_H_
#define QUORATE_CLI_GROUPS_GROUP_CLIENT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cli/records/kafka_admin.h"

namespace quorate::cli {

struct GroupListing {
  std::string group;
  std::string state;  // "Stable"
};

struct GroupMember {
  std::string consumer_id;
  std::string instance_id;  // of a static member
  std::string client_id;
  std::string host;
  std::vector<TopicPartition> partitions;
  // On the consumer protocol (KIP-848): the member's epoch and target assignment.
  std::string epoch = {};
  std::vector<TopicPartition> target = {};
};

struct GroupDescription {
  std::string group;
  absl::Status status;
  std::string state;
  std::string assignor;
  std::string coordinator;  // "localhost:9092 (1)"
  std::vector<GroupMember> members;
  // On the consumer protocol (KIP-848) only.
  std::string epoch = {};
  std::string assignment_epoch = {};
};

using Offsets = std::map<TopicPartition, int64_t>;
using PartitionResults = std::map<TopicPartition, absl::Status>;

class GroupClient {
 public:
  GroupClient(KafkaClient* client, absl::Duration timeout) : client_(client), timeout_(timeout) {}

  // All groups, by name.
  absl::StatusOr<std::vector<GroupListing>> List();
  // In the order of `groups`. A group that doesn't exist has the state Dead.
  absl::StatusOr<std::vector<GroupDescription>> Describe(const std::vector<std::string>& groups);
  absl::StatusOr<std::map<std::string, absl::Status>> Delete(const std::vector<std::string>& groups);

  absl::StatusOr<Offsets> Committed(const std::string& group);
  absl::StatusOr<PartitionResults> Commit(const std::string& group, const Offsets& offsets);
  absl::StatusOr<PartitionResults> DeleteOffsets(const std::string& group,
                                                 const std::vector<TopicPartition>& partitions);

  [[nodiscard]] KafkaClient* client() const { return client_; }
  [[nodiscard]] absl::Duration timeout() const { return timeout_; }

 private:
  KafkaClient* const client_;
  const absl::Duration timeout_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_GROUPS_GROUP_CLIENT_H_
