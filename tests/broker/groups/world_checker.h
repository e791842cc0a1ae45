// Checks the responses and the log of a simulated classic group against the invariants that world.h lists.
#ifndef QUORATE_TESTS_BROKER_GROUPS_WORLD_CHECKER_H_
#define QUORATE_TESTS_BROKER_GROUPS_WORLD_CHECKER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/groups/stage.h"

namespace quorate::groups {

class WorldReferee {
 public:
  explicit WorldReferee(Stage& stage) : stage_(stage) {}

  void Complain(std::string what);
  // Checks one response. For each partition, `floor` holds the highest offset whose commit was acknowledged before
  // `request` arrived. An OffsetFetch response must not return a lower offset.
  void CheckAnswer(const Request& request, const OffsetByPartition& floor, const Response& response);
  void LookAtLog(const std::vector<Record>& records);
  void CompareWithLog(Coordinator* coordinator, const std::vector<Record>& whole);
  void ReplayInto(Coordinator* other, const std::vector<Record>& log);
  [[nodiscard]] const OffsetByPartition& acknowledged() const { return acknowledged_; }
  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }

 private:
  void CheckClaim(const wire::SyncGroupRequest& sync, const std::string& assignment);

  Stage& stage_;

  OffsetByPartition acknowledged_;                             // each partition's highest acknowledged commit
  std::map<std::pair<int32_t, int32_t>, std::string> owners_;  // maps (generation, partition) to its owner
  std::vector<std::string> violations_;
};

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_WORLD_CHECKER_H_
