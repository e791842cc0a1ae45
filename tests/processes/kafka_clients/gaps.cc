#include "processes/kafka_clients/gaps.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/system.h"

namespace quorate::testing {
namespace {

// The longest normal time between two responses to the client.
//
// A gap is a pause in the responses. It begins at the last response, so it may begin up to 50 ms before the fault that
// causes it. Gaps::Report therefore adds 50 ms to the start of a gap, and attributes the gap to the last fault before
// the resulting time.
constexpr absl::Duration kBetweenAnswers = absl::Milliseconds(50);

std::string Summary(std::vector<absl::Duration> times) {
  if (times.empty()) return "-";
  std::sort(times.begin(), times.end());
  return absl::StrCat(absl::ToInt64Milliseconds(times[times.size() / 2]), " ms, longest ",
                      absl::ToInt64Milliseconds(times.back()), " ms");
}

}  // namespace

void Gaps::Note(std::string what) { events_.push_back({SystemClock()->Now(), std::move(what)}); }

void Gaps::NoteWhole(absl::Duration after) { whole_[events_.back().what].push_back(after); }

std::string Gaps::Report(const std::string& output) const {
  std::vector<absl::Duration> longest(events_.size());
  for (const absl::string_view line : absl::StrSplit(output, '\n')) {
    const std::vector<absl::string_view> words = absl::StrSplit(line, ' ');
    double began = 0, ended = 0;
    if (words.size() != 3 || words[0] != "gap" || !absl::SimpleAtod(words[1], &began) ||
        !absl::SimpleAtod(words[2], &ended)) {
      continue;
    }
    const Instant at = Instant() + absl::Seconds(began) + kBetweenAnswers;
    const auto next = std::upper_bound(events_.begin(), events_.end(), at,
                                       [](Instant t, const Event& event) { return t < event.at; });
    if (next == events_.begin()) continue;
    absl::Duration& gap = longest[static_cast<size_t>(next - events_.begin()) - 1];
    gap = std::max(gap, absl::Seconds(ended - began));
  }
  std::map<std::string, std::vector<absl::Duration>> kinds;
  for (size_t i = 0; i < events_.size(); ++i) kinds[events_[i].what].push_back(longest[i]);
  std::string report;
  for (const auto& [what, times] : kinds) {
    absl::StrAppend(&report, what, ": ", times.size(), " times, gap ", Summary(times));
    if (const auto whole = whole_.find(what); whole != whole_.end()) {
      absl::StrAppend(&report, "; whole again after ", Summary(whole->second));
    }
    absl::StrAppend(&report, "\n");
  }
  return report;
}

}  // namespace quorate::testing
