#include "config/properties.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/java_escapes.h"
#include "base/utf8.h"
#include "quorate/status.h"

namespace quorate::config {
namespace {

// More than any sane file, and little enough to parse without a thought.
constexpr size_t kTextBytesMax = 1u << 20;

bool IsBlank(char c) { return c == ' ' || c == '\t' || c == '\f'; }

bool EndsWithOddBackslashes(absl::string_view line) {
  size_t count = 0;
  while (count < line.size() && line[line.size() - 1 - count] == '\\') ++count;
  return count % 2 == 1;
}

size_t CountTrailingBlanks(absl::string_view value) {
  size_t count = 0;
  for (; !value.empty() && IsBlank(value.back()); ++count) value.remove_suffix(1);
  return count > 0 && EndsWithOddBackslashes(value) ? count - 1 : count;
}

// Lines as the format sees them: comments and blank lines are gone, continued lines are one.
struct LogicalLine {
  std::string text;
  int number = 0;
};

class LineReader {
 public:
  explicit LineReader(absl::string_view text) : rest_(text) {}

  std::optional<LogicalLine> Next() {
    while (!rest_.empty()) {
      absl::string_view natural = SkipBlanks(TakeNatural());
      if (natural.empty() || natural[0] == '#' || natural[0] == '!') continue;
      LogicalLine line;
      line.number = number_;
      while (EndsWithOddBackslashes(natural)) {
        natural.remove_suffix(1);
        absl::StrAppend(&line.text, natural);
        if (rest_.empty()) return line;
        natural = SkipBlanks(TakeNatural());
      }
      absl::StrAppend(&line.text, natural);
      return line;
    }
    return std::nullopt;
  }

 private:
  absl::string_view TakeNatural() {
    ++number_;
    const size_t end = rest_.find_first_of("\r\n");
    const absl::string_view line = rest_.substr(0, end);
    if (end == absl::string_view::npos) {
      rest_ = absl::string_view();
      return line;
    }
    const bool is_crlf = rest_[end] == '\r' && end + 1 < rest_.size() && rest_[end + 1] == '\n';
    rest_.remove_prefix(end + (is_crlf ? 2 : 1));
    return line;
  }

  static absl::string_view SkipBlanks(absl::string_view line) {
    while (!line.empty() && IsBlank(line[0])) line.remove_prefix(1);
    return line;
  }

  absl::string_view rest_;
  int number_ = 0;
};

// Where the key ends: at the first blank, '=' or ':' that isn't escaped.
size_t KeyEnd(absl::string_view line) {
  for (size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '\\') {
      ++i;
    } else if (IsBlank(line[i]) || line[i] == '=' || line[i] == ':') {
      return i;
    }
  }
  return line.size();
}

}  // namespace

ParsedProperties ParseProperties(absl::string_view text) {
  ParsedProperties parsed;
  if (text.size() > kTextBytesMax) {
    parsed.problems.push_back(
        {0, absl::StrCat("the file has ", text.size(), " bytes: at most ", kTextBytesMax, " are allowed")});
    return parsed;
  }
  // An application may have read the file itself.
  LineReader reader(absl::StripPrefix(text, kByteOrderMark));
  while (std::optional<LogicalLine> line = reader.Next()) {
    const absl::string_view whole = line->text;
    if (!IsFileText(whole))
      return {.properties = {}, .problems = {{line->number, absl::StrCat("this line ", kNotFileText)}}};
    const size_t key_end = KeyEnd(whole);
    absl::string_view value = whole.substr(key_end);
    while (!value.empty() && IsBlank(value[0])) value.remove_prefix(1);
    if (!value.empty() && (value[0] == '=' || value[0] == ':')) value.remove_prefix(1);
    while (!value.empty() && IsBlank(value[0])) value.remove_prefix(1);

    Property property;
    property.line = line->number;
    property.trailing_blanks = CountTrailingBlanks(value);
    if (!UnescapeJava(whole.substr(0, key_end), &property.key) || !UnescapeJava(value, &property.value)) {
      parsed.problems.push_back({line->number, "\\u must be followed by four hexadecimal digits"});
      continue;
    }
    if (property.key.empty()) {
      parsed.problems.push_back({line->number, "there is no key before the '=': a line is key=value"});
      continue;
    }
    parsed.properties.push_back(std::move(property));
  }
  return parsed;
}

}  // namespace quorate::config

namespace quorate {

absl::StatusOr<std::vector<PropertyLine>> ParsePropertyLines(absl::string_view text, absl::string_view file) {
  config::ParsedProperties parsed = config::ParseProperties(text);
  if (!parsed.problems.empty()) {
    const auto& [line, message] = parsed.problems.front();
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(file, line == 0 ? "" : absl::StrCat(", line ", line), ": ", message));
  }
  std::vector<PropertyLine> lines;
  for (config::Property& property : parsed.properties) {
    property.value.resize(property.value.size() - property.trailing_blanks);
    lines.push_back({std::move(property.key), std::move(property.value), property.line});
  }
  return lines;
}

}  // namespace quorate
