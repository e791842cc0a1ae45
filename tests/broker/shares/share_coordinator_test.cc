#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "broker/groups/topics.h"
#include "broker/shares/coordinator.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::shares {
namespace {

// A coordinator whose log commits at once.
struct StateDesk {
  StateDesk() {
    topics.Create("t", 2);
    Restart();
  }

  void Restart() {
    coordinator = {};
    for (const Record& record : log) REQUIRE(coordinator.Replay(record.key, record.value).ok());
    Effects effects;
    coordinator.Start({}, topics.image(), &effects);
    coordinator.OnTime({}, &effects);
    log.insert(log.end(), effects.append.begin(), effects.append.end());
  }
  wire::ShareGroupStateResponse Ask(Operation operation, std::vector<wire::ShareState> states = {}) {
    Effects effects;
    coordinator.Handle({}, {}, 1, {"g", static_cast<int8_t>(operation), std::move(states), {}}, &effects);
    log.insert(log.end(), effects.append.begin(), effects.append.end());
    return effects.responses.at(0).response;
  }
  wire::ShareState Write(Action action, int32_t owner, int32_t sequence = 0, int64_t start = 0, int32_t partition = 0) {
    wire::ShareState state;
    state.action = static_cast<int8_t>(action);
    state.topic_id = topics.IdOf("t");
    state.partition = partition;
    state.owner = owner;
    state.sequence = sequence;
    state.start_offset = start;
    return Ask(Operation::kWrite, {state}).partitions.at(0);
  }

  groups::Topics topics;
  Coordinator coordinator;
  std::vector<Record> log;
};

TEST_CASE("only the newest write of the last loader is stored, also after a failover") {
  StateDesk desk;
  const wire::ShareState first = desk.Write(Action::kLoad, INT32_MAX);
  CHECK(first.start_offset == -1);
  CHECK(desk.Write(Action::kStore, first.owner, 2, 20).error_code == wire::kNone);
  desk.Restart();
  CHECK(desk.Write(Action::kStore, first.owner, 1, 10).error_code == wire::kFencedStateEpoch);
  const wire::ShareState second = desk.Write(Action::kLoad, INT32_MAX);
  CHECK(second.start_offset == 20);
  desk.Restart();
  CHECK(desk.Write(Action::kStore, first.owner, 3, 30).error_code == wire::kFencedStateEpoch);
  CHECK(desk.Write(Action::kStore, second.owner, 1, 40).error_code == wire::kNone);
  CHECK(desk.Ask(Operation::kDescribe).summary.at(0).start_offset == 40);
}

TEST_CASE("a reset or a deletion ends the ownership of a share state") {
  StateDesk desk;
  const int32_t owner = desk.Write(Action::kLoad, 7).owner;
  if (GENERATE(false, true)) {
    CHECK(desk.Write(Action::kReset, 7, 0, 5).error_code == wire::kNone);
  } else {
    CHECK(desk.Ask(Operation::kDelete).partitions.size() == 1);
  }
  CHECK(desk.Write(Action::kStore, owner, 1, 10).error_code == wire::kFencedStateEpoch);
}

TEST_CASE("only a partition that was added after a share group began is read from its start") {
  StateDesk desk;
  desk.Write(Action::kStore, desk.Write(Action::kLoad, 7).owner, 1, 10);
  desk.topics.Grow("t", 3);
  desk.Restart();
  CHECK(desk.Write(Action::kLoad, 7, 0, 0, /*partition=*/2).start_offset == 0);
  CHECK(desk.Write(Action::kLoad, 7, 0, 0, /*partition=*/1).start_offset == -1);
}

TEST_CASE("share states stay within their budget, and end with their topic") {
  StateDesk desk;
  const int32_t owner = desk.Write(Action::kLoad, 7).owner;
  desk.coordinator.SetStateBytesMax(desk.coordinator.state_bytes());
  CHECK(desk.Write(Action::kLoad, 7, 0, 0, /*partition=*/1).error_code == wire::kPolicyViolation);
  CHECK(desk.Write(Action::kStore, owner, 1, 10).error_code == wire::kNone);
  desk.topics.Delete("t");
  desk.topics.Create("t", 2);
  desk.Restart();
  CHECK(desk.coordinator.state_bytes() == 0);
  CHECK(desk.Write(Action::kLoad, 7).start_offset == -1);
}

TEST_CASE("a share state's record keeps its bytes, and a cut one is refused") {
  wire::ShareState state;
  state.owner = 3;
  state.sequence = 4;
  state.leader_epoch = 5;
  state.start_offset = 6;
  state.first_partition_count = 11;
  state.batches = {{7, 8, static_cast<int8_t>(RecordState::kAccepted), 0}};
  const std::string key = EncodeStateKey({"g", {TopicId(Uuid(1, 2)), 9}});
  const std::string value = EncodeStateValue(state, 10);
  CHECK(absl::BytesToHexString(key) == "00000001670000000000000001000000000000000200000009");
  CHECK(absl::BytesToHexString(value) ==
        "00000000000400000003000000050000000000000006000000000000000a000000000000000a"
        "0200000000000000070000000000000008020000000200040000000264040000000b");
  for (size_t size = 0; size < key.size(); ++size) CHECK(!DecodeStateKey(key.substr(0, size)).ok());
  for (size_t size = 0; size < value.size(); ++size) CHECK(!DecodeStateValue(value.substr(0, size)).ok());
}

}  // namespace
}  // namespace quorate::shares
