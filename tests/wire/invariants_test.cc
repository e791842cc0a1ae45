// The classes of the wire format check their preconditions at every call. These tests violate the preconditions on
// purpose, and expect those checks to fail.
#include <string>

#include "broker/batches/batch_builder.h"
#include "support/broken_invariant.h"
#include "support/catch.h"
#include "wire/frame.h"

namespace quorate::wire {
namespace {

TEST_CASE("invariants of frames and batches") {
  const std::string long_name(40'000, 'x');
  const RequestHeader header{&ApiOf(ApiKey::kMetadata), 1, 1, long_name};
  Writer out;
  CHECK(Breaks("size() <= INT16_MAX", [&] { BeginRequestFrame(header, &out); }));
  CHECK(Breaks("out->size() == 0", [&] { BeginResponseFrame(header, &out); }));
  CHECK(Breaks("records_count > 0", [] { (void)BatchBuilder(BatchBuilder::Options()).Build(); }));
}

}  // namespace
}  // namespace quorate::wire
