// File: broker/serve/fetch_partition.h
//
// One partition of a fetch session (fetch_session.h): the requested position, the result of its read, and its
// registered waits.
//
// Threads: it belongs to the reader's strand, and to the partition's strand from Read until OnEntryRead.
#ifndef QUORATE_BROKER_SERVE_FETCH_PARTITION_H_
#define QUORATE_BROKER_SERVE_FETCH_PARTITION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/partition_table.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

// The parameters of a request that apply to all its partitions.
struct FetchParams {
  NodeId follower = kNoNode;
  BrokerEpoch follower_epoch = kNoBrokerEpoch;
  bool stable_only = false;
  bool may_follow = false;  // K-F20
  bool waits = false;
  bool accumulates = false;  // the request may go on waiting after it has found records
  std::string client_rack;
  MetadataImagePtr image;  // set if the consumer may be sent to a replica in its rack
};

class FetchPartition : public std::enable_shared_from_this<FetchPartition> {
 public:
  // Called from any thread.
  class Owner {
   public:
    virtual ~Owner() = default;
    [[nodiscard]] virtual const BrokerContext& context() const = 0;
    [[nodiscard]] virtual const FetchParams& params() const = 0;  // don't change while an entry is read
    virtual void OnEntryRead() = 0;
    virtual void OnEntryWakes(const std::shared_ptr<FetchPartition>& entry) = 0;
  };
  using OwnerPtr = std::shared_ptr<Owner>;
  struct Budget {
    uint64_t bytes = 0;
    bool first = false;  // a batch is returned even if it is larger (K-F2)
  };

  // Looks up the Partition. False: this node has none, and the result has the error.
  bool Resolve(PartitionTable& table);
  // After Resolve: fills the result. If the terms say so, it waits at the partition for further records.
  void Read(OwnerPtr owner, Budget budget);
  void StopWaiting();
  // Drops the Partition, which may be closed, so that the next read looks it up again.
  void Release();

  std::string topic;
  TopicId topic_id;
  bool by_id = false;  // the client names the topic by id
  wire::FetchRequest::FetchPartition requested;
  int64_t last_sent_watermark = -1;
  int64_t last_sent_start = -1;
  bool named = false;        // the request named it, so a follower's offset is an acknowledgement
  bool queued = false;       // in the reader's queue
  bool in_response = false;  // it was read for the current request
  bool gone = false;         // removed from the session

  // The result for the current request.
  wire::FetchResponse::PartitionData result;
  uint64_t bytes = 0;      // of the result's records
  uint64_t available = 0;  // counts against min_bytes: `bytes`, or the whole budget if records were left behind
  bool is_full = false;    // records were left behind, so waiting adds nothing; known only if the terms accumulate
  bool has_more = false;   // there were records, but no space for them
  Offset nothing_below = kNoOffset;  // there is no batch from the fetch offset up to here

  [[nodiscard]] bool HasNewOffsets() const {
    return result.high_watermark != last_sent_watermark || result.log_start_offset != last_sent_start;
  }
  // Whether an incremental response must include this partition.
  [[nodiscard]] bool HasChanges() const {
    return bytes > 0 || result.error_code != wire::kNone || result.diverging_epoch.end_offset >= 0 ||
           result.preferred_read_replica >= 0 || HasNewOffsets();
  }

 private:
  // The entry's partition and its wait tokens there; 0: no wait. The tokens belong to the partition's strand.
  struct Place {
    std::shared_ptr<Partition> partition;
    uint64_t data_wait = 0;
    uint64_t watermark_wait = 0;
  };

  // ---- On the partition's strand ----
  void ReadHere(const OwnerPtr& owner, Budget budget, partition::Replica& replica, partition::Effects* out);
  void WaitHere(const OwnerPtr& owner, const partition::ReadPlan& plan);
  void TakeSlices(const FetchParams& params, Budget budget, Offset limit, std::vector<BufferSlice> slices);
  void ReadFromDisk(const OwnerPtr& owner, Budget budget, Offset limit);

  // True: the read met a damaged range, which the replica now knows, so it can be planned again.
  bool ReportReadError(const absl::Status& error);

  Offset read_from_;              // the fetch offset, or the end of the damaged range that holds it
  Offset gap_end_ = kNoOffset;    // for the next plan only: the last read found no batch up to here, and then damage
  std::shared_ptr<Place> place_;  // null: the host is still to be found
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_FETCH_PARTITION_H_
