// quorate storage: ids, formatting, and what info finds.
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <set>

#include "cli/harness.h"
#include "cli/temp_dir.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata.h"
#include "quorate/storage_adapters.h"
#include "support/catch.h"

namespace quorate::cli {
namespace {

using Catch::Matchers::StartsWith;
using matchers::Contains;
using Json = nlohmann::json;

constexpr char kCluster[] = "p8fFEbKGQ22B6M_Da_vCBw";
constexpr char kDirectory1[] = "3Db5QLSqSZieL3rJBUUegA";
constexpr char kDirectory2[] = "ILZ5MPTeRWakmJu99uBJCA";
constexpr char kLaterSegment[] = "data/00000000000000000007.log";  // shows that a node has written a metadata log

CommandResult Storage(std::vector<std::string> args) {
  FakeCluster cluster;
  args.insert(args.begin(), {"kafka-storage.sh"});
  return Run(&cluster, args);
}

DirectoryIdentity IdentityOf(const std::string& path) {
  auto identity = ReadDirectoryIdentity(PosixFileSystem(), path);
  REQUIRE(identity.ok());
  REQUIRE(identity->has_value());
  return **identity;
}

TEST_CASE("random-uuid prints ids that parse, differ, and never look like an option", "[cli]") {
  std::set<std::string> seen;
  for (int i = 0; i < 2000; ++i) {
    std::string text = Storage({"random-uuid"}).out;
    REQUIRE(text.size() == 23);
    text.pop_back();
    REQUIRE(text.front() != '-');
    auto id = Uuid::Parse(text);
    REQUIRE(id.ok());
    REQUIRE_FALSE(id->is_reserved());
    REQUIRE(seen.insert(text).second);
  }
}

TEST_CASE("format --standalone makes this controller the only voter", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "broker,controller");
  const CommandResult result = Storage({"format", "-c", config, "-t", kCluster, "--standalone"});
  CAPTURE(result.err);
  REQUIRE(result.exit_code == 0);
  CHECK(result.out ==
        "Formatting dynamic metadata voter directory " + (dir / "data") + " with metadata.version 4.0-IV3.\n");
  const DirectoryIdentity identity = IdentityOf(dir / "data");
  CHECK(identity.cluster_id.ToString() == kCluster);
  CHECK(identity.node_id == NodeId(1));
  REQUIRE(identity.initial_voters);
  REQUIRE(identity.initial_voters->size() == 1);
  CHECK(identity.initial_voters->front().key == ReplicaKey{NodeId(1), identity.directory_id});
  CHECK(identity.initial_voters->front().endpoints.front().ToString() == "CONTROLLER://localhost:9093");
}

TEST_CASE("format --initial-controllers takes this node's directory id from the list", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "controller");
  const std::string list = std::string("2@localhost:19093:") + kDirectory2 + ",1@localhost:9093:" + kDirectory1;
  const CommandResult result = Storage({"format", "-c", config, "-t", kCluster, "--initial-controllers", list});
  CAPTURE(result.err);
  REQUIRE(result.exit_code == 0);
  const DirectoryIdentity identity = IdentityOf(dir / "data");
  CHECK(identity.directory_id.ToString() == kDirectory1);
  REQUIRE(identity.initial_voters);
  REQUIRE(identity.initial_voters->size() == 2);
  CHECK((*identity.initial_voters)[1].key.id == NodeId(2));
}

TEST_CASE("format --no-initial-controllers, a static quorum and a broker name no voters", "[cli]") {
  TempDir dir;
  SECTION("joins later") {
    const CommandResult result =
        Storage({"format", "-c", Properties(dir, "controller"), "-t", kCluster, "--no-initial-controllers"});
    REQUIRE(result.exit_code == 0);
    CHECK_THAT(result.out, Contains("Formatting dynamic metadata directory "));
  }
  SECTION("static") {
    const std::string config = Properties(dir, "controller", "controller.quorum.voters=1@localhost:9093\n");
    const CommandResult result = Storage({"format", "-c", config, "-t", kCluster});
    CAPTURE(result.err);
    REQUIRE(result.exit_code == 0);
    CHECK_THAT(result.out, Contains("Formatting metadata directory "));
  }
  SECTION("broker") { REQUIRE(Storage({"format", "-c", Properties(dir, "broker"), "-t", kCluster}).exit_code == 0); }
  CHECK_FALSE(IdentityOf(dir / "data").initial_voters);
}

TEST_CASE("format refuses what doesn't go together, and touches nothing", "[cli]") {
  TempDir dir;
  const std::string controller = Properties(dir, "controller");
  const auto refused = [&](std::vector<std::string> more, const std::string& why, const std::string& config,
                           const std::string& cluster = kCluster) {
    CAPTURE(more, why);
    std::vector<std::string> args = {"format", "-c", config, "-t", cluster};
    args.insert(args.end(), more.begin(), more.end());
    const CommandResult result = Storage(args);
    CHECK(result.exit_code == 1);
    CHECK(result.out.empty());
    CHECK_THAT(result.err, Contains(why));
    CHECK_FALSE(std::filesystem::exists(dir / "data"));
  };
  refused({}, "you must specify one of the following: --standalone", controller);
  refused({"--standalone", "--no-initial-controllers"}, "exclude each other", controller);
  refused({"--standalone"}, "must not be empty", controller, "");
  refused({"--standalone"}, "can't be a cluster's id", controller, "a\nb");
  refused({"--initial-controllers", std::string("2@localhost:9093:") + kDirectory1}, "doesn't list node 1", controller);
  refused({"--initial-controllers", "1@localhost:9093"}, "directory id", controller);
  refused({"--initial-controllers", std::string("1@localhost:") + kDirectory1}, "has no port", controller);
  refused({"--initial-controllers", std::string("x@localhost:9093:") + kDirectory1}, "isn't a node id", controller);
  refused({"--initial-controllers", std::string("1@a:1:") + kDirectory1 + ",1@b:2:" + kDirectory2}, "listed twice",
          controller);
  refused({"--initial-controllers", std::string("1@a:1:") + kDirectory1 + ",2@b:2:" + kDirectory1}, "same directory id",
          controller);
  refused({"--standalone"}, "only use --standalone on a controller", Properties(dir, "broker"));
  refused({"--standalone"}, "You cannot specify controller.quorum.voters",
          Properties(dir, "controller", "controller.quorum.voters=1@localhost:9093\n"));
  refused({"--standalone"}, "doesn't exist", dir / "no-such-file");
  refused({"--standalone"}, "bad.properties:2: node.id=many",
          dir.Write("bad.properties", "process.roles=broker\nnode.id=many\n"));
}

TEST_CASE("format never touches a formatted directory", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "controller");
  REQUIRE(Storage({"format", "-c", config, "-t", kCluster, "--standalone"}).exit_code == 0);
  const DirectoryIdentity before = IdentityOf(dir / "data");

  const CommandResult again = Storage({"format", "-c", config, "-t", kCluster, "--standalone"});
  CHECK(again.exit_code == 1);
  CHECK_THAT(again.err, Contains("is already formatted. Use --ignore-formatted"));
  const CommandResult ignored = Storage({"format", "-c", config, "-t", kCluster, "--standalone", "-g"});
  CHECK(ignored.exit_code == 0);
  CHECK(ignored.out == "All of the log directories are already formatted.\n");
  const CommandResult other = Storage({"format", "-c", config, "-t", kDirectory1, "--standalone", "-g"});
  CHECK(other.exit_code == 1);
  CHECK_THAT(other.err, Contains("belongs to cluster " + std::string(kCluster)));
  CHECK(IdentityOf(dir / "data") == before);
}

TEST_CASE("format prepares every directory of the configuration, the metadata directory last", "[cli]") {
  TempDir dir;
  const std::string config =
      Properties(dir, "broker,controller",
                 "log.dirs=" + (dir / "a") + "," + (dir / "b") + "\nmetadata.log.dir=" + (dir / "m") + "\n");
  const CommandResult result = Storage({"format", "-c", config, "-t", kCluster, "--standalone"});
  CAPTURE(result.err);
  REQUIRE(result.exit_code == 0);
  CHECK(result.out == "Formatting data directory " + (dir / "a") + " with metadata.version 4.0-IV3.\n" +
                          "Formatting data directory " + (dir / "b") + " with metadata.version 4.0-IV3.\n" +
                          "Formatting dynamic metadata voter directory " + (dir / "m") +
                          " with metadata.version 4.0-IV3.\n");
  std::set<std::string> ids;
  for (const char* name : {"a", "b", "m"}) ids.insert(IdentityOf(dir / name).directory_id.ToString());
  CHECK(ids.size() == 3);
}

TEST_CASE("format gives the voters to a metadata directory that log.dirs spells differently", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "broker,controller", "metadata.log.dir=" + (dir / "data/") + "\n");
  const CommandResult result = Storage({"format", "-c", config, "-t", kCluster, "--standalone"});
  CAPTURE(result.err);
  CHECK(result.exit_code == 0);
  CHECK(IdentityOf(dir / "data").initial_voters.has_value());
}

TEST_CASE("format makes a new first entry of log.dirs a data directory if another has the metadata log", "[cli]") {
  const std::string mode =
      GENERATE(std::string("--standalone"), std::string("--initial-controllers=1@localhost:9093:") + kDirectory1);
  TempDir dir;
  REQUIRE(Storage({"format", "-c", Properties(dir, "broker,controller"), "-t", kCluster, mode}).exit_code == 0);
  dir.Write(kLaterSegment, "");
  const std::string config =
      Properties(dir, "broker,controller", "log.dirs=" + (dir / "new") + "," + (dir / "data") + "\n");
  const CommandResult result = Storage({"format", "-c", config, "-t", kCluster, mode, "--ignore-formatted"});
  CAPTURE(mode, result.err);
  CHECK(result.out == "Formatting data directory " + (dir / "new") + " with metadata.version 4.0-IV3.\n");
  CHECK_FALSE(IdentityOf(dir / "new").initial_voters.has_value());
  CHECK(IdentityOf(dir / "new").directory_id.ToString() != IdentityOf(dir / "data").directory_id.ToString());
}

TEST_CASE("format refuses a new first entry of log.dirs in front of an unused metadata directory", "[cli]") {
  TempDir dir;
  REQUIRE(Storage({"format", "-c", Properties(dir, "broker,controller"), "-t", kCluster, "--standalone"}).exit_code ==
          0);
  const std::string config =
      Properties(dir, "broker,controller", "log.dirs=" + (dir / "new") + "," + (dir / "data") + "\n");
  const CommandResult result = Storage({"format", "-c", config, "-t", kCluster, "--standalone", "--ignore-formatted"});
  CHECK_THAT(result.err, Contains("put it first in log.dirs"));
  CHECK_FALSE(std::filesystem::exists(dir / "new"));
}

TEST_CASE("format keeps the SCRAM users of a used directory that has lost meta.properties", "[cli]") {
  const bool adds_user = GENERATE(false, true);
  TempDir dir;
  std::vector<std::string> args = {"format", "-c", Properties(dir, "controller"), "-t", kCluster, "--standalone"};
  REQUIRE(Storage(args).exit_code == 0);
  dir.Write(kLaterSegment, "");
  const std::string users = dir.Write("data/scram-users", "kept");
  REQUIRE(std::filesystem::remove(dir / "data/meta.properties"));
  if (adds_user) args.insert(args.end(), {"--add-scram", "SCRAM-SHA-256=[name=admin,password=secret]"});
  CHECK_THAT(Storage(args).err, Contains("meta.properties: the file is missing") && Contains("Nothing was changed"));
  std::string stored;
  std::ifstream(users) >> stored;
  CHECK(stored == "kept");
}

TEST_CASE("info shows what is there and fails when something is wrong", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "controller");
  CommandResult result = Storage({"info", "-c", config});
  CHECK(result.exit_code == 1);
  CHECK(result.out == "Found problem:\n  " + (dir / "data") + " does not exist\n\n");

  std::filesystem::create_directory(dir / "data");
  result = Storage({"info", "-c", config});
  CHECK(result.exit_code == 1);
  CHECK(result.out == "Found log directory:\n  " + (dir / "data") + "\n\nFound problem:\n  " + (dir / "data") +
                          " is not formatted.\n\n");

  REQUIRE(Storage({"format", "-c", config, "-t", kCluster, "--standalone"}).exit_code == 0);
  result = Storage({"info", "-c", config});
  CHECK(result.exit_code == 0);
  CHECK_THAT(result.out, Contains("Found metadata: {cluster.id=" + std::string(kCluster) + ", directory.id="));
  const Json json = Json::parse(Storage({"info", "-c", config, "--output", "json"}).out);
  CHECK(json["metadata"]["nodeId"] == 1);
  CHECK(json["metadata"]["initialVoters"].size() == 1);
  CHECK(json["problems"].empty());

  std::ofstream(dir / "data/meta.properties") << "garbage";
  result = Storage({"info", "-c", config});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.out, Contains("Error loading " + (dir / "data/meta.properties")));
}

TEST_CASE("info reports damage as JSON even if the damaged bytes aren't UTF-8", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "controller");
  REQUIRE(Storage({"format", "-c", config, "-t", kCluster, "--standalone"}).exit_code == 0);
  dir.Write("data/meta.properties", "#crc=\xff\n");
  const CommandResult result = Storage({"info", "-c", config, "--output", "json"});
  CHECK(result.exit_code == 1);
  const Json json = Json::parse(result.out);
  CHECK(json["problems"].size() == 1);
}

TEST_CASE("A cluster's id may be any text, and is shown as it was typed", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "controller");
  REQUIRE(Storage({"format", "-c", config, "-t", "my-cluster", "--standalone"}).exit_code == 0);
  CHECK(IdentityOf(dir / "data").cluster_id == *ParseClusterId("my-cluster"));
  CHECK_THAT(Storage({"info", "-c", config}).out, Contains("Found metadata: {cluster.id=my-cluster, directory.id="));
  CHECK(Storage({"format", "-g", "-c", config, "-t", "my-cluster", "--standalone"}).exit_code == 0);
  CHECK_THAT(Storage({"format", "-g", "-c", config, "-t", "another", "--standalone"}).err,
             Contains("belongs to cluster my-cluster, and --cluster-id is another"));
}

TEST_CASE("Releases and features are named as in Kafka", "[cli]") {
  const std::string all =
      "metadata.version=25 (4.0-IV3)\nkraft.version=1\nquorate.version=" + std::to_string(kQuorateVersionMax) + "\n";
  CHECK(Storage({"version-mapping"}).out == all);
  CHECK_THAT(Storage({"version-mapping", "--release-version", "4.0"}).out, StartsWith("metadata.version=25 (4.0)\n"));
  CHECK_THAT(Storage({"version-mapping", "-r", "3.9"}).err, Contains("no metadata.version 21 (3.9)"));
  CHECK_THAT(Storage({"version-mapping", "-r", "nine"}).err, Contains("Unknown metadata.version 'nine'"));
  CHECK(Storage({"feature-dependencies", "--feature", "metadata.version=25", "--feature", "kraft.version=1"}).out ==
        "metadata.version=25 (4.0-IV3) has no dependencies.\nkraft.version=1 has no dependencies.\n");
  CHECK_THAT(Storage({"feature-dependencies", "-f", "foo=1"}).err, Contains("Unknown feature: foo"));
  CHECK_THAT(Storage({"feature-dependencies", "-f", "kraft.version=9"}).err, Contains("level 9 is not supported"));
  CHECK_THAT(Storage({"feature-dependencies", "-f", "kraft.version"}).err, Contains("equals sign not found"));

  const auto format = [](std::vector<std::string> more) {
    const TempDir own;
    more.insert(more.begin(), {"format", "-c", Properties(own, "controller"), "-t", "c", "--standalone"});
    return Storage(more);
  };
  CHECK(format({"--release-version", "4.0"}).err.empty());
  const CommandResult older = format({"--release-version", "3.9", "--feature", "group.version=1"});
  CHECK(older.exit_code == 0);
  CHECK_THAT(older.err, Contains("--release-version 3.9 has no effect") && Contains("group.version=1 has no effect"));
  CHECK_THAT(older.out, Contains("with metadata.version 4.0-IV3"));
  CHECK(format({"--feature", "kraft.version=1"}).exit_code == 0);
  CHECK_THAT(format({"--feature", "kraft.version=0"}).err, Contains("Cannot set kraft.version to 0"));
  CHECK_THAT(format({"--feature", "kraft.version=2"}).err, Contains("level 2 is not supported"));
  CHECK_THAT(format({"--feature", "metadata.version=25"}).err, Contains("Use --release-version"));
  CHECK_THAT(format({"--feature", "foo.version=1"}).err, Contains("Unsupported feature: foo.version"));
  CHECK_THAT(format({"--release-version", "9.0"}).err, Contains("Unknown metadata.version '9.0'"));
}

TEST_CASE("info notices a directory of another node", "[cli]") {
  TempDir dir;
  REQUIRE(Storage({"format", "-c", Properties(dir, "controller"), "-t", kCluster, "--standalone"}).exit_code == 0);
  const CommandResult result = Storage({"info", "-c", Properties(dir, "controller", "node.id=2\n")});
  CHECK(result.exit_code == 1);
  CHECK_THAT(result.out, Contains("belongs to node 1, and node.id is 2"));
}

TEST_CASE("recover-quorum says which brokers' logs it hasn't compared", "[cli]") {
  TempDir dir;
  const std::string config = Properties(dir, "broker,controller");
  REQUIRE(Storage({"format", "-c", config, "-t", kCluster, "--standalone"}).exit_code == 0);
  const CommandResult plan = Storage({"recover-quorum", "-c", config, "--other-brokers", "4"});
  CAPTURE(plan.err);
  CHECK_THAT(plan.out, Contains("newest records: unknown, at least 0.") && Contains("weren't compared: 4."));
}

}  // namespace
}  // namespace quorate::cli
