// The implementation of Consumer. Read() sends one fetch, and decodes the response on the thread that runs the
// application's callbacks. Poll() takes records from the Prefetcher.
//
// If the consumer has subscribed to topics, GroupMember takes part in the group's rebalances in the background. A new
// assignment takes effect only inside Poll(), so it never changes while the application is processing records.
#include "quorate/consumer.h"

#include <algorithm>
#include <atomic>
#include <exception>
#include <future>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "broker/client/consumer_offsets.h"
#include "broker/client/group_member.h"
#include "broker/client/local_node.h"
#include "broker/client/partition_fetch.h"
#include "broker/client/pending_calls.h"
#include "broker/client/prefetcher.h"
#include "broker/client/read_epochs.h"
#include "cluster/client/errors.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/guarded.h"
#include "wire/errors.h"

namespace quorate::client {
namespace {

// A read may take this much longer than its wait_max, because looking up the start offset can be slow.
constexpr absl::Duration kReadGrace = absl::Seconds(35);
constexpr absl::Duration kFindOffsetWait = absl::Seconds(5);
constexpr absl::Duration kLeaveWait = absl::Seconds(5);

absl::Status Misuse(absl::string_view text) { return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, text); }

absl::Status RunRebalanceCallback(const RebalanceCallbacks::Callback& callback,
                                  const std::vector<TopicPartition>& partitions) {
  if (callback == nullptr) return absl::OkStatus();
  return quorum::Guarded(
      "a rebalance callback",
      [&] {
        callback(partitions);
        return absl::OkStatus();
      },
      Reason::kRefused);
}

class ConsumerCore final : public LocalNode::Client, public std::enable_shared_from_this<ConsumerCore> {
 public:
  ConsumerCore(std::shared_ptr<LocalNode> node, ConsumerOptions options)
      : node_(std::move(node)),
        options_(std::move(options)),
        calls_(std::make_shared<PendingCalls>(node_)),
        offsets_(std::make_shared<ConsumerOffsets>(node_, options_, calls_)),
        prefetcher_(std::make_shared<Prefetcher>(node_, options_, epochs_)) {}

  void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, Consumer::ReadDone done);
  void FindOffset(const TopicPartition& partition, ReadFrom from, Consumer::OffsetDone done);
  absl::StatusOr<std::vector<TopicPartition>> ListPartitions(absl::string_view topic);
  absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from);
  absl::Status Seek(const TopicPartition& partition, ReadFrom from) {
    return prefetcher_->Seek(partition, WithEpoch(partition, from));
  }
  absl::Status Subscribe(const std::vector<std::string>& topics, const RebalanceCallbacks& callbacks);
  absl::Status Unsubscribe(bool calls_back);
  absl::StatusOr<Consumer::Polled> Poll(absl::Duration timeout);
  Membership membership() {
    const MutexLock lock(mutex_);
    return {membership_.generation, membership_.member_id, epochs_};
  }
  void Wake() {
    woken_ = true;
    prefetcher_->Interrupt();
  }
  void Commit(const Positions& positions, Consumer::CommitDone done);
  void Committed(const std::vector<TopicPartition>& partitions, Consumer::CommittedDone done);
  Prefetcher& prefetcher() { return *prefetcher_; }
  void StopPolling(const absl::Status& cause) override;
  void LeaveGroup(const std::shared_ptr<void>& token) override;
  void Close(const absl::Status& cause) override;
  // Runs the remaining callbacks. Call Close first. No callback runs after Drain returns.
  void Drain() { calls_->Drain(); }

 private:
  struct Subscription {
    std::shared_ptr<GroupMember> member;
    RebalanceCallbacks callbacks;
  };
  using SubscriptionPtr = std::shared_ptr<const Subscription>;
  // What StopPolling leaves to LeaveGroup. It outlasts Close, because the application may destroy the consumer as soon
  // as Poll fails.
  struct Departure {
    std::shared_ptr<GroupMember> member;
    Membership membership;
    EpochPositions positions;
    TopicIds topics;
  };

  // Adds the leader epoch to an offset that this consumer has returned, unless the application has named one.
  ReadFrom WithEpoch(const TopicPartition& partition, ReadFrom from);
  // Handles the group member's events, and auto-commits if the interval has passed.
  absl::Status ServeGroup(const SubscriptionPtr& subscription);
  absl::Status OnAssigned(const SubscriptionPtr& subscription, const GroupEvent& event);
  absl::Status OnRevoked(const SubscriptionPtr& subscription, bool lost);
  void AutoCommit(LastPoll last_poll) {
    if (!options_.auto_commit) return;
    offsets_->AutoCommit(prefetcher_->KnownPositions(last_poll), membership(), prefetcher_->Topics());
  }

  const std::shared_ptr<LocalNode> node_;
  const ConsumerOptions options_;
  const std::shared_ptr<ReadEpochs> epochs_ = std::make_shared<ReadEpochs>();
  const std::shared_ptr<PendingCalls> calls_;
  const std::shared_ptr<ConsumerOffsets> offsets_;
  const std::shared_ptr<Prefetcher> prefetcher_;
  std::atomic<bool> woken_ = false;

  Mutex mutex_;                                      // lock it before the prefetcher's mutex
  absl::Status closed_ QUORATE_GUARDED_BY(mutex_);   // OK until the consumer is closed
  absl::Status stopped_ QUORATE_GUARDED_BY(mutex_);  // OK until StopPolling ends the subscription
  std::optional<Departure> departure_ QUORATE_GUARDED_BY(mutex_);
  SubscriptionPtr subscription_ QUORATE_GUARDED_BY(mutex_);
  // The consumer's member id and generation at the time of its latest assignment. Each commit includes both values, so
  // that the coordinator can refuse a stale commit after a rebalance.
  Membership membership_ QUORATE_GUARDED_BY(mutex_);
  bool owns_partitions_ QUORATE_GUARDED_BY(mutex_) = false;  // true from on_assigned until on_revoked begins
  bool serves_group_ QUORATE_GUARDED_BY(mutex_) = false;     // a thread is inside ServeGroup
  Instant next_auto_commit_ QUORATE_GUARDED_BY(mutex_);
};

// ---- Single requests -----------------------------------------------------------------------------------

ReadFrom ConsumerCore::WithEpoch(const TopicPartition& partition, ReadFrom from) {
  if (from.kind() != ReadFrom::Kind::kOffset || from.leader_epoch() >= Epoch(0)) return from;
  const std::optional<NodeView> view = node_->View();
  return view.has_value() ? ReadFrom::At(from.offset(), epochs_->Find(*view->image, partition, from.offset())) : from;
}

void ConsumerCore::Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, Consumer::ReadDone done) {
  const auto callback = std::make_shared<Consumer::ReadDone>(std::move(done));
  const uint64_t id = calls_->Add(options.wait_max + kReadGrace, [callback](absl::Status cause) {
    if (*callback) std::exchange(*callback, nullptr)(std::move(cause));
  });
  if (id == 0) return;
  FetchParams params{partition, WithEpoch(partition, from), options.bytes_max, options.wait_max,
                     options_.read_committed};
  params.rewinds = options_.offset_reset != OffsetReset::kError;
  auto on_fetched = [calls = calls_, epochs = epochs_, partition, id, callback](absl::StatusOr<RawRecords> raw) {
    calls->Complete(id, [epochs, partition, callback, raw = std::move(raw)] {
      if (!*callback) return;
      std::vector<EpochSpan> spans;
      absl::StatusOr<FetchedRecords> records = raw.ok() ? DecodeRecords(*raw, &spans) : raw.status();
      if (records.ok()) epochs->Note(partition, raw->topic, spans, records->next);
      std::exchange(*callback, nullptr)(std::move(records));
    });
  };
  FetchPartition(node_, epochs_, std::move(params), std::move(on_fetched));
}

void ConsumerCore::FindOffset(const TopicPartition& partition, ReadFrom from, Consumer::OffsetDone done) {
  const auto report = [done = std::make_shared<Consumer::OffsetDone>(std::move(done))](absl::StatusOr<Offset> found) {
    if (*done) std::exchange(*done, nullptr)(std::move(found));
  };
  const uint64_t id = calls_->Add(kReadGrace, [report](absl::Status cause) { report(std::move(cause)); });
  if (id == 0) return;
  FetchParams params{partition, from, 0, kFindOffsetWait, options_.read_committed};
  params.offset_only = true;
  auto on_found = [calls = calls_, epochs = epochs_, partition, id, report](const absl::StatusOr<RawRecords>& raw) {
    if (raw.ok()) epochs->Note(partition, raw->topic, raw->from, raw->from_epoch);
    const absl::StatusOr<Offset> found = raw.ok() ? absl::StatusOr<Offset>(raw->from) : raw.status();
    calls->Complete(id, [report, found] { report(found); });
  };
  FetchPartition(node_, epochs_, std::move(params), std::move(on_found));
}

void ConsumerCore::Commit(const Positions& positions, Consumer::CommitDone done) {
  EpochPositions with_epochs;
  for (const auto& [partition, offset] : positions) {
    with_epochs.push_back({partition, offset, WithEpoch(partition, ReadFrom::At(offset)).leader_epoch()});
  }
  {
    // The final commit omits the last Poll, and must not undo this one.
    const MutexLock lock(mutex_);
    prefetcher_->OnCommit(with_epochs);
    if (departure_.has_value()) {
      std::erase_if(departure_->positions, [&](const auto& position) {
        return std::ranges::count(positions, position.partition, &Positions::value_type::first) > 0;
      });
    }
  }
  offsets_->Commit(with_epochs, membership(), prefetcher_->Topics(), std::move(done));
}

void ConsumerCore::Committed(const std::vector<TopicPartition>& partitions, Consumer::CommittedDone done) {
  offsets_->Committed(partitions, [node = node_, epochs = epochs_,
                                   done = std::move(done)](const absl::StatusOr<EpochPositions>& found) mutable {
    if (!done) return;
    if (!found.ok()) return std::move(done)(found.status());
    const std::optional<NodeView> view = node->View();
    Positions positions;
    for (const auto& [partition, offset, epoch] : *found) {
      const std::optional<TopicInfo> topic = view.has_value() ? view->image->FindTopic(partition.topic) : std::nullopt;
      if (topic.has_value()) epochs->Note(partition, topic->id, offset, epoch);
      positions.emplace_back(partition, offset);
    }
    std::move(done)(std::move(positions));
  });
}

absl::StatusOr<std::vector<TopicPartition>> ConsumerCore::ListPartitions(absl::string_view topic) {
  const std::optional<NodeView> view = node_->View();
  if (!view.has_value()) return NodeStopped();
  const std::optional<TopicInfo> info = view->image->FindTopic(topic);
  if (!info.has_value()) {
    return RecordError(wire::kUnknownTopicOrPartition, Outcome::kNotApplied, absl::StrCat("there is no topic ", topic));
  }
  std::vector<TopicPartition> partitions;
  for (int32_t i = 0; i < info->partition_count; ++i) partitions.push_back({std::string(topic), i});
  return partitions;
}

// ---- Choosing partitions -------------------------------------------------------------------------------

absl::Status ConsumerCore::Assign(std::vector<TopicPartition> partitions, ReadFrom from) {
  Prefetcher::Starts starts;
  for (TopicPartition& partition : partitions) {
    if (partition.topic.empty() || partition.partition < 0) {
      return Misuse(absl::StrCat(partition.topic, "-", partition.partition,
                                 ": the topic name must not be empty, and the partition must not be negative"));
    }
    const ReadFrom start = WithEpoch(partition, from);
    starts.emplace_back(std::move(partition), start);
  }
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return closed_;
    if (subscription_ != nullptr) return Misuse("the group assigns this consumer's partitions: Unsubscribe first");
    prefetcher_->Assign(starts);
  }
  prefetcher_->LookUpPositions();
  return absl::OkStatus();
}

absl::Status ConsumerCore::Subscribe(const std::vector<std::string>& topics, const RebalanceCallbacks& callbacks) {
  if (options_.group_id.empty()) return Misuse("Subscribe needs a group: set ConsumerOptions::group_id");
  const auto is_invalid = [](const std::string& topic) {
    return topic.empty() || topic.size() > limits::kTopicNameBytesMax;
  };
  if (topics.empty() || std::any_of(topics.begin(), topics.end(), is_invalid)) {
    return Misuse("Subscribe needs topics, with names of 1 to 249 characters");
  }
  if (absl::Status left = Unsubscribe(true); !left.ok()) return left;
  const auto member =
      std::make_shared<GroupMember>(node_, options_, topics, [prefetcher = prefetcher_] { prefetcher->Interrupt(); });
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok()) return closed_;
    if (subscription_ != nullptr) return Misuse("another thread called Subscribe at the same time");
    if (!prefetcher_->IsEmpty()) return Misuse("this consumer has partitions from Assign: assign an empty list first");
    subscription_ = std::make_shared<const Subscription>(Subscription{member, callbacks});
  }
  member->OnPoll();
  member->Join();
  prefetcher_->Interrupt();
  return absl::OkStatus();
}

absl::Status ConsumerCore::Unsubscribe(bool calls_back) {
  SubscriptionPtr subscription;
  bool owned = false;
  {
    const MutexLock lock(mutex_);
    if (!closed_.ok() || subscription_ == nullptr) return closed_;
    if (!stopped_.ok()) return stopped_;
    subscription = std::exchange(subscription_, nullptr);
    owned = std::exchange(owns_partitions_, false);
  }
  absl::Status status;
  if (owned && calls_back) status = RunRebalanceCallback(subscription->callbacks.on_revoked, prefetcher_->Assignment());
  AutoCommit(options_.commit_last_poll && std::uncaught_exceptions() == 0 ? LastPoll::kIncluded : LastPoll::kOmitted);
  {
    const MutexLock lock(mutex_);
    membership_ = {};
    prefetcher_->Assign({});
  }
  // Wait until the member has left the group. `token` is destroyed when LeaveGroup completes, or when the node stops
  // and drops its tasks. The token's deleter then ends the wait.
  const auto left = std::make_shared<std::promise<void>>();
  const std::future<void> future = left->get_future();
  std::shared_ptr<void> token(nullptr, [left](void*) { left->set_value(); });
  offsets_->AfterCommits([member = subscription->member, token = std::move(token)] { member->Leave(token); });
  if (node_->MayBlock()) future.wait_for(absl::ToChronoMilliseconds(kLeaveWait));
  return status;
}

// ---- Poll ----------------------------------------------------------------------------------------------

absl::StatusOr<Consumer::Polled> ConsumerCore::Poll(absl::Duration timeout) {
  // Poll blocks the thread in real time, so use the system clock. The node's clock may be simulated.
  const Instant until = SystemClock()->Now() + std::clamp(timeout, absl::ZeroDuration(), absl::Hours(24));
  prefetcher_->OnPoll();
  while (true) {
    SubscriptionPtr subscription;
    {
      const MutexLock lock(mutex_);
      if (!closed_.ok()) return closed_;
      if (!stopped_.ok()) return stopped_;
      subscription = subscription_;
    }
    if (woken_.exchange(false)) return Consumer::Polled();
    absl::Duration wait_max = absl::InfiniteDuration();
    if (subscription != nullptr) {
      if (absl::Status served = ServeGroup(subscription); !served.ok()) return served;
      wait_max = std::min(options_.max_poll_interval / 4, options_.auto_commit_interval);
    } else if (prefetcher_->IsEmpty()) {
      return Misuse("Poll needs partitions: call Assign or Subscribe first");
    }
    absl::StatusOr<Consumer::Polled> polled =
        prefetcher_->Take(std::clamp(until - SystemClock()->Now(), absl::ZeroDuration(), wait_max));
    if (subscription != nullptr) subscription->member->OnPoll();
    if (!polled.ok() || !polled->empty() || SystemClock()->Now() >= until) return polled;
  }
}

absl::Status ConsumerCore::ServeGroup(const SubscriptionPtr& subscription) {
  subscription->member->OnPoll();
  const Instant now = node_->Now().value_or(Instant());
  bool commits = false;
  {
    const MutexLock lock(mutex_);
    if (std::exchange(serves_group_, true)) return absl::OkStatus();
    commits = now >= next_auto_commit_;
    if (commits) next_auto_commit_ = now + options_.auto_commit_interval;
  }
  if (commits && !offsets_->IsCommitting()) AutoCommit(LastPoll::kIncluded);
  absl::Status status;
  while (status.ok()) {
    const std::optional<GroupEvent> event = subscription->member->TakeEvent();
    if (!event.has_value()) break;
    if (event->kind == GroupEvent::Kind::kError) {
      status = event->error;
    } else if (event->kind == GroupEvent::Kind::kAssigned) {
      status = OnAssigned(subscription, *event);
    } else {
      status = OnRevoked(subscription, event->kind == GroupEvent::Kind::kLost);
    }
  }
  const MutexLock lock(mutex_);
  serves_group_ = false;
  return status;
}

absl::Status ConsumerCore::OnAssigned(const SubscriptionPtr& subscription, const GroupEvent& event) {
  Prefetcher::Starts starts;
  for (const auto& [partition, committed, epoch] : event.positions) {
    starts.emplace_back(partition,
                        committed != kNoOffset ? ReadFrom::At(committed, epoch) : ResetOf(options_.offset_reset));
  }
  {
    const MutexLock lock(mutex_);
    if (subscription_ != subscription) return absl::OkStatus();
    membership_ = event.membership;
    owns_partitions_ = true;
    prefetcher_->Assign(starts);
  }
  prefetcher_->LookUpPositions();
  return RunRebalanceCallback(subscription->callbacks.on_assigned, prefetcher_->Assignment());
}

absl::Status ConsumerCore::OnRevoked(const SubscriptionPtr& subscription, bool lost) {
  {
    const MutexLock lock(mutex_);
    if (subscription_ != subscription) return absl::OkStatus();
    owns_partitions_ = false;
  }
  const RebalanceCallbacks& callbacks = subscription->callbacks;
  absl::Status status = RunRebalanceCallback(lost && callbacks.on_lost ? callbacks.on_lost : callbacks.on_revoked,
                                             prefetcher_->Assignment());
  EpochPositions positions;
  TopicIds topics;
  Membership member;
  {
    const MutexLock lock(mutex_);
    if (subscription_ != subscription) return status;
    if (options_.auto_commit && !lost) positions = prefetcher_->KnownPositions(LastPoll::kIncluded);
    topics = prefetcher_->Topics();
    member = membership_;
    prefetcher_->Assign({});
  }
  offsets_->AutoCommit(positions, member, topics);
  offsets_->AfterCommits([member = subscription->member] { member->Join(); });
  return status;
}

// ---- The end -------------------------------------------------------------------------------------------

// `membership_` stays, so that the coordinator refuses a later commit, also one in a transaction.
void ConsumerCore::StopPolling(const absl::Status& cause) {
  const MutexLock lock(mutex_);
  if (subscription_ == nullptr || !stopped_.ok()) return;
  stopped_ = cause;
  departure_ = Departure{subscription_->member, membership_,
                         options_.auto_commit ? prefetcher_->KnownPositions(LastPoll::kOmitted) : EpochPositions(),
                         prefetcher_->Topics()};
  prefetcher_->Close(cause);
}

void ConsumerCore::LeaveGroup(const std::shared_ptr<void>& token) {
  std::optional<Departure> departure;
  {
    const MutexLock lock(mutex_);
    departure.swap(departure_);
  }
  if (!departure.has_value()) return;
  offsets_->AutoCommit(departure->positions, departure->membership, departure->topics);
  offsets_->AfterCommits([member = departure->member, token] { member->Leave(token); });
}

void ConsumerCore::Close(const absl::Status& cause) {
  SubscriptionPtr subscription;  // keeps the application's callbacks alive until the mutex is released
  {
    const MutexLock lock(mutex_);
    closed_.Update(cause);
    subscription.swap(subscription_);
    prefetcher_->Close(cause);
  }
  calls_->Close(cause);
  offsets_->Close();
}

// The Consumer object that the application owns. A rebalance callback may destroy this object. Methods that run such
// callbacks therefore hold their own reference to the ConsumerCore.
class ConsumerHandle final : public Consumer {
 public:
  explicit ConsumerHandle(std::shared_ptr<ConsumerCore> core) : core_(std::move(core)) {}
  ~ConsumerHandle() override {
    core_->Unsubscribe(false).IgnoreError();
    core_->Close(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "the consumer was destroyed"));
    core_->Drain();
  }
  void Read(const TopicPartition& partition, ReadFrom from, ReadOptions options, ReadDone done) override {
    core_->Read(partition, from, options, std::move(done));
  }
  absl::Status Assign(std::vector<TopicPartition> partitions, ReadFrom from) override {
    return core_->Assign(std::move(partitions), from);
  }
  absl::Status Seek(const TopicPartition& partition, ReadFrom from) override { return core_->Seek(partition, from); }
  [[nodiscard]] std::optional<Offset> Position(const TopicPartition& partition) const override {
    return core_->prefetcher().Position(partition);
  }
  absl::StatusOr<Polled> Poll(absl::Duration timeout) override { return core_->shared_from_this()->Poll(timeout); }
  void Commit(Positions positions, CommitDone done) override { core_->Commit(positions, std::move(done)); }
  void Committed(std::vector<TopicPartition> partitions, CommittedDone done) override {
    core_->Committed(partitions, std::move(done));
  }
  absl::Status Subscribe(const std::vector<std::string>& topics, const RebalanceCallbacks& callbacks) override {
    return core_->shared_from_this()->Subscribe(topics, callbacks);
  }
  absl::Status Unsubscribe() override { return core_->shared_from_this()->Unsubscribe(true); }
  [[nodiscard]] std::vector<TopicPartition> Assignment() const override { return core_->prefetcher().Assignment(); }
  [[nodiscard]] GroupMembership CurrentMembership() const override { return core_->membership(); }
  absl::Status Pause(const std::vector<TopicPartition>& partitions) override {
    return core_->prefetcher().SetPaused(partitions, true);
  }
  absl::Status Resume(const std::vector<TopicPartition>& partitions) override {
    return core_->prefetcher().SetPaused(partitions, false);
  }
  void Wake() override { core_->Wake(); }
  [[nodiscard]] absl::StatusOr<std::vector<TopicPartition>> ListPartitions(absl::string_view topic) const override {
    return core_->ListPartitions(topic);
  }
  void FindOffset(const TopicPartition& partition, ReadFrom from, OffsetDone done) override {
    core_->FindOffset(partition, from, std::move(done));
  }

 private:
  const std::shared_ptr<ConsumerCore> core_;
};

absl::Status CheckOptions(const ConsumerOptions& options) {
  std::string problems;
  if (options.partition_bytes < 1 || options.buffer_bytes < 1) {
    absl::StrAppend(&problems, "\npartition_bytes, buffer_bytes: must be at least 1");
  }
  if (options.max_poll_records < 1) absl::StrAppend(&problems, "\nmax_poll_records: must be at least 1");
  for (const absl::Duration time :
       {options.auto_commit_interval, options.session_timeout, options.heartbeat_interval, options.max_poll_interval}) {
    if (time >= absl::Milliseconds(1) && time <= absl::Hours(24)) continue;
    absl::StrAppend(
        &problems,
        "\nauto_commit_interval, session_timeout, heartbeat_interval, max_poll_interval: must be 1 ms to 24 h");
    break;
  }
  if (options.heartbeat_interval >= options.session_timeout) {
    absl::StrAppend(&problems, "\nheartbeat_interval: must be less than session_timeout");
  }
  return problems.empty() ? absl::OkStatus() : Misuse(absl::StrCat("invalid consumer options:", problems));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Consumer>> NewConsumer(std::shared_ptr<LocalNode> node, const ConsumerOptions& options) {
  if (absl::Status invalid = CheckOptions(options); !invalid.ok()) return invalid;
  if (node == nullptr) return NoBroker();
  auto core = std::make_shared<ConsumerCore>(node, options);
  if (absl::Status registered = node->Register(core); !registered.ok()) return registered;
  return std::make_unique<ConsumerHandle>(std::move(core));
}

}  // namespace quorate::client
