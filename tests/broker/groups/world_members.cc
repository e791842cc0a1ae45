#include "broker/groups/world_members.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/groups/member.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

constexpr int32_t kSessionMs = 10'000;

std::vector<int32_t> PartitionsOf(const std::string& assignment) {
  std::vector<int32_t> partitions;
  for (const absl::string_view text : absl::StrSplit(assignment, ',', absl::SkipEmpty())) {
    partitions.push_back(std::stoi(std::string(text)));
  }
  return partitions;
}

}  // namespace

void WorldMembers::StartMember(int number) {
  Member& m = member(number);
  m.alive = true;
  m.id.clear();
  m.generation = -1;
  Join(number);
}

void WorldMembers::CrashMember(int number) {
  Member& m = member(number);
  m.alive = false;
  m.working = false;
  m.positions.clear();
  ++m.life;
}

void WorldMembers::StopMember(int number) {
  Member& m = member(number);
  wire::LeaveGroupRequest leave{.group_id = "g", .members = {{.member_id = m.id, .group_instance_id = m.instance}}};
  if (!m.id.empty()) Ask(number, leave, 5, [](const Response&) {});
  CrashMember(number);
}

void WorldMembers::SuspendMember(int number) {
  member(number).suspended_for = absl::Seconds(5) + stage_.Below(absl::Seconds(20));
}

void WorldMembers::AskForStrayId() {
  Ask(0, JoinRequest({.session_ms = kSessionMs}), 9, [](const Response&) {});
}

// Commits two offsets and deletes one of them. The offsets belong to a separate group, so the members aren't affected.
void WorldMembers::DeleteOffset() {
  wire::OffsetDeleteRequest request{.group_id = "simple", .topics = {{.name = "t", .partitions = {{0}}}}};
  wire::OffsetCommitRequest commit;
  commit.group_id = "simple";
  commit.topics = {{.name = "t", .topic_id = {}, .partitions = {}}};
  for (int32_t index : {0, 1}) commit.topics[0].partitions.emplace_back().partition_index = index;
  Ask(0, commit, 9, [](const Response&) {});
  Ask(0, request, 0, [](const Response&) {});
}

void WorldMembers::Join(int number) {
  Member& m = member(number);
  m.working = false;
  JoinFields fields{.id = m.id, .session_ms = kSessionMs, .instance = m.instance};
  Ask(number, JoinRequest(fields), 9,
      [=, this](const Response& r) { OnJoined(number, std::get<wire::JoinGroupResponse>(r)); });
  // Sometimes the member abandons the request and joins again.
  if (stage_.random.Below(20) != 0) return;
  ++m.life;
  stage_.After(stage_.Below(absl::Seconds(2)), [=, this, life = m.life] {
    if (member(number).life == life) Join(number);
  });
}

void WorldMembers::JoinLater(int number, int16_t error) {
  Member& m = member(number);
  m.working = false;
  if (error == wire::kUnknownMemberId) m.id.clear();
  if (error == wire::kFencedInstanceId) {
    ++stage_.totals.fenced;
    return CrashMember(number);
  }
  if (error == wire::kUnknownMemberId || error == wire::kIllegalGeneration) ++stage_.totals.fenced;
  stage_.After(stage_.Below(absl::Milliseconds(200)), [=, this, life = m.life] {
    if (member(number).life == life) Join(number);
  });
}

void WorldMembers::OnJoined(int number, const wire::JoinGroupResponse& answer) {
  Member& m = member(number);
  if (answer.error_code == wire::kMemberIdRequired) {
    m.id = answer.member_id;
    return Join(number);
  }
  if (answer.error_code != 0) return JoinLater(number, answer.error_code);
  m.id = answer.member_id;
  m.generation = answer.generation_id;
  stage_.totals.generations = std::max(stage_.totals.generations, m.generation);
  std::map<std::string, std::vector<int32_t>> shares;
  for (int32_t p = 0; p < stage_.options.partitions && !answer.members.empty() && !answer.skip_assignment; ++p) {
    // Rotate the assignment with each generation, so that partitions move.
    const auto turn = static_cast<size_t>(p + answer.generation_id) % answer.members.size();
    shares[answer.members[turn].member_id].push_back(p);
  }
  wire::SyncGroupRequest sync;
  sync.group_id = "g";
  sync.generation_id = m.generation;
  sync.member_id = m.id;
  sync.group_instance_id = m.instance;
  sync.protocol_type = "consumer";
  sync.protocol_name = "range";
  for (const auto& [id, partitions] : shares) sync.assignments.push_back({id, absl::StrJoin(partitions, ",")});
  Ask(number, sync, 5, [=, this](const Response& r) { OnSynced(number, std::get<wire::SyncGroupResponse>(r)); });
}

void WorldMembers::OnSynced(int number, const wire::SyncGroupResponse& answer) {
  if (answer.error_code != 0) return JoinLater(number, answer.error_code);
  const std::vector<int32_t> partitions = PartitionsOf(answer.assignment);
  member(number).positions.clear();
  wire::OffsetFetchRequest fetch;
  auto& group = fetch.groups.emplace_back();
  group.group_id = "g";
  group.topics.emplace().push_back({.name = "t", .topic_id = {}, .partition_indexes = partitions});
  Ask(number, fetch, 9, [=, this](const Response& r) { OnFetched(number, std::get<wire::OffsetFetchResponse>(r)); });
}

void WorldMembers::OnFetched(int number, const wire::OffsetFetchResponse& answer) {
  Member& m = member(number);
  if (answer.groups.at(0).error_code != 0) return JoinLater(number, answer.groups[0].error_code);
  for (const auto& partition : answer.groups[0].topics.at(0).partitions) {
    m.positions[partition.partition_index] = std::max<int64_t>(0, partition.committed_offset);
  }
  m.working = true;
  Work(number);
}

// Advances the member's positions after a random delay, as if it had read records. Then commits the positions or sends
// a heartbeat.
void WorldMembers::Work(int number) {
  Member& m = member(number);
  const absl::Duration pause = stage_.Below(absl::Seconds(3)) + std::exchange(m.suspended_for, absl::ZeroDuration());
  stage_.After(pause, [=, this, life = m.life] {
    Member& m = member(number);
    if (m.life != life) return;
    for (auto& [partition, position] : m.positions) position += static_cast<int64_t>(stage_.random.Below(5));
    const auto go_on = [=, this](int16_t error) { error == 0 ? Work(number) : JoinLater(number, error); };
    if (stage_.random.Below(2) == 0 && !m.positions.empty()) return Commit(number, go_on);
    const wire::HeartbeatRequest beat{
        .group_id = "g", .generation_id = m.generation, .member_id = m.id, .group_instance_id = m.instance};
    Ask(number, beat, 4, [=, this](const Response& r) {
      const int16_t error = std::get<wire::HeartbeatResponse>(r).error_code;
      // The member commits its positions before its partitions are reassigned.
      const bool commits = error == wire::kRebalanceInProgress && !member(number).positions.empty();
      commits ? Commit(number, [=, this](int16_t) { JoinLater(number, error); }) : go_on(error);
    });
  });
}

void WorldMembers::Commit(int number, const std::function<void(int16_t)>& done) {
  const Member& m = member(number);
  wire::OffsetCommitRequest request;
  request.group_id = "g";
  request.generation_id_or_member_epoch = m.generation;
  request.member_id = m.id;
  request.group_instance_id = m.instance;
  auto& topic = request.topics.emplace_back();
  topic.name = "t";
  for (const auto& [partition, position] : m.positions) {
    topic.partitions.push_back({.partition_index = partition, .committed_offset = position, .committed_metadata = ""});
  }
  Ask(number, request, 9, [done](const Response& r) {
    done(std::get<wire::OffsetCommitResponse>(r).topics.at(0).partitions.at(0).error_code);
  });
}

void WorldMembers::Ask(int number, Request request, int16_t version, std::function<void(const Response&)> done) {
  const auto back = [this, number, life = member(number).life, done = std::move(done)](const Response& response) {
    stage_.After(stage_.Below(stage_.options.delay_max), [this, number, life, done, response] {
      if (member(number).life == life) done(response);
    });
  };
  stage_.After(stage_.Below(stage_.options.delay_max), [this, number, version, request = std::move(request), back] {
    host_.Receive(number, request, version, back);
  });
}

bool WorldMembers::Settled() const {
  std::set<int32_t> owned;
  size_t sum = 0;
  std::set<int32_t> generations;
  for (const Member& m : members_) {
    if (!m.alive || !m.working) return false;
    generations.insert(m.generation);
    sum += m.positions.size();
    for (const auto& [partition, position] : m.positions) owned.insert(partition);
  }
  return generations.size() == 1 && sum == owned.size() &&
         owned.size() == static_cast<size_t>(stage_.options.partitions);
}

std::string WorldMembers::Describe() const {
  std::string text;
  for (const Member& m : members_) {
    absl::StrAppend(&text, "\n", m.id, m.alive ? "" : " (dead)", m.working ? " works" : "", " generation ",
                    m.generation, " partitions");
    for (const auto& [partition, position] : m.positions) absl::StrAppend(&text, " ", partition, "@", position);
  }
  return text;
}

}  // namespace quorate::groups
