// The engine without a host around it: what its strand-side callers, the controller above all, can bring about.

#include "quorum/engine.h"

#include "base/invariant.h"
#include "quorum/sole_voter.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("a proposal that lost its promised place gives back its room in the queue (I-25)", "[quorum][engine]") {
  SoleVoter node(/*pending_bytes_max=*/4096);
  for (int round = 0; round < 20; ++round) {
    INFO("round " << round);
    std::optional<absl::StatusOr<Proposed>> written, expired, promised;
    const auto into = [](auto& result) {
      return [&result](absl::StatusOr<Proposed> r) {
        CHECK_FALSE(result.has_value());
        result = std::move(r);
      };
    };
    node.engine().Propose({{"a"}, std::nullopt, absl::Seconds(5)}, into(written));  // keeps the log busy
    node.engine().Propose({{"b"}, std::nullopt, absl::Milliseconds(1)}, into(expired));
    node.engine().RunOnStrandAndWait([&] {
      const auto offset = node.engine().ProposeOnStrand({std::string(1000, 'c')}, absl::Seconds(5), into(promised));
      REQUIRE(offset.ok());
      CHECK(*offset == node.engine().NextOffset() - 1);
    });
    node.Wait(absl::Milliseconds(2));  // the one before it leaves the queue, and the offsets move up
    REQUIRE(expired.has_value());
    CHECK(ReasonOf(expired->status()) == Reason::kDeadlineExceeded);
    node.Sync();
    REQUIRE(written.has_value());
    CHECK(written->ok());
    REQUIRE(promised.has_value());
    CHECK(OutcomeOf(promised->status()) == Outcome::kNotApplied);
  }
}

TEST_CASE("a voter change takes no promised offset, and isn't starved by promises", "[quorum][engine]") {
  SoleVoter node(/*pending_bytes_max=*/4096);
  int kept = 0;
  int kept_before_change = -1;
  // Each commit brings another proposal, so that some are always waiting.
  std::function<void()> propose = [&] {
    const auto done = [&, promised = node.engine().NextOffset()](const absl::StatusOr<Proposed>& proposed) {
      CHECK(proposed.status() == absl::OkStatus());
      if (proposed.ok() && proposed->base_offset == promised && ++kept < 20) propose();
    };
    REQUIRE(node.engine().ProposeOnStrand({"a"}, absl::Seconds(5), done).ok());
  };
  node.engine().RunOnStrandAndWait(propose);
  node.engine().RunOnStrandAndWait(propose);

  VoterChange change;
  change.kind = VoterChange::Kind::kUpdate;
  change.voter = {{NodeId(1), DirectoryId(Uuid(5, 1))}, {{"CONTROLLER", "moved", 9093}}, 0, 1};
  node.engine().ChangeVoters(change, {}, [&](const absl::Status& status) {
    if (status.ok()) kept_before_change = kept;
  });
  node.Sync();
  CHECK(kept == 21);
  CHECK((kept_before_change >= 0 && kept_before_change < 5));
}

// The tests' own hook would end the program, as it should for a bug.
TEST_CASE("a broken invariant stops the node, and the process goes on", "[quorum][engine][invariant]") {
  SoleVoter node(/*pending_bytes_max=*/4096);
  const InvariantHook hook = SetInvariantHook(nullptr);
  std::optional<absl::StatusOr<Proposed>> waiting, after;
  node.engine().Propose({{"a"}, std::nullopt, absl::Seconds(5)}, [&](absl::StatusOr<Proposed> r) { waiting = r; });
  node.engine().RunOnStrand([] { QUORATE_INVARIANT(1 > 2, "one=", 1); });
  SetInvariantHook(hook);
  node.Sync();
  const absl::Status fault = node.engine().Describe().fault;
  CHECK(std::string(fault.message()).find("1 > 2 (one=1)") != std::string::npos);
  REQUIRE(waiting.has_value());
  CHECK(ReasonOf(waiting->status()) == Reason::kHalted);
  node.engine().Propose({{"b"}, std::nullopt, absl::Seconds(5)}, [&](absl::StatusOr<Proposed> r) { after = r; });
  node.Sync();
  REQUIRE(after.has_value());
  CHECK(ReasonOf(after->status()) == Reason::kHalted);
}

TEST_CASE("what a sink leaves to the snapshot thread when that is gone is dropped (F-H05)", "[quorum][engine]") {
  SoleVoter node(/*pending_bytes_max=*/4096);
  node.engine().Close();
  // A load that was on its way to the strand when the node was closed, and has an old image to get rid of.
  auto image = std::make_shared<int>(1);
  bool ran = false;
  node.engine().RunOnStrandAndWait([&] { node.engine().RunOnSnapshotThread([image, &ran] { ran = true; }); });
  node.Sync();
  CHECK_FALSE(ran);
  CHECK(image.use_count() == 1);
}

}  // namespace
}  // namespace quorate::quorum
