// File: broker/share_delivery/share_delivery.h
//
// Serves ShareFetch and ShareAcknowledge for one share group, on the partitions that this broker leads
// (docs/internals/share-groups.md). A request goes through three steps:
//
//   1. Its acknowledgements take effect in memory.
//   2. It reserves records in its session's partitions, and waits for some if there are none.
//   3. It waits until those partitions' states are stored, and then delivers the records.
//
// The group has one write in flight at a time, which carries the changes of all its partitions and requests. So a fetch
// that also acknowledges costs one write at most.
//
// Thread-safe. The work runs on a strand, which looks at all requests and partitions after each round of events.
#ifndef QUORATE_BROKER_SHARE_DELIVERY_SHARE_DELIVERY_H_
#define QUORATE_BROKER_SHARE_DELIVERY_SHARE_DELIVERY_H_

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/response_budget.h"
#include "base/strand.h"
#include "broker/share_delivery/share_partition.h"
#include "broker/share_delivery/share_state_client.h"
#include "wire/messages/share_fetch.h"

namespace quorate::broker {

// What all share groups of a broker have in common.
struct ShareContext {
  std::shared_ptr<BrokerContext> broker;
  std::shared_ptr<PartitionTable> table;
  ShareStateClient state;
  Random* random = nullptr;
};

class ShareDelivery : public std::enable_shared_from_this<ShareDelivery> {
 public:
  struct Call {
    CallContext context;
    uint64_t connection = 0;
    bool fetches = true;  // false for a ShareAcknowledge, and for a renewal
    wire::ShareFetchRequest request;
    ResponseCallback<wire::ShareFetchResponse> respond;
  };

  // Runs on the strand when the group has nothing left here. It gets the number of calls handled so far.
  using OnIdle = std::function<void(const ShareDelivery*, uint64_t calls)>;

  ShareDelivery(std::shared_ptr<const ShareContext> context, std::string group, OnIdle on_idle);

  void Handle(Call call);
  // Closes the sessions that were last used over this connection, which releases their records.
  void OnDisconnect(uint64_t connection);
  void OnMetadata();
  void Stop();

 private:
  using SessionKey = std::pair<std::string, std::string>;  // principal and member id
  struct Session {
    shares::Holder holder = 0;
    int32_t next_epoch = 1;
    uint64_t connection = 0;
    Instant ends_at;                                    // unless it is used again
    std::map<PartitionId, wire::ErrorCode> partitions;  // each with the last error that the client has got
    PartitionId last_served;                            // the next fetch begins after it
    bool is_closed = false;
  };
  struct Slot {
    std::shared_ptr<SharePartition> partition;  // null while the partition can't be served
    wire::ErrorCode error = wire::kNone;        // why not
    bool is_refused = false;                    // the metadata rule it out; otherwise it is tried again at retry_at
    Instant retry_at;
    size_t sessions = 0;
  };
  // The records of a partition that have reached the delivery limit, and aren't logged yet.
  struct GivenUp {
    uint64_t records = 0;
    std::string offsets;
  };
  // One partition of a response.
  struct Part {
    wire::ShareFetchResponse::PartitionData data;
    std::shared_ptr<SharePartition> acknowledged;
    std::shared_ptr<SharePartition> reserved;
    uint64_t acknowledged_ticket = 0;
    uint64_t reserved_ticket = 0;
  };
  struct Request {
    Call call;
    std::shared_ptr<Session> session;  // null if the request is refused with `error`
    wire::ErrorCode error = wire::kNone;
    Instant deadline;                 // of the current step
    std::vector<PartitionId> wanted;  // the partitions that haven't given it records
    std::map<PartitionId, Part> parts;
    int64_t records = 0;
    uint64_t bytes = 0;
    ResponseBudget::Charge charge;
    bool is_reading = false;
    bool is_complete = false;  // it takes no further records
  };
  using RequestPtr = std::shared_ptr<Request>;

  void Enter(Task task);

  // ---- Sessions ----
  void Begin(Call call);
  // Finds, opens or refuses the request's session.
  wire::ErrorCode Admit(Request* request);
  void UpdatePartitions(Session* session, const wire::ShareFetchRequest& request);
  void Prolong(Session* session, Instant now) const;
  void CloseSessions(absl::FunctionRef<bool(const Session&)> selects);
  void Acknowledge(Request* request);
  [[nodiscard]] wire::ErrorCode CheckAccess(const Request& request, const PartitionId& id) const;

  // ---- After each round ----
  void Flush();
  void RefreshMetadata();
  void CheckLeader(const PartitionId& id, Slot* slot);
  void TendSlots(Instant now);
  // Returns true if the request has all the records that it will get.
  bool Gather(const RequestPtr& request, Instant now);
  void Reserve(const RequestPtr& request, const PartitionId& id, const std::shared_ptr<SharePartition>& partition);
  void EndGathering(Request* request, Instant now);
  [[nodiscard]] static bool IsStored(const Request& request);
  void Respond(Request* request, Instant now);
  void Write(Instant now);
  void OnWritten(const std::vector<std::shared_ptr<SharePartition>>& partitions,
                 const wire::ShareGroupStateResponse& response);
  void TakeTally(const PartitionId& id, shares::Window* window);
  void LogGivenUp(Instant now);
  void CountMemory();
  [[nodiscard]] bool HasMemoryFor(uint64_t bytes) const;
  void ArmTimer(Instant now);

  const std::shared_ptr<const ShareContext> context_;
  BrokerContext& broker_;
  const std::string group_;
  const OnIdle on_idle_;
  Strand strand_;

  // ---- On the strand ----
  MetadataImagePtr image_;
  config::GroupSettings settings_;
  std::map<SessionKey, std::shared_ptr<Session>> sessions_;
  shares::Holder last_holder_ = 0;
  std::map<PartitionId, Slot> slots_;
  std::list<RequestPtr> gathering_;  // oldest first
  std::list<RequestPtr> storing_;
  // The write in flight. If its coordinator is replaced, a new write begins, and the old one's response is ignored.
  std::optional<NodeId> writing_to_;
  uint64_t write_number_ = 0;
  PartitionId last_written_;  // the next write begins after it, if not all partitions fit
  int write_failures_ = 0;
  Instant write_at_;  // the end of the backoff
  uint64_t counted_bytes_ = 0;
  bool is_short_of_memory_ = false;
  std::map<PartitionId, GivenUp> given_up_;
  Instant log_at_;  // the next lines about given_up_ wait until then
  uint64_t calls_ = 0;
  bool is_stopped_ = false;
  Instant timer_at_ = Instant::Infinite();
  Executor::TimerId timer_ = Executor::kNoTimer;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SHARE_DELIVERY_SHARE_DELIVERY_H_
