#include "broker/groups/consumer_world.h"

#include <map>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "wire/codec.h"

namespace quorate::groups {
namespace {

std::string NameOf(uint64_t topic) { return absl::StrCat(topic % 2 == 0 ? "even" : "odd", topic); }

}  // namespace

ConsumerWorld::ConsumerWorld(const ConsumerWorldOptions& options) : world_(options), stage_(options.seed) {
  for (uint64_t topic = 0; topic < 4; ++topic)
    stage_.topics.Create(NameOf(topic), static_cast<int32_t>(stage_.random.Below(6)));
  Restart();
  stage_.totals = {};
  Add(std::nullopt);
}

template <typename Call>
Effects ConsumerWorld::With(Call call) {
  Effects effects;
  Event event{options_, stage_.random, stage_.now, stage_.topics.image(), effects};
  call(&event);
  return effects;
}

// ---- The coordinator ----

std::unique_ptr<ConsumerGroup> ConsumerWorld::Replayed() {
  auto group = std::make_unique<ConsumerGroup>("g");
  for (const Record& record : log_) {
    std::optional<absl::string_view> value;
    if (record.value.has_value()) value = *record.value;
    const absl::Status status = group->Replay(record.key, value);
    if (!status.ok()) stage_.violations.push_back(absl::StrCat("replay: ", status.message()));
  }
  const Effects effects = With([&](Event* event) { group->Start(event); });
  if (!effects.append.empty()) stage_.violations.emplace_back("the coordinator appended records while starting");
  return group;
}

void ConsumerWorld::Restart() {
  ++stage_.totals.restarts;
  uncommitted_.clear();
  group_ = Replayed();
}

void ConsumerWorld::Commit() {
  std::vector<Uncommitted> events = std::move(uncommitted_);
  uncommitted_.clear();
  for (Uncommitted& event : events) {
    log_.insert(log_.end(), event.records.begin(), event.records.end());
    for (const Reply& answer : event.answers) Deliver(answer);
  }
}

void ConsumerWorld::Send(const Request& request, const std::string& from) {
  const uint64_t token = sent_.size();
  sent_.push_back({from, stage_.now.time});
  if (Chance(world_.lost_percent)) return;
  Effects effects = With(
      [&](Event* event) { group_->Handle(event, {.version = 1, .client_id = "c", .host = "/h"}, token, request); });
  if (effects.responses.size() != 1) stage_.violations.emplace_back("a request didn't get exactly one response");
  const bool waits = effects.responses.front().after_log;
  if (!waits) Deliver(effects.responses.front());
  uncommitted_.push_back({std::move(effects.append), waits ? std::move(effects.responses) : std::vector<Reply>()});
  if (Chance(world_.failed_percent)) Restart();
  if (!Chance(world_.uncommitted_percent)) Commit();
}

void ConsumerWorld::Deliver(const Reply& answer) {
  const Sent sent = sent_[answer.token];
  if (Chance(world_.lost_percent)) return;
  for (ModelConsumer& consumer : consumers_) {
    if (consumer.settings().id == sent.from) consumer.OnAnswer(sent.at, answer.response);
  }
}

void ConsumerWorld::RunFor(absl::Duration time) {
  for (const Instant end = stage_.now.time + time; stage_.now.time < end;) {
    const absl::Duration step = absl::Milliseconds(50);
    stage_.now.time = stage_.now.time + step;
    stage_.now.wall_ms += absl::ToInt64Milliseconds(step);
    if (group_->due() <= stage_.now.time) {
      Effects effects = With([&](Event* event) { group_->OnTime(event); });
      uncommitted_.push_back({std::move(effects.append), std::move(effects.responses)});
    }
    for (ModelConsumer& consumer : consumers_) {
      if (const std::optional<Request> request = consumer.Poll()) Send(*request, consumer.settings().id);
    }
    if (!uncommitted_.empty() && Chance(world_.failed_percent)) Restart();
    if (!Chance(world_.uncommitted_percent)) Commit();
    CheckReaders();
  }
}

// ---- Consumers ----

void ConsumerWorld::Add(std::optional<std::string> instance) {
  ConsumerSettings settings;
  settings.id = absl::StrCat("m", stage_.random.Below(100), "-", ++last_id_);
  settings.instance = std::move(instance);
  if (!world_.same_topics && stage_.random.Below(4) == 0)
    settings.assignor = stage_.random.Below(2) == 0 ? "range" : "uniform";
  settings.classic = !settings.instance.has_value() && Chance(world_.classic_percent);
  settings.eager = stage_.random.Below(2) == 0;
  Wish(&consumers_.emplace_back(&stage_, std::move(settings)));
}

void ConsumerWorld::Wish(ModelConsumer* consumer) {
  std::vector<std::string> topics;
  std::string regex;
  if (!world_.same_topics && stage_.random.Below(4) == 0) regex = stage_.random.Below(2) == 0 ? "odd.*" : "e.*[02]";
  for (uint64_t topic = 0; topic < 6; ++topic) {
    if (world_.same_topics || stage_.random.Below(2) == 0) topics.push_back(NameOf(topic));
  }
  consumer->Subscribe(std::move(topics), std::move(regex));
}

// ---- Random events ----

void ConsumerWorld::OneChange() {
  const size_t one = stage_.random.Below(consumers_.size() + 1);
  const uint64_t topic = stage_.random.Below(6);
  switch (stage_.random.Below(9)) {
    case 0:
    case 1:
      if (consumers_.size() < 8)
        Add(stage_.random.Below(3) == 0 ? std::optional(absl::StrCat("i", last_id_)) : std::nullopt);
      return;
    case 2:  // a consumer crashes or leaves the group
    case 3: {
      if (one == consumers_.size()) return;
      const ModelConsumer gone = std::move(consumers_[one]);
      consumers_.erase(consumers_.begin() + static_cast<ptrdiff_t>(one));
      const bool comes_back = gone.settings().instance.has_value() && stage_.random.Below(2) == 0;
      if (comes_back) away_.push_back(*gone.settings().instance);
      if (gone.joined() && stage_.random.Below(3) != 0) Send(gone.Leave(!comes_back), gone.settings().id);
      return;
    }
    case 4:
      if (away_.empty()) return;
      Add(away_.back());
      away_.pop_back();
      return;
    case 5:
      if (one < consumers_.size() && !world_.same_topics) Wish(&consumers_[one]);
      return;
    case 6:
    case 7: {
      const std::optional<TopicInfo> known = stage_.topics.image()->FindTopic(NameOf(topic));
      if (!known.has_value()) {
        stage_.topics.Create(NameOf(topic), static_cast<int32_t>(stage_.random.Below(8)));
      } else if (stage_.random.Below(3) == 0) {
        stage_.topics.Delete(NameOf(topic));
      } else {
        stage_.topics.Grow(NameOf(topic), known->partition_count + 1);
      }
      return;
    }
    case 8:
      Restart();
      return;
  }
}

void ConsumerWorld::Calm() {
  world_.lost_percent = world_.uncommitted_percent = world_.failed_percent = 0;
  if (consumers_.empty()) Add(std::nullopt);
}

void ConsumerWorld::CheckReaders() {
  std::map<PartitionId, std::string> readers;
  for (const ModelConsumer& consumer : consumers_) {
    for (const PartitionId& id : consumer.reads()) {
      const auto [other, is_first] = readers.emplace(id, consumer.settings().id);
      if (!is_first) {
        stage_.violations.push_back(absl::StrCat(other->second, " and ", consumer.settings().id, " both read ",
                                                 id.topic.ToString(), "-", id.partition, " at ", stage_.now.wall_ms));
      }
    }
  }
}

bool ConsumerWorld::Settled() {
  if (group_->List().group_state != "Stable") return false;
  size_t read = 0;
  for (const ModelConsumer& consumer : consumers_) {
    if (!consumer.settled()) return false;
    read += consumer.reads().size();
  }
  size_t wanted = 0;
  stage_.topics.image()->ForEachTopic([&](const TopicInfo& topic) {
    if (group_->CheckDelete(topic.name) != 0) wanted += static_cast<size_t>(topic.partition_count);
    return true;
  });
  return read == wanted;
}

std::string ConsumerWorld::Text(ConsumerGroup* group) {
  const Effects effects = With([&](Event* event) {
    group->Handle(event, Caller{.version = 1, .client_id = "", .host = ""}, 0,
                  wire::ConsumerGroupDescribeRequest{.group_ids = {"g"}});
  });
  return wire::ToText(std::get<wire::ConsumerGroupDescribeResponse>(effects.responses.at(0).response), 1);
}

std::string ConsumerWorld::Describe() { return Text(group_.get()); }

void ConsumerWorld::CheckReplay() {
  Commit();
  const std::unique_ptr<ConsumerGroup> other = Replayed();
  if (Text(other.get()) != Describe()) {
    stage_.violations.push_back(
        absl::StrCat("replaying the log gives ", Text(other.get()), ", but the running coordinator has ", Describe()));
  }
}

}  // namespace quorate::groups
