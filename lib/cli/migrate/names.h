// File: cli/migrate/names.h
//
// Names topics, groups and partitions in messages.
#ifndef QUORATE_CLI_MIGRATE_NAMES_H_
#define QUORATE_CLI_MIGRATE_NAMES_H_

#include <cstddef>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"

namespace quorate::cli {

// Returns `status` with `subject` before its message.
inline absl::Status ErrorAbout(absl::string_view subject, const absl::Status& status) {
  absl::Status named(status.code(), absl::StrCat(subject, ": ", status.message()));
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) { named.SetPayload(url, payload); });
  return named;
}

// Lists only the first names, because a cluster may have thousands.
inline std::string SomeNames(absl::Span<const std::string> names) {
  constexpr size_t kShown = 20;
  std::string text = absl::StrJoin(names.subspan(0, kShown), ", ");
  if (names.size() > kShown) absl::StrAppend(&text, " and ", names.size() - kShown, " more");
  return text;
}

}  // namespace quorate::cli

#endif  // QUORATE_CLI_MIGRATE_NAMES_H_
