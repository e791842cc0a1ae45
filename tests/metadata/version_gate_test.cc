#include "metadata/version_gate.h"

#include <string>

#include "absl/strings/match.h"
#include "metadata/image_builder.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

TEST_CASE("A new feature is refused with an explanation until the cluster's quorate.version is high enough") {
  const absl::Status refused = RequireQuorateVersion(*MetadataImage::Empty(), 1, "changing configs");
  CHECK(KafkaErrorOf(refused) == 35);
  CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
  CHECK(
      absl::StartsWith(refused.message(), "changing configs needs level 1 of quorate.version, and this cluster is at"));
  CHECK(RequireQuorateVersion(*MetadataImage::Empty(), 0, "listing topics").ok());

  ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(FeatureLevelRecord{std::string(kQuorateVersionFeature), 1}).ok());
  const MetadataImagePtr raised = std::move(builder).Build({Offset(1), Epoch(1)}).image;
  CHECK(raised->quorate_version() == 1);
  CHECK(RequireQuorateVersion(*raised, 1, "changing configs").ok());
  CHECK_FALSE(RequireQuorateVersion(*raised, 2, "changing configs").ok());
}

}  // namespace
}  // namespace quorate::metadata
