// While the feature level quorate.version is 0, a node must send and write only what release 0.1 understands. The
// folder 0.1/proto has unchanged copies of that release's protobuf schemas.
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>

#include <fstream>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/strict_parse.h"
#include "node/node_cluster.h"
#include "release/recording_network.h"
#include "support/catch.h"
#include "transport/peer_codec.h"

namespace quorate::release {
namespace {

namespace pb = google::protobuf;

// Parses messages with the schemas of release 0.1. Anything that those schemas don't define is added to `complaints`.
class ReleasedSchemas {
 public:
  ReleasedSchemas() {
    std::ifstream in(QUORATE_RELEASE_SCHEMAS, std::ios::binary);
    pb::FileDescriptorSet files;
    REQUIRE(files.ParseFromIstream(&in));
    for (const pb::FileDescriptorProto& file : files.file()) REQUIRE(pool_.BuildFile(file) != nullptr);
  }

  const pb::MethodDescriptor* Method(const std::string& path) {  // `path` is like "/quorate.v1.Admin/CreateTopics"
    std::string name = path.substr(1);
    name[name.find('/')] = '.';
    return pool_.FindMethodByName(name);
  }
  const pb::Descriptor* Type(const std::string& name) { return pool_.FindMessageTypeByName(name); }

  void Check(const pb::Descriptor* type, absl::string_view bytes) {
    REQUIRE(type != nullptr);
    const std::unique_ptr<pb::Message> message(factory_.GetPrototype(type)->New());
    const absl::Status parsed = requests::ParseStrictly(bytes, message.get());
    if (!parsed.ok()) complaints.emplace_back(parsed.message());
    seen.insert(type->name());
  }

  std::vector<std::string> complaints;
  std::set<std::string> seen;

 private:
  pb::DescriptorPool pool_;
  pb::DynamicMessageFactory factory_;
};

ObserverPtr CheckEverything(ReleasedSchemas& schemas) {
  auto observer = std::make_shared<MessageObserver>();
  const auto method = [&schemas](const std::string& name) {
    const pb::MethodDescriptor* found = schemas.Method(name);
    if (found == nullptr) schemas.complaints.push_back(absl::StrCat("release 0.1 has no method ", name));
    return found;
  };
  observer->on_request = [&schemas, method](const std::string& name, const std::string& bytes) {
    if (const auto* known = method(name)) schemas.Check(known->input_type(), bytes);
  };
  observer->on_answer = [&schemas, method](const std::string& name, const std::string& bytes) {
    if (const auto* known = method(name)) schemas.Check(known->output_type(), bytes);
  };
  observer->on_peer_message = [&schemas](const Message& message, const TransportIdentity& from) {
    const TransportIdentity to{from.cluster_id, message.to, message.request_incarnation, 0};
    transport::PeerFrame frame;
    REQUIRE(transport::EncodeMessage(message, {from, to}, &frame).ok());
    schemas.Check(schemas.Type("quorate.v1.PeerMessage"), transport::Flatten(frame));
    for (const Batch& batch : frame.batches) {
      if (batch.kind() != BatchKind::kData) continue;
      for (const absl::string_view record : batch.Records()) {
        REQUIRE(record.front() == 1);  // a metadata record begins with its frame version
        schemas.Check(schemas.Type("quorate.v1.Record"), record.substr(1));
      }
    }
  };
  return observer;
}

// Puts the cluster through operator requests, broker activity and crashes.
void Live(node::NodeCluster& cluster) {
  cluster.StartAll();
  const int controller = cluster.AwaitController();
  const int other = controller % 3 + 1;
  REQUIRE(cluster.Create(other, "orders", 3, 3).ok());
  REQUIRE(cluster.Create(other, "gone", 1, 1).ok());
  REQUIRE(cluster.Delete(other, "gone").ok());
  for (const char* method :
       {requests::kListTopics, requests::kDescribeTopics, requests::kDescribeCluster, requests::kDescribeQuorum}) {
    CHECK(cluster.Call(cluster.Clients(other), method, "").ok());
  }
  const int joiner = cluster.AddJoiner();
  cluster.At(joiner).options.quorate_version_max = 0;
  REQUIRE(cluster.Start(joiner).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  REQUIRE(cluster.Await(cluster.BeginAdd(other, joiner)).ok());
  REQUIRE(cluster.Transfer(other, std::nullopt).ok());
  REQUIRE(cluster.Await(cluster.BeginRemove(other, cluster.KeyOf(joiner))).ok());
  REQUIRE(cluster.TakeSnapshot(1).ok());
  cluster.Crash(controller);
  cluster.executor().RunFor(absl::Seconds(15));
  REQUIRE(cluster.Start(controller).ok());
  REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  CHECK(cluster.ControlledShutdown(other, absl::Seconds(20)).ok());
}

TEST_CASE("At level 0 of quorate.version, nodes send and write only what release 0.1 understands") {
  ReleasedSchemas schemas;
  node::NodeCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = 0; });
  cluster.Wrap([&](std::shared_ptr<NodeNetwork> network) {
    return std::make_shared<RecordingNetwork>(std::move(network), CheckEverything(schemas));
  });
  Live(cluster);
  REQUIRE(cluster.Image(1)->quorate_version() == 0);
  const std::set<std::string> complaints(schemas.complaints.begin(), schemas.complaints.end());
  for (const std::string& complaint : complaints) UNSCOPED_INFO(complaint);
  CHECK(complaints.empty());
  for (const char* type : {"RegisterBrokerRequest", "BrokerHeartbeatRequest", "AlterPartitionRequest",
                           "CreateTopicsRequest", "DeleteTopicsRequest", "AddControllerRequest",
                           "DescribeQuorumResponse", "DescribeClusterResponse", "PeerMessage", "Record"}) {
    INFO(type);
    CHECK(schemas.seen.count(type) == 1);
  }
}

}  // namespace
}  // namespace quorate::release
