#include "broker/share_delivery/share_partition.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/replicas/batch_walk.h"
#include "broker/serve/offset_handlers.h"
#include "broker/shares/coordinator.h"
#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

constexpr int16_t kShareListOffsetsVersion = 9;
constexpr uint64_t kShareReadBytesMin = 4096;
constexpr absl::Duration kShareReadBackoff = absl::Milliseconds(100);

// Lists the batches of a read. Only a read_committed read names aborted transactions.
std::vector<shares::Extent> ExtentsOf(const wire::FetchResponse::PartitionData& data) {
  auto aborted = data.aborted_transactions.value_or(std::vector<wire::FetchResponse::AbortedTransaction>());
  std::ranges::sort(aborted, std::greater(), &wire::FetchResponse::AbortedTransaction::first_offset);
  std::set<int64_t> aborting;  // producer ids
  std::vector<shares::Extent> extents;
  BatchWalk walk(data.records);
  for (wire::BatchHeader header; walk.Next(&header);) {
    for (; !aborted.empty() && aborted.back().first_offset <= header.last_offset(); aborted.pop_back())
      aborting.insert(aborted.back().producer_id);
    if (header.is_control()) aborting.erase(header.producer_id);
    const bool is_aborted = header.is_transactional() && aborting.contains(header.producer_id);
    extents.push_back(
        {header.base_offset, header.last_offset(), !header.is_control() && !is_aborted && header.records_count > 0});
  }
  return extents;
}

}  // namespace

SharePartition::SharePartition(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                               std::function<void(Task)> enter, PartitionId id, int32_t leader_epoch)
    : context_(std::move(context)),
      table_(std::move(table)),
      enter_(std::move(enter)),
      id_(id),
      leader_epoch_(leader_epoch),
      entry_(std::make_shared<FetchPartition>("", id.topic, true)) {
  params_.waits = true;
}

template <typename F>
auto SharePartition::OnStrand(F step) {
  return [self = shared_from_this(), step = std::move(step)](auto result) mutable {
    self->enter_([self, step = std::move(step), result = std::move(result)]() mutable {
      if (self->stage_ != Stage::kFailed) step(std::move(result));
    });
  };
}

void SharePartition::Configure(const config::GroupSettings& settings) {
  if (settings.read_committed != settings_.read_committed) dry_from_ = INT64_MAX;
  settings_ = settings;
  if (window_.has_value()) window_->Configure(settings);
}

void SharePartition::Fail(wire::ErrorCode error) {
  if (std::exchange(stage_, Stage::kFailed) == Stage::kFailed) return;
  failure_ = error;
  window_.reset();
  if (!is_reading()) entry_->Release();
  if (const std::shared_ptr<StartWatch> watch = std::exchange(start_watch_, nullptr)) {
    watch->partition->Notify([watch](partition::Replica&, partition::Effects*) {
      if (watch->token != 0) watch->partition->ForgetWait(watch->token);
    });
  }
}

// ---- The coordinator ----

bool SharePartition::needs_write() const {
  if (stage_ == Stage::kLoading) return true;
  return window_.has_value() && (stored_ < requested_ || stored_version_ != window_->version());
}

wire::ShareState SharePartition::BeginWrite(Random* random) {
  wire::ShareState state;
  state.topic_id = id_.topic.value();
  state.partition = id_.partition;
  state.leader_epoch = leader_epoch_;
  if (stage_ == Stage::kLoading) {
    state.action = static_cast<int8_t>(shares::Action::kLoad);
    state.owner = static_cast<int32_t>(random->Next() & INT32_MAX);
    return state;
  }
  state.action = static_cast<int8_t>(shares::Action::kStore);
  state.owner = owner_;
  state.sequence = static_cast<int32_t>(++sent_);
  window_->Save(&state);
  sent_version_ = window_->version();
  return state;
}

void SharePartition::OnWritten(const wire::ShareState& result) {
  if (stage_ == Stage::kFailed) return;
  // The coordinator may not know a new partition yet. The write is repeated for as long as this broker knows it.
  if (result.error_code == wire::kUnknownTopicOrPartition) return;
  if (result.error_code != wire::kNone)
    return Fail(result.error_code == wire::kFencedStateEpoch ? wire::kNotLeaderOrFollower : wire::kUnknownServerError);
  if (stage_ == Stage::kReady) {
    stored_ = sent_;
    stored_version_ = sent_version_;
    return;
  }
  stage_ = Stage::kLocating;
  owner_ = result.owner;
  if (result.start_offset >= 0) {
    // If the log has lost records since the state was written, their offsets now belong to other records.
    return InspectLog(result.leader_epoch, OnStrand([this, result](LogFacts log) {
                        if (log.error != wire::kNone) return Fail(log.error);
                        Begin(result, (log.epoch_end == kNoOffset ? log.end : log.epoch_end).value());
                      }));
  }
  const absl::Duration age = settings_.reset_age;
  if (age == absl::InfiniteDuration()) return FindStart(wire::kEarliestTimestamp);
  if (age == absl::ZeroDuration()) return FindStart(wire::kLatestTimestamp);
  FindStart(std::max<int64_t>(context_->WallMs() - absl::ToInt64Milliseconds(age), 0));
}

void SharePartition::InspectLog(int32_t epoch, absl::AnyInvocable<void(LogFacts) &&> done) {
  const PartitionTable::LookupResult found = table_->Find(id_.topic, id_.partition);
  if (found.partition == nullptr) return std::move(done)({wire::kNotLeaderOrFollower});
  found.partition->Do([epoch, leader_epoch = leader_epoch_, done = std::move(done)](partition::Replica& replica,
                                                                                    partition::Effects*) mutable {
    if (!replica.open() || replica.CheckLeader(leader_epoch) != wire::kNone)
      return std::move(done)({wire::kNotLeaderOrFollower});
    std::move(done)({wire::kNone, replica.start(), replica.end(),
                     epoch < 0 ? kNoOffset : replica.epochs().EndOf(epoch, replica.end()).end});
  });
}

void SharePartition::FindStart(int64_t timestamp) {
  const MetadataImagePtr image = table_->image();
  const std::optional<TopicInfo> topic = image->FindTopic(id_.topic);
  if (!topic.has_value()) return Fail(wire::kUnknownTopicId);
  wire::ListOffsetsRequest request;
  request.replica_id = -1;
  request.topics.push_back({std::string(topic->name), {{id_.partition, leader_epoch_, timestamp}}});
  HandleListOffsets(*table_, context_->journal, kShareListOffsetsVersion, request,
                    OnStrand([this, timestamp](wire::ListOffsetsResponse response) {
                      const auto& found = response.topics.front().partitions.front();
                      if (found.error_code != wire::kNone) return Fail(wire::kNotLeaderOrFollower);
                      if (found.offset < 0 && timestamp >= 0) return FindStart(wire::kLatestTimestamp);
                      wire::ShareState state;
                      state.start_offset = std::max<int64_t>(found.offset, 0);
                      Begin(state, INT64_MAX);
                    }));
}

// The first write fixes where a new group begins. Without it, the next leader would look for the log's end anew, and
// skip the records in between.
void SharePartition::Begin(const wire::ShareState& state, int64_t valid_end) {
  stage_ = Stage::kReady;
  window_.emplace(state, valid_end).Configure(settings_);
  RequestWrite();
}

// ---- Records ----

bool SharePartition::CanRead() {
  if (!window_.has_value() || is_reading()) return false;
  if (read_error_ != wire::kNone && context_->clock->Now() < retry_at_) return false;
  return window_->NextOffset().value_or(INT64_MAX) < dry_from_;
}

void SharePartition::WatchLogStartIfFull() {
  if (start_watch_ != nullptr || !window_.has_value() || window_->NextOffset().has_value()) return;
  const PartitionTable::LookupResult found = table_->Find(id_.topic, id_.partition);
  if (found.partition == nullptr) return;
  start_watch_ = std::make_shared<StartWatch>(StartWatch{found.partition});
  const auto finish = [weak = weak_from_this()](Offset log_start) {
    const std::shared_ptr<SharePartition> self = weak.lock();
    if (self == nullptr) return;
    self->enter_([self, log_start] {
      self->start_watch_ = nullptr;
      if (self->window_.has_value() && log_start != kNoOffset) self->window_->SkipTo(log_start.value());
    });
  };
  found.partition->Notify([watch = start_watch_, finish, leader_epoch = leader_epoch_, from = Offset(window_->start())](
                              partition::Replica& replica, partition::Effects* /*out*/) {
    if (!replica.open() || replica.CheckLeader(leader_epoch) != wire::kNone) return;  // this object is about to fail
    if (replica.start() > from) return finish(replica.start());
    // No record ends this wait, but a new log start wakes all readers. The next watch then finds it.
    watch->token = watch->partition->WaitForData(partition::ReadLimit::kHighWatermark, Offset(INT64_MAX),
                                                 [finish] { finish(kNoOffset); });
  });
}

void SharePartition::Reserve(shares::Holder holder, shares::Demand demand, FetchPartition::Budget budget,
                             OnReserved done) {
  holder_ = holder;
  demand_ = demand;
  from_ = window_->NextOffset().value_or(0);
  on_reserved_ = std::move(done);
  params_.stable_only = settings_.read_committed;
  const uint64_t estimate = static_cast<uint64_t>(std::min(demand.records, shares::kWindowMax)) * record_bytes_;
  wire::FetchRequest::FetchPartition requested;
  requested.partition = id_.partition;
  requested.current_leader_epoch = leader_epoch_;
  requested.fetch_offset = from_;
  requested.partition_max_bytes =
      static_cast<int32_t>(std::clamp<uint64_t>(estimate + estimate / 4, kShareReadBytesMin, INT32_MAX));
  entry_->ClearResult();
  entry_->Update(requested, false);
  entry_->Resolve(*table_) ? entry_->Read(shared_from_this(), budget) : OnEntryRead();
}

// The batches may be in a file, so they are walked on the thread that has read them.
void SharePartition::OnEntryRead() {
  enter_([self = shared_from_this(), extents = ExtentsOf(entry_->result())] { self->OnRead(extents); });
}

void SharePartition::OnEntryWakes(const std::shared_ptr<FetchPartition>& /*entry*/) {
  enter_([self = shared_from_this()] { self->dry_from_ = INT64_MAX; });
}

void SharePartition::OnRead(const std::vector<shares::Extent>& extents) {
  OnReserved done = std::exchange(on_reserved_, nullptr);
  wire::FetchResponse::PartitionData data = entry_->TakeResult();
  Reserved reserved{{}, {}, entry_->has_more()};
  if (stage_ == Stage::kFailed) {
    entry_->Release();
  } else if (data.error_code != wire::kNone || (extents.empty() && !data.records.empty())) {
    OnReadError(data.error_code);
  } else if (extents.empty()) {
    read_error_ = wire::kNone;
    if (!reserved.is_full) dry_from_ = from_;
  } else {
    read_error_ = wire::kNone;
    const auto offsets = static_cast<uint64_t>(extents.back().last - extents.front().first + 1);
    record_bytes_ = entry_->bytes() / offsets + 1;
    reserved.ranges = window_->Reserve(holder_, from_, extents, demand_);
    if (!reserved.ranges.empty()) {
      const Offset end(reserved.ranges.back().last_offset + 1);
      TruncateAt(end, &data.records);
      reserved.records = std::move(data.records);
      reserved.is_full = end.value() < (params_.stable_only ? data.last_stable_offset : data.high_watermark);
      entry_->CountFetched();
    }
  }
  std::move(done)(std::move(reserved));
}

void SharePartition::OnReadError(wire::ErrorCode error) {
  entry_->Release();
  dry_from_ = INT64_MAX;
  retry_at_ = context_->clock->Now() + kShareReadBackoff;
  // Clients give up on errors that they don't expect in a ShareFetch.
  read_error_ =
      error == wire::kKafkaStorageError || error == wire::kNone ? wire::kKafkaStorageError : wire::kNotLeaderOrFollower;
  if (error != wire::kOffsetOutOfRange) return;
  InspectLog(-1, OnStrand([this, from = from_](LogFacts log) {
    if (log.error != wire::kNone) return;
    if (from > log.end.value()) return Fail(wire::kNotLeaderOrFollower);
    if (from < log.start.value()) read_error_ = wire::kNone;
    window_->SkipTo(log.start.value());
  }));
}

}  // namespace quorate::broker
