#include "cli/common/client_properties.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "cli/common/text_input.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

constexpr absl::string_view kBlanks = " \t\f";

// Whether `line` ends with an unescaped backslash, and so continues on the next line.
bool Continues(absl::string_view line) {
  const size_t last = line.find_last_not_of('\\');
  const size_t count = line.size() - (last == absl::string_view::npos ? 0 : last + 1);
  return count % 2 == 1;
}

absl::string_view SkipBlanks(absl::string_view text) {
  const size_t first = text.find_first_not_of(kBlanks);
  return first == absl::string_view::npos ? absl::string_view() : text.substr(first);
}

// Removes the \uXXXX escapes from the front of `text`. Returns the characters that they stand for, in UTF-8.
std::string TakeUnicode(absl::string_view* text) {
  constexpr size_t kEscapeBytes = 6;
  const auto is_digit = [](unsigned char c) { return absl::ascii_isxdigit(c); };
  std::string utf16 = "\xFE\xFF";
  while (text->size() >= kEscapeBytes && absl::StartsWith(*text, "\\u") &&
         std::all_of(text->begin() + 2, text->begin() + kEscapeBytes, is_digit)) {
    utf16 += absl::HexStringToBytes(text->substr(2, 4));
    text->remove_prefix(kEscapeBytes);
  }
  return utf16.size() == 2 ? "" : DecodeText(utf16);
}

// Removes characters from the front of `text`, up to the first unescaped character that is in `ends`. Returns the
// removed characters with their escapes decoded.
std::string TakeUnescaped(absl::string_view ends, absl::string_view* text) {
  std::string taken;
  while (!text->empty() && ends.find(text->front()) == absl::string_view::npos) {
    if (const std::string characters = TakeUnicode(text); !characters.empty()) {
      taken += characters;
      continue;
    }
    char c = text->front();
    text->remove_prefix(1);
    if (c == '\\' && !text->empty()) {
      c = text->front();
      text->remove_prefix(1);
      constexpr absl::string_view kLetters = "tnrf";
      const size_t letter = kLetters.find(c);
      if (letter != absl::string_view::npos) c = "\t\n\r\f"[letter];
    }
    taken.push_back(c);
  }
  return taken;
}

}  // namespace

std::vector<ClientProperty> ParseClientProperties(absl::string_view text, const std::string& file) {
  std::vector<ClientProperty> properties;
  std::string line;
  int number = 0, first = 0;
  // The extra newline completes the last line, even if that line ends with a backslash.
  const std::string closed = absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}}) + "\n";
  for (absl::string_view part : absl::StrSplit(closed, '\n')) {
    ++number;
    part = SkipBlanks(part);
    if (line.empty()) {
      if (part.empty() || part.front() == '#' || part.front() == '!') continue;
      first = number;
    }
    const bool continues = Continues(part);
    absl::StrAppend(&line, continues ? part.substr(0, part.size() - 1) : part);
    if (continues) continue;
    absl::string_view rest = line;
    ClientProperty property;
    property.key = TakeUnescaped("=: \t\f", &rest);
    rest = SkipBlanks(rest);
    if (!rest.empty() && (rest.front() == '=' || rest.front() == ':')) rest = SkipBlanks(rest.substr(1));
    // Unlike Java, strip trailing whitespace, because it is almost always a mistake. Escaped whitespace is kept.
    const absl::string_view stripped = absl::StripTrailingAsciiWhitespace(rest);
    rest = rest.substr(0, stripped.size() + (Continues(stripped) ? 1 : 0));
    property.value = TakeUnescaped("", &rest);
    property.where = absl::StrCat(file, ", line ", first);
    properties.push_back(std::move(property));
    line.clear();
  }
  return properties;
}

absl::StatusOr<std::vector<ClientProperty>> ReadClientProperties(FileSystem* files, const std::string& path) {
  absl::StatusOr<std::string> text = ReadFile(files, path);
  if (!text.ok()) return text.status();
  return ParseClientProperties(DecodeText(*text), path);
}

absl::StatusOr<ClientProperty> ParseClientProperty(const std::string& pair, const std::string& option) {
  const size_t split = pair.find('=');
  const absl::string_view key = absl::StripAsciiWhitespace(absl::string_view(pair).substr(0, split));
  if (split == std::string::npos || key.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(option, ": '", pair, "' isn't KEY=VALUE"));
  }
  return ClientProperty{std::string(key), pair.substr(split + 1), option};
}

}  // namespace quorate::cli
