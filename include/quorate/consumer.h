// File: quorate/consumer.h
//
// Reads records inside a broker's process. If this broker has a replica of a partition, as leader or follower, the
// consumer reads it directly, without a socket or a request. Other partitions are fetched from their leaders.
//
//   auto consumer = quorate::Consumer::Create(node.get(), {});
//   (*consumer)->Assign({{"orders", 0}, {"orders", 1}}, quorate::ReadFrom::Beginning());
//   while (running) {
//     auto polled = (*consumer)->Poll(absl::Milliseconds(100));
//     if (!polled.ok()) { Log(polled.status()); continue; }         // other partitions can still be read
//     for (const auto& [partition, fetched] : *polled) {
//       for (const quorate::ConsumerRecord& record : fetched.records) Handle(partition, record);
//     }
//   }
//
// An application that must not block, or that runs on a simulated clock, calls Read instead of Poll. Read handles one
// partition at a time.
//
// To resume after a restart, commit the positions under a group id (ConsumerOptions::group_id):
//
//   (*consumer)->Commit({{partition, fetched.next}}, [](absl::Status stored) { … });
//   (*consumer)->Committed({partition}, [](absl::StatusOr<quorate::Positions> positions) { … });   // then Seek
//
// With Assign, the application chooses the partitions. The consumer doesn't join the group, but Kafka's tools still
// show the group's lag. With Subscribe, the consumer joins the group and shares the topics' partitions with the other
// members. Those members may be any Kafka clients:
//
//   auto consumer = quorate::Consumer::Create(node.get(), {.group_id = "billing"});
//   (*consumer)->Subscribe({"orders"}, {});   // then Poll as above
//
// When the node's Shutdown or BeginControlledShutdown begins, a member's Poll fails with kShuttingDown. The member then
// commits all but its last Poll (with auto_commit) and leaves, without a rebalance callback, and without waiting for
// the application's handler. That happens after the producers have finished, and takes at most five seconds, or a fifth
// of the deadline. If its broker dies or is fenced, the group drops the member at once, and the others take over at
// their next heartbeat. A member on a fenced broker joins again once that broker is unfenced.
//
// If an assigned topic is deleted and created again, Poll reads the new topic from its beginning. With
// OffsetReset::kError, Poll reports OFFSET_OUT_OF_RANGE instead.
//
// Only records below the high watermark are returned. Records arrive decompressed, and point into memory that the
// enclosing FetchedRecords object owns.
//
// An unclean election can replace records that were read. So a position is an offset and its leader epoch (KIP-320),
// and Poll and Read go back to the first replaced offset. With OffsetReset::kError, they report OFFSET_OUT_OF_RANGE
// instead. The consumer remembers the epochs of the offsets that it has returned, and adds them to fetches and commits.
//
// All methods are thread-safe. Each `done` callback runs exactly once, with no lock held. These callbacks run on the
// node's apply thread, or on their own (NodeOptions::separate_client_callbacks). Once the node is shut down,
// every callback has run, and later calls fail with kShuttingDown. The consumer and the records that it returned may
// outlive the node.
#ifndef QUORATE_CONSUMER_H_
#define QUORATE_CONSUMER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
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
#include "quorate/record.h"
#include "quorate/types.h"

namespace quorate {

class Node;

// Where in a partition reading begins.
class ReadFrom {
 public:
  enum class Kind : uint8_t { kOffset, kBeginning, kEnd, kTime };

  // `leader_epoch` is for a position that the application has stored itself: see FetchedRecords::leader_epoch.
  static ReadFrom At(Offset offset, Epoch leader_epoch = Epoch(-1)) {
    return ReadFrom(Kind::kOffset, offset, {}, leader_epoch);
  }
  static ReadFrom Beginning() { return ReadFrom(Kind::kBeginning, kNoOffset, {}); }
  static ReadFrom End() { return ReadFrom(Kind::kEnd, kNoOffset, {}); }  // new records only
  // The first record with that timestamp or a later one; the log end if there is none.
  static ReadFrom Time(absl::Time time) { return ReadFrom(Kind::kTime, kNoOffset, time); }

  [[nodiscard]] Kind kind() const { return kind_; }
  [[nodiscard]] Offset offset() const { return offset_; }
  [[nodiscard]] absl::Time time() const { return time_; }
  [[nodiscard]] Epoch leader_epoch() const { return leader_epoch_; }

 private:
  ReadFrom(Kind kind, Offset offset, absl::Time time, Epoch leader_epoch = Epoch(-1))
      : kind_(kind), offset_(offset), time_(time), leader_epoch_(leader_epoch) {}

  Kind kind_;
  Offset offset_;
  absl::Time time_;
  Epoch leader_epoch_;
};

struct ConsumerRecord {
  Offset offset = kNoOffset;
  absl::Time timestamp = absl::InfinitePast();  // InfinitePast: the record has no timestamp
  std::optional<absl::string_view> key = {};
  std::optional<absl::string_view> value = {};
  std::vector<RecordHeader> headers = {};
};

// Records of one partition, in order. Their string_views stay valid as long as this object lives, even if it is moved.
struct FetchedRecords {
  std::vector<ConsumerRecord> records = {};
  // The next offset to read, usually the last record's offset plus one. It is higher if the read skipped transaction
  // markers, aborted records, or gaps left by compaction. After an unclean election, it may lie below the read's start.
  Offset next = kNoOffset;
  Offset high_watermark = kNoOffset;                     // the end of the committed records, as this replica knows it
  std::vector<std::shared_ptr<const void>> memory = {};  // owns the bytes that `records` point to
  // The leader epoch of `next`, or -1. If you store `next` outside a group, store this too, for ReadFrom::At.
  Epoch leader_epoch = Epoch(-1);
};

// The next offset to read in each partition. Use FetchedRecords::next, or the offset of the last handled record plus
// one.
using Positions = std::vector<std::pair<TopicPartition, Offset>>;

// The policy for a position that is out of range, for example because retention has deleted its record.
enum class OffsetReset : uint8_t { kBeginning, kEnd, kError };

// The comments name the equivalent settings of Kafka's consumer.
struct ConsumerOptions {
  bool read_committed = true;  // isolation.level: hide records of open and aborted transactions
  // auto.offset.reset, for Poll. The default resumes at the oldest record that still exists.
  OffsetReset offset_reset = OffsetReset::kBeginning;
  int32_t partition_bytes = 1 << 20;  // max.partition.fetch.bytes, for Poll; the first batch may exceed it
  size_t buffer_bytes = 50u << 20;    // fetch.max.bytes: the total that is prefetched for Poll
  std::string group_id = {};          // group.id: the group that Commit and Committed use
  absl::Duration commit_timeout = absl::Minutes(1);  // default.api.timeout.ms, for Commit and Committed
  // The remaining options apply to Subscribe only. With auto_commit (enable.auto.commit), the consumer commits its
  // positions periodically, and before partitions are revoked. Such a commit covers all records that earlier Polls have
  // returned. Therefore handle all records of a Poll before polling again, or turn auto_commit off.
  bool auto_commit = true;
  absl::Duration auto_commit_interval = absl::Seconds(5);  // auto.commit.interval.ms
  absl::Duration session_timeout = absl::Seconds(45);      // session.timeout.ms
  absl::Duration heartbeat_interval = absl::Seconds(3);    // heartbeat.interval.ms
  absl::Duration max_poll_interval = absl::Minutes(5);     // max.poll.interval.ms: longest gap between Polls

  // max.poll.records: the most records that one Poll returns, with Assign too. Positions and commits stop behind them.
  size_t max_poll_records = 500;
  // Whether the auto_commit of Unsubscribe and of the destructor covers the records of the last Poll. By default it
  // doesn't, because their handler may have failed, and the partition's next owner gets them again. It never does while
  // an exception unwinds the stack.
  bool commit_last_poll = false;
};

// These callbacks run inside Poll, Subscribe and Unsubscribe, on that call's thread, and may call the consumer. An
// exception becomes that call's error. Each may be null. Rebalances are eager: all partitions are revoked before new
// ones are assigned.
struct RebalanceCallbacks {
  using Callback = std::function<void(const std::vector<TopicPartition>&)>;
  // An assigned partition starts at its committed offset. If no offset is committed, ConsumerOptions::offset_reset
  // selects the start. Call Seek to start elsewhere.
  Callback on_assigned = {};
  Callback on_revoked = {};  // a Commit made in this callback is stored before another member takes over
  Callback on_lost = {};     // the membership has ended, so it is too late to commit; if null, on_revoked runs
};

// A consumer's generation and member id in its group. The defaults mean that it hasn't joined.
struct GroupMembership {
  int32_t generation = -1;
  std::string member_id = {};
  // Opaque. It lets a transaction commit offsets with the leader epochs at which this consumer has read them.
  std::shared_ptr<const void> read_epochs = {};
};

struct ReadOptions {
  int32_t bytes_max = 1 << 20;  // the first batch may exceed it
  // If no record arrives within this time, `done` runs with an empty result. At most five minutes.
  absl::Duration wait_max = absl::Milliseconds(500);
};

class Consumer {
 public:
  using ReadDone = absl::AnyInvocable<void(absl::StatusOr<FetchedRecords>) &&>;
  using Polled = std::vector<std::pair<TopicPartition, FetchedRecords>>;
  using CommitDone = absl::AnyInvocable<void(absl::Status) &&>;
  using CommittedDone = absl::AnyInvocable<void(absl::StatusOr<Positions>) &&>;
  using OffsetDone = absl::AnyInvocable<void(absl::StatusOr<Offset>) &&>;

  // `node` must be a broker, but needn't be started yet. Fails with kInvalidArgument if the node or an option is
  // unsuitable.
  static absl::StatusOr<std::unique_ptr<Consumer>> Create(Node* node, ConsumerOptions options);
  // The destructor commits and leaves the group like Unsubscribe (see commit_last_poll), but runs no rebalance
  // callback. Pending calls then fail with kShuttingDown before the destructor returns. No callback runs afterwards.
  // The remaining callbacks run on the destructor's thread, possibly beside the apply thread.
  virtual ~Consumer() = default;

  // Fetches records of one partition, starting at `from`, and passes them to `done`. An offset outside the log fails
  // with OFFSET_OUT_OF_RANGE.
  virtual void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, ReadDone done) = 0;

  // Replaces the set of partitions that Poll reads. A partition that was already assigned also seeks to `from`.
  // Assign and Seek convert End() and Time() to offsets immediately, so that Poll doesn't miss records that are
  // produced after the call. To get the offsets, both methods wait up to two seconds for the partition leaders. The
  // wait is skipped inside a node's callback, and on an executor that the application has supplied to the node.
  virtual absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from) = 0;
  // Changes the position of an assigned partition and discards its prefetched records.
  virtual absl::Status Seek(const TopicPartition& partition, ReadFrom from) = 0;
  // The next offset that Poll reads; nullopt while it isn't known.
  [[nodiscard]] virtual std::optional<Offset> Position(const TopicPartition& partition) const = 0;

  // Blocks until an assigned partition has records, and returns at most max_poll_records. Returns an empty result after
  // `timeout`. With a zero timeout, Poll returns only prefetched records and never blocks, so it also works on a
  // simulated clock. An error concerns either the group or a single partition, for example a partition that doesn't
  // exist. If the error persists, it is reported again. The result stays within buffer_bytes, counted before
  // decompression, unless one batch is larger. Each partition prefetches at least one batch.
  virtual absl::StatusOr<Polled> Poll(absl::Duration timeout) = 0;

  // Commits positions for the group. `done` gets OK once the positions are on the disks of all in-sync replicas.
  // Commits apply in call order, so the last one wins. Fails with UNKNOWN_MEMBER_ID if the group has members and this
  // consumer isn't one of them.
  virtual void Commit(Positions positions, CommitDone done) = 0;
  // Returns the committed offsets in the order of `partitions`. A partition without a commit gets kNoOffset.
  virtual void Committed(std::vector<TopicPartition> partitions, CommittedDone done) = 0;

  // Joins ConsumerOptions::group_id on the classic protocol, with the range and roundrobin assignors. The call replaces
  // an earlier subscription, and can't be combined with Assign. Rebalances proceed only while the application calls
  // Poll. A member that doesn't poll for max_poll_interval leaves the group, and its next Poll calls on_lost and
  // rejoins. There is no cooperative rebalancing, static membership or subscription by regex.
  virtual absl::Status Subscribe(const std::vector<std::string>& topics, const RebalanceCallbacks& callbacks) = 0;
  // Revokes the partitions, completes the pending commits, and leaves the group. Unsubscribe waits up to five seconds
  // for these steps. It doesn't wait if it is called from a node's callback, or on an executor that the application has
  // supplied to the node.
  virtual absl::Status Unsubscribe() = 0;
  // The partitions that Poll reads, including paused ones, in ascending order.
  [[nodiscard]] virtual std::vector<TopicPartition> Assignment() const = 0;
  // Returns the generation and member id of this consumer's latest assignment. Any Poll may change them. To commit
  // offsets in a transaction, call this method right after the Poll that returned the transaction's first input
  // records, and put the result into TransactionOffsets::member (producer.h).
  [[nodiscard]] virtual GroupMembership CurrentMembership() const = 0;

  // Poll returns no records of a paused partition. Resume, Assign or a rebalance ends the pause. The partition keeps
  // its position.
  virtual absl::Status Pause(const std::vector<TopicPartition>& partitions) = 0;
  virtual absl::Status Resume(const std::vector<TopicPartition>& partitions) = 0;
  // Makes a waiting Poll return at once without records. If no Poll is waiting, the next Poll returns at once.
  virtual void Wake() = 0;

  // The topic's partitions in this node's metadata, or UNKNOWN_TOPIC_OR_PARTITION.
  [[nodiscard]] virtual absl::StatusOr<std::vector<TopicPartition>> ListPartitions(absl::string_view topic) const = 0;
  // Converts `from` to an offset: the partition's current beginning or end, or its first record at or after a time.
  virtual void FindOffset(const TopicPartition& partition, ReadFrom from, OffsetDone done) = 0;
};

}  // namespace quorate

#endif  // QUORATE_CONSUMER_H_
