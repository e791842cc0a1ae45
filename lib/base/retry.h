// File: base/retry.h
//
// Which errors let a call be sent again: the one rule for all that repeat calls by themselves, and for IsRetriable.
//
// There are two questions. May the call happen twice? Yes if it is made so, or if the error says "not applied". And can
// sending it again help? Each error has one cure (the tables below), and each caller names those that it can bring
// about: who looks for the leader himself takes kPlace, who only asks whether something could be done now doesn't wait
// for kTurn.
//
//   if (MayTryAgain(error, call.idempotent, {Cure::kPlace, Cure::kOther})) …
//
// Pure functions; any thread.
#ifndef QUORATE_BASE_RETRY_H_
#define QUORATE_BASE_RETRY_H_

#include <algorithm>
#include <cstdint>
#include <initializer_list>

#include "absl/status/status.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate {

// What has to change before the same call can succeed.
enum class Cure : uint8_t {
  kNone,        // the call itself
  kPlace,       // whom it is sent to: another one decides now, or the same one after an election
  kOther,       // likewise, but here and in this epoch it never will
  kRoom,        // a queue that is full
  kTurn,        // something that is under way has to end first; it does so by itself
  kTime,        // it has to be given more
  kNews,        // who was asked may not have heard yet of what it is about
  kPerson,      // somebody has to do something: start a node, make room on a disk
  kConnection,  // nobody answered: the error is the connection's own
};

constexpr Cure CureOf(Reason reason) {
  switch (reason) {
    case Reason::kNotLeader:
    case Reason::kNoLeader:
    case Reason::kLeadershipLost:
    case Reason::kShuttingDown:
    case Reason::kUnreachable:
      return Cure::kPlace;
    case Reason::kEpochMismatch:
    case Reason::kHalted:
      return Cure::kOther;
    case Reason::kOverloaded:
      return Cure::kRoom;
    case Reason::kChangePending:
    case Reason::kLeaderNotReady:
      return Cure::kTurn;
    case Reason::kDeadlineExceeded:
      return Cure::kTime;
    case Reason::kNotCaughtUp:
    case Reason::kUnsafeChange:
    case Reason::kDiskFull:
      return Cure::kPerson;
    case Reason::kUnspecified:
    case Reason::kInvalidArgument:
    case Reason::kTooLarge:
    case Reason::kWrongCluster:
    case Reason::kWrongReplica:
    case Reason::kStorage:
    case Reason::kCorruption:
    case Reason::kNotFormatted:
    case Reason::kInUse:
    case Reason::kRefused:
    case Reason::kVoterExists:
    case Reason::kVoterNotFound:
    case Reason::kVoterRemoved:
    case Reason::kUnsupportedVersion:
    case Reason::kNoEndpoint:
      return Cure::kNone;
  }
  return Cure::kNone;
}

// The same for Kafka's numbers, as partitions and coordinators answer them.
constexpr Cure CureOfKafkaError(int16_t error) {
  switch (error) {
    case kafka_errors::kLeaderNotAvailable:
    case kafka_errors::kNotLeaderOrFollower:
    case kafka_errors::kNetworkException:
    case kafka_errors::kCoordinatorNotAvailable:
    case kafka_errors::kNotCoordinator:
    case kafka_errors::kKafkaStorageError:  // a broker whose disk fails hands over
    case kafka_errors::kFencedLeaderEpoch:
    case kafka_errors::kUnknownLeaderEpoch:
      return Cure::kPlace;
    case kafka_errors::kCoordinatorLoadInProgress:
    case kafka_errors::kNotEnoughReplicas:
    case kafka_errors::kNotEnoughReplicasAfterAppend:
    case kafka_errors::kOffsetNotAvailable:
    case kafka_errors::kUnstableOffsetCommit:
      return Cure::kTurn;
    case kafka_errors::kRequestTimedOut:
      return Cure::kTime;
    case kafka_errors::kUnknownTopicOrPartition:
    case kafka_errors::kUnsupportedVersion:  // brokers of the last release, who keep no records, are being updated
      return Cure::kNews;
    default:
      return Cure::kNone;
  }
}

// The node that was asked couldn't be connected to. A leader that can't reach a controller which is to be added has the
// same reason, but it has decided something, and so Kafka's number of it is there.
inline bool WasNotReached(const absl::Status& error) {
  return ReasonOf(error) == Reason::kUnreachable && KafkaErrorOf(error) == 0;
}

inline Cure CureOf(const absl::Status& error) {
  if (!DetailOf(error).has_value()) {
    return error.ok() || absl::IsUnimplemented(error) ? Cure::kNone : Cure::kConnection;
  }
  const Reason reason = ReasonOf(error);
  return reason == Reason::kUnreachable && !WasNotReached(error) ? Cure::kPerson : CureOf(reason);
}

// `repeatable`: it does no harm if the call takes effect twice.
inline bool MayTryAgain(const absl::Status& error, bool repeatable, std::initializer_list<Cure> cures) {
  if (!repeatable && OutcomeOf(error) != Outcome::kNotApplied) return false;
  return std::find(cures.begin(), cures.end(), CureOf(error)) != cures.end();
}

}  // namespace quorate

#endif  // QUORATE_BASE_RETRY_H_
