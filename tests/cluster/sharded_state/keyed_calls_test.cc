// Writes and queries by key, on real threads and sockets. tests/service/key_router_test.cc has the retries.
#include <array>
#include <atomic>
#include <filesystem>
#include <future>
#include <stdexcept>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/data_plane/planes.h"
#include "cluster/health/monitor/node_health.h"
#include "cluster/sharded_state/plane.h"
#include "node/member_start.h"
#include "node/test_cluster/test_security.h"
#include "quorate/blocking.h"
#include "quorate/cluster_member.h"
#include "quorate/owner_client.h"
#include "quorate/persistent_map.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_recovery.h"
#include "quorate/raft_topics_admin.h"
#include "quorate/record.h"
#include "service/by_key/key_codec.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::keyed_calls_test {
namespace {

using matchers::Contains;
using shards_test::RequireOk;
using shards_test::Soon;
using Reply = absl::StatusOr<std::string>;
constexpr absl::Duration kPatience = absl::Seconds(60);

// Counts how often each record was applied.
struct Counts : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (record.data == "refuse") {
        *record.refusal = absl::UnavailableError("sold out");
        continue;
      }
      const int count = ++counts[std::string(record.data)];
      if (record.result != nullptr) *record.result = absl::StrCat(count);
    }
    return absl::OkStatus();
  }
  [[nodiscard]] Reply Query(absl::string_view record) const {
    if (record == "throw") throw std::runtime_error("a bad question");
    const auto found = counts.find(std::string(record));
    if (found == counts.end()) return absl::NotFoundError("never written");
    return absl::StrCat(found->second);
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    PersistentMap<std::string, int> copy;
    for (const auto& [record, count] : counts) copy[record] = count;
    return SnapshotOf(copy, [](const std::string& record, int count) { return absl::StrCat(count, " ", record); });
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    counts.clear();
    while (const std::optional<absl::string_view> entry = records.Next().value())
      counts[std::string(entry->substr(entry->find(' ') + 1))] = std::stoi(std::string(*entry));
    return absl::OkStatus();
  }
  std::map<std::string, int> counts;
};

std::unique_ptr<Counts> MakeCounts(const ReplicaInfo& /*replica*/) { return std::make_unique<Counts>(); }
std::string Shown(const Reply& reply) { return reply.ok() ? *reply : reply.status().ToString(); }

Reply WriteFrom(ProposalClient& client, const std::string& key) {
  const ProposeOptions options{.timeout = kPatience, .key = key};
  const auto result =
      Await<absl::StatusOr<Proposed>>([&](auto done) { client.Propose(key, options, std::move(done)); });
  return result.ok() ? Reply(result->results.front()) : result.status();
}

Reply ReadFrom(ProposalClient& client, const std::string& key) {
  const auto result =
      Await<absl::StatusOr<ReadAnswer>>([&](auto done) { client.ReadByKey(key, key, kPatience, std::move(done)); });
  return result.ok() ? Reply(result->answer) : result.status();
}

// Instance 1 is the only controller.
struct Counters {
  [[nodiscard]] ClusterMemberOptions Options(int id, int16_t replicas = 0) const {
    ClusterMemberOptions options{.cluster_name = "counters", .members = "1@" + controller.Address(), .id = NodeId(id)};
    options.storage = {.path = dir / absl::StrCat(id), .segment_bytes = 8 << 20};
    if (replicas > 0)
      options.topics = {{.name = "counts", .partitions = 4, .replicas = replicas, .state_machines = MakeCounts}};
    return options;
  }
  ClusterMember& Open(ClusterMemberOptions options) {
    std::unique_ptr<ClusterMember>& member = members.at(static_cast<size_t>(options.id.value()));
    member.reset();
    absl::StatusOr<std::unique_ptr<ClusterMember>> opened = ClusterMember::Open(std::move(options));
    RequireOk(opened.status());
    member = *std::move(opened);
    return *member;
  }

  const testing::TempDir dir;
  const Endpoint controller{"", "127.0.0.1", static_cast<uint16_t>(testing::FreePorts(1).front())};
  std::atomic<int> succeeded = 0;
  std::atomic<bool> is_stuck = false;
  std::array<std::unique_ptr<ClusterMember>, 6> members;
};

TEST_CASE_METHOD(Counters, "A client survives the exceptions of its callbacks", "[keyed_calls]") {
  const std::string topic = GENERATE("counts", "");
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = topic}).value();
  const auto throws = [this](const auto& /*result*/) {
    ++succeeded;
    throw std::runtime_error("a bad callback");
  };
  // Each kind of client refuses two of these at once, and the others fail on its thread.
  constexpr absl::Duration kTimeout = absl::Milliseconds(10);
  client->Propose("a", {.timeout = kTimeout}, throws);
  client->Propose("a", {.timeout = kTimeout, .key = "a"}, throws);
  client->Read("a", kTimeout, throws);
  client->ReadByKey("a", "a", kTimeout, throws);
  CHECK(Soon([&] { return succeeded == 4; }));
}

TEST_CASE_METHOD(Counters, "Several records of one key are written together", "[keyed_calls]") {
  ClusterMember& member = Open(Options(1, 1));
  RequireOk(member.WaitUntilReady(kPatience));
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  const WriteResults first = member.WriteAll("counts", "key", {"a", "refuse", "a"}, {kPatience}).value();
  REQUIRE(first.size() == 3);
  CHECK(Shown(first[0]) == "1");
  CHECK(absl::IsUnavailable(first[1].status()));
  CHECK(Shown(first[2]) == "2");
  CHECK(client->WriteAllByKey("key", {"a", "a"}, {kPatience}).value() == WriteResults{"3", "4"});
  CHECK(absl::IsUnavailable(client->WriteAllByKey("key", {"refuse"}, {kPatience}).value().at(0).status()));
  CHECK(ReasonOf(member.WriteAll("counts", "key", {}).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(client->WriteAll({"a"}).status()) == Reason::kInvalidArgument);
}

TEST_CASE_METHOD(Counters, "Calls by key apply once through a crash, and need no controller", "[keyed_calls]") {
  Open(Options(1));
  for (const int id : {2, 3, 4}) Open(Options(id, 3));
  ClusterMember& outsider = Open(Options(5));
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  const std::vector<std::string> keys = {"a", "b", "c", "d", "e", "f"};
  for (const std::string& key : keys) REQUIRE(Shown(WriteFrom(*client, key)) == "1");
  REQUIRE(Soon([&] {
    const MetadataImagePtr image = outsider.node()->image();
    return image->IsrCount(NodeId(2)) + image->IsrCount(NodeId(3)) + image->IsrCount(NodeId(4)) == 12;
  }));

  members[1].reset();
  for (int round = 0; round < 20; ++round) {
    for (const std::string& key : keys) {
      outsider.Write("counts", key, key, {kPatience}, [this](const Reply& reply) { succeeded += reply.ok() ? 1 : 0; });
    }
  }
  members[2].reset();
  REQUIRE(Soon([&] { return succeeded == 120; }));
  for (const std::string& key : keys) CHECK(Shown(ReadFrom(*client, key)) == "21");

  for (const int id : {2, 3, 4}) Open(Options(id, 3));
  RequireOk(members[2]->WaitUntilReady(kPatience));
  const auto late = ProposalClient::Create({.servers = {controller, members[4]->address()}, .topic = "counts"}).value();
  for (const std::string& key : keys) {
    CHECK(Shown(members[2]->Write("counts", key, key, {kPatience})) == "22");
    CHECK(Shown(members[3]->Query("counts", key, key, kPatience)) == "22");
    CHECK(Shown(WriteFrom(*late, key)) == "23");
  }

  for (const size_t id : {2U, 3U, 4U}) members.at(id).reset();
  ClusterMember& alone = Open(Options(2, 3));
  CHECK(Soon([&] {
    return absl::StrContains(Shown(alone.Write("counts", "a", "a", {absl::Milliseconds(30)})), "see quorate health");
  }));
}

TEST_CASE_METHOD(Counters, "An instance that restarts without controllers finds a topic that it doesn't declare",
                 "[keyed_calls]") {
  const bool has_own_topic = GENERATE(false, true);
  const auto outsider = [&] {
    ClusterMemberOptions options = Options(3, has_own_topic ? int16_t{1} : int16_t{0});
    if (has_own_topic) options.topics[0].name = "other";
    return options;
  };
  Open(Options(1));
  RequireOk(Open(Options(2, 1)).WaitUntilReady(kPatience));
  RequireOk(Open(outsider()).WaitUntilReady(kPatience));
  CHECK(Shown(members[3]->Write("counts", "a", "a", {kPatience})) == "1");
  members[1].reset();
  CHECK(Shown(Open(outsider()).Write("counts", "a", "a", {absl::Seconds(20)})) == "2");
}

TEST_CASE_METHOD(Counters, "Clients keep their cluster when it is founded again, and follow its recovery",
                 "[keyed_calls]") {
  const auto run = [this](const char* directory, const char* name = "counters") {
    ClusterMemberOptions options = Options(1, 1);
    options.cluster_name = name;
    options.storage.path = dir / directory;
    RequireOk(Open(std::move(options)).WaitUntilReady(kPatience));
  };
  run("first");
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  const auto admin = AdminClient::CreateTcp({.servers = {controller}, .timeout = kPatience}).value();
  const auto owners =
      OwnerClient::CreateTcp({.servers = {controller}, .topic = "counts", .timeout = kPatience}).value();
  REQUIRE(Shown(WriteFrom(*client, "a")) == "1");
  RequireOk(admin->ListTopics().status());

  run("second", GENERATE("counters", "others"));
  CHECK_FALSE(client->WriteByKey("a", "a", {absl::Seconds(2)}).ok());
  CHECK(ReasonOf(admin->DeleteTopics({"counts"}).status()) == Reason::kWrongCluster);
  CHECK(ReasonOf(owners->Refresh()) == Reason::kWrongCluster);
  CHECK(Shown(members[1]->Write("counts", "a", "a", {kPatience})) == "1");

  members[1].reset();
  RequireOk(FormNewQuorum({.path = dir / "first", .segment_bytes = 8 << 20}).status());
  run("first");
  CHECK(Shown(WriteFrom(*client, "a")) == "2");
  RequireOk(admin->ListTopics().status());
  RequireOk(owners->Refresh());
}

TEST_CASE_METHOD(Counters, "A client by key follows its topic's restore into a new cluster", "[keyed_calls]") {
  const auto admin = [this] {
    return AdminClient::CreateTcp({.servers = {members[1]->address()}, .timeout = kPatience}).value();
  };
  RequireOk(Open(Options(1, 1)).WaitUntilReady(kPatience));
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  REQUIRE(Shown(WriteFrom(*client, "a")) == "1");
  RequireOk(BackUpTopic(*admin(), "counts", dir / "backup").status());
  members[1].reset();
  std::filesystem::remove_all(dir / "1");

  RequireOk(Open(Options(1, 1)).WaitUntilReady(kPatience));
  RequireOk(admin()->DeleteTopics({"counts"}).value().at(0).status);
  // The restart doesn't bring the topic back.
  RequireOk(Open(Options(1, 1)).WaitUntilReady(kPatience));
  CHECK_FALSE(members[1]->node()->image()->FindTopic("counts").has_value());
  RequireOk(RestoreTopic(*admin(), "counts", dir / "backup").status());
  CHECK(Shown(ReadFrom(*client, "a")) == "1");
}

TEST_CASE_METHOD(Counters, "A deleted topic gets no successor while an instance has missed the deletion",
                 "[keyed_calls]") {
  Open(Options(1));
  RequireOk(Open(Options(2, 1)).WaitUntilReady(kPatience));
  REQUIRE(Shown(members[2]->Write("counts", "a", "a", {kPatience})) == "1");
  RequireOk(members[2]->Shutdown(kPatience));
  const auto admin = AdminClient::CreateTcp({.servers = {controller}, .timeout = kPatience}).value();
  RequireOk(admin->DeleteTopics({"counts"}).value().at(0).status);
  RequireOk(Open(Options(3, 1)).WaitUntilReady(kPatience));
  const auto create = [&] {
    return admin->CreateTopics({{"counts", 4, 1, {}, {{std::string(kDataPlaneKey), "raft"}}}}, false)
        .value()
        .at(0)
        .status;
  };
  CHECK_THAT(create().ToString(), Contains("node 2 hasn't learned of the deletion"));

  Open(Options(2, 1));
  REQUIRE(Soon([&] { return create().ok(); }));
  const auto has_successor = [&] { return members[2]->node()->image()->FindTopic("counts").has_value(); };
  REQUIRE(Soon(has_successor));
  CHECK(Shown(members[2]->Write("counts", "a", "a", {kPatience})) == "1");
}

TEST_CASE_METHOD(Counters, "A worker without topics calls by key", "[keyed_calls]") {
  Open(Options(1, 1));
  const auto worker = ClusterMember::Open({.cluster_name = "counters", .members = Options(1).members});
  RequireOk(worker.status());
  RequireOk((*worker)->WaitUntilReady(kPatience));
  CHECK(Shown((*worker)->Write("counts", "a", "a", {kPatience})) == "1");
}

TEST_CASE_METHOD(Counters, "An instance whose replicas can't open isn't ready", "[keyed_calls]") {
  is_stuck = true;
  ClusterMemberOptions options = Options(1, 1);
  options.topics[0].state_machines = [this](const ReplicaInfo& replica) {
    return is_stuck ? nullptr : MakeCounts(replica);
  };
  ClusterMember& member = Open(std::move(options));
  const node::NodeHealth& health = node::HealthOfMember(member);
  CHECK(Soon([&] { return absl::StrContains(health.Readiness().message(), "4 of this host's 4 groups"); }));
  CHECK(ReasonOf(member.WaitUntilInSync(absl::Milliseconds(10))) == Reason::kDeadlineExceeded);
  is_stuck = false;
  RequireOk(member.WaitUntilInSync(kPatience));
  RequireOk(health.Readiness());
  RequireOk(member.Shutdown(kPatience));
  CHECK(ReasonOf(member.WaitUntilInSync(kPatience)) == Reason::kShuttingDown);
}

TEST_CASE_METHOD(Counters, "An instance that can't load the ACLs lets others lead", "[keyed_calls]") {
  const auto security = node::TestSecurity::Open(SecurityProtocol::kSsl, dir.path(), "127.0.0.1").value();
  NodeOptions secured = SingleNodeOptions("unused");
  security.Apply(&secured);
  secured.security.authorizer.allow_everyone_if_no_acl_found = true;
  const auto start = [&](int id) {
    ClusterMemberOptions options = Options(id, id == 1 ? int16_t{0} : int16_t{2});
    options.tls = secured.security.Of("CONTROLLER").tls;
    options.configure = [&](NodeOptions& own) { own.security.authorizer = secured.security.authorizer; };
    Open(std::move(options));
  };
  const auto leads_some = [this] {
    return std::ranges::any_of(node::RaftPlaneOf(*members[2])->Replicas(),
                               [](const auto& replica) { return replica->leader().id == NodeId(2); });
  };
  for (const int id : {1, 2, 3}) start(id);
  const auto client =
      ProposalClient::Create({.servers = {controller}, .tls = security.NewUser("alice").value().tls, .topic = "counts"})
          .value();
  const auto write_all = [&](const std::string& count) {
    for (int key = 0; key < 16; ++key) REQUIRE(Shown(WriteFrom(*client, absl::StrCat(key))) == count);
  };
  write_all("1");
  members[1].reset();
  start(2);
  REQUIRE(Soon(leads_some));
  write_all("2");
  REQUIRE(Soon([&] { return !leads_some(); }));
  start(1);
  CHECK(Soon(leads_some));
}

TEST_CASE_METHOD(Counters, "A bad call by key costs only that call", "[keyed_calls]") {
  ClusterMemberOptions options = Options(1, 1);
  options.topics[0].configure_group = [](QuorumOptions& group) {
    group.validate = [](absl::string_view record) {
      return record.empty() ? absl::InvalidArgumentError("the record is empty") : absl::OkStatus();
    };
  };
  const auto make_mute = [](const ReplicaInfo& replica) -> std::unique_ptr<StateMachine> {
    return MakeCounts(replica);
  };
  options.topics.push_back({.name = "mute", .partitions = 1, .state_machines = make_mute});
  ClusterMember& member = Open(std::move(options));

  CHECK_THAT(Shown(member.Write("counts", "a", "", {kPatience})), Contains("the record is empty"));
  const WriteOptions too_new{.timeout = kPatience, .host_version = 7};
  CHECK(ReasonOf(member.Write("counts", "a", "a", too_new).status()) == Reason::kUnsupportedVersion);
  CHECK(absl::IsNotFound(member.Query("counts", "a", "a", kPatience).status()));
  CHECK_THAT(Shown(member.Query("counts", "a", "throw", kPatience)), Contains("a bad question"));
  CHECK_THAT(Shown(member.Query("mute", "a", "a", kPatience)), Contains("answers no queries"));
  CHECK_THAT(Shown(member.Write("typo", "a", "a", {absl::Milliseconds(50)})), Contains("typo wasn't found"));
  CHECK(ReasonOf(member.Write("counts", "a", "a", {absl::InfiniteDuration()}).status()) == Reason::kInvalidArgument);
  const auto nested = Await<Reply>([&](auto done) {
    member.Write("counts", "a", "a", {kPatience},
                 [&member, done](const Reply&) { done(member.Query("counts", "a", "a")); });
  });
  CHECK_THAT(Shown(nested), Contains("would wait for its own thread"));

  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  CHECK(absl::IsNotFound(ReadFrom(*client, "b").status()));
  const auto keyless = Await<absl::StatusOr<Proposed>>([&](auto done) { client->Propose("a", {}, std::move(done)); });
  CHECK(ReasonOf(keyless.status()) == Reason::kInvalidArgument);
  CHECK_THAT(Shown(WriteFrom(*ProposalClient::Create({.servers = {controller}}).value(), "a")), Contains("::topic"));
  CHECK(!ProposalClient::Create({.servers = {controller}, .forwarding = true, .topic = "counts"}).ok());
  CHECK(Shown(WriteFrom(*client, "a")) == "2");

  // M-222: rights to one name must not reach another topic through its id.
  service::KeyRequest mixed{.kind = service::KeyRequest::Kind::kLeader, .topic = "mute"};
  mixed.topic_id = member.node()->image()->FindTopic("counts")->id.value();
  const auto rpc = NewTcpRpcClient().value();
  const auto crossed = Await<Reply>([&](auto done) {
    rpc->Call(controller, service::kKeyMethod, service::EncodeKeyRequest(mixed), kPatience, std::move(done));
  });
  CHECK_THAT(Shown(crossed), Contains("no open replica of mute-0"));

  RequireOk(member.Shutdown(kPatience));
  CHECK(ReasonOf(member.Write("counts", "a", "a").status()) == Reason::kShuttingDown);
}

TEST_CASE_METHOD(Counters, "A stop ends the calls by key, and reports a query that hangs", "[keyed_calls]") {
  std::promise<void> release;  // its destructor ends the wait
  ClusterMemberOptions options = Options(1, 1);
  options.topics[0].state_machines = [this, released = release.get_future().share()](const ReplicaInfo& replica) {
    ReplicaMachine machine(MakeCounts(replica));
    machine.query = [this, released](absl::string_view) {
      is_stuck = true;
      released.wait();
      return std::string();
    };
    return machine;
  };
  ClusterMember& member = Open(std::move(options));
  const auto ended = Await<Reply>([&](auto done) {
    member.Query("counts", "a", "a", kPatience, std::move(done));
    REQUIRE(Soon([this] { return is_stuck.load(); }));
    member.Shutdown(absl::ZeroDuration()).IgnoreError();
  });
  CHECK(ReasonOf(ended.status()) == Reason::kShuttingDown);
  CHECK_THAT(member.RunUntilSignalled(absl::ZeroDuration()).ToString(), Contains("hasn't returned"));
}

// Its query "scan" returns the number of records from a reader thread, once `may_end` holds.
struct ScannedCounts : Counts {
  [[nodiscard]] absl::StatusOr<QueryAnswer> Query(absl::string_view question) const {
    if (question != "scan") return Counts::Query(question);
    return [this, records = counts.size()] {
      Soon(may_end);
      return absl::StrCat(records);
    };
  }
  std::function<bool()> may_end;
};

TEST_CASE_METHOD(Counters, "A partition takes writes beside its deferred query, and outlives it", "[keyed_calls]") {
  const bool deletes_topic = GENERATE(false, true);
  const auto is_released = std::make_shared<std::atomic<bool>>(false);
  ClusterMemberOptions options = Options(1, 1);
  options.topics[0].state_machines = [this, is_released](const ReplicaInfo& /*replica*/) {
    auto machine = std::make_unique<ScannedCounts>();
    machine->may_end = [this, is_released] { return is_stuck = true, is_released->load(); };
    return machine;
  };
  ClusterMember& member = Open(std::move(options));
  REQUIRE(Shown(member.Write("counts", "a", "first", {kPatience})) == "1");
  const auto scanned = Await<Reply>([&](auto done) {
    member.Query("counts", "a", "scan", kPatience, std::move(done));
    REQUIRE(Soon([this] { return is_stuck.load(); }));
    CHECK(Shown(member.Write("counts", "a", "second", {kPatience})) == "1");
    CHECK(Shown(member.Query("counts", "a", "second", kPatience)) == "1");
    if (deletes_topic) {
      RequireOk(AdminClient::Create({.servers = {controller}}).value()->DeleteTopics({"counts"}).status());
      CHECK(Soon([&] { return !member.Query("counts", "a", "second", absl::Milliseconds(200)).ok(); }));
    }
    *is_released = true;
  });
  CHECK(Shown(scanned) == "1");
}

TEST_CASE_METHOD(Counters, "An instance and a client put one question to all partitions", "[keyed_calls]") {
  Open(Options(1, 1));
  ClusterMember& outsider = Open(Options(2));
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  REQUIRE(Shown(WriteFrom(*client, "a")) == "1");
  const ClusterMember::PartitionAnswers answers = outsider.QueryAllPartitions("counts", "a", kPatience).value();
  const ProposalClient::PartitionReads reads = client->ReadAllPartitions("a", kPatience).value();
  REQUIRE((answers.size() == 4 && reads.size() == 4));
  for (size_t partition = 0; partition < 4; ++partition) {
    const bool has_key = static_cast<int32_t>(partition) == PartitionOfKey("a", 4);
    CHECK((has_key ? answers[partition].value() == "1" : absl::IsNotFound(answers[partition].status())));
    CHECK((has_key ? reads[partition].value().answer == "1" : absl::IsNotFound(reads[partition].status())));
  }

  CHECK_THAT(outsider.QueryAllPartitions("typo", "a", absl::Milliseconds(50)).status().ToString(),
             Contains("typo wasn't found"));
  CHECK_THAT(ProposalClient::Create({.servers = {controller}}).value()->ReadAllPartitions("a").status().ToString(),
             Contains("::topic"));
  const auto nested = Await<absl::Status>([&](auto done) {
    outsider.QueryAllPartitions("counts", "a", kPatience, [&outsider, done](const auto& /*answers*/) {
      done(outsider.QueryAllPartitions("counts", "a").status());
    });
  });
  CHECK(ReasonOf(nested) == Reason::kRefused);
  RequireOk(outsider.Shutdown(kPatience));
  CHECK(ReasonOf(outsider.QueryAllPartitions("counts", "a").status()) == Reason::kShuttingDown);
}

TEST_CASE_METHOD(Counters, "Calls by key and clients refuse a write's epoch and id", "[keyed_calls]") {
  ClusterMember& member = Open(Options(1, 1));
  const auto keyed = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  const auto plain = ProposalClient::Create({.servers = {controller}}).value();
  for (const WriteOptions& options : {WriteOptions{.expected_epoch = Epoch(1)}, WriteOptions{.id = ProposalId()}}) {
    for (const Reply& reply : {member.Write("counts", "a", "a", options), keyed->WriteByKey("a", "a", options),
                               plain->Write("a", options)}) {
      CHECK(ReasonOf(reply.status()) == Reason::kInvalidArgument);
      CHECK_THAT(Shown(reply), Contains("only a QuorumMember"));
    }
  }
  CHECK(Shown(WriteFrom(*keyed, "a")) == "1");
}

TEST_CASE_METHOD(Counters, "A refusal fails each kind of call by key, with its code", "[keyed_calls]") {
  ClusterMember& member = Open(Options(1, 1));
  const auto client = ProposalClient::Create({.servers = {controller}, .topic = "counts"}).value();
  for (const Reply& reply : {member.Write("counts", "a", "refuse", {.timeout = kPatience}),
                             client->WriteByKey("a", "refuse", {.timeout = kPatience}), WriteFrom(*client, "refuse")}) {
    INFO(Shown(reply));
    CHECK(absl::IsUnavailable(reply.status()));
    CHECK(ReasonOf(reply.status()) == Reason::kRefused);
    CHECK(OutcomeOf(reply.status()) == Outcome::kNotApplied);
  }
}

TEST_CASE_METHOD(Counters, "A topic with state machines is checked at Open", "[keyed_calls]") {
  ClusterMemberOptions options = Options(1, 31);
  options.topics[0].partitions = 5000;
  options.topics[0].lease = absl::Seconds(1);
  const std::string refusal(ClusterMember::Open(std::move(options)).status().message());
  for (const char* text : {"1 to 4950", "1 to 30", "takes the place of"}) CHECK_THAT(refusal, Contains(text));
}

TEST_CASE("A TestCluster runs state machines beside Kafka's topics", "[keyed_calls]") {
  const auto cluster = TestCluster::Create({.nodes = 3, .state_machines = {{"counts", MakeCounts}}}).value();
  REQUIRE(cluster->CreateTopic({.name = "counts", .partitions = 4, .replication_factor = 3}).ok());
  CHECK(cluster->WriteByKey(1, "counts", "key", "record").value() == "1");
  REQUIRE(cluster->WaitUntilInSync().ok());
  REQUIRE(cluster->WipeDisk(1).ok());
  CHECK(cluster->QueryByKey(2, "counts", "key", "record").value() == "1");

  RequireOk(cluster->Start(1));
  RequireOk(cluster->WaitUntilInSync());
  RequireOk(cluster->CreateTopic({.name = "mail", .partitions = 1, .replication_factor = 3}));
  CHECK_THAT(Shown(cluster->WriteByKey(1, "mail", "key", "record")), Contains("has no state machines"));
  CHECK(ReasonOf(cluster->MoveLeader({"counts", 0}, 2)) == Reason::kInvalidArgument);
  RequireOk(cluster->Isolate(2));
  CHECK(Shown(cluster->WriteByKey(1, "counts", "key", "record")) == "2");
}

TEST_CASE("A client's calls by key need READ or WRITE on the topic", "[keyed_calls]") {
  TestClusterOptions options{.nodes = 2,
                             .security_protocol = GENERATE(SecurityProtocol::kSsl, SecurityProtocol::kSaslPlaintext)};
  options.state_machines["counts"] = MakeCounts;
  const auto cluster = TestCluster::Create(options).value();
  RequireOk(cluster->CreateTopic({.name = "counts", .partitions = 1, .replication_factor = 1}));
  for (const int id : {1, 2}) CHECK(Shown(cluster->WriteByKey(id, "counts", "a", "a")) == absl::StrCat(id));

  const Endpoint server = cluster->node(1)->advertised_endpoints().front();
  const auto admin = AdminClient::Create({.servers = {server}, .security = cluster->client_security()}).value();
  const auto client_with = [&](const std::string& user, AclOperation operation) {
    RequireOk(admin
                  ->CreateAcls({{.resource_type = AclResourceType::kTopic,
                                 .resource_name = "counts",
                                 .principal = "User:" + user,
                                 .operation = operation}})
                  .status());
    const ClientSecurity login = cluster->AddUser(user).value();
    return ProposalClient::Create({.servers = {server}, .tls = login.tls, .topic = "counts", .sasl = login.sasl})
        .value();
  };
  const auto reader = client_with("reader", AclOperation::kRead);
  const auto writer = client_with("writer", AclOperation::kWrite);
  const auto stranger = client_with("stranger", AclOperation::kCreate);
  CHECK(Soon([&] { return writer->WriteByKey("a", "a", {kPatience}).ok(); }));
  for (const Reply& refused : {WriteFrom(*reader, "a"), ReadFrom(*writer, "a"), ReadFrom(*stranger, "a")}) {
    CHECK(KafkaErrorOf(refused.status()) == kafka_errors::kTopicAuthorizationFailed);
  }
  CHECK(Shown(ReadFrom(*reader, "a")) == "3");
}

}  // namespace
}  // namespace quorate::keyed_calls_test
