#include "cli/admin/topics_text.h"

#include <re2/re2.h>

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <optional>
#include <regex>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/common/context.h"
#include "cli/common/json_output.h"
#include "quorate/limits.h"
#include "quorate/metadata.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

Json IdsAsJson(const std::vector<NodeId>& ids) {
  Json list = Json::array();
  for (NodeId id : ids) list.push_back(id.value());
  return list;
}

// Returns the partition's reassignment. The result's lists are empty if the partition isn't being reassigned.
ReassignmentDescription ReassignmentOf(const OngoingReassignments& ongoing, const std::string& topic,
                                       int32_t partition) {
  const auto found = ongoing.find({topic, partition});
  return found == ongoing.end() ? ReassignmentDescription() : found->second;
}

int ReplicationFactorOf(const TopicDescription& topic, const OngoingReassignments& ongoing) {
  const ReassignmentDescription first = ReassignmentOf(ongoing, topic.name, 0);
  return first.replicas.empty() ? topic.replication_factor
                                : static_cast<int>(first.replicas.size() - first.adding.size());
}

Json TopicAsJson(const TopicDescription& topic, const PartitionFilter& filter, const OngoingReassignments& ongoing) {
  Json partitions = Json::array();
  for (const PartitionDescription& partition : topic.partitions) {
    const ReassignmentDescription move = ReassignmentOf(ongoing, topic.name, partition.partition);
    if (!filter.Shows(topic, partition, move.adding.size())) continue;
    Json leader = partition.leader == kNoNode ? Json(nullptr) : Json(partition.leader.value());
    partitions.push_back(Json{{"partition", partition.partition},
                              {"leader", std::move(leader)},
                              {"leaderEpoch", partition.leader_epoch},
                              {"partitionEpoch", partition.partition_epoch},
                              {"replicas", IdsAsJson(partition.replicas)},
                              {"isr", IdsAsJson(partition.isr)}});
    if (partition.elr.has_value()) partitions.back()["elr"] = IdsAsJson(*partition.elr);
    if (move.replicas.empty()) continue;
    partitions.back()["addingReplicas"] = IdsAsJson(move.adding);
    partitions.back()["removingReplicas"] = IdsAsJson(move.removing);
  }
  return Json{{"name", topic.name},
              {"topicId", topic.topic_id.ToString()},
              {"partitionCount", topic.partitions.size()},
              {"replicationFactor", ReplicationFactorOf(topic, ongoing)},
              {"configs", topic.configs.empty() ? Json::object() : Json(topic.configs)},
              {"partitions", std::move(partitions)}};
}

void PrintTopic(std::ostream& out, const TopicDescription& topic, const PartitionFilter& filter,
                const OngoingReassignments& ongoing) {
  if (!filter.partitions()) {
    out << "Topic: " << topic.name << "\tTopicId: " << topic.topic_id.ToString()
        << "\tPartitionCount: " << topic.partitions.size()
        << "\tReplicationFactor: " << ReplicationFactorOf(topic, ongoing)
        << "\tConfigs: " << ReadableText(absl::StrJoin(topic.configs, ",", absl::PairFormatter("="))) << '\n';
  }
  for (const PartitionDescription& partition : topic.partitions) {
    const ReassignmentDescription move = ReassignmentOf(ongoing, topic.name, partition.partition);
    if (!filter.Shows(topic, partition, move.adding.size())) continue;
    out << "\tTopic: " << topic.name << "\tPartition: " << partition.partition
        << "\tLeader: " << (partition.leader == kNoNode ? std::string("none") : absl::StrCat(partition.leader.value()))
        << "\tReplicas: " << JoinIds(partition.replicas) << "\tIsr: " << JoinIds(partition.isr);
    if (!move.replicas.empty())
      out << "\tAdding Replicas: " << JoinIds(move.adding) << "\tRemoving Replicas: " << JoinIds(move.removing);
    out << "\tElr: " << (partition.elr.has_value() ? JoinIds(*partition.elr) : "N/A") << "\tLastKnownElr: N/A\n";
  }
}

// An iterator over a text that limits the backtracking of std::regex, which has no limit of its own. Each comparison
// uses up a step. Once the steps are gone, all iterators are equal, so the matcher sees the end of the text and stops.
class CountingIterator {
 public:
  using iterator_category = std::bidirectional_iterator_tag;
  using value_type = char;
  using difference_type = ptrdiff_t;
  using pointer = const char*;
  using reference = const char&;

  CountingIterator() = default;
  CountingIterator(const char* at, int64_t* steps_left) : at_(at), steps_left_(steps_left) {}

  reference operator*() const { return *at_; }
  CountingIterator& operator++() {
    ++at_;
    return *this;
  }
  CountingIterator& operator--() {
    --at_;
    return *this;
  }
  bool operator==(const CountingIterator& other) const {
    return (steps_left_ != nullptr && --*steps_left_ < 0) || at_ == other.at_;
  }

 private:
  const char* at_ = nullptr;
  int64_t* steps_left_ = nullptr;
};

// Returns whether `expression` matches all of `name`, or nullopt if the match needs too much backtracking.
std::optional<bool> MatchWithBacktracking(const std::string& name, const std::regex& expression) {
  constexpr int64_t kStepsMax = 10'000'000;
  int64_t steps_left = kStepsMax;
  const bool matches = std::regex_match(CountingIterator(name.data(), &steps_left),
                                        CountingIterator(name.data() + name.size(), &steps_left), expression);
  return steps_left < 0 ? std::nullopt : std::optional(matches);
}

// Whether a character class has Java's union or intersection, as in [a-c[e]] or [a-z&&b]. ECMAScript would read their
// symbols as plain characters, and so select other topics.
bool HasNestedClass(absl::string_view regex) {
  bool in_class = false;
  for (size_t i = 0; i < regex.size(); ++i) {
    const absl::string_view rest = regex.substr(i);
    if (rest[0] == '\\') {
      ++i;
    } else if (!in_class || rest[0] == ']') {
      in_class = rest[0] == '[';
    } else if (absl::StartsWith(rest, "[:") && absl::StrContains(rest, ":]")) {
      i += rest.find(":]") + 1;  // a named class, such as [:digit:]
    } else if (rest[0] == '[' || absl::StartsWith(rest, "&&")) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool PartitionFilter::Shows(const TopicDescription& topic, const PartitionDescription& partition, size_t adding) const {
  if (count() == 0) return true;
  // Kafka empties the ISR of a partition without a leader. quorate may still list the last member.
  const size_t in_sync = partition.leader == kNoNode ? 0 : partition.isr.size();
  if (under_replicated && in_sync + adding < partition.replicas.size()) return true;
  if (unavailable && partition.leader == kNoNode) return true;
  if (!under_min_isr && !at_min_isr) return false;
  // The topic's settings list the key only if somebody has set it.
  const TopicKind kind = KindIn({topic.configs.begin(), topic.configs.end()});
  const bool has_log = kind == TopicKind::kRecords || kind == TopicKind::kReplicated;
  size_t min_isr = has_safe_defaults && has_log && partition.replicas.size() >= adding + 3 ? 2 : 1;
  const auto set = topic.configs.find("min.insync.replicas");
  if (set != topic.configs.end()) (void)absl::SimpleAtoi(set->second, &min_isr);
  return (under_min_isr && in_sync < min_isr) || (at_min_isr && in_sync == min_isr);
}

void PrintTopics(std::ostream& out, OutputFormat format, const std::vector<TopicDescription>& topics,
                 const PartitionFilter& filter, const OngoingReassignments& ongoing) {
  Json list = Json::array();
  for (const TopicDescription& topic : topics) {
    if (filter.overrides && topic.configs.empty()) continue;
    if (format == OutputFormat::kHuman) {
      PrintTopic(out, topic, filter, ongoing);
      continue;
    }
    Json entry = TopicAsJson(topic, filter, ongoing);
    if (!filter.partitions() || !entry["partitions"].empty()) list.push_back(std::move(entry));
  }
  if (format == OutputFormat::kHuman) return;
  WriteJson(out, Json{{"topics", std::move(list)}});
}

absl::StatusOr<std::vector<std::vector<NodeId>>> ParseReplicaAssignment(const std::string& text) {
  std::vector<std::vector<NodeId>> partitions;
  for (absl::string_view part : absl::StrSplit(WithoutTrailingCommas(text), ',')) {
    std::vector<NodeId> replicas;
    for (absl::string_view piece : absl::StrSplit(part, ':')) {
      int32_t id = -1;
      if (!absl::SimpleAtoi(piece, &id) || id < 0) {
        return Bad(absl::StrCat("--replica-assignment: '", piece, "' in '", part,
                                "' isn't a broker id; write the brokers of each partition between colons and the "
                                "partitions between commas, such as 1:2:3,2:3:1"));
      }
      if (std::find(replicas.begin(), replicas.end(), NodeId(id)) != replicas.end()) {
        return Bad(absl::StrCat("--replica-assignment: partition ", partitions.size(), " names broker ", id, " twice"));
      }
      replicas.push_back(NodeId(id));
    }
    if (!partitions.empty() && partitions.front().size() != replicas.size()) {
      return Bad(absl::StrCat("--replica-assignment: partition ", partitions.size(), " has ", replicas.size(),
                              " replicas and partition 0 has ", partitions.front().size(),
                              "; all must have the same number"));
    }
    partitions.push_back(std::move(replicas));
  }
  return partitions;
}

bool IsTopicName(absl::string_view text) {
  if (text.empty() || text == "." || text == ".." || text.size() > limits::kTopicNameBytesMax) return false;
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-'; });
}

std::vector<std::string> SplitTopicList(const std::string& list) {
  std::vector<std::string> pieces;
  for (absl::string_view piece : absl::StrSplit(list, ',')) {
    // Kafka's tools drop quotes that a script has passed on.
    constexpr absl::string_view kIgnored = "\"' \t\r\n";
    piece.remove_prefix(std::min(piece.size(), piece.find_first_not_of(kIgnored)));
    if (!piece.empty()) pieces.emplace_back(piece.substr(0, piece.find_last_not_of(kIgnored) + 1));
  }
  return pieces;
}

bool OnlyTopicNames(const std::vector<std::string>& pieces) {
  return std::all_of(pieces.begin(), pieces.end(), [](const std::string& piece) { return IsTopicName(piece); });
}

absl::StatusOr<TopicSelection> MatchTopics(const std::vector<std::string>& pieces,
                                           const std::vector<std::string>& existing) {
  TopicSelection selection;
  for (const std::string& piece : pieces) {
    // The limits protect the stack, because std::regex recurses for each character and each group.
    constexpr size_t kExpressionBytesMax = 10'000;
    constexpr ptrdiff_t kGroupsMax = 1000;
    if (piece.size() > kExpressionBytesMax || std::ranges::count(piece, '(') > kGroupsMax) {
      return Bad(absl::StrCat("--topic: a regular expression may have at most ", kExpressionBytesMax, " bytes and ",
                              kGroupsMax, " groups; separate alternatives with commas"));
    }
    // std::regex would read Java's quoting, \Q, as the letter Q.
    if (absl::StrContains(piece, "\\Q")) return Bad("--topic: \\Q isn't supported; a plain name matches only itself");
    if (HasNestedClass(piece)) return Bad("--topic: '[' and '&&' aren't supported within a character class");
    std::optional<std::regex> expression;
    // std::regex reports a syntax error only by an exception.
    try {
      if (!IsTopicName(piece)) expression.emplace(piece, std::regex::ECMAScript | std::regex::optimize);
    } catch (const std::regex_error&) {
      return Bad(absl::StrCat("--topic: '", piece, "' is neither a topic name nor a regular expression; names have ",
                              "letters, digits, '.', '_' and '-', and '.*' matches any text"));
    }
    // RE2 matches in linear time. std::regex is the fallback for syntax that RE2 lacks, such as lookaheads.
    std::optional<RE2> linear;
    if (expression) linear.emplace(piece, RE2::Quiet);
    const auto match = [&](const std::string& name) -> std::optional<bool> {
      if (!expression) return name == piece;
      return linear->ok() ? RE2::FullMatch(name, *linear) : MatchWithBacktracking(name, *expression);
    };
    const size_t before = selection.names.size();
    for (const std::string& name : existing) {
      const std::optional<bool> matches = match(name);
      if (!matches.has_value()) {
        return Bad(absl::StrCat("--topic: '", piece, "' needs too much backtracking for the topic ", name,
                                "; remove its nested repetition, or its lookaheads and backreferences"));
      }
      if (*matches) selection.names.push_back(name);
    }
    if (selection.names.size() == before) selection.missing.push_back(piece);
  }
  std::sort(selection.names.begin(), selection.names.end());
  selection.names.erase(std::unique(selection.names.begin(), selection.names.end()), selection.names.end());
  return selection;
}

bool IsInternalTopic(absl::string_view name) {
  return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state";
}

bool HasCollisionCharacter(absl::string_view name) { return name.find_first_of("._") != absl::string_view::npos; }

}  // namespace quorate::cli
