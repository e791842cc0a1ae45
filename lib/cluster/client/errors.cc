#include "cluster/client/errors.h"

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/final_error.h"
#include "base/restated.h"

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

// Returns a default message for an error code. It is used when an admin response has no error message.
absl::string_view Explanation(wire::ErrorCode error) {
  switch (error) {
    case wire::kUnknownTopicOrPartition:
      return "the topic or partition doesn't exist";
    case wire::kInvalidTopicException:
      return "the topic is an internal one, or its name isn't 1 to 249 ASCII letters, digits, '.', '_' and '-'";
    case wire::kOffsetOutOfRange:
      return "the offset is outside the partition's log";
    case wire::kLeaderNotAvailable:
      return "the partition has no leader";
    case wire::kNotEnoughReplicas:
    case wire::kNotEnoughReplicasAfterAppend:
      return "the partition has fewer in-sync replicas than min.insync.replicas";
    case wire::kRequestTimedOut:
      return "the request timed out at the server";
    case wire::kKafkaStorageError:
      return "the broker's disk has failed, is full or isn't responding";
    case wire::kPolicyViolation:
      return "the topic's configuration forbids the request";
    case wire::kCoordinatorLoadInProgress:
      return "the coordinator is still loading";
    case wire::kCoordinatorNotAvailable:
      return "there is no coordinator at the moment";
    case wire::kGroupIdNotFound:
      return "the group doesn't exist";
    case wire::kTransactionalIdNotFound:
      return "the transactional id doesn't exist, or has expired";
    case wire::kNonEmptyGroup:
    case wire::kUnknownMemberId:
      return "the group has members";
    case wire::kGroupSubscribedToTopic:
      return "a member of the group subscribes to the topic";
    case wire::kTopicAuthorizationFailed:
    case wire::kGroupAuthorizationFailed:
    case wire::kClusterAuthorizationFailed:
    case wire::kTransactionalIdAuthorizationFailed:
      return "no ACL allows the request; the server's audit log names the missing permission";
    default:
      return "the server refuses the request";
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

absl::Status NoRecordsIn(absl::string_view topic) {
  return RecordError(wire::kInvalidTopicException, Outcome::kNotApplied,
                     absl::StrCat(topic, " belongs to an application's data plane, and has no records"));
}

absl::Status KafkaStatus(wire::ErrorCode error, const std::optional<std::string>& message) {
  if (error == wire::kNone) return absl::OkStatus();
  const std::string text = message.has_value() && !message->empty()
                               ? *message
                               : absl::StrCat(Explanation(error), " (", KafkaErrorName(error), ")");
  if (error != wire::kRequestTimedOut) return MakeKafkaError(error, text);
  return MakeError({.reason = Reason::kDeadlineExceeded, .outcome = Outcome::kUnknown, .kafka_error = error}, text);
}

absl::Status WithContext(absl::string_view context, const absl::Status& status) {
  absl::Status result(status.code(), absl::StrCat(context, ": ", status.message()));
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) { result.SetPayload(url, payload); });
  return result;
}

absl::Status WithOutcome(const absl::Status& status, Outcome outcome) {
  if (!DetailOf(status).has_value()) return status;
  absl::Status result = Restated(status, outcome);
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) {
    if (!result.GetPayload(url).has_value()) result.SetPayload(url, payload);
  });
  return result;
}

absl::Status MalformedResponse(absl::string_view problem) {
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("the server's response is malformed: ", problem));
}

absl::Status MismatchedResponse() { return MalformedResponse("it doesn't match the request"); }

absl::Status ServerFroze(Outcome outcome) {
  return MakeError(Reason::kUnreachable, outcome, "the server has stopped responding");
}

bool HasServerFrozen(const absl::Status& status) {
  return absl::EndsWith(status.message(), ServerFroze(Outcome::kUnknown).message());
}

absl::Status NodeStopped() {
  return FinalHere(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the node was shut down"));
}

absl::Status NoBroker() {
  return MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      "the node isn't a broker of Kafka topics: set ClusterMemberOptions::kafka, or a Node's process.roles");
}

}  // namespace quorate::client
