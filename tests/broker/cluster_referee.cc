#include "broker/cluster_referee.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "support/catch.h"

namespace quorate::broker {

void ClusterReferee::Complain(std::string what) {
  if (violations_.size() < 10) {
    violations_.push_back(absl::StrCat("at ", stage_.clock.Now().nanos() / 1'000'000, " ms: ", what));
  }
}

void ClusterReferee::Show(int id, int index, Offset offset, const std::string& value) {
  Offset& next = stage_.node(id).shown[index];
  if (offset < next) return;  // of a batch that was read in part
  if (offset > next) Complain(absl::StrCat("broker ", id, " shows nothing at ", index, "@", next.value()));
  next = offset + 1;
  const auto [known, is_new] = shown_.emplace(std::make_pair(index, offset), value);
  if (is_new) ++stage_.totals.shown;
  if (known->second != value) {
    Complain(absl::StrCat("broker ", id, " shows ", value, " at ", index, "@", offset.value(), ", where ",
                          known->second, " was"));
  }
}

void ClusterReferee::CheckTheEnd() {
  std::map<std::string, int64_t> last;  // of each producer
  std::map<std::string, Offset> found;
  for (const auto& [where, value] : shown_) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(value, ':');
    int64_t number = -1;
    REQUIRE(absl::SimpleAtoi(parts.second, &number));
    const auto [before, is_first] = last.emplace(parts.first, -1);
    if (number != before->second + 1) {
      Complain(absl::StrCat(value, " comes after number ", before->second, " of its producer"));
    }
    before->second = number;
    found.emplace(value, where.second);
  }
  for (const auto& [value, offset] : acknowledged_) {
    const auto there = found.find(value);
    if (there == found.end()) {
      Complain(absl::StrCat(value, " was acknowledged at ", offset.value(), " and is gone"));
    } else if (there->second != offset) {
      Complain(absl::StrCat(value, " was acknowledged at ", offset.value(), " and is at ", there->second.value()));
    }
  }
}

void ClusterReferee::OnAcknowledged(int index, Offset base, const std::vector<std::string>& values) {
  for (const std::string& value : values) {
    acknowledged_.emplace(value, base);
    ++base;
    ++stage_.totals.acknowledged;
  }
  Offset& end = acknowledged_end_[index];
  end = std::max(end, base);
}

Offset ClusterReferee::KnownEnd(int index) {
  const auto next = shown_.lower_bound({index + 1, Offset()});
  const bool is_empty = next == shown_.begin() || std::prev(next)->first.first != index;
  const Offset shown = is_empty ? Offset() : std::prev(next)->first.second + 1;
  return std::max(shown, acknowledged_end_[index]);
}

}  // namespace quorate::broker
