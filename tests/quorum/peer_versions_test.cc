#include "quorate/status.h"
#include "quorum/context/peer_links.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("F-P12: a peer is refused once the cluster's quorate.version is higher than the peer supports") {
  PeerVersions versions;
  const ReplicaKey old{NodeId(4), DirectoryId(Uuid(1, 4))};
  CHECK(versions.Of(old.id) == 0);
  CHECK(versions.Introduce({old, {}, 12, 0, ""}).ok());
  versions.Require(13);
  const absl::Status refused = versions.Introduce({old, {}, 12, 0, ""});
  CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
  CHECK(refused.message() ==
        "node 4 knows quorate.version up to 12, and this cluster is at level 13: start it with a newer release");
  CHECK(versions.Introduce({old, {}, 13, 0, ""}).ok());
  CHECK(versions.Of(old.id) == 13);
}

TEST_CASE("a node below the lowest quorate.version is refused at any level of the metadata, and told the step") {
  PeerVersions versions;
  versions.set_floor(12);
  versions.Require(GENERATE(int16_t{0}, int16_t{11}, int16_t{13}));
  const absl::Status refused = versions.Introduce({{NodeId(4), DirectoryId(Uuid(1, 4))}, {}, 11, 0, ""});
  CHECK(ReasonOf(refused) == Reason::kUnsupportedVersion);
  CHECK(refused.message() ==
        "node 4 knows quorate.version up to 11, but this release needs 12: stop all processes and start them with "
        "this release, or upgrade to 1.1 first");
}

}  // namespace
}  // namespace quorate::quorum
