// File: cluster/data_plane/term_keeper.h
//
// Brings the ending terms of the metadata (metadata/terms_section.h) to their end. It *renews* this node's own while
// the application drains, and *releases* them afterwards. It lets any term *expire* that it has seen unrenewed for a
// lease.
//
// It is level-triggered, and has one request in flight. Each action may be lost, late or repeated.
//
// Runs on the table's thread.
#ifndef QUORATE_CLUSTER_DATA_PLANE_TERM_KEEPER_H_
#define QUORATE_CLUSTER_DATA_PLANE_TERM_KEEPER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "cluster/data_plane/hosted_shard.h"
#include "cluster/requests/requests.h"
#include "metadata/records.h"
#include "wire/messages/quorate.h"

namespace quorate::requests {
template <>
struct ResponseTypeOf<wire::SettleTermsRequest> : Is<wire::SettleTermsResponse> {};
}  // namespace quorate::requests

namespace quorate::shards {

class TermKeeper : public std::enable_shared_from_this<TermKeeper> {
 public:
  // What the application does with a term that this node holds.
  struct Use {
    Instant free_at = Instant::Infinite();            // from then on it doesn't rely on the lease
    std::shared_ptr<HostedShard> draining = nullptr;  // set while the lease is to be renewed
  };
  using FindUse = std::function<Use(const metadata::TermRecord&)>;
  using IsReliedOn = std::function<bool(const metadata::TermId&)>;  // for GuardRelease
  // Where terms may be able to begin now.
  struct Freed {
    std::vector<PartitionId> partitions;
    std::set<TopicId> topics;
  };

  TermKeeper(std::shared_ptr<ShardContext> context, requests::Requests* requests, FindUse find_use,
             IsReliedOn is_relied_on)
      : context_(std::move(context)),
        requests_(requests),
        find_use_(std::move(find_use)),
        is_relied_on_(std::move(is_relied_on)) {}

  // `epoch` is that of this process's registration in `image`. With kNoBrokerEpoch, the keeper rests.
  Freed OnImage(MetadataImagePtr image, BrokerEpoch epoch);
  // The use of a term may have changed.
  void Wake() { LookAt(Instant()); }

 private:
  struct Watched {
    metadata::TermRecord term = {};
    Instant held_until = {};  // for GuardExpiry
    Instant expires_at = {};
    Instant quiet_until = {};  // the controller has answered, and the metadata will follow
  };
  struct Step {
    metadata::TermId id = {};
    int8_t action = wire::kExpireTerm;
    Instant due = {};
    std::shared_ptr<HostedShard> renewed = nullptr;
  };

  [[nodiscard]] Instant ExpiryOf(const metadata::TermRecord& term) const;
  [[nodiscard]] Step NextStep(const Watched& watched) const;
  void LookAt(Instant when);
  void Look();
  void Send(std::vector<Step> steps);
  void OnAnswer(const std::vector<Step>& steps, Moment sent, const absl::StatusOr<wire::SettleTermsResponse>& answer);

  const std::shared_ptr<ShardContext> context_;
  requests::Requests* const requests_;
  const FindUse find_use_;
  const IsReliedOn is_relied_on_;
  MetadataImagePtr image_ = MetadataImage::Empty();
  BrokerEpoch epoch_ = kNoBrokerEpoch;
  std::map<metadata::TermId, Watched> terms_;
  Executor::TimerId timer_ = Executor::kNoTimer;
  Instant timer_at_ = Instant::Infinite();
  bool is_in_flight_ = false;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_TERM_KEEPER_H_
