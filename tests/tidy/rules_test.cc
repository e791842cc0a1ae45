// Comments and tests cite design rules by ids such as M-08 and K-L41. docs/internals/rules.md has one line per rule.
// Every cited id must have a line, and every line's id must be cited. The files that a line names must exist.
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "support/catch.h"

namespace quorate::tidy {
namespace {

namespace fs = std::filesystem;

const std::regex kId(R"(\b(F-[PDNXHB]\d\d|[MRIC]-\d\d|K-[A-Z]\d{1,2})\b)");

std::string TextOf(const fs::path& path) {
  std::ifstream in(path, std::ios::binary);
  std::stringstream text;
  text << in.rdbuf();
  return text.str();
}

// Returns true if the ids in this file don't count as uses. That applies to the list of rules itself, to the files of
// release 0.1, and to the simulator's recorded runs.
bool IsQuoted(const std::string& path) {
  return path == "docs/internals/rules.md" || path.rfind("tests/release/0.1/", 0) == 0 ||
         path.rfind("tests/simulator/seeds/", 0) == 0;
}

// Returns the rule id whose '-' is at index `dash`, or an empty string. The regex runs only near dashes, because
// running it over the whole tree would take longer than all other tidy tests together.
std::string IdAround(const std::string& text, size_t dash) {
  if (dash == 0 || std::string_view("FMRICK").find(text[dash - 1]) == std::string_view::npos) return "";
  const std::string around = text.substr(dash < 2 ? 0 : dash - 2, 7);
  std::smatch id;
  return std::regex_search(around, id, kId) ? id.str() : "";
}

std::map<std::string, std::string> FirstUses(const std::vector<std::string>& folders) {
  std::map<std::string, std::string> uses;
  const fs::path root(QUORATE_SOURCE_DIR);
  for (const std::string& folder : folders) {
    for (const auto& entry : fs::recursive_directory_iterator(root / folder)) {
      const std::string path = fs::relative(entry.path(), root).string();
      if (!entry.is_regular_file() || IsQuoted(path)) continue;
      const std::string text = TextOf(entry.path());
      for (size_t dash = text.find('-'); dash != std::string::npos; dash = text.find('-', dash + 1)) {
        if (const std::string id = IdAround(text, dash); !id.empty()) uses.emplace(id, path);
      }
    }
  }
  return uses;
}

struct Rule {
  std::string id;
  std::vector<std::string> files;  // the paths that the rule's line names
};

std::vector<Rule> RulesOf(const std::string& page) {
  static const std::regex file(R"(\| `([^`]+)`)");
  std::vector<Rule> rules;
  std::stringstream lines(page);
  for (std::string line; std::getline(lines, line);) {
    std::smatch id;
    if (line.rfind("| ", 0) != 0 || !std::regex_search(line, id, kId) || id.position() != 2) continue;
    Rule rule = {.id = id.str(), .files = {}};
    for (std::sregex_iterator it(line.begin(), line.end(), file), end; it != end; ++it) rule.files.push_back((*it)[1]);
    rules.push_back(std::move(rule));
  }
  return rules;
}

TEST_CASE("Each rule id in use has a line in docs/internals/rules.md", "[tidy]") {
  const fs::path root(QUORATE_SOURCE_DIR);
  const std::map<std::string, std::string> uses = FirstUses({"lib", "proto", "tests", "examples", "bench", "docs"});
  REQUIRE(uses.size() > 200);
  std::set<std::string> known;
  for (const Rule& rule : RulesOf(TextOf(root / "docs/internals/rules.md"))) {
    INFO(rule.id);
    CHECK(known.insert(rule.id).second);
    CHECK(uses.count(rule.id) == 1);  // fails if no file cites this rule
    for (const std::string& file : rule.files) {
      INFO(file);
      CHECK(fs::exists(root / file));
    }
  }
  for (const auto& [id, path] : uses) {
    if (known.count(id) == 0) FAIL_CHECK(path << " names " << id << ", which docs/internals/rules.md doesn't explain");
  }
}

TEST_CASE("Public headers contain no rule ids", "[tidy]") {
  const std::map<std::string, std::string> none;
  CHECK(FirstUses({"include"}) == none);
}

TEST_CASE("RulesOf extracts the rule id and the file paths from each table row", "[tidy]") {
  const std::vector<Rule> rules = RulesOf(
      "| id | rule | kept in | shown by |\n|---|---|---|---|\n"
      "| M-08 | Not as M-09. | `lib/a.cc` | `tests/a_test.cc` |\n| K-L41 | The newest `key` stays. | | |\nM-10 in "
      "prose\n");
  REQUIRE(rules.size() == 2);
  CHECK(rules[0].id == "M-08");
  CHECK(rules[0].files == std::vector<std::string>{"lib/a.cc", "tests/a_test.cc"});
  CHECK(rules[1].id == "K-L41");
  CHECK(rules[1].files.empty());
}

}  // namespace
}  // namespace quorate::tidy
