// File: service/databases/sqlite/tokens.h
//
// Splits SQL into tokens, for the few questions that SQLite's interface doesn't answer. It parses nothing.
//
// Spaces and comments are dropped. Words and quoted names are in lower case, without quotes. A string keeps its case
// and its opening quote. Any other character is a token by itself. The functions are pure.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_TOKENS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_TOKENS_H_

#include <initializer_list>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorate::databases {

// Semicolons are dropped too.
std::vector<std::string> SqlTokens(const char* text);
// The tokens of each statement. No list is empty.
std::vector<std::vector<std::string>> SqlStatements(const char* text);
// Empty if there is none.
std::string FirstSqlToken(const char* text);
// A token that stands where only a name can, in lower case. SQLite takes a string for a name there.
std::string SqlName(const std::string& token);
// The table of a CREATE TABLE, a DROP TABLE or an ALTER TABLE, and the tokens after it. Empty for other statements.
std::vector<std::string> FromSqlTableOn(const std::vector<std::string>& tokens);

// Ignores case, as SQLite does. `word` may be null.
bool IsSqlWord(const char* word, std::initializer_list<const char*> words);
// Whether a statement that begins with this token reads or writes only rows.
bool IsRowKeyword(const std::string& token);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_TOKENS_H_
