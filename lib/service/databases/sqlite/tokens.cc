#include "service/databases/sqlite/tokens.h"

#include <sqlite3.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "absl/strings/ascii.h"

namespace quorate::databases {
namespace {

bool IsSqlWordByte(char byte) { return absl::ascii_isalnum(byte) || byte == '_' || byte == '$' || (byte & 0x80) != 0; }

const char* SkipSqlPast(const char* text, const char* end) {
  const char* const found = std::strstr(text, end);
  return found == nullptr ? text + std::strlen(text) : found + std::strlen(end);
}

const char* SkipSqlSpace(const char* text, bool skips_semicolons = true) {
  while (true) {
    if (absl::ascii_isspace(*text) || (skips_semicolons && *text == ';')) {
      ++text;
    } else if (std::strncmp(text, "\xef\xbb\xbf", 3) == 0) {  // a byte order mark
      text += 3;
    } else if (text[0] == '-' && text[1] == '-') {
      text = SkipSqlPast(text, "\n");
    } else if (text[0] == '/' && text[1] == '*') {
      text = SkipSqlPast(text + 2, "*/");
    } else {
      return text;
    }
  }
}

std::optional<std::string> NextSqlToken(const char*& text) {
  text = SkipSqlSpace(text);
  if (*text == '\0') return std::nullopt;
  const char first = *text++;
  std::string token(1, first);
  if (IsSqlWordByte(first)) {
    while (IsSqlWordByte(*text)) token += *text++;
    return absl::AsciiStrToLower(token);
  }
  if (std::strchr("'\"`[", first) == nullptr) return token;
  const char closing = first == '[' ? ']' : first;
  while (*text != '\0') {
    if (*text == closing && *++text != closing) break;  // a doubled quote stands for itself
    token += *text++;
  }
  return first == '\'' ? token : absl::AsciiStrToLower(token.substr(1));
}

}  // namespace

std::vector<std::string> SqlTokens(const char* text) {
  std::vector<std::string> tokens;
  while (std::optional<std::string> token = NextSqlToken(text)) tokens.push_back(*std::move(token));
  return tokens;
}

std::vector<std::vector<std::string>> SqlStatements(const char* text) {
  std::vector<std::vector<std::string>> statements;
  bool is_complete = true;
  bool follows_semicolon = false;
  while (std::optional<std::string> token = NextSqlToken(text)) {
    if (is_complete) statements.emplace_back();
    std::vector<std::string>& words = statements.back();
    words.push_back(*std::move(token));
    const bool is_trigger = words.size() > 1 && words[0] == "create" && words[1] == "trigger";
    const bool may_end = !is_trigger || (follows_semicolon && words.back() == "end");
    follows_semicolon = *SkipSqlSpace(text, /*skips_semicolons=*/false) == ';';
    is_complete = may_end && follows_semicolon;
  }
  return statements;
}

std::string FirstSqlToken(const char* text) { return NextSqlToken(text).value_or(""); }

std::string SqlName(const std::string& token) {
  return token.starts_with('\'') ? absl::AsciiStrToLower(token.substr(1)) : token;
}

std::vector<std::string> FromSqlTableOn(const std::vector<std::string>& tokens) {
  if (tokens.size() < 3 || tokens[1] != "table") return {};
  auto name = tokens.begin() + 2;
  if (*name == "if") name = std::find(name, tokens.end() - 1, "exists") + 1;
  if (tokens.end() - name > 2 && name[1] == ".") name += 2;
  return {name, tokens.end()};
}

bool IsSqlWord(const char* word, std::initializer_list<const char*> words) {
  return word != nullptr &&
         std::any_of(words.begin(), words.end(), [word](const char* one) { return sqlite3_stricmp(word, one) == 0; });
}

bool IsRowKeyword(const std::string& token) {
  return IsSqlWord(token.c_str(), {"insert", "select", "update", "delete", "replace", "with", "values"});
}

}  // namespace quorate::databases
