// OneGroup is a coordinator with a single KIP-848 group. A Consumer sends heartbeats to that coordinator, and returns
// each response as a short string:
//   OneGroup world;
//   Consumer a(&world, "A");
//   CHECK(a.Join({"t"}) == "2 t:0,1,2,3");       // the member epoch and the new assignment
//   CHECK(a.Beat() == "2");                      // a heartbeat; the assignment is unchanged
//   CHECK(a.Beat({.epoch = 7}) == "error 110");  // FENCED_MEMBER_EPOCH
#ifndef QUORATE_TESTS_BROKER_GROUPS_CONSUMER_FIXTURE_H_
#define QUORATE_TESTS_BROKER_GROUPS_CONSUMER_FIXTURE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "broker/groups/consumer/consumer_group.h"
#include "broker/groups/topics.h"
#include "support/catch.h"

namespace quorate::groups {

class OneGroup {
 public:
  OneGroup() { Restart(); }

  wire::ConsumerGroupHeartbeatResponse Ask(const wire::ConsumerGroupHeartbeatRequest& request) {
    return std::get<wire::ConsumerGroupHeartbeatResponse>(AskAny(request, 1));
  }
  wire::ConsumerGroupDescribeResponse::DescribedGroup Describe() {
    wire::ConsumerGroupDescribeRequest request;
    request.group_ids = {"g"};
    return std::get<wire::ConsumerGroupDescribeResponse>(AskAny(request, 1)).groups.at(0);
  }
  std::string State() {
    const auto group = Describe();
    return absl::StrCat(group.group_state, " ", group.group_epoch, " ", group.assignment_epoch);
  }

  Response AskAny(const Request& request, int16_t version) {
    const uint64_t token = ++last_token_;
    With([&](Event* event) {
      group_->Handle(event, {.version = version, .client_id = "client", .host = "/127.0.0.1", .topic_filter = filter},
                     token, request);
    });
    REQUIRE(answers_.size() == 1);
    REQUIRE(answers_.front().token == token);
    Response response = std::move(answers_.front().response);
    answers_.clear();
    return response;
  }

  void Pass(absl::Duration time) {
    const Instant end = now_.time + time;
    while (group_->due() <= end) {
      Set(std::max(group_->due(), now_.time));
      With([&](Event* event) { group_->OnTime(event); });
    }
    Set(end);
  }
  // Simulates a coordinator failover: the new coordinator rebuilds the group from the compacted log.
  void Restart() {
    group_ = std::make_unique<ConsumerGroup>("g");
    std::map<std::string, size_t> last;
    for (size_t i = 0; i < log.size(); ++i) last[log[i].key] = i;
    for (size_t i = 0; i < log.size(); ++i) {
      if (last[log[i].key] != i) continue;
      std::optional<absl::string_view> value;
      if (log[i].value.has_value()) value = *log[i].value;
      REQUIRE(group_->Replay(log[i].key, value).ok());
    }
    const size_t logged = log.size();
    With([&](Event* event) { group_->Start(event); });
    CHECK(log.size() == logged);
  }
  template <typename Call>
  void With(Call call) {
    Effects effects;
    Event event{options, random_, now_, topics.image(), effects};
    call(&event);
    largest_event = std::max(largest_event, event.appended_bytes);
    log.insert(log.end(), effects.append.begin(), effects.append.end());
    answers_.insert(answers_.end(), effects.responses.begin(), effects.responses.end());
  }

  ConsumerGroup& group() { return *group_; }
  [[nodiscard]] const Now& now() const { return now_; }

  Options options;
  Topics topics;
  std::shared_ptr<const TopicFilter> filter;  // the topics that the callers' ACLs allow
  std::vector<Record> log;
  size_t largest_event = 0;  // the most record bytes that one event wrote

 private:
  void Set(Instant time) {
    now_.wall_ms += absl::ToInt64Milliseconds(time - now_.time);
    now_.time = time;
  }

  std::unique_ptr<ConsumerGroup> group_;
  Now now_{.time = Instant::FromNanos(1'000'000'000), .wall_ms = 1'700'000'000'000};
  Xoshiro random_{3};
  std::vector<Reply> answers_;
  uint64_t last_token_ = 0;
};

// The fields of a heartbeat that a test can set. Consumer adds the group id, member id and instance id.
struct Words {
  std::optional<int32_t> epoch = {};
  std::optional<std::vector<std::string>> topics = {};
  std::optional<std::string> regex = {};
  std::optional<std::string> assignor = {};
  std::optional<std::string> owns = {};  // the partitions that the member says it owns, such as "t:0,1 u:3"
  int32_t rebalance_timeout_ms = -1;
};

class Consumer {
 public:
  using Request = wire::ConsumerGroupHeartbeatRequest;

  Consumer(OneGroup* world, std::string id, std::optional<std::string> instance = std::nullopt)
      : world_(*world), id_(std::move(id)), instance_(std::move(instance)) {}

  std::string Join(std::vector<std::string> topics, Words words = {}) {
    words.epoch = 0;
    words.topics = std::move(topics);
    words.owns = "";
    if (words.rebalance_timeout_ms == -1) words.rebalance_timeout_ms = 60'000;
    return Beat(words);
  }
  std::string Leave() { return Beat({.epoch = -1}); }
  std::string Beat(const Words& words = {}) {
    Request request;
    request.group_id = "g";
    request.member_id = id_;
    request.instance_id = instance_;
    request.member_epoch = words.epoch.value_or(epoch_);
    request.rebalance_timeout_ms = words.rebalance_timeout_ms;
    request.subscribed_topic_names = words.topics;
    request.subscribed_topic_regex = words.regex;
    request.server_assignor = words.assignor;
    if (words.owns.has_value()) request.topic_partitions = Owned(*words.owns);
    const auto response = world_.Ask(request);
    if (response.error_code != 0) return absl::StrCat("error ", response.error_code);
    epoch_ = response.member_epoch;
    std::string out = absl::StrCat(epoch_);
    if (!response.assignment.has_value()) return out;
    if (response.assignment->topic_partitions.empty()) return out + " nothing";
    for (const auto& topic : response.assignment->topic_partitions) {
      const auto known = world_.topics.image()->FindTopic(TopicId(topic.topic_id));
      absl::StrAppend(&out, " ", known.has_value() ? known->name : "?");
      for (size_t i = 0; i < topic.partitions.size(); ++i) {
        absl::StrAppend(&out, i == 0 ? ":" : ",", topic.partitions[i]);
      }
    }
    return out;
  }
  [[nodiscard]] int32_t epoch() const { return epoch_; }
  [[nodiscard]] const std::string& id() const { return id_; }

 private:
  [[nodiscard]] std::vector<Request::TopicPartitions> Owned(const std::string& text) const;

  OneGroup& world_;
  const std::string id_;
  const std::optional<std::string> instance_;
  int32_t epoch_ = 0;
};

inline std::vector<Consumer::Request::TopicPartitions> Consumer::Owned(const std::string& text) const {
  std::vector<Request::TopicPartitions> out;
  std::string name;
  for (size_t at = 0; at < text.size();) {
    const size_t colon = text.find(':', at);
    auto& topic = out.emplace_back();
    topic.topic_id = world_.topics.image()->FindTopic(text.substr(at, colon - at))->id.value();
    for (at = colon; at < text.size() && text[at] != ' ';) {
      size_t length = 0;
      topic.partitions.push_back(std::stoi(text.substr(at + 1), &length));
      at += 1 + length;
    }
    ++at;
  }
  return out;
}

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_CONSUMER_FIXTURE_H_
