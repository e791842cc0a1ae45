#include "cluster/health/monitor/single_copies.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/problem_kinds.h"
#include "controller/factor.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/placement_section.h"

namespace quorate::node {
namespace {

constexpr size_t kNamedTopicsMax = 10;

// Replicas that are still being copied count too.
size_t FewestCopies(const metadata::TopicsState& state, const metadata::TopicState& topic) {
  size_t fewest = SIZE_MAX;
  for (int32_t index = 0; index < topic.partition_count; ++index)
    fewest = std::min(fewest, state.partitions[topic.SlotOf(index)].replica_count());
  return fewest;
}

// Whether a partition has only one copy, because none of its new replicas has caught up.
bool AwaitsSecondCopy(const metadata::TopicsState& state, const TopicId& topic) {
  bool awaits = false;
  state.ForEachState(topic, [&awaits](const metadata::PartitionState& packed) {
    if (awaits || !packed.is_reassigning()) return;
    const PartitionInfo partition = packed.Unpack();
    awaits = partition.isr.size() < 2 && partition.replicas.size() == partition.adding_replicas.size() + 1;
  });
  return awaits;
}

// One for each broker that can have a replica, up to three.
size_t PossibleCopies(const MetadataImage& image, TopicKind kind, absl::string_view topic) {
  size_t hosts = 0;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (metadata::CanHost(broker, kind, topic)) ++hosts;
    return hosts < 3;
  });
  return hosts;
}

std::string TopicsThatHave(std::vector<absl::string_view> topics, absl::string_view what) {
  const size_t count = topics.size();
  topics.resize(std::min(count, kNamedTopicsMax));
  return absl::StrCat(count == 1 ? "the topic " : "the topics ", absl::StrJoin(topics, ", "),
                      count > topics.size() ? absl::StrCat(" and ", count - topics.size(), " more") : "",
                      count == 1 ? " has " : " have ", what);
}

}  // namespace

std::vector<HealthProblem> SingleCopies::Problems(const MetadataImage& image) const {
  // At a lower level, no factor that an operator sets could end the notice.
  if (image.quorate_version() < kQuorateVersionSafeDefaults || image.broker_count() < 2) return {};
  return last_.Get(image.digest(), [&] { return Find(image); });
}

std::vector<HealthProblem> SingleCopies::Find(const MetadataImage& image) const {
  controller::ControllerConfig config;
  config.default_replication_factor = default_factor_;
  std::vector<absl::string_view> staying;
  size_t advised = 0;  // the factor for the first of those
  std::vector<absl::string_view> growing;
  std::vector<absl::string_view> half_grown;  // with two replicas, the last one acknowledges alone
  const metadata::TopicsState& state = image.state().topics();
  state.topic_by_name.ForEach([&](const metadata::SharedString& /*name*/, metadata::Slot slot) {
    const size_t copies = FewestCopies(state, state.topics[slot]);
    const metadata::FactorChoice choice = metadata::FactorChoiceOf(image, state.topics[slot].id);
    // Most topics end here, before the costly look-ups. Only a topic whose factor the cluster has chosen grows.
    if (choice == metadata::FactorChoice::kOperator || (copies > 1 && choice != metadata::FactorChoice::kCluster))
      return true;
    const TopicInfo topic = state.InfoOf(slot);
    const TopicKind kind = image.KindOf(topic.id);
    if (kind == TopicKind::kOwnership || controller::IsInternal(topic.name)) return true;
    const size_t wanted = controller::ReplicasWanted(config, image, topic);
    const bool has_one = copies == 1 || AwaitsSecondCopy(state, topic.id);
    if (wanted > (has_one ? 1 : copies)) {
      (has_one ? growing : half_grown).push_back(topic.name);
      return true;
    }
    if (copies > 1) return true;
    const bool is_named =
        controller::DeclaredFactor(image, topic) > 0 || controller::NamedDefaultFactor(config, image, kind) == 1;
    const size_t possible = is_named ? 1 : PossibleCopies(image, kind, topic.name);
    if (possible > 1 && staying.empty()) advised = possible;
    if (possible > 1) staying.push_back(topic.name);
    return true;
  });
  std::vector<HealthProblem> problems;
  if (!staying.empty()) {
    const HealthProblem problem = MakeProblem("single_copy", TopicsThatHave(staying, "only one copy"));
    problems.push_back(WithArgument(WithArgument(problem, "FACTOR", absl::StrCat(advised)), "TOPIC", staying.front()));
  }
  // `quorate health --wait` knows this notice by its last words.
  if (!growing.empty())
    problems.push_back(MakeProblem("single_copy/growing", TopicsThatHave(growing, "only one copy so far")));
  if (!half_grown.empty())
    problems.push_back(MakeProblem("too_few_replicas/growing", TopicsThatHave(half_grown, "yet to get a replica")));
  return problems;
}

}  // namespace quorate::node
