#include "cli/common/partition_selection.h"

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/common/context.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

bool IsNumber(const Json& entry, const char* key, int64_t min, int64_t max) {
  const auto found = entry.find(key);
  if (found == entry.end() || !found->is_number_integer()) return false;
  // Check large values as unsigned first. get<int64_t> would turn 2^64 - 1 into -1, and an offset of -1 means "delete
  // all records".
  if (found->is_number_unsigned() && found->get<uint64_t>() > static_cast<uint64_t>(max)) return false;
  return found->get<int64_t>() >= min;
}

// Finds the first error in a JSON text, using the SAX interface of nlohmann::json. Passing a callback to Json::parse
// would be simpler, but parsing a list of objects would then take quadratic time.
class JsonChecker final : public nlohmann::json_sax<Json> {
 public:
  [[nodiscard]] const std::string& problem() const { return problem_; }

  bool null() override { return true; }
  bool boolean(bool /*value*/) override { return true; }
  bool number_integer(number_integer_t /*value*/) override { return true; }
  bool number_unsigned(number_unsigned_t /*value*/) override { return true; }
  bool number_float(number_float_t /*value*/, const string_t& /*text*/) override { return true; }
  bool string(string_t& /*value*/) override { return true; }
  bool binary(binary_t& /*value*/) override { return true; }
  bool start_object(size_t /*size*/) override { return Enter(); }
  bool end_object() override { return Leave(); }
  bool start_array(size_t /*size*/) override { return Enter(); }
  bool end_array() override { return Leave(); }
  // Refuse a repeated key, because the parser would silently keep its last value.
  bool key(string_t& name) override {
    return keys_.back().insert(name).second || Refuse(absl::StrCat("an object has the key '", name, "' twice"));
  }
  bool parse_error(size_t /*position*/, const std::string& /*token*/, const Json::exception& error) override {
    absl::string_view message = error.what();  // "[json.exception.parse_error.101] parse error at line 1, column 2: …"
    message.remove_prefix(std::min(message.find("] ") + 2, message.size()));
    return Refuse(std::string(absl::StripPrefix(message, "parse error at ")));
  }

 private:
  bool Enter() {
    constexpr size_t kDepthMax = 64;  // limits the stack depth, because JSON is copied and printed recursively
    keys_.emplace_back();
    return keys_.size() <= kDepthMax || Refuse(absl::StrCat("it is nested more than ", kDepthMax, " levels deep"));
  }
  bool Leave() {
    keys_.pop_back();
    return true;
  }
  bool Refuse(std::string problem) {
    problem_ = std::move(problem);
    return false;
  }

  std::vector<std::set<std::string>> keys_;  // the keys seen so far in each open object or list
  std::string problem_;
};

}  // namespace

absl::StatusOr<Json> ParseJson(const std::string& text) {
  if (const std::string problem = DescribeEncodingProblem(text); !problem.empty()) return Bad(problem);
  if (JsonChecker checker; !Json::sax_parse(text, &checker)) return Bad(checker.problem());
  return Json::parse(text, nullptr, /*allow_exceptions=*/false);
}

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
    return bad(absl::StrCat("has version ", JsonText(json["version"]), ", but only version 1 is supported"));
  }
  std::vector<PartitionEntry> entries;
  std::set<std::pair<std::string, int32_t>> seen;
  for (const Json& entry : json["partitions"]) {
    const bool good = entry.is_object() && entry.contains("topic") && entry["topic"].is_string() &&
                      IsNumber(entry, "partition", 0, INT32_MAX) &&
                      (!offsets || IsNumber(entry, "offset", -1, INT64_MAX));
    if (!good) {
      return bad(absl::StrCat("has the entry ", JsonText(entry), ", which needs a topic, a partition from 0 to ",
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
          absl::StrCat(option, ": '", part, "' isn't TOPIC, TOPIC:N, TOPIC:N-M (excluding M), TOPIC:N- or TOPIC:-M"));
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
