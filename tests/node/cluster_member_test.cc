// ClusterMember, on real threads and sockets. The leases are ten minutes long, so a test passes only if nobody waits
// for one.
#include "quorate/cluster_member.h"

#include <atomic>
#include <filesystem>
#include <future>
#include <stdexcept>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cluster/data_plane/planes.h"
#include "net/certificates.h"
#include "node/test_cluster/test_security.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::shards_test {
namespace {

using MemberPtr = std::unique_ptr<ClusterMember>;

struct TallyPlane : DataPlane {
  void OnAcquired(const ShardPtr& /*shard*/) override { ++owned; }
  void OnHandOver(const ShardPtr& /*shard*/, Task release) override { std::move(release)(); }
  void OnLost(const ShardPtr& shard) override { owned -= shard->leads() ? 1 : 0; }
  std::optional<EpochEnds> DescribeLog(const PartitionId& /*id*/) override { return EpochEnds(); }
  void OnRemoved(const PartitionId& /*id*/) override { ++removed; }

  DeclaredTopic Serves(const std::string& name, int32_t partitions) {
    return {.name = name, .partitions = partitions, .data_plane = this, .lease = absl::Minutes(10)};
  }

  std::atomic<int> owned = 0;
  std::atomic<int> removed = 0;
};

class Mailer {
 public:
  explicit Mailer(int controllers = 1) {
    int id = 0;
    for (const int port : testing::FreePorts(controllers)) absl::StrAppend(&members_, ++id, "@127.0.0.1:", port, " ");
  }

  [[nodiscard]] ClusterMemberOptions Worker(std::vector<DeclaredTopic> topics) const {
    return {
        .cluster_name = "mailer", .members = members_, .topics = std::move(topics), .tls = tls, .configure = configure};
  }
  [[nodiscard]] ClusterMemberOptions Member(int id, std::vector<DeclaredTopic> topics = {}) const {
    ClusterMemberOptions options = Worker(std::move(topics));
    options.id = NodeId(id);
    options.storage.path = dir / absl::StrCat(id);
    return options;
  }

  const testing::TempDir dir;
  std::optional<TlsOptions> tls;
  std::function<void(NodeOptions&)> configure;

 private:
  std::string members_;
};

MemberPtr OpenedMember(ClusterMemberOptions options) {
  absl::StatusOr<MemberPtr> member = ClusterMember::Open(std::move(options));
  RequireOk(member.status());
  return *std::move(member);
}

MemberPtr ReadyMember(ClusterMemberOptions options) {
  MemberPtr member = OpenedMember(std::move(options));
  RequireOk(member->WaitUntilReady(absl::Seconds(60)));
  return member;
}

std::string ProblemsText(const ClusterMember& member) {
  std::string text;
  for (const HealthProblem& problem : member.Problems()) absl::StrAppend(&text, problem.kind, ": ", problem.message);
  return text;
}

TEST_CASE("Two services share a cluster, and each key has one owner", "[cluster_member]") {
  TallyPlane first_mails, second_mails, bills;
  const Mailer mailer;
  const MemberPtr controller = ReadyMember(mailer.Member(1));
  const MemberPtr first = ReadyMember(mailer.Worker({first_mails.Serves("mails", 4)}));
  const MemberPtr biller = ReadyMember(mailer.Worker({bills.Serves("bills", 3)}));
  const MemberPtr second = ReadyMember(mailer.Worker({second_mails.Serves("mails", 8)}));
  CHECK(first->address().host == "127.0.0.1");
  CHECK(ProblemsText(*first).empty());
  CHECK_THAT(ProblemsText(*second), matchers::Contains("4 partitions instead of 8"));
  REQUIRE(Soon([&] { return first_mails.owned == 2 && second_mails.owned == 2 && bills.owned == 3; }));
  for (const char* key : {"", "a", "b", "c", "d", "e", "f"}) {
    REQUIRE(Soon([&] { return first->ShardFor("mails", key) || second->ShardFor("mails", key); }));
    const ShardPtr here = first->ShardFor("mails", key);
    const ShardPtr there = second->ShardFor("mails", key);
    CHECK((here == nullptr || there == nullptr));
    CHECK((here != nullptr ? here : there)->Owns(key));
    CHECK((biller->ShardFor("mails", key) == nullptr && biller->ShardFor("nothing", key) == nullptr));
  }

  RequireOk(first->Shutdown(absl::Seconds(60)));
  REQUIRE(Soon([&] { return second_mails.owned == 4; }));
  RequireOk(second->Shutdown(absl::Seconds(60)));
  CHECK(second->ShardFor("mails", "a") == nullptr);
  REQUIRE(Soon([&] { return controller->node()->image()->broker_count() == 2; }));
  CHECK(controller->node()->image()->leaderless_count() == 4);
  const MemberPtr third = ReadyMember(mailer.Worker({first_mails.Serves("mails", 4)}));
  CHECK(third->id() > second->id());
  CHECK(Soon([&] { return first_mails.owned == 4; }));
}

TEST_CASE("Each topic's calls reach its own data plane, and a deleted topic stays deleted", "[cluster_member]") {
  TallyPlane jobs, logs;
  const Mailer mailer;
  DeclaredTopic replicated = logs.Serves("logs", 2);
  replicated.kind = TopicKind::kReplicated;
  replicated.lease = absl::ZeroDuration();
  MemberPtr member = ReadyMember(mailer.Member(1, {jobs.Serves("jobs", 3), replicated}));
  REQUIRE(Soon([&] { return jobs.owned == 3 && logs.owned == 2 && member->ShardFor("logs", "key") != nullptr; }));
  member->node()->DeleteTopics({"logs"}, absl::Seconds(30), nullptr);
  REQUIRE(Soon([&] { return logs.removed == 2; }));
  CHECK(jobs.removed == 0);
  CHECK_THAT(ProblemsText(*member), matchers::Contains("was deleted"));
  RequireOk(member->Shutdown(absl::Seconds(60)));

  member = ReadyMember(mailer.Member(1, {jobs.Serves("jobs", 3), replicated}));
  CHECK(Soon([&] { return jobs.owned == 3; }));
  CHECK(logs.owned == 0);
  CHECK_THAT(ProblemsText(*member), matchers::Contains("was deleted"));
  const std::vector<HealthProblem> problems = member->Problems();
  const auto missing = std::ranges::find(problems, "topic_missing", &HealthProblem::kind);
  REQUIRE(missing != problems.end());
  CHECK_THAT(missing->remedy, matchers::Contains("--create --topic logs --partitions 2") &&
                                  matchers::Contains("--config quorate.data.plane=replicated"));
}

TEST_CASE("Declared topics may together exceed one request", "[cluster_member]") {
  TallyPlane plane;
  const Mailer mailer;
  const MemberPtr member = ReadyMember(mailer.Member(1, {plane.Serves("a", 5000), plane.Serves("b", 5000)}));
  CHECK(member->node()->image()->topic_count() == 2);
}

TEST_CASE("An instance isn't ready while a topic of another kind has the declared name", "[cluster_member]") {
  TallyPlane logs, jobs;
  const Mailer mailer;
  DeclaredTopic replicated = logs.Serves("jobs", 1);
  replicated.kind = TopicKind::kReplicated;
  const MemberPtr member = ReadyMember(mailer.Member(1, {replicated}));
  const MemberPtr worker = OpenedMember(mailer.Worker({jobs.Serves("jobs", 1)}));
  REQUIRE(Soon([&] { return ProblemsText(*worker).find("another kind") != std::string::npos; }));
  CHECK_FALSE(worker->WaitUntilReady(absl::ZeroDuration()).ok());
}

TEST_CASE("A cluster is founded by all its members, and a topic awaits its replicas", "[cluster_member]") {
  TallyPlane plane;
  const Mailer mailer(3);
  DeclaredTopic topic = plane.Serves("jobs", 1);
  topic.replicas = 2;
  const MemberPtr one = OpenedMember(mailer.Member(1, {topic}));
  const MemberPtr two = OpenedMember(mailer.Member(2));
  CHECK(ReasonOf(one->WaitUntilReady(absl::Seconds(3))) == Reason::kNoLeader);
  const MemberPtr three = ReadyMember(mailer.Member(3));
  REQUIRE(Soon([&] { return ProblemsText(*one).find("can't be created yet") != std::string::npos; }));
  CHECK_FALSE(one->WaitUntilReady(absl::ZeroDuration()).ok());
  const MemberPtr unlisted = ReadyMember(mailer.Member(4, {topic}));
  RequireOk(one->WaitUntilReady(absl::Seconds(60)));

  ClusterMemberOptions stranger = mailer.Worker({topic});
  stranger.cluster_name = "another";
  const absl::Status foreign = ClusterMember::Open(std::move(stranger)).status();
  CHECK(ReasonOf(foreign) == Reason::kWrongCluster);
}

TEST_CASE("Workers' ids survive a snapshot, and a worker halts when its cluster is founded again", "[cluster_member]") {
  TallyPlane plane;
  const Mailer mailer;
  MemberPtr controller = ReadyMember(mailer.Member(1));
  const MemberPtr worker = ReadyMember(mailer.Worker({plane.Serves("jobs", 1)}));
  const MemberPtr gone = ReadyMember(mailer.Worker({plane.Serves("jobs", 1)}));
  RequireOk(gone->Shutdown(absl::Seconds(60)));
  std::promise<absl::Status> taken;
  controller->node()->TakeSnapshot([&](const absl::StatusOr<LogPosition>& at) { taken.set_value(at.status()); });
  RequireOk(taken.get_future().get());
  RequireOk(controller->Shutdown(absl::Seconds(60)));
  controller = ReadyMember(mailer.Member(1));
  CHECK(ReadyMember(mailer.Worker({plane.Serves("jobs", 1)}))->id() > gone->id());

  controller.reset();
  std::filesystem::remove_all(mailer.dir / "1");
  controller = OpenedMember(mailer.Member(1));
  REQUIRE(Soon([&] { return !worker->node()->status().fault.ok(); }));
  CHECK_FALSE(worker->RunUntilSignalled().ok());
  RequireOk(controller->WaitUntilReady(absl::Seconds(60)));
}

TEST_CASE("An instance's own problems name a certificate that expires soon", "[cluster_member]") {
  const quorate::testing::TestAuthority authority;
  Mailer mailer;
  mailer.tls = TlsOptionsOf(authority.Issue({"node", {"127.0.0.1"}, absl::Minutes(5)}), authority.own());
  const MemberPtr member = ReadyMember(mailer.Member(1));
  CHECK(std::ranges::count(member->Problems(), "certificate_expiring", &HealthProblem::kind) > 0);
}

TEST_CASE("A worker authenticates as any node does", "[cluster_member]") {
  TallyPlane plane;
  Mailer mailer;
  const auto security = node::TestSecurity::Open(SecurityProtocol::kSsl, mailer.dir.path(), "127.0.0.1");
  RequireOk(security.status());
  NodeOptions secured = SingleNodeOptions("unused");
  security->Apply(&secured);
  ClusterMemberOptions anonymous = mailer.Worker({plane.Serves("jobs", 2)});
  if (GENERATE(true, false)) {
    mailer.tls = secured.security.Of("CONTROLLER").tls;
  } else {
    mailer.configure = [](NodeOptions& options) {
      for (const char* name : {"PLAINTEXT", "CONTROLLER"}) {
        options.security_protocols.emplace_back(name, SecurityProtocol::kSaslPlaintext);
        options.security.listeners[name].sasl = {{SaslMechanism::kPlain}, {{"mailer", "secret"}}};
        options.security.listeners[name].login = {SaslMechanism::kPlain, "mailer", "secret"};
      }
      options.security.authorizer.enabled = true;
      options.security.authorizer.super_users = {"User:mailer"};
    };
  }
  const MemberPtr controller = ReadyMember(mailer.Member(1));
  const MemberPtr worker = ReadyMember(mailer.Worker({plane.Serves("jobs", 2)}));
  CHECK(Soon([&] { return plane.owned == 2; }));
  anonymous.join_timeout = absl::Milliseconds(500);
  CHECK_THAT(ClusterMember::Open(std::move(anonymous)).status().ToString(), matchers::Contains("join_timeout"));
}

std::string HealthAt(ClusterMember& member, absl::string_view listener) {
  std::vector<Endpoint> servers = member.node()->bound_endpoints();
  std::erase_if(servers, [&](const Endpoint& endpoint) { return endpoint.listener != listener; });
  std::string text;
  for (const HealthProblem& problem : CheckHealth(**AdminClient::CreateTcp({.servers = servers})))
    absl::StrAppend(&text, problem.kind, ": ", problem.message, "\n");
  return text;
}

TEST_CASE("A call that hangs stays named, and only the destructor waits for it", "[cluster_member]") {
  struct HangingPlane : TallyPlane {
    void OnAcquired(const ShardPtr& /*shard*/) override {
      ++owned;
      testing::WaitUntil([this] { return !hangs; }, absl::Minutes(5));
    }
    std::atomic<bool> hangs = true;
  } hanging;
  TallyPlane sound;
  const int threads = GENERATE(1, 4);
  CAPTURE(threads);
  Mailer mailer;
  mailer.configure = [threads](NodeOptions& options) {
    options.data_plane_threads = threads;
    options.data_plane_stall = absl::Milliseconds(300);
    options.broker_heartbeat_interval = absl::Milliseconds(200);
  };
  const MemberPtr controller = ReadyMember(mailer.Member(1));
  MemberPtr stuck = OpenedMember(mailer.Member(2, {hanging.Serves("jobs", 1)}));
  absl::Cleanup release = [&] { hanging.hangs = false; };
  REQUIRE(Soon([&] { return hanging.owned == 1; }));
  const MemberPtr other = ReadyMember(mailer.Worker({sound.Serves("jobs", 1)}));
  REQUIRE(Soon([&] { return stuck->node()->image()->LeaderCount(other->id()) == 1; }));
  const auto names_call = matchers::Contains("OnAcquired for jobs-0 hasn't returned on node 2");
  CHECK_THAT(ProblemsText(*stuck), names_call);
  REQUIRE(Soon([&] { return names_call.match(HealthAt(*controller, "PLAINTEXT")); }));

  const absl::Status stopped = stuck->Shutdown(absl::Milliseconds(200));
  CHECK(ReasonOf(stopped) == Reason::kDeadlineExceeded);
  CHECK_THAT(stopped.ToString(), names_call);
  CHECK(stuck->RunUntilSignalled(absl::ZeroDuration()) == stopped);
  CHECK(ReasonOf(ClusterMember::Open(mailer.Member(2)).status()) == Reason::kInUse);
  std::move(release).Invoke();
  stuck.reset();
  CHECK(hanging.owned == 0);
}

TEST_CASE("Health reports the partitions of a lost owner, and not those that drain", "[cluster_member]") {
  struct DrainingPlane : TallyPlane {
    void OnHandOver(const ShardPtr& /*shard*/, Task /*release*/) override { drains = true; }
    std::atomic<bool> drains = false;
  } plane;
  Mailer mailer;
  mailer.configure = [](NodeOptions& options) { options.broker_session_timeout = absl::Minutes(10); };
  MemberPtr controller = ReadyMember(mailer.Member(1));
  MemberPtr owner = ReadyMember(mailer.Member(2, {plane.Serves("jobs", 1)}));
  REQUIRE(Soon([&] { return plane.owned == 1; }));
  const auto waits = matchers::Contains("no instance serves jobs-0");
  SECTION("while its lease lasts") {
    const MemberPtr successor = ReadyMember(mailer.Member(3, {plane.Serves("jobs", 1)}));
    const std::unique_ptr<AdminClient> admin = *AdminClient::CreateTcp({.servers = {controller->address()}});
    RequireOk(Move(*admin, 0, 3));
    REQUIRE(Soon([&] { return plane.drains.load(); }));
    CHECK_THAT(HealthAt(*controller, "CONTROLLER"), !waits);
    owner.reset();
    RequireOk(admin->UnregisterBroker(NodeId(2)));
    CHECK_THAT(HealthAt(*controller, "CONTROLLER"), waits);
  }
  SECTION("while its session lasts") {
    RequireOk(controller->Shutdown(absl::Seconds(60)));
    owner.reset();
    controller = ReadyMember(mailer.Member(1));
    CHECK_THAT(HealthAt(*controller, "CONTROLLER"), waits);
  }
}

TEST_CASE("Health reports a wait for the lease of an owner that stays unfenced", "[cluster_member]") {
  struct FaultyPlane : TallyPlane {
    void OnHandOver(const ShardPtr& shard, Task release) override {
      if (shard->id().partition == 0) return std::move(release)();
      kept.set_value(std::move(release));
    }
    void OnLost(const ShardPtr& shard) override {
      if (shard->id().partition == 0) throw std::runtime_error("the job can't be stopped");
    }
    std::promise<Task> kept;
  } plane;
  std::future<Task> release = plane.kept.get_future();
  TallyPlane sound;
  // Only the former owner knows of the exception. Only the successor reports a drain that takes too long.
  const bool is_drain_overdue = GENERATE(false, true);
  CAPTURE(is_drain_overdue);
  Mailer mailer;
  mailer.configure = [is_drain_overdue](NodeOptions& options) {
    options.data_plane_drain = absl::Minutes(is_drain_overdue ? 0 : 10);
  };
  const MemberPtr owner = ReadyMember(mailer.Member(1, {plane.Serves("jobs", 2)}));
  REQUIRE(Soon([&] { return plane.owned == 2; }));
  const MemberPtr successor = ReadyMember(mailer.Worker({sound.Serves("jobs", 2)}));
  const std::unique_ptr<AdminClient> admin = *AdminClient::CreateTcp({.servers = {owner->address()}});
  for (const int partition : {1, 0}) RequireOk(Move(*admin, partition, successor->id().value()));
  const auto reports = [&](const ClusterMember& member, const std::string& partitions) {
    const auto waits = matchers::Contains("no instance serves " + partitions);
    return Soon([&] { return waits.match(ProblemsText(member)) && waits.match(HealthAt(*owner, "PLAINTEXT")); });
  };
  REQUIRE(reports(*owner, "jobs-0"));
  if (is_drain_overdue) {
    REQUIRE(reports(*successor, "jobs-0 (and 1 more)"));
    release.get()();
    REQUIRE(Soon([&] { return sound.owned == 1; }));
  }
  CHECK(Soon([&] { return !matchers::Contains("1 more").match(ProblemsText(*successor)); }));
  CHECK_THAT(HealthAt(*owner, "PLAINTEXT"), matchers::Contains("serves jobs-0") && !matchers::Contains("1 more"));
}

TEST_CASE("ClusterMember::Open names each wrong option", "[cluster_member]") {
  TallyPlane plane;
  const Mailer mailer;
  ClusterMemberOptions options = mailer.Worker({plane.Serves("a b", 0), plane.Serves("t", 1), {.name = "t"}});
  options.cluster_name = "";
  options.storage.path = mailer.dir.path();
  options.topics[1].kind = TopicKind::kReplicated;
  options.topics[1].lease = absl::Hours(1);
  const absl::Status status = ClusterMember::Open(std::move(options)).status();
  CHECK(ReasonOf(status) == Reason::kInvalidArgument);
  for (const char* words : {"cluster_name", "both id and storage.path", "a b", "partitions is 0", "declared twice",
                            "data_plane is not set", "a replicated topic needs", "quorate.lease.ms"}) {
    CHECK_THAT(status.ToString(), matchers::Contains(words));
  }
  OpenedMember(mailer.Member(1));
  options = mailer.Member(1);
  options.cluster_name = "another";
  const absl::Status foreign = ClusterMember::Open(std::move(options)).status();
  CHECK(ReasonOf(foreign) == Reason::kWrongCluster);
}

}  // namespace
}  // namespace quorate::shards_test
