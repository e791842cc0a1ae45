#include "metadata/version_gate.h"

#include <string>

#include "absl/strings/match.h"
#include "metadata/image_builder.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

TEST_CASE("A new feature is refused with an explanation until the cluster's quorate.version is high enough") {
  const absl::Status refused = RequireQuorateVersion(*MetadataImage::Empty(), 13, "changing configs");
  CHECK(KafkaErrorOf(refused) == 35);
  CHECK(OutcomeOf(refused) == Outcome::kNotApplied);
  CHECK(absl::StartsWith(refused.message(),
                         "changing configs needs level 13 of quorate.version, and this cluster is at"));

  ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(FeatureLevelRecord{std::string(kQuorateVersionFeature), 12}).ok());
  const MetadataImagePtr raised = std::move(builder).Build({Offset(1), Epoch(1)}).image;
  CHECK(raised->quorate_version() == 12);
  CHECK(RequireQuorateVersion(*raised, 12, "changing configs").ok());
  CHECK_FALSE(RequireQuorateVersion(*raised, 13, "changing configs").ok());
}

TEST_CASE("Only the metadata of an existing cluster can be below the lowest quorate.version") {
  CHECK_FALSE(IsBelowMinVersion(*MetadataImage::Empty()));
  const int16_t level = GENERATE(int16_t{0}, int16_t{11}, kQuorateVersionMin);
  ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(FeatureLevelRecord{std::string(kMetadataVersionFeature), kMetadataVersionMax}).ok());
  REQUIRE(builder.Replay(FeatureLevelRecord{std::string(kQuorateVersionFeature), level}).ok());
  const MetadataImagePtr image = std::move(builder).Build({Offset(2), Epoch(1)}).image;
  CHECK(IsBelowMinVersion(*image) == (level < kQuorateVersionMin));
}

}  // namespace
}  // namespace quorate::metadata
