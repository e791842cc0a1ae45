#include "broker/coordinator/coordinator_shard.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("A coordinator's batch is committed when the high watermark reaches its end") {
  CoordinatorBatches batches;
  NewBatch batch;
  batch.size = 100;
  batch.info.last_delta = 1;
  batches.Add(batch);
  const size_t second = batch.size = 70;
  batch.info.last_delta = 0;
  batches.Add(batch);
  CHECK(batches.appended() == 2);
  CHECK_FALSE(batches.needed().has_value());
  batches.Placed(Offset(10));
  CHECK(batches.needed() == Offset(12));
  batches.CommitUpTo(Offset(11));
  CHECK(batches.committed() == 0);

  SECTION("a batch that has no offset yet stays uncommitted at any high watermark") {
    batches.CommitUpTo(Offset(99));
    CHECK(batches.committed() == 1);
    CHECK(batches.uncommitted_bytes() == second);
  }
  SECTION("an invariant breaks if offsets overlap, or if Placed is called more often than Add") {
    CHECK(BrokenInvariant([&] { batches.Placed(Offset(11)); }).find("base >=") != std::string::npos);
    CHECK(BrokenInvariant([&] { batches.Placed(Offset(20)); }).find("placed_ <") != std::string::npos);
  }
}

}  // namespace
}  // namespace quorate::broker
