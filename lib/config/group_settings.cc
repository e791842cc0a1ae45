#include "config/group_settings.h"

#include <re2/re2.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "config/key_rows.h"
#include "config/option_fields.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::config {
namespace {

constexpr absl::string_view kOffsetResetKey = "share.auto.offset.reset";

// The values are valid, because ResolveGroup checks them first.
int64_t NumberIn(const Key& key, absl::string_view value) { return ParseNumber(key, value).value_or(0); }

template <MembershipTimes GroupSettings::*kTimes, absl::Duration MembershipTimes::*kTime>
void SetTime(const Key& key, absl::string_view value, GroupSettings* settings) {
  settings->*kTimes.*kTime = absl::Milliseconds(NumberIn(key, value));
}

template <int32_t GroupSettings::*kCount>
void SetCount(const Key& key, absl::string_view value, GroupSettings* settings) {
  settings->*kCount = static_cast<int32_t>(NumberIn(key, value));
}

constexpr GroupRow kGroupRows[] = {
    {Int("consumer.session.timeout.ms", defaults::kGroupSessionTimeout, AtLeast(1),
         "A member on the consumer protocol is removed after this time without a heartbeat."),
     SetTime<&GroupSettings::consumer, &MembershipTimes::session_timeout>},
    {Int("consumer.heartbeat.interval.ms", defaults::kGroupHeartbeatInterval, AtLeast(1),
         "The heartbeat interval of members on the consumer protocol."),
     SetTime<&GroupSettings::consumer, &MembershipTimes::heartbeat_interval>},
    {Int("consumer.assignment.interval.ms", defaults::kGroupAssignmentInterval, AtLeast(0),
         "The least time between two assignments on the consumer protocol."),
     SetTime<&GroupSettings::consumer, &MembershipTimes::assignment_interval>},
    {Int("share.session.timeout.ms", defaults::kGroupSessionTimeout, AtLeast(1),
         "A share group's member is removed after this time without a heartbeat."),
     SetTime<&GroupSettings::share, &MembershipTimes::session_timeout>},
    {Int("share.heartbeat.interval.ms", defaults::kGroupHeartbeatInterval, AtLeast(1),
         "The heartbeat interval of a share group's members."),
     SetTime<&GroupSettings::share, &MembershipTimes::heartbeat_interval>},
    {Int("share.assignment.interval.ms", defaults::kGroupAssignmentInterval, AtLeast(0),
         "The least time between two assignments of a share group."),
     SetTime<&GroupSettings::share, &MembershipTimes::assignment_interval>},
    {Text(kOffsetResetKey, "latest", kAnything, "Where a share group begins to read a partition.")
         .Note("`earliest`, `latest`, or an age such as `by_duration:PT1H`."),
     [](const Key&, absl::string_view value, GroupSettings* settings) {
       settings->reset_age = ParseOffsetReset(value).value_or(settings->reset_age);
     }},
    {Text("share.isolation.level", "read_uncommitted", "read_committed, read_uncommitted",
          "Whether a share group waits for transactions to end, and skips the aborted ones."),
     [](const Key&, absl::string_view value, GroupSettings* settings) {
       settings->read_committed = absl::StripAsciiWhitespace(value) == "read_committed";
     }},
    {Int("share.record.lock.duration.ms", defaults::kShareLockDuration, AtLeast(1000),
         "A delivered record returns to the queue after this time without an acknowledgement."),
     [](const Key& key, absl::string_view value, GroupSettings* settings) {
       settings->lock_duration = absl::Milliseconds(NumberIn(key, value));
     }},
    {Boolean("share.renew.acknowledge.enable", "true", "Whether a member may renew its locks."),
     [](const Key& key, absl::string_view value, GroupSettings* settings) {
       settings->may_renew = NumberIn(key, value) != 0;
     }},
    {Int("share.delivery.count.limit", defaults::kShareDeliveryCountLimit, AtLeast(2),
         "A record is given up after this many deliveries."),
     SetCount<&GroupSettings::delivery_count_limit>},
    {Int("share.partition.max.record.locks", defaults::kShareRecordLocksMax, AtLeast(100),
         "How far deliveries may run ahead of a partition's oldest unfinished record."),
     SetCount<&GroupSettings::record_locks_max>},
};

// For "share.session.timeout.ms" and "min", returns group.share.min.session.timeout.ms.
int64_t BoundOf(absl::string_view name, absl::string_view which, const Values& file) {
  const size_t dot = name.find('.');
  return BrokerNumber(file, absl::StrCat("group.", name.substr(0, dot), ".", which, name.substr(dot)));
}

absl::Status RefuseGroupConfig(absl::string_view message) { return MakeKafkaError(wire::kInvalidConfig, message); }

absl::Status CheckGroupValue(const std::string& name, const std::string& value, const Values& file) {
  const Key* const key = FindKey(Resource::kGroup, name);
  if (key == nullptr) return RefuseGroupConfig(absl::StrCat("Unknown group config name: ", Shortened(name)));
  if (absl::Status bad = CheckValue(*key, value); !bad.ok()) return bad;
  if (name == kOffsetResetKey && !ParseOffsetReset(value).has_value()) {
    return RefuseGroupConfig(absl::StrCat("Invalid value ", Shortened(value), " for configuration ", name,
                                          ": The value must be either 'earliest', 'latest' or of the format "
                                          "'by_duration:<PnDTnHnMn.nS>'."));
  }
  if (key->type != KeyType::kInt) return absl::OkStatus();
  const int64_t min = BoundOf(name, "min", file);
  const int64_t max = BoundOf(name, "max", file);
  if (const int64_t number = NumberIn(*key, value); number >= min && number <= max) return absl::OkStatus();
  return RefuseGroupConfig(absl::StrCat(name, " must be in the range ", min, " to ", max, " inclusive."));
}

}  // namespace

absl::Span<const GroupRow> GroupRows() { return kGroupRows; }

const Key* BrokerKeyOfGroupKey(absl::string_view name) {
  return FindKey(Resource::kBroker, absl::StrCat("group.", name));
}

GroupSettings GroupDefaults(const Values& file) {
  Values values;
  for (const GroupRow& group : kGroupRows) {
    const Key* const key = BrokerKeyOfGroupKey(group.row.key.name);
    const auto set = key == nullptr ? file.end() : file.find(key->name);
    if (set != file.end()) values.emplace(group.row.key.name, set->second);
  }
  GroupSettings defaults = ResolveGroup({}, values);
  defaults.file = std::make_shared<const Values>(file);
  return defaults;
}

GroupSettings ResolveGroup(GroupSettings defaults, const Values& group) {
  if (group.empty()) return defaults;
  for (const GroupRow& each : kGroupRows) {
    const Key& key = each.row.key;
    const auto set = group.find(key.name);
    if (set == group.end() || !CheckValue(key, set->second).ok()) continue;
    std::string value = set->second;
    if (key.type == KeyType::kInt && defaults.file != nullptr) {
      const int64_t raised = std::max(NumberIn(key, value), BoundOf(key.name, "min", *defaults.file));
      value = absl::StrCat(std::min(raised, BoundOf(key.name, "max", *defaults.file)));
    }
    each.set(key, value, &defaults);
  }
  return defaults;
}

absl::Status CheckGroupConfigs(const Values& values, const Values& file) {
  for (const auto& [name, value] : values) {
    if (absl::Status bad = CheckGroupValue(name, value, file); !bad.ok()) return bad;
  }
  const GroupSettings settings = ResolveGroup(GroupDefaults(file), values);
  for (const auto& [prefix, times] : {std::pair("consumer.", settings.consumer), std::pair("share.", settings.share)}) {
    const std::string session = absl::StrCat(prefix, "session.timeout.ms");
    const std::string heartbeat = absl::StrCat(prefix, "heartbeat.interval.ms");
    if ((values.contains(session) || values.contains(heartbeat)) && times.session_timeout <= times.heartbeat_interval)
      return RefuseGroupConfig(absl::StrCat(session, " must be greater than ", heartbeat));
  }
  return absl::OkStatus();
}

std::optional<absl::Duration> ParseOffsetReset(absl::string_view text) {
  text = absl::StripAsciiWhitespace(text);
  if (text == "earliest") return absl::InfiniteDuration();
  if (text == "latest") return absl::ZeroDuration();
  static const RE2* const kIsoDuration =
      new RE2(R"((?i)P(?:(\d{1,9})D)?(?:T(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,12}(?:\.\d{1,9})?)S)?)?)");
  std::string parts[4];
  if (!absl::ConsumePrefix(&text, "by_duration:") ||
      !RE2::FullMatch(std::string(text), *kIsoDuration, &parts[0], &parts[1], &parts[2], &parts[3])) {
    return std::nullopt;
  }
  // Each part is optional, but the text must end with one.
  if (const char last = absl::ascii_toupper(static_cast<unsigned char>(text.back())); last == 'P' || last == 'T')
    return std::nullopt;
  constexpr absl::Duration kUnits[] = {absl::Hours(24), absl::Hours(1), absl::Minutes(1), absl::Seconds(1)};
  absl::Duration age;
  for (size_t i = 0; i < std::size(parts); ++i) {
    double number = 0;
    if (absl::SimpleAtod(parts[i], &number)) age += number * kUnits[i];
  }
  return age;
}

}  // namespace quorate::config
