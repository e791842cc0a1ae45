// Tests that the controller allocates producer ids in blocks, and never allocates an id twice.
#include "controller/cluster.h"
#include "controller/errors.h"
#include "controller/registry.h"

namespace quorate::controller {
namespace {

AllocateProducerIdsRequest RequestOf(const Cluster& cluster, int id) {
  return {NodeId(id), cluster.image()->FindBroker(NodeId(id))->epoch};
}

int64_t Allocate(Cluster& cluster, int id) {
  auto block = cluster.Take(cluster.controller().AllocateProducerIds(RequestOf(cluster, id), cluster.ctx()));
  REQUIRE(block.ok());
  CHECK(block->count == 1000);
  return block->first;
}

TEST_CASE("producer id blocks are consecutive across brokers and controller failovers") {
  Cluster cluster;
  cluster.Start({1, 2});
  CHECK(Allocate(cluster, 1) == 0);
  CHECK(Allocate(cluster, 2) == 1000);
  cluster.Elect();
  CHECK(Allocate(cluster, 1) == 2000);
  CHECK(cluster.image()->NextProducerId() == 3000);
}

TEST_CASE("a request gets the next block even while the previous block is uncommitted") {
  Cluster cluster;
  cluster.Start({1, 2});
  auto first = cluster.controller().AllocateProducerIds(RequestOf(cluster, 1), cluster.ctx());
  REQUIRE(first.ok());
  REQUIRE(first->records.size() == 1);  // the response waits for this record
  REQUIRE(cluster.controller().Replay(first->records, cluster.end(), cluster.epoch()).ok());
  RequestContext later = cluster.ctx();
  later.next_offset += 1;
  auto second = cluster.controller().AllocateProducerIds(RequestOf(cluster, 2), later);
  REQUIRE(second.ok());
  CHECK(second->response.first == first->response.first + first->response.count);
}

TEST_CASE("a broker with a stale epoch or an unknown id gets no producer ids") {
  Cluster cluster;
  cluster.Start({1});
  AllocateProducerIdsRequest request = RequestOf(cluster, 1);
  cluster.Pass(absl::Seconds(30));
  cluster.Register(1, 2);
  CHECK(KafkaErrorOf(cluster.controller().AllocateProducerIds(request, cluster.ctx()).status()) == kStaleBrokerEpoch);
  request.broker = NodeId(7);
  CHECK(KafkaErrorOf(cluster.controller().AllocateProducerIds(request, cluster.ctx()).status()) == kStaleBrokerEpoch);
  CHECK(cluster.image()->NextProducerId() == 0);
}

TEST_CASE("producer id allocation fails after the last block, and doesn't wrap around") {
  Cluster cluster;
  cluster.Start({1});
  cluster.Commit({metadata::ProducerIdsRecord{NodeId(1), BrokerEpoch(1), INT64_MAX - 1000}});
  CHECK(Allocate(cluster, 1) == INT64_MAX - 1000);
  CHECK(KafkaErrorOf(cluster.controller().AllocateProducerIds(RequestOf(cluster, 1), cluster.ctx()).status()) == -1);
}

}  // namespace
}  // namespace quorate::controller
