#include "broker/groups/consumer/consumer_topics.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/crc64.h"
#include "broker/groups/records.h"

namespace quorate::groups {
namespace {

// RE2's memory limit for one compiled regex. It is enough for a regex that lists a thousand topics, as in "a|b|c".
constexpr int64_t kMemoryMax = 1 << 20;
// The search for the topics that match a regex is split into short runs, called slices. kStepsMax limits the number of
// steps in one slice. A step applies one instruction of the compiled regex to one character of a topic name. A slice
// takes about 1 ms, or 20 ms for a deliberately slow regex.
constexpr int kStepsMax = 10'000'000;
constexpr int kNameMax = 249;

RE2::Options OptionsForTopics() {
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(kMemoryMax);
  options.set_never_capture(true);
  return options;
}

// A search must be repeated when the metadata changes. A delay between searches keeps them from taking much of the
// coordinator's time. For example, if a search took three slices, the next search waits for 3 * kDelayPerSlice.
constexpr absl::Duration kDelayPerSlice = absl::Seconds(1);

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
  std::string first;  // a lower bound on the names that can match
  std::string last;   // an upper bound on the names that can match; valid only if `bounded`
  int names_per_slice = 1;
};

absl::Status CheckRegex(const std::string& regex) {
  if (regex.size() > kRecordTextMax) return absl::InvalidArgumentError("it is too long");
  const RE2 compiled(regex, OptionsForTopics());
  return compiled.ok() ? absl::OkStatus() : absl::InvalidArgumentError(compiled.error());
}

TopicSearch::TopicSearch(const std::string& regex, MetadataImagePtr image)
    : pattern_(std::make_unique<const Pattern>(regex)), image_(std::move(image)), next_(pattern_->first) {}

TopicSearch::~TopicSearch() = default;

bool TopicSearch::Continue() {
  ++slices_;
  if (!pattern_->compiled.ok()) return true;
  bool finished = true;
  int left = pattern_->names_per_slice;
  image_->ForEachTopicFrom(next_, [&](const TopicInfo& topic) {
    if (pattern_->bounded && topic.name > pattern_->last) return false;
    if (left-- == 0) {
      next_ = std::string(topic.name);
      finished = false;
      return false;
    }
    if (RE2::FullMatch(re2::StringPiece(topic.name.data(), topic.name.size()), pattern_->compiled) &&
        image_->KindOf(topic.id) == TopicKind::kRecords) {
      found_.emplace_back(topic.name);
    }
    return true;
  });
  return finished;
}

absl::Status ConsumerTopics::Replay(const std::string& text, std::optional<absl::string_view> value) {
  if (!value.has_value()) {
    regexes_.erase(text);
    return absl::OkStatus();
  }
  Regex& regex = regexes_[text];
  regex.known = regex.logged = true;
  return TakeDecoded(DecodeRegex(*value), &regex.value);
}

void ConsumerTopics::Count(const MemberValue& info) {
  for (const std::string& topic : info.topics) ++topics_[topic];
  if (!info.regex.empty()) ++regexes_[info.regex].members;
}

void ConsumerTopics::Start(Instant now) {
  std::erase_if(regexes_, [](const auto& entry) { return entry.second.members == 0; });
  for (auto& [text, regex] : regexes_) {
    regex.is_old = !regex.known;
    if (regex.is_old) alarm_->WakeAt(now);
  }
}

// A null filter has no version, and doesn't count as a change. A group with both restricted and unrestricted members
// would otherwise rebalance all the time.
void ConsumerTopics::SetFilter(std::shared_ptr<const TopicFilter> filter) {
  if (filter != nullptr && acls_version_ != filter->version) {
    acls_version_ = filter->version;
    acls_changed_ = true;
  }
  filter_ = std::move(filter);
}

void ConsumerTopics::Subscribe(Event* event, const MemberValue& info) {
  Count(info);
  if (info.regex.empty()) return;
  Regex& regex = regexes_[info.regex];
  if (regex.members > 1 || regex.known) return;
  regex.search = std::make_unique<TopicSearch>(info.regex, event->image);
  Search(event, info.regex, &regex);
}

void ConsumerTopics::Unsubscribe(Event* event, const MemberValue& info) {
  for (const std::string& topic : info.topics) {
    const auto named = topics_.find(topic);
    if (--named->second == 0) topics_.erase(named);
  }
  if (info.regex.empty()) return;
  const auto used = regexes_.find(info.regex);
  if (--used->second.members > 0) return;
  if (used->second.logged) {
    event->Append(EncodeConsumerKey(RecordType::kConsumerRegularExpression, group_id_, info.regex), std::nullopt);
  }
  regexes_.erase(used);
}

bool ConsumerTopics::Wants(const MemberValue& info, absl::string_view topic) const {
  const auto is_in = [&](const std::vector<std::string>& topics) {
    const auto before = [](const std::string& a, absl::string_view b) { return a < b; };
    const auto at = std::lower_bound(topics.begin(), topics.end(), topic, before);
    return at != topics.end() && *at == topic;
  };
  if (is_in(info.topics)) return true;
  const auto used = regexes_.find(info.regex);
  return used != regexes_.end() && is_in(used->second.value.topics);
}

bool ConsumerTopics::MayBeSubscribed(absl::string_view topic) const {
  if (topics_.contains(topic) || !KnowsTopics()) return true;
  return std::any_of(regexes_.begin(), regexes_.end(), [&](const auto& entry) {
    return std::binary_search(entry.second.value.topics.begin(), entry.second.value.topics.end(), topic,
                              [](absl::string_view a, absl::string_view b) { return a < b; });
  });
}

bool ConsumerTopics::KnowsTopics() const {
  return std::all_of(regexes_.begin(), regexes_.end(), [](const auto& entry) { return entry.second.known; });
}

std::vector<TopicInfo> ConsumerTopics::SubscribedTopics(const MetadataImage& image) const {
  std::vector<TopicInfo> out;
  const auto add = [&](const std::string& name) {
    const std::optional<TopicInfo> topic = image.FindTopic(name);
    if (topic.has_value()) out.push_back(*topic);
  };
  for (const auto& [name, members] : topics_) add(name);
  for (const auto& [text, regex] : regexes_) {
    for (const std::string& name : regex.value.topics) add(name);
  }
  std::sort(out.begin(), out.end(), [](const TopicInfo& a, const TopicInfo& b) { return a.id < b.id; });
  const auto same = [](const TopicInfo& a, const TopicInfo& b) { return a.id == b.id; };
  out.erase(std::unique(out.begin(), out.end(), same), out.end());
  return out;
}

int64_t ConsumerTopics::HashTopics(const MetadataImage& image) const { return HashOfTopics(SubscribedTopics(image)); }

int64_t HashOfTopics(const std::vector<TopicInfo>& topics) {
  uint64_t hash = 0;
  for (const TopicInfo& topic : topics) {
    const Uuid& topic_id = topic.id.value();
    hash = ExtendCrc64(hash, absl::StrCat(topic_id.high(), ",", topic_id.low(), ",", topic.partition_count, ";"));
  }
  return static_cast<int64_t>(hash);
}

void ConsumerTopics::Search(Event* event, const std::string& text, Regex* regex) {
  if (!regex->search->Continue()) return alarm_->WakeAt(event->now.time);
  const std::unique_ptr<TopicSearch> search = std::move(regex->search);
  next_check_ = std::max(next_check_, event->now.time + kDelayPerSlice * search->slices());
  // TopicsChanged doesn't restart a running search, so it must check again if the metadata has changed meanwhile.
  if (search->image()->provenance() != event->image->provenance()) checked_at_.reset();
  std::vector<std::string> found = search->found();
  std::erase_if(found, [this](const std::string& topic) { return !Allows(filter_, topic); });
  if (regex->known && regex->value.topics == found) return;
  regex->known = true;
  regex->value = {.topics = std::move(found),
                  .metadata_offset = search->image()->provenance().end.value(),
                  .resolved_ms = event->now.wall_ms};
  const std::string value = EncodeRegex(regex->value);
  // A very long list of topics isn't written to the log. After a failover, the new coordinator therefore resolves the
  // regex again.
  const bool fits = value.size() < event->options.batch_bytes_max / 8;
  if (fits || regex->logged) {
    event->Append(EncodeConsumerKey(RecordType::kConsumerRegularExpression, group_id_, text),
                  fits ? std::optional<std::string>(value) : std::nullopt);
  }
  regex->logged = fits;
}

// After a metadata change, each of the group's regular expressions needs a new search. This function runs only one
// slice of one search. That is usually enough, because most groups have at most one regex, and most searches need only
// one slice. If work remains, the group's timer calls ContinueSearches later.
bool ConsumerTopics::TopicsChanged(Event* event, int64_t hash) {
  const MetadataProvenance& newest = event->image->provenance();
  if ((checked_at_ == newest && !acls_changed_) || event->now.time < next_check_) return false;
  next_check_ = event->now.time + kDelayPerSlice;
  checked_at_ = newest;
  for (auto& [text, regex] : regexes_) {
    const bool is_new = !acls_changed_ && regex.known && regex.value.metadata_offset == newest.end.value();
    regex.is_old = regex.is_old || (regex.search == nullptr && !is_new);
  }
  acls_changed_ = false;
  ContinueSearches(event);
  return !IsSearching() && HashTopics(*event->image) != hash;
}

bool ConsumerTopics::IsSearching() const {
  return std::any_of(regexes_.begin(), regexes_.end(), [](const auto& entry) { return entry.second.waits(); });
}

void ConsumerTopics::ContinueSearches(Event* event) {
  const auto next =
      std::find_if(regexes_.begin(), regexes_.end(), [](const auto& entry) { return entry.second.waits(); });
  if (next == regexes_.end()) return;
  auto& [text, regex] = *next;
  if (regex.search == nullptr) regex.search = std::make_unique<TopicSearch>(text, event->image);
  regex.is_old = false;
  Search(event, text, &regex);
  if (IsSearching()) alarm_->WakeAt(event->now.time);
}

}  // namespace quorate::groups
