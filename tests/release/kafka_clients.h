// A rolling update as Kafka's clients see it. They get an error message while nodes of the last release may be present,
// and are served afterwards.
#ifndef QUORATE_TESTS_RELEASE_KAFKA_CLIENTS_H_
#define QUORATE_TESTS_RELEASE_KAFKA_CLIENTS_H_

#include "cluster/cluster.h"

namespace quorate::testing {

// Whether the clients can run on this machine; see Have.
bool HaveKafkaClients();

// Creates the topics that predate the update. Call it while all nodes still run the last release.
void CreateFirstTopics(Cluster& cluster);

// Node 1 speaks Kafka's protocol, and quorate.version hasn't risen: records are refused.
void CheckRefusal(Cluster& cluster);

// quorate.version has risen: old and new topics take records and changes, and lose nothing while each node is
// restarted.
void CheckService(Cluster& cluster);

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_RELEASE_KAFKA_CLIENTS_H_
