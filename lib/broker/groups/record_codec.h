// File: broker/groups/record_codec.h
//
// Helpers for the .cc files that encode or decode records of __consumer_offsets. Each struct has a Describe function
// that lists its fields, and the encoder and the decoder both use that list. Kafka's messages work the same way
// (wire/describe.h). For example:
//
//   void Describe(wire::Fields& f, GroupKey& m) { f("group", m.group); }
//   std::string key = EncodeKey(RecordType::kGroup, GroupKey{id});
//
// A key begins with the record type, which alone determines the fields that follow. A value begins with a version
// number, followed by the value's fields. Keys have no tagged fields. Values have tagged fields only in "flexible"
// versions (KIP-482).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_RECORD_CODEC_H_
#define QUORATE_BROKER_GROUPS_RECORD_CODEC_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "broker/groups/records.h"
#include "wire/codec.h"

namespace quorate::groups {

// The known versions of a value's format. DecodeValue accepts versions 0 to `max`.
struct ValueVersions {
  int16_t max = 0;
  int16_t flexible_since = 0;
};

template <typename Struct>
std::string EncodeKey(RecordType type, const Struct& fields) {
  wire::Writer out;
  out.Int(static_cast<int16_t>(type));
  wire::WriteFields(wire::ValueOf(fields), 0, false, &out);
  return std::string(out.own());
}

template <typename Struct>
std::string EncodeValue(const Struct& fields, int16_t version, ValueVersions known) {
  wire::Writer out;
  out.Int(version);
  wire::WriteFields(wire::ValueOf(fields), version, version >= known.flexible_since, &out);
  return std::string(out.own());
}

template <typename Struct>
absl::StatusOr<Struct> DecodeKey(absl::string_view key) {
  wire::Reader in(key);
  const auto type = in.Int<int16_t>();
  Struct fields;
  wire::ReadFields(wire::ValueOf(fields), 0, false, &in);
  if (in.ok()) return fields;
  return absl::DataLossError(absl::StrCat("a key of type ", type, " in __consumer_offsets is truncated"));
}

template <typename Struct>
absl::StatusOr<Struct> DecodeValue(absl::string_view value, ValueVersions known) {
  wire::Reader in(value);
  const auto version = in.Int<int16_t>();
  if (in.ok() && (version < 0 || version > known.max)) {
    return absl::DataLossError(absl::StrCat("a value in __consumer_offsets has version ", version,
                                            "; the supported versions are 0 to ", known.max));
  }
  Struct fields;
  const char* const failed = wire::ReadFields(wire::ValueOf(fields), version, version >= known.flexible_since, &in);
  if (in.ok()) return fields;
  return absl::DataLossError(
      absl::StrCat("a value of version ", version, " in __consumer_offsets is truncated in the field ", failed));
}

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_RECORD_CODEC_H_
