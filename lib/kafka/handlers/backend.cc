#include "kafka/handlers/backend.h"

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "kafka/handlers/controller_requests.h"
#include "kafka/handlers/listener_view.h"
#include "kafka/login.h"

namespace quorate::kafka {

namespace {

// Whether the request's version is too old to know the error THROTTLING_QUOTA_EXCEEDED (KIP-599).
bool PredatesQuotaError(const Call& call) {
  switch (call.header.api->key) {
    case wire::ApiKey::kCreateTopics:
      return call.version() < 6;
    case wire::ApiKey::kDeleteTopics:
      return call.version() < 5;
    case wire::ApiKey::kCreatePartitions:
      return call.version() < 3;
    default:
      return false;
  }
}

}  // namespace

CallContext WithTimeout(const Backend& backend, const Call& call, int32_t timeout_ms) {
  CallContext context = call.context;
  const absl::Duration timeout = absl::Milliseconds(AdminTimeoutMs(timeout_ms));
  context.deadline = std::min(context.deadline, backend.clock->Now() + timeout);
  context.waits_for_quota = PredatesQuotaError(call);
  return context;
}

void ServeRecords(const Backend& backend, ApiTable* table) {
  ServeProduce(backend, table);
  ServeFetch(backend, table);
  ServeListOffsets(backend, table);
  ServeOffsetForLeaderEpoch(backend, table);
  ServeDeleteRecords(backend, table);
  ServeInitProducerId(backend, table);
}

void ServeGroups(const Backend& backend, ApiTable* table) {
  ServeJoinGroup(backend, table);
  ServeSyncGroup(backend, table);
  ServeHeartbeat(backend, table);
  ServeLeaveGroup(backend, table);
  ServeOffsetCommit(backend, table);
  ServeOffsetDelete(backend, table);
  ServeDescribeGroups(backend, table);
  ServeDeleteGroups(backend, table);
  ServeConsumerGroupHeartbeat(backend, table);
  ServeConsumerGroupDescribe(backend, table);
  ServeOffsetFetch(backend, table);
  ServeListGroups(backend, table);
}

void ServeTransactions(const Backend& backend, ApiTable* table) {
  ServeAddPartitionsToTxn(backend, table);
  ServeAddOffsetsToTxn(backend, table);
  ServeTxnOffsetCommit(backend, table);
  ServeEndTxn(backend, table);
  ServeWriteTxnMarkers(backend, table);
  ServeListTransactions(backend, table);
  ServeDescribeTransactions(backend, table);
  ServeDescribeProducers(backend, table);
}

void ServeBrokerApis(const Backend& backend, ApiTable* table) {
  ServeSasl(table);
  ServeMetadata(backend, table);
  ServeDescribeCluster(backend, table);
  ServeDescribeTopicPartitions(backend, table);
  ServeCreateTopics(backend, table);
  ServeDeleteTopics(backend, table);
  ServeCreatePartitions(backend, table);
  ServeElectLeaders(backend, table);
  ServeDescribeConfigs(backend, table);
  ServeListConfigResources(backend, table);
  ServeAlterConfigs(backend, table);
  ServeUpdateFeatures(backend, table);
  ServeUnregisterBroker(backend, table);
  ServeFindCoordinator(backend, table);
  ServeAlterReassignments(backend, table);
  ServeListReassignments(backend, table);
  ServeAcls(backend, table);
  ServeScramUsers(backend, table);
  ServeClientQuotas(backend, table);
  ServeDescribeQuorum(backend, table);
  ServeRaftVoters(backend, table);
  ServeQuorateAdmin(backend, table);
  ServeControllerRequests(backend, requests::RequestTable::OfNode(), table);
  if (backend.log_dirs != nullptr) ServeDescribeLogDirs(backend, table);
  if (backend.replicas != nullptr) ServeRecords(backend, table);
  if (backend.groups != nullptr) ServeGroups(backend, table);
  if (backend.transactions != nullptr) ServeTransactions(backend, table);
}

}  // namespace quorate::kafka
