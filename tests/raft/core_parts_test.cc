// Tests the parts of the Raft core that can run alone:
// - the tracking of peer connections
// - the detection of a failed leader
// - the choice of a leader's successors
// - pending voter changes
// - the votes of a replica that has lost records
#include "raft/leader_watch.h"
#include "raft/lost_records.h"
#include "raft/one_core.h"
#include "raft/peers.h"
#include "raft/running_change.h"
#include "raft/transfer.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

using absl::Milliseconds;

const Instant kStart = Instant::FromNanos(1'000'000'000);

Peers::Addresses AddressesAt(const std::vector<std::pair<int, int>>& peers) {
  Peers::Addresses addresses;
  for (const auto& [id, port] : peers) addresses[NodeId(id)] = OneCore::Address(port);
  return addresses;
}

TEST_CASE("peers: Want reports only the peers that were added or moved or removed") {
  Peers peers;
  CHECK(peers.TakeRecheck());  // a new Peers object starts with the recheck flag set
  CHECK_FALSE(peers.TakeRecheck());
  std::vector<PeerAddress> changes;
  peers.Want(AddressesAt({{2, 2}, {3, 3}}), &changes);
  REQUIRE(changes.size() == 2);
  changes.clear();
  peers.Want(AddressesAt({{2, 2}, {3, 3}}), &changes);
  CHECK(changes.empty());
  peers.Want(AddressesAt({{2, 7}}), &changes);
  REQUIRE(changes.size() == 2);
  CHECK(changes[0].id == NodeId(2));
  CHECK(changes[0].endpoint == OneCore::Address(7));
  CHECK(changes[1].id == NodeId(3));
  CHECK_FALSE(changes[1].endpoint.has_value());
}

TEST_CASE("peers: Disconnected distinguishes a broken connection, a failed connection attempt and a changed address") {
  Peers peers;
  std::vector<PeerAddress> changes;
  peers.Want(AddressesAt({{2, 2}, {3, 3}}), &changes);
  CHECK(peers.Disconnected(NodeId(2)) == Peers::Break::kNeverStood);
  CHECK(peers.unreachable().contains(NodeId(2)));
  peers.Connected(NodeId(2), /*matters=*/true);
  CHECK(peers.unreachable().empty());
  CHECK(peers.Disconnected(NodeId(2)) == Peers::Break::kStood);
  peers.Connected(NodeId(2), true);
  peers.Want(AddressesAt({{2, 9}, {3, 3}}), &changes);  // peer 2 has moved, so its old connection ends
  CHECK(peers.Disconnected(NodeId(2)) == Peers::Break::kOurDoing);
  CHECK(peers.unreachable().empty());
  peers.Connected(NodeId(8), /*matters=*/false);
  CHECK(peers.Disconnected(NodeId(8)) == Peers::Break::kNeverStood);
  CHECK(peers.unreachable().empty());  // peer 8 was never passed to Want
}

struct Watch : LeaderWatch {
  explicit Watch(int self = 1) : LeaderWatch(NodeId(self), Timing(QuorumTimeouts(), nullptr)) {}
  void Lead(int id, Instant now) { EnterEpoch(now, {NodeId(id), {OneCore::Address(id)}}); }
};
const IncarnationId kLife(Uuid(8, 1));

TEST_CASE("leader watch: a leader that resigns stays deposed for its epoch, but a disconnected leader may return") {
  Watch watch;
  watch.Lead(2, kStart);
  watch.Heard(kStart, /*connected=*/true);
  CHECK(watch.MayBeNamed());
  CHECK_FALSE(watch.IsInDoubt(kStart));
  watch.IsGone();
  CHECK_FALSE(watch.MayBeNamed());
  CHECK(watch.IsInDoubt(kStart));
  watch.Heard(kStart, true);
  CHECK(watch.MayBeNamed());
  watch.Heard(kStart, /*connected=*/false);  // the message is read after its connection broke
  CHECK(watch.gone());
  watch.IsDeposed();
  watch.Forget();
  watch.Found({NodeId(2), {}});  // another node still names 2 as the leader
  CHECK(watch.deposed());
  watch.Lead(3, kStart);
  CHECK_FALSE(watch.deposed());
  CHECK(watch.id() == NodeId(3));
}

TEST_CASE("leader watch: a leader that has timed out counts as silent until it sends a message") {
  Watch watch;
  watch.Lead(2, kStart);
  watch.Heard(kStart, true);
  CHECK(watch.IsInDoubt(kStart + watch.patience() / 2));
  watch.IsSilent();
  CHECK(watch.silent() == NodeId(2));
  CHECK_FALSE(watch.MayBeNamed());
  watch.Spoke(kStart, NodeId(3), kLife);
  CHECK(watch.silent() == NodeId(2));
  watch.Spoke(kStart, NodeId(2), kLife);
  CHECK(watch.silent() == kNoNode);
}

// Returns a follower's failure-detection timeout after these events:
// 1. Leader 2 sends regular heartbeats with the incarnation id kLife.
// 2. Leader 2 is silent for 400 ms, and node 3 becomes the leader.
// 3. Node 2 sends a message with the incarnation id `speaks`.
// 4. Leader 3 sends regular heartbeats.
//
// If `speaks` is kLife, node 2 was only paused. The follower gave up on node 2 too early, and should raise its timeout.
// Any other id means that node 2 restarted, so the timeout should stay short.
absl::Duration PatienceAfterPause(const IncarnationId& speaks) {
  Watch watch;
  Instant now = kStart;
  const auto signs = [&](int leader) {
    watch.Lead(leader, now);
    for (int i = 0; i < 12; ++i) {
      watch.Spoke(now, NodeId(leader), kLife);
      watch.Heard(now, true);
      now = now + Milliseconds(30);
    }
  };
  signs(2);
  now = now + Milliseconds(400);
  watch.Lead(3, now);
  watch.Spoke(now, NodeId(2), speaks);
  signs(3);
  return watch.patience();
}

TEST_CASE("leader watch: the failure-detection timeout grows after a leader pauses, but not after it restarts") {
  CHECK(PatienceAfterPause(kLife) > Milliseconds(400));
  CHECK(PatienceAfterPause(IncarnationId(Uuid(8, 2))) < Milliseconds(200));
}

TEST_CASE("leader watch: NoteReadRound accepts a round number only once in each epoch") {
  Watch watch;
  watch.Lead(2, kStart);
  CHECK(watch.NoteReadRound(1));
  CHECK_FALSE(watch.NoteReadRound(1));
  CHECK(watch.read_round() == 1);
  watch.Lead(3, kStart);
  CHECK(watch.NoteReadRound(1));
}

std::vector<int> Rank(std::vector<Successor> successors, Handover handover, int64_t committed = 10) {
  std::vector<int> ids;
  for (const ReplicaKey& key : RankSuccessors(std::move(successors), handover, Offset(committed))) {
    ids.push_back(key.id.value());
  }
  return ids;
}

TEST_CASE("successors: an immediate handover ranks by log end offset, and a handover that waits ranks by priority") {
  const std::vector<Successor> successors = {{OneCore::Key(2), 5, Offset(12)},
                                             {OneCore::Key(3), 10, Offset(10)},
                                             {OneCore::Key(4), kPriorityNever, Offset(12)},
                                             {OneCore::Key(5), 10, Offset(4)},
                                             {OneCore::Key(6), 5, Offset(12)}};
  CHECK(Rank(successors, Handover::kAtOnce) == std::vector<int>{2, 6, 3, 5});
  CHECK(Rank(successors, Handover::kOnceCommitted) == std::vector<int>{3, 2, 6, 5});
  CHECK(Rank(successors, Handover::kOnceCaughtUp) == std::vector<int>{3, 5, 2, 6});
  std::vector<Successor> chosen = successors;
  chosen[3].chosen = true;
  CHECK(Rank(chosen, Handover::kAtOnce) == std::vector<int>{5, 2, 6, 3});
  CHECK(Rank({}, Handover::kAtOnce).empty());
}

TEST_CASE("a voter change: each requester has its own deadline, and a repeated request adds no second requester") {
  RunningChange change({VoterChange::Kind::kRemove, Voter{OneCore::Key(3), {}, 0, 1}, /*automatic=*/true});
  const auto at = [](int ms) { return kStart + Milliseconds(ms); };
  change.probe_until = change.probe_resend_at = Instant::Infinite();
  const Asker replica{OneCore::Key(3), kLife, 7};
  REQUIRE(change.Join(change.change, {.id = 0, .peer = replica, .deadline = at(50)}));
  REQUIRE(change.Join(change.change, {.id = 0, .peer = replica, .deadline = at(90)}));
  CHECK(change.askers.size() == 1);
  CHECK(change.Deadline() == at(50));
  CHECK(change.change.automatic);
  VoterChange asked = change.change;
  asked.automatic = false;
  REQUIRE(change.Join(asked, {.id = 1, .peer = std::nullopt, .deadline = at(20)}));
  CHECK_FALSE(change.change.automatic);  // an operator has requested the change too
  CHECK(change.TakeExpired(at(19)).empty());
  const std::vector<ChangeAsker> expired = change.TakeExpired(at(20));
  REQUIRE(expired.size() == 1);
  CHECK(expired[0].id == 1);
  CHECK(change.Deadline() == at(50));
  while (change.askers.size() < RunningChange::kAskersMax) {
    REQUIRE(change.Join(asked, {.id = 2, .peer = std::nullopt, .deadline = at(60)}));
  }
  CHECK_FALSE(change.Join(asked, {.id = 3, .peer = std::nullopt, .deadline = at(60)}));
}

LogPosition End(int epoch, int64_t offset) { return {Epoch(epoch), Offset(offset)}; }

// The voter's log ended at offset 10, but ends at offset 8 after the loss. The voter refuses a candidate whose log ends
// before 10. The restriction ends when the voter catches up. It also ends when all voters grant this voter's pre-vote.
// The grants prove that no voter has the lost records, because such a voter would refuse the pre-vote.
TEST_CASE("R-05: a voter that has lost records refuses candidates that lack those records") {
  RecoveredState recovered;
  recovered.election = ElectionState{Epoch(3), ReplicaKey(), kNoNode};
  recovered.log = {End(0, 0), End(3, 8)};
  recovered.lost_end = End(3, 10);
  LostRecords lost(recovered);
  const LogPosition end = End(3, 8);
  CHECK(lost.Lacks(end));
  CHECK(lost.MayHaveForgotten(end, End(3, 9)));
  CHECK_FALSE(lost.MayHaveForgotten(end, End(3, 10)));
  CHECK_FALSE(lost.MayHaveForgotten(End(3, 10), End(3, 9)));  // the replica has caught up
  CHECK_FALSE(lost.Describe(end).empty());
  lost.WonRound(end, Epoch(3));  // the leader of that epoch may still commit the records
  CHECK(lost.Lacks(end));
  lost.WonRound(end, Epoch(4));
  CHECK_FALSE(lost.Lacks(end));
}

TEST_CASE("R-05: a replica that began empty minds the committed records that it lacks, until it has caught up") {
  LostRecords blank{RecoveredState()};
  CHECK_FALSE(blank.LacksCommitted(End(1, 1)));
  blank.HeardOfCommit(Offset(3));
  CHECK_FALSE(blank.LacksCommitted(End(1, 3)));
  // Its log must reach a high watermark that covers a record of the leader's own epoch.
  ReplicaLog log{RecoveredState(), Voters({1, 2, 3}), 1000};
  REQUIRE(log.Append(OneCore::Data(0, 1)).ok());
  blank.Followed(log, Epoch(1), Offset(2));
  CHECK(blank.LacksCommitted(End(1, 1)));
  blank.Followed(log, Epoch(2), Offset(1));
  CHECK(blank.LacksCommitted(End(1, 1)));
  blank.Followed(log, Epoch(1), Offset(1));
  CHECK_FALSE(blank.LacksCommitted(End(1, 1)));
}

}  // namespace
}  // namespace quorate::raft
