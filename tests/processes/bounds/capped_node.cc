#include "processes/bounds/capped_node.h"

#include <cstdlib>
#include <fstream>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "absl/time/clock.h"
#include "broker/batches/batch_builder.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/produce.h"
#include "wire/messages/security.h"
#include "wire/messages/topics.h"

namespace quorate::bounds {
namespace {

constexpr char kNodeProperties[] = R"(
process.roles=broker,controller
node.id=1
listeners=ADMIN://127.0.0.1:$0,GUEST://127.0.0.1:$1,CONTROLLER://127.0.0.1:$2
listener.security.protocol.map=ADMIN:PLAINTEXT,GUEST:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=ADMIN
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:$2
quorate.http.listener=127.0.0.1:$3
log.dirs=$4
quorate.data.journal.bytes=67108864
group.initial.rebalance.delay.ms=0
sasl.enabled.mechanisms=PLAIN
listener.name.guest.plain.sasl.jaas.config=\
  org.apache.kafka.common.security.plain.PlainLoginModule required user_guest="secret";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
)";

std::string ProgramUnderTest() {
  const char* const other = std::getenv("QUORATE_BOUNDS_PROGRAM");
  return other != nullptr ? other : testing::Program();
}

}  // namespace

CappedNode::CappedNode(const std::string& properties)
    : cluster_(testing::Cluster::Unformatted{"bounds", ProgramUnderTest()}) {
  std::ofstream(cluster_.config(1)) << absl::Substitute(kNodeProperties, port(User::kAdmin), port(User::kWithoutRights),
                                                        controller_port(), http_port(), cluster_.data(1))
                                    << properties;
  cluster_.Format(1, {});
  const std::string cap = kIsCapped ? absl::StrCat("ulimit -c 0 && ulimit -d ", kCapBytes >> 10, " && ") : "";
  cluster_.Start(1, {}, {"/bin/sh", "-c", cap + R"(exec "$0" "$@")"});
  testing::WaitUntil(
      [&] {
        const auto ready = testing::SendBytes(http_port(), "GET /health/ready HTTP/1.1\r\n\r\n", kPatience);
        return !cluster_.running(1) || absl::StrContains(ready.value_or(""), "200 OK");
      },
      kPatience);
  INFO(log());
  wire::CreateTopicsRequest probe;
  probe.topics.push_back({"probe", 1, 1, {}, {}});
  probe.timeout_ms = 60'000;
  REQUIRE(Ask<wire::CreateTopicsResponse>(probe, 4).topics.at(0).error_code == wire::kNone);
  REQUIRE(Serves());
}

std::unique_ptr<kafka::testing::TestClient> CappedNode::Connect(User user) const {
  auto client = std::make_unique<kafka::testing::TestClient>(port(user));
  client->Ask<wire::ApiVersionsResponse>(wire::ApiVersionsRequest(), 0);  // tells the port which protocol follows
  if (user == User::kAdmin) return client;
  client->Ask<wire::SaslHandshakeResponse>(wire::SaslHandshakeRequest{"PLAIN"}, 1);
  const wire::SaslAuthenticateRequest login{std::string("\0guest\0secret", 13)};
  REQUIRE(client->Ask<wire::SaslAuthenticateResponse>(login, 1).error_code == wire::kNone);
  return client;
}

bool CappedNode::Write(const std::string& topic, int64_t producer_id) const {
  const int16_t first = producer_id < 0 ? -1 : 0;
  wire::BatchBuilder builder({.producer_id = producer_id, .producer_epoch = first, .base_sequence = first});
  builder.Add({.timestamp = absl::ToUnixMillis(absl::Now()), .value = "v"});
  const std::string batch = builder.Build();
  const wire::ProduceRequest request{std::nullopt, -1, 60'000, {{topic, Uuid(), {{0, absl::string_view(batch)}}}}};
  return Ask<wire::ProduceResponse>(request, 7).responses.at(0).partition_responses.at(0).error_code == wire::kNone;
}

bool CappedNode::Serves() const {
  const auto has_ended = [&] {
    return !cluster_.running(1) || !kafka::testing::TestClient::IsListening(port(User::kAdmin));
  };
  return testing::WaitUntil([&] { return has_ended() || Write("probe"); }, kPatience) && !has_ended();
}

int64_t CappedNode::PeakMebibytes() const {
  std::ifstream status(absl::StrCat("/proc/", cluster_.process(1)->pid(), "/status"));
  int64_t kibibytes = 0;
  for (std::string word; status >> word;) {
    if (word == "VmHWM:") status >> kibibytes;
  }
  return kibibytes >> 10;
}

}  // namespace quorate::bounds
