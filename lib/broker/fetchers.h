// File: broker/fetchers.h
//
// The followers' side of replication: for each leader one session of Fetch requests, for all partitions of this node
// that follow it. Replicas decide where to fetch from and what to take of an answer (partition/replica.h); this brings
// the one to the leader and the other back.
//
//   auto fetchers = Fetchers::Make(context, channel);
//   context->on_fetch = …                    // OnChange
//   fetchers->SetBrokerEpoch(epoch);         // nothing is fetched before the first registration of this life
//
// The leader keeps a request waiting until it has something. What an answer brings is written to the disk before the
// next request goes, because its fetch offsets acknowledge; all partitions of an answer share the journal's flush. A
// partition that begins to follow while a request waits doesn't wait with it: the next request names it and takes the
// other one's place (fetch_session.h).
//
// A request costs what changed since the last one. Answers are bounded in bytes, and while the journal has no room
// nothing is asked. An error of one partition pauses that one alone, for 2 ms at first, then twice as long each time,
// up to replica.fetch.backoff.ms (K-R36): after an election the others often need but a moment to know. A leader that
// can't be reached is asked again in the same rhythm, and at once when the metadata name it as the leader of something
// new.
//
// Thread-safe. Hosts and the channel are called without a lock held.
#ifndef QUORATE_BROKER_FETCHERS_H_
#define QUORATE_BROKER_FETCHERS_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "absl/container/btree_map.h"
#include "broker/fetch_session.h"
#include "broker/replica_channel.h"
#include "broker/replicas_host.h"
#include "quorate/environment.h"

namespace quorate::broker {

class Fetchers : public std::enable_shared_from_this<Fetchers> {
 public:
  using Position = partition::FetchPosition;

  // `channel` outlives the answers to its calls.
  static std::shared_ptr<Fetchers> Make(std::shared_ptr<HostContext> context, ReplicaChannel* channel);

  // The replica may have something new to ask its leader. On the host's strand.
  void OnChange(const std::shared_ptr<PartitionHost>& host, const partition::Replica& replica);
  // Our registration. kNoBrokerEpoch changes nothing: a broker that leaves goes on following.
  void SetBrokerEpoch(BrokerEpoch epoch);
  // Sends nothing more, and drops what is answered.
  void Stop();

 private:
  // A partition that follows.
  struct Follower {
    std::shared_ptr<PartitionHost> host;
    NodeId leader = kNoNode;
    bool writing = false;  // what the leader sent is on its way to the disk
    int32_t leader_epoch = -1;
    Offset answered_from = kNoOffset;  // the fetch offset of the last response
    int errors = 0;                    // responses in a row that left the replica at that offset
    Instant paused_until;
  };
  struct Leader {
    FetchSession session;
    int in_flight = 0;
    int writing = 0;       // followers that are
    bool sending = false;  // somebody is calling the channel
    Instant last_sent;
    Instant not_before;  // after failures
    int failures = 0;    // in a row
    Instant timer_at = Instant::Infinite();
    absl::btree_map<PartitionId, Position> lost;  // their replicas ask where the leader's log begins and ends
    bool asking_offsets = false;
  };
  // What an answer says of one partition.
  struct Delivery {
    std::shared_ptr<PartitionHost> host;
    Position asked;
    const wire::FetchResponse::PartitionData* data = nullptr;
    absl::Duration pause;  // if it is an error
  };

  Fetchers(std::shared_ptr<HostContext> context, ReplicaChannel* channel)
      : context_(std::move(context)), channel_(channel) {}

  // ---- With mutex_ held ----
  Leader& LeaderOf(NodeId id);
  void Update(Follower& follower, const PartitionId& id, const partition::Replica& replica);
  void Leave(Follower& follower, const PartitionId& id);
  void SetWriting(Follower& follower, bool writing);
  void ResumeAt(Instant when, const std::shared_ptr<PartitionHost>& host);
  // When the next request may go: never, as long as there is no reason for one.
  [[nodiscard]] Instant NextRequestAt(const Leader& leader) const;
  void ArmTimer(NodeId id, Leader& leader, Instant when);
  void WaitForRoom();
  // Who is to hear what.
  std::vector<Delivery> Sort(NodeId id, Leader& leader, uint64_t number, const wire::FetchResponse& response);

  // ---- Without ----
  void SendDue(NodeId id);
  void OnAnswer(NodeId id, uint64_t number, absl::StatusOr<Received<wire::FetchResponse>> answer);
  void Deliver(Delivery delivery);
  void AskOffsets(NodeId id);

  const std::shared_ptr<HostContext> context_;
  ReplicaChannel* const channel_;

  std::mutex mutex_;  // guards what follows
  absl::btree_map<PartitionId, Follower> followers_;
  absl::btree_map<NodeId, std::unique_ptr<Leader>> leaders_;
  BrokerEpoch epoch_ = kNoBrokerEpoch;
  bool waiting_for_room_ = false;
  bool stopped_ = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_FETCHERS_H_
