// File: cli/common/topic_kind.h
//
// Tells Kafka's topics from those of an application's data plane, which have no records.
#ifndef QUORATE_CLI_COMMON_TOPIC_KIND_H_
#define QUORATE_CLI_COMMON_TOPIC_KIND_H_

#include "quorate/admin_client.h"
#include "quorate/metadata.h"

namespace quorate::cli {

inline TopicKind KindOf(const TopicDescription& topic) { return KindIn({topic.configs.begin(), topic.configs.end()}); }

}  // namespace quorate::cli

#endif  // QUORATE_CLI_COMMON_TOPIC_KIND_H_
