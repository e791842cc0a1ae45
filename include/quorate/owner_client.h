// File: quorate/owner_client.h
//
// Finds the node that owns a key, for a process that isn't a node itself (docs/manual/dividing-work.md).
//
//   auto owners = quorate::OwnerClient::Create({.servers = servers, .topic = "carts"});
//   quorate::Owner owner = (*owners)->Find("cart-17");
//   if (!Call(owner.endpoint, request)) (*owners)->AwaitChange(owner, absl::Seconds(1)).IgnoreError();
//
// An answer may be outdated, and a new owner may not have acquired its partition yet. So an owner must refuse what it
// doesn't own. The user needs DESCRIBE on the topic. Thread-safe; the client has no thread of its own.
//
// Inside a node, PartitionOfKey and Node::image give the same answer.
#ifndef QUORATE_OWNER_CLIENT_H_
#define QUORATE_OWNER_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/record.h"
#include "quorate/security.h"
#include "quorate/types.h"

namespace quorate {

struct Owner {
  int32_t partition = 0;
  NodeId node = kNoNode;                            // kNoNode while nobody can own the partition
  int32_t token = 0;                                // Shard::token
  std::optional<Endpoint> endpoint = std::nullopt;  // the node's NodeOptions::data_plane_endpoint
  friend bool operator==(const Owner&, const Owner&) = default;
};

struct OwnerClientOptions {
  // Any nodes' listeners, tried in turn: of a ClusterMember, its `address`, and not the port in `members`. A server
  // that is cut off from the controllers says so after 2 s, or half of `timeout` if that is less, and the client then
  // turns to the next one.
  std::vector<Endpoint> servers = {};
  std::string topic = {};
  ClientSecurity security = {};
  absl::Duration timeout = absl::Seconds(5);  // of each request
  // The pause between two requests of AwaitChange. A large topic gets ten times as long as its last request took.
  absl::Duration poll_interval = absl::Milliseconds(50);
};

class OwnerClient {
 public:
  // Blocks for the first Refresh.
  static absl::StatusOr<std::unique_ptr<OwnerClient>> Create(OwnerClientOptions options);
  // The same for programs that link only quorate::cluster: without OAUTHBEARER.
  static absl::StatusOr<std::unique_ptr<OwnerClient>> CreateTcp(OwnerClientOptions options);
  virtual ~OwnerClient() = default;

  // The owner of the key's partition (PartitionOfKey), as of the last Refresh. Doesn't block.
  [[nodiscard]] virtual Owner Find(absl::string_view key) const = 0;
  // One for each partition, in their order.
  [[nodiscard]] virtual std::vector<Owner> All() const = 0;

  // Asks the cluster. A lagging server never brings an earlier owner back.
  virtual absl::Status Refresh() = 0;
  // Refreshes until the partition of `known` has another owner, token or endpoint. DeadlineExceeded if it has none
  // within `timeout`; a request that has begun may take its own timeout. Then call Find again, because a
  // growth may have moved the key to another partition.
  virtual absl::StatusOr<Owner> AwaitChange(const Owner& known, absl::Duration timeout) = 0;
};

}  // namespace quorate

#endif  // QUORATE_OWNER_CLIENT_H_
