// File: broker/groups/consumer/consumer_topics.h
//
// The topics that the members of a consumer group subscribe to, by name or by regular expression. If the cluster has
// many topics, TopicSearch resolves a regular expression in several short steps (slices).
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_TOPICS_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_TOPICS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/groups/consumer/consumer_records.h"
#include "broker/groups/group.h"
#include "quorate/metadata.h"

namespace quorate::groups {

// Returns InvalidArgument, with the reason, if the regular expression is invalid or too large.
absl::Status CheckRegex(const std::string& regex);

// Changes when one of the topics is replaced or grows. `topics` must be sorted by id.
int64_t HashOfTopics(const std::vector<TopicInfo>& topics);

// Resolves a regular expression to topics. The syntax is RE2's, as in Kafka: "(orders|mails)-.*" subscribes to all
// topics whose whole name matches, including those created later.
//
// Clients can send any regular expression, and a cluster can have many topics. Two things keep a search from blocking
// the coordinator. First, RE2 never backtracks, so matching a name costs at most the name's length times the size of
// the regex. Second, a search runs in slices of a few milliseconds, and the coordinator does other work in between.
// Most searches need only one slice, because a search skips the names that can't match. For example, "orders-.*" scans
// only the names that begin with "orders-".
//
// Calls must come from one thread at a time.
class TopicSearch {
 public:
  // `regex` must have passed CheckRegex.
  TopicSearch(const std::string& regex, MetadataImagePtr image);
  ~TopicSearch();
  TopicSearch(const TopicSearch&) = delete;
  TopicSearch& operator=(const TopicSearch&) = delete;

  // Scans the next slice of names. Returns false if more remain.
  bool Continue();
  [[nodiscard]] int slices() const { return slices_; }
  [[nodiscard]] const MetadataImagePtr& image() const { return image_; }
  // The matching names, ascending, once the search is complete.
  [[nodiscard]] const std::vector<std::string>& found() const { return found_; }

 private:
  struct Pattern;  // keeps RE2 out of this header
  const std::unique_ptr<const Pattern> pattern_;
  const MetadataImagePtr image_;
  std::string next_;  // the first name not yet scanned
  std::vector<std::string> found_;
  int slices_ = 0;
};

class ConsumerTopics {
 public:
  // The arguments belong to the group, and must outlive this object.
  ConsumerTopics(const std::string& group_id, Alarm* alarm) : group_id_(group_id), alarm_(alarm) {}

  // To load a group, first call Replay() for each stored regular expression. Then call Count() for each member, and
  // finally call Start().
  absl::Status Replay(const std::string& text, std::optional<absl::string_view> value);
  void Count(const MemberValue& info);
  void Start(Instant now);

  // Restricts regex matches to the topics that `filter` allows. As in Kafka, the filter reflects the ACLs of the member
  // that sent the group's latest heartbeat.
  void SetFilter(std::shared_ptr<const TopicFilter> filter);
  void Subscribe(Event* event, const MemberValue& info);
  void Unsubscribe(Event* event, const MemberValue& info);
  // Returns true if the subscribed topics or their partition counts have changed. `hash` is an earlier result of
  // HashTopics. The check is rate-limited, and a call that comes too early returns false.
  bool TopicsChanged(Event* event, int64_t hash);
  void ContinueSearches(Event* event);  // runs one slice, which takes a few milliseconds
  [[nodiscard]] bool IsSearching() const;

  [[nodiscard]] bool Wants(const MemberValue& info, absl::string_view topic) const;
  // Returns true if a member subscribes to the topic, or if a regular expression isn't resolved yet.
  [[nodiscard]] bool MayBeSubscribed(absl::string_view topic) const;
  [[nodiscard]] bool KnowsTopics() const;  // whether every regular expression is resolved
  [[nodiscard]] std::vector<TopicInfo> SubscribedTopics(const MetadataImage& image) const;  // sorted by id
  [[nodiscard]] int64_t HashTopics(const MetadataImage& image) const;
  // Returns the topics that match the regular expression `text`. Some member must currently subscribe to `text`.
  [[nodiscard]] const std::vector<std::string>& Matches(const std::string& text) const {
    return regexes_.at(text).value.topics;
  }

 private:
  struct Regex {
    RegexValue value;
    bool known = false;   // whether `value` is resolved
    bool logged = false;  // whether `value` is in __consumer_offsets; a very long list of topics isn't stored there
    int32_t members = 0;  // how many members subscribe to this regex
    bool is_old = false;  // whether this regex must be resolved again
    std::unique_ptr<TopicSearch> search;
    [[nodiscard]] bool waits() const { return is_old || search != nullptr; }
  };

  void Search(Event* event, const std::string& text, Regex* regex);

  const std::string& group_id_;
  Alarm* const alarm_;
  std::map<std::string, int32_t, std::less<>> topics_;  // topic name → how many members subscribe to it
  std::map<std::string, Regex> regexes_;
  std::shared_ptr<const TopicFilter> filter_;
  std::optional<uint64_t> acls_version_;          // the version of the latest filter that wasn't null
  bool acls_changed_ = false;                     // whether the ACLs have changed since the last check
  Instant next_check_;                            // the earliest time for the next check of the topics
  std::optional<MetadataProvenance> checked_at_;  // identifies the metadata version of the last check
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_TOPICS_H_
