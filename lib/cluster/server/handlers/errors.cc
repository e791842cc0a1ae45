#include "cluster/server/handlers/errors.h"

#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::kafka {

wire::ErrorCode ErrorCodeOf(const absl::Status& status) {
  if (status.ok()) return wire::kNone;
  if (const wire::ErrorCode known{KafkaErrorOf(status)}; known != wire::kNone) return known;
  switch (ReasonOf(status)) {
    case Reason::kNoLeader:
    case Reason::kLeadershipLost:
    case Reason::kDeadlineExceeded:
    case Reason::kOverloaded:
    case Reason::kUnreachable:
      return wire::kRequestTimedOut;
    case Reason::kNotLeader:
    case Reason::kShuttingDown:
    case Reason::kHalted:
      return wire::kNotController;
    case Reason::kInvalidArgument:
    case Reason::kTooLarge:
      return wire::kInvalidRequest;
    case Reason::kStorage:
    case Reason::kCorruption:
    case Reason::kDiskFull:
      return wire::kKafkaStorageError;
    default:
      return wire::kUnknownServerError;
  }
}

std::optional<std::string> ErrorMessageOf(const absl::Status& status) {
  if (status.ok()) return std::nullopt;
  return std::string(status.message());
}

}  // namespace quorate::kafka
