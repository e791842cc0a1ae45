// Fuzzes the principal mapper. The input's first line is a certificate subject, and the rest is a value of
// ssl.principal.mapping.rules.
#include <utility>

#include "absl/strings/str_split.h"
#include "fuzz/fuzz.h"
#include "net/principal_mapper.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  const std::pair<std::string, std::string> input = absl::StrSplit(fuzz::AsText(data, size), absl::MaxSplits('\n', 1));
  const auto& [subject, rules] = input;
  const auto mapper = net::PrincipalMapper::Parse(rules);
  if (!mapper.ok()) {
    fuzz::Promise(mapper.status().message().find('\n') == absl::string_view::npos,
                  "the error message has more than one line");
    return 0;
  }
  const std::optional<std::string> name = (*mapper)->Map(subject);
  const auto longer = net::PrincipalMapper::Parse(rules + ",DEFAULT");
  fuzz::Promise(longer.ok(), "appending DEFAULT made valid rules invalid");
  fuzz::Promise(!name.has_value() || (*longer)->Map(subject) == name,
                "appending DEFAULT changed the result of an earlier rule");
  return 0;
}
