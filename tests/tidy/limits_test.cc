// Each limit has one name and one value, so that no part of the library rejects what another part accepts.
#include <regex>
#include <set>
#include <string>

#include "support/catch.h"
#include "tidy/source_tree.h"

namespace quorate::tidy {
namespace {

TEST_CASE("No other file reuses the name of a constant in quorate/limits.h", "[tidy]") {
  const std::regex constant(R"(\bconstexpr\b[^=]*\b(k[A-Z]\w*) =)");
  std::set<std::string> limits;
  std::smatch found;
  for (const SourceFile& file : ReadSources({"include/quorate"})) {
    if (!file.path.ends_with("/limits.h")) continue;
    for (const std::string& line : file.code) {
      if (std::regex_search(line, found, constant)) limits.insert(found[1]);
    }
  }
  REQUIRE(limits.size() > 30);
  for (const SourceFile& file : ReadSources({"lib", "include"})) {
    if (file.path.ends_with("/limits.h")) continue;
    for (size_t i = 0; i < file.code.size(); ++i) {
      if (file.code[i].find("constexpr") == std::string::npos) continue;
      if (std::regex_search(file.code[i], found, constant) && limits.contains(found[1])) {
        FAIL_CHECK(file.path << ":" << i + 1 << " redefines " << found[1] << "; use limits::" << found[1]
                             << ", or choose another name");
      }
    }
  }
}

}  // namespace
}  // namespace quorate::tidy
