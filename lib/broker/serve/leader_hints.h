// File: broker/serve/leader_hints.h
//
// Adds leader hints to responses (KIP-951). If a client contacts the wrong broker or sends an old leader epoch, the
// response names the current leader and its endpoint. The client can then retry without a Metadata request.
//
// Thread-safe.
#ifndef QUORATE_BROKER_SERVE_LEADER_HINTS_H_
#define QUORATE_BROKER_SERVE_LEADER_HINTS_H_

#include <string>

#include "broker/replicas/partition_table.h"
#include "wire/messages/fetch.h"
#include "wire/messages/produce.h"
#include "wire/messages/share_fetch.h"

namespace quorate::broker {

// Adds a hint to each partition with NOT_LEADER_OR_FOLLOWER or FENCED_LEADER_EPOCH. `listener` is the name of the
// listener that received the request. The hint contains the leader's endpoint with the same listener name.
void AddLeaderHints(const PartitionTable& table, const std::string& listener, wire::ProduceResponse* response);
void AddLeaderHints(const PartitionTable& table, const std::string& listener, wire::FetchResponse* response);
void AddLeaderHints(const PartitionTable& table, const std::string& listener, wire::ShareFetchResponse* response);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_LEADER_HINTS_H_
