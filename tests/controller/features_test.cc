// Tests UpdateFeatures. The controller must reject an impossible change, and say why.
#include <string>

#include "absl/strings/match.h"
#include "controller/admin_decisions.h"
#include "controller/cluster.h"
#include "controller/errors.h"

namespace quorate::controller {
namespace {

absl::Status Update(Cluster& cluster, const UpdateFeaturesRequest::Feature& feature) {
  return cluster.Take(cluster.controller().UpdateFeatures({{feature}}, cluster.ctx())).status();
}

TEST_CASE("updating a feature to its current level changes nothing, and other updates are refused with a reason") {
  Cluster cluster;
  cluster.Start({1});
  const std::string metadata(kMetadataVersionFeature);
  const std::string quorate(kQuorateVersionFeature);
  const size_t logged = cluster.log().size();
  CHECK(Update(cluster, {metadata, kMetadataVersionMax}).ok());
  CHECK(Update(cluster, {quorate, kQuorateVersionMax}).ok());
  CHECK(Update(cluster, {"transaction.version", 2}).ok());
  struct Case {
    UpdateFeaturesRequest::Feature feature;
    const char* why;
  };
  const Case cases[] = {
      {{metadata, kMetadataVersionMax + 1}, "only supports level"},
      {{metadata, kMetadataVersionMin - 1}, "without setting the upgrade type"},
      {{metadata, kMetadataVersionMin - 1, true}, "only supports level"},
      {{metadata, kMetadataVersionMax + 1, true}, "Can't downgrade to a newer version."},
      {{metadata, -1}, "cannot be less than 0"},
      {{quorate, kQuorateVersionMax + 1}, "rises by itself"},
      {{quorate, 0, true}, "never falls"},
      {{"transaction.version", 1, true}, "can't be changed"},
      {{"share.version", 0, true}, "can't be changed"},
      {{"streams.version", 1}, "does not support this feature"},
  };
  for (const Case& c : cases) {
    const absl::Status status = Update(cluster, c.feature);
    INFO(status.message());
    CHECK(KafkaErrorOf(status) == kInvalidUpdateVersion);
    CHECK(absl::StrContains(status.message(), c.why));
  }
  CHECK(cluster.log().size() == logged);
}

}  // namespace
}  // namespace quorate::controller
