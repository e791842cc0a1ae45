// File: groups/committed_offsets.h
//
// What one group has committed, and the requests about it. The rules for who may commit are the group's (group.h).
//
// An offset belongs to a topic by its id: when a topic is deleted and another gets its name, the old offsets are as
// good as gone at once, and really gone soon after (DropUnused).
//
// A value; one thread at a time.
#ifndef QUORATE_GROUPS_COMMITTED_OFFSETS_H_
#define QUORATE_GROUPS_COMMITTED_OFFSETS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "groups/group.h"
#include "groups/records.h"

namespace quorate::groups {

// The topics that some group of a coordinator has offsets of, with the ids that they had: what to look for when topics
// are deleted. A zero id isn't known.
using TopicIds = std::map<std::string, TopicId, std::less<>>;

class CommittedOffsets {
 public:
  // `known` outlives the object.
  explicit CommittedOffsets(TopicIds* known) : known_(*known) {}

  void Put(const std::string& topic, int32_t partition, OffsetValue value);
  void Erase(const std::string& topic, int32_t partition);
  [[nodiscard]] bool empty() const { return topics_.empty(); }
  [[nodiscard]] size_t size() const { return size_; }

  // Each appends what it changes, or nothing when it refuses.
  wire::OffsetCommitResponse Commit(Event* event, const Caller& caller, Group* group,
                                    const wire::OffsetCommitRequest& request, size_t new_offsets_max);
  [[nodiscard]] wire::OffsetFetchResponse Fetch(const Event& event, const Caller& caller, const Group& group,
                                                const wire::OffsetFetchRequest& request) const;
  wire::OffsetDeleteResponse Delete(Event* event, const Group& group, const wire::OffsetDeleteRequest& request);

  // Drops what nobody needs any more, or everything. False: the batch is full, and there is more.
  bool DropUnused(Event* event, const Group& group);
  bool DropAll(Event* event, const Group& group);

 private:
  [[nodiscard]] bool Has(absl::string_view topic, int32_t partition) const;
  template <typename Partition>
  [[nodiscard]] Partition FetchOne(const std::optional<TopicInfo>& topic, int32_t index) const;
  template <typename Topic>
  [[nodiscard]] std::vector<Topic> FetchAll(const Event& event) const;
  template <typename Drops>
  bool Drop(Event* event, const Group& group, Drops drops);

  TopicIds& known_;
  size_t size_ = 0;
  std::map<std::string, std::map<int32_t, OffsetValue>, std::less<>> topics_;  // by topic and partition
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_COMMITTED_OFFSETS_H_
