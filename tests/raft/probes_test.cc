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
}

TEST_CASE("A probe that has lost its bytes, or has an unknown mark, is no kind with bytes", "[raft]") {
  const auto kind = [](uint64_t request_id, MessageBody body) {
    Message message;
    message.request_id = request_id;
    message.body = std::move(body);
    return KindOfProbe(message);
  };
  CHECK(kind(kSideRequestId, VoteRequest{}) == ProbeKind::kNone);
  // Release 0.3 drops the bytes of a repair, and answers as it does to any probe.
  CHECK(kind(kRepairRequestIdBit | 2, ProbeRequest{}) == ProbeKind::kEndpointCheck);
  CHECK(kind(kRepairRequestIdBit | 2, ProbeResponse{}) == ProbeKind::kRepair);
  // A core's first request has the id of a host's link.
  CHECK(kind(kHostLinkRequestId, ProbeRequest{}) == ProbeKind::kEndpointCheck);
  CHECK(kind(kHostLinkRequestId, ProbeResponse{}) == ProbeKind::kCoreAnswer);
  CHECK(kind(2, ProbeRequestWith(Bytes::FromString("later"))) == ProbeKind::kUnknown);
  CHECK(kind(2, ProbeResponseWith(Bytes::FromString("later"))) == ProbeKind::kUnknown);
}

}  // namespace
}  // namespace quorate::raft
