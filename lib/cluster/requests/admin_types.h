// File: cluster/requests/admin_types.h
//
// Converts the arguments of the public AdminClient and Node methods to internal requests. Also converts the internal
// responses to the public result types.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_ADMIN_TYPES_H_
#define QUORATE_CLUSTER_REQUESTS_ADMIN_TYPES_H_

#include <string>
#include <vector>

#include "cluster/requests/describe_configs.h"
#include "controller/admin_requests.h"
#include "controller/requests.h"
#include "quorate/admin_client.h"

namespace quorate::requests {

controller::CreateTopicsRequest ToRequest(const std::vector<NewTopic>& topics, bool validate_only);
controller::DeleteTopicsRequest ToRequest(const std::vector<std::string>& names);
controller::CreatePartitionsRequest ToRequest(const std::vector<NewPartitions>& topics, bool validate_only);
controller::AlterConfigsRequest ToRequest(const std::vector<ResourceChange>& changes, bool validate_only);
DescribeConfigsRequest ToRequest(const std::vector<ConfigResource>& resources);

std::vector<TopicResult> ToResults(const controller::CreateTopicsResponse& response);
std::vector<TopicResult> ToResults(const controller::DeleteTopicsResponse& response);
std::vector<TopicResult> ToResults(const controller::CreatePartitionsResponse& response);
std::vector<ResourceResult> ToResults(const controller::AlterConfigsResponse& response);
std::vector<ResourceDescription> ToResults(const DescribeConfigsResponse& response);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ADMIN_TYPES_H_
