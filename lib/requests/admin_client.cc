// The admin client's requests and responses. requests/server_calls.h sends them and retries.
#include "quorate/admin_client.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "requests/admin_codec.h"
#include "requests/admin_types.h"
#include "requests/config_codec.h"
#include "requests/methods.h"
#include "requests/server_calls.h"

namespace quorate {
namespace {

using requests::Effect;

class RpcAdminClient final : public AdminClient {
 public:
  explicit RpcAdminClient(AdminClientOptions options) : calls_(std::move(options)) {}

  absl::StatusOr<std::vector<TopicResult>> CreateTopics(std::vector<NewTopic> topics, bool validate_only) override {
    return Results(
        Decoded(Send(requests::kCreateTopics, requests::EncodeCreateTopics(requests::ToRequest(topics, validate_only)),
                     validate_only ? Effect::kNone : Effect::kOnce),
                &requests::DecodeCreated));
  }

  absl::StatusOr<std::vector<TopicResult>> DeleteTopics(std::vector<std::string> names) override {
    return Results(
        Decoded(Send(requests::kDeleteTopics, requests::EncodeDeleteTopics(requests::ToRequest(names)), Effect::kOnce),
                &requests::DecodeDeleted));
  }

  absl::StatusOr<std::vector<TopicDescription>> DescribeTopics(std::optional<std::vector<std::string>> names) override {
    requests::DescribeTopicsCall call;
    call.names = std::move(names);
    call.with_elr = true;
    std::vector<TopicDescription> all;
    while (true) {
      absl::StatusOr<requests::TopicsPage> page =
          Decoded(Send(requests::kDescribeTopics, requests::EncodeDescribeTopics(call), Effect::kNone),
                  &requests::DecodeTopics);
      // A server of an earlier release refuses the field.
      if (!page.ok() && ReasonOf(page.status()) == Reason::kInvalidArgument && std::exchange(call.with_elr, false))
        continue;
      if (!page.ok()) return page.status();
      std::move(page->topics.begin(), page->topics.end(), std::back_inserter(all));
      if (page->continue_after.empty()) return all;
      if (page->topics.empty() || page->continue_after == call.after) return Endless();
      call.after = page->continue_after;
    }
  }

  absl::StatusOr<TopicList> ListTopics() override {
    TopicList all;
    for (requests::ListTopicsCall call{.in_pages = true};;) {
      absl::StatusOr<requests::TopicNamesPage> page = Decoded(
          Send(requests::kListTopics, requests::EncodeListTopics(call), Effect::kNone), &requests::DecodeTopicNames);
      if (!page.ok()) {
        // A server of the first releases doesn't paginate. Start over, and request all names at once.
        if (!call.in_pages || ReasonOf(page.status()) != Reason::kInvalidArgument) return page.status();
        call = {};
        all = {};
        continue;
      }
      std::move(page->names.begin(), page->names.end(), std::back_inserter(all.names));
      all.stale |= page->stale;
      if (page->continue_after.empty()) return all;
      if (page->names.empty() || page->continue_after == call.after) return Endless();
      call.after = page->continue_after;
    }
  }

  absl::StatusOr<ClusterDescription> DescribeCluster() override {
    return Decoded(Send(requests::kDescribeCluster, "", Effect::kNone), &requests::DecodeCluster);
  }

  absl::StatusOr<QuorumDescription> DescribeQuorum() override {
    return Decoded(Send(requests::kDescribeQuorum, "", Effect::kNone), &requests::DecodeQuorum);
  }

  absl::StatusOr<std::vector<TopicResult>> CreatePartitions(std::vector<NewPartitions> topics,
                                                            bool validate_only) override {
    const auto request = requests::ToRequest(topics, validate_only);
    return Results(Decoded(Send(requests::kCreatePartitions, requests::EncodeCreatePartitions(request),
                                validate_only ? Effect::kNone : Effect::kOnce),
                           &requests::DecodePartitionsCreated));
  }

  absl::StatusOr<std::vector<ResourceResult>> AlterConfigs(std::vector<ResourceChange> changes,
                                                           bool validate_only) override {
    const auto request = requests::ToRequest(changes, validate_only);
    return Results(Decoded(Send(requests::kAlterConfigs, requests::EncodeAlterConfigs(request),
                                validate_only ? Effect::kNone : Effect::kOnce),
                           &requests::DecodeConfigOutcomes));
  }

  absl::StatusOr<std::vector<ResourceDescription>> DescribeConfigs(std::vector<ConfigResource> resources) override {
    std::vector<ResourceDescription> all(resources.size());
    std::map<std::string, std::vector<size_t>> by_broker;  // "": any node can describe these
    for (size_t i = 0; i < resources.size(); ++i) {
      all[i].resource = resources[i];
      by_broker[resources[i].type == ConfigResource::Type::kBroker ? resources[i].name : ""].push_back(i);
    }
    if (const auto anywhere = by_broker.extract("")) {
      if (absl::Status failed = DescribeAt(calls_.servers(), anywhere.mapped(), &all); !failed.ok()) return failed;
    }
    if (by_broker.empty()) return all;
    const absl::StatusOr<ClusterDescription> cluster = DescribeCluster();
    if (!cluster.ok()) return cluster.status();
    for (const auto& [broker, places] : by_broker) {
      const absl::StatusOr<std::vector<Endpoint>> there = EndpointsOf(broker, *cluster);
      const absl::Status described = there.ok() ? DescribeAt(*there, places, &all) : there.status();
      if (described.ok()) continue;
      for (const size_t place : places) all[place].status = described;  // the other brokers' results are still returned
    }
    return all;
  }

  absl::Status AddController(const Voter& voter, const QuorumChangeOptions& options) override {
    return Change(requests::kAddController, requests::EncodeAddController({voter, options.dry_run}), options,
                  Effect::kIdempotent);
  }

  absl::Status RemoveController(const ReplicaKey& key, const QuorumChangeOptions& options) override {
    return Change(requests::kRemoveController, requests::EncodeRemoveController({key, options.dry_run}), options,
                  Effect::kIdempotent);
  }

  absl::Status TransferLeadership(std::optional<NodeId> to, const QuorumChangeOptions& options) override {
    if (options.dry_run) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                       "leadership can't be transferred as a dry run; leave dry_run out");
    }
    // A transfer without a target isn't idempotent: a retry would move the leadership again.
    return Change(requests::kTransferLeadership, requests::EncodeTransferLeadership({to}), options,
                  to.has_value() ? Effect::kIdempotent : Effect::kOnce);
  }

 private:
  template <typename T>
  static absl::StatusOr<T> Decoded(absl::StatusOr<std::string> reply, absl::StatusOr<T> (*decode)(absl::string_view)) {
    if (!reply.ok()) return reply.status();
    return decode(*reply);
  }

  static absl::Status Endless() {
    return MakeError(Reason::kCorruption, Outcome::kNotApplied, "the server's list of topics doesn't come to an end");
  }

  template <typename Response>
  static auto Results(const absl::StatusOr<Response>& response)
      -> absl::StatusOr<decltype(requests::ToResults(*response))> {
    if (!response.ok()) return response.status();
    return requests::ToResults(*response);
  }

  // The endpoints at which a broker can be reached directly.
  static absl::StatusOr<std::vector<Endpoint>> EndpointsOf(const std::string& broker,
                                                           const ClusterDescription& cluster) {
    for (const BrokerDescription& known : cluster.brokers) {
      if (absl::StrCat(known.id.value()) != broker) continue;
      if (!known.fenced) return known.endpoints;
      return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                       absl::StrCat("broker ", broker, " is out of service, and only it knows what it goes by"));
    }
    return MakeKafkaError(kafka_errors::kInvalidRequest, absl::StrCat("there is no broker '", broker, "'"));
  }

  // Fills these elements of `all`, in as many calls as the size of the responses requires.
  absl::Status DescribeAt(const std::vector<Endpoint>& servers, const std::vector<size_t>& places,
                          std::vector<ResourceDescription>* all) {
    for (size_t begin = 0; begin < places.size(); begin += requests::kResourcesPerDescription) {
      const size_t end = std::min(begin + requests::kResourcesPerDescription, places.size());
      std::vector<ConfigResource> requested;
      for (size_t i = begin; i < end; ++i) requested.push_back((*all)[places[i]].resource);
      const std::string query = requests::EncodeDescribeConfigs(requests::ToRequest(requested));
      auto described = Results(Decoded(
          calls_.SendUntil(servers, requests::kDescribeConfigs, query, Effect::kNone, calls_.timeout(), nullptr),
          &requests::DecodeConfigs));
      if (!described.ok()) return described.status();
      if (described->size() != requested.size()) {
        return MakeError(Reason::kCorruption, Outcome::kNotApplied, "the server's answer doesn't match the question");
      }
      for (size_t i = begin; i < end; ++i) (*all)[places[i]] = std::move((*described)[i - begin]);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::string> Send(const char* method, const std::string& payload, Effect effect) {
    return calls_.Send(method, payload, effect);
  }

  absl::Status Change(const char* method, const std::string& payload, const QuorumChangeOptions& options,
                      Effect effect) {
    if (options.timeout <= absl::ZeroDuration() || options.timeout == absl::InfiniteDuration()) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a timeout must be positive and finite");
    }
    if (options.dry_run) {
      absl::StatusOr<std::string> reply =
          calls_.SendUntil(calls_.servers(), method, payload, Effect::kNone, options.timeout, nullptr);
      return reply.ok() ? requests::DecodeNothing(*reply).status() : reply.status();
    }
    absl::StatusOr<std::string> reply =
        calls_.SendUntil(calls_.servers(), method, payload, effect, options.timeout, options.on_progress);
    return reply.ok() ? requests::DecodeNothing(*reply).status() : reply.status();
  }

  const requests::ServerCalls calls_;
};

absl::Status Unsupported(absl::string_view what) {
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, absl::StrCat("this admin client can't ", what));
}

}  // namespace

absl::StatusOr<std::vector<TopicResult>> AdminClient::CreatePartitions(std::vector<NewPartitions>, bool) {
  return Unsupported("create partitions");
}
absl::StatusOr<std::vector<ResourceDescription>> AdminClient::DescribeConfigs(std::vector<ConfigResource>) {
  return Unsupported("describe configurations");
}
absl::StatusOr<std::vector<ResourceResult>> AdminClient::AlterConfigs(std::vector<ResourceChange>, bool) {
  return Unsupported("change configurations");
}

absl::StatusOr<std::unique_ptr<AdminClient>> AdminClient::Create(AdminClientOptions options) {
  if (absl::Status checked = requests::ServerCalls::Check(options); !checked.ok()) return checked;
  return std::make_unique<RpcAdminClient>(std::move(options));
}

}  // namespace quorate
