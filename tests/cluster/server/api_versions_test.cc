#include "cluster/server/api_versions.h"

#include <string>

#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/metadata.h"
#include "wire/messages/produce.h"
#include "wire/messages/quorate.h"

namespace quorate::kafka {
namespace {

using testing::TestClient;
using testing::TestPort;
using wire::ApiVersionsRequest;
using wire::ApiVersionsResponse;

const ClusterId kCluster(Uuid(7, 8));

ApiTable Table() {
  ApiTable table;
  table.Serve<wire::MetadataRequest>(
      {.needs = kAnyone, .listeners = kAllListeners, .newest = 12},
      [](const Call&, wire::MetadataRequest, Reply<wire::MetadataResponse> reply) { std::move(reply)({}); });
  table.Serve<wire::ProduceRequest>(
      {.needs = kAnyone, .listeners = kBrokerListeners},
      [](const Call&, wire::ProduceRequest, Reply<wire::ProduceResponse> reply) { std::move(reply)({}); });
  return table;
}

NodeFacts Facts() {
  NodeFacts facts;
  facts.cluster_id = kCluster;
  facts.node_id = NodeId(3);
  facts.supported_features = {{"kraft.version", 0, 1}, {"metadata.version", 7, 33}};
  return facts;
}

ApiVersionsRequest Request() {
  ApiVersionsRequest request;
  request.client_software_name = "apache-kafka-java";
  request.client_software_version = "4.4.0-rc.1";
  return request;
}

std::string Ranges(const ApiVersionsResponse& response) {
  std::string text;
  for (const auto& api : response.api_keys)
    text += std::to_string(api.api_key) + ":" + std::to_string(api.min_version) + "-" +
            std::to_string(api.max_version) + " ";
  return text;
}

TEST_CASE("ApiVersions lists exactly the APIs that the listener serves", "[kafka]") {
  const ApiTable table = Table();
  CHECK(Ranges(DescribeApis(table, kBrokerListeners, Facts(), 4, Request())) == "0:0-13 3:0-12 18:0-5 ");
  CHECK(Ranges(DescribeApis(table, kControllerListeners, Facts(), 0, {})) == "3:0-12 18:0-5 ");
}

TEST_CASE("K-B7: an invalid ApiVersions request gets an error and no APIs", "[kafka]") {
  const ApiTable table = Table();
  const auto error = [&table](const ApiVersionsRequest& request, int16_t version = 5) {
    const ApiVersionsResponse response = DescribeApis(table, kBrokerListeners, Facts(), version, request);
    CHECK(response.api_keys.empty() == (response.error_code != 0));
    return response.error_code;
  };
  CHECK(error(Request()) == 0);
  for (const std::string bad : {"", "bad name", "-x", "x.", "n\xc3\xa4me"}) {
    ApiVersionsRequest request = Request();
    request.client_software_name = bad;
    CHECK(error(request) == wire::kInvalidRequest);
    request = Request();
    request.client_software_version = bad;
    CHECK(error(request, 3) == wire::kInvalidRequest);
  }
  CHECK(error({}, 2) == 0);  // versions 0 to 2 carry no software name
  ApiVersionsRequest addressed = Request();
  addressed.node_id = 3;
  CHECK(error(addressed) == wire::kInvalidRequest);
  addressed.cluster_id = kCluster.ToString();
  CHECK(error(addressed) == 0);
  addressed.node_id = 4;
  CHECK(error(addressed) == wire::kRebootstrapRequired);
  addressed.node_id = 3;
  addressed.cluster_id = "wrongwrongwrongwrongww";
  CHECK(error(addressed) == wire::kRebootstrapRequired);
}

TEST_CASE("K-B8: ApiVersions v3 omits features whose minimum version is 0", "[kafka]") {
  const ApiTable table = Table();
  CHECK(DescribeApis(table, kBrokerListeners, Facts(), 4, Request()).supported_features.size() == 2);
  const ApiVersionsResponse old = DescribeApis(table, kBrokerListeners, Facts(), 3, Request());
  REQUIRE(old.supported_features.size() == 1);
  CHECK(old.supported_features[0].name == "metadata.version");
}

TEST_CASE("K-B2: an unknown version of ApiVersions gets a response, and the connection stays open", "[kafka]") {
  ServerOptions options;
  options.facts = Facts();
  TestPort port(Table(), options);
  TestClient client(port.port());
  // The request has an unknown version (99 or -1). The expected response was recorded from Kafka, and has the layout of
  // version 0.
  for (const std::string& version : {std::string("\0\x63", 2), std::string("\xff\xff", 2)}) {
    std::string frame = std::string("\0\0\0\x0b\0\x12", 6) + version + std::string("\0\0\0\x01\0\0\0", 7);
    client.Write(frame);
    CHECK(client.Read() == std::string("\0\0\0\x01\0\x23\0\0\0\x01\0\x12\0\0\0\x05", 16));
  }
  CHECK(Ranges(client.Ask<ApiVersionsResponse>(Request(), 4)) == "0:0-13 3:0-12 18:0-5 ");
}

TEST_CASE("quorate's own APIs are advertised only to its own client", "[kafka]") {
  ApiTable table;
  table.Serve<wire::QuorateAdminRequest>(
      {.needs = kAnyone}, [](const Call&, const wire::QuorateAdminRequest&, Reply<wire::QuorateAdminResponse>) {});
  ApiVersionsRequest request = Request();
  CHECK(Ranges(DescribeApis(table, kBrokerListeners, Facts(), 4, request)) == "18:0-5 ");
  request.client_software_name = "quorate";
  CHECK(Ranges(DescribeApis(table, kBrokerListeners, Facts(), 4, request)) == "18:0-5 10000:0-0 ");
}

}  // namespace
}  // namespace quorate::kafka
