// File: quorate/state_machine.h
//
// The host's own state machine, which is fed with committed records in log order.
//
//   class Counter : public quorate::StateMachine {
//     absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
//       for (const auto& r : records) { value_ += Decode(r.data); if (r.result) *r.result = Text(value_); }
//       return absl::OkStatus();
//     }
//   };
#ifndef QUORATE_STATE_MACHINE_H_
#define QUORATE_STATE_MACHINE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/types.h"

namespace quorate {

// What CommittedRecord::Send leaves.
struct SentMessage {
  std::string topic = {};
  std::string key = {};
  std::string data = {};
  friend bool operator==(const SentMessage&, const SentMessage&) = default;
};

// For an id, a fencing token or a position in a feed, take the pair (epoch, offset), which only rises. The offset alone
// begins again when a quorum is restored from a backup. The exception is a second restore of one backup: its pairs are
// above the backup's, but may repeat those of the first restore.
struct CommittedRecord {
  Offset offset;
  Epoch epoch;
  absl::string_view data;  // valid during the call
  // Where to leave an answer for the proposer; null unless it waits on this node, or a client session
  // remembers the answer. Never let the state depend on whether it is null: the other nodes may see null.
  std::string* result = nullptr;
  // When the leader appended the record, in whole milliseconds. It is the same on all members, and never falls along
  // the log. InfinitePast until the quorum has a time, and for the records from before its level 3. The leader
  // uses its own clock, unless that is more than a second away from the median of the voters' clocks.
  absl::Time time = absl::InfinitePast();
  // Leave an error here to refuse the record: its call then fails with kRefused, and that code and message. Every
  // member must refuse the same records, and a refused one must change nothing. A node never passes null.
  // The first 512 bytes of the message reach the caller.
  absl::Status* refusal = nullptr;
  // The topic whose partition has sent this record with Send. Empty for a caller's write, and for a timer's record.
  absl::string_view sender = {};
  // Collects what Send is given. A test that calls Apply itself may look at the messages, or pass null to drop them.
  std::vector<SentMessage>* sent = nullptr;

  // Sends `message` to the Apply of the key's partition of `topic`, or appends it to that Kafka topic: once, and in
  // order for each sending partition and key (docs/manual/sending.md). A refused record sends nothing. Every replica
  // must send the same. A topic that isn't in DeclaredTopic::sends_to halts the node, as an error of Apply does.
  void Send(absl::string_view topic, absl::string_view key, std::string message) const {
    if (sent != nullptr) sent->push_back({std::string(topic), std::string(key), std::move(message)});
  }
};

// Decodes one of Proposed::results, for a state machine that refuses records. A Write of one record does so itself, and
// any call with one record fails if that is refused.
absl::StatusOr<std::string> ResultOrRefusal(std::string result);

// The leader, as this node knows it. `leader` is kNoNode while nobody is known.
struct Leadership {
  Epoch epoch = {};
  NodeId leader = kNoNode;
  Endpoint endpoint = {};  // of the leader; empty host when unknown
  bool is_self = false;    // only true once this node's first record of the epoch is committed and applied
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

// A record that the leader writes by itself once `time` has come (StateMachine::NextScheduledRecord).
// It passes QuorumOptions::validate like any other. Set `frees_space` on a record that ends leases only if the renewals
// have it too: otherwise a full disk refuses the renewals, lets this record through, and so ends every lease. During a
// rolling update, schedule the old form of the record until QuorumNode::LowestHostVersion allows the new one.
struct ScheduledRecord {
  absl::Time time = absl::InfinitePast();  // on the clock of CommittedRecord::time
  std::string data = {};
  bool frees_space = false;  // as in WriteOptions
  int32_t host_version = 0;  // likewise
};

// The long part of a query or a digest. It runs on one of the node's reader threads, beside Apply and beside others of
// its kind, so it may use only what it has captured: a view of the state. It ends before the node has shut down.
using DeferredAnswer = absl::AnyInvocable<absl::StatusOr<std::string>() &&>;

// A moment of a state machine's state, to be written down while the state machine goes on. Used by one thread, which
// may be another one than the apply thread; its calls may block.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  // The next record of the snapshot, at most limits::kSnapshotRecordBytesMax bytes; nullopt: that was all. The same
  // state must give the same records in the same order on every node. An error abandons the snapshot.
  // While a call hangs, the log isn't trimmed.
  virtual absl::StatusOr<std::optional<std::string>> Next() = 0;
};

// The records of a snapshot that is being loaded, as its source gave them.
class SnapshotRecords {
 public:
  virtual ~SnapshotRecords() = default;
  // nullopt: that was all. The view is valid until the next call.
  virtual absl::StatusOr<std::optional<absl::string_view>> Next() = 0;
};

// Called by one thread at a time (the node's apply thread), never with a lock of quorate held. A call
// may block; the quorum goes on without it. It may call into the QuorumNode, but must not wait there
// for its own progress. An error, or an exception, halts the node: a record is never skipped. One of CaptureSnapshot
// or of a digest fails only that snapshot or comparison, and one of NextScheduledRecord is the problem timer_failing.
class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // Committed data records, in offset order, each exactly once per start of the process. Offsets may
  // skip: the quorum's own records are not shown. Must be deterministic in the records, however they are
  // grouped into calls: one call gets all that wait, up to 1,024, or fewer if that would take long.
  virtual absl::Status Apply(absl::Span<const CommittedRecord> records) = 0;
  // Captures the state as it is now, for a snapshot that stands for everything applied so far. Must be quick - share
  // structure, copy on write - because nothing is applied meanwhile. Null: this state machine takes no snapshots, so
  // that its log is kept for ever.
  virtual absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() {
    return std::unique_ptr<SnapshotSource>();
  }
  // Replaces the whole state by that of a snapshot which stands for everything below `position.end`. Called before the
  // first Apply when the log begins with a snapshot, and later when this node fell behind further than the leader's log
  // reaches back. An error halts the node.
  virtual absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position);
  // Stands in for QuorumOptions::digest where that is unset. Without either, replicas compare a hash of their
  // snapshots. A release that changes what they compare must raise QuorumOptions::host_version.
  // Don't compute it with absl::Hash, which differs between processes.
  virtual absl::StatusOr<std::string> DigestForComparison() { return absl::UnimplementedError("there is no digest"); }
  // Takes a view of the state, and returns the function that computes DigestForComparison's bytes from it, so that a
  // comparison doesn't hold up Apply. Null: DigestForComparison is called instead.
  virtual absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() { return DeferredAnswer(); }
  // The state's earliest timer, if it has one. The leader asks after each Apply, after a snapshot's load, and when it
  // begins to lead. At that time it writes the record, in its own epoch. The record may come early, late, twice, or
  // when nothing is due any more, so let Apply treat it as "do what is due at `record.time`". Must be quick, and must
  // not change the state.
  //
  // One scheduled record is in flight at a time, and the next follows at least 10 ms later. Timers also work in a
  // host's groups, in sharded state and on a database, where this call comes after the commit and counts as a read. An
  // idle group sleeps until its deadline, and notices within a minute if the wall clock jumps ahead.
  //
  // Renewing all leases in each new epoch (docs/manual/leader-work.md) has two limits. A silent client keeps its lease
  // while the leader changes more often than the lease lasts. And a lease must outlast the outages that begin no epoch:
  // a pause of all members, a stall of all disks, overload, a large record on a narrow link, and the
  // QuorumTimeouts::fetch in which a leader that has lost its majority still writes records that may commit later.
  virtual absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() { return std::nullopt; }
  // The latest leadership, after everything committed before it was applied. Epochs never go back. When the node stops,
  // a last report has no `is_self`, unless a callback destroys the node. The news waits for the apply thread, so a slow
  // Apply or read delays it: for work that only the leader may do, use QuorumMemberOptions::while_leading.
  // In an event loop, or in a host's group, which lacks that option, start and stop the work here, and pass the epoch
  // as WriteOptions::expected_epoch. Any other effect needs the epoch as a fencing token.
  virtual void OnLeadership(const Leadership& leadership) { (void)leadership; }
  // True for a DiskStateMachine, so that a node can refuse one that is passed as a plain StateMachine.
  [[nodiscard]] virtual bool keeps_state_on_disk() const { return false; }
  // True promises that Apply, OnLeadership and all callbacks passed to the node return within microseconds, and never
  // wait. They then run on the thread that learns of the commit, still one at a time. Asked once, by
  // QuorumNode::Create.
  [[nodiscard]] virtual bool never_blocks() const { return false; }

 private:
  // Not for applications. It stands in for a dynamic_cast, so that they may be compiled with -fno-rtti.
  friend struct DiskStateMachineCast;
  [[nodiscard]] virtual bool quorate_internal_is_disk_state_machine() const { return false; }
};

}  // namespace quorate

#endif  // QUORATE_STATE_MACHINE_H_
