// UpdateFeatures: lets an operator set feature levels (KIP-584). Either all features are updated, or none is. The
// active controller does the work, in controller/features.cc.
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/errors.h"
#include "wire/errors.h"
#include "wire/messages/quorum.h"

namespace quorate::kafka {
namespace {

using wire::UpdateFeaturesRequest;
using wire::UpdateFeaturesResponse;

constexpr int16_t kVersionWithUpgradeType = 1;
constexpr int8_t kUpgrade = 1;
constexpr int8_t kUnsafeDowngrade = 3;  // the last upgrade type

}  // namespace

void ServeUpdateFeatures(const Backend& backend, ApiTable* table) {
  table->Serve<UpdateFeaturesRequest>(
      {.needs = kByRow, .listeners = kAllListeners},
      [backend](const Call& call, const UpdateFeaturesRequest& request, Reply<UpdateFeaturesResponse> reply) {
        controller::UpdateFeaturesRequest requested;
        requested.validate_only = request.validate_only;
        std::vector<std::string> names;
        for (const auto& update : request.feature_updates) {
          if (update.upgrade_type < kUpgrade || update.upgrade_type > kUnsafeDowngrade) {
            UpdateFeaturesResponse refused;
            refused.error_code = wire::kInvalidUpdateVersion;
            refused.error_message = absl::StrCat("Unknown upgrade type ", update.upgrade_type, " for ", update.feature);
            return std::move(reply)(std::move(refused));
          }
          const bool downgrade =
              call.version() < kVersionWithUpgradeType ? update.allow_downgrade : update.upgrade_type != kUpgrade;
          requested.features.push_back({update.feature, update.max_version_level, downgrade});
          names.push_back(update.feature);
        }
        backend.requests->Call(std::move(requested), WithTimeout(backend, call, request.timeout_ms),
                               [names = std::move(names), reply = std::move(reply)](
                                   const absl::StatusOr<controller::UpdateFeaturesResponse>& result) mutable {
                                 UpdateFeaturesResponse response;
                                 response.error_code = ErrorCodeOf(result.status());
                                 response.error_message = ErrorMessageOf(result.status());
                                 if (result.ok()) {
                                   for (const std::string& name : names) {
                                     response.results.push_back({name, wire::kNone, "NONE"});  // as in Kafka
                                   }
                                 }
                                 std::move(reply)(std::move(response), result.status());
                               });
      });
}

}  // namespace quorate::kafka
