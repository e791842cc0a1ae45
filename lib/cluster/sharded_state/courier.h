// File: cluster/sharded_state/courier.h
//
// Delivers the messages of the partitions that this instance leads (docs/internals/messages.md).
//
// It keeps nothing that matters: a receiver takes a run only at its own position, and says where that is. So a new
// leader simply begins with its oldest message, and an old one that goes on does no harm.
//
// Each receiving partition has one delivery under way, with the runs of all senders here.
//
// Thread-safe. Its state belongs to one executor, "quorate-courier".
#ifndef QUORATE_CLUSTER_SHARDED_STATE_COURIER_H_
#define QUORATE_CLUSTER_SHARDED_STATE_COURIER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/mutex.h"
#include "base/stoppable_executor.h"
#include "cluster/sharded_state/feed.h"
#include "cluster/sharded_state/plane.h"
#include "quorate/record.h"
#include "service/by_key/key_router.h"

namespace quorate::raft_topics {

// A pause ends by itself if its backup doesn't renew it for so long.
inline constexpr absl::Duration kPauseLease = absl::Minutes(1);

class Courier : public std::enable_shared_from_this<Courier> {
 public:
  // The pointers stay valid until Stop has returned.
  struct Parts {
    Plane* plane = nullptr;
    requests::Requests* requests = nullptr;
    Clock* clock = nullptr;
    ExecutorFactory* executors = nullptr;
    // The router is the courier's own, because writes that wait for room in a queue may fill the application's window.
    std::function<absl::StatusOr<std::unique_ptr<service::KeyRouter>>()> make_router = {};
    std::shared_ptr<Feeds> feeds = {};  // null without a Kafka broker
  };

  static std::shared_ptr<Courier> Start(Parts parts);
  explicit Courier(Parts parts);
  void Stop();

 private:
  struct Stream {
    std::string topic = {};
    bool is_kafka = false;
    quorum::StreamPosition delivered = {};  // by the last receipt
    std::optional<quorum::StreamPosition> conflict = {};
    // The receiver's leader has turned down the message that ends here, `rejections` times.
    quorum::StreamPosition rejected = {};
    int rejections = 0;
    std::string rejection = {};
    std::unique_ptr<Feed> feed = {};
  };
  using StreamId = std::pair<Uuid, int32_t>;
  // A partition that this instance leads, for one epoch.
  struct Sender {
    ReplicaPtr replica = {};
    Epoch epoch = {};
    Uuid origin = {};
    std::map<StreamId, Stream> streams = {};
    bool is_logging = false;
    std::optional<quorum::MessageState::Pause> pause = {};
    Instant paused_at = {};
    std::map<TopicPartition, std::pair<Instant, std::string>> troubles = {};  // since when, and the last cause
  };
  // A Kafka topic is another receiver for each sender.
  using ReceiverId = std::tuple<Uuid, int32_t, std::optional<PartitionId>>;
  struct Receiver {
    std::string topic = {};
    std::set<PartitionId> senders = {};  // they may have messages for it
    PartitionId last_served = {};
    bool is_busy = false;
    Instant rests_until = {};
    size_t messages_max = SIZE_MAX;  // lower while it looks for the message that a delivery was turned down for
  };
  struct Run {
    PartitionId sender = {};
    ReplicaPtr replica = {};
    Epoch epoch = {};
    quorum::StreamSlice slice = {};
  };

  void Touch(const PartitionId& id);
  void LookAtTouched();
  void Tick();
  // Returns whether the partition needs further ticks.
  bool Look(const PartitionId& id, bool reports);
  void WatchPause(const PartitionId& id, Sender& sender, const std::optional<quorum::MessageState::Pause>& pause);
  bool IsBound(const PartitionId& id, Sender& sender, const quorum::OutboxTarget& target, const MetadataImage& image);
  void Bind(const PartitionId& id, Sender& sender, const quorum::OutboxTarget& target);
  void Report(const PartitionId& id, Sender& sender, const std::vector<quorum::OutboxTarget>& targets);
  void Log(const PartitionId& id, Sender& sender, const quorum::MessageRecord& record);
  void NoteTrouble(Sender& sender, const TopicPartition& receiver, absl::string_view cause) const;
  void ShowTrouble(Sender& sender, const quorum::MessageState::Summary& summary) const;
  Sender* FindSender(const PartitionId& id, const ReplicaPtr& replica, Epoch epoch);

  void DeliverAll();
  std::vector<Run> Collect(const ReceiverId& id, Receiver& receiver);
  void DeliverToPartition(const ReceiverId& id, const std::vector<Run>& runs, Feed::Done done);
  void DeliverToKafka(const ReceiverId& id, const Run& run, Feed::Done done);
  void OnReceipt(const ReceiverId& id, const std::vector<Run>& runs, absl::StatusOr<quorum::Receipt> receipt);
  static void NotePosition(const quorum::StreamName& name, const Run& run, quorum::StreamPosition position,
                           Stream& stream);

  const Parts parts_;
  const std::shared_ptr<StoppableExecutor> lane_;  // callbacks that outlive the courier only post to it
  Mutex mutex_;
  std::set<PartitionId> touched_ QUORATE_GUARDED_BY(mutex_);

  std::unique_ptr<service::KeyRouter> router_;
  std::map<PartitionId, Sender> senders_;
  std::set<PartitionId> ticking_;  // of those
  std::map<ReceiverId, Receiver> receivers_;
  std::set<ReceiverId> due_;
  bool is_tick_due_ = false;
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_COURIER_H_
