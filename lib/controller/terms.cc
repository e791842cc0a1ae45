#include "controller/terms.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "controller/bounds.h"
#include "controller/registry.h"
#include "metadata/image_state.h"
#include "quorate/kafka_errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

constexpr size_t kEndingTermsBeforeGrowthMax = 10'000;

// The history that a quorum recovery has lost may have had any topic, with epochs below the recovery's.
int32_t EpochAboveLostHistory(const MetadataImage& image) {
  const int32_t recovery_epoch = metadata::LastRecovery(image).leader_epoch;
  return recovery_epoch > 0 ? recovery_epoch + 1 : 0;
}

}  // namespace

absl::StatusOr<wire::SettleTermsResponse> SettleTerms(const wire::SettleTermsRequest& request,
                                                      const ControllerConfig& /*config*/, Draft& draft) {
  const NodeId sender(request.broker_id);
  const BrokerEpoch epoch(request.broker_epoch);
  if (absl::Status stale = RequireBrokerEpoch(draft.image(), sender, epoch); !stale.ok()) return stale;
  if (request.terms.size() > limits::kRecordsPerOperationMax) return TooManyRecords();
  wire::SettleTermsResponse response;
  std::set<metadata::TermId> seen;
  for (size_t i = 0; i < request.terms.size(); ++i) {
    const wire::SettleTermsRequest::Term& asked = request.terms[i];
    const metadata::TermId id{{TopicId(asked.topic_id), asked.partition}, asked.epoch};
    const metadata::TermRecord* const term = draft.image().state().terms().ending().Find(id);
    if (term == nullptr || !seen.insert(id).second) continue;
    const bool holds = term->holder == sender && term->holder_epoch == epoch;
    const bool has_expired = asked.action == wire::kExpireTerm && asked.renewals == term->renewals;
    if (has_expired || (holds && asked.action == wire::kReleaseTerm)) {
      draft.Add(metadata::TermRecord{.id = id, .removed = true});
    } else if (holds && asked.action == wire::kRenewTerm) {
      metadata::TermRecord renewed = *term;
      ++renewed.renewals;
      draft.Add(std::move(renewed));
    } else {
      continue;
    }
    response.applied.push_back(static_cast<int32_t>(i));
  }
  return response;
}

absl::Status CheckTermsAllowGrowth(const MetadataImage& image, const std::string& name) {
  const metadata::TermsSection& terms = image.state().terms();
  if (terms.ending().size() <= kEndingTermsBeforeGrowthMax || !terms.Covers(name)) return absl::OkStatus();
  return MakeError({.reason = Reason::kChangePending,
                    .outcome = Outcome::kNotApplied,
                    .kafka_error = kafka_errors::kRequestTimedOut},
                   absl::StrCat("the topic ", name,
                                " can't grow until its former owners have released their partitions: try again"));
}

int32_t EndTermsForGrowth(const TopicInfo& topic, Draft& draft) {
  const int32_t highest = metadata::HighestLeaderEpoch(draft.image().state().topics(), topic.id);
  const int32_t epoch = std::max(highest + 2, EpochAboveLostHistory(draft.image()));  // every partition skips an epoch
  draft.Add(metadata::NewTermsRecord{topic.id, epoch});
  return epoch;
}

int32_t BeginTermsOfTopic(const TopicId& id, const std::string& name, Draft& draft) {
  const metadata::TermsSection& terms = draft.image().state().terms();
  const int32_t epoch = std::max(terms.token_floor(), EpochAboveLostHistory(draft.image()));
  const metadata::TermsSection::EarlyDeletion* const deleted = terms.FindEarlyDeletion(name);
  if (deleted == nullptr) return epoch;
  if (deleted->lease_ms > 0)
    draft.Add(metadata::TermRecord{.id = {{id, -1}, 0}, .lease_ms = deleted->lease_ms, .covered_name = name});
  return std::max(epoch, deleted->token_floor);
}

}  // namespace quorate::controller
