#include "groups/consumer/consumer_topics.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/crc64.h"

namespace quorate::groups {
namespace {

// A regular expression is resolved again after each metadata change. This delay keeps that to a small share of the
// time.
constexpr absl::Duration kPausePerSlice = absl::Seconds(1);

}  // namespace

absl::Status ConsumerTopics::Replay(const std::string& text, std::optional<absl::string_view> value) {
  if (!value.has_value()) {
    expressions_.erase(text);
    return absl::OkStatus();
  }
  Expression& expression = expressions_[text];
  expression.known = expression.logged = true;
  return TakeDecoded(DecodeExpression(*value), &expression.value);
}

void ConsumerTopics::Count(const MemberValue& said) {
  for (const std::string& topic : said.topics) ++topics_[topic];
  if (!said.expression.empty()) ++expressions_[said.expression].members;
}

void ConsumerTopics::Start(Instant now) {
  std::erase_if(expressions_, [](const auto& entry) { return entry.second.members == 0; });
  for (auto& [text, expression] : expressions_) {
    expression.is_old = !expression.known;
    if (expression.is_old) alarm_->WakeAt(now);
  }
}

void ConsumerTopics::Subscribe(Event* event, const MemberValue& said) {
  Count(said);
  if (said.expression.empty()) return;
  Expression& expression = expressions_[said.expression];
  if (expression.members > 1 || expression.known) return;
  expression.search = std::make_unique<TopicSearch>(said.expression, event->image);
  Search(event, said.expression, &expression);
}

void ConsumerTopics::Unsubscribe(Event* event, const MemberValue& said) {
  for (const std::string& topic : said.topics) {
    const auto named = topics_.find(topic);
    if (--named->second == 0) topics_.erase(named);
  }
  if (said.expression.empty()) return;
  const auto used = expressions_.find(said.expression);
  if (--used->second.members > 0) return;
  if (used->second.logged) {
    event->Append(EncodeConsumerKey(RecordType::kConsumerRegularExpression, group_id_, said.expression), std::nullopt);
  }
  expressions_.erase(used);
}

bool ConsumerTopics::Wants(const MemberValue& said, absl::string_view topic) const {
  const auto is_in = [&](const std::vector<std::string>& topics) {
    const auto before = [](const std::string& a, absl::string_view b) { return a < b; };
    const auto at = std::lower_bound(topics.begin(), topics.end(), topic, before);
    return at != topics.end() && *at == topic;
  };
  if (is_in(said.topics)) return true;
  const auto used = expressions_.find(said.expression);
  return used != expressions_.end() && is_in(used->second.value.topics);
}

bool ConsumerTopics::IsSubscribed(absl::string_view topic) const {
  if (topics_.contains(topic)) return true;
  return std::any_of(expressions_.begin(), expressions_.end(), [&](const auto& entry) {
    return std::binary_search(entry.second.value.topics.begin(), entry.second.value.topics.end(), topic,
                              [](absl::string_view a, absl::string_view b) { return a < b; });
  });
}

bool ConsumerTopics::KnowsTopics() const {
  return std::all_of(expressions_.begin(), expressions_.end(), [](const auto& entry) { return entry.second.known; });
}

std::vector<TopicInfo> ConsumerTopics::SubscribedTopics(const MetadataImage& image) const {
  std::vector<TopicInfo> out;
  const auto add = [&](const std::string& name) {
    const std::optional<TopicInfo> topic = image.FindTopic(name);
    if (topic.has_value()) out.push_back(*topic);
  };
  for (const auto& [name, members] : topics_) add(name);
  for (const auto& [text, expression] : expressions_) {
    for (const std::string& name : expression.value.topics) add(name);
  }
  std::sort(out.begin(), out.end(), [](const TopicInfo& a, const TopicInfo& b) { return a.id < b.id; });
  const auto same = [](const TopicInfo& a, const TopicInfo& b) { return a.id == b.id; };
  out.erase(std::unique(out.begin(), out.end(), same), out.end());
  return out;
}

int64_t ConsumerTopics::HashTopics(const MetadataImage& image) const {
  uint64_t hash = 0;
  for (const TopicInfo& topic : SubscribedTopics(image)) {
    const Uuid& topic_id = topic.id.value();
    hash = ExtendCrc64(hash, absl::StrCat(topic_id.high(), ",", topic_id.low(), ",", topic.partition_count, ";"));
  }
  return static_cast<int64_t>(hash);
}

void ConsumerTopics::Search(Event* event, const std::string& text, Expression* expression) {
  if (!expression->search->Continue()) return alarm_->WakeAt(event->now.time);
  const std::unique_ptr<TopicSearch> search = std::move(expression->search);
  next_check_ = std::max(next_check_, event->now.time + kPausePerSlice * search->slices());
  if (expression->known && expression->value.topics == search->found()) return;
  expression->known = true;
  expression->value = {.topics = search->found(),
                       .metadata_offset = search->image()->provenance().end.value(),
                       .resolved_ms = event->now.wall_ms};
  const std::string value = EncodeExpression(expression->value);
  // An overlong list isn't logged. The next coordinator resolves it again, as it does for an outdated record.
  const bool fits = value.size() < event->options.batch_bytes_max / 8;
  if (fits || expression->logged) {
    event->Append(EncodeConsumerKey(RecordType::kConsumerRegularExpression, group_id_, text),
                  fits ? std::optional<std::string>(value) : std::nullopt);
  }
  expression->logged = fits;
}

// One regular expression is resolved at once, and most groups have no more. Any others take turns in OnTime.
bool ConsumerTopics::TopicsChanged(Event* event, int64_t hash) {
  const MetadataProvenance& newest = event->image->provenance();
  if (checked_at_ == newest || event->now.time < next_check_) return false;
  next_check_ = event->now.time + kPausePerSlice;
  checked_at_ = newest;
  for (auto& [text, expression] : expressions_) {
    const bool is_new = expression.known && expression.value.metadata_offset == newest.end.value();
    expression.is_old = expression.is_old || (expression.search == nullptr && !is_new);
  }
  GoOnSearching(event);
  return !IsSearching() && HashTopics(*event->image) != hash;
}

bool ConsumerTopics::IsSearching() const {
  return std::any_of(expressions_.begin(), expressions_.end(), [](const auto& entry) { return entry.second.waits(); });
}

void ConsumerTopics::GoOnSearching(Event* event) {
  const auto next =
      std::find_if(expressions_.begin(), expressions_.end(), [](const auto& entry) { return entry.second.waits(); });
  if (next == expressions_.end()) return;
  auto& [text, expression] = *next;
  if (expression.search == nullptr) expression.search = std::make_unique<TopicSearch>(text, event->image);
  expression.is_old = false;
  Search(event, text, &expression);
  if (IsSearching()) alarm_->WakeAt(event->now.time);
}

}  // namespace quorate::groups
