// File: quorum/state/message_state.h
//
// What a partition replicates beside its state machine for the sake of messages (docs/internals/messages.md): its
// outbox, its position in each stream that it receives, and its dead letters. All that depends only on the log, however
// the records are grouped into calls of Apply.
//
// The apply thread changes it. Any thread may read it.
#ifndef QUORATE_QUORUM_STATE_MESSAGE_STATE_H_
#define QUORATE_QUORUM_STATE_MESSAGE_STATE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "quorate/state_machine.h"
#include "quorum/state/outbox.h"

namespace quorate::quorum {

// A larger message, its key included, is a dead letter at once. The limit is part of the log's format.
inline constexpr size_t kMessageBytesMax = 1'000'000;

struct DeadLetter {
  uint64_t number = 0;
  bool is_incoming = false;
  std::string topic = {};  // from which it came, or to which it was sent
  std::string cause = {};
  MessagePtr message = {};  // of an incoming one, only the data
};

class MessageState {
 public:
  struct Options {
    Uuid topic_id = {};                     // the partition's own
    std::vector<std::string> targets = {};  // DeclaredTopic::sends_to
    size_t bytes_max = 0;                   // DeclaredTopic::send_queue_bytes
    std::function<void()> on_change = {};   // runs on the apply thread, without a lock, while the outbox is in use
  };
  // A record of a proposal that goes to the state machine.
  struct Incoming {
    size_t index = 0;
    absl::string_view sender = {};
  };
  // While it lasts, no stream to a Raft topic is read or trimmed (M-252).
  struct Pause {
    uint64_t token = 0;
    Uuid own_id = {};  // another one than the topic's shows a restore
    uint64_t renewals = 0;
    friend bool operator==(const Pause&, const Pause&) = default;
  };
  struct Summary {
    Uuid origin = {};
    std::optional<Pause> pause = {};
    std::vector<OutboxTarget> targets = {};
    size_t queued = 0;
    size_t dead_letters = 0;
    std::optional<DeadLetter> oldest_letter = {};
    uint64_t last_letter = 0;
  };

  explicit MessageState(Options options) : options_(std::move(options)) {}

  // ---- For the apply thread ----
  // Which records a proposal of kMessageSession would pass on now. It changes nothing.
  [[nodiscard]] std::vector<Incoming> Preview(absl::Span<const std::string> records) const;
  // Takes such a proposal at `offset`. `records` and `result` must stay valid until Settle, which sets the result.
  absl::StatusOr<std::vector<Incoming>> Add(Offset offset, absl::Span<const absl::string_view> records,
                                            std::string* result);
  // Follows the Apply of `records`, which are all since the last call. Returns whether the state has changed.
  absl::StatusOr<bool> Settle(absl::Span<const CommittedRecord> records);
  void SetLevel(int16_t level) { level_.store(level, std::memory_order_relaxed); }
  // The bytes are empty for a partition that has never sent, received or paused.
  [[nodiscard]] std::string Encode() const;
  absl::Status Load(absl::string_view bytes);

  // ---- For the leader ----
  [[nodiscard]] bool sends() const { return !options_.targets.empty(); }
  // Both fail with kOverloaded. Messages pass a full queue, or two partitions that send to each other would wait for
  // ever.
  [[nodiscard]] absl::Status CheckTakesWrites() const;
  [[nodiscard]] absl::Status CheckTakesMessages() const;
  [[nodiscard]] absl::Status CheckLevel() const;
  [[nodiscard]] Summary Summarize() const;
  // As in Outbox.
  [[nodiscard]] std::map<std::string, Uuid> BoundRaftTopics() const;
  [[nodiscard]] std::optional<StreamPosition> PositionAt(const StreamName& name, uint64_t count) const;
  [[nodiscard]] StreamSlice Read(const StreamName& name, StreamPosition after, size_t count_max,
                                 size_t bytes_max) const;

 private:
  // What must wait until the records before it have been applied.
  struct Step {
    Offset offset = {};
    MessageRecord record = {};
    std::string* result = nullptr;
    bool is_admitted = false;
  };
  using Sender = std::pair<std::string, Uuid>;  // its topic's name and origin

  [[nodiscard]] StreamPosition PositionOf(const Delivery::Run& run) const;
  [[nodiscard]] std::vector<Incoming> Select(const MessageRecord& record) const;
  absl::Status TakeEffects(const CommittedRecord& record) QUORATE_REQUIRES(mutex_);
  void Enqueue(const std::string& topic, MessagePtr message) QUORATE_REQUIRES(mutex_);
  void Bury(bool is_incoming, absl::string_view topic, absl::string_view cause, MessagePtr message)
      QUORATE_REQUIRES(mutex_);
  std::list<DeadLetter> TakeLetters(uint64_t up_to) QUORATE_REQUIRES(mutex_);
  void Take(const Step& step) QUORATE_REQUIRES(mutex_);
  bool TakePause(const DeliveryPause& pause) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool IsPaused(absl::string_view topic) const QUORATE_REQUIRES(mutex_);

  const Options options_;
  std::atomic<int16_t> level_{0};

  // Only the apply thread uses these. They decide what reaches Apply, and so change before it.
  std::map<Sender, std::map<int32_t, StreamPosition>> inbox_;
  uint64_t letters_taken_ = 0;  // the dead letters up to this number are gone
  std::vector<Step> steps_;

  mutable Mutex mutex_;
  Outbox outbox_ QUORATE_GUARDED_BY(mutex_);
  std::optional<Pause> pause_ QUORATE_GUARDED_BY(mutex_);
  std::list<DeadLetter> letters_ QUORATE_GUARDED_BY(mutex_);
  size_t letter_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint64_t last_letter_ QUORATE_GUARDED_BY(mutex_) = 0;
  // The queue's size after the last write that has sent, or after a load. Only the leader's checks use it.
  size_t written_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
};

// Fails if the record has sent, and hasn't been refused. For a state machine that isn't a partition's.
absl::Status CheckSendsNothing(const CommittedRecord& record);

// Makes the node a partition, before its start.
void AttachMessageState(QuorumNode& node, std::shared_ptr<MessageState> messages);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_MESSAGE_STATE_H_
