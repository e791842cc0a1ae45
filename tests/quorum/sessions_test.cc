// Tests client sessions, which let the quorum detect repeated proposals. A proposal with an id is applied only once,
// even across leader changes, snapshots and restarts. This holds as long as its session stays within the limits of the
// session table.
#include <string>
#include <utility>
#include <vector>

#include "quorate/status.h"
#include "quorum/quorum_cluster.h"
#include "quorum/session_support.h"
#include "quorum/state/session_table.h"
#include "raft/control_records.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("M-30: any later leader returns the original response to a repeated proposal", "[quorum]") {
  QuorumCluster cluster(3);
  cluster.StartAll();
  int leader = cluster.AwaitLeader();
  const ProposalId id{OpenSessionAt(cluster, leader).value(), 7, 0};
  const Proposed first = ProposeWithId(cluster, leader, {"1", "2"}, id).value();
  CHECK(first.results == std::vector<std::string>{"1", "3"});
  REQUIRE(cluster.Propose(leader, {"10"}).ok());
  SECTION("after a failover") { cluster.Crash(leader); }
  SECTION("after a restart from snapshots, with a voter that stays down") {
    for (int node = 1; node <= 3; ++node) {
      REQUIRE(cluster.Read(node).ok());
      REQUIRE(cluster.TakeSnapshot(node).ok());
    }
    cluster.CrashAll();
    REQUIRE(cluster.Start(1).ok());
    REQUIRE(cluster.Start(2).ok());
  }
  leader = cluster.AwaitLeader();
  const Proposed again = ProposeWithId(cluster, leader, {"1", "2"}, id).value();
  CHECK(again.base_offset == first.base_offset);
  CHECK(again.epoch == first.epoch);
  CHECK(again.results == first.results);
  CHECK(cluster.At(leader).machine->sum == 13);
  CHECK(OpenSessionAt(cluster, leader).ok());

  // The next id has sequence 8 and settled_below 8, which tells the quorum to forget the responses to all lower
  // sequences. A repeat of the first proposal (sequence 7) is then refused, and isn't applied again.
  CHECK(ProposeWithId(cluster, leader, {"100"}, {id.session, 8, 8}).ok());
  CHECK(ReasonOf(ProposeWithId(cluster, leader, {"1", "2"}, id).status()) == Reason::kRefused);
  CHECK(cluster.At(leader).machine->sum == 113);
}

TEST_CASE("The least recently used session expires on every member", "[quorum]") {
  QuorumCluster cluster(3);
  cluster.adjust = [](QuorumOptions& options) { options.sessions_max = 2; };
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  const SessionId busy = OpenSessionAt(cluster, leader).value();
  const SessionId idle = OpenSessionAt(cluster, leader).value();
  REQUIRE(ProposeWithId(cluster, leader, {"1"}, {busy, 0, 0}).ok());
  REQUIRE(OpenSessionAt(cluster, leader).ok());
  CHECK(ReasonOf(ProposeWithId(cluster, leader, {"10"}, {idle, 0, 0}).status()) == Reason::kSessionExpired);
  CHECK(ProposeWithId(cluster, leader, {"100"}, {busy, 1, 1}).ok());
  for (int node = 1; node <= 3; ++node) {
    REQUIRE(cluster.Read(node).ok());
    CHECK(cluster.At(node).machine->sum == 101);
  }
}

TEST_CASE("A session opens although a voter has never connected, and takes only sound ids", "[quorum]") {
  QuorumCluster cluster(3);
  cluster.adjust = [](QuorumOptions& options) { options.founding = Founding::kMajority; };
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Start(2).ok());
  const int leader = cluster.AwaitLeader();
  const SessionId session = OpenSessionAt(cluster, leader).value();

  CHECK(ReasonOf(ProposeWithId(cluster, leader, {"1"}, {}).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(ProposeWithId(cluster, leader, {}, {session}).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(ProposeWithId(cluster, leader, {"1"}, {session, 1, 2}).status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(ProposeWithId(cluster, leader, {"1"}, {session, limits::kSessionWindowMax, 0}).status()) ==
        Reason::kOverloaded);
}

TEST_CASE("Session records have a fixed encoding, and older releases report them as an unsupported version",
          "[quorum]") {
  using namespace std::string_literals;
  std::string buffer;
  const auto packed = PackSessionRecords(ProposalId{{Epoch(1), Offset(2)}, 4, 3}, {"a", "b"}, &buffer);
  const std::vector<std::string> records(packed.begin(), packed.end());
  CHECK(records[0] == "\0\0e\0\1\0\0\0\2\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\2\0\0\0a"s);
  CHECK(records[1] == "\0\0d\0b"s);
  CHECK(EncodeOpenSession(5) == "\0\0f\0\5\0\0\0"s);
  CHECK(ReasonOf(raft::DecodeControlRecord(records[0]).status()) == Reason::kUnsupportedVersion);

  const auto decode = [](const std::vector<absl::string_view>& views) {
    return DecodeSessionBatch(Batch::Make({Offset(9), Epoch(1), BatchKind::kControl}, views).value());
  };
  CHECK(decode({records[0], records[1], records[1]}).value().size() == 2);
  CHECK(ReasonOf(decode({records[0]}).status()) == Reason::kCorruption);
  CHECK(ReasonOf(decode({records[0], records[0]}).status()) == Reason::kCorruption);
  CHECK(ReasonOf(decode({records[0].substr(0, 20), records[1]}).status()) == Reason::kCorruption);
}

TEST_CASE("Old results are evicted at the size limit, but their proposals are still applied only once", "[quorum]") {
  SessionTable table;
  const SessionId session{Epoch(1), Offset(1)};
  table.Open(session, 1);
  Offset offset(2);
  for (uint64_t sequence = 0; sequence < 40; ++sequence, ++offset) {
    REQUIRE_FALSE(table.Admit({session, sequence, 0}, offset).has_value());
    table.Remember({session, sequence, 0}, {offset, Epoch(1), {std::string(1'000'000, 'r')}});
  }
  CHECK(table.result_bytes() <= limits::kSessionResultsBytesMax);
  CHECK(ReasonOf(table.Admit({session, 0, 0}, offset).value().status()) == Reason::kTooLarge);
  CHECK(table.Admit({session, 39, 0}, offset + 1).value().ok());
  CHECK_FALSE(table.Admit({session, 40, 40}, offset + 2).has_value());
  CHECK(table.proposals() == 0);
  CHECK(table.result_bytes() == 0);
}

class EncodedTable final : public SnapshotRecords {
 public:
  explicit EncodedTable(std::vector<std::string> records) : records_(std::move(records)) {}
  absl::StatusOr<std::optional<absl::string_view>> Next() override {
    if (next_ == records_.size()) return std::nullopt;
    return records_[next_++];
  }
  [[nodiscard]] size_t size() const { return records_.size(); }

 private:
  const std::vector<std::string> records_;
  size_t next_ = 0;
};

TEST_CASE("A small result outlasts other sessions' large ones, also in a snapshot", "[quorum]") {
  SessionTable table;
  const SessionId modest{Epoch(1), Offset(1)};
  const SessionId greedy{Epoch(1), Offset(2)};
  table.Open(modest, 2);
  table.Open(greedy, 2);
  Offset offset(3);
  table.Remember({modest, 0, 0}, {++offset, Epoch(1), {std::string(24, 's')}});
  table.Remember({modest, 1, 0}, {++offset, Epoch(1), {std::string(2400, 's')}});
  for (uint64_t sequence = 0; sequence < 80; ++sequence) {
    table.Remember({greedy, sequence, 0}, {++offset, Epoch(1), {std::string(1'000'000 + sequence, 'r')}});
    if (sequence != 40) continue;
    EncodedTable records(table.Encode());
    const size_t count = records.size();
    REQUIRE(table.Load(records, count).ok());
  }
  CHECK(table.result_bytes() <= limits::kSessionResultsBytesMax);
  CHECK(table.Admit({modest, 0, 0}, ++offset).value().ok());
  CHECK(table.Admit({modest, 1, 0}, ++offset).value().ok());
  CHECK(ReasonOf(table.Admit({greedy, 40, 0}, ++offset).value().status()) == Reason::kTooLarge);
  CHECK(table.Admit({greedy, 79, 0}, ++offset).value().ok());
}

}  // namespace
}  // namespace quorate::quorum
