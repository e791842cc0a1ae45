// The history rules on whole cores. Most tests replay a counterexample of tests/models, and the guard must stop it.
// docs/internals/protocol.md tells the same stories.
#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "base/message_kinds.h"
#include "raft/scripted_quorum.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

template <typename Body>
bool Carries(const Message& message) {
  return std::holds_alternative<Body>(message.body);
}

template <typename Body>
bool IsOfRealVote(const Message& message) {
  return Carries<Body>(message) && !std::get<Body>(message.body).pre_vote;
}

bool PushesRecords(const Message& message) {
  return Carries<FetchResponse>(message) && !std::get<FetchResponse>(message.body).batches.empty();
}

bool AcknowledgesRecords(const Message& message) {
  return Carries<FetchRequest>(message) && std::get<FetchRequest>(message.body).fetch_offset > Offset(0);
}

// Returns the answers to the candidate's vote requests, which haven't arrived yet.
std::vector<Message> CollectLateVotes(ScriptedQuorum& quorum, int candidate, const ScriptedQuorum::Nodes& nodes) {
  quorum.withheld.clear();
  quorum.withholds = IsOfRealVote<VoteResponse>;
  REQUIRE(quorum.Campaign(candidate, nodes, [&] { return !quorum.withheld.empty(); }));
  quorum.withholds = nullptr;
  return std::exchange(quorum.withheld, {});
}

// Nodes 1 and 2 found the quorum and commit "r". Node 3 has only answered that it is empty.
void FoundWithoutNode3(ScriptedQuorum& quorum) {
  quorum.Run({1, 2, 3}, absl::Milliseconds(200));
  REQUIRE(quorum.Elect(1, {1, 2}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
}

// Node 1 becomes the leader of two, and node 2 gets only the first batch that it lacks.
void ElectAndPushOneBatch(ScriptedQuorum& quorum) {
  quorum.withheld.clear();
  quorum.withholds = [&](const Message& message) { return PushesRecords(message) || !quorum.withheld.empty(); };
  REQUIRE(quorum.Campaign(1, {1, 2}, [&] { return !quorum.withheld.empty(); }));
  std::vector<Batch>& batches = std::get<FetchResponse>(quorum.withheld.front().body).batches;
  batches.erase(batches.begin() + 1, batches.end());
  quorum.Deliver(quorum.withheld.front());
  quorum.withholds = nullptr;
}

// ---- Blank voters ----

TEST_CASE("M-41: a voter that restarts with a part of the log is still blank", "[raft]") {
  ScriptedQuorum quorum(2);
  REQUIRE(quorum.Elect(1, {1, 2}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
  quorum.Wipe(2);
  quorum.Restart(1);
  ElectAndPushOneBatch(quorum);
  quorum.Restart(2);
  REQUIRE(quorum.core(2).log_end().end > Offset(0));
  CHECK(quorum.stored(2).blank);
  const bool catches_up = GENERATE(false, true);
  if (catches_up) quorum.Run({1, 2});
  quorum.Wipe(1);
  CHECK(quorum.Elect(2, {1, 2}) == catches_up);
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-43: a blank voter completes no majority", "[raft]") {
  ScriptedQuorum quorum(3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
  quorum.Wipe(2);
  CHECK_FALSE(quorum.Elect(3, {2, 3}));
  quorum.Restart(1);
  CHECK_FALSE(quorum.Elect(3, {1, 2, 3}));
  CHECK(quorum.Elect(1, {1, 2, 3}));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-43: a blank voter counts if all voters grant", "[raft]") {
  ScriptedQuorum quorum(2);
  REQUIRE(quorum.Elect(1, {1, 2}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
  quorum.Wipe(2);
  quorum.Restart(1);
  REQUIRE(quorum.Elect(1, {1, 2}));
  CHECK(quorum.RunUntil({1, 2}, [&] { return quorum.Has(2, "r") && !quorum.stored(2).blank; }));
}

TEST_CASE("M-43: a blank majority elects nobody, although all voters grant", "[raft]") {
  ScriptedQuorum quorum(3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
  quorum.Wipe(1);
  quorum.Wipe(2);
  CHECK_FALSE(quorum.Elect(3, {1, 2, 3}));
}

TEST_CASE("M-48: a blank voter doesn't elect one that has missed the third voter", "[raft]") {
  ScriptedQuorum quorum(2, Founding::kAll, /*spares=*/1);
  REQUIRE(quorum.Elect(1, {1, 2}));
  quorum.Run({1, 2, 3});
  // Node 2 misses the addition, or everything since its request.
  const bool is_away = GENERATE(false, true);
  CAPTURE(is_away);
  quorum.withholds = [&](const Message& message) {
    return message.to.id == NodeId(2) && (is_away || quorum.core(1).voters().size() == 3);
  };
  const bool is_added = quorum.Change(1, {1, 2, 3}, VoterChange::Kind::kAdd, 3);
  CHECK(is_added == !is_away);
  CHECK(quorum.Write(1, {1, 3}, "r") == is_added);
  quorum.withholds = nullptr;
  quorum.Wipe(1);
  quorum.Restart(2);
  CHECK(quorum.Elect(2, {1, 2}) == !is_added);
  CHECK_FALSE(quorum.LostRecord());
  if (!is_added) return;
  REQUIRE(quorum.Elect(3, {1, 2, 3}));
  CHECK(quorum.RunUntil({1, 2, 3}, [&] { return quorum.Has(1, "r") && quorum.Has(2, "r"); }));
}

TEST_CASE("M-48: a blank voter doesn't elect a deposed leader that has removed the third voter", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kAll);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  REQUIRE_FALSE(quorum.Change(1, {1}, VoterChange::Kind::kRemove, 3));
  REQUIRE(quorum.core(1).voters().size() == 2);
  quorum.Restart(1);
  REQUIRE(quorum.Elect(2, {2, 3}));
  REQUIRE(quorum.Write(2, {2, 3}, "r"));
  quorum.Wipe(2);
  CHECK_FALSE(quorum.Elect(1, {1, 2}));
  CHECK_FALSE(quorum.LostRecord());
  REQUIRE(quorum.Elect(3, {1, 2, 3}));
  CHECK(quorum.RunUntil({1, 2, 3}, [&] { return quorum.Has(1, "r") && quorum.Has(2, "r"); }));
}

TEST_CASE("M-48: two blank voters don't elect a deposed leader that has added a fourth voter", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kAll, /*spares=*/3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  quorum.Run({1, 2, 3, 4});
  REQUIRE_FALSE(quorum.Change(1, {1, 4}, VoterChange::Kind::kAdd, 4));
  REQUIRE(quorum.core(1).voters().size() == 4);
  const ScriptedQuorum::Nodes others = {2, 3, 5, 6};
  REQUIRE(quorum.Elect(2, {2, 3}));
  for (const int newcomer : {5, 6}) {
    quorum.Run(others);
    quorum.Change(2, others, VoterChange::Kind::kAdd, newcomer);
  }
  REQUIRE(quorum.Write(2, others, "r"));
  REQUIRE(quorum.core(2).voters().size() == 5);
  quorum.Wipe(2);
  quorum.Wipe(3);
  quorum.Restart(1);
  CHECK_FALSE(quorum.Elect(1, {1, 2, 3, 4}));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-48: two voters survive a lost disk again once an addition is given up", "[raft]") {
  ScriptedQuorum quorum(2, Founding::kAll, /*spares=*/1);
  REQUIRE(quorum.Elect(1, {1, 2}));
  quorum.Run({1, 2, 3});
  quorum.withholds = [&](const Message& message) {
    return message.from.id == NodeId(2) && quorum.core(1).committed_voters() != nullptr;
  };
  REQUIRE_FALSE(quorum.Change(1, {1, 2, 3}, VoterChange::Kind::kAdd, 3));
  quorum.withholds = nullptr;
  quorum.Restart(1);
  REQUIRE(quorum.Elect(1, {1, 2}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
  quorum.Wipe(1);
  quorum.Restart(2);
  CHECK(quorum.Elect(2, {1, 2}));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("M-44: a deposed leader doesn't end the blank state of an observer", "[raft]") {
  ScriptedQuorum quorum(4, Founding::kAll, /*spares=*/1);
  REQUIRE(quorum.Elect(1, {1, 2, 3, 4}));
  REQUIRE(quorum.Elect(2, {2, 3, 4}));
  quorum.Run({2, 3, 4, 5});
  REQUIRE(quorum.Change(2, {2, 3, 4, 5}, VoterChange::Kind::kAdd, 5));
  REQUIRE(quorum.Write(2, {2, 3, 5}, "r"));
  quorum.Wipe(5);
  quorum.stopped_clocks = {1};
  quorum.Run({1, 5});
  REQUIRE(quorum.core(5).leader().id == NodeId(1));
  CHECK(quorum.stored(5).blank);
  CHECK_FALSE(quorum.Elect(4, {1, 4, 5}));
  CHECK_FALSE(quorum.LostRecord());
}

// ---- Founding ----

TEST_CASE("M-42: empty voters found at once if all answer, and a majority only after a wait", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kMajority);
  const bool all = GENERATE(false, true);
  const QuorumTimeouts timeouts;
  REQUIRE(quorum.Elect(1, all ? ScriptedQuorum::Nodes{1, 2, 3} : ScriptedQuorum::Nodes{1, 2}));
  CHECK((quorum.node(1).now - Instant() < timeouts.election + timeouts.fetch) == all);
}

TEST_CASE("M-200: a host's majority waits less for a founder only if the disks are named", "[raft]") {
  const bool are_named = GENERATE(false, true);
  constexpr absl::Duration kFetch = absl::Seconds(6);
  ScriptedQuorum quorum(3, Founding::kMajority);
  for (const int id : {1, 2}) {
    quorum.node(id).config.links_are_monitored = true;
    quorum.node(id).config.timeouts.fetch = kFetch;
    for (Voter& voter : quorum.node(id).config.initial_voters)
      voter.key.directory = are_named ? quorum.node(voter.key.id.value()).config.self.directory : DirectoryId();
    quorum.Restart(id);
  }
  const bool is_quick = quorum.Elect(1, {1, 2}) && quorum.node(1).now - Instant() < kFetch;
  CHECK(is_quick == are_named);
}

TEST_CASE("A founder doesn't ask again at once when a deleted replica's host has answered", "[raft]") {
  ScriptedQuorum quorum(3);
  quorum.node(1).config.links_are_monitored = true;
  quorum.Restart(1);
  quorum.withholds = [](const Message& message) {
    return Carries<ProbeResponse>(message) && message.to.id == NodeId(1);
  };
  REQUIRE(quorum.RunUntil({1, 2}, [&] { return !quorum.withheld.empty(); }));
  Message answer = quorum.withheld.back();
  answer.standing = Standing{.blank = true, .heard_of_history = true};
  quorum.Deliver(answer);
  quorum.withheld.clear();
  quorum.core(1).PeerConnected(quorum.node(1).now, NodeId(2));
  quorum.Deliver(answer);
  quorum.Run({1, 2}, absl::ZeroDuration());
  CHECK(quorum.withheld.empty());
  CHECK(quorum.RunUntil({1, 2}, [&] { return !quorum.withheld.empty(); }));
}

TEST_CASE("M-42: an empty majority waits for the silent voter, and ignores old answers", "[raft]") {
  ScriptedQuorum quorum(3);
  FoundWithoutNode3(quorum);
  quorum.Wipe(2);
  for (const Message& old : quorum.delivered) {
    if (old.to.id == NodeId(2) && Carries<ProbeResponse>(old) && !old.standing->bound) quorum.Deliver(old);
  }
  CHECK_FALSE(quorum.Elect(3, {2, 3}));
  CHECK_FALSE(quorum.Elect(2, {2, 3}));
}

TEST_CASE("M-42: a voter that has heard of a history founds none, also after a restart", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kMajority);
  FoundWithoutNode3(quorum);
  quorum.Restart(1);
  quorum.Wipe(2);
  quorum.Run({1, 2});
  quorum.Restart(2);
  CHECK(quorum.stored(2).heard_of_history);
  CHECK_FALSE(quorum.Elect(3, {2, 3}));
  CHECK_FALSE(quorum.Elect(2, {2, 3}));
}

TEST_CASE("M-42: a voter with another list of voters prevents the founding", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kMajority);
  std::vector<Voter>& list = quorum.node(3).config.initial_voters;
  list.erase(list.begin());
  quorum.Restart(3);
  CHECK_FALSE(quorum.Elect(1, {1, 2, 3}));
}

TEST_CASE("M-43: a founder completes a majority before it has a record", "[raft]") {
  ScriptedQuorum quorum(3);
  quorum.withholds = PushesRecords;
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  CHECK(quorum.core(1).holds_proposals());
  quorum.withholds = nullptr;
  quorum.Restart(1);
  quorum.Restart(2);
  REQUIRE(quorum.Elect(1, {1, 2}));
  CHECK(quorum.Write(1, {1, 2}, "r"));
}

TEST_CASE("M-43: a late notice or vote request makes no founder of a new disk", "[raft]") {
  const bool is_notice = GENERATE(false, true);
  CAPTURE(is_notice);
  ScriptedQuorum quorum(3);
  quorum.withholds = [](const Message& message) {
    return AcknowledgesRecords(message) || (message.from.id == NodeId(2) && Carries<FetchRequest>(message));
  };
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  const std::vector<Message> founding = quorum.delivered;
  const std::vector<Message> votes = CollectLateVotes(quorum, 3, {2, 3});

  // Nothing is committed yet, so all answer the new disk that they are empty.
  quorum.Wipe(2);
  quorum.stopped_clocks = {1, 3};
  quorum.withholds = [](const Message& m) { return !IsProbe(m.body) && !Carries<ProbeResponse>(m); };
  quorum.Run({1, 2, 3}, absl::Milliseconds(200));
  quorum.withholds = nullptr;
  for (const Message& old : founding) {
    if (old.to.id == NodeId(2) && (is_notice ? IsProbe(old.body) : IsOfRealVote<VoteRequest>(old))) quorum.Deliver(old);
  }
  quorum.Run({1, 2});
  CHECK_FALSE(quorum.Write(1, {1, 2}, "r"));
  for (const Message& vote : votes) quorum.Deliver(vote);
  REQUIRE(quorum.Leads(3));
  CHECK_FALSE(quorum.LostRecord());
}

// ---- Two histories ----

TEST_CASE("M-45: an uncommitted founding batch gives way to another at its position", "[raft]") {
  ScriptedQuorum quorum(3);
  quorum.Run({1, 2, 3}, absl::Milliseconds(200));
  const std::vector<Message> votes = CollectLateVotes(quorum, 1, {1, 2});
  quorum.Wipe(2);
  quorum.withholds = Carries<FetchRequest>;
  quorum.Run({1, 2, 3}, absl::ZeroDuration());
  quorum.withholds = nullptr;
  for (const Message& vote : votes) quorum.Deliver(vote);
  REQUIRE(quorum.Elect(3, {2, 3}));
  REQUIRE(quorum.core(1).log_end().epoch == quorum.core(3).log_end().epoch);
  REQUIRE(quorum.Write(3, {2, 3}, "r"));
  quorum.Run({1, 2, 3});
  CHECK(quorum.Has(1, "r"));
  CHECK(quorum.node(1).disk.log.front().crc() == quorum.node(3).disk.log.front().crc());
}

TEST_CASE("M-45: a survivor keeps its records from a second founding, and both report it", "[raft]") {
  ScriptedQuorum quorum(3, Founding::kMajority);
  FoundWithoutNode3(quorum);
  quorum.Wipe(2);
  REQUIRE(quorum.Elect(3, {2, 3}));
  REQUIRE(quorum.Write(3, {2, 3}, "other"));
  quorum.Restart(1);
  quorum.Run({1, 2, 3});
  CHECK(quorum.Has(1, "r"));
  for (const int id : {1, 3}) CHECK(absl::StrContains(quorum.core(id).history().conflict, "founded more than once"));
  CHECK_FALSE(quorum.Elect(2, {1, 2}));
}

TEST_CASE("M-46: a sole founder that its old quorum reaches joins it, or stops if it has data", "[raft]") {
  const bool has_data = GENERATE(false, true);
  CAPTURE(has_data);
  ScriptedQuorum quorum(1, Founding::kAll, /*spares=*/2);
  REQUIRE(quorum.Elect(1, {1}));
  quorum.Run({1, 2, 3});
  for (const int id : {2, 3}) REQUIRE(quorum.Change(1, {1, 2, 3}, VoterChange::Kind::kAdd, id));
  REQUIRE(quorum.Write(1, {1, 2, 3}, "r"));
  REQUIRE(quorum.Elect(2, {2, 3}));
  quorum.Wipe(1);
  REQUIRE(quorum.Elect(1, {1}));
  if (has_data) REQUIRE(quorum.Write(1, {1}, "other"));
  quorum.Run({1, 2, 3}, absl::Seconds(5));
  CHECK(quorum.core(1).history().superseded == has_data);
  CHECK(quorum.Has(1, has_data ? "other" : "r"));
  quorum.Restart(1);
  CHECK_FALSE(quorum.Elect(1, {1}));
}

TEST_CASE("M-47: a replica halts at each start rather than follow a leader from an older copy", "[raft]") {
  const bool reuses_epoch = GENERATE(false, true);
  CAPTURE(reuses_epoch);
  ScriptedQuorum quorum(3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  const CoreDisk backups[] = {quorum.node(1).disk, quorum.node(2).disk};
  if (reuses_epoch) REQUIRE(quorum.Elect(2, {2, 3}));
  const int leader = reuses_epoch ? 2 : 1;
  REQUIRE(quorum.Write(leader, {leader, 3}, "r"));
  REQUIRE(quorum.RunUntil({leader, 3}, [&] { return quorum.stored(3).committed == quorum.core(3).log_end(); }));
  for (const int id : {1, 2}) {
    quorum.node(id).disk = backups[id - 1];
    quorum.Restart(id);
  }
  quorum.stopped_clocks = {1};
  REQUIRE(quorum.Elect(2, {1, 2}));
  quorum.stopped_clocks = {};
  REQUIRE(quorum.Write(2, {1, 2}, "other"));
  if (reuses_epoch) REQUIRE(quorum.core(2).log_end() == quorum.core(3).log_end());
  for (int start = 0; start < 2; ++start) {
    quorum.Restart(3);
    CHECK(quorum.RunUntil({1, 2, 3}, [&] { return quorum.node(3).halt.has_value(); }));
    CHECK(quorum.Has(3, "r"));
  }
}

// ---- Lost tails ----

void RestartWithoutLastBatch(ScriptedQuorum& quorum, int id) {
  CoreDisk& disk = quorum.node(id).disk;
  const LogPosition end = disk.End();
  disk.log.pop_back();
  quorum.Restart(id, end);
}

TEST_CASE("R-05: a voter with a lost tail and one that never had it elect nobody", "[raft]") {
  ScriptedQuorum quorum(3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  REQUIRE(quorum.Write(1, {1, 2}, "r"));
  RestartWithoutLastBatch(quorum, 2);
  CHECK_FALSE(quorum.Elect(2, {2, 3}));
  CHECK_FALSE(quorum.Elect(3, {2, 3}));
}

TEST_CASE("R-05: a lost tail that is committed between two pre-votes isn't forgotten", "[raft]") {
  ScriptedQuorum quorum(3);
  REQUIRE(quorum.Elect(1, {1, 2, 3}));
  quorum.stalled_logs = {1};
  REQUIRE_FALSE(quorum.Write(1, {1, 2}, "r"));
  RestartWithoutLastBatch(quorum, 2);
  quorum.Restart(3);
  REQUIRE(quorum.Campaign(2, {2, 3}, [&] {
    return std::ranges::any_of(quorum.delivered, [](const Message& message) {
      return message.to.id == NodeId(2) && Carries<VoteResponse>(message) &&
             std::get<VoteResponse>(message.body).granted;
    });
  }));
  quorum.stopped_clocks = {1};
  REQUIRE(quorum.RunUntil({1, 3}, [&] { return quorum.core(1).high_watermark() == quorum.core(1).log_end().end; }));
  quorum.Restart(1);
  CHECK_FALSE(quorum.Elect(2, {1, 2}));
  CHECK_FALSE(quorum.LostRecord());
}

TEST_CASE("R-05: a replica with a lost tail doesn't lead when a part of the log makes it the sole voter", "[raft]") {
  ScriptedQuorum quorum(2);
  REQUIRE(quorum.Elect(1, {1, 2}));
  const size_t intact = quorum.node(2).disk.log.size();
  quorum.withholds = Carries<FetchRequest>;
  REQUIRE_FALSE(quorum.Change(1, {1, 2}, VoterChange::Kind::kRemove, 1));
  REQUIRE_FALSE(quorum.Write(1, {1, 2}, "r"));
  quorum.Deliver(quorum.withheld.back());
  const LogPosition end = quorum.core(2).log_end();
  REQUIRE(quorum.core(1).high_watermark() == end.end);
  while (quorum.node(2).disk.log.size() > intact) quorum.node(2).disk.log.pop_back();
  quorum.Restart(2, end);
  quorum.Restart(1);
  ElectAndPushOneBatch(quorum);
  REQUIRE(quorum.core(2).voters().size() == 1);
  CHECK_FALSE(quorum.Elect(2, {2}));
}

}  // namespace
}  // namespace quorate::raft
