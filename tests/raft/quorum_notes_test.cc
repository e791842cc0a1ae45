#include "raft/quorum_notes.h"

#include <string>
#include <vector>

#include "quorate/limits.h"
#include "raft/control_records.h"
#include "raft/membership_rules.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

ReplicaKey NumberedDisk(uint64_t number) { return {NodeId(3), DirectoryId(Uuid(3, number))}; }

TEST_CASE("A full list of removed voters still tells which were replaced", "[raft]") {
  constexpr uint64_t kRemovals = 2 * limits::kRemovedVotersMax;
  VoterSet set({{{NodeId(1)}}}, {}, {.level = 2});
  for (uint64_t n = 0; n < kRemovals; ++n)
    set = Changed(set, {VoterChange::Kind::kRemove, {NumberedDisk(n)}, n % 3 == 0});
  const VoterSet read(set.StoredAt(Offset(1)));
  CHECK(read.notes().level == 2);
  REQUIRE(read.removed().size() == limits::kRemovedVotersMax - 2);
  for (uint64_t n = kRemovals - read.removed().size(); n < kRemovals; ++n)
    CHECK(read.KeepsOut(NumberedDisk(n)) == (n % 3 != 0));
}

TEST_CASE("M-51: a voters record has a type that release 0.4 reads only at the first level", "[raft]") {
  const auto level = static_cast<int16_t>(GENERATE(0, 2));
  std::string bytes = EncodeVoters(VoterSet({{{NodeId(1)}, {{"CONTROLLER", "a", 1}}}}, {}, {.level = level}));
  CHECK(bytes[2] == (level == 0 ? 6 : 50));
  CHECK(DecodeControlRecord(bytes).ok());
  bytes[2] = level == 0 ? 50 : 6;
  CHECK_FALSE(DecodeControlRecord(bytes).ok());
}

TEST_CASE("M-36: a removed voter stays out after release 0.4 has added the replaced one before it", "[raft]") {
  std::vector<ReplicaKey> packed = WithNotes({NumberedDisk(1), NumberedDisk(2)}, {.replaced = {NumberedDisk(1)}});
  CHECK(NotesIn(packed).replaced == std::vector{NumberedDisk(1)});
  std::erase(packed, NumberedDisk(1));
  CHECK(NotesIn(packed).replaced.empty());
}

}  // namespace
}  // namespace quorate::raft
