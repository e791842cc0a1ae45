#include "cluster/sharded_state/guards.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/invariant.h"
#include "metadata/raft_founders.h"
#include "metadata/raft_groups.h"

namespace quorate::raft_topics {
namespace {

bool HaltIfBroken(const Context& context, const ClusterId& group) {
  const absl::Status broken = InvariantScope::Take();
  if (broken.ok()) return false;
  context.Log(LogLevel::kError,
              absl::StrCat("event=invariant_broken cause=\"", broken.message(), "\" group=", group.ToString()));
  context.halt(broken);
  return true;
}

void AssertFounder(const Context& context, const metadata::RaftGroupRecord& record,
                   const multiraft::Definition& first) {
  const std::vector<metadata::Founder> founders = metadata::FoundersOf(record);
  const auto is_named = [&](const ReplicaKey& key) {
    return std::ranges::any_of(
        founders, [&](const metadata::Founder& one) { return one.node == key.id && one.directory == key.directory; });
  };
  QUORATE_INVARIANT(first.directory == context.host->disk() && is_named({context.self, first.directory}));
  QUORATE_INVARIANT(!metadata::HasYetToBegin(record, context.self));
  if (first.voters.empty()) return;
  QUORATE_INVARIANT(first.voters.size() == founders.size() && std::ranges::all_of(first.voters, is_named, &Voter::key));
  QUORATE_INVARIANT(record.voters.empty());
}

}  // namespace

bool GuardFounding(const Context& context, const PartitionId& id, const multiraft::Definition& first) {
  const InvariantScope invariants;
  const metadata::RaftGroupRecord* const record = metadata::FindRaftGroup(*context.image, id);
  if (QUORATE_INVARIANT(context.is_current() && !context.image->has_unconfirmed_recovery() && record != nullptr))
    AssertFounder(context, *record, first);
  return !HaltIfBroken(context, GroupOf(id));
}

bool GuardDeletion(const Context& context, const Deletion& deletion) {
  const InvariantScope invariants;
  const KnownTopic* const topic = context.known.TopicOf(deletion.group);
  const bool is_topic_deleted =
      topic != nullptr && topic->state == KnownTopic::State::kDeleted && !context.image->FindTopic(topic->id);
  const bool loses_data = !deletion.is_set_aside && context.host->catalog().Reach(deletion.group) != LogPosition();
  QUORATE_INVARIANT(context.is_current());
  QUORATE_INVARIANT(deletion.is_given_up || !context.image->has_unconfirmed_recovery());
  QUORATE_INVARIANT(!loses_data || is_topic_deleted || deletion.is_removed || deletion.is_given_up);
  return !HaltIfBroken(context, deletion.group);
}

}  // namespace quorate::raft_topics
