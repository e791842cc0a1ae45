// File: config/auto_creation.h
//
// The topics that a node never auto-creates, because something else creates them with settings of their own.
//
// The function keeps no state, so any thread may call it.
#ifndef QUORATE_CONFIG_AUTO_CREATION_H_
#define QUORATE_CONFIG_AUTO_CREATION_H_

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "config/keys.h"

namespace quorate::config {

inline constexpr char kExcludedTopicsKey[] = "quorate.auto.create.topics.excluded";

inline bool IsExcludedFromAutoCreation(const Values& properties, absl::string_view topic) {
  const auto list = properties.find(kExcludedTopicsKey);
  if (list == properties.end()) return false;
  for (const absl::string_view name : absl::StrSplit(list->second, ',', absl::SkipWhitespace())) {
    if (absl::StripAsciiWhitespace(name) == topic) return true;
  }
  return false;
}

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_AUTO_CREATION_H_
