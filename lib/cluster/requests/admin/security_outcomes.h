// File: cluster/requests/admin/security_outcomes.h
//
// The parts that the codecs of ACLs, SCRAM users and client quotas share.
//
// Only for .cc files, because this header includes protobuf. The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_ADMIN_SECURITY_OUTCOMES_H_
#define QUORATE_CLUSTER_REQUESTS_ADMIN_SECURITY_OUTCOMES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "cluster/requests/admin_wire.h"
#include "cluster/requests/strict_parse.h"
#include "quorate/limits.h"
#include "quorate/v1/admin.pb.h"

namespace quorate::requests {

// Kafka's enum codes have eight bits. A plain cast could turn a larger number into a valid code, so a number out of
// range becomes the invalid code 0.
template <typename Enum>
Enum EnumFromWire(int32_t number) {
  return static_cast<Enum>(number >= 0 && number <= INT8_MAX ? number : 0);
}

template <typename Message>
absl::Status ParseChanges(absl::string_view bytes, Message* message, int (Message::*count)() const, bool* forwarded) {
  if (absl::Status parsed = ParseStrictly(bytes, message); !parsed.ok()) return parsed;
  *forwarded = message->forwarded();
  const auto changes = static_cast<size_t>((message->*count)());
  if (changes <= limits::kRecordsPerOperationMax) return absl::OkStatus();
  return Invalid(
      absl::StrCat("one request may have at most ", limits::kRecordsPerOperationMax, " changes, not ", changes));
}

inline v1::SecurityOutcome* AddOutcome(const absl::Status& status, v1::SecurityOutcomes* out) {
  v1::SecurityOutcome* outcome = out->add_outcomes();
  if (!status.ok()) ToWire(status, outcome->mutable_error());
  return outcome;
}

inline absl::Status StatusOfOutcome(const v1::SecurityOutcome& in) {
  return in.has_error() ? FromWire(in.error()) : absl::OkStatus();
}

inline std::string EncodeStatuses(const std::vector<absl::Status>& results) {
  v1::SecurityOutcomes out;
  for (const absl::Status& status : results) AddOutcome(status, &out);
  return out.SerializeAsString();
}

template <typename Response>
absl::StatusOr<Response> DecodeStatuses(absl::string_view bytes) {
  v1::SecurityOutcomes in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  Response response;
  for (const v1::SecurityOutcome& outcome : in.outcomes()) response.results.push_back(StatusOfOutcome(outcome));
  return response;
}

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_ADMIN_SECURITY_OUTCOMES_H_
