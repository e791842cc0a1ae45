// File: broker/serve/fetch_partition.h
//
// A FetchPartition is one partition's entry in a fetch session (fetch_session.h). The entry holds the client's fetch
// position and the *result* of reading at that position. The entry reads from a Partition, the object that holds this
// broker's replica.
//
// A *budget* limits the bytes that one read may return. A *wait* is a callback that wakes the session when new records
// arrive. A *damaged range* is a range of offsets whose records are corrupt or lost on this broker.
//
// The Partition and the session each have their own *strand* (a serial executor). Normally only the session's strand
// may access the entry. A call to Read hands the entry to the Partition's strand, and Owner::OnEntryRead hands it back.
#ifndef QUORATE_BROKER_SERVE_FETCH_PARTITION_H_
#define QUORATE_BROKER_SERVE_FETCH_PARTITION_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/replicas/partition_table.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

// The parameters of a request that apply to all its partitions.
struct FetchParams {
  NodeId follower = kNoNode;
  BrokerEpoch follower_epoch = kNoBrokerEpoch;
  bool stable_only = false;  // the isolation level is read_committed
  bool may_follow = false;   // a follower may serve this consumer (K-F20)
  bool waits = false;        // a read that finds no records registers a wait
  bool accumulates = false;  // the request may go on waiting after it has found records
  std::string client_rack;
  MetadataImagePtr image;  // set if the consumer may be sent to a replica in its rack
};

class FetchPartition : public std::enable_shared_from_this<FetchPartition> {
 public:
  // The fetch session that owns the entry. Any thread may call these methods.
  class Owner {
   public:
    virtual ~Owner() = default;
    [[nodiscard]] virtual const BrokerContext& context() const = 0;
    [[nodiscard]] virtual const FetchParams& params() const = 0;  // constant while a read is in flight
    virtual void OnEntryRead() = 0;
    virtual void OnEntryWakes(const std::shared_ptr<FetchPartition>& entry) = 0;
  };
  using OwnerPtr = std::shared_ptr<Owner>;
  struct Budget {
    uint64_t bytes = 0;
    bool first = false;  // the response has no records yet, so even a batch larger than `bytes` is returned (K-F2)
    bool memory_only = false;  // records that are only on disk must wait for a later response
  };

  // Set `by_id` if the client names the topic by id.
  FetchPartition(std::string topic, TopicId topic_id, bool by_id)
      : topic_(std::move(topic)), topic_id_(topic_id), by_id_(by_id) {}

  // Stores the new fetch position. Call this method when a request lists the partition.
  void Update(const wire::FetchRequest::FetchPartition& requested, bool from_follower);
  // Looks up the Partition. If this node has none, sets the result's error and returns false.
  bool Resolve(PartitionTable& table);
  // Fills the result. If FetchParams::waits is set, Read may also register waits. Call Resolve first.
  void Read(OwnerPtr owner, Budget budget);
  // Sets the result to `error`. Call this method instead of Resolve and Read.
  void Refuse(wire::ErrorCode error);
  void StopWaiting();
  // Drops the reference to the Partition, because the Partition may have been closed. The next read looks the Partition
  // up again.
  void Release();

  [[nodiscard]] const std::string& topic() const { return topic_; }
  [[nodiscard]] const TopicId& topic_id() const { return topic_id_; }
  // Call it only after Resolve has succeeded.
  [[nodiscard]] const PartitionId& id() const { return place_->partition->id(); }
  [[nodiscard]] uint64_t max_bytes() const {
    return static_cast<uint64_t>(std::max(requested_.partition_max_bytes, 0));
  }

  // ---- The result for the current request ----
  [[nodiscard]] const wire::FetchResponse::PartitionData& result() const { return result_; }
  // The size of the result's records.
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  // Returns the bytes that count toward the request's min_bytes. Normally this is the size of the result's records. If
  // some records didn't fit into the read's budget, it is the whole budget.
  [[nodiscard]] uint64_t available() const { return available_; }
  // Whether some records didn't fit into the read's budget. If so, waiting can't make the result larger. The value is
  // reliable only if FetchParams::accumulates is set.
  [[nodiscard]] bool is_full() const { return is_full_; }
  // Whether the partition has records, but the response had no space for even the first batch.
  [[nodiscard]] bool has_more() const { return has_more_; }
  // The size of a batch that was read from the disk, but didn't fit into the read's budget.
  [[nodiscard]] uint64_t discarded() const { return discarded_; }
  // Whether the high watermark or the log start offset is higher than the value that the client knows.
  [[nodiscard]] bool HasHigherOffsets() const;
  // Whether an incremental response must include this partition.
  [[nodiscard]] bool HasChanges() const;
  // Adds the result's records to the topic's traffic.
  void CountFetched() const {
    if (bytes_ > 0 && place_ != nullptr) place_->partition->traffic().fetched_bytes.Add(bytes_);
  }
  // Moves the result into a response. The entry then assumes that the client knows the result's offsets.
  wire::FetchResponse::PartitionData TakeResult();
  void ClearResult();

 private:
  // Holds the Partition and one token for each registered wait. A token is 0 while its wait isn't registered. Only the
  // Partition's strand accesses the tokens.
  struct Place {
    std::shared_ptr<Partition> partition;
    uint64_t data_wait = 0;
    uint64_t watermark_wait = 0;
  };

  // ---- On the partition's strand ----
  void ReadHere(const OwnerPtr& owner, Budget budget, partition::Replica& replica, partition::Effects* out);
  // Has the markers of the lost ranges rebuilt, and then reads again.
  void AwaitLostMarkers(const OwnerPtr& owner, Budget budget, const partition::Replica& replica);
  // Applies the replication throttle. Returns true if the read may proceed, and may reduce `budget` in that case.
  // Returns false if the follower must wait. If the request may wait, a timer triggers another read.
  bool PassThrottle(const OwnerPtr& owner, const partition::Replica& replica, Budget& budget);
  void ChargeThrottle(const BrokerContext& context) const;
  void WaitHere(const OwnerPtr& owner, const partition::ReadPlan& plan);
  // Leaves the partition's records for a later response.
  void Postpone(Budget budget);
  void TakeSlices(const Owner& owner, Budget budget, Offset limit, std::vector<BufferSlice> slices);
  // `has_aborted` is set for a read_committed consumer if aborted records may lie at or after the fetch offset.
  void ReadFromDisk(const OwnerPtr& owner, Budget budget, Offset limit, bool has_aborted);
  // Records that the batch just read from the disk doesn't fit into the response. Any thread may call it.
  void NoteDiscarded(uint64_t bytes);
  // Puts the slices (buffers of record batches) into the result, and lists their aborted transactions. If the replica
  // has dropped some of those transactions from memory, this method finds them in the log. Any thread may call this
  // method, including the thread that completes a disk read.
  void TakeSlicesWithAborted(const OwnerPtr& owner, Budget budget, Offset limit, std::vector<BufferSlice> slices);

  // Reports a failed read to the Partition. Returns true if the read hit a damaged range. The caller should then plan
  // the read again.
  bool ReportReadError(const absl::Status& error);
  // Completes the entry after a disk read has failed with `error`.
  void FailRead(const OwnerPtr& owner, wire::ErrorCode error);

  const std::string topic_;
  const TopicId topic_id_;
  const bool by_id_;
  wire::FetchRequest::FetchPartition requested_;
  bool named_ = false;  // a request listed this partition, and the replica hasn't yet recorded the fetch offset
  int64_t last_sent_watermark_ = -1;
  int64_t last_sent_start_ = -1;

  wire::FetchResponse::PartitionData result_;
  uint64_t bytes_ = 0;
  uint64_t available_ = 0;
  uint64_t discarded_ = 0;
  bool is_full_ = false;
  bool has_more_ = false;

  int64_t throttle_rate_ = partition::kUnthrottled;  // the rate that applies to the current read
  Instant throttle_wake_at_;

  Offset nothing_below_ = kNoOffset;  // no batch lies between the fetch offset and this offset
  // The offset at which the read starts. Normally this is the fetch offset. If the fetch offset lies in a damaged
  // range, the read starts after that range.
  Offset read_from_;
  // If the last read reached a damaged range before it found any batch, this field holds the first offset of that
  // range. The next read resets this field.
  Offset gap_end_ = kNoOffset;
  bool reports_purge_ = false;    // the result tells a lagging follower the log's CompactionState::purged_to
  std::shared_ptr<Place> place_;  // null if the partition is still to be looked up
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_FETCH_PARTITION_H_
