#include "quorum/state/database_settings.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc64.h"
#include "base/little_endian.h"

namespace quorate::quorum {
namespace {

constexpr size_t kSettingTextBytesMax = 100;
constexpr int kNamedSettingsMax = 3;

void AppendSetting(absl::string_view name, absl::string_view value, std::string* bytes) {
  for (const absl::string_view whole : {name, value}) {
    const absl::string_view text = whole.substr(0, kSettingTextBytesMax);
    AppendLittleEndian(static_cast<uint8_t>(text.size()), bytes);
    absl::StrAppend(bytes, text);
  }
}

}  // namespace

DatabaseSettings::DatabaseSettings(const std::map<std::string, std::string>& settings) {
  constexpr size_t kRoomForTwo = 4 * (1 + kSettingTextBytesMax);
  bool is_cut = false;
  for (const auto& [name, value] : settings) {
    hash_ = ExtendCrc64(hash_, absl::StrCat(name.size(), " ", name, value.size(), " ", value));
    const bool fits = bytes_.size() + kRoomForTwo <= kBytesMax;
    if (fits) AppendSetting(name, value, &bytes_);
    is_cut |= !fits || name.size() > kSettingTextBytesMax || value.size() > kSettingTextBytesMax;
  }
  if (is_cut) AppendSetting("the checksum of all settings", absl::StrCat(absl::Hex(hash_)), &bytes_);
}

std::string DatabaseSettings::DifferencesFrom(absl::string_view other_bytes) const {
  if (other_bytes.empty()) return "";
  struct Values {
    absl::string_view here = "missing";
    absl::string_view there = "missing";
  };
  std::map<absl::string_view, Values> both;
  const auto read = [&](absl::string_view bytes, absl::string_view Values::*side) {
    for (ByteReader in(bytes); in.ok() && !in.AtEnd();) {
      const absl::string_view name = in.TakeString<uint8_t>(kSettingTextBytesMax);
      const absl::string_view value = in.TakeString<uint8_t>(kSettingTextBytesMax);
      if (in.ok()) both[name].*side = value;
    }
  };
  read(bytes_, &Values::here);
  read(other_bytes, &Values::there);
  std::string words;
  int count = 0;
  for (const auto& [name, values] : both) {
    if (values.here == values.there || ++count > kNamedSettingsMax) continue;
    absl::StrAppend(&words, count == 1 ? "" : "; ", name, " is ", values.here, " here, and ", values.there, " there");
  }
  if (count > kNamedSettingsMax) absl::StrAppend(&words, "; and ", count - kNamedSettingsMax, " more");
  return words;
}

}  // namespace quorate::quorum
