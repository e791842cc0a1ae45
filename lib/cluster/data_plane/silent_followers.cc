#include "cluster/data_plane/silent_followers.h"

#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/problem_kinds.h"

namespace quorate::shards {

std::string SilentFollower::Describe() const {
  return absl::StrCat("the leader awaits a Shard::Acknowledge of node ", id.value());
}

void SilentFollowers::Set(const PartitionId& id, const std::string& topic, Instant since,
                          std::vector<SilentFollower> followers) {
  const MutexLock lock(mutex_);
  if (followers.empty()) {
    partitions_.erase(id);
  } else {
    partitions_[id] = {topic, since, std::move(followers)};
  }
}

std::vector<HealthProblem> SilentFollowers::Problems(Instant now) const {
  struct Tally {
    size_t count = 0;
    std::string example;
  };
  std::map<absl::string_view, Tally> by_key;
  const MutexLock lock(mutex_);
  for (const auto& [id, partition] : partitions_) {
    const char* const of_member =
        now - partition.since < kFollowerSilenceMin ? "follower_silent/new" : "follower_silent";
    for (const SilentFollower& follower : partition.followers) {
      Tally& tally = by_key[follower.is_in_isr ? of_member : "follower_silent/outside"];
      if (++tally.count > 1) continue;
      tally.example = absl::StrCat(
          partition.topic, "-", id.partition,
          follower.is_in_isr ? " commits nothing while " : " lacks a replica in its ISR while ", follower.Describe());
    }
  }
  std::vector<HealthProblem> problems;
  for (const auto& [key, tally] : by_key) {
    const std::string more = tally.count > 1 ? absl::StrCat(" (and ", tally.count - 1, " more)") : "";
    problems.push_back(MakeProblem(key, tally.example + more));
  }
  return problems;
}

}  // namespace quorate::shards
