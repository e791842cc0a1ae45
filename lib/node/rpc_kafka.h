// File: node/rpc_kafka.h
//
// Kafka's protocol over the node's own RPCs, for networks whose ports carry no streams: the in-process one, and those
// that applications supply. Each call has one request frame, and its reply one response frame, both without their
// length. So producers, consumers and groups run under virtual time, too.
//
// Thread-safe.
#ifndef QUORATE_NODE_RPC_KAFKA_H_
#define QUORATE_NODE_RPC_KAFKA_H_

#include <functional>
#include <memory>
#include <string>

#include "kafka/handlers.h"
#include "quorate/environment.h"
#include "quorate/transport.h"

namespace quorate::node {

inline constexpr char kKafkaCall[] = "/quorate.v1.Kafka/Ask";

// `listener`: the port's name. A request that would close its connection gets an error; one that expects no response
// gets an empty reply. All calls fail once `is_stopped` returns true: a halted node keeps its listeners, and would keep
// its partitions for a whole session if it responded to probes.
void ServeKafkaCalls(RpcServer* server, std::shared_ptr<const kafka::ApiTable> table, std::string listener,
                     Clock* clock, std::function<bool()> is_stopped = nullptr);

}  // namespace quorate::node

#endif  // QUORATE_NODE_RPC_KAFKA_H_
