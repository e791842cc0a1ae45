#include "wire/api.h"

#include <algorithm>
#include <array>
#include <limits>

namespace quorate::wire {
namespace {

constexpr int16_t kNever = std::numeric_limits<int16_t>::max();

// The columns are: key, name, oldest version, newest version, first flexible version.
constexpr Api kApis[] = {
    {ApiKey::kProduce, "Produce", 0, 13, 9, /*served_since=*/3},
    {ApiKey::kFetch, "Fetch", 4, 18, 12},
    {ApiKey::kListOffsets, "ListOffsets", 1, 11, 6},
    {ApiKey::kMetadata, "Metadata", 0, 13, 9},
    {ApiKey::kOffsetCommit, "OffsetCommit", 2, 10, 8},
    {ApiKey::kOffsetFetch, "OffsetFetch", 1, 10, 6},
    {ApiKey::kFindCoordinator, "FindCoordinator", 0, 6, 3},
    {ApiKey::kJoinGroup, "JoinGroup", 0, 9, 6},
    {ApiKey::kHeartbeat, "Heartbeat", 0, 4, 4},
    {ApiKey::kLeaveGroup, "LeaveGroup", 0, 5, 4},
    {ApiKey::kSyncGroup, "SyncGroup", 0, 5, 4},
    {ApiKey::kDescribeGroups, "DescribeGroups", 0, 6, 5},
    {ApiKey::kListGroups, "ListGroups", 0, 5, 3},
    {ApiKey::kSaslHandshake, "SaslHandshake", 0, 1, kNever},
    {ApiKey::kApiVersions, "ApiVersions", 0, 5, 3},
    {ApiKey::kCreateTopics, "CreateTopics", 2, 7, 5},
    {ApiKey::kDeleteTopics, "DeleteTopics", 1, 6, 4},
    {ApiKey::kDeleteRecords, "DeleteRecords", 0, 2, 2},
    {ApiKey::kInitProducerId, "InitProducerId", 0, 5, 2},
    {ApiKey::kOffsetForLeaderEpoch, "OffsetForLeaderEpoch", 2, 4, 4},
    {ApiKey::kAddPartitionsToTxn, "AddPartitionsToTxn", 0, 5, 3},
    {ApiKey::kAddOffsetsToTxn, "AddOffsetsToTxn", 0, 4, 3},
    {ApiKey::kEndTxn, "EndTxn", 0, 5, 3},
    {ApiKey::kWriteTxnMarkers, "WriteTxnMarkers", 1, 2, 1},
    {ApiKey::kTxnOffsetCommit, "TxnOffsetCommit", 0, 6, 3},
    {ApiKey::kDescribeAcls, "DescribeAcls", 1, 3, 2},
    {ApiKey::kCreateAcls, "CreateAcls", 1, 3, 2},
    {ApiKey::kDeleteAcls, "DeleteAcls", 1, 3, 2},
    {ApiKey::kDescribeConfigs, "DescribeConfigs", 1, 4, 4},
    {ApiKey::kAlterConfigs, "AlterConfigs", 0, 2, 2},
    {ApiKey::kDescribeLogDirs, "DescribeLogDirs", 1, 5, 2},
    {ApiKey::kSaslAuthenticate, "SaslAuthenticate", 0, 2, 2},
    {ApiKey::kCreatePartitions, "CreatePartitions", 0, 3, 2},
    {ApiKey::kDeleteGroups, "DeleteGroups", 0, 3, 2},
    {ApiKey::kElectLeaders, "ElectLeaders", 0, 2, 2},
    {ApiKey::kIncrementalAlterConfigs, "IncrementalAlterConfigs", 0, 1, 1},
    {ApiKey::kAlterPartitionReassignments, "AlterPartitionReassignments", 0, 1, 0},
    {ApiKey::kListPartitionReassignments, "ListPartitionReassignments", 0, 0, 0},
    {ApiKey::kOffsetDelete, "OffsetDelete", 0, 0, kNever},
    {ApiKey::kDescribeClientQuotas, "DescribeClientQuotas", 0, 1, 1},
    {ApiKey::kAlterClientQuotas, "AlterClientQuotas", 0, 1, 1},
    {ApiKey::kDescribeUserScramCredentials, "DescribeUserScramCredentials", 0, 0, 0},
    {ApiKey::kAlterUserScramCredentials, "AlterUserScramCredentials", 0, 0, 0},
    {ApiKey::kVote, "Vote", 0, 2, 0},
    {ApiKey::kBeginQuorumEpoch, "BeginQuorumEpoch", 0, 1, 1},
    {ApiKey::kEndQuorumEpoch, "EndQuorumEpoch", 0, 1, 1},
    {ApiKey::kDescribeQuorum, "DescribeQuorum", 0, 2, 0},
    {ApiKey::kAlterPartition, "AlterPartition", 2, 3, 0},
    {ApiKey::kUpdateFeatures, "UpdateFeatures", 0, 2, 0},
    {ApiKey::kEnvelope, "Envelope", 0, 0, 0},
    {ApiKey::kFetchSnapshot, "FetchSnapshot", 0, 1, 0},
    {ApiKey::kDescribeCluster, "DescribeCluster", 0, 2, 0},
    {ApiKey::kDescribeProducers, "DescribeProducers", 0, 0, 0},
    {ApiKey::kBrokerRegistration, "BrokerRegistration", 0, 4, 0},
    {ApiKey::kBrokerHeartbeat, "BrokerHeartbeat", 0, 2, 0},
    {ApiKey::kUnregisterBroker, "UnregisterBroker", 0, 0, 0},
    {ApiKey::kDescribeTransactions, "DescribeTransactions", 0, 0, 0},
    {ApiKey::kListTransactions, "ListTransactions", 0, 2, 0},
    {ApiKey::kAllocateProducerIds, "AllocateProducerIds", 0, 0, 0},
    {ApiKey::kConsumerGroupHeartbeat, "ConsumerGroupHeartbeat", 0, 1, 0},
    {ApiKey::kConsumerGroupDescribe, "ConsumerGroupDescribe", 0, 1, 0},
    {ApiKey::kControllerRegistration, "ControllerRegistration", 0, 0, 0},
    {ApiKey::kAssignReplicasToDirs, "AssignReplicasToDirs", 0, 0, 0},
    {ApiKey::kListConfigResources, "ListConfigResources", 0, 1, 0},
    {ApiKey::kDescribeTopicPartitions, "DescribeTopicPartitions", 0, 0, 0},
    {ApiKey::kAddRaftVoter, "AddRaftVoter", 0, 1, 0},
    {ApiKey::kRemoveRaftVoter, "RemoveRaftVoter", 0, 0, 0},
    {ApiKey::kUpdateRaftVoter, "UpdateRaftVoter", 0, 0, 0},
    {ApiKey::kQuorateAdmin, "QuorateAdmin", 0, 0, 0},
};

constexpr size_t kKeys = 1 + static_cast<size_t>(std::end(kApis)[-1].key);

// Maps each API key to its index in kApis, or to -1.
constexpr std::array<int8_t, kKeys> kRowOf = [] {
  std::array<int8_t, kKeys> row_of{};
  row_of.fill(-1);
  int8_t row = 0;
  for (const Api& api : kApis) row_of[static_cast<size_t>(api.key)] = row++;
  return row_of;
}();

}  // namespace

absl::Span<const Api> Apis() { return kApis; }

const Api* FindApi(int16_t key) {
  if (key < 0 || static_cast<size_t>(key) >= kKeys || kRowOf[static_cast<size_t>(key)] < 0) return nullptr;
  return &kApis[kRowOf[static_cast<size_t>(key)]];
}

}  // namespace quorate::wire
