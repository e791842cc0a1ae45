#include "wire/api.h"

#include <algorithm>
#include <array>

namespace quorate::wire {
namespace {

constexpr Api kApis[] = {
#include "wire/api_rows.inc"
};

constexpr size_t kKeys = 1 + static_cast<size_t>(std::end(kApis)[-1].key);

// Maps each API key to its index in kApis, or to -1.
constexpr std::array<int8_t, kKeys> kRowOf = [] {
  std::array<int8_t, kKeys> row_of{};
  row_of.fill(-1);
  int8_t row = 0;
  for (const Api& api : kApis) row_of[static_cast<size_t>(api.key)] = row++;
  return row_of;
}();

}  // namespace

absl::Span<const Api> Apis() { return kApis; }

const Api* FindApi(int16_t key) {
  if (key < 0 || static_cast<size_t>(key) >= kKeys || kRowOf[static_cast<size_t>(key)] < 0) return nullptr;
  return &kApis[kRowOf[static_cast<size_t>(key)]];
}

}  // namespace quorate::wire
