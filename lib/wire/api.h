// File: wire/api.h
//
// Kafka's APIs: their keys, and the range of versions that this library can read and write for each API. A listener
// advertises only the APIs that it serves, because clients cope better with a missing API than with a failing API.
//
// The APIs that Kafka's nodes use among themselves (Vote, BrokerHeartbeat and others) are listed only so that their
// keys have names. This library has no message structs for them, because quorate's nodes use their own protocol.
//
// These are constants, so any thread may read them.
#ifndef QUORATE_WIRE_API_H_
#define QUORATE_WIRE_API_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace quorate::wire {

enum class ApiKey : int16_t {
  kProduce = 0,
  kFetch = 1,
  kListOffsets = 2,
  kMetadata = 3,
  kOffsetCommit = 8,
  kOffsetFetch = 9,
  kFindCoordinator = 10,
  kJoinGroup = 11,
  kHeartbeat = 12,
  kLeaveGroup = 13,
  kSyncGroup = 14,
  kDescribeGroups = 15,
  kListGroups = 16,
  kSaslHandshake = 17,
  kApiVersions = 18,
  kCreateTopics = 19,
  kDeleteTopics = 20,
  kDeleteRecords = 21,
  kInitProducerId = 22,
  kOffsetForLeaderEpoch = 23,
  kAddPartitionsToTxn = 24,
  kAddOffsetsToTxn = 25,
  kEndTxn = 26,
  kWriteTxnMarkers = 27,
  kTxnOffsetCommit = 28,
  kDescribeAcls = 29,
  kCreateAcls = 30,
  kDeleteAcls = 31,
  kDescribeConfigs = 32,
  kAlterConfigs = 33,
  kDescribeLogDirs = 35,
  kSaslAuthenticate = 36,
  kCreatePartitions = 37,
  kDeleteGroups = 42,
  kElectLeaders = 43,
  kIncrementalAlterConfigs = 44,
  kAlterPartitionReassignments = 45,
  kListPartitionReassignments = 46,
  kOffsetDelete = 47,
  kDescribeClientQuotas = 48,
  kAlterClientQuotas = 49,
  kDescribeUserScramCredentials = 50,
  kAlterUserScramCredentials = 51,
  kVote = 52,
  kBeginQuorumEpoch = 53,
  kEndQuorumEpoch = 54,
  kDescribeQuorum = 55,
  kAlterPartition = 56,
  kUpdateFeatures = 57,
  kEnvelope = 58,
  kFetchSnapshot = 59,
  kDescribeCluster = 60,
  kDescribeProducers = 61,
  kBrokerRegistration = 62,
  kBrokerHeartbeat = 63,
  kUnregisterBroker = 64,
  kDescribeTransactions = 65,
  kListTransactions = 66,
  kAllocateProducerIds = 67,
  kConsumerGroupHeartbeat = 68,
  kConsumerGroupDescribe = 69,
  kControllerRegistration = 70,
  kAssignReplicasToDirs = 73,
  kListConfigResources = 74,
  kDescribeTopicPartitions = 75,
  kAddRaftVoter = 80,
  kRemoveRaftVoter = 81,
  kUpdateRaftVoter = 82,
  // quorate's own APIs, for requests that Kafka lacks.
  kQuorateAdmin = 10000,
};

[[nodiscard]] constexpr bool IsQuorateApi(int16_t key) { return key >= static_cast<int16_t>(ApiKey::kQuorateAdmin); }

struct Api {
  ApiKey key;
  absl::string_view name;
  int16_t min_version;
  int16_t max_version;
  int16_t flexible_since;  // the first version that uses compact lengths and tagged fields (KIP-482)
  // The oldest version that the broker really serves. ApiVersions advertises the versions from min_version on, but a
  // request older than served_since closes the connection. The two numbers differ only for Produce. librdkafka 2.0
  // compresses its batches only if the broker advertises Produce v0. So the broker advertises v0 without serving it.
  // That is harmless, because no current client actually sends v0.
  int16_t served_since = min_version;

  [[nodiscard]] constexpr bool Serves(int16_t version) const {
    return version >= served_since && version <= max_version;
  }
  [[nodiscard]] constexpr bool IsFlexible(int16_t version) const { return version >= flexible_since; }
};

// All APIs, by ascending key.
absl::Span<const Api> Apis();

// Returns null for an unknown key.
const Api* FindApi(int16_t key);
inline const Api& ApiOf(ApiKey key) { return *FindApi(static_cast<int16_t>(key)); }

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_API_H_
