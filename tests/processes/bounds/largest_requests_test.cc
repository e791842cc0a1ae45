// Sends every API its largest and most repetitive requests. The APIs come from the node's ApiVersions and from the
// .proto files, and the requests from their schemas, so a new API needs no case here.
//
// QUORATE_BOUNDS_LONG=1 adds the oldest versions, more fillings and a user without rights to every field.
// QUORATE_TEST_LOG=1 prints each request's cost. QUORATE_BOUNDS_APIS=Fetch,Metadata selects Kafka APIs.
#include <algorithm>
#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cluster/server/bounds.h"
#include "processes/bounds/capped_node.h"
#include "processes/bounds/request_maker.h"
#include "quorate/broker_options.h"
#include "quorate/limits.h"
#include "quorate/transport_adapters.h"
#include "quorate/v1/admin.pb.h"
#include "quorate/v1/broker.pb.h"
#include "quorate/v1/peer.pb.h"
#include "support/catch.h"
#include "transport/peer_codec.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/topics.h"
#include "wire/messages/transactions.h"

namespace quorate::bounds {
namespace {

bool IsLongForm() { return std::getenv("QUORATE_BOUNDS_LONG") != nullptr; }

// Returns the largest count whose `measure`, which is linear, is within `limit`.
size_t LargestCount(uint64_t limit, absl::FunctionRef<uint64_t(size_t count)> measure) {
  const uint64_t of_one = measure(1);
  return 1 + (limit - of_one) / (measure(2) - of_one);
}

constexpr uint64_t kLengthsBytes = 64;  // for the length prefixes, which grow too

// Gives the name kName state whose description takes kilobytes, so that repeating it would take gigabytes. Returns the
// id of the topic.
Uuid AddLargeState(const CappedNode& node) {
  wire::CreateTopicsRequest create;
  create.topics.push_back({kName, 1, 1, {}, {}});
  create.timeout_ms = 60'000;
  const Uuid id = node.Ask<wire::CreateTopicsResponse>(create, 7).topics.at(0).topic_id;
  for (int producer = 1; producer <= 100; ++producer) {
    REQUIRE(testing::WaitUntil([&] { return node.Write(kName, 1'000'000 + producer); }, kPatience));
  }
  wire::OffsetCommitRequest commit;
  commit.group_id = kName;
  commit.topics.push_back({kName, id, {{0, 0, -1, std::string(4096, 'm')}}});
  wire::InitProducerIdRequest init;
  init.transactional_id = kName;
  init.transaction_timeout_ms = 60'000;
  REQUIRE(testing::WaitUntil(
      [&] {
        wire::FindCoordinatorRequest find;
        for (find.key_type = 0; find.key_type < 2; ++find.key_type) node.Ask<wire::FindCoordinatorResponse>(find, 3);
        return node.Ask<wire::OffsetCommitResponse>(commit, 8).topics.at(0).partitions.at(0).error_code ==
                   wire::kNone &&
               node.Ask<wire::InitProducerIdResponse>(init, 4).error_code == wire::kNone;
      },
      kPatience));
  const wire::JoinGroupRequest join{kName, 1'800'000, 60'000, "", {}, "test", {{"p", std::string(100'000, 'm')}}, {}};
  const auto joined = node.Ask<wire::JoinGroupResponse>(join, 3);
  const wire::SyncGroupRequest sync{kName, joined.generation_id, joined.member_id, {}, {}, {}, {}};
  REQUIRE(node.Ask<wire::SyncGroupResponse>(sync, 3).error_code == wire::kNone);
  return id;
}

// Deletions come last, so that the other requests find the state.
std::vector<wire::Api> OfferedApis(const CappedNode& node) {
  std::vector<wire::Api> apis;
  for (const auto& offer : node.Ask<wire::ApiVersionsResponse>(wire::ApiVersionsRequest(), 0).api_keys) {
    apis.emplace_back(*wire::FindApi(offer.api_key)).max_version = offer.max_version;
  }
  // A node offers its own APIs only to its own client. This node has no data plane, and so takes no ShardMessages.
  for (const wire::Api& api : wire::Apis()) {
    if (api.key == wire::ApiKey::kShardMessages) continue;
    if (wire::IsQuorateApi(static_cast<int16_t>(api.key))) apis.push_back(api);
  }
  REQUIRE(apis.size() > 50);
  std::stable_partition(apis.begin(), apis.end(),
                        [](const auto& api) { return !absl::StrContains(api.name, "Delete"); });
  if (const char* const wanted = std::getenv("QUORATE_BOUNDS_APIS")) {
    std::erase_if(apis, [&](const wire::Api& api) {
      return !absl::StrContains(absl::StrCat(",", wanted, ","), absl::StrCat(",", api.name, ","));
    });
  }
  return apis;
}

// The requests of one version of one API.
struct KafkaTrial {
  [[nodiscard]] std::string Frame(Shape shape, size_t count) const {
    shape.count = count;
    return MakeKafkaRequest(api, version, topic_id, shape).bytes;
  }
  [[nodiscard]] size_t CountThatFillsFrame(const Shape& shape) const {
    const uint64_t limit = static_cast<uint64_t>(BrokerOptions().request_bytes_max) - kLengthsBytes;
    return LargestCount(limit, [&](size_t count) { return Frame(shape, count).size(); });
  }
  [[nodiscard]] size_t CountThatIsAdmitted(const Shape& shape) const {
    const bool is_copied = api.key == wire::ApiKey::kListGroups || api.key == wire::ApiKey::kListTransactions;
    const uint64_t limit = kafka::RequestWeightMax({.is_copied = is_copied}, MemoryBudget(kCapBytes));
    return std::min(CountThatFillsFrame(shape),
                    LargestCount(limit, [&](size_t count) { return WeightOfFrame(Frame(shape, count)); }));
  }

  // Returns whether the node answered. Otherwise it has closed the connection.
  bool Send(const Shape& shape, size_t count, User user) const {
    const std::string what =
        absl::StrCat(api.name, " v", version, " ", shape.path, " x ", count,
                     " filling=", static_cast<int>(shape.filling), " user=", static_cast<int>(user));
    INFO(what);
    const std::string frame = Frame(shape, count);
    const absl::Time began = absl::Now();
    const auto client = node.Connect(user);
    client->Write(frame);
    REQUIRE_FALSE(client->IsSilentFor(kPatience));
    const size_t answer = client->Read().value_or("").size();
    REQUIRE(node.Serves());
    if (std::getenv("QUORATE_TEST_LOG") != nullptr) {
      std::cout << what << " answer_bytes=" << answer << " peak_mib=" << node.PeakMebibytes()
                << " ms=" << absl::ToInt64Milliseconds(absl::Now() - began) << std::endl;
    }
    return answer > 0;
  }

  void SendAdmitted(const Shape& shape) const {
    INFO(api.name << " v" << version << " " << shape.path);
    // An answer proves that the request reached its handler. Some lists have a tighter bound than their weight.
    size_t count = CountThatIsAdmitted(shape);
    while (!Send(shape, count, User::kAdmin)) {
      REQUIRE(count > 1000);
      count = count > 125'000 ? count / 10 * 7 : 1000;
    }
    if (IsLongForm()) Send(shape, count, User::kWithoutRights);
  }

  void Run() const {
    std::vector<GrowingField> fields = MakeKafkaRequest(api, version, topic_id, {}).fields;
    std::stable_partition(fields.begin(), fields.end(), [](const GrowingField& field) { return field.is_list; });
    if (fields.empty()) CHECK(Send({}, 1, User::kAdmin));
    for (const GrowingField& field : fields) {
      const bool is_first = &field == &fields.front();
      if (is_first || field.is_list || IsLongForm()) SendAdmitted({field.path});
      // All APIs refuse a full frame in the same decoder, so the short form sends one only to every fourth.
      if (IsLongForm() ? is_first || field.is_list : is_first && static_cast<int>(api.key) % 4 == 3) {
        Send({field.path}, CountThatFillsFrame({field.path}), User::kWithoutRights);
      }
      if (!field.is_list || !IsLongForm()) continue;
      for (const Filling filling : {Filling::kDistinct, Filling::kLongNames}) SendAdmitted({field.path, 1, filling});
    }
  }

  const CappedNode& node;
  Uuid topic_id;
  wire::Api api;
  int16_t version;
};

TEST_CASE("A node with 1 GiB keeps serving after the largest requests of every Kafka API", "[bounds][kafka]") {
  const CappedNode node("quorate.auto.create.topics.max=1000");
  const Uuid topic_id = AddLargeState(node);
  for (const wire::Api& api : OfferedApis(node)) {
    KafkaTrial{node, topic_id, api, api.max_version}.Run();
    if (IsLongForm() && api.served_since < api.max_version) KafkaTrial{node, topic_id, api, api.served_since}.Run();
  }
}

TEST_CASE("A node with 1 GiB keeps serving when many heavy requests end at the same moment", "[bounds][crowd]") {
  const CappedNode node;
  const KafkaTrial trial{node, AddLargeState(node), wire::ApiOf(wire::ApiKey::kOffsetCommit), 8};
  const Shape shape{"/Topics/Partitions"};
  const std::string frame = trial.Frame(shape, trial.CountThatIsAdmitted(shape));
  std::vector<std::unique_ptr<kafka::testing::TestClient>> clients(8);
  for (auto& client : clients) {
    client = node.Connect();
    client->Write(absl::string_view(frame).substr(0, frame.size() - 1));
  }
  for (auto& client : clients) client->Write(frame.substr(frame.size() - 1));
  int answers = 0;
  for (auto& client : clients) {
    REQUIRE_FALSE(client->IsSilentFor(kPatience));
    if (client->Read().has_value()) ++answers;
  }
  CHECK(answers > 0);
  CHECK(trial.Send(shape, 10'000, User::kAdmin));
}

absl::Status CallMethod(const CappedNode& node, RpcClient& client, const std::string& method, std::string payload) {
  std::promise<absl::Status> done;
  std::future<absl::Status> result = done.get_future();
  client.Call(
      {"CONTROLLER", "127.0.0.1", node.controller_port()}, method, std::move(payload), kPatience,
      [done = std::move(done)](const absl::StatusOr<std::string>& answer) mutable { done.set_value(answer.status()); });
  absl::Status status = result.get();
  REQUIRE(node.Serves());
  return status;
}

void TryMethod(const CappedNode& node, RpcClient& client, const google::protobuf::MethodDescriptor& method,
               bool tries_admitted) {
  const google::protobuf::Descriptor& type = *method.input_type();
  const std::string name = absl::StrCat("/", method.service()->full_name(), "/", method.name());
  const std::vector<GrowingField> fields = MakeProtoRequest(type, {}).fields;
  const auto is_too_heavy = [&](std::string payload) {
    return absl::StrContains(CallMethod(node, client, name, std::move(payload)).message(), "bytes of memory");
  };
  for (const GrowingField& field : fields) {
    if (!IsLongForm() && &field != &fields.front()) continue;
    INFO(name << " " << field.path);
    const auto make = [&](size_t count) { return MakeProtoRequest(type, {field.path, count}).bytes; };
    const size_t full =
        LargestCount(limits::kRpcMessageBytesMax - kLengthsBytes, [&](size_t count) { return make(count).size(); });
    const size_t admitted = LargestCount(MemoryBudget(kCapBytes).one_message(),
                                         [&](size_t count) { return WeightOfProto(type, make(count)); });
    const bool is_refused = is_too_heavy(make(full));
    if (kIsCapped) CHECK(is_refused == (admitted < full));
    if (tries_admitted && admitted < full) CHECK_FALSE(is_too_heavy(make(admitted)));
  }
  // Each two bytes are an unknown field.
  if (fields.empty()) CHECK_FALSE(CallMethod(node, client, name, std::string(limits::kRpcMessageBytesMax, 0x70)).ok());
}

TEST_CASE("A node with 1 GiB keeps serving after the largest requests of every RPC method", "[bounds][rpc]") {
  const CappedNode node;
  const std::unique_ptr<RpcClient> tcp = NewTcpRpcClient().value();
  const std::unique_ptr<RpcClient> grpc = NewGrpcRpcClient();
  for (const auto* file :
       {v1::CreateTopicsRequest::descriptor()->file(), v1::RegisterBrokerRequest::descriptor()->file()}) {
    REQUIRE(file->service_count() == 1);
    for (int i = 0; i < file->service(0)->method_count(); ++i) {
      // Both protocols lead to the same decoders.
      TryMethod(node, *tcp, *file->service(0)->method(i), /*tries_admitted=*/true);
      TryMethod(node, *grpc, *file->service(0)->method(i), /*tries_admitted=*/IsLongForm());
    }
  }
}

TEST_CASE("A peer message with millions of elements is refused before it is parsed", "[bounds][peer]") {
  const google::protobuf::Descriptor& type = *v1::PeerMessage::descriptor();
  const std::string bytes = MakeProtoRequest(type, {"/begin_epoch_request/leader_endpoints", 4'000'000}).bytes;
  const absl::Status status = transport::DecodeMessage(absl::string_view(bytes), {}).status();
  CHECK(absl::StrContains(status.message(), "too many fields"));
}

TEST_CASE("Repeating a part of an HTTP request doesn't multiply its response", "[bounds][http]") {
  const CappedNode node;
  for (const char* path : {"/", "/metrics", "/status.json", "/health/ready"}) {
    for (const int count : {1, 600, 20'000}) {
      INFO(path << " x " << count);
      std::string query;
      std::string ranges = "0-";
      for (int i = 0; i < count; ++i) {
        query += "topic=probe&";
        ranges += ",0-";
      }
      const std::string request =
          absl::StrCat("GET ", path, "?", query, " HTTP/1.1\r\nRange: bytes=", ranges, "\r\n\r\n");
      const std::string response = testing::SendBytes(node.http_port(), request, kPatience).value_or("");
      CHECK(response.size() < 200'000);
      CHECK(absl::StartsWith(response, "HTTP/1.1 200") == (count <= 600));
    }
  }
  CHECK(node.Serves());
}

}  // namespace
}  // namespace quorate::bounds
