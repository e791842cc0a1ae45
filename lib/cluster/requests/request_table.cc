#include "cluster/requests/request_table.h"

namespace quorate::requests {

// Each file in admin/ defines the function that is named after it. AddBrokerRequests is in broker_codec.cc.
void AddAcls(RequestTable* table);
void AddBrokerRequests(RequestTable* table);
void AddClientQuotas(RequestTable* table);
void AddConfigs(RequestTable* table);
void AddConfirmElections(RequestTable* table);
void AddCreatePartitions(RequestTable* table);
void AddCreateTopics(RequestTable* table);
void AddDeleteTopics(RequestTable* table);
void AddDescribeCluster(RequestTable* table);
void AddDescribeQuorum(RequestTable* table);
void AddDescribeTopics(RequestTable* table);
void AddElectLeaders(RequestTable* table);
void AddFeatures(RequestTable* table);
void AddPlacement(RequestTable* table);
void AddQuorumChanges(RequestTable* table);
void AddReassignments(RequestTable* table);
void AddScramUsers(RequestTable* table);
void AddReportGroups(RequestTable* table);
void AddReportRoom(RequestTable* table);
void AddSettleTerms(RequestTable* table);
void AddUnregisterBroker(RequestTable* table);

const RequestTable& RequestTable::OfNode() {
  static const RequestTable* const kTable = [] {
    auto* const table = new RequestTable;
    AddAcls(table);
    AddBrokerRequests(table);
    AddClientQuotas(table);
    AddConfigs(table);
    AddConfirmElections(table);
    AddCreatePartitions(table);
    AddCreateTopics(table);
    AddDeleteTopics(table);
    AddDescribeCluster(table);
    AddDescribeQuorum(table);
    AddDescribeTopics(table);
    AddElectLeaders(table);
    AddFeatures(table);
    AddPlacement(table);
    AddQuorumChanges(table);
    AddReassignments(table);
    AddScramUsers(table);
    AddSettleTerms(table);
    AddReportGroups(table);
    AddReportRoom(table);
    AddUnregisterBroker(table);
    return table;
  }();
  return *kTable;
}

void RequestTable::Add(Row* row, absl::string_view method, const Codec* codec) {
  rows_.emplace_back(row);
  row->method = std::string(method);
  row->codec.reset(codec);
}

const Row* RequestTable::Find(const void* tag) const {
  for (const std::unique_ptr<const Row>& row : rows_) {
    if (row->tag == tag) return row.get();
  }
  return nullptr;
}

const Row* RequestTable::FindMethod(absl::string_view method) const {
  for (const std::unique_ptr<const Row>& row : rows_) {
    if (row->method == method) return row.get();
  }
  return nullptr;
}

// The checks are those of the protobuf decoder, so the request is encoded and decoded. That is too slow for the
// frequent requests of brokers. A local request may name more items than the decoder allows, and Kafka's decoder checks
// no values.
absl::Status Row::Check(const void* request) const {
  if (flags.of_brokers || is_local || kafka != nullptr) return absl::OkStatus();
  bool forwarded = false;
  return codec->Decode(codec->Encode(request), &forwarded).status();
}

}  // namespace quorate::requests
