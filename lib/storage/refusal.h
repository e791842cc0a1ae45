// File: storage/refusal.h
//
// The errors for invalid calls to a store, such as the log store or the snapshot store. In-memory and on-disk stores
// return the same errors. A refused call changes nothing.
#ifndef QUORATE_STORAGE_REFUSAL_H_
#define QUORATE_STORAGE_REFUSAL_H_

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "quorate/status.h"
#include "quorate/types.h"

namespace quorate::storage {

inline absl::Status Refuse(absl::string_view what) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, what);
}

inline absl::Status CheckSnapshotId(LogPosition id) {
  if (id.end.value() >= 0 && id.epoch.value() >= 0) return absl::OkStatus();
  return Refuse(absl::StrCat("a snapshot can't end at offset ", id.end.value(), " in epoch ", id.epoch.value(),
                             "; both count from 0"));
}

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_REFUSAL_H_
