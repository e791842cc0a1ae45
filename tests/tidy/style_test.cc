// House style that a compiler doesn't check: lengths, guards, banned calls, marks that must not stay.
#include <algorithm>
#include <cctype>
#include <regex>
#include <string>
#include <vector>

#include "support/catch.h"
#include "tidy/source_tree.h"

namespace quorate::tidy {
namespace {

constexpr size_t kLinesMax = 800;

const std::vector<std::string> kAll = {"lib", "include", "tests", "examples", "bench"};

struct Ban {
  const char* name;
  std::vector<std::string> words;  // one of them is in each line that breaks it: looked for first, because it is cheap
  std::regex pattern;
  std::vector<std::string> folders;  // where it is banned
  std::vector<std::string> allowed;  // path prefixes where it isn't
  const char* instead;
};

std::vector<Ban> Bans() {
  return {
      {"a clock of std::chrono",
       {"_clock"},
       std::regex(R"(\b(system_clock|steady_clock|high_resolution_clock)\b)"),
       {"lib"},
       {"lib/base/", "lib/net/", "lib/transport/"},
       "take a Clock (quorate/environment.h)"},
      {"a second monotonic clock",
       {"CLOCK_MONOTONIC"},
       std::regex(R"(\bCLOCK_MONOTONIC)"),
       {"lib"},
       {},
       "use SystemClock: on macOS, the steady clock that timers go by is another one"},
      {"absl::Now",
       {"absl::"},
       std::regex(R"(\babsl::(Now|GetCurrentTimeNanos)\s*\()"),
       {"lib"},
       {"lib/base/", "lib/net/", "lib/transport/"},
       "take a Clock (quorate/environment.h)"},
      {"a thread",
       {"std::thread", "std::jthread", "std::async"},
       std::regex(R"(\bstd::(thread(?!::id)|jthread|async)\b)"),
       {"lib"},
       {"lib/base/", "lib/net/", "lib/transport/", "lib/net/http/listener.",
        "lib/testing/transport_conformance.cc"},  // the suite calls from several at once
       "take an Executor (quorate/environment.h)"},
      {"entropy",
       {"rand", "mt19937"},
       std::regex(R"(\bstd::(random_device|mt19937(_64)?|default_random_engine)\b|\brand\s*\(\s*\))"),
       {"lib"},
       {"lib/base/"},
       "take a Random (quorate/environment.h)"},
      {"a file",
       {"open", "sync", "pwrite", "pread", "posix_fallocate", "ftruncate", "rename", "unlink", "mkdir", "fstream",
        "filesystem"},
       std::regex(
           R"(\b(fopen|freopen|fsync|fdatasync|pwrite|pread|posix_fallocate|ftruncate)\s*\(|::(open|openat|rename|unlink|mkdir)\s*\(|\bstd::(i|o)?fstream\b|\bstd::filesystem\b)"),
       {"lib"},
       {"lib/base/", "lib/net/", "lib/transport/"},
       "take a FileSystem (quorate/file_system.h, rule R-08)"},
      {"a socket",
       {"socket", "Socket", "bind", "listen", "accept", "Accept", "connect", "getaddrinfo"},
       std::regex(R"((::(socket|bind|listen|accept4?|connect|getaddrinfo)|platform::(OpenSocket|Accept))\s*\()"),
       {"lib"},
       {"lib/base/platform_posix.cc", "lib/net/", "lib/transport/", "lib/cli/server/systemd."},
       "take a Transport (quorate/transport.h)"},
      {"an end of the process",
       {"abort", "exit", "terminate"},
       std::regex(R"((^|[^\w.>])(std::|::)?(abort|_?exit|quick_exit|terminate)\s*\()"),
       {"lib"},
       {"lib/cli/"},
       "halt the node with a status: the process is the host's"},
      {"an assertion",
       {"assert", "ASSERT", "ABSL_RAW_CHECK", "__builtin_"},
       std::regex(
           R"((^|[^\w])(assert|ABSL_(HARDENING_)?ASSERT|ABSL_RAW_CHECK|GPR_ASSERT)\s*\(|__builtin_(trap|unreachable)\b)"),
       {"lib"},
       {},
       "QUORATE_INVARIANT (base/invariant.h): it stops the node, and not the process"},
      {"a throw", {"throw"}, std::regex(R"((^|[^\w])throw\s)"), {"lib", "include"}, {}, "return an absl::Status"},
      {"run-time type information",
       {"dynamic_", "type", "any", "target", "get_deleter", "rethrow_if_nested"},
       std::regex(
           R"(\b(dynamic_(pointer_)?cast|typeid|any_cast|rethrow_if_nested|std::(any|type_index|type_info|get_deleter))\b|(\.|->)(template )?(target<|target_type\())"),
       {"lib", "include"},
       {},
       "use Recognizable (base/recognizable.h): an application may compile its objects with -fno-rtti"},
      {"stderr or stdout",
       {"std::c", "printf", "puts"},
       std::regex(R"(\bstd::(cout|cerr|clog)\b|\b(printf|fprintf|puts)\s*\()"),
       {"lib"},
       {"lib/cli/", "lib/testing/missing_features.cc"},  // a suite without options has no other way to report
       "write to the LogSink"},
      {"std::string_view",
       {"std::string_view"},
       std::regex(R"(\bstd::string_view\b)"),
       {"lib", "include"},
       {},
       "absl::string_view: Debian's Abseil doesn't convert between the two"},
      {"a lock of Abseil",
       {"absl::"},
       std::regex(
           R"(\babsl::((Reader|Writer)?Mutex(Lock(Maybe)?)?|ReleasableMutexLock|CondVar|Notification|BlockingCounter|Barrier)\b)"),
       kAll,
       {},
       "std::mutex and std::condition_variable: Debian's Abseil isn't built for the thread sanitizer, which so doesn't "
       "see what these protect"},
      {"two draws in one expression",
       {"andom"},
       std::regex(
           R"(^(?!.*\bif \().*\b\w*[rR]andom_?(->|\.)(Next|Below)\([^?;]*\)[^?;&|=]*[,+*|][^?;&|=]*[rR]andom_?(->|\.)(Next|Below)\()"),
       {"lib", "tests"},
       {"lib/cli/"},
       "give each a statement of its own: gcc and clang don't agree which comes first, and a seed must"},
      {"a sleep",
       {"sleep", "Sleep", "CondVar", "poll"},
       std::regex(
           R"(\b(sleep_for|sleep_until|usleep|nanosleep|SleepFor|sleep)\s*\(|\bCondVar(\(\)\.|\{\}\.| never\b)|\bpoll\(nullptr)"),
       {"lib", "tests", "examples"},
       {"lib/base/", "lib/net/", "lib/transport/", "tests/support/wait.cc", "tests/transport/", "tests/tidy/",
        "tests/processes/operations/sync_hangs.cc",
        // These poll a remote cluster, or back off from it.
        "lib/cli/admin/replica_moves.cc", "lib/cli/admin/directory_moves.cc", "lib/cli/migrate/target_cluster.cc",
        "lib/cli/server/health_command.cc", "lib/cluster/health/monitor/check_health.cc",
        "lib/cluster/sharded_state/admin/topic_backup.cc", "lib/cluster/sharded_state/admin/partition_comparison.cc",
        "lib/cluster/client/cluster_client.cc", "examples/replicated_sqlite/client.cc",
        "lib/broker/quorum_admin/command_client.cc", "tests/processes/replicated_kv/demonstration.cc",
        "examples/coordination/",
        // These block their caller, and poll a state whose changes nothing announces.
        "lib/multiraft/quorum_host.cc", "lib/node/cluster_member.cc", "lib/service/member/quorum_member.cc",
        "lib/service/member/run_until_signalled.cc", "lib/node/test_cluster/test_cluster.cc",
        "lib/service/test_quorum/test_quorum.cc",
        // Their delays are the fault.
        "tests/processes/hosts/sick_host.cc", "tests/processes/entry_points/faults.cc",
        "tests/processes/entry_points/load.cc", "tests/processes/entry_points/shortages.cc"},
       "wait for a condition with a deadline (tests/support/wait.h), or use virtual time"},
  };
}

bool Has(const std::string& line, const std::vector<std::string>& words) {
  return std::any_of(words.begin(), words.end(),
                     [&line](const std::string& word) { return line.find(word) != std::string::npos; });
}

bool Breaks(const std::string& line, const Ban& ban) {
  return Has(line, ban.words) && std::regex_search(line, ban.pattern);
}

bool HasPrefix(const std::string& text, const std::vector<std::string>& prefixes) {
  for (const std::string& prefix : prefixes) {
    if (text.rfind(prefix, 0) == 0) return true;
  }
  return false;
}

TEST_CASE("Nothing reaches the world behind the interfaces' back", "[tidy]") {
  for (const Ban& ban : Bans()) {
    for (const SourceFile& file : ReadSources(ban.folders)) {
      if (HasPrefix(file.path, ban.allowed)) continue;
      for (size_t i = 0; i < file.code.size(); ++i) {
        if (Breaks(file.code[i], ban)) {
          FAIL_CHECK(file.path << ":" << i + 1 << " uses " << ban.name << "; " << ban.instead);
        }
      }
    }
  }
}

TEST_CASE("The bans find what they are about", "[tidy]") {
  const auto banned = [](const std::string& line) {
    std::string names;
    for (const Ban& ban : Bans()) {
      if (Breaks(StripCommentsAndStrings({line}).front(), ban)) names += std::string(ban.name) + ";";
    }
    return names;
  };
  CHECK(banned("auto t = std::chrono::steady_clock::now();") == "a clock of std::chrono;");
  CHECK(banned("  std::thread worker(run);") == "a thread;");
  CHECK(banned("int fd = ::open(path, O_RDONLY);") == "a file;");
  CHECK(banned("  std::abort();") == "an end of the process;");
  CHECK(banned("  exit(1);") == "an end of the process;");
  CHECK(banned("  assert(a < b);") == "an assertion;");
  CHECK(banned("static_assert(sizeof(a) == 4); QUORATE_INVARIANT(a < b);").empty());
  CHECK(banned("std::this_thread::sleep_for(d);") == "a sleep;");
  CHECK(banned("CondVar().WaitFor(mutex, d);") == "a sleep;");
  CHECK(banned("  CondVar never;") == "a sleep;");
  CHECK(banned("poll(nullptr, 0, 20);") == "a sleep;");
  CHECK(banned("  absl::MutexLock lock(&mutex_);") == "a lock of Abseil;");
  CHECK(banned("  absl::Notification answered;") == "a lock of Abseil;");
  CHECK(banned("if (x) throw std::runtime_error(y);") == "a throw;");
  for (const char* line :
       {"dynamic_cast<Own*>(file)", "std::dynamic_pointer_cast<Own>(sink)", "typeid(*store)", "std::any value;",
        "done.target<Own>()", "done->target_type()", "std::get_deleter<Own>(sink)"}) {
    CHECK(banned(line) == "run-time type information;");
  }
  CHECK(banned("std::any_of(a, b, f) && move.target < end && owned.get_deleter().armed").empty());
  CHECK(banned("id = Uuid(random_->Next(), random_->Next());") == "two draws in one expression;");
  CHECK(banned("int bit = random->Below(n) * 8 + random->Below(8);") == "two draws in one expression;");
  CHECK(banned("int n = random_.Below(random_.Below(4) == 0 ? 5 : 9);").empty());
  CHECK(banned("if (random_.Below(4) == 0) Wait(random_.Below(9));").empty());
  CHECK(banned("// throw exit(1) std::thread").empty());
  CHECK(banned("Log(\"exit(1)\");").empty());
  CHECK(banned("pool.exit(1); node->terminate();").empty());
  CHECK(banned("on_exit(x); files->Open(path, mode);").empty());
}

TEST_CASE("Files have a bounded length", "[tidy]") {
  for (const SourceFile& file : ReadSources(kAll)) {
    INFO(file.path);
    CHECK(file.lines.size() <= kLinesMax);
  }
}

TEST_CASE("Headers are guarded by their path", "[tidy]") {
  for (const SourceFile& file : ReadSources(kAll)) {
    if (!file.path.ends_with(".h")) continue;
    std::string path = file.path;
    if (path.rfind("lib/", 0) == 0) path = "quorate/" + path.substr(4);
    if (path.rfind("include/", 0) == 0) path = path.substr(8);
    if (path.rfind("quorate/", 0) != 0) path = "quorate/" + path;
    std::string guard;
    for (char c : path) guard += isalnum(static_cast<unsigned char>(c)) ? static_cast<char>(toupper(c)) : '_';
    guard += "_";
    // A room may say lib in it: headers of the same name exist in include/quorate/ and in lib/.
    const std::string longer = "QUORATE_LIB_" + guard.substr(8);
    const bool in_lib = file.path.rfind("lib/", 0) == 0;
    if (in_lib && std::count(file.lines.begin(), file.lines.end(), "#ifndef " + longer) == 1) guard = longer;
    INFO(file.path << " should be guarded by " << guard);
    CHECK(std::count(file.lines.begin(), file.lines.end(), "#ifndef " + guard) == 1);
    CHECK(std::count(file.lines.begin(), file.lines.end(), "#define " + guard) == 1);
    CHECK(file.lines.back() == "#endif  // " + guard);
  }
}

TEST_CASE("Headers begin by saying what they are for", "[tidy]") {
  for (const SourceFile& file : ReadSources({"lib", "include"})) {
    if (!file.path.ends_with(".h") || file.lines.empty()) continue;
    INFO(file.path);
    CHECK(file.lines.front().rfind("// ", 0) == 0);
  }
}

TEST_CASE("Nothing is left to be done later", "[tidy]") {
  const std::vector<std::string> words = {"TODO", "FIXME", "XXX", "HACK"};
  const std::regex mark(R"(\b(TODO|FIXME|XXX|HACK)\b)");
  for (const SourceFile& file : ReadSources(kAll)) {
    if (file.path == "tests/tidy/style_test.cc") continue;
    for (size_t i = 0; i < file.lines.size(); ++i) {
      if (!Has(file.lines[i], words) || !std::regex_search(file.lines[i], mark)) continue;
      FAIL_CHECK(file.path << ":" << i + 1 << ": " << file.lines[i]);
    }
  }
}

}  // namespace
}  // namespace quorate::tidy
