#include "node/record_errors.h"

#include "absl/strings/str_cat.h"
#include "wire/errors.h"

namespace quorate::node {
namespace {

Reason ReasonFor(wire::ErrorCode kafka_error) {
  switch (kafka_error) {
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

absl::Status RecordError(wire::ErrorCode kafka_error, Outcome outcome, absl::string_view text) {
  StatusDetail detail;
  detail.reason = ReasonFor(kafka_error);
  detail.outcome = outcome;
  detail.kafka_error = kafka_error;
  return MakeError(detail, absl::StrCat(text, " (Kafka's error ", kafka_error, ")"));
}

}  // namespace quorate::node
