// A fake controller that queues AlterPartition requests in its member `open`. The test decides when and how to respond.
#ifndef QUORATE_TESTS_BROKER_SCRIPTED_CONTROLLER_H_
#define QUORATE_TESTS_BROKER_SCRIPTED_CONTROLLER_H_

#include <deque>
#include <utility>

#include "cluster/registration/controller_channel.h"

namespace quorate::broker {

inline absl::Status StatusOfKafkaError(int16_t error) {
  return error == wire::kNone ? absl::OkStatus() : MakeKafkaError(error, "refused by the test");
}

class ScriptedController final : public ControllerChannel {
 public:
  struct Asked {
    AlterPartitionRequest request;
    ChannelDone<AlterPartitionResponse> done;
  };
  void Register(BrokerRegistrationRequest, absl::Duration, ChannelDone<BrokerEpoch> done) override {
    std::move(done)(absl::UnimplementedError("ScriptedController supports only AlterPartition"));
  }
  void SendHeartbeat(BrokerHeartbeatRequest, absl::Duration, ChannelDone<BrokerHeartbeatResponse> done) override {
    std::move(done)(absl::UnimplementedError("ScriptedController supports only AlterPartition"));
  }
  void AlterPartition(AlterPartitionRequest request, absl::Duration,
                      ChannelDone<AlterPartitionResponse> done) override {
    open.push_back({std::move(request), std::move(done)});
  }
  std::deque<Asked> open;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_SCRIPTED_CONTROLLER_H_
