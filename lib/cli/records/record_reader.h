// File: cli/records/record_reader.h
//
// Parses an input line of console-producer: a value and, with parse.key and parse.headers, also a key and headers.
//
//   h1:v1,h2:v2 <tab> key <tab> value
//
// The properties (--reader-property) and their meaning are those of Kafka's LineMessageReader.
//
// Pure functions.
#ifndef QUORATE_CLI_RECORDS_RECORD_READER_H_
#define QUORATE_CLI_RECORDS_RECORD_READER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/common/client_properties.h"

namespace quorate::cli {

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
  bool ignore_error = false;  // a line without a separator is a value as a whole
  std::string key_separator = "\t";
  std::string headers_delimiter = "\t";  // between the headers and what follows them
  std::string headers_separator = ",";
  std::string headers_key_separator = ":";
  std::optional<std::string> null_marker = {};  // a key, header or value with this text is null

  // Later properties win.
  absl::Status Set(const std::vector<ClientProperty>& properties);
  // `number` is the line number, from 1, for error messages.
  [[nodiscard]] absl::StatusOr<InputRecord> Read(const std::string& line, int64_t number) const;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_RECORDS_RECORD_READER_H_
