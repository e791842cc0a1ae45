// The catalog is the file that lists every partition's segments and offsets. This test writes a catalog while batches
// are being appended to the journal, and then recovers from that catalog.
#include "broker/journal/catalog_run.h"
#include "support/catch.h"

namespace quorate::journal {
namespace {

TEST_CASE("Recovery restores the live state, even if batches were appended during the catalog write", "[journal]") {
  CHECK(catalog_run::ComesBack());
}

}  // namespace
}  // namespace quorate::journal
