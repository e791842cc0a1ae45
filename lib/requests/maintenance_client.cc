#include "quorate/maintenance_client.h"

#include <memory>
#include <utility>

#include "requests/admin_codec.h"
#include "requests/methods.h"
#include "requests/server_calls.h"
#include "requests/unregister_broker.h"

namespace quorate {
namespace {

class RpcMaintenanceClient final : public MaintenanceClient {
 public:
  explicit RpcMaintenanceClient(AdminClientOptions options) : calls_(std::move(options)) {}

  absl::StatusOr<std::vector<ElectionResult>> ElectLeaders(
      Election election, std::optional<std::vector<PartitionName>> partitions) override {
    controller::ElectLeadersRequest request;
    request.unclean = election == Election::kUnclean;
    if (partitions.has_value()) {
      request.partitions.emplace();
      for (PartitionName& partition : *partitions) {
        request.partitions->push_back({std::move(partition.topic), partition.partition});
      }
    }
    // Safe to retry: electing the current leader again changes nothing.
    const absl::StatusOr<std::string> bytes =
        calls_.Send(requests::kElectLeaders, requests::EncodeElectLeaders(request), requests::Effect::kIdempotent);
    if (!bytes.ok()) return bytes.status();
    absl::StatusOr<controller::ElectLeadersResponse> response = requests::DecodeElected(*bytes);
    if (!response.ok()) return response.status();
    std::vector<ElectionResult> results;
    for (auto& partition : response->partitions) {
      results.push_back({{std::move(partition.topic), partition.partition}, std::move(partition.status)});
    }
    return results;
  }

  absl::Status UnregisterBroker(NodeId broker) override {
    const absl::StatusOr<std::string> bytes =
        calls_.Send(requests::kUnregisterBroker, requests::EncodeUnregisterBroker({broker}), requests::Effect::kOnce);
    return bytes.ok() ? requests::DecodeUnregistered(*bytes).status() : bytes.status();
  }

 private:
  requests::ServerCalls calls_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MaintenanceClient>> MaintenanceClient::Create(AdminClientOptions options) {
  if (absl::Status checked = requests::ServerCalls::Check(options); !checked.ok()) return checked;
  return std::make_unique<RpcMaintenanceClient>(std::move(options));
}

}  // namespace quorate
