#include "service/databases/sqlite/stored_calls.h"

#include <algorithm>

#include "service/databases/sqlite/functions.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

// `*position` moves from an opening parenthesis to its closing one.
std::vector<std::optional<std::string>> ReadSqlArguments(const std::vector<std::string>& tokens, size_t* position) {
  std::vector<std::optional<std::string>> arguments;
  size_t begin = *position + 1;
  for (int depth = 1; depth > 0 && ++*position < tokens.size();) {
    const std::string& token = tokens[*position];
    if (token == "(") ++depth;
    if (token == ")") --depth;
    if (depth > 1 || (depth == 1 && token != ",")) continue;
    const bool is_literal = *position == begin + 1 && tokens[begin].starts_with('\'');
    arguments.push_back(is_literal ? std::optional(tokens[begin].substr(1)) : std::nullopt);
    begin = *position + 1;
  }
  return arguments;
}

}  // namespace

bool StoredDateCall::Fits(const std::string& name, const std::vector<std::string>& values) const {
  const auto fits = [](const std::optional<std::string>& stored, const std::string& value) {
    return !stored.has_value() || *stored == value;
  };
  return name == function && std::equal(arguments.begin(), arguments.end(), values.begin(), values.end(), fits);
}

void FindStoredDateCalls(const std::string& definition, std::vector<StoredDateCall>* calls) {
  const std::vector<std::string> tokens = SqlTokens(definition.c_str());
  // The word before the first parenthesis is the table's name.
  const auto first = static_cast<size_t>(std::find(tokens.begin(), tokens.end(), "(") - tokens.begin());
  for (size_t position = first + 1; position < tokens.size(); ++position) {
    if (tokens[position] != "(") continue;
    const std::string& word = tokens[position - 1];
    if (word == "default") {
      ReadSqlArguments(tokens, &position);
    } else if (size_t end = position; IsDateFunction(word.c_str())) {
      calls->push_back({word, ReadSqlArguments(tokens, &end)});
    }
  }
}

}  // namespace quorate::databases
