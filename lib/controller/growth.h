// File: controller/growth.h
//
// Adds replicas to the topics that grow with the cluster (factor.h), a few partitions at a time, and only on brokers
// with room for them. Each addition is an ordinary reassignment.
//
// While a topic lacks replicas, the brokers report their room, and the sizes of some such partitions that they lead
// (cluster/reports/room_reporter.h). The controller looks only at those, so it never scans all topics. Internal topics
// don't wait for reports, because they must also grow below kQuorateVersionSafeDefaults, where there are none. Reports
// aren't stored in the metadata log; a new controller gets them again.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_GROWTH_H_
#define QUORATE_CONTROLLER_GROWTH_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "quorate/metadata.h"

namespace quorate::wire {
struct ReportRoomRequest;
struct ReportRoomResponse;
}  // namespace quorate::wire

namespace quorate::controller {

inline constexpr size_t kGrowingPartitionsMax = 5;  // in the whole cluster
inline constexpr size_t kReportedSizesMax = 500;    // in one ReportRoom request

class Growth {
 public:
  explicit Growth(const ControllerConfig& config) : config_(config) {}

  void Clear();
  absl::Status TakeReport(const wire::ReportRoomRequest& request, const MetadataImage& image);

  // Call it after the image has changed. Returns whether Advance would add a record.
  bool IsDue(const MetadataImage& image);
  // The draft must be settled.
  void Advance(Draft& draft);

 private:
  struct Sized {
    PartitionId id;
    int64_t bytes = 0;
  };
  struct Report {
    BrokerEpoch epoch = kNoBrokerEpoch;
    int64_t room = 0;
    std::vector<Sized> led = {};
    // Copies to this broker that its `room` may not show yet.
    std::vector<Sized> begun = {};
  };
  struct Step {
    Sized partition;
    ReplicaList added = {};
  };
  using Rooms = std::map<NodeId, int64_t>;  // of the brokers that have reported

  [[nodiscard]] std::vector<Step> Plan(const MetadataImage& image) const;
  [[nodiscard]] std::vector<Sized> Candidates(const MetadataImage& image) const;
  [[nodiscard]] Rooms RoomsLeft(const MetadataImage& image) const;
  [[nodiscard]] static ReplicaList ChooseAdded(const MetadataImage& image, const Sized& partition, ReplicaList replicas,
                                               size_t wanted, Rooms* rooms);

  const ControllerConfig& config_;
  std::map<NodeId, Report> reports_;
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_GROWTH_H_
