// The broker's classes check their preconditions at every call. These tests violate the preconditions on purpose.
#include <string>
#include <vector>

#include "broker/replicas/batch_walk.h"
#include "broker/replicas/replicas.h"
#include "broker/replication/fetch_session_client.h"
#include "support/broken_invariant.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("A fetch session refuses impossible positions and responses") {
  CHECK(Breaks("position.start <= position.from",
               [] { FetchSessionClient().Set(PartitionId(), {.from = Offset(1), .start = Offset(2)}, Offset(0)); }));
  CHECK(Breaks("number <= last_number_", [] { (void)FetchSessionClient().OnResponse(1, wire::kNone, 0); }));
}

TEST_CASE("A PendingResponse responds only once, even if Done is called too often") {
  int answers = 0;
  PendingResponse<int> pending([&answers](int) { ++answers; });
  pending.response = 0;
  pending.Done();
  CHECK(Breaks("left >= 0", [&] { pending.Done(); }));
  CHECK(answers == 1);
}

TEST_CASE("A BatchWalk refuses to read or truncate unless it points at a batch") {
  std::vector<BufferSlice> pieces;
  const BatchWalk walk(pieces);
  std::string bytes;
  CHECK(Breaks("size_ > 0", [&] { CHECK_FALSE(walk.ReadBatch(&bytes).ok()); }));
  CHECK(Breaks("at.in_slice_ <", [&] { BatchWalk::TruncateBefore(walk, &pieces); }));
}

}  // namespace
}  // namespace quorate::broker
