#include "client/errors.h"

#include "absl/strings/str_cat.h"

namespace quorate::client {
namespace {

Reason ReasonFor(wire::ErrorCode error) {
  switch (error) {
    case wire::kMessageTooLarge:
    case wire::kRecordListTooLarge:
      return Reason::kTooLarge;
    case wire::kRequestTimedOut:
      return Reason::kDeadlineExceeded;
    case wire::kKafkaStorageError:
      return Reason::kStorage;
    case wire::kCorruptMessage:
      return Reason::kCorruption;
    case wire::kLeaderNotAvailable:
    case wire::kNotLeaderOrFollower:
      return Reason::kNoLeader;
    case wire::kOffsetNotAvailable:
      return Reason::kNotCaughtUp;
    case wire::kNetworkException:
      return Reason::kUnreachable;
    default:
      return Reason::kRefused;
  }
}

}  // namespace

absl::Status RecordError(wire::ErrorCode error, Outcome outcome, absl::string_view text) {
  StatusDetail detail;
  detail.reason = ReasonFor(error);
  detail.outcome = outcome;
  detail.kafka_error = error;
  return MakeError(detail, absl::StrCat(text, " (", KafkaErrorName(error), ")"));
}

absl::Status NodeStopped() { return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down"); }

absl::Status NoBroker() {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the node is no broker (process.roles)");
}

}  // namespace quorate::client
