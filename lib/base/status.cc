#include "quorate/status.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/final_error.h"
#include "base/little_endian.h"
#include "base/retry.h"
#include "base/status_payload.h"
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

// Abseil prints a status with its payloads, so the payload is text, as in "refused not_applied kafka_error=36".
std::string DetailAsText(const StatusDetail& detail) {
  std::string text = absl::StrCat(ToString(detail.reason), " ", ToString(detail.outcome));
  if (detail.kafka_error != 0) absl::StrAppend(&text, " kafka_error=", detail.kafka_error);
  if (const int64_t retry_ms = absl::ToInt64Milliseconds(detail.retry_after); retry_ms > 0) {
    absl::StrAppend(&text, " retry_after_ms=", std::min<int64_t>(retry_ms, UINT32_MAX));
  }
  if (!detail.leader.has_value()) return text;
  const auto word = [](absl::string_view name) {
    return absl::StrReplaceAll(absl::CEscape(name.substr(0, limits::kHostNameBytesMax)), {{" ", "\\040"}});
  };
  const LeaderHint& leader = *detail.leader;
  absl::StrAppend(&text, " leader=", leader.id.value(), " epoch=", leader.epoch.value(),
                  " listener=", word(leader.endpoint.listener), " host=", word(leader.endpoint.host),
                  " port=", leader.endpoint.port);
  return text;
}

bool ReadDetailField(absl::string_view field, StatusDetail* detail) {
  const std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(field, absl::MaxSplits('=', 1));
  const auto& [key, value] = parts;
  LeaderHint* const leader = detail->leader.has_value() ? &*detail->leader : nullptr;
  if (key == "listener") return leader != nullptr && absl::CUnescape(value, &leader->endpoint.listener);
  if (key == "host") return leader != nullptr && absl::CUnescape(value, &leader->endpoint.host);
  int64_t number = 0;
  if (!absl::SimpleAtoi(value, &number)) return false;
  if (key == "kafka_error") detail->kafka_error = static_cast<int16_t>(number);
  if (key == "retry_after_ms") detail->retry_after = absl::Milliseconds(number);
  if (key == "leader") detail->leader.emplace().id = NodeId(static_cast<int32_t>(number));
  if (key == "epoch" && leader != nullptr) leader->epoch = Epoch(static_cast<int32_t>(number));
  if (key == "port" && leader != nullptr) leader->endpoint.port = static_cast<uint16_t>(number);
  return true;
}

std::optional<StatusDetail> DetailFromText(absl::string_view text) {
  const auto take_word = [&text] {
    const absl::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    return word;
  };
  const auto row = std::ranges::find(kReasons, take_word(), &ReasonRow::name);
  if (row == kReasons.end()) return std::nullopt;
  StatusDetail detail;
  detail.reason = static_cast<Reason>(row - kReasons.begin());
  detail.outcome = take_word() == ToString(Outcome::kNotApplied) ? Outcome::kNotApplied : Outcome::kUnknown;
  while (!text.empty()) {
    if (!ReadDetailField(take_word(), &detail)) return std::nullopt;
  }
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
  SetStatusPayload(kDetailUrl, DetailAsText(detail), &status);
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
  return DetailFromText(std::string(*payload));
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
  if (status.GetPayload(kFinalHereUrl).has_value()) return false;
  const RetryCondition cure = RetryConditionOf(ReasonOf(status));
  return cure != RetryCondition::kNone && cure != RetryCondition::kNeverThisNode;
}

absl::string_view ToString(Reason reason) { return RowOf(reason).name; }

absl::string_view ToString(Outcome outcome) { return outcome == Outcome::kNotApplied ? "not_applied" : "unknown"; }

absl::string_view KafkaErrorName(int16_t kafka_error) {
  static constexpr std::pair<int16_t, absl::string_view> kNames[] = {
#define QUORATE_KAFKA_ERROR(constant, name) {kafka_errors::constant, name},
#include "base/kafka_errors.inc"
#include "quorate/kafka_errors.h"
#undef QUORATE_KAFKA_ERROR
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
  if (detail.has_value() && !status.ok()) SetStatusPayload(kDetailUrl, DetailAsText(*detail), &status);
  return status;
}

}  // namespace quorate
