#include "controller/workers.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "controller/errors.h"
#include "controller/registry.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

// A recovery raises its leader epoch by at least 2^24, and stays below 2^31. So it skips four million ids, and 600
// million are left for the workers.
constexpr int32_t kRecoveryEpochsPerWorkerId = 4;
constexpr int kSilentWorkerSessions = 2;

}  // namespace

absl::StatusOr<AssignWorkerIdResponse> AssignWorkerId(const AssignWorkerIdRequest& request,
                                                      const ControllerConfig& config, Draft& draft) {
  if (request.cluster != config.cluster_id) {
    return MakeKafkaError(kInconsistentClusterId,
                          absl::StrCat("The worker is of cluster ", request.cluster.ToString(),
                                       ", and this is cluster ", config.cluster_id.ToString(), "."));
  }
  const MetadataImage& image = draft.image();
  const int64_t first =
      metadata::kWorkerIdMin.value() + metadata::LastRecovery(image).leader_epoch / kRecoveryEpochsPerWorkerId;
  for (int64_t number = first + image.state().worker_ids().used(); number < INT32_MAX; ++number) {
    const NodeId id(static_cast<int32_t>(number));
    // An unregistered broker that still has replicas may return.
    if (id == config.self || image.FindBroker(id) != nullptr || image.ReplicaCount(id) > 0) continue;
    draft.Add(metadata::WorkerIdsRecord{static_cast<int32_t>(number - first + 1)});
    return AssignWorkerIdResponse{id};
  }
  return MakeKafkaError(kInvalidRegistration,
                        "The cluster has used up all ids for workers; give the instance an id and a directory.");
}

void SilentWorkers::Note(const BrokerInfo& broker) {
  if (broker.fenced && metadata::IsWorker(broker)) due_ = Instant();
}

void SilentWorkers::OnTime(Instant now, const ControllerConfig& config, const LogReports& reports,
                           const Sessions& sessions, Draft& draft) {
  if (now < due_) return;
  due_ = Instant::Infinite();
  NodeId gone = kNoNode;
  draft.image().ForEachBroker([&](const BrokerInfo& broker) {
    if (!broker.fenced || !metadata::IsWorker(broker)) return true;
    const absl::Duration left =
        kSilentWorkerSessions * config.broker_session_timeout - sessions.SilenceOf(broker.id, now);
    if (left <= absl::ZeroDuration()) gone = broker.id;
    // After a removal the next tick looks again, for other workers, and because the log may refuse the records.
    due_ = std::min(due_, now + std::max(left, absl::ZeroDuration()));
    return gone == kNoNode;
  });
  if (gone != kNoNode) UnregisterBroker({gone}, config, reports, draft).IgnoreError();  // it is registered
}

}  // namespace quorate::controller
