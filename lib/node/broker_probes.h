// File: node/broker_probes.h
//
// Finds brokers that don't respond, and reports them to the active controller for as long as that lasts
// (docs/internals/failure-detection.md). A probe is a ListOffsets request without partitions: it needs no disk and no
// partition, and works over any channel.
//
// A broker whose own disk hangs neither responds to probes in time nor sends any, so the others report it as silent.
//
// Each broker probes the next few active brokers by id, so the idle cost grows neither with the cluster nor with the
// partitions. At most one probe and one report are in flight for each of them.
//
// Thread-safe. Checks run on the executor; responses only update the state.
#ifndef QUORATE_NODE_BROKER_PROBES_H_
#define QUORATE_NODE_BROKER_PROBES_H_

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "absl/time/time.h"
#include "broker/broker_context.h"
#include "broker/replication/replica_channel.h"
#include "partition/adaptive_timeout.h"
#include "quorate/environment.h"
#include "quorate/log_sink.h"
#include "quorate/metadata.h"
#include "quorate/node.h"
#include "requests/requests.h"

namespace quorate::node {

// quorate.broker.silence.min.ms and quorate.broker.silence.max.ms.
partition::SilenceBounds SilenceBoundsOf(const NodeOptions& options);

class BrokerProbes : public std::enable_shared_from_this<BrokerProbes> {
 public:
  // Pointers outlive the executor's last task; the clock also outlives the last response.
  struct Parts {
    NodeId self = kNoNode;
    partition::SilenceBounds bounds;
    absl::Duration lag_time_max;  // replica.lag.time.max.ms
    Clock* clock = nullptr;
    Executor* executor = nullptr;
    broker::ReplicaChannel* channel = nullptr;
    requests::Requests* requests = nullptr;
    std::shared_ptr<broker::PeerContact> contact;
    std::shared_ptr<LogSink> log_sink;
    std::function<absl::Duration()> write_age;  // of the oldest write to the journal or the metadata log
  };
  explicit BrokerProbes(Parts parts);

  // Probes run while there is a registration; kNoBrokerEpoch pauses them.
  void SetBrokerEpoch(BrokerEpoch epoch);
  void Stop();

 private:
  struct Target {
    BrokerEpoch epoch = kNoBrokerEpoch;
    absl::Duration silence;  // since the last timely response, counted in checks
    partition::AdaptiveTimeout timeout;
    bool probing = false;
    bool reporting = false;
    bool suspected = false;
    Instant log_again_at;
  };

  [[nodiscard]] std::vector<const BrokerInfo*> ChooseTargets(const MetadataImage& image) const;
  [[nodiscard]] bool IsLeftToLagTimeout(NodeId broker, Instant now) const;
  bool CheckOwnDisk(bool has_witnesses);  // false: it hangs
  void ScheduleCheck(Instant now);        // with mutex_ held
  void Check(Instant due);
  void SendProbe(const BrokerInfo& broker);
  void OnProbed(NodeId broker, Instant sent_at, bool responded);
  void SendReport(const BrokerInfo& broker, BrokerEpoch own_epoch);

  const Parts parts_;

  std::mutex mutex_;  // guards what follows
  BrokerEpoch epoch_ = kNoBrokerEpoch;
  bool scheduled_ = false;
  bool stopped_ = false;
  int lonely_checks_ = 0;  // in a row: all targets were silent, and the controller responded to no report
  partition::AdaptiveTimeout own_timeout_;  // follows this node's own pauses
  std::map<NodeId, Target> targets_;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_BROKER_PROBES_H_
