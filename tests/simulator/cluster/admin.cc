#include "simulator/cluster/admin.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "metadata/losses_section.h"
#include "simulator/cluster/settings.h"
#include "wire/errors.h"
#include "wire/messages/configs.h"
#include "wire/messages/log_offsets.h"
#include "wire/messages/partition_admin.h"
#include "wire/messages/quorate.h"
#include "wire/messages/quorum.h"
#include "wire/messages/topics.h"

namespace quorate::cluster_simulator {

namespace {
constexpr int32_t kAdminMillis = 3000;
constexpr int8_t kTopicResource = 2;
constexpr int8_t kBrokerResource = 4;
constexpr int8_t kGroupResource = 32;
}  // namespace

template <typename Response, typename Request>
std::optional<Response> Admin::Call(int broker, const Request& request, int16_t version) {
  struct State {
    bool ended = false;
    std::optional<Response> response;
  };
  const auto state = std::make_shared<State>();
  cluster_->report().Trace("request " + wire::ToText(request, version));
  const absl::Duration timeout = absl::Milliseconds(kAdminMillis + 200);
  cluster_->Send<Response>(broker, request, version, timeout, [state](const Response* response) {
    state->ended = true;
    if (response != nullptr) state->response = *response;
  });
  cluster_->Await([&] { return state->ended; }, timeout * 2);
  cluster_->report().Trace(state->response ? "response " + wire::ToText(*state->response, version) : "no response");
  return state->response;
}

void Admin::CreateTopic(const std::string& name, int32_t partitions, int16_t replicas, Random& random,
                        const std::map<std::string, std::string>& fixed) {
  config::Values settings = DrawTopicSettings(random);
  if (replicas != kUnnamedFactor)
    settings["min.insync.replicas"] = absl::StrCat(std::min<int>(replicas, Pick(random, {1, 2, 2})));
  settings["retention.ms"] = "-1";
  for (const auto& [key, value] : fixed) settings[key] = value;
  CreateTopicWith(name, partitions, replicas, {settings.begin(), settings.end()});
}

void Admin::CreateTopicWith(const std::string& name, int32_t partitions, int16_t replicas,
                            const std::map<std::string, std::string>& settings) {
  wire::CreateTopicsRequest request;
  request.timeout_ms = kAdminMillis;
  request.topics = {{name, partitions, replicas, {}, {}}};
  for (const auto& [key, value] : settings) request.topics[0].configs.push_back({key, value});
  Call<wire::CreateTopicsResponse>(cluster_->AnyBroker(), request, 4);
}

void Admin::Grow(const std::string& name, int32_t partitions) {
  wire::CreatePartitionsRequest request;
  request.timeout_ms = kAdminMillis;
  request.topics = {{name, partitions, std::nullopt}};
  Call<wire::CreatePartitionsResponse>(cluster_->AnyBroker(), request, 1);
}

void Admin::DeleteTopic(const std::string& name) {
  wire::DeleteTopicsRequest request;
  request.timeout_ms = kAdminMillis;
  request.topic_names = {name};
  Call<wire::DeleteTopicsResponse>(cluster_->AnyBroker(), request, 4);
}

void Admin::Configure(const std::string& topic, const std::map<std::string, std::string>& settings) {
  wire::IncrementalAlterConfigsRequest request;
  request.resources = {{kTopicResource, topic, {}}};
  for (const auto& [key, value] : settings) request.resources[0].configs.push_back({key, 0, value});
  Call<wire::IncrementalAlterConfigsResponse>(cluster_->AnyBroker(), request, 1);
}

void Admin::ConfigureGroup(const std::string& group, const std::string& key, const std::string& value) {
  wire::IncrementalAlterConfigsRequest request;
  request.resources = {{kGroupResource, group, {{key, 0, value}}}};
  Call<wire::IncrementalAlterConfigsResponse>(cluster_->AnyBroker(), request, 1);
}

void Admin::Elect(PartitionHistory* partition, bool unclean) {
  wire::ElectLeadersRequest request;
  request.election_type = unclean ? 1 : 0;
  request.timeout_ms = kAdminMillis;
  request.topic_partitions.emplace().push_back({partition->topic, {partition->id.partition}});
  if (unclean) ++partition->unclean_requests;
  const auto response = Call<wire::ElectLeadersResponse>(cluster_->AnyBroker(), request, 2);
  if (!unclean || !response.has_value() || response->replica_election_results.empty()) return;
  const int16_t error = response->replica_election_results[0].partition_result.at(0).error_code;
  if (error == wire::kNone || error == wire::kElectionNotNeeded || error == wire::kEligibleLeadersNotAvailable) {
    --partition->unclean_requests;
  }
}

void Admin::Reassign(const PartitionHistory& partition, std::optional<std::vector<int32_t>> replicas) {
  wire::AlterPartitionReassignmentsRequest request;
  request.timeout_ms = kAdminMillis;
  request.topics = {{partition.topic, {{partition.id.partition, std::move(replicas)}}}};
  Call<wire::AlterPartitionReassignmentsResponse>(cluster_->AnyBroker(), request, 1);
}

void Admin::ConfigureBrokers(const std::string& key, std::optional<std::string> value) {
  wire::IncrementalAlterConfigsRequest request;
  const int8_t operation = value.has_value() ? 0 : 1;
  request.resources = {{kBrokerResource, "", {{key, operation, std::move(value)}}}};
  Call<wire::IncrementalAlterConfigsResponse>(cluster_->AnyBroker(), request, 1);
}

void Admin::Cordon(int broker, bool is_cordoned) {
  wire::IncrementalAlterConfigsRequest request;
  request.resources = {{kBrokerResource, absl::StrCat(broker), {{"cordoned.log.dirs", 0, is_cordoned ? "*" : ""}}}};
  Call<wire::IncrementalAlterConfigsResponse>(broker, request, 1);
}

void Admin::ConfirmRecovery() {
  constexpr int8_t kSafeDowngrade = 2;
  wire::UpdateFeaturesRequest request;
  request.timeout_ms = kAdminMillis;
  request.feature_updates = {{.feature = std::string(kUnconfirmedRecoveryFeature), .upgrade_type = kSafeDowngrade}};
  Call<wire::UpdateFeaturesResponse>(cluster_->AnyBroker(), request, 1);
}

void Admin::ConfirmLossyElections() {
  if (metadata::LossesOf(cluster_->image()).unconfirmed().empty()) return;
  Call<wire::ConfirmElectionsResponse>(cluster_->AnyBroker(), wire::ConfirmElectionsRequest{{}, true, kAdminMillis}, 0);
}

int16_t Admin::DeleteRecords(PartitionHistory* partition, int64_t below) {
  const std::optional<PartitionInfo> info = cluster_->Find(partition->id);
  if (!info.has_value() || info->leader == kNoNode) return wire::kLeaderNotAvailable;
  wire::DeleteRecordsRequest request;
  request.timeout_ms = kAdminMillis;
  request.topics = {{partition->topic, {{partition->id.partition, below}}}};
  ledger_->OnDeleteRequested(*partition, below);
  const auto response = Call<wire::DeleteRecordsResponse>(info->leader.value(), request, 1);
  if (!response.has_value()) return wire::kNetworkException;
  const int16_t error = response->topics.at(0).partitions.at(0).error_code;
  if (error != wire::kNone) return error;
  partition->committed_log_start = std::max(partition->committed_log_start, below);
  ledger_->OnLogStart(partition, info->leader_epoch, 0, below);
  return error;
}

}  // namespace quorate::cluster_simulator
