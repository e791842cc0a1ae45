// File: tests/cluster/server/small_cluster.h
//
// Runs Kafka's request handlers on a real controller and its metadata, without a network:
//
//   SmallCluster cluster({1, 2, 3});
//   auto answer = cluster.Ask<wire::MetadataResponse>(wire::MetadataRequest{}, 12);
#ifndef QUORATE_TESTS_CLUSTER_SERVER_SMALL_CLUSTER_H_
#define QUORATE_TESTS_CLUSTER_SERVER_SMALL_CLUSTER_H_

#include <initializer_list>
#include <string>
#include <utility>

#include "cluster/requests/fake_requests.h"
#include "cluster/server/ask.h"
#include "cluster/server/handlers/backend.h"
#include "controller/cluster.h"

namespace quorate::kafka::testing {

class StandingClock final : public Clock {
 public:
  Instant Now() override { return Instant::FromNanos(1'000'000'000); }
  absl::Time WallNow() override { return absl::UnixEpoch(); }
};

class SmallCluster {
 public:
  SmallCluster(std::initializer_list<int> brokers) {
    cluster.Start(brokers);
    requests.image = cluster.image();
    Decide<controller::CreateTopicsRequest>(&controller::Controller::CreateTopics);
    Decide<controller::DeleteTopicsRequest>(&controller::Controller::DeleteTopics);
    Decide<controller::CreatePartitionsRequest>(&controller::Controller::CreatePartitions);
    Decide<controller::AlterConfigsRequest>(&controller::Controller::AlterConfigs);
    Decide<controller::ElectLeadersRequest>(&controller::Controller::ElectLeaders);
    Decide<controller::UpdateFeaturesRequest>(&controller::Controller::UpdateFeatures);
    Decide<controller::AlterScramUsersRequest>(&controller::Controller::AlterScramUsers);
    Decide<controller::AlterClientQuotasRequest>(&controller::Controller::AlterClientQuotas);
    backend.properties = &properties;
    ServeBrokerApis(backend, &table);
  }

  // Creates a topic with one partition whose replicas are on the brokers in `replicas`.
  PartitionId CreateOn(const std::string& name, std::initializer_list<int> replicas) {
    const PartitionId id = cluster.CreateOn(name, replicas);
    requests.image = cluster.image();
    return id;
  }
  void Fence(int broker) {
    cluster.Fence(broker);
    requests.image = cluster.image();
  }

  template <typename Response, typename Request>
  Response Ask(const Request& request, int16_t version, const std::string& listener = "PLAINTEXT") {
    CallContext context;
    context.listener = listener;
    const Asked asked = testing::Ask(table, request, version, context);
    CHECK(asked.exchange->ends == 1);
    return asked.Answer<Response>();
  }

  controller::Cluster cluster;
  requests::FakeRequests requests;
  config::Values properties;  // the static settings, as if read from the node's properties file
  StandingClock clock;
  Backend backend{controller::kCluster, NodeId(1), &requests, &clock};
  ApiTable table;

 private:
  template <typename Request, typename Method>
  void Decide(Method method) {
    requests.On<Request>([this, method](const Request& request, const CallContext&) {
      auto answer = cluster.Take((cluster.controller().*method)(request, cluster.ctx()));
      requests.image = cluster.image();
      return answer;
    });
  }
};

}  // namespace quorate::kafka::testing

#endif  // QUORATE_TESTS_CLUSTER_SERVER_SMALL_CLUSTER_H_
