// Tests how QuorumMembers with real directories and ports found a quorum, restart, and return on empty disks.
#include <atomic>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/blocking.h"
#include "quorate/quorum_member.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::safe_start_test {
namespace {

constexpr absl::Duration kPatience = absl::Seconds(60);
constexpr absl::Duration kSeveralElections = absl::Seconds(3);
constexpr ClusterId kFixedCluster(Uuid(1, 100));

struct RecordCount final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    count += static_cast<int>(records.size());
    return absl::OkStatus();
  }
  std::atomic<int> count = 0;
};

struct FailingMachine final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> /*records*/) override { return absl::InternalError("it broke"); }
};

void CheckError(const absl::Status& status, Reason reason, absl::string_view text) {
  INFO(status.ToString());
  CHECK(ReasonOf(status) == reason);
  CHECK(absl::StrContains(status.message(), text));
}

class Members {
 public:
  ~Members() { StopAll(); }

  [[nodiscard]] std::string path(int id) const { return root_ / std::to_string(id); }
  [[nodiscard]] Endpoint address(int id) const {
    return {"CONTROLLER", "127.0.0.1", static_cast<uint16_t>(ports_[id - 1])};
  }
  void ChangeAddresses() { ports_ = testing::FreePorts(4); }

  [[nodiscard]] QuorumMemberOptions Safe(int id, int size = 3) const {
    QuorumMemberOptions options{
        .storage = {.path = path(id), .segment_bytes = 1 << 20}, .cluster_name = "orders", .id = NodeId(id)};
    for (int other = 1; other <= size; ++other)
      absl::StrAppend(&options.members, other, "@", address(other).Address(), ",");
    return options;
  }
  // The options that the README of release 0.3 shows: an empty directory gets the same id each time.
  [[nodiscard]] QuorumMemberOptions Fixed(int id, int size = 3) const {
    const auto key = [](int of) { return ReplicaKey{NodeId(of), DirectoryId(Uuid(1, 100 + of))}; };
    QuorumMemberOptions options{.storage = {.path = path(id), .segment_bytes = 1 << 20}};
    options.format_if_empty = DirectoryIdentity{kFixedCluster, NodeId(id), key(id).directory};
    options.listener.bind = address(id);
    for (int other = 1; other <= size; ++other) options.quorum.initial_voters.push_back({key(other), {address(other)}});
    return options;
  }

  absl::Status TryStart(int id, QuorumMemberOptions options) {
    Stop(id);
    counts_[id].count = 0;
    if (options.state_machine == nullptr) options.state_machine = &counts_[id];
    auto opened = QuorumMember::OpenTcp(std::move(options));
    if (!opened.ok()) return opened.status();
    running_[id] = *std::move(opened);
    return absl::OkStatus();
  }
  void Start(int id, QuorumMemberOptions options) {
    const absl::Status started = TryStart(id, std::move(options));
    REQUIRE(started == absl::OkStatus());
  }
  void Stop(int id) { running_.erase(id); }
  void StopAll() { running_.clear(); }
  void Wipe(int id) {
    Stop(id);
    std::filesystem::remove_all(path(id));
  }
  QuorumMember& member(int id) { return *running_.at(id); }
  QuorumNode& node(int id) { return *member(id).node(); }
  int count(int id) { return counts_[id].count; }

  // Commits `records` batches, each exactly once. Returns the leader.
  int Write(int records) {
    SessionId session;
    int leader = AtLeader([&](QuorumNode& node) {
      const auto opened = OpenSessionAndWait(node);
      if (opened.ok()) session = *opened;
      return opened.ok();
    });
    for (uint64_t n = 1; n <= static_cast<uint64_t>(records); ++n) {
      const Proposal proposal{.records = {std::string(2000, 'x')}, .id = ProposalId{.session = session, .sequence = n}};
      leader = AtLeader([&](QuorumNode& node) { return ProposeAndWait(node, proposal).ok(); });
    }
    return leader;
  }
  void RequireReadyWith(int records) {
    for (const auto& entry : running_) {
      REQUIRE(entry.second->WaitUntilReady(kPatience) == absl::OkStatus());
      REQUIRE(count(entry.first) == records);
    }
  }

  FailingMachine failing;

 private:
  int AtLeader(absl::FunctionRef<bool(QuorumNode&)> call) {
    int leader = 0;
    const auto succeeds = [&] {
      for (const auto& entry : running_) {
        leader = entry.first;
        if (node(leader).Describe().role == ReplicaRole::kLeader && call(node(leader))) return true;
      }
      return false;
    };
    REQUIRE(testing::WaitUntil(succeeds, kPatience));
    return leader;
  }

  const testing::TempDir root_;
  std::vector<int> ports_ = testing::FreePorts(4);
  std::map<int, RecordCount> counts_;
  std::map<int, std::unique_ptr<QuorumMember>> running_;
};

TEST_CASE("A member that restarts while it refills its lost disk doesn't elect a member that lags", "[slow]") {
  const bool has_fixed_ids = GENERATE(true, false);
  CAPTURE(has_fixed_ids);
  Members members;
  const auto options = [&](int id) { return has_fixed_ids ? members.Fixed(id) : members.Safe(id); };
  constexpr int kRecords = 300;
  for (const int id : {1, 2, 3}) members.Start(id, options(id));
  members.Write(5);
  members.RequireReadyWith(5);
  members.Stop(3);
  members.Write(kRecords - 5);
  members.RequireReadyWith(kRecords);
  members.StopAll();
  members.Wipe(2);

  for (const int id : {2, 3, 1}) {
    QuorumMemberOptions slow = options(id);
    slow.quorum.fetch_credit_bytes = 1024;  // one batch at a time
    members.Start(id, std::move(slow));
  }
  REQUIRE(testing::WaitUntil([&] { return members.node(2).Describe().durable_end > Offset(0); }, kPatience));
  members.Stop(1);
  members.StopAll();

  // The two may serve only if one of them has had the time to copy everything.
  for (const int id : {2, 3}) members.Start(id, options(id));
  const auto barrier = [&](auto done) { members.node(3).ReadBarrier(kSeveralElections, std::move(done)); };
  if (Await<absl::StatusOr<Offset>>(barrier).ok()) REQUIRE(members.count(3) == kRecords);
  members.Start(1, options(1));
  members.RequireReadyWith(kRecords);
}

TEST_CASE("A list of members is read as people type it") {
  const std::vector<Voter> expected = {{{NodeId(0)}, {{"CONTROLLER", "host-a", 1}}},
                                       {{NodeId(7)}, {{"CONTROLLER", "::1", 9093}}}};
  for (const char* text :
       {"0@host-a:1,7@[::1]:9093", " 7@[::1]:9093 , 0@Host-A:1,", "0@host-a:1\r\n\t7@[::1]:9093\n"}) {
    CHECK(ParseMembers(text).value_or(std::vector<Voter>()) == expected);
  }
  const std::pair<const char*, const char*> mistakes[] = {{" ,", "is empty"},
                                                          {"a:1", "must be id@host:port"},
                                                          {"-1@a:1", "0 or more"},
                                                          {"1@a", "has no port"},
                                                          {"1@a:0", "from 1 to 65535"},
                                                          {"1@0.0.0.0:1", "nobody can connect"},
                                                          {"1@a:1,1@b:1", "node 1 twice"},
                                                          {"1@a:1,2@A:1", "a:1 twice"}};
  for (const auto& [text, message] : mistakes)
    CheckError(ParseMembers(text).status(), Reason::kInvalidArgument, message);
}

TEST_CASE("The safe start refuses incomplete and contradictory options before it formats") {
  Members members;
  const auto check = [&](absl::string_view message, void (*spoil)(QuorumMemberOptions&)) {
    QuorumMemberOptions options = members.Safe(1);
    spoil(options);
    CheckError(members.TryStart(1, std::move(options)), Reason::kInvalidArgument, message);
    CHECK_FALSE(std::filesystem::exists(members.path(1)));
  };
  check("cluster_name", [](auto& options) { options.cluster_name.clear(); });
  check("members is empty", [](auto& options) { options.members.clear(); });
  check("id must be", [](auto& options) { options.id = kNoNode; });
  check("lacks id 4", [](auto& options) { options.id = NodeId(4); });
  check("storage.path", [](auto& options) { options.storage.path.clear(); });
  check("format_if_empty", [](auto& options) { options.format_if_empty.emplace(); });
  check("initial_voters", [](auto& options) { options.quorum.initial_voters.emplace_back(); });
  check("cluster_id", [](auto& options) { options.quorum.cluster_id = kFixedCluster; });
  check("quorum.self", [](auto& options) { options.quorum.self.id = NodeId(2); });
  check("may_vote", [](auto& options) { options.quorum.may_vote = false; });
  check("advertised_endpoints", [](auto& options) { options.quorum.advertised_endpoints.emplace_back(); });
}

TEST_CASE("The safe start refuses the directory of another cluster or member, and one that lost its identity") {
  Members members;
  members.Start(1, members.Safe(1, 1));
  members.Write(1);
  QuorumMemberOptions renamed = members.Safe(1, 1);
  renamed.cluster_name = "invoices";
  CheckError(members.TryStart(1, std::move(renamed)), Reason::kWrongCluster, "cluster 'orders', not to 'invoices'");
  QuorumMemberOptions misplaced = members.Safe(2);
  misplaced.storage.path = members.path(1);
  CheckError(members.TryStart(2, std::move(misplaced)), Reason::kWrongReplica, "member 1, not to member 2");
  std::filesystem::rename(members.path(1) + "/meta.properties", members.path(2));
  CheckError(members.TryStart(1, members.Safe(1, 1)), Reason::kCorruption, "has been used");
  std::filesystem::rename(members.path(2), members.path(1) + "/meta.properties");
  members.Start(1, members.Safe(1, 1));
  members.RequireReadyWith(1);
}

TEST_CASE("A member listens at its listed port unless it is given another") {
  Members members;
  members.Start(1, members.Safe(1, 1));
  CHECK(members.member(1).port() == members.address(1).port);
  QuorumMemberOptions mapped = members.Safe(1, 1);
  mapped.listener.bind.port = members.address(2).port;
  members.Start(1, std::move(mapped));
  CHECK(members.member(1).port() == members.address(2).port);
}

TEST_CASE("A failed Open lets the application undo its attach while the node exists") {
  Members members;
  members.Start(1, members.Safe(1, 1));
  members.Write(1);
  members.Stop(1);
  REQUIRE(std::filesystem::remove(members.path(1) + "/00000000000000000000.log"));
  QuorumNode* attached = nullptr;
  NodeId undone = kNoNode;
  QuorumMemberOptions options = members.Safe(1, 1);
  options.attach_rpc = [&](QuorumNode* node, RpcServer* /*server*/) {
    attached = node;
    return absl::OkStatus();
  };
  options.undo_attach = [&] { undone = attached->Describe().self.id; };
  const absl::Status started = members.TryStart(1, std::move(options));
  CHECK(ReasonOf(started) == Reason::kCorruption);
  CHECK(undone == NodeId(1));
}

TEST_CASE("WaitUntilReady ends at a halt, at a shutdown, and at its deadline even inside a callback") {
  Members members;
  members.Start(1, members.Safe(1, 1));
  REQUIRE(members.member(1).WaitUntilReady(absl::InfiniteDuration()).ok());
  REQUIRE(ProposeAndWait(members.node(1), {.records = {"x"}}).ok());
  const auto inside = Await<absl::Status>([&](auto done) {
    members.node(1).ReadStale(
        [&members, done](LogPosition) { done(members.member(1).WaitUntilReady(absl::Milliseconds(20))); });
  });
  CheckError(inside, Reason::kDeadlineExceeded, "member 1 isn't ready after 20ms");
  REQUIRE(members.member(1).Shutdown(kPatience).ok());
  CHECK(ReasonOf(members.member(1).WaitUntilReady(kPatience)) == Reason::kShuttingDown);
  QuorumMemberOptions halting = members.Safe(1, 1);
  halting.state_machine = &members.failing;
  members.Start(1, std::move(halting));
  CHECK(absl::StrContains(members.member(1).WaitUntilReady(kPatience).message(), "it broke"));
}

TEST_CASE("The same options found a quorum and replace each disk in turn", "[slow]") {
  Members members;
  for (const int id : {1, 2, 3}) members.Start(id, members.Safe(id));
  members.Write(10);
  members.RequireReadyWith(10);
  for (const int id : {1, 2, 3}) {
    const ReplicaKey lost = members.node(id).Describe().self;
    members.Wipe(id);
    members.Start(id, members.Safe(id));
    REQUIRE(members.member(id).WaitUntilReady(kPatience) == absl::OkStatus());
    const QuorumDescription description = members.node(id).Describe();
    CHECK(description.is_voter);
    CHECK(description.voters.size() == 3);
    CHECK(description.self != lost);
  }
  members.RequireReadyWith(10);
}

TEST_CASE("Two empty members found no quorum, whether the third is silent or has the records") {
  Members members;
  for (const int id : {1, 2, 3}) members.Start(id, members.Safe(id));
  members.Write(10);
  members.RequireReadyWith(10);
  const Offset end = members.node(1).Describe().high_watermark;
  members.StopAll();
  for (const int id : {2, 3}) {
    members.Wipe(id);
    members.Start(id, members.Safe(id));
  }
  CheckError(members.member(2).WaitUntilReady(kSeveralElections), Reason::kDeadlineExceeded, "member 2 isn't ready");
  members.Start(1, members.Safe(1));
  const auto names_the_remedy = [&] {
    return absl::StrContains(members.member(1).WaitUntilReady(absl::Milliseconds(50)).message(),
                             "quorate member recover");
  };
  CHECK(testing::WaitUntil(names_the_remedy, kPatience));
  CHECK(members.node(1).Describe().log_end >= end);
  CHECK(members.node(2).Describe().leader == kNoNode);
}

TEST_CASE("One member grows to three by a longer list", "[slow]") {
  const bool newcomers_first = GENERATE(false, true);
  CAPTURE(newcomers_first);
  Members members;
  members.Start(1, members.Safe(1, 1));
  members.Write(10);
  if (!newcomers_first) members.Start(1, members.Safe(1));
  for (const int id : {2, 3}) members.Start(id, members.Safe(id));
  if (newcomers_first) {
    REQUIRE(testing::WaitUntil([&] { return members.count(2) == 10; }, kPatience));
    CheckError(members.member(2).WaitUntilReady(absl::Milliseconds(100)), Reason::kDeadlineExceeded, "voter");
    members.Start(1, members.Safe(1));
  }
  members.RequireReadyWith(10);
  members.Wipe(1);
  members.Write(1);
  members.Start(1, members.Safe(1));
  members.RequireReadyWith(11);
}

TEST_CASE("The safe start opens directories that format_if_empty made, and replaces one that is lost") {
  Members members;
  for (const int id : {1, 2, 3}) members.Start(id, members.Fixed(id));
  members.Write(10);
  members.RequireReadyWith(10);
  CheckError(members.TryStart(1, members.Safe(1)), Reason::kWrongCluster, kFixedCluster.ToString());
  for (const int id : {1, 2, 3}) {
    if (id == 2) members.Wipe(id);
    QuorumMemberOptions options = members.Safe(id);
    options.cluster_name = kFixedCluster.ToString();
    members.Start(id, std::move(options));
    members.RequireReadyWith(10);
  }
}

TEST_CASE("Members find each other after all their addresses have changed, and an observer follows them") {
  Members members;
  for (const int id : {1, 2, 3}) members.Start(id, members.Safe(id));
  members.Write(10);
  members.RequireReadyWith(10);
  members.ChangeAddresses();
  members.StopAll();
  for (const int id : {1, 2, 3}) members.Start(id, members.Safe(id));
  QuorumMemberOptions observer = members.Safe(4);
  observer.quorum.may_vote = false;
  observer.listener.bind = members.address(4);
  members.Start(4, std::move(observer));
  members.RequireReadyWith(10);
  CHECK_FALSE(members.node(4).Describe().is_voter);
}

}  // namespace
}  // namespace quorate::safe_start_test
