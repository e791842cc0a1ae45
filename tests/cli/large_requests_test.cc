// Tests commands that cover more items than one request may hold, and files that are larger than a properties file.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/common/batches.h"
#include "cli/real_cluster.h"
#include "cli/temp_dir.h"
#include "quorate/limits.h"
#include "support/catch.h"

namespace quorate::cli::large_requests {
namespace {

using matchers::Contains;

constexpr ptrdiff_t kCount = limits::kRecordsPerOperationMax + 1;

ptrdiff_t Lines(const std::string& text) { return std::ranges::count(text, '\n'); }

TEST_CASE("Commands cover more topics than one request may name", "[cli]") {
  const RealCluster cluster({.nodes = 1});
  const auto admin = cluster.Admin();
  std::vector<std::string> names, entries;
  std::vector<NewTopic> topics;
  for (ptrdiff_t i = 0; i < kCount; ++i) {
    names.push_back(absl::StrCat("many", i));
    topics.push_back({.name = names.back()});
    entries.push_back(absl::StrCat(R"({"topic": ")", names.back(), R"(", "partition": 0})"));
  }
  for (const std::vector<NewTopic>& batch : InBatches(topics)) REQUIRE(admin->CreateTopics(batch, false).ok());

  names.push_back(names.front());
  const auto described = admin->DescribeTopics(names);
  names.pop_back();
  REQUIRE(described.status() == absl::OkStatus());
  CHECK(std::ranges::equal(*described, names, {}, &TopicDescription::name));

  CHECK(Lines(cluster.Output("topics --describe")) == 2 * kCount);
  CHECK(cluster.Output("topics --describe --under-replicated-partitions").empty());
  CHECK(Lines(cluster.Output("configs --describe --entity-type topics")) == kCount);
  CHECK(Lines(cluster.Output("get-offsets --topic many.*")) == kCount);
  const TempDir dir;
  const std::string file =
      dir.Write("all.json", absl::StrCat(R"({"partitions": [)", absl::StrJoin(entries, ","), "]}"));
  const std::string elected = cluster.Output("leader-election --election-type preferred --path-to-json-file " + file);
  CHECK(std::ranges::count(elected, ',') == kCount - 1);
  CHECK_THAT(cluster.Output("topics --alter --topic many.* --replication-factor 1"), Contains("No partition needs"));
  cluster.Output("topics --delete --topic many.*");
  CHECK(cluster.Output("topics --list").empty());
}

TEST_CASE("An offset reset covers more offsets than one commit may hold", "[cli]") {
  const RealCluster cluster({.nodes = 1});
  // Each offset's record repeats the group id, so with a long id, fewer partitions are needed to exceed a
  // commit's size limit.
  const std::string group = " --group " + std::string(600, 'g');
  cluster.Output("topics --create --topic t --partitions 2000");
  cluster.Output("consumer-groups --reset-offsets --execute --to-earliest --topic t" + group);
  CHECK(Lines(cluster.Output("consumer-groups --reset-offsets --export --to-current --all-topics" + group)) == 2000);
}

TEST_CASE("acls changes more ACLs than one request may hold", "[cli]") {
  const RealCluster cluster({.nodes = 1, .security_protocol = SecurityProtocol::kSaslPlaintext});
  std::string flags = " --topic t";
  for (int i = 0; i < 101; ++i) absl::StrAppend(&flags, " --allow-principal User:", i, " --allow-host 10.0.0.", i);
  cluster.Output("acls --add" + flags);
  CHECK(Lines(cluster.Output("acls --list")) > kCount);
  cluster.Output("acls --remove --force" + flags);
  CHECK(cluster.Output("acls --list").empty());
}

TEST_CASE("A file of partitions may be larger than a properties file", "[cli]") {
  const RealCluster cluster({.nodes = 1});
  cluster.Output("topics --create --topic t");
  const TempDir dir;
  const std::string padding(kTextFileBytesMax, ' ');
  const std::string csv = dir.Write("offsets.csv", padding + "g,t,0,0\n");
  const std::string json = dir.Write(
      "partitions.json", padding + R"({"partitions": [{"topic": "t", "partition": 0, "offset": 0, "replicas": [1]}]})");
  cluster.Output("consumer-groups --reset-offsets --group g --execute --from-file " + csv);
  cluster.Output("leader-election --election-type preferred --path-to-json-file " + json);
  cluster.Output("delete-records --offset-json-file " + json);
  cluster.Output("reassign-partitions --verify --reassignment-json-file " + json);
}

}  // namespace
}  // namespace quorate::cli::large_requests
