// File: wire/records.h
//
// The records inside a batch, once they are decompressed (wire/compression.h).
//
//   RecordReader reader(batch->records());
//   while (std::optional<RecordView> record = reader.Next()) …
//   if (!reader.ok()) …  // a malformed record
//
// Not thread-safe.
#ifndef QUORATE_WIRE_RECORDS_H_
#define QUORATE_WIRE_RECORDS_H_

#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "wire/reader.h"

namespace quorate::wire {

// Points into the batch.
struct RecordView {
  int64_t timestamp_delta = 0;  // to the batch's base_timestamp
  int32_t offset_delta = 0;     // to its base_offset
  std::optional<absl::string_view> key;
  std::optional<absl::string_view> value;
  int32_t headers_count = 0;
  absl::string_view headers;  // for HeaderReader
};

class RecordReader {
 public:
  explicit RecordReader(absl::string_view records) : in_(records) {}

  // None at the end, and if the next record is truncated or inconsistent.
  std::optional<RecordView> Next();
  [[nodiscard]] bool ok() const { return in_.ok(); }
  [[nodiscard]] absl::string_view rest() const { return in_.rest(); }

 private:
  Reader in_;
};

struct HeaderView {
  absl::string_view key;
  std::optional<absl::string_view> value;
};

class HeaderReader {
 public:
  explicit HeaderReader(const RecordView& record) : in_(record.headers), left_(record.headers_count) {}
  std::optional<HeaderView> Next();
  [[nodiscard]] bool ok() const { return in_.ok(); }

 private:
  friend class RecordReader;
  Reader in_;
  int32_t left_;
};

}  // namespace quorate::wire

#endif  // QUORATE_WIRE_RECORDS_H_
