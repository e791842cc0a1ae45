#include "multiraft/budgets/host_budget.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/thread_pool.h"
#include "quorate/status.h"

namespace quorate::multiraft {
namespace {

using quorum::Work;

constexpr absl::Duration kBudgetTick = absl::Milliseconds(250);
constexpr absl::Duration kTurnPatience = absl::Seconds(3);
// An application's Checkpoint shows no progress, however large the database is.
constexpr absl::Duration kCheckpointPatience = absl::Minutes(5);
constexpr absl::Duration kIdleCheckpointPatience = absl::Seconds(10);
constexpr absl::Duration kLargeTrialPatience = absl::Minutes(1);
constexpr absl::Duration kScrubPatience = absl::Hours(1);
constexpr absl::Duration kComparisonPatience = absl::Minutes(10);
constexpr uint64_t kAppendsAtOnce = 4;  // so that a group with a busy strand holds nobody up
constexpr uint64_t kReplayPart = 4;     // of the memory
constexpr uint64_t kMemoryPerDownload = 8u << 20;

}  // namespace

HostBudget::HostBudget(const Parts& parts)
    : parts_(parts),
      disk_({parts.options, parts.log, parts.problems, &measuring_, [this] { CheckSoon(); }, parts.revoke_views}),
      cleaner_({parts.options, parts.log, &disk_, parts.cleaning, [this] { CheckSoon(); }}),
      shortener_({parts.log, parts.ports, options_.log_bytes, [this] { CheckSoon(); }}),
      records_(&work_, {[this] { return MayLog() ? UINT64_MAX : 0; }}),
      replays_(&work_, {[this] { return options_.memory_bytes / kReplayPart; },
                        [this] { return std::max<uint64_t>(ReplayBytesMax(), parts_.log->sizes().largest_entry); },
                        kTurnPatience}),
      // A snapshot without room fails, so that its caller hears why.
      snapshots_(&work_,
                 {[this] { return std::max<uint64_t>(CopiesAtOnce(Work::kSnapshot), 1); }, nullptr, kTurnPatience}),
      checkpoints_(&work_, {[this] { return CopiesAtOnce(Work::kCheckpoint); }, nullptr, kCheckpointPatience}),
      downloads_(&work_, {[this] { return is_full() ? 0 : CopiesAtOnce(Work::kDownload); }}),
      appends_(&work_, {[this] { return HasRoomInWindow() ? kAppendsAtOnce : 0; }, nullptr, kBudgetTick}),
      large_trials_(&work_, {[] { return uint64_t{1}; }, nullptr, kLargeTrialPatience}),
      scrubs_(&work_, {[] { return uint64_t{1}; }, nullptr, kScrubPatience}),
      // Each takes a reader thread on all hosts of its group, and those are there for queries.
      comparisons_(&work_, {[] { return uint64_t{1}; }, nullptr, kComparisonPatience}),
      awaited_comparisons_(&work_, {[] { return uint64_t{2}; }, nullptr, kComparisonPatience}),
      throttle_(options_.snapshot_bytes_per_second) {}

std::array<Turns*, 10> HostBudget::AllTurns() {
  return {&records_, &replays_,      &snapshots_, &checkpoints_, &downloads_,
          &appends_, &large_trials_, &scrubs_,    &comparisons_, &awaited_comparisons_};
}

void HostBudget::Start() {
  disk_.Measure();
  work_.PostAt(options_.storage.clock->Now() + kBudgetTick, [this] { Tick(); });
}

void HostBudget::StopTurns() {
  for (Turns* turns : AllTurns()) turns->Stop();
  work_.Stop();
}

void HostBudget::Describe(HostDescription* out) const {
  const quorum::DiskRoom room = disk_.room();
  out->disk_free_bytes = room.free();
  out->disk_reserve_bytes = room.reserve();
}

// ---- Upkeep ----

// Time is counted in ticks, so that a process that was stalled takes nobody for stuck.
void HostBudget::Tick() {
  work_.PostAt(options_.storage.clock->Now() + kBudgetTick, [this] { Tick(); });
  for (Turns* turns : AllTurns()) turns->Tick(kBudgetTick);
  window_.Tick();
  PassIdleCheckpoints();
  shortener_.Tick(kBudgetTick);
  disk_.MeasureSoon();
}

// The first checkpoint runs alone, because nobody knows what it will take of the disk. A call that has taken next to
// nothing isn't making a large copy. Once a size is known, a hung call keeps its claim to that much.
void HostBudget::PassIdleCheckpoints() {
  const quorum::DiskRoom room = disk_.room();
  const absl::Duration still_for = checkpoints_.still_for();
  if (still_for <= kBudgetTick) free_before_checkpoint_ = room.free();
  if (still_for < kIdleCheckpointPatience || room.is_short() || room.free() + room.reserve() < free_before_checkpoint_)
    return;
  if (const MutexLock lock(mutex_); largest_copy_[static_cast<size_t>(Work::kCheckpoint)] > 0) return;
  checkpoints_.GiveUpWaiting(static_cast<uint64_t>(options_.snapshots_max));
}

void HostBudget::CheckSoon() {
  if (!is_check_due_.exchange(true)) work_.Post([this] { Check(); });
}

void HostBudget::CheckAfterWrite() {
  if (awaits_write_.exchange(true)) return;
  work_.Post([this] {
    SharedLog::Change change(*parts_.log);
    if (!change.status().ok()) return;
    change.WhenDurable([this](const absl::Status& /*written*/) {
      awaits_write_ = false;
      CheckSoon();
    });
  });
}

void HostBudget::Check() {
  is_check_due_ = false;
  check_at_ = parts_.log->sizes().logged + 1 + options_.log_bytes / 32;
  const quorum::DiskRoom room = disk_.room();
  shortener_.Check(room.is_short() ? std::min(options_.log_bytes, room.reserve() / 2) : options_.log_bytes);
  cleaner_.CheckSoon();
  records_.Offer();
}

// ---- For the groups ----

void HostBudget::Await(Work work, quorum::ShareTaker take) {
  TurnsOf(work).Await(std::move(take), work == Work::kUrgentWindow);
}

// No event says that the throttle's pause has ended.
bool HostBudget::HasRoomInWindow() {
  const Instant now = options_.storage.clock->Now();
  const quorum::SharedWindow::State window = window_.Read(now);
  if (now >= window.throttled_until) return window.room.is_positive();
  if (offer_appends_at_ <= now) work_.PostAt(offer_appends_at_ = window.throttled_until, [this] { appends_.Offer(); });
  return false;
}

bool HostBudget::MayLog() {
  if (parts_.log->sizes().logged >= check_at_) CheckSoon();
  if (parts_.log->backlog() > disk_.backlog_max()) {
    CheckAfterWrite();
    return false;
  }
  return disk_.TakesRecords() && !shortener_.is_behind() && !cleaner_.is_behind();
}

// The other groups' waiting proposals will take their space too. DiskRoom counts each byte twice.
absl::Status HostBudget::AdmitToDisk(size_t bytes, bool frees_space) {
  const int64_t waiting = frees_space ? 0 : std::max<int64_t>(parts_.memory->used(), 0);
  return disk_.Admit(bytes + static_cast<uint64_t>(waiting) / 2, frees_space);
}

// A host with more room only pauses until its next measurement.
bool HostBudget::LacksDisk() {
  const quorum::DiskRoom room = disk_.room();
  return room.free() < room.reserve() / 2 && !disk_.TakesRecords();
}

void HostBudget::NotePeers(const std::vector<Witness>& peers) {
  const MutexLock lock(mutex_);
  diskless_peers_.clear();
  for (const Witness& peer : peers) {
    if (peer.vitals.lacks_disk) diskless_peers_.push_back(peer.host);
  }
  has_diskless_peers_ = !diskless_peers_.empty();
}

// A record that can't commit would also keep the voter changes behind it from committing, and those free the disks.
absl::Status HostBudget::AdmitToVoters(absl::Span<const Voter> voters) {
  if (!has_diskless_peers_.load(std::memory_order_relaxed)) return absl::OkStatus();
  const MutexLock lock(mutex_);
  std::string hosts;
  size_t with_room = voters.size();
  for (const NodeId host : diskless_peers_) {
    if (std::ranges::none_of(voters, [host](const Voter& voter) { return voter.key.id == host; })) continue;
    --with_room;
    absl::StrAppend(&hosts, " ", host.value());
  }
  if (2 * with_room > voters.size()) return absl::OkStatus();
  return MakeError(
      Reason::kDiskFull, Outcome::kNotApplied,
      absl::StrCat("no majority has room for the proposal. Free space, or move replicas, on the hosts", hosts));
}

absl::Status HostBudget::TakeDisk(uint64_t bytes) {
  snapshots_.Progressed();
  return disk_.TakeForSnapshot(bytes);
}

void HostBudget::NoteCopy(Work work, uint64_t bytes) {
  TurnsOf(work).Progressed();
  const MutexLock lock(mutex_);
  uint64_t& largest = largest_copy_[static_cast<size_t>(work)];
  largest = std::max(largest, bytes);
}

uint64_t HostBudget::CopiesAtOnce(Work work) const {
  // A download mostly waits for round trips, and holds one piece in memory.
  const uint64_t most = work == Work::kDownload
                            ? std::clamp<uint64_t>(options_.memory_bytes / kMemoryPerDownload, 4, 32)
                            : static_cast<uint64_t>(options_.snapshots_max);
  const MutexLock lock(mutex_);
  return std::min(most, disk_.CopiesThatFit(largest_copy_[static_cast<size_t>(work)]));
}

// As many state machines may block as the threads allow, before their chunks fill the replays' memory.
size_t HostBudget::ReplayBytesMax() const {
  return std::min<size_t>(options_.memory_bytes / kReplayPart / kBlockedThreadsMax, 1u << 20);
}

raft::SnapshotTurn HostBudget::BookPiece(uint32_t bytes_max) {
  const MutexLock lock(mutex_);
  return throttle_.Book(options_.storage.clock->Now(), bytes_max);
}

}  // namespace quorate::multiraft
