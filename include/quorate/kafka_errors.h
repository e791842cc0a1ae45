// File: quorate/kafka_errors.h
//
// Kafka's error codes, under Kafka's names. If an error has a Kafka code, its absl::Status carries that code:
//
//   if (KafkaErrorOf(status) == kafka_errors::kTopicAlreadyExists) …
//
// KafkaErrorName (quorate/status.h) turns a code into its name. The code tells a client how to react. These errors make
// a client refresh its metadata: UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER,
// LISTENER_NOT_FOUND, FENCED_LEADER_EPOCH and UNKNOWN_TOPIC_ID. These errors make a client retry, or look up the
// coordinator again: COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR.
//
// These are constants, so any thread may read them.
#ifndef QUORATE_KAFKA_ERRORS_H_
#define QUORATE_KAFKA_ERRORS_H_

#include <cstdint>

#include "quorate/language.h"

namespace quorate::kafka_errors {

inline constexpr int16_t kUnknownServerError = -1;
inline constexpr int16_t kNone = 0;
inline constexpr int16_t kOffsetOutOfRange = 1;
inline constexpr int16_t kCorruptMessage = 2;
inline constexpr int16_t kUnknownTopicOrPartition = 3;
inline constexpr int16_t kInvalidFetchSize = 4;
inline constexpr int16_t kLeaderNotAvailable = 5;
inline constexpr int16_t kNotLeaderOrFollower = 6;
inline constexpr int16_t kRequestTimedOut = 7;
inline constexpr int16_t kBrokerNotAvailable = 8;
inline constexpr int16_t kReplicaNotAvailable = 9;
inline constexpr int16_t kMessageTooLarge = 10;
inline constexpr int16_t kStaleControllerEpoch = 11;
inline constexpr int16_t kOffsetMetadataTooLarge = 12;
inline constexpr int16_t kNetworkException = 13;
inline constexpr int16_t kCoordinatorLoadInProgress = 14;
inline constexpr int16_t kCoordinatorNotAvailable = 15;
inline constexpr int16_t kNotCoordinator = 16;
inline constexpr int16_t kInvalidTopicException = 17;
inline constexpr int16_t kRecordListTooLarge = 18;
inline constexpr int16_t kNotEnoughReplicas = 19;
inline constexpr int16_t kNotEnoughReplicasAfterAppend = 20;
inline constexpr int16_t kInvalidRequiredAcks = 21;
inline constexpr int16_t kIllegalGeneration = 22;
inline constexpr int16_t kInconsistentGroupProtocol = 23;
inline constexpr int16_t kInvalidGroupId = 24;
inline constexpr int16_t kUnknownMemberId = 25;
inline constexpr int16_t kInvalidSessionTimeout = 26;
inline constexpr int16_t kRebalanceInProgress = 27;
inline constexpr int16_t kInvalidCommitOffsetSize = 28;
inline constexpr int16_t kTopicAuthorizationFailed = 29;
inline constexpr int16_t kGroupAuthorizationFailed = 30;
inline constexpr int16_t kClusterAuthorizationFailed = 31;
inline constexpr int16_t kInvalidTimestamp = 32;
inline constexpr int16_t kUnsupportedSaslMechanism = 33;
inline constexpr int16_t kIllegalSaslState = 34;
inline constexpr int16_t kUnsupportedVersion = 35;
inline constexpr int16_t kTopicAlreadyExists = 36;
inline constexpr int16_t kInvalidPartitions = 37;
inline constexpr int16_t kInvalidReplicationFactor = 38;
inline constexpr int16_t kInvalidReplicaAssignment = 39;
inline constexpr int16_t kInvalidConfig = 40;
inline constexpr int16_t kNotController = 41;
inline constexpr int16_t kInvalidRequest = 42;
inline constexpr int16_t kUnsupportedForMessageFormat = 43;
inline constexpr int16_t kPolicyViolation = 44;
inline constexpr int16_t kOutOfOrderSequenceNumber = 45;
inline constexpr int16_t kDuplicateSequenceNumber = 46;
inline constexpr int16_t kInvalidProducerEpoch = 47;
inline constexpr int16_t kInvalidTxnState = 48;
inline constexpr int16_t kInvalidProducerIdMapping = 49;
inline constexpr int16_t kInvalidTransactionTimeout = 50;
inline constexpr int16_t kConcurrentTransactions = 51;
inline constexpr int16_t kTransactionCoordinatorFenced = 52;
inline constexpr int16_t kTransactionalIdAuthorizationFailed = 53;
inline constexpr int16_t kSecurityDisabled = 54;
inline constexpr int16_t kOperationNotAttempted = 55;
inline constexpr int16_t kKafkaStorageError = 56;
inline constexpr int16_t kLogDirNotFound = 57;
inline constexpr int16_t kSaslAuthenticationFailed = 58;
inline constexpr int16_t kUnknownProducerId = 59;
inline constexpr int16_t kReassignmentInProgress = 60;
inline constexpr int16_t kDelegationTokenAuthDisabled = 61;
inline constexpr int16_t kDelegationTokenNotFound = 62;
inline constexpr int16_t kDelegationTokenOwnerMismatch = 63;
inline constexpr int16_t kDelegationTokenRequestNotAllowed = 64;
inline constexpr int16_t kDelegationTokenAuthorizationFailed = 65;
inline constexpr int16_t kDelegationTokenExpired = 66;
inline constexpr int16_t kInvalidPrincipalType = 67;
inline constexpr int16_t kNonEmptyGroup = 68;
inline constexpr int16_t kGroupIdNotFound = 69;
inline constexpr int16_t kFetchSessionIdNotFound = 70;
inline constexpr int16_t kInvalidFetchSessionEpoch = 71;
inline constexpr int16_t kListenerNotFound = 72;
inline constexpr int16_t kTopicDeletionDisabled = 73;
inline constexpr int16_t kFencedLeaderEpoch = 74;
inline constexpr int16_t kUnknownLeaderEpoch = 75;
inline constexpr int16_t kUnsupportedCompressionType = 76;
inline constexpr int16_t kStaleBrokerEpoch = 77;
inline constexpr int16_t kOffsetNotAvailable = 78;
inline constexpr int16_t kMemberIdRequired = 79;
inline constexpr int16_t kPreferredLeaderNotAvailable = 80;
inline constexpr int16_t kGroupMaxSizeReached = 81;
inline constexpr int16_t kFencedInstanceId = 82;
inline constexpr int16_t kEligibleLeadersNotAvailable = 83;
inline constexpr int16_t kElectionNotNeeded = 84;
inline constexpr int16_t kNoReassignmentInProgress = 85;
inline constexpr int16_t kGroupSubscribedToTopic = 86;
inline constexpr int16_t kInvalidRecord = 87;
inline constexpr int16_t kUnstableOffsetCommit = 88;
inline constexpr int16_t kThrottlingQuotaExceeded = 89;
inline constexpr int16_t kProducerFenced = 90;
inline constexpr int16_t kResourceNotFound = 91;
inline constexpr int16_t kDuplicateResource = 92;
inline constexpr int16_t kUnacceptableCredential = 93;
inline constexpr int16_t kInconsistentVoterSet = 94;
inline constexpr int16_t kInvalidUpdateVersion = 95;
inline constexpr int16_t kFeatureUpdateFailed = 96;
inline constexpr int16_t kPrincipalDeserializationFailure = 97;
inline constexpr int16_t kSnapshotNotFound = 98;
inline constexpr int16_t kPositionOutOfRange = 99;
inline constexpr int16_t kUnknownTopicId = 100;
inline constexpr int16_t kDuplicateBrokerRegistration = 101;
inline constexpr int16_t kBrokerIdNotRegistered = 102;
inline constexpr int16_t kInconsistentTopicId = 103;
inline constexpr int16_t kInconsistentClusterId = 104;
inline constexpr int16_t kTransactionalIdNotFound = 105;
inline constexpr int16_t kFetchSessionTopicIdError = 106;
inline constexpr int16_t kIneligibleReplica = 107;
inline constexpr int16_t kNewLeaderElected = 108;
inline constexpr int16_t kOffsetMovedToTieredStorage = 109;
inline constexpr int16_t kFencedMemberEpoch = 110;
inline constexpr int16_t kUnreleasedInstanceId = 111;
inline constexpr int16_t kUnsupportedAssignor = 112;
inline constexpr int16_t kStaleMemberEpoch = 113;
inline constexpr int16_t kMismatchedEndpointType = 114;
inline constexpr int16_t kUnsupportedEndpointType = 115;
inline constexpr int16_t kUnknownControllerId = 116;
inline constexpr int16_t kUnknownSubscriptionId = 117;
inline constexpr int16_t kTelemetryTooLarge = 118;
inline constexpr int16_t kInvalidRegistration = 119;
inline constexpr int16_t kTransactionAbortable = 120;
inline constexpr int16_t kInvalidRecordState = 121;
inline constexpr int16_t kShareSessionNotFound = 122;
inline constexpr int16_t kInvalidShareSessionEpoch = 123;
inline constexpr int16_t kFencedStateEpoch = 124;
inline constexpr int16_t kInvalidVoterKey = 125;
inline constexpr int16_t kDuplicateVoter = 126;
inline constexpr int16_t kVoterNotFound = 127;
inline constexpr int16_t kInvalidRegularExpression = 128;
inline constexpr int16_t kRebootstrapRequired = 129;
inline constexpr int16_t kStreamsInvalidTopology = 130;
inline constexpr int16_t kStreamsInvalidTopologyEpoch = 131;
inline constexpr int16_t kStreamsTopologyFenced = 132;
inline constexpr int16_t kShareSessionLimitReached = 133;
inline constexpr int16_t kGroupDeletionFailed = 134;
inline constexpr int16_t kStreamsTopologyDescriptionUpdateFailed = 135;
inline constexpr int16_t kControllerIdNotRegistered = 136;

}  // namespace quorate::kafka_errors

#endif  // QUORATE_KAFKA_ERRORS_H_
