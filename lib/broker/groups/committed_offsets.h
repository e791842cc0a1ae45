// File: broker/groups/committed_offsets.h
//
// Stores one group's committed offsets, and handles the requests that commit, fetch or delete them. The group decides
// which clients may commit (group.h).
//
// Each offset is stored with its topic's id. When a topic is deleted and its name is reused, the old offsets are hidden
// at once, and deleted soon after (DropUnused).
//
// After a lossy election, new records reuse the offsets of the lost ones. So an offset that was committed before it is
// returned as at most the winner's log end, and the group skips none of them. A running member that commits without
// leader epochs may not have noticed the election, and must rejoin before its next commit.
//
// An offset that is committed in a transaction stays pending until the transaction ends. If two commits are for the
// same partition, the commit that comes later in the log wins. The order in which their transactions end doesn't
// matter.
//
// Only one thread at a time may use each object.
#ifndef QUORATE_BROKER_GROUPS_COMMITTED_OFFSETS_H_
#define QUORATE_BROKER_GROUPS_COMMITTED_OFFSETS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/groups/group.h"
#include "broker/groups/records.h"

namespace quorate::groups {

// Maps topic names to topic ids, for every topic that has committed offsets on this coordinator. The coordinator
// compares these ids with the metadata to detect deleted topics. A zero id means that the id is unknown.
using TopicIds = std::map<std::string, TopicId, std::less<>>;

// What one commit request may add.
struct OffsetRoom {
  size_t offsets = 0;  // the number of partitions that may get their first offset
  uint64_t bytes = 0;
};

class CommittedOffsets {
 public:
  // `known` must outlive this object.
  explicit CommittedOffsets(TopicIds* known) : known_(*known) {}

  // Put and Erase also discard the partition's pending offsets.
  void Put(const std::string& topic, int32_t partition, OffsetValue value);
  void Erase(const std::string& topic, int32_t partition);
  void PutPending(int64_t producer_id, const std::string& topic, int32_t partition, OffsetValue value);
  void EndTransaction(int64_t producer_id, bool commit);
  [[nodiscard]] bool empty() const { return topics_.empty() && pending_.empty(); }
  [[nodiscard]] size_t size() const { return size_ + pending_.size(); }
  // An estimate of the memory that the committed and pending offsets take.
  [[nodiscard]] size_t bytes() const { return bytes_; }

  // These functions handle one request each. For each change that they accept, they add a record to `event`, which
  // collects the records to append to __consumer_offsets.
  wire::OffsetCommitResponse Commit(Event* event, const Caller& caller, Group* group,
                                    const wire::OffsetCommitRequest& request, OffsetRoom room);
  wire::TxnOffsetCommitResponse CommitPending(Event* event, const Caller& caller, Group* group,
                                              const wire::TxnOffsetCommitRequest& request, OffsetRoom room);
  [[nodiscard]] wire::OffsetFetchResponse Fetch(const Event& event, const Caller& caller, const Group& group,
                                                const wire::OffsetFetchRequest& request) const;
  wire::OffsetDeleteResponse Delete(Event* event, const Group& group, const wire::OffsetDeleteRequest& request);

  // DropUnused deletes expired offsets and the offsets of deleted topics. DropAll deletes every offset. Both return
  // false if the event's record batch filled up before they finished.
  bool DropUnused(Event* event, const Group& group);
  bool DropAll(Event* event, const Group& group);

 private:
  struct Pending {
    int64_t producer_id = -1;
    OffsetValue value;
  };

  // Stores the request's offsets, and appends their records. `refused` is the error from Group::CheckCommit, or kNone.
  // `producer_id` is -1 outside of a transaction.
  wire::OffsetCommitResponse Write(Event* event, Group& group, const wire::OffsetCommitRequest& request, bool by_id,
                                   wire::ErrorCode refused, int64_t producer_id, OffsetRoom room);
  // The last lossy election among the partitions that the request commits without a leader epoch, as an offset of the
  // metadata log. kNoOffset if each has had a commit since its own.
  [[nodiscard]] Offset UnnoticedElection(const MetadataImage& image, const wire::OffsetCommitRequest& request,
                                         bool by_id) const;
  // OffsetValue::lossy_epoch of the committed offset, or -1.
  [[nodiscard]] int32_t StoredLossyEpoch(absl::string_view topic, int32_t partition) const;
  void PutCommitted(const std::string& topic, int32_t partition, OffsetValue value);
  // Whether the partition has a committed or pending offset.
  [[nodiscard]] bool Has(absl::string_view topic, int32_t partition) const;
  // The bytes of the offset that a commit by `producer_id` replaces, at once or when its transaction ends.
  [[nodiscard]] size_t ReplacedBytes(absl::string_view topic, int32_t partition, int64_t producer_id) const;
  void ErasePending(const std::string& topic, int32_t partition);
  [[nodiscard]] bool IsPending(absl::string_view topic, int32_t partition) const;
  template <typename Partition>
  [[nodiscard]] Partition FetchOne(const MetadataImage& image, const std::optional<TopicInfo>& topic, int32_t index,
                                   bool require_stable) const;
  template <typename Topic>
  [[nodiscard]] std::vector<Topic> FetchAll(const Event& event, bool require_stable) const;
  template <typename Drops>
  bool Drop(Event* event, const Group& group, Drops drops);

  TopicIds& known_;
  size_t size_ = 0;
  size_t bytes_ = 0;
  // Committed offsets by topic and partition.
  std::map<std::string, std::map<int32_t, OffsetValue>, std::less<>> topics_;
  // The offsets of open transactions, by topic and partition, in log order.
  std::map<std::pair<std::string, int32_t>, std::vector<Pending>> pending_;
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_COMMITTED_OFFSETS_H_
