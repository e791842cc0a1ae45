// File: cluster/reports/room_reporter.h
//
// While a topic lacks replicas, tells the active controller how much room this broker has, and how large the growing
// partitions are that it leads (controller/growth.h). The controller keeps reports only in memory, so they are repeated
// with a backoff until no partition is left.
//
// Thread-safe. Measuring blocks on the disks, so the reporter has an executor of its own, from its first use on.
#ifndef QUORATE_CLUSTER_REPORTS_ROOM_REPORTER_H_
#define QUORATE_CLUSTER_REPORTS_ROOM_REPORTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "absl/time/time.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/requests/requests.h"
#include "controller/config.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::node {

struct DiskUse {
  int64_t room = 0;                           // for further replicas
  std::map<PartitionId, int64_t> sizes = {};  // an application's partitions have no entry
};

// The bytes that copies may take. The rest is for the records that producers write meanwhile.
int64_t RoomOn(const http::DiskFacts& disk);

class RoomReporter {
 public:
  // The pointers, and what `measure` uses, must stay valid until Close has returned.
  struct Parts {
    controller::ControllerConfig config;  // of this node
    Clock* clock = nullptr;
    ExecutorFactory* executors = nullptr;
    requests::Requests* requests = nullptr;
    std::function<DiskUse()> measure = {};
  };
  explicit RoomReporter(Parts parts) : parts_(std::move(parts)) {}
  ~RoomReporter() { Close(); }
  RoomReporter(const RoomReporter&) = delete;
  RoomReporter& operator=(const RoomReporter&) = delete;

  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  void SetBrokerEpoch(BrokerEpoch epoch);
  void Stop();
  // Stops, and waits for a measurement that is under way.
  void Close();

 private:
  void LookSoonLocked() QUORATE_REQUIRES(mutex_);
  void ScheduleLocked(absl::Duration delay) QUORATE_REQUIRES(mutex_);
  void Look(uint64_t round);
  // Returns false if no partition grows.
  [[nodiscard]] bool Report(const MetadataImage& image, BrokerEpoch epoch) const;

  const Parts parts_;
  Mutex mutex_;
  MetadataImagePtr image_ QUORATE_GUARDED_BY(mutex_) = MetadataImage::Empty();
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  Backoff backoff_ QUORATE_GUARDED_BY(mutex_){absl::Milliseconds(500), absl::Seconds(8)};
  uint64_t round_ QUORATE_GUARDED_BY(mutex_) = 0;   // only the newest scheduled look counts
  bool is_due_ QUORATE_GUARDED_BY(mutex_) = false;  // a look without a delay is scheduled
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
  std::unique_ptr<Executor> executor_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_REPORTS_ROOM_REPORTER_H_
