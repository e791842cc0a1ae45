// File: requests/change_log.h
//
// Builds the log lines that report changes to the cluster. An admin request is logged by the node that receives it from
// the client. Changes in the state of brokers and partitions are logged by the active controller, with one summary for
// each decision. A decision is a group of metadata records that the controller proposes together.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_REQUESTS_CHANGE_LOG_H_
#define QUORATE_REQUESTS_CHANGE_LOG_H_

#include <string>
#include <vector>

#include "absl/types/span.h"
#include "base/call_context.h"
#include "metadata/records.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"

namespace quorate::requests {

// Returns true for request types that change topics, configurations, security or the quorum. `tag` identifies the
// request type, and comes from TagOf (requests.h).
bool IsLoggedChange(const void* tag);
// Returns a log line for each change that the request made, up to a limit. Each line ends with the client's identity.
std::vector<std::string> DescribeAdminChanges(const void* tag, const void* request, const void* response,
                                              const CallContext& client);

struct DecisionLine {
  LogLevel level = LogLevel::kInfo;
  std::string text = {};
};
// Returns the log lines for one decision of the controller. `before` is the metadata before the decision's `records`
// are applied.
std::vector<DecisionLine> DescribeDecision(const MetadataImage& before, absl::Span<const metadata::Record> records);

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_CHANGE_LOG_H_
