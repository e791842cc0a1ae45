#include "base/java_regex.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace quorate {
namespace {

// Consumes Java's \p{NAME} or \P{NAME}, and returns it in RE2's spelling. An unknown name fails later, in RE2.
std::string ConsumeNamedClass(absl::string_view* regex, bool in_class) {
  constexpr absl::string_view kPosix[] = {"Alnum", "Alpha", "ASCII", "Blank", "Cntrl", "Digit", "Graph",
                                          "Lower", "Print", "Punct", "Space", "Upper", "XDigit"};
  const char letter = (*regex)[1];
  const absl::string_view name = regex->substr(3, regex->find('}') - 3);
  regex->remove_prefix(name.size() + 4);
  if (std::ranges::count(kPosix, name) == 0) {
    return absl::StrCat(letter == 'P' ? "\\P{" : "\\p{", absl::StripPrefix(name, "Is"), "}");
  }
  const std::string posix = absl::StrCat(letter == 'P' ? "[:^" : "[:", absl::AsciiStrToLower(name), ":]");
  return in_class ? posix : absl::StrCat("[", posix, "]");
}

}  // namespace

absl::StatusOr<std::string> JavaRegexToRe2(absl::string_view regex, Possessive possessive) {
  std::string result;
  const auto copy = [&](size_t size) {
    absl::StrAppend(&result, regex.substr(0, size));
    regex.remove_prefix(std::min(size, regex.size()));
  };
  const auto size_through = [&](absl::string_view end) { return std::min(regex.find(end), regex.size()) + end.size(); };
  for (bool in_class = false; !regex.empty();) {
    if (absl::StartsWithIgnoreCase(regex, "\\p{") && absl::StrContains(regex, '}')) {
      result += ConsumeNamedClass(&regex, in_class);
    } else if (regex.front() == '\\') {
      copy(absl::StartsWith(regex, "\\Q") ? size_through("\\E") : 2);
    } else if (in_class && absl::StartsWith(regex, "[:")) {
      copy(size_through(":]"));
    } else if (in_class && (regex.front() == '[' || absl::StartsWith(regex, "&&"))) {
      return absl::InvalidArgumentError("has && or [ in a character class: RE2 can't intersect or nest classes");
    } else if (in_class) {
      in_class = regex.front() != ']';
      copy(1);
    } else if (regex.front() == '[') {
      in_class = true;
      copy(absl::StartsWith(regex, "[^") ? 2 : 1);
      if (absl::StartsWith(regex, "]")) copy(1);  // a ']' at the start of a class is a literal
    } else if (absl::StartsWith(regex, "(?<") && regex.size() > 3 && absl::ascii_isalpha(regex[3])) {
      copy(2);
      result += 'P';
    } else if (possessive == Possessive::kMadeGreedy && absl::StrContains("*+?", regex.front()) &&
               regex.substr(1, 1) == "+") {
      copy(1);
      regex.remove_prefix(1);
    } else {
      copy(1);
    }
  }
  return result;
}

absl::Status RefusedByRe2(absl::string_view why) {
  return absl::InvalidArgumentError(
      absl::StrCat("has a regular expression that RE2 refuses (RE2 has no lookaround, backreferences, possessive "
                   "quantifiers or Java-specific character classes): ",
                   why));
}

}  // namespace quorate
