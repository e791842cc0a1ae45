// File: cli/common/hidden_topics.h
//
// An authorizer silently leaves a topic out of every listing unless the user has DESCRIBE on it. A command must call
// one of these functions before it concludes anything from a topic's absence.
//
// The functions keep no state, and only read from the cluster.
#ifndef QUORATE_CLI_COMMON_HIDDEN_TOPICS_H_
#define QUORATE_CLI_COMMON_HIDDEN_TOPICS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "cli/common/context.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

inline constexpr absl::string_view kDescribeAllRemedy = "Grant the user DESCRIBE on the cluster and on all topics";

// Returns true if `status` says that the authorizer denied access to a topic or to the cluster.
bool IsAccessDenied(const absl::Status& status);

// Returns TOPIC_AUTHORIZATION_FAILED, with a message that names the topic.
absl::Status HiddenTopicError(absl::string_view name);

// Returns HiddenTopicError if the user lacks DESCRIBE on one of these topics, whether or not that topic exists.
absl::Status RequireTopicsVisible(AdminClient& admin, std::vector<std::string> names);

// Succeeds only if no topic can be hidden from the user. The check reads the ACLs, so it needs DESCRIBE on the cluster.
absl::Status RequireAllTopicsVisible(AdminClient& admin);

// Prints a warning that begins with `consequence` if topics may be hidden from the user.
void WarnOfHiddenTopics(const Context& context, AdminClient& admin, absl::string_view consequence);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_HIDDEN_TOPICS_H_
