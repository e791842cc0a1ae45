#include "metadata/terms_section.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "metadata/digest.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"

namespace quorate::metadata {
namespace {

// The default of kLeaseKey. All nodes must derive the same terms, so it can't change without a new level.
constexpr int32_t kUnsetLeaseMs = 5000;
constexpr size_t kEarlyDeletionsMax = 10'000;
// A log has no TermRecord for the terms that ended below this quorate.version, so its replay must not list them.
constexpr int16_t kFirstLevelWithTerms = 10;

MetadataDigest HashTerm(const TermRecord& term) {
  EntryHash hash(EntryKind::kTerm);
  hash.Add(term.id.partition.topic.value()).Add(term.covered_name);
  for (const int32_t number : {term.id.partition.partition, term.id.epoch, term.holder.value(), term.lease_ms})
    hash.Add(static_cast<uint64_t>(number));
  for (const int64_t number : {term.holder_epoch.value(), term.renewals}) hash.Add(static_cast<uint64_t>(number));
  return hash.Add(static_cast<uint64_t>(term.inherited)).Finish();
}

MetadataDigest HashTokenFloor(int32_t floor) {
  return floor == 0 ? MetadataDigest() : EntryHash(EntryKind::kTokenFloor).Add(static_cast<uint64_t>(floor)).Finish();
}

const TopicState* FindTopicState(const TopicsState& topics, const TopicId& id) {
  const std::optional<Slot> slot = topics.FindTopicSlot(id);
  return slot.has_value() ? &topics.topics[*slot] : nullptr;
}

// A fenced registration may be that of a new process, while the earlier one still runs and holds the lease. An unfenced
// one has led nothing but its own terms, so only that may release.
TermRecord PresentTerm(const ImageState& image, const PartitionState& partition, int32_t lease_ms) {
  TermRecord term{.id = {image.topics().IdOf(partition), partition.leader_epoch()}, .lease_ms = lease_ms};
  const auto* const broker = image.brokers().registrations().Find(partition.leader());
  if (broker != nullptr && !(*broker)->fenced) {
    term.holder = (*broker)->id;
    term.holder_epoch = (*broker)->epoch;
  }
  return term;
}

void ForEachLeasedTopic(const ImageState& image, absl::FunctionRef<void(const TopicState&, int32_t lease_ms)> visit) {
  image.configs().ForEachTopicFrom(TopicId(), [&](const TopicId& id, const ConfigMap& configs) {
    const int32_t lease_ms = LeaseMsIn(configs);
    const TopicState* const topic = lease_ms > 0 ? FindTopicState(image.topics(), id) : nullptr;
    if (topic != nullptr) visit(*topic, lease_ms);
    return true;
  });
}

}  // namespace

int32_t LeaseMsIn(const ConfigMap& topic_configs) {
  if (!HasShards(KindIn(topic_configs))) return 0;
  const auto found = topic_configs.find(kLeaseKey);
  int32_t lease_ms = 0;
  const bool is_set = found != topic_configs.end() && absl::SimpleAtoi(found->second, &lease_ms) && lease_ms >= 0;
  return is_set ? lease_ms : kUnsetLeaseMs;
}

int32_t HighestLeaderEpoch(const TopicsState& topics, const TopicId& topic) {
  const TopicState* const state = FindTopicState(topics, topic);
  int32_t highest = -1;
  for (int32_t p = 0; state != nullptr && p < state->partition_count; ++p)
    highest = std::max(highest, topics.partitions[state->SlotOf(p)].leader_epoch());
  return highest;
}

// ---- Records ----
// A record about an unknown topic or partition is left to the topics section, which refuses it.

absl::Status TermsSection::Apply(const TermRecord& record, const ImageState& /*image*/, Changes* /*changes*/) {
  if (record.removed) return Erase(record.id) ? absl::OkStatus() : Contradiction("an unknown term is removed");
  Put(record);
  return absl::OkStatus();
}

absl::Status TermsSection::Apply(const TokenFloorRecord& record, const ImageState& /*image*/, Changes* /*changes*/) {
  RaiseFloor(record.leader_epoch);
  return absl::OkStatus();
}

absl::Status TermsSection::Apply(const PartitionChangeRecord& record, const ImageState& image, Changes* /*changes*/) {
  if (!is_in_use_ || !record.leader.has_value()) return absl::OkStatus();
  const int32_t lease_ms = LeaseMsIn(image.configs().OfTopic(record.id.topic));
  const TopicState* const topic = lease_ms > 0 ? FindTopicState(image.topics(), record.id.topic) : nullptr;
  if (topic == nullptr || record.id.partition < 0 || record.id.partition >= topic->partition_count)
    return absl::OkStatus();
  const PartitionState& partition = image.topics().partitions[topic->SlotOf(record.id.partition)];
  if (partition.leader() != kNoNode) Put(PresentTerm(image, partition, lease_ms));
  return absl::OkStatus();
}

absl::Status TermsSection::Apply(const NewTermsRecord& record, const ImageState& image, Changes* /*changes*/) {
  if (const TopicState* const topic = FindTopicState(image.topics(), record.topic)) EndAllTerms(image, *topic);
  return absl::OkStatus();
}

absl::Status TermsSection::Apply(const RemoveTopicRecord& record, const ImageState& image, Changes* /*changes*/) {
  const ConfigMap& configs = image.configs().OfTopic(record.id);
  const TopicState* const topic = FindTopicState(image.topics(), record.id);
  if (topic == nullptr || !HasShards(KindIn(configs))) return absl::OkStatus();
  const std::string name(topic->name.view());
  const int32_t floor = std::min(HighestLeaderEpoch(image.topics(), record.id), INT32_MAX - 1) + 1;
  if (is_in_use_) {
    early_.Erase(name);
    RaiseFloor(floor);
    EndAllTerms(image, *topic);
  } else if (early_.size() < kEarlyDeletionsMax) {
    EarlyDeletion& known = early_.Mutable(name);
    known = {std::max(known.token_floor, floor), std::max(known.lease_ms, LeaseMsIn(configs))};
  }
  return absl::OkStatus();
}

// The lost part of the log may have named any owner, and any number of partitions.
absl::Status TermsSection::Apply(const RecoveryRecord& record, const ImageState& image, Changes* /*changes*/) {
  if (!is_in_use_) return absl::OkStatus();
  ForEachLeasedTopic(image, [&](const TopicState& topic, int32_t lease_ms) {
    Put({.id = {{topic.id, -1}, record.leader_epoch},
         .lease_ms = lease_ms,
         .covered_name = std::string(topic.name.view())});
  });
  return absl::OkStatus();
}

// Until now, only each partition's leader has known whether an earlier lease may hold. A snapshot has this record
// before its topics, so loading one adds nothing.
absl::Status TermsSection::Apply(const FeatureLevelRecord& record, const ImageState& image, Changes* /*changes*/) {
  if (record.name != kQuorateVersionFeature) return absl::OkStatus();
  const bool was_in_use = std::exchange(is_in_use_, record.level >= kFirstLevelWithTerms);
  if (was_in_use || !is_in_use_) return absl::OkStatus();
  ForEachLeasedTopic(image, [&](const TopicState& topic, int32_t lease_ms) {
    for (int32_t p = 0; p < topic.partition_count; ++p) {
      TermRecord earlier = PresentTerm(image, image.topics().partitions[topic.SlotOf(p)], lease_ms);
      earlier.inherited = true;
      if (--earlier.id.epoch >= 0) Put(earlier);
    }
  });
  return absl::OkStatus();
}

// The terms that were ending already have the old mapping of keys too. Those of an earlier growth say so already, and
// can be many times as many as the partitions.
void TermsSection::EndAllTerms(const ImageState& image, const TopicState& topic) {
  const std::string name(topic.name.view());
  const auto cover = [&](TermRecord term) {
    term.covered_name = name;
    Put(term);
  };
  std::vector<TermRecord> uncovered;
  ending_.ForEachFrom(TermId{{topic.id, -1}, 0}, [&](const TermId& id, const TermRecord& term) {
    if (id.partition.topic != topic.id) return false;
    if (term.covered_name != name) uncovered.push_back(term);
    return true;
  });
  for (TermRecord& term : uncovered) cover(std::move(term));
  const int32_t lease_ms = LeaseMsIn(image.configs().OfTopic(topic.id));
  for (int32_t p = 0; lease_ms > 0 && p < topic.partition_count; ++p) {
    const PartitionState& partition = image.topics().partitions[topic.SlotOf(p)];
    if (partition.leader() != kNoNode) cover(PresentTerm(image, partition, lease_ms));
  }
}

// ---- Contents ----

void TermsSection::Put(const TermRecord& term) {
  Erase(term.id);
  ending_.Set(term.id, term);
  if (!term.covered_name.empty()) ++covered_.Mutable(term.covered_name);
  AddTo(digest_, HashTerm(term));
}

bool TermsSection::Erase(const TermId& id) {
  const TermRecord* const term = ending_.Find(id);
  if (term == nullptr) return false;
  if (!term->covered_name.empty() && --covered_.Mutable(term->covered_name) == 0) covered_.Erase(term->covered_name);
  TakeFrom(digest_, HashTerm(*term));
  return ending_.Erase(id);
}

void TermsSection::RaiseFloor(int32_t floor) {
  TakeFrom(digest_, HashTokenFloor(token_floor_));
  token_floor_ = std::max(token_floor_, floor);
  AddTo(digest_, HashTokenFloor(token_floor_));
}

bool TermsSection::Blocks(const std::string& name, const PartitionId& id) const {
  bool has_term = false;
  ending_.ForEachFrom(TermId{id, 0}, [&](const TermId& first, const TermRecord& /*term*/) {
    has_term = first.partition == id;
    return false;
  });
  return has_term || Covers(name);
}

bool TermsSection::AwaitsReleaseBy(NodeId broker, BrokerEpoch epoch) const {
  bool found = false;
  ending_.ForEach([&](const TermId& /*id*/, const TermRecord& term) {
    found = term.holder == broker && term.holder_epoch == epoch && !term.inherited;
    return !found;
  });
  return found;
}

MetadataDigest TermsSection::DeriveDigest() const {
  MetadataDigest sum = HashTokenFloor(token_floor_);
  ending_.ForEach([&sum](const TermId& /*id*/, const TermRecord& term) {
    AddTo(sum, HashTerm(term));
    return true;
  });
  return sum;
}

std::optional<Record> TermsSection::Cursor::Next(const ImageState& image) {
  const TermsSection& section = image.terms();
  if (!std::exchange(has_begun_, true) && section.token_floor_ > 0) return TokenFloorRecord{section.token_floor_};
  const TermRecord* next = nullptr;
  section.ending_.ForEachFrom(last_, [&](const TermId& id, const TermRecord& term) {
    if (id != last_) next = &term;
    return next == nullptr;
  });
  if (next == nullptr) return std::nullopt;
  last_ = next->id;
  return *next;
}

}  // namespace quorate::metadata
