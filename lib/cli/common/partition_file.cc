#include "cli/common/partition_file.h"

#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/common/text_input.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

bool IsNumber(const Json& entry, const char* key, int64_t min, int64_t max) {
  const auto found = entry.find(key);
  return found != entry.end() && found->is_number_integer() && found->get<int64_t>() >= min &&
         found->get<int64_t>() <= max;
}

}  // namespace

absl::StatusOr<std::vector<PartitionEntry>> ParsePartitionFile(const std::string& text, const std::string& path,
                                                               bool offsets) {
  const std::string example =
      absl::StrCat(R"(; write {"partitions": [{"topic": "mail", "partition": 0)", offsets ? R"(, "offset": 7)" : "",
                   "}]", offsets ? R"(, "version": 1)" : "", "}");
  const auto bad = [&](absl::string_view why) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat(path, " ", why, example));
  };
  const Json json = Json::parse(DecodeText(text), nullptr, false);
  if (json.is_discarded()) return bad("isn't JSON");
  if (!json.is_object() || !json.contains("partitions") || !json["partitions"].is_array()) {
    return bad("has no list of partitions");
  }
  if (json.contains("version") && json["version"] != 1) {
    return bad(absl::StrCat("has version ", json["version"].dump(), ", and 1 is known"));
  }
  std::vector<PartitionEntry> entries;
  std::set<std::pair<std::string, int32_t>> seen;
  for (const Json& entry : json["partitions"]) {
    const bool good = entry.is_object() && entry.contains("topic") && entry["topic"].is_string() &&
                      IsNumber(entry, "partition", 0, INT32_MAX) &&
                      (!offsets || IsNumber(entry, "offset", -1, INT64_MAX));
    if (!good) return bad(absl::StrCat("has the entry ", entry.dump(-1, ' ', false, Json::error_handler_t::replace)));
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

}  // namespace quorate::cli
