// File: cluster/requests/methods.h
//
// The RPC methods that nodes serve, by their full names (proto/quorate/v1/admin.proto, broker.proto).
#ifndef QUORATE_CLUSTER_REQUESTS_METHODS_H_
#define QUORATE_CLUSTER_REQUESTS_METHODS_H_

#include <string>

namespace quorate::requests {

// Marks a serialized admin request as forwarded. The two appended bytes encode `forwarded = true`, which is
// field 15. Protobuf merges appended fields into the message, so the request needn't be decoded.
inline void MarkForwarded(std::string* payload) { payload->append("\x78\x01", 2); }

// Carries one request of Kafka's protocol (cluster/server/rpc_replica_channel.h).
inline constexpr char kKafkaCall[] = "/quorate.v1.Kafka/Ask";

inline constexpr char kCreateTopics[] = "/quorate.v1.Admin/CreateTopics";
inline constexpr char kDeleteTopics[] = "/quorate.v1.Admin/DeleteTopics";
inline constexpr char kCreatePartitions[] = "/quorate.v1.Admin/CreatePartitions";
inline constexpr char kAlterConfigs[] = "/quorate.v1.Admin/AlterConfigs";
inline constexpr char kElectLeaders[] = "/quorate.v1.Admin/ElectLeaders";
inline constexpr char kAlterReassignments[] = "/quorate.v1.Admin/AlterReassignments";
inline constexpr char kUnregisterBroker[] = "/quorate.v1.Admin/UnregisterBroker";
inline constexpr char kUpdateFeatures[] = "/quorate.v1.Admin/UpdateFeatures";
inline constexpr char kCreateAcls[] = "/quorate.v1.Admin/CreateAcls";
inline constexpr char kDeleteAcls[] = "/quorate.v1.Admin/DeleteAcls";
inline constexpr char kAlterScramUsers[] = "/quorate.v1.Admin/AlterScramUsers";
inline constexpr char kAlterClientQuotas[] = "/quorate.v1.Admin/AlterClientQuotas";
inline constexpr char kDescribeConfigs[] = "/quorate.v1.Admin/DescribeConfigs";
inline constexpr char kListTopics[] = "/quorate.v1.Admin/ListTopics";
inline constexpr char kDescribeTopics[] = "/quorate.v1.Admin/DescribeTopics";
inline constexpr char kDescribeCluster[] = "/quorate.v1.Admin/DescribeCluster";
inline constexpr char kDescribeQuorum[] = "/quorate.v1.Admin/DescribeQuorum";
inline constexpr char kAddController[] = "/quorate.v1.Admin/AddController";
inline constexpr char kRemoveController[] = "/quorate.v1.Admin/RemoveController";
inline constexpr char kTransferLeadership[] = "/quorate.v1.Admin/TransferLeadership";

// Only AdminCommands serves it. The request is empty. The response is a text for people, after this prefix if all
// agree.
inline constexpr char kCompareReplicas[] = "/quorate.v1.Member/CompareReplicas";
inline constexpr char kReplicasAgree[] = "agree\n";

inline constexpr char kRegisterBroker[] = "/quorate.v1.Controller/RegisterBroker";
inline constexpr char kBrokerHeartbeat[] = "/quorate.v1.Controller/BrokerHeartbeat";
inline constexpr char kAlterPartition[] = "/quorate.v1.Controller/AlterPartition";
inline constexpr char kAllocateProducerIds[] = "/quorate.v1.Controller/AllocateProducerIds";
inline constexpr char kBrokerGone[] = "/quorate.v1.Controller/BrokerGone";
inline constexpr char kReportLogs[] = "/quorate.v1.Controller/ReportLogs";
inline constexpr char kAssignWorkerId[] = "/quorate.v1.Controller/AssignWorkerId";

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_METHODS_H_
