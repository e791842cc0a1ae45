// Tests the membership of share groups. tests/processes/kafka_clients/java/ShareClient.java tests what members do with
// records.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/groups/coordinator_fixture.h"
#include "broker/groups/share/share_assignor.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

wire::ShareGroupHeartbeatResponse ShareBeat(Desk& desk, const std::string& member, int32_t epoch) {
  wire::ShareGroupHeartbeatRequest request{"g", member, epoch, std::nullopt, std::nullopt};
  if (epoch == 0) request.subscribed_topic_names = {"u"};
  return desk.Ask<wire::ShareGroupHeartbeatResponse>(request);
}

// Such as "Stable a=2 b=1", with each member's number of partitions.
std::string ShareSummary(Desk& desk) {
  const auto group =
      desk.Ask<wire::ShareGroupDescribeResponse>(wire::ShareGroupDescribeRequest{{"g"}, false}).groups.at(0);
  std::string summary = group.group_state;
  for (const auto& member : group.members) {
    size_t partitions = 0;
    for (const auto& topic : member.assignment.topic_partitions) partitions += topic.partitions.size();
    absl::StrAppend(&summary, " ", member.member_id, "=", partitions);
  }
  return summary;
}

TEST_CASE("a share group's members keep their partitions through a failover, and end with their sessions") {
  Desk desk;
  int32_t epoch = ShareBeat(desk, "a", 0).member_epoch;
  desk.Pass(absl::Seconds(1));
  CHECK(ShareBeat(desk, "b", 0).assignment.has_value());
  CHECK(ShareSummary(desk) == "Stable a=2 b=1");
  desk.Restart();
  epoch = ShareBeat(desk, "a", epoch).member_epoch;
  CHECK(ShareSummary(desk) == "Stable a=1 b=1");
  CHECK(ShareBeat(desk, "a", epoch + 1).error_code == wire::kFencedMemberEpoch);
  CHECK(ShareBeat(desk, "c", epoch).error_code == wire::kUnknownMemberId);
  for (int i = 0; i < 2; ++i) {
    desk.Pass(absl::Seconds(30));
    epoch = ShareBeat(desk, "a", epoch).member_epoch;
  }
  CHECK(ShareSummary(desk) == "Stable a=2");
  desk.topics.Grow("u", 5);
  desk.ShowTopics();
  desk.Pass(absl::Seconds(1));
  ShareBeat(desk, "a", epoch);
  CHECK(ShareSummary(desk) == "Stable a=5");
  ShareBeat(desk, "a", -1);
  desk.Restart();
  CHECK(ShareSummary(desk) == "Empty");
  CHECK(desk.Ask<wire::DeleteGroupsResponse>(wire::DeleteGroupsRequest{{"g"}}).results.at(0).error_code == wire::kNone);
  CHECK(desk.Compacted().empty());
}

TEST_CASE("a share group has a size limit, and takes no consumer") {
  Options options;
  options.share_members_max = 1;
  Desk desk(options);
  CHECK(ShareBeat(desk, "a", 0).error_code == wire::kNone);
  CHECK(ShareBeat(desk, "b", 0).error_code == wire::kGroupMaxSizeReached);
  wire::OffsetCommitRequest commit;
  commit.group_id = "g";
  commit.topics = {{"t", Uuid(), {{0, 1, -1, ""}}}};
  CHECK(desk.Ask<wire::OffsetCommitResponse>(commit, 9).topics.at(0).partitions.at(0).error_code ==
        wire::kGroupIdNotFound);
}

TEST_CASE("every share member gets a partition, every partition equally many members, and the result is stable") {
  for (const int32_t partitions : {1, 2, 3, 7, 20}) {
    std::vector<Partitions> assigned;
    for (size_t members = 1; members <= 22; ++members) {
      INFO(partitions << " partitions, " << members << " members");
      const std::vector<SubscribedTopic> topics = {{TopicId(Uuid(1, 1)), partitions}};
      assigned.resize(members);
      const auto assign = [&] {
        std::vector<Subscriber> subscribers;
        subscribers.reserve(members);
        for (const Partitions& has : assigned) subscribers.push_back({"m", "", {0}, &has});
        return AssignShares(topics, subscribers);
      };
      assigned = assign();
      CHECK(assign() == assigned);
      std::vector<int> readers(static_cast<size_t>(partitions));
      for (const Partitions& has : assigned) {
        for (const PartitionId& id : has) ++readers.at(static_cast<size_t>(id.partition));
      }
      const auto [least, most] = std::ranges::minmax(assigned, {}, &Partitions::size);
      CHECK((!least.empty() && most.size() - least.size() <= 1));
      CHECK(std::ranges::min(readers) == std::ranges::max(readers));
    }
  }
}

}  // namespace
}  // namespace quorate::groups
