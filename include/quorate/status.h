// File: quorate/status.h
//
// How quorate says no. Every error is an absl::Status with a message for people (what was wrong, with
// which value, what would be right) and a small machine-readable detail:
//
//   absl::Status s = ...;
//   if (OutcomeOf(s) == Outcome::kNotApplied) Retry();        // certain: it had no effect
//   else ReadBackAndDecide();                                  // unknown: it may still take effect
//   if (auto leader = LeaderHintFrom(s)) ConnectTo(*leader);   // who to ask instead
//
// The detail survives gRPC: an error reads the same in process and across the network. The table of
// reasons, with the code that each comes with, is docs/manual/errors.md. It is generated from their comments.
#ifndef QUORATE_STATUS_H_
#define QUORATE_STATUS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/types.h"

namespace quorate {

// Whether the refused or failed operation can have had an effect.
enum class Outcome : uint8_t {
  kNotApplied,  // certainly not, now or later
  kUnknown,     // perhaps: it was on its way when we lost sight of it
};

// Why, in one word. Stable: names are part of the interface, values are not. Those from kChangePending to kNoEndpoint
// say why the voter set isn't changed (KIP-853 has one error for most of these).
enum class Reason : uint8_t {
  // No other reason fits. See the message.
  kUnspecified,
  // The caller's input is wrong. The message names the allowed values.
  kInvalidArgument,
  // This node isn't the leader. Follow the leader hint. If your own node is unsound (docs/manual/recover.md), a read on
  // it fails with this reason too, and isn't retriable.
  kNotLeader,
  // No leader is known: an election is running, or a majority of the voters is unreachable.
  kNoLeader,
  // The node led when the call began, and no longer does. Check the outcome.
  kLeadershipLost,
  // This node doesn't lead the `expected_epoch`, or the context of `while_leading` has ended.
  kEpochMismatch,
  // The call's own deadline has passed. Check the outcome.
  kDeadlineExceeded,
  // A bounded queue is full, and the message names its limit. Or the proposal or read can't be finished within its
  // timeout. Slow down.
  kOverloaded,
  // The input exceeds a limit (docs/manual/limits.md).
  kTooLarge,
  // The node is stopping. Use another one. The error is retriable only if it comes from a remote node.
  kShuttingDown,
  // This node has stopped itself. Describe() has the cause.
  kHalted,
  // The peer or the new voter can't be reached. Check its process, address and firewall. At a start, it means that the
  // name to listen at doesn't lead to this machine yet.
  kUnreachable,
  // The cluster ids differ. Check the address, and the id that was given to `format`.
  kWrongCluster,
  // The address or directory belongs to another node or directory id.
  kWrongReplica,
  // A file operation has failed. For disk errors, see docs/manual/recover.md.
  kStorage,
  // Data is damaged. The message names the file and offset.
  kCorruption,
  // The data directory was never formatted. Format it first.
  kNotFormatted,
  // Another process or node holds the directory or port.
  kInUse,
  // A rule forbids the call, or the state machine has refused the record. KafkaErrorOf may name the rule, such as
  // TOPIC_ALREADY_EXISTS. Some rules give the code kNotFound, kAlreadyExists or kInvalidArgument, and a state machine
  // gives any code.
  kRefused,
  // Another voter change or leadership transfer is in progress, or the change's record isn't committed yet.
  kChangePending,
  // A new leader hasn't yet committed a record of its epoch.
  kLeaderNotReady,
  // A voter with this id has a different directory or address. Remove that voter first.
  kVoterExists,
  // There is no such voter. Check the directory id.
  kVoterNotFound,
  // A removed voter has tried to join again by itself. Add it explicitly.
  kVoterRemoved,
  // The new voter or the target of a transfer doesn't fetch, or is too slow. Check its bootstrap servers. A query also
  // gets this reason if a checkpoint has revoked its view of the database.
  kNotCaughtUp,
  // A node is too old for a record, a snapshot, the quorum's kraft.version or a `host_version`
  // (docs/manual/second-release.md). Upgrade it.
  kUnsupportedVersion,
  // The change would stall the quorum, because too few of the remaining voters run. First start or remove the stopped
  // voters. At least one voter must also keep a priority above 0.
  kUnsafeChange,
  // An existing voter has no address in the voter set, so another one couldn't reach it. Restart it with
  // advertised.listeners or `advertised_endpoints`.
  kNoEndpoint,
  // The file system has too little free space. Free some, and the node resumes by itself.
  kDiskFull,
  // The quorum has forgotten the proposal's client session. Open another. An earlier attempt of the proposal may have
  // been applied.
  kSessionExpired,
};

// Where to go instead. `endpoint` is empty when only the id is known.
struct LeaderHint {
  NodeId id = kNoNode;
  Epoch epoch = {};
  Endpoint endpoint = {};
  friend bool operator==(const LeaderHint&, const LeaderHint&) = default;
};

struct StatusDetail {
  Reason reason = Reason::kUnspecified;
  Outcome outcome = Outcome::kUnknown;
  std::optional<LeaderHint> leader = {};
  // When to try again, if that is known; zero: as the caller likes. In whole milliseconds.
  absl::Duration retry_after = absl::ZeroDuration();
  int16_t kafka_error = 0;  // Kafka's error code where Kafka has one, else 0 (e.g. 36 TOPIC_ALREADY_EXISTS)
  friend bool operator==(const StatusDetail&, const StatusDetail&) = default;
};

// Builds an error with its detail. The absl code follows from the reason (docs/manual/errors.md), so a
// reason always looks the same. `message` is a sentence for people.
absl::Status MakeError(Reason reason, Outcome outcome, absl::string_view message);
absl::Status MakeError(const StatusDetail& detail, absl::string_view message);
// The same for a refusal that Kafka has a number for. Outcome is kNotApplied.
absl::Status MakeKafkaError(int16_t kafka_error, absl::string_view message);

// What a status carries; nullopt for OK and for a status that quorate didn't make.
std::optional<StatusDetail> DetailOf(const absl::Status& status);

// kUnknown for an error without a detail: nothing is promised about what we don't know.
Outcome OutcomeOf(const absl::Status& status);
Reason ReasonOf(const absl::Status& status);
std::optional<LeaderHint> LeaderHintFrom(const absl::Status& status);
int16_t KafkaErrorOf(const absl::Status& status);
// True when the same call may succeed later without being changed (after the leader hint is followed). False for
// kShuttingDown from your own node or client, because that never starts again.
bool IsRetriable(const absl::Status& status);

absl::string_view ToString(Reason reason);
absl::string_view ToString(Outcome outcome);
// "TOPIC_ALREADY_EXISTS" for 36; "UNKNOWN" for a number that has no name.
absl::string_view KafkaErrorName(int16_t kafka_error);

// The detail as bytes and back, for transports. Decoding refuses anything malformed.
std::string EncodeStatus(const absl::Status& status);
absl::Status DecodeStatus(absl::string_view bytes);  // the decoded status, or kCorruption

}  // namespace quorate

#endif  // QUORATE_STATUS_H_
