#include "config/providers.h"

#include <re2/re2.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/java_regex.h"
#include "base/utf8.h"
#include "config/properties.h"
#include "quorate/file_system.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/text.h"

namespace quorate::config {
namespace {

constexpr absl::string_view kProviderPackage = "org.apache.kafka.common.config.provider.";

absl::Status ProviderError(absl::string_view why) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why);
}

absl::StatusOr<bool> MatchesJavaRegex(const std::string& text, absl::string_view pattern) {
  // Release 0.3 reads a possessive quantifier as a greedy one, so a file that has one must keep working.
  const absl::StatusOr<std::string> translated = JavaRegexToRe2(pattern, Possessive::kMadeGreedy);
  if (!translated.ok()) return translated.status();
  const RE2 regex(*translated, RE2::Quiet);
  if (!regex.ok()) return RefusedByRe2(ReadableText(regex.error()));
  return RE2::FullMatch(text, regex);
}

class Provider {
 public:
  Provider(const std::map<std::string, std::string>& properties, absl::string_view alias)
      : properties_(properties), prefix_(absl::StrCat("config.providers.", alias, ".")) {}

  // Returns the value that `reference` points to. A reference is "PATH:KEY", or "NAME" for an environment variable.
  [[nodiscard]] absl::StatusOr<std::string> Get(absl::string_view reference) const {
    const std::string name(absl::StripPrefix(Setting("class").value_or(""), kProviderPackage));
    if (name == "EnvVarConfigProvider") return FromEnvironment(std::string(absl::StripPrefix(reference, ":")));
    if (name != "FileConfigProvider" && name != "DirectoryConfigProvider") {
      return ProviderError(absl::StrCat("needs ", prefix_, "class to be ", kProviderPackage,
                                        "FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider: other "
                                        "Java classes can't be loaded"));
    }
    const std::pair<std::string, std::string> parts = absl::StrSplit(reference, absl::MaxSplits(':', 1));
    const auto& [path, key] = parts;
    if (path.empty() || key.empty()) return ProviderError("has a reference that isn't ${PROVIDER:PATH:KEY}");
    if (!IsAllowed(path)) {
      return ProviderError(absl::StrCat("refers to ", path, ", which isn't among ", prefix_, "param.allowed.paths"));
    }
    if (name == "FileConfigProvider") return FromProperties(path, key);
    if (absl::StrContains(key, '/'))
      return ProviderError(absl::StrCat("refers to a file that isn't directly in ", path));
    absl::StatusOr<std::string> value = Read(absl::StrCat(path, "/", key));
    if (!value.ok() || IsFileText(*value)) return value;
    return ProviderError(absl::StrCat("refers to ", path, "/", key, ", whose ", DescribeEncodingProblem(*value)));
  }

 private:
  [[nodiscard]] std::optional<absl::string_view> Setting(absl::string_view name) const {
    const auto found = properties_.find(absl::StrCat(prefix_, name));
    if (found == properties_.end()) return std::nullopt;
    return absl::StripAsciiWhitespace(found->second);
  }

  [[nodiscard]] bool IsAllowed(const std::string& path) const {
    const absl::string_view allowed = Setting("param.allowed.paths").value_or("");
    if (allowed.empty()) return true;
    const std::string closed = path + "/";
    if (absl::StrContains(closed, "/../")) return false;
    const std::vector<absl::string_view> roots = absl::StrSplit(allowed, ',', absl::SkipWhitespace());
    return std::any_of(roots.begin(), roots.end(), [&](absl::string_view root) {
      return absl::StartsWith(closed, absl::StrCat(absl::StripSuffix(absl::StripAsciiWhitespace(root), "/"), "/"));
    });
  }

  [[nodiscard]] absl::StatusOr<std::string> FromEnvironment(const std::string& name) const {
    if (const std::optional<absl::string_view> pattern = Setting("param.allowlist.pattern"); pattern.has_value()) {
      const absl::StatusOr<bool> matches = MatchesJavaRegex(name, *pattern);
      if (!matches.ok()) {
        return ProviderError(
            absl::StrCat("needs ", prefix_, "param.allowlist.pattern, which ", matches.status().message()));
      }
      if (!*matches) {
        return ProviderError(
            absl::StrCat("refers to ", name, ", which doesn't match ", prefix_, "param.allowlist.pattern"));
      }
    }
    const char* const value = std::getenv(name.c_str());
    if (value == nullptr) return ProviderError(absl::StrCat("refers to the variable ", name, ", which isn't set"));
    return std::string(value);
  }

  static absl::StatusOr<std::string> Read(const std::string& path) {
    absl::StatusOr<std::string> text = ReadTextFile(PosixFileSystem(), path);
    if (!text.ok())
      return ProviderError(absl::StrCat("refers to a file that can't be read: ", text.status().message()));
    return text;
  }

  static absl::StatusOr<std::string> FromProperties(const std::string& path, const std::string& key) {
    const absl::StatusOr<std::string> text = Read(path);
    if (!text.ok()) return text.status();
    const ParsedProperties parsed = ParseProperties(*text);
    const std::vector<Property>& all = parsed.properties;
    if (all.empty() && !parsed.problems.empty()) {
      const PropertyProblem& problem = parsed.problems.front();
      return ProviderError(absl::StrCat("refers to ", path, ", line ", problem.line, ": ", problem.message));
    }
    const auto last = std::find_if(all.rbegin(), all.rend(), [&](const Property& each) { return each.key == key; });
    if (last == all.rend()) return ProviderError(absl::StrCat("refers to the key ", key, ", which ", path, " lacks"));
    return last->value;
  }

  const std::map<std::string, std::string>& properties_;
  const std::string prefix_;
};

bool HasProvider(const std::map<std::string, std::string>& properties, absl::string_view alias) {
  const auto list = properties.find("config.providers");
  if (list == properties.end()) return false;
  const std::vector<absl::string_view> aliases = absl::StrSplit(list->second, ',', absl::SkipWhitespace());
  return std::any_of(aliases.begin(), aliases.end(),
                     [&](absl::string_view each) { return absl::StripAsciiWhitespace(each) == alias; });
}

}  // namespace

bool IsSecretKey(absl::string_view key) {
  const std::string lower = absl::AsciiStrToLower(key);
  for (const absl::string_view part : {"password", "passphrase", "secret", "jaas", "keystore.key", "key.pem"}) {
    if (absl::StrContains(lower, part)) return true;
  }
  return false;
}

bool IsProviderKey(absl::string_view key) {
  return key == "config.providers" || absl::StartsWith(key, "config.providers.");
}

absl::StatusOr<std::string> ResolveReferences(const std::map<std::string, std::string>& properties,
                                              const std::string& key) {
  const auto found = properties.find(key);
  absl::string_view rest = found == properties.end() ? absl::string_view() : absl::string_view(found->second);
  std::string resolved;
  for (size_t begin = rest.find("${"); begin != absl::string_view::npos; begin = rest.find("${")) {
    const size_t end = rest.find('}', begin);
    if (end == absl::string_view::npos) break;
    const absl::string_view inner = rest.substr(begin + 2, end - begin - 2);
    const std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(inner, absl::MaxSplits(':', 1));
    const auto& [alias, reference] = parts;
    if (!reference.empty() && HasProvider(properties, alias)) {
      const absl::StatusOr<std::string> value = Provider(properties, alias).Get(reference);
      if (!value.ok()) return value.status();
      absl::StrAppend(&resolved, rest.substr(0, begin), *value);
      if (resolved.size() > 4 * kTextFileBytesMax)
        return ProviderError("is too long once its ${...} references are expanded");
    } else if (!reference.empty() && IsSecretKey(key) && (alias == "file" || alias == "env" || alias == "dir")) {
      return ProviderError(absl::StrCat("refers to the provider '", alias, "', which config.providers doesn't list"));
    } else {
      absl::StrAppend(&resolved, rest.substr(0, end + 1));
    }
    rest.remove_prefix(end + 1);
  }
  return absl::StrCat(resolved, rest);
}

}  // namespace quorate::config
