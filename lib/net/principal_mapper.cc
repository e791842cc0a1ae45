#include "net/principal_mapper.h"

#include <openssl/objects.h>
#include <re2/re2.h>

#include <algorithm>
#include <clocale>
#include <cwctype>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/java_regex.h"
#include "base/utf8.h"
#include "net/openssl.h"

namespace quorate::net {

// One part of a rule's replacement: literal text, followed by a capture group of the match.
struct ReplacementPart {
  std::string text;
  int group = -1;  // the capture group's number, or -1 if no group follows the text
};

namespace {

constexpr size_t kShownSubjectBytesMax = 200;
// A mapped user name must fit into a string field of Kafka's protocol.
constexpr size_t kNameBytesMax = 32'000;

// Java writes these attributes of a certificate's subject by keyword, such as CN. Java writes any other attribute as an
// OID with a hexadecimal value.
constexpr std::pair<int, absl::string_view> kKeywords[] = {
    {NID_commonName, "CN"},          {NID_countryName, "C"},      {NID_localityName, "L"},
    {NID_stateOrProvinceName, "ST"}, {NID_organizationName, "O"}, {NID_organizationalUnitName, "OU"},
    {NID_streetAddress, "STREET"},   {NID_domainComponent, "DC"}, {NID_userId, "UID"},
};

std::string EscapeAttribute(absl::string_view value) {
  const size_t first = value.find_first_not_of(" \r");
  const size_t last = value.find_last_not_of(" \r");
  std::string escaped;
  for (size_t i = 0; i < value.size(); ++i) {
    if (value[i] == '\0') {
      escaped += "\\00";
      continue;
    }
    if (i < first || i > last || absl::StrContains(",=+<>#;\"\\", value[i])) escaped += '\\';
    escaped += value[i];
  }
  return escaped;
}

// Copies and frees `size` bytes that OpenSSL allocated. Returns nullopt if `size` is negative, which is how OpenSSL
// reports an error.
std::optional<std::string> TakeBytes(unsigned char* bytes, int size) {
  std::optional<std::string> text;
  if (size >= 0) text.emplace(bytes, bytes + size);
  OPENSSL_free(bytes);
  return text;
}

std::string FormatAttribute(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* const type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(entry);
  std::string keyword;
  for (const auto& [nid, name] : kKeywords) {
    if (nid == OBJ_obj2nid(type)) keyword = std::string(name);
  }
  if (keyword.empty()) {
    char number[256] = {};
    OBJ_obj2txt(number, sizeof(number), type, /*no_name=*/1);
    keyword = number;
  } else {
    unsigned char* utf8 = nullptr;
    const int size = ASN1_STRING_to_UTF8(&utf8, value);
    if (const auto text = TakeBytes(utf8, size)) return absl::StrCat(keyword, "=", EscapeAttribute(*text));
  }
  unsigned char* der = nullptr;
  const int size = i2d_ASN1_PRINTABLE(value, &der);
  return absl::StrCat(keyword, "=#", absl::BytesToHexString(TakeBytes(der, size).value_or("")));
}

// Consumes `text` through the next unescaped slash, and returns the part before that slash.
std::optional<absl::string_view> ConsumeField(absl::string_view* text) {
  for (size_t i = 0; i < text->size(); ++i) {
    if ((*text)[i] == '\\') {
      ++i;
    } else if ((*text)[i] == '/') {
      const absl::string_view field = text->substr(0, i);
      text->remove_prefix(i + 1);
      return field;
    }
  }
  return std::nullopt;
}

// Consumes the capture group reference that follows a '$', such as "1" or "{name}". Returns -1 if the regex has no
// group with that number. The reference then stays literal text, as in Kafka.
absl::StatusOr<int> ConsumeGroup(absl::string_view* text, const RE2& regex) {
  if (const size_t end = text->find('}'); absl::StartsWith(*text, "{") && end != absl::string_view::npos) {
    const auto found = regex.NamedCapturingGroups().find(std::string(text->substr(1, end - 1)));
    if (found == regex.NamedCapturingGroups().end()) return absl::InvalidArgumentError("names an unknown group");
    text->remove_prefix(end + 1);
    return found->second;
  }
  if (text->empty() || !absl::ascii_isdigit(text->front())) {
    return absl::InvalidArgumentError("has a '$' without a group number; write \\$ for a literal dollar sign");
  }
  int group = -1;
  while (!text->empty() && absl::ascii_isdigit(text->front())) {
    const int longer = std::max(group, 0) * 10 + (text->front() - '0');
    if (longer > regex.NumberOfCapturingGroups()) break;
    group = longer;
    text->remove_prefix(1);
  }
  return group;
}

absl::StatusOr<std::vector<ReplacementPart>> ParseReplacement(absl::string_view text, const RE2& regex) {
  std::vector<ReplacementPart> parts(1);
  while (!text.empty()) {
    if (absl::ConsumePrefix(&text, "$")) {
      const absl::StatusOr<int> group = ConsumeGroup(&text, regex);
      if (!group.ok()) return group.status();
      if (*group < 0) {
        parts.back().text += '$';
      } else {
        parts.back().group = *group;
        parts.emplace_back();
      }
      continue;
    }
    if (text.size() > 1 && text.front() == '\\') text.remove_prefix(1);
    parts.back().text += text.front();
    text.remove_prefix(1);
  }
  return parts;
}

std::string ChangeCase(absl::string_view text, bool to_upper) {
  static const locale_t unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  std::string result;
  while (!text.empty()) {
    const absl::string_view before = text;
    const std::optional<char32_t> character = TakeUtf8Character(&text);
    if (!character.has_value() || *character < 0x80) {
      result += to_upper ? absl::ascii_toupper(before.front()) : absl::ascii_tolower(before.front());
    } else if (unicode == nullptr) {
      AppendUtf8(*character, &result);
    } else {
      const auto wide = static_cast<wint_t>(*character);
      AppendUtf8(static_cast<char32_t>(to_upper ? towupper_l(wide, unicode) : towlower_l(wide, unicode)), &result);
    }
  }
  return result;
}

}  // namespace

std::string SubjectOf(const x509_st* certificate) {
  const X509_NAME* const name = X509_get_subject_name(certificate);
  std::vector<std::string> parts;
  int previous_set = -1;
  for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(name, i);
    const int set = X509_NAME_ENTRY_set(entry);
    if (set == std::exchange(previous_set, set) && !parts.empty()) {
      absl::StrAppend(&parts.back(), "+", FormatAttribute(entry));
    } else {
      parts.push_back(FormatAttribute(entry));
    }
  }
  return absl::StrJoin(parts.rbegin(), parts.rend(), ",");
}

std::string ShownSubject(absl::string_view subject) { return ReadableText(subject.substr(0, kShownSubjectBytesMax)); }

struct PrincipalMapper::Rule {
  // Consumes one rule.
  absl::Status Parse(absl::string_view* text);
  [[nodiscard]] std::optional<std::string> Apply(absl::string_view subject) const;

  std::unique_ptr<RE2> regex;  // null for the rule DEFAULT, which keeps the subject unchanged
  std::vector<ReplacementPart> replacement;
  bool to_lower = false;
  bool to_upper = false;
};

absl::Status PrincipalMapper::Rule::Parse(absl::string_view* text) {
  if (absl::ConsumePrefix(text, "DEFAULT")) return absl::OkStatus();
  if (!absl::ConsumePrefix(text, "RULE:")) return absl::InvalidArgumentError("must be DEFAULT, or begin with RULE:");
  const std::optional<absl::string_view> pattern = ConsumeField(text);
  const std::optional<absl::string_view> result = ConsumeField(text);
  if (!pattern.has_value() || !result.has_value()) {
    return absl::InvalidArgumentError("lacks a slash: write RULE:regex/replacement/");
  }
  to_lower = absl::ConsumePrefix(text, "L");
  to_upper = !to_lower && absl::ConsumePrefix(text, "U");
  const absl::StatusOr<std::string> translated = JavaRegexToRe2(*pattern);
  if (!translated.ok()) return translated.status();
  regex = std::make_unique<RE2>(*translated, RE2::Quiet);
  if (!regex->ok()) return RefusedByRe2(ShownSubject(regex->error()));
  absl::StatusOr<std::vector<ReplacementPart>> parts = ParseReplacement(*result, *regex);
  if (!parts.ok()) return parts.status();
  replacement = *std::move(parts);
  return absl::OkStatus();
}

// Applies the rule in two steps, as Kafka does. It first tests that the regex matches the whole subject. It then
// searches the subject and replaces every match, like Java's replaceAll. The search can find several matches: ".*"
// matches the whole subject, and then the empty string at its end.
std::optional<std::string> PrincipalMapper::Rule::Apply(absl::string_view subject) const {
  if (regex == nullptr) return std::string(subject);
  const re2::StringPiece text(subject.empty() ? "" : subject.data(), subject.size());
  if (!RE2::FullMatch(text, *regex)) return std::nullopt;
  std::vector<re2::StringPiece> groups(static_cast<size_t>(regex->NumberOfCapturingGroups()) + 1);
  std::string name;
  size_t copied = 0;
  size_t from = 0;
  while (from <= text.size() &&
         regex->Match(text, from, text.size(), RE2::UNANCHORED, groups.data(), static_cast<int>(groups.size()))) {
    const auto begin = static_cast<size_t>(groups[0].data() - text.data());
    name.append(text.data() + copied, begin - copied);
    for (const ReplacementPart& part : replacement) {
      name += part.text;
      if (part.group >= 0) name.append(groups[part.group].begin(), groups[part.group].end());
      if (name.size() > kNameBytesMax) return name;
    }
    copied = begin + groups[0].size();
    from = copied;
    if (!groups[0].empty()) continue;
    // After an empty match the search goes on at the next character.
    ++from;
    while (from < text.size() && (static_cast<unsigned char>(text[from]) & 0xc0) == 0x80) ++from;
  }
  name.append(text.data() + copied, text.size() - copied);
  return to_lower || to_upper ? ChangeCase(name, to_upper) : name;
}

PrincipalMapper::PrincipalMapper() = default;
PrincipalMapper::~PrincipalMapper() = default;

absl::StatusOr<std::shared_ptr<const PrincipalMapper>> PrincipalMapper::Parse(absl::string_view rules) {
  std::shared_ptr<PrincipalMapper> mapper(new PrincipalMapper());
  rules = absl::StripAsciiWhitespace(rules);
  if (rules.empty()) rules = "DEFAULT";
  while (!rules.empty()) {
    if (!absl::ConsumePrefix(&rules, ",")) {
      absl::Status parsed = mapper->rules_.emplace_back().Parse(&rules);
      rules = absl::StripLeadingAsciiWhitespace(rules);
      if (parsed.ok() && !rules.empty() && rules.front() != ',') {
        parsed = absl::InvalidArgumentError(
            absl::StrCat("is followed by '", ShownSubject(rules.substr(0, 10)), "' instead of a comma"));
      }
      if (!parsed.ok()) {
        return absl::InvalidArgumentError(
            absl::StrCat("rule ", mapper->rules_.size(), " of ssl.principal.mapping.rules ", parsed.message()));
      }
    }
    rules = absl::StripLeadingAsciiWhitespace(rules);
  }
  return std::shared_ptr<const PrincipalMapper>(std::move(mapper));
}

std::optional<std::string> PrincipalMapper::Map(absl::string_view subject) const {
  for (const Rule& rule : rules_) {
    std::optional<std::string> name = rule.Apply(subject);
    if (name.has_value()) return name->size() > kNameBytesMax ? std::nullopt : name;
  }
  return std::nullopt;
}

}  // namespace quorate::net
