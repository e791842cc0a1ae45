#include "raft/probes.h"

#include "raft/running_change.h"
#include "support/catch.h"

namespace quorate::raft {
namespace {

TEST_CASE("Each kind of probe is sent as release 0.4 sends it, and is recognised", "[raft]") {
  const ReplicaKey peer{NodeId(2), DirectoryId(Uuid(2, 2))};
  const IncarnationId own_process(Uuid(9, 1));
  const IncarnationId peers_process(Uuid(9, 2));
  Outbox outbox({ClusterId(Uuid(7, 7)), {NodeId(1), DirectoryId(Uuid(1, 1))}, own_process});
  const auto check = [&]<typename T>(const T& probe, Standing sender, ReplicaKey to, IncarnationId process,
                                     Epoch epoch) {
    outbox.StampWith([sender] { return sender; });
    SendProbe(outbox, probe);
    const Message message = outbox.Take().at(0);
    CHECK(message.to == to);
    CHECK(message.request_incarnation == process);
    CHECK(std::get<ProbeRequest>(message.body).epoch == epoch);
    CHECK(ProbeAs<T>(message).has_value());
  };
  check(EndpointCheck{outbox.NewRequestId()}, {.bound = true}, {kProbePeer}, own_process, Epoch(0));
  check(FoundingQuestion{peer.id, outbox.NewRequestId()}, {.blank = true}, {peer.id}, own_process, Epoch(0));
  check(FounderNotice{peer, peers_process}, {.blank = true}, peer, peers_process, Epoch(0));
  check(HistoryCheck{peer.id}, {.bound = true, .blank = true}, {peer.id}, own_process, Epoch(0));
  check(EpochNotice{peer, Epoch(4)}, {.bound = true}, peer, own_process, Epoch(4));

  Message message;
  CHECK_FALSE(ProbeIn(message).has_value());
  message.body = BodyOf(RepairProbe{Bytes::FromString("range")});
  CHECK(ProbeAs<RepairProbe>(message).value().request.view() == "range");
}

}  // namespace
}  // namespace quorate::raft
