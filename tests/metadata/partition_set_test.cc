// Compares a PartitionSet with a std::set.
#include "metadata/partition_set.h"

#include <cstdint>
#include <set>
#include <vector>

#include "support/catch.h"

namespace quorate::metadata {
namespace {

TEST_CASE("a PartitionSet agrees with an ordinary set") {
  PartitionSet set;
  std::set<PartitionId> model;
  for (int32_t step = 1; step <= 2000; ++step) {
    const PartitionId id{TopicId(Uuid(7, static_cast<uint64_t>(step % 3))), step * 37 % 131};
    if (step % 700 == 0) {
      set.EraseTopic(id.topic);
      std::erase_if(model, [&](const PartitionId& other) { return other.topic == id.topic; });
    } else if (step % 5 < 2) {
      set.Erase(id);
      model.erase(id);
    } else {
      set.Insert(id);
      model.insert(id);
    }
    REQUIRE(set.Contains(id) == model.contains(id));
    REQUIRE(set.size() == model.size());
    if (step % 50 != 0) continue;
    std::vector<PartitionId> listed;
    for (auto at = set.First(); at.has_value(); at = set.After(*at)) listed.push_back(*at);
    REQUIRE((listed == std::vector<PartitionId>(model.begin(), model.end())));
  }
}

}  // namespace
}  // namespace quorate::metadata
