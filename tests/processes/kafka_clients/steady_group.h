// Runs a consumer group whose members (steady_member.py) the test may kill, and checks which records they processed.
#ifndef QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_STEADY_GROUP_H_
#define QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_STEADY_GROUP_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/cluster.h"
#include "support/process.h"

namespace quorate::testing {

// The methods fail the current test case on any error.
class SteadyGroup {
 public:
  SteadyGroup(const Cluster& cluster, std::string topic, int partitions)
      : cluster_(cluster), topic_(std::move(topic)), committed_(static_cast<size_t>(partitions)) {}

  // Starts a new process for the member. `settings` are client settings, as KEY=VALUE.
  void Start(int member, const std::vector<std::string>& settings);
  void Kill(int member);  // kills the member's process with SIGKILL

  // Waits until the group has committed a higher offset for every partition.
  void AwaitProgress();
  // Waits until the group has committed at least `ends`, which has one offset for each partition.
  void AwaitCommitted(const std::vector<int64_t>& ends);

  // Checks that each record before `ends` was processed. Also checks that no record was processed after the group had
  // committed a higher offset for its partition. Returns the pauses in each partition's processing, in the format that
  // Gaps::Report reads.
  [[nodiscard]] std::string Check(const std::vector<int64_t>& ends);

 private:
  // One line of a member's output.
  struct Word {
    double time;
    bool commits;
    size_t partition;
    int64_t offset;
  };
  struct Life {
    std::string output;
    size_t read = 0;
  };
  void Read();
  [[nodiscard]] std::string LastWords() const;

  const Cluster& cluster_;
  const std::string topic_;
  std::vector<int64_t> committed_;
  std::vector<Word> words_;
  std::vector<Life> lives_;
  std::map<int, std::unique_ptr<Process>> members_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_STEADY_GROUP_H_
