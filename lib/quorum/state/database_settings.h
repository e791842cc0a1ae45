// File: quorum/state/database_settings.h
//
// OpenedDatabase::settings, in the form in which voters compare them. A request carries the hash, and the response
// carries the bytes only if that differs.
#ifndef QUORATE_QUORUM_STATE_DATABASE_SETTINGS_H_
#define QUORATE_QUORUM_STATE_DATABASE_SETTINGS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "absl/strings/string_view.h"

namespace quorate::quorum {

class DatabaseSettings {
 public:
  static constexpr size_t kBytesMax = 16u << 10;

  DatabaseSettings() = default;
  // Those that don't fit are still compared, but can't be named.
  explicit DatabaseSettings(const std::map<std::string, std::string>& settings);

  [[nodiscard]] uint64_t hash() const { return hash_; }  // 0 if there are none
  [[nodiscard]] const std::string& bytes() const { return bytes_; }
  // Names the first few. Empty if there are none, or if `other_bytes` is empty.
  [[nodiscard]] std::string DifferencesFrom(absl::string_view other_bytes) const;

 private:
  uint64_t hash_ = 0;
  std::string bytes_;  // each name and value, after its length in one byte
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_DATABASE_SETTINGS_H_
