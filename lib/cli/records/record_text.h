// File: cli/records/record_text.h
//
// Converts between records and lines of text. console-consumer prints such lines, and console-producer reads them.
#ifndef QUORATE_CLI_RECORDS_RECORD_TEXT_H_
#define QUORATE_CLI_RECORDS_RECORD_TEXT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "cli/common/client_properties.h"

namespace quorate::cli {

// ---- Printing -------------------------------------------------------------------------------------------------------
//
// console-consumer prints each record either as text or as one line of JSON. The text has the format of Kafka's
// DefaultMessageFormatter, and --formatter-property takes the same properties. By default, the bytes of a value are
// printed unchanged.
//
//   CreateTime:1797983934116 <tab> Partition:0 <tab> Offset:7 <tab> h1:v1,h2:v2 <tab> key <tab> value
//
// The functions keep no state and have no side effects.

// A record to print. Its string_views point into the Kafka client's memory.
struct OutputRecord {
  enum class Time { kNone, kCreate, kLogAppend };
  absl::string_view topic = {};
  int32_t partition = 0;
  int64_t offset = 0;
  Time time = Time::kNone;
  int64_t timestamp = -1;
  std::vector<std::pair<absl::string_view, std::optional<absl::string_view>>> headers = {};
  std::optional<absl::string_view> key = {};
  std::optional<absl::string_view> value = {};
};

// The supported Kafka deserializers. Each one turns bytes into printable text.
enum class Deserializer { kString, kShort, kInteger, kLong, kFloat, kDouble, kBoolean, kUuid };

struct RecordFormat {
  bool print_timestamp = false;
  bool print_partition = false;
  bool print_offset = false;
  bool print_epoch = false;
  bool print_headers = false;
  bool print_key = false;
  bool print_value = true;
  std::string key_separator = "\t";
  std::string line_separator = "\n";
  std::string headers_separator = ",";
  std::string null_literal = "null";
  Deserializer key = Deserializer::kString;
  Deserializer value = Deserializer::kString;
  Deserializer header = Deserializer::kString;

  // Applies the formatter properties. If a property appears several times, the last value wins.
  absl::Status Set(const std::vector<ClientProperty>& properties);
};

// Appends the record's text to `out`. If a key, value or header has the wrong size for its deserializer, appends
// nothing and returns an error that names the record.
absl::Status AppendRecord(const RecordFormat& format, const OutputRecord& record, std::string* out);

// Appends one line of JSON with all fields. A key or value that isn't UTF-8 goes into keyBase64 or valueBase64.
absl::Status AppendRecordAsJson(const RecordFormat& format, const OutputRecord& record, std::string* out);

// ---- Reading --------------------------------------------------------------------------------------------------------
//
// Parses an input line of console-producer. A line holds a value. With parse.key it also holds a key, and with
// parse.headers it also holds headers.
//
//   h1:v1,h2:v2 <tab> key <tab> value
//
// The properties (--reader-property) and their meaning are those of Kafka's LineMessageReader.
//
// The functions keep no state and have no side effects.

struct RecordHeader {
  std::string key = {};
  std::optional<std::string> value = {};
};

struct InputRecord {
  std::optional<std::string> key = {};
  std::optional<std::string> value = {};
  std::vector<RecordHeader> headers = {};
};

struct RecordReader {
  bool parse_key = false;
  bool parse_headers = false;
  bool ignore_error = false;  // if a line lacks a separator, treat the line as the value instead of failing
  std::string key_separator = "\t";
  std::string headers_delimiter = "\t";  // separates the last header from the rest of the line
  std::string headers_separator = ",";
  std::string headers_key_separator = ":";
  std::optional<std::string> null_marker = {};  // a key, header or value that equals this text is sent as null

  // Applies the reader properties. If a property appears several times, the last value wins.
  absl::Status Set(const std::vector<ClientProperty>& properties);
  // Parses one line. `number` is the line number for error messages, counted from 1.
  [[nodiscard]] absl::StatusOr<InputRecord> Read(const std::string& line, int64_t number) const;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_RECORDS_RECORD_TEXT_H_
