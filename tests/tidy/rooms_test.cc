// The rooms of lib/ depend downwards only (docs/internals/architecture.md). Read off the includes, so that a shortcut
// is found by the build and not by whoever has to untangle it.
#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "support/catch.h"
#include "tidy/source_tree.h"

namespace quorate::tidy {
namespace {

// From the ground up. A room may include headers of those before it, and of itself. A folder that isn't listed belongs
// to the room around it.
const std::vector<std::string> kRooms = {
    // For all layers.
    "base", "security", "net",
    // The consensus layer.
    "raft", "storage", "transport", "quorum", "service", "service/databases", "multiraft", "testing",
    // The cluster layer.
    "wire", "config", "metadata", "controller", "cluster/requests", "cluster/partition", "cluster/registration",
    "cluster/replication", "cluster/client", "cluster/server", "cluster/health", "cluster/auth", "cluster/reports",
    "cluster/data_plane", "cluster/sharded_state", "cluster/health/monitor",
    // The broker layer.
    "broker/batches", "broker/oauth", "broker/journal", "broker/groups", "broker/transactions", "broker/shares",
    "broker", "broker/quorum_admin", "broker/client", "broker/handlers", "broker/reports",
    // The wiring.
    "node", "node/transfer", "node/test_cluster", "cli"};

struct Strangers {
  std::set<std::string> rooms;
  std::set<std::string> to;
};

// What rooms may not know although it lies below them.
const std::vector<Strangers> kStrangers = {
    {{"raft", "storage"}, {"security", "net"}},
    {{"storage", "transport", "service"}, {"raft"}},
    {{"transport", "service"}, {"storage"}},
    {{"quorum", "multiraft", "testing"}, {"net"}},
    {{"testing"}, {"service"}},
    {{"wire", "config", "metadata", "controller", "cluster/partition", "cluster/registration", "cluster/replication",
      "broker/batches", "broker/journal", "broker/groups", "broker/transactions", "broker/shares", "broker"},
     {"net", "raft", "storage", "transport", "quorum", "service", "multiraft", "testing"}},
    {{"metadata"}, {"config"}},
    {{"cluster/requests"}, {"raft", "storage", "net", "testing"}},
    {{"cluster/partition", "broker/batches", "broker/oauth", "broker/journal", "broker/groups"}, {"metadata"}},
    {{"cluster/partition", "cluster/registration", "cluster/replication", "broker/batches", "broker/oauth",
      "broker/journal", "broker/groups", "broker/transactions", "broker/shares", "broker"},
     {"controller", "cluster/requests", "cluster/client", "cluster/server", "cluster/health", "cluster/auth",
      "cluster/reports", "cluster/data_plane", "cluster/sharded_state", "cluster/health/monitor"}},
    {{"broker/batches", "broker/oauth", "broker/journal", "broker/groups", "broker/transactions", "broker/shares",
      "cluster/client", "broker/client", "cluster/auth", "cluster/health/monitor"},
     {"cluster/partition", "cluster/registration", "cluster/replication"}},
    {{"broker/groups", "broker/transactions", "broker/shares"}, {"broker/journal"}},
    {{"broker/transactions", "broker/shares"}, {"broker/groups"}},
    {{"broker/shares"}, {"broker/transactions"}},
    {{"broker/oauth"}, {"raft", "storage", "transport", "quorum", "service", "testing", "wire"}},
    {{"cluster/client", "broker/client", "broker/quorum_admin"},
     {"raft", "storage", "service", "testing", "broker/journal", "broker/groups", "broker/transactions", "broker"}},
    {{"cluster/server", "broker/handlers"},
     {"raft", "storage", "transport", "quorum", "service", "testing", "cluster/partition", "broker/journal"}},
    // It knows only snapshots of state, such as metadata images.
    {{"cluster/health"},
     {"raft", "storage", "transport", "quorum", "service", "testing", "wire", "config", "controller",
      "cluster/requests", "cluster/partition", "cluster/registration", "cluster/replication", "cluster/client",
      "cluster/server"}},
    {{"cluster/auth"}, {"raft", "cluster/client", "cluster/server"}},
    {{"cluster/reports", "broker/reports", "cluster/data_plane", "cluster/health/monitor"},
     {"raft", "storage", "quorum"}},
    {{"cluster/reports", "broker/reports", "cluster/data_plane"}, {"cluster/auth"}},
    {{"cluster/data_plane"}, {"cluster/client", "cluster/server"}},
    {{"cluster/health/monitor"}, {"cluster/server"}},
    {{"node/test_cluster"}, {"node/transfer"}},
};

bool StartsWith(const std::string& text, const std::string& prefix) { return text.rfind(prefix, 0) == 0; }

ptrdiff_t Height(const std::string& room) { return std::find(kRooms.begin(), kRooms.end(), room) - kRooms.begin(); }

// "raft" for "raft/votes.h", and for its own public headers, "quorate/raft/core.h"; empty for a header that is no
// room's.
std::string RoomOf(std::string include) {
  if (StartsWith(include, "quorate/raft/")) include = include.substr(8);
  std::string innermost;
  for (const std::string& room : kRooms) {
    if (room.size() > innermost.size() && StartsWith(include, room + "/")) innermost = room;
  }
  return innermost;
}

// Why `room` may not include `include`; empty when it may.
std::string Objection(const std::string& room, const std::string& include) {
  const std::string other = RoomOf(include);
  if (other.empty() || other == room) return "";
  if (Height(other) > Height(room)) return "lies above it";
  if (room == "cli") return "is private, and the program is built from the public headers alone";
  if (other == "broker/oauth" && room != "broker/client" && room != "node") {
    return "would add its libraries to the room's";
  }
  for (const Strangers& strangers : kStrangers) {
    if (strangers.rooms.contains(room) && strangers.to.contains(other)) return "is none of its business";
  }
  return "";
}

TEST_CASE("Rooms include only rooms below them", "[tidy]") {
  const std::vector<SourceFile> files = ReadSources({"lib"});
  REQUIRE(files.size() > 20);
  for (const SourceFile& file : files) {
    const std::string room = RoomOf(file.path.substr(4));
    INFO(file.path << " is in no room that this test knows");
    CHECK_FALSE(room.empty());
    for (const Include& include : IncludesOf(file)) {
      const std::string objection = Objection(room, include.target);
      if (!objection.empty())
        FAIL_CHECK(file.path << ":" << include.line << " includes " << include.target << ", which " << objection);
    }
  }
}

TEST_CASE("The rule itself tells right from wrong", "[tidy]") {
  CHECK(Objection("raft", "base/crc32c.h").empty());
  CHECK(Objection("raft", "raft/votes.h").empty());
  CHECK(Objection("quorum", "quorate/raft/core.h").empty());
  CHECK(Objection("raft", "absl/strings/str_cat.h").empty());
  CHECK_FALSE(Objection("raft", "quorum/engine.h").empty());
  CHECK_FALSE(Objection("storage", "quorate/raft/core.h").empty());
  CHECK_FALSE(Objection("broker", "controller/topics.h").empty());
  CHECK_FALSE(Objection("node", "node/test_cluster/cluster_faults.h").empty());
  CHECK_FALSE(Objection("cluster/server", "broker/groups/requests.h").empty());
  CHECK_FALSE(Objection("broker/journal", "broker/replicas/partition.h").empty());
  CHECK_FALSE(Objection("cli", "node/properties.h").empty());
}

TEST_CASE("Public headers include only public headers, and neither gRPC nor protobuf", "[tidy]") {
  for (const SourceFile& file : ReadSources({"include"})) {
    for (const Include& include : IncludesOf(file)) {
      INFO(file.path << ":" << include.line << " includes " << include.target);
      CHECK((StartsWith(include.target, "quorate/") || RoomOf(include.target).empty()));
      CHECK_FALSE(StartsWith(include.target, "grpc"));
      CHECK_FALSE(StartsWith(include.target, "google/"));
      CHECK(include.target.find(".pb.h") == std::string::npos);
    }
  }
}

TEST_CASE("No header includes gRPC or protobuf, but those that only .cc files include", "[tidy]") {
  for (const SourceFile& file : ReadSources({"lib"})) {
    const bool header = file.path.ends_with(".h");
    const bool by_intent = std::any_of(file.lines.begin(), file.lines.end(), [](const std::string& line) {
      return StartsWith(line, "// Only for .cc files");
    });
    if (!header || by_intent || StartsWith(file.path, "lib/transport/")) continue;
    for (const Include& include : IncludesOf(file)) {
      INFO(file.path << ":" << include.line << " includes " << include.target);
      CHECK_FALSE(StartsWith(include.target, "grpc"));
      CHECK_FALSE(StartsWith(include.target, "google/protobuf"));
      CHECK(include.target.find(".pb.h") == std::string::npos);
    }
  }
}

TEST_CASE("Pure rooms include nothing that blocks, waits or draws lots", "[tidy]") {
  const std::set<std::string> banned = {"<thread>", "<mutex>",   "<condition_variable>", "<future>", "<chrono>",
                                        "<random>", "<fstream>", "<iostream>",           "<ctime>",  "<unistd.h>"};
  for (const SourceFile& file : ReadSources({"lib/raft", "lib/controller", "lib/metadata", "lib/wire",
                                             "lib/broker/batches", "lib/cluster/partition", "lib/broker/groups"})) {
    for (const Include& include : IncludesOf(file)) {
      INFO(file.path << ":" << include.line);
      CHECK_FALSE((include.angled && banned.contains("<" + include.target + ">")));
      CHECK_FALSE(include.target == "absl/synchronization/mutex.h");
      CHECK_FALSE(include.target == "quorate/system.h");
    }
  }
}

}  // namespace
}  // namespace quorate::tidy
