// File: cluster/requests/admin_codec.h
//
// Encodes and decodes the admin service's messages (proto/quorate/v1/admin.proto). Servers and the admin client both
// use these functions. The request decoders enforce the limits of limits.h on item counts and string lengths. Each
// request's file in admin/ defines its functions. Like admin.proto, this list is closed.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_ADMIN_CODEC_H_
#define QUORATE_CLUSTER_REQUESTS_ADMIN_CODEC_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cluster/requests/describe_configs.h"
#include "cluster/requests/requests.h"
#include "config/keys.h"
#include "controller/admin_requests.h"
#include "controller/requests.h"
#include "quorate/admin_client.h"
#include "quorate/metadata.h"
#include "quorate/quorum_node.h"

namespace quorate::requests {

// ---- Requests --------------------------------------------------------------------------------------
// The encoders don't set the `forwarded` field. A node that forwards a request to the controller appends that field to
// the encoded bytes.

std::string EncodeCreateTopics(const controller::CreateTopicsRequest& request);
absl::StatusOr<controller::CreateTopicsRequest> DecodeCreateTopics(absl::string_view bytes, bool* forwarded);

std::string EncodeDeleteTopics(const controller::DeleteTopicsRequest& request);
absl::StatusOr<controller::DeleteTopicsRequest> DecodeDeleteTopics(absl::string_view bytes, bool* forwarded);
bool HasIds(const controller::DeleteTopicsRequest& request);  // whether it names topics by id

std::string EncodeCreatePartitions(const controller::CreatePartitionsRequest& request);
absl::StatusOr<controller::CreatePartitionsRequest> DecodeCreatePartitions(absl::string_view bytes, bool* forwarded);
std::string EncodeElectLeaders(const controller::ElectLeadersRequest& request);
absl::StatusOr<controller::ElectLeadersRequest> DecodeElectLeaders(absl::string_view bytes, bool* forwarded);
std::string EncodeAlterReassignments(const controller::AlterReassignmentsRequest& request);
absl::StatusOr<controller::AlterReassignmentsRequest> DecodeAlterReassignments(absl::string_view bytes,
                                                                               bool* forwarded);
std::string EncodeUpdateFeatures(const controller::UpdateFeaturesRequest& request);
absl::StatusOr<controller::UpdateFeaturesRequest> DecodeUpdateFeatures(absl::string_view bytes, bool* forwarded);

struct DescribeTopicsCall {
  std::optional<std::vector<std::string>> names;  // nullopt means all topics whose names sort after `after`
  std::string after;
  bool with_elr = false;
};
std::string EncodeDescribeTopics(const DescribeTopicsCall& call);
absl::StatusOr<DescribeTopicsCall> DecodeDescribeTopics(absl::string_view bytes);

struct ListTopicsCall {
  bool in_pages = false;  // if false, one response has all names; clients of early releases expect that
  std::string after = {};
};
std::string EncodeListTopics(const ListTopicsCall& call);
absl::StatusOr<ListTopicsCall> DecodeListTopics(absl::string_view bytes);

// DescribeCluster has no fields, so its request is only validated.
absl::Status CheckDescribeCluster(absl::string_view bytes);
absl::StatusOr<DescribeQuorumRequest> DecodeDescribeQuorum(absl::string_view bytes, bool* forwarded);

std::string EncodeAddController(const AddControllerRequest& request);
absl::StatusOr<AddControllerRequest> DecodeAddController(absl::string_view bytes, bool* forwarded);
std::string EncodeRemoveController(const RemoveControllerRequest& request);
absl::StatusOr<RemoveControllerRequest> DecodeRemoveController(absl::string_view bytes, bool* forwarded);
std::string EncodeTransferLeadership(const TransferLeadershipRequest& request);
absl::StatusOr<TransferLeadershipRequest> DecodeTransferLeadership(absl::string_view bytes, bool* forwarded);

// ---- Responses -------------------------------------------------------------------------------------

// Some encoders also take the request, because the response repeats parts of it.
std::string EncodeCreated(const controller::CreateTopicsResponse& response,
                          const controller::CreateTopicsRequest& requested);
absl::StatusOr<controller::CreateTopicsResponse> DecodeCreated(absl::string_view bytes);
std::string EncodeDeleted(const controller::DeleteTopicsResponse& response,
                          const controller::DeleteTopicsRequest& requested);
absl::StatusOr<controller::DeleteTopicsResponse> DecodeDeleted(absl::string_view bytes);

std::string EncodePartitionsCreated(const controller::CreatePartitionsResponse& response);
absl::StatusOr<controller::CreatePartitionsResponse> DecodePartitionsCreated(absl::string_view bytes);
std::string EncodeElected(const controller::ElectLeadersResponse& response);
absl::StatusOr<controller::ElectLeadersResponse> DecodeElected(absl::string_view bytes);
std::string EncodeReassigned(const controller::AlterReassignmentsResponse& response);
absl::StatusOr<controller::AlterReassignmentsResponse> DecodeReassigned(absl::string_view bytes);
std::string EncodeFeaturesUpdated(const controller::UpdateFeaturesResponse& response);
absl::StatusOr<controller::UpdateFeaturesResponse> DecodeFeaturesUpdated(absl::string_view bytes);

std::string EncodeTopicNames(const MetadataImage& image, const ListTopicsCall& call, bool stale,
                             const std::shared_ptr<const TopicFilter>& visible = nullptr);
struct TopicNamesPage : TopicList {
  std::string continue_after;  // empty on the last page
};
absl::StatusOr<TopicNamesPage> DecodeTopicNames(absl::string_view bytes);

// Encodes as many topics as fit into one response. `shared` holds the configs that all topics inherit from the broker's
// configuration, but not the built-in defaults. `visible` selects the topics that the client may see. `with_configs`
// selects the topics whose configs the client may see. A null filter selects all topics.
std::string EncodeTopics(const MetadataImage& image, const DescribeTopicsCall& call, bool stale,
                         const config::Values& shared = {}, const std::shared_ptr<const TopicFilter>& visible = nullptr,
                         const std::shared_ptr<const TopicFilter>& with_configs = nullptr);
struct TopicsPage {
  std::vector<TopicDescription> topics;
  std::string continue_after;  // empty on the last page
};
absl::StatusOr<TopicsPage> DecodeTopics(absl::string_view bytes);

std::string EncodeCluster(const MetadataImage& image, const ClusterId& cluster, NodeId controller, bool stale);
absl::StatusOr<ClusterDescription> DecodeCluster(absl::string_view bytes);

std::string EncodeQuorum(const QuorumDescription& quorum);
absl::StatusOr<QuorumDescription> DecodeQuorum(absl::string_view bytes);

// Decodes the empty response of AddController, RemoveController and TransferLeadership.
absl::StatusOr<Nothing> DecodeNothing(absl::string_view bytes);

// ---- UnregisterBroker ------------------------------------------------------------------------------

std::string EncodeUnregisterBroker(const controller::UnregisterBrokerRequest& request);
absl::StatusOr<controller::UnregisterBrokerRequest> DecodeUnregisterBroker(absl::string_view bytes, bool* forwarded);
std::string EncodeUnregistered(const controller::UnregisterBrokerResponse& response);
absl::StatusOr<controller::UnregisterBrokerResponse> DecodeUnregistered(absl::string_view bytes);

// ---- Configuration ---------------------------------------------------------------------------------

std::string EncodeAlterConfigs(const controller::AlterConfigsRequest& request);
absl::StatusOr<controller::AlterConfigsRequest> DecodeAlterConfigs(absl::string_view bytes, bool* forwarded);
std::string EncodeConfigOutcomes(const controller::AlterConfigsResponse& response);
absl::StatusOr<controller::AlterConfigsResponse> DecodeConfigOutcomes(absl::string_view bytes);

// Limits the resources in one DescribeConfigs request. A topic's effective configuration takes about 10 KB, so the
// response stays far below kRpcMessageBytesMax.
inline constexpr size_t kResourcesPerDescription = 500;
std::string EncodeDescribeConfigs(const DescribeConfigsRequest& request);
absl::StatusOr<DescribeConfigsRequest> DecodeDescribeConfigs(absl::string_view bytes, bool* forwarded);
std::string EncodeConfigs(const DescribeConfigsResponse& response);
absl::StatusOr<DescribeConfigsResponse> DecodeConfigs(absl::string_view bytes);

// ---- ACLs, SCRAM users and client quotas -----------------------------------------------------------

std::string EncodeCreateAcls(const controller::CreateAclsRequest& request);
absl::StatusOr<controller::CreateAclsRequest> DecodeCreateAcls(absl::string_view bytes, bool* forwarded);
std::string EncodeAclsCreated(const controller::CreateAclsResponse& response);
absl::StatusOr<controller::CreateAclsResponse> DecodeAclsCreated(absl::string_view bytes);

std::string EncodeDeleteAcls(const controller::DeleteAclsRequest& request);
absl::StatusOr<controller::DeleteAclsRequest> DecodeDeleteAcls(absl::string_view bytes, bool* forwarded);
std::string EncodeAclsDeleted(const controller::DeleteAclsResponse& response);
absl::StatusOr<controller::DeleteAclsResponse> DecodeAclsDeleted(absl::string_view bytes);

std::string EncodeAlterScramUsers(const controller::AlterScramUsersRequest& request);
absl::StatusOr<controller::AlterScramUsersRequest> DecodeAlterScramUsers(absl::string_view bytes, bool* forwarded);
std::string EncodeScramUsersAltered(const controller::AlterScramUsersResponse& response);
absl::StatusOr<controller::AlterScramUsersResponse> DecodeScramUsersAltered(absl::string_view bytes);

std::string EncodeAlterClientQuotas(const controller::AlterClientQuotasRequest& request);
absl::StatusOr<controller::AlterClientQuotasRequest> DecodeAlterClientQuotas(absl::string_view bytes, bool* forwarded);
std::string EncodeQuotasAltered(const controller::AlterClientQuotasResponse& response);
absl::StatusOr<controller::AlterClientQuotasResponse> DecodeQuotasAltered(absl::string_view bytes);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ADMIN_CODEC_H_
