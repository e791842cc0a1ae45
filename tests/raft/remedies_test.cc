// What a replica that can't take part advises. A single quorum's commands don't work on a group of a host.
#include <string>

#include "absl/strings/match.h"
#include "raft/epoch_gaps.h"
#include "raft/one_core.h"
#include "raft/quorum_notes.h"
#include "raft/snapshot_setup.h"
#include "support/catch.h"

namespace quorate::raft::remedies_test {
namespace {

using matchers::Contains;

// Has records of a history that was founded normally.
OneCore BoundReplica(TestedProtocol protocol) {
  Xoshiro random(1);
  const ElectionState stored{.epoch = Epoch(1),
                             .standing = {.history = DrawHistoryId(HistoryOrigin::kFounded, &random)}};
  return OneCore({.log = OneCore::Log(0, 3, 1), .election = stored, .protocol = protocol});
}

// A probe has no epoch, so it halts nobody as left behind.
std::string ConflictAfterProbe(TestedProtocol protocol, HistoryOrigin peers_origin) {
  OneCore replica = BoundReplica(protocol);
  Xoshiro random(2);
  Message probe = replica.From(2, HistoryCheck());
  probe.standing = {.history = DrawHistoryId(peers_origin, &random), .bound = true, .has_data = true};
  replica.Receive(probe);
  return replica.core->history().conflict;
}

TEST_CASE("A replica that has missed a recovery advises to rejoin from its first message on", "[raft]") {
  CHECK_THAT(ConflictAfterProbe(TestedProtocol::kMember, HistoryOrigin::kRecovered),
             Contains("has missed a recovery") && Contains("--rejoin") && !Contains("directories away"));
  CHECK_THAT(ConflictAfterProbe(TestedProtocol::kMember, HistoryOrigin::kFounded),
             Contains("directories away") && !Contains("--rejoin"));
}

TEST_CASE("A replica's messages name only the commands that work on its kind of process", "[raft]") {
  const TestedProtocol protocol = GENERATE(TestedProtocol::kMember, TestedProtocol::kHost);
  const auto check = [protocol](const std::string& message, const std::string& cause, const std::string& command) {
    CAPTURE(message);
    CHECK_THAT(message, Contains(cause));
    CHECK(absl::StrContains(message, command) == (protocol == TestedProtocol::kMember));
  };
  SECTION("another history") {
    check(ConflictAfterProbe(protocol, HistoryOrigin::kFounded), "founded more than once", "quorate member recover");
    check(ConflictAfterProbe(protocol, HistoryOrigin::kRecovered), "keeps its files", "quorate member recover");
  }
  SECTION("left behind") {
    OneCore replica = BoundReplica(protocol);
    replica.Request(2, BeginEpochRequest{Epoch(kRecoveryEpochGap), {OneCore::Address(2)}});
    const std::string halt(replica.halt.value().message());
    CHECK_THAT(halt, Contains("left behind") && Contains("quorate member recover") && Contains("--rejoin"));
    CHECK(absl::StrContains(halt, "--group=") == (protocol == TestedProtocol::kHost));
  }
  SECTION("most disks are lost") {
    OneCore replica = BoundReplica(protocol);
    for (const int id : {2, 3}) {
      Message probe = replica.From(id, FoundingQuestion());
      probe.standing = {.blank = true};
      replica.Receive(probe);
    }
    check(replica.core->missing_records(), "too many voters", "quorate member recover");
  }
  SECTION("a new disk") {
    OneCoreSetup setup = WithSnapshot();
    setup.protocol = protocol;
    setup.snapshot->voters.voters[0].key.directory = DirectoryId(Uuid(7, 7));
    check(OneCore(setup).core->history().not_ready, "voter set", "quorate member set");
  }
}

}  // namespace
}  // namespace quorate::raft::remedies_test
