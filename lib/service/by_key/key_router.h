// File: service/by_key/key_router.h
//
// Takes writes and queries to the leader of their key's partition (docs/internals/calls-by-key.md). A ClusterMember and
// a ProposalClient with a topic both use it.
//
// The router owns one client session in each partition that it has written to, so it may repeat any attempt at any
// replica. Routes and leaders are only hints: a wrong one costs time, and never a wrong result.
//
// Thread-safe. All its state belongs to one executor, "quorate-keys", which also runs the callbacks.
#ifndef QUORATE_SERVICE_BY_KEY_KEY_ROUTER_H_
#define QUORATE_SERVICE_BY_KEY_KEY_ROUTER_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/limits.h"
#include "quorate/proposal_client.h"
#include "quorate/transport.h"
#include "service/by_key/key_codec.h"

namespace quorate::service {

struct KeyCall {
  std::string topic = {};
  std::string key = {};
  bool is_query = false;
  std::vector<std::string> records = {};  // of a query: the question
  absl::Duration timeout = {};
  bool frees_space = false;
  int32_t host_version = 0;
  // A success has one result for each record.
  absl::AnyInvocable<void(absl::StatusOr<Proposed>)&&> done = {};
  // For a query, instead of `key`. It runs on the executor, and again if the topic is replaced. It may begin calls.
  std::function<int32_t(const KeyRoutes&)> choose_partition = {};
  // With `is_query` and `choose_partition`: it brings messages, and is as free to repeat as a query.
  bool is_delivery = false;
};

inline absl::StatusOr<ReadAnswer> AsReadAnswer(absl::StatusOr<Proposed> queried) {
  if (!queried.ok()) return queried.status();
  return ReadAnswer{queried->base_offset, std::move(queried->results.front())};
}

struct KeyRouterParts {
  Clock* clock = nullptr;
  ExecutorFactory* executors = nullptr;
  std::unique_ptr<RpcClient> rpc = {};
  std::vector<Endpoint> servers = {};  // they are asked for routes; not empty unless `serve_here` is set
  ClusterId cluster = {};              // zero: that of the first routes
  size_t window = limits::kServiceProposalsMax;
  size_t window_bytes = limits::kServiceProposalBytesMax;
  // Only on an instance, whose requests to itself need no network.
  NodeId self = kNoNode;
  std::string listener = {};  // of the other instances; `rpc` chooses its security by it
  std::function<void(KeyRequest, RpcReply)> serve_here = {};
  std::function<std::map<NodeId, Endpoint>()> known_hosts = {};  // also asked for a topic's first routes
};

class KeyRouter {
 public:
  static absl::StatusOr<std::unique_ptr<KeyRouter>> Create(KeyRouterParts parts);
  virtual ~KeyRouter() = default;  // calls Close

  // Whether the calling thread works for some router, and so must not wait for a call.
  static bool RunsHere();

  // `done` runs once; inside this call if the call is refused.
  virtual void Call(KeyCall call) = 0;
  // Runs `task` on the executor, unless the router is closed first.
  virtual void RunAt(Instant when, Task task) = 0;
  // Ends the open calls on the calling thread, and refuses further ones. Idempotent. Not from a callback.
  virtual void Close() = 0;
  [[nodiscard]] virtual ProposalClient::Counters counters() const = 0;
  [[nodiscard]] virtual const KeyRouterParts& parts() const = 0;  // only `clock` and the window stay the same
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_KEY_ROUTER_H_
