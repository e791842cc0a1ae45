// Tests a follower whose fetches queue behind a large request of its own (M-60).
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "quorum/quorum_cluster.h"
#include "support/catch.h"

namespace quorate::quorum {
namespace {

// Holds the requests of one node back.
class NarrowUplink final : public Transport {
 public:
  struct End {
    TransportIdentity identity;
    PeerHandler* handler = nullptr;
    bool is_occupied = false;
    std::vector<Task> waiting;
  };

  NarrowUplink(std::unique_ptr<Transport> inner, std::map<int, End>* ends) : inner_(std::move(inner)), ends_(ends) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    own_ = &(*ends_)[identity.self.id.value()];
    own_->identity = identity;
    own_->handler = handler;
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    if (!own_->is_occupied || message.IsResponse()) return inner_->Send(std::move(message));
    own_->waiting.emplace_back([this, message] { inner_->Send(message); });
  }
  void Stop() override { inner_->Stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
  std::map<int, End>* const ends_;
  End* own_ = nullptr;
};

TEST_CASE("M-60: a follower's large request costs no election, unless it only trickles", "[quorum]") {
  const size_t bytes_per_part = GENERATE(1000u, 1u);
  std::map<int, NarrowUplink::End> ends;
  QuorumCluster cluster(2);
  cluster.wrap_transport = [&](std::unique_ptr<Transport> inner) {
    return std::make_unique<NarrowUplink>(std::move(inner), &ends);
  };
  cluster.StartAll();
  const int leader = cluster.AwaitLeader();
  REQUIRE(cluster.Propose(leader, {"1"}).ok());
  NarrowUplink::End& sender = ends[3 - leader];
  sender.is_occupied = true;
  bool is_undisturbed = true;
  for (int part = 0; part < 600; ++part) {
    ends[leader].handler->OnPeerMessagePart(
        {sender.identity.self.id, sender.identity.incarnation, /*is_response=*/false, bytes_per_part});
    cluster.executor().RunFor(absl::Milliseconds(10));
    for (const int id : {1, 2}) is_undisturbed &= cluster.At(id).node->Describe().leader == NodeId(leader);
  }
  CHECK(is_undisturbed == (bytes_per_part > 1));
  sender.is_occupied = false;
  for (Task& send : sender.waiting) std::move(send)();
  CHECK(cluster.Propose(cluster.AwaitLeader(), {"1"}).ok());
}

}  // namespace
}  // namespace quorate::quorum
