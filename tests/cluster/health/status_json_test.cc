// Pins the document at /status.json, which the status page and users' scripts read.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cluster/health/routes.h"
#include "metadata/ids.h"
#include "metadata/image_builder.h"
#include "support/catch.h"

namespace quorate::http {
namespace {

// Broker 1 leads all partitions of the topic "orders". The last partition has lost broker 2 from its ISR.
Snapshot SnapshotWithPartitions(int32_t count) {
  std::vector<metadata::Record> records = {metadata::FeatureLevelRecord{"metadata.version", 1}};
  for (const int id : {1, 2}) {
    BrokerInfo broker;
    broker.id = NodeId(id);
    broker.epoch = BrokerEpoch(id);
    broker.incarnation = IncarnationId(Uuid(5, static_cast<uint64_t>(id)));
    broker.fenced = false;
    if (id == 1) broker.rack = "Zürich \"A\"";
    records.emplace_back(metadata::RegisterBrokerRecord{broker});
  }
  records.emplace_back(metadata::TopicRecord{metadata::Topic(1), "orders"});
  for (int32_t i = 0; i < count; ++i) {
    const ReplicaList isr = i + 1 < count ? metadata::Nodes({1, 2}) : metadata::Nodes({1});
    records.emplace_back(
        metadata::PartitionRecord{{metadata::Topic(1), i}, {metadata::Nodes({1, 2}), isr, NodeId(1), 0, 0}});
  }
  metadata::ImageBuilder builder(MetadataImage::Empty());
  for (const metadata::Record& record : records) REQUIRE(builder.Replay(record).ok());
  Snapshot snapshot;
  snapshot.image = std::move(builder).Build({Offset(static_cast<int64_t>(records.size())), Epoch(1)}).image;
  return snapshot;
}

TEST_CASE("The status document has all its members in a fixed order, and escapes any text", "[http]") {
  Snapshot snapshot = SnapshotWithPartitions(2);
  snapshot.self = NodeId(1);
  snapshot.cluster = "c";
  snapshot.time = absl::FromUnixMillis(1'700'000'000'000);
  snapshot.ready = absl::UnavailableError("no\nleader");
  snapshot.own_quorum.leader = NodeId(1);
  snapshot.own_quorum.voters.emplace_back().key.id = NodeId(1);
  snapshot.facts.brokers = {{NodeId(1)}, {NodeId(2), /*fenced=*/true}};
  snapshot.facts.disks = {
      {.node = NodeId(1), .path = "/a\\\xff", .free_bytes = 5'000'000'000, .total_bytes = 6'000'000'000}};
  HealthProblem& problem = snapshot.problems.emplace_back();
  problem.kind = "k";
  problem.message = "m";
  problem.remedy = "r";
  snapshot.groups.groups = {{.id = "orders-app", .state = "Stable", .by_topic = {{"orders", {{0, 2}, {1, 5}}}}}};
  snapshot.metrics = {{.name = "quorate_produced_bytes_total", .samples = {{.value = 1e10}}}};
  CHECK(StatusJson(snapshot, "", "orders") ==
        absl::StrCat(
            R"({"node":1,"cluster":"c","timeMs":1700000000000,"notReady":"no\\nleader","topicCount":1,)"
            R"("partitionCount":2,"problems":[{"kind":"k","message":"m","remedy":"r","severity":"error"}],)"
            R"("quorum":{"leader":1,"epoch":0,"highWatermark":0,"voters":[{"id":1,"state":"leader","lag":-1}]},)"
            R"("brokers":[{"id":1,"state":"running","address":"","rack":"Zürich \"A\"","leaders":2,"replicas":2,)"
            R"("inSync":2,"disks":[{"path":"/a\\\\xff","free":5000000000,"total":6000000000,"ok":true}],"levelMax":0},)"
            R"({"id":2,"state":"fenced","address":"","rack":"","leaders":0,"replicas":2,"inSync":1,"disks":[],)"
            R"("levelMax":0}],)"
            R"("topics":{"matching":1,"rows":[{"name":"orders","partitions":2,"replicas":2,"counts":[1,1,0,0],)"
            R"("cells":"01","opened":[{"index":1,"health":1,"leader":1,"replicas":[1,2],"isr":[1]},)"
            R"({"index":0,"health":0,"leader":1,"replicas":[1,2],"isr":[1,2]}],"bytes":null}]},)"
            R"("groups":{"matching":1,"omitted":0,"rows":[{"id":"orders-app","state":"Stable","topics":1,"lag":7,)"
            R"("lagAtLeast":7,"worst":"orders-1"}],"problem":""},)"
            R"("totals":{"records":0,"bytesIn":10000000000,"bytesOut":0},"notices":[],"release":")",
            Release(), R"(","level":0,"stale":false,"surveyProblem":""})"));
  CHECK(absl::StrContains(StatusJson(snapshot, "", ""), R"("opened":null)"));
  CHECK(absl::StrContains(StatusJson(snapshot, "other", ""), R"("topics":{"matching":0,"rows":[]})"));
}

TEST_CASE("An opened topic lists at most 200 partitions, the least healthy first", "[http]") {
  const std::vector<std::string> parts =
      absl::StrSplit(StatusJson(SnapshotWithPartitions(300), "", "orders"), R"({"index":)");
  REQUIRE(parts.size() == 201);
  CHECK(absl::StartsWith(parts[1], "299,"));
}

TEST_CASE("A text that is cut within a character stays valid UTF-8", "[http]") {
  Snapshot snapshot;
  snapshot.cluster = absl::StrCat(std::string(999, 'a'), "€");
  CHECK(absl::StrContains(StatusJson(snapshot, "", ""), R"(a\\xe2","timeMs")"));
}

}  // namespace
}  // namespace quorate::http
