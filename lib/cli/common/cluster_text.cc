#include "cli/common/cluster_text.h"

#include <memory>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/cluster_name.h"
#include "quorate/inspection_client.h"

namespace quorate::cli {

std::string ClusterText(const std::vector<Endpoint>& servers, const ClusterId& id) {
  constexpr absl::Duration kPatience = absl::Seconds(2);  // short, because the name is only for display
  if (!IsMadeFromText(id)) return id.ToString();
  const absl::StatusOr<std::unique_ptr<InspectionClient>> client =
      InspectionClient::Create({.servers = servers, .timeout = kPatience});
  if (!client.ok()) return id.ToString();
  const absl::StatusOr<std::string> name = (*client)->ClusterName();
  const absl::StatusOr<ClusterId> named = name.ok() ? ParseClusterId(*name) : name.status();
  return named.ok() && *named == id ? *name : id.ToString();
}

}  // namespace quorate::cli
