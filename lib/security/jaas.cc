#include "security/jaas.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/utf8.h"
#include "quorate/status.h"

namespace quorate::security {
namespace {

// Splits the text into tokens as Java's StreamTokenizer does, except that a word may begin with a digit.
class JaasParser {
 public:
  explicit JaasParser(absl::string_view text) : text_(absl::StripPrefix(text, kByteOrderMark)), rest_(text_) {
    Advance();
  }

  absl::StatusOr<LoginModule> Value() {
    absl::StatusOr<LoginModule> module = Module();
    if (module.ok() && kind_ != Kind::kEnd)
      return Expected("the end of the value, because only one login module is allowed");
    return module;
  }

  absl::StatusOr<JaasSections> File() {
    JaasSections sections;
    while (kind_ != Kind::kEnd) {
      if (sections.contains(token_)) return Expected("a section name that isn't already used");
      std::string name;
      if (!TakeText(&name)) return Expected("the name of a section, such as KafkaServer");
      std::vector<LoginModule>& modules = sections[name];
      if (!TakeSign('{')) return Expected("'{'");
      while (!TakeSign('}')) {
        absl::StatusOr<LoginModule> module = Module();
        if (!module.ok()) return module.status();
        modules.push_back(*std::move(module));
      }
      if (!TakeSign(';')) return Expected("';' after '}'");
    }
    return sections;
  }

 private:
  enum class Kind : uint8_t { kText, kSign, kEnd, kUnclosed, kNotUtf8 };

  absl::StatusOr<LoginModule> Module() {
    LoginModule module;
    if (!TakeText(&module.name)) return Expected("the class of a login module");
    const std::string flag = absl::AsciiStrToLower(token_);
    if (kind_ != Kind::kText ||
        (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional")) {
      return Expected("required, requisite, sufficient or optional after the login module");
    }
    Advance();
    while (!TakeSign(';')) {
      std::string key;
      if (!TakeText(&key)) return Expected("an option or the closing ';'");
      if (!TakeSign('=')) return Expected("'=' after the name of an option");
      if (!TakeText(&module.options[key])) return Expected("the value of an option, in quotes");
    }
    return module;
  }

  bool TakeText(std::string* out) {
    if (kind_ != Kind::kText) return false;
    *out = token_;
    Advance();
    return true;
  }

  bool TakeSign(char sign) {
    if (kind_ != Kind::kSign || token_.front() != sign) return false;
    Advance();
    return true;
  }

  [[nodiscard]] absl::Status Expected(absl::string_view what) const {
    const absl::string_view before = text_.substr(0, token_at_);
    const size_t line_at = before.rfind('\n') + 1;  // npos + 1 is 0
    std::string problem = absl::StrCat("expected ", what);
    if (kind_ == Kind::kUnclosed) problem = "a quote or a comment isn't closed, or a value has a line end";
    const bool has_zero = text_.substr(token_at_, 2).find('\0') != absl::string_view::npos;  // as in wider encodings
    if (kind_ == Kind::kNotUtf8 || has_zero) problem = absl::StrCat("a name or value ", kNotFileText);
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(problem, " (line ", 1 + std::count(before.begin(), before.end(), '\n'), ", column ",
                                  1 + token_at_ - line_at, ")"));
  }

  static bool IsWordByte(unsigned char c) {
    return absl::ascii_isalnum(c) || c >= 0x80 || c == '.' || c == '-' || c == '_' || c == '$' || c == '*';
  }

  void Advance() {
    token_.clear();
    const bool is_closed = SkipBlanksAndComments();
    token_at_ = text_.size() - rest_.size();
    if (!is_closed) {
      kind_ = Kind::kUnclosed;
    } else if (rest_.empty()) {
      kind_ = Kind::kEnd;
    } else if (rest_.front() == '"' || rest_.front() == '\'') {
      kind_ = ReadQuoted() ? Kind::kText : Kind::kUnclosed;
    } else if (IsWordByte(rest_.front())) {
      kind_ = Kind::kText;
      while (!rest_.empty() && IsWordByte(rest_.front())) token_ += TakeByte();
    } else {
      kind_ = Kind::kSign;
      token_ += TakeByte();
    }
    if (is_closed && !IsFileText(text_.substr(token_at_, text_.size() - rest_.size() - token_at_))) {
      kind_ = Kind::kNotUtf8;
    }
  }

  // Returns false if a comment isn't closed.
  bool SkipBlanksAndComments() {
    while (true) {
      rest_ = absl::StripLeadingAsciiWhitespace(rest_);
      if (rest_.size() > 1 && rest_[0] == '\\' && absl::ascii_isspace(static_cast<unsigned char>(rest_[1]))) {
        // A value that was copied from a properties file into a variable keeps its line continuations.
        rest_.remove_prefix(1);
      } else if (absl::StartsWith(rest_, "//")) {
        rest_.remove_prefix(std::min(rest_.find_first_of("\r\n"), rest_.size()));
      } else if (absl::StartsWith(rest_, "/*")) {
        const size_t end = rest_.find("*/", 2);
        if (end == absl::string_view::npos) return false;
        rest_.remove_prefix(end + 2);
      } else {
        return true;
      }
    }
  }

  bool ReadQuoted() {
    const char quote = TakeByte();
    while (!rest_.empty() && rest_.front() != '\n' && rest_.front() != '\r') {
      const char c = TakeByte();
      if (c == quote) return true;
      if (c == '\\' && !rest_.empty()) {
        ReadEscape();
      } else {
        token_ += c;
      }
    }
    return false;
  }

  void ReadEscape() {
    const auto is_octal = [this] { return !rest_.empty() && rest_.front() >= '0' && rest_.front() <= '7'; };
    if (!is_octal()) {
      const char c = TakeByte();
      const size_t letter = absl::string_view("abfnrtv").find(c);
      token_ += letter == absl::string_view::npos ? c : "\a\b\f\n\r\t\v"[letter];
      return;
    }
    int code = 0;
    for (int digits = rest_.front() <= '3' ? 3 : 2; digits > 0 && is_octal(); --digits) {
      code = code * 8 + (TakeByte() - '0');
    }
    AppendUtf8(static_cast<char32_t>(code), &token_);
  }

  char TakeByte() {
    const char c = rest_.front();
    rest_.remove_prefix(1);
    return c;
  }

  const absl::string_view text_;
  absl::string_view rest_;  // the text after the current token
  Kind kind_ = Kind::kEnd;
  std::string token_;
  size_t token_at_ = 0;
};

}  // namespace

absl::StatusOr<LoginModule> ParseJaasValue(absl::string_view text) { return JaasParser(text).Value(); }

absl::StatusOr<JaasSections> ParseJaasFile(absl::string_view text) { return JaasParser(text).File(); }

}  // namespace quorate::security
