// The part of quorate/testing/storage_conformance.h that is about the election state.

#include <algorithm>
#include <mutex>
#include <optional>

#include "base/election_state.h"
#include "quorate/status.h"
#include "quorate/testing/storage_conformance.h"
#include "testing/conformance_support.h"
#include "testing/trial/cases.h"

namespace quorate::testing {
namespace {

constexpr DirectoryId kSomeDirectory(Uuid(0x1234, 0x5678));

ElectionState MakeState(int i) {
  ElectionState state;
  state.epoch = Epoch(i);
  state.voted_for = i % 3 == 0 ? ReplicaKey{} : ReplicaKey{NodeId(i), i % 3 == 1 ? kSomeDirectory : DirectoryId()};
  state.leader = i % 2 == 0 ? kNoNode : NodeId(i);
  state.standing = {HistoryId(Uuid(1, 100 + i)), HistoryId(Uuid(2, 200 + i)), (i & 1) != 0, (i & 2) != 0, (i & 4) != 0};
  state.standing.committed = {Epoch(i), Offset(INT64_MAX - static_cast<int64_t>(i))};
  state.standing.committed_fingerprint = ~static_cast<uint32_t>(i);
  state.standing.contradicted = i % 3 == 0;
  state.standing.start_epoch = Epoch(INT32_MAX - i);
  state.standing.start_fingerprint = ~static_cast<uint32_t>(i) << 8;
  return state;
}

absl::Status Store(ElectionStateFixture& fixture, ElectionStateStore& store, const ElectionState& state) {
  Waiter<absl::Status> waiter;
  StoreElectionState(store, state, waiter.Done());
  fixture.RunUntil([&] { return waiter.done(); });
  return waiter.result();
}

absl::Status StartsEmpty(ElectionStateFixture& fixture) {
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  absl::StatusOr<std::optional<ElectionState>> state = LoadElectionState(*store);
  QUORATE_EXPECT_OK(state.status());
  QUORATE_EXPECT(!state->has_value(), "nobody has voted yet");
  return absl::OkStatus();
}

absl::Status KeepsTheLatest(ElectionStateFixture& fixture) {
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  QUORATE_EXPECT_OK(store->Load().status());
  for (int i = 0; i < 12; ++i) {
    const ElectionState stored = MakeState(i);
    QUORATE_EXPECT_OK(Store(fixture, *store, stored));
    if (!fixture.survives_restart()) continue;
    store.reset();
    store = fixture.Make();
    absl::StatusOr<std::optional<ElectionState>> state = LoadElectionState(*store);
    QUORATE_EXPECT_OK(state.status());
    QUORATE_EXPECT(state->has_value() && **state == stored, "state ", i);
  }
  return absl::OkStatus();
}

absl::Status StoresInOrder(ElectionStateFixture& fixture) {
  std::recursive_mutex callers;
  std::vector<int> order;
  std::string problem;
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  QUORATE_EXPECT_OK(store->Load().status());
  constexpr int kCalls = 40;
  {
    std::lock_guard<std::recursive_mutex> lock(callers);
    for (int i = 0; i < kCalls; ++i) {
      StoreElectionState(*store, MakeState(i), [&, i](const absl::Status& status) {
        std::lock_guard<std::recursive_mutex> inner(callers);  // holds back all but a callback inside the call
        order.push_back(i);
        if (!status.ok()) problem = status.ToString();
      });
    }
    QUORATE_EXPECT(order.empty(), "a callback ran inside the call");
  }
  fixture.RunUntil([&] {
    std::lock_guard<std::recursive_mutex> lock(callers);
    return order.size() == kCalls;
  });
  std::lock_guard<std::recursive_mutex> lock(callers);
  QUORATE_EXPECT(order.size() == kCalls && std::is_sorted(order.begin(), order.end()), order.size(), " callbacks");
  QUORATE_EXPECT(problem.empty(), problem);
  return absl::OkStatus();
}

absl::Status ElectionDestruction(ElectionStateFixture& fixture) {
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  QUORATE_EXPECT_OK(store->Load().status());
  std::mutex mutex;
  int completed = 0;
  int acknowledged = -1;
  std::string problem;
  constexpr int kCalls = 10;
  for (int i = 0; i < kCalls; ++i) {
    StoreElectionState(*store, MakeState(i), [&, i](const absl::Status& status) {
      std::lock_guard<std::mutex> lock(mutex);
      ++completed;
      if (status.ok()) acknowledged = i;
      if (!status.ok() && ReasonOf(status) != Reason::kShuttingDown) problem = status.ToString();
    });
  }
  store.reset();
  {
    std::lock_guard<std::mutex> lock(mutex);
    QUORATE_EXPECT(completed == kCalls, completed, " callbacks of ", kCalls, " had run");
    QUORATE_EXPECT(problem.empty(), problem);
  }
  if (!fixture.survives_restart()) return absl::OkStatus();
  store = fixture.Make();
  absl::StatusOr<std::optional<ElectionState>> state = LoadElectionState(*store);
  QUORATE_EXPECT_OK(state.status());
  const int found = state->has_value() ? (*state)->epoch.value() : -1;
  QUORATE_EXPECT(found >= acknowledged, "epoch ", found, " after ", acknowledged, " was acknowledged");
  return absl::OkStatus();
}

// A node votes, learns of a leader and changes its standing without leaving its epoch.
absl::Status KeepsEachChange(ElectionStateFixture& fixture) {
  if (!fixture.survives_restart()) return absl::OkStatus();
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  QUORATE_EXPECT_OK(store->Load().status());
  const ReplicaKey voter{NodeId(0), DirectoryId(Uuid(UINT64_MAX, UINT64_MAX - 1))};
  std::vector<ElectionState> states = {{Epoch(7)}, {Epoch(7), voter}, {Epoch(7), voter, NodeId(0)}};
  states.push_back({Epoch(7), voter, NodeId(0), {.founding = HistoryId(Uuid(UINT64_MAX, 1)), .blank = true}});
  states.push_back({Epoch(7), voter, NodeId(0), {.history = HistoryId(Uuid(UINT64_MAX, 1))}});
  states.push_back({Epoch(INT32_MAX), {NodeId(INT32_MAX)}, kNoNode, states.back().standing});
  for (size_t i = 0; i < states.size(); ++i) {
    QUORATE_EXPECT_OK(Store(fixture, *store, states[i]));
    store.reset();
    store = fixture.Make();
    absl::StatusOr<std::optional<ElectionState>> state = LoadElectionState(*store);
    QUORATE_EXPECT_OK(state.status());
    QUORATE_EXPECT(*state == states[i], "change ", i, " was lost");
  }
  return absl::OkStatus();
}

// A store may merge calls that wait, but only into the newest.
absl::Status KeepsTheLastOfMany(ElectionStateFixture& fixture) {
  if (!fixture.survives_restart()) return absl::OkStatus();
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  QUORATE_EXPECT_OK(store->Load().status());
  for (int i = 0; i < 10; ++i) StoreElectionState(*store, MakeState(i), [](const absl::Status&) {});
  QUORATE_EXPECT_OK(Store(fixture, *store, MakeState(10)));
  store.reset();
  absl::StatusOr<std::optional<ElectionState>> state = LoadElectionState(*fixture.Make());
  QUORATE_EXPECT_OK(state.status());
  QUORATE_EXPECT(*state == MakeState(10), "an earlier call overwrote the last");
  return absl::OkStatus();
}

absl::Status ElectionCallbacksMayCall(ElectionStateFixture& fixture) {
  std::unique_ptr<ElectionStateStore> store = fixture.Make();
  QUORATE_EXPECT_OK(store->Load().status());
  return CheckCallbacksMayCall(fixture, std::move(store), [epoch = 0](ElectionStateStore& to, auto done) mutable {
    StoreElectionState(to, MakeState(++epoch), std::move(done));
  });
}

absl::Status ElectionOwnerStays(ElectionStateFixture& fixture) {
  return CheckOwnerStays(fixture, [](ElectionStateStore& store) { return store.Load().status(); });
}

}  // namespace

std::vector<ConformanceCase<ElectionStateFixture>> ElectionStateConformance() { return ElectionStateConformance({}); }

std::vector<ConformanceCase<ElectionStateFixture>> ElectionStateConformance(const ConformanceOptions& options) {
  std::vector<ConformanceCase<ElectionStateFixture>> cases = {
      {"nothing stored yet", StartsEmpty},
      {"the latest state is kept", KeepsTheLatest},
      {"callbacks run in order and never inside the call", StoresInOrder},
      {"destruction completes every call exactly once", ElectionDestruction},
      {"each change within an epoch is kept", KeepsEachChange},
      {"the last of many waiting calls is kept", KeepsTheLastOfMany},
      {"a callback may make the next call", ElectionCallbacksMayCall},
      {"the owner is known before Load, and stays", ElectionOwnerStays},
  };
  cases.push_back({kQuorumCaseName, RunQuorumOnElectionState});
  return WithOptions(options, std::move(cases));
}

}  // namespace quorate::testing
