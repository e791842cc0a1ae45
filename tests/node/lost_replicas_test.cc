// A broker hears of its registration on two threads: in the controller's response, and in the metadata log. Virtual
// time can't overlap them, so this node has real threads.
#include <atomic>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "quorate/node.h"
#include "storage/layout.h"
#include "support/catch.h"
#include "support/wait.h"
#include "testing/sim_file_system.h"

namespace quorate::node {
namespace {

NodeOptions FormatSoleBroker(FileSystem* files) {
  NodeOptions options;
  options.id = NodeId(1);
  options.is_broker = options.is_controller = true;
  options.listeners = {{"PLAINTEXT", "127.0.0.1", 0}, {"CONTROLLER", "127.0.0.1", 0}};
  options.controller_listener_names = {"CONTROLLER"};
  options.bootstrap_servers = {{"CONTROLLER", "127.0.0.1", 1}};  // a voter doesn't call itself
  options.log_dirs = {"/data"};
  options.metadata_segment_bytes = 8u << 20;
  DirectoryIdentity identity;
  identity.cluster_id = ClusterId(Uuid(21, 22));
  identity.node_id = options.id;
  identity.directory_id = DirectoryId(Uuid(23, 24));
  identity.initial_voters = {Voter{{options.id, identity.directory_id}, options.bootstrap_servers, 0, 1}};
  REQUIRE(FormatDirectory(files, "/data", identity).ok());
  return options;
}

TEST_CASE("A broker doesn't start as if a list that it can't read were empty") {
  const std::string list = GENERATE("/data/lost-replicas", "/data/partial-copies", "/data/log-dirs");
  testing::SimFileSystem files;
  const NodeOptions options = FormatSoleBroker(&files);
  files.SetHook([&](const testing::FileCallInfo& call) {
    return call.call == testing::FileCall::kOpen && call.path == list ? ErrnoError("open", list, EMFILE)
                                                                      : absl::OkStatus();
  });
  NodeDependencies dependencies;
  dependencies.files = &files;
  const absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(options, std::move(dependencies));
  CHECK_THAT((node.ok() ? (*node)->Start() : node.status()).ToString(), matchers::Contains(list));
}

TEST_CASE("A broker lists its lost replicas once, even if metadata arrives meanwhile") {
  constexpr absl::Duration kLimit = absl::Seconds(30);
  const std::string list = "/data/lost-replicas";
  testing::SimFileSystem files;
  const NodeOptions options = FormatSoleBroker(&files);

  std::atomic<int> writers{0};
  std::unique_ptr<Node> node;
  const auto start = [&] {
    NodeDependencies dependencies;
    dependencies.files = &files;
    absl::StatusOr<std::unique_ptr<Node>> made = Node::Create(options, std::move(dependencies));
    REQUIRE(made.ok());
    node = *std::move(made);
    REQUIRE(node->Start().ok());
  };
  const auto has_topic = [&] { return node->image()->FindTopic("spare").has_value(); };
  start();
  REQUIRE(node->WaitUntilBrokerRunning(kLimit).ok());
  NewTopic topic;
  topic.name = "spare";
  node->CreateTopics({topic}, /*validate_only=*/false, kLimit, [](const auto& /*results*/) {});
  REQUIRE(testing::WaitUntil(has_topic, kLimit));
  REQUIRE(node->Shutdown(kLimit).ok());
  node.reset();

  REQUIRE(storage::ReplaceFile(&files, "/data", "lost-replicas", "alone-0\n").ok());
  files.SetHook([&](const testing::FileCallInfo& call) {
    // The first writer's disk is slow, which gives a second writer its chance.
    if (call.call == testing::FileCall::kRename && absl::StartsWith(call.path, list) && ++writers == 1)
      testing::WaitUntil([&] { return writers > 1; }, absl::Milliseconds(500));
    return absl::OkStatus();
  });
  start();
  REQUIRE(testing::WaitUntil([&] { return writers > 0; }, kLimit));
  node->DeleteTopics({topic.name}, kLimit, [](const auto& /*results*/) {});
  REQUIRE(testing::WaitUntil([&] { return !has_topic(); }, kLimit));
  REQUIRE(node->WaitUntilBrokerRunning(kLimit).ok());
  CHECK(writers == 1);
  CHECK(files.Contents(list) == "alone-0\n");
}

}  // namespace
}  // namespace quorate::node
