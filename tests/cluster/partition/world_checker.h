// Checks each step of a simulated partition against the invariants that world.h lists.
#ifndef QUORATE_TESTS_CLUSTER_PARTITION_WORLD_CHECKER_H_
#define QUORATE_TESTS_CLUSTER_PARTITION_WORLD_CHECKER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/partition/model_controller.h"
#include "cluster/partition/stage.h"

namespace quorate::partition {

class WorldReferee {
 public:
  WorldReferee(Stage& stage, ModelController& controller) : stage_(stage), controller_(controller) {}

  void Complain(std::string what);
  void Check(int id);
  void CheckMember(NodeId member);
  void CheckTheEnd();
  void OnAcknowledged(int64_t record, Offset offset);
  void OnProduced(int64_t record, int producer, int64_t sequence) { sequence_of_[record] = {producer, sequence}; }
  void OnDeleted(int32_t leader_epoch, Offset below) { deletions_.emplace_back(leader_epoch, below); }

  // Returns the highest log start offset that a leader has acknowledged for DeleteRecords. Only leader epochs up to
  // `leader_epoch` count.
  [[nodiscard]] Offset deleted_below(int32_t leader_epoch = INT32_MAX) const;
  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }

 private:
  Stage& stage_;
  ModelController& controller_;

  std::map<int64_t, Offset> acknowledged_;                  // record id -> its acknowledged offset
  std::map<int64_t, int64_t> shown_;                        // offset -> id of the record committed there
  std::map<int64_t, std::pair<int, int64_t>> sequence_of_;  // record id -> its producer and sequence number
  std::vector<std::pair<int32_t, Offset>> deletions_;
  std::vector<std::string> violations_;
};

}  // namespace quorate::partition

#endif  // QUORATE_TESTS_CLUSTER_PARTITION_WORLD_CHECKER_H_
