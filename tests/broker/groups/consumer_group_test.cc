// Tests the coordinator's responses to members of KIP-848 groups. Some of the expected responses were recorded from
// Kafka 4.4. The tests write each response as a short string, such as "2 t:0,1" for member epoch 2 with partitions 0
// and 1 of topic t. A response of just "2" carries no assignment. State() returns the group's state, its group epoch
// and its assignment epoch, such as "Assigning 3 2".
#include "broker/groups/consumer/consumer_group.h"

#include <memory>
#include <string>
#include <vector>

#include "broker/groups/consumer_fixture.h"
#include "support/catch.h"
#include "wire/errors.h"

namespace quorate::groups {
namespace {

TEST_CASE("the first member is assigned all partitions at once") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A");
  CHECK(a.Join({"t"}) == "2 t:0,1,2,3");
  CHECK(world.State() == "Stable 2 2");
  CHECK(a.Beat() == "2");
  CHECK(a.Join({"t"}) == "2 t:0,1,2,3");  // a retry after a lost response
  CHECK(a.Beat({.owns = "t:0,1,2,3"}) == "2");
  // If a heartbeat repeats all of the member's fields, the response repeats the assignment.
  CHECK(a.Beat({.topics = {{"t"}}, .owns = "t:0,1,2,3", .rebalance_timeout_ms = 60'000}) == "2 t:0,1,2,3");
}

TEST_CASE("a partition is revoked from its owner before another member gets it") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A");
  Consumer b(&world, "B");
  CHECK(a.Join({"t"}) == "2 t:0,1,2,3");
  CHECK(b.Join({"t"}) == "2 nothing");  // the group waits a second before it computes a new assignment
  CHECK(world.State() == "Assigning 3 2");
  CHECK(a.Beat() == "2");
  world.Pass(absl::Seconds(1));
  CHECK(b.Beat() == "3");
  CHECK(a.Beat() == "2 t:0,1");
  CHECK(world.State() == "Reconciling 3 3");
  CHECK(b.Beat({.owns = ""}) == "3");
  CHECK(a.Beat({.owns = "t:0,1,2,3"}) == "2");  // A hasn't given up partitions 2 and 3 yet
  CHECK(a.Beat() == "2");
  CHECK(b.Beat() == "3");
  CHECK(a.Beat({.owns = "t:0,1"}) == "3");
  CHECK(b.Beat({.owns = ""}) == "3 t:2,3");
  CHECK(world.State() == "Stable 3 3");
}

TEST_CASE("a heartbeat with an invalid member epoch is fenced") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A");
  Consumer b(&world, "B");
  CHECK(a.Beat({.epoch = 3}) == "error 69");
  CHECK(a.Leave() == "error 69");
  a.Join({"t"});
  world.Pass(absl::Seconds(1));
  b.Join({"t"});
  CHECK(a.Beat({.epoch = 7}) == "error 110");
  CHECK(a.Beat() == "2 t:0,1");
  CHECK(a.Beat({.owns = "t:0,1"}) == "3");
  // A member that missed a response still sends its previous epoch. The coordinator accepts that epoch if the member
  // owns no partition outside its assignment.
  CHECK(a.Beat({.epoch = 2, .owns = "t:0,1"}) == "3");
  CHECK(a.Beat({.epoch = 2, .owns = "t:0,1,2,3"}) == "error 110");
  CHECK(a.Beat({.epoch = 2}) == "error 110");
  CHECK(a.Beat({.epoch = 1, .owns = "t:0,1"}) == "error 110");
  CHECK(a.Beat({.epoch = -3}) == "error 42");
  CHECK(Consumer(&world, "X").Beat({.epoch = 3}) == "error 25");
}

TEST_CASE("members join, leave, and change their subscriptions") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A");
  Consumer b(&world, "B");
  a.Join({"t"});
  world.Pass(absl::Seconds(1));
  CHECK(b.Join({"t", "u"}) == "3 nothing");
  CHECK(a.Beat() == "2 t:0,1");
  CHECK(a.Beat({.owns = "t:0,1"}) == "3");
  CHECK(b.Beat() == "3 t:2,3");
  world.topics.Create("u", 2);
  world.Pass(absl::Seconds(1));
  CHECK(b.Beat() == "3 t:2");  // B will get all of u, so it gives up a partition of t for balance
  CHECK(b.Beat({.owns = "t:2"}) == "4 t:2 u:0,1");
  CHECK(a.Beat() == "4 t:0,1,3");
  world.Pass(absl::Seconds(1));
  CHECK(a.Leave() == "-1");
  CHECK(a.Beat({.epoch = 4}) == "error 25");
  CHECK(b.Beat() == "5 t:0,1,2,3 u:0,1");
  world.topics.Grow("u", 3);
  world.topics.Delete("t");
  world.Pass(absl::Seconds(1));
  CHECK(b.Beat() == "5 u:0,1");
  CHECK(b.Beat({.owns = "u:0,1"}) == "6 u:0,1,2");
  CHECK(b.Beat({.topics = std::vector<std::string>()}) ==
        "6 nothing");  // unsubscribing revokes the partitions immediately
  CHECK(b.Leave() == "-1");
  CHECK(world.State() == "Empty 8 8");
  CHECK(a.Join({"u"}) == "9 u:0,1,2");
}

TEST_CASE("a member is removed if it stops sending heartbeats or doesn't revoke its partitions") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A");
  Consumer b(&world, "B");
  a.Join({"t"}, {.rebalance_timeout_ms = 20'000});
  world.Pass(absl::Seconds(1));
  b.Join({"t"});
  CHECK(a.Beat() == "2 t:0,1");
  for (int i = 0; i < 3; ++i) {
    world.Pass(absl::Seconds(6));
    CHECK(a.Beat({.owns = "t:0,1,2,3"}) == "2");
    CHECK(b.Beat() == "3");
  }
  world.Pass(absl::Seconds(2));
  CHECK(a.Beat({.owns = "t:0,1,2,3"}) == "error 25");
  CHECK(b.Beat() == "4 t:0,1,2,3");
  world.Pass(absl::Seconds(44));
  CHECK(world.group().has_members());
  world.Pass(absl::Seconds(1));
  CHECK_FALSE(world.group().has_members());
  CHECK(b.Beat() == "error 25");
}

TEST_CASE("an instance id becomes free when its member rejoins with a different instance id") {
  OneGroup world;
  world.topics.Create("t", 2);
  Consumer(&world, "A", "i1").Join({"t"});
  if (GENERATE(false, true)) {  // in one of the two runs, B takes instance id i2 first and then leaves temporarily
    Consumer b(&world, "B", "i2");
    b.Join({"t"});
    CHECK(b.Beat({.epoch = -2}) == "-2");
  }
  Consumer renamed(&world, "A", "i2");
  renamed.Join({"t"});
  CHECK(world.Describe().members.size() == 1);
  CHECK(renamed.Leave() == "-1");
  CHECK(Consumer(&world, "C", "i1").Join({"t"}).ends_with(" t:0,1"));
}

TEST_CASE("a static member may leave temporarily") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A", "i1");
  Consumer b(&world, "B", "i1");
  Consumer c(&world, "C");
  a.Join({"t"});
  CHECK(b.Join({"t"}) == "error 111");
  world.Pass(absl::Seconds(1));
  c.Join({"t"});
  a.Beat();
  a.Beat({.owns = "t:0,1"});
  CHECK(c.Beat() == "3 t:2,3");
  CHECK(a.Beat({.epoch = -2}) == "-2");
  CHECK(world.State() == "Reconciling 3 3");
  CHECK(c.Beat() == "3");
  CHECK(b.Join({"t"}) == "3 t:0,1");
  CHECK(world.State() == "Stable 3 3");
  CHECK(a.Beat({.epoch = 3}) == "error 82");
  CHECK(a.Leave() == "error 82");
  CHECK(c.Beat({.epoch = -2}) == "error 42");
  CHECK(Consumer(&world, "D", "i2").Beat({.epoch = 3}) == "error 25");
  // A static member may also return with the same member id, and with another subscription.
  CHECK(b.Beat({.epoch = -2}) == "-2");
  CHECK(b.Join({"t", "u"}) == "3 t:0,1");
  CHECK(world.State() == "Assigning 4 3");
  CHECK(b.Beat({.epoch = -2}) == "-2");
  world.Pass(absl::Seconds(44));
  CHECK(c.Beat() == "4");
  world.Pass(absl::Seconds(1));
  CHECK(b.Beat({.epoch = 4}) == "error 25");
  CHECK(c.Beat() == "5 t:0,1,2,3");
}

TEST_CASE("a regex subscription includes topics that are created later") {
  OneGroup world;
  world.topics.Create("mails", 1);
  world.topics.Create("orders", 2);
  Consumer a(&world, "A");
  Words words{.epoch = 0, .regex = "(orders|mails).*", .owns = "", .rebalance_timeout_ms = 1000};
  CHECK(a.Beat(words) == "2 mails:0 orders:0,1");
  world.topics.Create("mails-eu", 1);
  world.topics.Create("else", 1);
  CHECK(a.Beat() == "2");
  world.Pass(absl::Seconds(1));
  CHECK(a.Beat() == "3 mails:0 orders:0,1 mails-eu:0");
  CHECK(world.group().CheckDelete("mails-eu") == wire::kGroupSubscribedToTopic);
  CHECK(world.group().CheckDelete("else") == 0);
  CHECK(a.Beat({.regex = "("}) == "error 128");
  CHECK(a.Beat({.topics = {{"orders"}}, .regex = ""}) == "3 orders:0,1");
  words.regex = "";
  words.topics = {"else"};
  CHECK(Consumer(&world, "B").Beat(words) == "3 nothing");
}

TEST_CASE("new topics that match many regex subscriptions bump the group epoch only once") {
  OneGroup world;
  std::vector<Consumer> members;
  for (int i = 0; i < 20; ++i) {
    members.emplace_back(&world, absl::StrCat("m", i));
    const std::string regex = absl::StrCat("t.*", i % 10, i < 10 ? "" : ".*");
    members.back().Beat({.epoch = 0, .regex = regex, .owns = "", .rebalance_timeout_ms = 1000});
  }
  world.Pass(absl::Seconds(2));
  for (Consumer& member : members) CHECK(member.Beat() == "21");
  CHECK(world.State() == "Stable 21 21");
  for (int i = 0; i < 10; ++i) world.topics.Create(absl::StrCat("t", i), 2);
  world.Pass(absl::Seconds(1));  // topics are checked at most once a second
  CHECK(members.front().Beat() == "21");
  CHECK(world.State() == "Stable 21 21");
  world.Pass(absl::Seconds(1));
  CHECK(world.State() == "Assigning 22 21");
  for (Consumer& member : members) member.Beat();
  CHECK(world.State() == "Stable 22 22");
  for (const auto& member : world.Describe().members) CHECK(member.assignment.topic_partitions.size() == 1);
  world.Restart();
  CHECK(world.State() == "Stable 22 22");
}

TEST_CASE("a regex subscription finds a topic that is created during the search") {
  OneGroup world;
  for (int i = 0; i < 300; ++i) world.topics.Create(absl::StrCat("t", i), 1);
  Consumer a(&world, "A");
  // This regex compiles to a long program, so a slice covers only a few dozen names.
  a.Beat({.epoch = 0, .regex = "t.*|u{1000}", .owns = "", .rebalance_timeout_ms = 60'000});
  world.Restart();
  world.With([&](Event* event) { world.group().OnTime(event); });  // the new coordinator's first slice
  world.topics.Create("t-new", 1);
  for (int round = 0; round < 4; ++round) {
    a.Beat();
    world.Pass(absl::Seconds(20));
  }
  CHECK(world.Describe().members.at(0).target_assignment.topic_partitions.size() == 301);
}

TEST_CASE("a group uses the assignor that most members choose") {
  OneGroup world;
  world.topics.Create("t", 4);
  world.topics.Create("u", 4);
  Consumer a(&world, "A");
  Consumer b(&world, "B");
  CHECK(a.Join({"t", "u"}, {.assignor = "no"}) == "error 112");
  a.Join({"t", "u"});
  CHECK(world.Describe().assignor_name == "uniform");
  world.Pass(absl::Seconds(1));
  b.Join({"t", "u"}, {.assignor = "range"});
  CHECK(world.Describe().assignor_name == "range");
  CHECK(a.Beat() == "2 t:0,1 u:0,1");
}

TEST_CASE("an offset commit is accepted from a member with its current epoch") {
  OneGroup world;
  world.topics.Create("t", 1);
  wire::OffsetCommitRequest commit;
  wire::OffsetFetchRequest::Group fetch;
  const auto check = [&](const std::string& member, int32_t epoch, int16_t version) {
    commit.member_id = member;
    commit.generation_id_or_member_epoch = epoch;
    int16_t error = 0;
    world.With([&](Event* event) { error = world.group().CheckCommit(event, {version, "", ""}, commit); });
    return error;
  };
  CHECK(check("", -1, 9) == 0);  // an empty group accepts commits without a member id
  Consumer a(&world, "A");
  a.Join({"t"});
  CHECK(check("", -1, 9) == wire::kUnknownMemberId);
  CHECK(check("A", 2, 9) == 0);
  CHECK(check("A", 3, 9) == wire::kStaleMemberEpoch);
  CHECK(check("A", 2, 8) == wire::kUnsupportedVersion);
  CHECK(world.group().CheckFetch(fetch) == 0);
  fetch.member_id = "A";
  fetch.member_epoch = 2;
  CHECK(world.group().CheckFetch(fetch) == 0);
  fetch.member_epoch = 1;
  CHECK(world.group().CheckFetch(fetch) == wire::kStaleMemberEpoch);
  fetch.member_id = "B";
  CHECK(world.group().CheckFetch(fetch) == wire::kUnknownMemberId);
  // Offsets don't expire while a member subscribes to their topic. Retention starts when the group becomes empty.
  CHECK_FALSE(world.group().UnusedSince("t", 5).has_value());
  CHECK(world.group().UnusedSince("u", 5) == 5);
  world.Pass(absl::Seconds(10));
  a.Leave();
  CHECK(world.group().UnusedSince("t", 5) == world.now().wall_ms);
  world.Restart();
  CHECK(world.group().UnusedSince("t", 5) == world.now().wall_ms);
}

TEST_CASE("a new coordinator resumes a consumer group from the previous coordinator's state") {
  OneGroup world;
  world.topics.Create("t", 4);
  Consumer a(&world, "A");
  Consumer b(&world, "B", "i1");
  a.Join({"t"}, {.rebalance_timeout_ms = 10'000});
  world.Pass(absl::Seconds(1));
  b.Join({"t"});
  CHECK(a.Beat() == "2 t:0,1");
  world.Restart();
  CHECK(world.State() == "Reconciling 3 3");
  CHECK(b.Beat() == "3");
  CHECK(a.Beat({.owns = "t:0,1"}) == "3");
  CHECK(b.Beat() == "3 t:2,3");
  CHECK(Consumer(&world, "C", "i1").Join({"t"}) == "error 111");
  CHECK(a.Leave() == "-1");
  CHECK(b.Leave() == "-1");
  world.With([&](Event* event) { world.group().Delete(event); });
  CHECK_FALSE(world.group().logged());
  world.Restart();
  CHECK_FALSE(world.group().logged());
  CHECK(world.Describe().error_code == wire::kGroupIdNotFound);
}

// Writing an oversized assignment would make all of the coordinator's groups unavailable, in an endless loop:
// 1. The log rejects the batch.
// 2. The coordinator reloads its state, as it does after any rejected batch.
// 3. It computes the assignment again, and tries to write it.
TEST_CASE("a target assignment is applied only if it fits into a batch") {
  for (const size_t batch : {4000, 4320, 5000}) {
    INFO("batches of " << batch << " bytes");
    OneGroup world;
    world.options.batch_bytes_max = batch;
    world.topics.Create("t", 205);
    std::vector<Consumer> members;
    std::vector<std::string> reads;
    for (int i = 0; i < 41; ++i) {
      members.emplace_back(&world, absl::StrCat("m", 10 + i));
      if (i == 40) world.Pass(absl::Seconds(1));  // the last join triggers the assignment
      reads.push_back(members.back().Join({"t"}));
    }
    for (int round = 0; round < 5; ++round) {
      world.Pass(absl::Seconds(1));
      for (size_t i = 0; i < members.size(); ++i) {
        const size_t told = reads[i].find(' ');
        const std::string owns = told == std::string::npos ? "" : reads[i].substr(told + 1);
        const std::string answer = members[i].Beat({.owns = owns == "nothing" ? "" : owns});
        if (answer.find(' ') != std::string::npos) reads[i] = answer;
      }
    }
    CHECK(world.largest_event <= batch);
    CHECK(world.State() == (batch == 4000 ? "Assigning 42 2" : "Stable 42 42"));
    if (batch == 4000) continue;
    for (const auto& member : world.Describe().members) {
      CHECK(member.assignment.topic_partitions.at(0).partitions.size() == 5);
    }
  }
}

TEST_CASE("a consumer group refuses members beyond its maximum size") {
  OneGroup world;
  world.options.consumer_members_max = 1;
  Consumer a(&world, "A");
  CHECK(a.Join({"t"}) == "2 nothing");
  CHECK(Consumer(&world, "B").Join({"t"}) == "error 81");
  CHECK(a.Join({"t"}) == "2 nothing");
  // The member's record wouldn't fit into a batch, so the heartbeat gets INVALID_REQUEST.
  CHECK(a.Beat({.topics = {{std::string(200'000, 'x')}}}) == "error 42");
}

TEST_CASE("a target assignment with few partitions of many topics is applied only if it fits into a batch") {
  OneGroup world;
  world.options.batch_bytes_max = 10'000;
  std::vector<std::string> names;
  for (int i = 0; i < 30; ++i) {
    names.push_back(absl::StrCat("t", i));
    world.topics.Create(names.back(), 20);
  }
  std::vector<Consumer> members;
  for (int i = 0; i < 20; ++i) {  // each member is to read one partition of each topic
    members.emplace_back(&world, absl::StrCat("m", i));
    members.back().Join(names, {.assignor = "range"});
  }
  world.Pass(absl::Seconds(1));
  members.back().Beat();
  CHECK(world.largest_event <= world.options.batch_bytes_max);
  CHECK(world.State() == "Assigning 21 2");

  world.options.batch_bytes_max = 20'000;
  world.Pass(absl::Seconds(1));
  members.back().Beat();
  CHECK(world.State() == "Reconciling 21 21");
}

TEST_CASE("a LeaveGroup removes only as many members as fit into a batch") {
  OneGroup world;
  world.options.batch_bytes_max = 5000;
  wire::LeaveGroupRequest leave{.group_id = "g"};
  for (int i = 0; i < 60; ++i) {
    Consumer member(&world, absl::StrCat("m", i));
    member.Join({"t"});
    leave.members.push_back({.member_id = member.id()});
  }
  const auto response = std::get<wire::LeaveGroupResponse>(world.AskAny(leave, 5));
  size_t refused = 0;
  for (const auto& member : response.members) refused += member.error_code == wire::kMessageTooLarge ? 1 : 0;
  world.Restart();
  CHECK(world.Describe().members.size() == refused);
  world.AskAny(leave, 5);
  CHECK(world.Describe().members.empty());
  CHECK(world.largest_event <= world.options.batch_bytes_max);
}

TEST_CASE("a regex subscription follows changes of the ACLs") {
  OneGroup world;
  world.topics.Create("t", 1);
  world.topics.Create("u", 1);
  uint64_t version = 0;
  const auto forbid = [&](const std::string& name) {
    world.filter = std::make_shared<const TopicFilter>(
        TopicFilter{.allows = [name](absl::string_view topic) { return topic != name; }, .version = ++version});
    world.Pass(absl::Seconds(1));  // topics are checked at most once a second
  };
  Consumer a(&world, "A");
  forbid("u");
  CHECK(a.Beat({.epoch = 0, .regex = "t|u", .owns = "", .rebalance_timeout_ms = 60'000}) == "2 t:0");
  forbid("else");
  CHECK(a.Beat() == "3 t:0 u:0");
  forbid("t");
  CHECK(a.Beat() == "3 u:0");
}

}  // namespace
}  // namespace quorate::groups
