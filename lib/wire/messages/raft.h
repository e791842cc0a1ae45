// File: wire/messages/raft.h
//
// Messages between the voters of the metadata quorum (KIP-595, KIP-630). Its records are fetched with Fetch.
//
// Plain values; thread-safe as their owner is.
#ifndef QUORATE_WIRE_MESSAGES_RAFT_H_
#define QUORATE_WIRE_MESSAGES_RAFT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "wire/api.h"
#include "wire/errors.h"
#include "wire/rule.h"

namespace quorate::wire {

struct VoteRequest {
  static constexpr ApiKey kKey = ApiKey::kVote;

  struct PartitionData {
    int32_t partition_index = 0;
    int32_t replica_epoch = 0;
    int32_t replica_id = 0;
    Uuid replica_directory_id;
    Uuid voter_directory_id;
    int32_t last_offset_epoch = 0;
    int64_t last_offset = 0;
    bool pre_vote = false;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };

  std::optional<std::string> cluster_id;
  int32_t voter_id = -1;
  std::vector<TopicData> topics;
};

struct VoteResponse {
  static constexpr ApiKey kKey = ApiKey::kVote;

  struct PartitionData {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
    bool vote_granted = false;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };
  struct NodeEndpoint {
    int32_t node_id = 0;
    std::string host;
    uint16_t port = 0;
  };

  ErrorCode error_code = kNone;
  std::vector<TopicData> topics;
  std::vector<NodeEndpoint> node_endpoints;
};

struct BeginQuorumEpochRequest {
  static constexpr ApiKey kKey = ApiKey::kBeginQuorumEpoch;

  struct PartitionData {
    int32_t partition_index = 0;
    Uuid voter_directory_id;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };
  struct LeaderEndpoint {
    std::string name;
    std::string host;
    uint16_t port = 0;
  };

  std::optional<std::string> cluster_id;
  int32_t voter_id = -1;
  std::vector<TopicData> topics;
  std::vector<LeaderEndpoint> leader_endpoints;
};

struct BeginQuorumEpochResponse {
  static constexpr ApiKey kKey = ApiKey::kBeginQuorumEpoch;

  struct PartitionData {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };
  struct NodeEndpoint {
    int32_t node_id = 0;
    std::string host;
    uint16_t port = 0;
  };

  ErrorCode error_code = kNone;
  std::vector<TopicData> topics;
  std::vector<NodeEndpoint> node_endpoints;
};

struct EndQuorumEpochRequest {
  static constexpr ApiKey kKey = ApiKey::kEndQuorumEpoch;

  struct ReplicaInfo {
    int32_t candidate_id = 0;
    Uuid candidate_directory_id;
  };
  struct PartitionData {
    int32_t partition_index = 0;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
    std::vector<int32_t> preferred_successors;
    std::vector<ReplicaInfo> preferred_candidates;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };
  struct LeaderEndpoint {
    std::string name;
    std::string host;
    uint16_t port = 0;
  };

  std::optional<std::string> cluster_id;
  std::vector<TopicData> topics;
  std::vector<LeaderEndpoint> leader_endpoints;
};

struct EndQuorumEpochResponse {
  static constexpr ApiKey kKey = ApiKey::kEndQuorumEpoch;

  struct PartitionData {
    int32_t partition_index = 0;
    ErrorCode error_code = kNone;
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
  };
  struct TopicData {
    std::string topic_name;
    std::vector<PartitionData> partitions;
  };
  struct NodeEndpoint {
    int32_t node_id = 0;
    std::string host;
    uint16_t port = 0;
  };

  ErrorCode error_code = kNone;
  std::vector<TopicData> topics;
  std::vector<NodeEndpoint> node_endpoints;
};

struct FetchSnapshotRequest {
  static constexpr ApiKey kKey = ApiKey::kFetchSnapshot;

  struct SnapshotId {
    int64_t end_offset = 0;
    int32_t epoch = 0;
  };
  struct PartitionSnapshot {
    int32_t partition = 0;
    int32_t current_leader_epoch = 0;
    SnapshotId snapshot_id;
    int64_t position = 0;
    Uuid replica_directory_id;
  };
  struct TopicSnapshot {
    std::string name;
    std::vector<PartitionSnapshot> partitions;
  };

  std::optional<std::string> cluster_id;
  int32_t replica_id = -1;
  int32_t max_bytes = INT32_MAX;
  std::vector<TopicSnapshot> topics;
};

struct FetchSnapshotResponse {
  static constexpr ApiKey kKey = ApiKey::kFetchSnapshot;

  struct SnapshotId {
    int64_t end_offset = 0;
    int32_t epoch = 0;
  };
  struct LeaderIdAndEpoch {
    int32_t leader_id = 0;
    int32_t leader_epoch = 0;
    friend bool operator==(const LeaderIdAndEpoch&, const LeaderIdAndEpoch&) = default;
  };
  struct PartitionSnapshot {
    int32_t index = 0;
    ErrorCode error_code = kNone;
    SnapshotId snapshot_id;
    LeaderIdAndEpoch current_leader;
    int64_t size = 0;
    int64_t position = 0;
    Records unaligned_records;
  };
  struct TopicSnapshot {
    std::string name;
    std::vector<PartitionSnapshot> partitions;
  };
  struct NodeEndpoint {
    int32_t node_id = 0;
    std::string host;
    uint16_t port = 0;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::vector<TopicSnapshot> topics;
  std::vector<NodeEndpoint> node_endpoints;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_RAFT_H_
