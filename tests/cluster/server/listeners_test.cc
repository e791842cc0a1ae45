// Tests a broker with several listeners. A client gets the advertised addresses for the listener that it uses (K-M6).
#include <string>

#include "cluster/requests/fake_requests.h"
#include "cluster/server/handlers/all.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "metadata/image_builder.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/cluster.h"
#include "wire/messages/metadata.h"

namespace quorate::kafka {
namespace {

using testing::TestClient;
using testing::TestPort;

MetadataImagePtr TwoBrokers() {
  metadata::ImageBuilder builder(MetadataImage::Empty());
  for (const int id : {1, 2}) {
    BrokerInfo broker;
    broker.id = NodeId(id);
    broker.epoch = BrokerEpoch(0);
    broker.fenced = false;
    const std::string name = "broker-" + std::to_string(id);
    broker.endpoints = {{{"INTERNAL", name + ".local", 9092}}, {{"EXTERNAL", name + ".example.com", 443}}};
    REQUIRE(builder.Replay(metadata::RegisterBrokerRecord{broker}).ok());
  }
  return std::move(builder).Build({Offset(1), Epoch(1)}).image;
}

TEST_CASE("A client gets the brokers' advertised addresses for the listener that the client uses", "[kafka]") {
  requests::FakeRequests requests;
  requests.image = TwoBrokers();
  ApiTable table;
  const Backend backend{ClusterId(), NodeId(1), &requests, SystemClock()};
  ServeMetadata(backend, &table);
  ServeDescribeCluster(backend, &table);
  TestPort port(std::move(table));
  const auto internal = port.Open("INTERNAL");
  const auto external = port.Open("EXTERNAL");
  struct Expected {
    uint16_t port;
    std::string host;
    int32_t advertised;
  };
  for (const Expected& expected :
       {Expected{internal->port(), ".local", 9092}, Expected{external->port(), ".example.com", 443}}) {
    TestClient client(expected.port);
    const auto metadata = client.Ask<wire::MetadataResponse>(wire::MetadataRequest(), 12);
    REQUIRE(metadata.brokers.size() == 2);
    CHECK(metadata.brokers[0].host == "broker-1" + expected.host);
    CHECK(metadata.brokers[1].host == "broker-2" + expected.host);
    CHECK(metadata.brokers[1].port == expected.advertised);
    const auto cluster = client.Ask<wire::DescribeClusterResponse>(wire::DescribeClusterRequest(), 1);
    REQUIRE(cluster.brokers.size() == 2);
    CHECK(cluster.brokers[0].host == "broker-1" + expected.host);
  }
  // No broker advertises this listener, so its Metadata response lists no brokers.
  CHECK(TestClient(port.port()).Ask<wire::MetadataResponse>(wire::MetadataRequest(), 12).brokers.empty());
}

TEST_CASE("A controller's listener neither advertises nor serves broker APIs", "[kafka]") {
  requests::FakeRequests requests;
  ApiTable table;
  const Backend backend{ClusterId(), NodeId(1), &requests, SystemClock()};
  ServeMetadata(backend, &table);
  TestPort port(std::move(table));
  const auto controllers = port.Open("CONTROLLER", kControllerListeners);
  TestClient client(controllers->port());
  const auto versions = client.Ask<wire::ApiVersionsResponse>(wire::ApiVersionsRequest(), 0);
  for (const auto& range : versions.api_keys) CHECK(range.api_key != static_cast<int16_t>(wire::ApiKey::kMetadata));
  client.Send(wire::MetadataRequest(), 9, 2);
  CHECK(client.IsClosed());
}

}  // namespace
}  // namespace quorate::kafka
