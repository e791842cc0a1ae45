// Creates a topic and reports the true outcome. A first attempt may have created the topic although its response was
// lost, together with the contacted node or the controllers' leader. The retry must not report that topic as another
// client's.
#ifndef QUORATE_CLI_ADMIN_TOPIC_CREATION_H_
#define QUORATE_CLI_ADMIN_TOPIC_CREATION_H_

#include "absl/status/statusor.h"
#include "cli/common/connection.h"
#include "cli/common/context.h"
#include "quorate/admin_client.h"

namespace quorate::cli {

// Keeps to the connection's time limit. If the topic exists after a lost response and matches the request, that counts
// as success, with a warning.
absl::StatusOr<TopicResult> CreateTopic(const NewTopic& topic, const ConnectionArgs& connection, AdminClient& admin,
                                        const Context& context);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_ADMIN_TOPIC_CREATION_H_
