#include "quorate/status.h"
#include "quorum/peer_links.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("F-P12: a peer is refused once the cluster's quorate.version is higher than the peer supports") {
  PeerVersions versions;
  const ReplicaKey old{NodeId(4), DirectoryId(Uuid(1, 4))};
  CHECK(versions.Of(old.id) == 0);
  CHECK(versions.Introduce({old, {}, 0, 0, ""}).ok());
  versions.Require(1);
  const absl::Status refused = versions.Introduce({old, {}, 0, 0, ""});
  CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
  CHECK(refused.message() ==
        "node 4 knows quorate.version up to 0, and this cluster is at level 1: start it with a newer release");
  CHECK(versions.Introduce({old, {}, 1, 0, ""}).ok());
  CHECK(versions.Of(old.id) == 1);
}

}  // namespace
}  // namespace quorate::quorum
