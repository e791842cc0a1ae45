#include "controller/leader_balance.h"

#include <cstddef>

#include "controller/election.h"
#include "controller/partition_change.h"
#include "metadata/image_state.h"
#include "quorate/metadata.h"

namespace quorate::controller {
namespace {

// Limits of one slice. A topic is scanned as a whole unless it needs more elections than that.
constexpr size_t kElectionsMax = 500;
constexpr size_t kLookedAtMax = 10'000;

// Checks the packed state in place, because hardly any partition needs an election.
bool MayLead(const MetadataImage& image, const metadata::PartitionState& partition) {
  const NodeId preferred = partition.replica(0);
  return partition.leader() != preferred && partition.in_isr(0) && IsActive(image, preferred);
}

}  // namespace

void LeaderBalance::Begin(Instant now) {
  due_ = interval_ == absl::InfiniteDuration() ? Instant::Infinite() : now + interval_;
  changed_ = true;
  at_.reset();
}

void LeaderBalance::OnTime(Instant now, const Suspicions& suspicions, Draft& draft) {
  if (now < due_) return;
  if (!at_.has_value()) {
    due_ = now + interval_;
    if (!changed_) return;
    changed_ = false;
    at_.emplace();
  }
  const MetadataImage& image = draft.image();
  const metadata::TopicsState& topics = image.state().topics();
  const auto is_active = [&image](NodeId replica) { return IsActive(image, replica); };
  const size_t before = draft.size();
  size_t seen = 0;
  std::optional<std::string> next;
  image.ForEachTopicFrom(*at_, [&](const TopicInfo& topic) {
    if (seen >= kLookedAtMax || draft.size() - before >= kElectionsMax) {
      next = std::string(topic.name);
      return false;
    }
    const metadata::TopicState& state = topics.topics[*topics.FindTopicSlot(topic.id)];
    seen += static_cast<size_t>(state.partition_count);
    for (int32_t p = 0; p < state.partition_count; ++p) {
      const metadata::PartitionState& partition = topics.partitions[state.SlotOf(p)];
      if (!MayLead(image, partition)) continue;
      const BrokerInfo& preferred = *image.FindBroker(partition.replica(0));
      if (suspicions.IsPenalized(preferred, now) || suspicions.IsSuspect(preferred, now)) {
        changed_ = true;  // a later pass moves it
        continue;
      }
      if (draft.size() - before >= kElectionsMax) {
        next = std::string(topic.name);
        return false;
      }
      const PartitionInfo current = partition.Unpack();
      auto record = BuildPartitionChange({topic.id, p}, current, {current.isr, ElectionMode::kPreferred, {}}, is_active,
                                         RulesOf(image, topic.id));
      if (record.has_value()) draft.Add(*std::move(record));
    }
    return true;
  });
  // Schedule another pass, in case the log doesn't accept these records.
  if (draft.size() > before) changed_ = true;
  at_ = std::move(next);
  due_ = at_.has_value() ? now : now + interval_;
}

}  // namespace quorate::controller
