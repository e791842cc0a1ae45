// The table of request types. Each Row (request_table.h) says how one type is encoded, checked, routed and retried.
#include "requests/request_table.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "metadata/version_gate.h"
#include "requests/admin_codec.h"
#include "requests/broker_codec.h"
#include "requests/methods.h"

namespace quorate::requests {
namespace {

using controller::Controller;

// ---- Row builders ---------------------------------------------------------------------------------------

template <typename Request>
struct Codec {
  std::string (*encode)(const Request&);
  absl::StatusOr<Request> (*decode)(absl::string_view, bool* forwarded);
  std::string (*encode_response)(const ResponseTo<Request>&, const Request& requested);
  absl::StatusOr<ResponseTo<Request>> (*decode_response)(absl::string_view);
};

// Builds a row without its handler. The caller must set Row::decide or Row::serve.
template <typename Request>
Row Begin(const char* method, const Codec<Request>& codec) {
  using Response = ResponseTo<Request>;
  const auto typed = [](const void* request) -> const Request& { return *static_cast<const Request*>(request); };
  Row row;
  row.method = method;
  row.tag = TagOf<Request>();
  row.check = [](const void*) { return absl::OkStatus(); };
  row.level = [](const void*) { return int16_t{0}; };
  row.repeatable = [](const void*) { return false; };
  row.encode = [codec, typed](const void* request) { return codec.encode(typed(request)); };
  row.decode = [codec](absl::string_view bytes, bool* forwarded) -> absl::StatusOr<AnyRequest> {
    absl::StatusOr<Request> request = codec.decode(bytes, forwarded);
    if (!request.ok()) return request.status();
    return std::make_shared<const Request>(*std::move(request));
  };
  row.encode_response = [codec, typed](const void* response, const void* request) {
    return codec.encode_response(*static_cast<const Response*>(response), typed(request));
  };
  row.decode_response = [codec](absl::string_view bytes) -> absl::StatusOr<AnyResponse> {
    absl::StatusOr<Response> response = codec.decode_response(bytes);
    if (!response.ok()) return response.status();
    return std::make_shared<Response>(*std::move(response));
  };
  return row;
}

template <typename Request>
using Decide = std::function<void(const Deciders&, const Request&, absl::Duration timeout, Done<ResponseTo<Request>>)>;

template <typename Request>
Row Make(const char* method, const Codec<Request>& codec, Decide<Request> decide) {
  using Response = ResponseTo<Request>;
  const auto typed = [](const void* request) -> const Request& { return *static_cast<const Request*>(request); };
  Row row = Begin<Request>(method, codec);
  row.decide = [decide = std::move(decide), typed](const Deciders& deciders, const AnyRequest& request,
                                                   absl::Duration timeout, Done<AnyResponse> done) {
    decide(deciders, typed(request.get()), timeout,
           [done = std::move(done)](absl::StatusOr<Response> response) mutable {
             if (response.ok()) {
               std::move(done)(std::make_shared<Response>(*std::move(response)));
             } else {
               std::move(done)(response.status());
             }
           });
  };
  return row;
}

// Builds the row of a request that the receiving node handles itself.
template <typename Request>
Row ByAnyNode(const char* method, const Codec<Request>& codec,
              ResponseTo<Request> (*serve)(const ImageView&, const Request&)) {
  Row row = Begin<Request>(method, codec);
  row.repeatable = [](const void*) { return true; };
  row.serve = [serve](const ImageView& view, const void* request) -> AnyResponse {
    return std::make_shared<ResponseTo<Request>>(serve(view, *static_cast<const Request*>(request)));
  };
  return row;
}

// Builds the row of a request that the active controller handles.
template <typename Request>
Row ByController(const char* method, const Codec<Request>& codec,
                 absl::StatusOr<controller::Decision<ResponseTo<Request>>> (Controller::*decide)(
                     const Request&, const controller::RequestContext&)) {
  return Make<Request>(
      method, codec,
      [decide](const Deciders& deciders, const Request& request, absl::Duration, Done<ResponseTo<Request>> done) {
        deciders.controller->Submit(decide, request, std::move(done));
      });
}

// Marks a request that brokers send to the controller, and allows retries. Retries are safe: a repeated registration is
// harmless, and a heartbeat only reports the current state. An ISR change carries epochs, so it can't apply twice.
Row OfBrokers(Row row) {
  row.of_brokers = true;
  row.repeatable = [](const void*) { return true; };
  return row;
}
// Makes the row validate a request by encoding and decoding it. That is slow, so use it only for rare, small requests.
Row Checked(Row row) {
  row.check = [encode = row.encode, decode = row.decode](const void* request) {
    bool forwarded = false;
    return decode(encode(request), &forwarded).status();
  };
  return row;
}
// Makes the row require quorate.version 1, because release 0.1 doesn't know the request.
Row FromLevel1(Row row) {
  row.level = [](const void*) { return int16_t{1}; };
  return row;
}
// Makes the row require quorate.version 3, because release 0.2 doesn't know the request.
Row FromLevel3(Row row) {
  row.level = [](const void*) { return kQuorateVersionElr; };
  return row;
}
Row Repeatable(Row row) {
  row.repeatable = [](const void*) { return true; };
  return row;
}

// ---- Adapters -------------------------------------------------------------------------------------------

// Adapts the decoder of a request that brokers send. Such a request is never forwarded, so it has no `forwarded` field.
template <typename Request, absl::StatusOr<Request> (*kDecode)(absl::string_view)>
absl::StatusOr<Request> Unmarked(absl::string_view bytes, bool* forwarded) {
  *forwarded = false;
  return kDecode(bytes);
}
// A row passes both the response and the request to its response encoder. This adapter wraps an encoder that takes only
// the response.
template <typename Request, std::string (*kEncode)(const ResponseTo<Request>&)>
std::string Alone(const ResponseTo<Request>& response, const Request&) {
  return kEncode(response);
}
template <typename Request>
std::string NoFields(const Request&) {
  return std::string();
}
template <typename Request>
std::string Empty(const Nothing&, const Request&) {
  return std::string();
}

// Shortens the timeout, so that the operation's result reaches the caller before the caller itself times out.
absl::Duration BeforeDeadline(absl::Duration timeout) {
  return timeout - std::min(timeout / 10, absl::Milliseconds(200));
}

quorum::CallDone Bare(Done<Nothing> done) {
  return [done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) {
      std::move(done)(Nothing{});
    } else {
      std::move(done)(std::move(status));
    }
  };
}

void Describe(const Deciders& deciders, const DescribeQuorumRequest&, absl::Duration, Done<QuorumDescription> done) {
  std::move(done)(deciders.engine->Describe());
}

void Add(const Deciders& deciders, const AddControllerRequest& request, absl::Duration timeout, Done<Nothing> done) {
  deciders.engine->ChangeVoters({VoterChange::Kind::kAdd, request.voter}, {BeforeDeadline(timeout), request.dry_run},
                                Bare(std::move(done)));
}

void Remove(const Deciders& deciders, const RemoveControllerRequest& request, absl::Duration timeout,
            Done<Nothing> done) {
  VoterChange change;
  change.kind = VoterChange::Kind::kRemove;
  change.voter.key = request.key;
  deciders.engine->ChangeVoters(std::move(change), {BeforeDeadline(timeout), request.dry_run}, Bare(std::move(done)));
}

void Transfer(const Deciders& deciders, const TransferLeadershipRequest& request, absl::Duration timeout,
              Done<Nothing> done) {
  deciders.engine->TransferLeadership(request.to, BeforeDeadline(timeout), Bare(std::move(done)));
}

// ---- The table ------------------------------------------------------------------------------------------

std::vector<Row> TopicRows() {
  std::vector<Row> rows;
  rows.push_back(ByController<controller::CreateTopicsRequest>(
      kCreateTopics, {&EncodeCreateTopics, &DecodeCreateTopics, &EncodeCreated, &DecodeCreated},
      &Controller::CreateTopics));
  rows.back().level = [](const void* request) -> int16_t {
    return HasConfigs(*static_cast<const controller::CreateTopicsRequest*>(request)) ? 1 : 0;
  };
  rows.push_back(ByController<controller::DeleteTopicsRequest>(
      kDeleteTopics, {&EncodeDeleteTopics, &DecodeDeleteTopics, &EncodeDeleted, &DecodeDeleted},
      &Controller::DeleteTopics));
  rows.back().level = [](const void* request) -> int16_t {
    return HasIds(*static_cast<const controller::DeleteTopicsRequest*>(request)) ? 1 : 0;
  };
  rows.push_back(FromLevel1(ByController<controller::CreatePartitionsRequest>(
      kCreatePartitions,
      {&EncodeCreatePartitions, &DecodeCreatePartitions,
       &Alone<controller::CreatePartitionsRequest, &EncodePartitionsCreated>, &DecodePartitionsCreated},
      &Controller::CreatePartitions)));
  rows.push_back(FromLevel1(ByController<controller::ElectLeadersRequest>(
      kElectLeaders,
      {&EncodeElectLeaders, &DecodeElectLeaders, &Alone<controller::ElectLeadersRequest, &EncodeElected>,
       &DecodeElected},
      &Controller::ElectLeaders)));
  using Reassign = controller::AlterReassignmentsRequest;
  rows.push_back(ByController<Reassign>(
      kAlterReassignments,
      {&EncodeAlterReassignments, &DecodeAlterReassignments, &Alone<Reassign, &EncodeReassigned>, &DecodeReassigned},
      &Controller::AlterReassignments));
  rows.back().level = [](const void*) { return metadata::kQuorateVersionReassignments; };
  // A request that cancels a reassignment isn't retried. If the first attempt succeeded, the retry would fail.
  rows.back().repeatable = [](const void* request) {
    return std::ranges::all_of(static_cast<const Reassign*>(request)->partitions,
                               [](const Reassign::Partition& partition) { return partition.replicas.has_value(); });
  };
  for (Row& row : rows) row = Checked(std::move(row));
  return rows;
}

DescribeConfigsResponse Configs(const ImageView& view, const DescribeConfigsRequest& request) {
  DescribeConfigsResponse response = DescribeConfigs(request, view.image, view.self, view.file);
  for (size_t i = 0; i < request.resources.size() && view.own_configs != nullptr; ++i) {
    AddOwnConfigs(view.own_configs, request.resources[i].keys, &response.resources[i]);
  }
  response.stale = view.stale;
  return response;
}

std::vector<Row> ConfigRows() {
  using Alter = controller::AlterConfigsRequest;
  using Features = controller::UpdateFeaturesRequest;
  std::vector<Row> rows = {
      FromLevel1(ByController<Alter>(
          kAlterConfigs,
          {&EncodeAlterConfigs, &DecodeAlterConfigs, &Alone<Alter, &EncodeConfigOutcomes>, &DecodeConfigOutcomes},
          &Controller::AlterConfigs)),
      FromLevel1(ByController<Features>(kUpdateFeatures,
                                        {&EncodeUpdateFeatures, &DecodeUpdateFeatures,
                                         &Alone<Features, &EncodeFeaturesUpdated>, &DecodeFeaturesUpdated},
                                        &Controller::UpdateFeatures)),
  };
  // An APPEND or SUBTRACT on a list-valued config isn't retried. Another client may have reverted the change after the
  // first attempt, and the retry would make the change again.
  rows[0].repeatable = [](const void* request) {
    for (const Alter::Resource& resource : static_cast<const Alter*>(request)->resources) {
      for (const Alter::Change& change : resource.changes) {
        if (change.operation > controller::ConfigOperation::kDelete) return false;
      }
    }
    return true;
  };
  rows[1] = Repeatable(std::move(rows[1]));
  for (Row& row : rows) row = Checked(std::move(row));
  // This row isn't wrapped in Checked(), because an in-process request may name more resources than the decoder allows.
  rows.push_back(ByAnyNode<DescribeConfigsRequest>(
      kDescribeConfigs,
      {&EncodeDescribeConfigs, &DecodeDescribeConfigs, &Alone<DescribeConfigsRequest, &EncodeConfigs>, &DecodeConfigs},
      &Configs));
  return rows;
}

// A node responds to these requests only after it has applied the change to its own metadata. The new permissions then
// apply to the client's next request to that node.
std::vector<Row> SecurityRows() {
  using Create = controller::CreateAclsRequest;
  using Delete = controller::DeleteAclsRequest;
  using Users = controller::AlterScramUsersRequest;
  using Quotas = controller::AlterClientQuotasRequest;
  std::vector<Row> rows = {
      Repeatable(ByController<Create>(
          kCreateAcls, {&EncodeCreateAcls, &DecodeCreateAcls, &Alone<Create, &EncodeAclsCreated>, &DecodeAclsCreated},
          &Controller::CreateAcls)),
      // DeleteAcls isn't retried, because a retry wouldn't report the ACLs that the first attempt deleted.
      ByController<Delete>(
          kDeleteAcls, {&EncodeDeleteAcls, &DecodeDeleteAcls, &Alone<Delete, &EncodeAclsDeleted>, &DecodeAclsDeleted},
          &Controller::DeleteAcls),
      Repeatable(ByController<Quotas>(kAlterClientQuotas,
                                      {&EncodeAlterClientQuotas, &DecodeAlterClientQuotas,
                                       &Alone<Quotas, &EncodeQuotasAltered>, &DecodeQuotasAltered},
                                      &Controller::AlterClientQuotas)),
      ByController<Users>(kAlterScramUsers,
                          {&EncodeAlterScramUsers, &DecodeAlterScramUsers, &Alone<Users, &EncodeScramUsersAltered>,
                           &DecodeScramUsersAltered},
                          &Controller::AlterScramUsers),
  };
  // The deletion of a SCRAM credential isn't retried, because it would fail if the first attempt succeeded.
  rows.back().repeatable = [](const void* request) {
    return std::ranges::all_of(static_cast<const Users*>(request)->changes,
                               [](const auto& change) { return change.credential.has_value(); });
  };
  for (Row& row : rows) {
    row = Checked(std::move(row));
    row.level = [](const void*) { return kQuorateVersionSecurity; };
    row.awaits_image = true;
  }
  return rows;
}

// UnregisterBroker isn't retried, because a retry would fail if the first attempt succeeded.
Row UnregisterRow() {
  using Unregister = controller::UnregisterBrokerRequest;
  return Checked(FromLevel1(ByController<Unregister>(
      kUnregisterBroker,
      {&EncodeUnregisterBroker, &DecodeUnregisterBroker, &Alone<Unregister, &EncodeUnregistered>, &DecodeUnregistered},
      &Controller::UnregisterBroker)));
}

std::vector<Row> BrokerRows() {
  using Registration = controller::BrokerRegistrationRequest;
  using Heartbeat = controller::BrokerHeartbeatRequest;
  using IsrChange = controller::AlterPartitionRequest;
  using Allocation = controller::AllocateProducerIdsRequest;
  using Logs = controller::ReportLogsRequest;
  using Gone = controller::BrokerGoneRequest;
  std::vector<Row> rows = {
      OfBrokers(ByController<Registration>(kRegisterBroker,
                                           {&EncodeRegistration, &Unmarked<Registration, &DecodeRegistration>,
                                            &Alone<Registration, &EncodeRegistered>, &DecodeRegistered},
                                           &Controller::RegisterBroker)),
      OfBrokers(ByController<Heartbeat>(kBrokerHeartbeat,
                                        {&EncodeHeartbeat, &Unmarked<Heartbeat, &DecodeHeartbeat>,
                                         &Alone<Heartbeat, &EncodeHeartbeatReply>, &DecodeHeartbeatReply},
                                        &Controller::Heartbeat)),
      OfBrokers(ByController<IsrChange>(kAlterPartition,
                                        {&EncodeIsrChanges, &Unmarked<IsrChange, &DecodeIsrChanges>,
                                         &Alone<IsrChange, &EncodeIsrOutcomes>, &DecodeIsrOutcomes},
                                        &Controller::AlterPartition)),
      // A retry may leave the first attempt's block of producer ids unused, which is harmless.
      FromLevel1(OfBrokers(ByController<Allocation>(kAllocateProducerIds,
                                                    {&EncodeAllocateIds, &Unmarked<Allocation, &DecodeAllocateIds>,
                                                     &Alone<Allocation, &EncodeAllocatedIds>, &DecodeAllocatedIds},
                                                    &Controller::AllocateProducerIds))),
      FromLevel3(OfBrokers(ByController<Logs>(
          kReportLogs,
          {&EncodeLogReport, &Unmarked<Logs, &DecodeLogReport>, &Alone<Logs, &EncodeLogsReported>, &DecodeLogsReported},
          &Controller::ReportLogs))),
      FromLevel1(OfBrokers(ByController<Gone>(kBrokerGone,
                                              {&EncodeBrokerGone, &Unmarked<Gone, &DecodeBrokerGone>,
                                               &Alone<Gone, &EncodeBrokerFenced>, &DecodeBrokerFenced},
                                              &Controller::BrokerGone))),
  };
  // BrokerGone isn't retried, because the reported broker may be running again by the time of the retry.
  rows.back().repeatable = [](const void*) { return false; };
  return rows;
}

std::vector<Row> QuorumRows() {
  std::vector<Row> rows = {
      Repeatable(Make<DescribeQuorumRequest>(kDescribeQuorum,
                                             {&NoFields<DescribeQuorumRequest>, &DecodeDescribeQuorum,
                                              &Alone<DescribeQuorumRequest, &EncodeQuorum>, &DecodeQuorum},
                                             &Describe)),
      Repeatable(Checked(Make<AddControllerRequest>(
          kAddController, {&EncodeAddController, &DecodeAddController, &Empty<AddControllerRequest>, &DecodeNothing},
          &Add))),
      Repeatable(Checked(Make<RemoveControllerRequest>(
          kRemoveController,
          {&EncodeRemoveController, &DecodeRemoveController, &Empty<RemoveControllerRequest>, &DecodeNothing},
          &Remove))),
      Checked(Make<TransferLeadershipRequest>(
          kTransferLeadership,
          {&EncodeTransferLeadership, &DecodeTransferLeadership, &Empty<TransferLeadershipRequest>, &DecodeNothing},
          &Transfer)),
  };
  // A transfer without a target isn't idempotent: a retry would move the leadership again.
  rows.back().repeatable = [](const void* request) {
    return static_cast<const TransferLeadershipRequest*>(request)->to.has_value();
  };
  return rows;
}

std::vector<Row> AllRows() {
  std::vector<Row> all;
  for (const std::vector<Row>& rows : {TopicRows(), ConfigRows(), SecurityRows(), BrokerRows(), QuorumRows()}) {
    all.insert(all.end(), rows.begin(), rows.end());
  }
  all.push_back(UnregisterRow());
  return all;
}

// ---- Requests that every node serves ----------------------------------------------------------------------

using FromImage = absl::StatusOr<std::function<std::string(const ImageView&)>>;

FromImage ListTopics(absl::string_view bytes) {
  absl::StatusOr<ListTopicsCall> call = DecodeListTopics(bytes);
  if (!call.ok()) return call.status();
  return [call = *std::move(call)](const ImageView& view) {
    return EncodeTopicNames(view.image, call, view.stale, view.access.Quiet().FilterFor(AclOperation::kDescribe));
  };
}

FromImage DescribeTopics(absl::string_view bytes) {
  absl::StatusOr<DescribeTopicsCall> call = DecodeDescribeTopics(bytes);
  if (!call.ok()) return call.status();
  return [call = *std::move(call)](const ImageView& view) {
    const security::Access quiet = view.access.Quiet();
    return EncodeTopics(view.image, call, view.stale, SharedTopicConfigs(view.image, view.self, view.file),
                        (call.names.has_value() ? view.access : quiet).FilterFor(AclOperation::kDescribe),
                        quiet.FilterFor(AclOperation::kDescribeConfigs));
  };
}

FromImage DescribeCluster(absl::string_view bytes) {
  if (absl::Status bad = CheckDescribeCluster(bytes); !bad.ok()) return bad;
  return [](const ImageView& view) { return EncodeCluster(view.image, view.cluster_id, view.controller, view.stale); };
}

const ImageRow kImageRows[] = {
    {kListTopics, &ListTopics}, {kDescribeTopics, &DescribeTopics}, {kDescribeCluster, &DescribeCluster}};

}  // namespace

absl::Span<const Row> Rows() {
  static const std::vector<Row>* const rows = new std::vector<Row>(AllRows());
  return *rows;
}

const Row* FindRow(const void* tag) {
  const auto found = std::find_if(Rows().begin(), Rows().end(), [&](const Row& row) { return row.tag == tag; });
  return found == Rows().end() ? nullptr : &*found;
}

const Row* FindMethod(absl::string_view method) {
  const auto found = std::find_if(Rows().begin(), Rows().end(), [&](const Row& row) { return row.method == method; });
  return found == Rows().end() ? nullptr : &*found;
}

absl::Span<const ImageRow> ImageRows() { return kImageRows; }

}  // namespace quorate::requests
