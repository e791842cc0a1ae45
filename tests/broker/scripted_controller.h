// A controller that keeps the ISR changes that it is asked for, for the test to answer.
#ifndef QUORATE_TESTS_BROKER_SCRIPTED_CONTROLLER_H_
#define QUORATE_TESTS_BROKER_SCRIPTED_CONTROLLER_H_

#include <deque>
#include <utility>

#include "broker/lifecycle/controller_channel.h"

namespace quorate::broker {

class ScriptedController final : public ControllerChannel {
 public:
  struct Asked {
    IsrChangeRequest request;
    ChannelDone<IsrChangeReply> done;
  };
  void Register(Registration, absl::Duration, ChannelDone<BrokerEpoch> done) override {
    std::move(done)(absl::UnimplementedError("not part of this"));
  }
  void SendHeartbeat(Heartbeat, absl::Duration, ChannelDone<HeartbeatReply> done) override {
    std::move(done)(absl::UnimplementedError("not part of this"));
  }
  void AlterPartition(IsrChangeRequest request, absl::Duration, ChannelDone<IsrChangeReply> done) override {
    open.push_back({std::move(request), std::move(done)});
  }
  std::deque<Asked> open;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_SCRIPTED_CONTROLLER_H_
