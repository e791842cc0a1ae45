// Compares the records that consumers of a ReplicasCluster are shown with one another, and with the acknowledgements.
#ifndef QUORATE_TESTS_BROKER_CLUSTER_REFEREE_H_
#define QUORATE_TESTS_BROKER_CLUSTER_REFEREE_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/cluster_stage.h"

namespace quorate::broker {

class ClusterReferee {
 public:
  explicit ClusterReferee(ClusterStage& stage) : stage_(stage) {}

  void Complain(std::string what);
  void Show(int id, int index, Offset offset, const std::string& value);
  void CheckTheEnd();
  void OnAcknowledged(int index, Offset base, const std::vector<std::string>& values);
  // The end of all records of a partition that were shown or acknowledged.
  Offset KnownEnd(int index);
  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }

 private:
  ClusterStage& stage_;

  std::map<std::pair<int, Offset>, std::string> shown_;  // by partition: what consumers were shown
  std::map<std::string, Offset> acknowledged_;           // by value
  std::map<int, Offset> acknowledged_end_;               // by partition
  std::vector<std::string> violations_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_CLUSTER_REFEREE_H_
