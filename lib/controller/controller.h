// File: controller/controller.h
//
// The active controller of the cluster's metadata: it decides, the quorum makes it so. A pure state
// machine: no threads, no clock, no I/O, and no randomness but what is handed in, so that a test drives
// it through any history and gets the same one twice.
//
// It runs ahead of the commit. A decision is made against the newest image including its own records
// that aren't committed yet (`uncommitted()`), so that two requests in a row can't both create one topic
// or both use the last of something; KRaft does the same (KIP-500). Were each decision to wait for the
// commit of the one before, throughput would be one change per fsync and round trip.
//
// How the node drives it, all on the node's strand:
//
//   1. Leadership, once the own first record is committed and applied (StateMachine::OnLeadership with
//      is_self): Claim(committed image, epoch, now), then Bootstrap(ctx) like any request.
//   2. A request: `auto decision = controller.CreateTopics(request, {now, log_end, wall});`
//        error                -> answer it. Nothing changed, and nothing is to be waited for.
//        records              -> encode them, hand them to the log as a proposal with the expected epoch,
//                                at exactly ctx.next_offset, in one batch. If the log took them:
//                                Replay(records, base offset, epoch, decision.number), and answer when they
//                                are committed. If it refused them: forget the decision and answer with the
//                                log's error; the controller hasn't changed.
//        next                 -> that was a part of a long list. Go on in another turn, with ctx.from = next, and
//                                answer when all is committed.
//        no records           -> answer when everything up to uncommitted()->provenance().end is
//                                committed: the decision may rest on records that aren't (a "topic
//                                exists" told before the topic's commit could turn out untrue).
//      Between a decision and its Replay nothing else may be asked: `next_offset` would no longer be true.
//   3. NextDeadline(): call Tick(ctx) then, and treat its decision as in 2, without anybody to answer. The
//      deadline moves with each call, so ask again after each. If the log refuses a Tick's records, the
//      deadline stays in the past: try again after a pause. It is in the past, too, while a broker's coming or going
//      leaves something to be done at its partitions: then each Tick does a slice, and other events come in between.
//   4. Committed records go to the metadata loader, not here. The controller's own records come back to it
//      in no way; what it replayed is what it decided.
//   5. Leadership lost, a proposal failed with an unknown outcome, or Replay failed: Renounce(). What
//      wasn't committed is gone with the image that held it (invariant I-19); a later Claim starts from
//      the committed image. A failed Replay, and a decision that fails with kCorruption, is a bug: halt.
//
// ctx.next_offset must be the real offset of the first record, because a broker's epoch is the offset of
// its registration (KIP-631).
//
// Not thread-safe: one strand. uncommitted() is an immutable image, which may be read anywhere.
#ifndef QUORATE_CONTROLLER_CONTROLLER_H_
#define QUORATE_CONTROLLER_CONTROLLER_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "controller/admin_requests.h"
#include "controller/config.h"
#include "controller/draft.h"
#include "controller/growth.h"
#include "controller/leader_elections.h"
#include "controller/partition_counts.h"
#include "controller/partition_sweeper.h"
#include "controller/placement_upkeep.h"
#include "controller/requests.h"
#include "controller/sessions.h"
#include "controller/suspicions.h"
#include "controller/unclean_recovery.h"
#include "controller/workers.h"
#include "metadata/records.h"
#include "metadata/slot_set.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::wire {
struct DescribePlacementRequest;
struct DescribePlacementResponse;
}  // namespace quorate::wire

namespace quorate::controller {

struct BootstrapResponse {};

class Controller {
 public:
  // `random` outlives the controller.
  Controller(ControllerConfig config, Random& random);

  // Becomes active in `epoch`, on top of an image that holds everything that was committed before. All
  // brokers get fresh sessions (fault F-B04).
  void Claim(MetadataImagePtr committed, Epoch epoch, Instant now);
  // Inactive from now on. Idempotent.
  void Renounce();
  [[nodiscard]] bool active() const { return uncommitted_ != nullptr; }
  // The image that decisions are made against; null while inactive.
  [[nodiscard]] const MetadataImagePtr& uncommitted() const { return uncommitted_; }

  // The first records of a new cluster, and what a former controller left half done; mostly none. Older metadata are
  // raised to kQuorateVersionMin. If that takes several batches, Tick makes the others, and all requests are refused
  // with NOT_CONTROLLER meanwhile.
  // `recovers`: the log has had no metadata record since a quorum recovery (controller/recovery.h). The controller must
  // then decide nothing else until the log has taken these records.
  // `known_to_voters`: a new cluster begins at no higher quorate.version, or a founder of an older release would halt.
  absl::StatusOr<Decision<BootstrapResponse>> Bootstrap(const RequestContext& ctx, bool recovers = false,
                                                        int16_t known_to_voters = kQuorateVersionMax);

  // While inactive these answer NOT_CONTROLLER.
  absl::StatusOr<Decision<BrokerRegistrationResponse>> RegisterBroker(const BrokerRegistrationRequest& request,
                                                                      const RequestContext& ctx);
  absl::StatusOr<Decision<BrokerHeartbeatResponse>> Heartbeat(const BrokerHeartbeatRequest& request,
                                                              const RequestContext& ctx);
  absl::StatusOr<Decision<UnregisterBrokerResponse>> UnregisterBroker(const UnregisterBrokerRequest& request,
                                                                      const RequestContext& ctx);
  absl::StatusOr<Decision<AlterPartitionResponse>> AlterPartition(const AlterPartitionRequest& request,
                                                                  const RequestContext& ctx);
  absl::StatusOr<Decision<CreateTopicsResponse>> CreateTopics(const CreateTopicsRequest& request,
                                                              const RequestContext& ctx);
  absl::StatusOr<Decision<DeleteTopicsResponse>> DeleteTopics(const DeleteTopicsRequest& request,
                                                              const RequestContext& ctx);
  absl::StatusOr<Decision<AllocateProducerIdsResponse>> AllocateProducerIds(const AllocateProducerIdsRequest& request,
                                                                            const RequestContext& ctx);
  absl::StatusOr<Decision<CreatePartitionsResponse>> CreatePartitions(const CreatePartitionsRequest& request,
                                                                      const RequestContext& ctx);
  absl::StatusOr<Decision<AlterConfigsResponse>> AlterConfigs(const AlterConfigsRequest& request,
                                                              const RequestContext& ctx);
  absl::StatusOr<Decision<ElectLeadersResponse>> ElectLeaders(const ElectLeadersRequest& request,
                                                              const RequestContext& ctx);
  absl::StatusOr<Decision<AlterReassignmentsResponse>> AlterReassignments(const AlterReassignmentsRequest& request,
                                                                          const RequestContext& ctx);
  absl::StatusOr<Decision<UpdateFeaturesResponse>> UpdateFeatures(const UpdateFeaturesRequest& request,
                                                                  const RequestContext& ctx);
  absl::StatusOr<Decision<CreateAclsResponse>> CreateAcls(const CreateAclsRequest& request, const RequestContext& ctx);
  absl::StatusOr<Decision<DeleteAclsResponse>> DeleteAcls(const DeleteAclsRequest& request, const RequestContext& ctx);
  absl::StatusOr<Decision<AlterScramUsersResponse>> AlterScramUsers(const AlterScramUsersRequest& request,
                                                                    const RequestContext& ctx);
  absl::StatusOr<Decision<AlterClientQuotasResponse>> AlterClientQuotas(const AlterClientQuotasRequest& request,
                                                                        const RequestContext& ctx);
  absl::StatusOr<Decision<BrokerGoneResponse>> BrokerGone(const BrokerGoneRequest& request, const RequestContext& ctx);
  absl::StatusOr<Decision<ReportLogsResponse>> ReportLogs(const ReportLogsRequest& request, const RequestContext& ctx);
  absl::StatusOr<Decision<wire::DescribePlacementResponse>> DescribePlacement(
      const wire::DescribePlacementRequest& request, const RequestContext& ctx);
  absl::StatusOr<Decision<wire::ReportRoomResponse>> ReportRoom(const wire::ReportRoomRequest& request,
                                                                const RequestContext& ctx);
  // Decides a request that needs nothing of the controller but its configuration. `decide` adds the records to the
  // draft, and returns the response, of any type. The request fails if it has too many records for one batch.
  using DraftDecision = absl::FunctionRef<absl::StatusOr<std::shared_ptr<void>>(const ControllerConfig&, Draft&)>;
  absl::StatusOr<Decision<std::shared_ptr<void>>> DecideOnDraft(const RequestContext& ctx, bool validate_only,
                                                                DraftDecision decide);

  // A heartbeat of this broker arrived at `when`, and waits for its turn: it lives.
  void Hear(NodeId broker, BrokerEpoch epoch, Instant when);

  // The feature quorate.version, one level up, if everybody knows the next one (controller/admin_decisions.h). To be
  // asked from time to time while MayRaiseVersion.
  absl::StatusOr<Decision<RaiseVersionResponse>> RaiseVersion(const RaiseVersionRequest& request,
                                                              const RequestContext& ctx);
  [[nodiscard]] bool MayRaiseVersion() const;

  // Fences the brokers whose sessions ended, together. Does the next slice of what is left to be done at partitions,
  // and if there is nothing, brings back preferred leaders.
  absl::StatusOr<Decision<TickResponse>> Tick(const RequestContext& ctx);
  // When Tick has something to do, if nothing is heard until then. Infinite while inactive.
  [[nodiscard]] Instant NextDeadline() const;
  // The same, if what is left to be done at partitions can wait.
  [[nodiscard]] Instant NextSessionEnd() const;
  [[nodiscard]] bool has_sweeps() const { return sweeper_.pending() || AwaitsMinVersion(); }

  // The log took `records` of a decision, at `base_offset` in `epoch`. With the decision's number, and all its records,
  // nothing is worked out twice.
  absl::Status Replay(absl::Span<const metadata::Record> records, Offset base_offset, Epoch epoch, uint64_t number = 0);

  // Leaders that were elected from outside the ISR since this object was made: each may have lost
  // acknowledged data (fault F-B06).
  [[nodiscard]] uint64_t unclean_elections() const { return unclean_elections_; }
  // The partitions' states that were read so far to count the placer's loads.
  [[nodiscard]] size_t partition_reads() const { return counts_.reads(); }

 private:
  template <typename Response, typename Decide>
  absl::StatusOr<Decision<Response>> Make(const RequestContext& ctx, Decide decide, NodeId stopping = kNoNode);
  [[nodiscard]] bool AwaitsMinVersion() const {
    return active() && uncommitted_->quorate_version() < kQuorateVersionMin;
  }
  void ReachMinVersion(Draft& draft);
  // `record` took effect.
  void Note(const metadata::Record& record);
  void NoteBroker(NodeId id);
  void NoteCertificates();
  void NoteShutdowns();
  void NoteDefaults();

  // What the last decision would make of the uncommitted image.
  struct Prospect {
    uint64_t number = 0;
    MetadataImagePtr base;
    MetadataImagePtr image;
    size_t records = 0;
  };

  const ControllerConfig config_;
  Random& random_;
  Sessions sessions_;
  SilentWorkers silent_workers_;
  Suspicions suspicions_{config_.leader_balance_interval};
  LeaderBalance balance_;
  LeaderBalance hand_overs_{absl::Seconds(1), LeaderBalance::Goal::kValidCertificate};
  bool has_expired_broker_ = false;  // `hand_overs_` runs only then
  PlacementUpkeep placement_{config_};
  Growth growth_{config_};
  LogReports reports_;
  PartitionCounts counts_;
  PartitionSweeper sweeper_{config_, reports_, &counts_};
  Epoch epoch_;
  MetadataImagePtr uncommitted_;
  Prospect prospect_;
  int16_t first_version_ = kQuorateVersionMin;  // of a new cluster
  metadata::Slot unmarked_ = 0;                 // see RaiseToMinVersion
  uint64_t unclean_elections_ = 0;
  bool defaults_due_ = false;   // min.insync.replicas is to be published, or a partition is to grow
  bool may_shut_down_ = false;  // a broker in controlled shutdown has, or had, partitions to leave
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_CONTROLLER_H_
