// Tests the uniform assignor and the range assignor. Fixed cases compare their assignments with Kafka's, and random
// cases check general properties such as balance.
#include "broker/groups/consumer/assignor.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/xoshiro.h"
#include "support/catch.h"

namespace quorate::groups {
namespace {

// A member of the simulated group, with its subscription and its latest assignment.
struct Groupie {
  std::string id;
  std::string instance;
  std::vector<uint32_t> topics;
  Partitions assigned;
};

struct AssignedWorld {
  std::vector<SubscribedTopic> topics;
  std::vector<Groupie> members;

  void Run(Assign assign) {
    std::vector<Subscriber> subscribers;
    for (const Groupie& member : members) {
      subscribers.push_back({member.id, member.instance, member.topics, &member.assigned});
    }
    std::vector<Partitions> result = assign(topics, subscribers);
    REQUIRE(result.size() == members.size());
    for (size_t i = 0; i < members.size(); ++i) members[i].assigned = std::move(result[i]);
  }
};

TopicId Topic(uint64_t number) { return TopicId(Uuid(7, 1000 + number)); }

// Parses an assignment of topic 1's partitions, such as "A=0,1 B= C=2".
AssignedWorld Parse(int32_t partitions, const std::string& text) {
  AssignedWorld world{.topics = {{Topic(1), partitions}}, .members = {}};
  for (const absl::string_view member : absl::StrSplit(text, ' ')) {
    Groupie& added = world.members.emplace_back();
    added.id = std::string(member.substr(0, 1));
    added.topics = {0};
    for (const absl::string_view partition : absl::StrSplit(member.substr(2), ',', absl::SkipEmpty())) {
      added.assigned.push_back({Topic(1), std::atoi(std::string(partition).c_str())});
    }
  }
  return world;
}

std::string Print(const AssignedWorld& world) {
  std::string out;
  for (const Groupie& member : world.members) {
    absl::StrAppend(&out, out.empty() ? "" : " ", member.id, "=");
    for (size_t i = 0; i < member.assigned.size(); ++i) {
      absl::StrAppend(&out, i == 0 ? "" : ",", member.assigned[i].partition);
    }
  }
  return out;
}

TEST_CASE("uniform assigns as Kafka does") {
  struct Case {
    int32_t partitions;
    const char* before;
    const char* after;
  };
  for (const Case& c : std::initializer_list<Case>{
           {4, "A= B=", "A=0,1 B=2,3"},
           {4, "A=0,1,2,3 B=", "A=0,1 B=2,3"},
           {7, "A= B= C=", "A=0,1 B=2,3 C=4,5,6"},
           {8, "A= B= C=", "A=0,1 B=2,3,4 C=5,6,7"},
           {2, "A= B= C=", "A= B=0 C=1"},
           {5, "A=0,1,2,3,4 B= C=", "A=0,1 B=2 C=3,4"},
           {7, "A=0,1,2,3 B=4,5,6 C=", "A=0,1,2 B=4,5 C=3,6"},
           {8, "A=0,1,2,3 B=4,5,6,7 C=", "A=0,1,2 B=4,5,6 C=3,7"},
           {7, "A=0,1 B=2,3 C=", "A=0,1 B=2,3 C=4,5,6"},
           {7, "A= B=2,3,4 C=", "A=0,1 B=2,3,4 C=5,6"},
           {5, "A=0 B=1 C=2", "A=0 B=1,3 C=2,4"},
           {6, "A=0,2 B=4,5 C= D=1,3", "A=0,2 B=4,5 C=3 D=1"},
       }) {
    AssignedWorld world = Parse(c.partitions, c.before);
    world.Run(AssignUniformly);
    CHECK(Print(world) == c.after);
  }
}

TEST_CASE("range assigns as Kafka does") {
  AssignedWorld world = Parse(5, "A=0,1,2,3,4 B=");
  world.Run(AssignRanges);
  CHECK(Print(world) == "A=0,1,2 B=3,4");
  // Static members come first, ordered by instance id.
  world = Parse(5, "A= B= C=");
  world.members[1].instance = "z";
  world.members[2].instance = "a";
  world.Run(AssignRanges);
  CHECK(Print(world) == "A=4 B=2,3 C=0,1");
}

size_t Load(const AssignedWorld& world, size_t member) { return world.members[member].assigned.size(); }

// Checks that each partition of a subscribed topic has exactly one owner, and that the owner subscribes to that topic.
void CheckComplete(const AssignedWorld& world) {
  std::map<PartitionId, int> readers;
  for (const Groupie& member : world.members) {
    CHECK(std::is_sorted(member.assigned.begin(), member.assigned.end()));
    for (const PartitionId& id : member.assigned) {
      ++readers[id];
      CHECK(std::any_of(member.topics.begin(), member.topics.end(),
                        [&](uint32_t topic) { return world.topics[topic].id == id.topic; }));
    }
  }
  for (uint32_t topic = 0; topic < world.topics.size(); ++topic) {
    const bool read = std::any_of(world.members.begin(), world.members.end(), [&](const Groupie& member) {
      return std::binary_search(member.topics.begin(), member.topics.end(), topic);
    });
    for (int32_t partition = 0; partition < world.topics[topic].partition_count; ++partition) {
      const auto found = readers.find({world.topics[topic].id, partition});
      CHECK((found == readers.end() ? 0 : found->second) == (read ? 1 : 0));
      if (found != readers.end()) readers.erase(found);
    }
  }
  CHECK(readers.empty());  // no member owns a partition that doesn't exist
}

// Checks that the assignment is balanced. It is unbalanced if member A has at least two partitions more than member B,
// and B subscribes to the topic of one of A's partitions.
void CheckEven(const AssignedWorld& world) {
  for (size_t reader = 0; reader < world.members.size(); ++reader) {
    for (size_t other = 0; other < world.members.size(); ++other) {
      if (Load(world, reader) < Load(world, other) + 2) continue;
      for (const PartitionId& id : world.members[reader].assigned) {
        for (const uint32_t topic : world.members[other].topics) CHECK(world.topics[topic].id != id.topic);
      }
    }
  }
}

// Returns the fewest partition moves that can balance the group, if all members have the same subscription. Each member
// must give up the partitions that exceed its fair share.
size_t FewestMoves(const AssignedWorld& before, const AssignedWorld& after) {
  size_t total = 0;
  for (const Groupie& member : after.members) total += member.assigned.size();
  std::vector<size_t> kept;
  for (const Groupie& member : before.members) {
    kept.push_back(
        static_cast<size_t>(std::count_if(member.assigned.begin(), member.assigned.end(), [&](const PartitionId& id) {
          return std::any_of(after.topics.begin(), after.topics.end(), [&](const SubscribedTopic& topic) {
            return topic.id == id.topic && id.partition < topic.partition_count;
          });
        })));
  }
  std::sort(kept.begin(), kept.end(), std::greater<>());
  size_t moves = 0;
  for (size_t i = 0; i < kept.size(); ++i) {
    const size_t share = total / kept.size() + (i < total % kept.size() ? 1 : 0);
    moves += kept[i] > share ? kept[i] - share : 0;
  }
  return moves;
}

size_t Moves(const AssignedWorld& before, const AssignedWorld& after) {
  std::map<PartitionId, std::string> readers;
  for (const Groupie& member : before.members) {
    for (const PartitionId& id : member.assigned) readers[id] = member.id;
  }
  size_t moves = 0;
  for (const Groupie& member : after.members) {
    for (const PartitionId& id : member.assigned) {
      const auto was = readers.find(id);
      if (was != readers.end() && was->second != member.id) ++moves;
    }
  }
  return moves;
}

std::vector<uint32_t> SomeTopics(Xoshiro* random, size_t topics, bool all) {
  std::vector<uint32_t> out;
  for (uint32_t topic = 0; topic < topics; ++topic) {
    if (all || random->Below(2) == 0) out.push_back(topic);
  }
  return out;
}

// Makes a random change to the group. Topics keep their indexes, because subscriptions refer to them by index.
void Change(AssignedWorld* world, Xoshiro* random, bool alike, int step) {
  std::vector<Groupie>& members = world->members;
  const uint64_t what = random->Below(5);
  if (what < 2 || members.empty()) {
    Groupie& added = members.emplace_back();
    added.id = absl::StrCat("m", random->Below(1000), "-", step);
    added.topics = SomeTopics(random, world->topics.size(), alike);
  } else if (what == 2 && members.size() > 1) {
    members.erase(members.begin() + static_cast<ptrdiff_t>(random->Below(members.size())));
  } else if (what == 3) {
    world->topics[random->Below(world->topics.size())].partition_count += static_cast<int32_t>(random->Below(4));
  } else if (!alike) {
    members[random->Below(members.size())].topics = SomeTopics(random, world->topics.size(), false);
  }
}

TEST_CASE("uniform assigns all partitions evenly, with the fewest moves") {
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    INFO("seed " << seed);
    Xoshiro random(seed);
    const bool alike = seed % 2 == 0;
    AssignedWorld world;
    for (uint64_t topic = 0; topic < 1 + seed % 5; ++topic) {
      world.topics.push_back({Topic(topic), static_cast<int32_t>(random.Below(12))});
    }
    for (int step = 0; step < 12; ++step) {
      Change(&world, &random, alike, step);
      const AssignedWorld before = world;
      world.Run(AssignUniformly);
      CheckComplete(world);
      CheckEven(world);
      if (alike) CHECK(Moves(before, world) == FewestMoves(before, world));
      const AssignedWorld settled = world;
      world.Run(AssignUniformly);
      CHECK(Moves(settled, world) == 0);
    }
  }
}

TEST_CASE("range assigns every partition, in contiguous ranges that match across topics of equal size") {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    INFO("seed " << seed);
    Xoshiro random(seed);
    AssignedWorld world;
    for (uint64_t topic = 0; topic < 4; ++topic) world.topics.push_back({Topic(topic), 7});
    for (int step = 0; step < 8; ++step) {
      Change(&world, &random, seed % 2 == 0, step);
      world.Run(AssignRanges);
      CheckComplete(world);
      for (const Groupie& member : world.members) {
        for (size_t i = 1; i < member.assigned.size(); ++i) {
          const PartitionId& last = member.assigned[i - 1];
          const PartitionId& next = member.assigned[i];
          CHECK((last.topic != next.topic || last.partition + 1 == next.partition));
          // With equal subscriptions and equal partition counts, a member gets the same range of both topics.
          const bool same_size = world.topics[0].partition_count == world.topics[1].partition_count;
          if (seed % 2 == 0 && same_size && next.topic == Topic(1)) {
            CHECK(std::binary_search(member.assigned.begin(), member.assigned.end(),
                                     PartitionId{Topic(0), next.partition}));
          }
        }
      }
    }
  }
}

// A quadratic algorithm would take minutes at this size.
TEST_CASE("uniform scales to a thousand members and ten thousand partitions") {
  for (const bool alike : {true, false}) {
    Xoshiro random(5);
    AssignedWorld world;
    for (uint64_t topic = 0; topic < 500; ++topic) world.topics.push_back({Topic(topic), 20});
    for (int member = 0; member < 1000; ++member) {
      Groupie& added = world.members.emplace_back();
      added.id = absl::StrCat("m", member);
      added.topics = SomeTopics(&random, 500, alike);
    }
    for (int step = 0; step < 10; ++step) {
      const size_t partitions = world.members[step].assigned.size();
      world.members.erase(world.members.begin() + step);
      const AssignedWorld before = world;
      world.Run(AssignUniformly);
      for (size_t i = 0; i < world.members.size(); ++i) {
        CHECK(Load(world, i) >= 10);
        CHECK(Load(world, i) <= 11);
      }
      if (step > 0) CHECK(Moves(before, world) <= (alike ? 0 : partitions));
    }
  }
}

}  // namespace
}  // namespace quorate::groups
