#include "simulator/timer_ledger.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/little_endian.h"

namespace quorate::testing::simulator {
namespace {

constexpr char kTickPrefix[] = "tick of node ";
constexpr int64_t kNoLease = -1;
constexpr int kAlarmsInBurst = 16;
constexpr size_t kAlarmsBeforeBacklog = 4;  // a slow quorum would otherwise never catch up

// A tick is written 10 ms or more after its predecessor, and only once that one is applied. So ten ticks span eight
// such gaps, on a clock that may run twice as fast.
constexpr size_t kTicksInWindow = 10;
constexpr absl::Duration kTickWindowMin = absl::Milliseconds(40);
// Only a race, or a write that has failed and still commits, leaves a tick with nothing to fire.
constexpr int kIdleTicksMax = 8;

std::string TickOf(NodeId asked, Epoch epoch) {
  return absl::StrCat(kTickPrefix, asked.value(), " in epoch ", epoch.value());
}

int64_t StampOf(const CommittedRecord& record) { return std::max<int64_t>(0, absl::ToUnixMillis(record.time)); }

class TimersThenRest final : public SnapshotSource {
 public:
  TimersThenRest(std::string timers, std::unique_ptr<SnapshotSource> rest)
      : timers_(std::move(timers)), rest_(std::move(rest)) {}
  absl::StatusOr<std::optional<std::string>> Next() override {
    if (timers_.has_value()) return std::exchange(timers_, std::nullopt);
    return rest_->Next();
  }

 private:
  std::optional<std::string> timers_;
  const std::unique_ptr<SnapshotSource> rest_;
};

}  // namespace

class TimerLedger::Replica final : public StateMachine {
 public:
  Replica(TimerLedger* ledger, StateMachine* inner, NodeId member, std::shared_ptr<void> owner)
      : ledger_(ledger), inner_(inner), member_(member), owner_(std::move(owner)) {
    ledger_->replicas_[member_] = this;
  }
  ~Replica() override {
    std::erase_if(ledger_->replicas_, [this](const auto& entry) { return entry.second == this; });
  }

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      end_ = record.offset + 1;
      if (absl::StartsWith(record.data, kTickPrefix)) {
        ledger_->CheckTick(record, FireOne(StampOf(record)));
        continue;
      }
      if (ledger_->on_record) ledger_->on_record(record);
      SetTimers(record);
      if (absl::Status applied = inner_->Apply({&record, 1}); !applied.ok()) return applied;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    std::optional<int64_t> next = Earliest();
    if (!next.has_value() && distant_ms_ > 0) next = distant_ms_;
    if (!next.has_value()) return std::nullopt;
    return ScheduledRecord{.time = absl::FromUnixMillis(*next), .data = TickOf(member_, leadership_.epoch)};
  }

  void OnLeadership(const Leadership& leadership) override {
    leadership_ = leadership;
    if (leadership.leader != kNoNode) ledger_->leaders_.emplace(leadership.epoch, leadership.leader);
    inner_->OnLeadership(leadership);
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    absl::StatusOr<std::unique_ptr<SnapshotSource>> rest = inner_->CaptureSnapshot();
    if (!rest.ok() || *rest == nullptr) return rest;
    std::string timers;
    for (const int64_t number : {end_.value(), lease_ms_, distant_ms_}) AppendLittleEndian(number, &timers);
    for (const int64_t alarm : alarms_ms_) AppendLittleEndian(alarm, &timers);
    return std::make_unique<TimersThenRest>(std::move(timers), *std::move(rest));
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition position) override {
    const absl::StatusOr<std::optional<absl::string_view>> timers = records.Next();
    if (!timers.ok()) return timers.status();
    ByteReader in(timers->value_or(""));
    end_ = Offset(in.Take<int64_t>());
    lease_ms_ = in.Take<int64_t>();
    distant_ms_ = in.Take<int64_t>();
    alarms_ms_.clear();
    while (in.ok() && !in.AtEnd()) alarms_ms_.insert(in.Take<int64_t>());
    return in.ok() ? inner_->LoadSnapshot(records, position) : absl::DataLossError("the snapshot lacks its timers");
  }

  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override { return inner_->CaptureDigestForComparison(); }
  [[nodiscard]] bool never_blocks() const override { return inner_->never_blocks(); }

  [[nodiscard]] std::optional<int64_t> Earliest() const {
    if (alarms_ms_.empty()) return lease_ms_ == kNoLease ? std::nullopt : std::optional(lease_ms_);
    return lease_ms_ == kNoLease ? *alarms_ms_.begin() : std::min(lease_ms_, *alarms_ms_.begin());
  }
  [[nodiscard]] const Leadership& leadership() const { return leadership_; }
  [[nodiscard]] Offset end() const { return end_; }

 private:
  void SetTimers(const CommittedRecord& record) {
    const int64_t now_ms = StampOf(record);
    const uint32_t lot = Crc32c(record.data);
    lease_ms_ = now_ms + absl::ToInt64Milliseconds(kLease);
    // A record from before the first stamp has no time, and a month after that is long past.
    distant_ms_ = now_ms > 0 && lot % 2 == 0 ? now_ms + absl::ToInt64Milliseconds(absl::Hours(24 * 30)) : 0;
    if (lot / 2 % 8 != 0 || alarms_ms_.size() >= kAlarmsBeforeBacklog) return;
    for (int left = lot / 16 % 8 == 0 ? kAlarmsInBurst : 1; left > 0; --left)
      alarms_ms_.insert(now_ms + lot / 128 % 1'000);
  }

  bool FireOne(int64_t now_ms) {
    const std::optional<int64_t> due = Earliest();
    if (!due.has_value() || *due > now_ms) return false;
    if (*due == lease_ms_) {
      lease_ms_ = kNoLease;
    } else {
      alarms_ms_.erase(alarms_ms_.begin());
    }
    return true;
  }

  TimerLedger* const ledger_;
  StateMachine* const inner_;
  const NodeId member_;
  const std::shared_ptr<void> owner_;
  Leadership leadership_;
  // The replicated state.
  Offset end_;
  int64_t lease_ms_ = kNoLease;
  int64_t distant_ms_ = 0;
  std::multiset<int64_t> alarms_ms_;
};

std::unique_ptr<StateMachine> TimerLedger::Wrap(StateMachine* inner, NodeId member, std::shared_ptr<void> owner) {
  return std::make_unique<Replica>(this, inner, member, std::move(owner));
}

void TimerLedger::CheckTick(const CommittedRecord& tick, bool has_fired) {
  // A tick names the replica that was asked for it, and the epoch that this replica knew then.
  if (tick.data != TickOf(LeaderOf(tick.epoch).value_or(kNoNode), tick.epoch)) {
    return hooks_.fail(absl::StrCat("the scheduled record '", tick.data, "' is appended in epoch ", tick.epoch.value(),
                                    ", at offset ", tick.offset.value()));
  }
  if (std::pair(tick.epoch, tick.offset) <= last_tick_) return;
  if (tick.epoch != last_tick_.first) {
    recent_ticks_.clear();
    idle_ticks_ = 0;
  }
  last_tick_ = {tick.epoch, tick.offset};
  hooks_.count(has_fired ? "timers fired" : "idle ticks");
  idle_ticks_ = has_fired ? 0 : idle_ticks_ + 1;
  if (idle_ticks_ > kIdleTicksMax) {
    return hooks_.fail(absl::StrCat(idle_ticks_, " scheduled records in a row find nothing due, the last at offset ",
                                    tick.offset.value()));
  }
  recent_ticks_.push_back(hooks_.now());
  if (recent_ticks_.size() < kTicksInWindow) return;
  if (const absl::Duration span = recent_ticks_.back() - recent_ticks_.front(); span < kTickWindowMin) {
    hooks_.fail(absl::StrCat(kTicksInWindow, " scheduled records come within ", absl::FormatDuration(span),
                             ", the last at offset ", tick.offset.value()));
  }
  recent_ticks_.pop_front();
}

bool TimerLedger::HasFiredAll() const {
  const Replica* leader = nullptr;
  for (const auto& [member, replica] : replicas_) {
    if (!replica->leadership().is_self) continue;
    if (leader == nullptr || replica->leadership().epoch > leader->leadership().epoch) leader = replica;
  }
  return leader != nullptr && !leader->Earliest().has_value();
}

std::optional<NodeId> TimerLedger::LeaderOf(Epoch epoch) const {
  const auto found = leaders_.find(epoch);
  return found == leaders_.end() ? std::nullopt : std::optional(found->second);
}

Epoch TimerLedger::LastLedBy(NodeId member) const {
  const auto found =
      std::find_if(leaders_.rbegin(), leaders_.rend(), [member](const auto& led) { return led.second == member; });
  return found == leaders_.rend() ? Epoch(0) : found->first;
}

bool TimerLedger::HasApplied(NodeId member, Offset offset) const {
  const auto found = replicas_.find(member);
  return found != replicas_.end() && found->second->end() > offset;
}

}  // namespace quorate::testing::simulator
