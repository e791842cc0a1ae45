// File: metadata/log_doubt.h
//
// How far a restarted broker trusts its logs. The broker registers its worst doubt, and reports each log's own doubt
// (broker/replicas/log_doubts.h). The controller decides what follows (controller/unclean_recovery.h).
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_LOG_DOUBT_H_
#define QUORATE_METADATA_LOG_DOUBT_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "metadata/hosting.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// A greater value is a worse doubt. Requests and records carry the numbers.
enum class LogDoubt : uint8_t {
  kNone = 0,
  kCrashed = 1,  // the log looks whole, but the disk may have forgotten its last writes
  kTorn = 2,     // the directory's last write was incomplete, and was probably never acknowledged
  kLost = 3,     // the directory is blank, outdated or missing, or has lost a synced write
};

// A registration carries the doubt as a supported feature that is never finalized. A new field wouldn't do: a starting
// broker doesn't know the controller's release, and requests are parsed strictly.
inline constexpr absl::string_view kLogDoubtFeature = "quorate.log.doubt";

inline FeatureRange FeatureOf(LogDoubt doubt) {
  return {std::string(kLogDoubtFeature), 0, static_cast<int16_t>(doubt)};
}

inline LogDoubt DoubtIn(const std::vector<FeatureRange>& features) {
  for (const FeatureRange& feature : features) {
    if (feature.name == kLogDoubtFeature)
      return static_cast<LogDoubt>(std::min(feature.max, static_cast<int16_t>(LogDoubt::kLost)));
  }
  return LogDoubt::kNone;
}

// The worst doubt with which the broker's process started.
inline LogDoubt DoubtOf(const BrokerInfo& broker) { return DoubtIn(broker.features); }

// An application's log carries no proof. After every start, it may lack any part of its end.
inline constexpr LogDoubt kDoubtOfApplications = LogDoubt::kTorn;

// Whether any log of the broker's process has been in doubt.
inline bool HasDoubts(const BrokerInfo& broker) {
  return DoubtOf(broker) != LogDoubt::kNone || CanHost(broker, TopicKind::kReplicated);
}

// Whether the replica has a claim to lead: a place in the ISR, or among the eligible leader replicas.
inline bool HasClaim(const PartitionInfo& partition, NodeId replica) {
  return partition.InIsr(replica) ||
         std::find(partition.elr.begin(), partition.elr.end(), replica) != partition.elr.end();
}

// Whether this doubt keeps a replica from using its claim. A replica in the ISR of a leader is beyond doubt, because a
// restarted broker leaves such ISRs before it is unfenced.
inline bool SuspendsClaim(LogDoubt doubt, const PartitionInfo& partition, NodeId replica) {
  if (partition.leader != kNoNode) return doubt > LogDoubt::kCrashed && !partition.InIsr(replica);
  return doubt > LogDoubt::kCrashed || (doubt == LogDoubt::kCrashed && partition.isr.size() > 1);
}

// Whether the replica has a claim that only a report of its log can confirm.
inline bool MustReportLog(const MetadataImage& image, TopicKind kind, const PartitionInfo& partition, NodeId replica) {
  if (!SuspendsClaim(LogDoubt::kLost, partition, replica) || !HasClaim(partition, replica)) return false;
  const BrokerInfo* broker = image.FindBroker(replica);
  if (broker == nullptr) return false;
  return SuspendsClaim(kind == TopicKind::kRecords ? DoubtOf(*broker) : kDoubtOfApplications, partition, replica);
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_LOG_DOUBT_H_
