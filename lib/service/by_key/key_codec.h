// File: service/by_key/key_codec.h
//
// The messages of calls by key (docs/internals/calls-by-key.md). Requests are parsed strictly. Routes may have
// further bytes at their end.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_SERVICE_BY_KEY_KEY_CODEC_H_
#define QUORATE_SERVICE_BY_KEY_KEY_CODEC_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/cluster_identity.h"
#include "quorate/quorum_node.h"
#include "quorate/status.h"

namespace quorate::service {

inline constexpr char kKeyMethod[] = "/quorate.v1.Keys/Call";

struct KeyRequest {
  // The first two get a ProposeResponse, in which a query's one result is its answer. kLeader gets a LeaderResponse.
  // The records of kDelivery are a quorum::Delivery and its messages, and its one result is a quorum::Receipt.
  enum class Kind : uint8_t { kWrite = 0, kQuery = 1, kLeader = 2, kRoutes = 3, kDelivery = 4 };

  Kind kind = Kind::kRoutes;
  bool from_instance = false;  // the caller claims a node's rights instead of rights to the topic
  ClusterId cluster = {};      // zero: any
  std::string topic = {};
  Uuid topic_id = {};  // kRoutes needs neither this nor the partition
  int32_t partition = 0;
  // It always has an id, which only a write uses. A query's one record is its question.
  // The timeout is the call's remaining time.
  Proposal proposal = {.id = ProposalId()};
};

// Where a topic's partitions are, as far as one instance knows.
struct KeyRoutes {
  ClusterId cluster = {};
  Uuid topic_id = {};
  std::pair<Epoch, Offset> version = {};  // of that instance's metadata
  std::map<NodeId, Endpoint> hosts = {};
  // By partition, the likely leader first. A list is empty if the instance knows the topic only from its own disk.
  std::vector<std::vector<NodeId>> replicas = {};
  ClusterIdentity identity = {};  // empty from a release before 2.0
};

std::string EncodeKeyRequest(const KeyRequest& request);
absl::StatusOr<KeyRequest> DecodeKeyRequest(absl::string_view bytes);
// Reads only `from_instance`.
inline bool IsFromInstance(absl::string_view request) { return request.size() > 1 && request[1] == 1; }

std::string EncodeKeyRoutes(const KeyRoutes& routes);
// Decoded routes have at least one partition and one host.
absl::StatusOr<KeyRoutes> DecodeKeyRoutes(absl::string_view bytes);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_KEY_CODEC_H_
