// File: broker/groups/coordinator.h
//
// Coordinates the groups of one partition of __consumer_offsets: their members, assignments and committed offsets. It
// is a pure state machine: requests and the current time go in, and records and responses come out. It has no log,
// sockets or clock; its owner appends the records and sends the responses.
//
//   the broker becomes the partition's leader:  Replay every record up to the end, then Start
//   a request arrives:                          Handle → append the records → wait for their commit → respond
//   next_deadline() passes:                     OnTime
//   an append fails, or the leader changes:     fail all pending requests, and discard the coordinator
//
// The coordinator changes its state in memory before the records of that change are committed. The next request
// therefore already sees the change. However, no client learns of the change until the records are committed. A failed
// append needs no rollback, because the owner rebuilds the coordinator from the log.
//
// A coordinator holds three kinds of groups. In a classic group, the members assign partitions themselves
// (classic_group.h). In a KIP-848 group, the broker assigns them (consumer_group.h). The members of a share group
// consume the same partitions as a queue (share_group.h).
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_COORDINATOR_H_
#define QUORATE_BROKER_GROUPS_COORDINATOR_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/groups/requests.h"
#include "config/group_settings.h"
#include "config/property_defaults.h"
#include "quorate/broker_options.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::groups {

// A record of __consumer_offsets, in Kafka's format (broker/groups/records.h).
struct Record {
  std::string key;
  std::optional<std::string> value;  // nullopt for a tombstone
  friend bool operator==(const Record&, const Record&) = default;
};

struct Reply {
  uint64_t token = 0;  // identifies the request; chosen by the caller
  Response response;
  // If true, the owner holds the response back until all records appended so far are committed. That includes the
  // records in the same Effects. If false, the owner sends the response at once.
  bool after_log = false;
};

struct RebalanceStart {
  std::string group;
  const char* reason = "";
};

struct TransactionalProducer {
  int64_t id = -1;
  int16_t epoch = -1;
};

// Stands for Options::state_bytes_max in Effects::limit_reached.
inline constexpr char kStateBytesLimit[] = "coordinator_memory";
// Likewise for Options::batch_bytes_max, if a whole group has outgrown it.
inline constexpr char kBatchBytesLimit[] = "max.message.bytes";

// The actions that a coordinator's owner must carry out after an event, that is, after one call to the coordinator.
struct Effects {
  std::vector<Record> append;  // the records to append, atomically as one batch
  std::vector<Reply> responses;
  const char* limit_reached = nullptr;          // the configuration key of the limit that refused a request
  std::vector<RebalanceStart> rebalances = {};  // for the operator's log
  // If set, the records in `append` are part of this producer's transaction.
  std::optional<TransactionalProducer> producer = std::nullopt;
  std::optional<MarkerRequest> marker = std::nullopt;  // a transaction marker to append
};

struct Options {
  absl::Duration initial_rebalance_delay = BrokerOptions{}.group_initial_rebalance_delay;
  absl::Duration session_timeout_min = BrokerOptions{}.group_session_timeout_min;
  absl::Duration session_timeout_max = BrokerOptions{}.group_session_timeout_max;
  int32_t members_max = BrokerOptions{}.group_size_max;
  int32_t metadata_bytes_max = BrokerOptions{}.offset_metadata_bytes_max;
  absl::Duration offsets_retention = BrokerOptions{}.offsets_retention;
  absl::Duration offsets_check_interval = BrokerOptions{}.offsets_retention_check_interval;
  // The most bytes that one call may append. It is the max.message.bytes of __consumer_offsets, less a margin.
  size_t batch_bytes_max = 1'000'000;
  config::GroupSettings defaults = {};  // for groups on the consumer protocol (KIP-848), and for share groups
  int32_t consumer_members_max = config::defaults::kConsumerGroupSizeMax;
  int32_t share_members_max = config::defaults::kShareGroupSizeMax;
  // These limits apply to the totals over all groups of one coordinator. They aren't enforced while the log is
  // replayed.
  size_t total_groups_max = config::defaults::kCoordinatorGroupsMax;
  size_t total_members_max = config::defaults::kCoordinatorMembersMax;
  size_t total_offsets_max = config::defaults::kCoordinatorOffsetsMax;
  // Beyond this state_bytes(), new groups, members and offsets are refused, and so is longer metadata for an offset.
  uint64_t state_bytes_max = UINT64_MAX;
};

// The memory by which members may grow, whatever the offsets take.
struct MemberRoom {
  uint64_t for_new = 0;
  uint64_t for_known = 0;  // for their subscriptions and assignments
};

struct Now {
  Instant time;                       // for session and rebalance timeouts
  int64_t wall_ms = 0;                // for commit timestamps
  int64_t expiry_ms_max = INT64_MAX;  // earlier than wall_ms while the wall clock is in doubt

  [[nodiscard]] int64_t expiry_ms() const { return wall_ms < expiry_ms_max ? wall_ms : expiry_ms_max; }
};

class Coordinator {
 public:
  // `random` generates member ids, and must outlive the coordinator.
  static std::unique_ptr<Coordinator> Make(const Options& options, Random* random);
  virtual ~Coordinator() = default;

  // ---- Before Start ----
  // Call Replay for each record of the log, in order. It returns an error if the record can't be decoded.
  virtual absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) = 0;
  // After the last Replay, call ReplayPending for each record that belongs to an open transaction, in log order.
  virtual absl::Status ReplayPending(int64_t producer_id, absl::string_view key, absl::string_view value) = 0;
  // Starts the groups' timers. Each member gets a full session timeout to send a heartbeat.
  //
  // `image` is a view of the cluster's metadata. It must include the change that made this broker the leader. An older
  // image may lack a recently created topic. The coordinator would treat that topic as deleted, and drop its offsets.
  virtual void Start(Now now, MetadataImagePtr image, Effects* out) = 0;

  // ---- After Start ----
  // Each `token` gets exactly one Reply, in `out` or in the Effects of a later call.
  virtual void Handle(Now now, const Caller& caller, uint64_t token, Request request, Effects* out) = 0;
  virtual void OnTime(Now now, Effects* out) = 0;
  [[nodiscard]] virtual Instant next_deadline() const = 0;
  // Call OnMetadata when topics were created, deleted or given more partitions, and when a group's settings or a
  // broker's registration have changed. Later calls to OnTime then drop the offsets of deleted topics, and the members
  // whose broker is gone (hosted_members.h). A KIP-848 group notices a change of its topics at a later heartbeat.
  virtual void OnMetadata(Now now, MetadataImagePtr image, Effects* out) = 0;
  // Replaces Options::batch_bytes_max, for the events that follow.
  virtual void SetBatchBytesMax(size_t /*bytes*/) {}
  // Likewise replaces Options::state_bytes_max.
  virtual void SetStateBytesMax(uint64_t /*bytes*/) {}
  // An estimate of the memory that the groups and their offsets take. The call takes constant time.
  [[nodiscard]] virtual uint64_t state_bytes() const { return 0; }
  // The members' part of state_bytes().
  [[nodiscard]] virtual uint64_t member_bytes() const { return 0; }
  // Limits the members in the next event, in place of Options::state_bytes_max.
  virtual void SetMemberRoom(MemberRoom /*room*/) {}
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_COORDINATOR_H_
