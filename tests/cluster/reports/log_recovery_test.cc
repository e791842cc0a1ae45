// Tests how a broker describes its log to the controller, and that records survive when a broker loses its disk.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "broker/reports/journal_logs.h"
#include "cluster/requests/admin_codec.h"
#include "cluster/requests/broker_codec.h"
#include "cluster/requests/methods.h"
#include "node/records_fixture.h"

namespace quorate::node {
namespace {

TEST_CASE("DescribeLog reports the epoch of the last record and the first damaged offset") {
  journal::PartitionState state;
  state.start = Offset(0);
  state.end = Offset(100);
  state.epochs = {{Epoch(2), Offset(0)}, {Epoch(4), Offset(60)}, {Epoch(5), Offset(100)}};
  CHECK(DescribeLog(state) == controller::ReplicaLog{4, 100, 100});
  state.damaged = {{Offset(30), Offset(40)}};
  CHECK(DescribeLog(state) == controller::ReplicaLog{4, 30, 100});
}

TEST_CASE("Neighbours with equal logs travel as one entry of a report") {
  controller::ReportLogsRequest request{NodeId(1), BrokerEpoch(5)};
  for (int32_t p = 0; p < 500; ++p) request.partitions.push_back({{TopicId(Uuid(7, 8)), p}, p % 3});
  request.partitions[10].log = {2, 30, 40};
  request.partitions[20].offline = true;
  request.partitions[30].doubt = metadata::LogDoubt::kTorn;
  request.partitions[40].id.partition = 900;
  request.partitions[50].id.topic = TopicId(Uuid(7, 9));
  const std::string packed = requests::EncodeLogReport(request);
  CHECK(packed.size() < 4 * request.partitions.size());
  const controller::ReportLogsRequest decoded = requests::DecodeLogReport(packed).value();
  const auto fields = [](const controller::ReportLogsRequest::Partition& one) {
    return std::tuple(one.id, one.leader_epoch, one.log, one.offline, one.doubt);
  };
  CHECK(std::ranges::equal(decoded.partitions, request.partitions, {}, fields, fields));
  request.partitions.push_back({{TopicId(Uuid(7, 8)), 500}, 0});
  CHECK_FALSE(requests::DecodeLogReport(requests::EncodeLogReport(request)).ok());
}

TEST_CASE("After a crash of all nodes, more partitions than fit into one report regain leaders and full ISRs") {
  constexpr int32_t kPartitions = 1200;
  RecordsCluster cluster(3);
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", kPartitions, 3).ok());
  REQUIRE(cluster.Send(*cluster.MakeProducer(1), {.topic = "orders", .partition = 700, .value = "kept"}).ok());
  for (const int id : {1, 2, 3}) cluster.Crash(id);
  cluster.StartAll();
  int32_t done = 0;
  REQUIRE(cluster.Await([&] {
    for (; done < kPartitions; ++done) {
      const auto now = cluster.Partition(1, "orders", done);
      if (!now || now->leader == kNoNode || now->leader_epoch == 0 || now->isr.size() != 3) return false;
    }
    return true;
  }));
  CHECK(cluster.ReadAll(*cluster.MakeConsumer(1), {"orders", 700}) == std::vector<std::string>{"kept"});
}

TEST_CASE("A wiped broker isn't elected while other replicas hold records, and all partitions recover") {
  const DataFlush flush = GENERATE(DataFlush::kJournal, DataFlush::kNone);
  const bool keeps_id = GENERATE(false, true);
  CAPTURE(flush, keeps_id);
  constexpr int32_t kPartitions = 6;  // only partition 0 gets a record
  RecordsCluster cluster(1, 1, 2);
  cluster.Configure([&](NodeOptions& options) { options.broker.flush = flush; });
  cluster.StartAll();
  REQUIRE(cluster.Create(1, "orders", kPartitions, 3).ok());
  const auto all_in_sync = [&] {
    for (int32_t p = 0; p < kPartitions; ++p) {
      const auto partition = cluster.Partition(1, "orders", p);
      if (!partition || partition->leader == kNoNode || partition->isr.size() != 3) return false;
    }
    return true;
  };
  REQUIRE(cluster.Await(all_in_sync));
  {
    const std::unique_ptr<Producer> producer = cluster.MakeProducer(1);
    REQUIRE(cluster.Send(*producer, {.topic = "orders", .partition = 0, .value = "kept"}).ok());
  }
  cluster.executor().RunFor(absl::Seconds(5));  // long enough for the record to reach the disk even with flush=none
  // 1. Brokers 1 and 2 shut down, which leaves broker 3 as the only member of every ISR.
  // 2. Broker 3 crashes and loses its disk.
  // 3. Brokers 1 and 3 restart. Partition 0 stays leaderless, because broker 2 might have more records.
  // 4. Broker 2 restarts, and all partitions recover.
  for (const int id : {1, 2}) REQUIRE(cluster.ControlledShutdown(id, absl::Seconds(30)).ok());
  for (const int id : {3, 2, 1}) cluster.Crash(id);
  cluster.ReplaceDisk(3, keeps_id);
  for (const int id : {1, 3}) REQUIRE(cluster.Start(id).ok());
  cluster.executor().RunFor(absl::Seconds(30));
  CHECK(cluster.Partition(1, "orders", 0)->leader == kNoNode);
  REQUIRE(cluster.Start(2).ok());
  if (flush == DataFlush::kNone) {
    // The crash has cost brokers 1 and 2 their places, so only broker 3's disk could show that a partition was unused.
    REQUIRE(cluster.Await([&] { return cluster.Partition(1, "orders", 0)->leader != kNoNode; }));
    CHECK(cluster.Partition(1, "orders", 1)->leader == kNoNode);
    const std::string election = requests::EncodeElectLeaders({.unclean = true});
    REQUIRE(cluster.Call(cluster.Clients(1), requests::kElectLeaders, election).ok());
  }
  REQUIRE(cluster.Await(all_in_sync, absl::Minutes(1)));
  const std::unique_ptr<Consumer> consumer = cluster.MakeConsumer(1);
  CHECK(cluster.ReadAll(*consumer, {"orders", 0}) == std::vector<std::string>{"kept"});
}

}  // namespace
}  // namespace quorate::node
