// File: groups/committed_offsets.h
//
// One group's committed offsets, and the requests about them. The group decides which clients may commit (group.h).
//
// An offset belongs to a topic id. When a topic is deleted and its name is reused, the old offsets are hidden at once,
// and deleted soon after (DropUnused).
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

// The topics for which any group of a coordinator has offsets, with their ids, to detect deleted topics. A zero id is
// unknown.
using TopicIds = std::map<std::string, TopicId, std::less<>>;

class CommittedOffsets {
 public:
  // `known` outlives the object.
  explicit CommittedOffsets(TopicIds* known) : known_(*known) {}

  void Put(const std::string& topic, int32_t partition, OffsetValue value);
  void Erase(const std::string& topic, int32_t partition);
  [[nodiscard]] bool empty() const { return topics_.empty(); }
  [[nodiscard]] size_t size() const { return size_; }

  // Each appends records for its changes, or nothing if it refuses the request.
  wire::OffsetCommitResponse Commit(Event* event, const Caller& caller, Group* group,
                                    const wire::OffsetCommitRequest& request, size_t new_offsets_max);
  [[nodiscard]] wire::OffsetFetchResponse Fetch(const Event& event, const Caller& caller, const Group& group,
                                                const wire::OffsetFetchRequest& request) const;
  wire::OffsetDeleteResponse Delete(Event* event, const Group& group, const wire::OffsetDeleteRequest& request);

  // They delete the expired offsets, or all offsets. False: the batch is full, and more remain.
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
