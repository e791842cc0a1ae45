// Tests the committed offsets of simple consumers, which assign their partitions manually and never join a group.
// Desk runs one group coordinator, with the topics "t" (4 partitions) and "u" (2 partitions). The second argument of
// Desk::Ask() is the request's API version.
#include "broker/groups/coordinator_fixture.h"
#include "broker/groups/records.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

using wire::OffsetCommitRequest;
using wire::OffsetCommitResponse;
using wire::OffsetDeleteRequest;
using wire::OffsetDeleteResponse;
using wire::OffsetFetchRequest;
using wire::OffsetFetchResponse;

OffsetCommitRequest Commit(const std::string& group, const std::string& topic, int32_t partition, int64_t offset) {
  OffsetCommitRequest request;
  request.group_id = group;
  auto& asked = request.topics.emplace_back();
  asked.name = topic;
  asked.partitions.push_back({.partition_index = partition, .committed_offset = offset, .committed_metadata = "m"});
  return request;
}

int16_t ErrorOf(const OffsetCommitResponse& response) { return response.topics.at(0).partitions.at(0).error_code; }

// Fetches all committed offsets of the group.
OffsetFetchResponse FetchAll(Desk* desk, const std::string& group) {
  OffsetFetchRequest request;
  request.group_id = group;
  return desk->Ask<OffsetFetchResponse>(request, 7);
}

int64_t Fetch(Desk* desk, const std::string& group, const std::string& topic, int32_t partition) {
  OffsetFetchRequest request;
  request.group_id = group;
  request.topics.emplace().push_back({.name = topic, .partition_indexes = std::vector<int32_t>{partition}});
  const auto answer = desk->Ask<OffsetFetchResponse>(request, 7);
  CHECK(answer.error_code == 0);
  REQUIRE(answer.topics.size() == 1);
  CHECK(answer.topics[0].partitions[0].error_code == 0);
  return answer.topics[0].partitions[0].committed_offset;
}

TEST_CASE("a simple consumer's committed offsets can be fetched, also after a restart", "[groups]") {
  Desk desk;
  CHECK(Fetch(&desk, "g", "t", 0) == -1);
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(Commit("g", "t", 0, 5), 8)) == 0);
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(Commit("g", "t", 1, 6), 2)) == 0);
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(Commit("", "t", 1, 7), 8)) == 0);
  for (int life = 0; life < 2; ++life) {
    CHECK(Fetch(&desk, "g", "t", 0) == 5);
    CHECK(Fetch(&desk, "g", "t", 1) == 6);
    CHECK(Fetch(&desk, "g", "t", 2) == -1);
    CHECK(Fetch(&desk, "", "t", 1) == 7);
    CHECK(Fetch(&desk, "other", "t", 1) == -1);
    const OffsetFetchResponse all = FetchAll(&desk, "g");
    REQUIRE(all.topics.size() == 1);
    REQUIRE(all.topics[0].partitions.size() == 2);
    CHECK(all.topics[0].partitions[1].metadata == "m");
    desk.Restart();
  }
}

TEST_CASE("offsets are committed and fetched by topic id", "[groups]") {
  Desk desk;
  OffsetCommitRequest commit = Commit("g", "", 3, 9);
  commit.topics[0].topic_id = desk.topics.IdOf("t");
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(commit, 10)) == 0);
  CHECK(Fetch(&desk, "g", "t", 3) == 9);

  OffsetFetchRequest fetch;
  auto& group = fetch.groups.emplace_back();
  group.group_id = "g";
  group.topics.emplace().push_back(
      {.name = "", .topic_id = desk.topics.IdOf("t"), .partition_indexes = std::vector<int32_t>{3}});
  group.topics->push_back({.name = "", .topic_id = Uuid(7, 7), .partition_indexes = std::vector<int32_t>{3}});
  const auto answer = desk.Ask<OffsetFetchResponse>(fetch, 10);
  REQUIRE(answer.groups.size() == 1);
  REQUIRE(answer.groups[0].topics.size() == 2);
  CHECK(answer.groups[0].topics[0].partitions[0].committed_offset == 9);
  CHECK(answer.groups[0].topics[1].topic_id == Uuid(7, 7));
  CHECK(answer.groups[0].topics[1].partitions[0].error_code == wire::kUnknownTopicId);

  commit.topics[0].topic_id = Uuid(7, 7);
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(commit, 10)) == wire::kUnknownTopicId);
  fetch.groups[0].topics.reset();
  const auto all = desk.Ask<OffsetFetchResponse>(fetch, 10);
  REQUIRE(all.groups[0].topics.size() == 1);
  CHECK(all.groups[0].topics[0].topic_id == desk.topics.IdOf("t"));
}

TEST_CASE("an invalid partition in an offset commit fails without affecting the others", "[groups]") {
  Desk desk;
  OffsetCommitRequest request = Commit("g", "t", 0, 1);
  request.topics[0].partitions.push_back({.partition_index = 44, .committed_offset = 1, .committed_metadata = ""});
  request.topics[0].partitions.push_back(
      {.partition_index = 1, .committed_offset = 1, .committed_metadata = std::string(4097, 'x')});
  request.topics[0].partitions.push_back({.partition_index = 2, .committed_offset = -1, .committed_metadata = {}});
  request.topics.push_back({.name = "none", .topic_id = {}, .partitions = {{.partition_index = 0}}});
  const auto answer = desk.Ask<OffsetCommitResponse>(request, 9);
  REQUIRE(answer.topics.size() == 2);
  CHECK(answer.topics[0].partitions[0].error_code == 0);
  CHECK(answer.topics[0].partitions[1].error_code == wire::kUnknownTopicOrPartition);
  CHECK(answer.topics[0].partitions[2].error_code == wire::kOffsetMetadataTooLarge);
  CHECK(answer.topics[0].partitions[3].error_code == 0);
  CHECK(answer.topics[1].partitions[0].error_code == wire::kUnknownTopicOrPartition);
  CHECK(desk.log.size() == 2);
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(Commit(std::string(40'000, 'g'), "t", 0, 1))) == wire::kInvalidGroupId);
  // This commit has a member id, but its group has never had members.
  request = Commit("other", "t", 0, 1);
  request.member_id = "x";
  request.generation_id_or_member_epoch = 3;
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(request, 8)) == wire::kIllegalGeneration);
  CHECK(ErrorOf(desk.Ask<OffsetCommitResponse>(request, 9)) == wire::kGroupIdNotFound);
}

TEST_CASE("a commit that doesn't fit into a batch changes nothing", "[groups]") {
  Desk desk({.batch_bytes_max = 5000});
  OffsetCommitRequest request = Commit("g", "t", 0, 1);
  for (int i = 0; i < 4; ++i) {
    request.topics[0].partitions.push_back(
        {.partition_index = i, .committed_offset = 1, .committed_metadata = std::string(2000, 'x')});
  }
  const auto answer = desk.Ask<OffsetCommitResponse>(request, 9);
  for (const auto& partition : answer.topics[0].partitions) {
    CHECK(partition.error_code == wire::kInvalidCommitOffsetSize);
  }
  CHECK(desk.log.empty());
  CHECK(Fetch(&desk, "g", "t", 0) == -1);
}

TEST_CASE("offsets are deleted one by one, or with their group", "[groups]") {
  Desk desk;
  for (int i = 0; i < 3; ++i) (void)desk.Ask<OffsetCommitResponse>(Commit("g", "t", i, 5), 8);
  OffsetDeleteRequest request;
  request.group_id = "g";
  request.topics = {{.name = "t", .partitions = {{0}, {77}, {3}}}};
  const auto answer = desk.Ask<OffsetDeleteResponse>(request);
  CHECK(answer.error_code == 0);
  CHECK(answer.topics[0].partitions[0].error_code == 0);
  CHECK(answer.topics[0].partitions[1].error_code == wire::kUnknownTopicOrPartition);
  CHECK(answer.topics[0].partitions[2].error_code == 0);
  CHECK(Fetch(&desk, "g", "t", 0) == -1);
  CHECK(Fetch(&desk, "g", "t", 1) == 5);

  const auto deleted = desk.Ask<wire::DeleteGroupsResponse>(wire::DeleteGroupsRequest{{"g"}});
  CHECK(deleted.results.at(0).error_code == 0);
  CHECK(FetchAll(&desk, "g").topics.empty());
  CHECK(desk.Compacted().empty());
  CHECK(desk.Ask<wire::DeleteGroupsResponse>(wire::DeleteGroupsRequest{{"g"}}).results.at(0).error_code ==
        wire::kGroupIdNotFound);
  CHECK(desk.Ask<OffsetDeleteResponse>(request).error_code == wire::kGroupIdNotFound);
}

TEST_CASE("a group is deleted completely even if its tombstones need several batches", "[groups]") {
  Desk desk({.batch_bytes_max = 4000});
  desk.topics.Create("wide", 500);
  desk.ShowTopics();
  for (int i = 0; i < 500; ++i) (void)desk.Ask<OffsetCommitResponse>(Commit("g", "wide", i, 5), 8);
  const uint64_t token = desk.Begin(wire::DeleteGroupsRequest{{"g"}});
  CHECK_FALSE(desk.Answer<wire::DeleteGroupsResponse>(token).has_value());
  desk.Pass(absl::Seconds(2));
  REQUIRE(desk.Answer<wire::DeleteGroupsResponse>(token).has_value());
  CHECK(desk.Answer<wire::DeleteGroupsResponse>(token)->results.at(0).error_code == 0);
  CHECK(desk.Compacted().empty());
  CHECK(desk.largest_batch <= 4000);
}

TEST_CASE("a simple consumer's offsets expire a week after the commit", "[groups]") {
  Desk desk;
  (void)desk.Ask<OffsetCommitResponse>(Commit("g", "t", 0, 5), 8);
  desk.Pass(absl::Hours(24 * 3));
  (void)desk.Ask<OffsetCommitResponse>(Commit("g", "t", 1, 6), 8);
  desk.Pass(absl::Hours(24 * 4) - absl::Minutes(1));
  CHECK(Fetch(&desk, "g", "t", 0) == 5);
  desk.Pass(absl::Minutes(12));
  CHECK(Fetch(&desk, "g", "t", 0) == -1);
  CHECK(Fetch(&desk, "g", "t", 1) == 6);
  desk.Pass(absl::Hours(24 * 3));
  CHECK(Fetch(&desk, "g", "t", 1) == -1);
  CHECK(desk.Compacted().empty());
}

TEST_CASE("an offset expires after the retention time given in a version 3 OffsetCommit", "[groups]") {
  Desk desk;
  OffsetCommitRequest request = Commit("g", "t", 0, 5);
  request.retention_time_ms = 3'600'000;
  (void)desk.Ask<OffsetCommitResponse>(request, 3);
  request.topics[0].partitions[0].partition_index = 1;
  request.retention_time_ms = INT64_MAX;
  (void)desk.Ask<OffsetCommitResponse>(request, 3);
  desk.Restart();
  desk.Pass(absl::Minutes(50));
  CHECK(Fetch(&desk, "g", "t", 0) == 5);
  desk.Pass(absl::Minutes(21));
  CHECK(Fetch(&desk, "g", "t", 0) == -1);
  CHECK(Fetch(&desk, "g", "t", 1) == 5);
}

TEST_CASE("a deleted topic's offsets are removed at once, even if a new topic takes its name", "[groups]") {
  Desk desk;
  (void)desk.Ask<OffsetCommitResponse>(Commit("g", "t", 0, 5), 8);
  (void)desk.Ask<OffsetCommitResponse>(Commit("g", "u", 0, 6), 8);
  desk.topics.Delete("t");
  desk.topics.Create("t", 4);
  const bool restarts = GENERATE(false, true);
  restarts ? desk.Restart() : desk.ShowTopics();
  CHECK(Fetch(&desk, "g", "t", 0) == -1);
  CHECK(FetchAll(&desk, "g").topics.size() == 1);
  (void)desk.Ask<OffsetCommitResponse>(Commit("g", "t", 1, 1), 8);
  desk.Pass(absl::Seconds(1));
  CHECK(desk.Compacted().size() == 2);
  CHECK(Fetch(&desk, "g", "t", 1) == 1);
  CHECK(Fetch(&desk, "g", "u", 0) == 6);
}

}  // namespace
}  // namespace quorate::groups
