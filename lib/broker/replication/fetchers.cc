// Fetchers sends the Fetch requests of this broker's follower replicas. All replicas with the same leader share one
// fetch session. The leader parks (holds) a request until it has data. Within a session, a new request supersedes the
// parked request, which then gets an empty response.
//
// The replicas store the fetched records in the journal, which is the write-ahead log that partitions share.
//
// A replica can be in three special states:
// * A lost replica has a fetch offset that is out of range. It must look up the leader's log start and end offsets.
// * A replica under repair fetches the damaged ranges of its own log again.
// * A throttled replica needs the throttle's permission for each fetch. That permission is called a turn.
#include "broker/replication/fetchers.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "base/buffer_slice.h"
#include "base/text.h"
#include "broker/replicas/partition.h"
#include "broker/replication/fetched_batches.h"
#include "cluster/replication/replica_channel.h"
#include "quorate/status.h"
#include "wire/errors.h"
#include "wire/messages/fetch.h"
#include "wire/messages/log_offsets.h"
#include "wire/rule.h"

namespace quorate::broker {
namespace {

using partition::Effects;
using partition::Replica;

// At most kInFlightMax Fetch requests are in flight to one leader. While a request is in flight, the follower delays
// its next request to collect more changes. The delay is kGatherMin with one request in flight, 8 times as long with
// two, and 64 times as long with three.
constexpr int kInFlightMax = 4;
constexpr absl::Duration kGatherMin = absl::Milliseconds(1);
// The delay also depends on how many partitions the requests in flight list. For example, 1000 partitions mean a delay
// of at least 20 ms. This protects the leader while a follower is catching up. When a new request supersedes an earlier
// one, the leader discards the records that it has read for the earlier request. Without the delay, the leader could
// read the same records over and over.
constexpr absl::Duration kGatherPerPartitionInFlight = absl::Microseconds(20);
// If a response arrives while later requests are in flight, the leader answers those requests at once with the same
// records, because they carry the old fetch offsets. If the records exceed this size, the follower sends nothing until
// those requests have returned. Otherwise each repeated response would prompt a new request, and the repeats would
// never end.
constexpr uint64_t kRepeatedBytesMax = 16u << 10;
// The backoff after a failed request is at least this duration times the number of partitions in the session. A retry
// lists every partition, so it is costly to build. The longer backoff limits the CPU time that a follower spends on a
// dead leader.
constexpr absl::Duration kBackoffPerPartition = absl::Microseconds(2);
// While a replica is being repaired, a request without a session waits at the leader for at most this long.
constexpr int32_t kRepairWaitMs = 20;
// Without a session, the leader responds at once for as long as a request reports an outdated log start offset, as
// while a slow disk stores the new one. The follower therefore spaces requests that report no progress, after a few.
constexpr int kUnchangedRequestsMax = 4;
constexpr absl::Duration kUnchangedRequestInterval = absl::Milliseconds(10);
// A replica may reject a response or two while its metadata or its fetch position changes.
constexpr int kRejectionsUntilReport = 5;
// While requests wait for the disk, the follower looks for stuck directories at this interval.
constexpr absl::Duration kStuckCheckInterval = absl::Milliseconds(250);

// The throttle learns the size of a fetch only from the response. If it counted no bytes until then, all waiting
// replicas would get a turn before the first response arrives. So the throttle counts some bytes in advance, called a
// deposit, when it grants a turn. The deposit is the throttled rate times kTurnDeposit: at 1 MB/s, it is 10 kB.
constexpr absl::Duration kTurnDeposit = absl::Milliseconds(10);

int64_t DepositOf(int64_t rate, const ReplicasOptions& options) {
  return std::min<int64_t>(Throttle::BytesIn(kTurnDeposit, rate), options.fetch_partition_max_bytes);
}

absl::Duration GatherFor(int in_flight) { return kGatherMin * (1 << (3 * (in_flight - 1))); }

FetchSessionClient::Limits LimitsOf(const ReplicasOptions& options) {
  FetchSessionClient::Limits limits;
  limits.wait_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(options.fetch_wait_max));
  limits.min_bytes = options.fetch_min_bytes;
  limits.max_bytes = options.fetch_response_max_bytes;
  limits.partition_max_bytes = options.fetch_partition_max_bytes;
  return limits;
}

bool HasBytes(const wire::Records& records) {
  return std::any_of(records.begin(), records.end(), [](const BufferSlice& slice) { return slice.size() > 0; });
}

uint64_t RecordBytesOf(const wire::FetchResponse& response) {
  uint64_t bytes = 0;
  for (const wire::FetchResponse::FetchableTopicResponse& topic : response.responses) {
    for (const wire::FetchResponse::PartitionData& data : topic.partitions) bytes += SizeOf(data.records);
  }
  return bytes;
}

// Looks up a leader's log start and log end offsets for replicas whose fetch offset is out of range (K-R32). One lookup
// serves all replicas that are waiting when it begins. It requests the log end offsets first, and then the log start
// offsets. Each replica gets its two offsets, or backs off if the lookup has failed.
//
// Each object makes one lookup. The channel's callbacks keep the object alive.
class LeaderRangeLookup : public std::enable_shared_from_this<LeaderRangeLookup> {
 public:
  struct Entry {
    std::shared_ptr<Partition> partition;
    partition::FetchPosition requested;
    absl::Duration backoff;
    Offset start = kNoOffset;
    Offset end = kNoOffset;
  };
  struct Hooks {
    absl::AnyInvocable<bool()> is_stopped;  // if true, responses are dropped, and the channel isn't used any more
    Task done;
  };

  // `entries` are grouped by topic.
  LeaderRangeLookup(std::shared_ptr<BrokerContext> context, ReplicaChannel* channel, NodeId leader,
                    std::vector<Entry> entries)
      : context_(std::move(context)), channel_(channel), leader_(leader), entries_(std::move(entries)) {}

  void Begin(Hooks hooks);

 private:
  void SendListOffsets(int64_t timestamp);
  void OnResponse(int64_t timestamp, const absl::StatusOr<Received<wire::ListOffsetsResponse>>& response);

  const std::shared_ptr<BrokerContext> context_;
  ReplicaChannel* const channel_;
  const NodeId leader_;
  std::vector<Entry> entries_;
  Hooks hooks_;
};

void LeaderRangeLookup::Begin(Hooks hooks) {
  hooks_ = std::move(hooks);
  SendListOffsets(wire::kLatestTimestamp);
}

void LeaderRangeLookup::SendListOffsets(int64_t timestamp) {
  auto request = std::make_shared<wire::ListOffsetsRequest>();
  request->replica_id = context_->options.self.value();
  for (const Entry& entry : entries_) {
    if (request->topics.empty() || request->topics.back().name != entry.partition->topic()) {
      request->topics.emplace_back().name = entry.partition->topic();
    }
    request->topics.back().partitions.push_back(
        {entry.partition->id().partition, entry.requested.leader_epoch, timestamp});
  }
  channel_->ListOffsets(
      leader_, std::move(request), context_->options.request_timeout,
      [self = shared_from_this(), timestamp](const auto& response) { self->OnResponse(timestamp, response); });
}

void LeaderRangeLookup::OnResponse(int64_t timestamp,
                                   const absl::StatusOr<Received<wire::ListOffsetsResponse>>& response) {
  if (hooks_.is_stopped()) return;
  if (response.ok()) {
    std::map<std::pair<absl::string_view, int32_t>, Offset> offsets;
    for (const auto& topic : response->response->topics) {
      for (const auto& partition : topic.partitions) {
        if (partition.error_code == wire::kNone)
          offsets[{topic.name, partition.partition_index}] = Offset(partition.offset);
      }
    }
    for (Entry& entry : entries_) {
      const auto found = offsets.find({entry.partition->topic(), entry.partition->id().partition});
      if (found != offsets.end()) (timestamp == wire::kLatestTimestamp ? entry.end : entry.start) = found->second;
    }
    if (timestamp == wire::kLatestTimestamp) return SendListOffsets(wire::kEarliestTimestamp);
  }
  for (const Entry& entry : entries_) {
    entry.partition->Notify([context = context_, entry](Replica& replica, Effects* out) {
      const Instant now = context->clock->Now();
      const bool known = entry.start != kNoOffset && entry.end != kNoOffset;
      if (known) replica.OnLeaderOffsets(now, entry.requested, entry.start, entry.end, out);
      const bool is_still_lost = replica.NextFetch(now) == entry.requested;
      if (is_still_lost || replica.backoff_until() > now) replica.BackOff(now + entry.backoff);
      out->fetch = true;
    });
  }
  std::move(hooks_.done)();
}

}  // namespace

std::shared_ptr<Fetchers> Fetchers::Make(std::shared_ptr<BrokerContext> context, ReplicaChannel* channel) {
  return std::shared_ptr<Fetchers>(new Fetchers(std::move(context), channel));
}

void Fetchers::SetBrokerEpoch(BrokerEpoch epoch) {
  std::vector<NodeId> leaders;
  {
    const MutexLock lock(mutex_);
    if (epoch == kNoBrokerEpoch) return;
    const bool is_new = std::exchange(epoch_, epoch) != epoch;
    for (const auto& [id, leader] : leaders_) {
      // Resend all fetch positions after the broker epoch has changed. The leader adds a follower to the ISR only after
      // a fetch that carries the follower's current broker epoch.
      if (is_new) leader->session.NameAllAgain();
      leaders.push_back(id);
    }
  }
  for (const NodeId id : leaders) SendDue(id);
}

void Fetchers::Stop() {
  // `followers` is declared before the lock, so that the partitions are released after the mutex is unlocked.
  absl::btree_map<PartitionId, Follower> followers;
  const MutexLock lock(mutex_);
  stopped_ = true;
  followers.swap(followers_);
}

// ---- Changes of replicas ----

Fetchers::Leader& Fetchers::LeaderOf(NodeId id) {
  std::unique_ptr<Leader>& leader = leaders_[id];
  if (leader == nullptr) leader = std::make_unique<Leader>();
  return *leader;
}

void Fetchers::OnChange(const std::shared_ptr<Partition>& partition, const Replica& replica) {
  const bool follows = replica.role() == Replica::Role::kFollower;
  NodeId former_leader;
  NodeId leader;
  bool is_lost = false;
  std::shared_ptr<Partition> displaced;
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    auto found = followers_.find(partition->id());
    if (found == followers_.end()) {
      if (!follows) return;
      found = followers_.try_emplace(partition->id()).first;
      found->second.partition = partition;
    }
    Follower& follower = found->second;
    former_leader = leader = follower.leader;
    // A reassignment may remove this broker's replica and add it again. The old Partition then outlives the start of
    // its successor for a moment, and must not erase the successor's entry.
    if (follower.partition != partition) {
      if (!follows) return;
      Leave(follower, partition->id());
      displaced = std::exchange(follower, Follower()).partition;
      follower.partition = partition;
    }
    if (!follows || leader != replica.assignment().leader) Leave(follower, partition->id());
    if (follows) {
      leader = replica.assignment().leader;
      Update(follower, partition->id(), replica);
      is_lost = !LeaderOf(leader).lost.empty();
    } else {
      followers_.erase(found);
    }
  }
  // If the displaced Partition is the successor, it takes its entry back. The old Partition closes instead.
  if (displaced != nullptr) displaced->ResumeFetching();
  if (is_lost) RequestOffsets(leader);
  SendDue(leader);
  // Requests to a leader are held back while any replica is still storing records fetched from that leader. This
  // replica may have been holding back a request to its former leader, so send that request now.
  if (former_leader != leader && former_leader != kNoNode) SendDue(former_leader);
}

void Fetchers::Leave(Follower& follower, const PartitionId& id) {
  if (follower.leader == kNoNode) return;
  SetWriting(follower, false);
  Leader& leader = LeaderOf(follower.leader);
  leader.session.Remove(id);
  leader.lost.erase(id);
  follower.leader = kNoNode;
}

void Fetchers::SetWriting(Follower& follower, bool writing) {
  if (follower.writing == writing) return;
  follower.writing = writing;
  int& count = LeaderOf(follower.leader).writing;
  count += writing ? 1 : -1;
  // The count must be exact, because Fetchers sends no request to the leader while the count is positive.
  QUORATE_INVARIANT(count >= 0, "leader=", follower.leader.value(), " writing=", count);
}

void Fetchers::Update(Follower& follower, const PartitionId& id, const Replica& replica) {
  const Instant now = context_->clock->Now();
  // Don't fetch for a replica that has left the ISR and whose directory is offline. On an idle partition, that replica
  // is still at the leader's log end offset. A fetch would therefore bring the unusable replica back into the ISR.
  const bool is_offline =
      !replica.assignment().InIsr(context_->options.self) && context_->journal->IsOffline(follower.partition->key());
  const bool is_unusable = is_offline || follower.is_stuck;
  // A stuck member of the ISR fetches without its log start offset until it gets records. That tells the leader not to
  // wait for it, which would otherwise cost producers a timeout in each partition.
  follower.declined = follower.declined && follower.is_stuck;
  const bool warns = follower.is_stuck && !follower.declined && replica.assignment().InIsr(context_->options.self);
  std::optional<Position> next = is_unusable && !warns ? std::nullopt : replica.NextFetch(now);
  if (warns && next.has_value()) next->start = kNoOffset;
  if (warns && next.has_value() && next->request_offsets) next.reset();
  follower.leader = replica.assignment().leader;
  Leader& leader = LeaderOf(follower.leader);
  if (follower.leader_epoch != replica.assignment().leader_epoch) {
    follower.leader_epoch = replica.assignment().leader_epoch;
    follower.errors = 0;
    // A leader that was just elected is alive, so reset the backoff.
    leader.not_before = Instant();
    leader.failures = 0;
  }
  leader.lost.erase(id);
  const bool writing = !is_unusable && !next.has_value() && replica.open() && replica.durable() != replica.end();
  SetWriting(follower, writing);
  const bool is_paused = is_unusable || !replica.open() || replica.backoff_until() > now;
  if (next.has_value() || is_paused) follower.repairs = next.has_value() && next->last_epoch == partition::kRepairEpoch;
  if (next.has_value() && AwaitsTurn(follower, id, replica)) {
    leader.session.Remove(id);
  } else if (next.has_value() && !next->request_offsets) {
    leader.session.Set(id, *next, follower.repairs ? next->repair_end : replica.high_watermark());
    const bool has_turn = follower.turn == Turn::kGranted;
    leader.session.LimitBytes(
        id, has_turn ? Throttle::BytesIn(Throttle::kBurst, follower.partition->follower_rate()) : INT64_MAX);
  } else if (next.has_value()) {
    leader.session.Remove(id);
    leader.lost.emplace(id, *next);
  } else if (!writing) {
    leader.session.Remove(id);
  }
  if (replica.backoff_until() > now && replica.backoff_until() != follower.backoff_until) {
    follower.backoff_until = replica.backoff_until();
    ResumeAt(follower.backoff_until, follower.partition);
  }
}

void Fetchers::ResumeAt(Instant when, const std::shared_ptr<Partition>& partition) {
  context_->executor->PostAt(when, [weak = std::weak_ptr<Partition>(partition)] {
    const std::shared_ptr<Partition> self = weak.lock();
    if (self != nullptr) self->ResumeFetching();
  });
}

// ---- The throttle ----

bool Fetchers::AwaitsTurn(Follower& follower, const PartitionId& id, const Replica& replica) {
  // Don't throttle a follower that is in the ISR or about to join it. The high watermark waits for such a follower, so
  // throttling would delay the producers.
  const bool is_in_sync = replica.assignment().InIsr(context_->options.self) ||
                          (follower.leader_watermark != kNoOffset && replica.end() >= follower.leader_watermark);
  if (is_in_sync || follower.partition->follower_rate() == partition::kUnthrottled) {
    follower.turn = Turn::kNone;
    return false;
  }
  if (follower.turn == Turn::kNone) {
    follower.turn = Turn::kWaiting;
    if (awaiting_turn_.empty()) GrantTurnsAt(context_->clock->Now());
    awaiting_turn_.push_back(id);
  }
  return follower.turn == Turn::kWaiting;
}

void Fetchers::EndTurn(Follower& follower, const wire::Records& records) {
  if (follower.turn != Turn::kGranted) return;
  follower.turn = Turn::kNone;
  const int64_t rate = follower.partition->follower_rate();
  const int64_t unpaid = static_cast<int64_t>(SizeOf(records)) - DepositOf(rate, context_->options);
  if (rate != partition::kUnthrottled) throttle_.Charge(context_->clock->Now(), rate, std::max<int64_t>(unpaid, 0));
}

void Fetchers::GrantTurnsAt(Instant when) {
  context_->executor->PostAt(when, [weak = weak_from_this()] {
    if (const std::shared_ptr<Fetchers> self = weak.lock()) self->GrantTurns();
  });
}

void Fetchers::GrantTurns() {
  std::vector<std::shared_ptr<Partition>> granted;
  {
    const MutexLock lock(mutex_);
    const Instant now = context_->clock->Now();
    for (; !awaiting_turn_.empty(); awaiting_turn_.pop_front()) {
      const auto found = followers_.find(awaiting_turn_.front());
      if (found == followers_.end() || found->second.turn != Turn::kWaiting) continue;
      Follower& follower = found->second;
      if (const int64_t rate = follower.partition->follower_rate(); rate != partition::kUnthrottled) {
        if (const absl::Duration wait = throttle_.Wait(now, rate); wait > absl::ZeroDuration()) {
          GrantTurnsAt(now + wait);
          break;
        }
        throttle_.Charge(now, rate, DepositOf(rate, context_->options));
      }
      follower.turn = Turn::kGranted;
      granted.push_back(follower.partition);
    }
  }
  for (const std::shared_ptr<Partition>& partition : granted) partition->ResumeFetching();
}

// ---- Requests ----

Instant Fetchers::NextRequestAt(const Leader& leader) const {
  const bool must_wait = stopped_ || epoch_ == kNoBrokerEpoch || waiting_for_space_ || leader.sending ||
                         leader.writing > 0 || leader.session.is_opening();
  if (must_wait || leader.session.empty() || leader.in_flight == kInFlightMax) return Instant::Infinite();
  if (leader.unchanged_requests == kUnchangedRequestsMax && !leader.session.is_open() && !leader.session.has_changes())
    return std::max(leader.not_before, leader.last_sent + kUnchangedRequestInterval);
  if (leader.in_flight == 0 || !leader.session.is_open()) return leader.not_before;
  if (!leader.session.has_changes() || leader.expects_repeats) return Instant::Infinite();
  const size_t partitions = leader.session.has_urgent_changes() ? 0 : leader.session.partitions_in_flight();
  const absl::Duration gather = std::max(GatherFor(leader.in_flight), kGatherPerPartitionInFlight * partitions);
  return std::max(leader.not_before, leader.last_sent + gather);
}

void Fetchers::SendDue(NodeId id) {
  const InvariantWatch watch(context_.get(), "fetchers");
  while (true) {
    FetchSessionClient::NumberedRequest request;
    {
      const MutexLock lock(mutex_);
      Leader& leader = LeaderOf(id);
      const Instant now = context_->clock->Now();
      const Instant when = NextRequestAt(leader);
      if (leader.writing > 0) CheckDirectoriesLater();
      if (when > now) return ArmTimer(id, leader, when);
      if (!HasSpace()) return WaitForSpace();
      QUORATE_INVARIANT(!leader.sending && leader.in_flight < kInFlightMax, "in_flight=", leader.in_flight);
      FetchSessionClient::Limits limits = LimitsOf(context_->options);
      // A repair needs many fetches in a row. Without a session, a new request can't supersede the parked request. Each
      // fetch of the repair would then have to wait until the parked request returns. So shorten the wait at the leader
      // if a replica is under repair and no session is open.
      const auto repairs = [id](const auto& entry) { return entry.second.leader == id && entry.second.repairs; };
      if (!leader.session.is_open() && std::any_of(followers_.begin(), followers_.end(), repairs)) {
        limits.wait_ms = std::min(limits.wait_ms, kRepairWaitMs);
      }
      leader.unchanged_requests =
          leader.session.has_changes() ? 0 : std::min(leader.unchanged_requests + 1, kUnchangedRequestsMax);
      request = leader.session.Next(limits);
      request.request->replica_id = context_->options.self.value();
      request.request->replica_state = {context_->options.self.value(), epoch_.value()};
      leader.expects_repeats = false;
      leader.sending = true;
      leader.last_sent = now;
      ++leader.in_flight;
    }
    channel_->Fetch(id, std::move(request.request),
                    context_->options.fetch_wait_max + context_->options.request_timeout,
                    [self = shared_from_this(), id, number = request.number](auto response) {
                      self->OnResponse(id, number, std::move(response));
                    });
    const MutexLock lock(mutex_);
    LeaderOf(id).sending = false;
  }
}

void Fetchers::ArmTimer(NodeId id, Leader& leader, Instant when) {
  if (when >= leader.timer_at) return;
  leader.timer_at = when;
  context_->executor->PostAt(when, [weak = weak_from_this(), id, when] {
    const std::shared_ptr<Fetchers> self = weak.lock();
    if (self == nullptr) return;
    {
      const MutexLock lock(self->mutex_);
      Instant& timer_at = self->LeaderOf(id).timer_at;
      if (timer_at == when) timer_at = Instant::Infinite();
    }
    self->SendDue(id);
  });
}

void Fetchers::RequestOffsets(NodeId id) {
  std::vector<LeaderRangeLookup::Entry> entries;
  {
    const MutexLock lock(mutex_);
    Leader& leader = LeaderOf(id);
    if (stopped_ || leader.requesting_offsets || leader.lost.empty()) return;
    leader.requesting_offsets = true;
    for (const auto& [partition, position] : leader.lost) {
      const auto follower = followers_.find(partition);
      if (!QUORATE_INVARIANT(follower != followers_.end(), "partition=", partition.partition)) continue;
      entries.push_back({follower->second.partition, position, context_->BackoffAfter(follower->second.errors)});
    }
    leader.lost.clear();
  }
  LeaderRangeLookup::Hooks hooks;
  hooks.is_stopped = [self = shared_from_this()] {
    const MutexLock lock(self->mutex_);
    return self->stopped_;
  };
  hooks.done = [self = shared_from_this(), id] {
    {
      const MutexLock lock(self->mutex_);
      self->LeaderOf(id).requesting_offsets = false;
    }
    self->RequestOffsets(id);
  };
  std::make_shared<LeaderRangeLookup>(context_, channel_, id, std::move(entries))->Begin(std::move(hooks));
}

// ---- Waiting for the disk ----

bool Fetchers::HasSpace() const {
  if (!unstuck_.has_value()) return context_->journal->HasQueueSpace();
  return std::ranges::all_of(*unstuck_, [this](const auto& key) { return context_->journal->HasQueueSpaceFor(key); });
}

void Fetchers::WaitForSpace() {
  waiting_for_space_ = true;
  CheckDirectoriesLater();  // a stuck directory never runs the callback
  if (space_wanted_at_ != Instant::Infinite()) return;
  space_wanted_at_ = context_->clock->Now();
  context_->journal->WhenQueueSpace([weak = weak_from_this()] {
    const std::shared_ptr<Fetchers> self = weak.lock();
    if (self == nullptr) return;
    bool was_stuck = false;
    {
      const MutexLock lock(self->mutex_);
      self->space_wanted_at_ = Instant::Infinite();
      was_stuck = self->unstuck_.has_value();
    }
    // Resume the stuck replicas now. By the next periodic check, producers may have filled the queue again.
    if (was_stuck) self->MarkStuck(self->context_->journal->Directories(), /*is_overdue=*/false);
    self->StopWaitingForSpace();
  });
}

void Fetchers::StopWaitingForSpace() {
  std::vector<NodeId> leaders;
  {
    const MutexLock lock(mutex_);
    waiting_for_space_ = false;
    for (const auto& [id, leader] : leaders_) leaders.push_back(id);
  }
  for (const NodeId id : leaders) SendDue(id);
}

void Fetchers::CheckDirectoriesLater() {
  if (stopped_ || std::exchange(checks_directories_, true)) return;
  context_->executor->PostAt(context_->clock->Now() + kStuckCheckInterval, [weak = weak_from_this()] {
    if (const std::shared_ptr<Fetchers> self = weak.lock()) self->CheckDirectories();
  });
}

void Fetchers::CheckDirectories() {
  bool is_overdue = false;
  bool may_be_stuck = false;
  {
    const MutexLock lock(mutex_);
    checks_directories_ = false;
    if (stopped_) return;
    is_overdue =
        space_wanted_at_ != Instant::Infinite() && context_->clock->Now() - space_wanted_at_ > journal::kHungAfter;
    may_be_stuck = is_overdue || unstuck_.has_value() || context_->journal->WriteAge() > journal::kHungAfter;
  }
  if (may_be_stuck) MarkStuck(context_->journal->Directories(), is_overdue);
  StopWaitingForSpace();  // A leader that still has to wait arms the timer again.
}

// `is_overdue` means that the wait for queue space has lasted too long. A full queue then counts as stuck.
void Fetchers::MarkStuck(const std::vector<journal::DirectoryState>& directories, bool is_overdue) {
  absl::flat_hash_set<journal::PartitionKey> stuck;
  std::vector<journal::PartitionKey> unstuck;
  for (const journal::DirectoryState& directory : directories) {
    if (directory.partitions.empty()) continue;
    const journal::PartitionKey key = directory.partitions.front().key;
    // An offline directory isn't stuck, because it refuses calls at once.
    const bool hangs = !directory.status.ok() && !context_->journal->IsOffline(key);
    if (hangs || (is_overdue && !context_->journal->HasQueueSpaceFor(key))) {
      for (const journal::KnownPartition& known : directory.partitions) stuck.insert(known.key);
    } else {
      unstuck.push_back(key);
    }
  }
  std::vector<std::shared_ptr<Partition>> changed;
  {
    const MutexLock lock(mutex_);
    for (auto& [id, follower] : followers_) {
      const bool is_stuck = stuck.contains(follower.partition->key());
      if (std::exchange(follower.is_stuck, is_stuck) != is_stuck) changed.push_back(follower.partition);
    }
    unstuck_ = stuck.empty() ? std::nullopt : std::optional(std::move(unstuck));
    if (unstuck_.has_value()) CheckDirectoriesLater();
  }
  for (const std::shared_ptr<Partition>& partition : changed) partition->ResumeFetching();
}

// ---- Responses ----

void Fetchers::OnResponse(NodeId id, uint64_t number, absl::StatusOr<Received<wire::FetchResponse>> reply) {
  const InvariantWatch watch(context_.get(), "fetchers");
  std::vector<Delivery> deliveries;
  absl::Status problem = reply.status();
  uint64_t bytes = 0;
  {
    const MutexLock lock(mutex_);
    Leader& leader = LeaderOf(id);
    QUORATE_INVARIANT(leader.in_flight > 0, "leader=", id.value(), " request=", number);
    --leader.in_flight;
    if (stopped_) return;
    using Verdict = FetchSessionClient::Verdict;
    Verdict verdict = Verdict::kRefused;
    if (reply.ok()) {
      const wire::FetchResponse& response = *reply->response;
      verdict = leader.session.OnResponse(number, response.error_code, response.session_id);
      if (verdict == Verdict::kRefused) problem = MakeKafkaError(response.error_code, "the leader refused the Fetch");
      if (verdict == Verdict::kGood) deliveries = Sort(id, leader, number, response);
    } else {
      leader.session.OnLost(number);
    }
    for (const Delivery& delivery : deliveries) bytes += SizeOf(delivery.data->records);
    leader.expects_repeats = leader.in_flight > 0 && (leader.expects_repeats || bytes > kRepeatedBytesMax);
    if (verdict == Verdict::kGood) leader.failures = 0;
    if (verdict == Verdict::kRefused || verdict == Verdict::kForgotten) {
      const absl::Duration backoff = context_->BackoffAfter(leader.failures);
      leader.not_before = context_->clock->Now() + std::max(backoff, kBackoffPerPartition * leader.session.size());
      if (++leader.failures > 1) problem = absl::OkStatus();  // Log only the first failure of an outage.
    }
  }
  if (!problem.ok()) {
    context_->log_sink->Write(
        LogLevel::kWarning, "broker",
        absl::StrCat("event=fetch_failed leader=", id.value(), " cause=\"", ShownStatus(problem), "\""));
  }
  const bool copies = pinned_.must_copy();
  // The delivered records also pin the records that Sort has dropped.
  if (bytes > 0 && !copies) pinned_.Count(RecordBytesOf(*reply->response) - bytes, 0);
  for (Delivery& delivery : deliveries) Deliver(std::move(delivery), copies);
  SendDue(id);
}

std::vector<Fetchers::Delivery> Fetchers::Sort(NodeId id, Leader& leader, uint64_t number,
                                               const wire::FetchResponse& response) {
  std::vector<Delivery> deliveries;
  for (const wire::FetchResponse::FetchableTopicResponse& topic : response.responses) {
    for (const wire::FetchResponse::PartitionData& data : topic.partitions) {
      const PartitionId partition{TopicId(topic.topic_id), data.partition_index};
      const std::optional<Position> requested = leader.session.PositionIn(partition, number);
      const auto follower = followers_.find(partition);
      if (!requested.has_value() || follower == followers_.end() || follower->second.leader != id) continue;
      Follower& to = follower->second;
      // `errors` determines the backoff. It counts consecutive responses at the same fetch offset that carry:
      // * an error code;
      // * records, which the leader sends again if the replica rejects them;
      // * or a diverging epoch, which the leader sends again if the replica refuses to truncate.
      const bool is_quiet =
          data.error_code == wire::kNone && !HasBytes(data.records) && data.diverging_epoch.end_offset < 0;
      if (to.is_stuck) {
        to.declined = to.declined || !is_quiet;
        if (to.declined) leader.session.Remove(partition);
        continue;
      }
      if (std::exchange(to.responded_from, requested->from) != requested->from) to.errors = 0;
      to.errors = is_quiet ? 0 : to.errors + 1;
      if (data.error_code == wire::kNone) to.leader_watermark = Offset(data.high_watermark);
      if (HasBytes(data.records)) EndTurn(to, data.records);
      if (HasBytes(data.records)) SetWriting(to, true);  // OnChange clears the flag after the write
      deliveries.push_back({to.partition, *requested, &data, context_->BackoffAfter(std::max(to.errors - 1, 0)),
                            HasBytes(data.records) && to.errors >= kRejectionsUntilReport});
    }
  }
  return deliveries;
}

void Fetchers::Deliver(Delivery delivery, bool copies) {
  const wire::FetchResponse::PartitionData& data = *delivery.data;
  FetchedBatches batches = ReadFetched(data.records);
  partition::Fetched response;
  response.error = batches.damaged && batches.infos.empty() ? wire::kCorruptMessage : data.error_code;
  if (data.diverging_epoch != wire::FetchResponse::EpochEndOffset()) {
    response.diverging = {data.diverging_epoch.epoch, Offset(data.diverging_epoch.end_offset)};
  }
  response.high_watermark = Offset(data.high_watermark);
  response.start = Offset(data.log_start_offset);
  Partition& partition = *delivery.partition;
  Offset purged_to(data.snapshot_id.end_offset);  // see FetchPartition::TakeSlices
  if (purged_to > Offset(0)) {
    const journal::CompactionState own = context_->journal->CompactionOf(partition.key());
    if (purged_to <= own.purged_to) purged_to = kNoOffset;
    if (purged_to > own.compacted_to) response.missed_purge = purged_to;
  }
  partition.Notify([self = shared_from_this(), &partition, requested = delivery.requested, backoff = delivery.backoff,
                    purged_to, is_repeated = delivery.is_repeated, copies, pinned = copies ? 0 : SizeOf(data.records),
                    response = std::move(response),
                    batches = std::move(batches)](Replica& replica, Effects* out) mutable {
    const Instant now = self->context_->clock->Now();
    response.batches = batches.infos;
    const bool may_report = is_repeated && replica.NextFetch(now) == requested;
    const size_t taken = replica.OnFetched(now, requested, response, self->context_->StampMs(), out);
    const bool is_stored = taken > 0 || out->repair.has_value();
    if (may_report && !is_stored && !out->compare && out->log.empty())
      partition.ReportRejection(requested, batches.infos.empty() ? nullptr : &batches.infos.front());
    if (is_stored && purged_to > Offset(0))
      self->context_->journal->RaisePurged(partition.key(), purged_to, [](const absl::Status& /*status*/) {});
    std::vector<BufferSlice> stored = batches.First(taken);
    self->pinned_.Count(pinned, SizeOf(stored));
    if (copies) {
      for (BufferSlice& slice : stored) slice = CopyToSlice(slice.memory);
    }
    if (taken > 0) partition.Store(std::move(stored), replica.end());
    if (out->compare) partition.Compare(requested, wire::ReadBatchHeader(batches.bytes.front().memory.data()));
    if (out->repair.has_value()) partition.Repair(requested, *out->repair, std::move(batches.bytes));
    // Back off if the replica has rejected all batches. Otherwise the leader would send the same batches again at once.
    const bool in_vain = taken == 0 && !batches.infos.empty() && replica.NextFetch(now) == requested;
    if (in_vain || replica.backoff_until() > now) replica.BackOff(now + backoff);
    out->fetch = true;
  });
}

}  // namespace quorate::broker
