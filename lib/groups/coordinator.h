// File: groups/coordinator.h
//
// Looks after the groups of one partition of __consumer_offsets: who is a member, who reads what, and how far each
// group has read. A function of its inputs: requests and the time go in, records and answers come out. It has no log,
// no sockets, no clock: whoever holds it appends the records and sends the answers.
//
//   a broker becomes the partition's leader:   Replay every record up to the end, then Start
//   a request:                                 Ask → append → committed: the answers that wait for it
//   the time of next_deadline() has come:      OnTime
//   an append fails, or somebody else leads:   throw the coordinator away; its requests are refused. To go on, replay
//
// Memory is ahead of the log: what Ask decided counts at once for the next request, and no answer shows it before it is
// committed. So a failed append needs no way back, since the log has the truth.
//
// Two kinds of groups share it: classic ones, whose members assign partitions themselves (classic_group.h), and those
// of KIP-848, for which the broker does (consumer_group.h).
//
// One thread at a time.
#ifndef QUORATE_GROUPS_COORDINATOR_H_
#define QUORATE_GROUPS_COORDINATOR_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "groups/effects.h"
#include "groups/requests.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::groups {

struct Options {
  absl::Duration initial_rebalance_delay = absl::Seconds(3);  // group.initial.rebalance.delay.ms
  absl::Duration session_timeout_min = absl::Seconds(6);      // group.min.session.timeout.ms
  absl::Duration session_timeout_max = absl::Minutes(30);     // group.max.session.timeout.ms
  int32_t members_max = INT32_MAX;                            // group.max.size
  int32_t metadata_bytes_max = 4096;                          // offset.metadata.max.bytes
  absl::Duration offsets_retention = absl::Hours(24 * 7);     // offsets.retention.minutes
  absl::Duration offsets_check_interval = absl::Minutes(10);  // offsets.retention.check.interval.ms
  size_t batch_bytes_max = 1'000'000;  // of what one event appends: max.message.bytes of the topic, less some room
  // Of the groups for which the broker assigns (KIP-848).
  absl::Duration consumer_session_timeout = absl::Seconds(45);     // group.consumer.session.timeout.ms
  absl::Duration consumer_heartbeat_interval = absl::Seconds(5);   // group.consumer.heartbeat.interval.ms
  absl::Duration consumer_assignment_interval = absl::Seconds(1);  // group.consumer.assignment.interval.ms
  int32_t consumer_members_max = INT32_MAX;                        // group.consumer.max.size
  // Of all groups of one coordinator. Whatever the log has is loaded, also beyond them.
  size_t total_groups_max = 10'000;      // quorate.coordinator.groups.max
  size_t total_members_max = 100'000;    // quorate.coordinator.members.max
  size_t total_offsets_max = 1'000'000;  // quorate.coordinator.offsets.max
};

struct Now {
  Instant time;         // by which sessions and rebalances end
  int64_t wall_ms = 0;  // what commits are dated with, and by which offsets expire
};

class Coordinator {
 public:
  // `random` makes member ids, and outlives the object.
  static std::unique_ptr<Coordinator> Make(const Options& options, Random* random);
  virtual ~Coordinator() = default;

  // ---- Before Start: what the log has, in its order. An error names a record that nobody can read. ----
  virtual absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) = 0;
  // Members get a whole session to say that they are still there. `image` is the one that made this broker the leader,
  // or a later one: an older one may lack topics that have offsets, which would be taken for deleted.
  virtual void Start(Now now, MetadataImagePtr image, Effects* out) = 0;

  // ---- Then. ----
  // `token` is answered exactly once, perhaps by a later event.
  virtual void Ask(Now now, const Caller& caller, uint64_t token, Request request, Effects* out) = 0;
  virtual void OnTime(Now now, Effects* out) = 0;
  [[nodiscard]] virtual Instant next_deadline() const = 0;
  // Topics came, went or grew: offsets of deleted ones go, and subscriptions are looked at again.
  virtual void OnMetadata(Now now, MetadataImagePtr image, Effects* out) = 0;
  // Replaces Options::batch_bytes_max, for the events that follow.
  virtual void SetBatchBytesMax(size_t /*bytes*/) {}
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_COORDINATOR_H_
