// File: cluster/server/handlers/broker_loggers.h
//
// The config resource BROKER_LOGGER (KIP-412): the log levels of the node that gets the request. They aren't in the
// metadata, so they can be changed without a quorum, and a restart forgets them. Any thread may call the functions.
#ifndef QUORATE_CLUSTER_SERVER_HANDLERS_BROKER_LOGGERS_H_
#define QUORATE_CLUSTER_SERVER_HANDLERS_BROKER_LOGGERS_H_

#include "absl/status/status.h"
#include "cluster/server/handlers/backend.h"
#include "wire/messages/configs.h"

namespace quorate::kafka {

absl::Status DescribeLoggers(const Backend& backend,
                             const wire::DescribeConfigsRequest::DescribeConfigsResource& requested,
                             wire::DescribeConfigsResponse::DescribeConfigsResult* result);

// Makes all of the resource's changes, or none.
absl::Status AlterLoggers(const Backend& backend, const CallContext& context,
                          const wire::IncrementalAlterConfigsRequest::AlterConfigsResource& requested,
                          bool validate_only);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_HANDLERS_BROKER_LOGGERS_H_
