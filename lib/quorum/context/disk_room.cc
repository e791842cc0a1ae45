#include "quorum/context/disk_room.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::quorum {

uint64_t ReserveOn(FileSystem* files, const std::string& path, std::optional<uint64_t> configured) {
  if (configured.has_value()) return *configured;
  const uint64_t total = files->TotalBytes(path).value_or(UINT64_MAX);
  // The log grows by 4 MiB at a time on a nearly full disk.
  return std::min(total / 8, std::clamp<uint64_t>(total / 20, 8u << 20, 64u << 20));
}

void DiskRoom::Measured(uint64_t free, uint64_t reserve, uint64_t logged, uint64_t meanwhile) {
  free_ = free;
  reserve_ = reserve;
  logged_ = logged;
  // The margin keeps the leadership from moving with each file that comes and goes.
  is_full_ = free < reserve || (is_full_ && free - reserve < reserve / 8);
  revokes_views_ = free < reserve && free + reserve / 8 < revoked_at_;
  if (revokes_views_) revoked_at_ = free;
  if (!is_full_) revoked_at_ = UINT64_MAX;
  if (free >= reserve / 2 || keeps_taking_records_) {
    exhausted_at_.reset();
  } else if (!exhausted_at_.has_value()) {
    // The last records must fit too, so what exceeds a third of the free space counts as taken.
    exhausted_at_ = logged - (LastBytes() - std::min(LastBytes(), free / 3));
    // A burst during the measurement must not use up the last records that can free space, unless it fills the disk.
    noticed_at_ = logged + std::min(meanwhile, free / 2);
  }
}

// Another program may have used up the reserve. A new leader's first records, and a few that free space, still pass.
uint64_t DiskRoom::LastBytes() const { return std::min<uint64_t>(reserve_ / 8, 256u << 10); }

// Another program may take the free space at any time, and the member must notice before it has written the rest.
uint64_t DiskRoom::outdated_at() const {
  if (reserve_ == 0) return UINT64_MAX;
  if (exhausted_at_.has_value()) return logged_ + 1 + LastBytes() / 4;
  return logged_ + 1 + std::clamp(free_ / 32, reserve_ / 32, reserve_ / 16);
}

// The result moves in powers of two, because each change of the credit opens a new fetch session.
uint64_t DiskRoom::UnwrittenBytesMax() const {
  return reserve_ == 0 ? UINT64_MAX : std::max<uint64_t>({reserve_ / 16, std::bit_floor(free_ / 32), 1});
}

uint32_t DiskRoom::FetchCredit() const {
  if (exhausted_at_.has_value() && logged_ - *exhausted_at_ >= LastBytes()) return 0;
  return UnwrittenBytesMax() < limits::kFetchCreditBytesMax ? static_cast<uint32_t>(UnwrittenBytesMax()) : UINT32_MAX;
}

absl::Status DiskRoom::Admit(uint64_t logged, bool frees_space) const {
  if (reserve_ == 0) return absl::OkStatus();
  // A burst can outrun the measurements. Each of its bytes goes to the log, and probably to the state.
  const uint64_t left = free_ - std::min(free_, 2 * (logged - logged_));
  bool fits = !is_full_ && left >= reserve_ / 4 * 3;
  if (frees_space) fits = exhausted_at_.has_value() ? logged - noticed_at_ <= LastBytes() / 2 : left >= reserve_ / 4;
  if (fits) return absl::OkStatus();
  return MakeError(Reason::kDiskFull, Outcome::kNotApplied,
                   absl::StrCat("the leader has no room for the proposal: ", Text(), ". Free space there"));
}

absl::Status DiskRoom::WhyViewsAreRevoked() const { return MakeError(Reason::kDiskFull, Outcome::kNotApplied, Text()); }

std::string DiskRoom::Text() const {
  return absl::StrCat("the log's disk has ", free_, " bytes free, and its reserve is ", reserve_);
}

}  // namespace quorate::quorum
