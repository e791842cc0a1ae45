// File: quorate/limits.h
//
// Every bound of the library in one place: what arrives over a network or from a disk
// is measured against these before memory is taken for it. Options may lower a limit, never raise it.
// The tables of docs/manual/limits.md are generated from the comments below.
#ifndef QUORATE_LIMITS_H_
#define QUORATE_LIMITS_H_

#include <cstddef>
#include <cstdint>

#include "quorate/language.h"

namespace quorate::limits {

// ---- Batches and messages -------------------------------------------------------------------------------------------

// One batch of a Raft log, header included, as in Kafka's metadata log.
inline constexpr size_t kBatchBytesMax = 8u << 20;
// The records in one batch.
inline constexpr uint32_t kBatchRecordsMax = 1u << 20;
// One proposal, with the 40 bytes of its session. All its records must fit into one batch with room for the header.
inline constexpr size_t kProposalBytesMax = kBatchBytesMax - 4096;
// Bytes that a leader may have on their way to one follower before it hears back.
inline constexpr uint32_t kFetchCreditBytesMax = 16u << 20;
// One encoded message between peers. A fetch's response holds at least one batch.
inline constexpr size_t kPeerMessageBytesMax = kBatchBytesMax + (1u << 20);
// Bytes that may wait for one peer that doesn't read. Beyond that, the stream is closed.
inline constexpr size_t kPeerSendQueueBytesMax = 32u << 20;
// One request or response of an RPC, on every kind of node. A larger one is refused.
inline constexpr size_t kRpcMessageBytesMax = 16u << 20;
// The metadata of one gRPC call.
inline constexpr size_t kRpcMetadataBytesMax = 16u << 10;

// ---- Remote proposals -----------------------------------------------------------------------------------------------

// The proposals in one message of a stream.
inline constexpr size_t kProposalsPerMessageMax = 16'384;
// The proposals in flight on one stream. Beyond that, the service stops reading the stream.
inline constexpr size_t kStreamProposalsMax = 16'384;
// The size of the proposals in flight on one stream. Beyond that, the service stops reading the stream.
inline constexpr size_t kStreamProposalBytesMax = 16u << 20;
// The responses that a stream's client hasn't read. Beyond that, the stream is closed.
inline constexpr size_t kStreamAnswerBytesMax = 32u << 20;
// The proposals in flight in a whole service. Further ones fail with `overloaded`.
inline constexpr size_t kServiceProposalsMax = 1u << 18;
// The size of the proposals in flight in a whole service. Further ones fail with `overloaded`.
inline constexpr size_t kServiceProposalBytesMax = 128u << 20;
// The streams of a service. Further ones fail with `overloaded`.
inline constexpr size_t kProposalStreamsMax = 4096;

// ---- Quorums --------------------------------------------------------------------------------------------------------

// One chunk of a snapshot on its way to a follower.
inline constexpr uint32_t kSnapshotChunkBytesMax = 1u << 20;
// One record in a snapshot.
inline constexpr size_t kSnapshotRecordBytesMax = kProposalBytesMax;
// A whole snapshot.
inline constexpr uint64_t kSnapshotBytesMax = 1ull << 40;
// An error message from a peer.
inline constexpr size_t kPeerTextBytesMax = 512;
// The voters of a quorum.
inline constexpr size_t kVotersMax = 31;
// The latest removed voters that the voter set remembers, and so bars from joining again by themselves.
inline constexpr size_t kRemovedVotersMax = 64;
// The observers that a leader tracks.
inline constexpr size_t kObserversMax = 4096;
// The endpoints of one node.
inline constexpr size_t kEndpointsMax = 16;
// The host name of an endpoint.
inline constexpr size_t kHostNameBytesMax = 255;
// The name of a listener.
inline constexpr size_t kListenerNameBytesMax = 64;
// The size of the proposals that wait for their commit on one node. QuorumOptions::pending_bytes_max sets a lower
// limit, 64 MiB by default.
inline constexpr size_t kPendingProposalBytesMax = 256u << 20;
// The proposals that wait for their commit on one node.
inline constexpr size_t kPendingProposalsMax = 1u << 20;
// The reads that wait on one node.
inline constexpr size_t kPendingReadsMax = 1u << 16;
// The connections on one listener. It is the default of `connections_max`.
inline constexpr int kConnectionsMax = 1024;
// The connections on one listener from one address. It is the default of `connections_per_address_max`.
inline constexpr int kConnectionsPerAddressMax = 512;

// ---- Metadata -------------------------------------------------------------------------------------------------------

// The metadata records that one request may cause, as in Kafka.
inline constexpr size_t kRecordsPerOperationMax = 10'000;
// The partitions of one topic.
inline constexpr int32_t kPartitionsPerTopicMax = 100'000;
// The name of a topic.
inline constexpr size_t kTopicNameBytesMax = 249;
// The replicas of one partition. This is the width of a bit mask.
inline constexpr size_t kReplicasMax = 32;
// The topics of a cluster.
inline constexpr size_t kTopicsMax = 1u << 24;
// The partitions of all topics together.
inline constexpr size_t kPartitionsMax = 1u << 24;
// The data directories of one broker.
inline constexpr size_t kLogDirsMax = 256;
// The features in one broker's registration.
inline constexpr size_t kFeaturesMax = 256;
// The name of a rack.
inline constexpr size_t kRackNameBytesMax = 255;
// The key of one setting of a topic or broker.
inline constexpr size_t kConfigKeyBytesMax = 249;
// The value of one setting. Kafka's strings end at this length.
inline constexpr size_t kConfigValueBytesMax = 32'767;
// The groups with settings of their own. A further one gets POLICY_VIOLATION.
inline constexpr size_t kConfiguredGroupsMax = 100'000;
// The ACLs of a cluster.
inline constexpr size_t kAclsMax = 200'000;
// The SCRAM credentials of a cluster.
inline constexpr size_t kScramCredentialsMax = 100'000;
// The entities with quotas in a cluster.
inline constexpr size_t kQuotaEntitiesMax = 100'000;
// A name, principal or host in an ACL, a credential or a quota.
inline constexpr size_t kSecurityNameBytesMax = 4096;
// The salt of a SCRAM credential.
inline constexpr size_t kScramSaltBytesMax = 1024;

}  // namespace quorate::limits

#endif  // QUORATE_LIMITS_H_
