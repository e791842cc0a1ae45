#include "quorum/log/disk_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate::quorum {

DiskWatch::DiskWatch(EngineContext& context, LogDriver& log, Cleanup cleanup)
    : context_(context), log_(log), cleanup_(std::move(cleanup)) {
  if (context.dependencies.files == nullptr || !cleanup_.shorten_log) return;
  if (context.options.disk_reserve_bytes != uint64_t{0})
    thread_ = context.dependencies.executors->MakeSerial("quorate-space");
}

void DiskWatch::Start() {
  if (thread_ == nullptr) return;
  if (context_.dependencies.state_machine == nullptr) context_.disk_room.KeepTakingRecords();  // a metadata log
  place_ = context_.dependencies.log->place();
  if (!place_.empty()) Tick();
}

void DiskWatch::Tick() {
  if (!context_.fault.ok()) return;
  Measure();
  context_.RunLater(absl::Seconds(1), [this] { Tick(); });
}

void DiskWatch::Measure() {
  measure_at_ = UINT64_MAX;
  if (std::exchange(measuring_, true)) return;
  thread_->Post([this, logged = log_.logged_bytes(), unwritten = log_.bytes_in_flight()] {
    FileSystem* const files = context_.dependencies.files;
    const absl::StatusOr<uint64_t> measured = files->FreeBytes(place_);
    // A disk that can't be measured limits nothing.
    const uint64_t reserve = measured.ok() ? ReserveOn(files, place_, context_.options.disk_reserve_bytes) : 0;
    // Appends that still wait for the disk will take their space too.
    const uint64_t free = std::max(measured.value_or(0), unwritten) - unwritten;
    context_.RunUnlessStopped([this, free, reserve, logged] { OnMeasured(free, reserve, logged); });
  });
}

// A measurement can be late enough that the fetched records fill the disk. And the credit alone doesn't bound what
// waits for a slow disk, because a batch frees its credit when it arrives.
bool DiskWatch::MustPause() const {
  const DiskRoom& room = context_.disk_room;
  return (measuring_ && log_.logged_bytes() >= room.overdue_at()) || log_.bytes_in_flight() >= room.UnwrittenBytesMax();
}

void DiskWatch::SwitchPause() {
  is_paused_ = !is_paused_;
  context_.RunUnlessStopped([this] { TellCore(); });  // a task of its own, so that a flush follows
}

void DiskWatch::TellCore() {
  const DiskRoom& room = context_.disk_room;
  if (context_.fault.ok())
    context_.core->SetDiskRoom(context_.Now(), room.is_full(), is_paused_ ? 0 : room.FetchCredit());
}

void DiskWatch::OnMeasured(uint64_t free, uint64_t reserve, uint64_t logged) {
  measuring_ = false;
  if (!context_.fault.ok()) return;
  DiskRoom& room = context_.disk_room;
  const bool was_short = room.is_short();
  room.Measured(free, reserve, logged, log_.logged_bytes() - logged);
  measure_at_ = room.outdated_at();
  TellCore();
  if (room.revokes_views()) cleanup_.revoke_views(room.WhyViewsAreRevoked());
  if (!was_short && !room.is_short()) return;
  cleanup_.shorten_log();
  Report();
}

void DiskWatch::Report() {
  constexpr char kKind[] = "disk_full";
  const DiskRoom& room = context_.disk_room;
  if (!room.is_short()) return context_.problems.Clear(kKind);
  absl::string_view effect = "retains no log";
  if (room.refuses_checkpoints()) effect = "retains no log, and makes no checkpoint";
  if (room.is_full()) effect = "refuses proposals that free no space, and lets another voter lead";
  if (room.FetchCredit() == 0) effect = "takes no more records";
  absl::string_view row = room.is_full() ? kKind : "disk_full/near";
  // Every read and write on this member waits for records that it can't take.
  const raft::EngineCore& core = *context_.core;
  if (room.FetchCredit() == 0 && core.backlog().committed > core.log_end().end) row = "disk_full/behind";
  context_.problems.Raise(MakeProblem(row, absl::StrCat(room.Text(), ", so this member ", effect),
                                      absl::StrCat("Free space on the disk of ", place_, ", or enlarge it.")));
}

}  // namespace quorate::quorum
