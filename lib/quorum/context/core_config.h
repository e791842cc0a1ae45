// File: quorum/context/core_config.h
//
// What a node's options and its starting state mean for its core.
//
// It keeps no state, so any thread may call it.
#ifndef QUORATE_QUORUM_CONTEXT_CORE_CONFIG_H_
#define QUORATE_QUORUM_CONTEXT_CORE_CONFIG_H_

#include "quorate/quorum_node.h"
#include "quorum/context/engine_context.h"
#include "raft/engine_core.h"

namespace quorate::quorum {

inline raft::EngineConfig CoreConfigOf(const QuorumOptions& options, const StartingState& state) {
  raft::EngineConfig config;
  config.cluster_id = options.cluster_id;
  config.self = options.self;
  config.may_vote = options.may_vote;
  config.advertised_endpoints = options.advertised_endpoints;
  config.auto_join = options.auto_join;
  config.snapshot_bytes_per_second = options.snapshots.send_bytes_per_second;
  config.initial_voters = options.initial_voters;
  config.bootstrap_servers = options.bootstrap_servers;
  config.timeouts = options.timeouts;
  config.fetch_credit_bytes = options.fetch_credit_bytes;
  config.tail_cache_bytes = options.tail_cache_bytes;
  config.founding = options.founding;
  config.state_precedes_log = state.precedes_log;
  config.state_epoch = state.position.epoch;
  config.backup = state.backup;
  return config;
}

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_CORE_CONFIG_H_
