#include "cli/records/record_text.h"

#include <array>
#include <charconv>
#include <cstring>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/context.h"
#include "quorate/status.h"
#include "quorate/text.h"
#include "quorate/types.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;
using Bytes = std::optional<absl::string_view>;

constexpr std::array<std::pair<absl::string_view, Deserializer>, 10> kDeserializers = {{
    {"String", Deserializer::kString},
    {"ByteArray", Deserializer::kString},
    {"Bytes", Deserializer::kString},
    {"Short", Deserializer::kShort},
    {"Integer", Deserializer::kInteger},
    {"Long", Deserializer::kLong},
    {"Float", Deserializer::kFloat},
    {"Double", Deserializer::kDouble},
    {"Boolean", Deserializer::kBoolean},
    {"UUID", Deserializer::kUuid},
}};

// Takes a class name such as "org.apache.kafka.common.serialization.LongDeserializer", with or without its package.
absl::Status SetDeserializer(const ClientProperty& property, Deserializer* target) {
  absl::string_view name = property.value;
  const size_t dot = name.rfind('.');
  if (dot != absl::string_view::npos) name.remove_prefix(dot + 1);
  absl::ConsumeSuffix(&name, "Deserializer");
  for (const auto& [known, deserializer] : kDeserializers) {
    if (!absl::EqualsIgnoreCase(name, known)) continue;
    *target = deserializer;
    return absl::OkStatus();
  }
  return Bad(absl::StrCat(property.where, ": '", property.value, "' isn't a supported deserializer; use one of ",
                          "String, ByteArray, Short, Integer, Long, Float, Double, Boolean and UUID"));
}

uint64_t BigEndian(absl::string_view bytes) {
  uint64_t number = 0;
  for (const char c : bytes) number = number << 8 | static_cast<uint8_t>(c);
  return number;
}

template <typename Float, typename Bits>
std::string FloatText(absl::string_view bytes) {
  const Bits bits = static_cast<Bits>(BigEndian(bytes));
  Float number;
  std::memcpy(&number, &bits, sizeof(number));
  // Like Java, std::to_chars gives the shortest text that parses back to the same number. The result differs from
  // Java's only in the use of exponent notation.
  std::array<char, 64> text;
  const auto end = std::to_chars(text.data(), text.data() + text.size(), number).ptr;
  const absl::string_view digits(text.data(), static_cast<size_t>(end - text.data()));
  return absl::StrCat(digits, digits.find_first_of(".en") == absl::string_view::npos ? ".0" : "");
}

// Formats `bytes` as the deserializer's type. Returns nullopt if their size doesn't fit that type.
std::optional<std::string> Text(Deserializer deserializer, absl::string_view bytes) {
  constexpr std::array<size_t, 8> kSizes = {0, 2, 4, 8, 4, 8, 1, 0};  // each Deserializer's input size; 0 means any
  const size_t size = kSizes[static_cast<size_t>(deserializer)];
  if (size != 0 && bytes.size() != size) return std::nullopt;
  switch (deserializer) {
    case Deserializer::kShort:
      return absl::StrCat(static_cast<int16_t>(BigEndian(bytes)));
    case Deserializer::kInteger:
      return absl::StrCat(static_cast<int32_t>(BigEndian(bytes)));
    case Deserializer::kLong:
      return absl::StrCat(static_cast<int64_t>(BigEndian(bytes)));
    case Deserializer::kFloat:
      return FloatText<float, uint32_t>(bytes);
    case Deserializer::kDouble:
      return FloatText<double, uint64_t>(bytes);
    case Deserializer::kBoolean:
      return bytes.front() == 0 ? "false" : "true";
    case Deserializer::kUuid:  // Kafka serializes a UUID as text
    case Deserializer::kString:
      break;
  }
  return std::string(bytes);
}

absl::Status Misfit(const OutputRecord& record, absl::string_view what, size_t size) {
  return Bad(absl::StrCat("the ", what, " of the record at offset ", record.offset, " of ", record.topic, "-",
                          record.partition, " has ", size, " bytes, which is the wrong size for its deserializer"));
}

void PutBytes(absl::string_view name, const std::optional<std::string>& bytes, Json* json) {
  const std::string key(name);
  if (!bytes) {
    (*json)[key] = nullptr;
    return;
  }
  if (IsUtf8(*bytes)) {
    (*json)[key] = *bytes;
  } else {
    (*json)[key + "Base64"] = absl::Base64Escape(*bytes);
  }
}

}  // namespace

absl::Status RecordFormat::Set(const std::vector<ClientProperty>& properties) {
  const std::array<std::pair<absl::string_view, bool*>, 7> switches = {{{"print.timestamp", &print_timestamp},
                                                                        {"print.partition", &print_partition},
                                                                        {"print.offset", &print_offset},
                                                                        {"print.epoch", &print_epoch},
                                                                        {"print.headers", &print_headers},
                                                                        {"print.key", &print_key},
                                                                        {"print.value", &print_value}}};
  const std::array<std::pair<absl::string_view, std::string*>, 4> texts = {{{"key.separator", &key_separator},
                                                                            {"line.separator", &line_separator},
                                                                            {"headers.separator", &headers_separator},
                                                                            {"null.literal", &null_literal}}};
  const std::array<std::pair<absl::string_view, Deserializer*>, 3> deserializers = {
      {{"key.deserializer", &key}, {"value.deserializer", &value}, {"headers.deserializer", &header}}};
  for (const ClientProperty& property : properties) {
    bool known = property.key == "print.delivery";  // ignored: it applies only to share groups
    for (const auto& [name, target] : switches) {
      if (property.key != name) continue;
      known = true;
      const std::string text = absl::AsciiStrToLower(absl::StripAsciiWhitespace(property.value));
      if (text != "true" && text != "false") {
        return Bad(absl::StrCat(property.where, ": ", name, " is '", property.value, "'; it must be true or false"));
      }
      *target = text == "true";
    }
    for (const auto& [name, target] : texts) {
      if (property.key != name) continue;
      known = true;
      *target = property.value;
    }
    for (const auto& [name, target] : deserializers) {
      if (property.key != name) continue;
      known = true;
      if (absl::Status set = SetDeserializer(property, target); !set.ok()) return set;
    }
    if (!known) {
      return Bad(absl::StrCat(property.where, ": '", property.key,
                              "' isn't known; the known keys are print.timestamp, ",
                              "print.partition, print.offset, print.epoch, print.headers, print.key, print.value, "
                              "key.separator, line.separator, headers.separator, null.literal, key.deserializer, "
                              "value.deserializer and headers.deserializer"));
    }
  }
  return absl::OkStatus();
}

absl::Status AppendRecord(const RecordFormat& format, const OutputRecord& record, std::string* out) {
  std::string line;
  const auto add = [&](absl::string_view text) { absl::StrAppend(&line, text, format.key_separator); };
  const auto text_of = [&](Deserializer deserializer, const Bytes& bytes) {
    return bytes ? Text(deserializer, *bytes) : std::optional<std::string>(format.null_literal);
  };
  if (format.print_timestamp) {
    constexpr std::array<absl::string_view, 3> kNames = {"NO_TIMESTAMP", "CreateTime:", "LogAppendTime:"};
    const absl::string_view name = kNames[static_cast<size_t>(record.time)];
    add(record.time == OutputRecord::Time::kNone ? std::string(name) : absl::StrCat(name, record.timestamp));
  }
  if (format.print_partition) add(absl::StrCat("Partition:", record.partition));
  if (format.print_offset) add(absl::StrCat("Offset:", record.offset));
  if (format.print_epoch) add("Epoch:NOT_PRESENT");  // librdkafka 2.0 doesn't report the leader epoch
  if (format.print_headers) {
    std::string headers;
    for (const auto& [name, value] : record.headers) {
      const std::optional<std::string> text = text_of(format.header, value);
      if (!text) return Misfit(record, "header", value->size());
      absl::StrAppend(&headers, headers.empty() ? "" : format.headers_separator, name, ":", *text);
    }
    add(record.headers.empty() ? "NO_HEADERS" : headers);
  }
  if (format.print_key) {
    const std::optional<std::string> text = text_of(format.key, record.key);
    if (!text) return Misfit(record, "key", record.key->size());
    add(*text);
  }
  if (format.print_value) {
    const std::optional<std::string> text = text_of(format.value, record.value);
    if (!text) return Misfit(record, "value", record.value->size());
    line += *text;
  } else if (!line.empty()) {
    line.resize(line.size() - format.key_separator.size());
  } else {
    return absl::OkStatus();
  }
  absl::StrAppend(out, line, format.line_separator);
  return absl::OkStatus();
}

absl::Status AppendRecordAsJson(const RecordFormat& format, const OutputRecord& record, std::string* out) {
  Json json{{"topic", std::string(record.topic)}, {"partition", record.partition}, {"offset", record.offset}};
  if (record.time != OutputRecord::Time::kNone) {
    json["timestamp"] = record.timestamp;
    json["timestampType"] = record.time == OutputRecord::Time::kCreate ? "CreateTime" : "LogAppendTime";
  }
  Json headers = Json::array();
  for (const auto& [name, value] : record.headers) {
    Json header{{"key", std::string(name)}};
    const auto text = value ? Text(format.header, *value) : std::nullopt;
    if (value && !text) return Misfit(record, "header", value->size());
    PutBytes("value", text, &header);
    headers.push_back(std::move(header));
  }
  if (!headers.empty()) json["headers"] = std::move(headers);
  const auto key = record.key ? Text(format.key, *record.key) : std::nullopt;
  if (record.key && !key) return Misfit(record, "key", record.key->size());
  const auto value = record.value ? Text(format.value, *record.value) : std::nullopt;
  if (record.value && !value) return Misfit(record, "value", record.value->size());
  PutBytes("key", key, &json);
  PutBytes("value", value, &json);
  absl::StrAppend(out, JsonText(json), "\n");
  return absl::OkStatus();
}

// ---- Reading --------------------------------------------------------------------------------------------------------

namespace {

// The error has the same wording as in Kafka's tool, because scripts search for it.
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
        return Bad(absl::StrCat(property.where, ": ", key, " is '", property.value, "'; it must be true or false"));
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
      return Bad(
          absl::StrCat(property.where, ": '", property.key,
                       "' isn't known; the known keys are parse.key, key.separator, parse.headers, headers.delimiter, "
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
