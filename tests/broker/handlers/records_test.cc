// Tests how the handlers pass Produce, Fetch and similar requests to the replicas. The replicas have their own tests.
#include <string>
#include <utility>

#include "broker/replicas/replicas.h"
#include "cluster/server/ask.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "support/catch.h"
#include "wire/errors.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/produce.h"
#include "wire/messages/transactions.h"

namespace quorate::kafka {
namespace {

// Fake replicas. Produce returns `error` for every partition, and Fetch echoes the request's session id.
class EchoingReplicas final : public broker::Replicas {
 public:
  void Produce(const CallContext&, int16_t, wire::ProduceRequest request, std::shared_ptr<const void> frame,
               broker::ResponseCallback<wire::ProduceResponse> answer) override {
    CHECK(frame != nullptr);
    wire::ProduceResponse response;
    for (const auto& topic : request.topic_data) {
      wire::ProduceResponse::TopicProduceResponse& shown = response.responses.emplace_back();
      shown.name = topic.name;
      for (const auto& partition : topic.partition_data) {
        wire::ProduceResponse::PartitionProduceResponse& result = shown.partition_responses.emplace_back();
        result.index = partition.index;
        result.error_code = error;
      }
    }
    last_request = std::move(request);
    last_frame = std::move(frame);
    std::move(answer)(std::move(response));
  }
  void Fetch(const CallContext&, int16_t, wire::FetchRequest request,
             broker::ResponseCallback<wire::FetchResponse> answer) override {
    wire::FetchResponse response;
    response.session_id = request.session_id;
    std::move(answer)(std::move(response));
  }
  void ListOffsets(const CallContext&, int16_t, wire::ListOffsetsRequest,
                   broker::ResponseCallback<wire::ListOffsetsResponse> answer) override {
    std::move(answer)({});
  }
  void OffsetForLeaderEpoch(const CallContext&, int16_t, wire::OffsetForLeaderEpochRequest,
                            broker::ResponseCallback<wire::OffsetForLeaderEpochResponse> answer) override {
    std::move(answer)({});
  }
  void DeleteRecords(const CallContext&, int16_t, wire::DeleteRecordsRequest,
                     broker::ResponseCallback<wire::DeleteRecordsResponse> answer) override {
    std::move(answer)({});
  }
  void InitProducerId(const CallContext&, int16_t, wire::InitProducerIdRequest,
                      broker::ResponseCallback<wire::InitProducerIdResponse> answer) override {
    std::move(answer)({});
  }
  void OnMetadata(MetadataImagePtr, const MetadataDelta&) override {}
  void OnSettingsChanged() override {}
  void AwaitRegistration() override {}
  wire::ErrorCode MoveReplica(absl::string_view, int32_t, absl::string_view) override { return wire::kLogDirNotFound; }
  void SetBrokerEpoch(BrokerEpoch) override {}
  void OnControllerChanged() override {}
  void Stop(absl::AnyInvocable<void()> done) override { done(); }

  wire::ErrorCode error = wire::kNone;
  wire::ProduceRequest last_request;
  std::shared_ptr<const void> last_frame;
};

wire::ProduceRequest OneRecord(int16_t acks) {
  wire::ProduceRequest request;
  request.acks = acks;
  request.topic_data.resize(1);
  request.topic_data[0].name = "orders";
  request.topic_data[0].partition_data.resize(1);
  return request;
}

TEST_CASE("acks=0 gets no response, and an error closes the connection (K-P1)", "[kafka]") {
  EchoingReplicas replicas;
  Backend backend;
  backend.replicas = &replicas;
  ApiTable table;
  ServeBrokerApis(backend, &table);
  CHECK(testing::Ask(table, OneRecord(-1), 9).Answer<wire::ProduceResponse>().responses.size() == 1);
  const testing::Asked silent = testing::Ask(table, OneRecord(0), 9);
  CHECK(silent.exchange->ends == 1);
  CHECK_FALSE((silent.exchange->answer.has_value() || silent.exchange->closed.has_value()));

  replicas.error = wire::kNotLeaderOrFollower;
  CHECK(testing::Ask(table, OneRecord(1), 9).Answer<wire::ProduceResponse>().responses.size() == 1);
  const testing::Asked closed = testing::Ask(table, OneRecord(0), 9);
  CHECK(closed.exchange->ends == 1);
  CHECK(closed.exchange->closed.has_value());
}

TEST_CASE("batches leave their frame only if the frame mostly holds other bytes", "[kafka]") {
  EchoingReplicas replicas;
  Backend backend;
  backend.replicas = &replicas;
  ApiTable table;
  ServeBrokerApis(backend, &table);
  const std::string first(1000, 'a');
  const std::string second(500, 'b');
  wire::ProduceRequest request = OneRecord(1);
  request.topic_data[0].partition_data = {{0, first}, {1, std::nullopt}, {2, second}};
  const bool is_padded = GENERATE(false, true);
  if (is_padded) request.transactional_id = std::string(30'000, 'p');
  {
    const testing::TestPort port(std::move(table));
    testing::TestClient(port.port()).Ask<wire::ProduceResponse>(request, 9);
  }
  const auto& received = replicas.last_request.topic_data.at(0).partition_data;
  REQUIRE(received.size() == 3);
  REQUIRE(received[0].records == first);
  CHECK_FALSE(received[1].records.has_value());
  REQUIRE(received[2].records == second);
  // In the frame, other fields lie between two batches.
  const bool is_copied = received[0].records->end() == received[2].records->begin();
  CHECK(is_copied == is_padded);
}

TEST_CASE("the handlers pass Fetch and the other non-Produce record requests to the replicas", "[kafka]") {
  EchoingReplicas replicas;
  Backend backend;
  backend.replicas = &replicas;
  ApiTable table;
  ServeBrokerApis(backend, &table);
  wire::FetchRequest fetch;
  fetch.session_id = 5;
  CHECK(testing::Ask(table, fetch, 12).Answer<wire::FetchResponse>().session_id == 5);
  CHECK(testing::Ask(table, wire::ListOffsetsRequest(), 7).exchange->answer.has_value());
  CHECK(testing::Ask(table, wire::OffsetForLeaderEpochRequest(), 4).exchange->answer.has_value());
  CHECK(testing::Ask(table, wire::DeleteRecordsRequest(), 2).exchange->answer.has_value());
  CHECK(testing::Ask(table, wire::InitProducerIdRequest(), 5).exchange->answer.has_value());
}

}  // namespace
}  // namespace quorate::kafka
