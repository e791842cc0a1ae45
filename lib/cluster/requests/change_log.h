// File: cluster/requests/change_log.h
//
// Builds the log lines that report changes to the cluster. The active controller logs an admin request's changes when
// they commit, even if the client has stopped waiting. It also logs changes in the state of brokers and partitions,
// with one summary for each decision. A decision is a group of metadata records that the controller proposes together.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_CHANGE_LOG_H_
#define QUORATE_CLUSTER_REQUESTS_CHANGE_LOG_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/call_context.h"
#include "config/keys.h"
#include "metadata/records.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"

namespace quorate::requests {

// One line for each change that an admin request made (RequestRules::audit in request_rules.h).
using AuditLines = std::vector<std::string>;

// Returns the text in quotes, and cut to a limit. Use it for any text that a client chooses freely.
std::string LoggedText(absl::string_view text);
// Hides the value of a sensitive key.
std::string LoggedValue(config::Resource resource, const std::string& key, const std::optional<std::string>& value);
std::string LoggedIds(const ReplicaList& ids);
// Ends each line with the client's identity.
AuditLines FinishAuditLines(AuditLines lines, const CallContext& client);
// Rewrites the lines for changes that may or may not commit. A search for "event=topic_deleted" then misses them.
AuditLines MarkInDoubt(AuditLines lines);

struct DecisionLine {
  LogLevel level = LogLevel::kInfo;
  std::string text = {};
};
// Returns the log lines for one decision of the controller. `before` is the metadata before the decision's `records`
// are applied.
std::vector<DecisionLine> DescribeDecision(const MetadataImage& before, absl::Span<const metadata::Record> records);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_CHANGE_LOG_H_
