#include "config/key_fields.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace quorate::config {
namespace {

absl::Duration UnitOf(const Key& key) {
  if (absl::EndsWith(key.name, ".seconds")) return absl::Seconds(1);
  if (absl::EndsWith(key.name, ".minutes")) return absl::Minutes(1);
  return absl::Milliseconds(1);
}

std::vector<absl::string_view> ChoicesOf(const Key& key) { return absl::StrSplit(key.allowed, ", "); }

}  // namespace

void StoreValue(const Key& key, absl::string_view text, int64_t* value) {
  if (key.type == KeyType::kString) {
    const std::vector<absl::string_view> choices = ChoicesOf(key);
    *value = std::find(choices.begin(), choices.end(), absl::StripAsciiWhitespace(text)) - choices.begin();
  } else {
    *value = ParseNumber(key, text).value_or(0);
  }
}

void StoreValue(const Key& key, absl::string_view text, double* value) { *value = ParseDouble(key, text).value_or(0); }

void StoreValue(const Key& key, absl::string_view text, absl::Duration* value) {
  const int64_t number = ParseNumber(key, text).value_or(0);
  *value = number < 0 ? absl::InfiniteDuration() : number * UnitOf(key);
}

void StoreValue(const Key&, absl::string_view text, std::string* value) {
  *value = std::string(absl::StripAsciiWhitespace(text));
}

void StoreValue(const Key& key, absl::string_view text, std::vector<std::string>* value) {
  *value = ParseList(key, text).value_or(std::vector<std::string>());
}

std::string FormatValue(const Key& key, int64_t value) {
  if (key.type == KeyType::kBoolean) return value != 0 ? "true" : "false";
  if (key.type == KeyType::kString) {
    const std::vector<absl::string_view> choices = ChoicesOf(key);
    if (const auto index = static_cast<size_t>(value); index < choices.size()) return std::string(choices[index]);
  }
  return absl::StrCat(value);
}

std::string FormatValue(const Key&, double value) { return absl::StrCat(value); }

std::string FormatValue(const Key& key, absl::Duration value) {
  return absl::StrCat(value == absl::InfiniteDuration() ? -1 : value / UnitOf(key));
}

std::string FormatValue(const Key&, const std::string& value) { return value; }

std::string FormatValue(const Key&, const std::vector<std::string>& value) { return absl::StrJoin(value, ","); }

}  // namespace quorate::config
