#include "cli/common/partitions.h"

#include <algorithm>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/context.h"
#include "cli/common/text_input.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

bool IsNumber(const Json& entry, const char* key, int64_t min, int64_t max) {
  const auto found = entry.find(key);
  if (found == entry.end() || !found->is_number_integer()) return false;
  // get<int64_t> would turn 2^64 - 1 into -1, which stands for all records.
  if (found->is_number_unsigned() && found->get<uint64_t>() > static_cast<uint64_t>(max)) return false;
  return found->get<int64_t>() >= min;
}

// The error has the line, the column and the cause.
absl::StatusOr<Json> ParseJson(const std::string& text) {
  constexpr int kDepthMax = 64;               // deeper values are dropped, because copying and printing recurse
  std::map<int, std::set<std::string>> keys;  // of the open object at each depth
  std::optional<std::string> repeated;        // the parser would silently keep the last value
  const auto keeps = [&](int depth, Json::parse_event_t event, const Json& value) {
    if (depth >= kDepthMax) return false;
    if (event == Json::parse_event_t::object_start) keys[depth + 1].clear();
    if (event == Json::parse_event_t::key && !keys[depth].insert(value.get<std::string>()).second)
      repeated = value.get<std::string>();
    return true;
  };
  // The parser reports a position only in its exceptions, which end here.
  try {
    Json json = Json::parse(DecodeText(text), keeps);
    if (repeated) return Bad(absl::StrCat("an object has the key '", *repeated, "' twice"));
    return json;
  } catch (const Json::exception& error) {
    absl::string_view message = error.what();  // "[json.exception.parse_error.101] parse error at line 1, column 2: …"
    message.remove_prefix(std::min(message.find("] ") + 2, message.size()));
    return Bad(absl::StripPrefix(message, "parse error at "));
  }
}

std::string ShownJson(const Json& value) { return value.dump(-1, ' ', false, Json::error_handler_t::replace); }

}  // namespace

absl::StatusOr<std::vector<PartitionEntry>> ParsePartitionFile(const std::string& text, const std::string& path,
                                                               bool offsets) {
  const std::string example =
      absl::StrCat(R"(; write {"partitions": [{"topic": "mail", "partition": 0)", offsets ? R"(, "offset": 7)" : "",
                   "}]", offsets ? R"(, "version": 1)" : "", "}");
  const auto bad = [&](absl::string_view why) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat(path, " ", why, example));
  };
  const absl::StatusOr<Json> parsed = ParseJson(text);
  if (!parsed.ok()) return bad(absl::StrCat("isn't JSON: ", parsed.status().message()));
  const Json& json = *parsed;
  if (!json.is_object() || !json.contains("partitions") || !json["partitions"].is_array()) {
    return bad("has no list of partitions");
  }
  if (json.contains("version") && json["version"] != 1) {
    return bad(absl::StrCat("has version ", ShownJson(json["version"]), ", and 1 is known"));
  }
  std::vector<PartitionEntry> entries;
  std::set<std::pair<std::string, int32_t>> seen;
  for (const Json& entry : json["partitions"]) {
    const bool good = entry.is_object() && entry.contains("topic") && entry["topic"].is_string() &&
                      IsNumber(entry, "partition", 0, INT32_MAX) &&
                      (!offsets || IsNumber(entry, "offset", -1, INT64_MAX));
    if (!good) {
      return bad(absl::StrCat("has the entry ", ShownJson(entry), ", which needs a topic, a partition from 0 to ",
                              INT32_MAX, offsets ? absl::StrCat(", and an offset from -1 to ", INT64_MAX) : ""));
    }
    PartitionEntry& added = entries.emplace_back();
    added.topic = entry["topic"].get<std::string>();
    added.partition = entry["partition"].get<int32_t>();
    if (offsets) added.offset = entry["offset"].get<int64_t>();
    if (!seen.emplace(added.topic, added.partition).second) {
      return bad(absl::StrCat("has ", added.topic, "-", added.partition, " twice"));
    }
  }
  if (entries.empty()) return bad("names no partition");
  return entries;
}

namespace {

bool ParseId(absl::string_view text, int32_t* id) { return absl::SimpleAtoi(text, id) && *id >= 0; }

}  // namespace

absl::StatusOr<std::vector<PartitionRange>> ParseTopicPartitions(const std::string& text, const std::string& option) {
  std::vector<PartitionRange> ranges;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    PartitionRange range;
    const size_t colon = part.find(':');
    range.topics = std::string(part.substr(0, colon));
    const absl::string_view which = colon == absl::string_view::npos ? "" : part.substr(colon + 1);
    const size_t dash = which.find('-');
    bool good = true;
    if (which.empty()) {
      // all partitions
    } else if (dash == absl::string_view::npos) {
      good = ParseId(which, &range.first) && range.first < std::numeric_limits<int32_t>::max();
      if (good) range.end = range.first + 1;
    } else {
      const absl::string_view first = which.substr(0, dash), end = which.substr(dash + 1);
      good = (first.empty() || ParseId(first, &range.first)) && (end.empty() || ParseId(end, &range.end)) &&
             !(first.empty() && end.empty());
    }
    if (!good) {
      return Bad(
          absl::StrCat(option, ": '", part, "' isn't TOPIC, TOPIC:N, TOPIC:N-M (without M), TOPIC:N- or TOPIC:-M"));
    }
    ranges.push_back(std::move(range));
  }
  if (ranges.empty()) return Bad(absl::StrCat(option, " names no partition"));
  return ranges;
}

absl::StatusOr<std::vector<PartitionRange>> ParsePartitions(const std::string& topics, const std::string& text,
                                                            const std::string& option) {
  std::vector<PartitionRange> ranges;
  for (absl::string_view part : absl::StrSplit(text, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    int32_t id = 0;
    if (!ParseId(part, &id) || id == std::numeric_limits<int32_t>::max()) {
      return Bad(
          absl::StrCat(option, " expects a comma separated list of numeric partition ids, but received: ", text));
    }
    ranges.push_back({topics, id, id + 1});
  }
  if (ranges.empty()) ranges.push_back({topics});
  return ranges;
}

}  // namespace quorate::cli
