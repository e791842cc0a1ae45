#include "config/properties_reader.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/utf8.h"
#include "config/kafka_keys.h"
#include "config/key_spelling.h"
#include "config/options_check.h"
#include "config/providers.h"
#include "quorate/status.h"

namespace quorate::config {
namespace {

bool HasOpenPemBlock(absl::string_view value) {
  const size_t begin = value.rfind("-----BEGIN");
  return begin != absl::string_view::npos && !absl::StrContains(value.substr(begin), "-----END");
}

// Guesses whether a line is a real setting or a stray password. If a line break slips in before a password, the
// password stands on a line of its own, and the parser takes it for a key. A real key usually contains dots and is
// followed by a value. A stray password rarely has dots or a value.
bool LooksLikeKey(const Property& property) {
  const auto is_usual = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_'; };
  return std::ranges::all_of(property.key, is_usual) &&
         std::ranges::count(property.key, '.') >= (property.value.empty() ? 3 : 1);
}

// Renames the keys whose listener prefix has dots in place of the name's underscores or dashes.
void RespellListenerKeys(std::map<std::string, Property>* properties) {
  std::set<std::string> listeners = {"sasl_plaintext", "sasl_ssl"};
  for (const char* const key : {"listeners", "controller.listener.names", "listener.security.protocol.map"}) {
    const auto list = properties->find(key);
    if (list == properties->end()) continue;
    for (const absl::string_view item : absl::StrSplit(list->second.value, ',', absl::SkipWhitespace())) {
      listeners.insert(absl::AsciiStrToLower(absl::StripAsciiWhitespace(item.substr(0, item.find(':')))));
    }
  }
  for (const auto& [key, property] : std::map<std::string, Property>(*properties)) {
    const std::string respelt = WithListenerName(key, listeners);
    // If both spellings are set, the exact one wins, unless the other overrides the file.
    const auto exact = properties->find(respelt);
    if (exact != properties->end() && (exact->second.line == 0 || property.line > 0)) continue;
    properties->erase(key);
    (*properties)[respelt] = {respelt, property.value, property.line};
  }
}

}  // namespace

std::string Shown(absl::string_view value) {
  constexpr size_t kBytesMax = 200;
  return absl::StrCat(ReadableText(value.substr(0, kBytesMax)), value.size() > kBytesMax ? "…" : "");
}

bool PropertiesReader::Load(absl::string_view text, const std::vector<std::pair<std::string, std::string>>& overrides) {
  ParsedProperties parsed = ParseProperties(text);
  for (const PropertyProblem& problem : parsed.problems) AddProblem(problem.line, problem.message);
  if (parsed.properties.empty() && !parsed.problems.empty()) return false;
  const auto hides_restriction = [this](const Property& property) {
    const std::string meant = HiddenRestriction(property.key, property.value);
    if (meant.empty()) return false;
    AddProblem(property.line, absl::StrCat("the key '", meant,
                                           "' restricts access, but isn't read: begin the line with exactly that key, "
                                           "without 'export', quotes or invisible characters"));
    return true;
  };
  bool in_pem = false;
  bool follows_secret = false;
  bool lacks_secret = false;  // the previous key has no value, so the current line may be its missing value
  for (Property& property : parsed.properties) {
    // A multi-line PEM value needs a backslash at the end of each line. Without the backslashes, the parser takes each
    // PEM line for a configuration key. The warning about that unknown key would quote the line, which may be secret.
    // So skip the PEM lines. They follow "-----BEGIN" and, unlike real keys, contain no dot.
    const bool was_in_pem = in_pem;
    const bool is_pem_line = (in_pem && !absl::StrContains(property.key, '.')) || property.key == "-----BEGIN";
    in_pem = is_pem_line ? property.key != "-----END" : HasOpenPemBlock(property.value);
    if (in_pem && !was_in_pem) Warn(property.line, "PEM text continues on the next line only after a backslash");
    if (is_pem_line || hides_restriction(property)) continue;
    const bool is_unnamed =
        follows_secret && (lacks_secret || !LooksLikeKey(property)) && Judge(property.key, property.value).foreign;
    if (is_unnamed) unnamed_keys_.insert(property.key);
    follows_secret = is_unnamed || IsSecretKey(property.key);
    lacks_secret = !is_unnamed && property.value.empty();
    auto [it, is_new] = properties_.emplace(property.key, property);
    if (is_new) continue;
    Warn(property.line,
         absl::StrCat(unnamed_keys_.contains(property.key) ? "this key" : Shown(property.key),
                      " is set a second time (first in line ", it->second.line, "): the later value is used"));
    it->second = std::move(property);
  }
  for (const auto& [key, value] : overrides) {
    if (!hides_restriction({key, value, 0})) properties_[key] = Property{key, value, 0};
  }
  RespellListenerKeys(&properties_);
  ResolveProviders();
  return true;
}

void PropertiesReader::ResolveProviders() {
  std::map<std::string, std::string> written;
  for (const auto& [key, property] : properties_) written[key] = property.value;
  for (auto& [key, property] : properties_) {
    if (IsProviderKey(key)) used_keys_.insert(key);
    if (IsProviderKey(key) || !absl::StrContains(property.value, "${")) continue;
    absl::StatusOr<std::string> resolved = ResolveReferences(written, key);
    if (resolved.ok()) {
      unresolved_[key] = std::exchange(property.value, *std::move(resolved));
    } else if (FindKey(Resource::kBroker, key) != nullptr || key == "super.users" || absl::StartsWith(key, "ssl.") ||
               absl::StartsWith(key, "listener.name.") || absl::StartsWith(key, "sasl.oauthbearer.")) {
      // An unresolved reference is an error only in a key that quorate reads. Other keys, such as a plugin's, may refer
      // to a provider that exists only in Java.
      Refuse(property, resolved.status().message());
    }
  }
}

std::string PropertiesReader::Assignment(const Property& property) const {
  // A URL may hold a password, or a key in its query.
  if (IsSecretKey(property.key) || absl::EndsWith(property.key, ".endpoint.url")) return Shown(property.key);
  const auto written = unresolved_.find(property.key);
  return absl::StrCat(Shown(property.key), "=", Shown(written == unresolved_.end() ? property.value : written->second));
}

const Property* PropertiesReader::Use(const std::string& key) {
  const Property* const property = Find(key);
  if (property != nullptr) used_keys_.insert(key);
  return property;
}

const Property* PropertiesReader::Find(const std::string& key) {
  const auto it = properties_.find(key);
  return it == properties_.end() ? nullptr : &it->second;
}

Values PropertiesReader::Known() const {
  Values known;
  for (const auto& [name, property] : properties_) {
    if (FindKey(Resource::kBroker, name) != nullptr) known[name] = property.value;
  }
  return known;
}

void PropertiesReader::Integer(const std::string& key, absl::FunctionRef<void(int64_t)> set) {
  const Property* property = Find(key);
  if (property == nullptr) return;
  const Key& row = *FindKey(Resource::kBroker, key);
  if (absl::StatusOr<int64_t> value = ParseNumber(row, property->value); value.ok()) {
    set(*value);
  } else {
    Refuse(*property, absl::StrCat("must be ", RightValues(row)));
  }
}

void PropertiesReader::Text(const std::string& key, std::string* out) {
  if (const Property* property = Find(key)) *out = std::string(absl::StripAsciiWhitespace(property->value));
}

void PropertiesReader::Into(const Field& field) {
  const Property* property = Find(std::string(field.key));
  if (property == nullptr || SetField(field, property->value).ok()) return;
  Refuse(*property, absl::StrCat("must be ", RightValues(*FindKey(Resource::kBroker, field.key))));
}

void PropertiesReader::List(const std::string& key, absl::FunctionRef<void(const Property&, absl::string_view)> each) {
  const Property* property = Find(key);
  if (property == nullptr || absl::StripAsciiWhitespace(property->value).empty()) return;
  for (absl::string_view part : absl::StrSplit(property->value, ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) {
      Refuse(*property, "has an empty piece between its commas");
    } else {
      each(*property, part);
    }
  }
}

void PropertiesReader::Refuse(const Property& property, absl::string_view what) {
  bad_keys_.insert(property.key);
  AddProblem(property.line, absl::StrCat(Assignment(property), ": ", what));
}

void PropertiesReader::Refuse(const OptionProblem& problem) {
  if (bad_keys_.count(problem.key) > 0) return;
  for (const std::string& key : problem.also_about) {
    if (bad_keys_.count(key) > 0) return;
  }
  if (const Property* property = Find(problem.key)) {
    AddProblem(property->line, absl::StrCat(Assignment(*property), ": ", problem.message));
  } else {
    AddProblem(0, absl::StrCat(problem.key, " (not set): ", problem.message));
  }
}

void PropertiesReader::Warn(const OptionProblem& problem) {
  const Property* property = Find(problem.key);
  Warn(property == nullptr ? 0 : property->line, absl::StrCat(problem.key, " ", problem.message));
}

void PropertiesReader::JudgeTheRest() {
  std::vector<const Property*> by_line;
  for (const auto& [key, property] : properties_) {
    if (bad_keys_.count(key) == 0 && !used_keys_.contains(key)) by_line.push_back(&property);
  }
  std::stable_sort(by_line.begin(), by_line.end(), [](auto* a, auto* b) { return a->line < b->line; });
  std::vector<const Property*> foreign;
  for (const Property* property : by_line) {
    if (const Key* idle = FindIdleKey(property->key); idle != nullptr && !CheckValue(*idle, property->value).ok()) {
      Refuse(*property, absl::StrCat("must be ", RightValues(*idle)));
      continue;
    }
    const KeyVerdict verdict = Judge(property->key, property->value);
    if (verdict.foreign && unnamed_keys_.contains(property->key)) {
      Warn(property->line, "this line has no effect. If it belongs to the secret above it, a backslash is missing");
    } else if (verdict.foreign) {
      foreign.push_back(property);
    }
    if (verdict.remark.empty()) continue;
    const std::string text = absl::StrCat("the key '", Shown(property->key), "' ", verdict.remark);
    if (verdict.tolerated) {
      Warn(property->line, text);
    } else {
      AddProblem(property->line, text);
    }
  }
  if (!foreign.empty()) WarnOfForeign(foreign);
}

// Writes a single warning that lists the ignored keys, because some files have dozens of them.
void PropertiesReader::WarnOfForeign(const std::vector<const Property*>& foreign) {
  constexpr size_t kNamedMax = 30;
  if (foreign.size() == 1) {
    return Warn(foreign[0]->line, absl::StrCat("the key '", Shown(foreign[0]->key), "' has no effect here"));
  }
  std::string names;
  for (size_t i = 0; i < std::min(foreign.size(), kNamedMax); ++i) {
    absl::StrAppend(&names, i == 0 ? "" : ", ", Shown(foreign[i]->key));
    if (foreign[i]->line > 0) absl::StrAppend(&names, " (line ", foreign[i]->line, ")");
  }
  if (foreign.size() > kNamedMax) absl::StrAppend(&names, " and ", foreign.size() - kNamedMax, " more");
  Warn(0, absl::StrCat(foreign.size(), " keys have no effect here: ", names));
}

absl::Status PropertiesReader::Verdict() {
  if (problems_.empty()) return absl::OkStatus();
  std::stable_sort(problems_.begin(), problems_.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  std::vector<std::string> lines;
  for (const auto& [line, text] : problems_) lines.push_back(absl::StrCat(Place(line), text));
  return ProblemList(absl::StrCat(file_name_, " has"), lines);
}

std::string PropertiesReader::Place(int line) const {
  return line > 0 ? absl::StrCat(file_name_, ":", line, ": ") : absl::StrCat(file_name_, ": ");
}

void PropertiesReader::Warn(int line, absl::string_view text) {
  if (warnings_ != nullptr) warnings_->push_back(absl::StrCat(Place(line), text));
}

}  // namespace quorate::config
