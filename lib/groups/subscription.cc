#include "groups/subscription.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "groups/records.h"

namespace quorate::groups {
namespace {

// RE2's memory limit for one compiled regex. An alternation of a thousand topics fits.
constexpr int64_t kMemoryMax = 1 << 20;
// Instructions times characters per slice: about 20 ms for a regex built to be slow, 1 ms for all others.
constexpr int kStepsMax = 10'000'000;
constexpr int kNameMax = 249;

RE2::Options OptionsForTopics() {
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(kMemoryMax);
  options.set_never_capture(true);
  return options;
}

}  // namespace

struct TopicSearch::Pattern {
  explicit Pattern(const std::string& text) : compiled(text, OptionsForTopics()) {
    if (!compiled.ok()) return;
    bounded = compiled.PossibleMatchRange(&first, &last, kNameMax);
    if (!bounded) first.clear();
    names_per_slice = std::max(1, kStepsMax / (compiled.ProgramSize() * kNameMax));
  }
  RE2 compiled;
  bool bounded = false;
  std::string first;  // no name below it matches
  std::string last;   // and none above this, if there is a bound
  int names_per_slice = 1;
};

absl::Status CheckExpression(const std::string& expression) {
  if (expression.size() > kRecordTextMax) return absl::InvalidArgumentError("it is too long");
  const RE2 compiled(expression, OptionsForTopics());
  return compiled.ok() ? absl::OkStatus() : absl::InvalidArgumentError(compiled.error());
}

TopicSearch::TopicSearch(const std::string& expression, MetadataImagePtr image)
    : pattern_(std::make_unique<const Pattern>(expression)), image_(std::move(image)), next_(pattern_->first) {}

TopicSearch::~TopicSearch() = default;

bool TopicSearch::Continue() {
  ++slices_;
  if (!pattern_->compiled.ok()) return true;
  bool through = true;
  int left = pattern_->names_per_slice;
  image_->ForEachTopicFrom(next_, [&](const TopicInfo& topic) {
    if (pattern_->bounded && topic.name > pattern_->last) return false;
    if (left-- == 0) {
      next_ = std::string(topic.name);
      through = false;
      return false;
    }
    if (RE2::FullMatch(re2::StringPiece(topic.name.data(), topic.name.size()), pattern_->compiled)) {
      found_.emplace_back(topic.name);
    }
    return true;
  });
  return through;
}

}  // namespace quorate::groups
