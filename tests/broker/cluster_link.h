// Connects one broker of a simulated cluster (ReplicasCluster) to the other brokers and to the controller. Every
// message is delayed. Connections break at random, and a broken connection loses the message in flight.
#ifndef QUORATE_TESTS_BROKER_CLUSTER_LINK_H_
#define QUORATE_TESTS_BROKER_CLUSTER_LINK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "broker/cluster_controller.h"
#include "cluster/replication/replica_channel.h"

namespace quorate::broker {

// A request in flight between two brokers. The call ends when the response arrives or the connection breaks.
struct OpenCall {
  int from = 0;
  int to = 0;
  uint64_t number = 0;
  std::map<uint64_t, std::shared_ptr<OpenCall>>* open = nullptr;  // null once the call has ended
  absl::AnyInvocable<void(absl::Status) &&> fail;

  // Ends the call. Returns false if the call had already ended.
  bool End() {
    if (open == nullptr) return false;
    std::exchange(open, nullptr)->erase(number);
    return true;
  }
  void Fail(const char* why);
};

struct OpenCalls {
  std::map<uint64_t, std::shared_ptr<OpenCall>> open;  // the calls in flight, by OpenCall::number
  uint64_t last = 0;
};

class ClusterLink final : public ReplicaChannel, public ControllerChannel, public ProducerIdSource {
 public:
  ClusterLink(ClusterStage& stage, ClusterController& controller, OpenCalls& calls, int self)
      : stage_(stage), controller_(controller), calls_(calls), self_(self) {}

  void Fetch(NodeId leader, std::shared_ptr<const wire::FetchRequest> request, absl::Duration timeout,
             Done<wire::FetchResponse> done) override;
  void ListOffsets(NodeId leader, std::shared_ptr<const wire::ListOffsetsRequest> request, absl::Duration timeout,
                   Done<wire::ListOffsetsResponse> done) override;

  void Register(BrokerRegistrationRequest registration, absl::Duration timeout, ChannelDone<BrokerEpoch> done) override;
  void SendHeartbeat(BrokerHeartbeatRequest heartbeat, absl::Duration timeout,
                     ChannelDone<BrokerHeartbeatResponse> done) override;
  void AlterPartition(AlterPartitionRequest request, absl::Duration timeout,
                      ChannelDone<AlterPartitionResponse> done) override;

  void NextBlock(NodeId broker, BrokerEpoch epoch, absl::Duration timeout, ChannelDone<ProducerIdBlock> done) override;

  void ReportGone(NodeId broker);

 private:
  template <typename Response, typename Serve>
  void Ask(NodeId to, absl::Duration timeout, Done<Response> done, Serve serve);
  template <typename T, typename Decide>
  void AskController(ChannelDone<T> done, Decide decide);

  ClusterStage& stage_;
  ClusterController& controller_;
  OpenCalls& calls_;
  const int self_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_CLUSTER_LINK_H_
