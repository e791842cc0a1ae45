#include "cluster/sharded_state/courier.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/send_scope.h"
#include "cluster/requests/requests.h"
#include "cluster/sharded_state/controller_calls.h"
#include "cluster/sharded_state/message_calls.h"
#include "quorum/state/refusals.h"

namespace quorate::raft_topics {
namespace {

using quorum::DeliveryReport;
using quorum::OutboxTarget;

// A report costs a record, and only lets the queue shrink.
constexpr absl::Duration kCourierTick = absl::Milliseconds(50);
constexpr absl::Duration kRestAfterFailedDelivery = absl::Milliseconds(250);
constexpr absl::Duration kDeliveryTimeout = absl::Seconds(10);
// Elections and restarts take less.
constexpr absl::Duration kDeliveryPatience = absl::Seconds(10);
constexpr int32_t kWholeTopic = -1;
constexpr size_t kDeliveryMessagesMax = 1024;
constexpr size_t kDeliveryBytesMax = 256u << 10;
// A trial may fail once only because its call had little time left.
constexpr int kRejectionsOfDeadLetter = 2;

}  // namespace

std::shared_ptr<Courier> Courier::Start(Parts parts) {
  auto courier = std::make_shared<Courier>(std::move(parts));
  courier->parts_.plane->WatchOutboxes([weak = std::weak_ptr(courier)](const PartitionId& id) {
    if (const std::shared_ptr<Courier> own = weak.lock()) own->Touch(id);
  });
  for (const ReplicaPtr& replica : courier->parts_.plane->Replicas()) courier->Touch(replica->info().id);
  return courier;
}

Courier::Courier(Parts parts)
    : parts_(std::move(parts)), lane_(std::make_shared<StoppableExecutor>(parts_.executors, "quorate-courier")) {}

void Courier::Stop() {
  lane_->Stop();
  router_.reset();
  senders_.clear();
}

// ---- The senders ----

void Courier::Touch(const PartitionId& id) {
  const MutexLock lock(mutex_);
  if (touched_.empty()) lane_->Post([this] { LookAtTouched(); });
  touched_.insert(id);
}

void Courier::LookAtTouched() {
  std::set<PartitionId> touched;
  {
    const MutexLock lock(mutex_);
    touched.swap(touched_);
  }
  for (const PartitionId& id : touched) {
    if (Look(id, /*reports=*/false)) ticking_.insert(id);
  }
  DeliverAll();
  if (!ticking_.empty() && !std::exchange(is_tick_due_, true))
    lane_->PostAt(parts_.clock->Now() + kCourierTick, [this] { Tick(); });
}

void Courier::Tick() {
  is_tick_due_ = false;
  {
    const SendScope one_write;
    std::erase_if(ticking_, [this](const PartitionId& id) { return !Look(id, /*reports=*/true); });
  }
  for (const auto& [id, receiver] : receivers_) due_.insert(id);
  LookAtTouched();
}

Courier::Sender* Courier::FindSender(const PartitionId& id, const ReplicaPtr& replica, Epoch epoch) {
  const auto found = senders_.find(id);
  const bool is_same = found != senders_.end() && found->second.replica == replica && found->second.epoch == epoch;
  return is_same ? &found->second : nullptr;
}

// A leader counts as one only once it has applied all that was committed, and so all that was ever delivered.
bool Courier::Look(const PartitionId& id, bool reports) {
  const ReplicaPtr replica = parts_.plane->Find(id);
  const Leadership leadership = replica == nullptr ? Leadership() : replica->leadership();
  if (!leadership.is_self || FindSender(id, replica, leadership.epoch) == nullptr) {
    // A feed takes its callback with it.
    std::erase_if(receivers_, [&id](const auto& receiver) { return std::get<2>(receiver.first) == id; });
    senders_.erase(id);
    if (!leadership.is_self) return false;
    senders_.emplace(id, Sender{replica, leadership.epoch});
  }
  Sender& sender = senders_.at(id);
  const quorum::MessageState::Summary summary = replica->messages().Summarize();
  sender.origin = summary.origin;
  WatchPause(id, sender, summary.pause);
  const MetadataImagePtr image = parts_.requests->Image();
  for (const OutboxTarget& target : summary.targets) {
    const bool is_paused = summary.pause.has_value() && target.id != Uuid() && !target.is_kafka;
    if (is_paused) NoteTrouble(sender, {target.topic, kWholeTopic}, "a backup has paused the messages");
    if (is_paused || !IsBound(id, sender, target, *image)) continue;
    for (const OutboxTarget::Stream& queued : target.streams) {
      Stream& stream = sender.streams[{target.id, queued.partition}];
      stream.topic = target.topic;
      stream.is_kafka = target.is_kafka;
      // An operator may number the stream anew.
      if (queued.has_conflict) stream = {target.topic};
      if (queued.has_conflict || queued.sent == stream.delivered.count) continue;
      const ReceiverId to{target.id, queued.partition, target.is_kafka ? std::optional(id) : std::nullopt};
      Receiver& receiver = receivers_[to];
      receiver.topic = target.topic;
      receiver.senders.insert(id);
      due_.insert(to);
    }
  }
  if (reports) {
    Report(id, sender, summary.targets);
    ShowTrouble(sender, summary);
  }
  return !summary.targets.empty() || summary.pause.has_value();
}

// Only the log says whether a pause has lasted, so this clock decides nothing about a backup.
void Courier::WatchPause(const PartitionId& id, Sender& sender,
                         const std::optional<quorum::MessageState::Pause>& pause) {
  if (std::exchange(sender.pause, pause) != pause) sender.paused_at = parts_.clock->Now();
  if (!pause.has_value() || sender.is_logging) return;
  if (pause->own_id != id.topic.value() || parts_.clock->Now() - sender.paused_at >= kPauseLease)
    Log(id, sender, quorum::DeliveryPause{quorum::DeliveryPause::Step::kEnd, pause->token});
}

bool Courier::IsBound(const PartitionId& id, Sender& sender, const OutboxTarget& target, const MetadataImage& image) {
  const std::optional<TopicInfo> topic = image.FindTopic(target.topic);
  if (!topic.has_value()) {
    NoteTrouble(sender, {target.topic, kWholeTopic}, "the topic doesn't exist");
    // After a restart without controllers, the image lacks all topics, and the partitions still serve.
    return target.id != Uuid() && !target.is_kafka;
  }
  if (topic->id.value() == target.id) {
    sender.troubles.erase({target.topic, kWholeTopic});
    return true;
  }
  const TopicKind kind = image.KindOf(topic->id);
  if (kind != TopicKind::kRaft && kind != TopicKind::kRecords) {
    NoteTrouble(sender, {target.topic, kWholeTopic}, "the topic has neither state machines nor Kafka's records");
  } else if (!sender.is_logging) {
    NoteTrouble(sender, {target.topic, kWholeTopic}, "the controllers haven't confirmed the topic's id");
    Bind(id, sender, target);
  }
  return false;
}

void Courier::Bind(const PartitionId& id, Sender& sender, const OutboxTarget& target) {
  sender.is_logging = true;
  auto bind = [this, id, replica = sender.replica, epoch = sender.epoch, name = target.topic,
               previous = target.id](const MetadataImagePtr& image) {
    Sender* const same = FindSender(id, replica, epoch);
    if (same == nullptr) return;
    same->is_logging = false;
    const std::optional<quorum::Binding> binding = image == nullptr ? std::nullopt : NewBinding(*image, name, previous);
    // A feed of the former topic must first end its transaction, which would hold up the new one's consumers.
    const auto feed = receivers_.find({previous, 0, id});
    if (!binding.has_value() || (feed != receivers_.end() && feed->second.is_busy)) return;
    if (feed != receivers_.end()) receivers_.erase(feed);
    std::erase_if(same->streams, [&](const auto& stream) { return stream.first.first == previous; });
    Log(id, *same, *binding);
  };
  parts_.requests->FreshImage(CallAsNode(*parts_.clock), [lane = lane_, bind = std::move(bind)](
                                                             const absl::StatusOr<requests::FreshImage>& fresh) {
    lane->Post([bind, image = fresh.ok() && !fresh->stale ? fresh->image : nullptr] { bind(image); });
  });
}

void Courier::Report(const PartitionId& id, Sender& sender, const std::vector<OutboxTarget>& targets) {
  if (sender.is_logging) return;
  DeliveryReport report;
  for (const OutboxTarget& target : targets) {
    if (sender.pause.has_value() && !target.is_kafka) continue;
    for (const OutboxTarget::Stream& queued : target.streams) {
      const auto found = sender.streams.find({target.id, queued.partition});
      if (found == sender.streams.end()) continue;
      Stream& stream = found->second;
      const quorum::StreamName name{target.topic, target.id, queued.partition};
      if (stream.is_kafka && stream.rejections >= kRejectionsOfDeadLetter && stream.rejected.count > queued.delivered) {
        report.entries.push_back({name, DeliveryReport::Kind::kRejected, stream.rejected, stream.rejection});
      } else if (stream.conflict.has_value()) {
        // If this record is lost, the next receipt tells the conflict again.
        report.entries.push_back({name, DeliveryReport::Kind::kConflict, *std::exchange(stream.conflict, {})});
      } else if (stream.delivered.count > queued.delivered) {
        report.entries.push_back({name, DeliveryReport::Kind::kDelivered, stream.delivered});
      }
    }
  }
  if (!report.entries.empty()) Log(id, sender, report);
}

// A later tick repeats what has had no effect.
void Courier::Log(const PartitionId& id, Sender& sender, const quorum::MessageRecord& record) {
  Proposal proposal = quorum::ProposalOfMessageRecord(record);
  proposal.expected_epoch = sender.epoch;
  auto done = [this, id, lane = lane_, replica = sender.replica,
               epoch = sender.epoch](const absl::StatusOr<Proposed>& /*result*/) {
    lane->Post([this, id, replica, epoch] {
      if (Sender* const same = FindSender(id, replica, epoch)) same->is_logging = false;
    });
  };
  sender.is_logging = sender.replica->Use(
      [&](QuorumNode& node) { quorum::ProposeKeepingMarks(node, std::move(proposal), std::move(done)); });
}

void Courier::NoteTrouble(Sender& sender, const TopicPartition& receiver, absl::string_view cause) const {
  sender.troubles.try_emplace(receiver, parts_.clock->Now(), "").first->second.second = std::string(cause);
}

void Courier::ShowTrouble(Sender& sender, const quorum::MessageState::Summary& summary) const {
  std::erase_if(sender.troubles, [&summary](const auto& trouble) {
    return std::ranges::count(summary.targets, trouble.first.topic, &OutboxTarget::topic) == 0;
  });
  std::string shown;
  for (const auto& [receiver, trouble] : sender.troubles) {
    if (parts_.clock->Now() - trouble.first >= kDeliveryPatience)
      shown = absl::StrCat(receiver.topic, ": ", trouble.second);
  }
  sender.replica->SetDeliveryTrouble(std::move(shown));
}

// ---- The receivers ----

void Courier::DeliverAll() {
  for (const ReceiverId& id : std::exchange(due_, {})) {
    const auto found = receivers_.find(id);
    if (found == receivers_.end()) continue;
    Receiver& receiver = found->second;
    if (receiver.is_busy || parts_.clock->Now() < receiver.rests_until) continue;
    const std::vector<Run> runs = Collect(id, receiver);
    if (runs.empty()) {
      receivers_.erase(found);
      continue;
    }
    receiver.is_busy = true;
    Feed::Done done = [this, id, runs, lane = lane_](absl::StatusOr<quorum::Receipt> receipt) {
      lane->Post([this, id, runs, receipt = std::move(receipt)] { OnReceipt(id, runs, receipt); });
    };
    std::get<2>(id).has_value() ? DeliverToKafka(id, runs.front(), std::move(done))
                                : DeliverToPartition(id, runs, std::move(done));
  }
}

// The senders take turns at being first. A rejected message goes alone.
std::vector<Courier::Run> Courier::Collect(const ReceiverId& id, Receiver& receiver) {
  const Uuid& topic_id = std::get<0>(id);
  const int32_t partition = std::get<1>(id);
  std::vector<PartitionId> turns(receiver.senders.begin(), receiver.senders.end());
  std::rotate(turns.begin(), std::ranges::upper_bound(turns, receiver.last_served), turns.end());
  std::vector<Run> runs;
  size_t messages_left = std::min(receiver.messages_max, kDeliveryMessagesMax);
  size_t bytes = 0;
  for (auto turn = turns.begin(); turn != turns.end() && messages_left > 0 && bytes < kDeliveryBytesMax; ++turn) {
    const auto sender = senders_.find(*turn);
    const Stream* stream = nullptr;
    if (sender != senders_.end() && sender->second.streams.contains({topic_id, partition}))
      stream = &sender->second.streams.at({topic_id, partition});
    quorum::StreamSlice slice;
    const auto read = [&](size_t count_max) {
      slice = sender->second.replica->messages().Read({receiver.topic, topic_id, partition}, stream->delivered,
                                                      count_max, kDeliveryBytesMax - bytes);
    };
    if (stream != nullptr && !stream->conflict.has_value()) read(messages_left);
    const bool is_rejected = !slice.messages.empty() && stream->rejected.count == slice.from.count + 1;
    if (is_rejected && !runs.empty()) continue;
    if (is_rejected) read(1);
    // A feed waits until its sender has logged the dead letter.
    if (slice.messages.empty() || (is_rejected && stream->is_kafka && stream->rejections >= kRejectionsOfDeadLetter)) {
      receiver.senders.erase(*turn);
      continue;
    }
    messages_left = is_rejected ? 0 : messages_left - slice.messages.size();
    for (const quorum::MessagePtr& message : slice.messages) bytes += message->bytes();
    runs.push_back({*turn, sender->second.replica, sender->second.epoch, std::move(slice)});
    receiver.last_served = *turn;
  }
  return runs;
}

void Courier::DeliverToPartition(const ReceiverId& id, const std::vector<Run>& runs, Feed::Done done) {
  if (router_ == nullptr) {
    absl::StatusOr<std::unique_ptr<service::KeyRouter>> made = parts_.make_router();
    if (!made.ok()) return std::move(done)(made.status());
    router_ = *std::move(made);
  }
  const int32_t partition = std::get<1>(id);
  quorum::Delivery delivery{std::get<0>(id)};
  service::KeyCall call{
      .topic = receivers_.at(id).topic, .is_query = true, .records = {""}, .timeout = kDeliveryTimeout};
  for (const Run& run : runs) {
    const Sender& sender = senders_.at(run.sender);
    delivery.runs.push_back({run.replica->info().topic, run.sender.topic.value(), sender.origin, run.sender.partition,
                             run.slice.from, run.slice.to});
    const Stream& stream = sender.streams.at({delivery.target, partition});
    if (run.slice.messages.size() == 1 && stream.rejected == run.slice.to &&
        stream.rejections >= kRejectionsOfDeadLetter) {
      delivery.rejection = stream.rejection;
      delivery.rejected = run.slice.messages.front()->data;
      continue;
    }
    for (const quorum::MessagePtr& message : run.slice.messages) call.records.push_back(message->data);
  }
  call.records.front() = quorum::EncodeMessageRecord(delivery);
  call.is_delivery = true;
  // A namesake may have fewer partitions. It refuses the delivery, which names the topic's id.
  call.choose_partition = [partition](const service::KeyRoutes& routes) {
    return std::min(partition, static_cast<int32_t>(routes.replicas.size()) - 1);
  };
  call.done = [count = runs.size(), done = std::move(done)](const absl::StatusOr<Proposed>& result) mutable {
    if (!result.ok()) return std::move(done)(result.status());
    std::optional<quorum::Receipt> receipt = quorum::DecodeReceipt(result->results.front());
    if (receipt.has_value() && (receipt->positions.size() == count || !receipt->rejection.empty()))
      return std::move(done)(*std::move(receipt));
    std::move(done)(MakeError(Reason::kCorruption, Outcome::kUnknown, "the receiver sent no valid receipt"));
  };
  router_->Call(std::move(call));
}

// A restore or a recovery gives the group a new history, and so the stream a new name. It then begins with the oldest
// queued message, which skips nothing and may repeat some.
void Courier::DeliverToKafka(const ReceiverId& id, const Run& run, Feed::Done done) {
  if (parts_.feeds == nullptr)
    return std::move(done)(absl::FailedPreconditionError("this instance lacks the option kafka"));
  Stream& stream = senders_.at(run.sender).streams.at({std::get<0>(id), 0});
  if (stream.feed == nullptr) {
    const std::optional<QuorumDescription> group = run.replica->Describe();
    if (!group.has_value()) return std::move(done)(absl::UnavailableError("the replica closes"));
    stream.feed = parts_.feeds->Open(
        {absl::StrCat(kFeedPrefix, group->history.ToString(), ".", std::get<0>(id).ToString()), stream.topic,
         TopicId(std::get<0>(id)), absl::StrCat(run.replica->info().topic, "-", run.sender.partition),
         senders_.at(run.sender).origin.ToString()},
        lane_);
  }
  stream.feed->Append(run.slice.from.count, run.slice.messages, std::move(done));
}

void Courier::OnReceipt(const ReceiverId& id, const std::vector<Run>& runs, absl::StatusOr<quorum::Receipt> receipt) {
  const auto& [topic_id, partition, only_sender] = id;
  const auto found = receivers_.find(id);
  // A feed's receiver may be that of a later epoch by now.
  if (found == receivers_.end() ||
      (only_sender.has_value() && FindSender(*only_sender, runs.front().replica, runs.front().epoch) == nullptr)) {
    return;
  }
  Receiver& receiver = found->second;
  receiver.is_busy = false;
  size_t messages = 0;
  for (const Run& run : runs) messages += run.slice.messages.size();
  const bool is_rejected = receipt.ok() && !receipt->rejection.empty();
  if (!receipt.ok()) receiver.rests_until = parts_.clock->Now() + kRestAfterFailedDelivery;
  if (receipt.ok())
    receiver.messages_max =
        is_rejected ? (messages + 1) / 2 : 2 * std::min(receiver.messages_max, kDeliveryMessagesMax);
  for (size_t i = 0; i < runs.size(); ++i) {
    Sender* const sender = FindSender(runs[i].sender, runs[i].replica, runs[i].epoch);
    if (sender == nullptr || !sender->streams.contains({topic_id, partition})) continue;
    Stream& stream = sender->streams.at({topic_id, partition});
    if (!receipt.ok()) {
      NoteTrouble(*sender, {receiver.topic, partition}, receipt.status().message());
    } else if (!is_rejected) {
      sender->troubles.erase({receiver.topic, partition});
      NotePosition({receiver.topic, topic_id, partition}, runs[i], receipt->positions[i], stream);
    } else if (messages == 1) {
      stream.rejections =
          std::exchange(stream.rejected, runs[i].slice.to) == runs[i].slice.to ? stream.rejections + 1 : 1;
      stream.rejection = receipt->rejection;
    }
  }
  due_.insert(id);
  DeliverAll();
}

// Reports have trimmed only what earlier receipts have confirmed. So a position that the stream lacks shows that one of
// the two ends has gone back in time.
void Courier::NotePosition(const quorum::StreamName& name, const Run& run, quorum::StreamPosition position,
                           Stream& stream) {
  const std::optional<quorum::StreamPosition> own = run.replica->messages().PositionAt(name, position.count);
  if (own.has_value() && (stream.is_kafka || *own == position)) {
    stream.delivered = *own;
  } else {
    stream.conflict = position;
    stream.delivered = {};
  }
}

}  // namespace quorate::raft_topics
