// File: config/properties_reader.h
//
// Reads one server.properties file. The reader remembers each value's line number, and collects the problems so that
// all are reported at once. server_properties.cc reads the keys and gives them their meaning. Afterwards, JudgeTheRest
// uses the key table (keys.h) to report keys that are unknown or have no effect.
//
// Not thread-safe.
#ifndef QUORATE_CONFIG_PROPERTIES_READER_H_
#define QUORATE_CONFIG_PROPERTIES_READER_H_

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "config/keys.h"
#include "config/option_fields.h"
#include "config/options_check.h"
#include "config/properties.h"

namespace quorate::config {

// Makes a value safe for messages and logs. It escapes control characters, so that the value can't forge log lines
// (fault F-X08 in docs/internals/rules.md). It also truncates a long value.
std::string Shown(absl::string_view value);

class PropertiesReader {
 public:
  // `warnings` may be null.
  PropertiesReader(std::string file_name, std::vector<std::string>* warnings)
      : file_name_(std::move(file_name)), warnings_(warnings) {}

  // Parses `text`, applies `overrides`, and resolves the references to config providers. Returns false if `text`
  // is no properties file at all, so that every required key would seem to be missing.
  bool Load(absl::string_view text, const std::vector<std::pair<std::string, std::string>>& overrides);

  [[nodiscard]] bool Has(const std::string& key) const { return properties_.count(key) > 0; }
  // Returns null if the key isn't set.
  const Property* Find(const std::string& key);
  // Like Find, but also marks the key as used, so that JudgeTheRest skips it. Use this method for keys that the key
  // table doesn't list, such as keys with a listener prefix.
  const Property* Use(const std::string& key);
  [[nodiscard]] bool IsRefused(const std::string& key) const { return bad_keys_.contains(key); }
  [[nodiscard]] const std::map<std::string, Property>& all() const { return properties_; }
  // Returns the file's values for the keys that are in the key table (keys.h).
  [[nodiscard]] Values Known() const;

  // If the key is set, passes its value to `set`. The value must be a whole number within the key table's bounds.
  void Integer(const std::string& key, absl::FunctionRef<void(int64_t)> set);
  void Text(const std::string& key, std::string* out);
  // If the field's key is set, parses its value and stores it in the field.
  void Into(const Field& field);
  // Calls `each` for every comma-separated item, with surrounding whitespace removed. An empty value is an empty list.
  void List(const std::string& key, absl::FunctionRef<void(const Property&, absl::string_view)> each);

  void Refuse(const Property& property, absl::string_view what);
  // Reports a conflict between keys, unless one of them already has an error.
  void Refuse(const OptionProblem& problem);
  void Warn(const OptionProblem& problem);
  // Reports unknown keys, and keys that have no effect. Skips keys that were marked by Use or already have an error.
  void JudgeTheRest();
  // Returns OK, or an error that lists all problems by line number.
  absl::Status Verdict();

 private:
  void ResolveProviders();
  // Formats "key=value" for a message. Omits the value if it is a secret.
  [[nodiscard]] std::string Assignment(const Property& property) const;
  [[nodiscard]] std::string Place(int line) const;
  void AddProblem(int line, std::string text) { problems_.emplace_back(line, std::move(text)); }
  void Warn(int line, absl::string_view text);
  void WarnOfForeign(const std::vector<const Property*>& foreign);

  const std::string file_name_;
  std::vector<std::string>* const warnings_;
  std::map<std::string, Property> properties_;
  std::set<std::string> bad_keys_;
  std::set<std::string> used_keys_;
  // The unknown keys that may really be parts of a secret. Messages never show them. If a line of a multi-line secret
  // lacks its final backslash, the parser mistakes the secret's next line for a key.
  std::set<std::string> unnamed_keys_;
  std::map<std::string, std::string> unresolved_;  // the original text of each value that has a ${…} reference
  std::vector<std::pair<int, std::string>> problems_;
};

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_PROPERTIES_READER_H_
