#include "quorate/status.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "base/retry.h"
#include "quorate/limits.h"

namespace quorate {
namespace {

constexpr absl::string_view kDetailUrl = "quorate.dev/status-detail";
constexpr uint8_t kDetailVersion = 1;
constexpr size_t kMessageBytesMax = 1u << 14;

struct ReasonRow {
  absl::string_view name;
  absl::StatusCode code;
};

// One row per Reason, in its order. docs/manual/errors.md explains each.
constexpr std::array<ReasonRow, 30> kReasons = {{
    {"unspecified", absl::StatusCode::kUnknown},
    {"invalid_argument", absl::StatusCode::kInvalidArgument},
    {"not_leader", absl::StatusCode::kFailedPrecondition},
    {"no_leader", absl::StatusCode::kUnavailable},
    {"leadership_lost", absl::StatusCode::kAborted},
    {"epoch_mismatch", absl::StatusCode::kFailedPrecondition},
    {"deadline_exceeded", absl::StatusCode::kDeadlineExceeded},
    {"overloaded", absl::StatusCode::kResourceExhausted},
    {"too_large", absl::StatusCode::kInvalidArgument},
    {"shutting_down", absl::StatusCode::kUnavailable},
    {"halted", absl::StatusCode::kInternal},
    {"unreachable", absl::StatusCode::kUnavailable},
    {"wrong_cluster", absl::StatusCode::kFailedPrecondition},
    {"wrong_replica", absl::StatusCode::kFailedPrecondition},
    {"storage", absl::StatusCode::kInternal},
    {"corruption", absl::StatusCode::kDataLoss},
    {"not_formatted", absl::StatusCode::kFailedPrecondition},
    {"in_use", absl::StatusCode::kAlreadyExists},
    {"refused", absl::StatusCode::kFailedPrecondition},
    {"change_pending", absl::StatusCode::kUnavailable},
    {"leader_not_ready", absl::StatusCode::kUnavailable},
    {"voter_exists", absl::StatusCode::kAlreadyExists},
    {"voter_not_found", absl::StatusCode::kNotFound},
    {"voter_removed", absl::StatusCode::kFailedPrecondition},
    {"not_caught_up", absl::StatusCode::kUnavailable},
    {"unsupported_version", absl::StatusCode::kFailedPrecondition},
    {"unsafe_change", absl::StatusCode::kFailedPrecondition},
    {"no_endpoint", absl::StatusCode::kFailedPrecondition},
    {"disk_full", absl::StatusCode::kResourceExhausted},
    {"session_expired", absl::StatusCode::kFailedPrecondition},
}};
static_assert(kReasons.size() == static_cast<size_t>(Reason::kSessionExpired) + 1);

const ReasonRow& RowOf(Reason reason) { return kReasons[static_cast<size_t>(reason)]; }

std::string EncodeDetail(const StatusDetail& detail) {
  std::string out;
  AppendLittleEndian(kDetailVersion, &out);
  AppendLittleEndian(static_cast<uint8_t>(detail.reason), &out);
  AppendLittleEndian(static_cast<uint8_t>(detail.outcome), &out);
  AppendLittleEndian(detail.kafka_error, &out);
  const int64_t retry_ms = absl::ToInt64Milliseconds(detail.retry_after);
  AppendLittleEndian(static_cast<uint32_t>(std::clamp<int64_t>(retry_ms, 0, UINT32_MAX)), &out);
  AppendLittleEndian(static_cast<uint8_t>(detail.leader.has_value()), &out);
  if (detail.leader.has_value()) {
    const LeaderHint& leader = *detail.leader;
    AppendLittleEndian(leader.id.value(), &out);
    AppendLittleEndian(leader.epoch.value(), &out);
    for (const std::string* text : {&leader.endpoint.listener, &leader.endpoint.host}) {
      const absl::string_view kept = absl::string_view(*text).substr(0, limits::kHostNameBytesMax);
      AppendLittleEndian(static_cast<uint8_t>(kept.size()), &out);
      out.append(kept.data(), kept.size());
    }
    AppendLittleEndian(leader.endpoint.port, &out);
  }
  return out;
}

std::optional<StatusDetail> DecodeDetail(absl::string_view bytes) {
  ByteReader reader(bytes);
  if (reader.Take<uint8_t>() != kDetailVersion) return std::nullopt;
  StatusDetail detail;
  const auto reason = reader.Take<uint8_t>();
  const auto outcome = reader.Take<uint8_t>();
  detail.kafka_error = reader.Take<int16_t>();
  detail.retry_after = absl::Milliseconds(reader.Take<uint32_t>());
  const auto has_leader = reader.Take<uint8_t>();
  if (reason >= kReasons.size() || outcome > static_cast<uint8_t>(Outcome::kUnknown) || has_leader > 1) {
    return std::nullopt;
  }
  detail.reason = static_cast<Reason>(reason);
  detail.outcome = static_cast<Outcome>(outcome);
  if (has_leader == 1) {
    LeaderHint leader;
    leader.id = NodeId(reader.Take<int32_t>());
    leader.epoch = Epoch(reader.Take<int32_t>());
    leader.endpoint.listener = std::string(reader.TakeString<uint8_t>(limits::kHostNameBytesMax));
    leader.endpoint.host = std::string(reader.TakeString<uint8_t>(limits::kHostNameBytesMax));
    leader.endpoint.port = reader.Take<uint16_t>();
    detail.leader = std::move(leader);
  }
  if (!reader.AtEnd()) return std::nullopt;
  return detail;
}

absl::StatusCode CodeOfKafkaError(int16_t error) {
  switch (error) {
    case 3:    // UNKNOWN_TOPIC_OR_PARTITION
    case 100:  // UNKNOWN_TOPIC_ID
    case 102:  // BROKER_ID_NOT_REGISTERED
      return absl::StatusCode::kNotFound;
    case 36:   // TOPIC_ALREADY_EXISTS
    case 101:  // DUPLICATE_BROKER_REGISTRATION
      return absl::StatusCode::kAlreadyExists;
    case 17:  // INVALID_TOPIC_EXCEPTION
    case 37:  // INVALID_PARTITIONS
    case 38:  // INVALID_REPLICATION_FACTOR
    case 39:  // INVALID_REPLICA_ASSIGNMENT
    case 40:  // INVALID_CONFIG
    case 42:  // INVALID_REQUEST
      return absl::StatusCode::kInvalidArgument;
    default:
      return absl::StatusCode::kFailedPrecondition;
  }
}

}  // namespace

absl::Status MakeError(const StatusDetail& detail, absl::string_view message) {
  const absl::StatusCode code =
      detail.reason == Reason::kRefused ? CodeOfKafkaError(detail.kafka_error) : RowOf(detail.reason).code;
  absl::Status status(code, message);
  status.SetPayload(kDetailUrl, absl::Cord(EncodeDetail(detail)));
  return status;
}

absl::Status MakeError(Reason reason, Outcome outcome, absl::string_view message) {
  StatusDetail detail;
  detail.reason = reason;
  detail.outcome = outcome;
  return MakeError(detail, message);
}

absl::Status MakeKafkaError(int16_t kafka_error, absl::string_view message) {
  StatusDetail detail;
  detail.reason = Reason::kRefused;
  detail.outcome = Outcome::kNotApplied;
  detail.kafka_error = kafka_error;
  return MakeError(detail, message);
}

std::optional<StatusDetail> DetailOf(const absl::Status& status) {
  const absl::optional<absl::Cord> payload = status.GetPayload(kDetailUrl);
  if (!payload.has_value()) return std::nullopt;
  return DecodeDetail(std::string(*payload));
}

Outcome OutcomeOf(const absl::Status& status) {
  const std::optional<StatusDetail> detail = DetailOf(status);
  return detail.has_value() ? detail->outcome : Outcome::kUnknown;
}

Reason ReasonOf(const absl::Status& status) {
  const std::optional<StatusDetail> detail = DetailOf(status);
  return detail.has_value() ? detail->reason : Reason::kUnspecified;
}

std::optional<LeaderHint> LeaderHintFrom(const absl::Status& status) {
  const std::optional<StatusDetail> detail = DetailOf(status);
  return detail.has_value() ? detail->leader : std::nullopt;
}

int16_t KafkaErrorOf(const absl::Status& status) {
  const std::optional<StatusDetail> detail = DetailOf(status);
  return detail.has_value() ? detail->kafka_error : int16_t{0};
}

bool IsRetriable(const absl::Status& status) {
  const RetryCondition cure = RetryConditionOf(ReasonOf(status));
  return cure != RetryCondition::kNone && cure != RetryCondition::kNeverThisNode;
}

absl::string_view ToString(Reason reason) { return RowOf(reason).name; }

absl::string_view ToString(Outcome outcome) { return outcome == Outcome::kNotApplied ? "not_applied" : "unknown"; }

absl::string_view KafkaErrorName(int16_t kafka_error) {
  static constexpr std::pair<int16_t, absl::string_view> kNames[] = {
      {-1, "UNKNOWN_SERVER_ERROR"},
      {0, "NONE"},
      {1, "OFFSET_OUT_OF_RANGE"},
      {2, "CORRUPT_MESSAGE"},
      {3, "UNKNOWN_TOPIC_OR_PARTITION"},
      {4, "INVALID_FETCH_SIZE"},
      {5, "LEADER_NOT_AVAILABLE"},
      {6, "NOT_LEADER_OR_FOLLOWER"},
      {7, "REQUEST_TIMED_OUT"},
      {8, "BROKER_NOT_AVAILABLE"},
      {9, "REPLICA_NOT_AVAILABLE"},
      {10, "MESSAGE_TOO_LARGE"},
      {11, "STALE_CONTROLLER_EPOCH"},
      {12, "OFFSET_METADATA_TOO_LARGE"},
      {13, "NETWORK_EXCEPTION"},
      {14, "COORDINATOR_LOAD_IN_PROGRESS"},
      {15, "COORDINATOR_NOT_AVAILABLE"},
      {16, "NOT_COORDINATOR"},
      {17, "INVALID_TOPIC_EXCEPTION"},
      {18, "RECORD_LIST_TOO_LARGE"},
      {19, "NOT_ENOUGH_REPLICAS"},
      {20, "NOT_ENOUGH_REPLICAS_AFTER_APPEND"},
      {21, "INVALID_REQUIRED_ACKS"},
      {22, "ILLEGAL_GENERATION"},
      {23, "INCONSISTENT_GROUP_PROTOCOL"},
      {24, "INVALID_GROUP_ID"},
      {25, "UNKNOWN_MEMBER_ID"},
      {26, "INVALID_SESSION_TIMEOUT"},
      {27, "REBALANCE_IN_PROGRESS"},
      {28, "INVALID_COMMIT_OFFSET_SIZE"},
      {29, "TOPIC_AUTHORIZATION_FAILED"},
      {30, "GROUP_AUTHORIZATION_FAILED"},
      {31, "CLUSTER_AUTHORIZATION_FAILED"},
      {32, "INVALID_TIMESTAMP"},
      {33, "UNSUPPORTED_SASL_MECHANISM"},
      {34, "ILLEGAL_SASL_STATE"},
      {35, "UNSUPPORTED_VERSION"},
      {36, "TOPIC_ALREADY_EXISTS"},
      {37, "INVALID_PARTITIONS"},
      {38, "INVALID_REPLICATION_FACTOR"},
      {39, "INVALID_REPLICA_ASSIGNMENT"},
      {40, "INVALID_CONFIG"},
      {41, "NOT_CONTROLLER"},
      {42, "INVALID_REQUEST"},
      {43, "UNSUPPORTED_FOR_MESSAGE_FORMAT"},
      {44, "POLICY_VIOLATION"},
      {45, "OUT_OF_ORDER_SEQUENCE_NUMBER"},
      {46, "DUPLICATE_SEQUENCE_NUMBER"},
      {47, "INVALID_PRODUCER_EPOCH"},
      {48, "INVALID_TXN_STATE"},
      {49, "INVALID_PRODUCER_ID_MAPPING"},
      {50, "INVALID_TRANSACTION_TIMEOUT"},
      {51, "CONCURRENT_TRANSACTIONS"},
      {52, "TRANSACTION_COORDINATOR_FENCED"},
      {53, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"},
      {54, "SECURITY_DISABLED"},
      {55, "OPERATION_NOT_ATTEMPTED"},
      {56, "KAFKA_STORAGE_ERROR"},
      {57, "LOG_DIR_NOT_FOUND"},
      {58, "SASL_AUTHENTICATION_FAILED"},
      {59, "UNKNOWN_PRODUCER_ID"},
      {60, "REASSIGNMENT_IN_PROGRESS"},
      {61, "DELEGATION_TOKEN_AUTH_DISABLED"},
      {62, "DELEGATION_TOKEN_NOT_FOUND"},
      {63, "DELEGATION_TOKEN_OWNER_MISMATCH"},
      {64, "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"},
      {65, "DELEGATION_TOKEN_AUTHORIZATION_FAILED"},
      {66, "DELEGATION_TOKEN_EXPIRED"},
      {67, "INVALID_PRINCIPAL_TYPE"},
      {68, "NON_EMPTY_GROUP"},
      {69, "GROUP_ID_NOT_FOUND"},
      {70, "FETCH_SESSION_ID_NOT_FOUND"},
      {71, "INVALID_FETCH_SESSION_EPOCH"},
      {72, "LISTENER_NOT_FOUND"},
      {73, "TOPIC_DELETION_DISABLED"},
      {74, "FENCED_LEADER_EPOCH"},
      {75, "UNKNOWN_LEADER_EPOCH"},
      {76, "UNSUPPORTED_COMPRESSION_TYPE"},
      {77, "STALE_BROKER_EPOCH"},
      {78, "OFFSET_NOT_AVAILABLE"},
      {79, "MEMBER_ID_REQUIRED"},
      {80, "PREFERRED_LEADER_NOT_AVAILABLE"},
      {81, "GROUP_MAX_SIZE_REACHED"},
      {82, "FENCED_INSTANCE_ID"},
      {83, "ELIGIBLE_LEADERS_NOT_AVAILABLE"},
      {84, "ELECTION_NOT_NEEDED"},
      {85, "NO_REASSIGNMENT_IN_PROGRESS"},
      {86, "GROUP_SUBSCRIBED_TO_TOPIC"},
      {87, "INVALID_RECORD"},
      {88, "UNSTABLE_OFFSET_COMMIT"},
      {89, "THROTTLING_QUOTA_EXCEEDED"},
      {90, "PRODUCER_FENCED"},
      {91, "RESOURCE_NOT_FOUND"},
      {92, "DUPLICATE_RESOURCE"},
      {93, "UNACCEPTABLE_CREDENTIAL"},
      {94, "INCONSISTENT_VOTER_SET"},
      {95, "INVALID_UPDATE_VERSION"},
      {96, "FEATURE_UPDATE_FAILED"},
      {97, "PRINCIPAL_DESERIALIZATION_FAILURE"},
      {98, "SNAPSHOT_NOT_FOUND"},
      {99, "POSITION_OUT_OF_RANGE"},
      {100, "UNKNOWN_TOPIC_ID"},
      {101, "DUPLICATE_BROKER_REGISTRATION"},
      {102, "BROKER_ID_NOT_REGISTERED"},
      {103, "INCONSISTENT_TOPIC_ID"},
      {104, "INCONSISTENT_CLUSTER_ID"},
      {105, "TRANSACTIONAL_ID_NOT_FOUND"},
      {106, "FETCH_SESSION_TOPIC_ID_ERROR"},
      {107, "INELIGIBLE_REPLICA"},
      {108, "NEW_LEADER_ELECTED"},
      {109, "OFFSET_MOVED_TO_TIERED_STORAGE"},
      {110, "FENCED_MEMBER_EPOCH"},
      {111, "UNRELEASED_INSTANCE_ID"},
      {112, "UNSUPPORTED_ASSIGNOR"},
      {113, "STALE_MEMBER_EPOCH"},
      {114, "MISMATCHED_ENDPOINT_TYPE"},
      {115, "UNSUPPORTED_ENDPOINT_TYPE"},
      {116, "UNKNOWN_CONTROLLER_ID"},
      {117, "UNKNOWN_SUBSCRIPTION_ID"},
      {118, "TELEMETRY_TOO_LARGE"},
      {119, "INVALID_REGISTRATION"},
      {120, "TRANSACTION_ABORTABLE"},
      {121, "INVALID_RECORD_STATE"},
      {122, "SHARE_SESSION_NOT_FOUND"},
      {123, "INVALID_SHARE_SESSION_EPOCH"},
      {124, "FENCED_STATE_EPOCH"},
      {125, "INVALID_VOTER_KEY"},
      {126, "DUPLICATE_VOTER"},
      {127, "VOTER_NOT_FOUND"},
      {128, "INVALID_REGULAR_EXPRESSION"},
      {129, "REBOOTSTRAP_REQUIRED"},
      {130, "STREAMS_INVALID_TOPOLOGY"},
      {131, "STREAMS_INVALID_TOPOLOGY_EPOCH"},
      {132, "STREAMS_TOPOLOGY_FENCED"},
      {133, "SHARE_SESSION_LIMIT_REACHED"},
      {134, "GROUP_DELETION_FAILED"},
      {135, "STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED"},
      {136, "CONTROLLER_ID_NOT_REGISTERED"},
  };
  for (const auto& [number, name] : kNames) {
    if (number == kafka_error) return name;
  }
  return "UNKNOWN";
}

std::string EncodeStatus(const absl::Status& status) {
  std::string out;
  AppendLittleEndian(static_cast<uint8_t>(status.code()), &out);
  const absl::string_view message = absl::string_view(status.message()).substr(0, kMessageBytesMax);
  AppendLittleEndian(static_cast<uint16_t>(message.size()), &out);
  out.append(message.data(), message.size());
  const std::optional<StatusDetail> detail = DetailOf(status);
  const std::string encoded = detail.has_value() ? EncodeDetail(*detail) : std::string();
  AppendLittleEndian(static_cast<uint16_t>(encoded.size()), &out);
  out.append(encoded);
  return out;
}

absl::Status DecodeStatus(absl::string_view bytes) {
  ByteReader reader(bytes);
  const auto code = reader.Take<uint8_t>();
  const absl::string_view message = reader.TakeString<uint16_t>(kMessageBytesMax);
  const absl::string_view encoded = reader.TakeString<uint16_t>(UINT16_MAX);
  std::optional<StatusDetail> detail;
  if (reader.AtEnd() && !encoded.empty()) detail = DecodeDetail(encoded);
  if (!reader.AtEnd() || code > static_cast<uint8_t>(absl::StatusCode::kUnauthenticated) ||
      (!encoded.empty() && !detail.has_value())) {
    return MakeError(Reason::kCorruption, Outcome::kUnknown, "the other side sent an error that can't be read");
  }
  absl::Status status(static_cast<absl::StatusCode>(code), message);
  if (detail.has_value() && !status.ok()) status.SetPayload(kDetailUrl, absl::Cord(EncodeDetail(*detail)));
  return status;
}

}  // namespace quorate
