// The preset `release` compiles several files of a module as one (CMake's unity builds), and the grouping changes
// whenever a file is added or removed. So the names in unnamed namespaces must be unique in the whole module, and must
// differ from the names in its headers.
#include <algorithm>
#include <map>
#include <regex>
#include <set>
#include <string>
#include <vector>

#include "support/catch.h"
#include "tidy/source_tree.h"

namespace quorate::tidy {
namespace {

// The folders that have no unity build.
const std::set<std::string> kApart = {"tests/fuzz", "tests/install"};
// The folders in which each subfolder is a module.
const std::set<std::string> kOfModules = {"lib/cluster", "lib/broker",      "tests/cluster",   "tests/broker",
                                          "tests/node",  "tests/processes", "tests/simulator", "tests/service"};
// The folders whose module doesn't follow from their path, and the module whose unity build they are in.
const std::map<std::string, std::string> kBuiltWith = {{"lib/net/http", "lib/net/http"},
                                                       {"lib/cluster/auth", "lib/node"},
                                                       {"lib/cluster/health/monitor", "lib/node"},
                                                       {"lib/cluster/reports", "lib/node"},
                                                       {"lib/broker/reports", "lib/node"},
                                                       {"lib/cluster/replication", "lib/cluster/registration"},
                                                       {"lib/broker/coordinator", "lib/broker/replicas"},
                                                       {"lib/broker/replication", "lib/broker/replicas"},
                                                       {"lib/broker/serve", "lib/broker/replicas"},
                                                       {"lib/broker/share_delivery", "lib/broker/replicas"},
                                                       {"tests/cluster/client", "tests/broker/client"},
                                                       {"tests/cluster/replication", "tests/broker"},
                                                       {"tests/cluster/sharded_state", "tests/cluster/data_plane"},
                                                       {"tests/broker/batches", "tests/wire"},
                                                       {"tests/broker/coordinator", "tests/broker"},
                                                       {"tests/broker/handlers", "tests/cluster/server"},
                                                       {"tests/broker/quorum_admin", "tests/cluster/requests"},
                                                       {"tests/broker/replicas", "tests/broker"},
                                                       {"tests/broker/replication", "tests/broker"},
                                                       {"tests/broker/serve", "tests/broker"},
                                                       {"tests/broker/share_delivery", "tests/broker"},
                                                       {"tests/net/http", "tests/cluster/health"}};

// Extracts the parameter types: "const std::string& name, int count = 1)…" gives "const std::string&,int,".
std::string ParameterTypes(const std::string& from) {
  static const std::regex name(R"(^\s*(.*?[\w>&*\]])\s*\b\w+\s*(=.*)?$)");
  std::string types;
  std::string parameter;
  const auto finish = [&] {
    std::smatch match;
    if (std::regex_match(parameter, match, name)) parameter = match[1];
    types += parameter + ",";
    parameter.clear();
  };
  int depth = 0;
  for (const char c : from) {
    if (c == ')' && depth == 0) break;
    if (c == '(' || c == '<' || c == '{') ++depth;
    if (c == ')' || c == '>' || c == '}') --depth;
    if (c == ',' && depth == 0) {
      finish();
    } else {
      parameter += c;
    }
  }
  finish();
  return types;
}

bool IsHeader(const SourceFile& file) { return file.path.ends_with(".h"); }

// Returns the names that a header declares, or that a source file declares in unnamed namespaces. A function's name
// maps to the parameter types of each overload. An alias maps to its target. Any other name maps to the file's path.
std::map<std::string, std::set<std::string>> NamesOf(const SourceFile& file) {
  static const std::regex type(R"(^(?:struct|class|enum class|enum) (\w+)[^;]*$)");
  static const std::regex alias(R"(^using (\w+) = (.*))");
  static const std::regex constant(R"(^(?:inline )?(?:constexpr|const)\b.*?[ &*](k[A-Z]\w*)(?: =|[{([]).*)");
  static const std::regex function(R"(^[A-Za-z][\w:<>,&*\[\] ]*[ &*](\w+)\((.*))");
  std::map<std::string, std::set<std::string>> names;
  bool inside = IsHeader(file);
  for (size_t i = 0; i < file.code.size(); ++i) {
    if (file.code[i].rfind("namespace {", 0) == 0) inside = true;
    if (file.lines[i] == "}  // namespace") inside = IsHeader(file);
    const std::string& line = file.code[i];
    std::smatch match;
    if (!inside || line.empty() || line.front() == ' ' || line.rfind("TEST_CASE", 0) == 0) continue;
    if (std::regex_match(line, match, type)) {
      names[match[1]].insert(file.path);
    } else if (std::regex_match(line, match, alias)) {
      names[match[1]].insert("= " + match[2].str());
    } else if (std::regex_match(line, match, constant)) {
      names[match[1]].insert(file.path);
    } else if (std::regex_match(line, match, function)) {
      std::string parameters = match[2];
      for (size_t more = i + 1; more < file.code.size() && parameters.find_first_of("{;") == std::string::npos;
           ++more) {
        parameters += file.code[more];
      }
      names[match[1]].insert("(" + ParameterTypes(parameters));
    }
  }
  return names;
}

std::string ModuleOf(const std::string& path) {
  for (const auto& [folder, host] : kBuiltWith) {
    if (path.starts_with(folder + "/")) return host;
  }
  const size_t second = path.find('/', path.find('/') + 1);
  const size_t third = path.find('/', second + 1);
  return path.substr(0, kOfModules.contains(path.substr(0, second)) && third != std::string::npos ? third : second);
}

struct Seen {
  const SourceFile* file = nullptr;
  std::set<std::string> as;
};

bool Includes(const SourceFile& file, const SourceFile& header) {
  const std::vector<Include> includes = IncludesOf(file);
  return std::any_of(includes.begin(), includes.end(),
                     [&](const Include& include) { return header.path.ends_with("/" + include.target); });
}

// Whether the two declarations can't share a translation unit.
bool Collide(const Seen& one, const Seen& other) {
  // Suppose that a.h and b.cc both declare Size. If b.cc includes a.h, every build sees both declarations, which is
  // safe. If it doesn't, only a unity build may see both, and a call may then resolve differently. That is a collision.
  if (IsHeader(*one.file) != IsHeader(*other.file)) {
    return IsHeader(*one.file) ? !Includes(*other.file, *one.file) : !Includes(*one.file, *other.file);
  }
  if (IsHeader(*one.file)) return false;
  const auto both = [&](char kind) { return one.as.begin()->front() == kind && other.as.begin()->front() == kind; };
  const bool same =
      std::any_of(one.as.begin(), one.as.end(), [&](const std::string& as) { return other.as.contains(as); });
  return both('(') ? same : !(both('=') && same);
}

// Returns "NAME in FILE and FILE" for each pair of declarations that collide.
std::vector<std::string> Collisions(const std::vector<SourceFile>& files) {
  std::map<std::string, std::vector<Seen>> seen;  // by module and name
  std::vector<std::string> collisions;
  for (const SourceFile& file : files) {
    if (kApart.contains(ModuleOf(file.path))) continue;
    for (const auto& [name, as] : NamesOf(file)) {
      std::vector<Seen>& others = seen[ModuleOf(file.path) + " " + name];
      const Seen now{&file, as};
      for (const Seen& other : others) {
        if (Collide(now, other)) collisions.push_back(name + " in " + other.file->path + " and " + file.path);
      }
      others.push_back(now);
    }
  }
  return collisions;
}

SourceFile Unnamed(const std::string& path, std::vector<std::string> lines) {
  lines.insert(lines.begin(), "namespace {");
  lines.emplace_back("}  // namespace");
  return {path, lines, StripCommentsAndStrings(lines)};
}

TEST_CASE("No two files of a module declare names that collide in a unity build", "[tidy]") {
  const std::vector<std::string> none;
  CHECK(Collisions(ReadSources({"lib", "tests"})) == none);
}

TEST_CASE("The name check reports collisions, but allows overloads", "[tidy]") {
  const auto collide = [](const std::string& one, const std::string& other) {
    return Collisions({Unnamed("lib/raft/a.cc", {one}), Unnamed("lib/raft/b.cc", {other})}).size() == 1;
  };
  CHECK(collide("constexpr int kMax = 1;", "constexpr int kMax = 1;"));
  CHECK(collide("struct Call {", "class Call final : public Base {"));
  CHECK(collide("using Slot = A;", "using Slot = B;"));
  CHECK(collide("int Size(const A& a, int b = 1) {", "int Size(const A& other, int c) {"));
  CHECK(collide("struct Size {", "int Size(int a) {"));
  CHECK_FALSE(collide("int Size(const A& a) {", "int Size(const B& b) {"));
  CHECK_FALSE(collide("using Json = nlohmann::json;", "using Json = nlohmann::json;"));
  CHECK_FALSE(collide("int Size(const A& a) {", "int Count(const A& a) {"));
  CHECK(Collisions({Unnamed("lib/raft/a.cc", {"struct Call {"}), Unnamed("lib/base/a.cc", {"struct Call {"})}).empty());
  const SourceFile header = Unnamed("lib/raft/a.h", {"inline int Size(int a);"});
  CHECK(Collisions({header, Unnamed("lib/raft/b.cc", {"int Size(const B& b) {"})}).size() == 1);
  CHECK(Collisions({header, Unnamed("lib/raft/b.cc", {"#include \"raft/a.h\"", "int Size(const B& b) {"})}).empty());
}

}  // namespace
}  // namespace quorate::tidy
