#include "testing/simulator/state_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "testing/simulator/message_digest.h"

namespace quorate::testing::simulator {
namespace {

// When two states differ, the report shows at most kBytesShown bytes per record and kRecordsShown records per node.
constexpr size_t kBytesShown = 80;
constexpr size_t kRecordsShown = 5;

std::string Shown(absl::string_view record) {
  return absl::StrCat(
      "\"", absl::CHexEscape(record.substr(0, kBytesShown)),
      record.size() > kBytesShown ? absl::StrCat("\" and ", record.size() - kBytesShown, " bytes more") : "\"");
}

// Describes the records that `state` has and `other` lacks.
std::string Only(const std::string& whose, const std::vector<std::string>& state,
                 const std::vector<std::string>& other) {
  std::vector<std::string> only;
  std::set_difference(state.begin(), state.end(), other.begin(), other.end(), std::back_inserter(only));
  std::string text = absl::StrCat("  ", whose, " has");
  if (only.empty()) return absl::StrCat(text, " nothing else\n");
  for (size_t i = 0; i < std::min(only.size(), kRecordsShown); ++i) {
    absl::StrAppend(&text, i == 0 ? " " : ", ", Shown(only[i]));
  }
  if (only.size() > kRecordsShown) absl::StrAppend(&text, ", and ", only.size() - kRecordsShown, " records more");
  return absl::StrCat(text, "\n");
}

}  // namespace

bool StateTable::Note(Offset end, const CommittedRecord* last, const std::string& whose,
                      std::vector<std::string> state) {
  uint64_t digest = state.size();
  size_t bytes = 0;
  for (const std::string& record : state) {
    digest = BytesDigest(record, digest);
    bytes += record.size() + sizeof(std::string);
  }
  seen_bytes_ += bytes;
  const auto [known, fresh] = known_.try_emplace(end);
  if (fresh) {
    known->second = {digest, whose, {}};
    if (kept_bytes_ + bytes <= kKeptBytesMax) {
      kept_bytes_ += bytes;
      known->second.state = std::move(state);
    }
    return true;
  }
  if (known->second.digest == digest) return true;
  if (!difference_.empty()) return false;
  difference_ = last == nullptr
                    ? absl::StrCat("The nodes' states first differ at offset ", end.value(),
                                   ", just after a node loaded a snapshot. In the two states\n")
                    : absl::StrCat("The first record after which two states differ is that at offset ",
                                   last->offset.value(), ", ", Shown(last->data), ". In their snapshots after it\n");
  const std::optional<std::vector<std::string>>& kept = known->second.state;
  if (!kept.has_value()) {
    absl::StrAppend(&difference_, "  ", whose, " differs from ", known->second.whose,
                    ". The records can't be shown, because the states are too large to keep\n");
    return false;
  }
  std::vector<std::string> before = *kept;
  std::sort(before.begin(), before.end());
  std::sort(state.begin(), state.end());
  if (before == state) {
    absl::StrAppend(&difference_, "  ", whose, " has the same records as ", known->second.whose,
                    ", in another order\n");
  } else {
    absl::StrAppend(&difference_, Only(whose, state, before), Only(known->second.whose, before, state));
  }
  return false;
}

}  // namespace quorate::testing::simulator
