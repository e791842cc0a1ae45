#include "cluster/data_plane/guards.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "metadata/image_state.h"

namespace quorate::shards {
namespace {

bool IsRegisteredIn(const MetadataImage& image, NodeId self, BrokerEpoch epoch) {
  const BrokerInfo* const own = image.FindBroker(self);
  return own != nullptr && own->epoch == epoch;
}

std::string GuardedText(const PartitionId& id) {
  return absl::StrCat("topic=", id.topic.ToString(), " partition=", id.partition);
}

}  // namespace

bool GuardAcquisition(ShardContext& context, const MetadataImage& image, BrokerEpoch epoch, const PartitionId& id,
                      int32_t token) {
  const broker::InvariantWatch watch(&context, "shards");
  const metadata::PartitionState* const state = image.state().topics().FindState(id);
  const bool is_named = state != nullptr && state->leader() == context.options.self && state->leader_epoch() == token;
  return QUORATE_INVARIANT(IsRegisteredIn(image, context.options.self, epoch), GuardedText(id)) &&
         QUORATE_INVARIANT(is_named, GuardedText(id), " token=", token) &&
         QUORATE_INVARIANT(!image.state().terms().Blocks(std::string(image.FindTopic(id.topic)->name), id),
                           GuardedText(id), " token=", token);
}

bool GuardRemoval(ShardContext& context, const MetadataImage& image, BrokerEpoch epoch, const PartitionId& id) {
  const broker::InvariantWatch watch(&context, "shards");
  const metadata::PartitionState* const state = image.state().topics().FindState(id);
  const bool is_assigned =
      state != nullptr && state->HasReplica(context.options.self) && image.KindOf(id.topic) == TopicKind::kReplicated;
  return QUORATE_INVARIANT(IsRegisteredIn(image, context.options.self, epoch) && !image.has_unconfirmed_recovery(),
                           GuardedText(id)) &&
         QUORATE_INVARIANT(!is_assigned, GuardedText(id));
}

// An inherited term stands for other nodes' leases, which only the time ends.
bool GuardRelease(ShardContext& context, const metadata::TermRecord& term, bool is_relied_on) {
  const broker::InvariantWatch watch(&context, "shards");
  return QUORATE_INVARIANT(term.inherited || !is_relied_on, GuardedText(term.id.partition), " token=", term.id.epoch);
}

bool GuardExpiry(ShardContext& context, const metadata::TermRecord& term, Instant held_until) {
  const broker::InvariantWatch watch(&context, "shards");
  return QUORATE_INVARIANT(context.clock->Now() >= held_until, GuardedText(term.id.partition),
                           " token=", term.id.epoch);
}

}  // namespace quorate::shards
