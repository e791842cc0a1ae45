// File: wire/messages/find_coordinator.h
//
// FindCoordinator returns the broker that coordinates a group or a transactional id.
//
// These types do no locking; their owner must synchronize access.
#ifndef QUORATE_WIRE_MESSAGES_FIND_COORDINATOR_H_
#define QUORATE_WIRE_MESSAGES_FIND_COORDINATOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "wire/api.h"
#include "wire/errors.h"

namespace quorate::wire {

struct FindCoordinatorRequest {
  static constexpr ApiKey kKey = ApiKey::kFindCoordinator;

  std::string key;
  int8_t key_type = 0;
  std::vector<std::string> coordinator_keys;
};

struct FindCoordinatorResponse {
  static constexpr ApiKey kKey = ApiKey::kFindCoordinator;

  struct Coordinator {
    std::string key;
    int32_t node_id = 0;
    std::string host;
    int32_t port = 0;
    ErrorCode error_code = kNone;
    std::optional<std::string> error_message;
  };

  int32_t throttle_time_ms = 0;
  ErrorCode error_code = kNone;
  std::optional<std::string> error_message;
  int32_t node_id = 0;
  std::string host;
  int32_t port = 0;
  std::vector<Coordinator> coordinators;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_MESSAGES_FIND_COORDINATOR_H_
