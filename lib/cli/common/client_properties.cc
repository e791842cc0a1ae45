#include "cli/common/client_properties.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

absl::StatusOr<std::vector<ClientProperty>> ParseClientProperties(absl::string_view text, const std::string& file) {
  absl::StatusOr<std::vector<PropertyLine>> lines = ParsePropertyLines(text, file);
  if (!lines.ok()) return lines.status();
  std::vector<ClientProperty> properties;
  for (PropertyLine& line : *lines) {
    properties.push_back({std::move(line.key), std::move(line.value), absl::StrCat(file, ", line ", line.number)});
  }
  return properties;
}

absl::StatusOr<std::vector<ClientProperty>> ReadClientProperties(FileSystem* files, const std::string& path) {
  absl::StatusOr<std::string> text = ReadFile(files, path);
  if (!text.ok()) return text.status();
  return ParseClientProperties(*text, path);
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
