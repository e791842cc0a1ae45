// File: wire/messages/quorate.h
//
// quorate's own APIs. A node advertises them only to quorate's own client.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_QUORATE_H_
#define QUORATE_WIRE_MESSAGES_QUORATE_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

// A node lists quorate's own APIs only if the client's ApiVersions request has this ClientSoftwareName.
inline constexpr absl::string_view kQuorateSoftwareName = "quorate";

// Carries a call to quorate's admin API. The client uses this request when Kafka's own requests lack a feature that the
// call needs. Examples of such features are linearizable reads, partition epochs, and the dry run of a voter change. If
// the method fails, its status is in the response's header (wire/frame.h).
struct QuorateAdminRequest {
  static constexpr ApiKey kKey = ApiKey::kQuorateAdmin;
  std::string method;   // "/quorate.v1.Admin/DescribeTopics"
  std::string payload;  // the method's request, encoded as in proto/quorate/v1/admin.proto
  int32_t timeout_ms = 0;
};

struct QuorateAdminResponse {
  static constexpr ApiKey kKey = ApiKey::kQuorateAdmin;
  ErrorCode error_code = kNone;
  std::string payload;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_QUORATE_H_
