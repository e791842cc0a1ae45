#include "broker/groups/world_checker.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "broker/groups/records.h"

namespace quorate::groups {
namespace {

template <typename Answered, typename Asked>
Answered Probe(Coordinator* coordinator, Now now, Asked request, int16_t version) {
  Effects effects;
  coordinator->Handle(now, {.version = version, .client_id = "", .host = ""}, UINT64_MAX, std::move(request), &effects);
  return std::get<Answered>(effects.responses.at(0).response);
}

// Describes the state that a new coordinator must recover from the log. The text lists the committed offsets. If
// `members` is true, it also lists the group's members.
std::string Known(Coordinator* coordinator, Now now, bool members) {
  std::string text;
  for (const char* group : {"g", "simple"}) {
    wire::OffsetFetchRequest fetch;
    fetch.group_id = group;
    for (const auto& topic : Probe<wire::OffsetFetchResponse>(coordinator, now, fetch, 7).topics) {
      for (const auto& p : topic.partitions) {
        absl::StrAppend(&text, group, "/", topic.name, "-", p.partition_index, "=", p.committed_offset, " ");
      }
    }
  }
  if (!members) return text;
  const auto described =
      Probe<wire::DescribeGroupsResponse>(coordinator, now, wire::DescribeGroupsRequest{{"g"}}, 6).groups.at(0);
  absl::StrAppend(&text, described.group_state, " ", described.protocol_type, " ", described.protocol_data);
  for (const auto& member : described.members) {
    absl::StrAppend(&text, " ", member.member_id, ":", member.member_assignment);
  }
  return text;
}

std::vector<Record> Compacted(const std::vector<Record>& log) {
  std::set<std::string> seen;
  std::vector<Record> newest;
  for (auto record = log.rbegin(); record != log.rend(); ++record) {
    if (seen.insert(record->key).second) newest.push_back(*record);
  }
  std::reverse(newest.begin(), newest.end());
  return newest;
}

}  // namespace

void WorldReferee::Complain(std::string what) {
  if (violations_.size() < 10) violations_.push_back(std::move(what));
}

void WorldReferee::CheckAnswer(const Request& request, const OffsetByPartition& floor, const Response& response) {
  if (const auto* commit = std::get_if<wire::OffsetCommitRequest>(&request)) {
    if (commit->group_id != "g") return;
    const auto& answer = std::get<wire::OffsetCommitResponse>(response);
    for (size_t i = 0; i < commit->topics[0].partitions.size(); ++i) {
      if (answer.topics.at(0).partitions.at(i).error_code != 0) continue;
      int64_t& highest = acknowledged_[commit->topics[0].partitions[i].partition_index];
      highest = std::max(highest, commit->topics[0].partitions[i].committed_offset);
      ++stage_.totals.commits;
    }
  }
  if (const auto* fetch = std::get_if<wire::OffsetFetchResponse>(&response)) {
    if (fetch->groups.at(0).error_code != 0) return;
    for (const auto& partition : fetch->groups[0].topics.at(0).partitions) {
      const auto before = floor.find(partition.partition_index);
      if (before == floor.end() || partition.committed_offset >= before->second) continue;
      Complain(absl::StrCat("partition ", partition.partition_index, "'s committed offset went back to ",
                            partition.committed_offset, ", though ", before->second, " was acknowledged"));
    }
  }
  if (const auto* sync = std::get_if<wire::SyncGroupRequest>(&request)) {
    const auto& answer = std::get<wire::SyncGroupResponse>(response);
    if (answer.error_code != 0) return;
    CheckClaim(*sync, answer.assignment);
  }
}

void WorldReferee::CheckClaim(const wire::SyncGroupRequest& sync, const std::string& assignment) {
  const std::string who = sync.group_instance_id.value_or(sync.member_id);
  for (const char digit : assignment) {
    if (digit == ',') continue;
    const auto [owner, is_new] = owners_.try_emplace({sync.generation_id, digit - '0'}, who);
    if (is_new || owner->second == who) continue;
    Complain(absl::StrCat("partition ", std::string(1, digit), " belongs to ", owner->second, " and to ", who,
                          " in generation ", sync.generation_id));
  }
}

// Forgets the partitions' past owners when a record shows that the group is empty or deleted. Such a group may reuse
// generation numbers. CheckClaim() would then mistake an old and a new owner for two owners in one generation.
void WorldReferee::LookAtLog(const std::vector<Record>& records) {
  for (const Record& record : records) {
    if (record.key != EncodeGroupKey("g")) continue;
    if (!record.value.has_value() || DecodeGroupValue(*record.value)->members.empty()) owners_.clear();
  }
}

void WorldReferee::CompareWithLog(Coordinator* coordinator, const std::vector<Record>& whole) {
  const auto described =
      Probe<wire::DescribeGroupsResponse>(coordinator, stage_.Time(), wire::DescribeGroupsRequest{{"g"}}, 6);
  const bool stable = described.groups.at(0).group_state == "Stable";
  const std::string known = Known(coordinator, stage_.Time(), stable);
  for (const std::vector<Record>& log : {whole, Compacted(whole)}) {
    Xoshiro random(1);
    const std::unique_ptr<Coordinator> other = Coordinator::Make({}, &random);
    ReplayInto(other.get(), log);
    Effects effects;
    other->Start(stage_.Time(), stage_.topics.image(), &effects);
    const std::string read = Known(other.get(), stage_.Time(), stable);
    if (read != known)
      Complain(absl::StrCat("replaying the log gives ", read, ", but the running coordinator has ", known));
    ++stage_.totals.replays_compared;
  }
}

void WorldReferee::ReplayInto(Coordinator* other, const std::vector<Record>& log) {
  for (const Record& record : log) {
    const std::optional<absl::string_view> value =
        record.value.has_value() ? std::optional<absl::string_view>(*record.value) : std::nullopt;
    if (!other->Replay(record.key, value).ok()) Complain("a record of the log failed to replay");
  }
}

}  // namespace quorate::groups
