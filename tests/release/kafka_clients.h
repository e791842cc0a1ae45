// Uses Kafka's clients to check a rolling update. While any node may still run the previous release, the clients must
// get an error message. After the update, the cluster must serve them.
#ifndef QUORATE_TESTS_RELEASE_KAFKA_CLIENTS_H_
#define QUORATE_TESTS_RELEASE_KAFKA_CLIENTS_H_

#include "cluster/cluster.h"

namespace quorate::testing {

// Returns whether the clients can run on this machine. The function Have in tests/processes/kafka_clients/clients.h
// does the check.
bool HaveKafkaClients();

// Creates the topics that must exist before the update. Call it while all nodes still run the previous release.
void CreateFirstTopics(Cluster& cluster);

// Checks that node 1 refuses records. Call it after node 1 has been updated to speak Kafka's protocol, and before the
// feature level quorate.version rises.
void CheckRefusal(Cluster& cluster);

// Checks that topics from before and after the update accept records and admin changes. Then restarts each node, and
// checks that no record is lost. Call it after quorate.version has risen.
void CheckService(Cluster& cluster);

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_RELEASE_KAFKA_CLIENTS_H_
