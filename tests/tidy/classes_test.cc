// A class that outgrows its file must be split into classes. If its methods are spread over several files, a reader
// can't easily find the code that changes a member.
#include <map>
#include <string>
#include <utility>

#include "support/catch.h"
#include "tidy/source_tree.h"

namespace quorate::tidy {
namespace {

// If `line` begins the definition of a member function, returns the class name. Otherwise returns an empty string.
std::string ClassDefinedIn(const std::string& line) {
  const size_t bracket = line.find('(');
  if (bracket == std::string::npos || line[0] == ' ' || line[0] == '#' || line.find('=') < bracket) return "";
  const size_t begin = line.rfind(' ', bracket) + 1;
  const size_t colons = line.rfind("::", bracket);
  if (colons == std::string::npos || colons < begin || line[begin] < 'A' || line[begin] > 'Z') return "";
  return line.substr(begin, colons - begin);
}

TEST_CASE("The functions of a class are defined in one file", "[tidy]") {
  CHECK(ClassDefinedIn("absl::Status Engine::Start() {") == "Engine");
  CHECK(ClassDefinedIn("Engine::~Engine() {") == "Engine");
  CHECK(ClassDefinedIn("Engine::Kind KindOf(int id) {").empty());
  std::map<std::pair<std::string, std::string>, std::string> homes;  // by folder and class
  for (const SourceFile& file : ReadSources({"lib", "tests", "bench", "examples"})) {
    if (!file.path.ends_with(".cc")) continue;
    for (const std::string& line : file.code) {
      const std::string name = ClassDefinedIn(line);
      // These have one factory apart, so that the simulator and the callers of OpenTcp or CreateTcp link no gRPC.
      if (name.empty() || name == "QuorumMember" || name == "OwnerClient" || name == "ProposalClient") continue;
      if (name == "TestQuorum") continue;
      const std::string& home =
          homes.try_emplace({file.path.substr(0, file.path.rfind('/')), name}, file.path).first->second;
      if (home != file.path) FAIL_CHECK(name << " has functions in " << home << " and in " << file.path);
    }
  }
  CHECK(homes.size() > 100);
}

}  // namespace
}  // namespace quorate::tidy
