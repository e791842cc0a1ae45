// File: cluster/requests/admin_wire.h
//
// Pieces of the admin service's messages that several of its codecs share.
//
// Only for .cc files: it brings protobuf along. Pure functions; any thread.
#ifndef QUORATE_CLUSTER_REQUESTS_ADMIN_WIRE_H_
#define QUORATE_CLUSTER_REQUESTS_ADMIN_WIRE_H_

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/types.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

inline void ToWire(const Endpoint& endpoint, SecurityProtocol security, v1::NodeAddress* out) {
  out->set_listener(endpoint.listener);
  out->set_host(endpoint.host);
  out->set_port(endpoint.port);
  out->set_security_protocol(static_cast<int32_t>(security));
}

// For showing: of a port that can't be one, the nearest that can.
inline Endpoint FromWire(const v1::NodeAddress& address) {
  return Endpoint{address.listener(), address.host(), static_cast<uint16_t>(std::min(address.port(), 65535u))};
}

// These two convert the result of one item in a request.
void ToWire(const absl::Status& status, v1::ErrorInfo* out);
absl::Status FromWire(const v1::ErrorInfo& error);

absl::StatusOr<TopicId> TopicIdFromWire(const v1::TopicOutcome& topic);

// Bounds of what one request may name.
absl::Status CheckName(const std::string& name, absl::string_view what = "a topic name");
absl::Status CheckTopicCount(int count);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ADMIN_WIRE_H_
