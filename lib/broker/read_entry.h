// File: broker/read_entry.h
//
// One partition of a reader (reader.h): what is asked of it, what its host gave, and what it waits for there.
//
// Threads: it belongs to the reader's strand; from Read until the owner hears of its end, to the host's.
#ifndef QUORATE_BROKER_READ_ENTRY_H_
#define QUORATE_BROKER_READ_ENTRY_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/partition_table.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

// What a request says of all its partitions.
struct ReadTerms {
  NodeId follower = kNoNode;
  BrokerEpoch follower_epoch = kNoBrokerEpoch;
  bool stable_only = false;
  bool may_follow = false;  // K-F20
  bool waits = false;
  bool accumulates = false;  // the request may go on waiting after it has found records
  std::string client_rack;
  MetadataImagePtr image;  // set if the consumer may be sent to a replica in its rack
};

class ReadEntry : public std::enable_shared_from_this<ReadEntry> {
 public:
  // Called from any thread.
  class Owner {
   public:
    virtual ~Owner() = default;
    [[nodiscard]] virtual const HostContext& context() const = 0;
    [[nodiscard]] virtual const ReadTerms& terms() const = 0;  // don't change while an entry is read
    virtual void OnEntryRead() = 0;
    virtual void OnEntryWakes(const std::shared_ptr<ReadEntry>& entry) = 0;
  };
  using OwnerPtr = std::shared_ptr<Owner>;
  struct Budget {
    uint64_t bytes = 0;
    bool first = false;  // a batch is given even if it is larger (K-F2)
  };

  // False: this node has no host for it, and the result says why.
  bool FindHost(PartitionTable& table);
  // After FindHost: fills the result. If the terms say so, it waits at the host for further records.
  void Read(OwnerPtr owner, Budget budget);
  void StopWaiting();
  // The host may be closed: next time another one is looked for.
  void LeaveHost();

  std::string topic;
  TopicId topic_id;
  bool by_id = false;  // that is how clients name it
  wire::FetchRequest::FetchPartition asked;
  int64_t told_watermark = -1;
  int64_t told_start = -1;
  bool named = false;      // by the question: a follower says up to where it is durable
  bool queued = false;     // in the reader's queue
  bool in_answer = false;  // among those that were read for the question
  bool gone = false;       // taken from the session

  // What the host gave for the question.
  wire::FetchResponse::PartitionData result;
  uint64_t bytes = 0;      // of the result's records
  uint64_t available = 0;  // counts against min_bytes: `bytes`, or the whole budget if records were left behind
  bool is_full = false;    // records were left behind, so waiting adds nothing; known only if the terms accumulate
  bool has_more = false;   // there was something to read, and no room for it
  Offset nothing_below = kNoOffset;  // from the offset asked for up to here there is no batch

  [[nodiscard]] bool HasNewOffsets() const {
    return result.high_watermark != told_watermark || result.log_start_offset != told_start;
  }
  // What an incremental answer says, and an unchanged partition doesn't.
  [[nodiscard]] bool HasNews() const {
    return bytes > 0 || result.error_code != 0 || result.diverging_epoch.end_offset >= 0 ||
           result.preferred_read_replica >= 0 || HasNewOffsets();
  }

 private:
  // Where an entry waits, and what for; 0: for nothing. The numbers belong to the host's strand.
  struct Place {
    std::shared_ptr<PartitionHost> host;
    uint64_t data_wait = 0;
    uint64_t watermark_wait = 0;
  };

  // ---- On the host's strand ----
  void ReadHere(const OwnerPtr& owner, Budget budget, partition::Replica& replica, partition::Effects* out);
  void WaitHere(const OwnerPtr& owner, const partition::ReadPlan& plan);
  void TakePieces(const ReadTerms& terms, Budget budget, Offset limit, std::vector<Piece> pieces);
  void ReadFromDisk(const OwnerPtr& owner, Budget budget, Offset limit);

  // True: the read met a damaged range, which the replica now knows, so it can be planned again.
  bool ReportReadError(const absl::Status& error);

  Offset read_from_;              // the fetch offset, or the end of the damaged range that holds it
  Offset gap_end_ = kNoOffset;    // for the next plan only: the last read found no batch up to here, and then damage
  std::shared_ptr<Place> place_;  // null: the host is still to be found
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_READ_ENTRY_H_
