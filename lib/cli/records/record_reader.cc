#include "cli/records/record_reader.h"

#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/common/context.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

// The message is Kafka's, because scripts match it.
absl::Status Missing(absl::string_view what, int64_t number, absl::string_view line) {
  return Bad(absl::StrCat("No ", what, " found on line number ", number, ": '", line, "'"));
}

// Returns the part of `line` from `*at` up to `separator`, and moves `*at` past the separator.
absl::StatusOr<std::optional<std::string>> Take(const RecordReader& reader, const std::string& line, int64_t number,
                                                const std::string& separator, absl::string_view name, size_t* at) {
  const size_t end = line.find(separator, *at);
  if (end != std::string::npos) {
    const size_t begin = std::exchange(*at, end + separator.size());
    return line.substr(begin, end - begin);
  }
  if (reader.ignore_error) return std::nullopt;
  return Missing(name, number, line);
}

}  // namespace

absl::Status RecordReader::Set(const std::vector<ClientProperty>& properties) {
  const std::array<std::pair<absl::string_view, bool*>, 3> switches = {
      {{"parse.key", &parse_key}, {"parse.headers", &parse_headers}, {"ignore.error", &ignore_error}}};
  const std::array<std::pair<absl::string_view, std::string*>, 4> texts = {
      {{"key.separator", &key_separator},
       {"headers.delimiter", &headers_delimiter},
       {"headers.separator", &headers_separator},
       {"headers.key.separator", &headers_key_separator}}};
  for (const ClientProperty& property : properties) {
    bool known = false;
    for (const auto& [key, target] : switches) {
      if (property.key != key) continue;
      known = true;
      const std::string value = absl::AsciiStrToLower(absl::StripAsciiWhitespace(property.value));
      if (value != "true" && value != "false") {
        return Bad(absl::StrCat(property.where, ": ", key, " is '", property.value, "'; true and false are allowed"));
      }
      *target = value == "true";
    }
    for (const auto& [key, target] : texts) {
      if (property.key != key) continue;
      known = true;
      if (property.value.empty()) return Bad(absl::StrCat(property.where, ": ", key, " is empty"));
      *target = property.value;
    }
    if (property.key == "null.marker") {
      null_marker = property.value;
    } else if (!known) {
      return Bad(absl::StrCat(property.where, ": '", property.key,
                              "' isn't known; there are parse.key, key.separator, parse.headers, headers.delimiter, "
                              "headers.separator, headers.key.separator, null.marker and ignore.error"));
    }
  }
  if (headers_delimiter == headers_separator) return Bad("headers.delimiter and headers.separator may not be equal");
  if (headers_delimiter == headers_key_separator) {
    return Bad("headers.delimiter and headers.key.separator may not be equal");
  }
  if (headers_separator == headers_key_separator) {
    return Bad("headers.separator and headers.key.separator may not be equal");
  }
  return absl::OkStatus();
}

absl::StatusOr<InputRecord> RecordReader::Read(const std::string& line, int64_t number) const {
  const auto or_null = [this](std::string text) {
    return null_marker && text == *null_marker ? std::nullopt : std::optional<std::string>(std::move(text));
  };
  InputRecord record;
  size_t at = 0;
  if (parse_headers) {
    auto headers = Take(*this, line, number, headers_delimiter, "headers delimiter", &at);
    if (!headers.ok()) return headers.status();
    if (headers->has_value() && !(*headers)->empty() && or_null(**headers)) {
      for (const absl::string_view pair : absl::StrSplit(**headers, headers_separator)) {
        const size_t split = pair.find(headers_key_separator);
        if (split == absl::string_view::npos) {
          if (!ignore_error) return Missing("header key separator", number, pair);
          record.headers.push_back({std::string(pair), std::nullopt});
        } else {
          const absl::string_view value = pair.substr(split + headers_key_separator.size());
          record.headers.push_back({std::string(pair.substr(0, split)), or_null(std::string(value))});
        }
      }
    }
  }
  if (parse_key) {
    auto key = Take(*this, line, number, key_separator, "key separator", &at);
    if (!key.ok()) return key.status();
    if (key->has_value()) record.key = or_null(**std::move(key));
  }
  record.value = or_null(line.substr(at));
  return record;
}

}  // namespace quorate::cli
